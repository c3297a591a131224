//! Facts about a client connection and a request that every front end records.

use hyper::http::Extensions;
use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock},
};

/// The client of a request, and whether its connection is encrypted. Behind a [trusted proxy](crate::proxy) these are the facts
/// that the proxy reports. Policies, rate limits, cookies and logs all read them here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer {
    /// The port is 0 if a proxy does not report it.
    pub address: SocketAddr,
    pub tls: Option<Tls>,
}

impl Peer {
    /// The admin API, when it reads or changes a bucket's setting in its own process. No connection has this address.
    pub const ADMIN_API: Self = Self {
        address: SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::UNSPECIFIED), 0),
        tls: Some(Tls::AtProxy),
    };
}

/// What is known of a client's TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tls {
    /// Such as `1.3`.
    Version(&'static str),
    /// A proxy terminated it and did not report the version.
    AtProxy,
}

impl Peer {
    pub fn is_secure(&self) -> bool {
        self.tls.is_some()
    }

    pub fn tls_version(&self) -> Option<&'static str> {
        match self.tls? {
            Tls::Version(version) => Some(version),
            Tls::AtProxy => None,
        }
    }
}

/// A request extension that receives the name of the request's operation, for metrics.
#[derive(Debug, Clone, Default)]
pub struct Operation(Arc<OnceLock<Box<str>>>);

impl Operation {
    pub fn named(name: &str) -> Self {
        Self(Arc::new(OnceLock::from(Box::from(name))))
    }

    /// Names a request's operation; the first name stays. A name is a metric label, so it must not be the client's text.
    pub fn set(extensions: &Extensions, name: &str) {
        if let Some(Self(slot)) = extensions.get() {
            slot.get_or_init(|| name.into());
        }
    }

    /// `Unknown` if the request was refused before its operation was identified.
    pub fn name(&self) -> &str {
        self.0.get().map_or("Unknown", |name| name)
    }
}

/// A response extension for a body that has no end of its own. The listener ends it when the server stops.
#[derive(Debug, Clone, Copy)]
pub struct Endless;

/// By what a request is found in a log, and the gateway whose log that is: `x-amz-request-id` and `x-amz-id-2`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RequestIds {
    pub request: String,
    pub gateway: String,
}
