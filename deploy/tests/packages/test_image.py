"""Runs the image under runc with a read-only root and a network of its own, and loads it into Podman."""

import contextlib
import json
import secrets
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from support.packaged_server import Client, package, random_body
from support.sandbox import Failure, eventually, expect, run, spawn

pytestmark = [pytest.mark.long, pytest.mark.needs("root", "containers", "mdbook")]

HEALTH_CHECK = ["holdfast", "ready"]
BODY = random_body()


class Container:
    def __init__(self, work: Path, image: str) -> None:
        self.work, self.image, self.name = work, image, f"holdfast-test-{secrets.token_hex(4)}"
        self.bundle, self.volume, self.log = work / "bundle", work / "volume", work / "container.log"
        self.runc = ["runc", "--root", str(work / "runc")]

    def state(self) -> Any:
        return json.loads(run(*self.runc, "state", self.name))

    def inside(self, *command: str) -> str:
        return run(*self.runc, "exec", self.name, *command)

    def kill(self, signal: str) -> None:
        run(*self.runc, "kill", self.name, signal)

    def delete(self) -> None:
        with contextlib.suppress(Failure):
            run(*self.runc, "delete", "--force", self.name)

    def client(self) -> Client:
        return Client(self.state()["pid"], self.inside("cat", "/data/credentials.toml"))

    def start(self, command: Sequence[str] = (), variables: Sequence[str] = ()) -> None:
        """Replaces the container with a new one from a fresh copy of the image. Only the volume stays."""
        self.delete()
        shutil.rmtree(self.bundle, ignore_errors=True)
        run("umoci", "unpack", "--image", self.image, self.bundle)
        if not self.volume.exists():
            run("cp", "-a", self.bundle / "rootfs/data", self.volume)
        (self.bundle / "rootfs/etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        config = json.loads((self.bundle / "config.json").read_text())
        config["process"] |= {"terminal": False, "capabilities": {}}
        config["process"].pop("rlimits", None)
        config["process"]["env"] += variables
        if command:
            config["process"]["args"][1:] = command
        config["root"]["readonly"] = True
        volume = {"destination": "/data", "type": "bind", "source": str(self.volume), "options": ["bind"]}
        config["mounts"] = [mount for mount in config["mounts"] if mount["destination"] != "/data"] + [volume]
        (self.bundle / "config.json").write_text(json.dumps(config))
        started = spawn(self.log, *self.runc, "run", "--detach", "--bundle", self.bundle, self.name)
        assert started.wait(60) == 0
        eventually(lambda: self.inside(*HEALTH_CHECK), 60)


@pytest.fixture(scope="module")
def dist(module_work: Path) -> Path:
    package("image", module_work / "dist")
    return module_work / "dist"


@pytest.fixture(scope="module")
def layout(module_work: Path, dist: Path) -> Path:
    """The unpacked OCI archive."""
    (archive,) = dist.glob("*.oci.tar")
    (module_work / "layout").mkdir()
    run("tar", "-xf", archive, "-C", module_work / "layout")
    return module_work / "layout"


def tag(layout: Path) -> str:
    return run("umoci", "list", "--layout", layout).strip()


@pytest.fixture
def container(work: Path, layout: Path) -> Iterator[Container]:
    """A running container that has stored first/object. Its log must have no secret when the test ends."""
    container = Container(work, f"{layout}:{tag(layout)}")
    try:
        container.start()
        client = container.client()
        client.s3("first", put="")
        client.round_trip("first/object", BODY)
        yield container
        client.expect_no_secret(container.log.read_text())
    finally:
        container.delete()


def test_checksums_match(dist: Path) -> None:
    run("env", "-C", dist, "sha256sum", "--check", "SHA256SUMS")


def test_podman_loads_the_image_and_keeps_the_health_check(work: Path, dist: Path, layout: Path) -> None:
    directories = [f"--root={work}/podman", f"--runroot={work}/run", f"--tmpdir={work}/tmp"]
    podman = ["unshare", "--mount", "podman", *directories, "--storage-driver=vfs", "--cgroup-manager=cgroupfs", "--events-backend=none"]
    (archive,) = dist.glob("*.docker.tar")
    run(*podman, "load", "--input", archive)
    (image,) = json.loads(run(*podman, "image", "inspect", tag(layout)))
    assert (image.get("Healthcheck") or image["Config"]["Healthcheck"])["Test"][1:] == HEALTH_CHECK


def test_first_start_needs_no_settings(container: Container) -> None:
    process = Path(f"/proc/{container.state()['pid']}").stat()
    assert (process.st_uid, process.st_gid) == (10001, 10001)
    container.inside("grep", "-q", "BEGIN CERTIFICATE", "/etc/ssl/certs/ca-certificates.crt")
    container.client().expect_web_app()
    assert "/setup#" in container.inside("cat", "/data/setup-link")
    eventually(lambda: container.inside("holdfast", "status"), 60)


def test_a_compose_service_for_minio_needs_only_the_image(work: Path, layout: Path) -> None:
    container, password = Container(work, f"{layout}:{tag(layout)}"), secrets.token_hex(12)
    try:
        command = ["minio", "server", "/data", "--console-address", ":9001"]
        container.start(command, ["MINIO_ROOT_USER=admin", f"MINIO_ROOT_PASSWORD={password}"])
        container.inside("mc", "ready", "local")
        container.inside("curl", "-f", "http://localhost:9000/minio/health/live")
        with pytest.raises(Failure):
            container.inside("curl", "-f", "http://localhost:9000/minio/health/unknown")
        client = Client(container.state()["pid"], f'access_key = "admin"\nsecret_key = "{password}"\n')
        client.s3("first", put="")
        client.round_trip("first/object", BODY)
        client.expect_no_secret(container.log.read_text())
    finally:
        container.delete()


def test_names_resolve_with_dns(work: Path, container: Container) -> None:
    """BusyBox resolves names through the same C library as the server."""
    options = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--address=/holdfast.test/127.0.0.1", "--local=/test/"]
    spawn(work / "dns.log", "nsenter", f"--target={container.state()['pid']}", "--net", "dnsmasq", *options)
    eventually(lambda: container.inside("wget", "-q", "-O", "/dev/null", "http://holdfast.test:9001/metrics"), 60)


def test_new_container_has_the_object_after_a_kill(container: Container) -> None:
    container.kill("KILL")
    container.start()
    eventually(lambda: container.client().expect_object("first/object", BODY), 60)


def test_server_stops_on_sigterm_and_reads_with_a_device_missing(container: Container) -> None:
    container.kill("TERM")
    eventually(lambda: expect(container.state()["status"] == "stopped", "the container stops"), 60)
    shutil.rmtree(next((container.volume / "devices").iterdir()))
    container.start()
    eventually(lambda: container.client().expect_object("first/object", BODY), 60)
