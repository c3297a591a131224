"""Replicates to a real MinIO, with and without versioning."""

import random
from pathlib import Path
from typing import Any

import pytest

from integrations import minio_source as minio
from support.sandbox import BINARY, ROOT_KEY, eventually, expect, run, start_server
from support.sync_devices import PASSWORD, SPACE, USER, Device

pytestmark = [pytest.mark.needs("boto3", "minio")]

ENABLED = {"Status": "Enabled"}


def keys(s3: Any, bucket: str) -> list[str]:
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def replicate(source: Any, target: Any, bucket: str) -> None:
    source.create_bucket(Bucket=bucket)
    source.put_object(Bucket=bucket, Key="existing", Body=b"before the rule")
    source.put_bucket_versioning(Bucket=bucket, VersioningConfiguration=ENABLED)
    rule = {"Priority": 1, "Filter": {}, "Destination": {"Bucket": f"arn:aws:s3:far::{bucket}"}, **ENABLED}
    rule |= {"DeleteMarkerReplication": ENABLED, "ExistingObjectReplication": ENABLED}
    source.put_bucket_replication(Bucket=bucket, ReplicationConfiguration={"Role": "any", "Rules": [rule]})
    source.put_object(Bucket=bucket, Key="new", Body=random.randbytes(1000), Metadata={"color": "blue"}, ChecksumAlgorithm="CRC32")
    minio.put_parts(source, bucket, "parts", {1: 5 * minio.MIB, 2: 100})
    eventually(lambda: expect(keys(target, bucket) == ["existing", "new", "parts"], f"all objects arrive in {bucket}"))
    for key in keys(source, bucket):
        ours, theirs = (s3.get_object(Bucket=bucket, Key=key) for s3 in (source, target))
        expect(ours["Body"].read() == theirs["Body"].read(), f"{key} has the same content")
        expect(theirs["Metadata"].pop("holdfast-replica-of"), f"{key} names its source")
        expect((ours["ETag"], ours["Metadata"]) == (theirs["ETag"], theirs["Metadata"]), f"{key} has the same ETag and metadata")

    tags = [{"Key": "state", "Value": "final"}]
    source.put_object_tagging(Bucket=bucket, Key="new", Tagging={"TagSet": tags})
    source.delete_object(Bucket=bucket, Key="existing")
    eventually(lambda: expect(target.get_object_tagging(Bucket=bucket, Key="new")["TagSet"] == tags, "later tags arrive"))
    eventually(lambda: expect(keys(target, bucket) == ["new", "parts"], "the deletion arrives"))


def test_replication(work: Path) -> None:
    target = minio.start(work)
    start_server(work, "data", 9000)
    source = minio.client("http://127.0.0.1:9000", ROOT_KEY)
    key = ["--access-key", minio.KEY[0], "--secret-key", minio.KEY[1]]
    run(BINARY, "remote", "create", "far", "--url", minio.URL, *key, "--data", work / "data")
    for bucket in ["plain", "versioned"]:
        target.create_bucket(Bucket=bucket)
        if bucket == "versioned":
            target.put_bucket_versioning(Bucket=bucket, VersioningConfiguration=ENABLED)
        replicate(source, target, bucket)
    expect(len(target.list_object_versions(Bucket="versioned")["DeleteMarkers"]) == 1, "the deletion is a delete marker")


def test_holds_and_deletions_reach_the_copies_of_synced_files(work: Path) -> None:
    target = minio.start(work)
    start_server(work, "data", 9000)
    source = minio.client("http://127.0.0.1:9000", ROOT_KEY)
    run(BINARY, "user", "create", USER, "--password-stdin", "--data", work / "data", stdin=PASSWORD)
    key = ["--access-key", minio.KEY[0], "--secret-key", minio.KEY[1]]
    run(BINARY, "remote", "create", "far", "--url", minio.URL, *key, "--user", USER, "--data", work / "data")
    laptop = Device(work, "laptop")
    laptop.join(create_space=True)
    source.put_object_lock_configuration(Bucket=SPACE, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    target.create_bucket(Bucket="held", ObjectLockEnabledForBucket=True)
    target.create_bucket(Bucket="plain")
    rules = [
        {"Priority": number, "Filter": {"Prefix": name}, "Destination": {"Bucket": f"arn:aws:s3:far::{name}"}}
        | {"DeleteMarkerReplication": ENABLED, **ENABLED}
        for number, name in enumerate(["held", "plain"])
    ]
    source.put_bucket_replication(Bucket=SPACE, ReplicationConfiguration={"Role": "any", "Rules": rules})
    for name in ["held", "held", "plain"]:
        laptop.write(name, random.randbytes(100_000))
        laptop.wait()
    eventually(lambda: expect(keys(target, "plain") == ["plain"], "the file arrives"))

    def of_versions(s3: Any, bucket: str) -> list[Any]:
        versions = s3.list_object_versions(Bucket=bucket, Prefix="held")["Versions"]
        return [s3.head_object(Bucket=bucket, Key="held", VersionId=version["VersionId"]) for version in versions]

    def until_completed() -> None:
        eventually(lambda: expect({head["ReplicationStatus"] for head in of_versions(source, SPACE)} == {"COMPLETED"}, "it is copied"))

    until_completed()
    for head in of_versions(source, SPACE):
        source.put_object_legal_hold(Bucket=SPACE, Key="held", VersionId=head["VersionId"], LegalHold={"Status": "ON"})
    until_completed()
    expect([head.get("ObjectLockLegalHoldStatus") for head in of_versions(target, "held")] == ["ON", "ON"], "both copies are held")

    # These have no room for their source's name, and one ETag.
    for _ in range(2):
        source.put_object(Bucket=SPACE, Key="held", Body=b"same", Metadata={"long": "x" * 1900}, ObjectLockLegalHoldStatus="ON")
    until_completed()
    older = of_versions(source, SPACE)[1]["VersionId"]
    source.put_object_legal_hold(Bucket=SPACE, Key="held", VersionId=older, LegalHold={"Status": "OFF"})
    until_completed()
    expect([head["ObjectLockLegalHoldStatus"] for head in of_versions(target, "held")[:2]] == ["ON", "OFF"], "the older one is released")
    source.delete_object(Bucket=SPACE, Key="plain")
    eventually(lambda: expect(keys(target, "plain") == [], "the deletion arrives"))
