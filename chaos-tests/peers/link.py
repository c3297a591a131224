"""Emulates a slow link for TCP and UDP on a TUN device. Needs a private network namespace, but not netem.

Usage: link.py ROUND_TRIP_MS LOSS_PERCENT MBIT_PER_SECOND [TCP_CONGESTION_CONTROL]

The ends 10.78.0.1 and 10.78.0.2 are local addresses. Each reaches the other through the link as 10.78.1.2 or 10.78.1.1.
Loss and bandwidth apply to each direction. The queue at the bottleneck holds one round trip of data.

The kernel passes batches of up to 64 KiB, as it does to a network card with segmentation offload, which keeps the cost
low. Loss is still decided for each packet of 1,500 bytes: a batch is split around the lost ones.
"""

import contextlib
import fcntl
import math
import os
import random
import select
import socket
import struct
import subprocess
import sys
import time
from collections import deque
from collections.abc import Iterator

DEVICE = "slow0"

# From linux/if_tun.h.
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x1, 0x1000, 0x4000
OFFLOAD_TCP, OFFLOAD_UDP = 0x03, 0x60

# Offsets in a frame, which starts with a virtio_net_hdr. Packets with IP options are dropped.
GSO_TYPE, GSO_SIZE, IP, TRANSPORT = 1, 4, 10, 30
PROTOCOL, SOURCE, DESTINATION = IP + 9, IP + 12, IP + 16
IPV4_WITHOUT_OPTIONS = 0x45
TCP_FIN_AND_PSH = 0x09

FRAME_BYTES_MAX = IP + 65536

# Frames that are read before the due ones are delivered.
READS_MAX = 256

# The pause between rounds. It bounds the number of wake-ups, and adds up to as much delay twice.
TICK_SECONDS = 0.0003


class Direction:
    """One direction of the link: a bottleneck with a queue, random loss, and a fixed delay."""

    def __init__(self, round_trip: float, loss: float, bytes_per_second: float) -> None:
        self.round_trip, self.loss, self.bytes_per_second = round_trip, loss, bytes_per_second
        self.in_flight: deque[tuple[float, bytearray]] = deque()
        self.busy_until = 0.0
        self.until_loss = self.draw_gap()

    def draw_gap(self) -> int:
        """The number of packets that arrive before the next loss."""
        return int(math.log1p(-random.random()) / math.log1p(-self.loss)) if self.loss else sys.maxsize

    def send(self, frame: bytearray, now: float) -> None:
        if self.busy_until - now > self.round_trip:
            return
        count, wire_bytes = 1, len(frame) - IP
        if frame[GSO_TYPE]:
            headers, segment = layout(frame)
            count = math.ceil((len(frame) - headers) / segment)
            wire_bytes += (count - 1) * (headers - IP)
        self.busy_until = max(self.busy_until, now) + wire_bytes / self.bytes_per_second
        due = self.busy_until + self.round_trip / 2
        for first, end in self.surviving_runs(count):
            self.in_flight.append((due, frame if end - first == count else cut(frame, first, end)))

    def surviving_runs(self, count: int) -> Iterator[tuple[int, int]]:
        """The ranges of the next `count` packets that are not lost."""
        first = 0
        while first + self.until_loss < count:
            if self.until_loss:
                yield first, first + self.until_loss
            first += self.until_loss + 1
            self.until_loss = self.draw_gap()
        self.until_loss -= count - first
        if first < count:
            yield first, count


def layout(batch: bytearray) -> tuple[int, int]:
    """The length of all headers, and the payload of each packet."""
    transport = (batch[TRANSPORT + 12] >> 4) * 4 if batch[PROTOCOL] == socket.IPPROTO_TCP else 8
    return TRANSPORT + transport, struct.unpack_from("=H", batch, GSO_SIZE)[0]


def ones_complement_sum(data: bytearray, initial: int = 0) -> int:
    return (int.from_bytes(data, "big") + initial) % 0xFFFF or 0xFFFF


def cut(batch: bytearray, first: int, end: int) -> bytearray:
    """A frame with the packets from `first` to before `end`."""
    headers, segment = layout(batch)
    frame = batch[:headers] + batch[headers + first * segment : headers + end * segment]
    if end - first == 1:
        struct.pack_into("=BHH", frame, GSO_TYPE, 0, 0, 0)
    struct.pack_into("!H", frame, IP + 2, len(frame) - IP)
    struct.pack_into("!H", frame, IP + 10, 0)
    struct.pack_into("!H", frame, IP + 10, 0xFFFF - ones_complement_sum(frame[IP:TRANSPORT]))
    # With checksum offload, the transport's checksum covers only the pseudo-header.
    length = len(frame) - TRANSPORT
    checksum = ones_complement_sum(frame[SOURCE:TRANSPORT], frame[PROTOCOL] + length)
    if frame[PROTOCOL] == socket.IPPROTO_TCP:
        sequence = struct.unpack_from("!I", frame, TRANSPORT + 4)[0]
        struct.pack_into("!I", frame, TRANSPORT + 4, (sequence + first * segment) % 2**32)
        struct.pack_into("!H", frame, TRANSPORT + 16, checksum)
        if headers + end * segment < len(batch):
            frame[TRANSPORT + 13] &= ~TCP_FIN_AND_PSH
    else:
        struct.pack_into("!HH", frame, TRANSPORT + 4, length, checksum)
    return frame


def open_device(congestion_control: list[str]) -> int:
    tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
    fcntl.ioctl(tun, TUNSETOFFLOAD, OFFLOAD_TCP)
    # Before Linux 6.2, the kernel splits UDP batches itself.
    with contextlib.suppress(OSError):
        fcntl.ioctl(tun, TUNSETOFFLOAD, OFFLOAD_TCP | OFFLOAD_UDP)
    # The long queue prevents additional loss while this process waits for a core.
    commands = [["link", "set", DEVICE, "txqueuelen", "20000", "up"]]
    tcp = ["congctl", *congestion_control] if congestion_control else []
    for end, other in [(1, 2), (2, 1)]:
        commands.append(["address", "add", f"10.78.0.{end}/32", "dev", DEVICE])
        commands.append(["route", "add", f"10.78.1.{other}", "dev", DEVICE, "src", f"10.78.0.{end}", *tcp])
    for command in commands:
        if subprocess.run(["ip", *command], check=False).returncode:
            sys.exit(f"error: ip {' '.join(command)} failed")
    return tun


def receive(tun: int, directions: list[Direction]) -> None:
    for _ in range(READS_MAX):
        try:
            frame = bytearray(os.read(tun, FRAME_BYTES_MAX))
        except BlockingIOError:
            return
        if frame[IP] == IPV4_WITHOUT_OPTIONS and (frame[SOURCE + 2], frame[DESTINATION + 2]) == (0, 1):
            # Exchanging these two bytes translates both addresses, and changes no checksum.
            frame[SOURCE + 2], frame[DESTINATION + 2] = 1, 0
            directions[frame[DESTINATION + 3] % 2].send(frame, time.monotonic())


def main() -> None:
    round_trip_ms, loss_percent, mbit = map(float, sys.argv[1:4])
    directions = [Direction(round_trip_ms / 1e3, loss_percent / 100, mbit * 1e6 / 8) for _ in range(2)]
    tun = open_device(sys.argv[4:5])
    # A real link does not wait for a core. Only root can raise the priority.
    with contextlib.suppress(PermissionError):
        os.nice(-15)
    print("ready", flush=True)
    while True:
        due = min((direction.in_flight[0][0] for direction in directions if direction.in_flight), default=None)
        select.select([tun], [], [], None if due is None else max(0, due - time.monotonic()))
        receive(tun, directions)
        now = time.monotonic()
        for direction in directions:
            while direction.in_flight and direction.in_flight[0][0] <= now:
                os.write(tun, direction.in_flight.popleft()[1])
        time.sleep(TICK_SECONDS)


if __name__ == "__main__":
    main()
