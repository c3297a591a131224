//! Makes the thumbnail of a stored file within the gateway's budgets, for the web app and for links.

use super::{Refusal, Thumbnail, estimate, render};
use crate::download::{attachment_headers, media_type};
use futures::TryStreamExt;
use holdfast_gateway_bucket::{
    Gateway,
    admission::{Party, Throttled, Work},
};
use holdfast_gateway_files::{GatewayError, OpenFile};
use hyper::HeaderMap;
use tokio::task::spawn_blocking;

/// Pixels of the longer side of a small and of a large thumbnail.
pub(crate) const SIDES: [u32; 2] = [256, 1600];

/// The source is held in memory.
const FILE_BYTES_MAX: u64 = 50_000_000;

pub(crate) enum Failure {
    Refused(Refusal),
    Throttled(Throttled),
    Read(GatewayError),
}

impl Thumbnail {
    pub(crate) fn headers(&self) -> HeaderMap {
        attachment_headers(self.media_type.replace("image/", "thumbnail.").as_bytes(), self.media_type)
    }
}

/// Whether a file's name and size suggest that it has a thumbnail.
pub(crate) fn is_likely(name: &str, bytes: u64) -> bool {
    (1..=FILE_BYTES_MAX).contains(&bytes)
        && matches!(media_type(name), "image/jpeg" | "image/png" | "image/gif" | "image/webp")
}

pub(crate) async fn of_file(
    gateway: &Gateway,
    party: &Party,
    file: &OpenFile,
    side: u32,
) -> Result<Thumbnail, Failure> {
    if file.version.bytes > FILE_BYTES_MAX {
        return Err(Failure::Refused(Refusal::TooLarge));
    }
    let turn = gateway.reserve(party, Work::Thumbnail).await.map_err(Failure::Throttled)?;
    let source_memory =
        gateway.reserve(party, Work::Memory(file.version.bytes)).await.map_err(Failure::Throttled)?;
    let mut source = Vec::with_capacity(file.version.bytes as usize);
    let mut content = file.read(0..file.version.bytes).await.map_err(Failure::Read)?;
    while let Some(piece) = content.try_next().await.map_err(Failure::Read)? {
        source.extend_from_slice(&piece);
    }
    // Blocking work goes on even if the client has left, so it owns the reservations.
    let held = (turn, source_memory, gateway.reserve(party, Work::Core).await.map_err(Failure::Throttled)?);
    let estimated = spawn_blocking(move || estimate(&source, side).map(|bytes| (bytes, source, held)));
    let (bytes, source, held) =
        estimated.await.unwrap_or(Err(Refusal::Unreadable)).map_err(Failure::Refused)?;
    if bytes > gateway.image_bytes_max() {
        return Err(Failure::Refused(Refusal::TooLarge));
    }
    let image_memory = gateway.reserve(party, Work::Image(bytes)).await.map_err(Failure::Throttled)?;
    let rendered = spawn_blocking(move || {
        let _held = (held, image_memory);
        render(&source, side, bytes)
    });
    rendered.await.unwrap_or(Err(Refusal::Unreadable)).map_err(Failure::Refused)
}
