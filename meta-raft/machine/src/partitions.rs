//! The keys and queries of [partitions](crate::records::Partition).

use crate::{
    audit_log,
    keys::{self, Table},
    people,
    query::{self, read},
    quotas,
    records::{Allowance, BucketRoute, Mirror, OwnerUse, Partition, Presence, Record},
};
use holdfast_core::{
    ids::PartitionId,
    kv::{KvError, View, prefix_end, scan_prefix},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, ops::ControlFlow};

/// Owners in one page of [`unsettled`].
const OWNERS_PAGE: usize = 256;

/// The root's records of all partitions. It is empty in a cluster that never had a second one.
pub type Partitions = BTreeMap<PartitionId, Partition>;

/// The parts of [`Table::Partition`]. The values are stored.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Kind {
    Record = b'p',
    Route = b'r',
    Presence = b'u',
    /// Owners whose allowances must be refreshed, each with a stamp.
    Unsettled = b'd',
    /// The number of the last audit entry that was imported from each partition.
    Imported = b'a',
    /// The highest barred ticket.
    Barred = b'b',
    MirrorRevision = b'm',
    Elsewhere = b'e',
}

impl Kind {
    pub(crate) fn key(self, name: impl AsRef<[u8]>) -> Vec<u8> {
        [&keys::table(Table::Partition)[..], &[self as u8], name.as_ref()].concat()
    }

    pub(crate) fn key_of(self, id: PartitionId) -> Vec<u8> {
        self.key([u8::from(id)])
    }
}

pub(crate) fn number(view: &(impl View + ?Sized), key: &[u8]) -> Result<u64, KvError> {
    crate::attached::counter(view, key)
}

/// # Errors
/// Like every query here: if the state cannot be read.
pub fn all(view: &(impl View + ?Sized)) -> Result<Partitions, KvError> {
    let mut found = Partitions::new();
    // The numbers have no gaps.
    for id in PartitionId::all() {
        let Some(record) = read(view, &Kind::Record.key_of(id))? else { break };
        found.insert(id, record);
    }
    Ok(found)
}

pub fn route(view: &(impl View + ?Sized), name: &str) -> Result<Option<BucketRoute>, KvError> {
    read(view, &Kind::Route.key(name))
}

/// The names of the buckets in a partition other than the root.
pub fn routed_to(view: &(impl View + ?Sized), id: PartitionId) -> Result<Vec<String>, KvError> {
    let (prefix, mut names) = (Kind::Route.key(""), Vec::new());
    for (key, value) in scan_prefix(view, &prefix, usize::MAX)? {
        if BucketRoute::from_bytes(&value)?.partition == id {
            names.push(String::from_utf8_lossy(&key[prefix.len()..]).into_owned());
        }
    }
    Ok(names)
}

pub fn presence(view: &(impl View + ?Sized), subject: &str) -> Result<Presence, KvError> {
    Ok(read(view, &Kind::Presence.key(subject))?.unwrap_or_default())
}

pub(crate) fn elsewhere(view: &(impl View + ?Sized), owner: &str) -> Result<OwnerUse, KvError> {
    Ok(read(view, &Kind::Elsewhere.key(owner))?.unwrap_or_default())
}

/// An owner in one partition. This is a wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerState {
    pub allowance: Allowance,
    pub used: OwnerUse,
}

pub fn owner_state(view: &(impl View + ?Sized), owner: &str) -> Result<OwnerState, KvError> {
    let (account, status) = (people::account(view, owner)?, quotas::cap_status(view, owner)?);
    let (quota, elsewhere) = (account.map(|account| account.quota), elsewhere(view, owner)?);
    Ok(OwnerState {
        allowance: Allowance { quota, caps: status.configured, elsewhere },
        used: OwnerUse { bytes: account.map_or(0, |account| account.used), counts: status.used },
    })
}

/// A page of the owners after `after` whose allowances must be refreshed, each with its stamp.
pub fn unsettled(view: &dyn View, after: &str) -> Result<Vec<(String, u64)>, KvError> {
    let (prefix, mut found) = (Kind::Unsettled.key(""), Vec::new());
    view.scan(&Kind::Unsettled.key(format!("{after}\0")), &prefix_end(&prefix), &mut |key, value| {
        let owner = String::from_utf8_lossy(&key[prefix.len()..]).into_owned();
        found.push((owner, keys::tail(value).map_or(0, u64::from_be_bytes)));
        if found.len() < OWNERS_PAGE { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok(found)
}

/// The mirrored records as this state has them, and their revision.
pub fn mirror(view: &(impl View + ?Sized)) -> Result<(u64, Mirror), KvError> {
    let (devices, device_classes) = (query::devices(view)?, query::device_classes(view)?);
    let mirror = Mirror { devices, device_classes, audit_retention: audit_log::state(view)?.retention };
    Ok((number(view, &Kind::MirrorRevision.key(""))?, mirror))
}

pub fn imported(view: &(impl View + ?Sized), partition: PartitionId) -> Result<u64, KvError> {
    number(view, &Kind::Imported.key_of(partition))
}
