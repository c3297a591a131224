//! The ports that a host serves its clients on.

use crate::system::{SystemError, io_at};
use holdfast_client_link::Bound;
use holdfast_core::roles::Role;
use holdfast_server_config::{acme::HttpListen, host::HostConfig};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use tokio::net::TcpListener;

/// The listeners of a host's roles.
pub struct Ports {
    pub s3: Option<TcpListener>,
    pub sync: Option<Bound>,
    pub web: Option<TcpListener>,
    /// For ACME's HTTP-01 challenges.
    pub acme_http: Option<TcpListener>,
    pub admin: Option<TcpListener>,
    pub metrics: TcpListener,
}

/// The context of an error in listening, with the setting that avoids it.
pub fn listening(key: &str, address: SocketAddr) -> String {
    let flag = key.replace('_', "-");
    format!(
        "cannot listen on {address} (choose another address with --{flag}, or `{key}` in the configuration file)"
    )
}

impl Ports {
    /// # Errors
    /// If a port is in use, or the TLS certificate cannot be read.
    pub fn bind(config: &HostConfig) -> Result<Self, SystemError> {
        let tcp =
            |key, address| holdfast_gateway_server::listen(address).map_err(io_at(listening(key, address)));
        let sync = |address| Bound::to(address).map_err(io_at(listening("sync", address)));
        let (gateway, meta) = (config.roles.has(Role::Gateway), config.roles.has(Role::Meta));
        if gateway {
            config.door.open(None, config.resources.budgets().http_connections)?;
        }
        Ok(Self {
            s3: gateway.then(|| tcp("s3", config.s3)).transpose()?,
            metrics: tcp("metrics", config.metrics)?,
            sync: config.sync.filter(|_| gateway).map(sync).transpose()?,
            admin: config.admin.filter(|_| meta).map(|address| tcp("admin", address)).transpose()?,
            // Last, so that a default address never takes a port that another setting asks for.
            web: match config.web.filter(|_| gateway) {
                Some(web) if web.is_default => optional_web(config, web.address),
                Some(web) => Some(tcp("web", web.address)?),
                None => None,
            },
            acme_http: match config.door.acme.as_ref().filter(|_| gateway).map(|acme| acme.http) {
                Some(HttpListen::Default) => optional_acme_http(),
                Some(HttpListen::At(address)) => Some(tcp("acme_http_listen", address)?),
                Some(HttpListen::Off) | None => None,
            },
        })
    }
}

/// Port 80 for IPv6 and IPv4, or for IPv4 alone on a host without IPv6.
fn optional_acme_http() -> Option<TcpListener> {
    let listener = holdfast_gateway_server::listen((Ipv6Addr::UNSPECIFIED, 80).into())
        .or_else(|_| holdfast_gateway_server::listen((Ipv4Addr::UNSPECIFIED, 80).into()));
    if let Err(error) = &listener {
        tracing::warn!(%error, "cannot listen on port 80, so ACME needs port 443: see `acme_http_listen`");
    }
    listener.ok()
}

fn optional_web(config: &HostConfig, address: SocketAddr) -> Option<TcpListener> {
    // The port for other hosts is bound later.
    let listener = match address.port() != 0 && address.port() == config.listen.port() {
        true => Err(std::io::ErrorKind::AddrInUse.into()),
        false => holdfast_gateway_server::listen(address),
    };
    let warn =
        |error: &_| tracing::warn!(%address, %error, "the web app is off: choose a free port with --web");
    listener.inspect_err(warn).ok()
}
