//! `holdfast recover --from-backup`: restores a cluster's metadata onto other hardware. The packs follow after the first start.
//!
//! Nothing is written to the backup before the replay has succeeded and the packs have been found.

mod access;
mod destination;
mod drill;
mod former_site;
mod old_site;
mod parts;
mod standby;
mod summary;
mod take_over;

use super::{Recovering, SKIPPED_HOSTS, recovery_key, remove, restore_root_key, start};
use crate::system::{SystemError, refuse, told_to_stop};
use access::Access;
use destination::Destination;
use former_site::Return;
use holdfast_core::ids::{HostId, PartitionId};
use holdfast_gateway_backup::{
    Origin, PackCheck, Part, Recovery, Repository, SCRATCH_DIR, Wanted, Workspace, show_time, store::Location,
};
use holdfast_meta_raft_archive::{RecoveryKey, backup::OpenedKeys};
use holdfast_meta_raft_machine::{
    backup, query,
    records::{Backup, Generation},
    restore::NewSite,
};
use holdfast_meta_raft_server::{MemberId, Meta, MetaError};
use holdfast_server_config::{credentials::RECOVERY_FILE, flags::RecoverArgs};
use std::{fmt::Display, path::Path};
use summary::Summary;
use take_over::TakeOver;

/// Later generations for which host ids are skipped. Ids must stay small.
const GENERATIONS_SKIPPED_MAX: u32 = 100;

const VAULT_NEEDED: &str = "Vault wraps encryption keys of this backup. Encrypted objects can be read only with a Vault \
                            that has the same transit key, and with the vault_ settings in each host's configuration file.";

const NOTHING_LOST: &str = "The old site has handed over, so no change was lost.";

const LOST_IF_FORCED: &str = "The old site had handed over when it last wrote to the backup. Changes are lost only if \"backup \
                              disable --force\" has made it writable since.";

fn failed(error: impl Display) -> SystemError {
    SystemError::Cluster(error.to_string())
}

/// Restores from the backup at `url`, or runs a drill or a standby.
pub async fn run(url: &str, args: &RecoverArgs, operator: &Path) -> Result<(), SystemError> {
    if args.follow {
        return Box::pin(standby::run(url, args, &Destination::of(args, operator)?)).await;
    }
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

/// An unlocked backup, and what to restore of it.
struct Source {
    location: Location,
    repository: Repository,
    recovery: RecoveryKey,
    keys: OpenedKeys,
    wanted: Wanted,
}

impl Source {
    async fn open(url: &str, args: &RecoverArgs) -> Result<Self, SystemError> {
        let Some(key) = &args.key else { return refuse("pass the recovery key with --key FILE") };
        let recovery = recovery_key(key)?;
        let point = args.point.as_deref().map(str::parse).transpose().map_err(failed)?;
        let wanted = point.map(Wanted::Point).or(args.at.map(Wanted::Time)).unwrap_or(Wanted::Newest);
        let location = Location::parse(url, args.region.as_deref()).map_err(failed)?;
        println!("Opening the backup at {location}.");
        let store = location.open().map_err(failed)?;
        let (repository, keys) = Repository::unlock(store, &recovery).await.map_err(failed)?;
        let catalog = repository.catalog().await.map_err(failed)?;
        catalog.newest().map_err(failed)?;
        println!("It belongs to cluster {}, and covers {}.", keys.cluster, catalog.periods());
        Ok(Self { location, repository, recovery, keys, wanted })
    }

    /// Rebuilds the metadata, and compares its packs with the backup's listing.
    async fn replay(&self, workspace: Workspace<'_>) -> Result<(Recovery, Summary), SystemError> {
        println!("Replaying the metadata.");
        let recovery = Recovery::run(&self.repository, &self.wanted, &workspace).await.map_err(|error| match error.is_damage() {
            true => failed(format!(
                "{error}. Nothing was restored, and no earlier time works. If the backup covers a later time, try that. \
                 Otherwise get the object back from the target's versions or snapshots"
            )),
            false => failed(error),
        })?;
        if matches!(workspace, Workspace::Promoted(..)) {
            let used = recovery.parts().filter(|part| part.origin.is_from_standby).count();
            println!("The standby's state was used for {used} of {} partitions.", recovery.parts().count());
        }
        println!("Checking that the backup has every pack.");
        let summary = Summary::of(&recovery).await.map_err(failed)?;
        summary.print(&recovery, &self.wanted);
        Ok((recovery, summary))
    }
}

/// The highest generation number that the target or the restored settings know.
async fn newest_generation(origin: &Origin, recorded: Option<Backup>) -> Result<u32, SystemError> {
    let marked = origin.repository.newest_generation().await.map_err(failed)?;
    // A generation whose marker is damaged is known by its checkpoints.
    let written = origin.catalog.chains.iter().map(|chain| chain.checkpoint.generation);
    let known = written.chain(marked).chain(recorded.map(|backup| backup.generation));
    Ok(known.map(|generation| generation.number).max().unwrap_or(0))
}

/// Starts the generation of the new `site`, which stops the old one. A copy writes nothing.
async fn claim(origin: &Origin, site: u64, newest: u32, is_copy: bool) -> Result<Generation, SystemError> {
    if is_copy {
        // If the copy starts a backup of its own later, it must not pass for the original site.
        return Ok(Generation { site, number: origin.position().generation });
    }
    let generation = origin.repository.claim(site, newest).await.map_err(|error| {
        failed(format!(
            "cannot take the backup over: {error}. If the target cannot be written, restore with --copy"
        ))
    })?;
    // The old site could delete expired objects until now. It stops offering a time first.
    let retained = origin.repository.catalog().await.map_err(failed)?.chains;
    if !retained.iter().any(|chain| chain.contains(origin.position())) {
        return refuse("the chosen time expired during the restore: run it again with a later time");
    }
    Ok(generation)
}

/// All that the restore lacks of what was asked for.
fn losses(recovery: &Recovery, summary: &Summary) -> Vec<String> {
    let mut losses = Vec::new();
    for Part { origin: Origin { id, place, shortfall, .. }, .. } in recovery.parts() {
        let time = show_time(place.time_ms);
        losses.extend(
            shortfall.iter().map(|cause| format!("partition {id} lacks the changes after {time}: {cause}")),
        );
    }
    for lost in &recovery.lost {
        let buckets = if lost.buckets.is_empty() { "none".to_owned() } else { lost.buckets.join(", ") };
        losses.push(format!(
            "partition {} cannot be restored: {}. Its buckets: {buckets}",
            lost.id, lost.cause
        ));
    }
    losses.extend((summary.packs.missing > 0).then(|| describe_missing(&summary.packs)));
    losses
}

/// How to restore despite the [`losses`].
fn way_out(recovery: &Recovery, summary: &Summary) -> String {
    if recovery.lost.is_empty() && summary.packs.missing == 0 {
        return format!(
            "The newest point that works is from {}: pass --point {}",
            show_time(summary.time_ms),
            recovery.point()
        );
    }
    "Try another time with --at, or restore the rest with --accept-missing".to_owned()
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
    let (data, must_be_stopped) = (destination.data(), !args.force && !args.copy);
    let seems_running =
        must_be_stopped && old_site::seems_running(&source.repository, args.keep_disks).await?;
    let standby = standby::hold(data)?;
    let _lock = destination.prepare(&source.keys.cluster, args.copy, args.keep_disks)?;
    let mut recovering = if args.keep_disks { Recovering::beside(data)? } else { Recovering::begin(data)? };
    let workspace = standby
        .as_ref()
        .map_or(Workspace::Own(&recovering.meta), |(dir, _)| Workspace::Promoted(&recovering.meta, dir));
    let (recovery, summary) = source.replay(workspace).await?;
    // This comes first, so that the operator can save the former site's files while the other site still accepts them.
    let returning = args.keep_disks.then(|| Return::plan(&recovery, destination, args)).transpose()?;
    let site_id = destination.site_id()?;
    let hand_over = if args.copy { None } else { recovery.hand_over(site_id).await.map_err(failed)? };
    if seems_running && hand_over.is_none() {
        old_site::check_ended_at(&recovery).await?;
    }
    // A site that has stopped writing to the backup may have been made writable with --force.
    let is_confirmed = hand_over.is_some() && old_site::is_recent(&recovery.root.origin.chain().checkpoint);
    let losses = losses(&recovery, &summary);
    if !losses.is_empty() && !args.accept_missing {
        return refuse(format!(
            "{}.\nNothing was restored. {}",
            losses.join(".\n"),
            way_out(&recovery, &summary)
        ));
    }
    let mut access = Access::plan(&recovery, &destination.data().join(SCRATCH_DIR), args).await?;
    let secret_warning =
        if args.rotate_keys { destination.check_new_secret(&access.cluster_secrets)? } else { None };
    let Recovery { root: Part { origin, mut state }, others, lost } = recovery;
    let hosts = query::hosts(state.state()).map_err(MetaError::from)?;
    let Some(authority) = query::authority(state.state()).map_err(MetaError::from)? else {
        return refuse("the restored metadata has no certificate authority: try another time with --at");
    };
    if must_be_stopped && !is_confirmed {
        old_site::check_silent(&authority, &hosts, &origin.catalog.chains, hand_over).await?;
    }
    let site = NewSite {
        domain: destination.domain(args.domain, &hosts),
        has_device_classes: !destination.is_single(),
    };
    parts::adapt(&mut state, site, is_confirmed)?;
    let pools = summary::pools(state.state()).map_err(MetaError::from)?;

    let recorded = backup::settings(state.state()).map_err(MetaError::from)?;
    let (restored, newest) = (origin.position().generation, newest_generation(&origin, recorded).await?);
    let last = hosts.last().map_or(HostId::LOCAL, |(id, _)| *id);
    let id = new_host_id(last, newest - restored, args.copy);
    recovering.meta.member = MemberId(id.0);
    state.finish(recovering.meta.member)?;
    let parts = parts::finish(others, site, is_confirmed, recovering.meta.member)?;
    if !args.copy {
        println!("Taking over the backup. If the old site returns, it becomes read-only.");
    }
    let generation = claim(&origin, site_id, newest, args.copy).await?;
    if let Some(taken) = hand_over
        && !origin.confirm_hand_over(taken, generation).await.map_err(failed)?
    {
        return refuse(
            "the hand-over was cancelled or taken by another site a moment ago. Nothing was restored",
        );
    }
    if args.keep_disks {
        destination.retire_host()?;
    }

    println!("Setting up this host with the restored metadata.");
    let node = start(&recovering.meta)?;
    let (location, keys) = (&source.location, &source.keys);
    let (host, time_ms, read_only) = (destination.record()?, summary.time_ms, args.copy);
    let (is_handed_over, returning) = (is_confirmed, returning.unwrap_or_default());
    TakeOver {
        id,
        host,
        location,
        keys,
        generation,
        time_ms,
        read_only,
        is_handed_over,
        returning: &returning,
    }
    .run(&node)
    .await?;
    parts::take_over(parts, &lost, (&node, &recovering.meta), &mut access, &returning).await?;
    access.restrict(PartitionId::ROOT, &Meta::Local(node.handle())).await?;
    let (authority, key) =
        access.keys(&Meta::Local(node.handle()), (authority, source.recovery.clone())).await?;
    if destination.is_single() {
        restore_root_key(destination.data(), &node)?;
    }
    drop(node);
    destination.write_identities(id, &authority, &key, &pools)?;
    destination.forget_site_id()?;
    recovering.finish()?;
    // Both hold the secrets of an earlier state.
    for dir in standby.iter().map(|(dir, _)| dir.clone()).chain([data.join(destination::FORMER_METADATA)]) {
        if let Err(error) = remove(&dir) {
            println!("Warning: delete the old metadata yourself: {error}.");
        }
    }

    losses.iter().for_each(|loss| println!("Lost: {loss}."));
    if hand_over.is_some() && losses.is_empty() {
        println!("\n{}", if is_confirmed { NOTHING_LOST } else { LOST_IF_FORCED });
    }
    println!("\nRestored to {}. Next steps:", show_time(summary.time_ms));
    let mut steps = if args.keep_disks {
        destination.steps_with_old_disks()
    } else {
        destination.first_steps(&pools, args.copy)
    };
    steps.splice(0..0, secret_warning);
    add_later_steps(&mut steps, &summary, args, is_confirmed);
    if let Some(ended) = &access.ended {
        steps.push("Get the root key with \"holdfast key rotate-root\".".to_owned());
        steps.extend(ended.next_steps(&destination.key_dir().join(RECOVERY_FILE)));
    }
    for (number, step) in (1..).zip(steps) {
        println!("  {number}. {step}");
    }
    Ok(())
}

fn add_later_steps(steps: &mut Vec<String>, summary: &Summary, args: &RecoverArgs, is_confirmed: bool) {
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
        let repeat =
            "Repeat any revocation that the restore did not apply, such as one made after the backup ends.";
        steps.extend((!is_confirmed).then(|| repeat.to_owned()));
        steps.extend(
            [
                "Point the old DNS names at this site. Paired devices then continue by themselves.",
                "Resume lifecycle rules, events, replication and mail with \"holdfast backup resume-jobs\".",
            ]
            .map(str::to_owned),
        );
    }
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
