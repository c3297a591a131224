//! AWS-LC uses the vector AES instructions only with AVX-512, and *ring* uses them with AVX2. AMD's Zen 3 and Intel's recent
//! desktop processors have only the latter.

use rustls::crypto::{CryptoProvider, aws_lc_rs, ring};

pub fn is_ring_faster() -> bool {
    is_x86_feature_detected!("vaes")
        && is_x86_feature_detected!("vpclmulqdq")
        && !is_x86_feature_detected!("avx512f")
}

pub fn with_aes_gcm_of_ring() -> CryptoProvider {
    let faster = [ring::cipher_suite::TLS13_AES_128_GCM_SHA256, ring::cipher_suite::TLS13_AES_256_GCM_SHA384];
    let mut provider = aws_lc_rs::default_provider();
    for suite in &mut provider.cipher_suites {
        if let Some(replacement) = faster.iter().find(|other| other.suite() == suite.suite()) {
            *suite = *replacement;
        }
    }
    provider
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::{
        CipherSuite, ClientConfig, RootCertStore, ServerConfig,
        pki_types::{PrivateKeyDer, ServerName},
    };
    use std::sync::Arc;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    /// Connects with one suite, and sends several records from the client to the server.
    async fn check(mut client: CryptoProvider, server: CryptoProvider, suite: CipherSuite) {
        let made = rcgen::generate_simple_self_signed(vec!["host".to_owned()]).expect("a certificate");
        let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
        let server = ServerConfig::builder_with_provider(Arc::new(server))
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key)
            .expect("the key matches");
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).expect("a root");
        client.cipher_suites.retain(|offered| offered.suite() == suite);
        let client = ClientConfig::builder_with_provider(Arc::new(client))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("versions")
            .with_root_certificates(roots)
            .with_no_client_auth();
        let (near, far) = tokio::io::duplex(1 << 20);
        let name = ServerName::try_from("host").expect("a name");
        let connecting = TlsConnector::from(Arc::new(client)).connect(name, near);
        let accepting = TlsAcceptor::from(Arc::new(server)).accept(far);
        let (mut near, mut far) = tokio::try_join!(connecting, accepting).expect("a handshake");
        let (sent, mut received) = (vec![7; 100_000], vec![0; 100_000]);
        near.write_all(&sent).await.expect("the bytes are written");
        near.flush().await.expect("the bytes are sent");
        far.read_exact(&mut received).await.expect("the bytes arrive");
        assert_eq!(received, sent);
    }

    #[tokio::test]
    async fn hosts_with_different_implementations_understand_each_other() {
        for suite in [CipherSuite::TLS13_AES_128_GCM_SHA256, CipherSuite::TLS13_AES_256_GCM_SHA384] {
            check(with_aes_gcm_of_ring(), aws_lc_rs::default_provider(), suite).await;
            check(aws_lc_rs::default_provider(), with_aes_gcm_of_ring(), suite).await;
        }
    }
}
