"""Checks each released hf against this server and this hf, and the upgrade of its state."""

import os
from pathlib import Path

import pytest

from support.sandbox import expect
from support.sync_devices import HF, Device, expect_equal, settle, start_server_with_user, wait_for
from support.tools import RELEASES, require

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
    check_upgrade(old, new)
