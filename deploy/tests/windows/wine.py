"""A Windows computer for test_windows.py, emulated by Wine."""

import contextlib
import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path, PureWindowsPath

from support.desktop import start_display
from support.sandbox import eventually, expect, run
from support.sync_devices import Device, Result, execute, output

# Wine 8 lacks this library, without which Rust programs do not start. Windows has it.
BCRYPTPRIMITIVES = """
#include <windows.h>
BOOLEAN NTAPI SystemFunction036(PVOID, ULONG);
__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE data, SIZE_T size) { return SystemFunction036(data, (ULONG)size); }
"""
COMPILER = "x86_64-w64-mingw32-gcc"
PROFILE = PureWindowsPath(r"C:\users\root")
INSTALL_DIR = PROFILE / r"AppData\Local\Programs\Holdfast"
STATE_DIR = PROFILE / r"AppData\Local\hf"
SHORTCUT = PROFILE / r"AppData\Roaming\Microsoft\Windows\Start Menu\Programs\Holdfast.lnk"
SYNCED_DIR = PROFILE / "My Files"


class Windows(Device):
    """Changes files through the Windows API, and reads them from the directory behind drive C."""

    def __init__(self, work: Path, installer: Path) -> None:
        super().__init__(work, "win")
        home = work / "win"
        home.mkdir()
        self.installer, self.drive, self.user_program = installer, home / "prefix/drive_c", home / "user.exe"
        self.root = self.local(SYNCED_DIR)
        self.env = {
            "PATH": os.environ["PATH"],
            "HOME": str(home),
            "TMPDIR": str(home),
            "USER": PROFILE.name,
            "LC_ALL": "C.UTF-8",
            "DISPLAY": start_display(work),
            "WINEPREFIX": str(self.drive.parent),
            "WINEDEBUG": "-all",
            "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe=",
        }
        self.drive.parent.mkdir()
        self.boot()
        library = self.drive / "windows/system32/bcryptprimitives.dll"
        if not library.exists():
            run(COMPILER, "-shared", "-o", library, "-x", "c", "-", "-ladvapi32", stdin=BCRYPTPRIMITIVES)
        run(COMPILER, "-municode", "-Wall", "-Werror", "-o", self.user_program, Path(__file__).with_name("user.c"))

    def boot(self) -> None:
        output(execute(["wineserver", "--persistent"], self.env), "wineserver")
        self.wine("wineboot")

    def power_off(self) -> None:
        for option in ("--kill", "--wait"):
            execute(["wineserver", option], self.env)
        eventually(lambda: expect(not self.processes("daemon"), "the daemon ends with Wine"), 30)

    def local(self, path: PureWindowsPath) -> Path:
        return self.drive.joinpath(*path.parts[1:])

    def wine(self, *command: str | Path | PureWindowsPath, stdin: bytes = b"") -> str:
        words = [str(word) for word in command]
        return output(execute(["wine", *words], self.env, stdin), " ".join(words))

    def try_hf(self, *arguments: str | Path, stdin: str = "") -> Result:
        return execute(["wine", str(INSTALL_DIR / "hf.exe"), *arguments], self.env, stdin.encode())

    def start(self) -> None:
        self.hf("daemon", "start")

    def stop(self) -> None:
        self.hf("daemon", "stop")

    def install(self) -> None:
        self.wine(self.installer, "/S")

    def uninstall(self) -> None:
        """The uninstaller returns at once, and goes on as a copy in the temporary directory."""
        self.wine(INSTALL_DIR / "uninstall.exe", "/S")
        eventually(lambda: expect(not self.local(INSTALL_DIR).exists(), "the program's folder is removed"), 60)
        eventually(lambda: expect(not self.processes("/S", "Un"), "the uninstaller ends"), 30)

    def registry(self, key: str, name: str) -> tuple[str, str] | None:
        """The type and the data of a value under HKEY_CURRENT_USER."""
        listing = execute(["wine", "reg", "query", rf"HKCU\{key}", "/v", name], self.env).out
        found = re.search(r" {4}(REG_\w+) {4}(.*)", listing)
        return (found[1], found[2]) if found else None

    def processes(self, argument: str, program: str = "hf.exe") -> list[int]:
        """Finds Windows processes. The sandbox's /proc lists only what this check started."""
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                name, *arguments = (process / "cmdline").read_text(errors="replace").split("\0")
                if PureWindowsPath(name).name.startswith(program) and argument in arguments:
                    found.append(int(process.name))
        return found

    def long_name(self, path: str) -> str:
        """This form is not limited to 260 characters."""
        return rf"\\?\{SYNCED_DIR / path}"

    def as_user(self, *arguments: str, stdin: bytes = b"") -> None:
        """Retries for a moment, because the daemon may be reading the file."""
        eventually(lambda: self.wine(self.user_program, *arguments, stdin=stdin), 3)

    def write(self, path: str, content: bytes) -> None:
        self.as_user("write", self.long_name(path), stdin=content)

    def move(self, source: str, target: str) -> None:
        self.as_user("move", self.long_name(source), self.long_name(target))

    def remove(self, path: str) -> None:
        self.as_user("remove", self.long_name(path))

    @contextlib.contextmanager
    def holding(self, path: str) -> Iterator[None]:
        """Keeps the file open without sharing, as office programs do."""
        command = ["wine", str(self.user_program), "hold", self.long_name(path)]
        with subprocess.Popen(command, env=self.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            expect(holder.stdout and holder.stdout.readline().strip() == b"open", f"a program opens {path}")
            yield
