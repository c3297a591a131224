//! Chunked uploads. An app creates a folder, puts chunks into it, and moves its `.file` to the destination.

use crate::{
    Session,
    change::FileHeaders,
    empty,
    error::{Answer, Result, fail, not_found, wrong_method},
    multistatus::{Wanted, http_date, multistatus, wants_children},
    request::encode_path,
    tree::Tree,
};
use async_recursion::async_recursion as boxed;
use holdfast_gateway_bucket::{admission::Work, rates::Payer};
use holdfast_gateway_files::{Checksum, ChunkInfo, ChunkedUpload, ErrorKind, WriteOptions};
use holdfast_gateway_pipeline::digest::Sum;
use hyper::StatusCode;
use std::iter::once;

/// No `displayname`: the Android app would take the property's name for the chunk's.
const PROPERTIES: [&str; 4] =
    ["d:resourcetype", "d:getcontentlength", "d:getcontenttype", "d:getlastmodified"];

/// A longer name is refused later, and is not worth a thousand hashes.
const NAME_BYTES_MAX: usize = 255;

/// `names` follow `/remote.php/dav/uploads/USER/`.
#[boxed]
pub(crate) async fn answer(session: &Session, names: &[&str], body: s3s::Body) -> Answer {
    match (session.request.method(), names) {
        ("MKCOL", [id]) => start(session, id).await,
        ("PROPFIND", [id]) => list(session, id).await,
        ("DELETE", [id]) => {
            session.files.cancel_chunked_upload(&session.caller, id).await?;
            Ok(empty(StatusCode::NO_CONTENT))
        }
        ("MOVE", [id, ".file"]) => finish(session, id).await,
        ("PUT", [id, chunk]) => {
            // `OC-Total-Length` is the length of the whole file.
            let length = session.request.number_header("content-length")?;
            session.admit(Work::Upload(length.unwrap_or(u64::MAX))).await?;
            open(session, id).await?.write_chunk(chunk, length, body).await?;
            Ok(empty(StatusCode::CREATED))
        }
        ("DELETE", [id, chunk]) => {
            open(session, id).await?.delete_chunk(chunk).await?;
            Ok(empty(StatusCode::NO_CONTENT))
        }
        (_, [] | [_] | [_, _]) => wrong_method(),
        _ => not_found(),
    }
}

/// The request counts towards the rate limit of the space that holds the chunks.
#[boxed]
async fn open(session: &Session, id: &str) -> Result<ChunkedUpload> {
    let upload = session.files.open_chunked_upload(&session.caller, id).await?;
    session.files.gateway().charge(Payer::Bucket(upload.bucket_name())).await?;
    Ok(upload)
}

#[boxed]
async fn start(session: &Session, id: &str) -> Answer {
    let length = session.request.number_header("oc-total-length")?;
    // The desktop app does not encode this header here. Only the destination of the MOVE decides where the file goes.
    let destination = session.destination_path().ok().flatten().unwrap_or_default();
    let place = Tree::open(session).await?.place(&destination).await?;
    let path = (!place.is_top()).then_some(place.path.as_slice());
    match place.space().start_chunked_upload(id, path, length).await {
        Ok(()) => Ok(empty(StatusCode::CREATED)),
        Err(error) if error.kind() == ErrorKind::Exists => {
            fail(StatusCode::METHOD_NOT_ALLOWED, error.to_string())
        }
        Err(error) => Err(error.into()),
    }
}

#[boxed]
async fn list(session: &Session, id: &str) -> Answer {
    let wanted = Wanted::of(&session.request, &PROPERTIES)?;
    let upload = open(session, id).await?;
    let chunks = if wants_children(&session.request)? { upload.chunks().await? } else { Vec::new() };
    let href = format!("{}{}/", session.href_of("uploads"), encode_path(id));
    let folder =
        wanted.response(&href, |name| (name == "d:resourcetype").then(|| "<d:collection/>".to_owned()));
    let chunks = chunks
        .into_iter()
        .map(move |chunk| wanted.response(&format!("{href}{}", chunk.name), |name| property(&chunk, name)));
    Ok(multistatus(once(folder).chain(chunks)))
}

fn property(chunk: &ChunkInfo, name: &str) -> Option<String> {
    match name {
        "d:resourcetype" => Some(String::new()),
        "d:getcontentlength" => Some(chunk.bytes.to_string()),
        "d:getcontenttype" => Some("application/octet-stream".to_owned()),
        "d:getlastmodified" => Some(http_date(chunk.modified_ms.cast_signed())),
        _ => None,
    }
}

#[boxed]
async fn finish(session: &Session, id: &str) -> Answer {
    let Some(destination) = session.destination_path()? else {
        return fail(StatusCode::BAD_REQUEST, "the request needs a Destination header");
    };
    let mut length = session.request.number_header("oc-total-length")?;
    // The chunks may have to be read, and encrypted again.
    session.admit(Work::Upload(u64::MAX)).await?;
    let upload = session.files.open_chunked_upload(&session.caller, id).await?;
    let place = Tree::open(session).await?.place(&destination).await?;
    let headers = FileHeaders::of(&session.request, &place).await?;
    let FileHeaders { placement, mtime_ns, checksum } = headers;
    if let (None, Some(mtime_ns)) = (length, mtime_ns) {
        let bytes: u64 = upload.chunks().await?.iter().map(|chunk| chunk.bytes).sum();
        let name = destination.rsplit('/').next().unwrap_or_default();
        if is_android_id(id, name, mtime_ns / 1_000_000, bytes + 1) {
            let message = "the app did not send the last byte of this file, so it was not saved: \
                           upload it in the web app";
            return fail(StatusCode::UNPROCESSABLE_ENTITY, message);
        }
        length = Some(bytes);
    }
    let options = WriteOptions { length, mtime_ns, placement, checksum };
    headers.answer(&place, upload.finish(place.space(), &place.path, options).await)
}

/// Whether the Android app derived `id` from a file of this name and length, modified in the second from `mtime_ms`.
///
/// That app omits a last chunk of one byte, sends no length, and may then delete the original. Its id is the MD5 of the
/// local name, the time in milliseconds and the length, so a match proves the length.
fn is_android_id(id: &str, name: &str, mtime_ms: i64, length: u64) -> bool {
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
