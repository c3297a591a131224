"""Prepares the tools of the selected tests, then starts pytest again inside sandbox.sh."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

from support.sandbox import BINARY
from support.tools import OUTCOMES_VARIABLE, Outcome, prepare

SANDBOX = ["bash", str(Path(__file__).with_name("sandbox.sh"))]
USER_NAMESPACE = ["unshare", "--map-root-user"]

# Other variables stay outside, so that the user's proxies, keys and clusters cannot affect a test.
KEPT_VARIABLES = ["CI", "HOLDFAST_PORTABLE", "LANG", "OBJECTS", "PYTEST_DISABLE_PLUGIN_AUTOLOAD", "PYTHONPATH", "TERM", "TMPDIR"]


def can_start_sandbox(prefix: list[str]) -> bool:
    command = [*prefix, *SANDBOX, "true"]
    return bool(shutil.which(command[0])) and subprocess.run(command, capture_output=True, check=False).returncode == 0


def privilege_prefix(wants_root: bool) -> list[str] | None:
    """The command that gives enough privilege for the sandbox. sudo may ask for a password only if a test needs root."""
    if os.getuid() == 0:
        candidates = [[], USER_NAMESPACE]
    else:
        candidates = [["sudo"], USER_NAMESPACE] if wants_root else [USER_NAMESPACE, ["sudo", "--non-interactive"]]
    return next(filter(can_start_sandbox, candidates), None)


def enter_sandbox(needs: Sequence[set[str]], arguments: Iterable[str]) -> None:
    """Takes the needs of each test. Returns only if this machine cannot make a sandbox."""
    prefix = privilege_prefix(any("root" in names for names in needs))
    if prefix is None:
        os.environ[OUTCOMES_VARIABLE] = json.dumps({"sandbox": ("unavailable", "it needs root, sudo or user namespaces")})
        return
    has_root = prefix != USER_NAMESPACE
    outcomes: dict[str, Outcome] = {
        "sandbox": ("ready", "/"),
        "root": ("ready", "/") if has_root else ("unavailable", "run the tests as root, or allow sudo"),
    }
    tools = {name for names in needs if has_root or "root" not in names for name in names} - {"root"}
    outcomes |= {name: prepare(name) for name in sorted(tools)}
    directories = [path for state, path in outcomes.values() if state == "ready" and Path(path).name in ("bin", "sbin")]
    variables = {name: os.environ[name] for name in KEPT_VARIABLES if name in os.environ} | {
        "PATH": ":".join([*directories, os.environ["PATH"]]),
        "HOLDFAST_BIN_DIR": str(BINARY.parent),
        OUTCOMES_VARIABLE: json.dumps(outcomes),
    }
    settings = [f"{name}={value}" for name, value in variables.items()]
    command = [*prefix, "env", "-i", *settings, *SANDBOX, sys.executable, "-B", "-m", "pytest", *arguments]
    sys.stdout.flush()
    os.execvp(command[0], command)
