"""A real MinIO with objects, versions, locks, bucket settings and users, for test_migration.py."""

import importlib
import json
import os
import random
import secrets
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from support.sandbox import curl, eventually, run, spawn
from support.tools import require

URL = "http://127.0.0.1:9100"
KEY = ("minio-root", secrets.token_hex(16))
SECRET = secrets.token_hex(8)
MIB = 1 << 20


def client(url: str, key: tuple[str, str]) -> Any:
    """Imports boto3 late, because it is installed only when this test is selected."""
    # MinIO answers an empty PUT without "100 Continue", which stalls boto3's next request on that connection.
    os.environ["BOTO_EXPERIMENTAL__NO_EMPTY_CONTINUE"] = "true"
    if "boto3" not in sys.modules:
        sys.path.insert(0, str(require("boto3")))
    boto3, botocore_config = importlib.import_module("boto3"), importlib.import_module("botocore.config")
    config = botocore_config.Config(request_checksum_calculation="when_required", response_checksum_validation="when_required")
    return boto3.client("s3", "us-east-1", endpoint_url=url, aws_access_key_id=key[0], aws_secret_access_key=key[1], config=config)


def mc(command: str, *more: str | Path) -> None:
    run("mc", *command.split(), *more)


def start(work: Path) -> Any:
    os.environ |= {
        "MINIO_ROOT_USER": KEY[0],
        "MINIO_ROOT_PASSWORD": KEY[1],
        "MINIO_BROWSER": "off",
        "MINIO_UPDATE": "off",
        "MC_CONFIG_DIR": str(work / "mc"),
        "MC_HOST_m": URL.replace("//", f"//{':'.join(KEY)}@"),
    }
    spawn(work / "minio.log", "minio", "server", "--address", URL.removeprefix("http://"), work / "minio")
    eventually(lambda: curl(f"{URL}/minio/health/cluster"))
    return client(URL, KEY)


def write_files(directory: Path, count: int) -> None:
    """Files of 1 to 16 KiB. Every thousandth has 1 MiB."""
    for number in range(count):
        path = directory / f"d{number % 100}" / f"file {number}.bin"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(random.randbytes(MIB if number % 1000 == 0 else random.randrange(1 << 10, 16 << 10)))


def put_parts(s3: Any, bucket: str, key: str, sizes: dict[int, int]) -> None:
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, Metadata={"kind": "parts"}, Tagging="big=yes")["UploadId"]
    parts = [
        {"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=random.randbytes(size))["ETag"]}
        for number, size in sizes.items()
    ]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def fill_history(s3: Any) -> None:
    s3.create_bucket(Bucket="history")
    s3.put_object(Bucket="history", Key="doc-0", Body=b"from before versioning")
    mc("version enable m/history")
    for _ in range(1500):
        key = f"doc-{random.randrange(200)}"
        if random.random() < 0.2:
            s3.delete_object(Bucket="history", Key=key)
        else:
            s3.put_object(Bucket="history", Key=key, Body=random.randbytes(random.choice([0, 10, 5000])))
    # More versions than one page of a listing holds, all with the same content.
    for _ in range(1100):
        s3.put_object(Bucket="history", Key="busy", Body=b"same")
    for key in ["a b+c%20&d?e#f", "ünï/こんにちは", "folder/", "folder/inner", "folder-sibling", " space "]:
        s3.put_object(Bucket="history", Key=key, Body=b"" if key.endswith("/") else key.encode())
    headers = {"ContentType": "text/html", "CacheControl": "max-age=5", "ContentEncoding": "gzip"}
    tags, metadata = "a=1&b=two%20words&empty=", {"author": "somebody", "two": "a  b"}
    s3.put_object(Bucket="history", Key="described", Body=b"x", Tagging=tags, Metadata=metadata, **headers)
    put_parts(s3, "history", "uneven-parts", {1: 7 * MIB + 1, 2: 5 * MIB, 3: 11})
    put_parts(s3, "history", "one-part", {1: 100})
    put_parts(s3, "history", "numbered-with-gaps", {2: 6 * MIB + 1, 5: 5 * MIB, 9: 7})
    mc("ilm rule add --expire-days 300 --prefix old/ m/history")
    s3.put_object(Bucket="history", Key="summed", Body=b"x", ChecksumAlgorithm="SHA256")
    mc("quota set m/history --size 10GiB")
    mc("tag set m/history team=docs")
    mc("anonymous set download m/history/described")


def fill_locked(s3: Any) -> None:
    mc("mb --with-lock m/locked")
    until = datetime.now(UTC) + timedelta(days=3)
    for mode in ["GOVERNANCE", "COMPLIANCE"]:
        mc("cp /etc/passwd", f"m/locked/{mode}")
        s3.put_object_retention(Bucket="locked", Key=mode, Retention={"Mode": mode, "RetainUntilDate": until})
    for key in ["held", "free", "held-later"]:
        mc("cp /etc/passwd", f"m/locked/{key}")
    mc("legalhold set m/locked/held")
    mc("retention set --default governance 1d m/locked")
    mc("cp /etc/passwd m/locked/by-default")


def add_users(work: Path) -> None:
    def policy(name: str, effect: str, action: str, resource: str) -> Path:
        statement = {"Effect": effect, "Action": [action], "Resource": [f"arn:aws:s3:::{resource}"]}
        (work / name).write_text(json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        return work / name

    for user in ["writer", "reader@example.org", "disabled", "leaver"]:
        mc("admin user add m", user, SECRET)
    mc("admin policy create m no-locked", policy("no-locked", "Deny", "s3:*", "locked/*"))
    mc("admin policy attach m readwrite no-locked --user writer")
    for user in ["disabled", "leaver"]:
        mc("admin policy attach m readwrite --user", user)
    mc("admin user disable m disabled")
    mc("admin group add m readers reader@example.org")
    mc("admin policy attach m readonly --group readers")
    add = f"admin user svcacct add m --secret-key {SECRET} --access-key"
    mc(add, "inherits", "writer")
    mc(add, "of-root", KEY[0], "--expiry", (datetime.now(UTC) + timedelta(days=30)).strftime("%Y-%m-%d"))
    mc(add, "limited", "writer", "--policy", policy("limit", "Allow", "s3:GetObject", "*"))
