//! Lists, restores and purges the items of the trash. Servers before cluster version 24 refuse these calls.

use crate::{Api, RESTORING, unexpected};
use holdfast_client_engine::error::Result;
use holdfast_proto::sync::{
    Emptied, ListTrash, RestoredItem, TrashItem, TrashItemRef, TrashItems, call::Call as Asked, reply::Reply,
};

fn reference(space: &str, item: &TrashItem) -> TrashItemRef {
    TrashItemRef { space: space.to_owned(), node: item.node, location: item.location.clone() }
}

impl Api {
    /// One page of the trash, with one item for each deleted file or folder.
    ///
    /// # Errors
    /// If the server refuses, or cannot be reached.
    pub async fn trash_items(&self, space: &str, after: Vec<u8>) -> Result<TrashItems> {
        let asked = Asked::ListTrashItems(ListTrash { space: space.to_owned(), after });
        let Reply::TrashItems(items) = self.call(asked).await? else { return unexpected() };
        Ok(items)
    }

    /// Restores an item, with its shares and links.
    ///
    /// # Errors
    /// If the server refuses, or cannot be reached.
    pub async fn restore_trash_item(&self, space: &str, item: &TrashItem) -> Result<RestoredItem> {
        let asked = Asked::RestoreTrashItem(reference(space, item));
        let Reply::RestoredItem(restored) = self.call_within(asked, RESTORING).await? else {
            return unexpected();
        };
        Ok(restored)
    }

    /// Removes an item permanently.
    ///
    /// # Errors
    /// If the server refuses, or cannot be reached.
    pub async fn purge_trash_item(&self, space: &str, item: &TrashItem) -> Result<Emptied> {
        let asked = Asked::PurgeTrashItem(reference(space, item));
        let Reply::Emptied(emptied) = self.call_within(asked, RESTORING).await? else { return unexpected() };
        Ok(emptied)
    }
}
