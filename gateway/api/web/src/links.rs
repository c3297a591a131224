//! Public links: pages, downloads and uploads, on the S3 port and on the web port.
//!
//! | Request below a link's URL | Answer |
//! |---|---|
//! | `GET` of the URL itself, or of `FOLDER/` | A page; with `?zip`, the folder as an archive |
//! | `GET NAME` | The file; with `?view`, its page; with `?preview`, its bytes for that page |
//! | `GET NAME?thumbnail`, `GET NAME?open` | A small picture of the file; a PDF for the browser's viewer |
//! | `GET NAME?pdf` | An Office or TIFF file as a PDF |
//! | `GET NAME?data` | The cells of a spreadsheet, the messages of a mail file, or a text's encoding |
//! | `GET` of a page or a file with `?json` | The page's data |
//! | `POST` | A password, or the form of an upload link |
//! | `PUT NAME` | A file for an upload link |

mod browse;
mod bundle;
mod files;
mod html;
mod listing;
mod model;
mod password;
mod texts;
mod thumbnails;
mod upload;
mod upload_page;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_boxed::boxed;
use holdfast_core::seats::Seats;
use holdfast_gateway_bucket::{
    admission::{Party, Throttled, Work},
    rates::Payer,
};
use holdfast_gateway_common::{LINK_PREFIX, Peer, clock::unix_ms};
use holdfast_gateway_files::{Files, GatewayError, LinkKind, LinkVisit};
use holdfast_gateway_preview::Previews;
use html::Site;
use hyper::{Method, Request, Response, http::request::Parts};
use password::Passwords;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use std::{net::IpAddr, time::Duration};

/// Uploads and archives that one address can have in progress on a gateway.
const UPLOADS_PER_ADDRESS: usize = 8;
const ARCHIVES_PER_ADDRESS: usize = 4;

/// How long a thumbnail waits for a request limit. A page asks for many at once, and browsers do not retry images.
const THUMBNAIL_PATIENCE: Duration = Duration::from_secs(20);

type Reply = Response<s3s::Body>;

/// The server cannot answer now. The client should retry in a moment.
pub struct Overloaded;

impl From<GatewayError> for Overloaded {
    fn from(error: GatewayError) -> Self {
        tracing::warn!(%error, "link request failed");
        Self
    }
}

/// Serves links.
#[derive(Clone)]
pub struct Links {
    files: Files,
    previews: Previews,
    passwords: Passwords,
    uploads: Seats<IpAddr>,
    archives: Seats<IpAddr>,
}

/// A parsed path below [`LINK_PREFIX`].
#[derive(Clone)]
struct Address {
    bucket: String,
    secret: [u8; 16],
    /// The decoded path below the link.
    rest: Vec<u8>,
    /// The path of the link's first page, with the base path.
    page: String,
}

impl Address {
    fn parse(path: &str, base: &str) -> Option<Self> {
        let mut parts = path.strip_prefix(LINK_PREFIX)?.splitn(3, '/');
        let (bucket, text) = (parts.next()?, parts.next()?);
        let secret = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok()?;
        let rest = percent_decode_str(parts.next().unwrap_or_default()).collect();
        Some(Self {
            bucket: bucket.to_owned(),
            secret,
            rest,
            page: format!("{base}{LINK_PREFIX}{bucket}/{text}"),
        })
    }

    /// The URL of a path below the link.
    fn href(&self, path: &[u8]) -> String {
        let names =
            path.split(|byte| *byte == b'/').map(|name| percent_encode(name, NON_ALPHANUMERIC).to_string());
        format!("{}/{}", self.page, names.collect::<Vec<_>>().join("/"))
    }
}

/// The part of a download link that a request asks for.
#[derive(PartialEq, Eq)]
enum Target {
    FolderPage,
    Archive,
    FilePage,
    Content,
    /// With the name of its size.
    Thumbnail(Vec<u8>),
    Pdf,
    Data,
    /// Of a mail file.
    Attachment,
}

/// A request for a valid link.
struct Visit {
    address: Address,
    found: LinkVisit,
    peer: Peer,
    head: Parts,
    site: Site,
    previews: Previews,
}

impl Visit {
    /// The decoded value of a query parameter.
    fn parameter(&self, name: &str) -> Option<Vec<u8>> {
        let pairs = self.head.uri.query()?.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        pairs.filter(|(key, _)| *key == name).map(|(_, value)| percent_decode_str(value).collect()).next()
    }

    fn wants_json(&self) -> bool {
        self.parameter("json").is_some()
    }

    /// With a download limit, a preview would give away the content without counting.
    fn allows_previews(&self) -> bool {
        self.found.kind == LinkKind::Download && self.found.link.downloads.is_none()
    }

    fn target(&self) -> Target {
        let rest = &self.address.rest;
        if self.found.is_directory() && (rest.is_empty() || rest.ends_with(b"/")) {
            if self.parameter("zip").is_some() { Target::Archive } else { Target::FolderPage }
        } else if let Some(size) = self.parameter("thumbnail") {
            Target::Thumbnail(size)
        } else if self.parameter("pdf").is_some() {
            Target::Pdf
        } else if self.parameter("data").is_some() {
            Target::Data
        } else if self.parameter("attachment").is_some() {
            Target::Attachment
        } else if rest.is_empty() || self.parameter("view").is_some() || self.wants_json() {
            Target::FilePage
        } else {
            Target::Content
        }
    }

    fn is_read(&self) -> bool {
        [Method::GET, Method::HEAD].contains(&self.head.method)
    }

    /// The name of the file or folder at a path below the link.
    fn name_at(&self, path: &[u8]) -> String {
        let key = self.found.to_key(path);
        if key.is_empty() { self.address.bucket.clone() } else { name_of(&key) }
    }
}

/// The last name in a path.
fn name_of(path: &[u8]) -> String {
    let bare = path.strip_suffix(b"/").unwrap_or(path);
    String::from_utf8_lossy(bare.rsplit(|byte| *byte == b'/').next().unwrap_or_default()).into_owned()
}

impl Links {
    pub fn new(files: Files, previews: Previews) -> Self {
        let (uploads, archives) = (Seats::new(UPLOADS_PER_ADDRESS), Seats::new(ARCHIVES_PER_ADDRESS));
        Self { files, previews, passwords: Passwords::new(), uploads, archives }
    }

    /// Answers a request for a path below [`LINK_PREFIX`].
    ///
    /// # Errors
    /// If the request should be repeated later.
    #[boxed]
    pub async fn answer(&self, request: Request<s3s::Body>) -> Result<Reply, Overloaded> {
        let (head, mut body) = request.into_parts();
        let site = Site::of(&head);
        let (Some(peer), Some(address)) =
            (head.extensions.get::<Peer>().copied(), Address::parse(head.uri.path(), &site.base))
        else {
            return Ok(bundle::serve(&head).await.unwrap_or_else(|| html::not_found(&site)));
        };
        let Some(found) = self.find(&address, peer, unix_ms()).await? else {
            let has_expired = self.find(&address, peer, 0).await?.is_some();
            let page = if has_expired { html::expired(&site) } else { html::not_found(&site) };
            return Ok(upload::for_scripts(&head.headers, page));
        };
        let mut visit = Visit { address, found, peer, head, site, previews: self.previews.clone() };
        if let Some(reply) = self.passwords.challenge(&visit, &mut body).await? {
            return Ok(upload::for_scripts(&visit.head.headers, reply));
        }
        if self.charge(&visit).await.is_err() {
            return Ok(upload::for_scripts(&visit.head.headers, html::throttled(&visit.site)));
        }
        visit.address.rest = self.files.resolve_in_link(&visit.found, &visit.address.rest).await?;
        match visit.found.kind {
            LinkKind::Upload => self.receive(&visit, body).await,
            LinkKind::Download if visit.is_read() => Ok(self.serve(&visit).await?),
            LinkKind::Download => {
                Ok(html::not_allowed(&visit.site, "GET, HEAD", visit.site.texts.downloads_only))
            }
        }
    }

    /// Charges a visit to the visitors' allowances of the link's creator and bucket, and queues it by the visitor's address.
    async fn charge(&self, visit: &Visit) -> Result<(), Throttled> {
        let gateway = self.files.gateway();
        let target = visit.target();
        let patience =
            if matches!(target, Target::Thumbnail(_)) { THUMBNAIL_PATIENCE } else { Duration::ZERO };
        gateway.charge_within(Payer::Visitors(&visit.found.link.creator), patience).await?;
        gateway.charge_within(Payer::PublicBucket(&visit.found.bucket.bucket.name), patience).await?;
        // These have a limit per address.
        if visit.found.kind == LinkKind::Upload {
            return Ok(());
        }
        let work = match target {
            // A file's page lists its folder to find its neighbours.
            Target::FolderPage | Target::FilePage => Work::Listing,
            Target::Archive | Target::Content => Work::Download(u64::MAX),
            // These reserve their work when they are rendered.
            Target::Thumbnail(_) | Target::Pdf | Target::Data | Target::Attachment => return Ok(()),
        };
        gateway.admit(&Party::anonymous(visit.peer), work).await
    }

    /// The link at an address, unless it had expired at `at_ms`.
    async fn find(
        &self,
        address: &Address,
        peer: Peer,
        at_ms: u64,
    ) -> Result<Option<LinkVisit>, GatewayError> {
        self.files.visit_link(&address.bucket, &address.secret, peer, at_ms).await
    }

    async fn serve(&self, visit: &Visit) -> Result<Reply, GatewayError> {
        let target = visit.target();
        if target == Target::FolderPage {
            return browse::folder(visit).await;
        }
        if target == Target::Archive {
            return self.send_archive(visit).await;
        }
        let file = match self.open(visit).await? {
            Ok(file) => file,
            Err(refusal) => return Ok(refusal),
        };
        if let Target::Thumbnail(size) = &target {
            self.send_thumbnail(visit, &file, size).await
        } else if target == Target::Pdf {
            self.send_pdf(visit, &file).await
        } else if matches!(target, Target::Data | Target::Attachment) {
            self.send_parsed(visit, &file, &target).await
        } else if target == Target::FilePage {
            browse::file(visit, &file).await
        } else {
            self.send_file(visit, &file).await
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_taken_apart_and_written_back() {
        let secret = BASE64_URL_SAFE_NO_PAD.encode([7; 16]);
        let path = format!("{LINK_PREFIX}docs/{secret}/a%20b/%FFc");
        let address = Address::parse(&path, "").expect("a path");
        assert_eq!((address.bucket.as_str(), address.secret), ("docs", [7; 16]));
        assert_eq!(address.rest, b"a b/\xffc");
        assert_eq!(address.href(&address.rest), path);
        let below = Address::parse(&path, "/holdfast").expect("a path");
        assert_eq!(below.href(&below.rest), format!("/holdfast{path}"));
        for bad in ["", "docs", "docs/short", "docs/!!!!"] {
            assert!(Address::parse(&format!("{LINK_PREFIX}{bad}"), "").is_none(), "{bad}");
        }
    }
}
