//! The error type of the service layer.

use holdfast_gateway_identity::{IdentityError, keyring::KeyringError};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::command::Rejection;
use holdfast_meta_raft_server::MetaError;
use thiserror::Error;

pub type Result<T, E = GatewayError> = std::result::Result<T, E>;

/// What a caller should do about an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// The request is not one that a correct client sends.
    Malformed,
    /// The user or device is unknown, revoked or disabled.
    Unauthenticated,
    Denied,
    NotFound,
    Exists,
    /// Another change came first. Read the current state and decide again.
    Conflict,
    /// A WebDAV client holds a lock on the file.
    Locked,
    /// Chunks that the request refers to are not stored. Upload them again.
    ChunksGone,
    /// The owner's quota is used up.
    Quota,
    /// The disks are full.
    Full,
    /// Retry later.
    Busy,
    /// The request is well formed, but its values are not acceptable.
    Invalid,
    Internal,
}

/// Why an operation on a bucket or a space failed.
#[derive(Debug, Error)]
pub enum GatewayError {
    /// An error that the service layer found itself. The message is for the user.
    #[error("{message}")]
    Request { kind: ErrorKind, message: String },
    /// `user` holds a lock that ends at `until_ms`, unless it is extended.
    #[error("{message}")]
    Locked { user: String, until_ms: u64, message: String },
    /// The bucket's settings would pass their size limit.
    #[error("The bucket's configuration would be too large")]
    ConfigurationTooLarge,
    #[error(
        "sharing limit reached: a space can have at most 1,000 guests, and each guest at most 100 \
         shares in it"
    )]
    TooManyShares,
    #[error(transparent)]
    LinkLimit(#[from] LinkLimit),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Keyring(#[from] KeyringError),
}

/// A limit of an upload link that refused a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum LinkLimit {
    #[error("the file is larger than this link allows: ask the recipient to raise the limit")]
    FileSize,
    #[error("this link has too little room left: ask the recipient to raise the limit")]
    TotalSize,
    #[error("this link has too many unfinished uploads: try again later")]
    OpenUploads,
}

impl GatewayError {
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self::Request { kind, message: message.into() }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Request { kind, .. } => *kind,
            Self::Locked { .. } => ErrorKind::Locked,
            Self::ConfigurationTooLarge | Self::TooManyShares => ErrorKind::Invalid,
            Self::LinkLimit(_) => ErrorKind::Quota,
            Self::Engine(error) => engine_kind(error),
            Self::Identity(IdentityError::Exists(_)) => ErrorKind::Exists,
            Self::Identity(IdentityError::Unknown(_)) => ErrorKind::NotFound,
            Self::Identity(IdentityError::Invalid(_)) => ErrorKind::Invalid,
            Self::Identity(IdentityError::Busy(_) | IdentityError::Meta(_)) => ErrorKind::Busy,
            Self::Keyring(KeyringError::Unknown(_) | KeyringError::Disabled(_)) => ErrorKind::Invalid,
            Self::Keyring(KeyringError::Service(_)) => ErrorKind::Internal,
            Self::Keyring(KeyringError::Unavailable(_) | KeyringError::Refused(_)) => ErrorKind::Busy,
            Self::Keyring(KeyringError::Meta(error)) => meta_kind(error),
        }
    }

    /// The status and the message for a WebDAV client. The cause of an internal error goes to the log instead.
    pub fn webdav_status(&self) -> (u16, String) {
        let status = match self.kind() {
            ErrorKind::Malformed | ErrorKind::Invalid => 400,
            ErrorKind::Unauthenticated => 401,
            ErrorKind::Denied => 403,
            ErrorKind::NotFound => 404,
            ErrorKind::Exists => 405,
            ErrorKind::Conflict => 409,
            ErrorKind::Locked => 423,
            ErrorKind::Quota | ErrorKind::Full => 507,
            ErrorKind::Busy | ErrorKind::ChunksGone => 503,
            ErrorKind::Internal => {
                tracing::error!(error = %self, "WebDAV request failed");
                return (500, "internal error: the server's log has the cause".to_owned());
            }
        };
        (status, self.to_string())
    }

    /// Whether the external key service is the cause. The message is for the user.
    pub fn is_from_key_service(&self) -> bool {
        matches!(self, Self::Keyring(KeyringError::Unavailable(_) | KeyringError::Refused(_)))
    }

    /// The metadata service's reason, if it rejected a command.
    pub fn rejection(&self) -> Option<&Rejection> {
        if let Self::Engine(EngineError::Rejected(rejection)) = self { Some(rejection) } else { None }
    }
}

impl From<MetaError> for GatewayError {
    fn from(error: MetaError) -> Self {
        Self::Engine(error.into())
    }
}

impl From<Rejection> for GatewayError {
    fn from(rejection: Rejection) -> Self {
        Self::Engine(rejection.into())
    }
}

fn meta_kind(error: &MetaError) -> ErrorKind {
    // A member refuses a query that it does not know yet, which ends with its upgrade.
    let is_temporary = error.is_passing() || matches!(error, MetaError::Stopped | MetaError::Refused(_));
    if is_temporary { ErrorKind::Busy } else { ErrorKind::Internal }
}

fn engine_kind(error: &EngineError) -> ErrorKind {
    match error {
        EngineError::Rejected(rejection) => rejection_kind(rejection),
        EngineError::Meta(error) => meta_kind(error),
        EngineError::Full => ErrorKind::Full,
        EngineError::Gone => ErrorKind::NotFound,
        EngineError::BelowQuorum { .. } | EngineError::Busy | EngineError::ShuttingDown => ErrorKind::Busy,
        EngineError::BackupUnavailable | EngineError::DisksUnreachable { .. } => ErrorKind::Busy,
        EngineError::OtherKey => ErrorKind::Invalid,
        EngineError::Body(_)
        | EngineError::Stalled
        | EngineError::TooLarge
        | EngineError::Unreadable(_)
        | EngineError::Archive(_)
        | EngineError::Kv(_)
        | EngineError::CacheDir { .. }
        | EngineError::Spool(_)
        | EngineError::Thread(_) => ErrorKind::Internal,
    }
}

fn rejection_kind(rejection: &Rejection) -> ErrorKind {
    match rejection {
        Rejection::Overtaken { .. } => ErrorKind::Conflict,
        Rejection::ChunkGone(_) | Rejection::SegmentGone => ErrorKind::ChunksGone,
        Rejection::NoSuchBucket | Rejection::NoSuchKey | Rejection::NoSuchVersion => ErrorKind::NotFound,
        Rejection::BucketExists => ErrorKind::Exists,
        Rejection::RequestExpired => ErrorKind::Busy,
        Rejection::OverQuota | Rejection::OverLimit(_) => ErrorKind::Quota,
        Rejection::Full => ErrorKind::Full,
        Rejection::Superseded | Rejection::WrongPartition => ErrorKind::Busy,
        Rejection::BucketNotEmpty
        | Rejection::BadKey
        | Rejection::PreconditionFailed
        | Rejection::NoSuchUpload
        | Rejection::InvalidPart(_)
        | Rejection::InvalidPartOrder
        | Rejection::PartTooSmall(_)
        | Rejection::TooLarge
        | Rejection::StaleEpoch { .. }
        | Rejection::NoSuchPg
        | Rejection::BelowQuorum
        | Rejection::Tombstoned
        | Rejection::NoSuchPack
        | Rejection::PackInUse
        | Rejection::NoSuchDevice
        | Rejection::PoolExists
        | Rejection::CollectionStopped(_)
        | Rejection::NeedsClusterVersion(_)
        | Rejection::Malformed
        | Rejection::ClusterExists
        | Rejection::BadToken
        | Rejection::TokenExpired
        | Rejection::RolesNotAllowed
        | Rejection::NameTaken
        | Rejection::NoSuchHost
        | Rejection::PgMoving(_)
        | Rejection::NotYourDevice
        | Rejection::NotReplaceable
        | Rejection::IsMarker
        | Rejection::Locked
        | Rejection::BucketState
        | Rejection::IdentitiesChanged => ErrorKind::Invalid,
    }
}
