//! Accepts a self-signed server certificate that an administrator has configured as trusted.
//!
//! `openssl req -x509` marks its certificates as authorities, and webpki refuses those for servers.

use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, RootCertStore,
    SignatureScheme, WantsVerifier,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_name,
    },
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject},
    server::ParsedCertificate,
};
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct Verifier {
    webpki: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
}

pub(super) fn config_builder() -> Result<ConfigBuilder<ClientConfig, WantsVerifier>, String> {
    let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()));
    builder.with_safe_default_protocol_versions().map_err(|error| error.to_string())
}

impl Verifier {
    pub(super) fn new(trusted: Vec<CertificateDer<'static>>) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        let webpki =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::new(default_provider()))
                .build();
        Ok(Self { webpki: webpki.map_err(|_| "no PEM certificate was found")?, trusted })
    }

    pub(super) fn of_pem(pem: &str) -> Result<Self, String> {
        Self::new(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten().collect())
    }

    pub(super) fn into_config(self) -> Result<ClientConfig, String> {
        Ok(config_builder()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(self))
            .with_no_client_auth())
    }

    pub(super) fn verify(&self, host: &str, chain: Vec<Vec<u8>>) -> Result<(), String> {
        let chain = Vec::from_iter(chain.into_iter().map(CertificateDer::from));
        let (own, intermediates) = chain.split_first().ok_or("the server sent no certificate")?;
        let name = ServerName::try_from(host).map_err(|error| error.to_string())?;
        self.verify_server_cert(own, intermediates, &name, &[], UnixTime::now())
            .map(drop)
            .map_err(|error| error.to_string())
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let result = self.webpki.verify_server_cert(certificate, intermediates, name, ocsp, now);
        // rustls reports an authority in a server's place as `Other`. webpki checks the validity period before that, and
        // an expired certificate has an error of its own.
        let may_be_authority = matches!(result, Err(Error::InvalidCertificate(CertificateError::Other(_))));
        if may_be_authority && self.trusted.iter().any(|trusted| trusted[..] == certificate[..]) {
            verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
            return Ok(ServerCertVerified::assertion());
        }
        result
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.webpki.verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.webpki.verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.webpki.supported_verify_schemes()
    }
}
