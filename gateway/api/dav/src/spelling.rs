//! Rewrites a request's paths to their stored Unicode form, so that conditions and locks are checked on the right file.

use crate::{
    changes,
    error::{Result, fail},
    session::{Location, Session},
};
use bytes::Bytes;
use futures::TryStreamExt;
use holdfast_boxed::boxed;
use holdfast_gateway_common::BasePath;
use http_body_util::StreamBody;
use hyper::{Response, StatusCode, Uri, body::Frame, header::HeaderValue, http::request::Parts};
use std::io;

const HREF: &str = "<D:href>";

/// Resolves the target and the destination. Returns the target as it was sent, if it has changed.
#[boxed]
pub(crate) async fn resolve(session: &mut Session, head: &mut Parts) -> Result<Option<Location>> {
    let sent = session.asked.target.clone();
    if sent.path.is_empty() {
        return Ok(None);
    }
    let to = changes::destination(&head.headers).ok();
    let to = to
        .filter(|to| matches!(head.method.as_str(), "COPY" | "MOVE") && !to.is_root() && !to.path.is_ascii());
    if sent.path.is_ascii() && to.is_none() {
        return Ok(None);
    }
    let source = session.space(&sent).await?;
    let stored = Location { space: sent.space.clone(), path: source.resolve(&sent.path).await? };
    if let Some(to) = to {
        let target = session.space(&to).await?;
        let respelled = match head.method == "MOVE" {
            true => source.respelled(&sent.path, &target, &to.path).await?,
            false => None,
        };
        let path = match respelled {
            Some(path) => {
                // The new name leads to the source itself, which dav-server would take for another file.
                head.headers.insert("overwrite", HeaderValue::from_static("T"));
                if target.to_key(&path) == source.to_key(&stored.path) {
                    // It has that form already, and the move changes nothing.
                    return Ok(None);
                }
                path
            }
            None => target.resolve(&to.path).await?,
        };
        let Ok(url) = HeaderValue::try_from(Location { space: to.space, path }.url()) else {
            return too_long();
        };
        head.headers.insert("destination", url);
    }
    if stored == sent {
        return Ok(None);
    }
    let slash = if head.uri.path().ends_with('/') { "/" } else { "" };
    let Ok(uri) = format!("{}{slash}", stored.url()).parse::<Uri>() else { return too_long() };
    head.uri = uri;
    session.asked.target = stored;
    Ok(Some(sent))
}

fn too_long<T>() -> Result<T> {
    fail(StatusCode::URI_TOO_LONG, "the path is too long")
}

/// Spells the URLs in a PROPFIND's answer as the request did. Clients ignore entries outside the folder that they asked for.
pub(crate) fn answer_as_sent(
    response: Response<s3s::Body>,
    sent: Option<Location>,
    base: BasePath,
) -> Response<s3s::Body> {
    let Some(sent) = sent.filter(|_| response.status() == StatusCode::MULTI_STATUS) else { return response };
    response.map(|body| {
        let frames = body.map_ok(move |piece| Frame::data(respell(&piece, &sent, &base).unwrap_or(piece)));
        s3s::Body::http_body_unsync(StreamBody::new(frames.map_err(io::Error::other)))
    })
}

/// Replaces the start of the URL in a piece of the answer. dav-server ends a piece after each `response`.
fn respell(piece: &[u8], sent: &Location, base: &BasePath) -> Option<Bytes> {
    let (before, rest) = str::from_utf8(piece).ok()?.split_once(HREF)?;
    let (href, after) = rest.split_at(rest.find('<')?);
    let start = format!("{base}{}", sent.url());
    let below = href.match_indices('/').nth(start.matches('/').count()).map_or("", |(at, _)| &href[at..]);
    Some(format!("{before}{HREF}{start}{below}{after}").into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_requested_part_of_a_url_is_respelled() {
        let sent = Location { space: "docs".to_owned(), path: "e\u{301}".into() };
        for (base, below) in [("", ""), ("", "/"), ("", "/%C3%A9.txt"), ("/a/b", "/%C3%A9.txt")] {
            let base = BasePath::new(base).unwrap();
            let piece = |folder: &str| {
                format!("<D:response><D:href>{base}/dav/docs/{folder}{below}</D:href></D:response>")
            };
            assert_eq!(
                respell(piece("%C3%A9").as_bytes(), &sent, &base),
                Some(Bytes::from(piece("e%CC%81")))
            );
        }
    }
}
