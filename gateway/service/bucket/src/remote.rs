//! Another cluster, spoken to as any client of S3 does.

use crate::replication::SOURCE_HEADER;
use bytes::Bytes;
use holdfast_gateway_common::{outbound, s3_client::Signer};
use holdfast_gateway_identity::targets::Remote;
use quick_xml::{Reader, escape::unescape, events::Event};
use reqwest::{
    Body, Method, Response, Url,
    header::{HeaderMap, HeaderValue},
};
use std::time::Duration;
use thiserror::Error;

/// How long a request may take, and how much longer for each of its MiB.
const PATIENCE: Duration = Duration::from_secs(60);
const PATIENCE_PER_MIB: Duration = Duration::from_secs(8);

/// Bytes of an answer that are read.
const ANSWER_MAX: usize = 64 << 10;

/// Characters of a remote's error code, and of its message, that are kept for the log and for health.
const REFUSAL_CHARS_MAX: usize = 300;

/// The remote's own error code and message. Either can be empty.
#[derive(Debug)]
pub struct Refusal {
    pub code: String,
    message: String,
}

impl Refusal {
    fn of(document: &str) -> Self {
        let line = |name: &str| -> String {
            let text = child_text(document, name).unwrap_or_default();
            text.chars().take(REFUSAL_CHARS_MAX).map(|c| if c.is_control() { ' ' } else { c }).collect()
        };
        Self { code: line("Code"), message: line("Message") }
    }
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.message.is_empty() {
            true => f.write_str(&self.code),
            false => write!(f, "{}: {}", self.code, self.message),
        }
    }
}

/// Why something could not be done there.
#[derive(Debug, Error)]
pub enum Fault {
    #[error("the remote cannot be reached: {0}")]
    Unreachable(String),
    #[error("the remote sent an unexpected response: {0}")]
    Response(String),
    #[error("the remote answered {0} {1}")]
    Refused(u16, Refusal),
    #[error("the remote is misconfigured: {0}")]
    Setup(String),
    #[error("a key with . or .. between slashes cannot be replicated")]
    Key,
    #[error("the object's metadata is not valid in HTTP headers: {0}")]
    Headers(String),
    #[error("the object at the destination has another ETag, so its tags and locks are left unchanged")]
    UnknownCopy,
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

impl Fault {
    /// Whether others would fare no better, as long as something is wrong there: there is no room, or too little is up.
    pub fn is_of_all(&self) -> bool {
        match self {
            Self::Refused(status, refusal) => {
                [429, 503, 507].contains(status) || refusal.code == "QuotaExceeded"
            }
            Self::Unreachable(_)
            | Self::Response(_)
            | Self::Setup(_)
            | Self::Key
            | Self::Headers(_)
            | Self::Source(_)
            | Self::UnknownCopy => false,
        }
    }

    /// Whether the object itself is not taken, now and for ever.
    pub fn is_final(&self) -> bool {
        match self {
            Self::Refused(_, refusal) => FINAL.contains(&refusal.code.as_str()),
            Self::Key | Self::Headers(_) | Self::UnknownCopy => true,
            Self::Unreachable(_) | Self::Response(_) | Self::Setup(_) | Self::Source(_) => false,
        }
    }
}

/// Headers and other pairs of a request.
pub type Pairs = Vec<(String, String)>;

/// A bucket of another cluster.
pub struct RemoteBucket {
    client: reqwest::Client,
    signer: Signer,
    bucket: String,
}

impl RemoteBucket {
    /// # Errors
    /// Where the remote's address is none, or TLS cannot be set up.
    pub fn new(remote: &Remote, bucket: &str) -> Result<Self, Fault> {
        let client = outbound::client(PATIENCE).map_err(|error| Fault::Setup(error.to_string()))?;
        let base = Url::parse(&remote.url).map_err(|error| Fault::Setup(error.to_string()))?;
        let signer = Signer::new(base, &remote.region, &remote.access_key, &remote.secret_key);
        Ok(Self { client, signer, bucket: bucket.to_owned() })
    }

    fn url(&self, key: &str, query: &[(&str, &str)]) -> Result<Url, Fault> {
        self.signer.url(&self.bucket, key, query).ok_or(Fault::Key)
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
        let url = self.url(key, query)?;
        // The body has checksums of its own, which are signed.
        let signed = self.signer.sign(&method, &url, &pairs, None);
        let mut headers = signed.map_err(|error| Fault::Headers(error.to_string()))?;
        let (body, bytes) = body;
        headers.insert("content-length", HeaderValue::from(bytes));
        let patience = PATIENCE + PATIENCE_PER_MIB * u32::try_from(bytes >> 20).unwrap_or(u32::MAX);
        let is_head = method == Method::HEAD;
        let request = self.client.request(method, url).headers(headers).timeout(patience).body(body);
        let answer = request.send().await.map_err(|error| Fault::Unreachable(outbound::explain(error)))?;
        if answer.status().is_success() {
            return Ok(answer);
        }
        let status = answer.status().as_u16();
        let text = if is_head { String::new() } else { text_of(answer).await.unwrap_or_default() };
        Err(Fault::Refused(status, Refusal::of(&text)))
    }

    /// Asks for the bucket's versioning state.
    ///
    /// # Errors
    /// See [`send`](Self::send).
    pub async fn probe(&self) -> Result<Probe, Fault> {
        let nothing = (Body::default(), 0);
        let answer = match self.send(Method::GET, "", &[("versioning", "")], Pairs::new(), nothing).await {
            // Some stores have no versioning at all.
            Err(Fault::Refused(405 | 501, _)) => {
                return Ok(Probe { is_holdfast: false, keeps_versions: false });
            }
            answer => answer?,
        };
        let is_holdfast = is_from_holdfast(answer.headers());
        Ok(Probe {
            is_holdfast,
            keeps_versions: child_text(&text_of(answer).await?, "Status").as_deref() == Some("Enabled"),
        })
    }

    /// The headers of what a key names there; `None` where it names nothing.
    ///
    /// # Errors
    /// See [`send`](Self::send).
    pub async fn head(&self, key: &str) -> Result<Option<HeaderMap>, Fault> {
        match self.send(Method::HEAD, key, &[], Pairs::new(), (Body::default(), 0)).await {
            Ok(answer) => Ok(Some(answer.headers().clone())),
            Err(Fault::Refused(404, _)) => Ok(None),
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
/// Where it does not come, or is longer than any that is expected.
pub async fn text_of(mut answer: Response) -> Result<String, Fault> {
    let mut bytes: Vec<u8> = Vec::new();
    let unreachable = |error: reqwest::Error| Fault::Unreachable(outbound::explain(error));
    while let Some(piece) = answer.chunk().await.map_err(unreachable)? {
        let piece: Bytes = piece;
        if bytes.len() + piece.len() > ANSWER_MAX {
            return Err(Fault::Response(format!("it is larger than {} KiB", ANSWER_MAX >> 10)));
        }
        bytes.extend_from_slice(&piece);
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The text of a direct child of the document's root. `None` if there is none, or if the document is not well-formed XML.
pub fn child_text(document: &str, name: &str) -> Option<String> {
    let mut reader = Reader::from_str(document);
    let (mut depth, mut text, mut found) = (0_usize, String::new(), None);
    loop {
        match reader.read_event().ok()? {
            Event::Start(_) => {
                depth += 1;
                text.clear();
            }
            Event::Text(piece) => text.push_str(&piece.decode().ok()?),
            Event::CData(piece) => text.push_str(&piece.decode().ok()?),
            Event::GeneralRef(entity) => {
                text.push_str(&unescape(&format!("&{};", entity.decode().ok()?)).ok()?)
            }
            Event::End(element) => {
                depth = depth.checked_sub(1)?;
                if depth == 0 {
                    return found;
                }
                if depth == 1 && found.is_none() && element.local_name().as_ref() == name.as_bytes() {
                    found = Some(text.trim().to_owned());
                }
            }
            Event::Eof => return None,
            Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) | Event::DocType(_) => {}
        }
    }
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
    fn responses_are_parsed_as_xml() {
        for document in [
            "<Result><Id>a&amp;b</Id></Result>",
            "  <?xml version='1.0'?>\n  <Result xmlns='urn:s3'><Id kind='x'>\n a&#38;b\n</Id></Result>",
            "<s3:Result xmlns:s3='urn:s3'><s3:Id><![CDATA[a&b]]></s3:Id></s3:Result>",
            "<Result><!-- <Id>no</Id> --><Owner><Id>no</Id></Owner><Id>a&amp;b</Id></Result>",
        ] {
            assert_eq!(child_text(document, "Id").as_deref(), Some("a&b"), "{document}");
        }
        for document in ["", "Bad Gateway", "<Result/>", "<Result><Id>a</Id>"] {
            assert_eq!(child_text(document, "Id"), None, "{document}");
        }
    }

    #[test]
    fn keys_are_encoded_once() {
        let bucket = RemoteBucket::new(&remote(), "box").expect("a remote");
        let url = bucket.url("a b/ü%2F+", &[("uploadId", "x/y=")]).expect("an address");
        assert_eq!(url.as_str(), "http://127.0.0.1:9000/box/a%20b/%C3%BC%252F%2B?uploadId=x%2Fy%3D");
        for key in ["a/../b", "./a", "a/.."] {
            assert!(matches!(bucket.url(key, &[]), Err(Fault::Key)), "{key}");
        }
    }

    #[test]
    fn a_refusal_shows_the_remotes_message_in_one_line() {
        let document = "<Error><Code>NotImplemented</Code><Message>KMS is\nnot configured</Message></Error>";
        assert_eq!(
            Fault::Refused(501, Refusal::of(document)).to_string(),
            "the remote answered 501 NotImplemented: KMS is not configured"
        );
    }

    #[test]
    fn only_what_concerns_the_object_is_final() {
        let refusal = |code: &str| Refusal { code: code.to_owned(), message: String::new() };
        assert!(Fault::Refused(400, refusal("InvalidTag")).is_final() && Fault::Key.is_final());
        for (status, code) in
            [(400, "BadDigest"), (400, ""), (403, "AccessDenied"), (404, "NoSuchBucket"), (503, "SlowDown")]
        {
            assert!(!Fault::Refused(status, refusal(code)).is_final(), "{code}");
        }
    }
}
