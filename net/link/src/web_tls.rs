//! TLS to a web port or a proxy, whose certificate this computer must trust, and its errors in plain words.

use crate::websocket::Duplex;
use rustls::{
    CertificateError, ClientConfig,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
    sign::{CertifiedKey, SingleCertAndKey},
};
use rustls_platform_verifier::BuilderVerifierExt;
use std::{
    fs, io,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
};
use tokio_rustls::TlsConnector;

/// The advice for an address that is probably wrong.
pub const CHECK_ADDRESS: &str = "Check the address at which you open Holdfast in a browser";

/// Loading the trusted certificates is slow, so they are kept until a handshake fails.
static CONFIG: Mutex<Option<Arc<ClientConfig>>> = Mutex::new(None);

/// The PEM files with which this computer identifies itself to a reverse proxy. They are read for each connection, so a renewed
/// certificate needs no restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientCertificate {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl ClientCertificate {
    /// The certificate chain and the key as one PEM text.
    ///
    /// # Errors
    /// If a file cannot be read, or the two do not make a pair.
    pub fn pem(&self) -> io::Result<String> {
        self.load().map(|(pem, _)| pem)
    }

    fn load(&self) -> io::Result<(String, CertifiedKey)> {
        let failed = |path: &PathBuf, why: &str| {
            io::Error::other(format!("cannot use {} for the client certificate: {why}", path.display()))
        };
        let read = |path| {
            let bytes = fs::read(path).map_err(|error| failed(path, &error.to_string()))?;
            holdfast_core::text::decode(&bytes).map_err(|_| {
                failed(path, "it is not a PEM file. Convert a .p12 file with \"openssl pkcs12 -noenc\"")
            })
        };
        let (certificates, key) = (read(&self.certificate)?, read(&self.key)?);
        let chain: Vec<_> =
            CertificateDer::pem_slice_iter(certificates.as_bytes()).map_while(Result::ok).collect();
        if chain.is_empty() {
            return Err(failed(&self.certificate, "it holds no PEM certificate"));
        }
        let secret = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| {
            failed(&self.key, "it holds no private key without a passphrase. Give one with --client-key")
        })?;
        let pair = CertifiedKey::from_der(chain, secret, &aws_lc_rs::default_provider()).map_err(|_| {
            failed(
                &self.key,
                "the key does not belong to the certificate, or the certificate is not X.509 version 3",
            )
        })?;
        Ok((if self.key == self.certificate { key } else { format!("{certificates}\n{key}") }, pair))
    }
}

fn config() -> Result<Arc<ClientConfig>, rustls::Error> {
    let mut kept = CONFIG.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(config) = kept.as_ref() {
        return Ok(config.clone());
    }
    let mut config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_platform_verifier()?
        .with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(kept.insert(Arc::new(config)).clone())
}

/// Runs the handshake with the host `name`. Errors call it `origin`.
pub(crate) async fn connect(
    name: &str,
    origin: &str,
    certificate: Option<&ClientCertificate>,
    stream: Box<dyn Duplex>,
) -> io::Result<Box<dyn Duplex>> {
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    let mut config = config().map_err(io::Error::other)?;
    if let Some(certificate) = certificate {
        Arc::make_mut(&mut config).client_auth_cert_resolver =
            Arc::new(SingleCertAndKey::from(certificate.load()?.1));
    }
    let connector = TlsConnector::from(config);
    let error = match connector.connect(name, stream).await {
        Ok(stream) => return Ok(Box::new(stream)),
        Err(error) => error,
    };
    *CONFIG.lock().unwrap_or_else(PoisonError::into_inner) = None;
    let tls = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    let text = tls.map(|tls| describe_tls(origin, tls));
    Err(text.map_or(error, io::Error::other))
}

/// Explains a failed TLS handshake with the origin `web`.
pub fn describe_tls(web: &str, error: &rustls::Error) -> String {
    if let rustls::Error::InvalidCertificate(error) = error {
        return describe_certificate(error);
    }
    match matches!(error, rustls::Error::InvalidMessage(_)) {
        true => format!(
            "the server does not use HTTPS on this port. If it uses plain HTTP, enter {}",
            web.replacen("https://", "http://", 1)
        ),
        false => format!("the TLS handshake failed. {CHECK_ADDRESS}"),
    }
}

fn describe_certificate(error: &CertificateError) -> String {
    use CertificateError::{
        Expired, ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYet, NotValidYetContext,
        UnknownIssuer,
    };
    if matches!(error, UnknownIssuer) {
        let fix = if cfg!(target_os = "linux") { ", or set SSL_CERT_FILE to its PEM file" } else { "" };
        format!(
            "this computer does not trust the authority that issued the server's certificate. Get the authority's \
             certificate from your administrator and add it to this computer's trusted certificates{fix}"
        )
    } else if matches!(error, NotValidForName | NotValidForNameContext { .. }) {
        format!("the server's certificate is for another host name. {CHECK_ADDRESS}")
    } else if matches!(error, Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. }) {
        "the server's certificate has expired or is not valid yet. Check this computer's clock, or tell your administrator"
            .to_owned()
    } else {
        "this computer does not accept the server's certificate, which may be self-signed or revoked. Ask your \
         administrator, or set HF_LOG=info for details"
            .to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_errors_name_their_cause() {
        for (error, expected) in [
            (CertificateError::UnknownIssuer, "does not trust the authority"),
            (CertificateError::NotValidForName, "another host name"),
            (CertificateError::Expired, "has expired"),
            (CertificateError::Revoked, "does not accept"),
        ] {
            let text = describe_tls("https://files.example.org", &error.into());
            assert!(text.contains(expected), "{text}");
        }
    }
}
