//! Reads `X-Forwarded-For`, `X-Forwarded-Proto` and `Forwarded` (RFC 7239).
//!
//! Each proxy appends to what it received, so the left of a list is the client's own text. Lists are read from the right,
//! and reading stops at the first address that is not a trusted proxy.

use crate::{Peer, Tls};
use hyper::HeaderMap;
use std::{
    fmt,
    net::{IpAddr, SocketAddr},
};

const FOR: &str = "x-forwarded-for";
const PROTO: &str = "x-forwarded-proto";
const FORWARDED: &str = "forwarded";

/// The headers that the proxies set. No other is read, because a proxy passes those on from the client.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ProxyHeaders {
    #[default]
    XForwardedForAndProto,
    XForwardedFor,
    XForwardedProto,
    Forwarded,
    None,
}

/// A trusted proxy sent this header without a usable client address.
#[derive(Debug, PartialEq, Eq)]
pub struct BadForwarding(&'static str);

impl fmt::Display for BadForwarding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "The {} header from the proxy has no valid client address. Make the proxy append the client's IP address",
            self.0
        )
    }
}

impl ProxyHeaders {
    /// Parses the setting `proxy_headers`.
    ///
    /// # Errors
    /// If a name is unknown, or the names mix both families.
    pub fn from_names(names: &[impl AsRef<str>]) -> Result<Self, String> {
        let is = |name: &str, known: &str| name.eq_ignore_ascii_case(known);
        let mut all = names.iter().map(AsRef::as_ref);
        if let Some(name) = all.find(|name| ![FOR, PROTO, FORWARDED].iter().any(|known| is(name, known))) {
            return Err(format!(
                "{name:?} is not supported: use X-Forwarded-For, X-Forwarded-Proto or Forwarded"
            ));
        }
        match [FOR, PROTO, FORWARDED].map(|known| names.iter().any(|name| is(name.as_ref(), known))) {
            [true, true, false] => Ok(Self::XForwardedForAndProto),
            [true, false, false] => Ok(Self::XForwardedFor),
            [false, true, false] => Ok(Self::XForwardedProto),
            [false, false, true] => Ok(Self::Forwarded),
            [false, false, false] => Ok(Self::None),
            [_, _, true] => Err("list either Forwarded or the X-Forwarded headers, not both".to_owned()),
        }
    }

    pub(super) fn client(
        self,
        proxy: Peer,
        headers: &HeaderMap,
        trusts: impl Fn(IpAddr) -> bool,
    ) -> Result<Peer, BadForwarding> {
        let mut client = proxy;
        if self == Self::Forwarded {
            for element in from_the_right(&joined(headers, FORWARDED), b',') {
                let address = parameter(element, "for").and_then(address);
                client.address = address.ok_or(BadForwarding(FORWARDED))?;
                if let Some(scheme) = parameter(element, "proto") {
                    client.tls = is_https(scheme).then_some(Tls::AtProxy);
                }
                if !trusts(client.address.ip()) {
                    break;
                }
            }
        }
        let mut hops = 0;
        if matches!(self, Self::XForwardedForAndProto | Self::XForwardedFor) {
            for entry in from_the_right(&joined(headers, FOR), b',') {
                client.address = address(entry).ok_or(BadForwarding(FOR))?;
                hops += 1;
                if !trusts(client.address.ip()) {
                    break;
                }
            }
        }
        if matches!(self, Self::XForwardedForAndProto | Self::XForwardedProto) && headers.contains_key(PROTO)
        {
            // Some proxies append a scheme and others replace it, so any of the last `hops` may be the client's.
            let schemes = joined(headers, PROTO);
            let secure = from_the_right(&schemes, b',').take(hops.max(1)).map(is_https).min();
            client.tls = (secure == Some(true)).then_some(Tls::AtProxy);
        }
        Ok(client)
    }
}

fn is_https(scheme: &str) -> bool {
    scheme.eq_ignore_ascii_case("https")
}

/// All lines of a header as one list.
fn joined(headers: &HeaderMap, name: &str) -> String {
    let lines = headers.get_all(name).iter().map(|line| String::from_utf8_lossy(line.as_bytes()));
    lines.collect::<Vec<_>>().join(",")
}

/// The non-empty items of a list, last first. Quotes are matched from the right too, so a quote that the client left open
/// cannot swallow what a proxy appended.
fn from_the_right(list: &str, separator: u8) -> impl Iterator<Item = &str> {
    let mut rest = Some(list);
    let items = std::iter::from_fn(move || {
        let text = rest?;
        let (bytes, mut quoted) = (text.as_bytes(), false);
        let cut = (0..bytes.len()).rev().find(|&at| {
            if bytes[at] == b'"' && !(quoted && bytes[..at].ends_with(b"\\")) {
                quoted = !quoted;
            }
            bytes[at] == separator && !quoted
        });
        rest = cut.map(|at| &text[..at]);
        Some(text[cut.map_or(0, |at| at + 1)..].trim())
    });
    items.filter(|item| !item.is_empty())
}

/// The value of a parameter in an element of `Forwarded`. It is empty if the parameter is repeated.
fn parameter<'a>(element: &'a str, name: &str) -> Option<&'a str> {
    let pairs = from_the_right(element, b';').filter_map(|pair| pair.split_once('='));
    let mut values = pairs.filter(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value);
    let value = values.next()?;
    Some(if values.next().is_some() { "" } else { value.trim_matches('"') })
}

/// An IP address, with or without brackets and a port.
fn address(text: &str) -> Option<SocketAddr> {
    // RFC 7239 allows an obfuscated port.
    let text = text.split_once(":_").map_or(text, |(address, _)| address);
    let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    text.parse().ok().or_else(|| Some(SocketAddr::new(bare.parse().ok()?, 0)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proxy::Proxies;

    /// The client as `scheme://address`, with 10.0.0.0/24 trusted.
    fn seen(from: &str, headers: ProxyHeaders, lines: &[(&'static str, &str)]) -> String {
        let proxies =
            Proxies { trusted: ["10.0.0.0/24".parse().unwrap()].into(), headers, ..Proxies::default() };
        let mut map = HeaderMap::new();
        for (name, value) in lines {
            map.append(*name, hyper::header::HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        let peer = Peer { address: SocketAddr::new(from.parse().unwrap(), 1), tls: None };
        proxies.client(peer, &map).map_or("refused".to_owned(), |client| {
            format!("{}://{}", if client.is_secure() { "https" } else { "http" }, client.address.ip())
        })
    }

    #[test]
    fn x_forwarded_headers_are_read_from_the_right() {
        for (lines, client) in [
            (&[][..], "http://10.0.0.1"),
            (&[(FOR, "192.0.2.1"), (PROTO, "HTTPS")], "https://192.0.2.1"),
            (&[(FOR, "10.0.0.7, \"é, 192.0.2.1:5"), (PROTO, "https, http")], "http://192.0.2.1"),
            (&[(FOR, "192.0.2.9"), (FOR, "2001:db8::1, 10.0.0.2"), (PROTO, "https")], "https://2001:db8::1"),
            (&[(FOR, "192.0.2.1, 10.0.0.2"), (PROTO, "http, https")], "http://192.0.2.1"),
            (&[(FOR, "10.0.0.3, 10.0.0.2"), (PROTO, "")], "http://10.0.0.3"),
            (&[(FOR, "192.0.2.1, unknown")], "refused"),
        ] {
            assert_eq!(seen("10.0.0.1", ProxyHeaders::default(), lines), client, "{lines:?}");
        }
    }

    #[test]
    fn forwarded_is_read_from_the_right() {
        for (value, client) in [
            ("For=\"[2001:db8::1]:7\";proto=https", "https://2001:db8::1"),
            ("for=192.0.2.9;proto=https, for=\"192.0.2.1:_a\"", "http://192.0.2.1"),
            ("for=192.0.2.9;x=\", for=192.0.2.1", "http://192.0.2.1"),
            ("for=192.0.2.1;host=\"a\\\",for=192.0.2.9;proto=https\"", "http://192.0.2.1"),
            ("for=192.0.2.1;proto=https, for=10.0.0.2;proto=http", "https://192.0.2.1"),
            ("for=192.0.2.1;host=a;for=192.0.2.9", "refused"),
            ("for=192.0.2.9, proto=https", "refused"),
            ("for=_hidden", "refused"),
        ] {
            assert_eq!(seen("10.0.0.1", ProxyHeaders::Forwarded, &[(FORWARDED, value)]), client, "{value}");
        }
    }

    #[test]
    fn only_the_listed_headers_of_trusted_peers_count() {
        let all = [(FOR, "192.0.2.1"), (PROTO, "https"), (FORWARDED, "for=192.0.2.2")];
        for (names, client) in [
            (&["X-Forwarded-For", PROTO][..], "https://192.0.2.1"),
            (&[FOR], "http://192.0.2.1"),
            (&[PROTO], "https://10.0.0.1"),
            (&[FORWARDED], "http://192.0.2.2"),
            (&[], "http://10.0.0.1"),
        ] {
            let headers = ProxyHeaders::from_names(names).unwrap();
            assert_eq!(seen("10.0.0.1", headers, &all), client);
            assert_eq!(seen("10.0.1.1", headers, &all), "http://10.0.1.1");
        }
        assert!(ProxyHeaders::from_names(&[FOR, FORWARDED]).is_err());
        assert!(ProxyHeaders::from_names(&["X-Real-IP"]).is_err());
    }
}
