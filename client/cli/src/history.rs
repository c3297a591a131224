//! `hf versions`, `hf restore` and `hf trash`.

use crate::{
    files::missing,
    listing::Listing,
    place::{Place, Remote},
    saying::{confirm, count, name_of, say, size},
    times, trash,
};
use futures::{StreamExt, stream};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    error::{Result, plain},
    server::Server,
};
use holdfast_proto::sync::{Deleted, Version, failure::Code};
use indicatif::ProgressBar;
use serde_json::json;

/// Deletions with a longer pause between them were separate acts.
const DELETION_PAUSE_MS: u64 = 60_000;

const RESTORED_AT_ONCE: usize = 8;

/// The versions of a file, newest first.
pub async fn versions_of(api: &Api, place: &Place) -> Result<Vec<Version>> {
    match api.versions(&place.space, place.bytes()).await {
        Err(error) if error.code() == Some(Code::NotFound) => plain(format!(
            "{place}: {error}. \"hf ls\" lists the files; a new local file has versions once it is synced"
        )),
        versions => versions,
    }
}

pub async fn versions(remote: &Remote<'_>, text: &str, all: bool, json: bool) -> Result<()> {
    let versions = versions_of(&remote.api, &remote.file(text).await?).await?;
    let (listed, surplus): (Vec<_>, Vec<_>) =
        versions.into_iter().partition(|version| all || !version.surplus);
    let mut listing =
        Listing::new(json, format!("{:>8}  {:<19}  {:<28}  AUTHOR", "VERSION", "SAVED", "SIZE"));
    for Version { version, bytes, modified_ms, deleted, latest, name, author, device, .. } in listed {
        let what = match (deleted, bytes) {
            (true, _) => "deleted".to_owned(),
            (false, 0..1000) => format!("{bytes} bytes"),
            // Versions often differ by a few bytes.
            (false, _) => format!("{} ({bytes} bytes)", size(bytes)),
        };
        let by = if device.is_empty() { author.clone() } else { format!("{author} on {device}") };
        let now = if latest { "  (now)" } else { "" };
        let label = if name.is_empty() { String::new() } else { format!("  \"{name}\"") };
        listing.row(
            &format!("{version:>8}  {}  {what:<28}  {by}{now}{label}", times::show(modified_ms)),
            json!({
                "version": version, "bytes": bytes, "modified_ms": modified_ms, "deleted": deleted, "latest": latest,
                "label": name, "author": author, "device": device,
            }),
        );
    }
    listing.finish("The file has no versions");
    if !surplus.is_empty() {
        confirm!("Versions not shown because they will be pruned: {}. Use --all to list them", surplus.len());
    }
    Ok(())
}

pub async fn label(remote: &Remote<'_>, text: &str, version: u64, name: &str) -> Result<()> {
    let place = remote.file(text).await?;
    remote.api.name_version(&place.space, place.bytes(), version, name).await?;
    match name {
        "" => confirm!("Removed the label of version {version} of {place}"),
        _ => confirm!("Labelled version {version} of {place}. It is never pruned"),
    }
    Ok(())
}

pub fn no_such_version<T>(place: &Place, version: u64) -> Result<T> {
    plain(format!("{place} has no version {version}: see \"hf versions\""))
}

/// Restores a version of a file, a deleted file, or a deleted folder.
pub async fn restore(remote: &Remote<'_>, text: &str, version: Option<u64>) -> Result<()> {
    let place = remote.any(text).await?;
    if place.path.is_empty() {
        return plain(format!("to restore all of {place}, give a time, such as --at \"yesterday 18:00\""));
    }
    let place = remote.file(text).await?;
    match (remote.api.restore(&place.space, place.bytes(), version).await, version) {
        (Err(error), Some(version)) if error.code() == Some(Code::NotFound) => {
            return no_such_version(&place, version);
        }
        (Err(error), None) if error.code() == Some(Code::NotFound) => {
            return restore_folder(&remote.api, &place).await;
        }
        (Err(error), None) if !error.is_passing() => {
            return plain(format!("{place}: {error}. \"hf versions\" lists the numbers for --version"));
        }
        (Err(error), _) => return Err(error),
        (Ok(()), Some(version)) => confirm!("Restored version {version} of {place} as its newest version"),
        (Ok(()), None) => confirm!("Restored {place}"),
    }
    Ok(())
}

/// The files below a folder that are in the trash, the last deleted first.
async fn deleted_below(api: &Api, place: &Place) -> Result<Vec<Deleted>> {
    let prefix = format!("{}/", place.path).into_bytes();
    // A position in the trash is a path in the whole space, which is unknown in a shared folder.
    let is_whole = !place.space.contains('/');
    let (mut found, mut after) = (Vec::new(), Some(if is_whole { prefix.clone() } else { Vec::new() }));
    while let Some(start) = after.take() {
        let page = api.trash(&place.space, start).await?;
        found.extend(
            page.deleted
                .into_iter()
                .filter(|file| file.path.starts_with(&prefix) && !file.path.ends_with(b"/")),
        );
        after = page.after.filter(|next| !is_whole || next.starts_with(&prefix));
    }
    found.sort_by_key(|file| std::cmp::Reverse(file.deleted_ms));
    Ok(found)
}

/// Restores a deleted folder, or else the files that were deleted last below a folder. Files that were deleted on an earlier
/// occasion stay in the trash.
async fn restore_folder(api: &Api, place: &Place) -> Result<()> {
    let items = trash::items_at(api, place).await?;
    if let Some(item) = items.iter().find(|item| item.is_folder && trash::is_kept_at(item, place.bytes())) {
        return trash::restore(api, &place.space, item).await;
    }
    let deleted = deleted_below(api, place).await?;
    let Some(last) =
        deleted.chunk_by(|later, earlier| later.deleted_ms - earlier.deleted_ms <= DELETION_PAUSE_MS).next()
    else {
        // The name was used again since.
        if let Some(item) = items.iter().max_by_key(|item| item.deleted_ms) {
            return trash::restore(api, &place.space, item).await;
        }
        return match api.directory(&place.space, &place.path, Vec::new()).await {
            Ok(_) => {
                plain(format!("no file of {place} is in the trash. To undo other changes, add --at TIME"))
            }
            Err(_) => missing(place),
        };
    };
    let restore =
        async |file: &Deleted| (file.path.clone(), api.restore(&place.space, &file.path, None).await);
    let (bar, mut failed) = (ProgressBar::new(last.len() as u64), Vec::new());
    let mut results = stream::iter(last).map(restore).buffer_unordered(RESTORED_AT_ONCE);
    while let Some((path, result)) = results.next().await {
        match result {
            Err(error) if error.is_passing() => return Err(error),
            Err(error) => failed.push(format!("{}: {error}", name_of(&path))),
            Ok(()) => bar.inc(1),
        }
    }
    bar.finish_and_clear();
    confirm!("Restored {} of {place}", count(bar.position(), "file"));
    if let earlier @ 1.. = (deleted.len() - last.len()) as u64 {
        confirm!(
            "Still in the trash: {} deleted earlier. Run this again to restore more",
            count(earlier, "file")
        );
    }
    failed.first().map_or(Ok(()), |first| {
        plain(format!("{} not restored, such as {first}", count(failed.len() as u64, "file")))
    })
}

/// Lists every deleted file.
pub async fn list_deleted_files(api: &Api, space: &str, json: bool) -> Result<()> {
    let (mut listing, mut after) = (Listing::new(json, format!("{:<19}  PATH", "DELETED")), Some(Vec::new()));
    while let Some(start) = after.take() {
        let page = api.trash(space, start).await?;
        for Deleted { path, deleted_ms } in page.deleted {
            let path = String::from_utf8_lossy(&path);
            listing.row(
                &format!("{}  {path}", times::show(deleted_ms)),
                json!({ "path": path, "deleted_ms": deleted_ms }),
            );
        }
        after = page.after;
    }
    listing.finish("The trash is empty");
    Ok(())
}

/// Permanently removes deleted files.
pub async fn empty_trash(api: &Api, space: &str) -> Result<()> {
    let (mut after, mut removed, mut kept) = (Vec::new(), 0u64, 0u64);
    loop {
        let done = api.empty_trash(space, after).await?;
        (removed, kept) = (removed + u64::from(done.removed), kept + u64::from(done.kept));
        match done.after {
            Some(next) => after = next,
            None => break,
        }
    }
    report_purge(removed, kept);
    Ok(())
}

pub fn report_purge(removed: u64, kept: u64) {
    say!(
        "Permanently deleted {}. The quota is free again. Within a protection period, \"hf restore --at\" can bring the files back, without their shares, links and history",
        count(removed, "version")
    );
    if kept > 0 {
        say!("Kept {} (locked, or just restored)", count(kept, "version"));
    }
}
