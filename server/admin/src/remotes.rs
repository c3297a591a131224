//! Other clusters, to which buckets may be copied.

use crate::{Admin, AdminError};
use holdfast_gateway_identity::{change, targets::Remote};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Another cluster.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RemoteShown {
    pub name: String,
    /// Where its S3 is.
    pub url: String,
    pub region: String,
    /// As whom it is spoken to.
    pub access_key: String,
    /// The users, and the groups as `group:NAME`, whose buckets may be copied there, beside the system's owner.
    pub users: Vec<String>,
    /// How rules for replication name a bucket there.
    pub destination: String,
}

impl From<Remote> for RemoteShown {
    fn from(remote: Remote) -> Self {
        let Remote { name, url, region, access_key, users, .. } = remote;
        let destination = format!("arn:aws:s3:{name}::BUCKET");
        Self { name, url, region, access_key, users, destination }
    }
}

/// Another cluster to be made known.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct RemoteOrder {
    pub name: String,
    /// `http://` or `https://` and a host.
    pub url: String,
    pub region: String,
    pub access_key: String,
    pub secret_key: String,
    #[serde(default)]
    pub users: Vec<String>,
}

impl Admin {
    /// Other clusters.
    pub async fn remotes(&self) -> Result<Vec<RemoteShown>, AdminError> {
        let meta = self.metadata();
        let identities = holdfast_gateway_identity::current(&meta).await?;
        let stored = identities.records.values_below::<Remote>("remote/");
        Ok(stored.map(RemoteShown::from).collect())
    }

    /// Makes another cluster known, or changes how it is reached.
    pub async fn create_remote(&self, order: RemoteOrder) -> Result<RemoteShown, AdminError> {
        let meta = self.metadata();
        let RemoteOrder { name, url, region, access_key, secret_key, users } = order;
        let remote = Remote { name, url, region, access_key, secret_key, users };
        change::put_remote(&meta, &remote).await?;
        Ok(remote.into())
    }

    /// Forgets another cluster. What is to be copied there waits until there is one of that name again.
    pub async fn delete_remote(&self, name: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        change::delete_remote(&meta, &name).await?;
        Ok(())
    }
}
