//! Adds, removes, moves and looks up synced folders.

use crate::{
    control::reload,
    database::{Database, Root},
    hold,
    home::Home,
    ownership,
};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    disk::Disk,
    engine::recover_all,
    error::{Result, at, plain},
    store::Store,
    system::Names,
};
use holdfast_client_platform::{Folder, paths, sqlite};
use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};

/// A folder that is to be synced.
pub struct NewFolder {
    /// A space, a folder of one, or a shared folder.
    pub space: String,
    pub directory: PathBuf,
    /// The conflict strategy, if it is not the space's.
    pub conflicts: Option<String>,
    /// Folders of the space that are not downloaded.
    pub without: Vec<String>,
}

/// The name of a space without the `@ID` by which a shared folder is followed.
pub fn without_pin(space: &str) -> &str {
    let is_pinned = |(name, number): &(&str, &str)| name.contains('/') && number.parse::<u64>().is_ok();
    space.rsplit_once('@').filter(is_pinned).map_or(space, |(name, _)| name)
}

/// # Errors
/// If the directory cannot be opened.
pub fn open_disk(directory: &Path) -> Result<Disk> {
    Ok(Disk::new(Arc::new(Folder::open(directory).map_err(at(directory))?)))
}

/// The absolute form of a path that need not exist, without links.
///
/// # Errors
/// If no part of it exists.
pub fn resolve(path: &Path) -> Result<PathBuf> {
    let path = std::path::absolute(path).map_err(at(path))?;
    let (mut known, mut rest) = (path.as_path(), Vec::new());
    loop {
        match (paths::canonical(known), known.parent().zip(known.file_name())) {
            (Ok(real), _) => return Ok(rest.iter().rev().fold(real, |path, name| path.join(name))),
            (Err(_), Some((above, name))) => {
                rest.push(name);
                known = above;
            }
            (Err(error), None) => return Err(at(&path)(error)),
        }
    }
}

/// The synced folder that contains a path, and the path's names in it. The path need not exist.
///
/// # Errors
/// If the database cannot be read.
pub fn find(home: &Home, path: &Path) -> Result<Option<(Root, Names)>> {
    let roots = Database::open(home)?.roots()?;
    let within = |path: PathBuf| {
        roots.iter().find_map(|root| {
            let below =
                path.strip_prefix(&root.directory).or_else(|_| path.strip_prefix(root.real_directory()));
            Some((root.clone(), paths::names(below.ok()?)))
        })
    };
    Ok(readings(path)?.find_map(within))
}

/// The absolute paths that `path` can mean, the likelier first. A link in a synced folder means the link itself, and a link from
/// outside is followed.
///
/// # Errors
/// If the path is empty, or the current directory is gone.
pub fn readings(path: &Path) -> Result<impl Iterator<Item = PathBuf> + use<>> {
    let absolute = std::path::absolute(path).map_err(at(path))?;
    let link_itself = absolute.parent().zip(absolute.file_name());
    let link_itself = link_itself.and_then(|(above, name)| Some(resolve(above).ok()?.join(name)));
    Ok(link_itself.into_iter().chain(resolve(&absolute).ok()))
}

/// As [`find`].
///
/// # Errors
/// If the path is in no synced folder.
pub fn locate(home: &Home, path: &Path) -> Result<(Root, Names)> {
    let missing = || plain(format!("{} is not in a synced folder: \"hf status\" lists them", path.display()));
    find(home, path)?.map_or_else(missing, Ok)
}

/// The synced folder at a path.
///
/// # Errors
/// If the path is not the top of a synced folder.
pub fn root_at(home: &Home, path: &Path) -> Result<Root> {
    match find(home, path)? {
        Some((root, names)) if names.is_empty() => Ok(root),
        Some((root, _)) => plain(format!(
            "{} is not synced by itself: it is inside {}. Name that folder, or use \"hf sync unselect\"",
            path.display(),
            root.directory.display()
        )),
        None => plain(format!("{} is not synced: \"hf status\" lists the synced folders", path.display())),
    }
}

/// Starts to sync a folder, and returns its absolute path. The daemon must be reloaded afterwards.
///
/// # Errors
/// If the user has no such space, or the folder cannot be synced.
pub async fn add(home: &Home, api: &Api, new: &NewFolder) -> Result<PathBuf> {
    let space = lasting_name(api, &new.space).await?;
    let directory = resolve(&new.directory)?;
    let database = Database::open(home)?;
    database.refuse_known(&directory, "")?;
    refuse_state_inside(home, &directory)?;
    ownership::refuse_foreign(home, &directory)?;
    fs::create_dir_all(&directory).map_err(at(&directory))?;
    let without: Vec<&str> = new.without.iter().map(|folder| folder.trim_matches('/')).collect();
    if let Some(folder) = without.iter().find(|folder| directory.join(folder).exists()) {
        return plain(format!(
            "cannot leave out {folder}, because it already exists in {}. Move it away first, or add the folder \
             without --without and then run \"hf sync unselect\"",
            directory.display()
        ));
    }
    let mark = hex::encode(rand::random::<[u8; 16]>());
    // Another hf may sync the folder, and knows it by its mark.
    let _held = hold(&directory)?;
    let disk = open_disk(&directory)?;
    let trees = database.add(&space, &directory, &mark, new.conflicts.as_deref().unwrap_or_default())?;
    let prepare = || {
        let store = Store::open(sqlite::open(&trees)?)?;
        without.iter().try_for_each(|folder| store.unselect_unseen(folder.as_bytes(), None))?;
        disk.prepare(&mark).map_err(at(&directory))
    };
    if let Err(error) = prepare() {
        database.remove(&directory)?;
        return Err(error);
    }
    ownership::claim(home, &directory);
    Ok(directory)
}

fn refuse_state_inside(home: &Home, directory: &Path) -> Result<()> {
    match home.is_in(directory) {
        true => plain(format!(
            "cannot sync {}: it contains hf's state directory (HF_HOME), which holds this device's secret. Choose \
             another folder, such as a subfolder",
            directory.display()
        )),
        false => Ok(()),
    }
}

/// The name under which a space is stored. A shared folder gets its id, so that it is followed when its owner moves it.
async fn lasting_name(api: &Api, space: &str) -> Result<String> {
    let spaces = match api.spaces().await {
        Ok(spaces) => spaces.spaces,
        // A whole space can be added offline.
        Err(error) if error.is_passing() && !space.contains('/') => return Ok(space.to_owned()),
        Err(error) => return Err(error),
    };
    let find = |name: &str| spaces.iter().find(|known| known.name == name);
    let (whole, folder) = space.split_once('/').unwrap_or((space, ""));
    let folder = folder.trim_matches('/');
    if let Some(known) = find(space) {
        return Ok(if space == whole { space.to_owned() } else { format!("{space}@{}", known.id) });
    }
    if find(whole).is_some() {
        api.directory(whole, folder, Vec::new()).await?;
        return Ok(format!("{whole}/{folder}"));
    }
    let is_below = |inner: &str, outer: &str| inner.starts_with(&format!("{outer}/"));
    plain(if let Some(share) = spaces.iter().find(|known| is_below(space, &known.name)) {
        format!(
            "cannot sync only part of a shared folder: sync {}, and leave out subfolders with --without",
            share.name
        )
    } else if let Some(share) = spaces.iter().find(|known| is_below(&known.name, space)) {
        format!("only {0} is shared with you, not all of {space}: sync {0}", share.name)
    } else if space == whole {
        format!(
            "there is no space {space} that you can use: see \"hf spaces\", or make one with \"hf spaces create\""
        )
    } else {
        format!("{space} is not shared with you: see \"hf spaces\"")
    })
}

/// Pauses or resumes one folder. Returns it, and whether a daemon runs.
///
/// # Errors
/// If the folder is not synced.
pub async fn pause(home: &Home, path: &Path, paused: bool) -> Result<(Root, bool)> {
    let root = root_at(home, path)?;
    Database::open(home)?.pause_one(&root, paused)?;
    Ok((root, reload(home).await?))
}

/// Stops syncing a folder, and keeps its files.
///
/// # Errors
/// If the folder is not synced, or files that were being renamed cannot be put back.
pub async fn remove(home: &Home, path: &Path) -> Result<Root> {
    let root = root_at(home, path)?;
    // The daemon lets go first, because Windows cannot delete an open database.
    Database::open(home)?.pause_one(&root, true)?;
    let _older_or_absent = reload(home).await;
    Database::open(home)?.remove(&root.directory)?;
    reload(home).await?;
    // Another hf may go on with it.
    if let Ok(Some(_held)) = hold(&root.directory) {
        for file in fs::read_dir(root.directory.join(".holdfast").join("tmp")).into_iter().flatten().flatten()
        {
            let _gone = fs::remove_file(file.path());
        }
        let aside = root.directory.join(".holdfast").join("aside");
        recover_all(&open_disk(&root.directory)?).or_else(|error| {
            plain(format!(
                "the folder is no longer synced, but files of yours may be left in {}: {error}",
                aside.display()
            ))
        })?;
    }
    Ok(root)
}

/// Moves a synced folder, or records that the user has moved it. Returns its new path.
///
/// # Errors
/// If another folder is at the new path, or that is on another disk and the folder is not there yet.
pub async fn relocate(home: &Home, from: &Path, to: &Path) -> Result<PathBuf> {
    let (root, to) = (root_at(home, from)?, resolve(to)?);
    Database::open(home)?.refuse_known(&to, &root.synced.mark)?;
    refuse_state_inside(home, &to)?;
    let is_marked = |path: &Path| open_disk(path).is_ok_and(|disk| disk.is_marked(&root.synced.mark));
    let (is_moved, source) = (is_marked(&to), root.real_directory());
    if !is_moved {
        if to.symlink_metadata().is_ok() {
            return plain(format!(
                "{} exists and is not the synced folder: to move the folder, give a path that does not exist yet; \
                 if you already moved it, give its new path, which must contain its hidden .holdfast",
                to.display()
            ));
        } else if !is_marked(&source) {
            return plain(format!(
                "the synced folder is neither at {} nor at {}: give the path where it is now",
                from.display(),
                to.display()
            ));
        } else if to.starts_with(&source) {
            return plain(format!(
                "{} cannot be moved into itself: choose a path outside it",
                from.display()
            ));
        }
    }
    ownership::refuse_foreign(home, &to)?;
    Database::open(home)?.pause_one(&root, true)?;
    let moved = match reload(home).await {
        Ok(_) if is_moved => Ok(()),
        Ok(_) => rename(&source, &to),
        Err(error) => Err(error),
    };
    let recorded = moved.and_then(|()| Database::open(home)?.set_directory(&root, &to));
    if recorded.is_ok() {
        ownership::claim(home, &to);
    }
    Database::open(home)?.pause_one(&root, root.paused)?;
    let reloaded = reload(home).await;
    recorded.and(reloaded).map(|_| to)
}

fn rename(from: &Path, to: &Path) -> Result<()> {
    match to.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::rename(from, to)) {
        Err(error) if error.kind() == ErrorKind::CrossesDevices => plain(format!(
            "{} is on another disk. Run \"hf sync pause\", move the folder there with its hidden .holdfast, repeat this command, \
             and run \"hf sync resume\"",
            to.display()
        )),
        renamed => renamed.map_err(at(to)),
    }
}
