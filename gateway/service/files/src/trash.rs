//! What was deleted from a space, and giving its room back.

pub(crate) mod delete;
pub(crate) mod trash_collision;
pub(crate) mod trash_items;
pub(crate) mod trash_names;
pub(crate) mod trash_purge;
pub(crate) mod trash_restore;
pub(crate) mod undelete;

use crate::{AdminRole, Operation, Space, activity::file_events::event, fail};
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    command::{Command, Demand, Outcome, Precondition, Rejection, Request},
    list::VersionShown,
    records::{FileAction, VersionName},
    trash::PURGE_RESERVED,
};
use std::collections::BTreeMap;

/// Versions that one call removes, at least, where there are so many.
const REMOVED: u32 = 5000;

/// A file in the trash.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedFile {
    pub path: Vec<u8>,
    pub deleted_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrashPage {
    pub deleted: Vec<DeletedFile>,
    /// Where the next page starts; `None` on the last page. A page can be empty.
    pub after: Option<Vec<u8>>,
}

/// The progress of one call that empties the trash.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EmptyTrashReport {
    /// Removed versions, delete markers included.
    pub removed: u32,
    /// Versions that stay because they are locked or were restored meanwhile.
    pub kept: u32,
    /// Where the next call continues; `None` when the trash is done.
    pub after: Option<Vec<u8>>,
}

impl Space {
    /// One page of the deleted files.
    ///
    /// # Errors
    /// If a policy denies listing versions.
    pub async fn list_trash(&self, after: Vec<u8>) -> Result<TrashPage> {
        self.require(Operation::ListHistory, None)?;
        // Behind all versions of the key that the page before ended with.
        let marker = (!after.is_empty()).then_some(VersionName::BEHIND_ALL);
        let (shown, truncated) = self.seen(&self.base, after, marker).await?;
        let after = shown.last().filter(|_| truncated).map(|last| last.key.clone());
        let deleted = shown
            .into_iter()
            .filter(|shown| shown.latest && shown.marker)
            .map(|shown| DeletedFile { path: self.to_path(shown.key), deleted_ms: shown.modified_ms });
        Ok(TrashPage { deleted: deleted.collect(), after })
    }

    /// Whether only administrators may delete permanently in this space.
    pub fn is_purge_reserved(&self) -> bool {
        self.bucket.config.documents.contains_key(PURGE_RESERVED)
    }

    /// Whether the caller may empty the trash.
    pub fn may_purge(&self) -> bool {
        self.require_purge(&self.base).is_ok()
    }

    pub(crate) fn require_purge(&self, key: &[u8]) -> Result<()> {
        let is_guest = self.auth.is_cross_account() && !self.auth.is_team_manager();
        if is_guest && !self.is_allowed(Operation::Purge, Some(key)) {
            return fail(
                ErrorKind::Denied,
                match self.auth.is_team_member() {
                    true => "only a manager of the space can delete files permanently: ask a manager",
                    false => "only the owner of the space can delete files permanently: ask the owner",
                },
            );
        }
        self.require(Operation::Purge, Some(key))?;
        let role = self.gateway().identities.directory.now().role_of(&self.caller.user);
        if self.is_purge_reserved() && role != Some(AdminRole::Administrator) {
            return fail(
                ErrorKind::Denied,
                "only administrators can delete files permanently in this space: ask an administrator",
            );
        }
        Ok(())
    }

    /// Permanently removes deleted files with all their versions, some thousands of versions in one call.
    ///
    /// # Errors
    /// If the caller may not delete versions.
    pub async fn empty_trash(&self, after: Vec<u8>) -> Result<EmptyTrashReport> {
        self.require_purge(&self.base)?;
        let report = self.purge_files(&self.base, after, None).await?;
        if report.after.is_none() && self.has_restorable_deletes() {
            self.purge_folders(&self.base, None).await?;
        }
        Ok(report)
    }

    /// Purges the deleted files whose keys begin with `prefix`, or `only` those with these keys and delete markers.
    pub(crate) async fn purge_files(
        &self,
        prefix: &[u8],
        mut after: Vec<u8>,
        only: Option<&BTreeMap<Vec<u8>, VersionId>>,
    ) -> Result<EmptyTrashReport> {
        let mut marker = (!after.is_empty()).then_some(VersionName::BEHIND_ALL);
        let mut emptied = EmptyTrashReport::default();
        // The marker under which a file's versions are, as long as there are more of them; and the key that was ended last.
        let (mut open, mut ended) = (None::<VersionShown>, None);
        loop {
            let (shown, truncated) = self.history(prefix, after, marker).await?;
            let has_more = |last: &&VersionShown| {
                truncated
                    && only.is_none_or(|only| only.keys().next_back().is_some_and(|end| last.key <= *end))
            };
            let last = shown.last().filter(has_more).map(|last| (last.key.clone(), Some(last.name)));
            let mut removals = Vec::new();
            for version in shown {
                if !version.latest {
                    if let Some(marker) = &open {
                        let demand = Demand::Deleted(version.id, marker.id);
                        removals.push((version, demand));
                    }
                    continue;
                }
                if let Some(marker) = open.take() {
                    ended = Some(marker.key.clone());
                    removals.push(last_marker(marker));
                }
                if version.marker && only.is_none_or(|only| only.get(&version.key) == Some(&version.id)) {
                    if !self.is_allowed(Operation::Purge, Some(&version.key)) {
                        fail(ErrorKind::Denied, "only the owner of the space can delete files permanently")?;
                    }
                    open = Some(version);
                }
            }
            if last.is_none() {
                removals.extend(open.take().map(last_marker));
            }
            self.remove_all(removals, &mut emptied).await?;
            let Some(next) = last else { return Ok(emptied) };
            // What was begun of the next key is read again.
            if emptied.removed >= REMOVED && ended.is_some() {
                emptied.after = ended;
                return Ok(emptied);
            }
            (after, marker) = next;
        }
    }

    async fn remove_all(
        &self,
        removals: Vec<(VersionShown, Demand)>,
        emptied: &mut EmptyTrashReport,
    ) -> Result<()> {
        let remove = |(version, demand): (VersionShown, Demand)| {
            Request::idempotent(Command::DeleteVersion {
                bucket: self.bucket.bucket.id,
                key: version.key,
                version: Some(version.name),
                precondition: Precondition::default(),
                bypass: false,
                owner: String::new(),
                demand,
            })
        };
        let keys: Vec<Vec<u8>> = removals.iter().map(|(version, _)| version.key.clone()).collect();
        // One entry for a file, however many versions it has.
        let purges = |mut keys: Vec<&Vec<u8>>| {
            keys.dedup();
            Vec::from_iter(keys.into_iter().map(|key| event(FileAction::Purge, key)))
        };
        let requests: Vec<Request> = removals.into_iter().map(remove).collect();
        if requests.is_empty() {
            return Ok(());
        }
        let unconfirmed = self.recorder().pending(purges(keys.iter().collect()));
        let outcomes = self.meta().submit(requests).await?;
        unconfirmed.discard();
        let removed =
            keys.iter().zip(&outcomes).filter(|(_, outcome)| !matches!(outcome, Outcome::Rejected(_)));
        self.recorder().record(purges(removed.map(|(key, _)| key).collect()));
        for outcome in outcomes {
            match outcome.accepted() {
                Ok(_) => emptied.removed += 1,
                // It is locked, or came back meanwhile.
                Err(Rejection::Locked | Rejection::PreconditionFailed | Rejection::NoSuchKey) => {
                    emptied.kept += 1
                }
                Err(rejection) => return Err(rejection.into()),
            }
        }
        Ok(())
    }
}

fn last_marker(marker: VersionShown) -> (VersionShown, Demand) {
    let demand = Demand::LastMarker(marker.id);
    (marker, demand)
}
