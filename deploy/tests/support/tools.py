"""Installs and builds what tests name in `@pytest.mark.needs`. This runs before the sandbox, which has no network."""

import json
import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Literal

import pytest

from support.sandbox import ROOT

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "holdfast"
PACKAGES = ROOT / "deploy/packages.sh"
SUDO = [] if os.getuid() == 0 else ["sudo"]
RELEASES = ["1606d9e", "2dfbba0", "8042028", "fb4116e3"]

# The brokers are unpacked with what they need, because installing them would start them as services.
MOSQUITTO_LIBRARIES = ["libmosquitto1", "libdlt2", "libwebsockets17", "libcjson1", "libwrap0", "libnsl2"]
ERLANG_PARTS = ["base", "asn1", "crypto", "eldap", "inets", "mnesia", "os-mon", "parsetools", "public-key", "runtime-tools", "ssl"]
ERLANG_PARTS += ["syntax-tools", "tools", "xmerl"]

# Carries the outcome for each tool into the sandbox, as JSON.
OUTCOMES_VARIABLE = "HOLDFAST_TEST_TOOLS"

# A state with the tool's path, or with the reason why it is not ready.
Outcome = tuple[Literal["ready", "unavailable", "build failed"], str]


class Unavailable(Exception):
    """This machine lacks a tool and cannot install it."""


def install(*command: str | Path) -> str:
    try:
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    except (OSError, subprocess.CalledProcessError) as error:
        raise Unavailable(f"`{' '.join(map(str, command))}` failed") from error


def build(*command: str | Path, **variables: str) -> Path:
    """Returns the path that the command prints. A failure is Holdfast's own, so it never causes a skip."""
    return Path(subprocess.run(command, env=os.environ | variables, stdout=subprocess.PIPE, text=True, check=True).stdout.strip())


def on_path(program: str) -> Path:
    found = shutil.which(program)
    if not found:
        raise Unavailable(f"{program} is not on PATH")
    return Path(found)


def from_apt(*tasks: str) -> Path:
    for task in tasks:
        install(PACKAGES, task)
    return Path("/usr")


def unpacked(directory: str, *packages: str) -> Path:
    install(PACKAGES, "unpack", *packages)
    return CACHE / packages[0] / directory


def from_conda(name: str, programs: list[str], *packages: str) -> Path:
    prefix = CACHE / name
    if not all((prefix / "bin" / program).exists() for program in programs):
        channel = ["--override-channels", "--channel", "conda-forge"]
        install(on_path("micromamba"), "create", "--quiet", "--yes", "--prefix", prefix, *channel, *packages)
    return prefix / "bin"


def boto3() -> Path:
    """Debian's version lacks the checksum settings."""
    target = CACHE / "boto3"
    if not (target / "boto3").is_dir():
        options = ["--quiet", "--disable-pip-version-check", "--no-warn-conflicts"]
        install(sys.executable, "-m", "pip", "install", *options, "--target", target, "boto3>=1.43")
    return target


def rustc() -> Path:
    """The compiler itself, because rustup's wrapper needs the user's home."""
    return Path(install("rustc", "--print", "sysroot")) / "bin/rustc"


def debian_root() -> Path:
    """The packages depend on this machine's libraries, so the root has the same release."""
    suite = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    root = CACHE / f"debian-{suite}"
    if not root.is_dir():
        from_apt("deploy")
        print(f"creating a Debian root in {root}", file=sys.stderr)
        part = f"{root}.part"
        mirrors = install("apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian", f"Codename: {suite}").split()
        install(*SUDO, "rm", "-rf", "--one-file-system", part)
        include = "--include=systemd,systemd-sysv,dbus,sudo,curl,ca-certificates"
        install(*SUDO, "/usr/sbin/debootstrap", "--variant=minbase", include, suite, part, *mirrors[:1])
        install(*SUDO, "mv", part, root)
    return root


def released_hf(commit: str) -> Path:
    install("git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{commit}}")
    return build(ROOT / "deploy/previous.sh", commit, "hf")


def windows_installer() -> Path:
    if not os.environ.get("HOLDFAST_HF_EXE"):
        on_path("micromamba")
    from_apt("cross")
    return build(ROOT / "deploy/cross.sh", "installer", HOLDFAST_DIST_DIR=str(ROOT / "target/cross"))


# Each function returns the tool's path. A directory named bin or sbin is added to PATH in the sandbox.
TOOLS: dict[str, Callable[[], Path]] = {
    "boto3": boto3,
    "cc": partial(on_path, "cc"),
    "containers": partial(from_apt, "dist", "deploy"),
    "debian-root": debian_root,
    "desktop": partial(from_apt, "desktop"),
    "dist": partial(from_apt, "dist"),
    "docker-compose": partial(on_path, "docker-compose"),
    "kubernetes": partial(
        from_conda, "kube", ["kube-apiserver", "helm", "etcd"], "kubernetes-server", "kubernetes-client", "kubernetes-helm", "etcd"
    ),
    "mc": partial(from_conda, "minio-client", ["mc"], "minio-client"),
    "mdbook": lambda: Path(install(ROOT / "deploy/manual.sh", "--install")),
    "minio": partial(from_conda, "minio-server", ["minio"], "minio-server"),
    "mosquitto": partial(unpacked, "usr", "mosquitto", "mosquitto-clients", *MOSQUITTO_LIBRARIES),
    "nats-server": partial(unpacked, "usr/sbin", "nats-server"),
    # Debian 13 has promtool in a separate package.
    "prometheus": partial(unpacked, "usr/bin", "prometheus", "promtool"),
    "qemu": partial(on_path, f"qemu-{platform.machine()}"),
    "rabbitmq": partial(unpacked, "usr", "rabbitmq-server", *(f"erlang-{part}" for part in ERLANG_PARTS)),
    "rclone": partial(unpacked, "usr/bin", "rclone"),
    "redis": partial(unpacked, "usr", "redis-tools", "libjemalloc2", "liblzf1", "libatomic1"),
    "rustc": rustc,
    "windows-installer": windows_installer,
    "wine": partial(from_apt, "wine"),
    **{f"hf-{commit}": partial(released_hf, commit) for commit in RELEASES},
}


def prepare(name: str) -> Outcome:
    try:
        return "ready", str(TOOLS[name]())
    except Unavailable as error:
        return "unavailable", str(error)
    except subprocess.CalledProcessError as error:
        return "build failed", f"`{' '.join(map(str, error.cmd))}` exited with {error.returncode}"


def require(name: str) -> Path:
    """Returns the path of a prepared tool. Without the tool, it skips the test, or fails it when CI is set."""
    state, detail = json.loads(os.environ[OUTCOMES_VARIABLE])[name]
    if state == "ready":
        return Path(detail)
    if state == "build failed" or "CI" in os.environ:
        pytest.fail(f"{name}: {state}: {detail}", pytrace=False)
    pytest.skip(f"{name}: {state}: {detail}")
