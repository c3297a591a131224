//! `hf conflicts`: files that two devices changed at once.

use crate::{
    args::{ConflictsCommand, Kept},
    listing::Listing,
    saying::confirm,
};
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
use holdfast_client_platform::paths;
use holdfast_client_sync::{is_copy_of, is_marked};
use holdfast_proto::sync::failure::Code;
use serde_json::json;
use std::path::Path;

/// The words that mark a name as that of a conflicted copy. The author and the date follow them.
const MARK: &str = "(conflicted copy, ";

pub async fn run(home: &Home, command: Option<ConflictsCommand>, json: bool) -> Result<()> {
    match command {
        None | Some(ConflictsCommand::List) => list(home, json).await,
        Some(ConflictsCommand::Resolve { file, keep }) => resolve(home, &file, keep).await,
    }
}

async fn list(home: &Home, json: bool) -> Result<()> {
    let folders = control::status(home).await?.folders;
    let paused: Vec<_> = folders.iter().filter(|folder| folder.state == "paused").collect();
    if !paused.is_empty() && paused.len() == folders.len() {
        return plain("cannot list conflicts while syncing is paused: run \"hf sync resume\" first");
    }
    paused
        .iter()
        .for_each(|folder| confirm!("{} is paused, so its conflicts are not listed", folder.directory));
    let (mut listing, mut has_copies) = (Listing::new(json, ""), false);
    for root in control::demand(home, &Order::Conflicts).await? {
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

async fn resolve(home: &Home, file: &Path, kept: Kept) -> Result<()> {
    let (root, path) = folders::locate(home, file)?;
    // A file may wait for a decision and have an older copy too. Only the daemon knows the former.
    let is_about_copy =
        matches!(kept, Kept::Original | Kept::Copy) || path.last().is_some_and(|name| is_marked(name));
    let is_held = !is_about_copy && is_held(home, &root, &path).await?;
    let disk = folders::open_disk(&root.directory)?;
    if let Some(pair) = if is_held { None } else { Pair::find(&disk, &path)? } {
        let is_own_copy = matches!(kept, Kept::Mine | Kept::Theirs) && pair.is_own_copy(home, &root).await?;
        return pair.resolve(&disk, kept, is_own_copy);
    }
    let keep = match kept {
        Kept::Mine => Keep::Mine,
        Kept::Theirs => Keep::Theirs,
        Kept::Both => Keep::Both,
        Kept::Original | Kept::Copy => {
            return plain(format!(
                "{} has no conflicted copy. If \"hf conflicts\" lists it, use --keep mine, theirs or both",
                file.display()
            ));
        }
    };
    control::demand(home, &Order::Resolve { directory: root.directory, path, keep }).await?;
    confirm!("Resolved the conflict of {}", file.display());
    Ok(())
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
    async fn is_own_copy(&self, home: &Home, root: &Root) -> Result<bool> {
        let (account, name) = (home.account()?, shown(&self.copy[self.copy.len() - 1..]));
        if is_copy_by(&name, &account.device) {
            return Ok(true);
        }
        if !name.contains(&format!("{MARK}{}, ", in_label(&account.name))) {
            return Ok(false);
        }
        // An older `hf` wrote only the device's name, which a colleague's device may have too.
        let (user, api) = (account.user.clone(), Api::new(account));
        match api.versions(&root.synced.space, &self.copy.join(&b'/')).await {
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

    fn resolve(&self, disk: &Disk, kept: Kept, is_own_copy: bool) -> Result<()> {
        let (copy, name) = (shown(&self.copy), shown(&self.copy[self.copy.len() - 1..]));
        let keeps_copy = match kept {
            Kept::Both => {
                let goal =
                    [&self.copy[..self.copy.len() - 1], &[name.replacen(MARK, "(", 1).into_bytes()]].concat();
                disk.relocate(&self.copy, &goal).map_err(at(shown(&goal)))?;
                confirm!("Kept both. The copy is now {}", shown(&goal));
                return Ok(());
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
        disk.resolve_copy(&self.copy, keeps_copy.then_some(original)).map_err(at(&copy))?;
        let kept = if keeps_copy { "the copy's" } else { "its own" };
        confirm!(
            "{} has {kept} contents, and the copy was removed. The other version is in .holdfast/trash",
            shown(original)
        );
        Ok(())
    }
}
