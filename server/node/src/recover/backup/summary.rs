//! The contents of a restored state, and the hardware that it needs.

use bytesize::ByteSize;
use holdfast_core::{kv::KvError, topology::FailureDomain};
use holdfast_gateway_backup::{BackupError, PackCheck, Part, Recovery, Wanted, show_time};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::kms::{KmsKey, Wrapper};
use holdfast_kv::Family;
use holdfast_meta_raft_machine::{
    query,
    records::{ARCHIVE_BUCKET, Pool},
};
use std::time::Duration;

/// A recovery point of this age belongs to a site or a disk that is no longer in use.
const STALE_MS: u64 = 24 * 60 * 60 * 1000;

/// A duration in whole seconds.
pub fn show_duration(ms: u64) -> String {
    humantime::format_duration(Duration::from_secs(ms / 1000)).to_string()
}

/// The sums of all partitions.
#[derive(Default)]
pub struct Summary {
    pub time_ms: u64,
    pub packs: PackCheck,
    /// Vault wraps a version of an encryption key.
    pub needs_vault: bool,
    buckets: u64,
    objects: u64,
    bytes: u64,
    users: usize,
    /// The number of packs in each partition.
    pub packs_by_part: Vec<u64>,
}

impl Summary {
    pub async fn of(recovery: &Recovery) -> Result<Self, BackupError> {
        let identities = query::identities(recovery.root.state.state())?;
        let needs_vault = identities
            .iter()
            .filter(|(name, _)| name.starts_with("kms/"))
            .filter_map(|(_, text)| serde_json::from_str::<KmsKey>(text).ok())
            .any(|key| key.versions.iter().any(|version| version.wrapper == Wrapper::Vault));
        let users = identities.iter().filter(|(name, _)| name.starts_with("user/")).count();
        let mut summary = Self { time_ms: recovery.time_ms(), needs_vault, users, ..Self::default() };
        for Part { origin, state } in recovery.parts() {
            // A listing of all packs would take far longer than the rest of a promotion.
            let packs = match origin.packs_found_ms.is_some() {
                true => PackCheck::default(),
                false => origin.repository.check_packs(state.state()).await?,
            };
            summary.add(state.state(), packs)?;
        }
        Ok(summary)
    }

    fn add(&mut self, state: &Family, packs: PackCheck) -> Result<(), KvError> {
        for bucket in query::buckets(state)?.iter().filter(|bucket| bucket.name != ARCHIVE_BUCKET) {
            let usage = query::usage(state, bucket.id)?.unwrap_or_default();
            self.buckets += 1;
            self.objects += usage.objects;
            self.bytes += usage.bytes;
        }
        self.packs_by_part.push(packs.packs);
        self.packs.packs += packs.packs;
        self.packs.bytes += packs.bytes;
        self.packs.missing += packs.missing;
        self.packs.first_missing.extend(packs.first_missing);
        Ok(())
    }

    pub fn print(&self, recovery: &Recovery, wanted: &Wanted) {
        match *wanted {
            Wanted::Time(at_ms) if self.time_ms < at_ms => {
                println!(
                    "The backup does not cover {}. The nearest earlier time is {}.",
                    show_time(at_ms),
                    show_time(self.time_ms)
                );
            }
            Wanted::Newest if unix_ms().saturating_sub(self.time_ms) > STALE_MS => {
                println!(
                    "Warning: the recovery point is more than a day old. If the site is running, check its backup."
                );
            }
            Wanted::Newest | Wanted::Time(_) | Wanted::Point(_) => {}
        }
        if recovery.parts().any(|part| part.origin.has_later_stamps) {
            println!(
                "Note: the site's clock was wrong for a while, so this point includes changes that are dated later."
            );
        }
        let age = show_duration(unix_ms().saturating_sub(self.time_ms));
        println!("  Time:     {} ({age} ago)", show_time(self.time_ms));
        println!("  Point:    {}", recovery.point());
        println!("  Users:    {}", self.users);
        println!("  Buckets:  {}", self.buckets);
        println!("  Objects:  {} ({})", self.objects, ByteSize(self.bytes));
        let PackCheck { packs, bytes, missing, .. } = self.packs;
        if let Some(found_ms) = recovery.parts().filter_map(|part| part.origin.packs_found_ms).min() {
            println!(
                "  Packs:    {missing} missing when they were last listed, {} ago",
                show_duration(unix_ms().saturating_sub(found_ms))
            );
        } else {
            println!("  Packs:    {packs} ({} without parity), {missing} missing", ByteSize(bytes));
        }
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
