//! Moves and copies files and folders, within a space or between two.
//!
//! A move within one bucket is a single commit. A copy refers to the stored chunks of its source, unless the encryption
//! key or the pool differs. A move between buckets is a [`SpaceMove`].

use crate::{
    OnConflict, Operation, Placed, Placement, Space, fail,
    trash::delete::BATCH,
    tree::{
        custom_properties::CUSTOM_PROPERTIES,
        paths::{
            ATTEMPTS, Destination, Node, explain, kept_changing, lost_race, not_found, quoted, with_slash,
        },
        save::{Arrival, inherit, is_fresh, is_only_about_save, mark_backup},
        space_move::SpaceMove,
        walk::{Step, Walk},
    },
};
use holdfast_boxed::boxed;
use holdfast_core::{
    file_changes::{is_new_content, is_save_over, makes_backup},
    ids::{NodeId, PoolId},
    limits::{KEY_BYTES_MAX, OBJECT_BYTES_MAX},
};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::{LookedUp, Object},
    command::{Guarded, NewContent, NewObject, Rejection, TreeChange, Within},
    records::{CONTENT, Content, Extra, FILE, FileAction, PLAIN_CHUNK, Version},
};
use std::mem::take;

/// One move or copy.
struct Transfer<'a> {
    source: &'a Space,
    from: &'a [u8],
    target: &'a Space,
    to: &'a [u8],
    placement: Placement,
    is_move: bool,
}

impl Space {
    /// Moves or renames a file or folder. `target` may be this space.
    ///
    /// With [`OnConflict::Replace`], a temporary or just written file becomes the new version of a file, and so does one
    /// from another bucket. Any other destination is deleted first.
    ///
    /// # Errors
    /// If the source is missing, the destination is invalid or taken, or the caller lacks a permission.
    #[boxed]
    pub async fn move_to(
        &self,
        from: &[u8],
        target: &Self,
        to: &[u8],
        placement: Placement,
    ) -> Result<Placed> {
        if let Some(placed) = Box::pin(self.respell(from, target, to)).await? {
            return Ok(placed);
        }
        let (from, to) = (&self.resolve(from).await?, &target.resolve(to).await?);
        Box::pin(Transfer { source: self, from, target, to, placement, is_move: true }.run()).await
    }

    /// Copies a file, or a folder with all its content. A folder's copy that fails halfway keeps what was copied.
    ///
    /// # Errors
    /// As [`move_to`](Self::move_to), and if the quota is too small.
    #[boxed]
    pub async fn copy_to(
        &self,
        from: &[u8],
        target: &Self,
        to: &[u8],
        placement: Placement,
    ) -> Result<Placed> {
        let (from, to) = (&self.resolve(from).await?, &target.resolve(to).await?);
        Box::pin(Transfer { source: self, from, target, to, placement, is_move: false }.run()).await
    }

    /// The change that writes a readable version of `source` to `key`, and whether its bytes were stored again.
    pub(crate) async fn copy_of(
        &self,
        source: &Self,
        (version, described): (Version, Extra),
        key: &[u8],
        replaced: Option<&Object>,
    ) -> Result<(TreeChange, bool)> {
        self.require(Operation::Write, Some(key))?;
        let engine = self.engine();
        let old_seal = source.read_key(&described).await?;
        let encryption = self.encryption_over(replaced).await?;
        let new_seal = encryption.as_ref().map(|encryption| &encryption.seal);
        let mut extra = Extra { documents: described.documents, ..Extra::default() };
        extra
            .documents
            .retain(|name, _| [FILE, PLAIN_CHUNK, CONTENT, CUSTOM_PROPERTIES].contains(&name.as_str()));
        if self.is_allowed(Operation::WriteTags, Some(key)) {
            extra.tags = described.tags;
        }
        let rewrite = old_seal.as_ref() != new_seal
            || !engine.is_in(source.bucket.bucket.id, &version.content, PoolId::FIRST).await?;
        let content = match &version.content {
            _ if rewrite => {
                self.room_for(version.bytes, replaced).await?;
                let (bucket, chunker) = (source.bucket.bucket.id, self.bucket.bucket.chunker);
                let ingested =
                    engine.rewritten(bucket, &version, old_seal, new_seal, PoolId::FIRST, chunker).await?;
                ingested.name_plain(&mut extra);
                engine.register(ingested).await?
            }
            Content::Inline => NewContent::Inline(source.inline(&version).await?.to_vec()),
            Content::Segments(segments) => NewContent::Segments(segments.clone()),
        };
        let Version { bytes, etag, attributes, checksum, parts, .. } = version;
        let object = NewObject { bytes, etag, content, attributes, checksum, parts };
        let on = replaced.map(|replaced| (replaced.version.node, replaced.version.id));
        Ok((self.new_version(key, on, object, encryption.as_ref(), extra).await?, rewrite))
    }
}

impl Transfer<'_> {
    fn is_same_bucket(&self) -> bool {
        self.source.bucket.bucket.id == self.target.bucket.bucket.id
    }

    async fn run(self) -> Result<Placed> {
        let key = self.source.entry_key(self.from)?;
        self.source.require_unambiguous(self.from).await?;
        let mut replaced = false;
        for _ in 0..ATTEMPTS {
            let node = self.source.node_at(self.from).await?.ok_or_else(|| not_found(self.from))?;
            self.check(&key, &node)?;
            let is_folder = matches!(node, Node::Folder(_));
            let renames = self.is_move && self.is_same_bucket();
            if is_folder && !renames {
                self.source.require_no_restricted_copy(&key)?;
            }
            let mut across = match self.is_move && !renames {
                true => Some(SpaceMove::new(self.source, &key, self.target, self.placement).await?),
                false => None,
            };
            let destination = match &mut across {
                Some(across) => across.choose_destination(&node, self.to).await?,
                None => self.target.destination(self.to, self.placement, is_folder).await?,
            };
            replaced |= destination.existing.is_some();
            // A transfer of several commits must not meet a lock halfway.
            if self.is_move && (!renames || is_folder && destination.existing.is_some()) {
                self.source.require_unlocked(&key).await?;
            }
            if destination.existing.is_some() || (self.is_move && !renames) {
                self.check_content(&key, &node, &destination.key, renames).await?;
            }
            if let Some(across) = &across {
                across.check_room(&node, &destination).await?;
            }
            let sets_aside = renames && self.makes_backup(&key, &destination.key).await?;
            let done = match (&node, &destination.existing) {
                (Node::File(_), Some(backup @ Node::File(_))) if sets_aside => {
                    // The original must keep its identity, so the backup of the previous save makes way.
                    self.source.may_move(&key, &destination.key).await?;
                    self.source.require_unlocked(&key).await?;
                    // An ordinary delete would put an old backup into the trash. It follows if the discard fails.
                    if !matches!(self.target.discard_backups(&destination.key, backup).await, Ok(1..)) {
                        self.target.delete(&[destination.path]).await?;
                    }
                    continue;
                }
                (Node::File(file), Some(Node::File(old)))
                    if renames
                        && !is_save_over(&key, &destination.key, is_fresh(file.version.modified_ms))
                        && self.source.has_restorable_deletes() =>
                {
                    self.rename_over(&key, file, &destination.key, old).await
                }
                (Node::File(file), Some(Node::File(old))) => match across {
                    Some(across) => across.replace(file, old).await,
                    None => self.copy_file(&key, file, &destination).await,
                },
                (_, Some(_)) => {
                    if renames && is_folder {
                        self.source.may_move(&with_slash(&key), &with_slash(&destination.key)).await?;
                    }
                    self.target.delete(&[destination.path]).await?;
                    continue;
                }
                (_, None) if renames => self.rename(&key, &node, &destination).await,
                (_, None) => match (across, &node) {
                    (Some(across), _) => across.run(&node).await,
                    (None, Node::File(file)) => self.copy_file(&key, file, &destination).await,
                    (None, Node::Folder(node)) => self.copy_folder(&key, *node, &destination).await,
                },
            };
            match done {
                Ok(()) => {
                    let path = destination.path;
                    let entry = self.target.stat(&path).await?.ok_or_else(kept_changing)?;
                    return Ok(Placed { path, entry, replaced });
                }
                Err(error) if lost_race(&error) => {}
                Err(error) => return Err(explain(error)),
            }
        }
        Err(kept_changing())
    }

    /// Whether a rename sets a file aside during a save.
    async fn makes_backup(&self, from: &[u8], to: &[u8]) -> Result<bool> {
        Ok(makes_backup(from, to)
            && !self.source.bucket.config.object_lock
            && self.target.is_allowed(Operation::Delete, Some(to))
            && self.source.recognizes_saves().await?)
    }

    /// Refuses what cannot succeed, before anything at the destination is deleted.
    fn check(&self, key: &[u8], node: &Node) -> Result<()> {
        let (from, to) = (with_slash(key), with_slash(&self.target.entry_key(self.to)?));
        let source_key = match node {
            Node::File(file) => {
                self.source.require_on_object(Operation::Read, key, &file.extra)?;
                key
            }
            Node::Folder(_) => {
                self.source.require(Operation::Read, Some(&from))?;
                &from
            }
        };
        if self.is_move {
            self.source.require_detach(source_key)?;
        }
        let replaces = self.placement.on_conflict == OnConflict::Replace;
        let problem = if !self.is_same_bucket() {
            return Ok(());
        } else if from == to && (self.is_move || replaces) {
            "the source and the destination are the same"
        } else if from != to && to.starts_with(&from) && matches!(node, Node::Folder(_)) {
            "a folder cannot be moved or copied into itself"
        } else if from.starts_with(&to) && replaces {
            "a folder cannot be replaced by something inside it"
        } else {
            return Ok(());
        };
        fail(ErrorKind::Invalid, problem)
    }

    /// Goes through the source before a transfer that deletes something, to refuse what would fail halfway or be lost.
    async fn check_content(&self, key: &[u8], node: &Node, to: &[u8], renames: bool) -> Result<()> {
        if renames && self.source.bucket.config.object_lock {
            return Err(explain(Rejection::BucketState.into()));
        }
        let Node::Folder(node) = node else { return Ok(()) };
        let (mut walk, mut bytes) = (Walk::new(with_slash(key), *node), 0);
        while let Some(steps) = walk.next(self.source).await? {
            for step in steps {
                let (Step::Enter(inner) | Step::File(inner, _) | Step::Leave(inner, _)) = &step;
                if inner.len() - key.len() + to.len() > KEY_BYTES_MAX {
                    return Err(explain(Rejection::BadKey.into()));
                }
                match step {
                    Step::File(key, of) if !renames => {
                        bytes += self.source.readable_version(&key, of).await?.0.bytes
                    }
                    Step::Leave(key, _) if !renames => self.require_plain_folder(key).await?,
                    Step::Enter(_) | Step::File(..) | Step::Leave(..) => {}
                }
            }
        }
        if !renames && !self.is_move {
            self.target.room_for(bytes.min(OBJECT_BYTES_MAX), None).await?;
        }
        Ok(())
    }

    /// S3 clients can store bytes under a folder's own key or name, and a copy of the folder would not have them.
    async fn require_plain_folder(&self, key: Vec<u8>) -> Result<()> {
        let name = quoted(&key[..key.len() - 1]);
        self.source.require_unambiguous(&self.source.to_path(key[..key.len() - 1].to_vec())).await?;
        let (_, found) =
            self.source.gateway().lookup(&self.source.bucket.bucket.name, Some((key, None))).await?;
        if matches!(found, LookedUp::Found(object) if !object.extra.marker && object.version.bytes > 0) {
            return fail(
                ErrorKind::Invalid,
                format!("the folder {name} is also an S3 object with content: move it with an S3 client"),
            );
        }
        Ok(())
    }

    async fn rename(&self, key: &[u8], node: &Node, destination: &Destination) -> Result<()> {
        let (id, from, to) = match node {
            Node::File(file) => (file.version.node, key.to_vec(), destination.key.clone()),
            Node::Folder(node) => (*node, with_slash(key), with_slash(&destination.key)),
        };
        self.source.may_move(&from, &to).await?;
        if let Node::File(file) = node {
            if self.complete_save(key, file, destination).await? {
                return Ok(());
            }
            self.source.remember_backup(key, file, &to).await?;
        }
        let change = self.placement.guard(TreeChange::Move { node: id, from, to });
        self.target.commit_guarded(vec![change]).await.map(drop)
    }

    /// Deletes the file `old` at `to` and gives its name to `file`, in one commit. Each keeps its own history and links.
    async fn rename_over(&self, key: &[u8], file: &Object, to: &[u8], old: &Object) -> Result<()> {
        self.source.may_move(key, to).await?;
        self.target.require(Operation::Write, Some(to))?;
        self.target.require(Operation::Delete, Some(to))?;
        let remove = TreeChange::RemoveFile { path: to.to_vec(), on: (old.version.node, old.version.id) };
        let rename = TreeChange::Move { node: file.version.node, from: key.to_vec(), to: to.to_vec() };
        self.target.commit_guarded(vec![remove.into(), self.placement.guard(rename)]).await.map(drop)
    }

    /// Makes a temporary file the next version of the file that the caller has just taken from the destination, if any.
    async fn complete_save(&self, key: &[u8], file: &Object, destination: &Destination) -> Result<bool> {
        if !is_new_content(key, &destination.key, is_fresh(file.version.modified_ms)) {
            return Ok(false);
        }
        let original = self.target.original_at(destination, Arrival::Rename).await?;
        // A program that gives up renames the original back.
        let Some(original) = original.filter(|original| original.file.version.node != file.version.node)
        else {
            return Ok(false);
        };
        let mut content = self.source.for_copy(key, (file.version.clone(), file.extra.clone()));
        inherit(&mut content.1, &original.file.extra);
        let copied = self.target.copy_of(self.source, content, &destination.key, Some(&original.file)).await;
        let put = match copied {
            Ok((put, _)) => put,
            Err(error) if is_only_about_save(&error) => return Ok(false),
            Err(error) => return Err(error),
        };
        let on = (file.version.node, file.version.id);
        let discard = TreeChange::Discard { path: key.to_vec(), on, kept: destination.key.clone() };
        let comments = self.source.comments_of(key, file.version.node).await?;
        self.target
            .require_room_for_comments(original.backup.as_ref().unwrap_or(&original.key), &comments)
            .await?;
        let is_saved = self.target.commit_save(&original, put, Some(discard)).await?.is_some();
        if is_saved {
            self.target.adopt_comments(&destination.key, comments).await;
        }
        Ok(is_saved)
    }

    async fn copy_file(&self, key: &[u8], file: &Object, destination: &Destination) -> Result<()> {
        self.source.recorder().read(FileAction::Copy, key, file.version.id);
        let mut original = self.source.for_copy(key, (file.version.clone(), file.extra.clone()));
        let replaced = destination.replaced_file()?;
        let may_be_save = self.is_same_bucket() && self.target.recognizes_saves().await?;
        let saved = replaced.filter(|_| {
            may_be_save
                && self.is_move
                && is_new_content(key, &destination.key, is_fresh(file.version.modified_ms))
        });
        if let Some(replaced) = replaced.filter(|_| may_be_save && self.is_move) {
            inherit(&mut original.1, &replaced.extra);
        }
        let (mut put, _) = self.target.copy_of(self.source, original, &destination.key, replaced).await?;
        if may_be_save && !self.is_move && makes_backup(key, &destination.key) {
            mark_backup(&mut put, key);
        }
        let mut changes = vec![self.placement.guard(put)];
        let on = (file.version.node, file.version.id);
        let mut comments = Vec::new();
        if self.is_move {
            changes.push(Guarded::from(match saved {
                Some(_) => TreeChange::Discard { path: key.to_vec(), on, kept: destination.key.clone() },
                None => TreeChange::RemoveFile { path: key.to_vec(), on },
            }));
            comments = self.source.comments_of(key, file.version.node).await?;
            self.target.require_room_for_comments(&destination.key, &comments).await?;
        }
        self.target.commit_guarded(changes).await?;
        self.target.adopt_comments(&destination.key, comments).await;
        Ok(())
    }

    async fn copy_folder(&self, key: &[u8], node: NodeId, destination: &Destination) -> Result<()> {
        let (from, to) = (with_slash(key), with_slash(&destination.key));
        let create = TreeChange::MakeDirectory { path: to.clone() };
        self.target.commit_guarded(vec![self.placement.guard(create)]).await?;
        // The folder exists, so a lost race must not start another attempt.
        self.copy_content(&from, node, &to).await.map_err(explain)
    }

    async fn copy_content(&self, from: &[u8], node: NodeId, to: &[u8]) -> Result<()> {
        let new_key = |key: &[u8]| [to, &key[from.len()..]].concat();
        let mut walk = Walk::new(from.to_vec(), node);
        while let Some(steps) = walk.next(self.source).await? {
            let (source, target) =
                (self.source.reopen_in_place().await?, self.target.reopen_in_place().await?);
            let mut batch = Vec::new();
            for step in &steps {
                let (change, rewritten) = match step {
                    Step::Leave(..) => continue,
                    Step::Enter(key) => {
                        target.require(Operation::Write, Some(&new_key(key)))?;
                        (TreeChange::MakeDirectory { path: new_key(key) }, false)
                    }
                    Step::File(key, of) => {
                        let original = source.for_copy(key, source.readable_version(key, *of).await?);
                        source.recorder().read(FileAction::Copy, key, of.1);
                        target.copy_of(&source, original, &new_key(key), None).await?
                    }
                };
                batch.push(Guarded { change, within: Some(Within::There) });
                // New chunks without a name are kept only for the grace period.
                if rewritten || batch.len() == BATCH {
                    target.commit_guarded(take(&mut batch)).await?;
                }
            }
            if !batch.is_empty() {
                target.commit_guarded(batch).await?;
            }
        }
        Ok(())
    }
}
