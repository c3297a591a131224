//! TLS of the S3 and web ports. The certificate comes from PEM files or from ACME, and changes without a restart.

use arc_swap::ArcSwap;
use holdfast_boxed::boxed;
use holdfast_gateway_acme::Acme;
use rustls::{
    ServerConfig,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::{Acceptor, ClientHello, ResolvesServerCert},
    sign::{CertifiedKey, SingleCertAndKey},
};
use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};
use thiserror::Error;
use tokio::{
    io::{AsyncWriteExt, BufReader},
    net::TcpStream,
};
use tokio_rustls::{LazyConfigAcceptor, TlsAcceptor, server::TlsStream};

/// The TLS library reads 4 KiB at a time. A buffer of this size saves an upload most of those system calls.
const READ_BYTES: usize = 64 << 10;

/// How often the files are checked for changes.
const RELOAD_INTERVAL: Duration = Duration::from_secs(2);

const HTTP_PROTOCOLS: &[&[u8]] = &[b"h2", b"http/1.1"];

/// The protocol that a CA asks for when it validates a TLS-ALPN-01 challenge (RFC 8737).
const ACME_PROTOCOL: &[u8] = b"acme-tls/1";

/// The PEM files of a certificate and its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// The server's certificate, followed by the intermediates.
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// Why TLS cannot be set up.
#[derive(Debug, Error)]
pub enum TlsError {
    #[error("cannot read the PEM file {0}: {1}")]
    Pem(PathBuf, rustls::pki_types::pem::Error),
    #[error("{0} contains no PEM certificate")]
    Empty(PathBuf),
    #[error("cannot use the certificate {0} with its key: {1}")]
    Rustls(PathBuf, rustls::Error),
    #[error("cannot set up TLS: {0}")]
    Setup(rustls::Error),
}

fn read(files: &TlsFiles) -> Result<CertifiedKey, TlsError> {
    let pem = |path: &Path| {
        let path = path.to_owned();
        move |error| TlsError::Pem(path, error)
    };
    let chain = CertificateDer::pem_file_iter(&files.certificate).map_err(pem(&files.certificate))?;
    let chain: Vec<_> = chain.collect::<Result<_, _>>().map_err(pem(&files.certificate))?;
    if chain.is_empty() {
        return Err(TlsError::Empty(files.certificate.clone()));
    }
    let key = PrivateKeyDer::from_pem_file(&files.key).map_err(pem(&files.key))?;
    CertifiedKey::from_der(chain, key, &aws_lc_rs::default_provider())
        .map_err(|error| TlsError::Rustls(files.certificate.clone(), error))
}

fn modified(files: &TlsFiles) -> [Option<SystemTime>; 2] {
    [&files.certificate, &files.key]
        .map(|path| std::fs::metadata(path).and_then(|found| found.modified()).ok())
}

enum Source {
    Files { files: TlsFiles, current: ArcSwap<CertifiedKey> },
    Acme(Acme),
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").finish_non_exhaustive()
    }
}

impl ResolvesServerCert for Source {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(match self {
            Self::Files { current, .. } => current.load_full(),
            Self::Acme(acme) => acme.certificate(),
        })
    }
}

fn server_config(
    resolver: Arc<dyn ResolvesServerCert>,
    protocols: &[&[u8]],
) -> Result<Arc<ServerConfig>, TlsError> {
    let config = ServerConfig::builder_with_provider(Arc::new(holdfast_net_crypto::provider()))
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])
        .map_err(TlsError::Setup)?;
    let mut config = config.with_no_client_auth().with_cert_resolver(resolver);
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    Ok(Arc::new(config))
}

/// The domain that a CA wants to validate, if this is its handshake.
fn challenged_domain(hello: &ClientHello<'_>) -> Option<String> {
    let is_challenge = hello.alpn()?.eq([ACME_PROTOCOL]);
    hello.server_name().filter(|_| is_challenge).map(str::to_owned)
}

/// TLS with a certificate that may change. Open connections are not affected by a change.
#[derive(Clone)]
pub struct DoorTls {
    config: Arc<ServerConfig>,
    source: Arc<Source>,
}

impl DoorTls {
    /// Reads the files.
    ///
    /// # Errors
    /// If they cannot be read, or the key does not match the certificate.
    pub fn new(files: TlsFiles) -> Result<Self, TlsError> {
        Self::with_source(Source::Files { current: ArcSwap::from_pointee(read(&files)?), files })
    }

    /// Serves the certificate of `acme`, and answers its TLS-ALPN-01 challenges.
    ///
    /// # Errors
    /// If the TLS library cannot be set up.
    pub fn with_acme(acme: Acme) -> Result<Self, TlsError> {
        Self::with_source(Source::Acme(acme))
    }

    fn with_source(source: Source) -> Result<Self, TlsError> {
        let source = Arc::new(source);
        Ok(Self { config: server_config(source.clone(), HTTP_PROTOCOLS)?, source })
    }

    /// Runs the handshake. Returns `None` if it fails, or if the connection was a CA's validation.
    #[boxed]
    pub(crate) async fn accept(&self, stream: TcpStream) -> Option<TlsStream<BufReader<TcpStream>>> {
        let stream = BufReader::with_capacity(READ_BYTES, stream);
        let Source::Acme(acme) = &*self.source else {
            return TlsAcceptor::from(self.config.clone()).accept(stream).await.ok();
        };
        let handshake = LazyConfigAcceptor::new(Acceptor::default(), stream).await.ok()?;
        let domain = challenged_domain(&handshake.client_hello());
        let Some(domain) = domain else { return handshake.into_stream(self.config.clone()).await.ok() };
        let certificate = SingleCertAndKey::from(acme.tls_challenge(&domain).await?);
        let config = server_config(Arc::new(certificate), &[ACME_PROTOCOL]).ok()?;
        let mut stream = handshake.into_stream(config).await.ok()?;
        // The CA may have closed the connection first.
        let _either = stream.shutdown().await;
        None
    }

    /// Reloads the files when they change, until the future is dropped. With ACME it returns at once.
    pub async fn follow(self) {
        let Source::Files { files, current } = &*self.source else { return };
        let mut seen = modified(files);
        let mut ticks = tokio::time::interval(RELOAD_INTERVAL);
        loop {
            ticks.tick().await;
            let now = modified(files);
            if now == seen {
                continue;
            }
            match read(files) {
                Ok(key) => {
                    current.store(Arc::new(key));
                    seen = now;
                    tracing::info!(certificate = %files.certificate.display(), "TLS certificate reloaded");
                }
                // One file may be replaced before the other, so the next tick tries again.
                Err(error) => {
                    tracing::warn!(%error, "cannot reload the TLS certificate: keeping the previous one")
                }
            }
        }
    }
}
