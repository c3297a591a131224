//! Accepts HTTP connections, limits them, and hands their requests to the front ends.

use crate::{
    idle::HeadTimer,
    listener::usable,
    minio::MinioRoutes,
    minio_health::{Availability, AvailabilityCheck, MinioProbe, is_web_probe},
    patience, responses,
    routes::Routes,
    streams::{BACKLOG_TIME_MAX, OfConnection, Streams},
    ticket::Ticket,
    tls::DoorTls,
    web_routes::WebRoutes,
};
use futures::future::BoxFuture;
use holdfast_boxed::boxed;
use holdfast_client_link::TunnelSender;
use holdfast_core::seats::{Seats, address_of};
use holdfast_gateway_bucket::{Gateway, admission::Party};
use holdfast_gateway_common::{
    BasePath, Operation, Peer, SMALL_BODY, Tls,
    meter::{Meter, Paced},
    priority::prioritized,
    proxy::{Proxies, read_proxy_header},
};
use holdfast_gateway_dav::Dav;
use holdfast_gateway_files::Files;
use holdfast_gateway_iam::Iam;
use holdfast_gateway_nextcloud::Nextcloud;
use holdfast_gateway_pipeline::Engine;
use holdfast_gateway_preview::Previews;
use holdfast_gateway_s3::{
    Domains, FLUSH_EVERY, Front, READ_BUFFER, RequestBody, method_label, refuse, slow_down,
};
use holdfast_gateway_web::{Links, WebApp};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::{CONNECTION, HeaderValue},
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    server::graceful::{GracefulShutdown, Watcher},
};
use rustls::ProtocolVersion;
use std::{
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, Once,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    sync::{Semaphore, watch},
    task::JoinSet,
    time::timeout,
};
use tokio_io_timeout::TimeoutStream;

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

/// How long requests may go on after the process was told to stop.
const DRAIN: Duration = Duration::from_secs(20);

/// How a door is called, and whether it speaks TLS.
#[derive(Clone)]
pub struct Doorway {
    pub domains: Domains,
    pub tls: Option<DoorTls>,
    pub proxies: Proxies,
    /// How long a connection may be idle between requests.
    pub idle_timeout: Duration,
    pub web_path: BasePath,
    /// Connections that are served at once; more wait in the listener's queue.
    pub connections: usize,
}

/// The services that both listeners use.
pub struct Services {
    pub files: Files,
    pub previews: Previews,
    /// `None` if the web port does not speak the protocol of Nextcloud's apps.
    pub nextcloud: Option<Nextcloud>,
}

/// Serves S3, IAM and share links on `listener`, and the web app, WebDAV, share links and the sync tunnel on the listener of `web`.
/// When `stop` ends, it lets requests finish.
#[boxed]
pub async fn serve(
    listener: TcpListener,
    web: Option<(TcpListener, WebApp, Option<TunnelSender>)>,
    services: Services,
    minio: MinioRoutes,
    doorway: Doorway,
    closing: Arc<AtomicBool>,
    mut stop: BoxFuture<'static, ()>,
) {
    let Doorway { domains, tls, proxies, idle_timeout, web_path, connections } = doorway;
    let Services { files, previews, nextcloud } = services;
    let gateway = files.gateway().clone();
    let (links, logged) = (Links::new(files.clone(), previews.clone()), files.clone());
    let (start_draining, draining) = watch::channel(());
    let web = web.map(|(listener, app, sync)| {
        (
            listener,
            Arc::new(WebRoutes {
                base: web_path,
                app,
                dav: Dav::new(files),
                nextcloud,
                links: links.clone(),
                sync,
                draining,
            }),
        )
    });
    let availability = minio.availability.clone();
    let routes = Routes { iam: Iam::new(gateway.meta().clone(), gateway.identities.clone()), links, minio };
    // One address gets three quarters of each limit.
    let requests = connections / 8 * 7;
    let front = Front::new(gateway.clone(), domains, Arc::new(routes), (requests, requests / 4 * 3));
    let server = Connections {
        front,
        availability,
        web: None,
        gateway: gateway.clone(),
        streams: Streams::new(2 * connections),
        ticket: Arc::new(Ticket::new(connections)),
        proxies,
        idle_timeout,
        closing,
    };
    let graceful = GracefulShutdown::new();
    let (connections, of_address) = (Arc::new(Semaphore::new(connections)), Seats::new(connections / 4 * 3));
    let mut tasks = JoinSet::new();
    tasks.spawn(previews.maintain());
    tasks.spawn(holdfast_gateway_teamwork::follow::watch(logged.clone()));
    if let Some(tls) = tls.clone() {
        tasks.spawn(tls.follow());
    }
    let log = server.front.clone();
    let (stop_writing, mut stopped) = tokio::sync::oneshot::channel::<()>();
    let writing = tokio::spawn(async move {
        let mut ticks = tokio::time::interval(FLUSH_EVERY);
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                // The last lines are those of requests that were let finish.
                _ = &mut stopped => break,
            }
            logged.flush_log(|bucket, batch| log.log_file_access(bucket, batch)).await;
            log.flush_access_logs().await;
        }
        logged.flush_log(|bucket, batch| log.log_file_access(bucket, batch)).await;
        log.flush_access_logs().await;
    });
    loop {
        while tasks.try_join_next().is_some() {}
        let next = async {
            let permit = connections.clone().acquire_owned().await;
            let on_web = async {
                let Some((listener, routes)) = &web else { return std::future::pending().await };
                (listener.accept().await, routes.clone())
            };
            tokio::select! {
                accepted = listener.accept() => (permit, accepted, None),
                (accepted, routes) = on_web => (permit, accepted, Some(routes)),
            }
        };
        let (permit, accepted, web) = tokio::select! {
            next = next => next,
            () = &mut stop => break,
        };
        let Some((stream, address)) = usable(accepted).await else { continue };
        let server =
            Connections { web, ticket: Arc::new(server.ticket.for_next_connection()), ..server.clone() };
        let (tls, watcher) = (tls.clone(), graceful.watcher());
        let of_address = of_address.clone();
        tasks.spawn(prioritized(Box::pin(async move {
            server.open(stream, address, tls, &of_address, watcher).await;
            drop(permit);
        })));
    }
    drop((listener, web, start_draining));
    if timeout(DRAIN, graceful.shutdown()).await.is_err() {
        tracing::warn!("shutdown timed out: requests were still running and are aborted");
    }
    tasks.shutdown().await;
    drop(stop_writing);
    if timeout(DRAIN, writing).await.is_err() {
        tracing::warn!("shutdown timed out: some access log lines were not written");
    }
}

/// How long a client may take to send a request's head.
fn header_timeout(engine: &Engine) -> Duration {
    engine.config().client_timeout / 2
}

/// The state that all connections share.
#[derive(Clone)]
struct Connections {
    front: Front,
    availability: AvailabilityCheck,
    /// Set for a connection to the web port.
    web: Option<Arc<WebRoutes>>,
    gateway: Gateway,
    streams: Streams,
    ticket: Arc<Ticket>,
    proxies: Proxies,
    idle_timeout: Duration,
    /// Set shortly before a stop. HTTP/1 clients are then asked to reconnect; HTTP/2 clients get GOAWAY at the stop.
    closing: Arc<AtomicBool>,
}

/// Runs each stream of an HTTP/2 connection at the priority of its caller.
#[derive(Clone)]
struct StreamExecutor;

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for StreamExecutor {
    fn execute(&self, stream: F) {
        tokio::spawn(prioritized(Box::pin(stream)));
    }
}

/// The other end of a connection, after any PROXY protocol header.
#[derive(Clone, Copy)]
struct Origin {
    peer: Peer,
    /// It is a trusted HTTP proxy, whose requests come from many clients.
    is_proxy: bool,
}

impl Origin {
    /// The address whose limit the connection counts against. A proxy has none.
    fn limited_address(self) -> Option<IpAddr> {
        (!self.is_proxy).then(|| address_of(self.peer.address))
    }
}

/// Tells the operator, once, about a proxy that is missing from the configuration.
fn warn_of_untrusted_proxy(peer: Peer, request: &Request<Incoming>) {
    static WARNED: Once = Once::new();
    if !WARNED.is_completed()
        && ["x-forwarded-for", "forwarded"].iter().any(|name| request.headers().contains_key(*name))
    {
        let address = peer.address.ip();
        WARNED.call_once(|| tracing::warn!(%address, "ignoring forwarding headers: if this address is your proxy, add it to trusted_proxies"));
    }
}

impl Connections {
    /// Reads what precedes HTTP on a new connection (PROXY protocol, then TLS), and serves it.
    async fn open(
        self,
        mut stream: TcpStream,
        address: SocketAddr,
        tls: Option<DoorTls>,
        of_address: &Seats<IpAddr>,
        watcher: Watcher,
    ) {
        let mut origin =
            Origin { peer: Peer { address, tls: None }, is_proxy: self.proxies.trusts(address.ip()) };
        if origin.is_proxy && self.proxies.protocol {
            let Ok(client) = read_proxy_header(&mut stream, address).await else { return };
            // A TCP proxy passes the client's headers on. They count only if that client is a trusted proxy too.
            origin.is_proxy = client.is_some_and(|client| self.proxies.trusts(client.address.ip()));
            origin.peer = client.unwrap_or(origin.peer);
        }
        let seat = origin.limited_address().map(|address| of_address.take(address));
        if matches!(seat, Some(None)) {
            tracing::debug!(address = %origin.peer.address, "connection closed: too many connections from this address");
            return;
        }
        // Load balancers open connections before they need them.
        let wait = if origin.is_proxy { self.idle_timeout } else { header_timeout(&self.gateway.engine) };
        match tls {
            Some(tls) => {
                let Ok(Some(stream)) = timeout(wait, tls.accept(stream)).await else { return };
                let session = stream.get_ref().1;
                let is_2 = session.alpn_protocol() == Some(b"h2");
                let old = session.protocol_version() == Some(ProtocolVersion::TLSv1_2);
                origin.peer.tls.get_or_insert(Tls::Version(if old { "1.2" } else { "1.3" }));
                self.converse(stream, is_2, origin, watcher).await;
            }
            None => {
                let mut first = [0; 4];
                let Ok(Ok(_)) = timeout(wait, stream.peek(&mut first)).await else { return };
                // No method of version 1 begins so.
                self.converse(stream, first.starts_with(b"PRI "), origin, watcher).await;
            }
        }
    }

    /// Answers the requests of one connection.
    async fn converse<I>(self, stream: I, is_2: bool, origin: Origin, watcher: Watcher)
    where
        I: AsyncRead + AsyncWrite + Send + 'static,
    {
        let streams = is_2.then(|| self.streams.of_connection(address_of(origin.peer.address)));
        let (header_timeout, write_timeout) =
            (header_timeout(&self.gateway.engine), self.gateway.engine.config().client_timeout);
        let (own, idle_timeout) = (streams.clone(), self.idle_timeout);
        let draining = self.web.as_ref().map(|web| web.draining.clone());
        // A clone of the state would update dozens of reference counts that all threads share.
        let shared = Arc::new(self);
        let answer = service_fn(move |request| shared.clone().answer(origin, request, own.clone()));
        let mut stream = TimeoutStream::new(stream);
        stream.set_write_timeout(Some(write_timeout));
        let (timer, stream) = HeadTimer::over(Box::pin(stream), header_timeout, origin.is_proxy);
        let stream = TokioIo::new(stream);
        let ended = if let Some(streams) = streams {
            let mut server = http2::Builder::new(StreamExecutor);
            server
                .timer(TokioTimer::new())
                .keep_alive_interval(PING_EVERY)
                // A ping waits behind the response.
                .keep_alive_timeout(BACKLOG_TIME_MAX)
                .max_concurrent_streams(STREAMS_MAX)
                .max_header_list_size(HEADERS_MAX)
                .max_send_buf_size(SMALL_BODY)
                .initial_stream_window_size(STREAM_WINDOW)
                .initial_connection_window_size(CONNECTION_WINDOW);
            tokio::select! {
                ended = watcher.watch(server.serve_connection(stream, answer)) => ended,
                () = streams.is_in_the_way(write_timeout) => Ok(()),
                () = streams.is_idle_for(idle_timeout) => Ok(()),
            }
        } else {
            let mut server = http1::Builder::new();
            server
                .timer(timer)
                .header_read_timeout(idle_timeout)
                .max_buf_size(READ_BUFFER)
                .max_headers(HEADER_LINES_MAX);
            let connection = server.serve_connection(stream, answer);
            match draining {
                None => watcher.watch(connection).await,
                // A watcher cannot watch an upgradable connection, but the shutdown waits until it is dropped.
                Some(mut draining) => {
                    let mut connection = Box::pin(connection.with_upgrades());
                    let ended = tokio::select! {
                        ended = connection.as_mut() => ended,
                        _ = draining.changed() => {
                            connection.as_mut().graceful_shutdown();
                            connection.as_mut().await
                        }
                    };
                    drop(watcher);
                    ended
                }
            }
        };
        if let Err(error) = ended {
            tracing::debug!(%error, "connection closed with an error");
        }
    }

    /// Finds a request's client, answers it, and counts it by operation.
    async fn answer(
        self: Arc<Self>,
        origin: Origin,
        mut request: Request<Incoming>,
        streams: Option<Arc<OfConnection>>,
    ) -> Result<Response<s3s::Body>, s3s::HttpError> {
        let (start, operation) = (Instant::now(), Operation::default());
        request.extensions_mut().insert(operation.clone());
        if request.method() == Method::OPTIONS && self.web.is_none() {
            Operation::set(request.extensions(), "Preflight");
        }
        let client = match origin.is_proxy {
            true => self.proxies.client(origin.peer, request.headers()),
            false => {
                warn_of_untrusted_proxy(origin.peer, &request);
                Ok(origin.peer)
            }
        };
        let metrics = self.gateway.engine.metrics();
        let address = client.as_ref().map_or(origin.peer.address, |peer| peer.address).ip();
        let recorded_as =
            if self.is_probe(&request) { Operation::named("Health") } else { operation.clone() };
        let record =
            self.gateway.requests.begin(recorded_as, crate::traces::method_name(request.method()), address);
        let span = record.timed(crate::traces::start(&request));
        let is_http1 = streams.is_none();
        let is_served = self.ticket.is_served(origin.limited_address());
        let mut response = match client {
            Ok(_) if !is_served && !self.is_probe(&request) => self.turn_away(request, &record.meter),
            Ok(peer) => {
                span.handle().wrap(self.answer_patiently(peer, request, streams, &record.meter)).await?
            }
            Err(error) => {
                tracing::warn!(proxy = %origin.peer.address, %error, "request refused");
                metrics.requests.with_label_values(&[method_label(request.method()), "400"]).inc();
                let refusal = refuse(StatusCode::BAD_REQUEST, "InvalidRequest", &error.to_string());
                refusal.map(|body| if request.method() == Method::HEAD { s3s::Body::empty() } else { body })
            }
        };
        if is_http1
            && (!is_served || self.closing.load(Ordering::Relaxed))
            && !response.status().is_informational()
        {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        metrics.operations.with_label_values(&[operation.name(), response.status().as_str()]).inc();
        metrics
            .operation_seconds
            .with_label_values(&[operation.name()])
            .observe(start.elapsed().as_secs_f64());
        if self.web.is_some()
            && let Ok(id) = HeaderValue::try_from(record.id())
        {
            response.headers_mut().insert("x-request-id", id);
        }
        Ok(crate::traces::finish(span, record, &operation, &self.closing, response))
    }

    async fn route(
        &self,
        peer: Peer,
        request: Request<Incoming>,
        meter: &Meter,
    ) -> Result<Response<s3s::Body>, s3s::HttpError> {
        let is_repeatable = responses::is_repeatable(request.method());
        let mut response = match &self.web {
            Some(web) => match crate::minio_health::web_probe(&request, &self.availability) {
                Some(response) => response,
                None => meter.scope(web.answer(peer, request)).await,
            },
            None => {
                let is_head = request.method() == Method::HEAD;
                let response = meter.scope(self.front.answer(peer, request)).await?;
                match response.status() == StatusCode::FORBIDDEN
                    && !(self.availability)(Availability::RightClock)
                {
                    true => wrong_clock().map(|body| if is_head { s3s::Body::empty() } else { body }),
                    false => response,
                }
            }
        };
        let party = || match meter.caller() {
            Some(Some(user)) => Some(Party::User(user)),
            // The web app's own files take no memory.
            None if self.web.is_some() => None,
            Some(None) | None => Some(Party::anonymous(peer)),
        };
        if !responses::charge(&self.gateway, party, meter, is_repeatable, &mut response) {
            meter.facts(|facts| facts.throttled_by = "the budget for responses".to_owned());
            response = if self.web.is_some() { responses::too_many_unread() } else { slow_down() };
        }
        if !meter.is_used() || hyper::body::Body::is_end_stream(response.body()) {
            meter.set_idle();
            return Ok(response);
        }
        Ok(response.map(|body| s3s::Body::http_body_unsync(Paced::response(body, meter.clone()))))
    }

    /// An answer that holds little, and not for long, where its client does not take it.
    async fn answer_patiently(
        &self,
        peer: Peer,
        request: Request<Incoming>,
        streams: Option<Arc<OfConnection>>,
        meter: &Meter,
    ) -> Result<Response<s3s::Body>, s3s::HttpError> {
        let Some(streams) = &streams else { return self.route(peer, request, meter).await };
        let Some(place) = streams.take() else { return Ok(self.turn_away(request, meter)) };
        let patient = |body| patience::patient(body, self.gateway.engine.config().client_timeout);
        Ok(self.route(peer, request, meter).await?.map(|body| place.until_sent(patient(body))))
    }

    /// A busy gateway is still healthy, so probes pass the limit on connections.
    fn is_probe(&self, request: &Request<Incoming>) -> bool {
        if self.web.is_some() { is_web_probe(request) } else { MinioProbe::of(request).is_some() }
    }

    /// Asks the client to try again. The answer has no body, which a client could leave unread.
    fn turn_away(&self, request: Request<Incoming>, meter: &Meter) -> Response<s3s::Body> {
        meter.facts(|facts| facts.throttled_by = "the limit on connections".to_owned());
        let (head, body) = request.into_parts();
        self.gateway.engine.metrics().requests.with_label_values(&[method_label(&head.method), "503"]).inc();
        // This drains the body, so that a client that is still sending gets the answer.
        drop(RequestBody::of(body, head.version, &head.headers));
        slow_down().map(|_| s3s::Body::empty())
    }
}

/// Replaces a denial, which a wrong clock can have caused. Clients retry this answer, and can reach another gateway.
fn wrong_clock() -> Response<s3s::Body> {
    let message =
        "This gateway's clock is over 15 minutes from the cluster's. Try again, or synchronize it with NTP.";
    refuse(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable", message)
}
