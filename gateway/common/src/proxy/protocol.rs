//! Reads the header of HAProxy's PROXY protocol, versions 1 and 2.

use crate::{Peer, Tls};
use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::io::{AsyncRead, AsyncReadExt};

const V2_SIGNATURE: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
const V1_BYTES_MAX: usize = 107;

/// The type of the version 2 field about the client's TLS, and of the version within it.
const TYPE_SSL: u8 = 0x20;
const SUBTYPE_SSL_VERSION: u8 = 0x21;

/// A proxy sends the header as soon as it connects.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Reads the header that a trusted `proxy` must send first, and no byte after it.
///
/// Returns the client, or `Ok(None)` if the header names none, as in health checks.
///
/// # Errors
/// If the header is missing or malformed. That is logged, and the caller closes the connection.
pub async fn read_proxy_header(
    stream: &mut (impl AsyncRead + Unpin),
    proxy: SocketAddr,
) -> io::Result<Option<Peer>> {
    let read = tokio::time::timeout(TIMEOUT, read(stream)).await.unwrap_or_else(|late| Err(late.into()));
    read.inspect_err(|error| match error.kind() == io::ErrorKind::InvalidData {
        true => tracing::warn!(%proxy, %error, "connection closed: enable the PROXY protocol on the proxy, or disable it here"),
        // TCP health checks connect and send nothing.
        false => tracing::debug!(%proxy, %error, "connection ended before its PROXY protocol header"),
    })
}

async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<Peer>> {
    let invalid = |why: &str| io::Error::new(io::ErrorKind::InvalidData, why);
    // Every header is longer than this.
    let mut start = [0; 12];
    stream.read_exact(&mut start).await?;
    let parsed = if &start == V2_SIGNATURE {
        let mut fixed = [0; 4];
        stream.read_exact(&mut fixed).await?;
        let [command, family, length @ ..] = fixed;
        let mut body = vec![0; usize::from(u16::from_be_bytes(length))];
        stream.read_exact(&mut body).await?;
        parse_v2(command, family, &body)
    } else if start.starts_with(b"PROXY ") {
        let mut line = start.to_vec();
        while !line.ends_with(b"\n") && line.len() < V1_BYTES_MAX {
            line.push(stream.read_u8().await?);
        }
        parse_v1(&line)
    } else {
        return Err(invalid("no PROXY protocol header"));
    };
    parsed.ok_or_else(|| invalid("malformed PROXY protocol header"))
}

/// `None` if the line is malformed, `Some(None)` if it names no client.
fn parse_v1(line: &[u8]) -> Option<Option<Peer>> {
    let fields: Vec<&str> = str::from_utf8(line).ok()?.strip_suffix("\r\n")?.split(' ').collect();
    match fields[1..] {
        ["UNKNOWN", ..] => Some(None),
        [family @ ("TCP4" | "TCP6"), source, destination, port, destination_port] => {
            let address = SocketAddr::new(source.parse().ok()?, port.parse().ok()?);
            let is_valid = address.is_ipv4() == (family == "TCP4")
                && destination.parse::<IpAddr>().is_ok()
                && destination_port.parse::<u16>().is_ok();
            is_valid.then_some(Some(Peer { address, tls: None }))
        }
        _ => None,
    }
}

/// `None` if the header is malformed, `Some(None)` if it names no client.
fn parse_v2(command: u8, family: u8, body: &[u8]) -> Option<Option<Peer>> {
    let (source, rest) = match (command, family) {
        // LOCAL, or PROXY for an unspecified family or a Unix socket.
        (0x20, _) | (0x21, 0x00 | 0x31) => return Some(None),
        (0x21, 0x11) => (IpAddr::from(*body.first_chunk::<4>()?), body.get(8..)?),
        (0x21, 0x21) => (IpAddr::from(*body.first_chunk::<16>()?), body.get(32..)?),
        _ => return None,
    };
    let address = SocketAddr::new(source, u16::from_be_bytes(*rest.first_chunk()?));
    // The field holds flags, four bytes about the client's certificate, and fields of its own.
    let ssl = field(rest.get(4..)?, TYPE_SSL).filter(|ssl| ssl.first().is_some_and(|flags| flags & 1 == 1));
    let tls = ssl.map(|ssl| match ssl.get(5..).and_then(|fields| field(fields, SUBTYPE_SSL_VERSION)) {
        Some(b"TLSv1.3") => Tls::Version("1.3"),
        Some(b"TLSv1.2") => Tls::Version("1.2"),
        Some(b"TLSv1.1") => Tls::Version("1.1"),
        Some(b"TLSv1") => Tls::Version("1.0"),
        _ => Tls::AtProxy,
    });
    Some(Some(Peer { address, tls }))
}

/// The value of the first type-length-value field of a type.
fn field(mut fields: &[u8], wanted: u8) -> Option<&[u8]> {
    loop {
        let (&[kind, high, low], rest) = fields.split_first_chunk()?;
        let (value, rest) = rest.split_at_checked(usize::from(u16::from_be_bytes([high, low])))?;
        if kind == wanted {
            return Some(value);
        }
        fields = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// What is read from a header that a request follows.
    fn seen(header: &[u8]) -> String {
        let bytes = [header, b"GET / HTTP/1.1\r\n"].concat();
        let mut rest = &bytes[..];
        let Ok(client) = futures::executor::block_on(read(&mut rest)) else { return "refused".to_owned() };
        assert_eq!(rest, b"GET / HTTP/1.1\r\n");
        client.map_or("nobody".to_owned(), |client| format!("{} {:?}", client.address, client.tls))
    }

    fn v2(command: u8, family: u8, body: &[u8]) -> Vec<u8> {
        [&V2_SIGNATURE[..], &[command, family], &(body.len() as u16).to_be_bytes(), body].concat()
    }

    #[test]
    fn version_1() {
        assert_eq!(seen(b"PROXY TCP4 192.0.2.1 10.0.0.1 5 443\r\n"), "192.0.2.1:5 None");
        assert_eq!(seen(b"PROXY TCP6 2001:db8::1 ::1 5 443\r\n"), "[2001:db8::1]:5 None");
        assert_eq!(seen(b"PROXY UNKNOWN\r\n"), "nobody");
        let long = format!("PROXY UNKNOWN {}\r\n", "x".repeat(100));
        for wrong in ["", "PROXY TCP4 ::1 ::1 5 443\r\n", "PROXY TCP4 192.0.2.1 10.0.0.1 5\r\n", &long] {
            assert_eq!(seen(wrong.as_bytes()), "refused", "{wrong}");
        }
    }

    #[test]
    fn version_2() {
        let v4 = [192, 0, 2, 1, 10, 0, 0, 1, 0, 5, 1, 187];
        assert_eq!(seen(&v2(0x21, 0x11, &v4)), "192.0.2.1:5 None");
        let ssl = [&v4[..], b"\x04\0\x01x\x20\0\x0f\x01\0\0\0\0\x21\0\x07TLSv1.2"].concat();
        assert_eq!(seen(&v2(0x21, 0x11, &ssl)), "192.0.2.1:5 Some(Version(\"1.2\"))");
        let plain = [&v4[..], b"\x20\0\x05\0\0\0\0\0"].concat();
        assert_eq!(seen(&v2(0x21, 0x11, &plain)), "192.0.2.1:5 None");
        let v6 = [&[0; 15][..], &[2], &[0; 16], &[0, 5, 1, 187]].concat();
        assert_eq!(seen(&v2(0x21, 0x21, &v6)), "[::2]:5 None");
        assert_eq!(seen(&v2(0x20, 0x11, &v4)), "nobody");
        for wrong in [v2(0x21, 0x11, &v4[..11]), v2(0x21, 0x21, &v4), v2(0x11, 0x11, &v4)] {
            assert_eq!(seen(&wrong), "refused");
        }
    }

    proptest! {
        #[test]
        fn a_version_2_header_is_valid_if_its_addresses_are_whole(body in prop::collection::vec(0..0x22_u8, 0..64)) {
            prop_assert_eq!(seen(&v2(0x21, 0x11, &body)) == "refused", body.len() < 12);
        }
    }
}
