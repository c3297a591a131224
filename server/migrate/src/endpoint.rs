//! Requests to the two stores, with retries. Only a [`Target`] can write.

use async_recursion::async_recursion as boxed;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use holdfast_gateway_common::{outbound, s3_client::Signer};
use holdfast_gateway_md5::Md5;
use reqwest::{Body, Client, Method, Response, Url, header::HeaderMap};
use std::{ops::Deref, time::Duration};
use thiserror::Error;
use tokio::time::{sleep, timeout};
use xmltree::Element;

/// How long a store may stay silent.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// An upload may take this much longer for each MiB.
const TIMEOUT_PER_MIB: Duration = Duration::from_secs(8);

/// A download ends when it stalls, not when it takes long.
const NO_TIMEOUT: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// Attempts at one request. The pauses between them add up to 6 to 13 seconds.
pub const ATTEMPTS: u32 = 8;

/// Bytes of a listing page, a bucket setting or an IAM export.
const DOCUMENT_BYTES_MAX: usize = 64 << 20;

const TEMPORARY_CODES: [&str; 5] =
    ["InternalError", "OperationAborted", "RequestTimeout", "ServiceUnavailable", "SlowDown"];

#[derive(Clone, Default)]
pub struct Connection {
    pub url: String,
    pub region: String,
    pub access_key: String,
    pub secret_key: String,
    /// Part of temporary credentials.
    pub session_token: Option<String>,
}

#[derive(Debug, Error)]
pub enum Error {
    /// The run cannot go on.
    #[error("{0}")]
    Setup(String),
    /// Another attempt may work.
    #[error("{0}")]
    Temporary(String),
    #[error("{store} answered {status} {code}{detail}")]
    Refused { store: &'static str, status: u16, code: String, detail: String },
    /// Holdfast cannot store this version.
    #[error("{0}")]
    Unsupported(String),
}

impl Error {
    pub(crate) fn status(&self) -> Option<u16> {
        if let Self::Refused { status, .. } = self { Some(*status) } else { None }
    }

    pub(crate) fn code(&self) -> &str {
        if let Self::Refused { code, .. } = self { code } else { "" }
    }
}

#[derive(Clone)]
pub struct Request<'a> {
    bucket: &'a str,
    key: &'a str,
    query: Vec<(&'static str, String)>,
    headers: Vec<(String, String)>,
}

impl<'a> Request<'a> {
    pub fn new(bucket: &'a str, key: &'a str) -> Self {
        Self { bucket, key, query: Vec::new(), headers: Vec::new() }
    }

    pub fn query(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.query.push((name, value.into()));
        self
    }

    pub fn header(mut self, name: &str, value: impl Into<String>) -> Self {
        self.headers.push((name.to_owned(), value.into()));
        self
    }
}

/// A store that can be read.
pub struct Endpoint {
    name: &'static str,
    base: Url,
    client: Client,
    signer: Signer,
}

impl Endpoint {
    pub fn new(name: &'static str, connection: &Connection) -> Result<Self, Error> {
        let is_plain = |url: &Url| {
            ["http", "https"].contains(&url.scheme())
                && url.path() == "/"
                && url.query().is_none()
                && url.username().is_empty()
        };
        let base = Url::parse(connection.url.trim()).ok().filter(is_plain).ok_or_else(|| {
            Error::Setup(format!(
                "the address of {name} must be http://HOST:PORT or https://HOST:PORT, without a bucket or a key. \
                 Choose buckets with --bucket"
            ))
        })?;
        let client = outbound::client(NO_TIMEOUT).map_err(|error| Error::Setup(error.to_string()))?;
        let Connection { region, access_key, secret_key, session_token, .. } = connection;
        let signer = Signer::new(base.clone(), region, access_key, secret_key)
            .with_session_token(session_token.clone());
        Ok(Self { name, signer, base, client })
    }

    pub fn address(&self) -> &Url {
        &self.base
    }

    pub async fn get(&self, request: &Request<'_>) -> Result<Response, Error> {
        retry(|| self.read_once(Method::GET, request)).await
    }

    /// The headers of a version or a delete marker.
    pub async fn head(&self, request: &Request<'_>) -> Result<HeaderMap, Error> {
        Ok(retry(|| self.read_once(Method::HEAD, request)).await?.headers().clone())
    }

    /// [`Self::head`], whose refusal has no error code. A GET supplies that.
    #[boxed]
    pub async fn head_with_cause(&self, request: &Request<'_>) -> Result<HeaderMap, Error> {
        match self.head(request).await {
            Err(error) if matches!(error.status(), Some(400 | 403)) => {
                Err(self.get(request).await.err().unwrap_or(error))
            }
            result => result,
        }
    }

    /// A whole response body. An error document is an error, even with status 200.
    #[boxed]
    pub async fn document(&self, request: &Request<'_>) -> Result<Vec<u8>, Error> {
        retry(|| self.document_once(request)).await
    }

    /// A complete XML document with the element `root`, so that no broken response passes for an empty list.
    #[boxed]
    pub async fn xml(&self, request: &Request<'_>, root: &str) -> Result<Element, Error> {
        let attempt = || async {
            let parsed = Element::parse(&*self.document_once(request).await?).ok();
            parsed.filter(|element| element.name == root).ok_or_else(|| {
                Error::Temporary(format!(
                    "{} did not send a complete {root} document. Is {} its S3 address?",
                    self.name, self.base
                ))
            })
        };
        retry(attempt).await
    }

    /// The next piece of a response body.
    pub async fn chunk(&self, response: &mut Response) -> Result<Option<Bytes>, Error> {
        timeout(TIMEOUT, response.chunk())
            .await
            .map_err(|_| self.silent())?
            .map_err(|error| self.broken(error))
    }

    pub async fn body(&self, mut response: Response) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        while let Some(chunk) = self.chunk(&mut response).await? {
            if bytes.len() + chunk.len() > DOCUMENT_BYTES_MAX {
                return Err(Error::Unsupported(format!("{} sent a document of more than 64 MiB", self.name)));
            }
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }

    pub async fn document_once(&self, request: &Request<'_>) -> Result<Vec<u8>, Error> {
        self.checked_body(self.read_once(Method::GET, request).await?).await
    }

    pub async fn checked_body(&self, response: Response) -> Result<Vec<u8>, Error> {
        let body = self.body(response).await?;
        let text = body.trim_ascii_start();
        let after_declaration =
            text.strip_prefix(b"<?").and_then(|rest| rest.splitn(2, |byte| *byte == b'>').nth(1));
        match after_declaration.unwrap_or(text).trim_ascii_start().starts_with(b"<Error") {
            true => Err(self.refusal(200, &body)),
            false => Ok(body),
        }
    }

    async fn read_once(&self, method: Method, request: &Request<'_>) -> Result<Response, Error> {
        self.send(method, request, Some(&[]), None).await
    }

    /// `signed` is the body, if the signature covers it.
    #[boxed]
    async fn send(
        &self,
        method: Method,
        request: &Request<'_>,
        signed: Option<&'static [u8]>,
        body: Option<(Body, u64)>,
    ) -> Result<Response, Error> {
        let query: Vec<_> = request.query.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let url = self.signer.url(request.bucket, request.key, &query);
        let url = url.ok_or_else(|| {
            Error::Unsupported("a key with . or .. between slashes cannot be copied".to_owned())
        })?;
        let headers = self.signer.sign(&method, &url, &request.headers, signed);
        let headers = headers.map_err(|error| {
            Error::Unsupported(format!("the object's metadata is not valid in HTTP headers: {error}"))
        })?;
        let (mut sending, mut limit) = (self.client.request(method.clone(), url).headers(headers), TIMEOUT);
        if let Some((body, bytes)) = body {
            sending = sending.header("content-length", bytes).body(body);
            limit += TIMEOUT_PER_MIB * u32::try_from(bytes >> 20).unwrap_or(u32::MAX);
        }
        let response = timeout(limit, sending.send())
            .await
            .map_err(|_| self.silent())?
            .map_err(|error| self.broken(error))?;
        let status = response.status();
        let is_marker =
            method == Method::HEAD && status == 405 && response.headers().contains_key("x-amz-delete-marker");
        if status.is_success() || is_marker {
            return Ok(response);
        }
        Err(self.refusal(status.as_u16(), &self.body(response).await.unwrap_or_default()))
    }

    fn refusal(&self, status: u16, body: &[u8]) -> Error {
        let document = Element::parse(body).ok();
        let field = |name| document.as_ref().and_then(|document| text_of(document, name));
        let code = field("Code").unwrap_or_default();
        let mut detail = field("Message").map(|message| format!(": {message}")).unwrap_or_default();
        match &*code {
            "InvalidAccessKeyId" | "SignatureDoesNotMatch" => {
                detail = ": check its access key and secret key".to_owned()
            }
            "ExpiredToken" | "InvalidToken" | "InvalidTokenId" => {
                detail = ": renew its temporary credentials, then run the command again".to_owned()
            }
            "AuthorizationHeaderMalformed" | "PermanentRedirect" => {
                detail += " Check --region and the address"
            }
            _ => {}
        }
        let is_temporary =
            [408, 429, 500, 502, 503, 504].contains(&status) || TEMPORARY_CODES.contains(&&*code);
        let error = Error::Refused { store: self.name, status, code, detail };
        if is_temporary { Error::Temporary(error.to_string()) } else { error }
    }

    fn silent(&self) -> Error {
        Error::Temporary(format!("{} at {} does not answer", self.name, self.base))
    }

    fn broken(&self, error: reqwest::Error) -> Error {
        Error::Temporary(format!(
            "the connection to {} at {} failed: {}",
            self.name,
            self.base,
            outbound::explain_with(error, "run the command again")
        ))
    }
}

/// The Holdfast side.
pub struct Target(Endpoint);

impl Deref for Target {
    type Target = Endpoint;

    fn deref(&self) -> &Endpoint {
        &self.0
    }
}

impl Target {
    pub fn new(connection: &Connection) -> Result<Self, Error> {
        Endpoint::new("Holdfast", connection).map(Self)
    }

    /// One attempt.
    pub async fn write(
        &self,
        method: Method,
        request: &Request<'_>,
        body: (Body, u64),
    ) -> Result<Response, Error> {
        self.0.send(method, request, None, Some(body)).await
    }

    /// A write that is safe to repeat, with retries. Returns the response body.
    pub async fn set(&self, method: Method, request: Request<'_>, body: Vec<u8>) -> Result<Vec<u8>, Error> {
        let request = request.header("content-md5", BASE64_STANDARD.encode(md5(&body)));
        let attempt = || async {
            let response =
                self.write(method.clone(), &request, (body.clone().into(), body.len() as u64)).await?;
            self.checked_body(response).await
        };
        retry(attempt).await
    }
}

pub async fn retry<T, F: Future<Output = Result<T, Error>>>(attempt: impl Fn() -> F) -> Result<T, Error> {
    for failures in 1..ATTEMPTS {
        match attempt().await {
            Err(Error::Temporary(_)) => back_off(failures).await,
            result => return result,
        }
    }
    attempt().await
}

pub async fn back_off(failures: u32) {
    let longest_ms = 50 << failures.min(ATTEMPTS);
    sleep(Duration::from_millis(rand::random_range(longest_ms / 2..=longest_ms))).await;
}

pub fn md5(bytes: &[u8]) -> [u8; 16] {
    let mut hasher = Md5::default();
    hasher.update(bytes);
    hasher.finish()
}

pub fn children(element: &Element) -> impl Iterator<Item = &Element> {
    element.children.iter().filter_map(|node| node.as_element())
}

/// The text of a child element, unless it is empty.
pub fn text_of(element: &Element, name: &str) -> Option<String> {
    element.get_child(name)?.get_text().map(Into::into)
}

pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}
