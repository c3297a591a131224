//! Recognizes the steps by which programs save a file, so that the save becomes a new version of the same file.
//!
//! A program renames the original to a backup name or deletes it, and then writes or renames the new content to the old
//! name. Each step is carried out as asked. When the new content arrives, one commit brings the original back and adds
//! the version, so a wrong guess loses no content. The steps can reach different gateways: a rename is remembered in an
//! expiring record, and a deletion by its delete marker.

use crate::{
    Author, Operation, Properties, Space,
    tree::{
        custom_properties::CUSTOM_PROPERTIES,
        paths::{Destination, Node, lost_race, split, with_slash},
        walk::{Step, Walk},
    },
};
use holdfast_boxed::boxed;
use holdfast_core::{
    file_changes::{is_temporary_path, makes_backup},
    file_names::{self, is_chosen_by_people, is_safe_save},
    ids::NodeId,
};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result, encryption::Encryption};
use holdfast_gateway_common::clock::{is_from_future, unix_ms};
use holdfast_meta_raft_machine::{
    ask::{LookedUp, Object, VersionsOf},
    cluster_version::SAVES_AND_LOCKS,
    command::{Changed, Guarded, TreeChange, Within},
    moves::MOVED_AWAY,
    records::{AUTHOR, ENDED_IN, Extra, FILE},
    trash::ACTION,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The longest pause between two steps of a save. A program needs seconds, even over a slow connection.
const STEP_WITHIN_MS: u64 = file_names::SAVE_WITHIN_MS;

/// The same between a deletion and an upload. It is shorter, because people also delete a file and upload another.
const UPLOAD_WITHIN_MS: u64 = file_names::RECREATE_WITHIN_MS;

/// A program deletes its backup when the save is done. Ten minutes leave time for a large upload.
const BACKUP_DELETED_WITHIN_MS: u64 = 600_000;

/// The document of a backup copy that holds the key of its original.
const BACKUP_OF: &str = "backup-of";

/// How new content gets to a name.
#[derive(Clone, Copy)]
pub(crate) enum Arrival {
    Upload,
    Rename,
}

/// The file that the caller has just taken from a name.
pub(crate) struct Original {
    /// The key that it had.
    pub key: Vec<u8>,
    /// Its last version with content.
    pub file: Object,
    /// The key that it has now, or `None` if it is deleted.
    pub backup: Option<Vec<u8>>,
}

/// The record of a rename to a backup name.
#[derive(Serialize, Deserialize)]
struct SetAside {
    backup: Vec<u8>,
    node: u64,
    version: u64,
    until_ms: u64,
}

/// Whether somebody may have kept this backup on purpose. Deleting it must then be undoable.
pub(crate) fn is_kept_backup(key: &[u8], modified_ms: u64) -> bool {
    is_chosen_by_people(split(key).1) && !is_recent(modified_ms, BACKUP_DELETED_WITHIN_MS)
}

/// Whether a file was written so recently that moving it can be a step of a save.
pub(crate) fn is_fresh(modified_ms: u64) -> bool {
    is_recent(modified_ms, STEP_WITHIN_MS)
}

/// Gives new content the custom properties and the executable bit of the file that it replaces.
pub(crate) fn inherit(new: &mut Extra, replaced: &Extra) {
    if let Some(custom) = replaced.documents.get(CUSTOM_PROPERTIES) {
        new.documents.entry(CUSTOM_PROPERTIES.to_owned()).or_insert_with(|| custom.clone());
    }
    let parse = |extra: &Extra| Properties::parse(extra.documents.get(FILE).map(String::as_str));
    let (before, mut now) = (parse(replaced), parse(new));
    now.executable |= before.executable && !before.link;
    new.documents.extend(now.to_document().map(|text| (FILE.to_owned(), text)));
}

/// Records in a new version that it is a backup of the file with the key `original`.
pub(crate) fn mark_backup(change: &mut TreeChange, original: &[u8]) {
    if let TreeChange::Put { extra, .. } = change {
        extra.documents.insert(BACKUP_OF.to_owned(), String::from_utf8_lossy(original).into_owned());
    }
}

/// The key of the file that a temporary file probably belongs to: `notes.txt` for `notes.txt~` and `notes.txt.bak`.
fn original_key(key: &[u8], extra: &Extra) -> Option<Vec<u8>> {
    if let Some(original) = extra.documents.get(BACKUP_OF) {
        return Some(original.clone().into_bytes());
    }
    let name = split(key).1;
    let dot = || name.iter().rposition(|byte| *byte == b'.');
    let length = name.strip_suffix(b"~").map(<[u8]>::len).or_else(dot).filter(|length| *length > 0)?;
    Some(key[..key.len() - name.len() + length].to_vec())
}

/// Whether the request may still succeed as a plain upload or rename.
pub(crate) fn is_only_about_save(error: &GatewayError) -> bool {
    let kinds =
        [ErrorKind::Quota, ErrorKind::Denied, ErrorKind::Invalid, ErrorKind::Locked, ErrorKind::NotFound];
    lost_race(error) || kinds.contains(&error.kind())
}

impl Space {
    /// The holder of a link is not the person who made it, and a single shared file has no second name.
    pub(crate) async fn recognizes_saves(&self) -> Result<bool> {
        Ok(self.link.is_none() && !self.is_file() && !self.gateway().is_before(SAVES_AND_LOCKS).await?)
    }

    /// Call it before a file is renamed.
    pub(crate) async fn remember_backup(&self, from: &[u8], file: &Object, to: &[u8]) -> Result<()> {
        if !makes_backup(from, to) || !self.recognizes_saves().await? {
            return Ok(());
        }
        let (node, version) = (file.version.node.0, file.version.id.0);
        let aside = SetAside { backup: to.to_vec(), node, version, until_ms: unix_ms() + STEP_WITHIN_MS };
        let (record, lifetime) = (self.save_record(from), Duration::from_millis(STEP_WITHIN_MS));
        let before = self.gateway().get_expiring(&record).await?;
        // If the swap fails, the same person is renaming the same file in another request.
        self.gateway()
            .swap_expiring(&record, before, serde_json::to_vec(&aside).ok(), lifetime)
            .await
            .map(drop)
    }

    /// The file of which content that arrives at a free name is the next version.
    #[boxed]
    pub(crate) async fn original_at(
        &self,
        destination: &Destination,
        arrival: Arrival,
    ) -> Result<Option<Original>> {
        if destination.existing.is_some() || !self.recognizes_saves().await? {
            return Ok(None);
        }
        let (key, record) = (&destination.key, self.save_record(&destination.key));
        let (record, newest) = futures::try_join!(self.gateway().get_expiring(&record), self.object_at(key))?;
        let aside = record.and_then(|json| serde_json::from_slice::<SetAside>(&json).ok());
        let mut found = None;
        if let Some(SetAside { backup, node, version, .. }) = aside.filter(|aside| unix_ms() < aside.until_ms)
        {
            let is_same = |file: &Object| (file.version.node.0, file.version.id.0) == (node, version);
            found = self.object_at(&backup).await?.filter(is_same).map(|file| (file, Some(backup)));
        }
        if found.is_none() && newest.is_some_and(|newest| self.has_just_deleted(&newest, arrival)) {
            found = self.last_content(key).await?.map(|file| (file, None));
        }
        let original = found.map(|(file, backup)| Original { key: key.clone(), file, backup });
        Ok(original.filter(|Original { file, .. }| {
            !Encryption::is_by_client(&file.extra)
                && self.is_allowed_on_object(Operation::Read, Some(key), Some(&file.extra))
        }))
    }

    /// Brings the original back and applies the authorized `version` on top of it, and then `discard`, atomically.
    /// Returns `None`, and changes nothing, if the request should be carried out as a plain one.
    #[boxed]
    pub(crate) async fn commit_save(
        &self,
        original: &Original,
        version: TreeChange,
        discard: Option<TreeChange>,
    ) -> Result<Option<Changed>> {
        let mut saved = self.try_save(original, &version, discard.as_ref(), true).await;
        // The history has the old content too, so a program's own backup need not be what exceeds the quota.
        let is_over_quota = saved.as_ref().is_err_and(|error| error.kind() == ErrorKind::Quota);
        let is_spare = original.backup.as_ref().is_some_and(|backup| !is_chosen_by_people(split(backup).1));
        if is_over_quota && is_spare && self.keeps_versions() {
            saved = self.try_save(original, &version, discard.as_ref(), false).await;
        }
        match saved {
            Err(error) if is_only_about_save(&error) => Ok(None),
            saved => saved,
        }
    }

    async fn try_save(
        &self,
        Original { key, file, backup }: &Original,
        version: &TreeChange,
        discard: Option<&TreeChange>,
        keeps_backup: bool,
    ) -> Result<Option<Changed>> {
        let node = file.version.node;
        let mut changes: Vec<Guarded> = Vec::new();
        match backup {
            None => {
                // If its folder was deleted too, this is no save, and the folder stays in the trash.
                let folders = file.extra.documents.get(ENDED_IN);
                let parent = folders.and_then(|folders| folders.rsplit(' ').next()?.parse().ok());
                let within = Some(parent.map_or(Within::There, |parent| Within::Node(NodeId(parent))));
                changes.push(Guarded { change: TreeChange::Undelete { path: key.clone(), node }, within });
            }
            Some(backup) => {
                self.may_move(backup, key).await?;
                changes.push(TreeChange::Move { node, from: backup.clone(), to: key.clone() }.into());
                // Before the new version, which releases the old content in a space without versions.
                if keeps_backup {
                    changes.push(self.backup_copy(key, file, backup).await?.into());
                }
            }
        }
        let position = changes.len();
        changes.push(version.clone().into());
        changes.extend(discard.cloned().map(Guarded::from));
        let command = self.batch(changes).await?;
        Ok(self.run_batch(command).await?.get(position).copied())
    }

    /// A new file at `backup` with the content and the encryption of the original.
    async fn backup_copy(&self, key: &[u8], file: &Object, backup: &[u8]) -> Result<TreeChange> {
        let content = self.for_copy(backup, (file.version.clone(), file.extra.clone()));
        let (mut copy, _) = self.copy_of(self, content, backup, Some(file)).await?;
        if let TreeChange::Put { on, .. } = &mut copy {
            *on = None;
        }
        mark_backup(&mut copy, key);
        Ok(copy)
    }

    /// Call it before the entry at `key` is deleted. If it is a backup or a temporary file, or a folder of a save, it
    /// removes the files and keeps those out of the trash whose content is in the original's history. Returns their number.
    #[boxed]
    pub(crate) async fn discard_backups(&self, key: &[u8], node: &Node) -> Result<u64> {
        let mut keys = Vec::new();
        match node {
            Node::File(_) if is_temporary_path(key) => keys.push(key.to_vec()),
            Node::Folder(node) if is_safe_save(split(key).1) => {
                // Such a folder holds one or two files, so the first page is enough.
                for step in Walk::new(with_slash(key), *node).next(self).await?.unwrap_or_default() {
                    if let Step::File(key, _) = step {
                        keys.push(key);
                    }
                }
            }
            Node::File(_) | Node::Folder(_) => {}
        }
        if keys.is_empty() || !self.recognizes_saves().await? {
            return Ok(0);
        }
        let mut files = 0;
        for path in keys {
            let Some(file) = self.object_at(&path).await?.filter(|file| !file.extra.marker) else { continue };
            let is_readable = |kept: &Vec<u8>| self.is_allowed(Operation::ReadVersion, Some(kept));
            let Some(kept) = original_key(&path, &file.extra).filter(is_readable) else { continue };
            self.require(Operation::Delete, Some(&path))?;
            let on = (file.version.node, file.version.id);
            self.change_all(vec![TreeChange::Discard { path, on, kept }]).await?;
            files += 1;
        }
        Ok(files)
    }

    fn has_just_deleted(&self, newest: &Object, arrival: Arrival) -> bool {
        let within_ms = match arrival {
            Arrival::Upload => UPLOAD_WITHIN_MS,
            Arrival::Rename => STEP_WITHIN_MS,
        };
        let author = newest.extra.documents.get(AUTHOR).and_then(|document| Author::parse(document));
        newest.extra.marker
            // A save would remove the marker, and an S3 client counts on its markers.
            && newest.extra.documents.contains_key(ACTION)
            && !newest.extra.documents.contains_key(MOVED_AWAY)
            && self.keeps_versions()
            && is_recent(newest.version.modified_ms, within_ms)
            && author.is_some_and(|author| author.user == self.auth.author().user)
    }

    /// The newest version of a key, which can be a delete marker.
    async fn object_at(&self, key: &[u8]) -> Result<Option<Object>> {
        let (_, found) = self.gateway().lookup(&self.bucket.bucket.name, Some((key.to_vec(), None))).await?;
        Ok(if let LookedUp::Found(object) = found { Some(*object) } else { None })
    }

    /// The newest version below the delete markers of a key.
    async fn last_content(&self, key: &[u8]) -> Result<Option<Object>> {
        let Some(marker) = self.object_at(key).await? else { return Ok(None) };
        let (versions, _) = self.history(key, Vec::new(), None).await?;
        let Some(last) = versions.iter().find(|shown| shown.key == key && !shown.marker) else {
            return Ok(None);
        };
        let wanted = vec![(marker.version.node, last.id)];
        let found = self.meta().ask(VersionsOf { bucket: self.bucket.bucket.id, wanted }).await?.pop();
        Ok(found.flatten().map(|(version, extra)| Object { version, extra, latest: false }))
    }

    /// Each person has records of their own, so nobody's upload becomes a version of what another has renamed.
    fn save_record(&self, key: &[u8]) -> String {
        // The new content can arrive under another Unicode form of the name.
        let composed = crate::composed(&String::from_utf8_lossy(key));
        let key = composed.as_bytes();
        let hash = blake3::hash(&[self.caller.user.as_bytes(), b"\0", key].concat());
        format!("saves/{}/{}", self.bucket.bucket.id.0, hex::encode(&hash.as_bytes()[..16]))
    }
}

/// A version that a wrong clock dated in the future does not stay recent until then.
fn is_recent(modified_ms: u64, within_ms: u64) -> bool {
    let now_ms = unix_ms();
    now_ms < modified_ms + within_ms && !is_from_future(modified_ms, now_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_an_old_file_nor_one_from_the_future_is_fresh() {
        assert!(is_fresh(unix_ms()));
        assert!(!is_fresh(unix_ms() + 86_400_000));
        assert!(!is_fresh(unix_ms() - STEP_WITHIN_MS));
    }

    #[test]
    fn only_an_old_backup_with_a_persons_name_for_it_counts_as_kept() {
        assert!(is_kept_backup(b"f/a.bak", 0));
        assert!(!is_kept_backup(b"f/a.bak", unix_ms()));
        assert!(!is_kept_backup(b"f/~WRL1.tmp", 0));
    }
}
