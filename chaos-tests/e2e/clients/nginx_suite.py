"""boto3 through nginx: what a proxy tends to break. Arguments: endpoint, CA file, access key, secret key."""

import io
import os
import ssl
import sys
import urllib.request

import boto3
from boto3.s3.transfer import TransferConfig
from botocore.config import Config

endpoint, ca, access, secret = sys.argv[1:]
s3 = boto3.client(
    "s3",
    endpoint_url=endpoint,
    verify=ca,
    aws_access_key_id=access,
    aws_secret_access_key=secret,
    region_name="us-east-1",
    config=Config(signature_version="s3v4", proxies={}, retries={"total_max_attempts": 1}),
)
s3.create_bucket(Bucket="proxied")

metadata = {"with_underscore": "1", "with.dot": "2", "long": "x" * 1900}
for key in ["a//b", "a/./b/../c", "sp ace+%2F?ü", "dir/"]:
    s3.put_object(Bucket="proxied", Key=key, Body=key.encode(), Metadata=metadata)
    got = s3.get_object(Bucket="proxied", Key=key)
    assert (got["Body"].read(), got["Metadata"]) == (key.encode(), metadata), key

large = os.urandom(6 << 20)
parts = TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20)
s3.upload_fileobj(io.BytesIO(large), "proxied", "large", Config=parts)
url = s3.generate_presigned_url("get_object", {"Bucket": "proxied", "Key": "large"})
tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=ca))
assert urllib.request.build_opener(urllib.request.ProxyHandler({}), tls).open(url).read() == large

upload = s3.create_multipart_upload(Bucket="proxied", Key="one")["UploadId"]
etag = s3.upload_part(Bucket="proxied", Key="one", UploadId=upload, PartNumber=1, Body=b"x")["ETag"]
done = s3.complete_multipart_upload(
    Bucket="proxied", Key="one", UploadId=upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]}
)
assert done["Location"] == f"{endpoint}/proxied/one", done
