"""Helpers for checks that run under sandbox.sh."""

import contextlib
import os
import secrets
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BINARY = Path(os.environ.get("HOLDFAST_BIN_DIR") or ROOT / "target/release").resolve() / "holdfast"


class Failure(Exception):
    pass


def expect(condition: object, claim: str) -> None:
    if not condition:
        raise Failure(f"expected: {claim}")


def passed(claim: str) -> None:
    print(f"ok: {claim}", flush=True)


def run(*command: str | Path, stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=180, check=False)
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))}\n{done.stdout}{done.stderr}")
    return done.stdout


def spawn(log: Path, *command: str | Path) -> subprocess.Popen[bytes]:
    with log.open("ab") as out:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out)


def eventually(check: Callable[[], object], seconds: float = 90) -> None:
    """Repeats the check until it raises no Failure."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            check()
            return
        except Failure:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def curl(url: str, *options: str, stdin: str = "") -> str:
    return run("curl", "-sS", "--fail-with-body", "--noproxy", "*", "-m", "20", *options, url, stdin=stdin)


def s3(key: tuple[str, str], url: str, put: str | None = None) -> str:
    """A signed GET, or a PUT of the given body."""
    signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", ":".join(key)]
    upload = [] if put is None else ["-X", "PUT", "-H", "Content-Type: text/plain", "--data-binary", "@-"]
    return curl(url, *signing, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *upload, stdin=put or "")


ROOT_KEY = ("holdfast-root", secrets.token_hex(16))


def start_server(work: Path, name: str, port: int) -> subprocess.Popen[bytes]:
    """A single-host server with ROOT_KEY, whose data directory is work/name."""
    ports = ["--s3", f"127.0.0.1:{port}", "--metrics", f"127.0.0.1:{port + 1}"]
    keys = ["--access-key", ROOT_KEY[0], "--secret-key", ROOT_KEY[1]]
    server = spawn(work / f"{name}.log", BINARY, "dev", "--data", work / name, *ports, *keys)
    eventually(lambda: s3(ROOT_KEY, f"http://127.0.0.1:{port}/"))
    return server


@contextlib.contextmanager
def workspace() -> Iterator[Path]:
    """The temporary directory from sandbox.sh. A failure prints the ends of the logs in it."""
    if len(sys.argv) != 2 or os.getppid() != 1:
        sys.exit("run this check through its script in deploy/tests")
    if not BINARY.is_file():
        sys.exit(f'{BINARY} does not exist: run "make build" first')
    work = Path(sys.argv[1])
    try:
        yield work
    except Failure as failure:
        for log in sorted([*work.glob("*.log"), *work.glob("cluster/*/log")]):
            lines = log.read_text(errors="replace").splitlines()[-12:]
            print(f"--- {log.relative_to(work)}", *lines, sep="\n", file=sys.stderr)
        sys.exit(f"FAILED: {failure}")
