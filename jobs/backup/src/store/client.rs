//! Requests to the backup's bucket, with retries and explanations of failures.

pub(super) use holdfast_gateway_common::s3_client::{header, text_of};

use super::{FULL_ADVICE, OBJECT_BYTES_MAX, StoreError, location};
use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_gateway_common::{
    outbound,
    s3_client::{self, Refusal, Signer},
};
use holdfast_meta_raft_machine::records::RemoteAccess;
use holdfast_net_timers::Backoff;
use reqwest::{Method, header::HeaderMap};
use std::time::Duration;
use tokio::time::sleep;
use xmltree::Element;

/// Callers back off by themselves, so retries only bridge short faults.
const RETRIES: u32 = 3;
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(1));

/// Bytes of an XML response. A page of 1,000 encoded keys of the largest size fits.
const DOCUMENT_BYTES_MAX: u64 = 8 << 20;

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
    /// Empty unless the request expects a document.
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
    store: s3_client::Client,
    pub(super) bucket: String,
    /// The backup's address, for messages.
    target: String,
}

impl Client {
    pub(super) fn new(target: String, access: &RemoteAccess, bucket: &str) -> Result<Self, StoreError> {
        let base = location::endpoint(&access.url)?;
        let signer = Signer::new(base, &access.region, &access.access_key, &access.secret_key);
        let store = s3_client::Client::new(signer)
            .map_err(|error| StoreError(format!("cannot connect to {target}: {error}")))?;
        Ok(Self { store, bucket: bucket.to_owned(), target })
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
            sleep(BACKOFF.pause(retries)).await;
            retries += 1;
        }
    }

    async fn attempt(&self, request: &Request) -> Result<Reply, Failure> {
        let reply = self.exchange(request).await.map_err(|failure| explain(request, failure))?;
        match request.root {
            Some(root) if reply.document.name != root => Err(Failure::temporary(format!(
                "did not send a complete {root} document: check that the address is the store's S3 API"
            ))),
            Some(_) | None => Ok(reply),
        }
    }

    async fn exchange(&self, request: &Request) -> Result<Reply, s3_client::Failure> {
        let Request { method, key, query, headers, body, root } = request;
        let address =
            s3_client::Request { bucket: &self.bucket, key, query: query.clone(), headers: headers.clone() };
        let upload = (method == Method::PUT).then(|| (body.clone().into(), body.len() as u64));
        let mut response = self.store.send(method.clone(), &address, upload).await?;
        let body = match method == Method::GET && root.is_none() {
            true => s3_client::read(&mut response, OBJECT_BYTES_MAX).await?,
            false => s3_client::read_document(&mut response, DOCUMENT_BYTES_MAX).await?,
        };
        // A slow copy sends spaces before its result.
        let parsed = root.and_then(|_| Element::parse(body.trim_ascii_start()).ok());
        let document = parsed.unwrap_or_else(|| Element::new(""));
        Ok(Reply { headers: std::mem::take(response.headers_mut()), body: body.into(), document })
    }
}

fn explain(request: &Request, failure: s3_client::Failure) -> Failure {
    use s3_client::Failure::{Connection, Header, Key, Misrouted, Refused, Stalled, TooLarge};
    match failure {
        Key => Failure::permanent(format!("cannot hold the name {:?}", request.key)),
        Header(error) => Failure::permanent(format!(
            "has an access key or a region that cannot be sent ({error}): correct it"
        )),
        // Not retried, because the caller has waited long already.
        Stalled => Failure::permanent(
            "does not answer: check that the store is running and the network reaches it".to_owned(),
        ),
        Connection(error) => {
            let problem = if error.is_connect() { "cannot be reached" } else { "broke the connection" };
            let cause = outbound::explain(error);
            Failure::temporary(format!(
                "{problem}: {cause}. Check the address, the network, any proxy and that the store is running"
            ))
        }
        Misrouted(cause) => Failure::temporary(format!("cannot be reached: {cause}")),
        TooLarge(bytes) => Failure::permanent(format!(
            "sent more than {} MiB, which is too large for a part of a backup",
            bytes >> 20
        )),
        Refused(refusal) => explain_refusal(request, refusal),
    }
}

fn explain_refusal(request: &Request, refusal: Refusal) -> Failure {
    let (is_full, is_capped, is_throttled) = (refusal.is_full(), refusal.is_capped(), refusal.is_throttled());
    // The backup's digests are right, so a mismatch is damage on the way.
    let is_failing = refusal.is_temporary()
        || refusal.status == 200
        || ["BadDigest", "IncompleteBody"].contains(&refusal.code.as_str());
    let Refusal { status, code, message, region, .. } = refusal;
    let problem = match code.as_str() {
        _ if is_full => &format!("is full or over its quota: {FULL_ADVICE}"),
        _ if is_throttled => {
            "is throttling requests: limit the backup's bandwidth or raise the store's rate limit"
        }
        _ if is_capped => "has reached a cap on downloads or requests: raise it, or wait until it resets",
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
    Failure { status, code, is_temporary: !is_full && is_failing, text }
}
