//! Requests to the two stores, with retries. Only a [`Target`] can write.

pub use holdfast_gateway_common::s3_client::{Request, header, text_of};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_gateway_common::{
    outbound,
    s3_client::{self, Client, Failure, Refusal, Signer, store_address},
};
use holdfast_gateway_md5::Md5;
use holdfast_net_timers::Backoff;
use reqwest::{Body, Method, Response, Url, header::HeaderMap};
use std::{ops::Deref, time::Duration};
use thiserror::Error;
use tokio::time::sleep;
use xmltree::Element;

/// Attempts at one request. The pauses between them add up to 10 to 13 seconds.
pub const ATTEMPTS: u32 = 8;
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(13));

/// Bytes of a listing page, a bucket setting or an IAM export.
const DOCUMENT_BYTES_MAX: u64 = 64 << 20;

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

/// A store that can be read.
pub struct Endpoint {
    name: &'static str,
    base: Url,
    client: Client,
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
        let Connection { region, access_key, secret_key, session_token, .. } = connection;
        let signer = Signer::new(base.clone(), region, access_key, secret_key)
            .with_session_token(session_token.clone());
        Ok(Self { name, base: store_address(&base), client: Client::new(signer).map_err(Error::Setup)? })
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
        s3_client::chunk(response).await.map_err(|failure| self.explain(failure))
    }

    pub async fn body(&self, mut response: Response) -> Result<Vec<u8>, Error> {
        s3_client::read(&mut response, DOCUMENT_BYTES_MAX).await.map_err(|failure| self.explain(failure))
    }

    pub async fn document_once(&self, request: &Request<'_>) -> Result<Vec<u8>, Error> {
        self.checked_body(self.read_once(Method::GET, request).await?).await
    }

    pub async fn checked_body(&self, mut response: Response) -> Result<Vec<u8>, Error> {
        s3_client::read_document(&mut response, DOCUMENT_BYTES_MAX)
            .await
            .map_err(|failure| self.explain(failure))
    }

    async fn read_once(&self, method: Method, request: &Request<'_>) -> Result<Response, Error> {
        self.client.send(method, request, None).await.map_err(|failure| self.explain(failure))
    }

    fn explain(&self, failure: Failure) -> Error {
        let Self { name, base, .. } = self;
        match failure {
            Failure::Key => {
                Error::Unsupported("a key with . or .. between slashes cannot be copied".to_owned())
            }
            Failure::Header(error) => {
                Error::Unsupported(format!("the object's metadata is not valid in HTTP headers: {error}"))
            }
            Failure::Stalled => Error::Temporary(format!("{name} at {base} does not answer")),
            Failure::Connection(error) => {
                let cause = outbound::explain_with(error, "run the command again");
                Error::Temporary(format!("the connection to {name} at {base} failed: {cause}"))
            }
            Failure::Misrouted(cause) => {
                Error::Temporary(format!("{name} at {base} cannot be reached: {cause}"))
            }
            Failure::TooLarge(bytes) => {
                Error::Unsupported(format!("{name} sent a document of more than {} MiB", bytes >> 20))
            }
            Failure::Refused(refusal) => self.explain_refusal(refusal),
        }
    }

    fn explain_refusal(&self, refusal: Refusal) -> Error {
        let is_temporary = refusal.is_temporary();
        let Refusal { status, code, message, .. } = refusal;
        let mut detail = if message.is_empty() { message } else { format!(": {message}") };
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
        let error = Error::Refused { store: self.name, status, code, detail };
        if is_temporary { Error::Temporary(error.to_string()) } else { error }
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
        self.client.send(method, request, Some(body)).await.map_err(|failure| self.explain(failure))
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
    sleep(BACKOFF.pause(failures)).await;
}

pub fn md5(bytes: &[u8]) -> [u8; 16] {
    let mut hasher = Md5::default();
    hasher.update(bytes);
    hasher.finish()
}

pub fn children(element: &Element) -> impl Iterator<Item = &Element> {
    element.children.iter().filter_map(|node| node.as_element())
}
