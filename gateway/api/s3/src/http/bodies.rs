//! Bodies of requests on their way to s3s.

use super::{asked::RequestBody, refusals::brings_document, unsigned};
use crate::{Query, XML_BYTES_MAX, aws_chunked::Bounded, minio::refused_element};
use bytes::{Bytes, BytesMut};
use futures::{TryStreamExt, stream};
use holdfast_core::seats::address_of;
use holdfast_gateway_bucket::xml_input::normalize;
use holdfast_gateway_common::{Peer, budget::Budget, meter::PROMPT_BODY};
use http_body_util::{BodyDataStream, StreamBody};
use hyper::{
    Request,
    body::{Body, Frame},
    http::Extensions,
};
use s3s::S3Error;
use sha2::{Digest, Sha256};
use std::{
    net::IpAddr,
    sync::{
        Arc, LazyLock, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{sync::Semaphore, time::timeout};

/// How long a document may take to come.
const DOCUMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Documents that are read at once of which more than so many bytes have come, and how long each may take for the rest: strangers
/// must not fill the memory with them, nor keep others waiting.
static LARGE: Semaphore = Semaphore::const_new(64);
static LARGE_OF_ONE: LazyLock<Budget<IpAddr>> = LazyLock::new(|| Budget::new(16, None));
const LARGE_BYTES: usize = 64 << 10;
const LARGE_TIMEOUT: Duration = Duration::from_secs(15);

/// A small body as it came, for whoever holds it against a digest in the request's head: once it was read, and `None` where
/// it did not come whole.
#[derive(Clone, Default)]
pub struct RawBody {
    read: Arc<OnceLock<Option<Bytes>>>,
    is_xml: bool,
    needs_normalizing: Arc<AtomicBool>,
    is_late: Arc<AtomicBool>,
    refusal: Arc<OnceLock<S3Error>>,
}

impl RawBody {
    pub fn bytes(&self) -> Option<&Bytes> {
        self.read.get()?.as_ref()
    }

    /// Whether it was read and withheld from s3s, which would misread its form of XML. The request then runs again.
    pub fn needs_normalizing(&self) -> bool {
        self.needs_normalizing.load(Ordering::Acquire)
    }

    /// Whether it was withheld from s3s because it came after the request was authorized. The request then runs again.
    pub fn is_late(&self) -> bool {
        self.is_late.load(Ordering::Acquire)
    }

    /// The refusal of a document with an element that s3s would drop.
    pub fn refusal(&self) -> Option<&S3Error> {
        self.refusal.get()
    }

    /// Whether its client stopped sending it.
    pub fn is_cut(&self) -> bool {
        self.read.get().is_some_and(Option::is_none)
    }

    /// Whether a digest is given, and it is that of something else.
    pub fn is_other_than(&self, sha256: &[u8]) -> bool {
        let mut given = [0; 32];
        let is_given = hex::decode_to_slice(sha256, &mut given).is_ok();
        is_given && self.bytes().is_some_and(|bytes| Sha256::digest(bytes)[..] != given)
    }

    async fn read(self, body: RequestBody, from: Option<IpAddr>) -> Result<Frame<Bytes>, unsigned::BoxError> {
        let start = Instant::now();
        // What is longer is refused by whoever takes it apart.
        let whole = read_whole(body, XML_BYTES_MAX, from).await;
        let kept = self.read.get_or_init(|| whole.as_ref().ok().cloned());
        debug_assert_eq!(kept.is_some(), whole.is_ok(), "a body is read once");
        let whole = whole?;
        let plain = (self.is_xml && whole.len() <= XML_BYTES_MAX).then(|| normalize(&whole).ok());
        if let Some(refused) = plain.iter().flatten().find_map(|plain| refused_element(&plain.text)) {
            self.refusal.get_or_init(|| refused);
            return Err("the request's XML body has an element that is not supported".into());
        }
        if plain.is_some_and(|plain| plain.is_none_or(|plain| plain.differs)) {
            self.needs_normalizing.store(true, Ordering::Release);
            return Err(
                "the request's XML body must be converted to standard form before it is parsed".into()
            );
        }
        if whole.len() <= XML_BYTES_MAX && start.elapsed() > PROMPT_BODY {
            self.is_late.store(true, Ordering::Release);
            return Err("the request must be authorized again after its body has arrived".into());
        }
        Ok(Frame::data(whole))
    }
}

/// Where a request comes from, as far as turns are given to each.
pub fn sender(extensions: &Extensions) -> Option<IpAddr> {
    extensions.get::<Peer>().map(|peer| address_of(peer.address))
}

/// Reads a document into one piece, however small the pieces are that strangers send it in. Of one that has more than `max` bytes it is
/// not all.
///
/// # Errors
/// Where it does not come, or too slowly.
pub async fn read_whole<B>(body: B, max: usize, from: Option<IpAddr>) -> Result<Bytes, unsigned::BoxError>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<unsigned::BoxError>,
{
    let (mut body, mut read) = (BodyDataStream::new(body), BytesMut::new());
    timeout(DOCUMENT_TIMEOUT, read_to(LARGE_BYTES, &mut body, &mut read)).await??;
    if read.len() > LARGE_BYTES {
        let turns = async {
            let own = match from {
                Some(from) => Some(LARGE_OF_ONE.reserve(&from, 1).await),
                None => None,
            };
            (own, LARGE.acquire().await)
        };
        let _turns = timeout(DOCUMENT_TIMEOUT, turns).await?;
        timeout(LARGE_TIMEOUT, read_to(max, &mut body, &mut read)).await??;
    }
    Ok(read.freeze())
}

/// Reads on until there are more than so many bytes, or no more.
async fn read_to<B>(
    bytes: usize,
    body: &mut BodyDataStream<B>,
    read: &mut BytesMut,
) -> Result<(), unsigned::BoxError>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<unsigned::BoxError>,
{
    while read.len() <= bytes
        && let Some(piece) = body.try_next().await.map_err(Into::into)?
    {
        read.extend_from_slice(&piece);
    }
    Ok(())
}

/// The request with a body that s3s can take without growing beyond bounds.
pub fn bounded(mut request: Request<RequestBody>, query: &Query, of_object: bool) -> Request<s3s::Body> {
    let framed = request.headers().get("x-amz-content-sha256").map(|kind| kind.as_bytes().to_vec());
    if let Some(kind) = framed.filter(|kind| kind.starts_with(b"STREAMING-")) {
        let names = request.headers().get_all("x-amz-trailer").iter();
        let names = names.flat_map(|names| names.as_bytes().split(|byte| *byte == b','));
        let names = names.map(|name| String::from_utf8_lossy(name).trim().to_ascii_lowercase()).collect();
        let declared = kind.ends_with(b"-TRAILER").then_some(names);
        return request.map(|body| {
            let bounded = Bounded::new(BodyDataStream::new(body), declared);
            s3s::Body::http_body_unsync(StreamBody::new(bounded.map_ok(Frame::data)))
        });
    }
    // Of a completion, digests are the object's.
    let is_document = brings_document(request.method(), query, of_object) && query.get("uploadId").is_none();
    if is_document {
        let is_policy = request.method() == hyper::Method::PUT && query.get("policy").is_some();
        let raw = RawBody { is_xml: !is_policy, ..RawBody::default() };
        request.extensions_mut().insert(raw.clone());
        if request.body().is_end_stream() {
            raw.read.get_or_init(|| Some(Bytes::new()));
            // A stream has no length that s3s could see.
            return request.map(|_| s3s::Body::empty());
        }
        let from = sender(request.extensions());
        return request.map(|body| {
            let read = Box::pin(raw.read(body, from));
            s3s::Body::http_body_unsync(StreamBody::new(stream::once(read)))
        });
    }
    if let Some(digest) = unsigned::digest(&request, query) {
        return request.map(|body| {
            let verified = unsigned::verified(BodyDataStream::new(body), digest);
            s3s::Body::http_body_unsync(StreamBody::new(verified.map_ok(Frame::data)))
        });
    }
    request.map(s3s::Body::http_body)
}
