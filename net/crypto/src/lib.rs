//! Chooses the implementation of TLS's ciphers for this processor.

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod vaes;

use rustls::{
    CipherSuite,
    crypto::{CryptoProvider, aws_lc_rs},
};
use std::sync::Arc;

/// AWS-LC, except for the AES-GCM suites of TLS 1.3 on processors where those of *ring* are faster. Peers see no difference.
pub fn provider() -> CryptoProvider {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    if vaes::is_ring_faster() {
        return vaes::with_aes_gcm_of_ring();
    }
    aws_lc_rs::default_provider()
}

/// The provider for Holdfast's own protocols. It prefers AES-128, which has ten rounds instead of fourteen.
pub fn bulk_provider() -> Arc<CryptoProvider> {
    let mut provider = provider();
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
}
