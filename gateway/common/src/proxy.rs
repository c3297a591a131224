//! Finds the real client behind trusted reverse proxies and load balancers.
//!
//! Listeners resolve the [`Peer`] here, once. All other code reads that `Peer` and never looks at forwarding headers.

mod headers;
mod protocol;

pub use headers::{BadForwarding, ProxyHeaders};
pub use protocol::read_proxy_header;

use crate::Peer;
use hyper::HeaderMap;
use ipnet::IpNet;
use std::{net::IpAddr, str::FromStr, sync::Arc};

/// An entry of `trusted_proxies`: one address or a CIDR range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AddressRange(IpNet);

impl FromStr for AddressRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let range = text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
        let range = range.map_err(|_| {
            format!("{text:?} is not an IP address or a CIDR range, such as \"10.0.0.5\" or \"10.0.0.0/24\"")
        })?;
        if range.prefix_len() == 0 {
            return Err(format!("{text:?} would let every client forge its address: list only your proxies"));
        }
        if range != range.trunc() {
            let (one, all) = (range.addr(), range.trunc());
            return Err(format!(
                "{text:?} is ambiguous: write \"{one}\" for one address or \"{all}\" for the range"
            ));
        }
        Ok(Self(range))
    }
}

impl AddressRange {
    /// An IPv4 address matches in its plain form and in its IPv4-mapped form.
    fn contains(&self, address: IpAddr) -> bool {
        match (self.0, address.to_canonical()) {
            (IpNet::V6(range), IpAddr::V4(v4)) => range.contains(&v4.to_ipv6_mapped()),
            (range, address) => range.contains(&address),
        }
    }
}

/// Which peers are proxies, and how they name the client. The default trusts nobody.
#[derive(Debug, Clone, Default)]
pub struct Proxies {
    pub trusted: Arc<[AddressRange]>,
    pub headers: ProxyHeaders,
    /// Trusted peers begin each connection to the S3 port with a PROXY protocol header.
    pub protocol: bool,
    /// The same for TCP connections to the sync port.
    pub sync_protocol: bool,
}

impl Proxies {
    pub fn trusts(&self, address: IpAddr) -> bool {
        self.trusted.iter().any(|range| range.contains(address))
    }

    /// The client of a request that arrived from `peer`. Headers count only if `peer` is trusted.
    ///
    /// # Errors
    /// If a trusted proxy names no usable address. The proxy's own address must not stand in: policies may favour it.
    pub fn client(&self, peer: Peer, headers: &HeaderMap) -> Result<Peer, BadForwarding> {
        match self.trusts(peer.address.ip()) {
            true => self.headers.client(peer, headers, |address| self.trusts(address)),
            false => Ok(peer),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_parsed_strictly_and_match_mapped_addresses() {
        let has = |range: &str, address: &str| {
            range.parse::<AddressRange>().unwrap().contains(address.parse().unwrap())
        };
        assert!(has("10.0.0.0/24", "10.0.0.9") && has("10.0.0.0/24", "::ffff:10.0.0.9"));
        assert!(has("::ffff:10.0.0.9", "10.0.0.9") && has("fd00::/8", "fd00::1"));
        assert!(!has("10.0.0.0/24", "10.0.1.9") && !has("10.0.0.5", "10.0.0.6") && !has("::1", "127.0.0.1"));
        for wrong in
            ["", "proxy.example.org", "10.0.0.1:80", "10.0.0.0/33", "10.0.0.1/8", "0.0.0.0/0", "::/0"]
        {
            assert!(wrong.parse::<AddressRange>().is_err(), "{wrong}");
        }
    }
}
