"""Uses the real Nautilus with the installed package. Emblems are recognized by their colors on the screen."""

import os
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from desktop.files import AWKWARD_NAME, cached_bytes, expect_copied_link, expect_state, expect_thumbnails, upload, upload_photos
from support.desktop import Desktop
from support.sandbox import eventually, run
from support.sync_devices import Device

pytestmark = [pytest.mark.long, pytest.mark.needs("root", "desktop", "dist")]

HF = Path("/usr/bin/hf")
# Several times the extension's delay of a reload.
RELOAD_SECONDS = 8


@pytest.fixture(autouse=True)
def no_python_errors(module_work: Path) -> Iterator[None]:
    """Nautilus only logs them."""
    log = module_work / "nautilus.log"
    log.write_text("")
    yield
    assert "Traceback" not in log.read_text(), log.read_text()


def choose(desktop: Desktop, label: str) -> None:
    desktop.press("shift+F10")
    desktop.choose("Holdfast", label)


def service_of(nautilus: int) -> int:
    return int(eventually(lambda: run("pgrep", "--parent", str(nautilus), "--exact", "hf"), 30))


def expect_browsing(desktop: Desktop, folder: Path) -> None:
    """Opens a new folder, about which the extension has yet to ask."""
    folder.mkdir()
    (folder / f"{folder.name}.txt").touch()
    desktop.run("nautilus", folder)
    desktop.wait_for(f"{folder.name}.txt", seconds=10)
    desktop.press("ctrl+w")


def test_a_file_goes_from_syncing_to_synced(desktop: Desktop, laptop: Device) -> None:
    file = upload(laptop, "emblems/film.bin")
    with desktop.running("nautilus", file.parent):
        desktop.expect_emblems("synced")
        laptop.hf("sync", "limit", "--up", "200K")
        try:
            file.write_bytes(os.urandom(20_000_000))
            desktop.expect_emblems("syncing")
        finally:
            laptop.hf("sync", "limit", "--up", "none")
        desktop.expect_emblems("synced")


def test_a_copied_link_downloads_the_file(desktop: Desktop, laptop: Device) -> None:
    file = upload(laptop, f"link/{AWKWARD_NAME}")
    with desktop.running("nautilus", "--select", file):
        desktop.expect_emblems("synced")
        choose(desktop, "Copy public link")
        expect_copied_link(desktop, file)


def test_the_menu_is_german_and_offers_only_what_applies(desktop: Desktop, laptop: Device) -> None:
    with desktop.running("nautilus", "--select", upload(laptop, "german/file.txt"), LANGUAGE="de"):
        desktop.expect_emblems("synced")
        desktop.press("shift+F10")
        desktop.wait_for("Öffentlichen Link kopieren", "menu")
        assert not {"Offline behalten", "Konflikt lösen…"} & set(desktop.names("menu").splitlines())


def test_a_file_in_a_mount_is_pinned_and_freed(desktop: Desktop, laptop: Device, colleague: Device, mount: Path) -> None:
    file = upload(colleague, "pin/file.txt", mount)
    with desktop.running("nautilus", "--select", file):
        desktop.expect_emblems("online")
        for label, state in [("Keep offline", "pinned"), ("Free up space", "online")]:
            choose(desktop, label)
            desktop.expect_emblems(state)
            expect_state(laptop, state, file)


def test_photos_in_a_mount_get_thumbnails_without_a_download(desktop: Desktop, laptop: Device, colleague: Device, mount: Path) -> None:
    photos, before = upload_photos(colleague, "photos", mount), cached_bytes(laptop)
    with desktop.running("nautilus", mount / "photos"):
        expect_thumbnails(desktop)
        desktop.expect_emblems("online")
    expect_state(laptop, "online", *photos)
    assert cached_bytes(laptop) == before


def test_a_new_file_appears_in_a_mount_but_not_during_a_rename(desktop: Desktop, colleague: Device, mount: Path) -> None:
    with desktop.running("nautilus", "--select", upload(colleague, "reload/old.txt", mount)):
        desktop.expect_emblems("online")
        upload(colleague, "reload/first.txt")
        desktop.wait_for("first.txt")
        # The selection has survived if it can be renamed.
        time.sleep(1)
        desktop.press("F2")
        desktop.wait_for("Rename File")
        upload(colleague, "reload/second.txt")
        time.sleep(RELOAD_SECONDS)
        names = desktop.names()
        assert "Rename File" in names and "second.txt" not in names
        desktop.press("Escape")
        desktop.wait_for("second.txt")


def test_a_window_stays_current_while_another_visits_many_folders(desktop: Desktop, laptop: Device) -> None:
    file, deep = upload(laptop, "current/file.txt"), upload(laptop, "deep/" * 20 + "deep.txt")
    with desktop.running("nautilus", file.parent):
        desktop.expect_emblems("synced")
        desktop.run("nautilus", deep.parent)
        desktop.wait_for(deep.name)
        for _ in range(19):
            desktop.press("alt+Up")
            time.sleep(0.3)
        desktop.press("ctrl+w")
        laptop.hf("sync", "pause")
        try:
            file.write_text("edited")
            desktop.expect_emblems("waiting")
        finally:
            laptop.hf("sync", "resume")


def test_a_stopped_daemon_does_not_stall_nautilus(desktop: Desktop, laptop: Device) -> None:
    file = upload(laptop, "stopped/file.txt")
    with desktop.running("nautilus", file.parent):
        desktop.expect_emblems("synced")
        laptop.stop()
        try:
            file.write_text("edited")
            desktop.expect_emblems("waiting")
            expect_browsing(desktop, laptop.root / "while-stopped")
        finally:
            laptop.start()
        desktop.expect_emblems("synced")


def test_a_hung_hf_does_not_stall_nautilus_and_is_replaced(desktop: Desktop, laptop: Device) -> None:
    assert laptop.daemon
    with desktop.running("nautilus", upload(laptop, "hung/file.txt").parent) as nautilus:
        desktop.expect_emblems("synced")
        service = service_of(nautilus.pid)
        os.kill(service, signal.SIGSTOP)
        laptop.daemon.send_signal(signal.SIGSTOP)
        try:
            expect_browsing(desktop, laptop.root / "while-hung")
        finally:
            laptop.daemon.send_signal(signal.SIGCONT)
        eventually(lambda: run("test", "!", "-e", f"/proc/{service}"), 40)
        service_of(nautilus.pid)
        desktop.expect_emblems("synced")


def test_emblems_vanish_without_hf_and_return_with_it(desktop: Desktop, laptop: Device, module_work: Path) -> None:
    # Moving the program itself would look like an upgrade to the daemon.
    path = module_work / "path"
    path.mkdir()
    for program in ("hf", "nautilus"):
        (path / program).symlink_to(HF.with_name(program))
    with desktop.running("nautilus", upload(laptop, "missing/file.txt").parent, PATH=str(path)) as nautilus:
        desktop.expect_emblems("synced")
        (path / "hf").unlink()
        os.kill(service_of(nautilus.pid), signal.SIGKILL)
        desktop.expect_emblems()
        expect_browsing(desktop, laptop.root / "while-missing")
        (path / "hf").symlink_to(HF)
        desktop.expect_emblems("synced")


def test_an_upgrade_restarts_the_daemon(desktop: Desktop, laptop: Device, colleague: Device, installed: Path, mount: Path) -> None:
    def runs_the_installed_program() -> None:
        [daemon] = run("pgrep", "--full", f"^{HF} daemon").split()
        assert Path(f"/proc/{daemon}/exe").readlink() == HF

    with desktop.running("nautilus", upload(laptop, "upgrade/old.txt").parent):
        desktop.expect_emblems("synced")
        # The link to the replaced file now ends in " (deleted)".
        run("dpkg", "--install", installed)
        # The daemon looks every 30 seconds.
        eventually(runs_the_installed_program, 60)
        assert upload(colleague, "upgrade/new.txt", mount).read_text() == "upgrade/new.txt"
        desktop.wait_for("new.txt")
        desktop.expect_emblems("synced")
