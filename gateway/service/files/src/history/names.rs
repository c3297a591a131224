//! Names as they were at a moment: what was renamed since, and the directories that were made and removed, are taken back one
//! by one, from the last to the first. Files have their bytes of that moment by then (`restore.rs`), so that what was not there
//! is out of the way.

mod scope;

use crate::{Failure, Operation, RestoreReport, Space, fail};
use holdfast_core::{ids::NodeId, limits::JOURNAL_RECORDS_MAX, seats::Seat};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::RenamesSince,
    command::{Rejection, TreeChange},
    renames::{LINES, Rename},
};
use scope::{Astray, Scope, Step};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// How often the caller hears how far it is, and is judged anew.
const TOLD_EVERY: Duration = Duration::from_secs(1);

/// A running restore of the names in a directory. Call [`step`](Self::step) until it returns `None`.
pub struct NameRestore {
    space: Space,
    path: Vec<u8>,
    at_ms: u64,
    phase: Phase,
    _slot: Option<Seat<String>>,
}

enum Phase {
    /// The whole journal is read first: undoing appends to it, which drops its oldest records.
    Reading {
        scope: Scope,
        before: Option<u64>,
        pages_left: u64,
    },
    Undoing {
        steps: std::vec::IntoIter<Step>,
        astray: Astray,
        /// Folders that were made after the moment. Their shares and links must not return around earlier files.
        newer: BTreeSet<NodeId>,
    },
    /// Asks the undo log what is still missing.
    Checking,
    Done,
}

impl NameRestore {
    /// Works for about a second and reports what was done in that time.
    ///
    /// # Errors
    /// If the caller loses access, or the directory moves meanwhile.
    pub async fn step(&mut self) -> Result<Option<RestoreReport>> {
        let mut report = RestoreReport::default();
        let (mut steps, mut astray, mut newer) = match std::mem::replace(&mut self.phase, Phase::Done) {
            Phase::Done => return Ok(None),
            Phase::Checking => {
                if self.space.clone().rewinder().has_left_out(&self.path, self.at_ms).await? {
                    report.failures.push((self.path.clone(), Failure::OutOfReach));
                }
                return Ok(Some(report));
            }
            Phase::Reading { mut scope, before, pages_left } => {
                if pages_left == 0 {
                    report.is_cut = true;
                } else {
                    let query =
                        RenamesSince { bucket: self.space.bucket.bucket.id, since_ms: self.at_ms, before };
                    let page = self.space.meta().ask(query).await?;
                    let has_begun = page.renames.into_iter().any(|rename| scope.step_back(rename).is_break());
                    if !has_begun && page.before.is_some() {
                        self.phase =
                            Phase::Reading { scope, before: page.before, pages_left: pages_left - 1 };
                        return Ok(Some(report));
                    }
                    report.is_cut = page.is_cut && !has_begun;
                }
                (scope.into_steps().collect::<Vec<_>>().into_iter(), Astray::default(), BTreeSet::new())
            }
            Phase::Undoing { steps, astray, newer } => {
                let space = self.space.reopen().await?;
                if (space.bucket.bucket.id, &space.base) != (self.space.bucket.bucket.id, &self.space.base) {
                    return fail(
                        ErrorKind::Conflict,
                        "the folder was moved during the restore: run the restore again",
                    );
                }
                self.space = space;
                (steps, astray, newer)
            }
        };
        let started = Instant::now();
        self.phase = Phase::Checking;
        while let Some(step) = steps.next() {
            if let Some(rename) = astray.admit(step) {
                let is_changed =
                    self.space.undo(rename, &mut astray, &mut newer, &mut report.failures).await?;
                report.names += u32::from(is_changed);
            }
            if started.elapsed() > TOLD_EVERY && steps.len() > 0 {
                self.phase = Phase::Undoing { steps, astray, newer };
                break;
            }
        }
        Ok(Some(report))
    }
}

impl Space {
    /// Starts to undo the renames in a directory since `at_ms`. It follows a [rewind](crate::Rewinder::step), and has
    /// nothing left to do if that was exact.
    ///
    /// # Errors
    /// If the space kept no versions at that time, the caller may not write, or is restoring names already.
    pub async fn restore_names(self, path: &[u8], at_ms: u64) -> Result<NameRestore> {
        if self.clone().rewinder().covers(at_ms).await? {
            return Ok(NameRestore {
                space: self,
                path: path.to_vec(),
                at_ms,
                phase: Phase::Done,
                _slot: None,
            });
        }
        let path: &[u8] = &self.resolve_in_history(path).await?;
        let mut key = self.restore_root(path, at_ms)?;
        self.require_write_access()?;
        self.require(Operation::ListHistory, None)?;
        if !key.is_empty() {
            key.push(b'/');
        }
        if self.directory_at(&key).await?.is_none() {
            return Ok(NameRestore {
                space: self,
                path: path.to_vec(),
                at_ms,
                phase: Phase::Checking,
                _slot: None,
            });
        }
        let Some(slot) = self.files.0.name_restores.take(self.caller.user.clone()) else {
            return fail(
                ErrorKind::Busy,
                "another restore of yours is still running: try again when it has finished",
            );
        };
        let scope = Scope::new(self.share_around(&key), key);
        let phase = Phase::Reading { scope, before: None, pages_left: JOURNAL_RECORDS_MAX.div_ceil(LINES) };
        Ok(NameRestore { space: self, path: path.to_vec(), at_ms, phase, _slot: Some(slot) })
    }

    /// Whether anything was changed for it. What cannot have its name back is added to `taken`.
    async fn undo(
        &self,
        rename: Rename,
        astray: &mut Astray,
        newer: &mut BTreeSet<NodeId>,
        taken: &mut Vec<(Vec<u8>, Failure)>,
    ) -> Result<bool> {
        let (Rename::Made(key) | Rename::Removed(key) | Rename::Moved { to: key, .. }) = &rename;
        // The restore has reported the closed folders as a whole.
        if self
            .auth
            .clearance()
            .is_some_and(|clearance| clearance.closes(key) || clearance.hides_record(key, 0))
        {
            return Ok(false);
        }
        match rename {
            Rename::Made(path) => {
                newer.extend(self.directory_at(&path).await?);
                let is_gone = self.remove_if_empty(path.clone()).await?;
                if !is_gone && self.directory_at(&path).await?.is_some() {
                    astray.follow(&path, &path, false);
                }
                Ok(is_gone)
            }
            Rename::Removed(path) => {
                self.require(Operation::Write, Some(&path))?;
                if self.has_restorable_deletes()
                    && self.directory_at(&path).await?.is_none()
                    && let Some(entry) = self.trash_entry(&path).await?
                    && !newer.contains(&entry.node)
                {
                    return self.try_change(self.authorize_undelete(&entry)?).await;
                }
                self.try_change(TreeChange::MakeDirectory { path }).await
            }
            Rename::Moved { node, from, to } => {
                // A directory that was deleted has come back with its files, possibly as another node.
                let found = match to.ends_with(b"/") {
                    true => self.directory_at(&to).await?,
                    false => self.file_at(&to).await?.filter(|found| *found == node),
                };
                let Some(node) = found else { return Ok(false) };
                let is_back = self.move_back(node, to.clone(), from.clone()).await?;
                astray.follow(&from, &to, is_back);
                taken.extend((!is_back).then(|| (self.to_path(to), Failure::Refused)));
                Ok(is_back)
            }
        }
    }

    async fn move_back(&self, node: NodeId, from: Vec<u8>, to: Vec<u8>) -> Result<bool> {
        match self.may_move(&from, &to).await {
            Err(failure) if matches!(failure.kind(), ErrorKind::Denied | ErrorKind::Invalid) => {
                return Ok(false);
            }
            judged => judged?,
        }
        // Nobody has made a directory that S3's keys imply; it stays when they are gone.
        let bare = to.strip_suffix(b"/").unwrap_or(&to);
        self.remove_if_empty([bare, b"/"].concat()).await?;
        self.try_change(TreeChange::Move { node, from, to }).await
    }

    async fn remove_if_empty(&self, path: Vec<u8>) -> Result<bool> {
        let Some(node) = self.directory_at(&path).await? else { return Ok(false) };
        if self.require_restricted_detach(&path).is_err() {
            return Ok(false);
        }
        self.require_detach(&path)?;
        self.try_change(TreeChange::RemoveDirectory { node, path }).await
    }

    async fn file_at(&self, path: &[u8]) -> Result<Option<NodeId>> {
        match self.newest(path).await {
            Ok(newest) => Ok((!newest.extra.marker).then_some(newest.version.node)),
            Err(failure) if failure.kind() == ErrorKind::NotFound => Ok(None),
            Err(refused) => Err(refused),
        }
    }

    /// Whether a change was made: something may be in its way.
    async fn try_change(&self, change: TreeChange) -> Result<bool> {
        match self.may_displace(&[&change]).await {
            Err(failure) if matches!(failure.kind(), ErrorKind::Invalid | ErrorKind::Conflict) => {
                return Ok(false);
            }
            judged => judged?,
        }
        match self.restore_changes(vec![change]).await {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == ErrorKind::Locked => Ok(false),
            Err(error)
                if matches!(error.rejection(), Some(Rejection::Overtaken { .. } | Rejection::BadKey)) =>
            {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}
