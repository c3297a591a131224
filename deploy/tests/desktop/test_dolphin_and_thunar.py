"""Uses the menus of the real Dolphin and Thunar with the installed package."""

import time
from pathlib import Path

import pytest

from desktop.files import AWKWARD_NAME, cached_bytes, expect_copied_link, expect_state, expect_thumbnails, upload, upload_photos
from support.desktop import Desktop
from support.sync_devices import Device

pytestmark = [pytest.mark.long, pytest.mark.needs("root", "desktop", "dist")]


def choose_in_dolphin(desktop: Desktop, letter: str) -> None:
    """Its menus are not in the accessibility tree, so this types the underlined letters."""
    for key in ("Menu", "h", letter):
        time.sleep(1)
        desktop.press(key)


def choose_in_thunar(desktop: Desktop, label: str) -> None:
    desktop.press("Menu")
    desktop.choose("Send To", f"Holdfast: {label}")


def test_dolphin_copies_a_link(desktop: Desktop, laptop: Device) -> None:
    file = upload(laptop, f"dolphin-link/{AWKWARD_NAME}")
    with desktop.running("dolphin", "--select", file):
        desktop.wait_for(file.name)
        choose_in_dolphin(desktop, "c")
        expect_copied_link(desktop, file)


def test_dolphin_shows_photos_without_a_download_and_pins_them(desktop: Desktop, laptop: Device, colleague: Device, mount: Path) -> None:
    photos, before = upload_photos(colleague, "dolphin-photos", mount), cached_bytes(laptop)
    with desktop.running("dolphin", photos[0].parent):
        desktop.wait_for(photos[0].name)
        # Dolphin is not told when thumbnails arrive.
        time.sleep(5)
        desktop.press("F5")
        expect_thumbnails(desktop)
        assert cached_bytes(laptop) == before
        desktop.press("ctrl+a")
        choose_in_dolphin(desktop, "k")
        expect_state(laptop, "pinned", *photos)


def test_thunar_copies_a_link(desktop: Desktop, laptop: Device) -> None:
    file = upload(laptop, f"thunar-link/{AWKWARD_NAME}")
    with desktop.running("thunar", file):
        desktop.wait_for(file.name)
        choose_in_thunar(desktop, "Copy public link")
        expect_copied_link(desktop, file)


def test_thunar_pins_several_files(desktop: Desktop, laptop: Device, colleague: Device, mount: Path) -> None:
    files = [upload(colleague, f"thunar-pin/{name}", mount) for name in (AWKWARD_NAME, "other.txt")]
    with desktop.running("thunar", files[1]):
        desktop.wait_for(files[1].name)
        desktop.press("ctrl+a")
        choose_in_thunar(desktop, "Keep offline")
        expect_state(laptop, "pinned", *files)
