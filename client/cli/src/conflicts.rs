//! `hf conflicts`: files that two devices changed at once.

use crate::{args::ConflictsCommand, listing::Listing, saying::confirm};
use holdfast_client_daemon::{Order, control, home::Home};
use holdfast_client_desktop::service::{Item, Kind, conflicts, monitor};
use holdfast_client_engine::{
    error::{Result, plain},
    store::LISTED_MAX,
};
use holdfast_client_platform::paths;
use serde_json::json;
use std::path::Path;

pub async fn run(home: &Home, command: Option<ConflictsCommand>, json: bool) -> Result<()> {
    match command {
        None | Some(ConflictsCommand::List) => list(home, json).await,
        Some(ConflictsCommand::Resolve { file, keep }) => {
            let done = conflicts::resolve(&Item::at(home, &file)?, keep).await?;
            confirm!("{done}");
            Ok(())
        }
    }
}

async fn list(home: &Home, json: bool) -> Result<()> {
    let (mut folders, mut mounts) = (Vec::new(), Vec::new());
    for folder in monitor::reported(home, false).await? {
        match folder.place.kind {
            Kind::Synced(_) => folders.push(folder.shown),
            Kind::Mount(_) if folder.cache.is_none() => {
                confirm!("{} is not mounted, so its conflicts are not listed", folder.shown.directory);
            }
            Kind::Mount(_) => mounts.push(folder.shown),
        }
    }
    let paused: Vec<_> = folders.iter().filter(|folder| folder.state == "paused").collect();
    if !paused.is_empty() && paused.len() == folders.len() && mounts.is_empty() {
        return plain("cannot list conflicts while syncing is paused: run \"hf sync resume\" first");
    }
    paused
        .iter()
        .for_each(|folder| confirm!("{} is paused, so its conflicts are not listed", folder.directory));
    let (mut listing, mut has_copies) = (Listing::new(json, ""), false);
    // Mounts need no daemon.
    let needs_daemon = !folders.is_empty() || mounts.is_empty();
    let synced = if needs_daemon { control::demand(home, &Order::Conflicts).await? } else { Vec::new() };
    for root in synced.into_iter().chain(mounts) {
        if root.conflicts.len().max(root.copies.len()) >= LISTED_MAX as usize {
            confirm!(
                "Only the first {LISTED_MAX} conflicts in {} are listed. Resolve them to see any others",
                root.directory
            );
        }
        has_copies |= !root.copies.is_empty();
        let held = root.conflicts.iter().map(|path| {
            (path, "held", "changed on both sides; not synced until you run \"hf conflicts resolve\"")
        });
        for (path, kind, text) in held.chain(root.copies.iter().map(|path| (path, "copy", "conflicted copy")))
        {
            let path = paths::below(Path::new(&root.directory), path).display().to_string();
            listing.row(&format!("{path}: {text}"), json!({ "path": path, "kind": kind }));
        }
    }
    listing.finish("There are no conflicts");
    if has_copies && !json {
        confirm!(
            "Compare each copy with its original, then run \"hf conflicts resolve FILE --keep original\" (or \
             --keep copy, or --keep both)"
        );
    }
    Ok(())
}
