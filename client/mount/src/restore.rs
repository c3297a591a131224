//! Saves the cached files that a restored server no longer has. The cache may hold their only copy.

use crate::{
    content::has_cached_part,
    draft::Drafts,
    store::{Entry, Space},
    tree::{Tree, block},
    unsent::{self, Which},
};
use holdfast_client_engine::{
    error::{Error, Result},
    server::{Life, Server},
};
use holdfast_proto::{
    LinkError,
    sync::{SoughtFile, failure::Code},
};
use std::collections::HashMap;

/// The server's limit on the files in one `FindVersions` call.
const BATCH_MAX: usize = 1000;

const HAS_LOST_FILES: &str = "has_lost_files";

/// Whether the cache may hold files that a restored server lacks.
pub fn has_lost_files(drafts: &Drafts) -> Result<bool> {
    Ok(drafts.store.read(|store| store.setting(HAS_LOST_FILES))?.is_some_and(|it| it == "yes"))
}

pub fn set_has_lost_files(drafts: &Drafts, has_some: bool) -> Result<()> {
    if has_lost_files(drafts)? == has_some {
        return Ok(());
    }
    drafts.store.write(|store| store.set_setting(HAS_LOST_FILES, if has_some { "yes" } else { "no" }))
}

/// The space's unedited files of which the cache has at least a part.
pub fn cached_files(drafts: &Drafts, space: u64) -> Result<Vec<Entry>> {
    let (mut cached, mut after) = (Vec::new(), 0);
    loop {
        let mut files = drafts.store.read(|store| store.unedited_files(space, after, BATCH_MAX))?;
        let Some(last) = files.last() else { return Ok(cached) };
        after = last.id;
        block(|| files.retain(|entry| entry.file().is_some_and(|file| has_cached_part(&drafts.cache, file))));
        cached.extend(files);
    }
}

/// Copies the space's cached files that are in none of the server's versions to the folder for unsent files.
pub async fn save_lost_files(tree: &Tree, space: u64) -> Result<()> {
    let Some(space) = tree.store.read(|store| store.space(space))? else { return Ok(()) };
    let mut lost = Vec::new();
    for files in cached_files(&tree.drafts, space.id)?.chunks(BATCH_MAX) {
        lost.extend(missing_on_server(tree, &space, files.to_vec()).await?);
    }
    if let Some(folder) = unsent::save(&tree.drafts, &lost, Which::All, &tree.unsent).await? {
        tree.uploads.report(format!(
            "the server was restored to an earlier state: files that it may lack were saved in {}",
            folder.display()
        ));
    }
    Ok(())
}

async fn missing_on_server(tree: &Tree, space: &Space, files: Vec<Entry>) -> Result<Vec<Entry>> {
    let hash =
        |entry: &Entry| entry.server.as_ref().filter(|server| server.source() == entry.source)?.content;
    let mut sought = Vec::new();
    for entry in &files {
        let node = entry.source.map_or(0, |source| source.node);
        let path = tree.store.read(|store| store.path_of_node(space.id, node))?.unwrap_or_default();
        sought.push(SoughtFile { path, bytes: entry.bytes, content: hash(entry).map(Vec::from) });
    }
    let found = match tree.api.find_versions(&space.remote, sought).await {
        // The space or the share may be newer than the backup.
        Err(error) if error.is_lost_access() => return Ok(files),
        // The device may be newer than the backup, or revoked. It keeps only the files that were last changed on it.
        Err(error) if error.code() == Some(Code::NotSignedIn) => {
            return Ok(files.into_iter().filter(|entry| entry.posix.ctime_ns.is_some()).collect());
        }
        found => found?,
    };
    let found: HashMap<usize, (u64, u64)> =
        found.iter().map(|found| (found.at as usize, (found.node, found.version))).collect();
    // Without a hash, the server compares only sizes.
    let is_stored = |at: usize, entry: &Entry| {
        let own = entry.source.map(|source| (source.node, source.version));
        found.get(&at).is_some_and(|version| hash(entry).is_some() || own == Some(*version))
    };
    Ok(files
        .into_iter()
        .enumerate()
        .filter(|(at, entry)| !is_stored(*at, entry))
        .map(|(_, entry)| entry)
        .collect())
}

/// Whether the server that refuses this device was restored since the mount last reached it.
pub fn is_refused_after_restore(tree: &Tree, error: &Error) -> bool {
    let Error::Link(LinkError::Refused(failure)) = error else { return false };
    let Some(life) = &failure.life else { return false };
    let life = Life::new(life.epoch.clone(), life.lives.clone(), 0);
    let known = tree.store.read(|store| store.setting("life")).ok().flatten();
    known.is_some_and(|known| !life.follows(&known))
}
