//! The result of a conversion, in memory or in a file of the cache.

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_gateway_convert::Refusal;
use holdfast_gateway_files::{ByteStream, ErrorKind, GatewayError};
use std::{fs::File, io, ops::Range, os::unix::fs::FileExt, sync::Arc};
use tokio::task::spawn_blocking;

/// Results are sent in pieces of this size, which bounds a response's memory and lets a revocation end it.
pub(crate) const PIECE_BYTES: usize = 64 << 10;

pub(crate) type Outcome = Result<Rendition, Refusal>;

#[derive(Clone)]
pub(crate) struct Rendition {
    pub media_type: &'static str,
    pub body: Body,
}

#[derive(Clone)]
pub(crate) enum Body {
    Memory(Bytes),
    /// A part of an open file, which stays readable after its eviction.
    File(Arc<File>, Range<u64>),
}

impl Rendition {
    pub(crate) fn bytes(&self) -> u64 {
        match &self.body {
            Body::Memory(content) => content.len() as u64,
            Body::File(_, range) => range.end - range.start,
        }
    }

    pub(crate) fn into_stream(self) -> ByteStream {
        match self.body {
            Body::Memory(content) => {
                let starts = (0..content.len()).step_by(PIECE_BYTES);
                let piece =
                    move |start: usize| Ok(content.slice(start..content.len().min(start + PIECE_BYTES)));
                stream::iter(starts.map(piece)).boxed()
            }
            Body::File(file, range) => {
                let end = range.end;
                let starts = stream::iter(range.step_by(PIECE_BYTES));
                starts.then(move |start| read_piece(file.clone(), start, end)).map_err(unreadable).boxed()
            }
        }
    }
}

async fn read_piece(file: Arc<File>, start: u64, end: u64) -> io::Result<Bytes> {
    let read = spawn_blocking(move || {
        let mut piece = vec![0; (end - start).min(PIECE_BYTES as u64) as usize];
        file.read_exact_at(&mut piece, start).map(|()| Bytes::from(piece))
    });
    read.await.map_err(io::Error::other)?
}

fn unreadable(error: io::Error) -> GatewayError {
    tracing::warn!(%error, "cannot read from the preview cache");
    GatewayError::new(ErrorKind::Busy, "the preview could not be read: try again in a moment")
}
