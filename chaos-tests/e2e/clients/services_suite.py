"""Access logs, events, copies, and configurations that are only kept. Exits with 0 where every expectation holds."""

import http.server
import json
import threading
import time
import urllib.request

from expectations import fails
from suite import alice, bob, nobody, owner, read, run


def eventually(what, check):
    for _ in range(1200):
        if check():
            return
        time.sleep(0.1)
    raise AssertionError(f"it never came about that {what}")


def logs():
    alice.create_bucket(Bucket="logged")
    alice.create_bucket(Bucket="the-logs")
    bob.create_bucket(Bucket="bobs-logs")
    assert "LoggingEnabled" not in alice.get_bucket_logging(Bucket="logged")
    readers = [{"Grantee": {"Type": "CanonicalUser", "ID": "bob"}, "Permission": "READ"}]
    wanted = {"LoggingEnabled": {"TargetBucket": "the-logs", "TargetPrefix": "in/", "TargetGrants": readers}}
    for target in ("bobs-logs", "no-such-bucket"):
        stray = {"LoggingEnabled": {"TargetBucket": target, "TargetPrefix": ""}}
        fails("InvalidTargetBucketForLogging", 400, alice.put_bucket_logging, Bucket="logged", BucketLoggingStatus=stray)
    alice.put_bucket_logging(Bucket="logged", BucketLoggingStatus=wanted)
    kept = alice.get_bucket_logging(Bucket="logged")["LoggingEnabled"]
    assert {name: kept[name] for name in wanted["LoggingEnabled"]} == wanted["LoggingEnabled"], kept
    alice.put_object(Bucket="logged", Key="a key", Body=b"12345")
    fails("NoSuchKey", 404, alice.get_object, Bucket="logged", Key="nothing")
    fails("AccessDenied", 403, nobody.get_object, Bucket="logged", Key="a key")
    url = alice.generate_presigned_url("get_object", Params={"Bucket": "logged", "Key": "a key"})
    assert urllib.request.urlopen(url).read() == b"12345"
    # Whoever writes the bucket's name otherwise is heard all the same.
    assert urllib.request.urlopen(url.replace("/logged/", "/%6Cogged/")).read() == b"12345"
    alice.delete_objects(Bucket="logged", Delete={"Objects": [{"Key": "a key"}, {"Key": "held", "VersionId": "x"}]})
    lines = []
    for _ in range(300):
        time.sleep(0.1)
        found = alice.list_objects_v2(Bucket="the-logs", Prefix="in/").get("Contents", [])
        lines = [line for each in found for line in alice.get_object(Bucket="the-logs", Key=each["Key"])["Body"].read().decode().splitlines()]
        if sum("a%20key" in line or "nothing" in line for line in lines) >= 6:
            break
    assert bob.get_object(Bucket="the-logs", Key=found[0]["Key"])["Body"].read()
    put = next(line for line in lines if " REST.PUT.OBJECT " in line).split(" ")
    assert put[:2] == ["alice", "logged"] and put[5] == "alice" and put[8] == "a%20key", put
    assert any(" REST.GET.OBJECT nothing " in line and " 404 NoSuchKey " in line for line in lines), lines
    assert any(" - " in line and " 403 AccessDenied " in line for line in lines), lines
    assert any(" REST.POST.MULTI_OBJECT_DELETE - " in line for line in lines), lines
    assert any(" BATCH.DELETE.OBJECT a%20key - 204 - " in line for line in lines), lines
    assert any(" BATCH.DELETE.OBJECT held - " in line for line in lines), lines
    signed = next(line for line in lines if "X-Amz-Signature" in line)
    assert "X-Amz-Signature=-" in signed and " 200 - 5 " in signed and " QueryString " in signed, signed
    alice.put_bucket_logging(Bucket="logged", BucketLoggingStatus={})
    assert "LoggingEnabled" not in alice.get_bucket_logging(Bucket="logged")


def events():
    told = []

    class Hook(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            record = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"][0]
            told.append((record["eventName"], record["s3"]["object"]["key"], record["s3"]["configurationId"]))
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_):
            pass

    hook = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook)
    threading.Thread(target=hook.serve_forever, daemon=True).start()
    address = f"http://127.0.0.1:{hook.server_port}"
    pictures = {"Key": {"FilterRules": [{"Name": "suffix", "Value": ".jpg"}]}}
    config = {"TopicConfigurations": [{"Id": "pictures", "TopicArn": address, "Events": ["s3:ObjectCreated:*"], "Filter": pictures}]}
    alice.create_bucket(Bucket="told")
    # Addresses of their own choice are for whoever's host this is.
    fails("InvalidArgument", 400, alice.put_bucket_notification_configuration, Bucket="told", NotificationConfiguration=config)
    owner.create_bucket(Bucket="told-of")
    owner.put_bucket_notification_configuration(Bucket="told-of", NotificationConfiguration=config)
    kept = owner.get_bucket_notification_configuration(Bucket="told-of")["TopicConfigurations"]
    assert kept[0]["TopicArn"] == address and kept[0]["Events"] == ["s3:ObjectCreated:*"], kept
    for key in ("a.jpg", "b.txt", "c.jpg"):
        owner.put_object(Bucket="told-of", Key=key, Body=b"x")
    owner.copy_object(Bucket="told-of", Key="d.jpg", CopySource="told-of/a.jpg")
    eventually("all pictures were told of", lambda: len(told) >= 3)
    names = [("ObjectCreated:Copy", "d.jpg"), ("ObjectCreated:Put", "a.jpg"), ("ObjectCreated:Put", "c.jpg")]
    assert sorted(told) == [(*name, "pictures") for name in names], told
    # As it was said before there were several.
    older = {"Id": "older", "Topic": address, "Events": ["s3:ObjectRemoved:*"]}
    owner.put_bucket_notification(Bucket="told-of", NotificationConfiguration={"TopicConfiguration": older})
    kept = owner.get_bucket_notification(Bucket="told-of")["TopicConfiguration"]
    assert (kept["Id"], kept["Topic"]) == ("older", address), kept
    owner.put_bucket_notification_configuration(Bucket="told-of", NotificationConfiguration={})
    hook.shutdown()


def copies():
    # Copies are written by the remote's key pair, and are to be hers.
    for bucket in ("here", "there"):
        alice.create_bucket(Bucket=bucket, ObjectOwnership="BucketOwnerEnforced")
    rule = {
        "ID": "all", "Priority": 1, "Status": "Enabled", "Filter": {"Prefix": ""},
        "DeleteMarkerReplication": {"Status": "Enabled"}, "Destination": {"Bucket": "arn:aws:s3:itself::there"},
    }
    config = {"Role": "arn:aws:iam::000000000000:role/any", "Rules": [rule]}
    fails("InvalidRequest", 400, alice.put_bucket_replication, Bucket="here", ReplicationConfiguration=config)
    for bucket in ("here", "there"):
        alice.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    bob.create_bucket(Bucket="bobs-here")
    bob.put_bucket_versioning(Bucket="bobs-here", VersioningConfiguration={"Status": "Enabled"})
    # The remote is not for him.
    fails("InvalidArgument", 400, bob.put_bucket_replication, Bucket="bobs-here", ReplicationConfiguration=config)
    alice.put_bucket_replication(Bucket="here", ReplicationConfiguration=config)
    assert alice.get_bucket_replication(Bucket="here")["ReplicationConfiguration"]["Rules"][0]["ID"] == "all"
    alice.put_object(Bucket="here", Key="k", Body=b"copied", Metadata={"colour": "blue"}, Tagging="a=b")
    eventually("it is copied", lambda: alice.head_object(Bucket="here", Key="k")["ReplicationStatus"] == "COMPLETED")
    copy = alice.head_object(Bucket="there", Key="k")
    assert copy["ReplicationStatus"] == "REPLICA" and copy["Metadata"] == {"colour": "blue"}, copy
    assert read(alice, "there", "k") == b"copied"
    assert alice.get_object_tagging(Bucket="there", Key="k")["TagSet"] == [{"Key": "a", "Value": "b"}]
    alice.delete_object(Bucket="here", Key="k")
    eventually("the deletion is copied", lambda: alice.list_objects_v2(Bucket="there")["KeyCount"] == 0)
    alice.delete_bucket_replication(Bucket="here")
    fails("ReplicationConfigurationNotFoundError", 404, alice.get_bucket_replication, Bucket="here")


def kept():
    bucket = "kept-configurations"
    alice.create_bucket(Bucket=bucket)
    destination = {"S3BucketDestination": {"Bucket": "arn:aws:s3:::elsewhere", "Format": "CSV"}}
    kinds = {
        "analytics": ("AnalyticsConfiguration", {"StorageClassAnalysis": {}}),
        "intelligent_tiering": ("IntelligentTieringConfiguration", {"Status": "Enabled", "Tierings": [{"Days": 90, "AccessTier": "ARCHIVE_ACCESS"}]}),
        "inventory": ("InventoryConfiguration", {
            "Destination": destination, "IsEnabled": True, "IncludedObjectVersions": "Current", "Schedule": {"Frequency": "Daily"},
        }),
        "metrics": ("MetricsConfiguration", {"Filter": {"Prefix": "p/"}}),
    }
    for name, (field, config) in kinds.items():
        config = config | {"Id": "one"}
        call = lambda verb, plural="": getattr(alice, f"{verb}_bucket_{name}_configuration{plural}")
        fails("NoSuchConfiguration", 404, call("get"), Bucket=bucket, Id="one")
        call("put")(Bucket=bucket, Id="one", **{field: config})
        assert call("get")(Bucket=bucket, Id="one")[field] == config
        listed = call("list", "s")(Bucket=bucket)
        assert listed[f"{field}List"] == [config] and not listed["IsTruncated"]
        fails("AccessDenied", 403, getattr(bob, f"get_bucket_{name}_configuration"), Bucket=bucket, Id="one")
        call("delete")(Bucket=bucket, Id="one")
        fails("NoSuchConfiguration", 404, call("delete"), Bucket=bucket, Id="one")
    assert alice.get_bucket_request_payment(Bucket=bucket)["Payer"] == "BucketOwner"
    alice.put_bucket_request_payment(Bucket=bucket, RequestPaymentConfiguration={"Payer": "Requester"})
    assert alice.get_bucket_request_payment(Bucket=bucket)["Payer"] == "Requester"
    assert "Status" not in alice.get_bucket_accelerate_configuration(Bucket=bucket)
    alice.put_bucket_accelerate_configuration(Bucket=bucket, AccelerateConfiguration={"Status": "Enabled"})
    assert alice.get_bucket_accelerate_configuration(Bucket=bucket)["Status"] == "Enabled"


run(logs, events, copies, kept)
