//! Listeners: S3, and metrics on a port of its own.

mod asked;
mod bodies;
mod details;
mod early;
mod forms;
mod heard;
mod hoisted;
mod links;
mod listener;
mod metrics_page;
mod patience;
mod refusals;
pub mod scope;
mod streams;
mod unsigned;
mod version_2;
mod website;

pub use bodies::{RawBody, read_whole, sender};
pub use links::PREFIX as LINKS;
pub use metrics_page::serve_metrics;
pub use refusals::{escaped, oversized};

use crate::{
    addressing::{self, Domains, Named, host_name},
    iam::{self, Iam},
    metrics::GatewayMetrics,
    s3::{BucketView, Query, S3Door, add_region, error, logging::FLUSH_EVERY, newer_checksums},
    tls::DoorTls,
};
use asked::RequestBody;
use bodies::bounded;
use details::Failed;
use forms::{hide_type, is_like_form};
use heard::{Answered, Heard};
use hoisted::hoist;
use holdfast_core::seats::{Seats, address_of};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header,
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::graceful::{GracefulShutdown, Watcher},
};
use links::Links;
pub use listener::listen;
use listener::usable;
pub use patience::SMALL;
use percent_encoding::percent_decode_str;
use refusals::{not_allowed, refusal_of, refuse, refused_at_once, rewritten, slow_down, with_references};
use rustls::ProtocolVersion;
use s3s::service::S3Service;
use std::{
    future::Future,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use streams::{OfConnection, Streams};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpListener,
    sync::Semaphore,
    task::JoinSet,
    time::timeout,
};
use tokio_io_timeout::TimeoutStream;
use tracing::Instrument;
pub use website::Visited;
use website::{Visit, page_of};

/// Connections that are served at once; more wait in the listener's queue.
const CONNECTIONS_MAX: usize = 4096;

/// Connections of one address: whoever holds them and says nothing keeps no others out.
const CONNECTIONS_OF_ONE: usize = CONNECTIONS_MAX / 4 * 3;

/// How long a client may take over the head of a request, and leave a connection silent before the next.
const HEADER_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a client may leave an answer unread: what it does not take holds memory that others wait for.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);

/// Requests that are worked on at once, of all connections together; more are asked to come again.
const REQUESTS_MAX: usize = CONNECTIONS_MAX / 8 * 7;

/// The same of one address.
const REQUESTS_OF_ONE: usize = REQUESTS_MAX / 4 * 3;

/// Requests of one connection of HTTP/2 at once.
const STREAMS_MAX: u32 = 128;

/// Lines of a request's head: of user metadata there may be many small ones.
const HEADER_LINES_MAX: usize = 1024;

/// Bytes of headers that a request may have.
const HEADERS_MAX: u32 = 64 << 10;

/// How often a silent connection of HTTP/2 is asked whether its client is still there.
const PING_EVERY: Duration = Duration::from_secs(20);

/// Bytes that a client of HTTP/2 may send ahead: on one stream, and on all of a connection.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 2 << 20;

/// How long a form's fields may take to come.
const FORM_TIMEOUT: Duration = Duration::from_secs(60);

/// Bytes that a connection reads at once, at most: large bodies come in few pieces.
const READ_BUFFER: usize = 512 << 10;

/// How long requests may go on after the process was told to stop.
const DRAIN: Duration = Duration::from_secs(20);

/// Where a connection comes from, and whether it is encrypted. What headers say of it is not believed.
#[derive(Debug, Clone, Copy)]
pub struct Peer {
    pub address: SocketAddr,
    /// The version of TLS, such as `1.3`.
    pub tls: Option<&'static str>,
}

impl Peer {
    pub fn is_secure(&self) -> bool {
        self.tls.is_some()
    }
}

/// By what a request is found in a log, and the gateway whose log that is: `x-amz-request-id` and `x-amz-id-2`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RequestIds {
    pub request: String,
    pub gateway: String,
}

/// A status that an operation sets where s3s knows only its own.
#[derive(Debug, Clone, Copy)]
pub struct Status(pub StatusCode);

/// A body that an operation writes itself, where s3s would not write it as S3 does.
#[derive(Debug, Clone)]
pub struct Document(pub String);

/// How a door is called, and whether it speaks TLS.
#[derive(Clone, Default)]
pub struct Doorway {
    pub domains: Domains,
    pub tls: Option<DoorTls>,
}

/// Serves S3 on `listener` until `stop` ends, then lets requests finish.
pub async fn serve(
    listener: TcpListener,
    door: S3Door,
    doorway: Doorway,
    metrics: GatewayMetrics,
    stop: impl Future<Output = ()>,
) {
    let Doorway { domains, tls } = doorway;
    let (service, plain) = door.services(domains.clone());
    let requests = Arc::new(Semaphore::new(REQUESTS_MAX));
    let iam = Iam::new(door.clone());
    let links = Links::new(door.clone());
    let id: Arc<str> = format!("{:032X}", rand::random::<u128>()).into();
    tracing::info!(%id, "answers say x-amz-id-2");
    let front = Front {
        id,
        service,
        plain,
        iam,
        links,
        door,
        domains,
        metrics,
        requests,
        of_address: Seats::new(REQUESTS_OF_ONE),
        streams: Streams::new(),
    };
    let graceful = GracefulShutdown::new();
    let (connections, of_address) =
        (Arc::new(Semaphore::new(CONNECTIONS_MAX)), Seats::new(CONNECTIONS_OF_ONE));
    let mut stop = std::pin::pin!(stop);
    let mut tasks = JoinSet::new();
    if let Some(tls) = tls.clone() {
        tasks.spawn(tls.follow());
    }
    let log = front.door.clone();
    let (stop_writing, mut stopped) = tokio::sync::oneshot::channel::<()>();
    let writing = tokio::spawn(async move {
        let mut ticks = tokio::time::interval(FLUSH_EVERY);
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                // The last lines are those of requests that were let finish.
                _ = &mut stopped => break,
            }
            log.flush_log().await;
        }
        log.flush_log().await;
    });
    loop {
        while tasks.try_join_next().is_some() {}
        let next = async {
            let permit = connections.clone().acquire_owned().await;
            (permit, listener.accept().await)
        };
        let (permit, accepted) = tokio::select! {
            next = next => next,
            () = &mut stop => break,
        };
        let Some((stream, address)) = usable(accepted).await else { continue };
        let Some(seat) = of_address.take(address_of(address)) else {
            tracing::debug!(%address, "closed: it has too many connections");
            continue;
        };
        let (front, tls, watcher) = (front.clone(), tls.clone(), graceful.watcher());
        tasks.spawn(async move {
            match tls {
                Some(tls) => {
                    if let Ok(Ok(stream)) = timeout(HEADER_TIMEOUT, tls.acceptor.accept(stream)).await {
                        let session = stream.get_ref().1;
                        let is_2 = session.alpn_protocol() == Some(b"h2");
                        let old = session.protocol_version() == Some(ProtocolVersion::TLSv1_2);
                        let peer = Peer { address, tls: Some(if old { "1.2" } else { "1.3" }) };
                        front.converse(stream, is_2, peer, watcher).await;
                    }
                }
                None => {
                    let mut first = [0; 4];
                    let begun = timeout(HEADER_TIMEOUT, stream.peek(&mut first)).await;
                    if let Ok(Ok(_)) = begun {
                        let peer = Peer { address, tls: None };
                        // No method of version 1 begins so.
                        front.converse(stream, first.starts_with(b"PRI "), peer, watcher).await;
                    }
                }
            }
            drop((permit, seat));
        });
    }
    drop(listener);
    if timeout(DRAIN, graceful.shutdown()).await.is_err() {
        tracing::warn!("requests were still running when the process stopped");
    }
    tasks.shutdown().await;
    drop(stop_writing);
    if timeout(DRAIN, writing).await.is_err() {
        tracing::warn!("parts of access logs could not be written before the process stopped");
    }
}

/// What answers requests.
#[derive(Clone)]
struct Front {
    /// Says which gateway answered, to those who can read its log.
    id: Arc<str>,
    service: S3Service,
    /// For requests whose sender is known already.
    plain: S3Service,
    door: S3Door,
    domains: Domains,
    iam: Iam,
    links: Links,
    metrics: GatewayMetrics,
    requests: Arc<Semaphore>,
    of_address: Seats<IpAddr>,
    streams: Streams,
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
    reads && !signed && !will_sign && !request.uri().path().starts_with(LINKS)
}

impl Front {
    /// Answers the requests of one connection.
    async fn converse<I>(self, stream: I, is_2: bool, peer: Peer, watcher: Watcher)
    where
        I: AsyncRead + AsyncWrite + Send + 'static,
    {
        let streams = is_2.then(|| self.streams.of_connection(address_of(peer.address)));
        let own = streams.clone();
        let answer = service_fn(move |request| self.clone().answer_patiently(peer, request, own.clone()));
        let mut stream = TimeoutStream::new(stream);
        stream.set_write_timeout(Some(WRITE_TIMEOUT));
        if is_2 {
            // Whoever is there answers a ping. One that only began is not pinged yet.
            stream.set_read_timeout(Some(3 * PING_EVERY));
        }
        let stream = TokioIo::new(Box::pin(stream));
        let ended = if let Some(streams) = streams {
            let mut server = http2::Builder::new(TokioExecutor::new());
            server
                .timer(TokioTimer::new())
                .keep_alive_interval(PING_EVERY)
                .keep_alive_timeout(PING_EVERY)
                .max_concurrent_streams(STREAMS_MAX)
                .max_header_list_size(HEADERS_MAX)
                .initial_stream_window_size(STREAM_WINDOW)
                .initial_connection_window_size(CONNECTION_WINDOW);
            tokio::select! {
                ended = watcher.watch(server.serve_connection(stream, answer)) => ended,
                () = streams.is_in_the_way(WRITE_TIMEOUT) => Ok(()),
            }
        } else {
            let mut server = http1::Builder::new();
            server
                .timer(TokioTimer::new())
                .header_read_timeout(HEADER_TIMEOUT)
                .max_buf_size(READ_BUFFER)
                .max_headers(HEADER_LINES_MAX);
            watcher.watch(server.serve_connection(stream, answer)).await
        };
        if let Err(error) = ended {
            tracing::debug!(%error, "a connection ended");
        }
    }

    /// An answer that holds little, and not for long, where its client does not take it.
    async fn answer_patiently(
        self,
        peer: Peer,
        request: Request<Incoming>,
        streams: Option<Arc<OfConnection>>,
    ) -> Result<Response<s3s::Body>, s3s::HttpError> {
        let engine = self.door.engine.clone();
        let others_wait = move || engine.is_short_of_memory_to_read();
        let patient = |body| patience::patient(body, WRITE_TIMEOUT, others_wait, streams.is_some());
        let Some(streams) = &streams else { return Ok(self.answer(peer, request).await?.map(patient)) };
        let Some(place) = streams.take() else {
            self.metrics.requests.with_label_values(&[method_label(request.method()), "503"]).inc();
            // A body would be one more that nobody takes.
            return Ok(slow_down().map(|_| s3s::Body::empty()));
        };
        Ok(self.answer(peer, request).await?.map(|body| place.until_sent(patient(body))))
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
            Named::Foreign(_) if !visits(request) => by_path(),
            Named::Foreign(name) => {
                match self.door.look(name, None).await.map_err(|failed| refusal_of(&failed))?.0 {
                    Some(view) => {
                        let is_site = view.website.is_some();
                        Place { foreign: true, ..by_host(name, Some(view).filter(|_| is_site)) }
                    }
                    None => by_path(),
                }
            }
        })
    }

    async fn answer(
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
        let path = if path.starts_with(LINKS) { LINKS } else { path }.to_owned();
        let id = format!("{:016X}", rand::random::<u64>());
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
        }
        if let Some(view) = self.door.seen(&bucket)
            && let Some(target) = &view.logging
        {
            let (code, took) = (code.as_deref(), start.elapsed());
            let answered = Answered { visits, status, id: &id, code, took, sent: &response };
            heard.log(&self.door, &view, target, peer, &answered);
        }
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
            if let Some(view) = self.door.seen(&bucket) {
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
            tracing::warn!(%method, path, %status, request_id = id, "a request failed");
        } else {
            tracing::debug!(%method, path, %status, request_id = id, "answered");
        }
        Ok(response)
    }

    /// A form for the interfaces of identities.
    async fn take_query(&self, request: Request<RequestBody>, id: &str) -> Response<s3s::Body> {
        let (head, body) = request.into_parts();
        let read = read_whole(body, iam::FORM_BYTES_MAX, sender(&head.extensions)).await.ok();
        let Some(body) = read.filter(|body| body.len() <= iam::FORM_BYTES_MAX) else {
            return refuse(
                StatusCode::BAD_REQUEST,
                "MalformedQueryString",
                "The form is too large or too slow",
            );
        };
        let Some(peer) = head.extensions.get::<Peer>().copied() else { return slow_down() };
        self.iam.answer(&head.headers, head.uri.path(), body, peer, id).await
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
        if !place.by_host && request.uri().path().starts_with(LINKS) {
            return Ok(self.links.answer(request).await);
        }
        // As s3s takes paths apart: what is judged here and there must be the same.
        let path = percent_decode_str(request.uri().path()).decode_utf8_lossy().into_owned();
        let of_object = !key_of(&path, place.by_host).is_empty();
        let query = Query::parse(request.uri().query().unwrap_or_default());
        if is_like_form(&request) {
            if !of_object && query.get("delete").is_none() {
                return self.take_form(request, &place.bucket).await;
            }
            hide_type(&mut request);
        }
        if !place.by_host && iam::is_form(request.method(), request.uri().path(), request.headers()) {
            return Ok(self.take_query(request, id).await);
        }
        if place.bucket.is_empty() && ![Method::GET, Method::POST].contains(request.method()) {
            return Ok(not_allowed());
        }
        if let Some(refused) = refused_at_once(&request, &query, of_object) {
            return Ok(refused);
        }
        version_2::as_signed(&mut request, &query, place.by_host);
        let attributes = of_object && request.method() == Method::GET && query.get("attributes").is_some();
        scope::complete(request.headers_mut());
        if !hoist(&mut request) {
            return Ok(refuse(
                StatusCode::BAD_REQUEST,
                "InvalidArgument",
                "A header in the query is malformed, is another in the request, or is a key",
            ));
        }
        let names_checksums = attributes
            || (query.get("uploadId").is_some() && request.method() != Method::PUT)
            || request.headers().contains_key("x-amz-copy-source");
        let request = bounded(request, &query, of_object);
        let raw = request.extensions().get::<RawBody>().cloned();
        let declared = request.headers().get("x-amz-content-sha256").cloned();
        let mut response = self.service.call(request).await?;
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
fn method_label(method: &Method) -> &str {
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
