"""An S3 application with boto3's default retries. It prints one line for each request.

Usage: program.py ENDPOINT BUCKET PREFIX
"""

import random
import sys
import time
from typing import Any

import boto3
from botocore.exceptions import BotoCoreError, ClientError, FlexibleChecksumError

PAUSE = 0.25
KEPT_OBJECTS = 40
# A request that takes more seconds than this counts as failed.
PATIENCE = 30

endpoint, bucket, prefix = sys.argv[1:]
s3 = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1")
stored: dict[str, bytes] = {}


def request(operation: str, **arguments: Any) -> Any:
    """Returns the response, with its body read, or None if the request failed."""
    time.sleep(PAUSE)
    began = time.monotonic()
    try:
        response = getattr(s3, operation)(Bucket=bucket, **arguments)
        if "Body" in response:
            response["Body"] = response["Body"].read()
    except (BotoCoreError, ClientError) as error:
        is_wrong = isinstance(error, FlexibleChecksumError) or "NoSuch" in str(error)
        print("violation" if is_wrong else "failed", operation, *str(error).split(), flush=True)
        return None
    is_late = time.monotonic() - began > PATIENCE
    print(f"failed {operation} took over {PATIENCE} s" if is_late else "ok", flush=True)
    return response


for number in range(sys.maxsize):
    key, body = f"{prefix}/{number:08}", random.randbytes(random.choice([100, 5_000, 70_000]))
    if request("put_object", Key=key, Body=body):
        stored[key] = body
    if not stored:
        continue
    key = random.choice(list(stored))
    if (found := request("get_object", Key=key)) and found["Body"] != stored[key]:
        print("violation", key, "has other bytes than were written", flush=True)
    if listing := request("list_objects_v2", Prefix=f"{prefix}/"):
        for missing in stored.keys() - {item["Key"] for item in listing.get("Contents", [])}:
            print("violation", missing, "was acknowledged, but is not listed", flush=True)
    if len(stored) > KEPT_OBJECTS:
        del stored[key]
        request("delete_object", Key=key)
