//! Says what state a path is in and what can be done with it, for synced folders and mounts of all accounts alike. The commands,
//! the tray icon, the window and the file managers only show these answers.
//!
//! It runs in the process that asks, and reads what the daemons and the mounts have recorded. So it answers while they are
//! stopped or busy, and costs them nothing while nobody looks.

pub mod actions;
pub mod conflicts;
pub mod feed;
pub mod monitor;
#[cfg_attr(not(target_os = "linux"), path = "service/no_mounts.rs")]
mod mounted;
mod server_check;
pub mod states;

use holdfast_client_daemon::{
    accounts,
    database::{Database, Root},
    folders::{self, without_pin},
    home::Home,
    mounts::{self, Mount},
};
use holdfast_client_engine::{
    error::{Result, plain},
    store::view::View,
    system::Names,
};
use holdfast_client_platform::{paths, sqlite};
use std::path::{Path, PathBuf};

#[derive(Debug, Clone)]
pub enum Kind {
    Synced(Root),
    Mount(Mount),
}

/// A synced folder or a mount.
#[derive(Debug, Clone)]
pub struct Place {
    /// The state directory of its account.
    pub home: Home,
    pub directory: PathBuf,
    pub kind: Kind,
}

/// A file or folder in a [`Place`]. It need not exist.
#[derive(Debug, Clone)]
pub struct Item {
    pub place: Place,
    pub names: Names,
}

/// The synced folders and the mounts of the covered accounts that are logged in.
///
/// # Errors
/// If they cannot be listed.
pub fn places(home: &Home) -> Result<Vec<Place>> {
    let mut all = Vec::new();
    for (home, _) in accounts::logged_in(home) {
        let synced = Database::open(&home)?
            .roots()?
            .into_iter()
            .map(|root| (root.directory.clone(), Kind::Synced(root)));
        let mounted =
            mounts::list(&home)?.into_iter().map(|mount| (mount.directory.clone(), Kind::Mount(mount)));
        all.extend(synced.chain(mounted).map(|(directory, kind)| Place {
            home: home.clone(),
            directory,
            kind,
        }));
    }
    Ok(all)
}

impl Place {
    /// The names below this place of an absolute path without links.
    fn names_of(&self, path: &Path) -> Option<Names> {
        let below = path.strip_prefix(&self.directory).ok().or_else(|| match &self.kind {
            Kind::Synced(root) => path.strip_prefix(root.real_directory()).ok(),
            Kind::Mount(_) => None,
        });
        below.map(paths::names)
    }
}

/// # Errors
/// If the folder was never synced.
pub fn view(root: &Root) -> Result<View> {
    View::open(sqlite::open_read_only(&root.trees)?)
}

impl Item {
    /// # Errors
    /// If the places cannot be listed.
    pub fn find(home: &Home, path: &Path) -> Result<Option<Self>> {
        let places = places(home)?;
        let within = |path: PathBuf| {
            places.iter().find_map(|place| Some(Self { names: place.names_of(&path)?, place: place.clone() }))
        };
        Ok(folders::readings(path)?.find_map(within))
    }

    /// # Errors
    /// If the path is in no synced folder and in no mount.
    pub fn at(home: &Home, path: &Path) -> Result<Self> {
        accounts::require_login(home)?;
        let outside = || {
            plain(format!(
                "{} is not in a synced folder or a mount: \"hf status\" lists them",
                path.display()
            ))
        };
        Self::find(home, path)?.map_or_else(outside, Ok)
    }

    /// Another item in the same place.
    fn sibling(&self, names: Names) -> Self {
        Self { place: self.place.clone(), names }
    }

    pub fn path(&self) -> PathBuf {
        self.names.iter().fold(self.place.directory.clone(), |path, name| path.join(paths::from_bytes(name)))
    }

    /// The space and the path that it has on the server, or would get there.
    ///
    /// # Errors
    /// If a mount is not running, or the item is in none of its spaces or is not uploaded yet.
    pub fn server_path(&self) -> Result<(String, Vec<u8>)> {
        if let Kind::Synced(root) = &self.place.kind {
            return Ok(in_space(root, &self.names.join(&b'/')));
        }
        let start = |count: usize| self.sibling(self.names[..count].to_vec());
        let existing = (1..=self.names.len())
            .rev()
            .find(|count| start(*count).path().symlink_metadata().is_ok())
            .unwrap_or(0);
        // The server may have another file under the name of one that is not uploaded yet.
        match mounted::on_server(&start(existing))? {
            Some((space, known)) => Ok((space, joined(&known.path, &self.names[existing..].join(&b'/')))),
            None if existing == 0 => plain(format!(
                "{} is not in a space: choose one of the folders at the top of the mount",
                self.path().display()
            )),
            None => start(existing).not_synced(),
        }
    }

    fn not_synced<T>(&self) -> Result<T> {
        plain(format!(
            "{} is not on the server as it is here: try again when it is synced",
            self.path().display()
        ))
    }
}

fn joined(top: &[u8], rest: &[u8]) -> Vec<u8> {
    Vec::from_iter([top, rest].into_iter().filter(|part| !part.is_empty())).join(&b'/')
}

/// A folder of one's own space is addressed through the whole space, and a shared folder by its id.
fn in_space(root: &Root, path: &[u8]) -> (String, Vec<u8>) {
    let synced = root.synced.space.as_str();
    let (space, top) =
        synced.split_once('/').filter(|_| without_pin(synced) == synced).unwrap_or((synced, ""));
    (space.to_owned(), joined(top.as_bytes(), path))
}
