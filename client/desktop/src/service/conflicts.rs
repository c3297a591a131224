//! Shows the two versions of a conflict, and keeps one or both.

use super::{Item, Kind, mounted, states::State, view};
use holdfast_client_api::Api;
use holdfast_client_daemon::{Order, control, database::Root, folders, home::Home};
use holdfast_client_engine::{
    Keep,
    disk::Disk,
    error::{Result, at, plain},
    names::{in_label, is_copy_by},
    server::Server,
    state::shown,
    store::LISTED_MAX,
    system::{Class, Names},
};
use holdfast_client_sync::{is_copy_of, is_marked};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{VersionOf, failure::Code};
use serde::{Deserialize, Serialize};
use std::{fs, time::UNIX_EPOCH};
use tokio::task::block_in_place;

/// The words that mark a name as that of a conflicted copy. The author and the date follow them.
const MARK: &str = "(conflicted copy, ";

/// The largest file whose text is shown.
const TEXT_BYTES_MAX: u64 = 64 << 10;

/// The version of a file that resolving a conflict keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kept {
    /// Keep the version that this device wrote
    Mine,
    /// Keep the other device's version; this device's goes to .holdfast/trash
    Theirs,
    /// Keep both, as two files
    Both,
    /// Keep the file and remove its conflicted copy
    Original,
    /// Replace the file with its conflicted copy
    Copy,
}

#[derive(Debug, Serialize)]
pub struct Version {
    keep: Kept,
    name: String,
    bytes: u64,
    modified_ms: u64,
    author: Option<String>,
    /// It was written on this computer.
    is_own: bool,
    text: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct Versions {
    versions: Vec<Version>,
    /// Otherwise both must be kept.
    can_choose: bool,
    /// Changes when a version does.
    pub tag: String,
}

fn name_of(names: &[Vec<u8>]) -> String {
    shown(&names[names.len().saturating_sub(1)..])
}

fn text_of(bytes: &[u8]) -> Option<String> {
    holdfast_core::text::decode(bytes).ok().filter(|text| !text.contains('\0'))
}

/// The server's present version.
async fn server_version(item: &Item) -> Result<Option<Version>> {
    let (api, (space, path)) = (Api::new(item.place.home.account()?), block_in_place(|| item.server_path())?);
    let all = api.versions(&space, &path).await?;
    let Some(theirs) = all.into_iter().find(|version| version.latest && !version.deleted) else {
        return Ok(None);
    };
    let mut text = None;
    if theirs.bytes <= TEXT_BYTES_MAX {
        let (of, mut content) = (VersionOf { node: theirs.node, version: theirs.version }, Vec::new());
        api.read_into(&space, &path, api.manifest(&space, &path, Some(of)).await?, &mut content).await?;
        text = text_of(&content);
    }
    let (name, author) = (name_of(&item.names), Some(theirs.author).filter(|author| !author.is_empty()));
    Ok(Some(Version {
        keep: Kept::Theirs,
        name,
        bytes: theirs.bytes,
        modified_ms: theirs.modified_ms,
        author,
        is_own: false,
        text,
    }))
}

/// `None` for a folder or a link.
fn local_version(item: &Item, keep: Kept) -> Option<Version> {
    let (path, name) = (item.path(), name_of(&item.names));
    let found = path.symlink_metadata().ok().filter(fs::Metadata::is_file)?;
    let text = (found.len() <= TEXT_BYTES_MAX).then(|| text_of(&fs::read(&path).ok()?)).flatten();
    let author = name.split_once(MARK).and_then(|(_, label)| Some(label.rsplit_once(", ")?.0.to_owned()));
    let modified_ms =
        found.modified().ok()?.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    let is_own =
        keep == Kept::Mine || item.place.home.account().is_ok_and(|own| is_copy_by(&name, &own.device));
    Some(Version { keep, name, bytes: found.len(), modified_ms, author, is_own, text })
}

/// The versions of a conflicted copy and its original, or of a file that waits for a decision.
///
/// # Errors
/// If the conflict is gone, or the server cannot be asked for its version.
pub async fn versions(item: &Item) -> Result<Versions> {
    let local = |names: Names, keep| block_in_place(|| local_version(&item.sibling(names), keep));
    let mut versions = Vec::new();
    if item.names.last().is_some_and(|name| is_marked(name)) {
        let pair = block_in_place(|| Pair::find(&folders::open_disk(&item.place.directory)?, &item.names))?;
        let Some(Pair { copy, original }) = pair else { return no_copy(item) };
        versions.extend(original.and_then(|original| local(original, Kept::Original)));
        versions.extend(local(copy, Kept::Copy));
    } else {
        versions.extend(local(item.names.clone(), Kept::Mine));
        versions.extend(server_version(item).await?);
    }
    let tag = hex::encode(ChunkId::of(format!("{versions:?}").as_bytes()).0);
    Ok(Versions { can_choose: versions.len() == 2 && keeps_dropped_version(item).await?, versions, tag })
}

/// A synced folder has a trash of its own. In a mount, only a space with versions keeps what is replaced or deleted.
async fn keeps_dropped_version(item: &Item) -> Result<bool> {
    if matches!(item.place.kind, Kind::Synced(_)) {
        return Ok(true);
    }
    let (space, _) = block_in_place(|| {
        item.sibling(item.names[..item.names.len().saturating_sub(1)].to_vec()).server_path()
    })?;
    Ok(Api::new(item.place.home.account()?).changes(&space, 0, 0).await?.versioned)
}

fn no_copy<T>(item: &Item) -> Result<T> {
    plain(format!(
        "{} has no conflicted copy. If \"hf conflicts\" lists it, use --keep mine, theirs or both",
        item.path().display()
    ))
}

/// Returns a sentence that says what was done.
///
/// # Errors
/// If there is no such conflict, or `kept` does not fit it.
pub async fn resolve(item: &Item, kept: Kept) -> Result<String> {
    let (home, path) = (&item.place.home, &item.names);
    let root = if let Kind::Synced(root) = &item.place.kind { Some(root) } else { None };
    // A file may wait for a decision and have an older copy too. Only the daemon knows the former.
    let is_about_copy =
        matches!(kept, Kept::Original | Kept::Copy) || path.last().is_some_and(|name| is_marked(name));
    let is_held = match root {
        Some(root) if !is_about_copy => is_held(home, root, path).await?,
        Some(_) | None => false,
    };
    let disk = folders::open_disk(&item.place.directory)?;
    if let Some(pair) = if is_held { None } else { block_in_place(|| Pair::find(&disk, path))? } {
        if kept != Kept::Both && !keeps_dropped_version(item).await? {
            return plain(
                "this space keeps no versions, so the other one would be lost: keep both, and delete the one that you do not need",
            );
        }
        let is_viewer = |root| view(root).and_then(|view| view.is_read_only()).unwrap_or(false);
        if matches!(kept, Kept::Copy | Kept::Mine) && root.is_some_and(is_viewer) {
            return plain(
                "you may only view this folder, so the copy cannot replace the file. Move the copy to another folder, or keep \
                 the original",
            );
        }
        let is_own_copy = matches!(kept, Kept::Mine | Kept::Theirs) && pair.is_own_copy(item).await?;
        return block_in_place(|| pair.resolve(item, &disk, kept, is_own_copy));
    }
    let (root, keep) = match (root, kept) {
        (None, _) => {
            return plain(format!("{} has no conflicted copy: see \"hf conflicts\"", item.path().display()));
        }
        (Some(root), Kept::Mine) => (root, Keep::Mine),
        (Some(root), Kept::Theirs) => (root, Keep::Theirs),
        (Some(root), Kept::Both) => (root, Keep::Both),
        (Some(_), Kept::Original | Kept::Copy) => return no_copy(item),
    };
    control::demand(home, &Order::Resolve { directory: root.directory.clone(), path: path.clone(), keep })
        .await?;
    Ok(format!("Resolved the conflict of {}", item.path().display()))
}

async fn is_held(home: &Home, root: &Root, path: &Names) -> Result<bool> {
    let folders = control::demand(home, &Order::Status).await?;
    let folder = folders.iter().find(|folder| folder.directory == root.directory.display().to_string());
    match folder.filter(|folder| ["synced", "problems"].contains(&folder.state.as_str())) {
        Some(folder) if folder.problems.len() < LISTED_MAX as usize => Ok(folder.is_held(&shown(path))),
        Some(_) | None if root.paused => plain("the folder is paused: run \"hf sync resume\" first"),
        Some(_) | None => {
            let listed = control::demand(home, &Order::Conflicts).await?;
            let mut here =
                listed.iter().filter(|folder| folder.directory == root.directory.display().to_string());
            Ok(here.any(|folder| folder.conflicts.contains(&shown(path))))
        }
    }
}

/// A conflicted copy and its original.
struct Pair {
    copy: Names,
    /// `None` if it was deleted or renamed since.
    original: Option<Names>,
}

impl Pair {
    /// The pair of which a path is either half.
    fn find(disk: &Disk, path: &Names) -> Result<Option<Self>> {
        let Some((name, above)) = path.split_last() else { return Ok(None) };
        let Some(stat) = disk.stat(path).map_err(at(shown(path)))? else { return Ok(None) };
        let is_directory = stat.class == Class::Directory;
        let names: Vec<_> =
            disk.names(above).and_then(|(names, _)| names.collect()).map_err(at(shown(above)))?;
        let beside = |name: &Vec<u8>| [above, std::slice::from_ref(name)].concat();
        if is_marked(name) {
            let original =
                names.iter().find(|other| !is_marked(other) && is_copy_of(name, other, is_directory));
            return Ok(Some(Self { copy: path.clone(), original: original.map(beside) }));
        }
        match names.iter().filter(|other| is_copy_of(other, name, is_directory)).collect::<Vec<_>>()[..] {
            [] => Ok(None),
            [copy] => Ok(Some(Self { copy: beside(copy), original: Some(path.clone()) })),
            _ => plain(format!(
                "{} has several conflicted copies: give the path of one, as listed by \"hf conflicts\"",
                shown(path)
            )),
        }
    }

    /// Whether this device made the copy.
    async fn is_own_copy(&self, item: &Item) -> Result<bool> {
        let (account, name) = (item.place.home.account()?, name_of(&self.copy));
        if is_copy_by(&name, &account.device) {
            return Ok(true);
        }
        if !name.contains(&format!("{MARK}{}, ", in_label(&account.name))) {
            return Ok(false);
        }
        // An older `hf` wrote only the device's name, which a colleague's device may have too.
        let (user, api) = (account.user.clone(), Api::new(account));
        let (space, path) = block_in_place(|| item.sibling(self.copy.clone()).server_path())?;
        match api.versions(&space, &path).await {
            Ok(versions) => {
                Ok(versions.last().is_none_or(|first| first.author.is_empty() || first.author == user))
            }
            // It was not uploaded, so it was made here.
            Err(error) if error.code() == Some(Code::NotFound) => Ok(true),
            Err(error) => plain(format!(
                "cannot ask the server who made {name}: {error}. Use --keep original, copy or both"
            )),
        }
    }

    fn resolve(&self, item: &Item, disk: &Disk, kept: Kept, is_own_copy: bool) -> Result<String> {
        let (copy, name) = (shown(&self.copy), name_of(&self.copy));
        let keeps_copy = match kept {
            Kept::Both => {
                let goal =
                    [&self.copy[..self.copy.len() - 1], &[name.replacen(MARK, "(", 1).into_bytes()]].concat();
                disk.relocate(&self.copy, &goal).map_err(at(shown(&goal)))?;
                return Ok(format!("Kept both. The copy is now {}", shown(&goal)));
            }
            Kept::Original => false,
            Kept::Copy => true,
            Kept::Mine | Kept::Theirs if is_own_copy => kept == Kept::Mine,
            Kept::Mine | Kept::Theirs => {
                return plain(format!(
                    "{copy} was made by another device: use --keep original, copy or both"
                ));
            }
        };
        let is_file =
            |path: &Names| disk.stat(path).ok().flatten().is_some_and(|stat| stat.class == Class::File);
        let Some(original) =
            self.original.as_ref().filter(|original| is_file(original) && is_file(&self.copy))
        else {
            return plain(format!(
                "{copy} and its original are not both regular files: use --keep both, or move and delete them yourself"
            ));
        };
        let other = match item.place.kind {
            Kind::Synced(_) => {
                disk.resolve_copy(&self.copy, keeps_copy.then_some(original)).map_err(at(&copy))?;
                "in .holdfast/trash"
            }
            Kind::Mount(_) => {
                resolve_in_mount(
                    &item.sibling(self.copy.clone()),
                    &item.sibling(original.clone()),
                    keeps_copy,
                )?;
                if keeps_copy { "among the file's versions" } else { "in the space's trash" }
            }
        };
        let kept = if keeps_copy { "the copy's" } else { "its own" };
        Ok(format!(
            "{} has {kept} contents, and the copy was removed. The other version is {other}",
            shown(original)
        ))
    }
}

/// A mount has no trash of its own, so the server must have the version that goes.
fn resolve_in_mount(copy: &Item, original: &Item, keeps_copy: bool) -> Result<()> {
    let dropped = if keeps_copy { original } else { copy };
    if mounted::state(dropped)? == State::Uploading {
        return plain(format!(
            "{} is not uploaded yet, and would be lost: try again when it is",
            shown(&dropped.names)
        ));
    }
    let done =
        if keeps_copy { fs::rename(copy.path(), original.path()) } else { fs::remove_file(copy.path()) };
    done.map_err(at(copy.path()))
}
