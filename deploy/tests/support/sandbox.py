"""Helpers for tests, which run under sandbox.sh."""

import contextlib
import os
import re
import secrets
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import TypeVar

ROOT = Path(__file__).resolve().parents[3]
BINARY = Path(os.environ.get("HOLDFAST_BIN_DIR") or ROOT / "target/debug").resolve() / "holdfast"

T = TypeVar("T")


class Failure(AssertionError):
    pass


def expect(condition: object, claim: str) -> None:
    if not condition:
        raise Failure(f"expected: {claim}")


def run(*command: str | Path, stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=180, check=False)
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))}\n{done.stdout}{done.stderr}")
    return done.stdout


def spawn(log: Path, *command: str | Path) -> subprocess.Popen[bytes]:
    with log.open("ab") as out:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out)


def eventually(check: Callable[[], T], seconds: float = 90) -> T:
    """Repeats the check until no assertion in it fails."""
    deadline, pause = time.monotonic() + seconds, 0.05
    while True:
        try:
            return check()
        except AssertionError:
            if time.monotonic() > deadline:
                raise
            time.sleep(pause)
            pause = min(2 * pause, 0.5)


def version() -> str:
    return run(BINARY, "--version").split()[1]


def curl(url: str, *options: str, stdin: str = "") -> str:
    return run("curl", "-sS", "--fail-with-body", "--noproxy", "*", "-m", "20", *options, url, stdin=stdin)


def s3(key: tuple[str, str], url: str, put: str | None = None) -> str:
    """A signed GET, or a PUT of the given body."""
    signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", ":".join(key)]
    upload = [] if put is None else ["-X", "PUT", "-H", "Content-Type: text/plain", "--data-binary", "@-"]
    return curl(url, *signing, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *upload, stdin=put or "")


ROOT_KEY = ("holdfast-root", secrets.token_hex(16))


def start_server(work: Path, name: str, port: int, emulator: Sequence[str] = ()) -> subprocess.Popen[bytes]:
    """A single-host server with ROOT_KEY, whose data directory is work/name."""
    ports = ["--s3", f"127.0.0.1:{port}", "--metrics", f"127.0.0.1:{port + 1}"]
    keys = ["--access-key", ROOT_KEY[0], "--secret-key", ROOT_KEY[1]]
    server = spawn(work / f"{name}.log", *emulator, BINARY, "dev", "--data", work / name, *ports, *keys)
    eventually(lambda: s3(ROOT_KEY, f"http://127.0.0.1:{port}/"))
    return server


def cluster(work: Path, *arguments: str) -> str:
    """Runs deploy/local/cluster on the directory work/cluster."""
    return run("env", f"HOLDFAST_BIN={BINARY}", ROOT / "deploy/local/cluster", *arguments, "--data", work / "cluster")


def start_cluster(work: Path, *options: str) -> tuple[tuple[str, str], str]:
    """Starts three metadata members, three storage hosts and a gateway. Returns the root key and the S3 URL."""
    output = cluster(work, "up", "--meta", "3", "--storage", "3", "--gateways", "1", *options)
    found = dict(re.findall(r"^(\w+)=(.*)$", output, re.MULTILINE))
    return (found["ACCESS_KEY"], found["SECRET_KEY"]), f"http://{found['S3_ENDPOINTS']}"


def sandbox_processes() -> set[int]:
    """The sandbox has its own /proc, which lists only what the tests started."""
    first = Path("/proc/1/cmdline").read_bytes().split(b"\0")
    expect(os.getppid() == 1 and first[3:4] == [b"sandbox"], "the tests run inside sandbox.sh")
    return {int(path.name) for path in Path("/proc").glob("[0-9]*")}


def end_processes(keep: set[int]) -> None:
    def check() -> None:
        others = sandbox_processes() - keep
        for pid in others:
            with contextlib.suppress(ProcessLookupError, ChildProcessError):
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, os.WNOHANG)
        expect(not others, f"the processes {others} end")

    eventually(check, 60)


OPEN_WORKSPACES: list[Path] = []


@contextlib.contextmanager
def workspace() -> Iterator[Path]:
    """A temporary directory. Leaving it ends the processes that were started meanwhile, and restores the environment."""
    processes, environment = sandbox_processes(), dict(os.environ)
    work = Path(tempfile.mkdtemp(prefix=""))
    OPEN_WORKSPACES.append(work)
    try:
        yield work
    finally:
        OPEN_WORKSPACES.remove(work)
        os.environ.clear()
        os.environ.update(environment)
        end_processes(keep=processes)
        shutil.rmtree(work, ignore_errors=True)


def log_tails() -> list[tuple[str, str]]:
    """The name and the last lines of each log in the open workspaces."""
    return [
        (str(log.relative_to(work)), "\n".join(log.read_text(errors="replace").splitlines()[-20:]))
        for work in OPEN_WORKSPACES
        for log in sorted([*work.glob("*.log"), *work.glob("cluster/*/log")])
        if log.is_file()
    ]
