"""S3 through boto3, as applications use it. Exits with 0 where every expectation holds.

usage: boto3_suite.py ENDPOINT ACCESS_KEY SECRET_KEY
"""

import base64
import hashlib
import os
import sys
import threading
import urllib.error
import urllib.request
import zlib

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError
from expectations import fails

endpoint, access, secret = sys.argv[1:4]
config = Config(signature_version="s3v4", retries={"max_attempts": 1}, s3={"addressing_style": "path"})
s3 = boto3.client(
    "s3", endpoint_url=endpoint, region_name="us-east-1",
    aws_access_key_id=access, aws_secret_access_key=secret, config=config,
)


def buckets():
    s3.create_bucket(Bucket="suite")
    s3.create_bucket(Bucket="suite")
    fails("BucketAlreadyExists", 409, s3.create_bucket, Bucket="suite", ACL="public-read")
    fails("NoSuchBucket", 404, s3.list_objects_v2, Bucket="missing")
    fails("404", 404, s3.head_bucket, Bucket="missing")
    assert s3.get_bucket_location(Bucket="suite")["LocationConstraint"] is None
    s3.create_bucket(Bucket="abroad", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
    assert s3.get_bucket_location(Bucket="abroad")["LocationConstraint"] == "eu-west-1"
    assert s3.head_bucket(Bucket="abroad")["ResponseMetadata"]["HTTPHeaders"]["x-amz-bucket-region"] == "eu-west-1"
    try:
        urllib.request.urlopen(urllib.request.Request(f"{endpoint}/abroad", method="HEAD"))
        raise AssertionError("a stranger may not look")
    except urllib.error.HTTPError as refused:
        assert (refused.code, refused.headers["x-amz-bucket-region"]) == (403, "eu-west-1")
    s3.delete_bucket(Bucket="abroad")
    for name in ("no-.host", "no.-host"):
        fails("InvalidBucketName", 400, s3.create_bucket, Bucket=name)
    assert "suite" in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    s3.put_object(Bucket="suite", Key="in the way", Body=b"x")
    fails("BucketNotEmpty", 409, s3.delete_bucket, Bucket="suite")
    s3.delete_object(Bucket="suite", Key="in the way")


def objects():
    body = os.urandom(300_000)
    put = s3.put_object(
        Bucket="suite", Key="dir/ä name+&", Body=body, ContentType="text/plain", CacheControl="no-cache",
        ContentDisposition="inline", ContentLanguage="de", Metadata={"colour": "blue"},
    )
    assert put["ETag"] == f'"{hashlib.md5(body).hexdigest()}"'
    got = s3.get_object(Bucket="suite", Key="dir/ä name+&")
    assert got["Body"].read() == body and got["ContentLength"] == len(body)
    assert (got["ContentType"], got["CacheControl"], got["ContentLanguage"]) == ("text/plain", "no-cache", "de")
    assert got["Metadata"] == {"colour": "blue"} and got["AcceptRanges"] == "bytes"
    head = s3.head_object(Bucket="suite", Key="dir/ä name+&")
    assert head["ETag"] == put["ETag"] and head["ContentLength"] == len(body)
    fails("NoSuchKey", 404, s3.get_object, Bucket="suite", Key="missing")
    fails("404", 404, s3.head_object, Bucket="suite", Key="missing")
    s3.put_object(Bucket="suite", Key="empty", Body=b"")
    assert s3.get_object(Bucket="suite", Key="empty")["Body"].read() == b""
    s3.delete_object(Bucket="suite", Key="missing")


def ranges():
    body = os.urandom(2_000_000)
    s3.put_object(Bucket="suite", Key="ranges", Body=body)
    for header, expected in [
        ("bytes=0-0", body[:1]), ("bytes=100-1999999", body[100:]), ("bytes=-7", body[-7:]),
        ("bytes=1000000-", body[1_000_000:]), ("bytes=1999990-5000000", body[1_999_990:]),
    ]:
        got = s3.get_object(Bucket="suite", Key="ranges", Range=header)
        assert got["Body"].read() == expected, header
        assert got["ResponseMetadata"]["HTTPStatusCode"] == 206
        assert got["ContentRange"].endswith("/2000000")
    fails("InvalidRange", 416, s3.get_object, Bucket="suite", Key="ranges", Range="bytes=2000000-")
    head = s3.head_object(Bucket="suite", Key="ranges")
    date = head["ResponseMetadata"]["HTTPHeaders"]["last-modified"]
    for condition, status in [
        (head["ETag"], 206), (date, 206), ('"0123456789abcdef0123456789abcdef"', 200),
        ("Thu, 01 Jan 2015 00:00:00 GMT", 200), ("W/" + head["ETag"], 200),
    ]:
        extra = lambda params, **_: params["headers"].update({"If-Range": condition})
        s3.meta.events.register("before-call.s3.GetObject", extra)
        got = s3.get_object(Bucket="suite", Key="ranges", Range="bytes=5-9")
        s3.meta.events.unregister("before-call.s3.GetObject", extra)
        assert got["ResponseMetadata"]["HTTPStatusCode"] == status, condition
        assert got["Body"].read() == (body[5:10] if status == 206 else body), condition


def conditions():
    first = s3.put_object(Bucket="suite", Key="if", Body=b"1")["ETag"]
    fails("PreconditionFailed", 412, s3.put_object, Bucket="suite", Key="if", Body=b"2", IfNoneMatch="*")
    fails("PreconditionFailed", 412, s3.put_object, Bucket="suite", Key="if", Body=b"2", IfNoneMatch='"*"')
    fails("NotImplemented", 501, s3.put_object, Bucket="suite", Key="if", Body=b"2", IfNoneMatch='"a", "b"')
    second = s3.put_object(Bucket="suite", Key="if", Body=b"2", IfMatch=first)["ETag"]
    fails("PreconditionFailed", 412, s3.put_object, Bucket="suite", Key="if", Body=b"3", IfMatch=first)
    fails("NoSuchKey", 404, s3.put_object, Bucket="suite", Key="not there", Body=b"3", IfMatch=first)
    fails("PreconditionFailed", 412, s3.get_object, Bucket="suite", Key="if", IfMatch=first)
    fails("304", 304, s3.get_object, Bucket="suite", Key="if", IfNoneMatch=second)
    modified = s3.head_object(Bucket="suite", Key="if")["LastModified"]
    fails("304", 304, s3.get_object, Bucket="suite", Key="if", IfModifiedSince=modified)
    # A date to come is none.
    s3.get_object(Bucket="suite", Key="if", IfModifiedSince=modified.replace(year=2099))
    fails("PreconditionFailed", 412, s3.get_object, Bucket="suite", Key="if", IfUnmodifiedSince=modified.replace(year=2001))
    assert s3.get_object(Bucket="suite", Key="if", IfMatch=second)["Body"].read() == b"2"
    for status, demand in [
        (412, {"IfMatch": first}), (412, {"IfUnmodifiedSince": modified.replace(year=2001)}),
        (304, {"IfNoneMatch": second}), (304, {"IfModifiedSince": modified}),
    ]:
        fails(str(status), status, s3.head_object, Bucket="suite", Key="if", **demand)


def odd_headers():
    """What S3 takes and HTTP libraries do not: tags that no object has, several ranges, dates that are none."""
    mark = s3.put_object(Bucket="suite", Key="odd", Body=b"0123456789")["ETag"]
    odd = dict(Bucket="suite", Key="odd")
    fails("PreconditionFailed", 412, s3.get_object, **odd, IfMatch="no_such_tag")
    fails("PreconditionFailed", 412, s3.put_object, **odd, Body=b"", IfMatch="no_such_tag")
    fails("NoSuchKey", 404, s3.put_object, Bucket="suite", Key="nothing", Body=b"", IfMatch="no_such_tag")
    assert s3.get_object(**odd, IfNoneMatch="no_such_tag")["Body"].read() == b"0123456789"
    assert s3.get_object(**odd, IfMatch=mark.strip('"'))["Body"].read() == b"0123456789"
    assert s3.get_object(**odd, Range="bytes=0-1,4-5")["Body"].read() == b"0123456789"

    def raw(params, **_):
        params["headers"].update({"Expires": "0", "If-None-Match": "no_such_tag"})

    s3.meta.events.register("before-call.s3.PutObject", raw)
    s3.put_object(**odd, Body=b"checked, and not served for long", ChecksumAlgorithm="SHA256")
    s3.meta.events.unregister("before-call.s3.PutObject", raw)
    got = s3.get_object(**odd, ChecksumMode="ENABLED")
    assert got["ResponseMetadata"]["HTTPHeaders"]["expires"] == "0" and "ChecksumSHA256" in got
    assert got["Body"].read() == b"checked, and not served for long"

    def said(params, **_):
        params["url"] += "&" * ("?" in params["url"]) + "?" * ("?" not in params["url"]) + "requestedBy=me&max-keys="

    for operation in ("PutObject", "ListObjectsV2"):
        s3.meta.events.register(f"before-call.s3.{operation}", said)
    s3.put_object(**odd, Body=b"said for the log")
    assert s3.list_objects_v2(Bucket="suite", Prefix="odd")["Contents"][0]["Size"] == 16
    for operation in ("PutObject", "ListObjectsV2"):
        s3.meta.events.unregister(f"before-call.s3.{operation}", said)
    other = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", aws_access_key_id=access,
                         aws_secret_access_key="wrong" + secret, config=config)
    fails("SignatureDoesNotMatch", 403, other.get_object, **odd, IfMatch="no_such_tag")


def one_winner():
    """If-None-Match: * has exactly one winner, and n increments by compare-and-swap come to n."""
    outcomes = []

    def create(n):
        try:
            s3.put_object(Bucket="suite", Key="race", Body=str(n).encode(), IfNoneMatch="*")
            outcomes.append(n)
        except ClientError as error:
            assert error.response["Error"]["Code"] == "PreconditionFailed"

    def increment():
        while True:
            got = s3.get_object(Bucket="suite", Key="counter")
            value = int(got["Body"].read())
            try:
                s3.put_object(Bucket="suite", Key="counter", Body=str(value + 1).encode(), IfMatch=got["ETag"])
                return
            except ClientError as error:
                assert error.response["Error"]["Code"] == "PreconditionFailed"

    s3.put_object(Bucket="suite", Key="counter", Body=b"0")
    threads = [threading.Thread(target=create, args=(n,)) for n in range(16)]
    threads += [threading.Thread(target=increment) for _ in range(16)]
    [thread.start() for thread in threads]
    [thread.join() for thread in threads]
    assert len(outcomes) == 1, outcomes
    assert s3.get_object(Bucket="suite", Key="race")["Body"].read() == str(outcomes[0]).encode()
    assert s3.get_object(Bucket="suite", Key="counter")["Body"].read() == b"16"


def listing():
    keys = sorted(["a", "a-b", "a/b", "a/c/d", "a0", "z//x", "z/é", "z/日本"], key=str.encode)
    for key in keys:
        s3.put_object(Bucket="suite", Key=f"list/{key}", Body=b"")
    listed = s3.list_objects_v2(Bucket="suite", Prefix="list/")
    assert [entry["Key"] for entry in listed["Contents"]] == [f"list/{key}" for key in keys]
    assert listed["KeyCount"] == len(keys)
    top = s3.list_objects_v2(Bucket="suite", Prefix="list/", Delimiter="/")
    assert [entry["Prefix"] for entry in top["CommonPrefixes"]] == ["list/a/", "list/z/"]
    assert [entry["Key"] for entry in top["Contents"]] == ["list/a", "list/a-b", "list/a0"]
    for version in ["list_objects_v2", "list_objects"]:
        pages = s3.get_paginator(version).paginate(Bucket="suite", Prefix="list/", PaginationConfig={"PageSize": 2})
        assert [entry["Key"] for page in pages for entry in page["Contents"]] == [f"list/{key}" for key in keys]
    after = s3.list_objects_v2(Bucket="suite", Prefix="list/", StartAfter="list/a/b")
    assert after["Contents"][0]["Key"] == "list/a/c/d"
    # Many programs that clean up say that they may go around locks, whether there are any or not.
    gone = s3.delete_objects(
        Bucket="suite", Delete={"Objects": [{"Key": f"list/{key}"} for key in keys + ["never"]]}, BypassGovernanceRetention=True,
    )
    assert len(gone["Deleted"]) == len(keys) + 1
    assert s3.list_objects_v2(Bucket="suite", Prefix="list/")["KeyCount"] == 0


def odd_names():
    """Readers of XML take a carriage return for a new line, unless it is written as a reference."""
    where = {"Bucket": "suite", "Key": "c\rd"}
    s3.put_object(**where, Body=b"")
    upload = s3.create_multipart_upload(**where)
    assert upload["Key"] == "c\rd" and s3.list_parts(UploadId=upload["UploadId"], **where)["Key"] == "c\rd"
    s3.abort_multipart_upload(UploadId=upload["UploadId"], **where)
    # What objects hold is nobody's to change, whatever they say that it is.
    for times in (1, 10_000, 300_000):
        document = b"<a>\r\n\x08</a>" * times
        s3.put_object(**where, Body=document, ContentType="application/xml")
        assert s3.get_object(**where)["Body"].read() == document
    gone = s3.delete_objects(Bucket="suite", Delete={"Objects": [{"Key": "c\rd"}]})
    assert [entry["Key"] for entry in gone["Deleted"]] == ["c\rd"]
    fails("NoSuchKey", 404, s3.get_object, **where)
    # No document could name it in its answer.
    s3.put_object(Bucket="suite", Key="a\x08b", Body=b"")
    fails("MalformedXML", 400, s3.delete_objects, Bucket="suite", Delete={"Objects": [{"Key": "a\x08b"}]})
    s3.delete_object(Bucket="suite", Key="a\x08b")


def copies():
    body = os.urandom(3_000_000)
    s3.put_object(Bucket="suite", Key="source", Body=body, Metadata={"k": "v"}, ContentType="a/b")
    copied = s3.copy_object(Bucket="suite", Key="copy", CopySource="suite/source")
    assert copied["CopyObjectResult"]["ETag"] == f'"{hashlib.md5(body).hexdigest()}"'
    got = s3.get_object(Bucket="suite", Key="copy")
    assert got["Body"].read() == body and got["Metadata"] == {"k": "v"} and got["ContentType"] == "a/b"
    s3.copy_object(Bucket="suite", Key="copy", CopySource="suite/source", MetadataDirective="REPLACE", Metadata={"n": "w"})
    assert s3.head_object(Bucket="suite", Key="copy")["Metadata"] == {"n": "w"}
    fails("InvalidRequest", 400, s3.copy_object, Bucket="suite", Key="source", CopySource="suite/source")
    fails("NoSuchKey", 404, s3.copy_object, Bucket="suite", Key="copy", CopySource="suite/missing")
    try:
        s3.copy_object(Bucket="suite", Key="copy", CopySource="suite/missing")
    except s3.exceptions.ClientError as error:
        assert error.response["Error"]["Key"] == "missing", error.response
    s3.delete_object(Bucket="suite", Key="source")
    assert s3.get_object(Bucket="suite", Key="copy")["Body"].read() == body


def demands_of_sources():
    """What a copy demands of its source holds for the bytes that are copied, whoever writes the source meanwhile."""
    source = {"Bucket": "suite", "Key": "demanded"}
    tag = s3.put_object(**source, Body=b"0" * 3000)["ETag"]
    then = s3.head_object(**source)["LastModified"]
    upload = {"Bucket": "suite", "Key": "of-parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    copies_of = [
        lambda **more: s3.copy_object(Bucket="suite", Key="copy", CopySource=source, **more)["CopyObjectResult"],
        lambda **more: s3.upload_part_copy(PartNumber=1, CopySource=source, **upload, **more)["CopyPartResult"],
    ]
    other = '"' + "0" * 32 + '"'
    for copy in copies_of:
        for held in [
            {"CopySourceIfMatch": tag}, {"CopySourceIfNoneMatch": other}, {"CopySourceIfUnmodifiedSince": then},
            {"CopySourceIfModifiedSince": then.replace(year=2001)},
        ]:
            assert copy(**held)["ETag"] == tag, held
        for broken in [
            {"CopySourceIfMatch": other}, {"CopySourceIfNoneMatch": tag}, {"CopySourceIfModifiedSince": then},
            {"CopySourceIfUnmodifiedSince": then.replace(year=2001)},
        ]:
            fails("PreconditionFailed", 412, copy, **broken)
    bodies = {f'"{hashlib.md5(body).hexdigest()}"': body for body in (bytes([letter]) * 3000 for letter in b"0123456789")}
    ended = threading.Event()

    def write():
        while not ended.is_set():
            for body in bodies.values():
                s3.put_object(**source, Body=body)

    def copied(tag):
        told = copies_of[0](CopySourceIfMatch=tag)["ETag"]
        return told == tag and s3.get_object(Bucket="suite", Key="copy")["Body"].read() == bodies[tag]

    # Each tells whether it got what has the tag.
    acts = [
        lambda tag: s3.get_object(**source, IfMatch=tag)["Body"].read() == bodies[tag],
        lambda tag: s3.head_object(**source, IfMatch=tag)["ETag"] == tag,
        copied,
        lambda tag: copies_of[1](CopySourceIfMatch=tag)["ETag"] == tag,
    ]
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for act in acts:
            won = 0
            while won < 5:
                try:
                    assert act(s3.head_object(**source)["ETag"])
                    won += 1
                except s3.exceptions.ClientError as error:
                    assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 412, error
    finally:
        ended.set()
        writer.join()
    s3.abort_multipart_upload(**upload)


def multipart():
    parts = [os.urandom(5 << 20), os.urandom(5 << 20), b"the end"]
    upload = s3.create_multipart_upload(Bucket="suite", Key="parts", Metadata={"m": "p"})["UploadId"]
    where = {"Bucket": "suite", "Key": "parts", "UploadId": upload}
    done = []
    for number, part in enumerate(parts, 1):
        etag = s3.upload_part(PartNumber=number, Body=part, **where)["ETag"]
        assert etag == f'"{hashlib.md5(part).hexdigest()}"'
        done.append({"PartNumber": number, "ETag": etag})
    s3.upload_part(PartNumber=9, Body=b"not wanted", **where)
    listed = s3.list_parts(MaxParts=2, **where)
    assert [part["PartNumber"] for part in listed["Parts"]] == [1, 2] and listed["IsTruncated"]
    uploads = s3.list_multipart_uploads(Bucket="suite")["Uploads"]
    assert [(entry["Key"], entry["UploadId"]) for entry in uploads] == [("parts", upload)]
    fails("InvalidPart", 400, s3.complete_multipart_upload,
          MultipartUpload={"Parts": [{"PartNumber": 5, "ETag": done[0]["ETag"]}]}, **where)
    fails("InvalidPartOrder", 400, s3.complete_multipart_upload, MultipartUpload={"Parts": done[::-1]}, **where)
    fails("EntityTooSmall", 400, s3.complete_multipart_upload,
          MultipartUpload={"Parts": [done[2], {"PartNumber": 9, "ETag": f'"{hashlib.md5(b"not wanted").hexdigest()}"'}]}, **where)
    whole = s3.complete_multipart_upload(MultipartUpload={"Parts": done}, **where)
    md5s = b"".join(hashlib.md5(part).digest() for part in parts)
    assert whole["ETag"] == f'"{hashlib.md5(md5s).hexdigest()}-3"'
    again = s3.complete_multipart_upload(MultipartUpload={"Parts": done}, **where)
    assert again["ETag"] == whole["ETag"], "a repeated completion answers the same"
    got = s3.get_object(Bucket="suite", Key="parts")
    assert got["Body"].read() == b"".join(parts) and got["Metadata"] == {"m": "p"}
    second = s3.get_object(Bucket="suite", Key="parts", PartNumber=2)
    assert second["Body"].read() == parts[1] and second["PartsCount"] == 3
    third = s3.head_object(Bucket="suite", Key="parts", PartNumber=3)
    assert (third["ContentLength"], third["PartsCount"], third["ContentRange"]) == (7, 3, f"bytes {10 << 20}-{(10 << 20) + 6}/{(10 << 20) + 7}")

    copy = s3.create_multipart_upload(Bucket="suite", Key="from parts")["UploadId"]
    where = {"Bucket": "suite", "Key": "from parts", "UploadId": copy}
    source = {"CopySource": "suite/parts", "CopySourceRange": f"bytes=1000-{(6 << 20) - 1}"}
    etag = s3.upload_part_copy(PartNumber=1, **source, **where)["CopyPartResult"]["ETag"]
    s3.complete_multipart_upload(MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]}, **where)
    assert s3.get_object(Bucket="suite", Key="from parts")["Body"].read() == b"".join(parts)[1000:6 << 20]

    gone = s3.create_multipart_upload(Bucket="suite", Key="aborted")["UploadId"]
    s3.abort_multipart_upload(Bucket="suite", Key="aborted", UploadId=gone)
    fails("NoSuchUpload", 404, s3.upload_part, Bucket="suite", Key="aborted", UploadId=gone, PartNumber=1, Body=b"")


def checksums():
    body = os.urandom(100_000)
    crc = base64.b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()
    sha = base64.b64encode(hashlib.sha256(body).digest()).decode()
    for algorithm, field, value in [("CRC32", "ChecksumCRC32", crc), ("SHA256", "ChecksumSHA256", sha)]:
        put = s3.put_object(Bucket="suite", Key="sums", Body=body, ChecksumAlgorithm=algorithm)
        assert put[field] == value
        got = s3.get_object(Bucket="suite", Key="sums", ChecksumMode="ENABLED")
        assert got["Body"].read() == body and got[field] == value
    s3.put_object(Bucket="suite", Key="sums", Body=body, ChecksumSHA1=base64.b64encode(hashlib.sha1(body).digest()).decode())
    wrong = base64.b64encode(hashlib.sha256(b"other").digest()).decode()
    fails("BadDigest", 400, s3.put_object, Bucket="suite", Key="sums", Body=body, ChecksumSHA256=wrong)
    md5 = base64.b64encode(hashlib.md5(b"other").digest()).decode()
    fails("BadDigest", 400, s3.put_object, Bucket="suite", Key="sums", Body=body, ContentMD5=md5)
    fails("InvalidDigest", 400, s3.put_object, Bucket="suite", Key="sums", Body=body, ContentMD5="short")


def newer_checksums():
    """SHA-512, MD5 and the XXHashes: in headers, in listings of parts, and of a whole that parts become."""
    body, parts = os.urandom(100_000), [os.urandom(5 << 20), b"the last"]
    encoded = lambda digest: base64.b64encode(digest).decode()
    sha = lambda body: encoded(hashlib.sha512(body).digest())
    put = s3.put_object(Bucket="suite", Key="newer", Body=body, ChecksumSHA512=sha(body))
    assert put["ChecksumSHA512"] == sha(body)
    got = s3.get_object(Bucket="suite", Key="newer", ChecksumMode="ENABLED")
    assert got["Body"].read() == body and got["ChecksumSHA512"] == sha(body) and "ChecksumSHA256" not in got
    fails("BadDigest", 400, s3.put_object, Bucket="suite", Key="newer", Body=body, ChecksumSHA512=sha(b"other"))
    fails("InvalidRequest", 400, s3.put_object, Bucket="suite", Key="newer", Body=body, ChecksumSHA512="short")
    # What is known of no bytes at all.
    empty = {"MD5": "1B2M2Y8AsgTpgAmY7PhCfg==", "XXHASH64": "70bbN1HY6Zk=", "XXHASH3": "LQaABTjTlMI=",
             "XXHASH128": "maoG0wFHmNhgAcMkRo1Jfw=="}
    for name, value in empty.items():
        assert s3.put_object(Bucket="suite", Key="newer", Body=b"", **{f"Checksum{name}": value})[f"Checksum{name}"] == value
    attributes = s3.get_object_attributes(Bucket="suite", Key="newer", ObjectAttributes=["Checksum"])
    assert attributes["Checksum"]["ChecksumXXHASH128"] == empty["XXHASH128"]
    where = {"Bucket": "suite", "Key": "newer"}
    where["UploadId"] = s3.create_multipart_upload(ChecksumAlgorithm="SHA512", **where)["UploadId"]
    sums = [sha(part) for part in parts]
    tags = [s3.upload_part(PartNumber=at + 1, Body=part, ChecksumSHA512=sums[at], **where)["ETag"] for at, part in enumerate(parts)]
    assert [part["ChecksumSHA512"] for part in s3.list_parts(**where)["Parts"]] == sums
    named = [{"PartNumber": at + 1, "ETag": tags[at], "ChecksumSHA512": sums[at]} for at in range(2)]
    unnamed = [{key: value for key, value in part.items() if key != "ChecksumSHA512"} for part in named]
    fails("InvalidRequest", 400, s3.complete_multipart_upload, MultipartUpload={"Parts": unnamed}, **where)
    whole = s3.complete_multipart_upload(MultipartUpload={"Parts": named}, **where)
    assert whole["ChecksumSHA512"] == sha(b"".join(map(base64.b64decode, sums))) + "-2"
    copied = s3.copy_object(Bucket="suite", Key="newer", CopySource="suite/same", ChecksumAlgorithm="XXHASH64")
    assert len(base64.b64decode(copied["CopyObjectResult"]["ChecksumXXHASH64"])) == 8


def part_checksums():
    """Of an upload that names no algorithm the whole has a CRC64NVME; and what is said of parts is held against them."""
    sha = lambda body: base64.b64encode(hashlib.sha256(body).digest()).decode()
    plain = Config(signature_version="s3v4", s3={"addressing_style": "path"}, request_checksum_calculation="when_required")
    quiet = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", aws_access_key_id=access,
                         aws_secret_access_key=secret, config=plain)
    where = {"Bucket": "suite", "Key": "summed"}
    where["UploadId"] = quiet.create_multipart_upload(**where)["UploadId"]
    etag = quiet.upload_part(PartNumber=1, Body=b"part", ChecksumSHA256=sha(b"part"), **where)["ETag"]
    whole = quiet.complete_multipart_upload(MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]}, **where)
    assert whole["ChecksumType"] == "FULL_OBJECT" and whole["Location"] == f"{endpoint}/suite/summed"
    crc64 = quiet.put_object(Bucket="suite", Key="same", Body=b"part")["ChecksumCRC64NVME"]
    assert whole["ChecksumCRC64NVME"] == crc64
    where["UploadId"] = quiet.create_multipart_upload(Bucket="suite", Key="summed")["UploadId"]
    part = {"PartNumber": 1, "ETag": quiet.upload_part(PartNumber=1, Body=b"part", ChecksumSHA256=sha(b"part"), **where)["ETag"]}
    told = {"Parts": [part | {"ChecksumSHA256": sha(b"part")}]}
    fails("InvalidPart", 400, quiet.complete_multipart_upload, MultipartUpload=told, **where)
    fails("InvalidRequest", 400, quiet.complete_multipart_upload, MultipartUpload={"Parts": [part]}, ChecksumType="FULL_OBJECT", **where)
    # What is said of a whole that no checksum was asked for is ignored.
    whole = quiet.complete_multipart_upload(MultipartUpload={"Parts": [part]}, ChecksumCRC32="AAAAAA==", **where)
    assert whole["ChecksumCRC64NVME"] == crc64
    copied = s3.copy_object(Bucket="suite", Key="same", CopySource="suite/summed", ChecksumAlgorithm="SHA256")
    assert copied["CopyObjectResult"]["ChecksumSHA256"] == sha(b"part")

    where = {"Bucket": "suite", "Key": "summed"}
    fails("InvalidRequest", 400, s3.create_multipart_upload, ChecksumAlgorithm="SHA256", ChecksumType="FULL_OBJECT", **where)
    where["UploadId"] = s3.create_multipart_upload(ChecksumAlgorithm="SHA256", **where)["UploadId"]
    fails("InvalidRequest", 400, s3.upload_part, PartNumber=1, Body=b"part", ChecksumAlgorithm="CRC32", **where)
    etag = s3.upload_part(PartNumber=1, Body=b"part", ChecksumSHA256=sha(b"part"), **where)["ETag"]
    done = lambda given: {"Parts": [{"PartNumber": 1, "ETag": etag, "ChecksumSHA256": given}]}
    fails("InvalidPart", 400, s3.complete_multipart_upload, MultipartUpload=done(sha(b"other")), **where)
    fails("InvalidRequest", 400, s3.complete_multipart_upload, MultipartUpload=done(sha(b"part")),
          ChecksumType="FULL_OBJECT", **where)
    whole = s3.complete_multipart_upload(MultipartUpload=done(sha(b"part")), **where)
    assert whole["ChecksumSHA256"].endswith("-1") and whole["ChecksumType"] == "COMPOSITE"


def crc32c(body):
    crc = 0xFFFFFFFF
    for byte in body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return (crc ^ 0xFFFFFFFF).to_bytes(4, "big")


def checksums_of_wholes():
    """What parts become has a checksum of their checksums, or one of all bytes."""
    parts = [os.urandom(5 << 20), b"the end"]
    encoded = lambda digest: base64.b64encode(digest).decode()
    crc32 = lambda body: zlib.crc32(body).to_bytes(4, "big")
    sha1, sha256 = lambda body: hashlib.sha1(body).digest(), lambda body: hashlib.sha256(body).digest()
    kinds = [("CRC32", "FULL_OBJECT", crc32), ("CRC32", "COMPOSITE", crc32), ("CRC32C", "COMPOSITE", crc32c),
             ("SHA1", "COMPOSITE", sha1), ("SHA256", "COMPOSITE", sha256)]
    for algorithm, kind, of in kinds:
        wanted = parts if algorithm != "CRC32C" else parts[1:]
        where = {"Bucket": "suite", "Key": "wholes"}
        where["UploadId"] = s3.create_multipart_upload(ChecksumAlgorithm=algorithm, ChecksumType=kind, **where)["UploadId"]
        done = []
        for number, part in enumerate(wanted, 1):
            said = {f"Checksum{algorithm}": encoded(of(part))}
            sent = s3.upload_part(PartNumber=number, Body=part, **said, **where)
            assert sent[f"Checksum{algorithm}"] == said[f"Checksum{algorithm}"]
            done.append({"PartNumber": number, "ETag": sent["ETag"], **said})
        whole = s3.complete_multipart_upload(MultipartUpload={"Parts": done}, **where)
        expected = {"FULL_OBJECT": lambda: encoded(of(b"".join(wanted))),
                    "COMPOSITE": lambda: f"{encoded(of(b''.join(map(of, wanted))))}-{len(wanted)}"}[kind]()
        assert (whole[f"Checksum{algorithm}"], whole["ChecksumType"]) == (expected, kind), (algorithm, kind, whole)
        copy = s3.copy_object(Bucket="suite", Key="copy", CopySource="suite/wholes")["CopyObjectResult"]
        assert (copy[f"Checksum{algorithm}"], copy["ChecksumType"]) == (encoded(of(b"".join(wanted))), "FULL_OBJECT"), copy


def presigned():
    url = s3.generate_presigned_url("put_object", Params={"Bucket": "suite", "Key": "signed"}, ExpiresIn=60)
    assert urllib.request.urlopen(urllib.request.Request(url, data=b"by URL", method="PUT")).status == 200
    url = s3.generate_presigned_url("get_object", Params={"Bucket": "suite", "Key": "signed"}, ExpiresIn=60)
    assert urllib.request.urlopen(url).read() == b"by URL"
    tampered = url[:-2] + ("00" if url[-2:] != "00" else "11")
    week = s3.generate_presigned_url("get_object", Params={"Bucket": "suite", "Key": "signed"}, ExpiresIn=604801)
    unsigned = urllib.request.Request(url, headers={"x-amz-meta-added": "by somebody"})
    for bad in [tampered, week, unsigned, url.split("?")[0]]:
        try:
            urllib.request.urlopen(bad)
        except urllib.error.HTTPError as error:
            assert error.code in (400, 403), error.code
        else:
            raise AssertionError(f"{bad} was let in")


def old_signatures():
    """Version 2, which SDKs presign with where nobody names a version, and old programs sign with."""
    plain = dict(endpoint_url=endpoint, aws_access_key_id=access, aws_secret_access_key=secret)
    unnamed = boto3.client("s3", region_name="us-east-1", **plain)
    url = unnamed.generate_presigned_url("get_object", Params={"Bucket": "suite", "Key": "signed"})
    assert "AWSAccessKeyId" in url and urllib.request.urlopen(url).read() == b"by URL"
    put = unnamed.generate_presigned_url("put_object", Params={"Bucket": "suite", "Key": "old"}, ExpiresIn=60)
    stolen = urllib.request.Request(put, data=b"", method="PUT", headers={"x-amz-copy-source": "suite/signed"})
    late = unnamed.generate_presigned_url("get_object", Params={"Bucket": "suite", "Key": "signed"}, ExpiresIn=700_000)
    in_part = url.replace("&Expires=", "&Was=")
    for bad in [in_part, url.replace("signed", "empty"), url + "&tagging", url + "&attributes", url + "&list-type=2", stolen, late]:
        try:
            urllib.request.urlopen(bad)
        except urllib.error.HTTPError as error:
            assert error.code == 403, error.code
        else:
            raise AssertionError(f"{bad} was let in")
    old = boto3.client("s3", region_name="us-east-1", config=Config(signature_version="s3"), **plain)
    old.put_object(Bucket="suite", Key="old", Body=b"of old")
    assert old.get_object(Bucket="suite", Key="old")["Body"].read() == b"of old"
    assert [entry["Key"] for entry in old.list_objects_v2(Bucket="suite", Prefix="ol")["Contents"]] == ["old"]
    fails("AccessDenied", 403, old.get_object_retention, Bucket="suite", Key="old")


def tags_by_arn():
    """What Terraform does with a bucket's tags, by S3 Control."""
    control = boto3.client("s3control", endpoint_url=endpoint, region_name="us-east-1", aws_access_key_id=access,
                           aws_secret_access_key=secret)
    # An account is a host there, which this machine need not know.
    by_path = lambda request, **_: setattr(request, "url", request.url.replace("://000000000000.", "://"))
    control.meta.events.register_first("before-sign", by_path)
    bucket = {"AccountId": "000000000000", "ResourceArn": "arn:aws:s3:::suite"}
    pairs = lambda: {tag["Key"]: tag["Value"] for tag in control.list_tags_for_resource(**bucket)["Tags"]}
    assert pairs() == {}
    control.tag_resource(Tags=[{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "2"}], **bucket)
    control.tag_resource(Tags=[{"Key": "b", "Value": "3"}], **bucket)
    assert pairs() == {"a": "1", "b": "3"}
    assert len(s3.get_bucket_tagging(Bucket="suite")["TagSet"]) == 2
    control.untag_resource(TagKeys=["a", "b"], **bucket)
    assert pairs() == {}
    fails("NoSuchBucket", 404, control.list_tags_for_resource, AccountId="0" * 12, ResourceArn="arn:aws:s3:::missing")


def impostor():
    other = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", aws_access_key_id=access,
                         aws_secret_access_key="wrong" + secret, config=config)
    fails("SignatureDoesNotMatch", 403, other.list_buckets)
    other = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", aws_access_key_id="nobody",
                         aws_secret_access_key=secret, config=config)
    fails("InvalidAccessKeyId", 403, other.list_buckets)


def cleaning_up():
    for page in s3.get_paginator("list_objects_v2").paginate(Bucket="suite"):
        s3.delete_objects(Bucket="suite", Delete={"Objects": [{"Key": entry["Key"]} for entry in page["Contents"]]})
    s3.delete_bucket(Bucket="suite")
    fails("404", 404, s3.head_bucket, Bucket="suite")


failed = 0
for check in [buckets, objects, ranges, conditions, odd_headers, one_winner, listing, odd_names, copies, demands_of_sources, multipart, checksums, part_checksums, newer_checksums, checksums_of_wholes, presigned, old_signatures, tags_by_arn, impostor, cleaning_up]:
    try:
        check()
        print(f"{check.__name__}: ok")
    except Exception as error:  # every check is run, whatever the others did
        failed += 1
        import traceback
        traceback.print_exc(limit=3)
        print(f"{check.__name__}: FAILED: {error}")
sys.exit(1 if failed else 0)
