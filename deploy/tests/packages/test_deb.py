"""Installs the Debian packages in a fresh Debian root that runs systemd and has no network. The tests run in order."""

import contextlib
import os
import secrets
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.packaged_server import Client, package, random_body
from support.sandbox import Failure, eventually, run, spawn
from support.tools import require

pytestmark = [pytest.mark.long, pytest.mark.needs("root", "containers", "debian-root", "mdbook")]

CONFIG = "/etc/holdfast/holdfast.toml"
DATA = "/var/lib/holdfast"
BODY = random_body()


class Guest:
    def __init__(self, work: Path, init: int) -> None:
        self.work, self.root, self.init = work, work / "root", init

    def sh(self, script: str) -> str:
        environment = ["env", "-i", "PATH=/usr/sbin:/usr/bin", "DEBIAN_FRONTEND=noninteractive"]
        return run("nsenter", f"--target={self.init}", "--all", *environment, "bash", "-ec", script)

    def main_pid(self) -> int:
        return int(self.sh("systemctl show --property MainPID --value holdfast"))

    def is_active(self) -> bool:
        return self.sh("systemctl show --property ActiveState --value holdfast").strip() != "inactive"

    def start(self, how: str = "restart") -> None:
        self.sh(f"systemctl {how} holdfast")
        eventually(lambda: self.sh("holdfast ready"), 60)

    def expect_restart(self, old_pid: int) -> None:
        def check() -> None:
            assert self.main_pid() != old_pid
            self.sh("holdfast ready")

        eventually(check, 60)


@contextlib.contextmanager
def own_cgroups() -> Iterator[list[Path]]:
    """With --keep-unit, systemd-nspawn must start in a cgroup of its own."""
    name = f"holdfast-test-{secrets.token_hex(4)}"
    hierarchies = [Path("/sys/fs/cgroup", part) for part in ("", "systemd", "unified")]
    cgroups = [hierarchy / name for hierarchy in hierarchies if (hierarchy / "cgroup.procs").exists()]
    for cgroup in cgroups:
        cgroup.mkdir()
    try:
        yield cgroups
    finally:
        eventually(lambda: [run("find", cgroup, "-depth", "-type", "d", "-delete") for cgroup in cgroups if cgroup.exists()], 30)


@pytest.fixture(scope="module")
def guest(module_work: Path) -> Iterator[Guest]:
    root = module_work / "root"
    run("cp", "-a", "--reflink=auto", require("debian-root"), root)
    package("deb", root / "packages/old", "SOURCE_DATE_EPOCH=1700000000")
    package("deb", root / "packages/new", "SOURCE_DATE_EPOCH=1700000001")
    options = ["--quiet", "--boot", "--register=no", "--keep-unit", "--private-network", "--link-journal=no", "--console=read-only"]
    with own_cgroups() as cgroups:
        join = "".join(f"echo $$ >{cgroup}/cgroup.procs; " for cgroup in cgroups)
        command = ["unshare", "--mount", "systemd-nspawn", f"--directory={root}", *options]
        nspawn = spawn(module_work / "console.log", "sh", "-ec", f'{join}exec "$@"', "sh", *command)

        def find_init() -> int:
            return int(run("pgrep", "--parent", str(nspawn.pid), "--exact", "systemd"))

        try:
            guest = Guest(module_work, eventually(find_init, 60))
            eventually(lambda: guest.sh("systemctl is-active multi-user.target"))
            follow = ["journalctl", "--unit", "holdfast", "--follow", "--all"]
            spawn(module_work / "journal.log", "nsenter", f"--target={guest.init}", "--all", *follow)
            yield guest
        finally:
            with contextlib.suppress(Failure):
                os.kill(find_init(), signal.SIGKILL)
            nspawn.terminate()
            nspawn.wait(60)


@pytest.fixture(scope="module")
def installation(guest: Guest) -> str:
    """The output of apt."""
    return guest.sh("apt-get install -y --no-install-recommends /packages/old/*.deb 2>&1")


@pytest.fixture(scope="module")
def client(guest: Guest, installation: str) -> Client:
    """Starts the server, and stores first/object."""
    guest.start("enable --now")
    client = Client(guest.init, guest.sh(f"cat {DATA}/credentials.toml"))
    client.s3("first", put="")
    client.round_trip("first/object", BODY)
    return client


@pytest.fixture(scope="module")
def more_devices(guest: Guest, client: Client) -> None:
    """Adds a device on a mounted disk, and one under /srv."""
    guest.sh("mkdir -p /mnt/disk /var/disk; mount --bind /var/disk /mnt/disk")
    for directory in ("/mnt/disk/holdfast", "/srv/holdfast"):
        guest.sh(f"""install -d -o holdfast -g holdfast {directory}; printf '\\n[[device]]\\ndir = "{directory}"\\n' >>{CONFIG}""")
    guest.start()
    eventually(lambda: guest.sh("ls /mnt/disk/holdfast/device.toml /srv/holdfast/device.toml"), 60)


def test_installation_prints_the_start_command_and_starts_nothing(guest: Guest, installation: str) -> None:
    assert "systemctl enable --now holdfast" in installation
    assert not guest.is_active()


@pytest.mark.usefixtures("installation")
@pytest.mark.parametrize("name", ["holdfast", "hf"])
def test_program_has_a_man_page_and_completions(guest: Guest, name: str) -> None:
    completions = [f"bash-completion/completions/{name}", f"zsh/vendor-completions/_{name}", f"fish/vendor_completions.d/{name}.fish"]
    for path in [f"man/man1/{name}.1.gz", *completions]:
        assert (guest.root / "usr/share" / path).is_file()


@pytest.mark.usefixtures("installation")
def test_hf_runs_and_has_a_user_unit_and_a_menu_entry(guest: Guest) -> None:
    guest.sh("hf --version")
    assert "ExecStart=/usr/bin/hf daemon" in guest.sh("cat /usr/lib/systemd/user/hf.service").splitlines()
    assert "Exec=hf tray" in guest.sh("cat /usr/share/applications/hf.desktop").splitlines()
    guest.sh("test -s /usr/share/icons/hicolor/scalable/apps/holdfast.svg")


@pytest.mark.usefixtures("installation")
def test_unit_is_valid_and_has_an_exposure_of_at_most_2(guest: Guest) -> None:
    guest.sh("systemd-analyze verify --man=no --recursive-errors=no holdfast.service holdfast-standby.service")
    assert "/usr/bin/holdfast recover --follow" in guest.sh("grep ^ExecStart= /usr/lib/systemd/system/holdfast-standby.service")
    guest.sh("systemd-analyze security --threshold=20 holdfast.service")


@pytest.mark.usefixtures("installation")
def test_converters_are_recommended_and_the_unit_allows_their_sandbox(guest: Guest) -> None:
    recommended = set(guest.sh("dpkg-query --show --showformat='${Recommends}' holdfast").replace(",", " ").split())
    assert {"poppler-utils", "libreoffice-writer-nogui", "ffmpeg", "libheif-examples", "librsvg2-bin", "tesseract-ocr"} <= recommended
    assert "fonts-noto-cjk" in recommended
    calls = set(guest.sh("systemctl show --property SystemCallFilter --value holdfast").split())
    assert {"seccomp", "landlock_create_ruleset", "landlock_add_rule", "landlock_restrict_self"} <= calls
    assert guest.sh("systemctl show --property OOMPolicy --value holdfast").strip() == "continue"


@pytest.mark.usefixtures("installation")
def test_example_configuration_has_no_warnings(guest: Guest) -> None:
    guest.sh(f"sudo -u holdfast holdfast config check --strict --config {CONFIG}")


def test_server_runs_as_its_own_user(guest: Guest, client: Client) -> None:
    assert guest.sh(f"stat -c %U /proc/{guest.main_pid()}").strip() == "holdfast"
    client.expect_web_app()
    assert "/setup#" in guest.sh(f"cat {DATA}/setup-link")
    eventually(lambda: guest.sh("sudo -u holdfast holdfast status"), 60)


def test_server_restarts_after_a_kill(guest: Guest, client: Client) -> None:
    pid = guest.main_pid()
    assert pid != 0
    guest.sh(f"kill -9 {pid}")
    guest.expect_restart(pid)
    eventually(lambda: client.expect_object("first/object", BODY), 60)


@pytest.mark.usefixtures("more_devices")
def test_server_works_with_a_disk_unmounted(guest: Guest, client: Client) -> None:
    guest.sh("systemctl stop holdfast; umount /mnt/disk")
    guest.start()
    eventually(lambda: client.expect_object("first/object", BODY), 60)
    eventually(lambda: client.round_trip("first/second", random_body()), 60)
    guest.sh("mount --bind /var/disk /mnt/disk")
    guest.sh(f"test -e /proc/{guest.main_pid()}/root/mnt/disk/holdfast/device.toml")


def test_server_works_with_an_unreadable_device(guest: Guest, client: Client) -> None:
    guest.sh(f"systemctl stop holdfast; chmod 0 {DATA}/devices/1")
    guest.start()
    eventually(lambda: client.expect_object("first/object", BODY), 60)
    guest.sh(f"chmod 700 {DATA}/devices/1")


@pytest.mark.usefixtures("more_devices")
def test_upgrade_restarts_the_server_and_keeps_configuration_and_data(guest: Guest, client: Client) -> None:
    pid = guest.main_pid()
    guest.sh("apt-get install -y --no-install-recommends /packages/new/*.deb")
    guest.expect_restart(pid)
    assert "/srv/holdfast" in guest.sh(f"cat {CONFIG}")
    eventually(lambda: client.expect_object("first/object", BODY), 60)


def test_journal_has_no_secret(guest: Guest, client: Client) -> None:
    client.expect_no_secret(guest.sh("journalctl --sync; journalctl --unit holdfast --no-pager --all"))


@pytest.mark.usefixtures("more_devices")
def test_purge_stops_the_server_and_keeps_the_data(guest: Guest) -> None:
    guest.sh("apt-get purge -y holdfast holdfast-hf")
    assert not guest.is_active()
    guest.sh(f"ls {DATA}/{{meta,credentials.toml,devices/1/device.toml}} /srv/holdfast/device.toml")
