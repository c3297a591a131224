"""Sends the same requests with every key to a real MinIO and, after a migration, to Holdfast."""

import base64
import hashlib
import hmac
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import pytest

from integrations import minio_source as minio
from support.sandbox import BINARY, ROOT_KEY, expect, start_server

pytestmark = [pytest.mark.long, pytest.mark.needs("boto3", "mc", "minio")]

HOLDFAST = "http://127.0.0.1:9000"
ANONYMOUS = ""
OBJECTS = ["data/home/file", "data/private/file", "site/public/file", "site/private/file"]
TAGS = b"<Tagging><TagSet><Tag><Key>kind</Key><Value>open</Value></Tag></TagSet></Tagging>"


def rule(effect: str, actions: str, resources: str = "*", **more: Any) -> dict[str, Any]:
    """A leading ! makes NotAction or NotResource."""
    statement: dict[str, Any] = {"Effect": effect, **more}
    for field, prefix, names in [("Action", "s3:", actions), ("Resource", "arn:aws:s3:::", resources)]:
        statement[f"Not{field}" if names.startswith("!") else field] = [prefix + name for name in names.lstrip("!").split()]
    return statement


ALL = rule("Allow", "*")
# Each policy has a user of the same name. None has NotAction, because MinIO then fails to export its users.
POLICIES = {
    "usual": [rule("Allow", "GetObject PutObject DeleteObject ListBucket", "data data/* site site/*")],
    "wildcards": [rule("Allow", "*", "da*"), rule("Deny", "*", "*/private/*")],
    "versions-only": [rule("Allow", "GetObjectVersion DeleteObjectVersion ListBucketVersions", "data/*")],
    "denied-implied": [ALL, rule("Deny", "PutObjectTagging ListBucketVersions DeleteObjectVersion ListAllMyBuckets")],
    "denied-plain": [ALL, rule("Deny", "GetObject DeleteObject ListBucket", "data/*")],
    "not-resource": [rule("Allow", "GetObject PutObject", "!data/private/*")],
    "home": [
        rule("Allow", "GetObject PutObject", "data/${aws:username}/*"),
        rule("Allow", "ListBucket", "data", Condition={"StringLike": {"s3:prefix": ["${aws:username}/*"]}}),
    ],
    "tags": [rule("Allow", "GetObject", Condition={"StringEquals": {"s3:ExistingObjectTag/kind": ["open"]}})],
    "address": [
        rule("Allow", "GetObject", Condition={"IpAddress": {"aws:SourceIp": ["127.0.0.0/8"]}}),
        rule("Allow", "PutObject", Condition={"NotIpAddress": {"aws:SourceIp": ["127.0.0.0/8"]}}),
    ],
    "user-id": [ALL, rule("Deny", "PutObject", Condition={"StringEquals": {"aws:userid": ["user-id"]}})],
}
# Only these keys may lose rights, and the report must name them.
REPORTED = {"user-id"}


def send(url: str, key: tuple[str, str], request: str, body: bytes = b"", tags: str = "") -> tuple[int, str]:
    """Signs by hand, because a boto3 client for each key and store costs seconds. The query must be canonical."""
    method, target = request.split()
    path, _, query = target.partition("?")
    host, now, digest = url.removeprefix("http://"), datetime.now(UTC).strftime("%Y%m%dT%H%M%SZ"), hashlib.sha256(body).hexdigest()
    headers = {"host": host, "x-amz-content-sha256": digest, "x-amz-date": now} | ({"x-amz-tagging": tags} if tags else {})
    if key[0] != ANONYMOUS:
        names, scope = ";".join(headers), f"{now[:8]}/us-east-1/s3/aws4_request"
        canonical = "\n".join([method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", names, digest])
        signature = f"AWS4{key[1]}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"]:
            signature = hmac.digest(signature, part.encode(), "sha256")
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={key[0]}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
    if body:
        headers["content-md5"] = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
    connection = HTTPConnection(host, timeout=30)
    try:
        connection.request(method, target, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


def element(text: str, name: str) -> str:
    return text.partition(f"<{name}>")[2].partition("<")[0]


def fill(work: Path) -> list[str]:
    """Returns the access keys."""

    def document(name: str, statements: list[Any]) -> Path:
        (work / name).write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
        return work / name

    def add_user(name: str) -> None:
        minio.mc("admin user add m", name, minio.SECRET)
        if name in POLICIES:
            minio.mc("admin policy create m", name, document(name, POLICIES[name]))
        if name not in ("member", "former-member"):
            minio.mc("admin policy attach m", "readwrite" if name == "disabled" else name, "--user", name)

    minio.mc("mb m/data m/site")
    minio.mc("version enable m/data")
    for name in OBJECTS:
        status, text = send(minio.URL, minio.KEY, f"PUT /{name}", b"x", "" if "private" in name else "kind=open")
        expect(status == 200, f"{name} is stored: {text}")
    public = [("Allow", "GetObject", "site/*"), ("Allow", "ListBucket", "site"), ("Deny", "GetObject PutObject", "site/private/*")]
    statements = [rule(*parts, Principal={"AWS": ["*"]}) for parts in public]
    minio.mc("anonymous set-json", document("site", statements), "m/site")
    users = [*POLICIES, "readonly", "writeonly", "disabled", "member", "former-member"]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(add_user, users))
    for group, member in [("staff", "member"), ("closed", "former-member")]:
        minio.mc("admin group add m", group, member)
        minio.mc("admin policy attach m usual --group", group)
    minio.mc("admin policy attach m readonly --user former-member")
    minio.mc("admin group disable m closed")
    expiry = (datetime.now(UTC) + timedelta(days=30)).strftime("%Y-%m-%d")
    services: dict[str, list[str | Path]] = {
        "home-plain": ["home"],
        "home-limited": ["home", "--policy", document("own", [rule("Allow", "GetObject", "data/${aws:username}/*")])],
        "home-expiring": ["home", "--expiry", expiry],
        "wider-than-parent": ["readonly", "--policy", document("all", [ALL])],
        "of-member": ["member"],
        "of-disabled": ["disabled"],
        "of-root": [minio.KEY[0], "--policy", work / "usual"],
        "switched-off": ["usual"],
    }
    add = f"admin user svcacct add m --secret-key {minio.SECRET} --access-key"
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: minio.mc(add, name, *services[name]), services))
    minio.mc("admin user svcacct disable m switched-off")
    minio.mc("admin user disable m disabled")
    return [ANONYMOUS, *users, *services]


def answers(url: str, root: tuple[str, str], access_key: str) -> dict[str, bool]:
    """Whether each request is allowed. Writes go to objects of this key alone."""
    found: dict[str, bool] = {}

    def ask(request: str, body: bytes = b"", tags: str = "", **ids: str) -> str:
        status, text = send(url, (access_key, minio.SECRET), request.format(**ids), body, tags)
        expect(status < 300 or status in (403, 404), f"{url} decides on {request} by {access_key!r}: {status} {text}")
        found[f"{request} {tags}".strip()] = status != 403
        return text

    buckets = ask("GET /")
    for bucket in ["data", "site"]:
        found[f"sees {bucket}"] = f"<Name>{bucket}</Name>" in buckets
        for query in ["list-type=2", "list-type=2&prefix=home%2F", "versions=", "uploads=", "location="]:
            ask(f"GET /{bucket}?{query}")
    for name in OBJECTS:
        ask(f"GET /{name}")
        ask(f"GET /{name}?tagging=")
    for folder in ["data/home", "site/private"]:
        ask(f"PUT /{folder}/new-{access_key}", b"x")
    own = f"/data/home/of-{access_key}"
    send(url, root, f"PUT {own}", b"x")
    listing = send(url, root, f"GET /data?prefix=home%2Fof-{access_key}&versions=")[1]
    ids = {"version": element(listing, "VersionId"), "upload": element(send(url, root, f"POST {own}?uploads=")[1], "UploadId")}
    ask(f"PUT {own}?tagging=", TAGS)
    ask(f"PUT {own}", b"x", "a=b")
    ask(f"POST {own}?uploads=")
    for method in ["GET", "DELETE"]:
        ask(f"{method} {own}?uploadId={{upload}}", b"", "", **ids)
        ask(f"{method} {own}?versionId={{version}}", b"", "", **ids)
    ask(f"DELETE {own}")
    return found


def matrix(url: str, root: tuple[str, str], keys: list[str]) -> dict[str, dict[str, bool]]:
    with ThreadPoolExecutor(4) as pool:
        return dict(zip(keys, pool.map(lambda key: answers(url, root, key), keys), strict=True))


def test_every_difference_in_rights_is_reported_and_none_grants_more(work: Path) -> None:
    minio.start(work)
    keys = fill(work)
    start_server(work, "data", 9000)
    environment = os.environ | {
        "HOLDFAST_SOURCE_ACCESS_KEY": minio.KEY[0],
        "HOLDFAST_SOURCE_SECRET_KEY": minio.KEY[1],
        "HOLDFAST_ACCESS_KEY": ROOT_KEY[0],
        "HOLDFAST_SECRET_KEY": ROOT_KEY[1],
        "HOLDFAST_OPERATOR": str(work / "data"),
    }
    command = [str(BINARY), "migrate", "--from", minio.URL, "--to", HOLDFAST, "--users", "--json"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    expect(done.returncode == 3, f"exit code 3 for the policy that is not carried over: {done.stdout}{done.stderr}")
    named = {json.loads(line).get("item") for line in done.stdout.splitlines()}
    expect({f"user {key}" for key in REPORTED} <= named, f"the report names {REPORTED}: {done.stdout}")

    before, after = matrix(minio.URL, minio.KEY, keys), matrix(HOLDFAST, ROOT_KEY, keys)
    idle = {key for key in keys if not any(before[key].values())}
    expect(idle == {"disabled", "of-disabled", "former-member", "switched-off"}, f"only disabled keys have no rights in MinIO: {idle}")
    changed = [(key, request, was) for key in keys for request, was in before[key].items() if after[key][request] != was]
    gained = [(key, request) for key, request, was in changed if not was]
    lost = [(key, request) for key, request, was in changed if was and key not in REPORTED]
    expect(not gained and not lost, f"no right is gained or silently lost. Gained: {gained}. Lost: {lost}")
