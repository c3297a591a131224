//! What a destination has shown that it keeps, as one of the cluster's attached records.
//!
//! Replication learns it by reading its own copies back. A test object would stay for ever in a locked bucket.

use super::Destination;
use holdfast_meta_raft_machine::{
    ask::AttachedValues,
    attached::{AttachedChange, Edit, Expect, Holder},
    cluster_version::ATTACHED_RECORDS,
    command::{Command, Request},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use serde::{Deserialize, Serialize};

/// `None` until a copy has needed it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Abilities {
    pub versions: Option<bool>,
    pub tags: Option<bool>,
    pub locks: Option<bool>,
}

fn name_of(to: &Destination) -> String {
    format!("replication-abilities/{}", to.short())
}

/// # Errors
/// If the metadata service does not answer.
pub async fn read(meta: &Meta, to: &Destination) -> Result<Abilities, MetaError> {
    if !meta.has_version(ATTACHED_RECORDS).await? {
        return Ok(Abilities::default());
    }
    let text =
        meta.ask(AttachedValues { wanted: vec![(Holder::Cluster, name_of(to))] }).await?.pop().flatten();
    Ok(text.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default())
}

/// Adds what was `seen` to the record.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn record(meta: &Meta, to: &Destination, seen: Abilities) -> Result<(), MetaError> {
    let known = read(meta, to).await?;
    let now = Abilities {
        versions: seen.versions.or(known.versions),
        tags: seen.tags.or(known.tags),
        locks: seen.locks.or(known.locks),
    };
    if now != known {
        let edit = Edit { name: name_of(to), expect: Expect::Any, value: serde_json::to_string(&now).ok() };
        let change = AttachedChange::Edit { holder: Holder::Cluster, edits: vec![edit] };
        // A refusal must not stop the replication.
        meta.request(Request::idempotent(Command::Attached(Box::new(change)))).await?;
    }
    Ok(())
}
