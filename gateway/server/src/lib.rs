//! The gateway's HTTP listeners: connections, TLS, limits, and routing to the front ends.

mod acme_http;
mod connections;
mod idle;
mod listener;
mod local_s3;
mod metrics_page;
mod minio;
mod minio_health;
mod patience;
mod responses;
mod routes;
mod streams;
mod sync_tunnel;
mod ticket;
mod tls;
mod traces;
mod web_routes;

pub use acme_http::serve_acme_http;
pub use connections::{Doorway, Services, serve};
pub use holdfast_gateway_common::{
    BasePath,
    proxy::{AddressRange, Proxies, ProxyHeaders},
};
pub use holdfast_gateway_nextcloud::Nextcloud;
pub use holdfast_gateway_web::{AdminApi, AdminCall, Endpoints, WebApp};
pub use idle::IDLE_TIMEOUT;
pub use listener::listen;
pub use local_s3::LocalS3;
pub use metrics_page::{Probe, Probes, serve_metrics};
pub use minio::{MINIO_BODY_MAX, MinioAdmin, MinioRoutes};
pub use minio_health::{Availability, AvailabilityCheck};
pub use s3s::Body;
pub use ticket::served_per_address;
pub use tls::{DoorTls, TlsError, TlsFiles};
