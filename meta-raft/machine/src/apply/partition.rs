//! A partition's own part in a partitioned cluster: its limits of responsibility, and its copies of the root's records.

use super::{Step, Tx};
use crate::{
    cluster_version,
    command::{Command, Outcome, PartitionChange, Rejection},
    keys,
    partitions::{self, Kind},
    query,
    records::{ARCHIVE_BUCKET, ARCHIVE_DOMAIN, Allowance, AuditRetention, Bucket, Device, Duty, Mirror},
    scope::{Scope, Scoped},
};
use holdfast_core::{
    ids::{BucketId, PartitionId, PoolId},
    kv::View,
};
use std::collections::BTreeMap;

impl<V: View + ?Sized> Tx<'_, V> {
    /// Rejects a command that belongs to another partition.
    pub(super) fn check_scope(&self, command: &Command) -> Step<()> {
        if self.header.cluster_version < cluster_version::PARTITIONS {
            return Ok(());
        }
        let own = self.header.partition();
        let is_own = if let Command::TombstonePacks { packs } | Command::DeletePacks { packs } = command {
            // Success lets a disk delete the shards, and another partition's packs are all unknown here.
            packs.iter().all(|pack| pack.partition() == own)
        } else if let Command::CreateBucket { name, .. } | Command::MakeBucket { name, .. } = command {
            name == ARCHIVE_BUCKET || (own.is_root() && partitions::route(&self.kv, name)?.is_none())
        } else if let Command::RegisterPack(pack) = command {
            pack.id.partition() == own && (pack.domain == ARCHIVE_DOMAIN || pack.domain.partition() == own)
        } else {
            !matches!(command.scope(), Scope::In(id) if id != own)
        };
        if is_own { Ok(()) } else { Err(Rejection::WrongPartition.into()) }
    }

    pub(super) fn change_partition(&mut self, change: PartitionChange) -> Step<Outcome> {
        let (own, barred) = (self.header.partition(), partitions::number(&self.kv, &Kind::Barred.key(""))?);
        match change {
            PartitionChange::Found(id) => self.found_partition(id)?,
            PartitionChange::Mirror { .. }
            | PartitionChange::MakeBucket { .. }
            | PartitionChange::Bar { .. }
                if own.is_root() =>
            {
                return Err(Rejection::WrongPartition.into());
            }
            PartitionChange::Mirror { revision, mirror } => self.mirror(revision, mirror)?,
            PartitionChange::MakeBucket { route, name, chunker, config } => {
                if route.partition != own
                    || (route.ticket <= barred && query::bucket(&self.kv, &name)?.is_none())
                {
                    return Err(Rejection::WrongPartition.into());
                }
                return self.create_bucket(name, own.domain(PoolId::FIRST), chunker, config);
            }
            PartitionChange::Bar { name, ticket } => {
                if query::bucket(&self.kv, &name)?.is_some() {
                    return Err(Rejection::BucketExists.into());
                }
                self.put_number(Kind::Barred.key(""), barred.max(ticket));
            }
            PartitionChange::ResetBar { ticket } => self.put_number(Kind::Barred.key(""), ticket),
            PartitionChange::RenameBucket { bucket, name } => self.rename_bucket(bucket, name)?,
            PartitionChange::Allow { owner, was, now } => self.allow(&owner, *was, *now)?,
        }
        Ok(Outcome::Done)
    }

    fn found_partition(&mut self, id: PartitionId) -> Step<()> {
        if id.is_root() || self.header.next_bucket != 1 || query::authority(&self.kv)?.is_some() {
            return Err(Rejection::PreconditionFailed.into());
        }
        let first = id.counters().start;
        (self.header.next_bucket, self.header.next_node, self.header.next_version) = (first, first, first);
        Ok(())
    }

    fn mirror(&mut self, revision: u64, mirror: Mirror) -> Step<()> {
        let (known_revision, known) = partitions::mirror(&self.kv)?;
        if revision != known_revision {
            return Err(Rejection::PreconditionFailed.into());
        }
        self.put_number(Kind::MirrorRevision.key(""), revision + 1);
        let mut unnamed = BTreeMap::from_iter(known.devices);
        for (id, device) in mirror.devices {
            let old = unnamed.remove(&id);
            if old.as_ref().is_some_and(|old| old.incarnation != device.incarnation) {
                self.raise_epochs_on(id)?;
            }
            if old.as_ref() != Some(&device) {
                self.write(keys::device(id), &device);
            }
        }
        // A recovered root may have lost a device that this partition uses. Its shards are rebuilt, unless it registers again.
        for (id, device) in unnamed {
            self.write(keys::device(id), &Device { duty: Duty::Removed, ..device });
        }
        known.device_classes.into_iter().for_each(|(id, _)| self.kv.delete(keys::device_class(id)));
        for (id, class) in mirror.device_classes {
            self.kv.put(keys::device_class(id), class.into_bytes());
        }
        let AuditRetention { max_age_ms, max_entries } = mirror.audit_retention;
        self.set_audit_retention(Some(max_age_ms), Some(max_entries)).map(drop)
    }

    fn rename_bucket(&mut self, id: BucketId, name: String) -> Step<()> {
        let old = self.kv.get(&keys::bucket(id))?.ok_or(Rejection::NoSuchBucket)?;
        let bucket =
            query::bucket(&self.kv, &String::from_utf8_lossy(&old))?.ok_or(Rejection::NoSuchBucket)?;
        if query::bucket(&self.kv, &name)?.is_some() || partitions::route(&self.kv, &name)?.is_some() {
            return Err(Rejection::BucketExists.into());
        }
        let config = self.config(id)?;
        self.index_bucket(&bucket.name, Some(&config), None);
        self.kv.delete(keys::bucket_name(&bucket.name));
        self.index_bucket(&name, None, Some(&config));
        self.kv.put(keys::bucket(id), name.clone().into_bytes());
        self.write(keys::bucket_name(&name), &Bucket { name, ..bucket });
        Ok(())
    }

    fn allow(&mut self, owner: &str, was: Allowance, now: Allowance) -> Step<()> {
        if partitions::owner_state(&self.kv, owner)?.allowance != was {
            return Err(Rejection::PreconditionFailed.into());
        }
        // The root's limits are the originals.
        if !self.header.partition().is_root() {
            self.set_quota(owner, now.quota)?;
            self.set_caps(owner, now.caps)?;
        }
        self.write(Kind::Elsewhere.key(owner), &now.elsewhere);
        Ok(())
    }
}
