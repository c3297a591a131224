"""Versions, locks, tags and access control of S3 through boto3. Exits with 0 where every expectation holds."""

import base64
import datetime
import hashlib
import hmac
import io
import json
import random
import re
import tarfile
import threading
import time
import urllib.error
import urllib.request

from botocore.exceptions import ClientError
from expectations import fails
from suite import alice, bob, endpoint, nobody, owner, read, run

LATER = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)
MUCH_LATER = LATER + datetime.timedelta(days=1)


def versions():
    bucket = "versions"
    alice.create_bucket(Bucket=bucket)
    assert "Status" not in alice.get_bucket_versioning(Bucket=bucket)
    alice.put_object(Bucket=bucket, Key="k", Body=b"null")
    alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    assert alice.get_bucket_versioning(Bucket=bucket)["Status"] == "Enabled"
    one = alice.put_object(Bucket=bucket, Key="k", Body=b"one")["VersionId"]
    two = alice.put_object(Bucket=bucket, Key="k", Body=b"two " * 1000)["VersionId"]
    assert read(alice, bucket, "k") == b"two " * 1000
    assert read(alice, bucket, "k", VersionId=one) == b"one"
    assert read(alice, bucket, "k", VersionId="null") == b"null"
    assert alice.head_object(Bucket=bucket, Key="k", VersionId=one)["VersionId"] == one
    tags = {"TagSet": [{"Key": "of", "Value": "one"}]}
    alice.put_object_tagging(Bucket=bucket, Key="k", VersionId=one, Tagging=tags)
    assert alice.get_object_tagging(Bucket=bucket, Key="k", VersionId=one)["TagSet"] == tags["TagSet"]
    assert alice.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == []
    fails("NoSuchVersion", 404, alice.get_object, Bucket=bucket, Key="k", VersionId="f" * 16)
    fails("InvalidArgument", 400, alice.get_object, Bucket=bucket, Key="k", VersionId="nonsense")
    gone = alice.delete_object(Bucket=bucket, Key="k")
    assert gone["DeleteMarker"] is True
    marker = gone["VersionId"]
    missing = fails("NoSuchKey", 404, alice.get_object, Bucket=bucket, Key="k")
    assert missing["ResponseMetadata"]["HTTPHeaders"]["x-amz-delete-marker"] == "true"
    never = fails("404", 404, alice.head_object, Bucket=bucket, Key="never there")
    assert never["ResponseMetadata"]["HTTPHeaders"]["x-amz-delete-marker"] == "false"
    fails("MethodNotAllowed", 405, alice.get_object, Bucket=bucket, Key="k", VersionId=marker)
    assert alice.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    listed = alice.list_object_versions(Bucket=bucket)
    assert [version["VersionId"] for version in listed["Versions"]] == [two, one, "null"]
    assert [(m["VersionId"], m["IsLatest"]) for m in listed["DeleteMarkers"]] == [(marker, True)]
    # Page by page.
    seen, more = [], {}
    while True:
        page = alice.list_object_versions(Bucket=bucket, MaxKeys=1, **more)
        seen += [v["VersionId"] for v in page.get("Versions", []) + page.get("DeleteMarkers", [])]
        if not page["IsTruncated"]:
            break
        more = {"KeyMarker": page["NextKeyMarker"], "VersionIdMarker": page["NextVersionIdMarker"]}
    assert seen == [marker, two, one, "null"], seen
    assert alice.delete_object(Bucket=bucket, Key="k", VersionId=marker)["DeleteMarker"] is True
    assert read(alice, bucket, "k") == b"two " * 1000
    alice.delete_object(Bucket=bucket, Key="k", VersionId=two)
    assert read(alice, bucket, "k") == b"one"
    # A version as a copy's source.
    copied = alice.copy_object(
        Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "k", "VersionId": "null"}
    )
    assert copied["CopySourceVersionId"] == "null" and read(alice, bucket, "copy") == b"null"
    folded = alice.list_object_versions(Bucket=bucket, Delimiter="o")
    assert [prefix["Prefix"] for prefix in folded["CommonPrefixes"]] == ["co"]
    assert {version["Key"] for version in folded["Versions"]} == {"k"}
    with_device = {"Status": "Enabled", "MFADelete": "Enabled"}
    fails("NotImplemented", 501, alice.put_bucket_versioning, Bucket=bucket, VersioningConfiguration=with_device, MFA="device 1")
    alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    assert "VersionId" not in alice.put_object(Bucket=bucket, Key="k", Body=b"new null")
    listed = alice.list_object_versions(Bucket=bucket, Prefix="k")
    assert [version["VersionId"] for version in listed["Versions"]] == ["null", one]
    assert alice.delete_object(Bucket=bucket, Key="k")["VersionId"] == "null"
    assert [v["VersionId"] for v in alice.list_object_versions(Bucket=bucket, Prefix="k")["Versions"]] == [one]
    fails("BucketNotEmpty", 409, alice.delete_bucket, Bucket=bucket)
    upload = alice.create_multipart_upload(Bucket=bucket, Key="unfinished")["UploadId"]
    more = [alice.create_multipart_upload(Bucket=bucket, Key=f"more/{at}")["UploadId"] for at in range(5)]
    pages = alice.get_paginator("list_multipart_uploads").paginate(Bucket=bucket, PaginationConfig={"PageSize": 2})
    # Whoever gives up uploads while listing them comes to the end all the same.
    seen = []
    for page in pages:
        for found in page["Uploads"]:
            seen.append(found["UploadId"])
            if found["Key"].startswith("more/"):
                alice.abort_multipart_upload(Bucket=bucket, Key=found["Key"], UploadId=found["UploadId"])
    assert seen == more + [upload], seen
    page = alice.list_object_versions(Bucket=bucket)
    all_of_it = page.get("Versions", []) + page.get("DeleteMarkers", [])
    deleted = alice.delete_objects(
        Bucket=bucket, Delete={"Objects": [{"Key": v["Key"], "VersionId": v["VersionId"]} for v in all_of_it]}
    )
    assert "Errors" not in deleted and len(deleted["Deleted"]) == len(all_of_it), deleted
    alice.delete_bucket(Bucket=bucket)
    fails("NoSuchBucket", 404, alice.abort_multipart_upload, Bucket=bucket, Key="unfinished", UploadId=upload)


def order_of_versions():
    """SDKs sort versions and delete markers into two lists: their order is seen in the document alone."""
    bucket = "order"
    alice.create_bucket(Bucket=bucket)
    alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    made = []
    for key in ("z", "a"):
        for act in (alice.put_object, alice.delete_object, alice.put_object):
            made.append(act(Bucket=bucket, Key=key)["VersionId"])
    url = alice.generate_presigned_url("list_object_versions", Params={"Bucket": bucket})
    listed = re.findall("<VersionId>(.*?)</VersionId>", urllib.request.urlopen(url).read().decode())
    assert listed == made[::-1], (listed, made)


def conditions():
    bucket = "conditions"
    alice.create_bucket(Bucket=bucket)
    etag = alice.put_object(Bucket=bucket, Key="k", Body=b"1", IfNoneMatch="*")["ETag"]
    fails("PreconditionFailed", 412, alice.put_object, Bucket=bucket, Key="k", Body=b"2", IfNoneMatch="*")
    fails("PreconditionFailed", 412, alice.delete_object, Bucket=bucket, Key="k", IfMatch='"' + "0" * 32 + '"')
    fails("PreconditionFailed", 412, alice.delete_object, Bucket=bucket, Key="k", IfMatchSize=7)
    fails("NoSuchKey", 404, alice.put_object, Bucket=bucket, Key="absent", Body=b"2", IfMatch=etag)
    alice.delete_object(Bucket=bucket, Key="k", IfMatch=etag, IfMatchSize=1)
    for tag in ("*", etag):
        fails("NoSuchKey", 404, alice.delete_object, Bucket=bucket, Key="k", IfMatch=tag)
    one = {"Objects": [{"Key": "k", "ETag": etag}]}
    assert alice.delete_objects(Bucket=bucket, Delete=one)["Errors"][0]["Code"] == "NoSuchKey"
    alice.delete_object(Bucket=bucket, Key="k", IfMatchSize=1)
    etag, deleted = alice.put_object(Bucket=bucket, Key="k", Body=b"1")["ETag"], []

    def delete():
        done = alice.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k", "ETag": etag}]})
        deleted.extend(done.get("Deleted", []))

    threads = [threading.Thread(target=delete) for _ in range(12)]
    [thread.start() for thread in threads]
    [thread.join() for thread in threads]
    assert len(deleted) == 1, deleted
    for versioned in (False, True):
        if versioned:
            alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        key, winners = f"race-{versioned}", []

        def race(at):
            try:
                alice.put_object(Bucket=bucket, Key=key, Body=str(at).encode(), IfNoneMatch="*")
                winners.append(at)
            except ClientError as error:
                assert error.response["ResponseMetadata"]["HTTPStatusCode"] in (409, 412)

        threads = [threading.Thread(target=race, args=(at,)) for at in range(12)]
        [thread.start() for thread in threads]
        [thread.join() for thread in threads]
        assert len(winners) == 1 and read(alice, bucket, key) == str(winners[0]).encode(), winners


def locks():
    bucket = "locks"
    plain = "unlocked"
    alice.create_bucket(Bucket=plain)
    fails("ObjectLockConfigurationNotFoundError", 404, alice.get_object_lock_configuration, Bucket=plain)
    alice.put_object(Bucket=plain, Key="k", Body=b"x")
    fails(
        "InvalidRequest", 400, alice.put_object_retention, Bucket=plain, Key="k",
        Retention={"Mode": "GOVERNANCE", "RetainUntilDate": LATER},
    )
    alice.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    assert alice.get_bucket_versioning(Bucket=bucket)["Status"] == "Enabled"
    fails(
        "InvalidBucketState", 409, alice.put_bucket_versioning, Bucket=bucket,
        VersioningConfiguration={"Status": "Suspended"},
    )
    rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}
    config = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    alice.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=config)
    assert alice.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"] == config
    version = alice.put_object(Bucket=bucket, Key="k", Body=b"x")["VersionId"]
    assert alice.get_object_retention(Bucket=bucket, Key="k")["Retention"]["Mode"] == "GOVERNANCE"
    assert alice.head_object(Bucket=bucket, Key="k")["ObjectLockMode"] == "GOVERNANCE"
    fails("AccessDenied", 403, alice.delete_object, Bucket=bucket, Key="k", VersionId=version)
    alice.delete_object(Bucket=bucket, Key="k", VersionId=version, BypassGovernanceRetention=True)
    version = alice.put_object(
        Bucket=bucket, Key="k", Body=b"x", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=LATER
    )["VersionId"]
    for bypass in (False, True):
        fails(
            "AccessDenied", 403, alice.delete_object, Bucket=bucket, Key="k", VersionId=version,
            BypassGovernanceRetention=bypass,
        )
        fails(
            "AccessDenied", 403, owner.put_object_retention, Bucket=bucket, Key="k", VersionId=version,
            Retention={"Mode": "GOVERNANCE", "RetainUntilDate": MUCH_LATER}, BypassGovernanceRetention=bypass,
        )
    alice.put_object_retention(
        Bucket=bucket, Key="k", VersionId=version, Retention={"Mode": "COMPLIANCE", "RetainUntilDate": MUCH_LATER}
    )
    # Who may read it is not told how it is locked.
    shown = {"Bucket": bucket, "Key": "shown"}
    alice.put_object(Body=b"x", ACL="public-read", Tagging="a=b", ObjectLockLegalHoldStatus="ON", **shown)
    said = {"ObjectLockMode", "ObjectLockRetainUntilDate", "ObjectLockLegalHoldStatus", "TagCount"}
    assert said <= alice.get_object(**shown).keys() and not said & nobody.get_object(**shown).keys()
    held = alice.put_object(Bucket=bucket, Key="held", Body=b"x", ObjectLockLegalHoldStatus="ON")["VersionId"]
    assert alice.get_object_legal_hold(Bucket=bucket, Key="held")["LegalHold"]["Status"] == "ON"
    free = {"Bucket": bucket, "Key": "free"}
    alice.put_object(**free, Body=b"x")
    fails("NoSuchObjectLockConfiguration", 404, alice.get_object_legal_hold, **free)
    for status in ("ON", "OFF"):
        alice.put_object_legal_hold(**free, LegalHold={"Status": status})
        assert alice.get_object_legal_hold(**free)["LegalHold"]["Status"] == status
    fails(
        "AccessDenied", 403, owner.delete_object, Bucket=bucket, Key="held", VersionId=held,
        BypassGovernanceRetention=True,
    )
    result = alice.delete_objects(
        Bucket=bucket, Delete={"Objects": [{"Key": "k", "VersionId": version}, {"Key": "held", "VersionId": held}]}
    )
    assert [error["Code"] for error in result["Errors"]] == ["AccessDenied"] * 2, result


def tags():
    bucket = "tags"
    alice.create_bucket(Bucket=bucket)
    fails("NoSuchTagSet", 404, alice.get_bucket_tagging, Bucket=bucket)
    wanted = [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": ""}]
    alice.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": wanted})
    assert alice.get_bucket_tagging(Bucket=bucket)["TagSet"] == wanted
    alice.delete_bucket_tagging(Bucket=bucket)
    alice.put_object(Bucket=bucket, Key="k", Body=b"x", Tagging="a=1&b=")
    assert alice.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == wanted
    assert alice.get_object(Bucket=bucket, Key="k")["TagCount"] == 2
    alice.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/k")
    assert alice.get_object_tagging(Bucket=bucket, Key="copy")["TagSet"] == wanted
    alice.copy_object(
        Bucket=bucket, Key="copy", CopySource=f"{bucket}/k", TaggingDirective="REPLACE", Tagging="c=3",
        MetadataDirective="REPLACE",
    )
    assert alice.get_object_tagging(Bucket=bucket, Key="copy")["TagSet"] == [{"Key": "c", "Value": "3"}]
    many = [{"Key": str(at), "Value": "x"} for at in range(11)]
    fails("BadRequest", 400, alice.put_object_tagging, Bucket=bucket, Key="k", Tagging={"TagSet": many})
    long = [{"Key": "k" * 129, "Value": "x"}]
    fails("InvalidTag", 400, alice.put_object_tagging, Bucket=bucket, Key="k", Tagging={"TagSet": long})
    alice.delete_object_tagging(Bucket=bucket, Key="k")
    assert alice.get_object_tagging(Bucket=bucket, Key="k")["TagSet"] == []


def strangers():
    bucket = "alices"
    alice.create_bucket(Bucket=bucket)
    alice.put_object(Bucket=bucket, Key="k", Body=b"secret")
    assert [b["Name"] for b in bob.list_buckets()["Buckets"]] == []
    assert bucket in [b["Name"] for b in alice.list_buckets()["Buckets"]]
    fails("BucketAlreadyExists", 409, bob.create_bucket, Bucket=bucket)
    for who in (bob, nobody):
        fails("AccessDenied", 403, who.get_object, Bucket=bucket, Key="k")
        fails("AccessDenied", 403, who.get_object, Bucket=bucket, Key="absent")
        fails("AccessDenied", 403, who.put_object, Bucket=bucket, Key="k", Body=b"x")
        fails("AccessDenied", 403, who.delete_object, Bucket=bucket, Key="k")
        fails("AccessDenied", 403, who.list_objects_v2, Bucket=bucket)
        fails("AccessDenied", 403, who.list_object_versions, Bucket=bucket)
        fails("AccessDenied", 403, who.get_bucket_policy, Bucket=bucket)
        fails("AccessDenied", 403, who.put_bucket_acl, Bucket=bucket, ACL="public-read")
        fails("AccessDenied", 403, who.delete_bucket, Bucket=bucket)
    result = bob.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k"}]})
    assert [error["Code"] for error in result["Errors"]] == ["AccessDenied"], result
    assert read(alice, bucket, "k") == b"secret"
    bob.create_bucket(Bucket="bobs")
    fails("AccessDenied", 403, bob.copy_object, Bucket="bobs", Key="stolen", CopySource=f"{bucket}/k")
    upload = bob.create_multipart_upload(Bucket="bobs", Key="stolen")["UploadId"]
    fails(
        "AccessDenied", 403, bob.upload_part_copy, Bucket="bobs", Key="stolen", UploadId=upload, PartNumber=1,
        CopySource=f"{bucket}/k",
    )
    assert read(owner, bucket, "k") == b"secret", "the system's owner may"


def lists_of_grants():
    bucket = "grants"
    alice.create_bucket(Bucket=bucket)
    alice.put_object(Bucket=bucket, Key="k", Body=b"x")
    shown = alice.get_object_acl(Bucket=bucket, Key="k")
    assert shown["Owner"]["ID"] == "alice" and len(shown["Grants"]) == 1
    alice.put_object_acl(Bucket=bucket, Key="k", ACL="public-read")
    assert read(nobody, bucket, "k") == b"x"
    fails("AccessDenied", 403, nobody.list_objects_v2, Bucket=bucket)
    alice.put_bucket_acl(Bucket=bucket, ACL="public-read")
    assert nobody.list_objects_v2(Bucket=bucket)["KeyCount"] == 1
    fails("NoSuchKey", 404, nobody.get_object, Bucket=bucket, Key="absent")
    alice.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    bob.put_object(Bucket=bucket, Key="bobs", Body=b"bob")
    assert bob.get_object_acl(Bucket=bucket, Key="bobs")["Owner"]["ID"] == "bob"
    for page in alice.list_objects(Bucket=bucket), alice.list_objects_v2(Bucket=bucket, FetchOwner=True):
        assert [(one["Key"], one["Owner"]["ID"]) for one in page["Contents"]] == [("bobs", "bob"), ("k", "alice")]
    fails("AccessDenied", 403, alice.get_object, Bucket=bucket, Key="bobs")
    # Nor does the bucket's policy give away what is not its owner's.
    open_to_all = document(statement("Allow", "*", "s3:GetObject", f"arn:aws:s3:::{bucket}/*"))
    alice.put_bucket_policy(Bucket=bucket, Policy=open_to_all)
    alice.put_object_acl(Bucket=bucket, Key="k", ACL="private")
    assert read(nobody, bucket, "k") == b"x"
    fails("AccessDenied", 403, nobody.get_object, Bucket=bucket, Key="bobs")
    alice.delete_bucket_policy(Bucket=bucket)
    alice.put_object_acl(Bucket=bucket, Key="k", ACL="public-read")
    bob.put_object(Bucket=bucket, Key="bobs", Body=b"bob", ACL="bucket-owner-full-control")
    assert read(alice, bucket, "bobs") == b"bob"
    alice.put_bucket_acl(Bucket=bucket, ACL="private")
    alice.put_bucket_acl(Bucket=bucket, GrantRead="id=bob", GrantFullControl="id=alice")
    bob.list_objects_v2(Bucket=bucket)
    alice.put_object_acl(Bucket=bucket, Key="k", GrantRead='emailAddress="bob@example.org"')
    assert read(bob, bucket, "k") == b"x"
    fails("AccessDenied", 403, nobody.get_object, Bucket=bucket, Key="k")
    fails(
        "UnresolvableGrantByEmailAddress", 400, alice.put_object_acl, Bucket=bucket, Key="k",
        GrantRead="emailAddress=who@example.org",
    )
    fails("InvalidArgument", 400, alice.put_object_acl, Bucket=bucket, Key="k", GrantRead="id=who")
    policy = alice.get_object_acl(Bucket=bucket, Key="k")
    group = {"Type": "Group", "URI": "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"}
    grants = [{"Grantee": group, "Permission": "READ"}]
    alice.put_object_acl(Bucket=bucket, Key="k", AccessControlPolicy={"Owner": policy["Owner"], "Grants": grants})
    assert read(bob, bucket, "k") == b"x"
    fails("AccessDenied", 403, nobody.get_object, Bucket=bucket, Key="k")
    alice.put_bucket_acl(Bucket=bucket, ACL="authenticated-read")
    assert {grant["Permission"] for grant in alice.get_bucket_acl(Bucket=bucket)["Grants"]} == {"READ", "FULL_CONTROL"}
    fails("OwnershipControlsNotFoundError", 404, alice.get_bucket_ownership_controls, Bucket=bucket)
    controls = {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    alice.put_bucket_acl(Bucket=bucket, ACL="private")
    alice.put_bucket_ownership_controls(Bucket=bucket, OwnershipControls=controls)
    assert alice.get_bucket_ownership_controls(Bucket=bucket)["OwnershipControls"] == controls
    fails("AccessControlListNotSupported", 400, alice.put_object_acl, Bucket=bucket, Key="k", ACL="public-read")
    alice.delete_bucket_ownership_controls(Bucket=bucket)
    # What may not be public, is not.
    alice.put_object_acl(Bucket=bucket, Key="k", ACL="public-read")
    block = {
        "BlockPublicAcls": True, "IgnorePublicAcls": True, "BlockPublicPolicy": True, "RestrictPublicBuckets": False,
    }
    alice.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    assert alice.get_public_access_block(Bucket=bucket)["PublicAccessBlockConfiguration"] == block
    fails("AccessDenied", 403, nobody.get_object, Bucket=bucket, Key="k")
    fails("AccessDenied", 403, alice.put_object_acl, Bucket=bucket, Key="k", ACL="public-read")
    fails("AccessDenied", 403, alice.put_object, Bucket=bucket, Key="k", Body=b"x", ACL="public-read")
    public = statement("Allow", "*", "s3:GetObject", f"arn:aws:s3:::{bucket}/*")
    fails("AccessDenied", 403, alice.put_bucket_policy, Bucket=bucket, Policy=document(public))
    alice.delete_public_access_block(Bucket=bucket)
    assert read(nobody, bucket, "k") == b"x"
    # What a policy allows everybody, only those of the account may then.
    alice.put_object_acl(Bucket=bucket, Key="k", ACL="private")
    alice.put_bucket_policy(Bucket=bucket, Policy=document(public))
    assert read(nobody, bucket, "k") == read(bob, bucket, "k") == b"x"
    alice.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"RestrictPublicBuckets": True})
    for stranger in (nobody, bob):
        fails("AccessDenied", 403, stranger.get_object, Bucket=bucket, Key="k")
    assert read(alice, bucket, "k") == b"x"
    # Objects are the bucket owner's where their writers say so.
    alice.create_bucket(Bucket="preferred", ObjectOwnership="BucketOwnerPreferred")
    alice.put_bucket_acl(Bucket="preferred", ACL="public-read-write")
    for acl, whose in (("private", "bob"), ("bucket-owner-full-control", "alice")):
        bob.put_object(Bucket="preferred", Key=acl, Body=b"x", ACL=acl)
        listed = alice.list_objects_v2(Bucket="preferred", Prefix=acl, FetchOwner=True)["Contents"][0]
        assert listed["Owner"]["ID"] == whose
        shown = (alice if whose == "alice" else bob).get_object_acl(Bucket="preferred", Key=acl)
        assert shown["Owner"]["ID"] == whose, shown
    fails(
        "InvalidBucketAclWithObjectOwnership", 400, alice.create_bucket, Bucket="enforced",
        ObjectOwnership="BucketOwnerEnforced", ACL="public-read",
    )
    alice.create_bucket(Bucket="enforced", ObjectOwnership="BucketOwnerEnforced")
    fails("AccessControlListNotSupported", 400, alice.put_bucket_acl, Bucket="enforced", ACL="public-read")
    fails("AccessControlListNotSupported", 400, alice.put_object, Bucket="enforced", Key="k", ACL="public-read")
    alice.put_object(Bucket="enforced", Key="k", ACL="bucket-owner-full-control")


def statement(effect, principal, action, resource, **condition):
    made = {"Effect": effect, "Principal": principal, "Action": action, "Resource": resource}
    return made | ({"Condition": condition} if condition else {})


def document(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def policies():
    bucket = "policies"
    arn = f"arn:aws:s3:::{bucket}"
    alice.create_bucket(Bucket=bucket)
    fails("NoSuchBucketPolicy", 404, alice.get_bucket_policy, Bucket=bucket)
    for key in ("public/a", "private/b"):
        alice.put_object(Bucket=bucket, Key=key, Body=key.encode(), Tagging=f"security={key.split('/')[0]}")
    to_bob = {"AWS": "arn:aws:iam:::user/bob"}
    for action, resource in (("s3:GetObject", arn), ("s3:ListBucket", f"{arn}/*"), ("s3:GetObjet", f"{arn}/*")):
        fails("MalformedPolicy", 400, alice.put_bucket_policy, Bucket=bucket, Policy=document(statement("Deny", "*", action, resource)))
    text = document(
        statement("Allow", "*", "s3:GetObject", f"{arn}/public/*"),
        statement("Allow", to_bob, ["s3:ListBucket"], arn, StringLike={"s3:prefix": "public/*"}),
        statement("Allow", to_bob, "s3:PutObject", f"{arn}/inbox/*"),
        statement("Deny", "*", "s3:PutObject", f"{arn}/inbox/locked*"),
    )
    alice.put_bucket_policy(Bucket=bucket, Policy=text)
    assert json.loads(alice.get_bucket_policy(Bucket=bucket)["Policy"]) == json.loads(text)
    assert alice.get_bucket_policy_status(Bucket=bucket)["PolicyStatus"]["IsPublic"] is True
    assert read(nobody, bucket, "public/a") == b"public/a"
    fails("AccessDenied", 403, nobody.get_object, Bucket=bucket, Key="private/b")
    assert bob.list_objects_v2(Bucket=bucket, Prefix="public/")["KeyCount"] == 1
    fails("AccessDenied", 403, bob.list_objects_v2, Bucket=bucket)
    fails("AccessDenied", 403, bob.list_objects_v2, Bucket=bucket, Prefix="private/")
    bob.put_object(Bucket=bucket, Key="inbox/x", Body=b"x")
    fails("AccessDenied", 403, bob.put_object, Bucket=bucket, Key="inbox/locked", Body=b"x")
    fails("AccessDenied", 403, alice.put_object, Bucket=bucket, Key="inbox/locked", Body=b"x")
    fails("AccessDenied", 403, bob.delete_object, Bucket=bucket, Key="inbox/x")
    fails("MalformedPolicy", 400, alice.put_bucket_policy, Bucket=bucket, Policy="{}")
    fails("MalformedPolicy", 400, alice.put_bucket_policy, Bucket=bucket, Policy="not JSON")
    # By the tags that an object has.
    alice.put_bucket_policy(
        Bucket=bucket,
        Policy=document(
            statement(
                "Allow", to_bob, "s3:GetObject", f"{arn}/*",
                StringEquals={"s3:ExistingObjectTag/security": "private"},
            )
        ),
    )
    assert read(bob, bucket, "private/b") == b"private/b"
    fails("AccessDenied", 403, bob.get_object, Bucket=bucket, Key="public/a")
    # By where the request comes from; a header changes nothing about that.
    fails(
        "MalformedPolicy", 400, alice.put_bucket_policy, Bucket=bucket,
        Policy=json.dumps({"Statement": {
            "Effect": "Allow", "NotPrincipal": {"AWS": "*"}, "Action": "s3:GetObject", "Resource": f"{arn}/*",
        }}),
    )
    for address, let_in in (("127.0.0.0/8", True), ("10.0.0.0/8", False)):
        condition = {"IpAddress": {"aws:SourceIp": address}}
        made = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"{arn}/*"}
        alice.put_bucket_policy(Bucket=bucket, Policy=document(made | {"Condition": condition}))
        url = f"{endpoint}/{bucket}/public/a"
        asked = urllib.request.Request(url, headers={"X-Forwarded-For": "10.0.0.1", "X-Real-IP": "10.0.0.1"})
        try:
            status = urllib.request.urlopen(asked).status
        except urllib.error.HTTPError as error:
            status = error.code
        assert (status == 200) == let_in, (address, status)
    # The owner can always mend what shut everybody out.
    alice.put_bucket_policy(Bucket=bucket, Policy=document(statement("Deny", "*", "s3:*", [arn, f"{arn}/*"])))
    fails("AccessDenied", 403, alice.get_object, Bucket=bucket, Key="public/a")
    fails("AccessDenied", 403, owner.get_object, Bucket=bucket, Key="public/a")
    fails("AccessDenied", 403, bob.delete_bucket_policy, Bucket=bucket)
    alice.delete_bucket_policy(Bucket=bucket)
    assert read(alice, bucket, "public/a") == b"public/a"


def demands():
    """Where more than one permission, or another one than comes first to mind, is asked for."""
    bucket = "demands"
    arn = f"arn:aws:s3:::{bucket}"
    alice.create_bucket(Bucket=bucket, ACL="public-read-write")
    alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = alice.put_object(Bucket=bucket, Key="k", Body=b"x", Tagging="a=1")["VersionId"]
    for who in (bob, nobody):
        fails("AccessDenied", 403, who.delete_object, Bucket=bucket, Key="k", VersionId=version)
        result = who.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k", "VersionId": version}]})
        assert [error["Code"] for error in result["Errors"]] == ["AccessDenied"], result
    assert read(alice, bucket, "k") == b"x"
    alice.put_bucket_acl(Bucket=bucket, ACL="private")
    to_bob = {"AWS": "arn:aws:iam:::user/bob"}
    alice.put_bucket_policy(
        Bucket=bucket,
        Policy=document(statement("Allow", to_bob, ["s3:DeleteObject", "s3:GetObject"], f"{arn}/*")),
    )
    # A copy takes tags along only if they may be read.
    fails("AccessDenied", 403, bob.copy_object, Bucket="bobs", Key="c", CopySource=f"{bucket}/k")
    bob.copy_object(
        Bucket="bobs", Key="c", CopySource=f"{bucket}/k", TaggingDirective="REPLACE", Tagging="mine=1"
    )
    # Many deletes are each allowed as one is.
    result = bob.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k"}, {"Key": "other"}]})
    assert len(result["Deleted"]) == 2 and "Errors" not in result, result
    # Which tags there may be.
    alice.put_object(Bucket=bucket, Key="t", Body=b"x")
    alice.put_bucket_policy(
        Bucket=bucket,
        Policy=document(
            statement(
                "Deny", "*", "s3:PutObjectTagging", f"{arn}/*",
                StringEquals={"s3:RequestObjectTag/security": "public"},
            )
        ),
    )
    public = {"TagSet": [{"Key": "security", "Value": "public"}]}
    fails("AccessDenied", 403, alice.put_object_tagging, Bucket=bucket, Key="t", Tagging=public)
    fails("AccessDenied", 403, alice.put_object, Bucket=bucket, Key="t", Tagging="security=public")
    none = {"TagSet": [{"Key": "security", "Value": "none"}]}
    alice.put_object_tagging(Bucket=bucket, Key="t", Tagging=none)
    # What the body says is what is judged, also where only that is allowed.
    only = {"StringEquals": {"s3:RequestObjectTag/security": "none"}}
    alice.put_bucket_policy(Bucket=bucket, Policy=document(statement("Allow", to_bob, "s3:PutObjectTagging", f"{arn}/*", **only)))
    bob.put_object_tagging(Bucket=bucket, Key="t", Tagging=none)
    fails("AccessDenied", 403, bob.put_object_tagging, Bucket=bucket, Key="t", Tagging=public)
    # That nothing is replaced by chance, while parts need no condition.
    whole = {"Null": {"s3:if-none-match": "true"}, "Bool": {"s3:ObjectCreationOperation": "true"}}
    alice.put_bucket_policy(Bucket=bucket, Policy=document(statement("Deny", "*", "s3:PutObject", f"{arn}/*", **whole)))
    fails("AccessDenied", 403, alice.put_object, Bucket=bucket, Key="t", Body=b"x")
    alice.put_object(Bucket=bucket, Key="new", Body=b"x", IfNoneMatch="*")
    begun = {"Bucket": bucket, "Key": "parts"}
    begun["UploadId"] = alice.create_multipart_upload(**begun)["UploadId"]
    parts = {"Parts": [{"PartNumber": 1, "ETag": alice.upload_part(PartNumber=1, Body=b"x", **begun)["ETag"]}]}
    fails("AccessDenied", 403, alice.complete_multipart_upload, MultipartUpload=parts, **begun)
    alice.complete_multipart_upload(MultipartUpload=parts, IfNoneMatch="*", **begun)
    # A condition that nothing here knows would be void.
    odd = statement("Deny", "*", "s3:PutObject", f"{arn}/*", StringEquals={"s3:ObjectColour": "red"})
    fails("MalformedPolicy", 400, alice.put_bucket_policy, Bucket=bucket, Policy=document(odd))
    alice.delete_bucket_policy(Bucket=bucket)
    # Whose bucket it is meant to be.
    fails("AccessDenied", 403, alice.list_objects_v2, Bucket=bucket, ExpectedBucketOwner="bob")
    alice.list_objects_v2(Bucket=bucket, ExpectedBucketOwner="alice")
    fails(
        "AccessDenied", 403, alice.copy_object, Bucket=bucket, Key="c", CopySource=f"{bucket}/t",
        ExpectedSourceBucketOwner="bob",
    )
    # A lock on what is another's bucket is that one's to allow.
    alice.create_bucket(Bucket="lockable", ObjectLockEnabledForBucket=True, ACL="public-read-write")
    fails(
        "AccessDenied", 403, bob.put_object, Bucket="lockable", Key="k", ObjectLockMode="COMPLIANCE",
        ObjectLockRetainUntilDate=LATER,
    )
    # And how it may be locked: in headers, or in a body, whatever headers say beside that.
    locked = "arn:aws:s3:::lockable/*"
    rules = [
        statement("Deny", "*", "s3:PutObjectRetention", locked, StringEquals={"s3:object-lock-mode": "COMPLIANCE"}),
        statement("Deny", "*", ["s3:PutObject", "s3:PutObjectRetention"], locked, NumericGreaterThan={"s3:object-lock-remaining-retention-days": "30"}),
        statement("Deny", "*", "s3:PutObjectLegalHold", locked, StringEquals={"s3:object-lock-legal-hold": "OFF"}),
    ]
    alice.put_bucket_policy(Bucket="lockable", Policy=document(*rules))
    held = {"Bucket": "lockable", "Key": "k"}
    alice.put_object(Body=b"x", **held)
    until = lambda days: datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days)
    for mode, days in (("COMPLIANCE", 10), ("GOVERNANCE", 40)):
        fails("AccessDenied", 403, alice.put_object_retention, Retention={"Mode": mode, "RetainUntilDate": until(days)}, **held)
    fails("AccessDenied", 403, alice.put_object, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until(40), Body=b"x", **held)
    alice.put_object_retention(Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until(30)}, **held)
    alice.put_object_legal_hold(LegalHold={"Status": "ON"}, **held)
    fails("AccessDenied", 403, alice.put_object_legal_hold, LegalHold={"Status": "OFF"}, **held)


def named_elsewhere():
    """Lists of objects and sources of copies name them elsewhere than a request does: that is what is judged."""
    bucket = "named"
    arn = f"arn:aws:s3:::{bucket}/*"
    alice.create_bucket(Bucket=bucket)
    alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    one, two = [alice.put_object(Bucket=bucket, Key="k", Body=body)["VersionId"] for body in (b"one", b"two")]

    def allow(*rules):
        made = [statement("Allow", {"AWS": "arn:aws:iam:::user/bob"}, actions, arn, **more) for actions, more in rules]
        alice.put_bucket_policy(Bucket=bucket, Policy=document(*made))

    allow((["s3:GetObjectVersion"], {"StringEquals": {"s3:VersionId": one}}))
    copy = {"Bucket": "bobs", "Key": "copied"}
    bob.copy_object(CopySource={"Bucket": bucket, "Key": "k", "VersionId": one}, **copy)
    fails("AccessDenied", 403, bob.copy_object, CopySource={"Bucket": bucket, "Key": "k", "VersionId": two}, **copy)
    # Who may only delete what is there, and says so.
    allow((["s3:DeleteObject"], {"StringEquals": {"s3:if-match": "*"}}))
    delete = lambda **more: bob.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k"} | more]})
    assert delete()["Errors"][0]["Code"] == "AccessDenied"
    assert "Errors" not in delete(ETag="*")
    # Who may write, and not read, does not find out what is there by guessing.
    etag = alice.put_object(Bucket=bucket, Key="k", Body=b"secret")["ETag"]
    allow((["s3:PutObject", "s3:DeleteObject", "s3:GetObjectAttributes"], {}))
    fails("AccessDenied", 403, bob.put_object, Bucket=bucket, Key="k", Body=b"x", IfMatch=etag)
    fails("AccessDenied", 403, bob.delete_object, Bucket=bucket, Key="k", IfMatch=etag)
    assert delete(ETag=etag)["Errors"][0]["Code"] == "AccessDenied"
    fails("AccessDenied", 403, bob.get_object_attributes, Bucket=bucket, Key="k", ObjectAttributes=["ETag"])
    bob.put_object(Bucket=bucket, Key="new", Body=b"x", IfNoneMatch="*")
    # Nor does who may list and write all, and read what is his own.
    alice.create_bucket(Bucket="guessed", ACL="public-read-write")
    etag = alice.put_object(Bucket="guessed", Key="hers", Body=b"secret")["ETag"]
    fails("AccessDenied", 403, bob.put_object, Bucket="guessed", Key="hers", Body=b"x", IfMatch=etag)
    own = bob.put_object(Bucket="guessed", Key="his", Body=b"x")["ETag"]
    bob.put_object(Bucket="guessed", Key="his", Body=b"y", IfMatch=own)
    # An upload is to its end for whoever began it.
    mine = {"Bucket": bucket, "Key": "parts"}
    mine["UploadId"] = bob.create_multipart_upload(**mine)["UploadId"]
    bob.upload_part(PartNumber=1, Body=b"x", **mine)
    assert len(bob.list_parts(**mine)["Parts"]) == 1
    bob.abort_multipart_upload(**mine)
    hers = {"Bucket": bucket, "Key": "parts"}
    hers["UploadId"] = alice.create_multipart_upload(**hers)["UploadId"]
    fails("AccessDenied", 403, bob.list_parts, **hers)
    fails("AccessDenied", 403, bob.abort_multipart_upload, **hers)
    alice.abort_multipart_upload(**hers)


def eventually(what, check):
    until = time.monotonic() + 60
    while not check():
        assert time.monotonic() < until, f"{what} does not come about"
        time.sleep(0.1)


def lifecycles():
    """A day has a second here."""
    bucket = "lifecycles"
    alice.create_bucket(Bucket=bucket)
    alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    fails("NoSuchLifecycleConfiguration", 404, alice.get_bucket_lifecycle_configuration, Bucket=bucket)

    def rule(name, prefix, **actions):
        return {"ID": name, "Status": "Enabled", "Filter": {"Prefix": prefix}} | actions

    def put(*rules):
        alice.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": list(rules)})

    # As it was said before there were filters.
    older = {"ID": "old", "Status": "Enabled", "Prefix": "older/", "Expiration": {"Days": 9}}
    alice.put_bucket_lifecycle(Bucket=bucket, LifecycleConfiguration={"Rules": [older]})
    assert alice.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == [older]
    assert alice.get_bucket_lifecycle(Bucket=bucket)["Rules"] == [older]
    rules = [
        rule("expire", "old/", Expiration={"Days": 1}),
        rule("noncurrent", "many/", NoncurrentVersionExpiration={"NoncurrentDays": 1, "NewerNoncurrentVersions": 1}),
        rule("markers", "gone/", Expiration={"ExpiredObjectDeleteMarker": True}),
        rule("uploads", "", AbortIncompleteMultipartUpload={"DaysAfterInitiation": 1}),
        rule("cool", "cool/", Transitions=[{"Days": 1, "StorageClass": "GLACIER_IR"}]),
        rule("large", "", Expiration={"Days": 1}) | {"Filter": {"And": {"Prefix": "sized/", "ObjectSizeGreaterThan": 1}}},
        rule("never", "never/", Expiration={"Days": 100_000}) | {"Status": "Disabled"},
    ]
    alice.put_object(Bucket=bucket, Key="old/a", Body=b"x")
    alice.put_object(Bucket=bucket, Key="new/a", Body=b"x")
    alice.put_object(Bucket=bucket, Key="sized/a", Body=b"x")
    alice.put_object(Bucket=bucket, Key="sized/b", Body=b"xx")
    alice.put_object(Bucket=bucket, Key="cool/a", Body=b"x" * 200_000)
    names = [alice.put_object(Bucket=bucket, Key="many/a", Body=str(at).encode())["VersionId"] for at in range(4)]
    marked = alice.put_object(Bucket=bucket, Key="gone/a", Body=b"x")["VersionId"]
    alice.delete_object(Bucket=bucket, Key="gone/a")
    alice.delete_object(Bucket=bucket, Key="gone/a", VersionId=marked)
    unfinished = {"Bucket": bucket, "Key": "unfinished"}
    unfinished["UploadId"] = alice.create_multipart_upload(StorageClass="GLACIER", **unfinished)["UploadId"]
    assert alice.list_multipart_uploads(Bucket=bucket)["Uploads"][0]["StorageClass"] == "GLACIER"
    put(*rules)
    assert alice.list_parts(**unfinished)["AbortRuleId"] == "uploads"
    kept = alice.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert [one["ID"] for one in kept] == [one["ID"] for one in rules]
    told = alice.head_object(Bucket=bucket, Key="many/a")
    assert "Expiration" not in told

    def versions_of(prefix):
        page = alice.list_object_versions(Bucket=bucket, Prefix=prefix)
        return [v["VersionId"] for v in page.get("Versions", [])], len(page.get("DeleteMarkers", []))

    eventually("an object expires", lambda: "Contents" not in alice.list_objects_v2(Bucket=bucket, Prefix="old/"))
    assert len(versions_of("old/")[0]) == 1, "behind a marker"
    eventually("old versions go", lambda: versions_of("many/") == ([names[3], names[2]], 0))
    eventually("a class changes", lambda: alice.head_object(Bucket=bucket, Key="cool/a").get("StorageClass") == "GLACIER_IR")
    assert read(alice, bucket, "cool/a") == b"x" * 200_000
    eventually("a marker goes", lambda: versions_of("gone/") == ([], 0))
    eventually("uploads go", lambda: "Uploads" not in alice.list_multipart_uploads(Bucket=bucket))
    eventually("the larger one expires", lambda: versions_of("sized/b")[1] == 1)
    assert read(alice, bucket, "sized/a") == b"x"
    assert alice.list_objects_v2(Bucket=bucket, Prefix="new/")["KeyCount"] == 1
    put(rule("later\non", "new/", Expiration={"Days": 1000}))
    told = alice.head_object(Bucket=bucket, Key="new/a")["Expiration"]
    assert told.startswith('expiry-date="') and told.endswith('rule-id="later%0Aon"'), told
    assert alice.copy_object(Bucket=bucket, Key="new/b", CopySource=f"{bucket}/new/a")["Expiration"] == told
    parts = {"Bucket": bucket, "Key": "new/parts"}
    parts["UploadId"] = alice.create_multipart_upload(**parts)["UploadId"]
    made = {"Parts": [{"PartNumber": 1, "ETag": alice.upload_part(PartNumber=1, Body=b"x", **parts)["ETag"]}]}
    assert alice.complete_multipart_upload(MultipartUpload=made, **parts)["Expiration"] == told
    for wrong in (
        rule("a", "", Expiration={"Days": 0}),
        rule("a" * 256, "", Expiration={"Days": 1}),
        rule("a", ""),
        rule("a", "", Expiration={"Days": 1}) | {"Status": "On"},
    ):
        try:
            put(wrong)
            raise AssertionError(f"{wrong} is taken")
        except ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 400
    alice.delete_bucket_lifecycle(Bucket=bucket)
    # No rule goes around a lock.
    alice.create_bucket(Bucket="kept", ObjectLockEnabledForBucket=True)
    version = alice.put_object(
        Bucket="kept", Key="k", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=LATER
    )["VersionId"]
    alice.put_object(Bucket="kept", Key="k")
    alice.put_object(Bucket="kept", Key="free")
    alice.put_object(Bucket="kept", Key="free")
    noncurrent = rule("noncurrent", "", NoncurrentVersionExpiration={"NoncurrentDays": 1})
    alice.put_bucket_lifecycle_configuration(Bucket="kept", LifecycleConfiguration={"Rules": [noncurrent]})

    def of(key):
        return [v["VersionId"] for v in alice.list_object_versions(Bucket="kept", Prefix=key)["Versions"]]

    eventually("what is not locked goes", lambda: len(of("free")) == 1)
    assert version in of("k")


def attributes():
    bucket = "attributes"
    alice.create_bucket(Bucket=bucket)
    alice.put_object(Bucket=bucket, Key="k", Body=b"12345", ChecksumAlgorithm="SHA256", StorageClass="STANDARD_IA")
    found = alice.get_object_attributes(
        Bucket=bucket, Key="k", ObjectAttributes=["ETag", "Checksum", "ObjectSize", "StorageClass", "ObjectParts"]
    )
    assert (found["ObjectSize"], found["StorageClass"]) == (5, "STANDARD_IA") and "ChecksumSHA256" in found["Checksum"]
    assert "ObjectParts" not in found
    upload = alice.create_multipart_upload(Bucket=bucket, Key="m", ChecksumAlgorithm="CRC32", Tagging="a=b")["UploadId"]
    parts = []
    for number, size in ((1, 5 << 20), (2, 100)):
        part = alice.upload_part(
            Bucket=bucket, Key="m", UploadId=upload, PartNumber=number, Body=b"x" * size, ChecksumAlgorithm="CRC32"
        )
        parts.append({"PartNumber": number, "ETag": part["ETag"], "ChecksumCRC32": part["ChecksumCRC32"]})
    alice.complete_multipart_upload(Bucket=bucket, Key="m", UploadId=upload, MultipartUpload={"Parts": parts})
    found = alice.get_object_attributes(Bucket=bucket, Key="m", ObjectAttributes=["ObjectParts"], MaxParts=1)
    shown = found["ObjectParts"]
    assert (shown["TotalPartsCount"], shown["IsTruncated"], shown["Parts"][0]["Size"]) == (2, True, 5 << 20)
    assert alice.get_object_tagging(Bucket=bucket, Key="m")["TagSet"] == [{"Key": "a", "Value": "b"}]
    overridden = alice.get_object(Bucket=bucket, Key="k", ResponseContentType="a/b", ResponseCacheControl="no")
    assert (overridden["ContentType"], overridden["CacheControl"]) == ("a/b", "no")
    fails("InvalidArgument", 400, alice.get_object, Bucket=bucket, Key="k", ResponseContentDisposition="filename=日.txt")
    # What looks like an encoded word, and is none, is a text like any other.
    alice.put_object(Bucket=bucket, Key="words", Metadata={"a": "=?UTF-8?B?=GGG?=", "b": "c"})
    assert alice.head_object(Bucket=bucket, Key="words")["Metadata"] == {"a": "=?UTF-8?B?=GGG?=", "b": "c"}
    alice.put_object(Bucket=bucket, Key="r", WebsiteRedirectLocation="/there")
    assert alice.head_object(Bucket=bucket, Key="r")["WebsiteRedirectLocation"] == "/there"
    fails("InvalidStorageClass", 400, alice.put_object, Bucket=bucket, Key="k", StorageClass="PAPER")


def archives():
    bucket = "archives"
    alice.create_bucket(Bucket=bucket)
    for key, kind in (("cold", "GLACIER"), ("warm", "STANDARD")):
        alice.put_object(Bucket=bucket, Key=key, Body=b"text", StorageClass=kind)
    restore = dict(Bucket=bucket, Key="cold", RestoreRequest={"Days": 1, "GlacierJobParameters": {"Tier": "Bulk"}})
    assert read(alice, bucket, "cold") == b"text" and "Restore" not in alice.head_object(Bucket=bucket, Key="cold")
    # The first restore is taken up, the next finds it done.
    for status in (202, 200):
        assert alice.restore_object(**restore)["ResponseMetadata"]["HTTPStatusCode"] == status
    said = alice.head_object(Bucket=bucket, Key="cold")["Restore"]
    assert re.fullmatch('ongoing-request="false", expiry-date="[A-Z][a-z]{2}, .* 00:00:00 GMT"', said), said
    wanted = dict(Bucket=bucket, OptionalObjectAttributes=["RestoreStatus"])
    for listed in (alice.list_objects_v2(**wanted)["Contents"], alice.list_object_versions(**wanted)["Versions"]):
        shown = {found["Key"]: found.get("RestoreStatus", {}).get("IsRestoreInProgress") for found in listed}
        assert shown == {"cold": False, "warm": None}
    fails("InvalidObjectState", 403, alice.restore_object, **restore | {"Key": "warm"})
    fails("AccessDenied", 403, bob.restore_object, **restore)


def send(method, url, headers, body=None):
    asked = urllib.request.Request(url, data=body, method=method, headers=headers)
    try:
        answer = urllib.request.urlopen(asked)
    except urllib.error.HTTPError as error:
        answer = error
    return answer.status, {name.lower(): value for name, value in answer.headers.items()}, answer.read()


def origins():
    bucket = "origins"
    alice.create_bucket(Bucket=bucket)
    alice.put_object(Bucket=bucket, Key="k", Body=b"x", ACL="public-read")
    url = f"{endpoint}/{bucket}/k"
    fails("NoSuchCORSConfiguration", 404, alice.get_bucket_cors, Bucket=bucket)
    asking = {"Origin": "https://a.example.org", "Access-Control-Request-Method": "GET"}
    assert send("OPTIONS", url, asking)[0] == 403
    rules = [
        {
            "AllowedOrigins": ["https://*.example.org"], "AllowedMethods": ["GET", "PUT"],
            "AllowedHeaders": ["x-amz-*"], "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 60,
        }
    ]
    alice.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": rules})
    assert alice.get_bucket_cors(Bucket=bucket)["CORSRules"] == rules
    status, headers, _ = send("OPTIONS", url, asking | {"Access-Control-Request-Headers": "x-amz-acl"})
    assert status == 200 and headers["access-control-allow-origin"] == asking["Origin"], headers
    assert headers["access-control-allow-headers"] == "x-amz-acl" and headers["access-control-max-age"] == "60"
    assert send("OPTIONS", url, asking | {"Access-Control-Request-Headers": "other"})[0] == 403
    assert send("OPTIONS", url, asking | {"Origin": "https://elsewhere"})[0] == 403
    assert send("OPTIONS", url, {})[0] == 400
    status, headers, body = send("GET", url, {"Origin": asking["Origin"]})
    assert (status, body) == (200, b"x") and headers["access-control-expose-headers"] == "ETag"
    assert "access-control-allow-origin" not in send("GET", url, {"Origin": "https://elsewhere"})[1]
    bad = [{"AllowedOrigins": ["*"], "AllowedMethods": ["FETCH"]}]
    fails("InvalidRequest", 400, alice.put_bucket_cors, Bucket=bucket, CORSConfiguration={"CORSRules": bad})
    alice.delete_bucket_cors(Bucket=bucket)
    assert send("OPTIONS", url, asking)[0] == 403


def form(fields, content):
    boundary = "a-boundary"
    lines = []
    for name, value in fields.items():
        lines.append(f'--{boundary}\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'.encode())
    lines.append(f'--{boundary}\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n'.encode())
    body = b"".join(lines) + content + f"\r\n--{boundary}--\r\n".encode()
    return body, {"Content-Type": f"multipart/form-data; boundary={boundary}"}


def aged_form(bucket, key, age, good_for, where=None):
    """The fields of a form that Alice signed some time ago, for that bucket, or `where` another condition says."""
    made = datetime.datetime.now(datetime.timezone.utc) - age
    keys = alice._request_signer._credentials
    scope = [made.strftime("%Y%m%d"), "us-east-1", "s3", "aws4_request"]
    fields = {
        "key": key,
        "x-amz-algorithm": "AWS4-HMAC-SHA256",
        "x-amz-credential": "/".join([keys.access_key, *scope]),
        "x-amz-date": made.strftime("%Y%m%dT%H%M%SZ"),
    }
    policy = {
        "expiration": (made + good_for).strftime("%Y-%m-%dT%H:%M:%S.000Z"),
        "conditions": [where or {"bucket": bucket}, *({name: value} for name, value in fields.items())],
    }
    policy = base64.b64encode(json.dumps(policy).encode()).decode()
    signing = ("AWS4" + keys.secret_key).encode()
    for part in [*scope, policy]:
        signing = hmac.new(signing, part.encode(), hashlib.sha256).digest()
    return fields | {"policy": policy, "x-amz-signature": signing.hex()}


def forms():
    bucket = "forms"
    alice.create_bucket(Bucket=bucket)
    conditions = [["starts-with", "$key", "in/"], ["content-length-range", 1, 100], {"acl": "public-read"}]
    made = alice.generate_presigned_post(bucket, "in/k", Fields={"acl": "public-read"}, Conditions=conditions)

    def post(content=b"content", **fields):
        body, headers = form(made["fields"] | fields, content)
        return send("POST", f"{endpoint}/{bucket}", headers, body)[0]

    assert post() == 204 and read(nobody, bucket, "in/k") == b"content"
    told = {"x-amz-meta-name": "it was ${filename}"}
    begins = ["starts-with", "$x-amz-meta-name", "it was "]
    named = alice.generate_presigned_post(bucket, "in/${filename}", told, [begins])
    body, headers = form(named["fields"], b"by its name")
    assert send("POST", f"{endpoint}/{bucket}", headers, body)[0] == 204
    found = alice.get_object(Bucket=bucket, Key="in/f")
    assert (found["Body"].read(), found["Metadata"]) == (b"by its name", {"name": "it was f"})
    alice.delete_object(Bucket=bucket, Key="in/f")
    kind = alice.generate_presigned_post(bucket, "in/bent", {"Content-Type": "text/pl\nain"}, [["starts-with", "$Content-Type", ""]])
    body, headers = form(kind["fields"], b"x")
    assert send("POST", f"{endpoint}/{bucket}", headers, body)[0] == 400
    guards = [("If-None-Match", "*", 412), ("If-Match", '"00"', 412), ("x-amz-write-offset-bytes", "7", 400)]
    for name, value, status in guards:
        guarded = alice.generate_presigned_post(bucket, "in/k", {name: value}, [{name: value}])
        body, headers = form(guarded["fields"], b"other")
        assert send("POST", f"{endpoint}/{bucket}", headers, body)[0] == status, name
        body, headers = form(made["fields"], b"other")
        assert send("POST", f"{endpoint}/{bucket}", headers | {name: value}, body)[0] == status, name
    # A presigned archive stays in the folder of its key.
    unpack = {"snowball-auto-extract": "true"}
    url = alice.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "mine/all.tar", "Metadata": unpack})
    for name, status in [("in/k", 403), ("mine/a", 200)]:
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as packed:
            packed.addfile(tarfile.TarInfo(name))
        assert send("PUT", url, {"x-amz-meta-snowball-auto-extract": "true"}, archive.getvalue())[0] == status, name
    alice.delete_object(Bucket=bucket, Key="mine/a")
    assert read(alice, bucket, "in/k") == b"content"
    assert post(key="out/k") == 403
    assert post(acl="private") == 403
    assert post(b"x" * 101) == 400
    assert post(b"") == 400
    assert post(policy=made["fields"]["policy"][:-8] + "AAAAAAA=") in (400, 403)
    assert post(**{"x-amz-signature": "0" * 64}) == 403
    assert post(**{"x-amz-meta-extra": "1"}) == 403, "a field that the policy does not name"
    for name in ("", "-customer-algorithm"):
        assert post(**{f"x-amz-server-side-encryption{name}": "AES256"}) == 403, "nor how it is encrypted"
    digest = lambda content: {"x-amz-checksum-sha256": base64.b64encode(hashlib.sha256(content).digest()).decode()}
    assert post(**digest(b"content")) == 204, "a digest needs no condition"
    assert post(**digest(b"other")) == 400
    assert post(ACL="private") == 400, "a field that is said twice"
    # A page may be open for long before somebody sends its form: how long it is good, its policy says.
    for hours, status in [(3, 204), (5, 403)]:
        fields = aged_form(bucket, "in/old", datetime.timedelta(hours=hours), datetime.timedelta(hours=4))
        body, headers = form(fields, b"old")
        assert send("POST", f"{endpoint}/{bucket}", headers, body)[0] == status, hours
    alice.delete_object(Bucket=bucket, Key="in/old")
    # Larger ones come while they are stored, and are held to the policy all the same.
    megabyte = 1 << 20
    sized = [["content-length-range", 3 * megabyte, 5 * megabyte]]
    large = alice.generate_presigned_post(bucket, "in/large", Conditions=sized)
    for size, status in [(3 * megabyte - 1, 400), (5 * megabyte + 1, 400), (5 * megabyte, 204)]:
        content = random.randbytes(size)
        body, headers = form(large["fields"], content)
        assert send("POST", f"{endpoint}/{bucket}", headers, body)[0] == status, size
    assert read(alice, bucket, "in/large") == content
    alice.delete_object(Bucket=bucket, Key="in/large")
    # Of several content types, each has to begin as the policy says.
    kinds = [["starts-with", "$Content-Type", "image/"]]
    for kind, status in [("image/png,image/gif", 204), ("image/png, text/html", 403)]:
        pictures = alice.generate_presigned_post(bucket, "in/picture", {"Content-Type": kind}, kinds)
        body, headers = form(pictures["fields"], b"x")
        assert send("POST", f"{endpoint}/{bucket}", headers, body)[0] == status, kind
    alice.delete_object(Bucket=bucket, Key="in/picture")
    # Whoever may upload to any bucket may do nothing else to one.
    loose = aged_form("", "policy", datetime.timedelta(0), datetime.timedelta(hours=1), ["starts-with", "$bucket", ""])
    body, headers = form(loose, json.dumps({"Statement": []}).encode())
    for place in (f"{bucket}%3Fpolicy%26x", f"{bucket}%23", f"{bucket}%2Fk%3Facl", f"{bucket}/k", "new-one%23"):
        assert send("POST", f"{endpoint}/{place}", headers, body)[0] in (400, 405), place
    fails("NoSuchBucketPolicy", 404, alice.get_bucket_policy, Bucket=bucket)
    # What has the type of a form is none where it is sent to an object.
    kind = "multipart/form-data; boundary=x"
    upload = alice.create_multipart_upload(Bucket=bucket, Key="in/typed", ContentType=kind)["UploadId"]
    part = alice.upload_part(Bucket=bucket, Key="in/typed", UploadId=upload, PartNumber=1, Body=b"x")
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    alice.complete_multipart_upload(Bucket=bucket, Key="in/typed", UploadId=upload, MultipartUpload=parts)
    assert alice.head_object(Bucket=bucket, Key="in/typed")["ContentType"] == kind
    alice.delete_object(Bucket=bucket, Key="in/typed")
    # A range may be written as texts, and who is led nowhere is told that it is done.
    texts = [["content-length-range", "2", "4"], ["starts-with", "$success_action_redirect", ""]]
    ranged = alice.generate_presigned_post(bucket, "in/ranged", {"success_action_redirect": "nowhere"}, texts)
    for content, status, code in [(b"1", 400, b"EntityTooSmall"), (b"12", 204, b""), (b"12345", 400, b"EntityTooLarge")]:
        body, headers = form(ranged["fields"], content)
        answer = send("POST", f"{endpoint}/{bucket}", headers, body)
        assert answer[0] == status and code in answer[2], content
    alice.delete_object(Bucket=bucket, Key="in/ranged")
    # Whom an ACL lets write may tag what it writes.
    alice.create_bucket(Bucket="for-all", ACL="public-read-write")
    tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
    body, headers = form({"key": "k", "tagging": tags}, b"x")
    assert send("POST", f"{endpoint}/for-all", headers, body)[0] == 204
    assert alice.get_object_tagging(Bucket="for-all", Key="k")["TagSet"] == [{"Key": "a", "Value": "b"}]
    # Bob may sign what he likes: it is Alice's bucket.
    stolen = bob.generate_presigned_post(bucket, "in/stolen")
    body, headers = form(stolen["fields"], b"x")
    assert send("POST", f"{endpoint}/{bucket}", headers, body)[0] == 403
    assert [found["Key"] for found in alice.list_objects_v2(Bucket=bucket)["Contents"]] == ["in/k"]


run(versions, order_of_versions, conditions, locks, tags, strangers, lists_of_grants, policies, demands, named_elsewhere, attributes, archives, origins, forms, lifecycles)
