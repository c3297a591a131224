//! Facts about a client connection and a request that every front end records.

use std::net::SocketAddr;

/// Where a connection comes from, and whether it is encrypted. What headers say of it is not believed.
#[derive(Debug, Clone, Copy)]
pub struct Peer {
    pub address: SocketAddr,
    /// The version of TLS, such as `1.3`.
    pub tls: Option<&'static str>,
}

impl Peer {
    pub fn is_secure(&self) -> bool {
        self.tls.is_some()
    }
}

/// By what a request is found in a log, and the gateway whose log that is: `x-amz-request-id` and `x-amz-id-2`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RequestIds {
    pub request: String,
    pub gateway: String,
}
