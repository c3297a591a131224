#!/usr/bin/env python3
"""Measures two synced directories and a server on this machine, and prints each figure beside its target.

    client/bench/sync.py [--files 100000] [--large-mib 1024] [--saves 100] [--alone]

It needs target/release/holdfast and target/release/hf ("make build"), rsync, rclone, and about 25 GB of
temporary space. Loopback's large packets flatter QUIC; for those of Ethernet:

    unshare -rn sh -c 'ip link set lo up mtu 1500 && client/bench/sync.py'
"""

import argparse
import json
import os
import random
import re
import shutil
import sqlite3
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

BIN = Path(__file__).resolve().parents[2] / "target/release"
# What HF_TRANSPORT is set to.
TRANSPORTS = {"quic": "quic", "tcp": "tcp", "chosen": ""}
PASSWORD = "a password to measure with\n"


class Device:
    """A device of alice's with its daemon."""

    daemon = None

    def __init__(self, world, name, address, transport=""):
        self.name, self.home, self.root = name, world / f"home-{name}", world / name
        self.env = dict(os.environ, HF_HOME=str(self.home), HF_TRANSPORT=transport)
        self.run("login", address, "--user", "alice", "--password-stdin", "--device", name, text=PASSWORD)

    def run(self, *args, text=None):
        return subprocess.run([BIN / "hf", *args], env=self.env, input=text, text=True, check=True, capture_output=True).stdout

    def start(self):
        self.daemon = subprocess.Popen([BIN / "hf", "daemon"], env=self.env, stdout=subprocess.PIPE)
        self.daemon.stdout.readline()

    def stop(self):
        if self.daemon:
            self.daemon.terminate()
            self.daemon.wait()

    def wait(self):
        self.run("sync", "wait", "--timeout", "3000")

    def sent(self):
        return json.loads(self.run("sync", "status", "--json"))[0]["sent"]

    def cost(self, change):
        """KiB that are sent for a change, until it is synced, and how long that takes."""
        before, begun = self.sent(), time.perf_counter()
        change()
        self.wait()
        took = time.perf_counter() - begun
        return f"{(self.sent() - before) / 1024:.1f} KiB in {took:.1f} s"

    def cpu(self):
        fields = Path(f"/proc/{self.daemon.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def read_mib(self):
        return int(re.search(r"rchar: (\d+)", Path(f"/proc/{self.daemon.pid}/io").read_text())[1]) / (1 << 20)

    def memory_mib(self):
        return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{self.daemon.pid}/status").read_text())[1]) / 1024


def say(what, figure, target):
    print(f"{what:<52} {figure:<28} target: {target}", flush=True)


def until(check):
    begun = time.perf_counter()
    while not check():
        time.sleep(0.001)
        assert time.perf_counter() - begun < 60, "it never comes"
    return time.perf_counter() - begun


def spread(times):
    times = sorted(times)
    p99 = times[min(len(times) - 1, int(len(times) * 0.99))]
    return f"p50 {statistics.median(times) * 1000:.0f} ms, p99 {p99 * 1000:.0f} ms"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--files", type=int, default=100_000)
    parser.add_argument("--large-mib", type=int, default=1024)
    parser.add_argument("--saves", type=int, default=100)
    parser.add_argument("--alone", action="store_true", help="measures no other program with small files, and no large ones")
    args = parser.parse_args()
    world = Path(tempfile.mkdtemp(prefix="holdfast-sync-"))
    command = [BIN / "holdfast", "dev", "--data", world / "data", "--s3", "127.0.0.1:0", "--metrics", "127.0.0.1:0"]
    keys = dict(HOLDFAST_ACCESS_KEY="bench-access-key", HOLDFAST_SECRET_KEY="bench-secret-key")
    env = dict(os.environ, **keys)
    server = subprocess.Popen(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    devices = []
    try:
        line = next(line for line in server.stdout if line.startswith("ready "))
        address, s3 = re.search(r"sync=(\S+)", line)[1], re.search(r"s3=(\S+)", line)[1]
        create = [BIN / "holdfast", "user", "create", "alice", "--password-stdin", "--data", world / "data"]
        subprocess.run(create, input=PASSWORD, text=True, check=True, stdout=subprocess.DEVNULL)
        measure(world, address, s3, args, devices)
        if not args.alone:
            measure_large(world, address, s3, args, devices)
    finally:
        for device in devices:
            device.stop()
        server.kill()
        shutil.rmtree(world, ignore_errors=True)


def measure(world, address, s3, args, devices):
    one, two = Device(world, "one", address), Device(world, "two", address)
    devices += [one, two]
    one.run("spaces", "create", "bench")
    one.run("sync", "add", "bench", str(one.root))
    two.run("sync", "add", "bench", str(two.root))
    one.start()
    two.start()

    # Who deletes most of what there is is asked whether that is meant.
    for number in range(2 * args.saves + 20):
        (one.root / f"stays{number}").write_text("a file")
    until(lambda: len(list(two.root.glob("stays*"))) == 2 * args.saves + 20)
    saves, deletes, renames = [], [], []
    for number in range(args.saves):
        (one.root / f"save{number}").write_text(f"{number}")
        saves.append(until((two.root / f"save{number}").exists))
        (one.root / f"save{number}").rename(one.root / f"moved{number}")
        renames.append(until((two.root / f"moved{number}").exists))
        (one.root / f"moved{number}").unlink()
        deletes.append(until(lambda: not (two.root / f"moved{number}").exists()))
    say("save, visible on the other device", spread(saves), "p50 < 300 ms, p99 < 1 s")
    say("rename, the same", spread(renames), "p50 < 300 ms, p99 < 1 s")
    say("delete, the same", spread(deletes), "p50 < 300 ms, p99 < 1 s")

    two.stop()
    source = world / "source"
    source.mkdir()
    chance = random.Random(1)
    for number in range(args.files):
        directory = source / f"{number // 1000}"
        directory.mkdir(exist_ok=True)
        (directory / f"{number}").write_bytes(chance.randbytes(4096))
    other = float("nan")
    if not args.alone:
        by_local_copies(source, f"{args.files} files of 4 KiB", args.files, "files/s")
        other = args.files / by_rclone(s3, source, ":s3:plain-small")
    one.stop()
    source.rename(one.root / "small")
    begun = time.perf_counter()
    one.start()
    one.wait()
    up = time.perf_counter() - begun
    say(f"{args.files} files of 4 KiB up", f"{args.files / up:.0f} files/s", f"1000 (rclone to S3: {other:.0f})")
    begun = time.perf_counter()
    two.start()
    two.wait()
    down = args.files / (time.perf_counter() - begun)
    if not args.alone:
        other = args.files / by_rclone(s3, ":s3:plain-small", world / "rclone")
    say(f"{args.files} files of 4 KiB down", f"{down:.0f} files/s", f"1000 (rclone from S3: {other:.0f})")
    sent, begun = one.sent(), time.perf_counter()
    (one.root / "small").rename(one.root / "renamed")
    until(lambda: (two.root / "renamed").exists())
    say(f"a folder of {args.files} files renamed", f"{time.perf_counter() - begun:.2f} s, {one.sent() - sent} bytes", "2 s, no data")
    before = one.cpu()
    for number in range(20):
        # As editors do: that changes the time of its directory, too.
        (one.root / "renamed/0/0.part").write_text(f"save {number}")
        (one.root / "renamed/0/0.part").rename(one.root / "renamed/0/0")
        until(lambda: (two.root / "renamed/0/0").read_bytes() == f"save {number}".encode())
    say(f"CPU of a save among {args.files} files", f"{(one.cpu() - before) / 20 * 1000:.0f} ms", "20 ms among a million")
    say("memory of the client", f"{one.memory_mib():.0f} MiB", "300 MiB with a million files")

    one.stop()
    one.start()
    one.wait()
    spent = f"{one.sent()} bytes sent, {one.read_mib():.0f} MiB read"
    say("a second run over the same tree", spent, f"no data; its database, not {args.files / 256:.0f} MiB of files")


def noise(path, mib, seed):
    chance = random.Random(seed)
    with open(path, "wb") as file:
        for _ in range(mib):
            file.write(chance.randbytes(1 << 20))
    # What is measured next does not pay for it.
    os.sync()
    return path


def by_local_copies(source, what, amount, unit):
    """Says how fast cp and rsync copy a directory on this disk, until the copy is durable."""
    copy = source.with_name("copy")
    for program in ("cp", "rsync"):
        os.sync()
        begun = time.perf_counter()
        subprocess.run([program, "-a", f"{source}/", copy], check=True)
        os.sync()
        say(f"{what}, {program} -a", f"{amount / (time.perf_counter() - begun):.0f} {unit}", "-")
        shutil.rmtree(copy)


def by_rclone(s3, source, to):
    """Seconds that rclone takes to copy a directory, as many files at once as it takes to keep this machine busy."""
    options = dict(PROVIDER="Other", ENDPOINT=s3, ACCESS_KEY_ID="bench-access-key", SECRET_ACCESS_KEY="bench-secret-key")
    env = dict(os.environ, RCLONE_CONFIG="/dev/null", **{f"RCLONE_S3_{name}": value for name, value in options.items()})
    # It stumbles over this one, and speaks no TLS here.
    env.pop("AWS_CA_BUNDLE", None)
    begun = time.perf_counter()
    subprocess.run(["rclone", "copy", "--transfers", "32", "--checkers", "32", "-q", source, to], env=env, check=True)
    return time.perf_counter() - begun


def by_s3(s3, path, to, *way):
    """MiB a second that curl sends or receives."""
    sign = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "bench-access-key:bench-secret-key"]
    plain = ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
    begun = time.perf_counter()
    subprocess.run(["curl", "-sSf", *sign, *plain, *way, f"{s3}/{to}"], check=True, stdout=subprocess.DEVNULL)
    return path.stat().st_size / (1 << 20) / (time.perf_counter() - begun)


def measure_large(world, address, s3, args, devices):
    one, two = devices
    mib, large = args.large_mib, one.root / "large"
    # What the server has already is not stored again: each is another file. None is kept for longer than it is needed.
    (world / "alone").mkdir()
    source = noise(world / "alone/source", mib, 2)
    by_local_copies(world / "alone", f"{mib} MiB", mib, "MiB/s")
    # One PUT takes 5 GiB.
    plain = noise(world / "plain", min(mib, 4096), 3)
    by_s3(s3, plain, "plain", "-X", "PUT")
    put = by_s3(s3, plain, "plain/copy", "-T", str(plain))
    get = by_s3(s3, plain, "plain/copy", "-o", str(world / "copy"))
    (world / "copy").unlink()
    plain.unlink()
    rclone = mib / by_rclone(s3, world / "alone", ":s3:plain-large")
    noise(source, mib, 4)
    two.stop()
    begun = time.perf_counter()
    source.rename(large)
    one.wait()
    up = mib / (time.perf_counter() - begun)
    say(f"{mib} MiB in one file up", f"{up:.0f} MiB/s", f"half of what S3 PUT reaches: {put / 2:.0f} (rclone: {rclone:.0f})")
    begun = time.perf_counter()
    two.start()
    two.wait()
    down = mib / (time.perf_counter() - begun)
    say("the same down", f"{down:.0f} MiB/s", f"half of what S3 GET reaches: {get / 2:.0f}")

    two.stop()
    shutil.rmtree(two.root)
    # What an edit costs is measured with 1 GiB.
    mib = min(mib, 1024)
    os.truncate(large, mib << 20)

    def sql(path, *statements):
        database = sqlite3.connect(path)
        database.executescript(";".join(statements))
        database.close()

    numbers = f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {mib * 256})"
    sql(world / "rows.db", "CREATE TABLE rows (data)", f"{numbers} INSERT INTO rows SELECT randomblob(4000) FROM n")
    (world / "rows.db").rename(one.root / "rows.db")
    one.wait()

    def page():
        sql(one.root / "rows.db", f"UPDATE rows SET data = randomblob(4000) WHERE rowid = {mib * 128}")

    def insert():
        with open(large, "rb") as old, open(world / "inserted", "wb") as new:
            new.write(b"!")
            shutil.copyfileobj(old, new, 1 << 20)
        (world / "inserted").rename(large)

    say(f"a page of 4 KiB changed in {mib} MiB of SQLite", one.cost(page), "64 KiB")
    say(f"1 byte inserted at the front of {mib} MiB", one.cost(insert), "two chunks (2048 KiB)")
    # In turns, for what a machine does in a minute differs by more than the two; and each as often first as last.
    mib, rounds, up, down = min(mib, 512), 2 * len(TRANSPORTS), dict.fromkeys(TRANSPORTS, 0), dict.fromkeys(TRANSPORTS, 0)
    for transport in up:
        device = Device(world, transport, address, TRANSPORTS[transport])
        devices.append(device)
        one.run("spaces", "create", f"bench-{transport}")
        device.run("sync", "add", f"bench-{transport}", str(device.root))
        device.start()
        device.wait()
    for turn in range(rounds):
        first = turn % len(TRANSPORTS)
        for device in (devices[-len(TRANSPORTS) :] * 2)[first : first + len(TRANSPORTS)]:
            noise(world / "next", mib, f"{device.name} {turn}")
            begun = time.perf_counter()
            (world / "next").rename(device.root / f"next-{turn}")
            device.wait()
            up[device.name] += time.perf_counter() - begun
            begun = time.perf_counter()
            device.run("cp", f"bench-{device.name}:next-{turn}", str(world / "back"))
            down[device.name] += time.perf_counter() - begun
            (world / "back").unlink()
            (device.root / f"next-{turn}").unlink()
            device.wait()
    for way, seconds in (("up", up), ("down", down)):
        quic, tcp, chosen = (rounds * mib / seconds[transport] for transport in TRANSPORTS)
        say(f"{way} over QUIC and over TCP", f"{quic:.0f} and {tcp:.0f} MiB/s: {quic / tcp:.2f}", "0.9, or else TCP is preferred")
        say(f"{way} as hf chooses", f"{chosen:.0f} MiB/s: {chosen / tcp:.2f}", "0.9 of TCP")


if __name__ == "__main__":
    main()
