//! The actions that policies allow or deny.

use holdfast_gateway_identity::teams::TeamRole;

/// What a grant of an access control list must allow instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Grant {
    /// Only owners and policies allow it.
    None,
    Read,
    Write,
    ReadAcp,
    WriteAcp,
}

macro_rules! actions {
    ($($action:ident = $name:literal,)*) => {
        /// An action that the gateway authorizes.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Action {
            $($action,)*
        }

        impl Action {
            /// The name by which policies refer to the action.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$action => $name,)*
                }
            }
        }
    };
}

actions! {
    AbortMultipartUpload = "s3:AbortMultipartUpload",
    BypassGovernanceRetention = "s3:BypassGovernanceRetention",
    CreateBucket = "s3:CreateBucket",
    DeleteBucket = "s3:DeleteBucket",
    DeleteBucketPolicy = "s3:DeleteBucketPolicy",
    DeleteBucketWebsite = "s3:DeleteBucketWebsite",
    DeleteObject = "s3:DeleteObject",
    DeleteObjectTagging = "s3:DeleteObjectTagging",
    DeleteObjectVersion = "s3:DeleteObjectVersion",
    DeleteObjectVersionTagging = "s3:DeleteObjectVersionTagging",
    GetAccelerateConfiguration = "s3:GetAccelerateConfiguration",
    GetAnalyticsConfiguration = "s3:GetAnalyticsConfiguration",
    GetBucketAcl = "s3:GetBucketAcl",
    GetBucketCors = "s3:GetBucketCORS",
    GetBucketLocation = "s3:GetBucketLocation",
    GetBucketLogging = "s3:GetBucketLogging",
    GetBucketNotification = "s3:GetBucketNotification",
    GetBucketObjectLockConfiguration = "s3:GetBucketObjectLockConfiguration",
    GetBucketOwnershipControls = "s3:GetBucketOwnershipControls",
    GetBucketPolicy = "s3:GetBucketPolicy",
    GetBucketPolicyStatus = "s3:GetBucketPolicyStatus",
    GetBucketPublicAccessBlock = "s3:GetBucketPublicAccessBlock",
    GetBucketRequestPayment = "s3:GetBucketRequestPayment",
    GetBucketTagging = "s3:GetBucketTagging",
    GetBucketVersioning = "s3:GetBucketVersioning",
    GetBucketWebsite = "s3:GetBucketWebsite",
    GetEncryptionConfiguration = "s3:GetEncryptionConfiguration",
    GetIntelligentTieringConfiguration = "s3:GetIntelligentTieringConfiguration",
    GetInventoryConfiguration = "s3:GetInventoryConfiguration",
    GetLifecycleConfiguration = "s3:GetLifecycleConfiguration",
    GetMetricsConfiguration = "s3:GetMetricsConfiguration",
    GetObject = "s3:GetObject",
    GetObjectAcl = "s3:GetObjectAcl",
    GetObjectAttributes = "s3:GetObjectAttributes",
    GetObjectLegalHold = "s3:GetObjectLegalHold",
    GetObjectRetention = "s3:GetObjectRetention",
    GetObjectTagging = "s3:GetObjectTagging",
    GetObjectVersion = "s3:GetObjectVersion",
    GetObjectVersionAcl = "s3:GetObjectVersionAcl",
    GetObjectVersionAttributes = "s3:GetObjectVersionAttributes",
    GetObjectVersionTagging = "s3:GetObjectVersionTagging",
    GetReplicationConfiguration = "s3:GetReplicationConfiguration",
    ListAllMyBuckets = "s3:ListAllMyBuckets",
    ListBucket = "s3:ListBucket",
    ListBucketMultipartUploads = "s3:ListBucketMultipartUploads",
    ListBucketVersions = "s3:ListBucketVersions",
    ListenBucketNotification = "s3:ListenBucketNotification",
    ListMultipartUploadParts = "s3:ListMultipartUploadParts",
    PutAccelerateConfiguration = "s3:PutAccelerateConfiguration",
    PutAnalyticsConfiguration = "s3:PutAnalyticsConfiguration",
    PutBucketAcl = "s3:PutBucketAcl",
    PutBucketCors = "s3:PutBucketCORS",
    PutBucketLogging = "s3:PutBucketLogging",
    PutBucketNotification = "s3:PutBucketNotification",
    PutBucketObjectLockConfiguration = "s3:PutBucketObjectLockConfiguration",
    PutBucketOwnershipControls = "s3:PutBucketOwnershipControls",
    PutBucketPolicy = "s3:PutBucketPolicy",
    PutBucketPublicAccessBlock = "s3:PutBucketPublicAccessBlock",
    PutBucketRequestPayment = "s3:PutBucketRequestPayment",
    PutBucketTagging = "s3:PutBucketTagging",
    PutBucketVersioning = "s3:PutBucketVersioning",
    PutBucketWebsite = "s3:PutBucketWebsite",
    PutEncryptionConfiguration = "s3:PutEncryptionConfiguration",
    PutIntelligentTieringConfiguration = "s3:PutIntelligentTieringConfiguration",
    PutInventoryConfiguration = "s3:PutInventoryConfiguration",
    PutLifecycleConfiguration = "s3:PutLifecycleConfiguration",
    PutMetricsConfiguration = "s3:PutMetricsConfiguration",
    PutObject = "s3:PutObject",
    PutObjectAcl = "s3:PutObjectAcl",
    PutObjectLegalHold = "s3:PutObjectLegalHold",
    PutObjectRetention = "s3:PutObjectRetention",
    PutObjectTagging = "s3:PutObjectTagging",
    PutObjectVersionAcl = "s3:PutObjectVersionAcl",
    PutObjectVersionTagging = "s3:PutObjectVersionTagging",
    PutReplicationConfiguration = "s3:PutReplicationConfiguration",
    ReplicateObject = "s3:ReplicateObject",
    RestoreObject = "s3:RestoreObject",
    Decrypt = "kms:Decrypt",
    GenerateDataKey = "kms:GenerateDataKey",
}

impl Action {
    /// Whether the action lists or reads files. A viewer of a share may perform these.
    pub fn reads_files(self) -> bool {
        matches!(self, Self::ListBucket | Self::GetObject | Self::GetObjectVersion)
    }

    pub(super) fn only_reads(self) -> bool {
        self.name().starts_with("s3:Get") || self.name().starts_with("s3:List")
    }

    /// Whether the action is about a version that the caller names.
    pub(super) fn names_version(self) -> bool {
        self.name().contains("ObjectVersion")
    }

    /// Whether the action writes or deletes files. An editor of a share may perform these.
    pub fn writes_files(self) -> bool {
        matches!(self, Self::PutObject | Self::DeleteObject)
    }

    /// The lowest role in a team space that allows the action. No role can change the bucket's settings, so members cannot give
    /// themselves access that outlasts the membership.
    pub fn least_team_role(self) -> Option<TeamRole> {
        let reads = [Self::GetBucketLocation, Self::GetObjectTagging, Self::ListBucketVersions];
        let writes = [
            Self::AbortMultipartUpload,
            Self::DeleteObjectTagging,
            Self::ListBucketMultipartUploads,
            Self::ListMultipartUploadParts,
            Self::PutObjectTagging,
        ];
        if self.reads_files() || reads.contains(&self) {
            Some(TeamRole::Viewer)
        } else if self.writes_files() || writes.contains(&self) {
            Some(TeamRole::Editor)
        } else {
            (self == Self::DeleteObjectVersion).then_some(TeamRole::Manager)
        }
    }
}
