//! Links by which whoever has them reads files.

use super::{Step, Tx};
use crate::{
    cluster_version,
    command::{LinkEdit, Outcome, Rejection},
    keys::{self, LinkKey, Tree},
    protection::pin_key,
    query,
    records::{Etag, FileShare, Link, Pin, Record, Shares, Version},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{View, scan_prefix},
};

/// Links of one bucket.
const LINKS_MAX: usize = 1000;

/// Some programs save a file by deleting it and writing it again, within so long.
const SAVED_WITHIN_MS: u64 = 10_000;

/// Delete markers under which a file is looked for: S3's clients may delete it again and again.
const MARKERS_MAX: usize = 8;

fn is_file_share(key: &[u8]) -> bool {
    matches!(keys::parse_link(key), Some((_, LinkKey::FileShare(_))))
}

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn make_upload_link(&mut self, bucket: BucketId, id: &[u8; 32], link: &Link) -> Step<Outcome> {
        if !(link.path.is_empty() || link.path.ends_with(b"/")) || link.downloads.is_some() {
            return Err(Rejection::Malformed.into());
        }
        self.make_link(bucket, keys::upload_link(bucket, id), link)
    }

    pub(super) fn make_link(&mut self, bucket: BucketId, link_key: Vec<u8>, link: &Link) -> Step<Outcome> {
        self.usage(bucket)?;
        let walk = self.walk(Tree::Live, bucket, &link.path)?;
        let is_directory = link.path.is_empty() || link.path.ends_with(b"/");
        let exists = if is_directory { walk.is_whole(&link.path) } else { walk.file.is_some() };
        if !exists {
            return Err(Rejection::NoSuchKey.into());
        }
        let (mut count, mut suspended) = (0, None);
        for (key, value) in scan_prefix(&self.kv, &keys::links_of(bucket), usize::MAX)? {
            if is_file_share(&key) {
                continue;
            }
            let known = Link::from_bytes(&value)?;
            if crate::trash::is_suspended(&known.path) {
                suspended = Some(key.clone());
            }
            match known.until_ms.is_some_and(|until| until <= self.expiry_ms) {
                // Nobody can tell one that has ended from one that never was.
                true => self.kv.delete(key),
                false => count += 1,
            }
        }
        if count >= LINKS_MAX {
            // A link of a folder in the trash makes room.
            self.kv.delete(suspended.ok_or(Rejection::TooLarge)?);
        }
        if is_directory
            && !link.path.is_empty()
            && self.header.cluster_version >= cluster_version::TREE_CHANGE_GUARDS
        {
            // Another that gets its name later is not what the link leads to.
            self.keep_directory(bucket, &link.path)?;
        }
        self.write(link_key, link);
        Ok(Outcome::Done)
    }

    pub(super) fn remove_link(&mut self, bucket: BucketId, id: &[u8; 32]) -> Step<Outcome> {
        for key in [keys::link(bucket, id), keys::upload_link(bucket, id)] {
            if self.kv.get(&key)?.is_some() {
                self.kv.delete(key);
                return Ok(Outcome::Done);
            }
        }
        Err(Rejection::NoSuchKey.into())
    }

    pub(super) fn edit_link(&mut self, edit: LinkEdit) -> Step<Outcome> {
        let mut key = keys::link(edit.bucket, &edit.id);
        let is_upload = self.kv.get(&key)?.is_none();
        if is_upload {
            key = keys::upload_link(edit.bucket, &edit.id);
        }
        let mut link = self.read::<Link>(&key)?.ok_or(Rejection::NoSuchKey)?;
        // An expired link is as good as removed.
        if link.until_ms.is_some_and(|until| until <= self.wall_ms) {
            return Err(Rejection::NoSuchKey.into());
        }
        if is_upload && edit.downloads.flatten().is_some() {
            return Err(Rejection::Malformed.into());
        }
        link.password = edit.password.unwrap_or(link.password);
        link.until_ms = edit.until_ms.unwrap_or(link.until_ms);
        link.downloads = edit.downloads.unwrap_or(link.downloads);
        self.write(key, &link);
        Ok(Outcome::Done)
    }

    pub(super) fn adopt_link(&mut self, bucket: BucketId, id: &[u8; 32], creator: String) -> Step<Outcome> {
        for key in [keys::link(bucket, id), keys::upload_link(bucket, id)] {
            if let Some(link) = self.read::<Link>(&key)? {
                self.write(key, &Link { creator, ..link });
                return Ok(Outcome::Done);
            }
        }
        Err(Rejection::NoSuchKey.into())
    }

    /// Takes one from the downloads that are left.
    pub(super) fn count_download(&mut self, bucket: BucketId, id: &[u8; 32]) -> Step<Outcome> {
        let key = keys::link(bucket, id);
        let link = self.read::<Link>(&key)?.ok_or(Rejection::NoSuchKey)?;
        if link.until_ms.is_some_and(|until| until <= self.wall_ms) {
            return Err(Rejection::NoSuchKey.into());
        }
        let Some(left) = link.downloads else { return Ok(Outcome::Done) };
        let left = left.checked_sub(1).ok_or(Rejection::PreconditionFailed)?;
        self.write(key, &Link { downloads: Some(left), ..link });
        Ok(Outcome::Done)
    }

    /// Has links and file shares go with what they lead to; with `to` of `None`, they end.
    pub(super) fn move_links(&mut self, bucket: BucketId, from: &[u8], to: Option<&[u8]>) -> Step<()> {
        // `None` if the path is not affected, and otherwise its new path, if it has one.
        let moved = |path: &[u8]| {
            let rest = path.strip_prefix(from).filter(|rest| rest.is_empty() || from.ends_with(b"/"))?;
            Some(to.map(|to| [to, rest].concat()))
        };
        for (key, value) in scan_prefix(&self.kv, &keys::links_of(bucket), usize::MAX)? {
            if is_file_share(&key) {
                let share = FileShare::from_bytes(&value)?;
                match moved(&share.path) {
                    Some(Some(path)) => self.write(key, &FileShare { path, ..share }),
                    Some(None) => self.kv.delete(key),
                    None => {}
                }
                continue;
            }
            let link = Link::from_bytes(&value)?;
            match moved(&link.path) {
                Some(Some(path)) => self.write(key, &Link { path, ..link }),
                Some(None) => self.kv.delete(key),
                None => {}
            }
        }
        Ok(())
    }

    /// Moves the links and shares of the deleted files below the folder `from`. Those of live files and folders stay.
    pub(super) fn move_links_of_deleted(&mut self, bucket: BucketId, from: &[u8], to: &[u8]) -> Step<()> {
        for (key, value) in scan_prefix(&self.kv, &keys::links_of(bucket), usize::MAX)? {
            let is_share = is_file_share(&key);
            let old =
                if is_share { FileShare::from_bytes(&value)?.path } else { Link::from_bytes(&value)?.path };
            let Some(rest) = old.strip_prefix(from) else { continue };
            if old.ends_with(b"/") || self.walk(Tree::Live, bucket, &old)?.file.is_some() {
                continue;
            }
            let path = [to, rest].concat();
            if is_share {
                self.write(key, &FileShare { path, ..FileShare::from_bytes(&value)? });
            } else {
                self.write(key, &Link { path, ..Link::from_bytes(&value)? });
            }
        }
        Ok(())
    }

    /// Ends the links to a file that was deleted, as bytes with this `etag` get its name: unless it is saved so, or is restored as it
    /// was last. Returns whether they are another file.
    pub(super) fn end_links_of_deleted(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        node: NodeId,
        etag: Etag,
    ) -> Step<bool> {
        // Who writes `d/` makes no directory another.
        if self.header.cluster_version < cluster_version::REMOVE_LINKS_ON_KEY_REUSE || key.ends_with(b"/") {
            return Ok(false);
        }
        let folder = self.deleted_folder(bucket, super::leaf(key).0)?;
        let mut deleted_ms = self.wall_ms;
        for (_, value) in scan_prefix(&self.kv, &keys::versions_of(bucket, node), MARKERS_MAX)? {
            let version = Version::from_bytes(&value)?;
            if query::extra(&self.kv, bucket, node, version.id)?.marker {
                // Its folder was deleted too, so the new file is in another one.
                if folder.as_ref().is_some_and(|(_, folder)| version.id < folder.next_version) {
                    break;
                }
                // One person does not save the file that another has deleted. The first line of an author is the user.
                let mut documents = query::extra(&self.kv, bucket, node, version.id)?.documents;
                let authors = self.acting.as_ref().zip(documents.remove(crate::records::AUTHOR));
                let is_other = authors
                    .is_some_and(|(acting, other)| acting.author.lines().next() != other.lines().next());
                deleted_ms = if is_other { 0 } else { version.modified_ms };
            } else if version.etag == etag || self.wall_ms.abs_diff(deleted_ms) < SAVED_WITHIN_MS {
                return Ok(false);
            } else {
                break;
            }
        }
        self.move_links(bucket, key, None).map(|()| true)
    }

    /// Ends the links and shares of the file at `key` that were made after this version had been replaced. They were not
    /// given for its content.
    pub(super) fn end_later_links(
        &mut self,
        bucket: BucketId,
        key: &[u8],
        (node, id): (NodeId, VersionId),
    ) -> Step<()> {
        let Some(pin) = self.read::<Pin>(&pin_key(bucket, node, id))? else { return Ok(()) };
        let ended_ms = self.undo_log(bucket).record(pin.position)?.stamp.wall_ms;
        for (name, value) in scan_prefix(&self.kv, &keys::links_of(bucket), usize::MAX)? {
            let is_later = match is_file_share(&name) {
                true => FileShare::from_bytes(&value).map(|share| share.path == key && share.since > id)?,
                false => {
                    Link::from_bytes(&value).map(|link| link.path == key && link.created_ms > ended_ms)?
                }
            };
            if is_later {
                self.kv.delete(name);
            }
        }
        Ok(())
    }

    /// Gives the shares and links of folders the path that `moved` answers for theirs, if any.
    pub(super) fn rewrite_folder_readers(
        &mut self,
        bucket: BucketId,
        moved: &dyn Fn(&[u8]) -> Option<Vec<u8>>,
    ) -> Step<()> {
        for (key, value) in scan_prefix(&self.kv, &keys::links_of(bucket), usize::MAX)? {
            if is_file_share(&key) {
                continue;
            }
            let link = Link::from_bytes(&value)?;
            if let Some(path) = moved(&link.path) {
                self.write(key, &Link { path, ..link });
            }
        }
        for (key, value) in scan_prefix(&self.kv, &keys::shares_of(bucket), usize::MAX)? {
            let (mut shares, mut is_changed) = (Shares::from_bytes(&value)?, false);
            for share in &mut shares.0 {
                if let Some(path) = moved(&share.path) {
                    (share.path, is_changed) = (path, true);
                }
            }
            if is_changed {
                self.write(key, &shares);
            }
        }
        Ok(())
    }

    pub(super) fn forget_links(&mut self, bucket: BucketId) -> Step<()> {
        for (key, _) in scan_prefix(&self.kv, &keys::links_of(bucket), usize::MAX)? {
            self.kv.delete(key);
        }
        Ok(())
    }
}
