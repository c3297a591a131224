//! Accepts HTTP connections, limits them, and hands their requests to the front ends.

use crate::{
    listener::usable,
    patience,
    routes::Routes,
    streams::{OfConnection, Streams},
    tls::DoorTls,
};
use async_recursion::async_recursion as boxed;
use futures::future::BoxFuture;
use holdfast_core::seats::{Seats, address_of};
use holdfast_gateway_common::Peer;
use holdfast_gateway_files::Files;
use holdfast_gateway_iam::Iam;
use holdfast_gateway_pipeline::Engine;
use holdfast_gateway_s3::{Domains, FLUSH_EVERY, Front, READ_BUFFER, method_label, slow_down};
use holdfast_gateway_web::Links;
use hyper::{
    Request, Response,
    body::Incoming,
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::graceful::{GracefulShutdown, Watcher},
};
use rustls::ProtocolVersion;
use std::{sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpListener,
    sync::Semaphore,
    task::JoinSet,
    time::timeout,
};
use tokio_io_timeout::TimeoutStream;

/// Connections that are served at once; more wait in the listener's queue.
pub(crate) const CONNECTIONS_MAX: usize = 4096;

/// Connections of one address: whoever holds them and says nothing keeps no others out.
const CONNECTIONS_OF_ONE: usize = CONNECTIONS_MAX / 4 * 3;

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

/// Requests that are worked on at once, of all connections together; more are asked to come again.
const REQUESTS_MAX: usize = CONNECTIONS_MAX / 8 * 7;

/// The same of one address.
const REQUESTS_OF_ONE: usize = REQUESTS_MAX / 4 * 3;

/// How a door is called, and whether it speaks TLS.
#[derive(Clone, Default)]
pub struct Doorway {
    pub domains: Domains,
    pub tls: Option<DoorTls>,
}

/// Serves S3, IAM and share links on `listener` until `stop` ends, then lets requests finish.
#[boxed]
pub async fn serve(listener: TcpListener, files: Files, doorway: Doorway, mut stop: BoxFuture<'static, ()>) {
    let Doorway { domains, tls } = doorway;
    let gateway = files.gateway().clone();
    let header_timeout = header_timeout(&gateway.engine);
    let routes = Routes {
        iam: Iam::new(gateway.meta().clone(), gateway.identities.clone()),
        links: Links::new(files),
    };
    let front = Front::new(gateway.clone(), domains, Arc::new(routes), (REQUESTS_MAX, REQUESTS_OF_ONE));
    let server = Connections { front, engine: gateway.engine, streams: Streams::new() };
    let graceful = GracefulShutdown::new();
    let (connections, of_address) =
        (Arc::new(Semaphore::new(CONNECTIONS_MAX)), Seats::new(CONNECTIONS_OF_ONE));
    let mut tasks = JoinSet::new();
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
            log.flush_access_logs().await;
        }
        log.flush_access_logs().await;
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
        let (server, tls, watcher) = (server.clone(), tls.clone(), graceful.watcher());
        tasks.spawn(async move {
            match tls {
                Some(tls) => {
                    if let Ok(Ok(stream)) = timeout(header_timeout, tls.acceptor.accept(stream)).await {
                        let session = stream.get_ref().1;
                        let is_2 = session.alpn_protocol() == Some(b"h2");
                        let old = session.protocol_version() == Some(ProtocolVersion::TLSv1_2);
                        let peer = Peer { address, tls: Some(if old { "1.2" } else { "1.3" }) };
                        server.converse(stream, is_2, peer, watcher).await;
                    }
                }
                None => {
                    let mut first = [0; 4];
                    let begun = timeout(header_timeout, stream.peek(&mut first)).await;
                    if let Ok(Ok(_)) = begun {
                        let peer = Peer { address, tls: None };
                        // No method of version 1 begins so.
                        server.converse(stream, first.starts_with(b"PRI "), peer, watcher).await;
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

/// How long a client may take to send a request's head, or leave a connection idle between requests.
fn header_timeout(engine: &Engine) -> Duration {
    engine.config().client_timeout / 2
}

/// The state that all connections share.
#[derive(Clone)]
struct Connections {
    front: Front,
    engine: Engine,
    streams: Streams,
}

impl Connections {
    /// Answers the requests of one connection.
    async fn converse<I>(self, stream: I, is_2: bool, peer: Peer, watcher: Watcher)
    where
        I: AsyncRead + AsyncWrite + Send + 'static,
    {
        let streams = is_2.then(|| self.streams.of_connection(address_of(peer.address)));
        let (header_timeout, write_timeout) =
            (header_timeout(&self.engine), self.engine.config().client_timeout);
        let own = streams.clone();
        let answer = service_fn(move |request| self.clone().answer_patiently(peer, request, own.clone()));
        let mut stream = TimeoutStream::new(stream);
        stream.set_write_timeout(Some(write_timeout));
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
                () = streams.is_in_the_way(write_timeout) => Ok(()),
            }
        } else {
            let mut server = http1::Builder::new();
            server
                .timer(TokioTimer::new())
                .header_read_timeout(header_timeout)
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
        let (engine, write_timeout) = (self.engine.clone(), self.engine.config().client_timeout);
        let others_wait = move || engine.is_short_of_memory_to_read();
        let patient = |body| patience::patient(body, write_timeout, others_wait, streams.is_some());
        let Some(streams) = &streams else { return Ok(self.front.answer(peer, request).await?.map(patient)) };
        let Some(place) = streams.take() else {
            self.engine.metrics().requests.with_label_values(&[method_label(request.method()), "503"]).inc();
            // A body would be one more that nobody takes.
            return Ok(slow_down().map(|_| s3s::Body::empty()));
        };
        Ok(self.front.answer(peer, request).await?.map(|body| place.until_sent(patient(body))))
    }
}
