//! Which action an operation is, and on what.

use holdfast_gateway_bucket::{Action, auth::Grant};

/// What an operation is done to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// No bucket.
    Service,
    /// A bucket that need not exist.
    NewBucket,
    Bucket,
    /// A key, whatever it names.
    Key,
    /// What is known only when the body was read, or the upload looked up: judged then.
    Later,
    /// An object that is looked at.
    Object,
    /// An object that is given what the body says: judged when that was read.
    Body,
}

/// An operation's action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rule {
    pub action: Action,
    /// Where a version is named.
    pub of_version: Action,
    pub target: Target,
    pub grant: Grant,
}

impl Rule {
    pub fn action(&self, names_version: bool) -> Action {
        if names_version { self.of_version } else { self.action }
    }

    /// What a list must grant: who may write may delete, but nothing for good.
    pub fn grant(&self, names_version: bool) -> Grant {
        if names_version && self.of_version == Action::DeleteObjectVersion { Grant::None } else { self.grant }
    }
}

/// What nobody in particular may do where a policy or a grant allows everybody to.
pub fn is_for_anybody(operation: &str) -> bool {
    const WRITES: [&str; 5] =
        ["PutObject", "DeleteObject", "DeleteObjects", "PutObjectTagging", "DeleteObjectTagging"];
    ["Get", "Head", "List"].iter().any(|verb| operation.starts_with(verb)) || WRITES.contains(&operation)
}

const fn rule(action: Action, target: Target, grant: Grant) -> Rule {
    Rule { action, of_version: action, target, grant }
}

const fn versioned(action: Action, of_version: Action, target: Target, grant: Grant) -> Rule {
    Rule { action, of_version, target, grant }
}

/// The rule of an operation, as s3s names it; `None` for one that nobody may do.
pub fn rule_of(operation: &str) -> Option<Rule> {
    use Grant::{None as Nobody, Read, ReadAcp, Write, WriteAcp};
    use Target::{Body, Bucket, Key, Later, NewBucket, Object, Service};
    Some(match operation {
        "ListBuckets" => rule(Action::ListAllMyBuckets, Service, Nobody),
        "CreateBucket" => rule(Action::CreateBucket, NewBucket, Nobody),
        "DeleteBucket" => rule(Action::DeleteBucket, Bucket, Nobody),
        "HeadBucket" | "ListObjects" | "ListObjectsV2" => rule(Action::ListBucket, Bucket, Read),
        "ListObjectVersions" => rule(Action::ListBucketVersions, Bucket, Read),
        "ListMultipartUploads" => rule(Action::ListBucketMultipartUploads, Bucket, Read),
        "GetBucketLocation" => rule(Action::GetBucketLocation, Bucket, Nobody),
        "GetBucketAcl" => rule(Action::GetBucketAcl, Bucket, ReadAcp),
        "PutBucketAcl" => rule(Action::PutBucketAcl, Bucket, WriteAcp),
        "GetBucketPolicy" => rule(Action::GetBucketPolicy, Bucket, Nobody),
        "PutBucketPolicy" => rule(Action::PutBucketPolicy, Bucket, Nobody),
        "DeleteBucketPolicy" => rule(Action::DeleteBucketPolicy, Bucket, Nobody),
        "GetBucketPolicyStatus" => rule(Action::GetBucketPolicyStatus, Bucket, Nobody),
        "GetBucketVersioning" => rule(Action::GetBucketVersioning, Bucket, Nobody),
        "PutBucketVersioning" => rule(Action::PutBucketVersioning, Bucket, Nobody),
        "GetBucketTagging" => rule(Action::GetBucketTagging, Bucket, Nobody),
        "PutBucketTagging" | "DeleteBucketTagging" => rule(Action::PutBucketTagging, Bucket, Nobody),
        "GetBucketCors" => rule(Action::GetBucketCors, Bucket, Nobody),
        "PutBucketCors" | "DeleteBucketCors" => rule(Action::PutBucketCors, Bucket, Nobody),
        "GetBucketLifecycleConfiguration" => rule(Action::GetLifecycleConfiguration, Bucket, Nobody),
        "PutBucketLifecycleConfiguration" | "DeleteBucketLifecycle" => {
            rule(Action::PutLifecycleConfiguration, Bucket, Nobody)
        }
        "GetBucketWebsite" => rule(Action::GetBucketWebsite, Bucket, Nobody),
        "PutBucketWebsite" => rule(Action::PutBucketWebsite, Bucket, Nobody),
        "DeleteBucketWebsite" => rule(Action::DeleteBucketWebsite, Bucket, Nobody),
        "GetBucketEncryption" => rule(Action::GetEncryptionConfiguration, Bucket, Nobody),
        "PutBucketEncryption" | "DeleteBucketEncryption" => {
            rule(Action::PutEncryptionConfiguration, Bucket, Nobody)
        }
        "GetBucketOwnershipControls" => rule(Action::GetBucketOwnershipControls, Bucket, Nobody),
        "PutBucketOwnershipControls" | "DeleteBucketOwnershipControls" => {
            rule(Action::PutBucketOwnershipControls, Bucket, Nobody)
        }
        "GetPublicAccessBlock" => rule(Action::GetBucketPublicAccessBlock, Bucket, Nobody),
        "PutPublicAccessBlock" | "DeletePublicAccessBlock" => {
            rule(Action::PutBucketPublicAccessBlock, Bucket, Nobody)
        }
        "GetObjectLockConfiguration" => rule(Action::GetBucketObjectLockConfiguration, Bucket, Nobody),
        "PutObjectLockConfiguration" => rule(Action::PutBucketObjectLockConfiguration, Bucket, Nobody),
        "GetBucketAnalyticsConfiguration" | "ListBucketAnalyticsConfigurations" => {
            rule(Action::GetAnalyticsConfiguration, Bucket, Nobody)
        }
        "PutBucketAnalyticsConfiguration" | "DeleteBucketAnalyticsConfiguration" => {
            rule(Action::PutAnalyticsConfiguration, Bucket, Nobody)
        }
        "GetBucketIntelligentTieringConfiguration" | "ListBucketIntelligentTieringConfigurations" => {
            rule(Action::GetIntelligentTieringConfiguration, Bucket, Nobody)
        }
        "PutBucketIntelligentTieringConfiguration" | "DeleteBucketIntelligentTieringConfiguration" => {
            rule(Action::PutIntelligentTieringConfiguration, Bucket, Nobody)
        }
        "GetBucketInventoryConfiguration" | "ListBucketInventoryConfigurations" => {
            rule(Action::GetInventoryConfiguration, Bucket, Nobody)
        }
        "PutBucketInventoryConfiguration" | "DeleteBucketInventoryConfiguration" => {
            rule(Action::PutInventoryConfiguration, Bucket, Nobody)
        }
        "GetBucketMetricsConfiguration" | "ListBucketMetricsConfigurations" => {
            rule(Action::GetMetricsConfiguration, Bucket, Nobody)
        }
        "PutBucketMetricsConfiguration" | "DeleteBucketMetricsConfiguration" => {
            rule(Action::PutMetricsConfiguration, Bucket, Nobody)
        }
        "GetBucketLogging" => rule(Action::GetBucketLogging, Bucket, Nobody),
        "PutBucketLogging" => rule(Action::PutBucketLogging, Bucket, Nobody),
        "GetBucketNotificationConfiguration" => rule(Action::GetBucketNotification, Bucket, Nobody),
        "PutBucketNotificationConfiguration" => rule(Action::PutBucketNotification, Bucket, Nobody),
        "GetBucketReplication" => rule(Action::GetReplicationConfiguration, Bucket, Nobody),
        "PutBucketReplication" | "DeleteBucketReplication" => {
            rule(Action::PutReplicationConfiguration, Bucket, Nobody)
        }
        "GetBucketRequestPayment" => rule(Action::GetBucketRequestPayment, Bucket, Nobody),
        "PutBucketRequestPayment" => rule(Action::PutBucketRequestPayment, Bucket, Nobody),
        "GetBucketAccelerateConfiguration" => rule(Action::GetAccelerateConfiguration, Bucket, Nobody),
        "PutBucketAccelerateConfiguration" => rule(Action::PutAccelerateConfiguration, Bucket, Nobody),
        "GetObject" | "HeadObject" => versioned(Action::GetObject, Action::GetObjectVersion, Object, Read),
        "GetObjectAttributes" => {
            versioned(Action::GetObjectAttributes, Action::GetObjectVersionAttributes, Object, Read)
        }
        "GetObjectAcl" => versioned(Action::GetObjectAcl, Action::GetObjectVersionAcl, Object, ReadAcp),
        "PutObjectAcl" => versioned(Action::PutObjectAcl, Action::PutObjectVersionAcl, Object, WriteAcp),
        "GetObjectTagging" => {
            versioned(Action::GetObjectTagging, Action::GetObjectVersionTagging, Object, Nobody)
        }
        "PutObjectTagging" => {
            versioned(Action::PutObjectTagging, Action::PutObjectVersionTagging, Body, Nobody)
        }
        "DeleteObjectTagging" => {
            versioned(Action::DeleteObjectTagging, Action::DeleteObjectVersionTagging, Object, Nobody)
        }
        "GetObjectRetention" => rule(Action::GetObjectRetention, Object, Nobody),
        "PutObjectRetention" => rule(Action::PutObjectRetention, Body, Nobody),
        "GetObjectLegalHold" => rule(Action::GetObjectLegalHold, Object, Nobody),
        "RestoreObject" => rule(Action::RestoreObject, Object, Nobody),
        "PutObjectLegalHold" => rule(Action::PutObjectLegalHold, Body, Nobody),
        "PutObject"
        | "CopyObject"
        | "CreateMultipartUpload"
        | "UploadPart"
        | "UploadPartCopy"
        | "CompleteMultipartUpload" => rule(Action::PutObject, Key, Write),
        // The destination is judged with the source's encryption and tags.
        "RenameObject" => rule(Action::PutObject, Later, Write),
        // Whoever began the upload may.
        "AbortMultipartUpload" => rule(Action::AbortMultipartUpload, Later, Nobody),
        "ListParts" => rule(Action::ListMultipartUploadParts, Later, Nobody),
        "DeleteObject" => versioned(Action::DeleteObject, Action::DeleteObjectVersion, Key, Write),
        // Each key is judged on its own.
        "DeleteObjects" => rule(Action::DeleteObject, Later, Nobody),
        _ => return None,
    })
}
