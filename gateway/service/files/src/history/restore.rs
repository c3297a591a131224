//! Restores one version of a file. Outside a protection period, it also restores a folder from its files' versions.

use crate::{Failure, Foreseen, Operation, Space, content::no_such_file, fail};
use holdfast_boxed::boxed;
use holdfast_core::{file_names::JOURNALS, ids::VersionId};
use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, Result,
    lifecycle::{
        VERSION_NAME,
        aside::{MARK, numbered},
        lifecycle_of,
        rules::{Day, Rule, spared},
        spacing_ms,
    },
    versions::name_of,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::{DocumentsOf, LookedUp, Object, VersionsOf},
    cluster_version::PRIVATE_HISTORY,
    command::{Changed, Command, Demand, NewContent, NewObject, Precondition, TreeChange},
    list::VersionShown,
    moves::ARRIVED,
    records::{
        Content, ENCRYPTION, ENDED_IN, Extra, FILE_SINCE, FileAction, RESTORES, STORAGE_CLASS, VersionName,
        Versioning,
    },
};
use holdfast_proto::sync::REPLACED_MARK;

/// Files that one call makes what they were, at least, where there are so many; and those of one commit.
const CHANGES: usize = 200;
const AT_ONCE: usize = 50;

/// Why a version cannot simply be there again; and bytes that are sealed for that while somebody waits.
const UNSEALED: &str = "this version was saved before the space was encrypted, and cannot be restored here: download \
     it and upload it again, or copy it with S3 CopyObject";
const RESEALED_MAX: u64 = 4 << 30;

/// The progress of a restore to a point in time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RestoreReport {
    /// Files that were changed.
    pub files: u32,
    /// Where the next call continues; `None` when all files are done.
    pub after: Option<Vec<u8>>,
    /// Changed files that did not exist at that time, and were deleted.
    pub removed: u32,
    /// The paths that are not as they were.
    pub failures: Vec<(Vec<u8>, Failure)>,
    /// What a preview expects.
    pub foreseen: Vec<Foreseen>,
    /// The protection period covers the time, so purged files are included.
    pub is_exact: bool,
    /// A restore to this time undoes this one. Set if it is exact.
    pub undo_ms: Option<u64>,
    /// Renames that were undone, and directories that were removed or created again.
    pub names: u32,
    /// The journal may be too short to undo all renames.
    pub is_cut: bool,
}

impl RestoreReport {
    /// The number of failures of these kinds.
    pub fn count(&self, kinds: &[Failure]) -> u32 {
        self.failures.iter().filter(|(_, kind)| kinds.contains(kind)).count() as u32
    }

    /// The failed paths whose content is still kept.
    pub fn skipped(&self) -> impl Iterator<Item = Vec<u8>> {
        let is_kept = |kind| !matches!(kind, Failure::Erased | Failure::Pruned | Failure::Thinned);
        self.failures.iter().filter(move |(_, kind)| is_kept(*kind)).map(|(path, _)| path.clone())
    }
}

/// What a restored version takes over from its original. Locks, the label and the state of replication stay behind.
pub(crate) fn inherited(mut original: Extra) -> Extra {
    original.documents.retain(|name, _| {
        !name.starts_with("replica")
            && ![VERSION_NAME, ENDED_IN, ARRIVED, "imported"].contains(&name.as_str())
    });
    Extra { documents: original.documents, tags: original.tags, ..Extra::default() }
}

/// A walk through the history of all keys.
#[derive(Default)]
struct Walk {
    after: Vec<u8>,
    marker: Option<VersionName>,
    /// The key whose history is being read.
    open: Option<Then>,
    /// The last key whose history was read.
    finished: Vec<u8>,
    ended: bool,
}

impl Walk {
    fn finish(&mut self, done: &mut Vec<Then>) {
        if let Some(open) = self.open.take() {
            self.finished.clone_from(&open.newest.key);
            done.push(open);
        }
    }
}

/// What brings a file back.
struct Back {
    path: Vec<u8>,
    /// Takes the file out of the trash before `change` adds a version to it.
    undelete: Option<TreeChange>,
    change: TreeChange,
    /// The version that is wanted, of a file that was deleted.
    deleted: Option<VersionId>,
}

impl Back {
    fn changes(&self) -> Vec<TreeChange> {
        self.undelete.iter().chain([&self.change]).cloned().collect()
    }
}

/// What a key has now, and what it had at a moment, which may be a marker.
struct Then {
    newest: VersionShown,
    wanted: Option<VersionShown>,
    /// Of all its versions: how many are behind the newest, and what the oldest is called.
    older: usize,
    oldest: VersionName,
    /// When the one was written that took the place of the wanted one, or the oldest that there is.
    until_ms: u64,
}

impl Then {
    /// Whether the version that was there at the moment may have been taken by rules, or by one that was written while none were
    /// kept.
    fn may_be_gone(&self, rules: &[Rule], spacing_ms: Option<u64>, at_ms: u64) -> bool {
        if self.wanted.is_none() && self.oldest == VersionName::Null {
            return true;
        }
        // What follows another soon, and is replaced soon, is not kept for long.
        let is_near = |wanted: &VersionShown| {
            let near = spacing_ms.is_some_and(|spacing| at_ms < wanted.modified_ms + 2 * spacing);
            let is_thinned = near && self.older >= spared(rules);
            is_thinned && wanted.id != self.newest.id && self.until_ms + Day::REAL.hour_ms() <= unix_ms()
        };
        if self.wanted.as_ref().is_some_and(is_near) {
            return true;
        }
        let may = |rule: &Rule| rule.may_have_removed(&self.newest.key, self.older, self.until_ms, unix_ms());
        // Of what was replaced today, rules take nothing from between.
        let is_certain = |wanted: &VersionShown| {
            wanted.id == self.newest.id || Day::REAL.after(self.until_ms, 1) > unix_ms()
        };
        !self.wanted.as_ref().is_some_and(is_certain) && rules.iter().any(may)
    }
}

impl Space {
    /// Writes a version once more, above all others: its bytes are where they are.
    /// Without `version`, a deleted file comes back as it was, normally with no new version. Before cluster version 24, the result
    /// is empty if only the delete marker was removed.
    ///
    /// # Errors
    /// If the version does not exist, or the caller may not read it or write the file.
    #[boxed]
    pub async fn restore_version(&self, path: &[u8], version: Option<VersionId>) -> Result<Vec<Changed>> {
        let path: &[u8] = &self.resolve_in_history(path).await?;
        let path = self.to_key(path);
        let newest = self.newest(&path).await?;
        if version.is_none() && !newest.extra.marker {
            fail(ErrorKind::Exists, "the file is not deleted: choose the version to restore")?;
        }
        let id = self.find_version(&path, version).await?.id;
        if newest.extra.marker
            && let Some(entry) = self.deleted_file(&path).await?
            && entry.version == Some(id)
        {
            return self.undelete_entries(&[entry]).await;
        }
        let change = self.again(path.clone(), &newest, id, true).await?;
        if version.is_some() {
            self.require_no_database_log(&path).await?;
        }
        let deleted = newest.extra.marker.then_some(id);
        self.bring_back(&Back { path, undelete: None, change, deleted }).await
    }

    /// SQLite would apply a database's present log to the restored version, which damages it.
    pub(crate) async fn require_no_database_log(&self, key: &[u8]) -> Result<()> {
        let has_changes = |found: LookedUp| found.current().is_some_and(|log| log.version.bytes > 0);
        for suffix in JOURNALS {
            let (log, suffix) = ([key, suffix].concat(), String::from_utf8_lossy(suffix));
            if self.is_allowed(Operation::Read, Some(&log)) && self.look_up(&log).await.is_ok_and(has_changes)
            {
                let text = format!(
                    "this database has a log of newer changes, in the file whose name ends with {suffix}: open and close the \
                     database, or delete that file, and restore again"
                );
                return fail(ErrorKind::Exists, text);
            }
        }
        Ok(())
    }

    /// Writes the current version of a file once more.
    pub(crate) async fn rewrite_current(&self, key: &[u8]) -> Result<Vec<Changed>> {
        let newest = self.newest(key).await?;
        let change = self.again(key.to_vec(), &newest, newest.version.id, true).await?;
        self.restore_changes(vec![change]).await
    }

    /// Brings one file back. Where its owner may store no more, the delete marker is taken away instead, if the very version that
    /// is wanted is under it: that takes no more room.
    async fn bring_back(&self, back: &Back) -> Result<Vec<Changed>> {
        let done = self.restore_changes(back.changes()).await;
        if done.as_ref().is_err_and(|error| error.kind() == ErrorKind::Quota)
            && let Some(id) = back.deleted
            && let Some(marker) = self.marker_over(&back.path, id).await?
        {
            if let Some(undelete) = &back.undelete {
                return self.restore_changes(vec![undelete.clone()]).await;
            }
            let command = Command::DeleteVersion {
                bucket: self.bucket.bucket.id,
                key: back.path.clone(),
                version: Some(marker),
                precondition: Precondition::default(),
                bypass: false,
                owner: self.auth.writer(),
                demand: Demand::None,
            };
            self.run_logged(self.pending_event(FileAction::Restore, &back.path), command).await?;
            return Ok(Vec::new());
        }
        done
    }

    /// The name of a path's delete marker, where a version is right under it.
    async fn marker_over(&self, path: &[u8], id: VersionId) -> Result<Option<VersionName>> {
        let newest = self.newest(path).await?;
        let name = name_of(newest.version.id, &newest.extra);
        let (below, _) = self.history(path, path.to_vec(), Some(name)).await?;
        let is_under = below.first().is_some_and(|below| below.key == path && below.id == id);
        Ok((newest.extra.marker && is_under).then_some(name))
    }

    /// What a path has now, which may be a marker.
    pub(crate) async fn newest(&self, path: &[u8]) -> Result<Object> {
        match self.look_up(path).await? {
            LookedUp::Found(newest) => Ok(*newest),
            LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => Err(no_such_file()),
        }
    }

    /// The change by which a path has a version's bytes again. Those that were written before the space encrypted are read and
    /// sealed for that, where it may take `long`; or else it is [`UNSEALED`].
    async fn again(&self, path: Vec<u8>, newest: &Object, id: VersionId, long: bool) -> Result<TreeChange> {
        self.require(Operation::Read, Some(&path))?;
        self.require(Operation::Write, Some(&path))?;
        let wanted = vec![(newest.version.node, id)];
        let question = VersionsOf { bucket: self.bucket.bucket.id, wanted };
        let found = self.meta().ask(question).await?.into_iter().next().flatten();
        let (version, extra) = found.ok_or_else(no_such_file)?;
        self.require_on_object(Operation::ReadVersion, &path, &extra)?;
        let file = extra.documents.get(FILE_SINCE).cloned().unwrap_or_default();
        let mut extra = inherited(extra);
        if !self.gateway().is_before(PRIVATE_HISTORY).await? {
            extra.documents.insert(RESTORES.to_owned(), file);
        }
        let is_unsealed = self.bucket.encryption.is_some() && !extra.documents.contains_key(ENCRYPTION);
        if is_unsealed && !(long && version.bytes <= RESEALED_MAX) {
            return fail(ErrorKind::Invalid, UNSEALED);
        }
        let encryption = if is_unsealed { self.encryption().await? } else { None };
        let content = match (&encryption, &version.content) {
            (Some(encryption), _) => {
                let (engine, bucket) = (self.engine(), self.bucket.bucket.id);
                let pool = engine.pool_for(extra.documents.get(STORAGE_CLASS).map(String::as_str));
                let (seal, chunker) = (Some(&encryption.seal), self.bucket.bucket.chunker);
                let sealed = engine.rewritten(bucket, &version, None, seal, pool, chunker).await?;
                sealed.name_plain(&mut extra);
                engine.register(sealed).await?
            }
            (None, Content::Inline) => NewContent::Inline(self.inline(&version).await?.to_vec()),
            (None, Content::Segments(segments)) => NewContent::Segments(segments.clone()),
        };
        let object = NewObject {
            bytes: version.bytes,
            etag: version.etag,
            content,
            attributes: version.attributes,
            checksum: version.checksum,
            parts: version.parts,
        };
        let on = (!newest.extra.marker).then_some((newest.version.node, newest.version.id));
        self.new_version(&path, on, object, encryption.as_ref(), extra).await
    }

    /// Gives some hundreds of files the version that they had at a time.
    #[boxed]
    pub(crate) async fn restore_files(
        &self,
        path: &[u8],
        at_ms: u64,
        after: Vec<u8>,
    ) -> Result<RestoreReport> {
        let path: &[u8] = &self.resolve_in_history(path).await?;
        let bare = self.restore_root(path, at_ms)?;
        let is_in = |key: &[u8]| {
            let rest = key.strip_prefix(bare.as_slice());
            bare.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(b"/"))
        };
        if after.is_empty() && !bare.is_empty() {
            self.check_same(&bare, at_ms).await?;
        }
        let (rules, spacing_ms) = (lifecycle_of(&self.bucket.config), spacing_ms(&self.bucket.config));
        let mut is_any = !after.is_empty() || bare.is_empty();
        // The caller is told how far it is, and of no key beside its space by that.
        let prefix = if bare.len() < self.base.len() { &self.base } else { &bare };
        let mut walk = Walk { after, ..Walk::default() };
        let (mut changes, mut failures) = (Vec::new(), Vec::new());
        while changes.len() < CHANGES && !walk.ended {
            for then in self.next_keys(prefix, &mut walk, at_ms).await? {
                if !is_in(&then.newest.key) {
                    continue;
                }
                is_any = true;
                let path = self.to_path(then.newest.key.clone());
                let may_be_gone = then.may_be_gone(&rules, spacing_ms, at_ms);
                let had_none = then.wanted.as_ref().is_none_or(|wanted| wanted.marker);
                let would_go = had_none && !then.newest.marker;
                if would_go && (may_be_gone || self.has_hidden(&then.newest.key, then.older + 1).await?) {
                    // It may have been there: it is not taken away for having been saved often, or elsewhere.
                    failures.push((path, Failure::Pruned));
                    continue;
                }
                let change = match self.back(then).await {
                    Err(GatewayError::Request { message, .. }) if message == UNSEALED => {
                        failures.push((path, Failure::Pruned));
                        continue;
                    }
                    change => change?,
                };
                let restores = |back: &Back| !matches!(back.change, TreeChange::RemoveFile { .. });
                failures.extend(
                    (may_be_gone && change.as_ref().is_some_and(restores))
                        .then_some((path, Failure::Thinned)),
                );
                changes.extend(change);
            }
        }
        if !is_any {
            fail(ErrorKind::NotFound, "there are no files or earlier versions to restore at this path")?;
        }
        let is_removal = |back: &&Back| matches!(back.change, TreeChange::RemoveFile { .. });
        let removed = changes.iter().filter(is_removal).count() as u32;
        let mut taken = Vec::new();
        for some in changes.chunks(AT_ONCE) {
            taken.extend(self.bring_all_back(some).await?);
        }
        let files = (changes.len() - taken.len()) as u32;
        failures.extend(taken.into_iter().map(|key| (self.to_path(key), Failure::Refused)));
        // What was begun of the next key is read again.
        let after = (!walk.ended).then_some(walk.finished);
        Ok(RestoreReport { files, after, removed, failures, ..RestoreReport::default() })
    }

    /// The key of a file or directory that can be restored to `at_ms`, without a slash at its end.
    pub(crate) fn restore_root(&self, path: &[u8], at_ms: u64) -> Result<Vec<u8>> {
        if self.is_file() {
            return fail(ErrorKind::Denied, "only this file is shared with you: restore one of its versions");
        }
        if at_ms < self.bucket.bucket.created_ms {
            return fail(ErrorKind::Invalid, "the space did not exist at that time: choose a later time");
        }
        if self.bucket.config.versioning != Versioning::Enabled {
            return fail(
                ErrorKind::Invalid,
                "this space keeps no versions, so it cannot be restored to an earlier time",
            );
        }
        let mut key = self.to_key(path);
        key.pop_if(|last| *last == b'/');
        Ok(key)
    }

    /// Brings files back: together, or one by one where something is in the way of one. The paths of those that stay as they are.
    async fn bring_all_back(&self, some: &[Back]) -> Result<Vec<Vec<u8>>> {
        let all = some.iter().flat_map(Back::changes).collect();
        match self.restore_changes(all).await {
            Err(error)
                if [ErrorKind::Conflict, ErrorKind::Locked, ErrorKind::Quota].contains(&error.kind()) => {}
            done => return done.map(|_| Vec::new()),
        }
        let mut taken = Vec::new();
        for back in some {
            match self.bring_back(back).await {
                Err(failure) if matches!(failure.kind(), ErrorKind::Conflict | ErrorKind::Locked) => {
                    taken.push(back.path.clone());
                }
                done => drop(done?),
            }
        }
        Ok(taken)
    }

    /// Refuses to make a file or directory what another one was that had its name at that moment, or that of one above it: what was
    /// deleted from that has gone aside.
    async fn check_same(&self, path: &[u8], at_ms: u64) -> Result<()> {
        let ends = path.iter().enumerate().filter(|(_, byte)| **byte == b'/').map(|(end, _)| end);
        let mut other = self.replaced(path, at_ms).await?;
        for end in ends.chain([path.len()]).filter(|end| *end >= self.base.len()) {
            if other.is_some() {
                break;
            }
            other = self.gone_aside(path.split_at(end), at_ms).await?;
        }
        let Some(other) = other else { return Ok(()) };
        let other = String::from_utf8_lossy(&self.to_path(other)).into_owned();
        fail(
            ErrorKind::Invalid,
            format!(
                "a different file or folder had this name at that time: restore \"{other}\", or the \
                 parent folder"
            ),
        )
    }

    /// Where a file is that was there at a moment, and that another has been moved over since.
    async fn replaced(&self, path: &[u8], at_ms: u64) -> Result<Option<Vec<u8>>> {
        let (prefix, mut walk) = ([path, REPLACED_MARK].concat(), Walk::default());
        let was_there = |then: &Then| {
            let is_file = matches!(numbered(&then.newest.key[prefix.len()..]), Some((_, [] | [b' ', ..])));
            is_file && then.newest.marker && then.wanted.as_ref().is_some_and(|wanted| !wanted.marker)
        };
        while !walk.ended && path.starts_with(&self.base) {
            let some = self.next_keys(&prefix, &mut walk, at_ms).await?;
            if let Some(then) = some.into_iter().find(was_there) {
                return Ok(Some(then.newest.key));
            }
        }
        Ok(None)
    }

    /// Where something is that was deleted after a moment from a directory whose name another one has now: the `rest` of a path
    /// in it.
    async fn gone_aside(&self, (directory, rest): (&[u8], &[u8]), at_ms: u64) -> Result<Option<Vec<u8>>> {
        let prefix = [directory, MARK].concat();
        let (mut after, mut marker, mut found) = (Vec::new(), None, None::<(u64, Vec<u8>)>);
        loop {
            self.require(Operation::ListHistory, None)?;
            let (shown, more) = self.seen(&prefix, after, marker).await?;
            for deleted in
                shown.iter().filter(|shown| shown.latest && shown.marker && shown.modified_ms > at_ms)
            {
                let Some((_, inside)) = numbered(&deleted.key[prefix.len()..]) else { continue };
                let is_in = inside.strip_prefix(rest).is_some_and(|inside| matches!(inside, [] | [b'/', ..]));
                let is_first = found.as_ref().is_none_or(|(first, _)| deleted.modified_ms < *first);
                if is_in && is_first {
                    let name = &deleted.key[..deleted.key.len() - inside.len()];
                    found = Some((deleted.modified_ms, [name, rest].concat()));
                }
            }
            match shown.last().filter(|_| more) {
                Some(last) => (after, marker) = (last.key.clone(), Some(last.name)),
                None => return Ok(found.map(|(_, path)| path)),
            }
        }
    }

    /// What the next keys have, and had at a moment: those whose whole history was seen.
    async fn next_keys(&self, prefix: &[u8], walk: &mut Walk, at_ms: u64) -> Result<Vec<Then>> {
        let marker = walk.marker.or((!walk.after.is_empty()).then_some(VersionName::BEHIND_ALL));
        self.require(Operation::ListHistory, None)?;
        let (shown, truncated) = self.seen(prefix, walk.after.clone(), marker).await?;
        let wanted = shown.iter().map(|shown| (shown.key.clone(), Some(shown.name))).collect();
        let query = DocumentsOf { bucket: self.bucket.bucket.id, wanted, name: ARRIVED.to_owned() };
        let mut done = Vec::new();
        for (mut version, arrived) in shown.into_iter().zip(self.meta().ask(query).await?) {
            // A version from another space was not here before its move.
            version.modified_ms =
                version.modified_ms.max(arrived.and_then(|text| text.parse().ok()).unwrap_or(0));
            (walk.after, walk.marker) = (version.key.clone(), Some(version.name));
            if walk.open.as_ref().is_none_or(|open| open.newest.key != version.key) {
                walk.finish(&mut done);
                let (newest, oldest) = (version.clone(), version.name);
                let until_ms = version.modified_ms;
                walk.open = Some(Then { newest, wanted: None, older: 0, oldest, until_ms });
            } else if let Some(open) = &mut walk.open {
                (open.older, open.oldest) = (open.older + 1, version.name);
            }
            let Some(open) = walk.open.as_mut().filter(|open| open.wanted.is_none()) else { continue };
            match version.modified_ms <= at_ms {
                true => open.wanted = Some(version),
                false => open.until_ms = version.modified_ms,
            }
        }
        walk.ended = !truncated;
        if walk.ended {
            walk.finish(&mut done);
        }
        Ok(done)
    }

    /// The change by which a key has what it had, if it has something else.
    async fn back(&self, then: Then) -> Result<Option<Back>> {
        let Then { newest, wanted, .. } = then;
        let path = newest.key.clone();
        match wanted.filter(|wanted| !wanted.marker) {
            Some(wanted) if wanted.id == newest.id => Ok(None),
            Some(wanted) if !newest.marker && (wanted.etag, wanted.bytes) == (newest.etag, newest.bytes) => {
                Ok(None)
            }
            Some(wanted) => {
                let deleted = newest.marker.then_some(wanted.id);
                let newest = self.newest(&path).await?;
                let mut change = self.again(path.clone(), &newest, wanted.id, false).await?;
                let mut undelete = None;
                // As from the trash, so that the folders around it return with their ids, shares and links.
                if newest.extra.marker
                    && let Some(entry) = self.deleted_file(&path).await?
                {
                    let restore = self.authorize_undelete(&entry)?;
                    if entry.version == Some(wanted.id) && !self.restores_need_versions().await? {
                        change = restore;
                    } else if let TreeChange::Put { on, .. } = &mut change {
                        *on = entry.version.map(|version| (entry.node, version));
                        undelete = Some(restore);
                    }
                }
                Ok(Some(Back { path, undelete, change, deleted }))
            }
            None if newest.marker => Ok(None),
            None => {
                self.require(Operation::Delete, Some(&path))?;
                let newest = self.newest(&path).await?;
                let on = (newest.version.node, newest.version.id);
                let change = TreeChange::RemoveFile { path: path.clone(), on };
                Ok(Some(Back { path, undelete: None, change, deleted: None }))
            }
        }
    }
}
