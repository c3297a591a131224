//! Files and their metadata, as dav-server reads them.

use bytes::{Buf, Bytes};
use dav_server::fs::{DavDirEntry, DavFile, DavMetaData, FsError, FsFuture, FsResult};
use futures::{FutureExt, TryStreamExt, future::ready};
use holdfast_gateway_files::{ByteStream, Entry, GatewayError, OpenFile, VersionRef};
use std::{
    fmt,
    io::SeekFrom,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::sync::Mutex;

#[derive(Debug, Clone)]
pub(crate) struct Metadata {
    /// For a folder, dav-server reports this as the used part of the quota.
    pub bytes: u64,
    pub modified: SystemTime,
    /// `None` for a folder that has no tag.
    pub etag: Option<String>,
    pub is_folder: bool,
}

pub(crate) fn version_of(entry: &Entry) -> Option<VersionRef> {
    entry.file.as_ref().map(|file| (entry.node, file.version))
}

pub(crate) fn etag((node, version): VersionRef) -> String {
    format!("{:x}-{:x}", node.0, version.0)
}

/// HTTP has no dates before 1970.
fn time(ms: i64) -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(ms.max(0) as u64)
}

impl Metadata {
    /// A folder without a time of its own counts as just modified, so that no client keeps an old listing of it.
    pub fn folder() -> Self {
        Self { bytes: 0, modified: SystemTime::now(), etag: None, is_folder: true }
    }

    pub fn of(entry: &Entry) -> Self {
        let modified = entry.modified_ms().map_or_else(SystemTime::now, time);
        let Some(file) = &entry.file else {
            return Self { modified, etag: entry.folder.map(|folder| folder.tag_text()), ..Self::folder() };
        };
        Self { bytes: file.bytes, modified, etag: version_of(entry).map(etag), is_folder: false }
    }
}

impl DavMetaData for Metadata {
    fn len(&self) -> u64 {
        self.bytes
    }

    fn modified(&self) -> FsResult<SystemTime> {
        Ok(self.modified)
    }

    fn created(&self) -> FsResult<SystemTime> {
        Ok(self.modified)
    }

    fn is_dir(&self) -> bool {
        self.is_folder
    }

    fn etag(&self) -> Option<String> {
        self.etag.clone()
    }
}

pub(crate) struct Listed(pub Vec<u8>, pub Metadata);

impl DavDirEntry for Listed {
    fn name(&self) -> Vec<u8> {
        self.0.clone()
    }

    fn metadata(&self) -> FsFuture<'_, Box<dyn DavMetaData>> {
        ready(Ok(Box::new(self.1.clone()) as _)).boxed()
    }
}

/// A file to download, or without content the stand-in for one that dav-server opens for writing.
#[derive(Default)]
pub(crate) struct Reader {
    file: Option<OpenFile>,
    position: u64,
    /// Where the client's range ends, so that no more is fetched from the disks.
    range_end: Option<u64>,
    /// The mutex only makes the reader `Sync`.
    stream: Mutex<Option<ByteStream>>,
    unsent: Bytes,
}

impl Reader {
    pub fn new(file: OpenFile, range_end: Option<u64>) -> Self {
        Self { file: Some(file), range_end, ..Self::default() }
    }

    /// Never returns an empty piece, for which dav-server would send zeros.
    async fn read(&mut self, count: usize) -> FsResult<Bytes> {
        let broken = |error: GatewayError| {
            tracing::warn!(%error, "WebDAV download failed");
            FsError::GeneralFailure
        };
        let file = self.file.as_ref().ok_or(FsError::NotImplemented)?;
        while self.unsent.is_empty() {
            let Some(stream) = self.stream.get_mut() else {
                let end = self.range_end.filter(|end| *end > self.position).unwrap_or(u64::MAX);
                *self.stream.get_mut() = Some(file.read(self.position..end).await.map_err(broken)?);
                continue;
            };
            match stream.try_next().await.map_err(broken)? {
                Some(piece) => self.unsent = piece,
                // If-Range has turned the request into one for the whole file.
                None if self.range_end.take().is_some() => *self.stream.get_mut() = None,
                None => return Err(FsError::GeneralFailure),
            }
        }
        let piece = self.unsent.split_to(count.min(self.unsent.len()));
        self.position += piece.len() as u64;
        Ok(piece)
    }
}

impl fmt::Debug for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").field("position", &self.position).finish_non_exhaustive()
    }
}

impl DavFile for Reader {
    fn metadata(&mut self) -> FsFuture<'_, Box<dyn DavMetaData>> {
        let metadata = self.file.as_ref().map(|file| {
            let etag = Some(etag((file.version.node, file.version.id)));
            Box::new(Metadata {
                bytes: file.version.bytes,
                modified: time(file.modified_ms()),
                etag,
                is_folder: false,
            }) as _
        });
        ready(metadata.ok_or(FsError::NotFound)).boxed()
    }

    fn read_bytes(&mut self, count: usize) -> FsFuture<'_, Bytes> {
        self.read(count).boxed()
    }

    fn seek(&mut self, to: SeekFrom) -> FsFuture<'_, u64> {
        let SeekFrom::Start(position) = to else { return ready(Err(FsError::NotImplemented)).boxed() };
        (self.position, self.unsent, *self.stream.get_mut()) = (position, Bytes::new(), None);
        ready(Ok(position)).boxed()
    }

    fn write_buf(&mut self, _: Box<dyn Buf + Send>) -> FsFuture<'_, ()> {
        ready(Err(FsError::NotImplemented)).boxed()
    }

    fn write_bytes(&mut self, _: Bytes) -> FsFuture<'_, ()> {
        ready(Err(FsError::NotImplemented)).boxed()
    }

    fn flush(&mut self) -> FsFuture<'_, ()> {
        ready(Ok(())).boxed()
    }
}
