"""A desktop session without a screen, which tests use through its pixels, its keyboard and its accessibility tree."""

import contextlib
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

from support.sandbox import ROOT, eventually, expect, spawn
from support.sync_devices import Device, execute, output

EMBLEM_COLORS = {
    file.stem.removeprefix("holdfast-"): re.findall(r"#\w{6}", file.read_text())[0] for file in (ROOT / "deploy/desktop/emblems").iterdir()
}
# Each emblem has more pixels of its exact color than this. The edges of other shapes may have a few.
PIXELS_MIN = 10


def start_display(work: Path, *options: str | Path) -> str:
    """Listens only on an abstract socket, which belongs to the sandbox's network namespace."""
    log = work / "display.txt"
    spawn(log, "Xvfb", "-displayfd", "1", "-nolisten", "unix", "-nolisten", "tcp", "-noreset", *options)

    def numbers() -> list[str]:
        return [line for line in log.read_text().splitlines() if line.isdigit()]

    eventually(lambda: expect(numbers(), f"Xvfb starts: {log.read_text()}"), 30)
    return f":{numbers()[0]}"


def has_color(frame: bytes, color: str) -> bool:
    return frame.count(bytes.fromhex(color[1:])[::-1]) > PIXELS_MIN


class Desktop:
    """The session of the user who has `device`."""

    def __init__(self, work: Path, device: Device) -> None:
        self.work = work
        (work / "run").mkdir(mode=0o700)
        self.env = device.env | {
            "DISPLAY": start_display(work, "-screen", "0", "1024x768x24", "-fbdir", work),
            "DBUS_SESSION_BUS_ADDRESS": f"unix:path={work}/run/bus",
            # Nothing listens there, which keeps the programs away from this machine's services.
            "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={work}/run/system-bus",
            "XDG_RUNTIME_DIR": str(work / "run"),
            "LANG": "C.UTF-8",
            "GSK_RENDERER": "cairo",
            "GVFS_DISABLE_FUSE": "1",
            "QT_LINUX_ACCESSIBILITY_ALWAYS_ON": "1",
        }
        self.start("dbus-daemon", "--session", "--address", self.env["DBUS_SESSION_BUS_ADDRESS"])
        eventually(lambda: expect((work / "run/bus").exists(), "the session bus starts"), 30)
        self.start("openbox")

    def start(self, program: str, *arguments: str | Path, **variables: str) -> subprocess.Popen[bytes]:
        settings = [f"{name}={value}" for name, value in (self.env | variables).items()]
        return spawn(self.work / f"{program}.log", "env", "-i", *settings, program, *arguments)

    @contextlib.contextmanager
    def running(self, program: str, *arguments: str | Path, **variables: str) -> Iterator[subprocess.Popen[bytes]]:
        process = self.start(program, *arguments, **variables)
        try:
            yield process
        finally:
            process.kill()
            process.wait()

    def run(self, *command: str | Path) -> str:
        return output(execute(list(command), self.env), " ".join(map(str, command)))

    def press(self, *keys: str) -> None:
        self.run("xdotool", "key", "--delay", "100", *keys)

    def accessible(self, *arguments: str) -> str:
        # Only Debian's Python has the library.
        return self.run("/usr/bin/python3", Path(__file__).with_name("accessible.py"), *arguments)

    def names(self, role: str = "") -> str:
        return self.accessible("list", role)

    def wait_for(self, text: str, role: str = "", seconds: float = 30) -> None:
        eventually(lambda: expect(text in (names := self.names(role)), f"{text!r} in {names!r}"), seconds)

    def choose(self, *labels: str) -> None:
        """Goes through an open menu."""
        for label in labels:
            self.wait_for(label, "menu")
            self.accessible("activate", "menu", label)

    def frame(self) -> bytes:
        return (self.work / "Xvfb_screen0").read_bytes()

    def expect_emblems(self, *states: str, seconds: float = 30) -> None:
        def check() -> None:
            frame = self.frame()
            shown = {state for state, color in EMBLEM_COLORS.items() if has_color(frame, color)}
            expect(shown == set(states), f"the emblems {states}, not {shown}")

        eventually(check, seconds)
