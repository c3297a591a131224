//! The gateway's HTTP listeners: connections, TLS, limits, and routing to the front ends.

mod connections;
mod listener;
mod metrics_page;
mod patience;
mod routes;
mod streams;
mod tls;

pub use connections::{Doorway, serve};
pub use listener::listen;
pub use metrics_page::serve_metrics;
pub use tls::{DoorTls, TlsError, TlsFiles};
