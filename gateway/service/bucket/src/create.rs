//! Creates a bucket. The S3 API, the files API, the admin API and `holdfast apply` all use this module.
//!
//! The caller authorizes the request and checks that the owner exists.

use crate::{
    ErrorKind, GatewayError,
    buckets::{LARGE_CHUNKS_NEED_UPGRADE, is_valid_name, supports_chunker},
};
use holdfast_boxed::boxed;
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{PoolId, RequestId},
};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    command::{Command, Rejection, Request},
    records::BucketConfig,
};
use holdfast_meta_raft_server::{Meta, MetaError};
use thiserror::Error;

/// The rule of [`is_valid_name`], for error messages that begin with "the name".
pub const NAME_RULE: &str = "must have 3 to 63 lower-case letters, digits, hyphens and dots, begin and end with a letter or \
    digit, have no two dots in a row, and not be an IP address";

/// A bucket to create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewBucket {
    pub name: String,
    /// The chunk size, which cannot be changed later.
    pub chunker: ChunkerProfile,
    /// The owner and the initial settings.
    pub config: BucketConfig,
}

/// Why a bucket was not created.
#[derive(Debug, Error)]
pub enum CreateError {
    #[error("the name {NAME_RULE}")]
    InvalidName,
    #[error("{LARGE_CHUNKS_NEED_UPGRADE}")]
    NeedsUpgrade,
    #[error("a bucket or space named {0} already exists: choose another name")]
    Exists(String),
    /// The metadata service is unavailable, or rejected the command for another reason.
    #[error(transparent)]
    Engine(#[from] EngineError),
}

/// Who sends the command to the metadata service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    /// With a request ID, a command that is resent after a lost reply succeeds. Without one it fails with
    /// [`CreateError::Exists`].
    Gateway(Option<RequestId>),
    /// A metadata member or the operator identity, which may send only `MakeBucket`.
    Administrator,
}

/// Validates and creates a bucket.
///
/// # Errors
/// See [`CreateError`].
#[boxed]
pub async fn create_bucket(meta: &Meta, new: NewBucket, sender: Sender) -> Result<(), CreateError> {
    let (name, chunker) = (new.name.clone(), new.chunker);
    let request = new.into_request(sender)?;
    if !supports_chunker(meta, chunker).await? {
        return Err(CreateError::NeedsUpgrade);
    }
    match meta.request(request).await?.accepted() {
        Ok(_) => Ok(()),
        Err(Rejection::BucketExists) => Err(CreateError::Exists(name)),
        Err(rejection) => Err(CreateError::Engine(rejection.into())),
    }
}

impl NewBucket {
    /// A bucket with the standard chunk size.
    pub fn new(name: String, config: BucketConfig) -> Self {
        Self { name, chunker: ChunkerProfile::V1, config }
    }

    fn into_request(self, sender: Sender) -> Result<Request, CreateError> {
        let Self { name, chunker, config } = self;
        if !is_valid_name(&name) {
            return Err(CreateError::InvalidName);
        }
        let domain = PoolId::FIRST.domain();
        // Every cluster version accepts `CreateBucket`.
        let command = if sender != Sender::Administrator && config == BucketConfig::default() {
            Command::CreateBucket { name, domain, chunker }
        } else {
            Command::MakeBucket { name, domain, chunker, config }
        };
        let id = match sender {
            Sender::Gateway(id) => id,
            Sender::Administrator => None,
        };
        Ok(Request { id, command })
    }
}

impl From<MetaError> for CreateError {
    fn from(error: MetaError) -> Self {
        Self::Engine(error.into())
    }
}

impl From<CreateError> for GatewayError {
    fn from(error: CreateError) -> Self {
        match error {
            CreateError::Engine(error) => Self::Engine(error),
            CreateError::Exists(_) => Self::new(ErrorKind::Exists, error.to_string()),
            CreateError::InvalidName | CreateError::NeedsUpgrade => {
                Self::new(ErrorKind::Invalid, error.to_string())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(name: &str, config: BucketConfig) -> Result<Command, CreateError> {
        NewBucket::new(name.to_owned(), config)
            .into_request(Sender::Gateway(None))
            .map(|request| request.command)
    }

    #[test]
    fn invalid_and_internal_names_are_rejected() {
        for name in ["", "ab", "Photos", "-photos", "a..b", "192.0.2.1", ".system", &"a".repeat(64)] {
            let error = command(name, BucketConfig::default()).expect_err(name);
            assert!(matches!(error, CreateError::InvalidName), "{name}");
            assert_eq!(GatewayError::from(error).kind(), ErrorKind::Invalid);
        }
    }

    #[test]
    fn default_settings_use_the_command_that_every_cluster_version_accepts() {
        let expected = Command::CreateBucket {
            name: "photos".to_owned(),
            domain: PoolId::FIRST.domain(),
            chunker: ChunkerProfile::V1,
        };
        assert_eq!(command("photos", BucketConfig::default()).expect("the name is valid"), expected);
    }

    #[test]
    fn the_owner_and_the_settings_are_set_by_the_same_command() {
        let config = BucketConfig { owner: "ann".to_owned(), object_lock: true, ..BucketConfig::default() };
        let expected = Command::MakeBucket {
            name: "photos".to_owned(),
            domain: PoolId::FIRST.domain(),
            chunker: ChunkerProfile::V1,
            config: config.clone(),
        };
        assert_eq!(command("photos", config).expect("the name is valid"), expected);
    }
}
