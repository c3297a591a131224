"""A server and sync devices for the tests of the Windows client and of released clients."""

import hashlib
import json
import os
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import IO, NamedTuple, TypedDict

from support.sandbox import BINARY, Failure, eventually, expect, run, start_server

HF = BINARY.with_name("hf")
S3_PORT = 9000
SERVER = f"127.0.0.1:{S3_PORT + 2}"
USER, PASSWORD, SPACE = "ada", "a long password", "docs"
FOLDER = "folder"


class Status(TypedDict):
    state: str
    problems: dict[str, str]
    unselected: list[str]
    sent: int
    received: int


class Result(NamedTuple):
    code: int
    out: str
    err: str


def execute(command: list[str | Path], env: Mapping[str, str], stdin: bytes = b"") -> Result:
    """Captures the output in files, because a detached child may keep a pipe open."""

    def text(file: IO[bytes]) -> str:
        file.seek(0)
        return file.read().decode(errors="replace").replace("\r\n", "\n")

    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err:
        try:
            done = subprocess.run(command, env=env, input=stdin, stdout=out, stderr=err, timeout=120, check=False)
        except subprocess.TimeoutExpired as timeout:
            raise Failure(f"{timeout}\n{text(out)}{text(err)}") from None
        return Result(done.returncode, text(out), text(err))


def output(result: Result, what: str) -> str:
    if result.code != 0:
        raise Failure(f"{what} exited with {result.code}\n{result.out}{result.err}")
    return result.out


def start_server_with_user(work: Path) -> None:
    start_server(work, "server", S3_PORT)
    eventually(lambda: run(BINARY, "user", "create", USER, "--password-stdin", "--data", work / "server", stdin=PASSWORD))


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:16]


class Device:
    """A Linux computer that syncs the folder `root` with the space."""

    def __init__(self, work: Path, name: str, program: Path = HF) -> None:
        self.name, self.program = name, program
        self.root, self.log = work / name / "files", work / f"{name}.log"
        self.env = {"PATH": os.environ["PATH"], "HOME": str(work / name), "HF_HOME": str(work / name / "state")}
        self.daemon: subprocess.Popen[bytes] | None = None

    def try_hf(self, *arguments: str | Path, stdin: str = "") -> Result:
        return execute([self.program, *arguments], self.env, stdin.encode())

    def hf(self, *arguments: str | Path, stdin: str = "") -> str:
        return output(self.try_hf(*arguments, stdin=stdin), f"{self.name}: hf {' '.join(map(str, arguments))}")

    def join(self, create_space: bool = False) -> None:
        self.hf("login", SERVER, "--user", USER, "--password-stdin", "--device", self.name, stdin=PASSWORD)
        if create_space:
            self.hf("spaces", "create", SPACE)
        self.hf("sync", "add", SPACE, self.root)
        self.start()

    def start(self) -> None:
        with self.log.open("ab") as log:
            command: list[str | Path] = [self.program, "daemon"]
            self.daemon = subprocess.Popen(command, env=self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        eventually(self.wait, 60)

    def stop(self) -> None:
        if self.daemon:
            self.daemon.terminate()
            self.daemon.wait(60)

    def wait(self) -> None:
        self.hf("sync", "wait", "--timeout", "60")

    def status(self) -> Status:
        folders: list[Status] = json.loads(self.hf("sync", "status", "--json"))
        expect(len(folders) == 1, f"{self.name} syncs one folder, not {folders}")
        return folders[0]

    def write(self, path: str, content: bytes) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_bytes(content)

    def move(self, source: str, target: str) -> None:
        (self.root / source).rename(self.root / target)

    def remove(self, path: str) -> None:
        (self.root / path).unlink()

    def tree(self) -> dict[str, str]:
        """Maps each path to its content's digest, to its link's target, or to FOLDER."""
        found = {}
        for parent, folders, files in os.walk(self.root):
            if Path(parent) == self.root and ".holdfast" in folders:
                folders.remove(".holdfast")
            for path in (Path(parent, name) for name in folders + files):
                try:
                    if path.is_symlink():
                        value = f"-> {path.readlink()}"
                    else:
                        value = FOLDER if path.is_dir() else digest(path.read_bytes())
                except FileNotFoundError:
                    continue
                found[str(path.relative_to(self.root))] = value
        return found

    def expect_files(self, files: Mapping[str, bytes]) -> None:
        tree = self.tree()
        for path, content in files.items():
            expect(path in tree, f"{self.name} has {path}")
            expect(tree[path] == digest(content), f"{self.name} has the right content in {path}")


def expect_equal(one: Mapping[str, str], other: Mapping[str, str]) -> None:
    differences = {path: (one.get(path), other.get(path)) for path in {*one, *other} if one.get(path) != other.get(path)}
    expect(not differences, f"equal trees, but these differ: {sorted(differences.items())[:8]}")


def wait_for(one: Device, other: Device) -> None:
    """The second round carries what the first one caused, such as a conflicted copy."""
    for device in (one, other, one, other):
        device.wait()


def settle(one: Device, other: Device) -> None:
    wait_for(one, other)
    expect_equal(one.tree(), other.tree())
