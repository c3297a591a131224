//! The calls that list names and follow changes.

use crate::{Answer, At, Refused, Session, say, subscription::WATCHES_MAX};
use holdfast_client_link::Stream;
use holdfast_gateway_files::{ChangePage, Entry, EntryChange, FileInfo, FolderInfo, Listing, Properties};
use holdfast_meta_raft_machine::records::Versioning;
use holdfast_proto::sync::{
    Change, Changes, File, FolderTotals, ListDirectory, ListNames, Name, Names, ReadChanges, change,
    reply::Reply,
};
use std::{sync::PoisonError, time::Duration};

pub(super) fn encode_file(file: FileInfo) -> File {
    let FileInfo { version, bytes, modified_ms, content, properties } = file;
    let Properties { mtime_ns, executable, link, checksum: _ } = properties;
    File {
        version: version.0,
        bytes,
        modified_ms,
        content: content.map(Vec::from),
        mtime_ns,
        executable,
        link,
    }
}

fn encode_entry(entry: Entry) -> Name {
    let Entry { node, parent, name, file, mtime_ns, .. } = entry;
    Name {
        node: node.0,
        parent: parent.map_or(0, |parent| parent.0),
        name,
        file: file.map(encode_file),
        mtime_ns,
        totals: None,
    }
}

/// Syncing needs no totals, so only a listing of one directory has them.
fn encode_with_totals(entry: Entry) -> Name {
    let encode = |FolderInfo { bytes, files, folders, changed_ms, tag, .. }| FolderTotals {
        bytes,
        files,
        folders,
        changed_ms,
        tag,
    };
    let totals = entry.folder.map(encode);
    Name { totals, ..encode_entry(entry) }
}

fn encode_change(changed: EntryChange) -> Change {
    let change = match changed {
        EntryChange::Updated(entry) => change::Change::Is(encode_entry(entry)),
        EntryChange::Removed(node) => change::Change::Gone(node.0),
        EntryChange::Moved(entry) => change::Change::Moved(encode_entry(entry)),
        EntryChange::MovedAgain(node) => change::Change::Passed(node.0),
        EntryChange::Left(node) => change::Change::Left(node.0),
    };
    Change { change: Some(change) }
}

impl Session {
    pub(super) async fn list_names(&self, stream: &mut Stream, call: ListNames) -> Answer {
        let at = self.at(&call.space).await?;
        let is_first = call.after.is_empty();
        let Listing { entries, after, cursor, directory } = at.list_tree(call.after, call.limit).await?;
        if is_first {
            let mut listed = self.listed.lock().unwrap_or_else(PoisonError::into_inner);
            if listed.len() >= WATCHES_MAX {
                listed.clear();
            }
            listed.insert(at.id(Some(directory)), at.closed_digest());
        }
        let names = entries.into_iter().map(encode_entry).collect();
        say(stream, Reply::Names(Names { names, after, cursor, space: at.id(Some(directory)), node: 0 }))
            .await
    }

    pub(super) async fn list_directory(&self, stream: &mut Stream, call: ListDirectory) -> Answer {
        let at = self.at(&call.space).await?;
        let Listing { entries, after, directory, .. } =
            at.list_directory(&call.path, call.after, call.limit).await?;
        let names = entries.into_iter().map(encode_with_totals).collect();
        say(stream, Reply::Names(Names { names, after, node: directory.0, ..Names::default() })).await
    }

    pub(super) async fn read_changes(&self, stream: &mut Stream, call: ReadChanges) -> Answer {
        let mut at = self.at(&call.space).await?;
        if call.wait_ms > 0 {
            at.wait_for_change(call.cursor, Duration::from_millis(call.wait_ms.into())).await;
            // The caller may have lost access meanwhile.
            at = self.at(&call.space).await?;
        }
        let here = self.mark(&at, call.cursor).await?;
        let mut page = at.changes_without_totals(call.cursor, call.limit).await?;
        let space = at.id(page.root);
        let differences = here.filter(|_| call.mark != 0).map_or(0, |here| here ^ call.mark);
        if differences > u64::from(u32::MAX) {
            return say(stream, Reply::Changes(Changes { cursor: call.cursor, space, ..Changes::default() }))
                .await;
        }
        // A client has no mark after a listing.
        let listed = self
            .listed
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&space)
            .filter(|_| call.mark == 0);
        if differences != 0 || listed.is_some_and(|listed| listed != at.closed_digest()) {
            page = ChangePage { changes: Vec::new(), next: call.cursor, lost: true, ..page };
        }
        let mark = if page.next == call.cursor { here } else { self.mark(&at, page.next).await? };
        let changes = Changes {
            changes: page.changes.into_iter().map(encode_change).collect(),
            cursor: page.next,
            head: page.head,
            lost: page.lost,
            space,
            versioned: at.bucket().config.versioning == Versioning::Enabled,
            mark: mark.unwrap_or_default(),
            conflicts: at.conflict_strategy().to_owned(),
            read_only: at.is_read_only(),
            name: at.folder_name().unwrap_or_default(),
            grants: at.grants(),
        };
        say(stream, Reply::Changes(changes)).await
    }

    /// A fingerprint of the journal at `cursor`. A server that was rolled back and went on has another one. Only its
    /// lower half changes when a folder is opened or closed to the caller, which a change of groups can do without a record.
    async fn mark(&self, at: &At, cursor: u64) -> Result<Option<u64>, Refused> {
        let closed = u64::from(at.closed_digest());
        Ok(at.record_before(cursor).await?.map(|record| self.door.receipts.mark(&record) ^ closed))
    }
}
