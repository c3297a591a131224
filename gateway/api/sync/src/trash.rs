//! The calls that list, restore and purge the items of the trash.

use crate::{Answer, Session, say};
use holdfast_client_link::Stream;
use holdfast_core::ids::NodeId;
use holdfast_gateway_files as files;
use holdfast_proto::sync::{
    Emptied, ListTrash, RestoredItem, TrashItem, TrashItemRef, TrashItems, reply::Reply,
};

fn encode(item: files::TrashItem) -> TrashItem {
    let files::TrashItem { node, location, path, is_folder, deleted_ms, author, files, bytes } = item;
    let (author, device) = author.map(|author| (author.user, author.device)).unwrap_or_default();
    TrashItem { node: node.0, location, path, is_folder, deleted_ms, author, device, files, bytes }
}

impl Session {
    pub(super) async fn list_trash_items(&self, stream: &mut Stream, call: ListTrash) -> Answer {
        let at = self.at(&call.space).await?;
        let page = at.list_trash_items(&call.after).await?;
        let items = TrashItems {
            items: page.items.into_iter().map(encode).collect(),
            after: page.after,
            may_purge: at.may_purge(),
            team: at.auth().is_team_member(),
        };
        say(stream, Reply::TrashItems(items)).await
    }

    pub(super) async fn restore_trash_item(&self, stream: &mut Stream, call: TrashItemRef) -> Answer {
        let restored = self.at(&call.space).await?.restore_item(NodeId(call.node), &call.location).await?;
        say(stream, Reply::RestoredItem(RestoredItem { path: restored.path, files: restored.files })).await
    }

    pub(super) async fn purge_trash_item(&self, stream: &mut Stream, call: TrashItemRef) -> Answer {
        let report = self.at(&call.space).await?.purge_item(NodeId(call.node), &call.location).await?;
        say(stream, Reply::Emptied(Emptied { removed: report.removed, kept: report.kept, after: None })).await
    }
}
