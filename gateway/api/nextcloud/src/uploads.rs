//! Chunked uploads. An app creates a folder, puts chunks into it, and moves its `.file` to the destination.

mod android;

use crate::{
    Session,
    change::FileHeaders,
    empty,
    error::{Answer, Result, fail, not_found, wrong_method},
    multistatus::{Wanted, http_date, multistatus, wants_children},
    request::encode_path,
    tree::Tree,
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{admission::Work, rates::Payer};
use holdfast_gateway_files::{ChunkInfo, ChunkedUpload, ErrorKind, WriteOptions};
use hyper::StatusCode;
use std::iter::once;

/// No `displayname`: the Android app would take the property's name for the chunk's.
const PROPERTIES: [&str; 4] =
    ["d:resourcetype", "d:getcontentlength", "d:getcontenttype", "d:getlastmodified"];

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
            let upload = open(session, id).await?;
            let name = android::stored_name(session, id, &upload, chunk, length).await?;
            upload.write_chunk(&name, length, body).await?;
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
    let started = place.space().start_chunked_upload(id, path, length).await;
    let exists = started.as_ref().is_err_and(|error| error.kind() == ErrorKind::Exists);
    if session.request.is_android() && (started.is_ok() || exists) {
        android::add_sender(session, id, exists).await?;
    }
    match started {
        Ok(()) => Ok(empty(StatusCode::CREATED)),
        Err(error) if exists => fail(StatusCode::METHOD_NOT_ALLOWED, error.to_string()),
        Err(error) => Err(error.into()),
    }
}

#[boxed]
async fn list(session: &Session, id: &str) -> Answer {
    let wanted = Wanted::of(&session.request, &PROPERTIES)?;
    let upload = open(session, id).await?;
    let mut chunks = if wants_children(&session.request)? { upload.chunks().await? } else { Vec::new() };
    android::restore_numbers(session, id, &mut chunks).await?;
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
    if length.is_none() && (mtime_ns.is_some() || session.request.is_android()) {
        let name = destination.rsplit('/').next().unwrap_or_default();
        length = Some(android::checked_length(session, id, &upload, name, mtime_ns).await?);
    }
    let options = WriteOptions { length, mtime_ns, placement, checksum };
    headers.answer(&place, upload.finish(place.space(), &place.path, options).await)
}
