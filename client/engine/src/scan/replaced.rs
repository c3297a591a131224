//! Recognizes whether a new file, directory or link replaces one that was deleted or moved away.

use super::{GONE_MAX, Scan, identity::SAVED_NS};
use crate::{
    error::Result,
    state::Local,
    system::{Class, Stat},
};
use holdfast_client_sync::{Id, Place};
use holdfast_core::file_names::{RECREATE_WITHIN_MS, extends_name, is_temporary};
use std::collections::BTreeMap;

/// The server continues the history of a file that is created again within this time.
const FILE_NS: u64 = RECREATE_WITHIN_MS * 1_000_000;

/// A person who moves a folder to another disk needs longer to make the link.
const DIRECTORY_NS: u64 = 3600 * 1_000_000_000;

pub const LINK_FOR_DIRECTORY: &str = "a symbolic link has replaced this folder, and hf does not follow links. The folder stays \
    on the server and on other devices. Move it back, or remove the link to delete it everywhere";

pub const LINK_AFTER_DELETION: &str = "a symbolic link has replaced this folder, and hf does not follow links. The folder was \
    deleted on the server: remove the link and move the folder back, or run \"hf restore\". Otherwise the link is synced within an hour";

/// The places of synced files and directories that were deleted a short time ago.
#[derive(Default)]
pub struct RecentlyDeleted(BTreeMap<Place, (Class, i64)>);

impl RecentlyDeleted {
    pub fn add(&mut self, deleted: Vec<(Place, Class)>, now_ns: i64) {
        let room = GONE_MAX.saturating_sub(self.0.len());
        self.0.extend(deleted.into_iter().take(room).map(|(place, class)| (place, (class, now_ns))));
    }

    pub fn expire(&mut self, now_ns: i64) {
        self.0.retain(|_, (class, since_ns)| {
            now_ns.abs_diff(*since_ns) < if *class == Class::Directory { DIRECTORY_NS } else { FILE_NS }
        });
    }

    fn has(&self, place: &Place, class: Class) -> bool {
        self.0.get(place).is_some_and(|(was, _)| *was == class)
    }
}

impl Scan<'_> {
    /// Whether a program has saved a file by writing a temporary one, deleting the original, and renaming. Any other
    /// file must not inherit the original's public links, so the first name has to look like a temporary one.
    pub(super) fn is_saved_after_deletion(&self, from: &Place, place: &Place, stat: &Stat) -> bool {
        stat.class == Class::File
            && from.parent == place.parent
            && (extends_name(&from.name, &place.name) || is_temporary(&from.name))
            && stat.ctime_ns.abs_diff(stat.mtime_ns) < SAVED_NS
            && self.recently_deleted.has(place, Class::File)
    }

    /// Whether a directory in the place of a known one was created later, and has none of its names. It must not get that
    /// one's shares and links. A directory that was rebuilt or restored from a backup keeps some names.
    pub(super) fn is_another_directory(&self, id: Id, known: &Local, stat: &Stat) -> Result<bool> {
        if (known.class, stat.class) != (Class::Directory, Class::Directory) {
            return Ok(false);
        }
        let (path, mut page) = (self.store.path(&known.place)?, self.store.local_behind(id, b"")?);
        if page.is_empty() || self.has_same_birth(known, &path, stat) != Some(false) {
            return Ok(false);
        }
        let is_gone = |name: &Vec<u8>| {
            matches!(self.disk.stat(&[&path, std::slice::from_ref(name)].concat()), Ok(None))
        };
        while let Some((_, last)) = page.last() {
            if !page.iter().all(|(_, inside)| is_gone(&inside.place.name)) {
                return Ok(false);
            }
            page = self.store.local_behind(id, &last.place.name)?;
        }
        Ok(true)
    }

    /// Whether a synced directory with contents was moved out of the synced folder, and a link was left in its place.
    pub(super) fn is_link_for_directory(&self, id: Id, was: &Local, stat: &Stat) -> Result<bool> {
        Ok(matches!(id, Id::Known(_))
            && (was.class, stat.class) == (Class::Directory, Class::Link)
            && !self.store.local_behind(id, b"")?.is_empty()
            && self.leads_outside(&self.store.path(&was.place)?))
    }

    /// The same, where the directory's deletion was seen before the link.
    pub(super) fn is_link_to_deleted_directory(&self, place: &Place, path: &[Vec<u8>], stat: &Stat) -> bool {
        stat.class == Class::Link
            && self.recently_deleted.has(place, Class::Directory)
            && self.leads_outside(path)
    }

    fn leads_outside(&self, link: &[Vec<u8>]) -> bool {
        self.disk.read_link(link).is_ok_and(|target| {
            let levels_up = target.split(|byte| *byte == b'/').take_while(|name| *name == b"..").count();
            target.starts_with(b"/") || levels_up >= link.len()
        })
    }
}
