//! The contents of a restored state, and the hardware that it needs.

use super::choice::{show_duration, show_time};
use bytesize::ByteSize;
use holdfast_core::{kv::KvError, topology::FailureDomain};
use holdfast_gateway_backup::PackCheck;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::kms::{KmsKey, Wrapper};
use holdfast_kv::Family;
use holdfast_meta_raft_machine::{
    query,
    records::{ARCHIVE_BUCKET, Pool},
};

pub struct Summary {
    pub time_ms: u64,
    pub packs: PackCheck,
    /// Vault wraps a version of an encryption key.
    pub needs_vault: bool,
    buckets: u64,
    objects: u64,
    bytes: u64,
    users: usize,
    /// Only the root partition has users.
    is_root: bool,
}

impl Summary {
    pub fn of(state: &Family, time_ms: u64, packs: PackCheck) -> Result<Self, KvError> {
        let identities = query::identities(state)?;
        let needs_vault = identities
            .iter()
            .filter(|(name, _)| name.starts_with("kms/"))
            .filter_map(|(_, text)| serde_json::from_str::<KmsKey>(text).ok())
            .any(|key| key.versions.iter().any(|version| version.wrapper == Wrapper::Vault));
        let users = identities.iter().filter(|(name, _)| name.starts_with("user/")).count();
        let is_root = query::header(state)?.is_none_or(|header| header.partition().is_root());
        let mut summary =
            Self { is_root, time_ms, packs, needs_vault, buckets: 0, objects: 0, bytes: 0, users };
        for bucket in query::buckets(state)?.iter().filter(|bucket| bucket.name != ARCHIVE_BUCKET) {
            let usage = query::usage(state, bucket.id)?.unwrap_or_default();
            summary.buckets += 1;
            summary.objects += usage.objects;
            summary.bytes += usage.bytes;
        }
        Ok(summary)
    }

    pub fn print(&self) {
        let age = show_duration(unix_ms().saturating_sub(self.time_ms));
        println!("  Time:     {} ({age} ago)", show_time(self.time_ms));
        if self.is_root {
            println!("  Users:    {}", self.users);
        }
        println!("  Buckets:  {}", self.buckets);
        println!("  Objects:  {} ({})", self.objects, ByteSize(self.bytes));
        let PackCheck { packs, bytes, missing, .. } = self.packs;
        println!("  Packs:    {packs} ({} without parity), {missing} missing", ByteSize(bytes));
    }
}

pub struct RestoredPool {
    pub pool: Pool,
    /// The storage class. The first pool has none.
    pub class: Option<String>,
    pub device_class: Option<String>,
}

/// All pools, beginning with the first one.
pub fn pools(state: &Family) -> Result<Vec<RestoredPool>, KvError> {
    let first = query::pool(state)?.map(|pool| RestoredPool { pool, class: None, device_class: None });
    let others = query::class_pools(state)?.into_iter().map(|(_, of)| RestoredPool {
        pool: of.pool,
        class: Some(of.class),
        device_class: of.devices,
    });
    Ok(first.into_iter().chain(others).collect())
}

impl RestoredPool {
    /// A sentence with the least hardware on which the pool keeps its profile.
    pub fn needs(&self) -> String {
        let Pool { profile, domain, .. } = self.pool;
        let name = self.class.as_ref().map_or("The pool".to_owned(), |class| format!("The pool of {class}"));
        let kind =
            self.device_class.as_ref().map(|class| format!(" of the class {class}")).unwrap_or_default();
        let spread = match domain {
            FailureDomain::Device => String::new(),
            FailureDomain::Node | FailureDomain::Rack | FailureDomain::Zone => format!(
                " in {} or more {domain}s, counting at most {} in each",
                profile.total().div_ceil(profile.parity()),
                profile.parity()
            ),
        };
        format!("{name} ({profile}) needs {} disks{kind}{spread}.", profile.total())
    }
}
