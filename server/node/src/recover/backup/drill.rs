//! A restore drill: replays the metadata into a temporary directory, checks it, and reads packs. The backup is only read.

use super::{
    Source, VAULT_NEEDED,
    access::Access,
    failed, losses,
    summary::{self, Summary, show_duration},
    way_out,
};
use crate::system::{SystemError, panicked, refuse};
use bytesize::ByteSize;
use futures::{StreamExt, stream};
use holdfast_gateway_backup::{BackupError, Origin, Part, Scratch, Workspace};
use holdfast_kv::Family;
use holdfast_meta_raft_archive::backup::Name;
use holdfast_meta_raft_machine::{audit::audit, backup::PACKS_MAX, query};
use holdfast_meta_raft_server::MetaError;
use holdfast_server_config::flags::RecoverArgs;
use std::time::Instant;

/// Packs that are read without `--read-all`. If 5 % of all packs are damaged, 99 of 100 drills notice.
const SAMPLE: u64 = 100;

/// Packs that are downloaded at the same time. Each takes a few megabytes.
const PACKS_AT_ONCE: usize = 8;

/// # Errors
/// With every fault that was found.
pub async fn run(source: &Source, args: &RecoverArgs) -> Result<(), SystemError> {
    let parent = args.data.clone().unwrap_or_else(std::env::temp_dir);
    let scratch = Scratch::below(&parent).map_err(failed)?;
    let began = Instant::now();
    let (recovery, summary) = source.replay(Workspace::Own(&scratch.config())).await?;
    println!(
        "  Duration: {} until a restored host can start",
        show_duration(began.elapsed().as_millis() as u64)
    );
    print_hardware(recovery.root.state.state(), &summary)?;
    Access::plan(&recovery, &parent, args).await?;

    let mut faults = losses(&recovery, &summary);
    faults.extend((!faults.is_empty()).then(|| way_out(&recovery, &summary)));
    for (Part { origin, state }, packs) in recovery.parts().zip(&summary.packs_by_part) {
        if !recovery.others.is_empty() {
            println!("Partition {}:", origin.id);
        }
        faults.extend(check(origin, state.state(), *packs, args).await?);
    }
    if summary.needs_vault {
        println!("{VAULT_NEEDED} The drill did not test Vault.");
    }
    if !faults.is_empty() {
        return refuse(format!("the drill failed:\n  {}", faults.join("\n  ")));
    }
    println!("The drill passed. Nothing was changed.");
    Ok(())
}

/// The faults of one partition, which has `total` packs.
async fn check(
    origin: &Origin,
    state: &Family,
    total: u64,
    args: &RecoverArgs,
) -> Result<Vec<String>, SystemError> {
    let damaged = |name| BackupError::Damaged(Name::Checkpoint(name)).to_string();
    let mut faults: Vec<String> = origin.catalog.damaged.iter().copied().map(damaged).collect();
    println!("Checking the reference counts.");
    let view = state.clone();
    let audited = tokio::task::spawn_blocking(move || audit(&view)).await.map_err(panicked)?;
    if let Err(mismatch) = audited.map_err(MetaError::from)? {
        faults.push(format!("the metadata is inconsistent: {}", mismatch.0));
    }
    let wanted = if args.read_all { total } else { total.min(SAMPLE) };
    println!("Reading {wanted} of {total} packs.");
    faults.extend(read_packs(origin, state, wanted, total).await?);
    Ok(faults)
}

fn print_hardware(state: &Family, summary: &Summary) -> Result<(), MetaError> {
    let pools = summary::pools(state)?;
    let with_parity = pools
        .iter()
        .map(|of| summary.packs.bytes / of.pool.profile.data() as u64 * of.pool.profile.total() as u64);
    let hosts = query::hosts(state)?.iter().filter(|(_, host)| !host.revoked).count();
    println!("  Space:    up to {} with parity", ByteSize(with_parity.max().unwrap_or(0)));
    println!("  Hosts:    {hosts} at the old site; a single host can restore it too");
    for pool in pools {
        println!("  {}", pool.needs());
    }
    Ok(())
}

/// Downloads and authenticates `wanted` random packs of `total`. Returns the fault, if some are damaged.
async fn read_packs(
    origin: &Origin,
    state: &Family,
    mut wanted: u64,
    mut total: u64,
) -> Result<Option<String>, SystemError> {
    let packs = &origin.repository.packs();
    let (mut after, mut damaged, mut first) = (None, 0u64, None);
    while wanted > 0 {
        let page = query::packs(state, None, after, PACKS_MAX).map_err(MetaError::from)?;
        let Some((last, _)) = page.last() else { break };
        after = Some(*last);
        // Selection sampling: each pack is taken with the probability `wanted / total` of those that are left.
        let mut chosen = Vec::new();
        for (id, _) in page.iter().filter(|(_, pack)| pack.needs_backup()) {
            if rand::random::<u64>() % total.max(1) < wanted {
                chosen.push(*id);
                wanted -= 1;
            }
            total = total.saturating_sub(1);
        }
        let mut reads = stream::iter(chosen).map(|id| packs.get(id)).buffer_unordered(PACKS_AT_ONCE);
        while let Some(read) = reads.next().await {
            match read {
                Ok(_) => {}
                Err(error) if error.is_damage() => {
                    damaged += 1;
                    first.get_or_insert(error);
                }
                Err(error) => return Err(failed(error)),
            }
        }
    }
    Ok(first.map(|error| format!("{damaged} packs could not be read. The first: {error}")))
}
