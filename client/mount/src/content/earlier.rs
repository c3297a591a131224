//! The cached earlier version of a file, from which the unchanged parts of new chunks are taken.

use super::{
    FileVersion,
    manifest::{Page, Span, page_key, page_numbers},
    read_cached,
};
use crate::cache::{ChunkCache, lock};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_client_engine::delta::{Earlier, Like, bases};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::Range;
use std::{collections::HashMap, sync::Mutex};

/// The files whose versions are remembered, and the least size of one.
const FILES_MAX: usize = 20_000;
const BYTES_MIN: u64 = 128 << 10;

/// The two versions of each file that were used last, newest first.
#[derive(Default)]
pub(super) struct UsedVersions(Mutex<HashMap<(u64, u64), [FileVersion; 2]>>);

impl UsedVersions {
    pub fn note(&self, file: FileVersion) {
        if file.bytes < BYTES_MIN {
            return;
        }
        let mut files = lock(&self.0);
        if files.len() >= FILES_MAX {
            // Forgetting costs only the download of whole chunks.
            let mut is_kept = false;
            files.retain(|_, _| {
                is_kept = !is_kept;
                is_kept
            });
        }
        let used = files.entry((file.space_id, file.node)).or_insert([file; 2]);
        if used[0] != file {
            *used = [file, used[0]];
        }
    }

    /// Another version of the file that may be in the cache.
    pub fn before(&self, file: FileVersion) -> Option<FileVersion> {
        lock(&self.0).get(&(file.space_id, file.node))?.iter().copied().find(|used| *used != file)
    }
}

pub(super) struct CachedVersion<'a> {
    pub cache: &'a ChunkCache,
    pub file: FileVersion,
}

impl CachedVersion<'_> {
    /// The parts of this version that some chunks of the version `new` may resemble.
    pub async fn bases(&self, new: FileVersion, spans: &[Span]) -> Like {
        let mut like = Like::new();
        let (Some(first), Some(last), true) = (spans.first(), spans.last(), new != self.file) else {
            return like;
        };
        for number in page_numbers(&(first.offset..last.end())) {
            if let (Some(old), Some(new)) = (self.page(self.file, number).await, self.page(new, number).await)
            {
                like.extend(bases((old.0, &old.1), (new.0, &new.1)));
            }
        }
        like
    }

    /// The offset and the chunks of a cached page.
    async fn page(&self, file: FileVersion, number: u64) -> Option<(u64, Vec<(ChunkId, u32)>)> {
        let page = Page(self.cache.get(page_key(file, number)).await.ok()??);
        Some((page.spans().next()?.offset, page.spans().map(|span| (span.id, span.length)).collect()))
    }
}

#[async_trait]
impl Earlier for CachedVersion<'_> {
    async fn read(&self, range: Range) -> Option<Bytes> {
        read_cached(self.cache, self.file, range.start, (range.end - range.start) as u32).await.ok()?
    }
}
