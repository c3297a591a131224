"""The real `mc` runs one provisioning script against MinIO and against Holdfast, with the same results."""

import json
import os
import subprocess
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from integrations import minio_source as minio
from support.sandbox import BINARY, ROOT_KEY, expect, run, start_server

pytestmark = [pytest.mark.long, pytest.mark.needs("boto3", "mc", "minio")]

HOLDFAST = "http://127.0.0.1:9000"
SECRET, NEW_SECRET = "first-secret", "second-secret"

# A statement is an effect, an action and a resource.
POLICIES = {
    "home": [("Allow", "s3:*", "data/${aws:username}/*")],
    "reader": [("Allow", "s3:GetObject", "data/*"), ("Allow", "s3:ListBucket", "data")],
    "no-shared": [("Deny", "s3:PutObject", "data/shared/*")],
    "unknown-action": [("Allow", "s3:Fly", "data/*")],
    "empty": [],
}

# `@` is the alias. A line that begins with `!` must fail. `access KEY RIGHTS` names the probes that the key must pass.
SCRIPT = """
mb @/data
cp {work}/home @/data/shared/file
admin user add @ alice {secret}
admin user add @ alice {secret}
admin user add @ bob@example.org {secret}
! admin user add @ al {secret}
! admin user add @ carol short
! admin user add @ {root} {secret}
access alice -
admin policy create @ home {work}/home
admin policy create @ home {work}/home
admin policy create @ reader {work}/reader
admin policy create @ no-shared {work}/no-shared
! admin policy create @ bad {work}/unknown-action
! admin policy create @ bad {work}/empty
admin policy info @ reader
admin policy info @ readonly
! admin policy info @ missing
admin policy attach @ home readonly --user alice
admin policy attach @ home --user alice
! admin policy attach @ missing --user alice
! admin policy attach @ home --user missing
access alice get,home
admin group add @ staff alice bob@example.org
! admin group add @ staff missing
admin policy attach @ readwrite no-shared --group staff
access bob@example.org get,list,home
admin user svcacct add @ alice --access-key inherits --secret-key {secret} --name backup --description nightly
admin user svcacct add @ alice --access-key limited --secret-key {secret} --policy {work}/reader --expiry {expiry}
admin accesskey create @ --access-key of-root --secret-key {secret}
! admin user svcacct add @ alice --access-key inherits --secret-key {secret}
! admin user svcacct add @ missing --access-key orphan --secret-key {secret}
! admin user add @ limited {secret}
access inherits get,list,home
access limited get,list
access of-root get,list,put,home
admin user list @
admin user info @ alice
admin group list @
admin group info @ staff
admin policy list @
admin policy entities @
admin policy entities @ --user alice --group staff --policy home
admin user svcacct list @ alice
admin user svcacct info @ limited
admin accesskey list @ alice bob@example.org
admin group disable @ staff
admin group info @ staff
access bob@example.org -
access alice -
access inherits -
admin group enable @ staff
access limited get,list
admin group remove @ staff alice
access limited get
admin user svcacct disable @ inherits
admin user disable @ alice
access alice -
access limited -
admin user enable @ alice
access inherits -
admin accesskey enable @ inherits
access inherits get,home
admin user svcacct edit @ inherits --policy {work}/home
access inherits home
admin accesskey edit @ of-root --secret-key {new_secret}
access of-root -
admin accesskey remove @ of-root
! admin user svcacct info @ of-root
admin policy create @ home {work}/reader
access alice get,list
! admin policy remove @ home
! admin policy remove @ writeonly
admin policy detach @ home --user alice
admin policy detach @ home --user alice
admin policy remove @ home
admin policy remove @ home
admin policy attach @ writeonly --user alice
access alice get,put,home
admin user add @ alice {new_secret}
access alice -
admin user remove @ alice
! admin user remove @ alice
access limited -
! admin group remove @ staff
admin group remove @ staff bob@example.org
admin group remove @ staff
admin policy attach @ consoleAdmin diagnostics --user bob@example.org
access bob@example.org get,list,put,home
admin user list @
quota info @/data
quota set @/data --size 1MiB
quota info @/data
! cp {work}/large @/data/large
quota clear @/data
cp {work}/large @/data/large
! quota info @/missing
"""

# Times differ between runs. MinIO leaves the others empty when it lists service accounts, where Holdfast fills them.
IGNORED = {"timestamp", "CreateDate", "UpdateDate"}
IGNORED_IN_LISTINGS = {"parentUser", "accountStatus", "impliedPolicy", "name", "description"}


def mc(url: str, key: tuple[str, str], *arguments: str) -> tuple[int, list[Any]]:
    """The exit code and the messages. The alias is `s`."""
    environment = os.environ | {"MC_HOST_s": url.replace("//", f"//{':'.join(key)}@")}
    done = subprocess.run(["mc", "--json", *arguments], env=environment, capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, [json.loads(line) for line in done.stdout.splitlines() if line.strip()]


def normalized(value: Any, ignored: set[str]) -> Any:
    """MinIO writes lists in any order."""
    if isinstance(value, list):
        return sorted((normalized(item, ignored) for item in value), key=lambda item: json.dumps(item, sort_keys=True))
    if isinstance(value, dict):
        return {name: normalized(item, ignored) for name, item in value.items() if name not in ignored}
    return value


def access(url: str, key: str) -> str:
    s3 = minio.client(url, (key, SECRET))
    probes: dict[str, tuple[str, dict[str, str]]] = {
        "get": ("get_object", {"Key": "shared/file"}),
        "list": ("list_objects_v2", {}),
        "put": ("put_object", {"Key": "shared/new", "Body": "x"}),
        "home": ("put_object", {"Key": "alice/new", "Body": "x"}),
    }
    passed = []
    for name, (operation, arguments) in probes.items():
        try:
            getattr(s3, operation)(Bucket="data", **arguments)
            passed.append(name)
        except s3.exceptions.ClientError as error:
            expect(error.response["ResponseMetadata"]["HTTPStatusCode"] == 403, f"{key} is refused with 403, not {error}")
    return ",".join(passed) or "-"


def provision(work: Path, url: str, root: tuple[str, str], expiry: str) -> list[tuple[str, Any]]:
    """Runs the script, and returns what each admin command printed. Of a failure, that is the error's code."""
    for name, statements in POLICIES.items():
        listed = [{"Effect": effect, "Action": action, "Resource": f"arn:aws:s3:::{path}"} for effect, action, path in statements]
        (work / name).write_text(json.dumps({"Version": "2012-10-17", "Statement": listed}))
    (work / "large").write_bytes(bytes(2 << 20))
    results: list[tuple[str, Any]] = []
    for line in SCRIPT.strip().splitlines():
        text = line.removeprefix("! ").replace(" @", " s")
        words = text.format(work=work, root=root[0], secret=SECRET, new_secret=NEW_SECRET, expiry=expiry).split()
        if words[0] == "access":
            rights = access(url, words[1])
            expect(rights == words[2], f"{url}: `{line}` after `{results[-1][0]}`, not {rights}")
            continue
        code, messages = mc(url, root, *words)
        expect(code == int(line.startswith("!")), f"{url}: `{line}`, not exit code {code} with {messages}")
        if words[0] in ("admin", "quota"):
            ignored = IGNORED | IGNORED_IN_LISTINGS if "list" in words else IGNORED
            results.append((line, messages[0]["error"]["cause"]["error"]["Code"] if code else normalized(messages, ignored)))
    return results


def test_a_provisioning_script_gives_the_same_results(work: Path) -> None:
    minio.start(work)
    start_server(work, "data", 9000)
    expiry = (datetime.now(UTC) + timedelta(days=30)).strftime("%Y-%m-%d")
    expected, found = provision(work, minio.URL, minio.KEY, expiry), provision(work, HOLDFAST, ROOT_KEY, expiry)
    different = [(ours, theirs) for ours, theirs in zip(found, expected, strict=True) if ours != theirs]
    expect(not different, f"Holdfast prints what MinIO prints, not {different}")

    info = mc(HOLDFAST, ROOT_KEY, "admin", "info", "s")[1][0]["info"]
    expect([server["state"] for server in info["servers"]] == ["online"] and info["buckets"]["count"] == 1, f"one host: {info}")
    log = run(BINARY, "audit", "list", "--action", "mc", "--data", work / "data", "--json")
    expect("mc.remove-user" in log and SECRET not in log and NEW_SECRET not in log, f"audit entries without secrets: {log}")


def test_other_callers_and_calls_are_refused(work: Path) -> None:
    os.environ["MC_CONFIG_DIR"] = str(work / "mc")
    start_server(work, "data", 9000)
    for command in [f"admin user add s alice {SECRET}", "admin policy attach s readwrite --user alice", "mb s/minio"]:
        expect(mc(HOLDFAST, ROOT_KEY, *command.split())[0] == 0, command)
    expect(mc(HOLDFAST, ROOT_KEY, "admin", "accesskey", "create", "s", "--access-key", "app", "--secret-key", SECRET)[0] == 0, "a key")
    for key, command, error in [
        (("alice", SECRET), f"admin user add s mallory {SECRET}", "AccessDenied"),
        (("app", SECRET), "admin user list s", "AccessDenied"),
        ((ROOT_KEY[0], SECRET), "admin user list s", "SignatureDoesNotMatch"),
        (ROOT_KEY, "admin config export s", "NotImplemented"),
    ]:
        code, messages = mc(HOLDFAST, key, *command.split())
        expect(code == 1 and messages[0]["error"]["cause"]["error"]["Code"] == error, f"{command}: {error}, not {messages}")
    expect(mc(HOLDFAST, ROOT_KEY, "admin", "accesskey", "info", "s", "app")[1][0]["parentUser"] == ROOT_KEY[0], "root's key")
    (work / "file").write_text("text")
    expect(mc(HOLDFAST, ROOT_KEY, "cp", str(work / "file"), "s/minio/admin/notes")[0] == 0, "a bucket named minio takes objects")
