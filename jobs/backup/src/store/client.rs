//! Signed requests to one bucket, with time limits, retries and explanations of failures.

use super::{OBJECT_BYTES_MAX, StoreError, location};
use async_recursion::async_recursion as boxed;
use bytes::Bytes;
use futures::stream;
use holdfast_gateway_common::{outbound, s3_client::Signer};
use holdfast_meta_raft_machine::records::RemoteAccess;
use reqwest::{Body, Method, Response, header::HeaderMap};
use std::{
    convert::Infallible,
    pin::pin,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};
use xmltree::Element;

/// How long a request may make no progress. A slow link is no failure.
const STALL: Duration = Duration::from_secs(60);

/// Ends a request that only trickles.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(60 * 60);

/// An upload reports progress after each chunk.
const CHUNK_BYTES: usize = 64 << 10;

/// Bytes of an upload that can wait in buffers, where their progress is not visible.
const BUFFERED_BYTES: usize = 1 << 20;

/// Buffers drain at least this fast: the share of one of 32 uploads on a link of 1 Mbit/s.
const BYTES_PER_SECOND_MIN: usize = 4 << 10;

/// Callers back off by themselves, so retries only bridge short faults.
const RETRIES: u32 = 3;
const FIRST_PAUSE_MS: u64 = 200;

/// Bytes of an XML response. A page of 1,000 encoded keys of the largest size fits.
const DOCUMENT_BYTES_MAX: u64 = 8 << 20;

/// Characters of the store's own text that a message repeats.
const QUOTED_MAX: usize = 200;

/// Shared, so that connections outlive a store and the CA certificates are loaded once.
static HTTP: OnceLock<reqwest::Client> = OnceLock::new();

pub(super) struct Request {
    method: Method,
    key: String,
    query: Vec<(&'static str, String)>,
    headers: Vec<(String, String)>,
    body: Bytes,
    /// The root element that the response must have.
    root: Option<&'static str>,
}

impl Request {
    /// An empty `key` addresses the bucket.
    pub(super) fn new(method: Method, key: String) -> Self {
        Self { method, key, query: Vec::new(), headers: Vec::new(), body: Bytes::new(), root: None }
    }

    /// A GET of one of the bucket's XML documents.
    pub(super) fn document(root: &'static str) -> Self {
        Self::new(Method::GET, String::new()).expecting(root)
    }

    pub(super) fn query(mut self, name: &'static str, value: &str) -> Self {
        self.query.push((name, value.to_owned()));
        self
    }

    pub(super) fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    pub(super) fn body(self, body: Bytes) -> Self {
        Self { body, ..self }
    }

    pub(super) fn expecting(self, root: &'static str) -> Self {
        Self { root: Some(root), ..self }
    }
}

pub(super) struct Reply {
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
    /// Empty if the body is an object or is not XML.
    pub(super) document: Element,
}

pub(super) struct Failure {
    /// 0 unless the store refused the request.
    pub(super) status: u16,
    code: String,
    pub(super) is_temporary: bool,
    text: String,
}

impl Failure {
    fn permanent(text: String) -> Self {
        Self { status: 0, code: String::new(), is_temporary: false, text }
    }

    fn temporary(text: String) -> Self {
        Self { is_temporary: true, ..Self::permanent(text) }
    }

    /// A bare 404 does not count: it can mean a missing bucket, or come from a proxy.
    pub(super) fn is_no_such_key(&self) -> bool {
        self.status == 404 && self.code == "NoSuchKey"
    }
}

impl From<Failure> for StoreError {
    fn from(failure: Failure) -> Self {
        Self(failure.text)
    }
}

pub(super) struct Client {
    http: reqwest::Client,
    signer: Signer,
    pub(super) bucket: String,
    /// The backup's address, for messages.
    target: String,
}

impl Client {
    pub(super) fn new(target: String, access: &RemoteAccess, bucket: &str) -> Result<Self, StoreError> {
        let http = match HTTP.get() {
            Some(http) => http,
            None => {
                let built = outbound::client(REQUEST_TIME_MAX);
                let built =
                    built.map_err(|error| StoreError(format!("cannot set up TLS for {target}: {error}")))?;
                HTTP.get_or_init(|| built)
            }
        };
        let base = location::endpoint(&access.url)?;
        let signer = Signer::new(base, &access.region, &access.access_key, &access.secret_key);
        Ok(Self { http: http.clone(), signer, bucket: bucket.to_owned(), target })
    }

    /// `problem` continues a sentence whose subject is the target.
    pub(super) fn error(&self, problem: &str) -> StoreError {
        StoreError(format!("the backup target {} {problem}", self.target))
    }

    #[boxed]
    pub(super) async fn send(&self, request: Request) -> Result<Reply, Failure> {
        let mut retries = 0;
        loop {
            match self.attempt(&request).await {
                Ok(reply) => return Ok(reply),
                Err(failure) if failure.is_temporary && retries < RETRIES => {}
                Err(failure) => return Err(Failure { text: self.error(&failure.text).0, ..failure }),
            }
            let longest_ms = FIRST_PAUSE_MS << retries;
            let pause_ms = rand::random_range(longest_ms / 2..=longest_ms);
            sleep(Duration::from_millis(pause_ms)).await;
            retries += 1;
        }
    }

    async fn attempt(&self, request: &Request) -> Result<Reply, Failure> {
        let mut response = self.start(request).await?;
        let (status, headers) = (response.status(), std::mem::take(response.headers_mut()));
        let is_object = status.is_success() && request.method == Method::GET && request.root.is_none();
        let body = read(response, if is_object { OBJECT_BYTES_MAX } else { DOCUMENT_BYTES_MAX }).await;
        // The status of a refusal says more than a failure to read its body.
        let body = if status.is_success() { body? } else { body.unwrap_or_default() };
        // A slow copy sends spaces before its result.
        let parsed =
            if is_object || body.is_empty() { None } else { Element::parse(body.trim_ascii_start()).ok() };
        let document = parsed.unwrap_or_else(|| Element::new(""));
        if !status.is_success() || document.name == "Error" {
            return Err(refusal(request, status.as_u16(), &headers, &document));
        }
        match request.root {
            Some(root) if document.name != root => Err(Failure::temporary(format!(
                "did not send a complete {root} document: check that the address is the store's S3 API"
            ))),
            Some(_) | None => Ok(Reply { headers, body, document }),
        }
    }

    /// Sends the request, and waits for the response's headers.
    async fn start(&self, request: &Request) -> Result<Response, Failure> {
        let query: Vec<(&str, &str)> =
            request.query.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let url = self.signer.url(&self.bucket, &request.key, &query);
        let url = url.ok_or_else(|| Failure::permanent(format!("cannot hold the name {:?}", request.key)))?;
        let headers = self.signer.sign(&request.method, &url, &request.headers, None).map_err(|error| {
            Failure::permanent(format!(
                "has an access key or a region that cannot be sent ({error}): correct it"
            ))
        })?;
        let mut builder = self.http.request(request.method.clone(), url).headers(headers);
        let progress = Arc::new(Notify::new());
        if request.method == Method::PUT {
            builder = builder.header("content-length", request.body.len());
        }
        if !request.body.is_empty() {
            builder = builder.body(reporting(request.body.clone(), progress.clone()));
        }
        let draining =
            Duration::from_secs((request.body.len().min(BUFFERED_BYTES) / BYTES_PER_SECOND_MIN) as u64);
        let mut sending = pin!(builder.send());
        let mut limit = STALL;
        loop {
            tokio::select! {
                response = &mut sending => return response.map_err(broken),
                () = progress.notified() => limit = STALL + draining,
                () = sleep(limit) => return Err(stalled()),
            }
        }
    }
}

/// A body that notifies `progress` whenever the connection takes a chunk.
fn reporting(mut rest: Bytes, progress: Arc<Notify>) -> Body {
    Body::wrap_stream(stream::iter(std::iter::from_fn(move || {
        progress.notify_one();
        let chunk = rest.split_to(rest.len().min(CHUNK_BYTES));
        (!chunk.is_empty()).then_some(Ok::<Bytes, Infallible>(chunk))
    })))
}

async fn read(mut response: Response, bytes_max: u64) -> Result<Bytes, Failure> {
    let too_large = || {
        Failure::permanent(format!(
            "sent more than {} MiB, which is too large for a part of a backup",
            bytes_max >> 20
        ))
    };
    let announced = response.content_length().unwrap_or(0);
    if announced > bytes_max {
        return Err(too_large());
    }
    let mut body = Vec::with_capacity(announced as usize);
    while let Some(chunk) = timeout(STALL, response.chunk()).await.map_err(|_| stalled())?.map_err(broken)? {
        if (body.len() + chunk.len()) as u64 > bytes_max {
            return Err(too_large());
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body.into())
}

/// Not retried, because the caller has waited long already.
fn stalled() -> Failure {
    Failure::permanent(
        "does not answer: check that the store is running and the network reaches it".to_owned(),
    )
}

fn broken(error: reqwest::Error) -> Failure {
    if error.is_timeout() {
        return stalled();
    }
    let problem = if error.is_connect() { "cannot be reached" } else { "broke the connection" };
    let cause = outbound::explain(error);
    Failure::temporary(format!(
        "{problem}: {cause}. Check the address, the network and that the store is running"
    ))
}

fn refusal(request: &Request, status: u16, headers: &HeaderMap, document: &Element) -> Failure {
    let quoted =
        |text: &str| text.chars().filter(|letter| !letter.is_control()).take(QUOTED_MAX).collect::<String>();
    let field = |name: &str| quoted(&text_of(document, name).unwrap_or_default());
    let (code, message) = (field("Code"), field("Message"));
    let region = header(headers, "x-amz-bucket-region").map_or_else(|| field("Region"), quoted);
    let is_full = status == 507
        || ["StorageFull", "QuotaExceeded", "InsufficientCapacity"].iter().any(|part| code.contains(*part))
        || message.to_ascii_lowercase().contains("cap exceeded");
    let is_throttled = status == 429 || code.starts_with("SlowDown") || (status == 503 && code.is_empty());
    // An error in a response with status 200 came up while the store was working.
    let is_failing = (status >= 500 && status != 501)
        || [200, 408].contains(&status)
        || ["RequestTimeout", "OperationAborted", "BadDigest", "IncompleteBody"].contains(&code.as_str());
    let problem = match code.as_str() {
        _ if is_full => {
            "is full or over its quota: free space there, raise the quota or shorten the retention"
        }
        _ if is_throttled => {
            "is throttling requests: limit the backup's bandwidth or raise the store's rate limit"
        }
        "NoSuchBucket" => "has no such bucket: create the bucket or correct its name",
        "InvalidAccessKeyId" => "does not know the access key: check the credentials",
        "SignatureDoesNotMatch" => "rejects the signature: check the secret key",
        "RequestTimeTooSkewed" => "has a different time than this host: synchronize both clocks with NTP",
        "AuthorizationHeaderMalformed"
        | "InvalidRegion"
        | "PermanentRedirect"
        | "IllegalLocationConstraintException" => {
            "is in another region: use the bucket's region and that region's address"
        }
        "InvalidObjectState" => {
            "has moved the object to an archive storage class: restore it there, and remove the lifecycle rule that \
             archives the backup"
        }
        _ if (300..400).contains(&status) => "redirects requests: use the store's final address and region",
        _ if [401, 403].contains(&status) => {
            "denies access: check the bucket's name and the credentials. Allow them to list the bucket and to read, write \
             and delete its objects. A rollback also reads the versioning state and lists and reads versions"
        }
        _ if is_failing => "has failed: check the store's health and logs",
        _ => "refuses the request: check that the address is the store's S3 API",
    };
    let region = if region.is_empty() { region } else { format!("[region {region}]") };
    let answer = [status.to_string(), code.clone(), message, region];
    let answer: Vec<&str> = answer.iter().map(String::as_str).filter(|part| !part.is_empty()).collect();
    let text = format!("{problem} ({} /{}: {})", request.method, request.key, answer.join(" "));
    Failure { status, code, is_temporary: !is_full && (is_throttled || is_failing), text }
}

pub(super) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// The text of a child element, unless it is empty.
pub(super) fn text_of(element: &Element, name: &str) -> Option<String> {
    element.get_child(name)?.get_text().map(Into::into)
}
