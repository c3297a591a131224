//! The errors of the admin service.

use holdfast_gateway_bucket::create::CreateError;
use holdfast_gateway_identity::IdentityError;
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::command::Rejection;
use holdfast_meta_raft_server::MetaError;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use utoipa::ToSchema;

/// The class of an error. It decides the HTTP status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    Invalid,
    Unauthenticated,
    Forbidden,
    NotFound,
    /// The request is valid, but the cluster's state does not allow it.
    Conflict,
    TooLarge,
    /// The same request may succeed later.
    Unavailable,
    Internal,
}

/// The stable name of an error. Later releases can add codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = ErrorCode)]
pub enum Code {
    InvalidRequest,
    Unauthenticated,
    Forbidden,
    ReadOnly,
    /// The operation needs the operator identity or the admin socket.
    LocalOnly,
    NotFound,
    UnknownRoute,
    BucketNotFound,
    DeviceNotFound,
    HostNotFound,
    UserNotFound,
    Conflict,
    AlreadyExists,
    /// A bucket holds objects, a device or host holds shards, or a group owns spaces.
    NotEmpty,
    NoPool,
    /// The devices cannot hold the erasure profile.
    LayoutImpossible,
    LimitReached,
    QuorumAtRisk,
    UpgradeRequired,
    /// Administrators cannot take away their own access.
    OwnAccount,
    /// A declared state contradicts the cluster.
    StateConflict,
    TooLarge,
    Unavailable,
    MetadataUnavailable,
    HostUnreachable,
    Internal,
}

impl Code {
    pub fn kind(self) -> ErrorKind {
        match self {
            Self::InvalidRequest => ErrorKind::Invalid,
            Self::Unauthenticated => ErrorKind::Unauthenticated,
            Self::Forbidden | Self::ReadOnly | Self::LocalOnly => ErrorKind::Forbidden,
            Self::NotFound
            | Self::UnknownRoute
            | Self::BucketNotFound
            | Self::DeviceNotFound
            | Self::HostNotFound
            | Self::UserNotFound => ErrorKind::NotFound,
            Self::Conflict
            | Self::AlreadyExists
            | Self::NotEmpty
            | Self::NoPool
            | Self::LayoutImpossible
            | Self::LimitReached
            | Self::QuorumAtRisk
            | Self::UpgradeRequired
            | Self::OwnAccount
            | Self::StateConflict => ErrorKind::Conflict,
            Self::TooLarge => ErrorKind::TooLarge,
            Self::Unavailable | Self::MetadataUnavailable | Self::HostUnreachable => ErrorKind::Unavailable,
            Self::Internal => ErrorKind::Internal,
        }
    }
}

/// A failed operation: a code for programs, and a message for people.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{message}")]
pub struct AdminError {
    code: Code,
    message: String,
}

impl AdminError {
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(Code::InvalidRequest, message)
    }

    pub fn code(&self) -> Code {
        self.code
    }

    pub fn kind(&self) -> ErrorKind {
        self.code.kind()
    }
}

pub(crate) fn fail<T>(code: Code, message: impl Into<String>) -> Result<T, AdminError> {
    Err(AdminError::new(code, message))
}

impl From<MetaError> for AdminError {
    fn from(error: MetaError) -> Self {
        let is_retryable = error.is_passing() || matches!(error, MetaError::Stopped);
        Self::new(if is_retryable { Code::MetadataUnavailable } else { Code::Internal }, error.to_string())
    }
}

impl From<Rejection> for AdminError {
    #[expect(clippy::wildcard_enum_match_arm, reason = "most rejections concern objects and packs")]
    fn from(rejection: Rejection) -> Self {
        let code = match rejection {
            Rejection::Malformed => Code::InvalidRequest,
            Rejection::NoSuchBucket => Code::BucketNotFound,
            Rejection::NoSuchDevice => Code::DeviceNotFound,
            Rejection::NoSuchHost => Code::HostNotFound,
            Rejection::NoSuchPg => Code::NotFound,
            Rejection::BucketExists | Rejection::PoolExists | Rejection::NameTaken => Code::AlreadyExists,
            Rejection::BucketNotEmpty => Code::NotEmpty,
            Rejection::NeedsClusterVersion(_) => Code::UpgradeRequired,
            _ => Code::Conflict,
        };
        Self::new(code, rejection.to_string())
    }
}

impl From<IdentityError> for AdminError {
    fn from(error: IdentityError) -> Self {
        let code = match error {
            IdentityError::Meta(error) => return error.into(),
            IdentityError::Exists(_) => Code::AlreadyExists,
            IdentityError::Unknown("user") => Code::UserNotFound,
            IdentityError::Unknown(_) => Code::NotFound,
            IdentityError::Invalid(_) => Code::InvalidRequest,
            IdentityError::Busy(_) => Code::Unavailable,
        };
        Self::new(code, error.to_string())
    }
}

impl From<CreateError> for AdminError {
    fn from(error: CreateError) -> Self {
        let code = match error {
            CreateError::InvalidName => Code::InvalidRequest,
            CreateError::NeedsUpgrade => Code::UpgradeRequired,
            CreateError::Exists(_) => Code::AlreadyExists,
            CreateError::Engine(EngineError::Meta(error)) => return error.into(),
            CreateError::Engine(_) => Code::Conflict,
        };
        Self::new(code, error.to_string())
    }
}
