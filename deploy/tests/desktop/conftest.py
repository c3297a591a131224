"""A computer with the Debian package of hf, a synced folder, a mount and a desktop, and a second device."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.desktop import Desktop
from support.packaged_server import package
from support.sandbox import run, workspace
from support.sync_devices import SPACE, Device, start_server_with_user


@pytest.fixture(scope="module")
def installed() -> Iterator[Path]:
    """Returns the package. dpkg writes into overlays, which exist only in the sandbox's mount namespace."""
    with workspace() as work:
        package("hf-deb", work / "dist")
        for top in ("etc", "usr", "var"):
            for part in ("upper", "work"):
                (work / top / part).mkdir(parents=True)
            run("mount", "-t", "overlay", "-o", f"lowerdir=/{top},upperdir={work}/{top}/upper,workdir={work}/{top}/work", top, f"/{top}")
        try:
            [deb] = (work / "dist").glob("*.deb")
            run("dpkg", "--install", deb)
            os.environ["PATH"] = "/usr/sbin:/usr/bin"
            yield deb
        finally:
            run("umount", "--lazy", "/etc", "/usr", "/var")


@pytest.fixture(scope="module")
def laptop(installed: Path, module_work: Path) -> Device:
    start_server_with_user(module_work)
    device = Device(module_work, "laptop", Path("/usr/bin/hf"))
    device.join(create_space=True)
    return device


@pytest.fixture(scope="module")
def colleague(module_work: Path, laptop: Device) -> Device:
    device = Device(module_work, "colleague")
    device.join()
    return device


@pytest.fixture(scope="module")
def mount(laptop: Device) -> Iterator[Path]:
    folder = laptop.root.with_name("Cloud")
    laptop.hf("mount", folder, SPACE)
    yield folder
    laptop.hf("unmount", "--force", folder)


@pytest.fixture(scope="module")
def desktop(module_work: Path, laptop: Device) -> Desktop:
    return Desktop(module_work, laptop)
