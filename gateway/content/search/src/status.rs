//! The state of each gateway's index, which it publishes as a record of the cluster, and the request to rebuild.

use holdfast_core::{
    ids::{HostId, NodeId},
    roles::Role,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_convert::{Capabilities, Refusal};
use holdfast_gateway_identity::{
    IdentityError,
    attached::{self, Attached, Holder},
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};

/// Holds a number that rises with each request.
const REBUILD: &str = "search-rebuild";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IndexState {
    #[default]
    Off,
    WaitingForUpgrade,
    /// Another gateway writes the shared index. The counts are in its status.
    Standby,
    /// The first pass over some bucket has not ended.
    Building,
    /// Every bucket is in the index. Recent changes and texts may still wait.
    UpToDate,
    Failing,
}

impl IndexState {
    pub const ALL: [Self; 6] =
        [Self::Off, Self::WaitingForUpgrade, Self::Standby, Self::Building, Self::UpToDate, Self::Failing];

    /// A stable name for APIs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::WaitingForUpgrade => "waiting_for_upgrade",
            Self::Standby => "standby",
            Self::Building => "building",
            Self::UpToDate => "up_to_date",
            Self::Failing => "failing",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct IndexStatus {
    /// The gateway's name.
    pub host: String,
    /// `off`, `tantivy` or `opensearch`.
    pub engine: String,
    pub state: IndexState,
    /// Why the index is failing, or why texts are postponed.
    pub error: Option<String>,
    pub files: u64,
    pub files_with_text: u64,
    /// Journal records that are not read yet.
    pub waiting_changes: u64,
    pub waiting_texts: u64,
    /// Files that wait for OCR; 0 while that is not available.
    pub waiting_scans: u64,
    pub unreadable_count: u64,
    /// The unreadable files that were saved last.
    pub unreadable: Vec<(NodeId, Refusal)>,
    pub index_bytes: u64,
    pub capabilities: Capabilities,
    /// When the status last changed. An idle gateway does not renew it.
    pub updated_ms: u64,
}

fn name_of(host: HostId) -> String {
    format!("search/{host}")
}

/// The status of each gateway that has published one.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn of_gateways(meta: &Meta) -> Result<Vec<IndexStatus>, IdentityError> {
    let topology = meta.shared_topology().await?;
    let wanted: Vec<(Holder, String)> = topology
        .hosts
        .iter()
        .filter(|(_, host)| !host.revoked && host.roles.has(Role::Gateway))
        .map(|(id, _)| (Holder::Cluster, name_of(*id)))
        .collect();
    Ok(attached::get_many::<IndexStatus>(meta, &wanted).await?.into_iter().flatten().collect())
}

/// Makes every gateway discard its index and build it again. A gateway that is off does so when it starts.
///
/// # Errors
/// If the metadata service does not answer, or the cluster is being upgraded.
pub async fn request_rebuild(meta: &Meta) -> Result<(), IdentityError> {
    let raise = |number: &mut Option<u64>| -> Result<(), IdentityError> {
        *number = Some(unix_ms().max(number.unwrap_or(0).saturating_add(1)));
        Ok(())
    };
    Attached::new(meta, Holder::Cluster).update(REBUILD, raise).await
}

/// The number of the latest request to rebuild, or 0.
pub(crate) async fn rebuild_number(meta: &Meta) -> Result<u64, IdentityError> {
    Ok(Attached::new(meta, Holder::Cluster).get::<u64>(REBUILD).await?.unwrap_or(0))
}

pub(crate) async fn publish(meta: &Meta, host: HostId, status: &IndexStatus) -> Result<(), IdentityError> {
    Attached::new(meta, Holder::Cluster).put(&name_of(host), status).await
}
