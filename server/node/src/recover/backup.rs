//! `holdfast recover --from-backup`: restores a cluster's metadata onto other hardware. The packs follow after the first start.
//!
//! Nothing is written to the backup before the replay has succeeded and the packs have been found.

mod choice;
mod destination;
mod drill;
mod parts;
mod summary;
mod take_over;

use super::{Recovering, SKIPPED_HOSTS, recovery_key, restore_root_key, start};
use crate::system::{SystemError, refuse, told_to_stop};
use bytesize::ByteSize;
use choice::show_time;
use destination::Destination;
use holdfast_core::ids::HostId;
use holdfast_gateway_backup::{Catalog, PackCheck, Repository, store::Location};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_archive::{RecoveryKey, backup::OpenedKeys};
use holdfast_meta_raft_machine::{
    backup, query,
    records::{Backup, Checkpoint, Generation},
    restore::{self, NewSite},
};
use holdfast_meta_raft_server::{MemberId, MetaConfig, MetaError, Restore};
use holdfast_server_config::flags::RecoverArgs;
use std::{fmt::Display, path::Path};
use summary::Summary;
use take_over::TakeOver;

/// Later generations for which host ids are skipped. Ids must stay small.
const GENERATIONS_SKIPPED_MAX: u32 = 100;

const VAULT_NEEDED: &str = "Vault wraps encryption keys of this backup. Encrypted objects can be read only with a Vault \
                            that has the same transit key, and with the vault_ settings in each host's configuration file.";

fn failed(error: impl Display) -> SystemError {
    SystemError::Cluster(error.to_string())
}

/// Restores from the backup at `url`, or runs a drill.
pub async fn run(url: &str, args: &RecoverArgs, operator: &Path) -> Result<(), SystemError> {
    let work = async {
        if args.drill {
            return drill::run(&Source::open(url, args).await?, args).await;
        }
        let destination = Destination::of(args, operator)?;
        restore(&Source::open(url, args).await?, &destination, args).await
    };
    tokio::select! {
        result = Box::pin(work) => result,
        () = told_to_stop() => refuse("interrupted: run the same command again"),
    }
}

/// An unlocked backup, and the checkpoint to restore.
struct Source {
    location: Location,
    repository: Repository,
    recovery: RecoveryKey,
    keys: OpenedKeys,
    catalog: Catalog,
    checkpoint: Checkpoint,
    at: Option<u64>,
}

impl Source {
    async fn open(url: &str, args: &RecoverArgs) -> Result<Self, SystemError> {
        let Some(key) = &args.key else { return refuse("pass the recovery key with --key FILE") };
        let recovery = recovery_key(key)?;
        let location = Location::parse(url, args.region.as_deref()).map_err(failed)?;
        println!("Opening the backup at {location}.");
        let store = location.open().map_err(failed)?;
        let (repository, keys) = Repository::unlock(store, &recovery).await.map_err(failed)?;
        let catalog = repository.catalog().await.map_err(failed)?;
        let checkpoint = choice::select(&catalog, args.at).map_err(SystemError::Cluster)?.clone();
        println!("It belongs to cluster {}, and covers {}.", keys.cluster, choice::ranges(&catalog));
        Ok(Self { location, repository, recovery, keys, catalog, checkpoint, at: args.at })
    }

    /// Looks for generations after the last one that has a checkpoint. If one has metadata, newer changes may be missing:
    /// this is returned as a fault, unless a time was chosen.
    async fn check_later_generations(&self) -> Result<Option<String>, SystemError> {
        let last = self.catalog.checkpoints.iter().map(|checkpoint| checkpoint.generation).max();
        let mut fault = None;
        for generation in self.repository.generations().await.map_err(failed)? {
            if Some(generation) <= last || !self.repository.is_authentic(generation).await.map_err(failed)? {
                continue;
            }
            let number = generation.number;
            if !self.repository.has_metadata(generation).await.map_err(failed)? {
                println!(
                    "Note: generation {number} was started but has no metadata, as after an interrupted restore."
                );
                continue;
            }
            let problem = format!(
                "generation {number} of the backup has metadata but no readable checkpoint, so its changes cannot be restored"
            );
            if self.at.is_some() {
                println!("Warning: {problem}.");
            } else {
                fault = Some(format!(
                    "{problem}. If checkpoints were deleted, roll the backup back. If that site has not reached its first \
                     checkpoint, use the last time that works: pass --at {}",
                    show_time(self.checkpoint.mark.time_ms)
                ));
            }
        }
        Ok(fault)
    }

    /// The highest generation number that the target or the restored settings know.
    async fn newest_generation(&self, recorded: Option<Backup>) -> Result<u32, SystemError> {
        let marked = self.repository.newest_generation().await.map_err(failed)?;
        // A generation whose marker is damaged is known by its checkpoints.
        let written = self.catalog.checkpoints.iter().map(|checkpoint| checkpoint.generation).max();
        let known = marked.into_iter().chain(written).chain(recorded.map(|backup| backup.generation));
        Ok(known.fold(self.checkpoint.generation, Generation::max).number)
    }

    /// Starts the generation of the new `site`, which stops the old one. A copy writes nothing.
    async fn claim(&self, site: u64, newest: u32, is_copy: bool) -> Result<Generation, SystemError> {
        let restored = self.checkpoint.generation;
        if is_copy {
            // If the copy starts a backup of its own later, it must not pass for the original site.
            return Ok(Generation { site, ..restored });
        }
        let generation = self.repository.claim(site, newest).await.map_err(failed)?;
        // The old site could delete expired objects until now. It deletes a snapshot's checkpoints first.
        let retained = self.repository.catalog().await.map_err(failed)?.checkpoints;
        if !retained
            .iter()
            .any(|other| other.generation == restored && other.snapshot == self.checkpoint.snapshot)
        {
            return refuse("the chosen time expired during the restore: run it again with a later time");
        }
        Ok(generation)
    }

    /// Rebuilds the metadata in `config.dir`, and compares its packs with the backup's listing.
    async fn replay(&self, config: &MetaConfig) -> Result<(Restore, Summary), SystemError> {
        let Checkpoint { snapshot, log_bytes, .. } = self.checkpoint;
        println!("Replaying {} of metadata.", ByteSize(snapshot.bytes + log_bytes));
        let mut restore = Restore::begin(config)?;
        let replayed = self.repository.replay(&self.checkpoint, self.at, &mut restore).await;
        let replayed = replayed.map_err(|error| match error.is_damage() {
            true => failed(format!(
                "{error}. Nothing was restored. The snapshot in use is from {}, and is damaged or has expired. Another time may work: pass --at TIME",
                show_time(snapshot.time_ms)
            )),
            false => failed(error),
        })?;
        if let Some(at) = self.at.filter(|at| replayed.time_ms < *at) {
            println!(
                "The backup does not cover {}. The nearest earlier time is {}.",
                show_time(at),
                show_time(replayed.time_ms)
            );
        }
        println!("Checking that the backup has every pack.");
        let packs = self.repository.check_packs(restore.state()).await.map_err(failed)?;
        let summary = Summary::of(restore.state(), replayed.time_ms, packs).map_err(MetaError::from)?;
        summary.print();
        Ok((restore, summary))
    }
}

fn describe_missing(packs: &PackCheck) -> String {
    let first: Vec<String> = packs.first_missing.iter().map(ToString::to_string).collect();
    format!(
        "{} of {} packs are missing from the backup or have the wrong size, such as {}",
        packs.missing,
        packs.packs,
        first.join(", ")
    )
}

/// The new host's id. It is above every id that the old site, or a site restored from it since, can have issued.
fn new_host_id(last: HostId, later_generations: u32, is_copy: bool) -> HostId {
    let sites = u64::from(later_generations.min(GENERATIONS_SKIPPED_MAX)) + 1;
    HostId(last.0 + sites * SKIPPED_HOSTS + if is_copy { SKIPPED_HOSTS / 2 } else { 0 })
}

async fn restore(source: &Source, destination: &Destination, args: &RecoverArgs) -> Result<(), SystemError> {
    if !args.force && !args.copy {
        choice::check_stopped(&source.catalog, unix_ms()).map_err(SystemError::Cluster)?;
    }
    if let Some(fault) = source.check_later_generations().await? {
        return refuse(fault);
    }
    let _lock = destination.prepare(&source.keys.cluster, args.copy)?;
    let mut recovering = Recovering::begin(destination.data())?;
    let (mut state, mut summary) = source.replay(&recovering.meta).await?;
    let parts = parts::replay(source, state.state(), &recovering.meta, &mut summary).await?;
    if summary.packs.missing > 0 && !args.accept_missing {
        return refuse(format!(
            "{}. Nothing was restored. Try another time with --at, or restore the rest with --accept-missing. \
             \"holdfast object damaged\" then lists the affected files",
            describe_missing(&summary.packs)
        ));
    }
    let hosts = query::hosts(state.state()).map_err(MetaError::from)?;
    let Some(authority) = query::authority(state.state()).map_err(MetaError::from)? else {
        return refuse("the restored metadata has no certificate authority: try another time with --at");
    };
    let site = NewSite {
        domain: destination.domain(args.domain, &hosts),
        has_device_classes: !destination.is_single(),
    };
    let records = restore::records(state.state(), site).map_err(MetaError::from)?;
    state.records(records)?;
    let pools = summary::pools(state.state()).map_err(MetaError::from)?;

    let recorded = backup::settings(state.state()).map_err(MetaError::from)?;
    let (restored, newest) = (source.checkpoint.generation, source.newest_generation(recorded).await?);
    let last = hosts.last().map_or(HostId::LOCAL, |(id, _)| *id);
    let id = new_host_id(last, newest - restored.number, args.copy);
    recovering.meta.member = MemberId(id.0);
    state.finish(recovering.meta.member)?;
    let parts = parts::finish(parts, site, recovering.meta.member)?;
    if !args.copy {
        println!("Taking over the backup. If the old site returns, it becomes read-only.");
    }
    let generation = source.claim(rand::random(), newest, args.copy).await?;

    println!("Replacing the old hosts and disks with this host.");
    let node = start(&recovering.meta)?;
    let (location, keys) = (&source.location, &source.keys);
    let time_ms = summary.time_ms;
    TakeOver { id, host: destination.record()?, location, keys, generation, time_ms, read_only: args.copy }
        .run(&node)
        .await?;
    parts::take_over(parts, &node, &recovering.meta).await?;
    if destination.is_single() {
        restore_root_key(destination.data(), &node)?;
    }
    drop(node);
    destination.write_identities(id, &authority, &source.recovery, &pools)?;
    recovering.finish()?;

    println!("\nRestored to {}. Next steps:", show_time(summary.time_ms));
    let mut steps = destination.first_steps(&pools);
    if summary.needs_vault {
        let dev = if args.data.is_some() {
            " \"holdfast dev\" has no such settings: to read those objects, restore with --config FILE."
        } else {
            ""
        };
        steps.insert(0, format!("{VAULT_NEEDED}{dev}"));
    }
    steps.push(
        "Files can be read at once, while the disks are refilled from the backup. Follow it with \"holdfast backup status\"."
            .to_owned(),
    );
    if summary.packs.missing > 0 {
        steps.push(
            "After the refill, list the files of the missing packs with \"holdfast object damaged\"."
                .to_owned(),
        );
    }
    if args.copy {
        steps.push("This copy only reads the backup. Keep the users' DNS names away from it.".to_owned());
    } else {
        steps.extend(
            [
                "Disable again any user, key, device or link that was revoked after that time.",
                "Point the old DNS names at this site. Paired devices then continue by themselves.",
                "Resume lifecycle rules, events, replication and mail with \"holdfast backup resume-jobs\".",
            ]
            .map(str::to_owned),
        );
    }
    for (number, step) in (1..).zip(steps) {
        println!("  {number}. {step}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_restore_of_one_state_gets_another_host_id() {
        let ids = [(0, false), (0, true), (1, false), (u32::MAX, false)]
            .map(|(later, is_copy)| new_host_id(HostId(3), later, is_copy).0);
        assert_eq!(ids, [1003, 1503, 2003, 101_003]);
    }
}
