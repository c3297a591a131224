//! Downloads and uploads that are in progress at the other gateway when an event happens.

use super::{
    credentials::{Credential, Credentials},
    device::next_chunk,
    site::{MIB, OTHER, Site, text},
};
use crate::client::Web;
use holdfast_client_link::Stream;
use holdfast_e2e::{SOON, noise};
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

/// A transfer must be cut within this many bytes: 16 MiB, and what sockets and the gateway buffer.
const LIMIT: usize = 30 * MIB;

/// The bytes that an upload sends before the event, and again at its end.
const PIECE: usize = 64 << 10;

/// An S3 write is authorized again before its commit if it is older than one second.
const S3_WRITE_AGE: Duration = Duration::from_millis(1100);

enum Progress {
    Download {
        stream: BufReader<TcpStream>,
        received: usize,
    },
    SyncDownload {
        stream: Box<Stream>,
        received: usize,
    },
    /// `middle` is the number of bytes between the first piece and the last.
    Upload {
        stream: BufReader<TcpStream>,
        bucket: String,
        file: &'static str,
        middle: usize,
        began: Instant,
    },
}

pub struct Transfer {
    pub credential: Credential,
    pub name: &'static str,
    progress: Progress,
}

pub fn send_head(web: &Web, method: &str, target: &str, length: usize) -> TcpStream {
    let mut stream = TcpStream::connect(&web.address).expect("a connection");
    stream.write_all(web.head(method, target, length).as_bytes()).expect("the head is sent");
    stream
}

/// Reads the head of a response, which must have `status`.
pub fn expect_status(stream: TcpStream, status: u16, name: &str) -> BufReader<TcpStream> {
    stream.set_read_timeout(Some(SOON)).expect("a timeout");
    stream.set_write_timeout(Some(SOON)).expect("a timeout");
    let mut reader = BufReader::new(stream);
    let head: Vec<String> =
        (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    assert!(
        head.first().is_some_and(|line| line.starts_with(&format!("HTTP/1.1 {status}"))),
        "{name}: {head:?}"
    );
    reader
}

/// Begins the transfers of the `wanted` credentials. With `long_uploads`, uploads are longer than [`LIMIT`].
pub fn begin(held: &Credentials, wanted: impl Fn(Credential) -> bool, long_uploads: bool) -> Vec<Transfer> {
    use Credential::{AccessKey, AppPassword, Device, GivenShare, Link, PresignedUrl, Session, UploadLink};
    let (site, space) = (held.site, &held.person.space);
    let [session, program, guest] =
        [&held.session, &held.app_password, &site.colleague].map(|web| site.at(OTHER, web));
    let (visitor, s3) = (site.visitor(OTHER), site.s3_visitor(OTHER));
    let (link, upload_link) = (text(&held.link["url_path"]), text(&held.upload_link["url_path"]));
    let content = |path: &str| format!("/api/v1/content?space={space}&path={path}");
    let mut transfers = Vec::new();

    let mut download = |credential, name: &'static str, stream: TcpStream| {
        let stream = expect_status(stream, 200, name);
        transfers.push(Transfer { credential, name, progress: Progress::Download { stream, received: 0 } });
    };
    if wanted(AccessKey) {
        let stream = held.key.client(&s3.address).open(&format!("/{space}/files/large"));
        download(AccessKey, "S3 download", stream.expect("a connection"));
    }
    for (credential, name, web, target) in [
        (Session, "web download", &session, content("files/large")),
        (Session, "ZIP download", &session, format!("/api/v1/zip?space={space}&path=files/parts")),
        (AppPassword, "WebDAV download", &program, format!("/dav/{space}/files/large")),
        (GivenShare, "guest's download", &guest, content("files/large")),
        (Link, "link download", &visitor, format!("{link}/large")),
        (Link, "link's ZIP download", &visitor, format!("{link}?zip")),
    ] {
        if wanted(credential) {
            download(credential, name, send_head(web, "GET", &target, 0));
        }
    }

    if wanted(Device) {
        let (stream, received) = held.device.fetch(site, space, "files/large", 32 * MIB);
        let progress = Progress::SyncDownload { stream: Box::new(stream), received };
        transfers.push(Transfer { credential: Device, name: "sync download", progress });
    }

    let middle = if long_uploads { LIMIT } else { 0 };
    let presigned = held.key.presign(&s3.address, "PUT", &format!("/{space}/inbox/by-s3"));
    for (credential, name, web, target, file) in [
        (PresignedUrl, "S3 upload", &s3, presigned, "by-s3"),
        (Session, "web upload", &session, content("inbox/by-web"), "by-web"),
        (AppPassword, "WebDAV upload", &program, format!("/dav/{space}/inbox/by-dav"), "by-dav"),
        (UploadLink, "link upload", &visitor, format!("{upload_link}/by-link"), "by-link"),
    ] {
        if wanted(credential) {
            // The gateway asks for the body after it has authorized the request.
            let stream = send_head(&web.with("expect", "100-continue"), "PUT", &target, middle + 2 * PIECE);
            let mut stream = expect_status(stream, 100, name);
            stream.get_mut().write_all(&noise(2, PIECE)).expect("the first piece is sent");
            let progress =
                Progress::Upload { stream, bucket: space.clone(), file, middle, began: Instant::now() };
            transfers.push(Transfer { credential, name, progress });
        }
    }
    transfers
}

impl Transfer {
    /// Receives up to [`LIMIT`] bytes, or sends all but the last piece. The gateway may reset the connection.
    pub fn advance(&mut self, site: &Site) {
        match &mut self.progress {
            Progress::Download { stream, received } => {
                let mut buffer = vec![0; MIB];
                while *received < LIMIT
                    && let Ok(count @ 1..) = stream.read(&mut buffer)
                {
                    *received += count;
                }
            }
            Progress::SyncDownload { stream, received } => {
                while *received < LIMIT
                    && let Some(count) = site.runtime.block_on(next_chunk(stream))
                {
                    *received += count;
                }
            }
            Progress::Upload { stream, middle, .. } => {
                let _cut = stream.get_mut().write_all(&noise(2, PIECE).repeat(*middle / PIECE));
            }
        }
    }

    /// Whether a download has reached [`LIMIT`], or an upload is stored after its last piece.
    pub fn finish(self, site: &Site) -> bool {
        match self.progress {
            Progress::Download { received, .. } => received >= LIMIT,
            Progress::SyncDownload { stream, received } => {
                site.runtime.block_on(async move { drop(stream) });
                received >= LIMIT
            }
            Progress::Upload { mut stream, bucket, file, began, .. } => {
                while began.elapsed() < S3_WRITE_AGE {
                    std::thread::park_timeout(Duration::from_millis(50));
                }
                let _cut = stream.get_mut().write_all(&noise(3, PIECE));
                let _cut = stream.read_line(&mut String::new());
                site.root.list(&bucket, "inbox/").iter().any(|key| key.contains(file))
            }
        }
    }
}
