//! Proxies: which one applies, and tunnels through it with HTTP's `CONNECT` or with SOCKS5.

use crate::{TRANSIT, dial::Origin, websocket::Duplex};
use hyper_util::{
    client::{
        legacy::connect::proxy::SocksV5,
        proxy::matcher::{Intercept, Matcher},
    },
    rt::TokioIo,
};
use std::{fmt, io, str::FromStr};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::timeout,
};
use tokio_tungstenite::tungstenite::http::Uri;
use tower::{ServiceExt, service_fn};

const SOCKS_PORT: u16 = 1080;

/// Bounds on the head of a proxy's response. Real ones have a few hundred bytes.
const HEAD_BYTES_MAX: usize = 16 << 10;
const HEADERS_MAX: usize = 100;

/// A device's proxy setting. `Display` and `Debug` leave out the credentials.
#[derive(Clone, Default, PartialEq, Eq)]
pub enum Proxy {
    /// Follow `https_proxy`, `http_proxy`, `all_proxy` and `no_proxy`.
    #[default]
    Auto,
    /// Ignore those variables.
    Direct,
    /// A URL, which may hold a user name and a password.
    Url(String),
}

impl FromStr for Proxy {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let url = match text.trim() {
            "auto" => return Ok(Self::Auto),
            "none" => return Ok(Self::Direct),
            url if url.contains("://") => url.to_owned(),
            address => format!("http://{address}"),
        };
        // An unescaped "/" in a password would make the user name and the password's start the proxy's address.
        let has_no_path = url.parse::<Uri>().is_ok_and(|uri| uri.path() == "/" && uri.query().is_none());
        let is_escaped = url.matches('@').count() <= 1 && !url.contains('#');
        let is_usable = Via::at(&url).is_some_and(|via| via.origin().is_ok());
        match has_no_path && is_escaped && is_usable {
            true => Ok(Self::Url(url)),
            false => Err("the proxy must be auto, none, or a URL like http://proxy.example.org:3128, socks5://127.0.0.1:1080 or \
                http://USER:PASSWORD@proxy.example.org:3128. Percent-encode special characters in the password"
                .to_owned()),
        }
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Auto => f.write_str("auto"),
            Self::Direct => f.write_str("none"),
            Self::Url(url) => f.write_str(&Via::at(url).map(|via| via.to_string()).unwrap_or_default()),
        }
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Proxy {
    /// The text to store, with the credentials. `None` for the default.
    pub fn to_stored(&self) -> Option<String> {
        match self {
            Self::Auto => None,
            Self::Direct => Some(self.to_string()),
            Self::Url(url) => Some(url.clone()),
        }
    }

    /// The proxy that applies to a server.
    pub(crate) fn via(&self, server: &Origin) -> Option<Via> {
        match self {
            // A proxy's loopback address is another computer than this one.
            Self::Auto if server.is_loopback() => None,
            Self::Auto => Matcher::from_env().intercept(&server.uri).map(Via),
            Self::Direct => None,
            Self::Url(url) => Via::at(url),
        }
    }

    /// The address of the proxy that applies to `url`, without credentials.
    pub fn address_for(&self, url: &str) -> Option<String> {
        Some(self.via(&Origin::parse(url).ok()?)?.to_string())
    }

    /// Why the proxy opens no tunnel to `url`. `None` if it does, or if no proxy applies.
    pub async fn diagnose(&self, url: &str) -> Option<String> {
        let server = Origin::parse(url).ok()?;
        let via = self.via(&server)?;
        match timeout(TRANSIT, via.connect(&server)).await {
            Ok(connected) => connected.err().map(|error| error.to_string()),
            Err(_) => Some(format!("the proxy {via} did not answer in time")),
        }
    }
}

/// Explains the HTTP status with which the proxy at `proxy` refused a request.
pub fn describe_proxy_refusal(proxy: &str, status: u16) -> String {
    match status {
        407 => format!(
            "the proxy {proxy} needs a valid user name and password (407). Run \"hf setup SERVER --proxy \
             http://USER:PASSWORD@HOST:PORT\"; only basic authentication is supported"
        ),
        403 => format!(
            "the proxy {proxy} does not allow this connection (403). Many proxies allow only port 443: use the \
             https:// address of the web app, or ask the proxy's administrator"
        ),
        _ => format!("the proxy {proxy} could not connect to the server ({status})"),
    }
}

/// One proxy, with its credentials.
#[derive(Clone)]
pub(crate) struct Via(Intercept);

impl fmt::Display for Via {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The matcher splits at the first "@", which may be inside a password.
        let (uri, port) = (self.0.uri(), self.0.uri().port_u16());
        write!(f, "{}://{}", uri.scheme_str().unwrap_or("http"), uri.host().unwrap_or_default())?;
        port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

impl Via {
    fn at(url: &str) -> Option<Self> {
        Matcher::builder().all(url).build_lossy().intercept(&Uri::from_static("https://holdfast")).map(Self)
    }

    fn is_socks(&self) -> bool {
        matches!(self.0.uri().scheme_str(), Some("socks5" | "socks5h"))
    }

    fn origin(&self) -> io::Result<Origin> {
        let uri = self.0.uri();
        let socks = || {
            Origin::parse(&format!("http://{}:{}", uri.host()?, uri.port_u16().unwrap_or(SOCKS_PORT))).ok()
        };
        let origin = if self.is_socks() { socks() } else { Origin::from_uri(uri.clone()) };
        origin.ok_or_else(|| {
            io::Error::other(format!("the proxy {self} is not a valid http://, https:// or socks5:// proxy"))
        })
    }

    async fn connect_by_socks(&self, proxy: Origin, server: &Origin) -> io::Result<Box<dyn Duplex>> {
        let failed = |why: &dyn fmt::Display| io::Error::other(format!("cannot use the proxy {self}: {why}"));
        let mut stream = Some(TokioIo::new(proxy.connect().await.map_err(|error| failed(&error))?));
        let connector = service_fn(move |_: Uri| {
            std::future::ready(stream.take().ok_or(io::ErrorKind::NotConnected).map_err(io::Error::from))
        });
        let mut socks = SocksV5::new(proxy.uri, connector);
        if let Some((user, password)) = self.0.raw_auth() {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }
        let target: Uri = format!("https://{}", server.address()).parse().map_err(io::Error::other)?;
        Ok(Box::new(socks.oneshot(target).await.map_err(|error| failed(&error))?.into_inner()))
    }

    /// Opens a tunnel. The proxy resolves the server's name.
    pub async fn connect(&self, server: &Origin) -> io::Result<Box<dyn Duplex>> {
        let proxy = self.origin()?;
        if self.is_socks() {
            return self.connect_by_socks(proxy, server).await;
        }
        let asking = async {
            let mut stream = proxy.secure(Box::new(proxy.connect().await?)).await?;
            let mut request = format!("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\n", server.address());
            if let Some(credentials) = self.0.basic_auth().and_then(|value| value.to_str().ok()) {
                request.push_str(&format!("Proxy-Authorization: {credentials}\r\n"));
            }
            request.push_str("\r\n");
            stream.write_all(request.as_bytes()).await?;
            stream.flush().await?;
            let status = read_status(&mut stream).await?;
            Ok::<_, io::Error>((stream, status))
        };
        match asking.await {
            Ok((stream, 200..=299)) => Ok(stream),
            Ok((_, status)) => Err(io::Error::other(describe_proxy_refusal(&self.to_string(), status))),
            Err(error) => Err(io::Error::other(format!("cannot use the proxy {self}: {error}"))),
        }
    }
}

/// Reads a response's head, and nothing behind it.
async fn read_status(stream: &mut Box<dyn Duplex>) -> io::Result<u16> {
    let invalid = || io::Error::other("it sent no valid HTTP response");
    let mut head = Vec::new();
    while !head.ends_with(b"\n\r\n") && !head.ends_with(b"\n\n") {
        if head.len() == HEAD_BYTES_MAX {
            return Err(invalid());
        }
        head.push(stream.read_u8().await?);
    }
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut response = httparse::Response::new(&mut headers);
    response.parse(&head).map_err(|_| invalid())?;
    response.code.ok_or_else(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_checked_and_shown_without_credentials() {
        for (text, shown) in [
            ("auto", "auto"),
            ("none", "none"),
            ("proxy.example.org:3128", "http://proxy.example.org:3128"),
            ("socks5://ada:secret@proxy:1080", "socks5://proxy:1080"),
            ("https://ada:s%40cret@[::1]:8443/", "https://[::1]:8443"),
        ] {
            let proxy: Proxy = text.parse().expect("a setting");
            assert_eq!(format!("{proxy} {proxy:?}"), format!("{shown} {shown}"));
            assert_eq!(proxy.to_stored().map_or(Ok(Proxy::Auto), |stored| stored.parse()), Ok(proxy));
        }
        for text in ["", "a b", "socks4://proxy:1080", "http://ada:12/cret@proxy", "http://ada:s@cret@proxy"]
        {
            assert!(text.parse::<Proxy>().is_err_and(|error| !error.contains("cret")), "{text}");
        }
    }

    #[tokio::test]
    async fn a_response_head_is_read_exactly_and_bounded() {
        let stream = |text: &str| -> Box<dyn Duplex> { Box::new(io::Cursor::new(text.as_bytes().to_vec())) };
        let mut open = stream("HTTP/1.0 200 Connection established\r\nVia: x\r\n\r\n!");
        assert_eq!(read_status(&mut open).await.ok(), Some(200));
        assert_eq!(open.read_u8().await.ok(), Some(b'!'));
        let endless = format!("HTTP/1.1 200 OK\r\nVia: {}\r\n\r\n", "x".repeat(HEAD_BYTES_MAX));
        for text in ["", "SSH-2.0\r\n\r\n", "HTTP/1.1 200 OK\r\n", endless.as_str()] {
            assert!(read_status(&mut stream(text)).await.is_err());
        }
    }
}
