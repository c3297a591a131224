//! Answers that begin before it is known how they end. A copy that moves many bytes takes longer than clients wait for a first
//! one; so S3 says 200, then nothing but spaces, and what went wrong in the document ("CopyObject", Amazon S3 API reference).

use super::refusals::small;
use bytes::Bytes;
use futures::{StreamExt, stream};
use http_body_util::StreamBody;
use hyper::{
    Response,
    body::Frame,
    header::{CONTENT_TYPE, HeaderValue},
};
use s3s::{HttpError, StdError};
use std::{future::Future, time::Duration};
use tokio::time::timeout;

/// How long a client is left without a byte: most give up after a minute.
pub const SILENCE: Duration = Duration::from_secs(20);

const DECLARATION: &[u8] = b"<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

/// What `carried` answers; where that takes longer than `silence`, an answer that has begun.
///
/// # Errors
/// As `carried`.
pub async fn begun<F>(carried: F, silence: Duration) -> Result<Response<s3s::Body>, HttpError>
where
    F: Future<Output = Result<Response<s3s::Body>, HttpError>> + Send + 'static,
{
    let mut carried = Box::pin(carried);
    if let Ok(answer) = timeout(silence, &mut carried).await {
        return answer;
    }
    let rest = stream::unfold(Some(carried), move |carried| async move {
        let mut carried = carried?;
        let Ok(answer) = timeout(silence, &mut carried).await else {
            return Some((Ok(Bytes::from_static(b" ")), Some(carried)));
        };
        let Ok(answer) = answer else { return Some((Err(StdError::from("the copy was aborted")), None)) };
        if !answer.status().is_success() {
            tracing::warn!(status = %answer.status(), "copy failed after its 200 response had started");
        }
        let document = small(answer.into_body()).await;
        let end = document.windows(2).position(|two| two == b"?>").map_or(0, |at| at + 2);
        Some((Ok(document.slice(end..)), None))
    });
    let begin = stream::iter([Ok(Bytes::from_static(DECLARATION))]);
    let pieces = begin.chain(rest).map(|piece| piece.map(Frame::data));
    let mut response = Response::new(s3s::Body::http_body_unsync(StreamBody::new(pieces)));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/xml"));
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn who_waits_long_hears_something_and_then_the_rest() {
        let (end, ended) = oneshot::channel::<()>();
        let carried = async move {
            ended.await.expect("it is told");
            Ok(Response::new(s3s::Body::from("<?xml version=\"1.0\"?><Copied/>".to_owned())))
        };
        let mut answer = begun(carried, Duration::from_millis(1)).await.expect("it begins").into_body();
        let mut heard = Vec::new();
        while !heard.ends_with(b"  ") {
            let frame = answer.frame().await.expect("it goes on").expect("it is read");
            heard.extend_from_slice(&frame.into_data().expect("data"));
        }
        end.send(()).expect("it waits");
        heard.extend_from_slice(&BodyExt::collect(answer).await.expect("it ends").to_bytes());
        let text = String::from_utf8(heard).expect("text");
        let rest = text.strip_prefix(std::str::from_utf8(DECLARATION).expect("text")).expect("XML");
        assert_eq!(rest.trim_start(), "<Copied/>");
    }
}
