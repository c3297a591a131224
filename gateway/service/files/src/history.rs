//! The rule for who may read an earlier version, a comment or a deleted file.
//!
//! Each of them records the folders in which it was written, so no move has to be looked at. A file that is moved into a share,
//! or out of a restricted folder, reaches its new readers without its past.

pub(crate) mod matching;
pub(crate) mod names;
pub(crate) mod restore;
pub(crate) mod rewind;
pub(crate) mod snapshot;
pub(crate) mod versions;

use crate::{Operation, Space, StoredComment, share::file_share::parse_space_name};
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::{
    ask::{DocumentsOf, VersionListing},
    list::{ListRequest, VersionItem, VersionPage, VersionShown},
    records::{ENDED_IN, Extra, VersionName},
    restrictions::origins,
};

/// Versions that are looked at for one page.
const PAGE: usize = 1000;

/// In place of directories, a history that a guest has moved in from another space names that guest after this.
pub(crate) const MOVED_BY: &str = "by:";

/// Something that remembers where it was written.
#[derive(Clone, Copy)]
pub(crate) enum Past<'a> {
    /// A version that is not the current one, or a delete marker.
    Version(VersionId, &'a Extra),
    /// A file or folder in the trash.
    Deleted(&'a Extra),
    Comment(&'a StoredComment),
}

/// Decides what a caller may read of the past.
pub(crate) struct HistoryReader<'a> {
    space: &'a Space,
    /// The folders that are shared with the caller. `None` for a caller who has the whole space.
    shared: Option<Vec<NodeId>>,
}

impl HistoryReader<'_> {
    /// Whether the caller may read both the place where something was written, and `key`, where it is now. Policies apply too.
    pub(crate) fn may_read(&self, key: &[u8], past: Past<'_>) -> bool {
        let (space, user, plain) = (self.space, &self.space.caller.user, Extra::default());
        let (object, folders) = match past {
            Past::Comment(comment) if comment.author == *user || comment.mentions.contains(user) => {
                return true;
            }
            Past::Comment(comment) => (&plain, comment.folders.as_str()),
            Past::Version(_, extra) | Past::Deleted(extra) => {
                (extra, extra.documents.get(ENDED_IN).map_or("", String::as_str))
            }
        };
        if space
            .auth
            .clearance()
            .is_some_and(|clearance| clearance.closes(key) || clearance.closes_any(origins(folders)))
        {
            return false;
        }
        if let Some((share, (_, number))) = space.file.as_ref().zip(parse_space_name(&space.name)) {
            return match past {
                Past::Version(id, _) => id >= share.since,
                Past::Deleted(_) => false,
                Past::Comment(comment) => comment.file_shares.contains(&number),
            };
        }
        let Some(shared) = &self.shared else { return true };
        let is_shared = |word: &str| match word.strip_prefix(MOVED_BY) {
            Some(mover) => mover == user,
            None => word.parse().is_ok_and(|node| shared.contains(&NodeId(node))),
        };
        folders.split(' ').any(is_shared)
            || Operation::ReadVersion.is_allowed(&space.auth, Some(key), Some(object), false)
    }
}

impl Space {
    /// Whether directories are shared with the caller, and not the whole bucket.
    pub(crate) fn is_guest(&self) -> bool {
        !self.shares.is_empty()
            && !self.auth.is_team_member()
            && self.shares.iter().all(|share| !share.path.is_empty())
    }

    /// The outermost directory that is shared with the caller and has a path in it; empty where none has.
    pub(crate) fn share_around(&self, path: &[u8]) -> Vec<u8> {
        let around = self.shares.iter().map(|share| &share.path).filter(|shared| path.starts_with(shared));
        around.min().cloned().unwrap_or_default()
    }

    pub(crate) async fn history_reader(&self) -> Result<HistoryReader<'_>> {
        if !self.is_guest() {
            return Ok(HistoryReader { space: self, shared: None });
        }
        let mut nodes = Vec::new();
        for share in &self.shares {
            if share.path.starts_with(&self.base) || self.base.starts_with(&share.path) {
                nodes.extend(self.directory_at(&share.path).await?);
            }
        }
        Ok(HistoryReader { space: self, shared: Some(nodes) })
    }

    /// Removes the comments on the file at `key` that the caller may not read.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn hide_comments(&self, key: &[u8], all: &mut Vec<(String, StoredComment)>) -> Result<()> {
        let reader = self.history_reader().await?;
        all.retain(|(_, comment)| reader.may_read(key, Past::Comment(comment)));
        Ok(())
    }

    /// Whether a key has more versions than the caller has `seen`.
    pub(crate) async fn has_hidden(&self, key: &[u8], seen: usize) -> Result<bool> {
        if !self.is_guest() && self.auth.clearance().is_none() {
            return Ok(false);
        }
        let (all, _) = self.history(key, Vec::new(), None).await?;
        Ok(all.iter().filter(|shown| shown.key == key).count() > seen.min(PAGE - 1))
    }

    /// A page of the versions of a space, behind a key and one of its versions, and whether there are more.
    pub(crate) async fn history(
        &self,
        prefix: &[u8],
        after: Vec<u8>,
        marker: Option<VersionName>,
    ) -> Result<(Vec<VersionShown>, bool)> {
        Ok(versions_in(self.meta().ask(self.version_query(prefix, after, marker)).await?))
    }

    fn version_query(&self, prefix: &[u8], after: Vec<u8>, marker: Option<VersionName>) -> VersionListing {
        let wanted = ListRequest { prefix: prefix.to_vec(), after, max: PAGE, ..ListRequest::default() };
        VersionListing { bucket: self.bucket.bucket.id, wanted, after: marker }
    }

    /// The same without what is kept from the caller. No page but the last is empty: where the next begins is told to the caller.
    pub(crate) async fn seen(
        &self,
        prefix: &[u8],
        mut after: Vec<u8>,
        mut marker: Option<VersionName>,
    ) -> Result<(Vec<VersionShown>, bool)> {
        let reader = self.history_reader().await?;
        loop {
            // The query itself leaves out what restrictions hide.
            let (mut page, mut more) =
                versions_in(self.ask(self.version_query(prefix, after, marker)).await?);
            if let Some(share) = &self.file {
                more &= page.last().is_some_and(|last| last.key == share.path);
                page.retain(|shown| shown.key == share.path);
            } else if reader.shared.is_none() {
                return Ok((page, more));
            }
            let next = page.last().filter(|_| more).map(|last| (last.key.clone(), Some(last.name)));
            let wanted = page.iter().map(|shown| (shown.key.clone(), Some(shown.name))).collect();
            let question = DocumentsOf { bucket: self.bucket.bucket.id, wanted, name: ENDED_IN.to_owned() };
            let ends = self.meta().ask(question).await?;
            let is_seen = |(shown, ended_in): &(VersionShown, Option<String>)| {
                let documents = ended_in.iter().map(|text| (ENDED_IN.to_owned(), text.clone())).collect();
                let extra = Extra {
                    owner: shown.owner.clone(),
                    tags: shown.tags.clone(),
                    documents,
                    ..Extra::default()
                };
                shown.latest && !shown.marker || reader.may_read(&shown.key, Past::Version(shown.id, &extra))
            };
            let seen: Vec<_> = page.into_iter().zip(ends).filter(is_seen).map(|(shown, _)| shown).collect();
            match next.filter(|_| seen.is_empty()) {
                Some(next) => (after, marker) = next,
                None => return Ok((seen, more)),
            }
        }
    }
}

fn versions_in(page: VersionPage) -> (Vec<VersionShown>, bool) {
    let versions = page.items.into_iter().filter_map(|item| match item {
        VersionItem::Version(shown) => Some(shown),
        VersionItem::CommonPrefix(_) => None,
    });
    (versions.collect(), page.truncated)
}
