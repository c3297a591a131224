//! Private keys: how they are generated, stored and handed to rustls.

use crate::state::Validity;
use aws_lc_rs::digest::{SHA256, digest};
use holdfast_gateway_common::seal::Seal;
use holdfast_gateway_identity::keyring::{ACME_KEY, Keyring, KeyringError};
use holdfast_net::authority;
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, DnType, KeyPair};
use rustls::{
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::CertifiedKey,
};
use serde::{Deserialize, Serialize};
use thiserror::Error;

#[derive(Debug, Error)]
pub enum KeyError {
    #[error("cannot generate a key or certificate: {0}")]
    Generate(#[from] rcgen::Error),
    #[error("cannot use the certificate with its key: {0}")]
    Rustls(#[from] rustls::Error),
    #[error("the certificate chain is not valid PEM")]
    Chain,
    #[error("cannot decrypt a stored private key: {0}")]
    Keyring(#[from] KeyringError),
    #[error("a stored private key is damaged")]
    Damaged,
}

/// A secret that is encrypted under [`ACME_KEY`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Encrypted {
    version: u32,
    /// In hexadecimal.
    sealed: String,
}

impl Encrypted {
    /// `key` is a result of [`Keyring::newest`].
    pub fn new(key: &(u32, Seal), secret: &[u8]) -> Self {
        Self { version: key.0, sealed: hex::encode(key.1.seal(secret)) }
    }

    pub async fn decrypt(&self, keyring: &Keyring) -> Result<Vec<u8>, KeyError> {
        let seal = keyring.version(ACME_KEY, self.version).await?;
        let sealed = hex::decode(&self.sealed).map_err(|_| KeyError::Damaged)?;
        seal.open(sealed.into()).map(Vec::from).map_err(|_| KeyError::Damaged)
    }
}

/// A new private key in PKCS #8, and its certificate signing request in DER.
pub(crate) fn signing_request(domains: &[String]) -> Result<(Vec<u8>, Vec<u8>), KeyError> {
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new(domains.to_vec())?;
    params.distinguished_name = DistinguishedName::new();
    let request = params.serialize_request(&key)?;
    Ok((key.serialize_der(), request.der().to_vec()))
}

/// Checks that the PEM `chain` belongs to the PKCS #8 `key`.
pub(crate) fn certified(chain: &str, key: Vec<u8>) -> Result<(CertifiedKey, Validity), KeyError> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain.as_bytes()).collect();
    let chain = chain.map_err(|_| KeyError::Chain)?;
    let validity = chain.first().and_then(|leaf| authority::validity(leaf));
    let (not_before, not_after) = validity.ok_or(KeyError::Chain)?;
    let certified = CertifiedKey::from_der(chain, PrivateKeyDer::Pkcs8(key.into()), &default_provider())?;
    Ok((certified, Validity { not_before, not_after }))
}

fn self_signed(params: &CertificateParams) -> Result<CertifiedKey, KeyError> {
    let key = KeyPair::generate()?;
    let certificate = params.self_signed(&key)?.der().clone();
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    // `CertifiedKey::from_der` would refuse the critical extension of a challenge.
    Ok(CertifiedKey::new(vec![certificate], default_provider().key_provider.load_private_key(key)?))
}

/// The certificate that is served until the first order succeeds.
pub(crate) fn temporary(domains: &[String]) -> Result<CertifiedKey, KeyError> {
    let mut params = CertificateParams::new(domains.to_vec())?;
    params.distinguished_name.push(DnType::CommonName, "Holdfast temporary certificate");
    self_signed(&params)
}

/// The response to a TLS-ALPN-01 challenge (RFC 8737, section 3).
pub(crate) fn for_challenge(domain: &str, key_authorization: &str) -> Result<CertifiedKey, KeyError> {
    let mut params = CertificateParams::new(vec![domain.to_owned()])?;
    let hash = digest(&SHA256, key_authorization.as_bytes());
    params.custom_extensions.push(CustomExtension::new_acme_identifier(hash.as_ref()));
    self_signed(&params)
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::{Engine as _, prelude::BASE64_STANDARD};

    #[test]
    fn a_chain_is_accepted_only_with_its_own_key() {
        let made = rcgen::generate_simple_self_signed(vec!["a.test".to_owned()]).unwrap();
        let body = BASE64_STANDARD.encode(made.cert.der());
        let chain = format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n");
        let (_, validity) = certified(&chain, made.signing_key.serialize_der()).unwrap();
        assert!(validity.not_before < validity.not_after);
        let (other_key, _) = signing_request(&["a.test".to_owned()]).unwrap();
        assert!(matches!(certified(&chain, other_key.clone()), Err(KeyError::Rustls(_))));
        assert!(matches!(certified("<html>", other_key), Err(KeyError::Chain)));
    }

    #[test]
    fn a_challenge_certificate_has_the_hash_of_the_key_authorization() {
        let certified = for_challenge("a.test", "token.thumbprint").unwrap();
        let hash = digest(&SHA256, b"token.thumbprint");
        assert!(certified.cert[0].windows(32).any(|bytes| bytes == hash.as_ref()));
    }
}
