//! The client through which the backup, replication and migration reach an S3 store.
//!
//! It sends one attempt, ends it when it stalls, and classifies the failure. Callers decide how long to retry.

mod origin;
mod refusal;
mod signer;

pub use refusal::{Refusal, child_text, has_root};
pub use signer::{BadHeader, QUERY, Signer, store_address};

use crate::outbound;
use bytes::Bytes;
use futures::stream;
use holdfast_boxed::boxed;
use hyper::body::Body as _;
use reqwest::{Body, Method, Response, header::HeaderMap};
use std::{
    pin::{Pin, pin},
    sync::{Arc, OnceLock},
    task::{Poll, ready},
    time::Duration,
};
use thiserror::Error;
use tokio::{
    sync::{Notify, OnceCell},
    time::{sleep, timeout},
};
use xmltree::Element;

/// How long a request may make no progress. A slow link is no failure.
pub const STALL: Duration = Duration::from_secs(60);

/// Ends a transfer that only trickles. An upload gets its [`drain_time`] on top.
const TRANSFER_TIME_MAX: Duration = Duration::from_secs(60 * 60);
const TIME_PER_MIB: Duration = Duration::from_secs(8);

/// An upload reports progress after each chunk.
const CHUNK_BYTES: usize = 64 << 10;

/// Bytes of an upload that can wait in buffers, where their progress is not visible.
const BUFFERED_BYTES: u64 = 1 << 20;

/// Buffers drain at least this fast: the share of one of 32 uploads on a link of 1 Mbit/s.
const BYTES_PER_SECOND_MIN: u64 = 4 << 10;

const ERROR_BYTES_MAX: u64 = 1 << 20;

const NOT_THE_STORE: &str =
    "the answer is not an S3 store's: check any proxy on the way, and that the address is the store's S3 API";
const PATH_STYLE: &str =
    "the store ignores the bucket in the host name: remove \"{bucket}.\" from its address";
const PROXY_PASSWORD: &str = "the proxy needs a valid user and password: set them in HOLDFAST_S3_PROXY";

/// Shared, so that connections outlive a client and the CA certificates are loaded once.
static HTTP: OnceLock<reqwest::Client> = OnceLock::new();

#[derive(Debug, Error)]
pub enum Failure {
    #[error("a URL cannot hold a name with . or .. between slashes")]
    Key,
    #[error("a header is not valid: {0}")]
    Header(BadHeader),
    #[error("the store does not answer")]
    Stalled,
    /// [`outbound::explain`] names the cause.
    #[error("the connection failed")]
    Connection(reqwest::Error),
    /// The request did not reach its bucket. The text names the cause and the fix.
    #[error("{0}")]
    Misrouted(&'static str),
    #[error("the response is larger than {} KiB", .0 >> 10)]
    TooLarge(u64),
    #[error("the store answered {} {}", .0.status, .0)]
    Refused(Refusal),
}

/// The address and the headers of a request.
#[derive(Clone)]
pub struct Request<'a> {
    pub bucket: &'a str,
    /// Empty for the bucket itself.
    pub key: &'a str,
    pub query: Vec<(&'a str, String)>,
    pub headers: Vec<(String, String)>,
}

impl<'a> Request<'a> {
    pub fn new(bucket: &'a str, key: &'a str) -> Self {
        Self { bucket, key, query: Vec::new(), headers: Vec::new() }
    }

    pub fn query(mut self, name: &'a str, value: impl Into<String>) -> Self {
        self.query.push((name, value.into()));
        self
    }

    pub fn header(mut self, name: &str, value: impl Into<String>) -> Self {
        self.headers.push((name.to_owned(), value.into()));
        self
    }
}

/// An S3 store and a key for it.
pub struct Client {
    http: &'static reqwest::Client,
    signer: Signer,
    checked_virtual_host: OnceCell<()>,
}

impl Client {
    /// # Errors
    /// If TLS cannot be set up, or the proxy's address is not valid.
    pub fn new(signer: Signer) -> Result<Self, String> {
        let http = match HTTP.get() {
            Some(http) => http,
            None => outbound::store_client().map(|built| HTTP.get_or_init(|| built))?,
        };
        Ok(Self { http, signer, checked_virtual_host: OnceCell::new() })
    }

    /// Sends a request, with a body and its length if it has one, and waits for the response's headers. The signature does not
    /// cover a body, so give that a checksum.
    ///
    /// # Errors
    /// If there is no response, or an error response. The 405 for the HEAD of a delete marker's version is no error.
    #[boxed]
    pub async fn send(
        &self,
        method: Method,
        request: &Request<'_>,
        body: Option<(Body, u64)>,
    ) -> Result<Response, Failure> {
        if self.signer.is_bucket_in_host(request.bucket, request.key) {
            self.checked_virtual_host.get_or_try_init(|| self.check_virtual_host(request.bucket)).await?;
        }
        self.send_unchecked(method, request, body).await
    }

    /// A store that ignores the host name would take the start of a key for the bucket. It answers this with its list of buckets.
    async fn check_virtual_host(&self, bucket: &str) -> Result<(), Failure> {
        let request = Request::new(bucket, "").query("versioning", "");
        match self.send_unchecked(Method::GET, &request, None).await {
            Ok(mut response) => {
                let reading = timeout(STALL, read_document(&mut response, ERROR_BYTES_MAX));
                let document = reading.await.map_err(|_| Failure::Stalled)??;
                match refusal::has_root(&document, "ListAllMyBucketsResult") {
                    true => Err(Failure::Misrouted(PATH_STYLE)),
                    false => Ok(()),
                }
            }
            // The bucket may not exist yet, the key may lack this permission, and some stores have no versioning.
            Err(Failure::Refused(Refusal { status: 403..=405 | 501, .. })) => Ok(()),
            Err(failure) => Err(failure),
        }
    }

    async fn send_unchecked(
        &self,
        method: Method,
        request: &Request<'_>,
        body: Option<(Body, u64)>,
    ) -> Result<Response, Failure> {
        let query: Vec<_> = request.query.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let url = self.signer.url(request.bucket, request.key, &query).ok_or(Failure::Key)?;
        let signed_body = body.is_none().then_some(&[][..]);
        let headers =
            self.signer.sign(&method, &url, &request.headers, signed_body).map_err(Failure::Header)?;
        let mut response = exchange(self.http.request(method.clone(), url).headers(headers), body).await?;
        let status = response.status();
        if status == 407 {
            return Err(Failure::Misrouted(PROXY_PASSWORD));
        }
        if status.is_success() && !origin::is_from_store(&method, request, status, response.headers()) {
            return Err(Failure::Misrouted(NOT_THE_STORE));
        }
        let is_marker = method == Method::HEAD
            && status == 405
            && query.iter().any(|(name, _)| *name == "versionId")
            && response.headers().contains_key("x-amz-delete-marker");
        if status.is_success() || is_marker {
            return Ok(response);
        }
        // The status says more than a failure to read the body.
        let body = timeout(STALL, read(&mut response, ERROR_BYTES_MAX))
            .await
            .ok()
            .and_then(Result::ok)
            .unwrap_or_default();
        let refusal = Refusal::new(status.as_u16(), response.headers(), &body);
        Err(Failure::Refused(Refusal { is_of_read: method.is_safe(), ..refusal }))
    }
}

async fn exchange(
    mut request: reqwest::RequestBuilder,
    body: Option<(Body, u64)>,
) -> Result<Response, Failure> {
    let (progress, bytes) = (Arc::new(Notify::new()), body.as_ref().map_or(0, |(_, bytes)| *bytes));
    if let Some((body, _)) = body {
        let body = if bytes == 0 { body } else { reporting(body, progress.clone()) };
        request = request.header("content-length", bytes).body(body);
    }
    let draining = drain_time(bytes);
    let longest = TRANSFER_TIME_MAX + draining;
    let (mut sending, mut limit) = (pin!(timeout(longest, request.send())), STALL);
    loop {
        tokio::select! {
            response = &mut sending => return response.map_err(|_| Failure::Stalled)?.map_err(Failure::Connection),
            () = progress.notified() => limit = STALL + draining,
            () = sleep(limit) => return Err(Failure::Stalled),
        }
    }
}

/// How long an upload may take without visible progress. A proxy may take the whole body at once, and pass it on slowly.
fn drain_time(bytes: u64) -> Duration {
    let for_size = TIME_PER_MIB * u32::try_from(bytes >> 20).unwrap_or(u32::MAX);
    for_size.max(Duration::from_secs(bytes.min(BUFFERED_BYTES) / BYTES_PER_SECOND_MIN))
}

/// A body that notifies `progress` whenever the connection takes a chunk.
fn reporting(mut body: Body, progress: Arc<Notify>) -> Body {
    let mut rest = Bytes::new();
    Body::wrap_stream(stream::poll_fn(move |context| {
        while rest.is_empty() {
            match ready!(Pin::new(&mut body).poll_frame(context)) {
                Some(Ok(frame)) => rest = frame.into_data().unwrap_or_default(),
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None => return Poll::Ready(None),
            }
        }
        progress.notify_one();
        Poll::Ready(Some(Ok(rest.split_to(rest.len().min(CHUNK_BYTES)))))
    }))
}

/// The next piece of a response's body.
///
/// # Errors
/// If the connection stalls or breaks.
pub async fn chunk(response: &mut Response) -> Result<Option<Bytes>, Failure> {
    timeout(STALL, response.chunk()).await.map_err(|_| Failure::Stalled)?.map_err(Failure::Connection)
}

/// A response's whole body.
///
/// # Errors
/// As [`chunk`], and if it is longer than `bytes_max`.
#[boxed]
pub async fn read(response: &mut Response, bytes_max: u64) -> Result<Vec<u8>, Failure> {
    let announced = response.content_length().unwrap_or(0);
    if announced > bytes_max {
        return Err(Failure::TooLarge(bytes_max));
    }
    let reading = async {
        let mut body = Vec::with_capacity(announced as usize);
        while let Some(chunk) = chunk(response).await? {
            if (body.len() + chunk.len()) as u64 > bytes_max {
                return Err(Failure::TooLarge(bytes_max));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    };
    timeout(TRANSFER_TIME_MAX, reading).await.map_err(|_| Failure::Stalled)?
}

/// [`read`] for a body that the store wrote, as opposed to an object.
///
/// # Errors
/// Also if it is a web page or an error document, which can come with status 200.
pub async fn read_document(response: &mut Response, bytes_max: u64) -> Result<Vec<u8>, Failure> {
    let body = read(response, bytes_max).await?;
    if origin::is_web_page(&body) {
        return Err(Failure::Misrouted(NOT_THE_STORE));
    }
    if refusal::has_root(&body, "Error") {
        return Err(Failure::Refused(Refusal::new(response.status().as_u16(), response.headers(), &body)));
    }
    Ok(body)
}

/// A header's value, if it is text.
pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// The text of a child element, unless it is empty.
pub fn text_of(element: &Element, name: &str) -> Option<String> {
    element.get_child(name)?.get_text().map(Into::into)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_has_time_to_leave_a_buffering_proxy() {
        assert_eq!(drain_time(0), Duration::ZERO);
        // At 4 KiB/s, and at 1 Mbit/s.
        assert!(drain_time(512 << 10) >= Duration::from_secs(128));
        assert!(drain_time(1 << 30) >= Duration::from_secs(8 << 10));
    }
}
