//! Chooses what a partition is recovered from: this host's copy or the archive, whichever is newer.

use super::{
    SKIPPED_EPOCHS,
    archive::{self, Found, MORE_DEVICES},
    remove,
    witnesses::Witnesses,
};
use crate::system::{SystemError, io_at, refuse};
use holdfast_core::ids::{DeviceId, PartitionId, PgId, PoolId};
use holdfast_kv::{Family, durable};
use holdfast_meta_raft_machine::{
    ask::{Question, TopologyNow},
    history, query,
    records::Pg,
};
use holdfast_meta_raft_server::{MetaConfig, MetaError, Restore, survive};
use std::{collections::BTreeSet, fs, io, path::PathBuf};

const DATABASE: &str = "db";

/// The host's database while the archive's takes its place.
const REPLACED: &str = "db.replaced";

/// Holds the log entry at which the last recovery began. Later entries are not those of the archive of that time.
const RECOVERED_AT: &str = "recovered-at";

const LEFT_OUT: &str = "an earlier recovery of this host has left them out. Only --from-devices takes them, and it drops \
                        all that was written since that recovery";

const FORKED: &str =
    "it has another history than this host's copy, because one of them was reverted or cloned";

const START_OTHERS: &str = " Check that all other hosts with disks are running. One that has lost its DATA directory first \
                            needs \"holdfast recover --from-devices --identity-only\".";

const GET_IT_BACK: &str = " To get it back, do not start this host: start all others with disks, move DATA/meta away, and \
                           use --from-devices.";

/// A directory that is removed when it is dropped.
struct Scratch(PathBuf);

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = remove(&self.0) {
            tracing::warn!(%error, "cannot remove a temporary copy of the metadata");
        }
    }
}

/// What happens if the host has a copy, and changes in the archive may be left out.
#[derive(Clone, Copy)]
pub enum OnGap {
    Refuse,
    /// Warns if the archive is readable, but may continue on unreachable devices. That is usual for replicas on lost hosts.
    RefuseIfUnreadable,
    Warn,
    /// The archive is not read.
    KeepCopy,
}

/// The chosen state of a partition. The host's own copy is unchanged until [`Self::install`].
pub struct Source {
    pub partition: PartitionId,
    config: MetaConfig,
    /// The last log entry that the chosen state shares with the lost members.
    index: u64,
    /// The highest term that a witness has seen.
    seen_term: u64,
    /// `None` if the host's copy was chosen.
    archived: Option<(Restore, Scratch)>,
}

impl Source {
    /// Compares the copy in `config.dir` with the archive.
    ///
    /// # Errors
    /// If changes in the archive may be left out, unless the host has a copy and `on_gap` allows it. The next start
    /// replaces the archive, so they would be lost.
    pub async fn choose(
        partition: PartitionId,
        config: MetaConfig,
        found: Result<&Found, &SystemError>,
        on_gap: OnGap,
        witnesses: &mut Witnesses,
    ) -> Result<Self, SystemError> {
        let (own, seen_term) = (own_state(&config)?, witnesses.term(partition));
        if let (Some(own), OnGap::KeepCopy) = (&own, on_gap) {
            witnesses.compare(partition, own)?;
            return Ok(Self { partition, config, index: position(own)?.0, seen_term, archived: None });
        }
        let scratch = Scratch(match partition.is_root() {
            // The root's directory may be a mount point, and a rename cannot leave that.
            true => config.dir.join("archive.partial"),
            false => config.dir.with_extension("partial"),
        });
        remove(&scratch.0)?;
        let into = MetaConfig { dir: scratch.0.clone(), ..config.clone() };
        let restored = match found {
            Ok(found) => archive::restore(found, &into).await.map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        let Some(own) = own else {
            let restore = restored.or_else(refuse)?;
            witnesses.compare(partition, restore.state())?;
            let index = restore.applied();
            return Ok(Self { partition, config, index, seen_term, archived: Some((restore, scratch)) });
        };

        let ((mut index, own_groups), is_unreadable) = (position(&own)?, restored.is_err());
        let (mut newer, mut problem) = (None, restored.as_ref().err().cloned());
        if let (Ok(restore), Ok(found)) = (restored, found) {
            let groups = position(restore.state())?.1;
            if may_continue_unseen(found, &groups) {
                problem = Some("its newest part may be on unreachable devices".to_owned());
            }
            if was_recovered_since(&own_groups, &groups) {
                let recorded = fs::read_to_string(config.dir.join(RECOVERED_AT));
                index = recorded.ok().and_then(|text| text.parse().ok()).unwrap_or(0);
                if restore.applied() > index {
                    problem = Some(LEFT_OUT.to_owned());
                }
            } else if !includes(&own, restore.state())? && !includes(restore.state(), &own)? {
                problem = Some(FORKED.to_owned());
            } else if restore.applied() > index {
                newer = Some(restore);
            }
        }
        if let Some(cause) = problem {
            let cause = cause.trim_end_matches(MORE_DEVICES);
            let text = format!("cannot take all changes from the archive of partition {partition}: {cause}");
            let advice = |advice| if cause == LEFT_OUT { "" } else { advice };
            let refuses = match on_gap {
                OnGap::Refuse => true,
                OnGap::RefuseIfUnreadable => is_unreadable || cause == FORKED,
                OnGap::Warn | OnGap::KeepCopy => false,
            };
            if refuses {
                return refuse(format!(
                    "{text}.{} With --accept-missing the recovery continues, and loses what this host has missed: \
                     objects, encryption keys and revocations",
                    advice(if cause == FORKED { GET_IT_BACK } else { START_OTHERS })
                ));
            }
            witnesses.warn(&format!(
                "{text}. What this host has missed is lost, revocations too.{}",
                advice(GET_IT_BACK)
            ));
        }
        witnesses.compare(partition, newer.as_ref().map_or(&own, Restore::state))?;
        let chosen = if newer.is_some() { "the archive, which is newer" } else { "this copy" };
        println!(
            "This host's copy of partition {partition} has the log up to entry {index}. Using {chosen}."
        );
        let index = newer.as_ref().map_or(index, Restore::applied);
        Ok(Self { partition, config, index, seen_term, archived: newer.map(|restore| (restore, scratch)) })
    }

    /// The archive's state, if that was chosen.
    pub fn archived(&self) -> Option<&Family> {
        self.archived.as_ref().map(|(restore, _)| restore.state())
    }

    /// Makes the chosen state the host's copy, with the host as its only voter.
    pub fn install(self) -> Result<(), SystemError> {
        let dir = &self.config.dir;
        if let Some((mut restore, scratch)) = self.archived {
            restore.saw_term(self.seen_term);
            restore.finish(self.config.member)?;
            // The root's directory also holds the other partitions, so only its own files are replaced.
            let replace = || {
                durable::create_dir(dir)?;
                unless_missing(fs::remove_file(dir.join("watermark")))?;
                unless_missing(fs::rename(dir.join(DATABASE), dir.join(REPLACED)))?;
                fs::rename(scratch.0.join(DATABASE), dir.join(DATABASE))?;
                durable::sync_dir(dir)
            };
            replace().map_err(io_at(dir))?;
        } else {
            survive(&self.config, self.seen_term)?;
        }
        remove(&dir.join(REPLACED))?;
        durable::replace(&dir.join(RECOVERED_AT), self.index.to_string().as_bytes(), 0o600)
            .map_err(io_at(dir))
    }
}

fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

/// This host's copy of a partition, if it has a state. An interrupted replacement is undone first.
pub fn own_state(config: &MetaConfig) -> Result<Option<Family>, SystemError> {
    let (database, replaced) = (config.dir.join(DATABASE), config.dir.join(REPLACED));
    if replaced.exists() && !database.exists() {
        fs::rename(&replaced, &database).map_err(io_at(&replaced))?;
    }
    let Some(state) = Restore::peek(config)? else { return Ok(None) };
    Ok(query::header(&state).map_err(MetaError::from)?.map(|_| state))
}

/// Whether `state` has the last change of `other`.
fn includes(state: &Family, other: &Family) -> Result<bool, MetaError> {
    Ok(history::head(other)?.map_or(Ok(true), |head| history::contains(state, &head.mark))?)
}

type Groups = Vec<(PgId, Pg)>;

/// A state's last log entry and its placement groups.
fn position(state: &Family) -> Result<(u64, Groups), MetaError> {
    let index = query::header(state)?.map_or(0, |header| header.applied_index);
    Ok((index, TopologyNow {}.answer(state)?.pgs))
}

/// Whether a recovery has changed the copy and not the archive. Their log entries are then not comparable. Only a recovery
/// skips epochs.
fn was_recovered_since(own: &Groups, archived: &Groups) -> bool {
    own.iter().any(|(id, own)| {
        let archived = archived.iter().find(|(other, _)| other == id);
        archived.is_some_and(|(_, archived)| own.epoch.0 > archived.epoch.0 + SKIPPED_EPOCHS / 2)
    })
}

/// Whether a piece of the archive can have been written to unreachable devices only.
fn may_continue_unseen(found: &Found, groups: &Groups) -> bool {
    let reached: BTreeSet<DeviceId> = found.devices.ids().collect();
    let quorum = found.contents.pool.profile.write_quorum();
    groups.iter().any(|(id, group)| {
        id.pool() == PoolId::FIRST
            && group.devices.iter().filter(|id| !reached.contains(id)).count() >= quorum
    })
}
