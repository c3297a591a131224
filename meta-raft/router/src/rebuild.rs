//! Makes the directory agree with the partitions after a recovery, in which each lost a different part of its last changes.

use crate::{Contended, Groups, ROOT, Router};
use futures::future::try_join_all;
use holdfast_core::ids::PartitionId;
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, BucketsAfter, HeaderNow, ShareListing},
    command::{Command, ConfigChange, DirectoryChange, PartitionChange, ShareChange},
    people::ShareFilter,
    records::{ARCHIVE_BUCKET, Bucket},
};
use std::collections::BTreeSet;

/// Changes that are submitted together.
const AT_ONCE: usize = 256;

/// A change that the operator should know of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Repair {
    /// Two buckets had one name, and this was the older.
    Renamed { from: String, to: String },
    /// The root has lost the owner, so the bucket went to the root account. A new user with that name must not get it.
    Orphaned { bucket: String, owner: String },
    /// The root has lost the guest.
    Unshared { bucket: String, guest: String },
}

impl<G: Groups> Router<'_, G> {
    /// Rebuilds routes and presence. `exists` tells whether the root knows a user or a group. Nothing else may run meanwhile.
    pub async fn rebuild_directory(
        &self,
        exists: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Vec<Repair>, G::Error> {
        let (partitions, mut repairs) = (self.ready().await?, Vec::new());
        let ticket = self.0.ask(ROOT, HeaderNow {}).await?.map_or(0, |header| header.next_bucket - 1);
        let mut buckets = Vec::new();
        for id in &partitions {
            buckets.extend(self.buckets_of(*id).await?);
        }
        self.rename_duplicates(&mut buckets, &mut repairs).await?;
        let (mut changes, mut owners) = (Vec::new(), BTreeSet::new());
        for (Bucket { id, name, .. }, mut owner) in buckets {
            let partition = id.partition();
            if partition.is_root() {
                continue;
            }
            if !owner.is_empty()
                && !exists(&owner)
                && !self.presence(&owner).await?.owner_in.contains(&partition)
            {
                self.apply(
                    partition,
                    Command::ConfigureBucket { bucket: id, change: ConfigChange::Owner(String::new()) },
                )
                .await?;
                repairs.push(Repair::Orphaned { bucket: name.clone(), owner: std::mem::take(&mut owner) });
            }
            owners.insert((owner, partition));
            changes.push(DirectoryChange::RestoreRoute { name, partition });
        }
        changes.extend(
            owners.into_iter().map(|(owner, partition)| DirectoryChange::NoteOwner { owner, partition }),
        );
        for partition in partitions.into_iter().filter(|id| !id.is_root()) {
            // A creator may still hold a ticket that the root has lost.
            self.apply(partition, PartitionChange::ResetBar { ticket }.into()).await?;
            let guests = self.guests_of(partition, exists, &mut repairs).await?;
            changes.extend(guests.into_iter().map(|guest| DirectoryChange::NoteGuest { guest, partition }));
        }
        for some in changes.chunks(AT_ONCE) {
            let notes: Vec<_> = some.iter().map(|change| self.note(change.clone())).collect();
            try_join_all(notes).await?;
        }
        Ok(repairs)
    }

    async fn apply(&self, partition: PartitionId, command: Command) -> Result<(), G::Error> {
        self.0.step(partition, command).await?.accepted().map(drop).map_err(|_| Contended.into())
    }

    /// A partition's buckets with their owners.
    async fn buckets_of(&self, partition: PartitionId) -> Result<Vec<(Bucket, String)>, G::Error> {
        let mut found: Vec<(Bucket, String)> = Vec::new();
        loop {
            let after = found.last().map_or(ARCHIVE_BUCKET, |(bucket, _)| &bucket.name).to_owned();
            let (page, more) = self.0.ask(partition, BucketsAfter { owner: None, after }).await?;
            found.extend(page.into_iter().map(|(bucket, config)| (bucket, config.owner)));
            if !more {
                return Ok(found);
            }
        }
    }

    async fn rename_duplicates(
        &self,
        buckets: &mut [(Bucket, String)],
        repairs: &mut Vec<Repair>,
    ) -> Result<(), G::Error> {
        buckets.sort_by_key(|(bucket, _)| std::cmp::Reverse(bucket.created_ms));
        let mut taken = BTreeSet::new();
        for (bucket, _) in buckets {
            if !taken.insert(bucket.name.clone()) {
                let to = format!("recovered-{:016x}", self.0.random());
                self.apply(
                    bucket.id.partition(),
                    PartitionChange::RenameBucket { bucket: bucket.id, name: to.clone() }.into(),
                )
                .await?;
                repairs.push(Repair::Renamed { from: std::mem::replace(&mut bucket.name, to.clone()), to });
            }
        }
        Ok(())
    }

    /// The guests of a partition's shares. The shares of guests whom the root has lost are removed.
    async fn guests_of(
        &self,
        partition: PartitionId,
        exists: &(dyn Fn(&str) -> bool + Sync),
        repairs: &mut Vec<Repair>,
    ) -> Result<BTreeSet<String>, G::Error> {
        let (mut guests, filter) =
            (BTreeSet::new(), ShareFilter { limit: u32::MAX, ..ShareFilter::default() });
        for share in self.0.ask(partition, ShareListing { filter }).await? {
            if exists(&share.guest) {
                guests.insert(share.guest);
            } else if let Some(bucket) = self.0.ask(partition, BucketNamed { name: share.bucket }).await? {
                let change = ShareChange::Remove { path: share.path, guest: share.guest.clone() };
                // Removing one share can remove a suspended one with the same path, so a rejection is no fault.
                self.0.step(partition, Command::ChangeShares { bucket: bucket.id, change }).await?;
                repairs.push(Repair::Unshared { bucket: bucket.name, guest: share.guest });
            }
        }
        Ok(guests)
    }
}
