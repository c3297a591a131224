//! The settings for reverse proxies and idle connections.

use super::{file::File, from_str};
use holdfast_gateway_server::{AddressRange, Proxies, ProxyHeaders};
use std::time::Duration;

/// The flags of `holdfast dev`.
#[derive(Debug, Clone, clap::Args)]
pub struct ProxyArgs {
    /// Address or CIDR range of a reverse proxy that may report client addresses; can be repeated
    #[arg(long = "trusted-proxy", value_name = "CIDR")]
    pub trusted_proxies: Vec<AddressRange>,
    /// Headers that trusted proxies set, separated by commas [default: X-Forwarded-For,X-Forwarded-Proto]
    #[arg(long, value_name = "NAMES", value_parser = header_list, requires = "trusted_proxies")]
    pub proxy_headers: Option<ProxyHeaders>,
    /// Require the PROXY protocol from trusted proxies on the S3 port
    #[arg(long, requires = "trusted_proxies")]
    pub proxy_protocol: bool,
    /// Require the PROXY protocol from trusted proxies on the sync port (TCP)
    #[arg(long, requires = "trusted_proxies")]
    pub sync_proxy_protocol: bool,
    /// Close an HTTP connection that is idle for this long [default: 120s]
    #[arg(long, value_name = "DURATION", value_parser = idle_timeout)]
    pub idle_timeout: Option<Duration>,
}

impl ProxyArgs {
    pub fn proxies(&self) -> Proxies {
        Proxies {
            trusted: self.trusted_proxies.as_slice().into(),
            headers: self.proxy_headers.unwrap_or_default(),
            protocol: self.proxy_protocol,
            sync_protocol: self.sync_proxy_protocol,
        }
    }
}

impl File<'_> {
    /// Reads the keys for reverse proxies.
    pub fn proxies(&mut self) -> Proxies {
        let trusted: Vec<AddressRange> = self.list("trusted_proxies", from_str).unwrap_or_default();
        let headers = self.list("proxy_headers", from_str::<String>).and_then(|names| {
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            ProxyHeaders::from_names(&names).map_err(|error| self.error("proxy_headers", &error)).ok()
        });
        let protocol = self.boolean("proxy_protocol").unwrap_or(false);
        let sync_protocol = self.boolean("sync_proxy_protocol").unwrap_or(false);
        let set = [
            ("proxy_headers", headers.is_some()),
            ("proxy_protocol", protocol),
            ("sync_proxy_protocol", sync_protocol),
        ];
        for (key, _) in set.into_iter().filter(|(_, is_set)| *is_set && trusted.is_empty()) {
            self.error(key, &format!("`{key}` needs the addresses of the proxies in `trusted_proxies`"));
        }
        Proxies {
            trusted: trusted.as_slice().into(),
            headers: headers.unwrap_or_default(),
            protocol,
            sync_protocol,
        }
    }
}

fn header_list(text: &str) -> Result<ProxyHeaders, String> {
    let names: Vec<&str> = text.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
    ProxyHeaders::from_names(&names)
}

/// # Errors
/// If the text is not a duration from one second to two hours.
pub fn idle_timeout(text: &str) -> Result<Duration, String> {
    let timeout = super::duration(text)?;
    match (Duration::from_secs(1)..=Duration::from_secs(2 * 3600)).contains(&timeout) {
        true => Ok(timeout),
        false => Err(format!("an idle timeout of {text} is out of range: use 1s to 2h")),
    }
}
