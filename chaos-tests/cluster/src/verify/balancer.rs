//! Sends each request to the first endpoint that accepts a connection, as a load balancer does.

use super::{Options, report::EndpointReport};
use crate::{Client, client::Response};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, StreamOwned,
    pki_types::{CertificateDer, ServerName, pem::PemObject},
};
use std::{
    io::{self, ErrorKind},
    net::TcpStream,
    path::Path,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};
use url::{Host, Position, Url};

/// A host without power refuses nothing, so the connection attempt must time out.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// How long an endpoint is tried last after a slow failure to connect.
const AVOID: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Request<'a> {
    pub method: &'a str,
    pub path: &'a str,
    pub query: &'a [(&'a str, &'a str)],
    pub headers: &'a [(&'a str, &'a str)],
    pub body: &'a [u8],
}

impl<'a> Request<'a> {
    pub fn new(method: &'a str, path: &'a str) -> Self {
        Self { method, path, ..Self::default() }
    }
}

/// Why a request has no usable response.
pub struct Failure {
    /// Whether the request may have reached a server and taken effect.
    pub sent: bool,
    /// Whether the cause is a key, a permission or a certificate, which waiting does not fix.
    pub permanent: bool,
    pub reason: String,
}

struct Endpoint {
    url: Url,
    client: Client,
    tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
    avoid_until: Mutex<Instant>,
    answered: AtomicU64,
    failed: AtomicU64,
    passed_over: AtomicU64,
}

impl Endpoint {
    fn name(&self) -> &str {
        &self.url[..Position::AfterPort]
    }

    fn avoid_until(&self) -> std::sync::MutexGuard<'_, Instant> {
        self.avoid_until.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn connect(&self, timeout: Duration) -> io::Result<TcpStream> {
        let mut last = io::Error::other("the name has no address");
        for address in self.url.socket_addrs(|| None)? {
            match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
                Ok(stream) => {
                    stream.set_nodelay(true)?;
                    stream.set_read_timeout(Some(timeout))?;
                    stream.set_write_timeout(Some(timeout))?;
                    return Ok(stream);
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

pub struct Balancer {
    endpoints: Vec<Endpoint>,
    token: Option<String>,
    timeout: Duration,
    pub retry_pause: Duration,
}

impl Balancer {
    pub fn new(options: &Options) -> Result<Self, String> {
        let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let (Some(access), Some(secret)) = (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"))
        else {
            return Err(
                "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a key that may create a bucket".into()
            );
        };
        let endpoint = |url: &Url| -> Result<Endpoint, String> {
            let tls = (url.scheme() == "https").then(|| tls(url, options.ca_bundle.as_deref()));
            Ok(Endpoint {
                url: url.clone(),
                client: Client::with_keys(&url[Position::BeforeHost..Position::AfterPort], &access, &secret),
                tls: tls.transpose()?,
                avoid_until: Mutex::new(Instant::now()),
                answered: AtomicU64::new(0),
                failed: AtomicU64::new(0),
                passed_over: AtomicU64::new(0),
            })
        };
        Ok(Self {
            endpoints: options.endpoint.iter().map(endpoint).collect::<Result<_, _>>()?,
            token: variable("AWS_SESSION_TOKEN"),
            timeout: Duration::from_secs(options.timeout),
            retry_pause: Duration::from_millis(options.retry_pause),
        })
    }

    pub fn count(&self) -> usize {
        self.endpoints.len()
    }

    /// The name of the endpoint that was used last, given the cursor that [`Self::send`] left.
    pub fn last_used(&self, cursor: usize) -> &str {
        self.endpoints[(cursor + self.count() - 1) % self.count()].name()
    }

    /// Sends a request once, starting at endpoint `cursor`, and moves the cursor past the endpoint that took it.
    pub fn send(&self, cursor: &mut usize, request: &Request) -> Result<Response, Failure> {
        let now = Instant::now();
        let (preferred, avoided): (Vec<usize>, Vec<usize>) = (0..self.count())
            .map(|step| (*cursor + step) % self.count())
            .partition(|at| *self.endpoints[*at].avoid_until() <= now);
        let mut reason = String::new();
        for at in preferred.into_iter().chain(avoided) {
            let (endpoint, began) = (&self.endpoints[at], Instant::now());
            match endpoint.connect(self.timeout) {
                Ok(stream) => {
                    *cursor = at + 1;
                    let result = self.exchange(endpoint, stream, request);
                    if result.is_ok() { &endpoint.answered } else { &endpoint.failed }.fetch_add(1, Relaxed);
                    return result;
                }
                Err(error) => {
                    endpoint.passed_over.fetch_add(1, Relaxed);
                    if began.elapsed() > CONNECT_TIMEOUT / 2 {
                        *endpoint.avoid_until() = Instant::now() + AVOID;
                    }
                    reason = format!("no endpoint accepts connections ({}: {error})", endpoint.name());
                }
            }
        }
        Err(Failure { sent: false, permanent: false, reason })
    }

    /// Repeats a request until it has a usable response or a permanent failure, or until the deadline.
    pub fn send_until(
        &self,
        deadline: Instant,
        mut cursor: usize,
        request: &Request,
    ) -> Result<Response, String> {
        let mut tries = 0;
        loop {
            tries += 1;
            match self.send(&mut cursor, request) {
                Ok(response) => return Ok(response),
                Err(failure) if failure.permanent => return Err(failure.reason),
                Err(failure) if Instant::now() < deadline => drop(failure),
                Err(failure) if !failure.sent || tries >= self.count() => return Err(failure.reason),
                Err(_) => continue,
            }
            thread::park_timeout(Duration::from_millis(200));
        }
    }

    fn exchange(
        &self,
        endpoint: &Endpoint,
        stream: TcpStream,
        request: &Request,
    ) -> Result<Response, Failure> {
        let Request { method, path, query, headers, body } = *request;
        let mut headers = headers.to_vec();
        headers.extend(self.token.as_deref().map(|token| ("x-amz-security-token", token)));
        let result = match &endpoint.tls {
            None => endpoint.client.request_on(stream, method, path, query, &headers, body),
            Some((config, name)) => ClientConnection::new(config.clone(), name.clone())
                .map_err(io::Error::other)
                .and_then(|tls| {
                    endpoint.client.request_on(
                        StreamOwned::new(tls, stream),
                        method,
                        path,
                        query,
                        &headers,
                        body,
                    )
                }),
        };
        let (permanent, reason) = match result {
            Ok(response) if is_usable(&response) => return Ok(response),
            Ok(response) => {
                let detail = [response.elements("Code"), response.elements("Message")].concat().join(": ");
                let detail: String = detail.chars().filter(|c| !c.is_control()).take(200).collect();
                let permanent = response.status < 500 && !matches!(response.status, 408 | 409 | 429);
                (permanent, format!("{} {detail}", response.status))
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                (false, format!("no response within {} s", self.timeout.as_secs()))
            }
            Err(error) if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) => (
                true,
                format!("TLS: {error}. Check the URL, or name your certificate authority with --ca-bundle"),
            ),
            Err(error) => (false, error.to_string()),
        };
        Err(Failure { sent: true, permanent, reason: format!("{}: {}", endpoint.name(), reason.trim_end()) })
    }

    /// The counters of each endpoint since the last call.
    pub fn take_counts(&self) -> Vec<EndpointReport> {
        let report = |endpoint: &Endpoint| EndpointReport {
            url: endpoint.name().to_owned(),
            answered: endpoint.answered.swap(0, Relaxed),
            failed: endpoint.failed.swap(0, Relaxed),
            passed_over: endpoint.passed_over.swap(0, Relaxed),
        };
        self.endpoints.iter().map(report).collect()
    }
}

/// Whether a response says something about the data. A proxy's own 404 page does not.
fn is_usable(response: &Response) -> bool {
    let code = || response.elements("Code").pop().unwrap_or_default();
    match response.status {
        200 | 204 | 412 => true,
        404 => matches!(code().as_str(), "NoSuchKey" | "NoSuchBucket"),
        409 => matches!(code().as_str(), "BucketAlreadyOwnedByYou" | "BucketNotEmpty"),
        _ => false,
    }
}

fn tls(url: &Url, bundle: Option<&Path>) -> Result<(Arc<ClientConfig>, ServerName<'static>), String> {
    let certificates = match bundle {
        None => rustls_native_certs::load_native_certs().certs,
        Some(path) => CertificateDer::pem_file_iter(path)
            .and_then(|certificates| certificates.collect::<Result<Vec<_>, _>>())
            .map_err(|error| format!("cannot read the CA bundle {}: {error}", path.display()))?,
    };
    let mut roots = RootCertStore::empty();
    if roots.add_parsable_certificates(certificates).0 == 0 {
        return Err("found no trusted certificate. Give --ca-bundle a PEM file of certificates".to_owned());
    }
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let host = match url.host() {
        Some(Host::Ipv6(address)) => address.to_string(),
        _ => url.host_str().unwrap_or_default().to_owned(),
    };
    Ok((Arc::new(config), ServerName::try_from(host).map_err(|error| format!("{url}: {error}"))?))
}
