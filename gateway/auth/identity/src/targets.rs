//! Outside systems that an operator has registered: webhooks and brokers for events, and remote clusters for replication.

mod broker;
pub mod minio;

pub use broker::{BrokerAddress, BrokerKind, Exchange, RedisFormat, Sasl};
use holdfast_gateway_common::s3_client::store_address;
use holdfast_meta_raft_machine::{ask::BackupPackAccess, records::BackupTarget};
use holdfast_meta_raft_server::{Meta, MetaError};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The format of the events that a webhook or broker gets: Amazon S3's or MinIO's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum EventFormat {
    #[default]
    S3,
    Minio,
}

/// A webhook of operators', as the metadata keeps it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub name: String,
    pub url: String,
    /// A webhook's bearer token, or a broker's password or token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    #[serde(default)]
    pub format: EventFormat,
}

/// The URL and the token can be secrets.
impl std::fmt::Debug for Webhook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Webhook").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Webhook {
    /// Where its record is among the identities.
    pub fn path(name: &str) -> String {
        format!("webhook/{name}")
    }
}

/// Another cluster, as operators made it known.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remote {
    pub name: String,
    /// Where its S3 is.
    pub url: String,
    pub region: String,
    pub access_key: String,
    pub secret_key: String,
    /// The users, and the groups as `group:NAME`, whose buckets may be copied there, beside the system's owner.
    #[serde(default)]
    pub users: Vec<String>,
}

impl Remote {
    /// Where its record is among the identities.
    pub fn path(name: &str) -> String {
        format!("remote/{name}")
    }

    /// Whether buckets of this owner may be copied there; the system's owner has no name.
    pub fn serves(&self, owner: &str) -> bool {
        owner.is_empty() || self.users.iter().any(|user| user == owner)
    }
}

/// Why replication does not write to a bucket for which [`holds_backup`] is true.
pub const BACKUP_BUCKET_REFUSAL: &str = "the bucket holds this cluster's backup. Replicate to another bucket";

/// Whether two remotes' URLs name the same store.
pub fn is_same_store(a: &str, b: &str) -> bool {
    let origin = |url: &str| reqwest::Url::parse(url).ok().map(|url| store_address(&url).origin());
    origin(a) == origin(b)
}

/// The S3 target of the cluster's backup.
pub(crate) struct BackupBucket {
    pub remote: String,
    pub url: String,
    pub bucket: String,
}

pub(crate) async fn backup_bucket(meta: &Meta) -> Result<Option<BackupBucket>, MetaError> {
    // Unlike the whole settings, a gateway may read this.
    let backup = match meta.ask(BackupPackAccess {}).await {
        // A member of an older release does not know the question, and its cluster has no backup.
        Err(MetaError::Refused(_)) => None,
        answer => answer?,
    };
    Ok(backup.and_then(|backup| match backup.target {
        BackupTarget::S3 { remote, bucket, .. } => {
            Some(BackupBucket { remote, url: backup.access?.url, bucket })
        }
        BackupTarget::Directory { .. } => None,
    }))
}

/// Whether the cluster's backup is in `bucket` of the store at `url`. Several remotes can have that URL.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn holds_backup(meta: &Meta, url: &str, bucket: &str) -> Result<bool, MetaError> {
    Ok(backup_bucket(meta).await?.is_some_and(|used| used.bucket == bucket && is_same_store(&used.url, url)))
}
