//! Requests of the gateway's own, to services that operators and owners of buckets name.

mod self_signed;

use reqwest::{
    Client, ClientBuilder, NoProxy, Proxy, Url,
    dns::{Addrs, Name, Resolve, Resolving},
    redirect::Policy,
};
use rustls::{ClientConfig, RootCertStore};
use std::{
    error::Error,
    io,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// Set once a client had to be built without CA certificates. Such a client lives as long as the process.
static LACKS_CA_CERTIFICATES: AtomicBool = AtomicBool::new(false);

fn base_builder() -> ClientBuilder {
    Client::builder().redirect(Policy::none()).user_agent("holdfast")
}

fn builder_with_proxy(patience: Duration) -> ClientBuilder {
    base_builder().timeout(patience)
}

fn builder(patience: Duration) -> ClientBuilder {
    builder_with_proxy(patience).no_proxy()
}

/// Builds a client that trusts the host's CAs. On a host without any, the client trusts no CA: `http` works, `https` fails.
fn build(builder: impl Fn() -> ClientBuilder) -> Result<Client, reqwest::Error> {
    // The file can hold a server's self-signed certificate.
    if std::env::var_os("SSL_CERT_FILE").is_some()
        && let Ok(verifier) = self_signed::Verifier::new(rustls_native_certs::load_native_certs().certs)
        && let Ok(config) = verifier.into_config()
    {
        return builder().tls_backend_preconfigured(config).build();
    }
    builder().build().or_else(|_| {
        let client = builder().tls_certs_only([]).build()?;
        LACKS_CA_CERTIFICATES.store(true, Ordering::Relaxed);
        Ok(client)
    })
}

const UNKNOWN_ISSUER: &str = "UnknownIssuer";

/// Fragments of TLS and DNS library errors, and what each means.
const KNOWN_CAUSES: [(&str, &str); 7] = [
    (UNKNOWN_ISSUER, "the server's certificate is not signed by a trusted CA"),
    ("BadSignature", "the server's certificate has a signature that no trusted CA matches"),
    (
        "CaUsedAsEndEntity",
        "the server uses a CA certificate as its own: trust that certificate, or issue it a server certificate",
    ),
    ("NotValidForName", "the server's certificate is for a different host name"),
    ("certificate: Expired", "the server's certificate has expired"),
    ("InvalidContentType", "the server did not answer with TLS: check the URL's scheme and port"),
    ("failed to lookup address", "cannot resolve the host name: check the URL and this host's DNS settings"),
];

/// Translates a known TLS or DNS error into plain words. Other errors are returned unchanged.
pub fn plain_cause(cause: &str) -> String {
    let known = KNOWN_CAUSES.into_iter().find(|(fragment, _)| cause.contains(*fragment));
    known.map_or(cause, |(_, plain)| plain).to_owned()
}

/// Why a request failed, with the fix if CA certificates are the cause. The URL is left out: it may hold a secret.
pub fn explain(error: reqwest::Error) -> String {
    explain_with(error, "restart Holdfast")
}

/// [`explain`] for another program than the server. `reload` says how that program reads its CA certificates again.
pub fn explain_with(error: reqwest::Error, reload: &str) -> String {
    let is_https = error.is_connect() && error.url().is_some_and(|url| url.scheme() == "https");
    let error = error.without_url();
    let causes = std::iter::successors(Some(&error as &dyn Error), |&error| error.source());
    let cause = causes.last().map(ToString::to_string).unwrap_or_default();
    let is_unknown_issuer = cause.contains(UNKNOWN_ISSUER);
    let cause = plain_cause(&cause);
    if is_https && LACKS_CA_CERTIFICATES.load(Ordering::Relaxed) {
        format!(
            "{cause}. This host has no CA certificates, so it cannot use https. Install the ca-certificates package \
             or set SSL_CERT_FILE to a PEM file, then {reload}"
        )
    } else if is_https && is_unknown_issuer {
        format!(
            "{cause}. Add the server's CA to this host's CA certificates or to SSL_CERT_FILE, then {reload}"
        )
    } else {
        cause
    }
}

/// A client that follows no redirects, takes nobody's proxy, and waits so long for a whole answer.
///
/// # Errors
/// If TLS cannot be set up. Missing CA certificates are not an error here: see [`explain`].
pub fn client(patience: Duration) -> Result<Client, reqwest::Error> {
    build(|| builder(patience))
}

/// The same, which trusts only the PEM certificates in `ca`.
///
/// # Errors
/// If `ca` holds no usable certificate.
pub fn client_with_only_ca(patience: Duration, ca: &str) -> Result<Client, String> {
    build_with_only_ca(builder(patience), ca)
}

fn build_with_only_ca(builder: ClientBuilder, ca: &str) -> Result<Client, String> {
    builder
        .tls_backend_preconfigured(self_signed::Verifier::of_pem(ca)?.into_config()?)
        .build()
        .map_err(explain)
}

/// The same, which reaches public addresses alone: what names lead to is chosen by strangers.
///
/// # Errors
/// See [`client`].
pub fn public_client(patience: Duration) -> Result<Client, reqwest::Error> {
    build(|| builder(patience).https_only(true).dns_resolver(Arc::new(Public)))
}

/// A client for the service at `url`, through the proxy that the environment names unless the service is on this host.
/// With `ca`, it trusts only those PEM certificates.
///
/// # Errors
/// See [`client`] and [`client_with_only_ca`].
pub fn client_with_proxy(patience: Duration, url: &str, ca: Option<&str>) -> Result<Client, String> {
    let start = if is_loopback(url) { builder } else { builder_with_proxy };
    match ca {
        Some(ca) => build_with_only_ca(start(patience), ca),
        None => build(|| start(patience)).map_err(explain),
    }
}

/// A client for the identity provider and for the token of the mail server.
///
/// # Errors
/// If its proxy is not valid, or TLS cannot be set up.
pub fn sign_on_client(patience: Duration) -> Result<Client, String> {
    with_own_proxy("HOLDFAST_SIGN_ON_PROXY", || builder_with_proxy(patience))
}

/// A client for S3 stores, without a time limit.
pub(crate) fn store_client() -> Result<Client, String> {
    with_own_proxy("HOLDFAST_S3_PROXY", base_builder)
}

/// Uses only the proxy in the variable `name`: `HTTPS_PROXY` is often set for other purposes, and must not divert data or tokens.
fn with_own_proxy(name: &str, start: impl Fn() -> ClientBuilder) -> Result<Client, String> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    let Some(address) = variable(name) else { return build(|| start().no_proxy()).map_err(explain) };
    let url = Url::parse(&address).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
    // The address may hold a password, so the error does not repeat it.
    let proxy = url.and_then(|url| Proxy::all(url).ok());
    let proxy = proxy.ok_or(format!(
        "{name} is not valid: use http://[USER:PASSWORD@]HOST:PORT, with a percent-encoded password"
    ))?;
    let listed = variable("NO_PROXY").or_else(|| variable("no_proxy")).unwrap_or_default();
    let proxy = proxy.no_proxy(NoProxy::from_string(&format!("localhost,127.0.0.0/8,::1,{listed}")));
    build(|| start().proxy(proxy.clone())).map_err(explain)
}

fn is_loopback(url: &str) -> bool {
    let Ok(url) = Url::parse(url) else { return false };
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// TLS for protocols other than HTTP. It trusts the certificates in `ca`, or the host's CAs if that is empty.
/// A server may present one of the certificates in `ca` as its own.
///
/// # Errors
/// If `ca` holds no PEM certificate.
pub async fn tls_config(ca: &str) -> Result<ClientConfig, String> {
    if !ca.is_empty() {
        return self_signed::Verifier::of_pem(ca)?.into_config();
    }
    tokio::task::spawn_blocking(host_tls_config).await.map_err(|error| error.to_string())?
}

/// Blocks while it reads the host's CA certificates.
fn host_tls_config() -> Result<ClientConfig, String> {
    match self_signed::Verifier::new(rustls_native_certs::load_native_certs().certs) {
        Ok(verifier) => verifier.into_config(),
        // Connections without TLS must work on a host that has no CAs.
        Err(_) => Ok(self_signed::config_builder()?
            .with_root_certificates(RootCertStore::empty())
            .with_no_client_auth()),
    }
}

/// Checks the certificates that `host` has presented as [`tls_config`] does, for a library that takes no verifier.
///
/// # Errors
/// If `ca` does not vouch for them.
pub fn verify_chain(ca: &str, host: &str, chain: Vec<Vec<u8>>) -> Result<(), String> {
    self_signed::Verifier::of_pem(ca)?.verify(host, chain).map_err(|cause| plain_cause(&cause))
}

/// Whether a URL is one for [`public_client`]: its resolver is not asked about addresses.
pub fn may_be_public(url: &str) -> bool {
    let Ok(url) = Url::parse(url) else { return false };
    let host = url.host_str().unwrap_or_default();
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    // A name is looked up, and judged by where it leads.
    url.scheme() == "https" && !host.is_empty() && address.map_or(true, is_public)
}

/// Whether an address is neither this host's nor its network's.
fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(v4) => {
            let [a, b, ..] = v4.octets();
            let shared = a == 100 && (64..128).contains(&b);
            !(v4.is_loopback()
                || v4.is_private()
                || v4.is_link_local()
                || v4.is_multicast()
                || v4.is_broadcast()
                || a == 0
                || a >= 240
                || shared)
        }
        IpAddr::V6(v6) => {
            let first = v6.segments()[0];
            let local = first & 0xfe00 == 0xfc00 || first & 0xffc0 == 0xfe80;
            // Through these an address of version 4 may be meant.
            let translated = first == 0x2002 || first == 0x0064;
            !(v6.is_loopback() || v6.is_unspecified() || v6.is_multicast() || local || translated)
        }
    }
}

struct Public;

impl Resolve for Public {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let found = tokio::net::lookup_host((name.as_str(), 0)).await?;
            let public: Vec<SocketAddr> = found.filter(|address| is_public(address.ip())).collect();
            match public.is_empty() {
                true => Err(io::Error::other("the host name does not resolve to a public address").into()),
                false => Ok(Box::new(public.into_iter()) as Addrs),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_errors_are_translated_and_other_errors_are_kept() {
        use rustls::{CertificateError, InvalidMessage};
        let plain = |error: rustls::Error| plain_cause(&error.to_string());
        assert_eq!(
            plain(CertificateError::UnknownIssuer.into()),
            "the server's certificate is not signed by a trusted CA"
        );
        assert!(plain(InvalidMessage::InvalidContentType.into()).contains("did not answer with TLS"));
        assert_eq!(plain_cause("Connection refused"), "Connection refused");
    }

    #[test]
    fn the_neighbourhood_is_not_public() {
        for address in [
            "127.0.0.1",
            "10.1.2.3",
            "192.168.0.1",
            "172.16.0.1",
            "169.254.169.254",
            "0.0.0.0",
            "100.64.0.1",
            "::1",
            "fe80::1",
            "fd00::1",
            "::ffff:127.0.0.1",
            "::",
            "224.0.0.1",
            "255.255.255.255",
            "64:ff9b::7f00:1",
        ] {
            assert!(!is_public(address.parse().expect("an address")), "{address}");
        }
        assert!(
            is_public(IpAddr::from([192, 0, 66, 1]))
                && is_public("2606:4700::1".parse().expect("an address"))
        );
        assert!(may_be_public("https://example.org/x") && may_be_public("https://192.0.66.1/"));
        for url in
            ["http://example.org/", "https://127.0.0.1/", "https://[::1]/", "https://0x7f000001/", "nonsense"]
        {
            assert!(!may_be_public(url), "{url}");
        }
    }
}
