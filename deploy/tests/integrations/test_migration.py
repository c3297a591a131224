"""Migrates a real MinIO under writes, with a kill in between. Run pytest with -s to see the rates."""

import json
import os
import random
import shutil
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

import pytest

from integrations import minio_source as minio
from support.sandbox import BINARY, ROOT_KEY, eventually, expect, spawn, start_server

pytestmark = [pytest.mark.long, pytest.mark.needs("boto3", "mc", "minio", "rclone")]

OBJECTS = int(os.environ.get("OBJECTS") or 100_000)
TRANSFERS = "32"
HOLDFAST = "http://127.0.0.1:9000"
MIGRATE = [str(BINARY), "migrate", "--from", minio.URL, "--to", HOLDFAST, "--transfers", TRANSFERS, "--json"]
DESCRIBED = ["ContentType", "CacheControl", "ContentEncoding", "Metadata", "ObjectLockMode", "ObjectLockRetainUntilDate"]


def migrate(*options: str) -> tuple[Any, list[Any]]:
    """The summary and the problems."""
    done = subprocess.run([*MIGRATE, *options], capture_output=True, text=True, check=False)
    expect(done.returncode in (0, 3), f"migrate ends: {done.stdout[-2000:]}{done.stderr[-2000:]}")
    *problems, last = map(json.loads, done.stdout.splitlines())
    expect(done.returncode == (3 if problems else 0), "exit code 3 with problems, and only then")
    return last["summary"], problems


def migrate_cleanly(*options: str) -> Any:
    summary, problems = migrate(*options)
    # MinIO's count of objects lags behind this test's deletes.
    problems = [problem for problem in problems if not problem["problem"].startswith("MinIO counted")]
    expect(not problems, f"no problems, not {problems[:5]}")
    return summary


def rclone(source: str, target: str) -> float:
    start = time.monotonic()
    options = ["--transfers", TRANSFERS, "--checkers", TRANSFERS, "--checksum", "--metadata", "--fast-list"]
    done = subprocess.run(["rclone", "copy", "--config", "", *options, source, target], capture_output=True, text=True, check=False)
    expect(done.returncode == 0, f"rclone ends: {done.stderr[-2000:]}")
    return time.monotonic() - start


def configure_clients(work: Path) -> None:
    remotes = {"MINIO": ("Minio", minio.URL, minio.KEY), "PEER": ("Other", "http://127.0.0.1:9200", ROOT_KEY)}
    for name, (provider, url, key) in remotes.items():
        settings = {"TYPE": "s3", "PROVIDER": provider, "ENDPOINT": url, "ACCESS_KEY_ID": key[0], "SECRET_ACCESS_KEY": key[1]}
        os.environ |= {f"RCLONE_CONFIG_{name}_{setting}": value for setting, value in settings.items()}
    os.environ |= {"HOLDFAST_SOURCE_ACCESS_KEY": minio.KEY[0], "HOLDFAST_SOURCE_SECRET_KEY": minio.KEY[1]}
    os.environ |= {"HOLDFAST_ACCESS_KEY": ROOT_KEY[0], "HOLDFAST_SECRET_KEY": ROOT_KEY[1]}
    os.environ["HOLDFAST_OPERATOR"] = str(work / "data")


def keep_writing(source: Any, stop: threading.Event) -> None:
    while not stop.wait(0.1):
        number = random.randrange(OBJECTS)
        bucket, key = random.choice([("bulk", f"d{number % 100}/file {number}.bin"), ("history", f"doc-{number % 250}")])
        if random.random() < 0.3:
            source.delete_object(Bucket=bucket, Key=key)
        else:
            source.put_object(Bucket=bucket, Key=key, Body=random.randbytes(2000))


def versions(s3: Any, bucket: str, kind: str) -> list[Any]:
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
    return sorted((entry for page in pages for entry in page.get(kind, [])), key=lambda entry: entry["Key"])


def outline(entry: Any) -> tuple[Any, ...]:
    time_and_name = entry["LastModified"].replace(microsecond=0), entry["VersionId"] == "null"
    return entry["Key"], entry["IsLatest"], entry.get("Size", 0), entry.get("ETag") or "", *time_and_name


def details(s3: Any, bucket: str, entry: Any) -> tuple[Any, ...]:
    version = {"Bucket": bucket, "Key": entry["Key"], "VersionId": entry["VersionId"]}
    got = s3.get_object(**version)
    tags = sorted(tuple(tag.values()) for tag in s3.get_object_tagging(**version)["TagSet"]) if got.get("TagCount") else []
    return got["Body"].read(), tags, got.get("ObjectLockLegalHoldStatus") == "ON", *(got.get(name) for name in DESCRIBED)


def compare(source: Any, target: Any) -> None:
    """Compares with boto3: every listing entry, and the content and metadata of all but most of the bulk."""
    for bucket in ["bulk", "history", "locked"]:
        for kind in ["DeleteMarkers", "Versions"]:
            originals, copies = versions(source, bucket, kind), versions(target, bucket, kind)
            expect(len(originals) == len(copies), f"{len(originals)} {kind} in {bucket}, not {len(copies)}")
            for original, copy in zip(originals, copies, strict=True):
                expect(outline(original) == outline(copy), f"{original}, not {copy}")
                if kind == "Versions" and (bucket != "bulk" or random.randrange(200) == 0):
                    wanted, found = details(source, bucket, original), details(target, bucket, copy)
                    expect(wanted == found, f"{original['Key']} has its content and {wanted[1:]}, not {found[1:]}")
    sums = [s3.head_object(Bucket="history", Key="summed", ChecksumMode="ENABLED")["ChecksumSHA256"] for s3 in (source, target)]
    expect(sums[0] == sums[1], f"the same checksum, not {sums}")
    first = next(entry for entry in versions(source, "history", "Versions") if entry["Key"] == "described")
    expect(details(source, "history", first) == details(target, "history", first), "the old version ID reads its version")
    for bucket, getter, field in [
        ("history", "get_bucket_lifecycle_configuration", "Rules"),
        ("history", "get_bucket_tagging", "TagSet"),
        ("locked", "get_object_lock_configuration", "ObjectLockConfiguration"),
    ]:
        wanted, found = (getattr(s3, getter)(Bucket=bucket)[field] for s3 in (source, target))
        expect(wanted == found, f"{wanted}, not {found}")


def rights(url: str, access_key: str) -> list[bool]:
    s3 = minio.client(url, (access_key, minio.SECRET))

    def works(operation: str, bucket: str, key: str) -> bool:
        try:
            getattr(s3, operation)(Bucket=bucket, Key=key)
        except s3.exceptions.ClientError as error:
            expect(error.response["ResponseMetadata"]["HTTPStatusCode"] == 403, f"a refusal, not {error}")
            return False
        return True

    return [works("get_object", "history", "busy"), works("get_object", "locked", "free"), works("put_object", "bulk", "probe")]


def check_keys() -> None:
    expected = {
        "writer": [True, False, True],
        "inherits": [True, False, True],
        "limited": [True, False, False],
        "reader@example.org": [True, True, False],
        "of-root": [True, True, True],
        "disabled": [False] * 3,
        "leaver": [False] * 3,
    }
    for access_key, wanted in expected.items():
        found = [rights(url, access_key) for url in (minio.URL, HOLDFAST)]
        expect(found == [wanted, wanted], f"{access_key} may do {wanted} in both stores, not {found}")


def copy_with_a_kill(work: Path, target: Any) -> float:
    def has_a_third() -> None:
        has_bucket = any(bucket["Name"] == "bulk" for bucket in target.list_buckets()["Buckets"])
        expect(has_bucket and target.list_objects_v2(Bucket="bulk", Prefix="d4/", MaxKeys=1)["KeyCount"], "a third is copied")

    start = time.monotonic()
    first = spawn(work / "killed.log", *MIGRATE, "--bucket", "bulk")
    eventually(has_a_third, 3600)
    first.kill()
    first.wait()
    summary, _ = migrate("--bucket", "bulk", "--quick")
    expect(summary["present"] > 0 and summary["copied"] > 0, f"the second run resumes: {summary}")
    return time.monotonic() - start


def test_migration_copies_objects_settings_and_users_as_fast_as_rclone(work: Path) -> None:
    configure_clients(work)
    source, target = minio.start(work), minio.client(HOLDFAST, ROOT_KEY)
    minio.write_files(work / "files", OBJECTS)
    rclone(str(work / "files"), "minio:bulk")
    shutil.rmtree(work / "files")
    minio.fill_history(source)
    minio.fill_locked(source)
    minio.add_users(work)

    # rclone gets an idle source, and a server of its own.
    peer = start_server(work, "peer", 9200)
    of_rclone = rclone("minio:bulk", "peer:bulk")
    peer.kill()
    start_server(work, "data", 9000)
    stop = threading.Event()
    writer = threading.Thread(target=keep_writing, args=(source, stop), daemon=True)
    writer.start()
    of_migrate = copy_with_a_kill(work, target)
    migrate("--users", "--quick", "--bucket", "history,locked")
    stop.set()
    writer.join()
    print(f"{OBJECTS} objects: migrate {OBJECTS / of_migrate:.0f}/s, rclone {OBJECTS / of_rclone:.0f}/s", flush=True)

    minio.mc("legalhold set m/locked/held-later")
    minio.mc("tag set m/history/described changed=later")
    minio.mc("admin user remove m leaver")
    removed = versions(source, "history", "DeleteMarkers")[0]
    source.delete_object(Bucket="history", Key=removed["Key"], VersionId=removed["VersionId"])
    summary, problems = migrate("--users", "--bucket", "history,locked")
    items = {problem["item"] for problem in problems}
    expect({"user leaver", f"history/{removed['Key']}"} <= items, f"removals are listed, not {items}")
    expect(summary["updated"] == 1 and summary["removed"] == 0, f"a new hold, and no removal: {summary}")
    migrate_cleanly("--users", "--mirror", "--quick")
    expect(migrate_cleanly("--mirror", "--bucket", "history")["updated"] == 1, "the tags are replaced")
    compare(source, target)
    migrate_cleanly("--users", "--verify")
    check_keys()
    expect(of_migrate <= of_rclone, "migrate is at least as fast as rclone")
