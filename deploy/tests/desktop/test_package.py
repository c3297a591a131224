"""Looks into the Debian package of hf. This needs no desktop."""

import re
from pathlib import Path

import pytest

from support.packaged_server import package
from support.sandbox import ROOT, run
from support.sync_devices import Device

pytestmark = pytest.mark.needs("dist")

ACTIONS = {"copy-link", "share", "versions", "open", "resolve", "keep-offline", "free-space"}
EMBLEMS = {"synced", "syncing", "waiting", "problem", "online", "cached", "pinned"}


def test_the_package_has_the_integrations_and_hf_accepts_their_actions(work: Path) -> None:
    package("hf-deb", work / "dist")
    [deb] = (work / "dist").glob("*.deb")
    run("dpkg-deb", "--extract", deb, work)
    share = work / "usr/share"
    assert "python3-nautilus" in run("dpkg-deb", "--field", deb, "Recommends")
    assert {file.name for file in (share / "icons/hicolor/scalable/emblems").iterdir()} == {f"holdfast-{name}.svg" for name in EMBLEMS}
    assert (share / "nautilus-python/extensions/holdfast.py").is_file()
    assert set(re.findall(r'Action\("(.+?)"', (share / "nautilus-python/extensions/holdfast_actions.py").read_text())) == ACTIONS
    explorer = re.findall(r"insertmacro MenuEntry \d (\S+)", (ROOT / "deploy/windows/explorer-menu.nsh").read_text())
    assert set(explorer) == ACTIONS - {"keep-offline", "free-space"}

    dolphin, thunar = (
        {line for file in (share / folder).iterdir() for line in re.findall(r"(?m)^Exec=hf (.*)", file.read_text())}
        for folder in ("kio/servicemenus", "Thunar/sendto")
    )
    assert dolphin == thunar and {command.split()[1] for command in dolphin} == ACTIONS
    device = Device(work, "device", work / "usr/bin/hf")
    # Failures are notified, which must not reach this machine's desktop.
    device.env["DBUS_SESSION_BUS_ADDRESS"] = f"unix:path={work}/no-bus"
    for command in dolphin:
        result = device.try_hf(*command.replace("%f", "/one").replace("%F", "/one /two").split())
        assert result.code == 1 and "not logged in" in result.err, command
