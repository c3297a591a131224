//! Thumbnails of files and of deleted files, and avatars.

use crate::{
    Session,
    download::body_of,
    empty,
    error::{Answer, Failure, Result, fail, not_found, unknown_route},
    item::Item,
    set_header,
    trash::open_deleted,
    tree::Tree,
    versions::{file_with_id, parse_file_id},
    with_body,
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::OpenFile;
use holdfast_gateway_preview::{Failure as PreviewFailure, REVISION, Refusal, SIDES};
use hyper::StatusCode;

/// Requests up to this size get the small thumbnail. A dense screen asks for that much for each row of a list.
const SMALL_PIXELS_MAX: u32 = 2 * SIDES[0];

/// `names` follow `/index.php/`.
#[boxed]
pub(crate) async fn answer(session: &Session, names: &[&str]) -> Answer {
    let request = &session.request;
    if !matches!(request.method(), "GET" | "HEAD") {
        return unknown_route();
    }
    let id = request.query("fileId").unwrap_or_default();
    let (x, y) = (request.query("x").unwrap_or_default(), request.query("y").unwrap_or_default());
    match names {
        ["core", "preview" | "preview.png"] => {
            let item = match request.query("file") {
                Some(path) => file_at(session, &path).await?,
                None => file_with_id(session, &id).await?,
            };
            send_current(session, &item, side(&x, &y)).await
        }
        ["apps", "files", "api", "v1", "thumbnail", width, height, path @ ..] => {
            let item = file_at(session, &path.join("/")).await?;
            send_current(session, &item, side(width, height)).await
        }
        ["apps", "files_trashbin", "preview"] => {
            let (file, name) = open_deleted(session, NodeId(parse_file_id(&id)?)).await?;
            send(session, &file, &name, side(&x, &y)).await
        }
        ["avatar", user, _] => avatar(session, user).await,
        _ => unknown_route(),
    }
}

/// The apps then draw their own picture. Every name gets the same answer, so that it reveals no user.
#[allow(clippy::unused_async, reason = "it is called like every other route")]
pub(crate) async fn avatar(_session: &Session, _user: &str) -> Answer {
    fail(StatusCode::NOT_FOUND, "Holdfast has no profile pictures")
}

/// One of [`SIDES`]. The apps scale and crop a thumbnail themselves.
fn side(width: &str, height: &str) -> u32 {
    let is_large = |text: &str| text.parse::<u32>().is_ok_and(|pixels| pixels > SMALL_PIXELS_MAX);
    SIDES[usize::from(is_large(width) || is_large(height))]
}

async fn file_at(session: &Session, path: &str) -> Result<Item> {
    let place = Tree::open(session).await?.place(path.trim_matches('/')).await?;
    place.item().await?.filter(|item| !item.is_folder()).map_or_else(not_found, Ok)
}

async fn send_current(session: &Session, item: &Item, side: u32) -> Answer {
    let file = item.place.space().open_file(&item.place.path, None).await?;
    send(session, &file, item.name(), side).await
}

#[boxed]
async fn send(session: &Session, file: &OpenFile, name: &str, side: u32) -> Answer {
    let etag = format!("\"{}-{side}-{REVISION}\"", file.version.etag);
    // An app may have stored the tag without its quotes.
    let is_same = |tag: &str| tag.trim().trim_start_matches("W/").trim_matches('"') == etag.trim_matches('"');
    let is_cached = session.request.header("if-none-match").is_some_and(|tags| tags.split(',').any(is_same));
    let mut response = empty(StatusCode::NOT_MODIFIED);
    if !is_cached {
        let thumbnail =
            session.previews.thumbnail(&session.party(), file, name, side).await.map_err(refused)?;
        response = with_body(StatusCode::OK, thumbnail.media_type, body_of(thumbnail.content));
        set_header(&mut response, "content-length", &thumbnail.bytes.to_string());
        set_header(&mut response, "content-disposition", "attachment");
    }
    set_header(&mut response, "etag", &etag);
    Ok(response)
}

fn refused(failure: PreviewFailure) -> Failure {
    match failure {
        // The cause can name the server's paths, and the log has it. A 503 would make the iOS app pause all requests.
        PreviewFailure::Refused(Refusal::Failed(_)) => Failure::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            "the server could not make the preview: try again later",
        ),
        PreviewFailure::Refused(refusal) => Failure::new(StatusCode::NOT_FOUND, refusal.to_string()),
        PreviewFailure::Throttled(throttled) => throttled.into(),
        PreviewFailure::Read(error) => error.into(),
    }
}
