//! Finds a file or folder by its id, in a space through which the caller can reach it.

use crate::{
    Caller, Entry, Files, Operation, Space, fail,
    share::file_share::space_name,
    tree::paths::{ATTEMPTS, Node, kept_changing, split},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::{ForwardsOf, KeyOfNode},
    cluster_version::{NODE_INDEX, SPACE_MOVES},
};
use std::collections::{BTreeMap, BTreeSet};

/// Moves between spaces that an id is followed through.
const MOVES_MAX: usize = 32;

const NOT_FOUND: &str =
    "the file or folder was deleted, or you have no access to it: ask its owner to share it with you";
const NOT_INDEXED: &str = "the server is still indexing files after an upgrade: try again in a few minutes";

/// Where a caller finds a file or folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located {
    /// What [`Files::open`] takes, as [`Files::space_overview`] lists it.
    pub space: String,
    /// Has no slash at either end, and is empty for a shared folder itself.
    pub path: Vec<u8>,
    pub entry: Entry,
}

impl Files {
    /// The ids that files and folders have after their moves to other spaces, in the same order. It checks no permission.
    /// An id stays as it is while its partition does not answer.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn present_ids(&self, mut ids: Vec<NodeId>) -> Result<Vec<NodeId>> {
        if ids.is_empty() || self.gateway().is_before(SPACE_MOVES).await? {
            return Ok(ids);
        }
        let mut nodes = ids.clone();
        for _ in 0..MOVES_MAX {
            let found = self.gateway().meta().ask_each(ForwardsOf { nodes }).await?.concat();
            let gone = found.into_iter().filter(|(_, forward, exists)| forward.is_complete && !exists);
            let moved = BTreeMap::from_iter(gone.map(|(node, forward, _)| (node, forward.to)));
            if moved.is_empty() {
                break;
            }
            ids.iter_mut().for_each(|id| *id = *moved.get(id).unwrap_or(id));
            nodes = moved.into_values().collect();
        }
        Ok(ids)
    }

    /// The space and the path under which the caller reaches the file or folder with this id. After a move to another
    /// space, the entry has a new one.
    ///
    /// # Errors
    /// `NotFound` if it does not exist or the caller may not list it; the two cases look the same. Both are `Busy`
    /// instead while existing files are still being indexed.
    #[boxed]
    pub async fn locate(&self, caller: &Caller, mut id: NodeId) -> Result<Located> {
        self.identify(caller).await?;
        self.require_cluster_version(NODE_INDEX).await?;
        for _ in 0..ATTEMPTS {
            let (mut found, is_complete) = self.gateway().meta().ask(KeyOfNode { node: id }).await?;
            if found.is_none()
                && let Some(node) = self.present_ids(vec![id]).await?.pop().filter(|node| *node != id)
            {
                (id, found) = (node, self.gateway().meta().ask(KeyOfNode { node }).await?.0);
            }
            let reached = match found {
                Some((bucket, key)) => self.space_with(caller, bucket, &key).await?.map(|space| (space, key)),
                None => None,
            };
            let Some((space, key)) = reached else {
                return if is_complete {
                    fail(ErrorKind::NotFound, NOT_FOUND)
                } else {
                    fail(ErrorKind::Busy, NOT_INDEXED)
                };
            };
            let mut path = space.to_path(key.clone());
            let entry = if let Some(folder) = key.strip_suffix(b"/") {
                path.pop();
                let mut entry = Entry { name: split(folder).1.to_vec(), ..Node::Folder(id).entry(&path) };
                space.add_totals(vec![&mut entry]).await?;
                Some(entry)
            } else {
                space.stat(&path).await?
            };
            // Otherwise the file was moved or deleted meanwhile.
            if let Some(entry) = entry.filter(|entry| entry.node == id) {
                return Ok(Located { space: space.name, path, entry });
            }
        }
        Err(kept_changing())
    }

    /// The widest space in which the caller sees `key`. A share of the file alone wins if only that lets the caller edit.
    async fn space_with(&self, caller: &Caller, bucket: BucketId, key: &[u8]) -> Result<Option<Space>> {
        let Some((name, _)) = self.bucket_owners(BTreeSet::from([bucket])).await?.remove(&bucket) else {
            return Ok(None);
        };
        let subjects = self.gateway().identities.directory.now().subjects_of(&caller.user);
        let mut best = self.open_around(caller, &name, key).await?;
        if best.is_none() {
            // A path sorts before the paths below it.
            let mut shared = BTreeSet::new();
            for subject in &subjects {
                let shares = self.shares_for(bucket, subject.clone()).await?;
                shared.extend(
                    shares.0.into_iter().map(|share| share.path).filter(|path| key.starts_with(path)),
                );
            }
            for path in shared {
                let Some(node) = self.directory_node(bucket, &path).await? else { continue };
                best = self.open_around(caller, &format!("{name}/@{node}"), key).await?;
                if best.is_some() {
                    break;
                }
            }
        }
        let can_edit = |space: &Space| space.is_allowed(Operation::Write, Some(key));
        if key.ends_with(b"/") || best.as_ref().is_some_and(can_edit) {
            return Ok(best);
        }
        for subject in &subjects {
            for (_, number, share) in self.file_shares(Some(bucket), Some(subject.as_str())).await? {
                if share.path == key
                    && let Some(space) = self.open_around(caller, &space_name(&name, number), key).await?
                {
                    if can_edit(&space) {
                        return Ok(Some(space));
                    }
                    best = best.or(Some(space));
                }
            }
        }
        Ok(best)
    }

    /// The space with this name, if the caller may open it and it contains `key`.
    async fn open_around(&self, caller: &Caller, name: &str, key: &[u8]) -> Result<Option<Space>> {
        let space = match self.open(caller, name).await {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let contains =
            space.file.as_ref().map_or_else(|| key.starts_with(&space.base), |share| share.path == key);
        let is_hidden = space.auth.clearance().is_some_and(|clearance| clearance.hides(key));
        Ok((contains && !is_hidden).then_some(space))
    }
}
