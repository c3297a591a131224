//! The setting that reserves permanent deletion in a bucket for administrators.

use crate::{Admin, AdminError, buckets::find};
use holdfast_meta_raft_machine::trash::PURGE_RESERVED;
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
        self.set_value(&name, "purge_reserved", &policy.administrators_only.to_string()).await?;
        Ok(policy)
    }
}
