//! What is in a space, and what has changed: pages, and waiting for the next change.

use super::{Answer, Refused, Session, account::CONFLICTS, properties::read, refuse, say, share::space_id};
use holdfast_client_link::Stream;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_meta_raft_machine::{
    ask::{DirectoryTimes, JournalFrom, NamesAfter, NamesChanged, NamesIn},
    command::Command,
    names::{FileShown, NameChange, Named},
    records::Versioning,
};
use holdfast_meta_raft_server::MetaError;
use holdfast_proto::sync::{
    Change, Changes, File, ListDirectory, ListNames, Name, Names, Properties, ReadChanges, change,
    failure::Code, reply::Reply,
};
use std::{collections::BTreeMap, time::Duration};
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

/// When directories were modified, in nanoseconds since 1970.
type Times = BTreeMap<NodeId, i64>;

/// A name as somebody knows it whose root is the directory `base`.
fn show(named: Named, base: Option<NodeId>, times: &Times) -> Name {
    let parent = if Some(named.parent) == base { 0 } else { named.parent.0 };
    let mtime_ns = times.get(&named.node).copied();
    Name { node: named.node.0, parent, name: named.name, file: named.file.map(show_file), mtime_ns }
}

impl Session {
    /// Those of the directories among names. They may be newer than the names: the journal tells of that once more.
    async fn times(&self, bucket: BucketId, names: Vec<&Named>) -> Result<Times, Refused> {
        let wanted: Vec<Named> = names.into_iter().filter(|named| named.file.is_none()).cloned().collect();
        if wanted.is_empty() || self.door.s3.is_before(Command::DIRECTORY_TIMES_SINCE).await? {
            return Ok(Times::new());
        }
        let nodes: Vec<NodeId> = wanted.iter().map(|named| named.node).collect();
        let times = self.door.meta().ask(DirectoryTimes { bucket, wanted }).await?;
        Ok(nodes.into_iter().zip(times).filter_map(|(node, time)| Some((node, time?))).collect())
    }

    pub(super) async fn list_names(&self, stream: &mut Stream, asked: ListNames) -> Answer {
        let at = self.at(&asked.space).await?;
        let limit = asked.limit.clamp(1, PAGE_MAX);
        let (bucket, base) = (at.bucket.bucket.id, at.base.clone());
        let page = self.door.meta().ask(NamesAfter { bucket, base, after: asked.after, limit }).await?;
        if page.base.is_none() {
            refuse(Code::NotFound, "there is no such directory any more")?;
        }
        let times = self.times(bucket, page.names.iter().collect()).await?;
        let names = page.names.into_iter().map(|named| show(named, page.base, &times)).collect();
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
        let times = self.times(bucket, page.names.iter().collect()).await?;
        let names = page.names.into_iter().map(|named| show(named, page.base, &times)).collect();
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
        let named = page.changes.iter().filter_map(|change| match change {
            NameChange::Is(named) | NameChange::Moved(named) => Some(named),
            NameChange::Gone(_) | NameChange::Passed(_) | NameChange::Left(_) => None,
        });
        let times = self.times(bucket, named.collect()).await?;
        let shown = |change| match change {
            NameChange::Is(named) => change::Change::Is(show(named, page.base, &times)),
            NameChange::Gone(node) => change::Change::Gone(node.0),
            NameChange::Moved(named) => change::Change::Moved(show(named, page.base, &times)),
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
