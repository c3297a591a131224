//! Who is who: certificates, and what they say.

use crate::fence::Fence;
use crate::{
    authority::{self, host_name, role_name},
    transport::{FOREIGN, Tcp, Transport},
    verifier::{Pinned, Undated},
};
use arc_swap::ArcSwap;
use holdfast_core::{
    ids::HostId,
    roles::{Role, Roles},
};
use holdfast_net_crypto::bulk_provider;
use rustls::{
    ClientConfig, RootCertStore, ServerConfig, SignatureScheme,
    client::{ResolvesClientCert, danger::ServerCertVerifier},
    pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime},
    server::{ClientHello, ResolvesServerCert, WebPkiClientVerifier},
    sign::CertifiedKey,
    version::TLS13,
};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use thiserror::Error;
use tokio::sync::watch;

/// A host's identity cannot be used.
#[derive(Debug, Error)]
pub enum TlsError {
    #[error("a certificate or key cannot be used: {0}")]
    Certificate(String),
    #[error("TLS cannot be set up: {0}")]
    Rustls(#[from] rustls::Error),
}

/// Whom a caller wants to reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    Host(HostId),
    /// Any host that has the role.
    Any(Role),
}

impl Target {
    /// What the certificate must say.
    pub(crate) fn name(self) -> String {
        match self {
            Self::Host(host) => host_name(host),
            Self::Any(role) => role_name(role),
        }
    }

    pub(crate) fn server_name(self) -> Result<ServerName<'static>, TlsError> {
        ServerName::try_from(self.name()).map_err(|error| TlsError::Certificate(error.to_string()))
    }
}

/// Who calls, as the certificate says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    Host {
        host: HostId,
        roles: Roles,
    },
    /// Without a certificate: it may join.
    Stranger,
}

impl Caller {
    pub fn has(&self, role: Role) -> bool {
        match self {
            Self::Host { roles, .. } => roles.has(role),
            Self::Stranger => false,
        }
    }

    pub fn host(&self) -> Option<HostId> {
        match self {
            Self::Host { host, .. } => Some(*host),
            Self::Stranger => None,
        }
    }

    /// Reads a certificate whose signature was verified.
    pub(crate) fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let certificate = webpki::EndEntityCert::try_from(certificate).ok()?;
        let (mut host, mut roles) = (None, Roles::NONE);
        for name in certificate.valid_dns_names() {
            if let Some(number) = name.strip_prefix("host-").and_then(|name| name.strip_suffix(".holdfast")) {
                host = number.parse().ok().map(HostId);
            } else if let Some(role) = name.strip_suffix(".role.holdfast") {
                roles = roles.with(role.parse().ok()?);
            }
        }
        Some(Self::Host { host: host?, roles })
    }
}

/// A private key and its certificate, which are exchanged while connections are served.
#[derive(Debug)]
struct Own(ArcSwap<CertifiedKey>);

impl ResolvesServerCert for Own {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.load_full())
    }
}

impl ResolvesClientCert for Own {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.0.load_full())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// One process's side of mutual TLS. Clones share the identity.
#[derive(Clone)]
pub struct Tls {
    configs: watch::Sender<Arc<Configs>>,
    /// What carries it.
    pub(crate) transport: Arc<dyn Transport>,
    pub fence: Fence,
}

/// All that depends on the authority. That includes the caches from which sessions are resumed without a certificate.
pub(crate) struct Configs {
    authority: Vec<u8>,
    own: Arc<Own>,
    pub server: Arc<ServerConfig>,
    /// For callers that are no hosts: HTTP.
    pub anybody: Arc<ServerConfig>,
    pub client: Arc<ClientConfig>,
}

fn certified(key: &[u8], certificate: &[u8], authority: &[u8]) -> Result<Arc<CertifiedKey>, TlsError> {
    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.to_vec()));
    let key = bulk_provider().key_provider.load_private_key(key)?;
    // The authority comes along, for those who join and know only its hash.
    let chain = [certificate, authority].map(|der| CertificateDer::from(der.to_vec()));
    let certified = CertifiedKey::new(chain.to_vec(), key);
    certified.keys_match()?;
    Ok(Arc::new(certified))
}

impl Configs {
    fn new(key: &[u8], certificate: &[u8], authority: &[u8]) -> Result<Self, TlsError> {
        let own = Arc::new(Own(ArcSwap::new(certified(key, certificate, authority)?)));
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from(authority.to_vec()))?;
        let pinned = Pinned { authority: Some(Sha256::digest(authority).into()), mismatch: FOREIGN };
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), bulk_provider())
            .allow_unauthenticated()
            .build()
            .map_err(|error| TlsError::Certificate(error.to_string()))?;
        let server = ServerConfig::builder_with_provider(bulk_provider())
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(Arc::new(Undated(verifier)))
            .with_cert_resolver(own.clone());
        let anybody = ServerConfig::builder_with_provider(bulk_provider())
            .with_protocol_versions(&[&TLS13])?
            .with_no_client_auth()
            .with_cert_resolver(own.clone());
        let client = ClientConfig::builder_with_provider(bulk_provider())
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(pinned))
            .with_client_cert_resolver(own.clone());
        let (server, anybody) = (Arc::new(server), Arc::new(anybody));
        Ok(Self { authority: authority.to_vec(), own, server, anybody, client: Arc::new(client) })
    }
}

impl Tls {
    /// # Errors
    /// Where key and certificates do not belong together.
    pub fn new(key: &[u8], certificate: &[u8], authority: &[u8]) -> Result<Self, TlsError> {
        Configs::new(key, certificate, authority).map(Self::of)
    }

    fn of(configs: Configs) -> Self {
        Self {
            configs: watch::Sender::new(Arc::new(configs)),
            transport: Arc::new(Tcp),
            fence: Fence::default(),
        }
    }

    pub(crate) fn configs(&self) -> Arc<Configs> {
        self.configs.borrow().clone()
    }

    /// The host that the own certificate names.
    pub fn host(&self) -> Option<HostId> {
        Caller::of(self.configs().own.0.load().cert.first()?)?.host()
    }

    /// The certificate of the trusted authority, DER.
    pub fn authority(&self) -> Vec<u8> {
        self.configs().authority.clone()
    }

    /// Checks that other hosts would accept these as the identity of `host`.
    ///
    /// # Errors
    /// If the certificate is for another key or host, or from another authority.
    pub fn check(host: HostId, key: &[u8], certificate: &[u8], authority: &[u8]) -> Result<(), TlsError> {
        let (chain, name) =
            (&certified(key, certificate, authority)?.cert, Target::Host(host).server_name()?);
        let verifier = Pinned { authority: None, mismatch: FOREIGN };
        verifier.verify_server_cert(&chain[0], &chain[1..], &name, &[], UnixTime::now())?;
        Ok(())
    }

    /// Completes when the authority is replaced after this call. Call it before the handshake of the connection that it ends.
    pub(crate) fn until_replaced(&self) -> impl Future<Output = ()> + use<> {
        let mut configs = self.configs.subscribe();
        async move {
            if configs.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// The same identity over another transport.
    #[must_use]
    pub fn over(self, transport: Arc<dyn Transport>) -> Self {
        Self { transport, ..self }
    }

    /// Takes another certificate for connections from now on. Another authority also ends all open connections to hosts.
    ///
    /// # Errors
    /// As [`Tls::new`].
    pub fn renew(&self, key: &[u8], certificate: &[u8], authority: &[u8]) -> Result<(), TlsError> {
        let configs = self.configs();
        if configs.authority == authority {
            configs.own.0.store(certified(key, certificate, authority)?);
        } else {
            self.configs.send_replace(Arc::new(Configs::new(key, certificate, authority)?));
        }
        Ok(())
    }

    pub(crate) fn connector(
        &self,
        target: Target,
    ) -> Result<(tokio_rustls::TlsConnector, ServerName<'static>), TlsError> {
        Ok((self.configs().client.clone().into(), target.server_name()?))
    }
}

/// A join token: the hash of the authority, so that whoever joins knows whom it speaks with, and a secret that is used
/// once. Written `hf1.HASH.SECRET`, in hexadecimal.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret {
    authority: [u8; 32],
    pub secret: String,
}

impl Secret {
    pub fn new(authority: &[u8], secret: [u8; 32]) -> Self {
        Self { authority: Sha256::digest(authority).into(), secret: hex::encode(secret) }
    }

    /// Whether the token is for the cluster that has this authority certificate.
    pub fn is_for(&self, authority: &[u8]) -> bool {
        Sha256::digest(authority)[..] == self.authority
    }
}

impl std::fmt::Display for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "hf1.{}.{}", hex::encode(self.authority), self.secret)
    }
}

impl std::str::FromStr for Secret {
    type Err = TlsError;

    fn from_str(text: &str) -> Result<Self, TlsError> {
        let wrong = || {
            TlsError::Certificate("the join token must have the form hf1.HASH.SECRET: copy the whole token from `holdfast cluster token create`".to_owned())
        };
        let mut parts = text.trim().split('.');
        let (Some("hf1"), Some(hash), Some(secret), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(wrong());
        };
        let mut authority = [0; 32];
        hex::decode_to_slice(hash, &mut authority).map_err(|_| wrong())?;
        if secret.len() != 64 || !secret.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(wrong());
        }
        Ok(Self { authority, secret: secret.to_owned() })
    }
}

/// The TLS of a host that is not in the cluster yet: without a certificate, and with the authority's hash to know a
/// metadata member by.
///
/// # Errors
/// Where TLS cannot be set up.
pub fn join_client(secret: &Secret) -> Result<Tls, TlsError> {
    client_without_identity(Some(secret.authority))
}

/// As [`join_client`], but it accepts any authority. The caller must authenticate every answer in another way, and send
/// no secret.
///
/// # Errors
/// If TLS cannot be set up.
pub fn unauthenticated_client() -> Result<Tls, TlsError> {
    client_without_identity(None)
}

fn client_without_identity(authority: Option<[u8; 32]>) -> Result<Tls, TlsError> {
    // A key pair that is never shown: servers are told nothing about who calls.
    let throwaway = authority::make("nobody")?;
    let configs = Configs::new(&throwaway.key, &throwaway.certificate, &throwaway.certificate)?;
    let client = ClientConfig::builder_with_provider(bulk_provider())
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Pinned {
            authority,
            mismatch: "the token is for another cluster than this host's, or from before its keys were replaced",
        }))
        .with_no_client_auth();
    Ok(Tls::of(Configs { client: Arc::new(client), ..configs }))
}
