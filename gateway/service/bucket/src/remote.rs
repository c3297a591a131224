//! Another cluster, spoken to as any client of S3 does.

use crate::replication::{SOURCE_HEADER, abilities::Abilities};
use holdfast_gateway_common::{
    outbound,
    s3_client::{self, Client, Failure, Refusal, Request, Signer, child_text},
};
use holdfast_gateway_identity::targets::Remote;
use reqwest::{Body, Method, Response, Url, header::HeaderMap};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use thiserror::Error;
use tokio::time::timeout;

/// Bytes of an answer that are read.
const ANSWER_MAX: u64 = 64 << 10;

/// Why something could not be done there.
#[derive(Debug, Error)]
pub enum Fault {
    #[error("the remote cannot be reached: {0}")]
    Unreachable(String),
    #[error("the remote sent an unexpected response: {0}")]
    Response(String),
    #[error("the remote answered {} {}", .0.status, .0)]
    Refused(Refusal),
    #[error("the remote is misconfigured: {0}")]
    Setup(String),
    #[error("a key with . or .. between slashes cannot be replicated")]
    Key,
    #[error("the object's metadata is not valid in HTTP headers: {0}")]
    Headers(String),
    #[error("the copy of this version was not found at the destination, so it lacks the hold or retention")]
    UnknownCopy,
    #[error("the destination did not keep the hold or retention: use a bucket with Object Lock")]
    LockIgnored,
    /// What was to be sent could not be read here.
    #[error("cannot read the source object: {0}")]
    Source(String),
}

/// Refusals of an object for what it is: to send it again would change nothing. Whatever else goes wrong (credentials, a
/// missing bucket, damage on the way) is waited for.
const FINAL: [&str; 14] = [
    "EntityTooLarge",
    "InvalidArgument",
    "InvalidDigest",
    "InvalidEncryptionAlgorithmError",
    "InvalidPart",
    "InvalidRedirectLocation",
    "InvalidRequest",
    "InvalidStorageClass",
    "InvalidTag",
    "KeyTooLongError",
    "MalformedXML",
    "MetadataTooLarge",
    "NotImplemented",
    "RequestHeaderSectionTooLarge",
];

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Key => Self::Key,
            Failure::Header(error) => Self::Headers(error.to_string()),
            Failure::Stalled | Failure::Misrouted(_) => Self::Unreachable(failure.to_string()),
            Failure::Connection(error) => Self::Unreachable(outbound::explain(error)),
            Failure::TooLarge(_) => Self::Response(failure.to_string()),
            Failure::Refused(refusal) => Self::Refused(refusal),
        }
    }
}

impl Fault {
    /// Whether others would fare no better, as long as something is wrong there: there is no room, or too little is up.
    pub fn is_of_all(&self) -> bool {
        match self {
            Self::Refused(refusal) => {
                refusal.status == 503 || refusal.is_throttled() || refusal.is_full() || refusal.is_capped()
            }
            Self::Unreachable(_)
            | Self::Response(_)
            | Self::Setup(_)
            | Self::Key
            | Self::Headers(_)
            | Self::Source(_)
            | Self::UnknownCopy
            | Self::LockIgnored => false,
        }
    }

    /// Whether the object itself is not taken, now and for ever.
    pub fn is_final(&self) -> bool {
        match self {
            Self::Refused(refusal) => FINAL.contains(&refusal.code.as_str()),
            Self::Key | Self::Headers(_) | Self::UnknownCopy | Self::LockIgnored => true,
            Self::Unreachable(_) | Self::Response(_) | Self::Setup(_) | Self::Source(_) => false,
        }
    }
}

/// Headers and other pairs of a request.
pub type Pairs = Vec<(String, String)>;

/// A bucket of another cluster.
pub struct RemoteBucket {
    client: Client,
    bucket: String,
    is_holdfast: OnceLock<bool>,
    seen: Mutex<Abilities>,
}

impl RemoteBucket {
    /// # Errors
    /// Where the remote's address is none, or TLS cannot be set up.
    pub fn new(remote: &Remote, bucket: &str) -> Result<Self, Fault> {
        let base = Url::parse(&remote.url).map_err(|error| Fault::Setup(error.to_string()))?;
        let signer = Signer::new(base, &remote.region, &remote.access_key, &remote.secret_key);
        Ok(Self {
            client: Client::new(signer).map_err(Fault::Setup)?,
            bucket: bucket.to_owned(),
            is_holdfast: OnceLock::new(),
            seen: Mutex::default(),
        })
    }

    /// What the bucket has shown through this client.
    pub fn seen(&self) -> MutexGuard<'_, Abilities> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a request, and waits for its answer's head.
    ///
    /// # Errors
    /// Where there is no answer, or one that is no success.
    pub async fn send(
        &self,
        method: Method,
        key: &str,
        query: &[(&str, &str)],
        pairs: Pairs,
        body: (Body, u64),
    ) -> Result<Response, Fault> {
        let query = query.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        let request = Request { bucket: &self.bucket, key, query, headers: pairs };
        Ok(self.client.send(method, &request, Some(body)).await?)
    }

    /// Asks for the bucket's versioning state.
    ///
    /// # Errors
    /// See [`send`](Self::send).
    pub async fn probe(&self) -> Result<Probe, Fault> {
        let nothing = (Body::default(), 0);
        let answer = match self.send(Method::GET, "", &[("versioning", "")], Pairs::new(), nothing).await {
            // Some stores have no versioning at all.
            Err(Fault::Refused(Refusal { status: 405 | 501, .. })) => {
                self.seen().versions = Some(false);
                return Ok(Probe { is_holdfast: false, keeps_versions: false });
            }
            answer => answer?,
        };
        let is_holdfast = is_from_holdfast(answer.headers());
        let text = timeout(s3_client::STALL, text_of(answer)).await.map_err(|_| Failure::Stalled)??;
        let keeps_versions = child_text(&text, "Status").as_deref() == Some("Enabled");
        self.seen().versions = Some(keeps_versions);
        Ok(Probe { is_holdfast, keeps_versions })
    }

    /// Whether the remote is known to be Holdfast. What is sent to other stores works there too.
    pub async fn is_holdfast(&self) -> bool {
        if let Some(known) = self.is_holdfast.get() {
            return *known;
        }
        self.probe().await.is_ok_and(|found| *self.is_holdfast.get_or_init(|| found.is_holdfast))
    }

    /// The headers of what a key names there; `None` where it names nothing.
    ///
    /// # Errors
    /// See [`send`](Self::send).
    pub async fn head(&self, key: &str) -> Result<Option<HeaderMap>, Fault> {
        match self.send(Method::HEAD, key, &[], Pairs::new(), (Body::default(), 0)).await {
            Ok(answer) => Ok(Some(answer.headers().clone())),
            Err(Fault::Refused(Refusal { status: 404, .. })) => Ok(None),
            Err(fault) => Err(fault),
        }
    }
}

/// What [`RemoteBucket::probe`] learns.
pub struct Probe {
    pub is_holdfast: bool,
    pub keeps_versions: bool,
}

impl Probe {
    /// Holdfast orders replicas by their versions, so it needs versioning. Other stores do not.
    pub fn takes_replicas(&self) -> bool {
        self.keeps_versions || !self.is_holdfast
    }
}

/// Whether a response comes from Holdfast, which alone records the source version of a replica.
pub fn is_from_holdfast(headers: &HeaderMap) -> bool {
    let is_hex = |name: &str, digits: usize| {
        let is_digit = |byte: &u8| matches!(byte, b'0'..=b'9' | b'A'..=b'F');
        headers.get(name).is_some_and(|id| id.len() == digits && id.as_bytes().iter().all(is_digit))
    };
    // Proxies replace `Server`. They pass on the request IDs, whose form is the same in every release.
    headers.get("server").is_some_and(|server| server == "Holdfast")
        || headers.contains_key(SOURCE_HEADER)
        || is_hex("x-amz-request-id", 16) && is_hex("x-amz-id-2", 32)
}

/// An answer's text.
///
/// # Errors
/// If it does not come, is too long, or reports an error.
pub async fn text_of(mut answer: Response) -> Result<String, Fault> {
    Ok(String::from_utf8_lossy(&s3_client::read_document(&mut answer, ANSWER_MAX).await?).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn remote() -> Remote {
        Remote {
            name: "far".to_owned(),
            url: "http://127.0.0.1:9000".to_owned(),
            region: "us-east-1".to_owned(),
            access_key: "key".to_owned(),
            secret_key: "secret".to_owned(),
            users: vec!["alice".to_owned()],
        }
    }

    #[test]
    fn a_remote_serves_those_it_is_for() {
        assert!(remote().serves("") && remote().serves("alice") && !remote().serves("bob"));
    }

    #[test]
    fn only_what_concerns_the_object_is_final() {
        let refusal = |status, code: &str| Refusal { status, code: code.to_owned(), ..Refusal::default() };
        assert!(Fault::Refused(refusal(400, "InvalidTag")).is_final() && Fault::Key.is_final());
        for (status, code) in
            [(400, "BadDigest"), (400, ""), (403, "AccessDenied"), (404, "NoSuchBucket"), (503, "SlowDown")]
        {
            assert!(!Fault::Refused(refusal(status, code)).is_final(), "{code}");
        }
    }
}
