//! Restores one item of the trash, under another name if its own is taken.

use crate::{
    Space, fail,
    trash::{
        trash_names::{NAMES_MAX, original_name, restored_name, split_aside, without_slash},
        undelete::Selection,
    },
    tree::paths::{explain, kept_changing, lost_race, with_slash},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{ErrorKind, Result, lifecycle::aside::MARK};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{command::TreeChange, trash::TrashEntry};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredItem {
    /// Where it is now, without a slash at its end.
    pub path: Vec<u8>,
    pub files: u64,
}

impl Space {
    /// Restores an item with what was deleted together with it. If its name has been taken, it gets "(restored)" in its name.
    ///
    /// # Errors
    /// If the item is gone, or the caller may not write it.
    #[boxed]
    pub async fn restore_item(&self, node: NodeId, location: &[u8]) -> Result<RestoredItem> {
        let (space, mut entry) = (self.new_action(), self.find_item(node, location).await?);
        if space.is_displaced(&entry).await? {
            entry.key = space.set_aside(&entry).await?;
        }
        let location = space.to_path(entry.key.clone());
        let (mut files, mut key) = (0, entry.key.clone());
        if let Some(path) = space.restore_aside(&entry, &location).await? {
            (files, key) = (u64::from(entry.marker.is_some()), space.to_key(&path));
            space.renew_restored(&key, &entry).await?;
        }
        let selection = entry.action.map_or(Selection::Since(entry.deleted_ms), Selection::Action);
        files += space.undelete_below(&key, selection).await?;
        Ok(RestoredItem { path: without_slash(&space.to_path(key)).to_vec(), files })
    }

    /// Whether a write has created another folder at a deleted folder's path. Under Object Lock, nothing can be renamed.
    pub(crate) async fn is_displaced(&self, entry: &TrashEntry) -> Result<bool> {
        Ok(entry.marker.is_none()
            && !self.bucket.config.object_lock
            && split_aside(&self.to_path(entry.key.clone())).is_none()
            && self.directory_at(&entry.key).await?.is_some())
    }

    /// Lets a deleted folder give way to the one that has its path now. Returns its new key.
    async fn set_aside(&self, entry: &TrashEntry) -> Result<Vec<u8>> {
        let mark = [MARK, format!("{})/", unix_ms()).as_bytes()].concat();
        let to = [without_slash(&entry.key), mark.as_slice()].concat();
        self.may_move(&entry.key, &to).await?;
        let change =
            TreeChange::SetAsideDirectory { path: entry.key.clone(), node: entry.node, to: to.clone() };
        match self.change_all(vec![change]).await {
            Ok(_) => Ok(to),
            Err(error) if lost_race(&error) => Err(kept_changing()),
            Err(error) => Err(explain(error)),
        }
    }

    /// If a name in the entry's `location` has given way, restores the entry and renames that in one commit. Returns the
    /// entry's new location.
    async fn restore_aside(&self, entry: &TrashEntry, location: &[u8]) -> Result<Option<Vec<u8>>> {
        let Some((folder, name, rest)) = split_aside(location) else { return Ok(None) };
        let is_folder = !rest.is_empty();
        let spelled = |path: Vec<u8>| if is_folder { with_slash(&path) } else { path };
        let from = self.to_key(&spelled([folder, name].concat()));
        // A folder that was deleted through S3 has no record, so it has no id to be moved by.
        let node = if from == entry.key {
            Some(entry.node)
        } else {
            self.trash_entry(&from).await?.map(|above| above.node)
        };
        let Some(node) = node else { return Ok(None) };
        for attempt in 0..NAMES_MAX {
            let path = [folder, restored_name(original_name(name), attempt, is_folder).as_slice()].concat();
            if self.node_at(&path).await?.is_some() {
                continue;
            }
            let (location, to) = ([path.as_slice(), rest].concat(), self.checked_key(&spelled(path))?);
            self.may_move(&from, &to).await?;
            let changes =
                vec![self.authorize_undelete(entry)?, TreeChange::Move { node, from: from.clone(), to }];
            return match self.commit(changes).await {
                Ok(_) => Ok(Some(location)),
                Err(error) if lost_race(&error) => Err(kept_changing()),
                Err(error) => Err(explain(error)),
            };
        }
        fail(
            ErrorKind::Conflict,
            "the name is taken, and so are its alternatives: rename what has taken its place",
        )
    }
}
