//! `--keep-disks`: brings the site before the last takeover back with the shards on its disks.
//!
//! Its devices serve again, and each placement group gets the devices that it had there. The refill then downloads only the
//! packs that they lack, and their other shards are deleted as orphans.

use super::{destination::Destination, take_over::submit_batches};
use crate::{
    recover::partitions::config_of,
    system::{SystemError, io_at, refuse},
};
use holdfast_core::{
    history::is_same_site,
    ids::{HostId, NodeId, PartitionId},
    kv::KvError,
    text::in_one_line,
};
use holdfast_gateway_backup::Recovery;
use holdfast_kv::{Family, durable};
use holdfast_meta_raft_machine::{
    ask::{HeaderNow, SettingsNow},
    backup,
    command::Command,
    history, nodes, query,
    records::{ARCHIVE_BUCKET, Change, Duty, Settings, Version},
    restore::Former,
};
use holdfast_meta_raft_server::{MemberId, Meta, MetaConfig, MetaError, Restore};
use holdfast_server_config::flags::RecoverArgs;
use holdfast_storage_node_server::{DeviceError, Superblock};
use std::collections::{BTreeMap, BTreeSet};

/// Lists the files that only the former site has, in its data directory.
const UNSAVED_FILE: &str = "unsaved-files.txt";

/// The manual has the operator copy those files there.
const RESCUED_BUCKET: &str = "rescued";

const JOURNAL_PAGE: u64 = 500;

/// Unsaved files that the message names.
const NAMED_MAX: usize = 10;

const OTHERWISE: &str = "If another site has just taken over, start it, run \"holdfast backup wait\" there, and try again. \
                         Otherwise restore onto empty disks, without --keep-disks. Nothing was changed";

/// The return of a former site. The default is a restore onto empty disks.
#[derive(Default)]
pub struct Return {
    parts: BTreeMap<PartitionId, Former>,
    /// The recoveries that the former site has had, and the restored state has not.
    missed_recoveries: u64,
}

/// The changes that the former site made after the takeover's recovery point.
#[derive(Default)]
struct Unsaved {
    /// `BUCKET/KEY` of each file that was written or moved, still exists, and has no copy in the backup.
    files: BTreeSet<String>,
    copied: u64,
    changes: u64,
    /// The partitions of which this host has no metadata.
    unknown: Vec<String>,
}

/// Whether the restored state has a file in its place, or in the bucket for rescued files. A copy may have another ETag.
fn has_copy(recovery: &Recovery, (bucket, key): (&str, &[u8]), own: &Version) -> Result<bool, KvError> {
    let rescued_key = [bucket.as_bytes(), b"/", key].concat();
    for state in recovery.parts().map(|part| part.state.state()) {
        let find = |name, key| {
            query::bucket(state, name)?.map_or(Ok(None), |bucket| query::object(state, bucket.id, key))
        };
        if find(bucket, key)?.is_some_and(|copy| (copy.bytes, copy.etag) == (own.bytes, own.etag))
            || find(RESCUED_BUCKET, &rescued_key)?
                .is_some_and(|copy| copy.bytes == own.bytes && copy.modified_ms >= own.modified_ms)
        {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Unsaved {
    fn add(&mut self, state: &Family, after: u64, recovery: &Recovery) -> Result<(), KvError> {
        for bucket in query::buckets(state)?.into_iter().filter(|bucket| bucket.name != ARCHIVE_BUCKET) {
            let mut end = query::usage(state, bucket.id)?.unwrap_or_default().journal_next;
            let mut written: BTreeMap<NodeId, Vec<u8>> = BTreeMap::new();
            while end > 0 {
                let start = end.saturating_sub(JOURNAL_PAGE);
                let page = query::journal(state, bucket.id, start, (end - start) as usize)?.records;
                let later =
                    page.into_iter().rev().filter(|(number, line)| *number < end && line.index > after);
                let before = self.changes;
                for (_, line) in later {
                    self.changes += 1;
                    if matches!(line.change, Change::Put | Change::Move) {
                        written.entry(line.node).or_insert(line.key);
                    }
                }
                end = if self.changes - before == end - start { start } else { 0 };
            }
            for (node, key) in written {
                // A folder above it may have been renamed since.
                let key = nodes::key_of(state, node)?.map_or(key, |(_, key)| key);
                let Some(own) = query::object(state, bucket.id, &key)? else { continue };
                if has_copy(recovery, (&bucket.name, &key), &own)? {
                    self.copied += 1;
                } else {
                    self.files.insert(in_one_line(&format!(
                        "{}/{}",
                        bucket.name,
                        String::from_utf8_lossy(&key)
                    )));
                }
            }
        }
        Ok(())
    }

    /// Says what would be lost, and how to keep it.
    fn describe(&self, destination: &Destination) -> Result<String, SystemError> {
        let mut text = match self.changes {
            0 => "this site did not hand over, but this host knows of no change of files after its last checkpoint.".to_owned(),
            changes => format!("this site made {changes} changes of files after its last checkpoint."),
        };
        if !self.unknown.is_empty() {
            text += &format!(
                " It cannot tell for partition {}, of which it has no metadata.",
                self.unknown.join(", ")
            );
        }
        if self.copied > 0 {
            text += &format!(" The backup has copies of {} files that it wrote.", self.copied);
        }
        let (path, lines) =
            (destination.data().join(UNSAVED_FILE), self.files.iter().map(|name| format!("{name}\n")));
        durable::replace(&path, String::from_iter(lines).as_bytes(), 0o600).map_err(io_at(&path))?;
        if !self.files.is_empty() {
            text +=
                &format!(" {} lists the {} files that no other site has:", path.display(), self.files.len());
            self.files.iter().take(NAMED_MAX).for_each(|name| text += &format!("\n  {name}"));
        }
        Ok(text)
    }
}

impl Return {
    /// Checks that this host is of the former site, and that the operator accepts what that site would lose.
    pub fn plan(
        recovery: &Recovery,
        destination: &Destination,
        args: &RecoverArgs,
    ) -> Result<Self, SystemError> {
        if let Some(lost) = recovery.lost.first() {
            return refuse(format!(
                "partition {} cannot be restored from the backup, and this site's disks may have its last copy: restore onto \
                 other disks, without --keep-disks. Nothing was changed",
                lost.id
            ));
        }
        let mut parts = BTreeMap::new();
        for part in recovery.parts() {
            parts.extend(
                Former::read(part.state.state())
                    .map_err(MetaError::from)?
                    .map(|former| (part.origin.id, former)),
            );
        }
        let Some(Former { site, .. }) = parts.get(&PartitionId::ROOT) else {
            return refuse(format!(
                "the backup knows no former site: no other site has taken it over and written a checkpoint, or an older release \
                 did. {OTHERWISE}"
            ));
        };
        let restored = recovery.root.state.state();
        let devices = BTreeMap::from_iter(query::devices(restored).map_err(MetaError::from)?);
        let mut disks = Vec::new();
        for dir in destination.devices()? {
            disks.extend(Superblock::read(&dir).map_err(DeviceError::from)?);
        }
        let is_former = |disk: &Superblock| {
            site.devices.contains(&disk.slot)
                && devices.get(&disk.slot).is_some_and(|known| known.incarnation == disk.incarnation)
        };
        let config =
            MetaConfig::new(destination.former_metadata(), MemberId(HostId::LOCAL.0), false, rand::random());
        let root = Restore::peek(&config)?;
        let epoch_of = |state: &Family| {
            history::head(state).map(|head| head.map_or(0, |head| head.epoch)).map_err(MetaError::from)
        };
        let (epoch, own_epoch) = (epoch_of(restored)?, root.as_ref().map(epoch_of).transpose()?);
        let own = root.as_ref().map(backup::settings).transpose().map_err(MetaError::from)?.flatten();
        if own.as_ref().is_some_and(|own| {
            own.refilling && own.generation > recovery.root.origin.chain().checkpoint.generation
        }) {
            return refuse("this host was restored already: start it");
        }
        let is_other = own.is_some_and(|own| own.generation.site != site.site)
            || own_epoch.is_some_and(|own| !is_same_site(own, epoch));
        if is_other || !disks.is_empty() && !disks.iter().any(is_former) {
            return refuse(format!(
                "this host is not of the site from which the backup was last taken over. {OTHERWISE}"
            ));
        }
        if disks.is_empty() && destination.is_single() {
            return refuse(
                "this host has no disks with data: mount them, or restore without --keep-disks. Nothing was changed",
            );
        }
        drop(root);

        let mut unsaved = Unsaved::default();
        for (id, former) in &parts {
            match Restore::peek(&if id.is_root() { config.clone() } else { config_of(&config, *id) })? {
                Some(state) => unsaved.add(&state, former.site.index, recovery).map_err(MetaError::from)?,
                None => unsaved.unknown.push(id.to_string()),
            }
        }
        if unsaved.changes > 0 || !site.had_handed_over {
            let text = unsaved.describe(destination)?;
            if !args.discard_unsaved {
                return refuse(format!(
                    "{text}\nNothing was changed. To keep such files, start this site away from its clients and copy them to the \
                     bucket {RESCUED_BUCKET}: see docs/operations/sites.md. When no file that you need is listed, pass --discard-unsaved"
                ));
            }
            println!("Discarding: {text}");
        }
        Ok(Self { parts, missed_recoveries: own_epoch.map_or(0, |own| own.saturating_sub(epoch)) })
    }

    /// The number by which the epoch must rise, so that the metadata is newer than the marks on the disks.
    pub fn recoveries(&self) -> u64 {
        1 + self.missed_recoveries
    }

    /// Lets the former site's devices serve. Their shards may have decayed, so it also asks for a scrub.
    pub async fn revive_devices(&self, root: &Meta) -> Result<(), SystemError> {
        let Some(former) = self.parts.get(&PartitionId::ROOT) else { return Ok(()) };
        let (was, header) =
            (root.ask(SettingsNow {}).await?, root.ask(HeaderNow {}).await?.unwrap_or_default());
        let scrub = Command::SetSettings {
            settings: Settings { scrub_asked_ms: header.clock_ms, ..was.clone() },
            was,
        };
        let serve = former.site.devices.iter().map(|id| Command::SetDuty { id: *id, duty: Duty::Serving });
        submit_batches(root, serve.chain([scrub]).collect()).await
    }

    /// Call it for each partition, once it knows the revived devices.
    pub async fn reassign_groups(&self, id: PartitionId, meta: &Meta) -> Result<(), SystemError> {
        let Some(former) = self.parts.get(&id) else { return Ok(()) };
        let epochs = BTreeMap::from_iter(meta.topology().await?.pgs.iter().map(|(id, pg)| (*id, pg.epoch)));
        submit_batches(meta, former.reassignments(|id| epochs.get(&id).copied())).await
    }
}
