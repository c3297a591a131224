"""Every operation of S3 takes its own action and no other. Exits with 0 where every expectation holds."""

import json

from botocore.exceptions import ClientError
from suite import alice, client, pairs, run

BUCKET = "acted-on"
ARN = f"arn:aws:s3:::{BUCKET}"
iam = client(pairs[1], "iam")

BLOCK = {"BlockPublicAcls": False, "IgnorePublicAcls": False, "BlockPublicPolicy": False, "RestrictPublicBuckets": False}
ENCRYPTION = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
HARMLESS = json.dumps({"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": f"{ARN}/none"}]})
EXPIRES = {"Rules": [{"ID": "r", "Status": "Enabled", "Filter": {"Prefix": "none"}, "Expiration": {"Days": 1}}]}
CORS = {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]}
INVENTORY = {
    "Id": "i", "IsEnabled": True, "IncludedObjectVersions": "Current", "Schedule": {"Frequency": "Daily"},
    "Destination": {"S3BucketDestination": {"Bucket": "arn:aws:s3:::elsewhere", "Format": "CSV"}},
}
TIERING = {"Id": "i", "Status": "Enabled", "Tierings": [{"Days": 90, "AccessTier": "ARCHIVE_ACCESS"}]}
COPIES = {"Role": "r", "Rules": [{"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": "arn:aws:s3:::x"}}]}

# Action, operation, arguments.
OF_BUCKETS = [
    ("ListAllMyBuckets", "list_buckets", {}),
    ("ListBucket", "head_bucket", {}),
    ("ListBucket", "list_objects", {}),
    ("ListBucket", "list_objects_v2", {}),
    ("ListBucketVersions", "list_object_versions", {}),
    ("ListBucketMultipartUploads", "list_multipart_uploads", {}),
    ("CreateBucket", "create_bucket", {}),
    ("DeleteBucket", "delete_bucket", {}),
    ("GetBucketLocation", "get_bucket_location", {}),
    ("GetBucketAcl", "get_bucket_acl", {}),
    ("PutBucketAcl", "put_bucket_acl", {"ACL": "private"}),
    ("PutBucketPolicy", "put_bucket_policy", {"Policy": HARMLESS}),
    ("GetBucketPolicy", "get_bucket_policy", {}),
    ("GetBucketPolicyStatus", "get_bucket_policy_status", {}),
    ("DeleteBucketPolicy", "delete_bucket_policy", {}),
    ("GetBucketVersioning", "get_bucket_versioning", {}),
    ("PutBucketVersioning", "put_bucket_versioning", {"VersioningConfiguration": {"Status": "Enabled"}}),
    ("GetBucketTagging", "get_bucket_tagging", {}),
    ("PutBucketTagging", "put_bucket_tagging", {"Tagging": {"TagSet": []}}),
    ("PutBucketTagging", "delete_bucket_tagging", {}),
    ("GetBucketCORS", "get_bucket_cors", {}),
    ("PutBucketCORS", "put_bucket_cors", {"CORSConfiguration": CORS}),
    ("PutBucketCORS", "delete_bucket_cors", {}),
    ("GetLifecycleConfiguration", "get_bucket_lifecycle_configuration", {}),
    ("PutLifecycleConfiguration", "put_bucket_lifecycle_configuration", {"LifecycleConfiguration": EXPIRES}),
    ("PutLifecycleConfiguration", "delete_bucket_lifecycle", {}),
    ("GetBucketWebsite", "get_bucket_website", {}),
    ("PutBucketWebsite", "put_bucket_website", {"WebsiteConfiguration": {"IndexDocument": {"Suffix": "i"}}}),
    ("DeleteBucketWebsite", "delete_bucket_website", {}),
    ("GetEncryptionConfiguration", "get_bucket_encryption", {}),
    ("PutEncryptionConfiguration", "put_bucket_encryption", {"ServerSideEncryptionConfiguration": ENCRYPTION}),
    ("PutEncryptionConfiguration", "delete_bucket_encryption", {}),
    ("GetBucketOwnershipControls", "get_bucket_ownership_controls", {}),
    ("PutBucketOwnershipControls", "put_bucket_ownership_controls", {"OwnershipControls": {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}}),
    ("PutBucketOwnershipControls", "delete_bucket_ownership_controls", {}),
    ("GetBucketPublicAccessBlock", "get_public_access_block", {}),
    ("PutBucketPublicAccessBlock", "put_public_access_block", {"PublicAccessBlockConfiguration": BLOCK}),
    ("PutBucketPublicAccessBlock", "delete_public_access_block", {}),
    ("GetBucketObjectLockConfiguration", "get_object_lock_configuration", {}),
    ("PutBucketObjectLockConfiguration", "put_object_lock_configuration", {"ObjectLockConfiguration": {"ObjectLockEnabled": "Enabled"}}),
    ("GetAnalyticsConfiguration", "get_bucket_analytics_configuration", {"Id": "i"}),
    ("GetAnalyticsConfiguration", "list_bucket_analytics_configurations", {}),
    ("PutAnalyticsConfiguration", "put_bucket_analytics_configuration", {"Id": "i", "AnalyticsConfiguration": {"Id": "i", "StorageClassAnalysis": {}}}),
    ("PutAnalyticsConfiguration", "delete_bucket_analytics_configuration", {"Id": "i"}),
    ("GetIntelligentTieringConfiguration", "get_bucket_intelligent_tiering_configuration", {"Id": "i"}),
    ("GetIntelligentTieringConfiguration", "list_bucket_intelligent_tiering_configurations", {}),
    ("PutIntelligentTieringConfiguration", "put_bucket_intelligent_tiering_configuration", {"Id": "i", "IntelligentTieringConfiguration": TIERING}),
    ("PutIntelligentTieringConfiguration", "delete_bucket_intelligent_tiering_configuration", {"Id": "i"}),
    ("GetInventoryConfiguration", "get_bucket_inventory_configuration", {"Id": "i"}),
    ("GetInventoryConfiguration", "list_bucket_inventory_configurations", {}),
    ("PutInventoryConfiguration", "put_bucket_inventory_configuration", {"Id": "i", "InventoryConfiguration": INVENTORY}),
    ("PutInventoryConfiguration", "delete_bucket_inventory_configuration", {"Id": "i"}),
    ("GetMetricsConfiguration", "get_bucket_metrics_configuration", {"Id": "i"}),
    ("GetMetricsConfiguration", "list_bucket_metrics_configurations", {}),
    ("PutMetricsConfiguration", "put_bucket_metrics_configuration", {"Id": "i", "MetricsConfiguration": {"Id": "i"}}),
    ("PutMetricsConfiguration", "delete_bucket_metrics_configuration", {"Id": "i"}),
    ("GetBucketLogging", "get_bucket_logging", {}),
    ("PutBucketLogging", "put_bucket_logging", {"BucketLoggingStatus": {}}),
    ("GetBucketNotification", "get_bucket_notification_configuration", {}),
    ("PutBucketNotification", "put_bucket_notification_configuration", {"NotificationConfiguration": {}}),
    ("GetReplicationConfiguration", "get_bucket_replication", {}),
    ("PutReplicationConfiguration", "put_bucket_replication", {"ReplicationConfiguration": COPIES}),
    ("PutReplicationConfiguration", "delete_bucket_replication", {}),
    ("GetBucketRequestPayment", "get_bucket_request_payment", {}),
    ("PutBucketRequestPayment", "put_bucket_request_payment", {"RequestPaymentConfiguration": {"Payer": "BucketOwner"}}),
    ("GetAccelerateConfiguration", "get_bucket_accelerate_configuration", {}),
    ("PutAccelerateConfiguration", "put_bucket_accelerate_configuration", {"AccelerateConfiguration": {"Status": "Suspended"}}),
]

# The same of objects; a third argument names what else they need. Where a version is named, the action has it in its name.
TAGS = {"Tagging": {"TagSet": [{"Key": "a", "Value": "b"}]}}
OF_OBJECTS = [
    ("PutObject", "put_object", {"Body": b"x"}),
    ("GetObject", "get_object", {}),
    ("GetObject", "head_object", {}),
    ("GetObjectAcl", "get_object_acl", {}),
    ("PutObjectAcl", "put_object_acl", {"ACL": "private"}),
    ("GetObjectTagging", "get_object_tagging", {}),
    ("PutObjectTagging", "put_object_tagging", TAGS),
    ("DeleteObjectTagging", "delete_object_tagging", {}),
    ("GetObjectRetention", "get_object_retention", {}),
    ("PutObjectRetention", "put_object_retention", {"Retention": {}}),
    ("GetObjectLegalHold", "get_object_legal_hold", {}),
    ("PutObjectLegalHold", "put_object_legal_hold", {"LegalHold": {"Status": "OFF"}}),
    ("RestoreObject", "restore_object", {"RestoreRequest": {"Days": 1}}),
    ("PutObject", "create_multipart_upload", {}),
    ("PutObject", "upload_part", {"UploadId": "", "PartNumber": 1, "Body": b"x"}),
    ("ListMultipartUploadParts", "list_parts", {"UploadId": ""}),
    ("AbortMultipartUpload", "abort_multipart_upload", {"UploadId": ""}),
    ("DeleteObject", "delete_object", {}),
]
OF_VERSIONS = [
    ("GetObjectVersion", "get_object", {}),
    ("GetObjectVersion", "head_object", {}),
    ("GetObjectVersionAcl", "get_object_acl", {}),
    ("PutObjectVersionAcl", "put_object_acl", {"ACL": "private"}),
    ("GetObjectVersionTagging", "get_object_tagging", {}),
    ("PutObjectVersionTagging", "put_object_tagging", TAGS),
    ("DeleteObjectVersionTagging", "delete_object_tagging", {}),
    ("DeleteObjectVersion", "delete_object", {}),
]


def each_takes_its_own():
    alice.create_bucket(Bucket=BUCKET, ObjectLockEnabledForBucket=True)
    # With it in there, the bucket stays.
    alice.put_object(Bucket=BUCKET, Key="kept", Body=b"x")
    iam.create_user(UserName="gwen")
    key = iam.create_access_key(UserName="gwen")["AccessKey"]
    gwen = client((key["AccessKeyId"], key["SecretAccessKey"]))
    statement = lambda effect, action: {"Effect": effect, "Action": f"s3:{action}", "Resource": "*"}

    def is_refused(operation, arguments, *statements):
        iam.put_user_policy(UserName="gwen", PolicyName="p", PolicyDocument=json.dumps({"Statement": statements}))
        try:
            getattr(gwen, operation)(**arguments)
        except ClientError as error:
            return error.response["Error"]["Code"] in ("AccessDenied", "403")
        return False

    wrong = []
    upload = alice.create_multipart_upload(Bucket=BUCKET, Key="k")["UploadId"]
    for kind, rows in (("bucket", OF_BUCKETS), ("object", OF_OBJECTS), ("version", OF_VERSIONS)):
        for action, operation, arguments in rows:
            arguments = dict(arguments)
            if operation != "list_buckets":
                arguments["Bucket"] = BUCKET
            if kind != "bucket":
                arguments["Key"] = "k"
            if kind == "version":
                arguments["VersionId"] = alice.put_object(Bucket=BUCKET, Key="k", Body=b"x")["VersionId"]
            if "UploadId" in arguments:
                arguments["UploadId"] = upload
            if not is_refused(operation, arguments, statement("Allow", "*"), statement("Deny", action)):
                wrong.append(f"{operation} of a {kind} goes without {action}")
            if is_refused(operation, arguments, statement("Allow", action)):
                wrong.append(f"{operation} of a {kind} takes more than {action}")
    assert not wrong, "\n".join(wrong)


run(each_takes_its_own)
