//! Copies files whose changes can no longer be uploaded to a place where the user finds them.

use crate::{
    cache::disk::create_directory,
    content::read_cached,
    draft::{Draft, Drafts},
    store::{Entry, Kind, change},
    tree::block,
};
use holdfast_client_engine::error::{Error, Result, at};
use holdfast_client_platform::fs::sync_directory;
use holdfast_client_sync::with_suffix;
use std::{
    ffi::OsStr,
    fs::{self, File},
    io::ErrorKind,
    os::unix::{
        ffi::OsStrExt,
        fs::{FileExt, OpenOptionsExt, symlink},
    },
    path::{Path, PathBuf},
};
use time::OffsetDateTime;

/// Less than a chunk, so that a missing chunk takes little of its neighbours with it.
const PIECE_BYTES: u32 = 128 << 10;

/// Which of the given files to save.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Which {
    Edited,
    All,
}

/// Copies files into a new folder below `unsent`, durably, and returns that folder.
/// Programs that have one of the entries open can no longer write to it.
pub async fn save(
    drafts: &Drafts,
    entries: &[Entry],
    which: Which,
    unsent: &Path,
) -> Result<Option<PathBuf>> {
    let mut files: Vec<&Entry> =
        entries.iter().filter(|entry| entry.kind.has_content() && !entry.is_deleted()).collect();
    // No file is written through a link.
    files.sort_by_key(|entry| entry.kind == Kind::Link);
    let mut folder = Incomplete(None);
    for entry in files {
        let draft = match drafts.get(entry) {
            Err(Error::File(path, cause)) if cause.kind() == ErrorKind::NotFound => {
                tracing::warn!(path, "the unsent data of a file was removed from the disk");
                continue;
            }
            draft => draft?,
        };
        if !draft.close_for_writing().await && !entry.has(change::CONTENT) && which == Which::Edited {
            continue;
        }
        let top = match &folder.0 {
            Some(top) => top,
            None => folder.0.insert(new_folder(unsent)?),
        };
        let names = drafts.store.read(|store| store.shown_names(entry.id))?;
        let parents = names.iter().rev().skip(1).rev();
        let directory = parents.fold(top.clone(), |path, name| path.join(OsStr::from_bytes(name)));
        create_directory(&directory).map_err(at(&directory))?;
        save_file(drafts, &draft, entry, &directory).await?;
    }
    if let Some(top) = &folder.0 {
        block(|| rustix::fs::syncfs(File::open(top)?).map_err(Into::into)).map_err(at(top))?;
    }
    Ok(folder.0.take())
}

/// Removes the folder of a save that failed or was cancelled. The drafts are still there, and the save is repeated.
struct Incomplete(Option<PathBuf>);

impl Drop for Incomplete {
    fn drop(&mut self) {
        if let Some(folder) = &self.0 {
            fs::remove_dir_all(folder).ok();
        }
    }
}

async fn save_file(drafts: &Drafts, draft: &Draft, entry: &Entry, directory: &Path) -> Result<()> {
    let path = free_path(directory, &entry.name, "");
    let mode = if entry.kind == Kind::Executable { 0o700 } else { 0o600 };
    let file = File::options().write(true).create_new(true).mode(mode).open(&path).map_err(at(&path))?;
    let (mut offset, mut is_complete) = (0, true);
    loop {
        let mut part = draft.read_layers(drafts, offset, PIECE_BYTES).await?;
        for gap in std::mem::take(&mut part.gaps) {
            let Some(source) = part.source else { break };
            match read_cached(&drafts.cache, source, gap.start, (gap.end - gap.start) as u32).await? {
                Some(data) => part.fill(gap.start, &data),
                None => is_complete = false,
            }
        }
        if part.data.is_empty() {
            break;
        }
        if part.data.iter().any(|byte| *byte != 0) {
            block(|| file.write_all_at(&part.data, offset)).map_err(at(&path))?;
        }
        offset += part.data.len() as u64;
    }
    file.set_len(offset).map_err(at(&path))?;
    if !is_complete {
        return fs::rename(&path, free_path(directory, &entry.name, " (incomplete)")).map_err(at(&path));
    }
    if entry.kind == Kind::Link {
        let target = fs::read(&path).map_err(at(&path))?;
        fs::remove_file(&path)
            .and_then(|()| symlink(OsStr::from_bytes(&target), &path))
            .map_err(at(&path))?;
    }
    Ok(())
}

fn free_path(directory: &Path, name: &[u8], suffix: &str) -> PathBuf {
    let mut number = 1;
    loop {
        let suffix = if number == 1 { suffix.to_owned() } else { format!("{suffix} {number}") };
        let path = directory.join(OsStr::from_bytes(&with_suffix(name, &suffix)));
        if fs::symlink_metadata(&path).is_err() {
            return path;
        }
        number += 1;
    }
}

/// Creates a folder below `unsent` that is named after the present time, in UTC.
pub fn new_folder(unsent: &Path) -> Result<PathBuf> {
    create_directory(unsent).map_err(at(unsent))?;
    let now = OffsetDateTime::now_utc();
    let name = format!("{}-{:02}{:02}{:02}", now.date(), now.hour(), now.minute(), now.second());
    loop {
        let path = free_path(unsent, name.as_bytes(), "");
        match fs::create_dir(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            created => {
                let synced = created.and_then(|()| unsent.ancestors().take(2).try_for_each(sync_directory));
                return synced.map_err(at(&path)).map(|()| path);
            }
        }
    }
}
