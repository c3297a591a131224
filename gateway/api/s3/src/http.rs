//! One HTTP request on the S3 port: finds its bucket, passes it to s3s, and completes the response.

mod asked;
mod bodies;
mod details;
mod early;
mod forms;
mod heard;
mod hoisted;
mod misaddressed;
mod refusals;
pub mod scope;
mod unsigned;
mod version_2;
mod website;

pub use asked::RequestBody;
pub use bodies::{RawBody, read_whole, sender};
pub use refusals::{oversized, refuse, slow_down};

use crate::{
    Query, S3Door,
    addressing::{self, Domains, Named, host_name},
    buckets::add_region,
    error, minio, newer_checksums,
};
use bodies::bounded;
use details::Failed;
use forms::{hide_type, is_like_form};
use heard::{Answered, Heard};
use hoisted::hoist;
use holdfast_boxed::boxed;
use holdfast_core::seats::{Seats, address_of};
use holdfast_gateway_bucket::{BucketView, Gateway, access_log::AccessLog};
use holdfast_gateway_common::{
    Endless, LINK_PREFIX, Operation, Peer, RequestIds,
    facts::{request_id, set_once},
    meter::Meter,
};
use holdfast_gateway_pipeline::metrics::GatewayMetrics;
use hyper::{HeaderMap, Method, Request, Response, StatusCode, body::Incoming, header};
use percent_encoding::percent_decode_str;
use refusals::{not_allowed, refusal_of, refused_at_once, rewritten, with_references};
use s3s::{S3Result, s3_error, service::S3Service};
use std::{
    net::IpAddr,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::sync::Semaphore;
use tracing::Instrument;
pub use website::Visited;
use website::{Visit, page_of};

/// Bytes that a connection reads at once, at most: large bodies come in few pieces.
pub const READ_BUFFER: usize = 512 << 10;

/// How long a form's fields may take to come.
const FORM_TIMEOUT: Duration = Duration::from_secs(60);

/// A wrong signature is refused a whole number of these after its request began. s3s compares those of version 2 in variable
/// time, which must not show.
const MISMATCH_STEP: Duration = Duration::from_millis(20);

/// A header's text.
///
/// # Errors
/// Where it is none.
pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> S3Result<Option<&'a str>> {
    let value = headers.get(name).map(|value| value.to_str());
    value.transpose().map_err(|_| {
        s3_error!(InvalidArgument, "The {name} header must contain only printable ASCII characters")
    })
}

/// A status that an operation sets where s3s knows only its own.
#[derive(Debug, Clone, Copy)]
pub struct Status(pub StatusCode);

/// A body that an operation writes itself, where s3s would not write it as S3 does.
#[derive(Debug, Clone)]
pub struct Document(pub String);

/// An endless body of events, which replaces the one that s3s writes.
#[derive(Clone)]
pub struct Streamed(Arc<Mutex<s3s::Body>>);

impl Streamed {
    pub fn new(body: s3s::Body) -> Self {
        Self(Arc::new(Mutex::new(body)))
    }

    fn replace_body(&self, response: &mut Response<s3s::Body>) {
        *response.body_mut() = self.0.lock().map(|mut body| std::mem::take(&mut *body)).unwrap_or_default();
        response.extensions_mut().insert(Endless);
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, header::HeaderValue::from_static("text/event-stream"));
        headers.insert("x-accel-buffering", header::HeaderValue::from_static("no"));
    }
}

/// The other front ends on the S3 port. The server crate supplies them, so that this crate imports none.
#[async_trait::async_trait]
pub trait ExtraRoutes: Send + Sync {
    /// Answers a request whose path begins with [`LINK_PREFIX`].
    async fn link(&self, request: Request<RequestBody>) -> Response<s3s::Body>;

    /// Whether a request is a call of the IAM or STS query API.
    fn is_iam(&self, request: &Request<RequestBody>) -> bool;

    async fn iam(&self, request: Request<RequestBody>, request_id: &str) -> Response<s3s::Body>;

    /// Whether a request in path style is for one of MinIO's own interfaces below `/minio/`.
    fn is_minio(&self, request: &Request<RequestBody>) -> bool;

    async fn minio(&self, request: Request<RequestBody>) -> Response<s3s::Body>;
}

/// What answers requests.
#[derive(Clone)]
pub struct Front {
    /// Says which gateway answered, to those who can read its log.
    id: Arc<str>,
    service: S3Service,
    /// For requests whose sender is known already.
    plain: S3Service,
    door: S3Door,
    domains: Domains,
    routes: Arc<dyn ExtraRoutes>,
    metrics: GatewayMetrics,
    requests: Arc<Semaphore>,
    of_address: Seats<IpAddr>,
}

/// What a request is about, by its host and its path.
struct Place {
    /// Empty where it is about none.
    bucket: String,
    /// The path is the key's alone: the host names the bucket.
    by_host: bool,
    /// The host is no name under the service's domains, and a bucket's own.
    foreign: bool,
    /// The website that is visited.
    website: Option<Arc<BucketView>>,
}

/// The key in a path, which is all of it where the host names the bucket.
fn key_of(path: &str, by_host: bool) -> &str {
    let path = path.strip_prefix('/').unwrap_or(path);
    if by_host { path } else { path.split_once('/').map_or("", |(_, key)| key) }
}

/// Whether a request only reads, as anybody may, and no link; or a browser asks whether it may do that.
fn visits(request: &Request<RequestBody>) -> bool {
    let headers = request.headers();
    let signed = headers.contains_key(header::AUTHORIZATION)
        || request.uri().query().is_some_and(|query| query.contains("Signature="));
    let wanted = headers.get(header::ACCESS_CONTROL_REQUEST_METHOD).map(header::HeaderValue::as_bytes);
    let will_sign = headers.get(header::ACCESS_CONTROL_REQUEST_HEADERS).is_some_and(|names| {
        String::from_utf8_lossy(names.as_bytes()).to_ascii_lowercase().contains("authorization")
    });
    let reads = [Method::GET, Method::HEAD, Method::OPTIONS].contains(request.method())
        && wanted.is_none_or(|wanted| [&b"GET"[..], b"HEAD"].contains(&wanted));
    reads && !signed && !will_sign && !request.uri().path().starts_with(LINK_PREFIX)
}

impl Front {
    /// Serves `gateway`, with so many requests at once in all and from one address.
    pub fn new(
        gateway: Gateway,
        domains: Domains,
        routes: Arc<dyn ExtraRoutes>,
        (in_all, per_address): (usize, usize),
    ) -> Self {
        let metrics = gateway.engine.metrics().clone();
        let door = S3Door { gateway, log: AccessLog::default() };
        let (service, plain) = door.services(domains.clone());
        let id: Arc<str> = format!("{:032X}", rand::random::<u128>()).into();
        tracing::debug!(%id, "S3 gateway ID, sent in responses as x-amz-id-2");
        let (requests, of_address) = (Arc::new(Semaphore::new(in_all)), Seats::new(per_address));
        Self { id, service, plain, door, domains, routes, metrics, requests, of_address }
    }

    /// Adds entries of the file log to their bucket's access log, if it has one.
    pub fn log_file_access(
        &self,
        bucket: &holdfast_gateway_bucket::BucketView,
        batch: &holdfast_meta_raft_machine::records::FileBatch,
    ) {
        self.door.log.note_file_access(bucket, batch);
    }

    /// Writes the access log lines that wait. Call it every [`FLUSH_EVERY`](crate::FLUSH_EVERY), and before stopping.
    #[boxed]
    pub async fn flush_access_logs(&self) {
        self.door.flush_log().await;
    }

    /// What a request's host and path are about.
    ///
    /// # Errors
    /// The answer, where there is no such website or the metadata cannot say.
    async fn place(&self, request: &Request<RequestBody>) -> Result<Place, Response<s3s::Body>> {
        let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok());
        let host = host_name(host.unwrap_or_default());
        let by_host = |bucket: &str, website| Place {
            bucket: bucket.to_owned(),
            by_host: true,
            foreign: false,
            website,
        };
        let by_path = || {
            // Decoded first, as s3s does.
            let path = percent_decode_str(request.uri().path()).decode_utf8_lossy();
            let bucket = path.trim_start_matches('/').split('/').next().unwrap_or_default().to_owned();
            Place { bucket, by_host: false, foreign: false, website: None }
        };
        Ok(match self.domains.named(&host) {
            Named::Nothing => by_path(),
            Named::Bucket(bucket) => by_host(bucket, None),
            Named::Website(bucket) => {
                let (view, _) = self.door.look(bucket, None).await.map_err(|failed| page_of(&failed))?;
                let view = view.ok_or_else(|| page_of(&error::no_such_bucket()))?;
                by_host(bucket, Some(view))
            }
            // Browsers visit; programs sign, and may know the service by a name that somebody has given to a bucket.
            Named::Foreign(_) if !visits(request) || self.routes.is_minio(request) => by_path(),
            Named::Foreign(name) => {
                match self.door.look(name, None).await.map_err(|failed| refusal_of(&failed))?.0 {
                    Some(view) => {
                        let is_site = view.website.is_some();
                        Place { foreign: true, ..by_host(name, is_site.then_some(view)) }
                    }
                    None => by_path(),
                }
            }
        })
    }

    /// Answers one request.
    ///
    /// # Errors
    /// If s3s cannot build a response.
    #[boxed]
    pub async fn answer(
        &self,
        peer: Peer,
        mut request: Request<Incoming>,
    ) -> Result<Response<s3s::Body>, s3s::HttpError> {
        let start = std::time::Instant::now();
        if !request.headers().contains_key(header::HOST)
            && let Some(authority) = request.uri().authority()
            && let Ok(host) = header::HeaderValue::from_str(authority.as_str())
        {
            // HTTP/2 says it elsewhere.
            request.headers_mut().insert(header::HOST, host);
        }
        let method = request.method().clone();
        // Who has a link's path has the link: no log has it.
        let path = request.uri().path();
        let path = path.find(LINK_PREFIX).map_or(path, |at| &path[..at + LINK_PREFIX.len()]).to_owned();
        let id = request_id(Meter::note(|facts| facts.id).unwrap_or_else(rand::random));
        let origin = request.headers().get(header::ORIGIN).cloned();
        let wanted_method = request.headers().get(header::ACCESS_CONTROL_REQUEST_METHOD);
        let wanted_method = wanted_method.and_then(|method| Method::from_bytes(method.as_bytes()).ok());
        request.extensions_mut().insert(peer);
        if !method.is_safe() {
            request.extensions_mut().insert(RequestIds { request: id.clone(), gateway: self.id.to_string() });
        }
        let _flight = InFlight::enter(&self.metrics);
        let span = tracing::info_span!("request", id, %method, path);
        let heard = Heard::of(&mut request);
        let (head, body) = request.into_parts();
        let (body, rest) = RequestBody::of(body, head.version, &head.headers);
        let request = Request::from_parts(head, body);
        let (mut bucket, mut by_host, mut visits) = (String::new(), false, false);
        let turn = self
            .of_address
            .take(address_of(peer.address))
            .zip(self.requests.clone().try_acquire_owned().ok());
        let directory = &self.door.identities.directory;
        let identities_number = directory.now().number;
        let mut response = match turn {
            None => slow_down(),
            Some(turn) => match self.place(&request).await {
                Err(refused) => refused,
                Ok(place) => {
                    bucket.clone_from(&place.bucket);
                    (by_host, visits) = (place.by_host, place.website.is_some());
                    let foreign = place.foreign.then(|| place.bucket.clone());
                    if request.headers().contains_key("x-amz-copy-source") {
                        let (front, id) = (self.clone(), id.clone());
                        let carried = async move {
                            let _turn = turn;
                            front.carry_out(request, &id, &place).await
                        };
                        let carried = addressing::with_foreign(foreign, carried.instrument(span));
                        early::begun(carried, early::SILENCE).await?
                    } else {
                        let carried = self.carry_out(request, &id, &place).instrument(span);
                        addressing::with_foreign(foreign, carried).await?
                    }
                }
            },
        };
        if let Some(Status(status)) = response.extensions_mut().remove::<Status>() {
            *response.status_mut() = status;
        }
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            response
                .headers_mut()
                .entry(header::RETRY_AFTER)
                .or_insert(header::HeaderValue::from_static("1"));
        }
        let (mut code, status) = (None, response.status());
        if status.is_client_error() || status.is_server_error() {
            let key = key_of(&path, by_host);
            let failed = Failed { heard: &heard, bucket: &bucket, key, ids: (&id, &self.id) };
            (response, code) = details::complete(response, &failed).await;
            // The signature was checked against the cache, which may have lacked a new secret. Clients repeat after a 503.
            if code.as_deref() == Some("SignatureDoesNotMatch")
                && directory.look_again().await.is_ok()
                && directory.now().number != identities_number
            {
                (response, code) = details::complete(slow_down(), &failed).await;
            }
            if code.as_deref() == Some("SignatureDoesNotMatch") {
                let steps = start.elapsed().div_duration_f64(MISMATCH_STEP).ceil();
                tokio::time::sleep_until((start + MISMATCH_STEP.mul_f64(steps)).into()).await;
            }
            // The key exists, so it is no secret that was sent in its place.
            let signer = code
                .as_ref()
                .filter(|code| *code == "SignatureDoesNotMatch")
                .and_then(|_| heard.access_key());
            let of_signer = signer.map(|signer| format!(" for the access key {signer}")).unwrap_or_default();
            Meter::note(|facts| {
                set_once(&mut facts.error, &format!("{}{of_signer}", code.as_deref().unwrap_or_default()));
                if path != LINK_PREFIX {
                    set_once(&mut facts.named_bucket, &bucket);
                    set_once(&mut facts.object, &percent_decode_str(key).decode_utf8_lossy());
                }
            });
        }
        let (code, took, status) = (code.as_deref(), start.elapsed(), response.status());
        let answered = Answered { visits, status, id: &id, code, took, sent: &response };
        heard.log(&self.door, &bucket, peer, &answered);
        if let Some(origin) = origin.as_ref().and_then(|origin| origin.to_str().ok())
            && method != Method::OPTIONS
        {
            let meant = wanted_method.as_ref().unwrap_or(&method);
            if status.is_client_error() {
                // It may have been refused before anybody looked at the bucket; what is not known then is not told.
                let _looked = self.door.look(&bucket, None).await;
            }
            self.door.tell_origin(&bucket, meant, origin, response.headers_mut());
        }
        // Programs ask without a signature where a bucket is.
        if method == Method::HEAD && status == StatusCode::FORBIDDEN && key_of(&path, by_host).is_empty() {
            let _looked = self.door.look(&bucket, None).await;
            if let Some(view) = self.door.cached_bucket(&bucket) {
                add_region(response.headers_mut(), &view.config);
            }
        }
        response.headers_mut().insert(header::SERVER, header::HeaderValue::from_static("Holdfast"));
        for (name, id) in [("x-amz-request-id", &*id), ("x-amz-id-2", &*self.id)] {
            if let Ok(id) = header::HeaderValue::from_str(id) {
                response.headers_mut().insert(name, id);
            }
        }
        if rest.ends_connection() {
            response.headers_mut().insert(header::CONNECTION, header::HeaderValue::from_static("close"));
        }
        // What is said of an error has no place there, and HTTP/2 sends all that it is given.
        if method == Method::HEAD && !status.is_success() || status == StatusCode::NOT_MODIFIED {
            *response.body_mut() = s3s::Body::empty();
        }
        let label = method_label(&method);
        self.metrics.requests.with_label_values(&[label, status.as_str()]).inc();
        self.metrics.request_seconds.with_label_values(&[label]).observe(start.elapsed().as_secs_f64());
        if status.is_server_error() {
            tracing::warn!(%method, path, %status, request_id = id, "request failed");
        } else {
            tracing::debug!(%method, path, %status, request_id = id, "request completed");
        }
        Ok(response)
    }

    async fn carry_out(
        &self,
        mut request: Request<RequestBody>,
        id: &str,
        place: &Place,
    ) -> Result<Response<s3s::Body>, s3s::HttpError> {
        if request.method() == Method::OPTIONS {
            let of_object = !key_of(request.uri().path(), place.by_host).is_empty();
            let answer = self.door.preflight(&place.bucket, of_object, request.headers()).await;
            return Ok(answer.unwrap_or_else(|refused| refusal_of(&refused)));
        }
        if let Some(bucket) = &place.website {
            Operation::set(request.extensions(), "Website");
            let (head, _) = request.into_parts();
            let host = head.headers.get(header::HOST).and_then(|host| host.to_str().ok());
            let visit = Visit {
                method: &head.method,
                path: head.uri.path(),
                query: head.uri.query(),
                host: host.unwrap_or_default(),
                headers: &head.headers,
                secure: head.extensions.get::<Peer>().is_some_and(Peer::is_secure),
                extensions: head.extensions.clone(),
            };
            return self.visit(visit, bucket).await;
        }
        if !place.by_host && request.uri().path().starts_with(LINK_PREFIX) {
            return Ok(self.routes.link(request).await);
        }
        if !place.by_host && self.routes.is_minio(&request) {
            return Ok(self.routes.minio(request).await);
        }
        // As s3s takes paths apart: what is judged here and there must be the same.
        let path = percent_decode_str(request.uri().path()).decode_utf8_lossy().into_owned();
        let of_object = !key_of(&path, place.by_host).is_empty();
        let query = Query::parse(request.uri().query().unwrap_or_default());
        if is_like_form(&request) {
            if !of_object && query.get("delete").is_none() {
                Operation::set(request.extensions(), "PostObject");
                return self.take_form(request, &place.bucket).await;
            }
            hide_type(&mut request);
        }
        if !place.by_host && self.routes.is_iam(&request) {
            return Ok(self.routes.iam(request, id).await);
        }
        if place.bucket.is_empty() && ![Method::GET, Method::POST].contains(request.method()) {
            return Ok(not_allowed());
        }
        if let Some(refused) = refused_at_once(&request, &query, of_object) {
            return Ok(refused);
        }
        if let Some(refused) = minio::refused(
            request.method(),
            request.headers(),
            &query,
            !of_object && !place.bucket.is_empty(),
        ) {
            return Ok(refusal_of(&refused));
        }
        match self.door.trimmed_path(&place.bucket, &path, key_of(&path, place.by_host)).await {
            Ok(Some(_)) if minio::is_copied(request.headers()) => {
                return Ok(refusal_of(&s3_error!(
                    InvalidRequest,
                    "This bucket ignores a key's leading slash, so the copy could replace another object. Run \"holdfast bucket minio-defaults BUCKET off\""
                )));
            }
            Ok(Some(trimmed)) => drop(request.extensions_mut().insert(trimmed)),
            Ok(None) => {}
            Err(failed) => return Ok(refusal_of(&failed)),
        }
        if !place.by_host
            && !of_object
            && let Some(refused) = self.misaddressed((request.method(), request.headers()), &query).await
        {
            return Ok(refused);
        }
        version_2::as_signed(&mut request, &query, place.by_host);
        let attributes = of_object && request.method() == Method::GET && query.get("attributes").is_some();
        scope::complete(request.headers_mut());
        if !hoist(&mut request) {
            return Ok(refuse(
                StatusCode::BAD_REQUEST,
                "InvalidArgument",
                "A header in the presigned URL's query is malformed, differs from the request header of the same name, or is an SSE-C header, which must not be in a URL",
            ));
        }
        let names_checksums = attributes
            || (query.get("uploadId").is_some() && request.method() != Method::PUT)
            || request.headers().contains_key("x-amz-copy-source");
        let request = bounded(request, &query, of_object);
        let raw = request.extensions().get::<RawBody>().cloned();
        let declared = request.headers().get("x-amz-content-sha256").cloned();
        let (head, body) = request.into_parts();
        let spare_head = (raw.is_some() && !hyper::body::Body::is_end_stream(&body)).then(|| head.clone());
        let mut response = self.service.call(Request::from_parts(head, body)).await?;
        if let Some(refused) = raw.as_ref().and_then(RawBody::refusal) {
            return Ok(refusal_of(refused));
        }
        // A body is read only once its request is authorized, so its form was unknown until now. Nothing has changed yet.
        let withheld =
            raw.as_ref().filter(|raw| raw.needs_normalizing() || raw.is_late()).and_then(RawBody::bytes);
        if let Some((head, bytes)) = spare_head.zip(withheld) {
            response = self.service.call(Request::from_parts(head, bytes.clone().into())).await?;
        }
        if response.status() == StatusCode::INTERNAL_SERVER_ERROR
            && let Some(raw) = raw
        {
            // s3s calls it its own error.
            if raw.is_cut() {
                response = refusal_of(&error::incomplete());
            } else if declared.is_some_and(|declared| raw.is_other_than(declared.as_bytes())) {
                response = refusal_of(&error::wrong_sha256());
            }
        }
        if let Some(Document(text)) = response.extensions_mut().remove() {
            *response.body_mut() = text.into();
        }
        if let Some(events) = response.extensions_mut().remove::<Streamed>() {
            events.replace_body(&mut response);
        }
        newer_checksums::unpack_header(response.headers_mut());
        if names_checksums && response.status() == StatusCode::OK {
            let edit = |text: &str| {
                let text = newer_checksums::unpack_document(text);
                if !attributes {
                    return text;
                }
                // Here alone S3 leaves an entity tag's quotes away.
                let text = text.replace("&quot;", "\"");
                text.replace("<ETag>\"", "<ETag>").replace("\"</ETag>", "</ETag>")
            };
            response = rewritten(response, edit).await;
        }
        Ok(with_references(response))
    }
}

/// A request's method as a label: what clients make up is not one.
pub fn method_label(method: &Method) -> &str {
    match *method {
        Method::GET | Method::PUT | Method::POST | Method::DELETE | Method::HEAD | Method::OPTIONS => {
            method.as_str()
        }
        _ => "other",
    }
}

/// Counts a request as long as it is being served, however that ends.
struct InFlight<'a>(&'a GatewayMetrics);

impl<'a> InFlight<'a> {
    fn enter(metrics: &'a GatewayMetrics) -> Self {
        metrics.in_flight.inc();
        Self(metrics)
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.in_flight.dec();
    }
}
