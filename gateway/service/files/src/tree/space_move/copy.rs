//! Copies the versions and comments of moved files.

use super::{SpaceMove, undo::UNDO_MS, version_of};
use crate::{
    Operation, StoredComment, VersionRef, fail,
    history::Past,
    share::collaboration::CARRIED_AT_ONCE,
    trash::delete::BATCH,
    tree::{
        paths::{Node, quoted},
        walk::Step,
    },
};
use holdfast_boxed::boxed;
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::{
    ErrorKind, Result,
    encryption::Encryption,
    lifecycle::{VERSION_NAME, lifecycle_of, rules::Rule},
};
use holdfast_gateway_identity::attached;
use holdfast_meta_raft_machine::{
    ask::{EarlierVersions, VersionsOf},
    command::{MoveStep, MovedVersion, TreeChange},
    moves::EARLIER_MAX,
    records::{AUTHOR, ENDED_IN, Extra, FileAction, Original, REPLICATION, Version},
};
use std::{mem::take, time::Duration};

/// Versions that one query reads.
const VERSIONS_AT_ONCE: usize = 100;

/// Comments count towards no quota, and the original keeps its own for an undo. So that repeated moves cannot fill a
/// space with them, a user moves them no faster than the longest comments can be written.
const COMMENT_UNIT_BYTES: usize = 16 << 10;
const COMMENT_UNITS_AT_ONCE: u32 = 100;
const COMMENT_UNIT_PAUSE: Duration = Duration::from_secs(10);

/// What moves of one file.
pub(super) struct History {
    original: Original,
    /// The versions that the caller may read, by [`MovedVersion::depth`].
    pub versions: Vec<(u32, (Version, Extra))>,
}

fn differs<T>(key: &[u8]) -> Result<T> {
    let name = quoted(key.strip_suffix(b"/").unwrap_or(key));
    fail(ErrorKind::Conflict, format!("the destination has another {name}: rename or delete one of the two"))
}

impl SpaceMove {
    #[boxed]
    pub(super) async fn history(&self, key: &[u8], of: VersionRef) -> Result<History> {
        let (source, bucket) = (&self.source, self.source.bucket.bucket.id);
        let (mut versions, mut ids) = (vec![(0, source.readable_version(key, of).await?)], Vec::new());
        if self.is_recorded && self.target.keeps_versions() && source.is_allowed(Operation::ListHistory, None)
        {
            ids = source.meta().ask(EarlierVersions { bucket, of }).await?;
        }
        if ids.len() > EARLIER_MAX {
            let message = format!(
                "{} has more than {EARLIER_MAX} earlier versions, which is too many to move: copy it and delete the original",
                quoted(key)
            );
            return fail(ErrorKind::Invalid, message);
        }
        let mut depths = 1..;
        for some in ids.chunks(VERSIONS_AT_ONCE) {
            let (wanted, reader) =
                (some.iter().map(|id| (of.0, *id)).collect(), source.history_reader().await?);
            let is_readable = |(version, extra): &(Version, Extra)| {
                source.is_allowed_on_object(Operation::ReadVersion, Some(key), Some(extra))
                    && reader.may_read(key, Past::Version(version.id, extra))
                    && !extra.marker
                    && !Encryption::is_by_client(extra)
            };
            for (found, depth) in
                source.meta().ask(VersionsOf { bucket, wanted }).await?.into_iter().zip(&mut depths)
            {
                versions.extend(found.filter(is_readable).map(|version| (depth, version)));
            }
        }
        Ok(History {
            original: Original { bucket, node: of.0, version: of.1, earlier: ids.len() as u32 },
            versions,
        })
    }

    /// Queues a change of the target.
    pub(super) async fn add(&mut self, change: TreeChange, is_urgent: bool) -> Result<()> {
        self.pending.push(self.placement.guard(change));
        if is_urgent || self.pending.len() == BATCH { self.flush().await } else { Ok(()) }
    }

    #[boxed]
    async fn flush(&mut self) -> Result<()> {
        let keys = Vec::from_iter(self.pending.iter().map(|guarded| guarded.change.path().to_vec()));
        if !keys.is_empty() {
            let changed = self.target.run_batch(self.target.batch(take(&mut self.pending)).await?).await?;
            self.copies.extend(keys.into_iter().zip(changed.iter().map(|changed| changed.node)));
        }
        Ok(())
    }

    pub(super) async fn copy_page(&mut self, steps: &[Step]) -> Result<()> {
        // With its old time, a file would expire as soon as it has arrived.
        let keeps_time = !lifecycle_of(&self.target.bucket.config).iter().any(Rule::expires_current);
        for step in steps {
            let (Step::Enter(key) | Step::File(key, _)) = step else { continue };
            let path = self.new_key(key);
            self.source.require_detach(key)?;
            self.target.require(Operation::Write, Some(&path))?;
            let existing = if self.is_resumed { self.target.node_with_key(&path).await? } else { None };
            match (step, existing) {
                (Step::File(_, of), None) => self.copy_file(key, *of, None, keeps_time).await?,
                (Step::File(_, of), Some(Node::File(copy))) => {
                    self.copy_file(key, *of, Some(version_of(&copy)), keeps_time).await?;
                }
                (Step::Enter(_), None) => self.add(TreeChange::MakeDirectory { path }, false).await?,
                (Step::Enter(_), Some(Node::Folder(_))) => {}
                _ => return differs(&path),
            }
        }
        self.flush().await
    }

    /// The current version comes first, so that nobody sees an older one as the file.
    #[boxed]
    async fn copy_file(
        &mut self,
        key: &[u8],
        of: VersionRef,
        existing: Option<VersionRef>,
        keeps_time: bool,
    ) -> Result<()> {
        let (History { original, versions }, path) = (self.history(key, of).await?, self.new_key(key));
        let copy = match existing {
            Some(copy) => self.reuse(key, original, copy).await?,
            None => None,
        };
        self.source.recorder().read(FileAction::Copy, key, of.1);
        for (depth, (version, described)) in versions {
            if let Some((node, VersionId(current))) = copy
                && self.target.has_version((node, VersionId(current - u64::from(depth)))).await?
            {
                continue;
            }
            let saved_ms = (keeps_time || depth > 0).then_some(version.modified_ms);
            let kept = [AUTHOR, VERSION_NAME]
                .map(|name| Some((name.to_owned(), described.documents.get(name)?.clone())));
            let content = self.source.for_copy(key, (version, described));
            let (mut change, is_rewritten) = self.target.copy_of(&self.source, content, &path, None).await?;
            if self.is_recorded
                && let TreeChange::Put { object, mut extra, .. } = change
            {
                // Only current versions are replicated.
                extra
                    .documents
                    .retain(|name, _| name != AUTHOR && (depth == 0 || !name.starts_with(REPLICATION)));
                extra.documents.extend(kept.into_iter().flatten());
                extra.documents.extend(
                    self.ended_in.clone().filter(|_| depth > 0).map(|text| (ENDED_IN.to_owned(), text)),
                );
                let moved = MovedVersion { original, depth, saved_ms, object: *object, extra };
                change = TreeChange::Transfer { path: path.clone(), step: MoveStep::Copy(Box::new(moved)) };
            }
            // New chunks without a name are kept only for the grace period.
            self.add(change, is_rewritten).await?;
            if is_rewritten {
                self.reauthorize().await?;
            }
        }
        Ok(())
    }

    /// Keeps the copy of an earlier attempt, or removes it if the original at `key` has changed since.
    async fn reuse(
        &mut self,
        key: &[u8],
        original: Original,
        copy: VersionRef,
    ) -> Result<Option<VersionRef>> {
        let (path, arrival) = (self.new_key(key), self.target.arrival_of(copy).await?);
        let Some((arrival, age_ms)) = arrival.filter(|(arrival, _)| arrival.original.node == original.node)
        else {
            return differs(&path);
        };
        if arrival.original == original {
            self.copies.insert(path, copy.0);
            return Ok(Some(copy));
        }
        // That move was complete, so the source is a restored or another file.
        if self.source.forward_of(original.node).await?.is_some_and(|forward| forward.to == copy.0) {
            return differs(&path);
        }
        let mut removal = match self.target.withdrawal(&path, copy, &self.source, key).await {
            Err(error) if error.kind() == ErrorKind::Conflict => return differs(&path),
            removal => removal?,
        };
        if age_ms > UNDO_MS || arrival.user != self.source.caller.user {
            removal = TreeChange::RemoveFile { path, on: copy };
        }
        self.target.change_all(vec![removal]).await.map(|_| None)
    }

    /// The comments that go with a file.
    pub(super) async fn comments(&self, key: &[u8], node: NodeId) -> Result<Vec<(String, StoredComment)>> {
        let mut comments = self.source.comments_of(key, node).await?;
        self.source.hide_comments(key, &mut comments).await?;
        for (_, comment) in &mut comments {
            (comment.folders, comment.file_shares) = (self.ended_in.clone().unwrap_or_default(), Vec::new());
        }
        Ok(comments)
    }

    #[boxed]
    pub(super) async fn carry_comments(&mut self, steps: &[Step]) -> Result<()> {
        let (mut files, mut holders) = (Vec::new(), Vec::new());
        for step in steps {
            if let Step::File(key, (node, _)) = step {
                files.push((key, *node));
                holders.push(self.source.holder_of(*node));
            }
        }
        let counts = attached::counts(self.source.gateway().meta(), &holders).await?;
        for ((key, node), count) in files.into_iter().zip(counts) {
            if count > 0
                && let Some((copy, edits)) =
                    self.target.missing_comments(&self.new_key(key), self.comments(key, node).await?).await?
            {
                // In parts, so that a repeated move gets further even if one file has more than the limit.
                for some in edits.chunks(CARRIED_AT_ONCE as usize) {
                    self.admit_comments(some.iter().flat_map(|edit| &edit.value).map(String::len).sum())
                        .await?;
                    self.target.attach_comments(copy, some.to_vec()).await?;
                }
            }
        }
        Ok(())
    }

    async fn admit_comments(&mut self, bytes: usize) -> Result<()> {
        let (accounts, key) =
            (self.source.files.accounts(), format!("moved-comments/{}", self.source.caller.user));
        while self.comment_credit < bytes {
            if accounts.count_attempt(&key, COMMENT_UNITS_AT_ONCE, COMMENT_UNIT_PAUSE).await?.is_some() {
                return fail(
                    ErrorKind::Quota,
                    "you have moved too many comments between spaces: repeat the move in 20 minutes",
                );
            }
            self.comment_credit += COMMENT_UNIT_BYTES;
        }
        self.comment_credit -= bytes;
        Ok(())
    }
}
