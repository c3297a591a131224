"""Files that the tests show in a file manager, and what they check about them."""

import json
import re
from pathlib import Path
from urllib.parse import quote

from support.desktop import Desktop
from support.sandbox import curl, eventually, run
from support.sync_devices import Device

# It would not arrive unchanged through a shell, or through a second expansion of a menu's command.
AWKWARD_NAME = """-a 'b' "c" $(d) %f ü.txt"""
# Three pixels of the photos' color, as the screen stores them, and as compression may change it.
MAGENTA = re.compile(rb"(?:[\xf0-\xff][\x00-\x0f][\xf0-\xff].){3}", re.DOTALL)


def upload(device: Device, path: str, root: Path | None = None) -> Path:
    """Writes a file that contains its path. Returns its place under `root`, once it is there."""
    device.write(path, path.encode())
    device.wait()
    file = (root or device.root) / path
    eventually(lambda: run("test", "-e", file), 30)
    return file


def upload_photos(device: Device, folder: str, mount: Path) -> list[Path]:
    (device.root / folder).mkdir()
    paths = [f"{folder}/{name}" for name in ("one.jpg", "two ü.jpg", "three.png")]
    for path in paths:
        run("convert", "-size", "1200x900", "xc:magenta", "-set", "comment", path, device.root / path)
    device.wait()
    eventually(lambda: run("ls", *(mount / path for path in paths)), 30)
    return [mount / path for path in paths]


def expect_state(device: Device, state: str, *files: Path) -> None:
    def check() -> None:
        assert [line.split()[0] for line in device.hf("state", *files).splitlines()] == [state] * len(files)

    eventually(check, 30)


def cached_bytes(device: Device) -> int:
    [mount] = json.loads(device.hf("mount", "--json"))
    return int(mount["cached_bytes"])


def expect_thumbnails(desktop: Desktop) -> None:
    def check() -> None:
        assert len(MAGENTA.findall(desktop.frame())) > 500, "the screen shows no thumbnail"

    eventually(check, 30)


def expect_copied_link(desktop: Desktop, file: Path) -> None:
    def check() -> None:
        link = desktop.run("xclip", "-out", "-selection", "clipboard")
        assert curl(f"{link}/{quote(file.name)}") == file.read_text()

    eventually(check, 30)
