//! What was replaced or deleted, and what guests see of that: what was so in a directory that is shared with them.
//!
//! To its owner a move into a share is a rename. To the guests it is a copy: the file comes without its past, and a directory
//! without its trash. No move has to be looked at for that, as each version says where it ended.

pub(crate) mod matching;
pub(crate) mod names;
pub(crate) mod restore;
pub(crate) mod rewind;
pub(crate) mod versions;

use crate::{Operation, Space, StoredComment, share::file_share::parse_space_name};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::{
    ask::{DocumentsOf, VersionListing},
    list::{ListRequest, VersionItem, VersionShown},
    records::{ENDED_IN, Extra, VersionName},
};

/// Versions that are looked at for one page.
const PAGE: usize = 1000;

/// In place of directories, a history that a guest has moved in from another space names that guest after this.
pub(crate) const MOVED_BY: &str = "by:";

/// The directories that are shared with a guest.
pub(crate) struct Shared(Vec<NodeId>);

impl Shared {
    /// Whether a version that ended so is no business of the guest's.
    pub(crate) fn hides(&self, space: &Space, key: &[u8], object: &Extra, ended_in: Option<&String>) -> bool {
        let mut directories = ended_in.into_iter().flat_map(|numbers| numbers.split(' '));
        let is_shared = |word: &str| match word.strip_prefix(MOVED_BY) {
            Some(user) => user == space.caller.user,
            None => word.parse().is_ok_and(|node| self.0.contains(&NodeId(node))),
        };
        !directories.any(is_shared)
            && !Operation::ReadVersion.is_allowed(&space.auth, Some(key), Some(object), false)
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

    /// `None` for whoever sees all.
    pub(crate) async fn shared_in(&self) -> Result<Option<Shared>> {
        if !self.is_guest() {
            return Ok(None);
        }
        let mut nodes = Vec::new();
        for share in &self.shares {
            if share.path.starts_with(&self.base) || self.base.starts_with(&share.path) {
                nodes.extend(self.directory_at(&share.path).await?);
            }
        }
        Ok(Some(Shared(nodes)))
    }

    /// Whether a version of a key, which is not the file now, is kept from the caller.
    pub(crate) async fn is_hidden(&self, key: &[u8], version: &Extra) -> Result<bool> {
        let shared = self.shared_in().await?;
        Ok(shared.is_some_and(|shared| shared.hides(self, key, version, version.documents.get(ENDED_IN))))
    }

    /// Removes the comments that were written outside a guest's share, unless they are by or mention that guest.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn hide_comments(&self, key: &[u8], all: &mut Vec<(String, StoredComment)>) -> Result<()> {
        let (shared, user, object) = (self.shared_in().await?, &self.caller.user, Extra::default());
        let is_hidden = |it: &StoredComment| match parse_space_name(&self.name) {
            Some((_, number)) => !it.file_shares.contains(&number),
            None => shared.as_ref().is_some_and(|own| own.hides(self, key, &object, Some(&it.folders))),
        };
        all.retain(|(_, it)| it.author == *user || it.mentions.contains(user) || !is_hidden(it));
        Ok(())
    }

    /// Whether a key has more versions than the caller has `seen`.
    pub(crate) async fn has_hidden(&self, key: &[u8], seen: usize) -> Result<bool> {
        if !self.is_guest() {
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
        let wanted = ListRequest { prefix: prefix.to_vec(), after, max: PAGE, ..ListRequest::default() };
        let question = VersionListing { bucket: self.bucket.bucket.id, wanted, after: marker };
        let page = self.meta().ask(question).await?;
        let versions = page.items.into_iter().filter_map(|item| match item {
            VersionItem::Version(shown) => Some(shown),
            VersionItem::CommonPrefix(_) => None,
        });
        Ok((versions.collect(), page.truncated))
    }

    /// The same without what is kept from the caller. No page but the last is empty: where the next begins is told to the caller.
    pub(crate) async fn seen(
        &self,
        prefix: &[u8],
        mut after: Vec<u8>,
        mut marker: Option<VersionName>,
    ) -> Result<(Vec<VersionShown>, bool)> {
        if let Some(share) = &self.file {
            let (mut page, more) = self.history(prefix, after, marker).await?;
            let is_seen = |shown: &VersionShown| {
                shown.key == share.path && (shown.latest || !self.predates_file_share(shown.id))
            };
            let more = more && page.last().is_some_and(is_seen);
            page.retain(is_seen);
            return Ok((page, more));
        }
        let Some(shared) = self.shared_in().await? else {
            return self.history(prefix, after, marker).await;
        };
        loop {
            let (page, more) = self.history(prefix, after, marker).await?;
            let next = page.last().filter(|_| more).map(|last| (last.key.clone(), Some(last.name)));
            let wanted = page.iter().map(|shown| (shown.key.clone(), Some(shown.name))).collect();
            let question = DocumentsOf { bucket: self.bucket.bucket.id, wanted, name: ENDED_IN.to_owned() };
            let ends = self.meta().ask(question).await?;
            let is_seen = |(shown, ended_in): &(VersionShown, Option<String>)| {
                let object =
                    Extra { owner: shown.owner.clone(), tags: shown.tags.clone(), ..Extra::default() };
                shown.latest && !shown.marker || !shared.hides(self, &shown.key, &object, ended_in.as_ref())
            };
            let seen: Vec<_> = page.into_iter().zip(ends).filter(is_seen).map(|(shown, _)| shown).collect();
            match next.filter(|_| seen.is_empty()) {
                Some(next) => (after, marker) = next,
                None => return Ok((seen, more)),
            }
        }
    }
}
