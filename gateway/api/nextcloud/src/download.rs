//! Downloads files.

use crate::{
    Session, empty,
    error::{Answer, fail, not_found},
    item::{Item, content_mark, file_etag, media_type, parse_etag},
    multistatus::http_date,
    set_header,
    tree::Tree,
};
use futures::TryStreamExt;
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{admission::Work, versions::WantedBytes};
use holdfast_gateway_files::{ByteStream, OpenFile};
use http_body_util::StreamBody;
use hyper::{StatusCode, body::Frame};

#[boxed]
pub(crate) async fn answer(session: &Session, path: &str) -> Answer {
    let place = async { Tree::open(session).await?.place(path).await };
    let item = match place.await {
        _ if path.is_empty() => None,
        // The Android app takes 403 for a file that exists, and would skip its upload.
        Err(failure) if failure.status == StatusCode::FORBIDDEN && session.request.method() == "HEAD" => {
            return not_found();
        }
        place => {
            let place = place?;
            match place.space().stat_preferring_folder(&place.path).await? {
                Some(entry) => Some(Item { place, entry }),
                None => return place.missing().await,
            }
        }
    };
    let Some(Item { place, entry }) = item.filter(|item| !item.is_folder()) else {
        // The Android app checks with HEAD that a folder exists.
        return match session.request.method() {
            "HEAD" => Ok(empty(StatusCode::OK)),
            _ => fail(
                StatusCode::METHOD_NOT_ALLOWED,
                "this is a folder: download it as a ZIP file in the web app",
            ),
        };
    };
    let file = place.space().open_file(&place.path, None).await?;
    let mut response = send(session, &file, &place.shown).await?;
    set_header(&mut response, "oc-fileid", &place.branch.unique_id(entry.node.0));
    Ok(response)
}

pub(crate) fn body_of(content: ByteStream) -> s3s::Body {
    s3s::Body::http_body_unsync(StreamBody::new(content.map_ok(Frame::data)))
}

/// Answers a GET or a HEAD for a version of a file, with its conditions and its range.
#[boxed]
pub(crate) async fn send(session: &Session, file: &OpenFile, name: &str) -> Answer {
    let (request, size) = (&session.request, file.version.bytes);
    let version = (file.version.node, file.version.id);
    let matches = |header: &str| {
        request.header(header).map(|tags| {
            tags.split(',')
                .any(|tag| tag == "*" || parse_etag(tag).is_some_and(|(named, _)| named == version))
        })
    };
    if matches("if-match") == Some(false) {
        return fail(StatusCode::PRECONDITION_FAILED, "the file has changed on the server");
    }
    let mut response = empty(StatusCode::OK);
    let etag = format!("\"{}{}\"", file_etag(version), content_mark(size, &file.properties));
    set_header(&mut response, "etag", &etag);
    set_header(&mut response, "oc-etag", &etag);
    set_header(&mut response, "last-modified", &http_date(file.modified_ms()));
    if matches("if-none-match") == Some(true) {
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        return Ok(response);
    }
    let wanted =
        WantedBytes::of(request.header("range").filter(|_| matches("if-range") != Some(false)), size);
    if let Some(text) = wanted.content_range(size) {
        set_header(&mut response, "content-range", &text);
    }
    let range = match wanted {
        WantedBytes::All => 0..size,
        WantedBytes::Part(part) => {
            *response.status_mut() = StatusCode::PARTIAL_CONTENT;
            part
        }
        WantedBytes::Unsatisfiable => {
            *response.status_mut() = StatusCode::RANGE_NOT_SATISFIABLE;
            return Ok(response);
        }
    };
    set_header(&mut response, "accept-ranges", "bytes");
    set_header(&mut response, "content-length", &(range.end - range.start).to_string());
    set_header(&mut response, "content-disposition", "attachment");
    set_header(&mut response, "content-type", inert_type(name));
    if let Some(checksum) = file.properties.checksum {
        set_header(&mut response, "oc-checksum", &checksum.to_string());
    }
    if request.method() != "HEAD" {
        session.admit(Work::Download(range.end - range.start)).await?;
        *response.body_mut() = body_of(file.read(range).await?);
    }
    Ok(response)
}

/// The type of a photo, a sound or a video, which phones play from the server. No other file may run in a browser.
fn inert_type(name: &str) -> &'static str {
    let known = media_type(name);
    let is_media = ["image/", "audio/", "video/"].iter().any(|start| known.starts_with(start));
    if is_media && !known.contains("xml") { known } else { "application/octet-stream" }
}
