#!/usr/bin/env python3
"""Measures what the Nautilus extension adds to opening a large synced folder, and the processor time of an idle daemon.

    client/bench/file_manager.py [--hf PROGRAM] [--files 10000] [--rounds 5] [--idle-seconds 60]

It needs `deploy/packages.sh desktop`, and holdfast and hf in HOLDFAST_BIN_DIR, by default target/release.
Each round starts Nautilus anew, with software rendering, so the times include the start of Python and of `hf service`.
"""

import argparse
import contextlib
import os
import statistics
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
os.environ.setdefault("HOLDFAST_BIN_DIR", str(ROOT / "target/release"))
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "deploy/tests"))

from support.desktop import EMBLEM_COLORS, Desktop, has_color  # noqa: E402
from support.sandbox import Failure, expect, run, workspace  # noqa: E402
from support.sync_devices import HF, Device, start_server_with_user  # noqa: E402

# Nautilus is done when it has used less than a tenth of a processor for this long.
QUIET_SECONDS = 3


def processor_seconds(pid: int) -> float:
    """Of all threads, also those that have ended. The number is Linux's clock for that process."""
    return time.clock_gettime(~pid << 3 | 2)


def say(what: str, figure: str, target: str = "-") -> None:
    print(f"{what:<44} {figure:<44} target: {target}", flush=True)


def watch_opening(desktop: Desktop, pid: int) -> tuple[float, float]:
    """Seconds until Nautilus has finished, and until emblems are on the screen, which is NaN without any."""
    begun = last_busy = time.perf_counter()
    icons, used = float("nan"), 0.0
    while (now := time.perf_counter()) - last_busy < QUIET_SECONDS:
        expect(now - begun < 600, "Nautilus finishes")
        if not icons > 0 and has_color(desktop.frame(), EMBLEM_COLORS["synced"]):
            icons = now - begun
        time.sleep(0.1)
        before, used = used, processor_seconds(pid)
        if used - before > 0.01:
            last_busy = time.perf_counter()
    return last_busy - begun, icons


def measure_opening(desktop: Desktop, folder: Path, extension: dict[str, str], rounds: int) -> None:
    plain, extended, icons = [], [], []
    # In turns, because the machine's speed varies. The first round fills the caches.
    for _ in range(rounds + 1):
        # The last round's window may still be on the screen.
        desktop.expect_emblems()
        with desktop.running("nautilus", folder) as nautilus:
            complete, found = watch_opening(desktop, nautilus.pid)
            expect(not found > 0, "no emblems without the extension. Remove the installed package holdfast-hf")
            plain.append(complete)
        with desktop.running("nautilus", folder, **extension) as nautilus:
            complete, found = watch_opening(desktop, nautilus.pid)
            extended.append(complete)
            icons.append(found)
    base = statistics.median(plain[1:])
    for what, times in [("view complete, no extension", plain), ("view complete", extended), ("icons shown", icons)]:
        median = statistics.median(times[1:])
        figure = f"{median:.2f} s ({min(times[1:]):.2f} to {max(times[1:]):.2f})"
        say(what, *([figure] if times is plain else [f"{figure}: {median - base:+.2f} s", "under +1 s"]))


def measure_idle(processes: dict[str, int], seconds: int) -> None:
    before = {what: processor_seconds(pid) for what, pid in processes.items()}
    time.sleep(seconds)
    for what, pid in processes.items():
        say(what, f"{(processor_seconds(pid) - before[what]) * 60_000 / seconds:.1f} ms of processor time a minute")


def measure(work: Path, options: argparse.Namespace) -> None:
    (work / "bin").mkdir()
    (work / "bin/hf").symlink_to(options.hf.resolve())
    run(sys.executable, "-B", ROOT / "deploy/desktop/install.py", work / "share")
    extension = {"XDG_DATA_DIRS": f"{work}/share:/usr/share", "PATH": f"{work}/bin:/usr/bin"}
    start_server_with_user(work)
    device = Device(work, "laptop", work / "bin/hf")
    device.join(create_space=True)
    for number in range(options.files):
        device.write(f"large/{number:06}.txt", str(number).encode())
    device.hf("sync", "wait", "--timeout", "110")
    desktop, folder = Desktop(work, device), device.root / "large"
    measure_opening(desktop, folder, extension, options.rounds)
    assert device.daemon
    measure_idle({"idle daemon, no Nautilus": device.daemon.pid}, options.idle_seconds)
    with desktop.running("nautilus", folder, **extension) as nautilus:
        watch_opening(desktop, nautilus.pid)
        processes = {"idle daemon, open Nautilus": device.daemon.pid, "Nautilus": nautilus.pid}
        # An hf from before `hf service` has no such process.
        with contextlib.suppress(Failure):
            processes["hf service"] = int(run("pgrep", "--parent", str(nautilus.pid), "--exact", "hf"))
        measure_idle(processes, options.idle_seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hf", type=Path, default=HF)
    parser.add_argument("--files", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--idle-seconds", type=int, default=60)
    options = parser.parse_args()
    if os.getppid() != 1:
        # The sandbox has its own ports, and ends all that was started.
        sandbox = ["unshare", "--map-root-user", "bash", str(ROOT / "deploy/tests/support/sandbox.sh")]
        os.execvp("unshare", [*sandbox, sys.executable, *sys.argv])
    with workspace() as work:
        measure(work, options)


if __name__ == "__main__":
    main()
