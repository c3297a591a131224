"""Installs hf.exe under Wine and syncs it with a Linux device. Each test works in a folder that has its name.

Wine is not Windows: NTFS, Explorer and virus scanners are not covered.
"""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Collection, Iterator
from pathlib import Path, PureWindowsPath
from typing import Literal

import pytest

from support.sandbox import Failure, curl, eventually, expect
from support.sync_devices import PASSWORD, SERVER, SPACE, USER, Device, digest, expect_equal, settle, start_server_with_user
from support.tools import require
from windows.wine import INSTALL_DIR, PROFILE, SHORTCUT, STATE_DIR, SYNCED_DIR, Windows

pytestmark = [pytest.mark.long, pytest.mark.needs("root", "wine", "windows-installer")]

RUN_KEY = r"Software\Microsoft\Windows\CurrentVersion\Run"
UNINSTALL_KEY = r"Software\Microsoft\Windows\CurrentVersion\Uninstall\Holdfast"
MENU_KEY = r"Software\Classes\Holdfast.Menu"
MENU_PARENTS = [rf"Software\Classes\{kind}\shell\Holdfast" for kind in ("*", "Directory")]
# Shorter than the interval of the daemon's scans, so that only a change notification can meet it.
NOTICE_SECONDS = 20


def both_ways(win: Windows, linux: Device) -> list[tuple[Device, Device]]:
    return [(win, linux), (linux, win)]


def expect_arrival(device: Device, files: dict[str, bytes]) -> None:
    """Waits without `hf sync wait`, which would start a scan."""
    eventually(lambda: device.expect_files(files), NOTICE_SECONDS)


def expect_syncing(win: Windows, linux: Device, folder: str) -> None:
    for source, target in both_ways(win, linux):
        path, content = f"{folder}/from-{source.name}", os.urandom(1000)
        source.write(path, content)
        expect_arrival(target, {path: content})
    settle(win, linux)


def expect_problems(win: Windows, linux: Device, paths: Collection[str]) -> None:
    """Windows lists exactly these paths, and everything else is in sync."""
    linux.wait()

    def listed() -> None:
        problems = win.status()["problems"]
        expect(set(problems) == set(paths), f"the problems {sorted(paths)}, not {problems}")

    eventually(listed, 30)
    expect(win.try_hf("sync", "wait", "--timeout", "30").code != 0, "hf sync wait fails while a file is listed")
    text = win.hf("sync", "status")
    expect(all(PureWindowsPath(path).name in text for path in paths), f"hf sync status names each file:\n{text}")
    linux.wait()
    here, there = ({path: value for path, value in side.tree().items() if path not in paths} for side in (win, linux))
    expect_equal(here, there)


def expect_on_linux_and_server(linux: Device, files: dict[str, bytes]) -> None:
    linux.expect_files(files)
    for path, content in files.items():
        expect(linux.hf("cat", f"{SPACE}/{path}").encode() == content, f"the server has {path}")


def versions(device: Device, path: str) -> int:
    return len(json.loads(device.hf("versions", f"{SPACE}/{path}", "--json")))


@pytest.fixture(scope="module")
def linux(module_work: Path) -> Device:
    start_server_with_user(module_work)
    device = Device(module_work, "linux")
    device.join(create_space=True)
    return device


@pytest.fixture(scope="module")
def computer(module_work: Path) -> Windows:
    """Windows, at first without hf."""
    return Windows(module_work, require("windows-installer"))


@pytest.fixture(scope="module")
def installed(module_work: Path, computer: Windows, linux: Device) -> Windows:
    """Windows after a silent installation and `hf setup`."""
    win = computer
    win.install()
    linux.write("install/earlier/file.txt", b"from before the installation")
    linux.wait()
    account = ["--user", USER, "--password-stdin", "--device", win.name]
    win.hf("setup", SERVER, *account, "--space", SPACE, "--folder", str(SYNCED_DIR), "--no-tray", stdin=PASSWORD + "\r\n")
    for log in win.local(STATE_DIR).glob("*.log"):
        (module_work / f"win-{log.name}").symlink_to(log)
    return win


@pytest.fixture
def win(request: pytest.FixtureRequest, installed: Windows, linux: Device) -> Iterator[Windows]:
    """Removes what a failed test left, so that the next one can pass."""
    failures = request.session.testsfailed
    yield installed
    if request.session.testsfailed == failures:
        return
    print(installed.try_hf("sync", "status").out)
    for command in ("daemon start", "sync resume", "sync limit --up none --down none"):
        installed.try_hf(*command.split())
    for device in (linux, installed):
        shutil.rmtree(device.root / request.node.name.removeprefix("test_").replace("_", "-"), ignore_errors=True)
    with contextlib.suppress(Failure):
        settle(linux, installed)


def test_path(computer: Windows) -> None:
    """the installer adds one PATH entry, the uninstaller removes it, and neither damages a long PATH"""
    win = computer
    entries = [rf"%USERPROFILE%\tools\number-{index:03}" for index in range(200)]
    long, too_long = ";".join(entries[:100]), ";".join(entries)
    for kind, before, after in [
        ("REG_SZ", r"C:\one", rf"C:\one;{INSTALL_DIR}"),
        ("REG_EXPAND_SZ", rf"{INSTALL_DIR}2;", rf"{INSTALL_DIR}2;{INSTALL_DIR};"),
        ("REG_EXPAND_SZ", long, f"{long};{INSTALL_DIR}"),
        ("REG_EXPAND_SZ", too_long, too_long),
    ]:
        win.wine("reg", "add", r"HKCU\Environment", "/v", "Path", "/t", kind, "/d", before, "/f")
        for _ in range(2):
            win.install()
            found = win.registry("Environment", "Path")
            expect(found == (kind, after), f"the PATH {after}, not {found}")
        win.uninstall()
        expect(win.registry("Environment", "Path") == (kind, before), f"the PATH is {before} again")
    win.wine("reg", "delete", r"HKCU\Environment", "/v", "Path", "/f")


def test_install(win: Windows, linux: Device) -> None:
    """a silent installation and hf setup start syncing"""
    expect(win.local(SHORTCUT).is_file(), "a Start menu shortcut")
    expect(win.registry("Environment", "Path") == ("REG_EXPAND_SZ", str(INSTALL_DIR)), "the folder is in PATH")
    version = win.hf("--version").split()[1]
    expect(win.registry(UNINSTALL_KEY, "DisplayVersion") == ("REG_SZ", version), "an entry in the list of programs")
    expect(win.registry(RUN_KEY, "Holdfast"), "hf starts at login")
    expect(win.local(STATE_DIR).is_dir(), f"the state is in {STATE_DIR}")
    settle(win, linux)
    win.expect_files({"install/earlier/file.txt": b"from before the installation"})


def test_edits(win: Windows, linux: Device) -> None:
    """new files, edits and deletions sync both ways"""
    for source, target in both_ways(win, linux):
        folder = f"edits/{source.name}"
        files = {f"{folder}/empty": b"", f"{folder}/a/b/text.txt": b"one\r\ntwo\n\x1a", f"{folder}/large": os.urandom(9_000_000)}
        for path, content in files.items():
            source.write(path, content)
        settle(source, target)
        target.expect_files(files)
        edits = {path: content[:4_000_000] + b"edited" + content[4_000_000:] for path, content in files.items()}
        for path, content in edits.items():
            target.write(path, content)
        settle(target, source)
        source.expect_files(edits)
        source.remove(f"{folder}/large")
        settle(source, target)
        expect(f"{folder}/large" not in target.tree(), f"the deletion reaches {target.name}")


def test_watching(win: Windows, linux: Device) -> None:
    """changes are noticed without hf sync wait, also in folders that are older than the daemon"""
    linux.write("watching/old/deep/file", b"first")
    settle(linux, win)
    win.stop()
    win.start()
    win.wait()
    for source, target in both_ways(win, linux):
        for path in ("watching/old/deep/file", f"watching/{source.name}/new/file"):
            source.write(path, source.name.encode())
            expect_arrival(target, {path: source.name.encode()})
    settle(win, linux)


def test_renames(win: Windows, linux: Device) -> None:
    """renamed files and folders keep their history, both ways"""
    for source, target in both_ways(win, linux):
        top = f"renames/{source.name}"
        for content in (b"first", b"second", b"third"):
            source.write(f"{top}/folder/old.txt", content)
            settle(source, target)
        history = versions(win, f"{top}/folder/old.txt")
        expect(history >= 3, f"three versions, not {history}")
        for old, new, file in [("folder/old.txt", "folder/new.txt", "folder/new.txt"), ("folder", "moved", "moved/new.txt")]:
            source.move(f"{top}/{old}", f"{top}/{new}")
            settle(source, target)
            target.expect_files({f"{top}/{file}": b"third"})
            expect(f"{top}/{old}" not in target.tree(), f"{top}/{old} is gone")
            expect(versions(win, f"{top}/{file}") >= history, f"{top}/{file} keeps its versions")


def test_case_rename(win: Windows, linux: Device) -> None:
    """a rename that changes only the case syncs both ways"""
    for source, target in both_ways(win, linux):
        top = f"case-rename/{source.name}"
        source.write(f"{top}/folder/report.txt", b"report")
        settle(source, target)
        for old, new in [("folder/report.txt", "folder/Report.TXT"), ("folder", "FOLDER")]:
            # Wine ignores a rename that changes only the case.
            source.move(f"{top}/{old}", f"{top}/between")
            source.move(f"{top}/between", f"{top}/{new}")
            settle(source, target)
            tree = target.tree()
            expect(f"{top}/{new}" in tree and f"{top}/{old}" not in tree, f"{target.name} has {new} and not {old}")
        target.expect_files({f"{top}/FOLDER/Report.TXT": b"report"})


def test_case_collision(win: Windows, linux: Device) -> None:
    """of two names that differ only in case, one is listed, and neither is lost"""
    first, second = "case-collision/Plan", "case-collision/plan"
    linux.write(first, b"upper")
    settle(linux, win)
    linux.write(second, b"lower")
    expect_problems(win, linux, [second])
    win.write(first, b"upper, edited")
    expect_arrival(linux, {first: b"upper, edited"})
    expect_on_linux_and_server(linux, {first: b"upper, edited", second: b"lower"})
    linux.move(second, f"{second}-2")
    eventually(lambda: settle(linux, win), 30)
    win.expect_files({first: b"upper, edited", f"{second}-2": b"lower"})


def test_conflict(win: Windows, linux: Device) -> None:
    """both contents survive a conflict"""
    linux.write("conflict/report.txt", b"base")
    settle(linux, win)
    win.hf("sync", "pause")
    win.write("conflict/report.txt", b"from Windows")
    linux.write("conflict/report.txt", b"from Linux")
    linux.wait()
    win.hf("sync", "resume")
    settle(win, linux)
    found = {path: value for path, value in win.tree().items() if path.startswith("conflict/")}
    expect(sorted(found.values()) == sorted([digest(b"from Windows"), digest(b"from Linux")]), f"both contents: {found}")


def test_open_file(win: Windows, linux: Device) -> None:
    """a file that a program holds open is listed, and is updated after the program closes it"""
    path = "open-file/budget.xlsx"
    linux.write(path, b"first")
    settle(linux, win)
    with win.holding(path):
        linux.write(path, b"second")
        linux.write("open-file/other", b"not held up")
        expect_problems(win, linux, [path])
        win.expect_files({path: b"first"})
    eventually(lambda: win.expect_files({path: b"second"}), 90)
    settle(win, linux)
    linux.expect_files({path: b"second"})


def test_forbidden_names(win: Windows, linux: Device) -> None:
    """names that Windows forbids are listed, and stay intact on Linux and the server"""
    names = ["a:b", "what?", "CON", "nul.txt", "dot.", "space ", "back\\slash"]
    files = {f"forbidden-names/{name}": name.encode() for name in names}
    # Windows would open these for "dot." and "a:b".
    similar = {"forbidden-names/dot": b"no dot", "forbidden-names/a": b"no stream"}
    for path, content in (files | similar).items():
        linux.write(path, content)
    expect_problems(win, linux, files)
    win.stop()
    win.start()
    expect_problems(win, linux, files)
    expect(not set(files) & set(win.tree()), "Windows has none of the names")
    expect_on_linux_and_server(linux, files | similar)
    for index, path in enumerate(files):
        linux.move(path, f"forbidden-names/allowed-{index}")
    eventually(lambda: settle(linux, win), 30)


def test_symlink(win: Windows, linux: Device) -> None:
    """a symbolic link from Linux is listed, and stays on Linux"""
    linux.write("symlink/target", b"target")
    (linux.root / "symlink/link").symlink_to("target")
    expect_problems(win, linux, ["symlink/link"])
    win.stop()
    win.start()
    expect_problems(win, linux, ["symlink/link"])
    expect(linux.tree().get("symlink/link") == "-> target", "Linux keeps the link")
    linux.remove("symlink/link")
    eventually(lambda: settle(linux, win), 30)


def round_trip(win: Windows, linux: Device, folder: str, names: list[str]) -> None:
    """Each side creates files that the other side edits."""
    for source, target in both_ways(win, linux):
        for writer, reader in [(source, target), (target, source)]:
            files = {f"{folder}/{source.name}/{name}": os.urandom(100) for name in names}
            for path, content in files.items():
                writer.write(path, content)
            settle(writer, reader)
            reader.expect_files(files)


def test_long_path(win: Windows, linux: Device) -> None:
    """paths of more than 260 characters sync both ways"""
    round_trip(win, linux, "long-path", ["/".join(letter * 90 for letter in "abcde")])


def test_unicode(win: Windows, linux: Device) -> None:
    """non-ASCII names sync both ways"""
    names = ["Grüße/Übersicht.txt", "文档/报告.txt", "отчёт", "party 🎉.txt"]
    round_trip(win, linux, "unicode", names)
    listing = win.hf("ls", f"{SPACE}/unicode/win/文档")
    expect("报告.txt" in listing, f"hf ls takes and prints such names: {listing}")


def kill_during_transfer(win: Windows, source: Device, target: Device, counter: Literal["sent", "received"]) -> None:
    path, content = f"kill-{'upload' if source is win else 'download'}/large", os.urandom(24_000_000)
    win.hf("sync", "limit", "--up", "1M", "--down", "1M")
    before = win.status()[counter]
    source.write(path, content)
    eventually(lambda: expect(win.status()[counter] > before + 3_000_000, "the transfer starts"), 60)
    daemons = win.processes("daemon")
    expect(len(daemons) == 1, f"one daemon, not {daemons}")
    os.kill(daemons[0], signal.SIGKILL)
    eventually(lambda: expect(not win.processes("daemon"), "the daemon is gone"), 10)
    expect(path not in target.tree(), f"{target.name} shows no partial file")
    win.start()
    win.hf("sync", "limit", "--up", "none", "--down", "none")
    settle(source, target)
    target.expect_files({path: content})


def test_kill_download(win: Windows, linux: Device) -> None:
    """a download completes after the daemon is killed"""
    kill_during_transfer(win, linux, win, "received")


def test_kill_upload(win: Windows, linux: Device) -> None:
    """an upload completes after the daemon is killed"""
    kill_during_transfer(win, win, linux, "sent")


def test_login(win: Windows, linux: Device) -> None:
    """syncing goes on after a power cut and a new login"""
    win.power_off()
    linux.write("login/meanwhile", b"written while Windows was off")
    win.boot()
    win.as_user("login")
    eventually(lambda: win.expect_files({"login/meanwhile": b"written while Windows was off"}), 60)
    expect_syncing(win, linux, "login")


def test_cp(win: Windows, linux: Device) -> None:
    """hf cp takes Windows paths in both directions"""
    outside, content = PROFILE / "Not synced", os.urandom(3_000_000)
    win.local(outside / "tree/inner").mkdir(parents=True)
    win.local(outside / "tree/inner/file.bin").write_bytes(content)
    win.hf("cp", str(outside / "tree/inner/file.bin"), f"{SPACE}:cp/")
    win.hf("cp", "-r", str(outside / "tree"), f"{SPACE}:cp/")
    settle(linux, win)
    linux.expect_files({"cp/file.bin": content, "cp/tree/inner/file.bin": content})
    win.local(outside / "back").mkdir()
    win.hf("cp", f"{SPACE}:cp/file.bin", str(outside / "copy.bin"))
    win.hf("cp", f"{SPACE}:cp/file.bin", (outside / "back").as_posix())
    win.hf("cp", "-r", f"{SPACE}:cp/tree", str(outside / "back"))
    for path in ("copy.bin", "back/file.bin", "back/tree/inner/file.bin"):
        copy = win.local(outside / path)
        expect(copy.is_file() and copy.read_bytes() == content, f"{outside / path} is downloaded")


def test_explorer_menu(win: Windows, linux: Device) -> None:
    """files and folders have a menu in Explorer, whose command makes a link"""
    for key in MENU_PARENTS:
        expect(win.registry(key, "ExtendedSubCommandsKey") == ("REG_SZ", "Holdfast.Menu"), f"{key} names the menu")
    commands = re.findall(r"REG_SZ +(.* action .*)", win.wine("reg", "query", rf"HKCU\{MENU_KEY}", "/s"))
    actions = ["copy-link", "share", "versions", "open", "resolve"]
    expect(commands == [rf'"{INSTALL_DIR}\hf.exe" action {action} -- "%1"' for action in actions], f"five commands, not {commands}")
    path = "explorer-menu/a & b.txt"
    win.write(path, b"linked")
    settle(win, linux)
    link = win.wine(win.user_program, "run", commands[0].replace("%1", str(SYNCED_DIR / path))).strip()
    expect(curl(f"{link}/a%20%26%20b.txt") == "linked", f"{link} leads to the file")


def test_window(win: Windows) -> None:
    """the window serves its page and the state of the folder, and ends with the tray icon"""
    command = ["wine", str(INSTALL_DIR / "hf.exe"), "window"]
    with subprocess.Popen(command, env=win.env | {"BROWSER": "hostname"}, stdout=subprocess.PIPE, text=True) as window:
        try:
            ticket = next(line.strip() for line in window.stdout or () if "/open/" in line)
            page = curl(ticket, "--output", os.devnull, "--write-out", "%{redirect_url}").partition("#")[0]
            expect('id="root"' in curl(page), "the page is embedded")
            [folder] = json.loads(curl(f"{page}api", "--json", '{"call": "overview"}'))["folders"]
            expect(folder["directory"] == str(SYNCED_DIR) and folder["fix"] is None, f"the folder works: {folder}")
        finally:
            win.hf("tray", "--quit")
        expect(window.wait(30) == 0, "the window ends")


def start_tray(win: Windows) -> None:
    win.wine("start", SHORTCUT)
    # `hf tray --detach` is a process too, until it has started the tray.
    eventually(lambda: expect(win.processes("tray") and not win.processes("--detach"), "the shortcut starts the tray"), 30)
    time.sleep(2)
    expect(len(win.processes("tray")) == 1, "one tray keeps running")


def test_upgrade(win: Windows, linux: Device) -> None:
    """the installer replaces a running hf, and syncing goes on"""
    start_tray(win)
    before = {*win.processes("daemon"), *win.processes("tray")}
    win.install()
    expect(not before & {*win.processes("daemon"), *win.processes("tray")}, "the old daemon and tray have ended")
    eventually(lambda: expect(win.processes("daemon") and win.processes("tray"), "the daemon and the tray run again"), 30)
    expect_syncing(win, linux, "upgrade")


def test_uninstall(win: Windows, linux: Device) -> None:
    """the uninstaller stops and removes hf, and keeps the files and the state"""
    start_tray(win)
    win.uninstall()
    expect(not win.processes("daemon") and not win.processes("tray"), "the daemon and the tray have ended")
    expect(not win.local(SHORTCUT).exists(), "the shortcut is removed")
    menu = [(key, "MUIVerb") for key in [*MENU_PARENTS, rf"{MENU_KEY}\shell\1-copy-link"]]
    for key, name in [(RUN_KEY, "Holdfast"), (UNINSTALL_KEY, "DisplayName"), ("Environment", "Path"), *menu]:
        expect(win.registry(key, name) is None, rf"{key}\{name} is removed")
    expect_equal(win.tree(), linux.tree())
    win.install()
    win.start()
    expect_syncing(win, linux, "uninstall")
