//! The setting that reserves permanent deletion in a bucket for administrators.

use crate::{Admin, AdminError, buckets::find, submit};
use holdfast_meta_raft_machine::{
    cluster_version::RESTORABLE_DELETES,
    command::{Command, ConfigChange, Rejection},
    trash::PURGE_RESERVED,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PurgePolicy {
    /// Only administrators may purge the trash, and only the root key may delete versions through S3.
    pub administrators_only: bool,
}

impl Admin {
    /// Who may delete permanently in a bucket.
    pub async fn purge_policy(&self, name: String) -> Result<PurgePolicy, AdminError> {
        let view = find(&self.metadata(), &name).await?;
        Ok(PurgePolicy { administrators_only: view.config.documents.contains_key(PURGE_RESERVED) })
    }

    /// Changes who may delete permanently in a bucket.
    pub async fn set_purge_policy(
        &self,
        name: String,
        policy: PurgePolicy,
    ) -> Result<PurgePolicy, AdminError> {
        let meta = self.metadata();
        if !meta.has_version(RESTORABLE_DELETES).await? {
            return Err(Rejection::NeedsClusterVersion(RESTORABLE_DELETES).into());
        }
        let view = find(&meta, &name).await?;
        let change =
            ConfigChange::Document(PURGE_RESERVED.to_owned(), policy.administrators_only.then(String::new));
        submit(&meta, Command::ConfigureBucket { bucket: view.bucket.id, change }).await?;
        Ok(policy)
    }
}
