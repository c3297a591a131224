//! An S3 client for load: one keep-alive connection, streamed bodies and unsigned payloads.
//!
//! The client shares the processor with the servers. Unlike the tests' client, it therefore never holds a whole body
//! and derives its signing key only once.

use crate::{
    data::{BLOCK_BYTES, Content},
    tls,
};
use hmac::{Hmac, KeyInit, Mac};
use rustls::ClientConfig;
use sha2::{Digest, Sha256};
use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::TcpStream,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, SystemTime},
};

pub const BUCKET: &str = "bench";

/// The longest silence of a server before a request fails.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Keys in a page of a listing.
pub const PAGE_KEYS: u64 = 1000;

/// A system's addresses and keys.
#[derive(Clone)]
pub struct Endpoint {
    /// Connections take these in turn, as behind a load balancer.
    pub addresses: Vec<String>,
    pub access_key: String,
    pub secret_key: String,
    /// `None` for plain HTTP.
    pub tls: Option<Arc<ClientConfig>>,
}

trait Stream: Read + Write + Send {}

impl<T: Read + Write + Send> Stream for T {}

pub struct Connection {
    endpoint: Endpoint,
    address: String,
    socket: TcpStream,
    reader: BufReader<Box<dyn Stream>>,
    buffer: Vec<u8>,
    /// The date of the credential scope, and the key that was derived for it.
    signing_key: (String, Vec<u8>),
}

impl Connection {
    pub fn open(endpoint: &Endpoint) -> io::Result<Self> {
        static TURN: AtomicUsize = AtomicUsize::new(0);
        let address = &endpoint.addresses[TURN.fetch_add(1, Ordering::Relaxed) % endpoint.addresses.len()];
        Self::open_at(endpoint, address)
    }

    pub fn open_at(endpoint: &Endpoint, address: &str) -> io::Result<Self> {
        let socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.set_write_timeout(Some(TIMEOUT))?;
        let stream: Box<dyn Stream> = match &endpoint.tls {
            Some(config) => Box::new(tls::connect(config.clone(), socket.try_clone()?)?),
            None => Box::new(socket.try_clone()?),
        };
        Ok(Self {
            endpoint: endpoint.clone(),
            address: address.to_owned(),
            socket,
            reader: BufReader::new(stream),
            buffer: vec![0; BLOCK_BYTES],
            signing_key: Default::default(),
        })
    }

    /// A handle with which another thread can shut the connection down.
    pub fn socket(&self) -> io::Result<TcpStream> {
        self.socket.try_clone()
    }

    /// Sends an unsigned GET, which must succeed.
    pub fn check_health(&mut self, path: &str) -> io::Result<()> {
        let head = format!("GET {path} HTTP/1.1\r\nhost: {}\r\n\r\n", self.address);
        self.reader.get_mut().write_all(head.as_bytes())?;
        self.read_response(&[200], |_| {}).map(drop)
    }

    /// Succeeds also if the bucket exists.
    pub fn create_bucket(&mut self) -> io::Result<()> {
        self.send_head("PUT", "", "", "content-length: 0\r\n")?;
        self.read_response(&[200, 409], |_| {}).map(drop)
    }

    pub fn put(&mut self, key: &str, content: Content) -> io::Result<()> {
        self.put_with_progress(key, content, |_| {})
    }

    /// Calls `sent` with the size of each block after it is written to the socket.
    pub fn put_with_progress(&mut self, key: &str, content: Content, sent: impl Fn(u64)) -> io::Result<()> {
        self.send_head("PUT", key, "", &format!("content-length: {}\r\n", content.size))?;
        let socket = self.reader.get_mut();
        content
            .stream(&mut self.buffer, |block| socket.write_all(block).map(|()| sent(block.len() as u64)))?;
        self.read_response(&[200], |_| {}).map(drop)
    }

    pub fn put_bytes(&mut self, key: &str, bytes: &[u8]) -> io::Result<()> {
        self.send_head("PUT", key, "", &format!("content-length: {}\r\n", bytes.len()))?;
        self.reader.get_mut().write_all(bytes)?;
        self.read_response(&[200], |_| {}).map(drop)
    }

    pub fn delete(&mut self, key: &str) -> io::Result<()> {
        self.send_head("DELETE", key, "", "")?;
        self.read_response(&[204], |_| {}).map(drop)
    }

    /// Passes an object of `size` bytes, or a range of it, to `sink`. Checks the status and the length.
    pub fn get(
        &mut self,
        key: &str,
        size: u64,
        range: Option<Range<u64>>,
        sink: impl FnMut(&[u8]),
    ) -> io::Result<()> {
        let (header, status, expected) = match range {
            Some(Range { start, end }) => (format!("range: bytes={start}-{}\r\n", end - 1), 206, end - start),
            None => (String::new(), 200, size),
        };
        self.send_head("GET", key, "", &header)?;
        match self.read_response(&[status], sink)? {
            length if length == expected => Ok(()),
            length => Err(io::Error::other(format!("GET {key} returned {length} bytes, not {expected}"))),
        }
    }

    /// Reads an object, or a range of it, and compares every byte with `content`.
    pub fn verify(&mut self, key: &str, content: Content, range: Option<Range<u64>>) -> io::Result<()> {
        let mut body = Vec::new();
        self.get(key, content.size, range.clone(), |bytes| body.extend_from_slice(bytes))?;
        let range = range.unwrap_or(0..content.size);
        if body != content.to_vec()[range.start as usize..range.end as usize] {
            return Err(io::Error::other(format!("GET {key} returned the wrong content")));
        }
        Ok(())
    }

    /// Lists the first page of a directory, and checks that it has `expected` keys.
    pub fn list(&mut self, directory: &str, expected: u64) -> io::Result<()> {
        let query = format!("list-type=2&max-keys={PAGE_KEYS}&prefix={directory}%2F");
        self.send_head("GET", "", &query, "")?;
        let mut page = Vec::new();
        self.read_response(&[200], |bytes| page.extend_from_slice(bytes))?;
        match memchr::memmem::find_iter(&page, "<Key>").count() as u64 {
            keys if keys == expected => Ok(()),
            keys => Err(io::Error::other(format!("LIST returned {keys} keys, not {expected}"))),
        }
    }

    /// Sends a request head with Signature Version 4. `key` and `query` must be in canonical form.
    fn send_head(&mut self, method: &str, key: &str, query: &str, unsigned_headers: &str) -> io::Result<()> {
        const SIGNED: &str = "host;x-amz-content-sha256;x-amz-date";
        let (address, Endpoint { access_key, secret_key, .. }) = (&self.address, &self.endpoint);
        let time = humantime::format_rfc3339_seconds(SystemTime::now()).to_string().replace(['-', ':'], "");
        let date = &time[..8];
        let scope = format!("{date}/us-east-1/s3/aws4_request");
        if self.signing_key.0 != date {
            let secret = format!("AWS4{secret_key}").into_bytes();
            self.signing_key = (date.to_owned(), scope.split('/').fold(secret, |key, part| hmac(&key, part)));
        }
        let path = if key.is_empty() { format!("/{BUCKET}") } else { format!("/{BUCKET}/{key}") };
        let headers = format!("host:{address}\nx-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:{time}\n");
        let canonical = format!("{method}\n{path}\n{query}\n{headers}\n{SIGNED}\nUNSIGNED-PAYLOAD");
        let to_sign =
            format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", hex::encode(Sha256::digest(canonical)));
        let signature = hex::encode(hmac(&self.signing_key.1, &to_sign));
        let separator = if query.is_empty() { "" } else { "?" };
        let head = format!(
            "{method} {path}{separator}{query} HTTP/1.1\r\n{}{unsigned_headers}authorization: AWS4-HMAC-SHA256 \
             Credential={access_key}/{scope},SignedHeaders={SIGNED},Signature={signature}\r\n\r\n",
            headers.replace('\n', "\r\n"),
        );
        self.reader.get_mut().write_all(head.as_bytes())
    }

    /// Passes the body to `sink` and returns its length. A status that is not `accepted` is an error.
    fn read_response(&mut self, accepted: &[u16], sink: impl FnMut(&[u8])) -> io::Result<u64> {
        let status_line = self.read_line()?;
        let status = status_line.split(' ').nth(1).and_then(|status| status.parse().ok());
        let mut length = Some(0);
        loop {
            let line = self.read_line()?;
            let Some((name, value)) = line.split_once(':') else { break };
            if name.eq_ignore_ascii_case("content-length") {
                length = Some(value.trim().parse().map_err(io::Error::other)?);
            } else if name.eq_ignore_ascii_case("transfer-encoding") {
                length = None;
            }
        }
        if status.is_some_and(|status| accepted.contains(&status)) {
            return self.read_body(length, sink);
        }
        let mut body = Vec::new();
        self.read_body(length, |bytes| body.extend_from_slice(bytes))?;
        let text = String::from_utf8_lossy(&body[..body.len().min(300)]);
        Err(io::Error::other(format!("unexpected answer {}: {text}", status_line.trim())))
    }

    /// Without a `length`, the body is chunked.
    fn read_body(&mut self, length: Option<u64>, mut sink: impl FnMut(&[u8])) -> io::Result<u64> {
        if let Some(length) = length {
            return self.read_bytes(length, &mut sink).map(|()| length);
        }
        let mut total = 0;
        loop {
            let size = u64::from_str_radix(self.read_line()?.trim(), 16).map_err(io::Error::other)?;
            self.read_bytes(size, &mut sink)?;
            self.read_line()?;
            if size == 0 {
                return Ok(total);
            }
            total += size;
        }
    }

    fn read_bytes(&mut self, mut left: u64, sink: &mut impl FnMut(&[u8])) -> io::Result<()> {
        while left > 0 {
            let block = &mut self.buffer[..left.min(BLOCK_BYTES as u64) as usize];
            self.reader.read_exact(block)?;
            sink(block);
            left -= block.len() as u64;
        }
        Ok(())
    }

    fn read_line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        match self.reader.read_line(&mut line)? {
            0 => Err(io::Error::other("the server closed the connection")),
            _ => Ok(line),
        }
    }
}

fn hmac(key: &[u8], text: &str) -> Vec<u8> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes a key of any length");
    mac.update(text.as_bytes());
    mac.finalize().into_bytes().to_vec()
}
