"""Checks each released hf against this server and this hf, and the upgrade of its state."""

import os
import shutil
from pathlib import Path

import pytest

from support.sandbox import expect
from support.sync_devices import FOLDER, HF, SPACE, Device, digest, expect_equal, settle, start_server_with_user, wait_for
from support.tools import RELEASES, require
from support.web import Web

pytestmark = pytest.mark.long

# Connecting and asking for changes takes a few kilobytes. Each of the large files is far above this.
UPGRADE_BYTES_MAX = 100_000
IGNORED, UNSELECTED = "notes/draft.scratch", "films"


def check_sync(old: Device, new: Device) -> None:
    files: dict[str, bytes] = {}
    for device in (old, new):
        large = {f"{device.name}/large-{index}": os.urandom(8_000_000) for index in range(3)}
        small = {f"{device.name}/small/{index}.txt": os.urandom(2_000) for index in range(200)}
        for path, content in (large | small).items():
            device.write(path, content)
        files |= large | small
    (old.root / "old/link").symlink_to("large-0")
    settle(old, new)
    old.expect_files(files)

    for device, other in ((old, new), (new, old)):
        device.write(f"{other.name}/small/0.txt", b"edited")
        device.remove(f"{other.name}/small/1.txt")
        device.move(f"{other.name}/large-2", f"{other.name}/renamed")
        settle(device, other)
        other.expect_files({f"{other.name}/small/0.txt": b"edited", f"{other.name}/renamed": files[f"{other.name}/large-2"]})
        expect(not {f"{other.name}/small/1.txt", f"{other.name}/large-2"} & set(other.tree()), "the old names are gone")


def check_restored_folder(old: Device, new: Device, web: Web) -> None:
    """A folder returns from the trash with the ids that the released client saw deleted."""
    files = {"project/plan": b"plan", "project/sub/notes": b"notes"}
    for path, content in files.items():
        old.write(path, content)
    settle(old, new)
    paths = ["project", "project/sub", *files]
    ids = [web.id_of(path) for path in paths]

    def delete_on_the_device() -> None:
        shutil.rmtree(old.root / "project")

    def delete_on_the_server() -> None:
        web.dav("DELETE", "project")

    # Without a sync in between, the client gets the deletion and the restore in one page of changes.
    for delete, syncs in ((delete_on_the_device, True), (delete_on_the_server, True), (delete_on_the_server, False)):
        if not syncs:
            old.stop()
        delete()
        if syncs:
            settle(old, new)
            expect("project" not in old.tree(), "the folder is deleted")
        web.api("/files/undelete", {"space": SPACE, "paths": ["project"]})
        if not syncs:
            old.start()
        settle(old, new)
        expect_folder(old, "project", files)

        files["project/sub/notes"] += b", edited"
        old.write("project/sub/notes", files["project/sub/notes"])
        settle(old, new)
        expect_folder(new, "project", files)
        expect([web.id_of(path) for path in paths] == ids, "the same ids after the restore and an edit")


def check_save_by_rename(old: Device, new: Device, web: Web) -> None:
    """The released client sees each step of an office program's save, or only the result."""
    path = "office/report"
    old.write(path, b"first")
    settle(old, new)
    first_id = web.id_of(path)
    for syncs in (False, True):
        text = f"saved with syncs={syncs}"
        if not syncs:
            old.stop()
        web.dav("PUT", "office/~WRD1.tmp", body=text)
        for source, target in ((path, "office/~WRL2.tmp"), ("office/~WRD1.tmp", path)):
            web.move(source, target)
            if syncs:
                old.wait()
        web.dav("DELETE", "office/~WRL2.tmp")
        if not syncs:
            old.start()
        settle(old, new)
        expect_folder(old, "office", {path: text.encode()})

    old.write(path, b"edited")
    settle(old, new)
    expect_folder(new, "office", {path: b"edited"})
    expect(web.id_of(path) == first_id, "the file keeps its id")
    versions = web.api(f"/versions?space={SPACE}&path={path}")
    expect(len(versions) == 4, f"four versions, not {versions}")


def check_locked_file(old: Device, new: Device, web: Web) -> None:
    path = "office/budget"
    old.write(path, b"first")
    settle(old, new)
    token = web.lock(path)
    old.write(path, b"edited while locked")
    settle(old, new)
    old.expect_files({path: b"first"})
    copies = [name for name, value in new.tree().items() if value == digest(b"edited while locked")]
    expect(len(copies) == 1 and "conflict" in copies[0].lower(), f"one conflicted copy, not {copies}")

    web.dav("UNLOCK", path, f"Lock-Token: <{token}>")
    old.remove(copies[0])
    old.write(path, b"edited after the lock")
    settle(old, new)
    new.expect_files({path: b"edited after the lock"})


def expect_folder(device: Device, folder: str, files: dict[str, bytes]) -> None:
    """The folder has these files, and no conflicted copy or temporary file."""
    found = {path: value for path, value in device.tree().items() if path.startswith(f"{folder}/") and value != FOLDER}
    expect_equal(found, {path: digest(content) for path, content in files.items()})


def expect_selected_files(old: Device, new: Device) -> None:
    here, there = old.tree(), new.tree()
    expect(here.pop(IGNORED, None) and IGNORED not in there, "the ignored file stays on its device")
    expect(there.pop(UNSELECTED, None) and there.pop(f"{UNSELECTED}/film", None), "the unselected folder stays elsewhere")
    expect_equal(here, there)


def identities(device: Device) -> dict[str, str]:
    stats = {path: (device.root / path).lstat() for path in device.tree()}
    return {path: f"inode {stat.st_ino}, modified {stat.st_mtime_ns}" for path, stat in stats.items()}


def check_upgrade(old: Device, new: Device) -> None:
    old.write(".hfignore", b"*.scratch\n")
    new.write(f"{UNSELECTED}/film", os.urandom(8_000_000))
    settle(old, new)
    old.write(IGNORED, os.urandom(1_000_000))
    old.hf("sync", "unselect", old.root / UNSELECTED)
    wait_for(old, new)
    expect_selected_files(old, new)
    old.stop()
    before = identities(old)

    old.program = HF
    old.start()
    wait_for(old, new)
    status = old.status()
    expect(status["state"] == "synced" and status["unselected"] == [UNSELECTED], f"the same selection, in sync: {status}")
    expect(status["sent"] + status["received"] < UPGRADE_BYTES_MAX, f"almost no traffic: {status}")
    expect_equal(before, identities(old))
    expect_selected_files(old, new)

    old.write("after/from-old", b"one")
    new.write("after/from-new", b"two")
    wait_for(old, new)
    new.expect_files({"after/from-old": b"one", "after/from-new": b"two"})
    expect_selected_files(old, new)


@pytest.mark.parametrize("release", [pytest.param(commit, marks=pytest.mark.needs(f"hf-{commit}")) for commit in RELEASES])
def test_released_hf_syncs_and_this_hf_takes_over_its_state(work: Path, release: str) -> None:
    start_server_with_user(work)
    old, new = Device(work, "old", require(f"hf-{release}")), Device(work, "new")
    old.join(create_space=True)
    new.join()
    check_sync(old, new)
    web = Web(work)
    check_restored_folder(old, new, web)
    check_save_by_rename(old, new, web)
    check_locked_file(old, new, web)
    check_upgrade(old, new)
