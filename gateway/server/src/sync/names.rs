//! What is in a space, and what has changed: pages, and waiting for the next change.

use super::{Answer, Session, account::CONFLICTS, properties::read, refuse, say, share::space_id};
use holdfast_client_link::Stream;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_meta_raft_machine::{
    ask::{JournalFrom, NamesAfter, NamesChanged, NamesIn},
    names::{FileShown, NameChange, Named},
    records::Versioning,
};
use holdfast_meta_raft_server::MetaError;
use holdfast_proto::sync::{
    Change, Changes, File, ListDirectory, ListNames, Name, Names, Properties, ReadChanges, change,
    failure::Code, reply::Reply,
};
use std::time::Duration;
use tokio::time::timeout;

/// Names, and changes, in one answer.
const PAGE_MAX: u32 = 1000;

/// How long a call waits for a change, at most.
const WAIT_MAX: Duration = Duration::from_secs(30);

pub(super) fn show_file(file: FileShown) -> File {
    let Properties { mtime_ns, executable, link } = read(file.described.as_deref());
    File {
        version: file.version.0,
        bytes: file.bytes,
        modified_ms: file.modified_ms,
        content: file.content.map(|content| content.to_vec()),
        mtime_ns,
        executable,
        link,
    }
}

/// A name as somebody knows it whose root is the directory `base`.
fn show(named: Named, base: Option<NodeId>) -> Name {
    let parent = if Some(named.parent) == base { 0 } else { named.parent.0 };
    Name { node: named.node.0, parent, name: named.name, file: named.file.map(show_file) }
}

impl Session {
    pub(super) async fn list_names(&self, stream: &mut Stream, asked: ListNames) -> Answer {
        let at = self.at(&asked.space).await?;
        let limit = asked.limit.clamp(1, PAGE_MAX);
        let (bucket, base) = (at.bucket.bucket.id, at.base.clone());
        let page = self.door.meta().ask(NamesAfter { bucket, base, after: asked.after, limit }).await?;
        if page.base.is_none() {
            refuse(Code::NotFound, "there is no such directory any more")?;
        }
        let names = page.names.into_iter().map(|named| show(named, page.base)).collect();
        let space = space_id(&at, page.base);
        say(stream, Reply::Names(Names { names, after: page.after, cursor: page.journal, space, node: 0 }))
            .await
    }

    pub(super) async fn list_directory(&self, stream: &mut Stream, asked: ListDirectory) -> Answer {
        let at = self.at(&asked.space).await?;
        let limit = asked.limit.clamp(1, PAGE_MAX);
        let slash: &[u8] = if asked.path.is_empty() { b"" } else { b"/" };
        let (bucket, base) = (at.bucket.bucket.id, [at.full(&asked.path), slash.to_vec()].concat());
        let page = self.door.meta().ask(NamesIn { bucket, base, after: asked.after, limit }).await?;
        let Some(directory) = page.base else { refuse(Code::NotFound, "there is no such directory")? };
        let names = page.names.into_iter().map(|named| show(named, page.base)).collect();
        say(stream, Reply::Names(Names { names, after: page.after, node: directory.0, ..Names::default() }))
            .await
    }

    pub(super) async fn read_changes(&self, stream: &mut Stream, asked: ReadChanges) -> Answer {
        let mut at = self.at(&asked.space).await?;
        let bucket = at.bucket.bucket.id;
        if asked.wait_ms > 0 {
            let wait = Duration::from_millis(u64::from(asked.wait_ms)).min(WAIT_MAX);
            let mut head = self.door.heads.follow(bucket);
            let moved = |head: &Option<u64>| head.is_some_and(|head| head != asked.cursor);
            let _nothing_new = timeout(wait, head.wait_for(moved)).await.is_err();
            // Meanwhile it may have been revoked.
            at = self.at(&asked.space).await?;
        }
        let limit = asked.limit.clamp(1, PAGE_MAX);
        let here = self.mark(bucket, asked.cursor).await?;
        let question = NamesChanged { bucket, base: at.base.clone(), from: asked.cursor, limit };
        let page = self.door.meta().ask(question).await?;
        if page.base.is_none() && !at.base.is_empty() {
            refuse(Code::NotFound, "there is no such directory any more")?;
        }
        let space = space_id(&at, page.base);
        if asked.mark != 0 && here.is_some_and(|here| here != asked.mark) {
            let other = Changes { cursor: asked.cursor, space, ..Changes::default() };
            return say(stream, Reply::Changes(other)).await;
        }
        let shown = |change| match change {
            NameChange::Is(named) => change::Change::Is(show(named, page.base)),
            NameChange::Gone(node) => change::Change::Gone(node.0),
            NameChange::Moved(named) => change::Change::Moved(show(named, page.base)),
            NameChange::Passed(node) => change::Change::Passed(node.0),
            NameChange::Left(node) => change::Change::Left(node.0),
        };
        let changes = page.changes.into_iter().map(|change| Change { change: Some(shown(change)) }).collect();
        let (cursor, head, lost) = (page.next, page.head, page.lost);
        let versioned = at.bucket.config.versioning == Versioning::Enabled;
        let conflicts = at.bucket.config.documents.get(CONFLICTS).cloned().unwrap_or_default();
        let mark = if cursor == asked.cursor { here } else { self.mark(bucket, cursor).await? };
        let mark = mark.unwrap_or_default();
        let told = Changes { changes, cursor, head, lost, space, versioned, mark, conflicts };
        say(stream, Reply::Changes(told)).await
    }

    /// By what a journal is known up to `cursor`: a server that was set back, and went on, has another one. `None` where it does
    /// not go as far back, or not as far.
    async fn mark(&self, bucket: BucketId, cursor: u64) -> Result<Option<u64>, MetaError> {
        let Some(last) = cursor.checked_sub(1) else { return Ok(None) };
        let page = self.door.meta().ask(JournalFrom { bucket, from: last, limit: 1 }).await?;
        let record = page.records.first().filter(|(number, _)| *number == last);
        Ok(record.map(|(_, record)| self.door.receipts.mark(record)))
    }
}
