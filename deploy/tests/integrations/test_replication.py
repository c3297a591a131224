"""Replicates to a real MinIO, with and without versioning."""

import random
from pathlib import Path
from typing import Any

import pytest

from integrations import minio_source as minio
from support.sandbox import BINARY, ROOT_KEY, eventually, expect, run, start_server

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
