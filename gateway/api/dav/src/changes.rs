//! PUT, MKCOL, DELETE, COPY and MOVE, after dav-server has checked their conditions and locks.

use crate::{
    empty,
    error::{Failure, Result, fail},
    file::{etag, version_of},
    input::text,
    session::{Location, Session},
};
use holdfast_boxed::boxed;
use holdfast_gateway_common::webdav::parse_mtime_ns;
use holdfast_gateway_files::{ErrorKind, OnConflict, Placement, Space, WriteOptions};
use hyper::{
    HeaderMap, Response, StatusCode, Uri,
    header::{self, HeaderValue},
};

type Answer = Result<Response<s3s::Body>>;

/// The destination of a COPY or MOVE. Its host is ignored, because a proxy can have another name than the gateway.
pub(crate) fn destination(headers: &HeaderMap) -> Result<Location> {
    match text(headers, "destination").and_then(|url| url.parse::<Uri>().ok()) {
        Some(url) => Location::parse(url.path()),
        None => fail(StatusCode::BAD_REQUEST, "the Destination header must be a percent-encoded URL"),
    }
}

fn created_or_replaced(replaced: bool) -> Response<s3s::Body> {
    empty(if replaced { StatusCode::NO_CONTENT } else { StatusCode::CREATED })
}

fn precondition_failed(message: String) -> Failure {
    Failure { status: StatusCode::PRECONDITION_FAILED, message }
}

#[boxed]
pub(crate) async fn put(session: &Session, headers: &HeaderMap, body: s3s::Body) -> Answer {
    let at = &session.asked.target;
    // Finder sends chunks, and announces their total in a header of its own.
    let length = text(headers, "content-length").or_else(|| text(headers, "x-expected-entity-length"));
    let length = length.and_then(|length| length.parse().ok());
    let mtime_ns = text(headers, "x-oc-mtime").and_then(parse_mtime_ns);
    // What the conditions were checked against must still be there when the upload ends.
    let is_conditional = headers.contains_key(header::IF_MATCH)
        || headers.contains_key(header::IF_UNMODIFIED_SINCE)
        || text(headers, "if").is_some_and(|conditions| conditions.contains('['));
    let expected = session.entry(at).await?.as_ref().and_then(version_of).filter(|_| is_conditional);
    let must_be_new = text(headers, "if-none-match") == Some("*");
    let on_conflict = if must_be_new { OnConflict::Fail } else { OnConflict::Replace };
    let options = WriteOptions {
        length,
        mtime_ns,
        placement: Placement { on_conflict, create_parents: false, expected },
        checksum: None,
    };
    let placed = session.space(at).await?.write_file(&at.path, options, body).await.map_err(|error| {
        let kind = error.kind();
        let is_unmet =
            kind == ErrorKind::Conflict && expected.is_some() || kind == ErrorKind::Exists && must_be_new;
        if is_unmet { precondition_failed(error.to_string()) } else { error.into() }
    })?;
    let mut response = created_or_replaced(placed.replaced);
    let tag = version_of(&placed.entry).and_then(|version| format!("\"{}\"", etag(version)).try_into().ok());
    response.headers_mut().extend(tag.map(|tag: HeaderValue| (header::ETAG, tag)));
    if mtime_ns.is_some() {
        response.headers_mut().insert("x-oc-mtime", HeaderValue::from_static("accepted"));
    }
    Ok(response)
}

#[boxed]
pub(crate) async fn create_folder(session: &Session) -> Answer {
    let at = &session.asked.target;
    session.space(at).await?.create_folder(&at.path, false).await?;
    Ok(empty(StatusCode::CREATED))
}

#[boxed]
pub(crate) async fn delete(session: &Session, headers: &HeaderMap) -> Answer {
    let at = &session.asked.target;
    if text(headers, "depth") == Some("0") && is_folder(session, at).await? {
        return fail(
            StatusCode::BAD_REQUEST,
            "a folder is deleted with all its content: send Depth: infinity",
        );
    }
    let space = session.space(at).await?;
    space.delete(std::slice::from_ref(&at.path)).await?;
    release_locks(&space, at).await;
    Ok(empty(StatusCode::NO_CONTENT))
}

#[boxed]
pub(crate) async fn copy_or_move(session: &Session, headers: &HeaderMap) -> Answer {
    let (from, to) = (&session.asked.target, destination(headers)?);
    let (source, target) = (session.space(from).await?, session.space(&to).await?);
    let overwrite = !text(headers, "overwrite").is_some_and(|value| value.eq_ignore_ascii_case("F"));
    let on_conflict = if overwrite { OnConflict::Replace } else { OnConflict::Fail };
    let placement = Placement { on_conflict, ..Placement::default() };
    let is_move = session.asked.method == "MOVE";
    let placed = if is_move {
        source.move_to(&from.path, &target, &to.path, placement).await
    } else if text(headers, "depth") == Some("0") && is_folder(session, from).await? {
        // Only the folder itself is copied, and an existing one keeps its content.
        let exists = is_folder(session, &to).await?;
        if !exists {
            target.create_folder(&to.path, false).await?;
        }
        return Ok(created_or_replaced(exists));
    } else {
        source.copy_to(&from.path, &target, &to.path, placement).await
    };
    let placed = placed.map_err(|error| match error.kind() == ErrorKind::Exists {
        true => precondition_failed(error.to_string()),
        false => error.into(),
    })?;
    if is_move && let Err(error) = source.update_locks_after_move(&from.path, &placed).await {
        tracing::warn!(%error, "could not update the WebDAV locks of a moved path");
    }
    Ok(created_or_replaced(placed.replaced))
}

async fn is_folder(session: &Session, at: &Location) -> Result<bool> {
    Ok(session.entry(at).await?.is_some_and(|entry| entry.file.is_none()))
}

/// The change is made, so a failure here is not the client's. The locks expire by themselves.
async fn release_locks(space: &Space, at: &Location) {
    if let Err(error) = space.release_locks(&at.path).await {
        tracing::warn!(%error, "could not release the WebDAV locks of a removed path");
    }
}
