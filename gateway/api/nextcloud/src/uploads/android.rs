//! Protects the Android app's uploads, which have no total length, no offsets and no checksum.
//!
//! The app derives an upload's id from the file alone, so all attempts to upload one file share a folder. It numbers the
//! chunks, and their size depends on the network, so one number can mean different bytes to two attempts. A chunk is
//! therefore stored under its byte range. It cannot replace other bytes, and a disagreement shows as an overlap.

use crate::{
    Session,
    error::{Result, fail},
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::lifecycle::RESUMABLE_UPLOAD_DAYS;
use holdfast_gateway_files::{Checksum, ChunkInfo, ChunkedUpload};
use holdfast_gateway_pipeline::digest::Sum;
use hyper::StatusCode;
use std::time::Duration;

/// Every chunk but the last is a multiple of this size.
const CHUNK_BYTES: u64 = 10_240_000;

const NUMBER_DIGITS: usize = 6;

/// Older versions of the app name their chunks by ranges of 16 digits, which are stored as they are.
const OFFSET_DIGITS: usize = 20;

/// A longer name is refused later, and is not worth a thousand hashes.
const NAME_BYTES_MAX: usize = 255;

/// Destinations that can share an upload. One more displaces the oldest, which then has to resume.
const SENDERS_MAX: usize = 16;
const SENDER_BYTES: usize = 8;
const SENDERS_LIFETIME: Duration = Duration::from_secs((RESUMABLE_UPLOAD_DAYS + 1) * 24 * 60 * 60);
const RECORD_ATTEMPTS: usize = 8;

fn collision<T>() -> Result<T> {
    fail(StatusCode::CONFLICT, "another upload of this file got in the way, so it was not saved: try again")
}

fn range_name(offset: u64, bytes: u64) -> String {
    format!("{offset:0OFFSET_DIGITS$}-{:0OFFSET_DIGITS$}", offset.saturating_add(bytes))
}

fn is_numbered(session: &Session, chunks: &[ChunkInfo]) -> bool {
    session.request.is_android()
        && chunks.first().is_none_or(|chunk| chunk.name.len() == 2 * OFFSET_DIGITS + 1)
}

/// Gives stored chunks the numbers under which the Android app sent them. Overlapping chunks cancel the upload, because
/// nothing tells which of them the later ones follow.
#[boxed]
pub(super) async fn restore_numbers(session: &Session, id: &str, chunks: &mut [ChunkInfo]) -> Result<()> {
    if !is_numbered(session, chunks) {
        return Ok(());
    }
    let mut offset = 0;
    for (index, chunk) in chunks.iter_mut().enumerate() {
        if chunk.name != range_name(offset, chunk.bytes) {
            session.files.cancel_chunked_upload(&session.caller, id).await?;
            return collision();
        }
        offset += chunk.bytes;
        chunk.name = format!("{:0NUMBER_DIGITS$}", index + 1);
    }
    Ok(())
}

/// The name under which a chunk is stored. Only the Android app's numbers change.
#[boxed]
pub(super) async fn stored_name(
    session: &Session,
    id: &str,
    upload: &ChunkedUpload,
    name: &str,
    length: Option<u64>,
) -> Result<String> {
    let number =
        name.parse::<usize>().ok().filter(|_| session.request.is_android() && name.len() == NUMBER_DIGITS);
    let Some(index) = number.and_then(|number| number.checked_sub(1)) else { return Ok(name.to_owned()) };
    let Some(length) = length.filter(|length| *length > 0) else {
        return fail(StatusCode::LENGTH_REQUIRED, "a chunk needs a Content-Length header above 0");
    };
    let mut chunks = upload.chunks().await?;
    require_sender(session, id).await?;
    restore_numbers(session, id, &mut chunks).await?;
    if index > chunks.len() || chunks.get(index).is_some_and(|stored| stored.bytes != length) {
        return collision();
    }
    Ok(range_name(chunks[..index].iter().map(|chunk| chunk.bytes).sum(), length))
}

/// The length of the chunks, unless the file `name` is or may be longer.
#[boxed]
pub(super) async fn checked_length(
    session: &Session,
    id: &str,
    upload: &ChunkedUpload,
    name: &str,
    mtime_ns: Option<i64>,
) -> Result<u64> {
    let mut chunks = upload.chunks().await?;
    let has_numbers = is_numbered(session, &chunks);
    if has_numbers {
        require_sender(session, id).await?;
        restore_numbers(session, id, &mut chunks).await?;
    }
    let bytes: u64 = chunks.iter().map(|chunk| chunk.bytes).sum();
    let has_length = |length: u64| mtime_ns.is_some_and(|ns| is_id_of(id, name, ns / 1_000_000, length));
    let problem = if has_length(bytes + 1) {
        "the app did not send the last byte of this file"
    } else if has_numbers && bytes.is_multiple_of(CHUNK_BYTES) && !has_length(bytes) {
        "this file may be incomplete"
    } else {
        return Ok(bytes);
    };
    fail(
        StatusCode::UNPROCESSABLE_ENTITY,
        format!("{problem}, so it was not saved: upload it in the web app"),
    )
}

fn senders_key(session: &Session, id: &str) -> String {
    format!("chunk-senders/{}", blake3::hash(format!("{}/{id}", session.caller.user).as_bytes()))
}

fn sender(destination: &str) -> [u8; SENDER_BYTES] {
    let hash = blake3::hash(destination.as_bytes());
    std::array::from_fn(|index| hash.as_bytes()[index])
}

/// Attempts are told apart by their destination.
fn sender_of(session: &Session) -> [u8; SENDER_BYTES] {
    sender(&session.destination_path().ok().flatten().unwrap_or_default())
}

/// Records that an attempt has begun in the upload's folder. A new folder forgets the attempts of an earlier one.
#[boxed]
pub(super) async fn add_sender(session: &Session, id: &str, is_resumed: bool) -> Result<()> {
    let (gateway, key, own) = (session.files.gateway(), senders_key(session, id), sender_of(session));
    for _ in 0..RECORD_ATTEMPTS {
        let before = gateway.get_expiring(&key).await?;
        let kept = before.as_deref().filter(|_| is_resumed).unwrap_or_default();
        let mut senders = kept.as_chunks::<SENDER_BYTES>().0.to_vec();
        senders.retain(|other| *other != own);
        senders.insert(0, own);
        senders.truncate(SENDERS_MAX);
        if gateway.swap_expiring(&key, before, Some(senders.into_flattened()), SENDERS_LIFETIME).await? {
            return Ok(());
        }
    }
    collision()
}

/// Refuses an attempt that began in an earlier folder of this name, whose chunks may have had other sizes.
async fn require_sender(session: &Session, id: &str) -> Result<()> {
    let record = session.files.gateway().get_expiring(&senders_key(session, id)).await?.unwrap_or_default();
    let (senders, _) = record.as_chunks::<SENDER_BYTES>();
    // An attempt that began without a destination can have any.
    if senders.contains(&sender_of(session)) || senders.contains(&sender("")) { Ok(()) } else { collision() }
}

/// Whether the Android app derived `id` from a file of this name and length, modified in the second from `mtime_ms`.
///
/// That app omits a last chunk of one byte, sends no length, and may then delete the original. Its id is the MD5 of the
/// local name, the time in milliseconds and the length, so a match proves the length.
fn is_id_of(id: &str, name: &str, mtime_ms: i64, length: u64) -> bool {
    let Some(id) = Checksum::parse(&format!("MD5:{id}")) else { return false };
    let is_match = |name: &str| {
        (mtime_ms..mtime_ms + 1000).any(|ms| {
            let mut sum = Sum::new(id.algorithm());
            sum.update(format!("{name}{ms}{length}").as_bytes());
            sum.finish() == id.digest()
        })
    };
    name.len() <= NAME_BYTES_MAX
        && (is_match(name) || without_copy_number(name).is_some_and(|name| is_match(&name)))
}

/// `clip.mp4` for `clip (2).mp4`, which the app chooses if the name is taken on the server.
fn without_copy_number(name: &str) -> Option<String> {
    let (stem, rest) = name.rsplit_once(" (")?;
    let (number, extension) = rest.split_once(')')?;
    number.parse::<u32>().is_ok().then(|| format!("{stem}{extension}"))
}
