//! Chooses what a partition is recovered from: this host's copy or the archive, whichever is newer.

use super::{
    archive::{self, Found},
    remove,
};
use crate::system::{SystemError, io_at, refuse};
use holdfast_core::ids::{DeviceId, PartitionId, PoolId};
use holdfast_kv::{Family, durable};
use holdfast_meta_raft_machine::{
    ask::{Question, TopologyNow},
    query,
};
use holdfast_meta_raft_server::{MetaConfig, MetaError, Restore, survive};
use std::{collections::BTreeSet, fs, path::PathBuf};

/// A directory that is removed when it is dropped.
struct Scratch(PathBuf);

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = remove(&self.0) {
            tracing::warn!(%error, "cannot remove a temporary copy of the metadata");
        }
    }
}

/// The chosen state of a partition. The host's own copy is unchanged until [`Self::install`].
pub struct Source {
    pub partition: PartitionId,
    config: MetaConfig,
    /// `None` if the host's copy was chosen.
    archived: Option<(Restore, Scratch)>,
}

impl Source {
    /// Compares the copy in `config.dir` with the archive.
    ///
    /// # Errors
    /// If the archive is unreadable, unless the host has a copy and `accept_missing` is set. The next start replaces the
    /// archive, so what only it holds would be lost.
    pub async fn choose(
        partition: PartitionId,
        config: MetaConfig,
        found: Result<&Found, &SystemError>,
        accept_missing: bool,
    ) -> Result<Self, SystemError> {
        let own = applied_index(&config)?;
        let scratch = Scratch(match partition.is_root() {
            // The root's directory may be a mount point, and a rename cannot leave that.
            true => config.dir.join("archive.partial"),
            false => config.dir.with_extension("partial"),
        });
        remove(&scratch.0)?;
        let restored = match found {
            Ok(found) => {
                let into = MetaConfig { dir: scratch.0.clone(), ..config.clone() };
                archive::restore(found, &into).await.map_err(|error| error.to_string())
            }
            Err(error) => Err(error.to_string()),
        };
        let Some(own) = own else {
            return Ok(Self { partition, config, archived: Some((restored.or_else(refuse)?, scratch)) });
        };
        let problem = match (&restored, found) {
            (Err(cause), _) => Some(cause.as_str()),
            (Ok(state), Ok(found)) if may_continue_unseen(found, state.state())? => {
                Some("its newest part may be on unreachable devices")
            }
            (Ok(_), _) => None,
        };
        if let Some(cause) = problem {
            let text = format!("cannot read the whole archive of partition {partition}: {cause}");
            if !accept_missing {
                return refuse(format!(
                    "{text}. Check that all other hosts with disks are running. With --accept-missing the recovery \
                     continues, and loses what this host has missed: objects, encryption keys and revocations"
                ));
            }
            println!("Warning: {text}. What this host has missed is lost, revocations too.");
        }
        let archived = restored.ok().filter(|state| state.applied() > own).map(|state| (state, scratch));
        let chosen = if archived.is_some() { "the archive, which is newer" } else { "this copy" };
        println!("This host's copy of partition {partition} ends at log entry {own}. Using {chosen}.");
        Ok(Self { partition, config, archived })
    }

    /// The archive's state, if that was chosen.
    pub fn archived(&self) -> Option<&Family> {
        self.archived.as_ref().map(|(restore, _)| restore.state())
    }

    /// Makes the chosen state the host's copy, with the host as its only voter.
    pub fn install(self) -> Result<(), SystemError> {
        let Some((restore, scratch)) = self.archived else { return Ok(survive(&self.config)?) };
        restore.finish(self.config.member)?;
        // The root's directory also holds the other partitions, so only its own files are replaced.
        let dir = &self.config.dir;
        let replace = || {
            durable::create_dir(dir)?;
            for name in ["watermark", "db"] {
                if dir.join(name).exists() {
                    fs::rename(dir.join(name), scratch.0.join(format!("{name}.replaced")))?;
                }
            }
            fs::rename(scratch.0.join("db"), dir.join("db"))?;
            durable::sync_dir(dir)
        };
        replace().map_err(io_at(dir))
    }
}

/// The last log entry in this host's copy, if it has one.
pub fn applied_index(config: &MetaConfig) -> Result<Option<u64>, MetaError> {
    let Some(state) = Restore::peek(config)? else { return Ok(None) };
    Ok(query::header(&state)?.map(|header| header.applied_index))
}

/// Whether a piece of the archive can have been written to unreachable devices only.
fn may_continue_unseen(found: &Found, state: &Family) -> Result<bool, MetaError> {
    let reached: BTreeSet<DeviceId> = found.devices.ids().collect();
    let quorum = found.contents.pool.profile.write_quorum();
    Ok(TopologyNow {}.answer(state)?.pgs.iter().any(|(id, group)| {
        id.pool() == PoolId::FIRST
            && group.devices.iter().filter(|id| !reached.contains(id)).count() >= quorum
    }))
}
