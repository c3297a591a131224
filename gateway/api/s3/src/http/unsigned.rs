//! Bodies of requests that nobody signed, or by version 2: s3s takes apart and verifies those that version 4 signs alone.

use super::refusals::refuse;
use crate::Query;
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use hyper::{Request, Response, StatusCode, header};
use sha2::{Digest, Sha256};
use thiserror::Error;

pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// The body is not what the request's head says; named as s3s names it, by which it is told to the client.
#[derive(Debug, Error)]
#[error("Sha256Mismatch: the body does not match x-amz-content-sha256")]
struct OtherBody;

/// Whether s3s leaves the body alone: it knows of bodies what version 4 signs.
fn is_unchecked<B>(request: &Request<B>, query: &Query) -> bool {
    let header = request.headers().get(header::AUTHORIZATION);
    query.get("X-Amz-Signature").is_none()
        && !header.is_some_and(|value| value.as_bytes().starts_with(b"AWS4"))
}

/// What a request says of its body.
fn content<B>(request: &Request<B>) -> Option<&[u8]> {
    request.headers().get("x-amz-content-sha256").map(|value| value.as_bytes())
}

/// Refuses a body in chunks: they would be stored with their framing.
pub fn refused<B>(request: &Request<B>, query: &Query) -> Option<Response<s3s::Body>> {
    let in_chunks = content(request).is_some_and(|content| content.starts_with(b"STREAMING-"));
    (in_chunks && is_unchecked(request, query)).then(|| {
        refuse(
            StatusCode::BAD_REQUEST,
            "InvalidRequest",
            "Anonymous requests don't support this x-amz-content-sha256 value. Please use UNSIGNED-PAYLOAD.",
        )
    })
}

/// The digest that such a request gives of its body.
pub fn digest<B>(request: &Request<B>, query: &Query) -> Option<[u8; 32]> {
    let mut digest = [0; 32];
    let given = content(request).filter(|_| is_unchecked(request, query))?;
    hex::decode_to_slice(given, &mut digest).ok().map(|()| digest)
}

/// The same pieces. The last one comes only where all together are what was said: whoever knows the length stops there.
pub fn verified<S, E>(pieces: S, expected: [u8; 32]) -> impl Stream<Item = Result<Bytes, BoxError>>
where
    S: Stream<Item = Result<Bytes, E>> + Unpin,
    E: Into<BoxError>,
{
    let state = Some((pieces, Sha256::new(), None));
    stream::unfold(state, move |state| async move {
        let (mut pieces, mut digest, mut held): (S, Sha256, Option<Bytes>) = state?;
        loop {
            match pieces.next().await {
                Some(Ok(piece)) => {
                    digest.update(&piece);
                    if let Some(before) = held.replace(piece) {
                        return Some((Ok(before), Some((pieces, digest, held))));
                    }
                }
                Some(Err(error)) => return Some((Err(error.into()), None)),
                None if digest.finalize()[..] == expected => return held.map(|last| (Ok(last), None)),
                None => return Some((Err(OtherBody.into()), None)),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, TryStreamExt};

    #[test]
    fn a_body_ends_only_where_it_is_what_was_said() {
        let read = |said: &[u8]| {
            let pieces = ["a", "b", "c"].map(|piece| Ok::<_, BoxError>(Bytes::from(piece)));
            let (seen, expected) = (std::cell::RefCell::new(Vec::new()), Sha256::digest(said).into());
            let all = verified(stream::iter(pieces), expected).try_for_each(|piece| {
                seen.borrow_mut().extend_from_slice(&piece);
                std::future::ready(Ok(()))
            });
            let whole = all.now_or_never().expect("nothing waits").is_ok();
            (whole, seen.into_inner())
        };
        assert_eq!(read(b"abc"), (true, b"abc".to_vec()));
        assert_eq!(read(b"abd"), (false, b"ab".to_vec()));
    }
}
