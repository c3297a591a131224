//! Servers as an engine sees them. Their changes are made all or none, and durable when they answer.

use crate::error::Result;
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{
    self, Changes, ChunkRef, FilePart, FoundVersion, IncomingFile, KeepSegments, NameChange, NamedVersion,
    Names, Outcome, Piece, Range, SoughtFile, Version, VersionOf,
};
use std::{sync::Arc, time::Duration};

pub use sync::find_folders::Kind as FolderKind;

/// A server that somebody is signed in at.
///
/// Errors are the network's and the server's: [`Error::code`](crate::error::Error::code) says which.
#[async_trait]
pub trait Server: Send + Sync {
    /// The person and the device, as the names of conflicted copies show them. See [`crate::names::copy_author`].
    fn copy_author(&self) -> String;

    /// Which cluster, and which life of it, this is.
    async fn life(&self) -> Result<Life>;

    /// A page of the names of a space, behind a path.
    async fn names(&self, space: &str, after: Vec<u8>) -> Result<Names>;

    /// What has changed since `cursor`, of which the server has said `mark`.
    async fn changes(&self, space: &str, cursor: u64, mark: u64) -> Result<Changes>;

    /// Which of these chunks need not be sent.
    async fn have(&self, space: &str, chunks: &[ChunkId], versions: &[NamedVersion]) -> Result<Vec<bool>>;

    /// Begins to send chunks, of so many bytes in all.
    async fn upload(&self, space: &str, bytes: u64) -> Result<Box<dyn Sending + '_>>;

    /// Which of these segments this device need not stage again; they are kept for some more days.
    async fn keep_segments(&self, asked: KeepSegments) -> Result<Vec<bool>>;

    /// Makes a segment of chunks that were sent, or need not be.
    async fn stage(&self, space: &str, chunks: &[(ChunkId, u32)], part: Option<FilePart>) -> Result<()>;

    async fn commit(&self, space: &str, changes: Vec<NameChange>) -> Result<Vec<Outcome>>;

    /// The chunks of a file's version, or of its newest.
    async fn manifest(&self, space: &str, path: &[u8], of: Option<VersionOf>) -> Result<Listed>;

    /// The versions that a file has, from the newest to the oldest, as far as one answer goes.
    async fn versions(&self, space: &str, path: &[u8]) -> Result<Vec<Version>>;

    /// Which of these files the space's history holds. A server that cannot tell finds none.
    async fn find_versions(&self, space: &str, files: Vec<SoughtFile>) -> Result<Vec<FoundVersion>>;

    /// Which of these folders are of a kind. An older server gives no answers.
    async fn find_folders(&self, _space: &str, _paths: Vec<Vec<u8>>, _kind: FolderKind) -> Result<Vec<bool>> {
        Ok(Vec::new())
    }

    /// The bytes of ranges of a version, one behind another.
    async fn fetch(
        &self,
        space: &str,
        path: &[u8],
        of: VersionOf,
        ranges: Vec<Range>,
    ) -> Result<Box<dyn Receiving + '_>>;

    /// The staged bytes of an incoming file from `start` on. `None` if the server offers no such files.
    fn fetch_incoming(
        &self,
        _space: &str,
        _file: &IncomingFile,
        _start: u64,
    ) -> Option<Box<dyn Receiving + '_>> {
        None
    }

    /// Whole small versions in order, each as one piece. They may end early. `None` if files must be fetched one by one.
    async fn fetch_files(
        &self,
        _space: &str,
        _files: Vec<NamedVersion>,
    ) -> Result<Option<Box<dyn Receiving + '_>>> {
        Ok(None)
    }

    /// Signatures of parts of a version, as librsync writes them.
    async fn signatures(
        &self,
        space: &str,
        path: &[u8],
        of: VersionOf,
        ranges: Vec<Range>,
    ) -> Result<Vec<Bytes>>;
}

/// Chunks on their way to a server.
#[async_trait]
pub trait Sending: Send {
    async fn chunk(&mut self, id: ChunkId, data: Bytes) -> Result<()>;

    /// A chunk as what it differs in from a part of a version.
    async fn delta(&mut self, id: ChunkId, delta: Bytes, base: Piece) -> Result<()>;

    /// When this returns, all of them are durable.
    async fn finish(self: Box<Self>) -> Result<()>;
}

/// Bytes on their way from a server.
#[async_trait]
pub trait Receiving: Send {
    /// The next bytes; `None` at the end.
    async fn next(&mut self) -> Result<Option<Bytes>>;
}

/// A file's chunks, and what is said of it with them.
pub struct Listed {
    pub node: u64,
    pub file: sync::File,
    pub chunks: Vec<(ChunkId, u32)>,
}

/// Which cluster it is, and which starts of its gateways it remembers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Life {
    epoch: String,
    known: Arc<[String]>,
    /// What time it was there when it was asked, in milliseconds since 1970.
    pub now_ms: u64,
}

impl Life {
    pub fn new(epoch: String, known: Vec<String>, now_ms: u64) -> Self {
        Self { epoch, known: known.into(), now_ms }
    }

    /// The same a while after it was heard of.
    #[must_use]
    pub fn after(self, passed: Duration) -> Self {
        Self { now_ms: self.now_ms.saturating_add(passed.as_millis() as u64), ..self }
    }

    /// What is written down of it.
    pub fn text(&self) -> String {
        format!("{}/{}", self.epoch, self.known.last().map_or("", String::as_str))
    }

    /// Whether it goes on from what was written down of one: of the same cluster, which has forgotten nothing since but starts
    /// that are older than all that it remembers.
    pub fn follows(&self, text: &str) -> bool {
        let (epoch, life) = text.split_once('/').unwrap_or((text, ""));
        let number = |life: &str| life.split_once('-').and_then(|(number, _)| number.parse::<u64>().ok());
        let first = self.known.first().and_then(|first| number(first));
        let is_older = number(life).zip(first).is_some_and(|(life, first)| life < first);
        epoch == self.epoch && (life.is_empty() || is_older || self.known.iter().any(|known| known == life))
    }
}

/// A file's chunk as the protocol writes it.
pub fn reference((id, bytes): &(ChunkId, u32)) -> ChunkRef {
    ChunkRef { id: id.as_bytes().to_vec(), bytes: *bytes }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_that_has_forgotten_is_another() {
        let life = |epoch: &str, known: &[&str]| {
            Life::new(epoch.to_owned(), known.iter().map(|life| (*life).to_owned()).collect(), 0)
        };
        let now = life("e", &["1", "2", "3"]);
        assert_eq!(now.text(), "e/3");
        for text in ["e/1", "e/3", "e", "e/"] {
            assert!(now.follows(text), "{text}");
        }
        // Set back to before its second start, and started again.
        let back = life("e", &["1", "4"]);
        for text in ["e/2", "e/3", "other/1", ""] {
            assert!(!back.follows(text), "{text}");
        }
        // What is numbered and older than all that is remembered was forgotten for its age.
        let late = life("e", &["7-a", "8-b"]);
        assert!(
            late.follows("e/6-x")
                && late.follows("e/7-a")
                && !late.follows("e/7-x")
                && !late.follows("e/9-x")
        );
    }
}
