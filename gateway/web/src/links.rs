//! Files for whoever has a link: plain pages, and downloads. Nothing of what users store is ever shown here, it is only
//! handed out: a page that somebody stored must not act in the name of this one.

use async_recursion::async_recursion as boxed;
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use futures::{Stream, TryStreamExt, stream};
use holdfast_core::{
    ids::BucketId,
    seats::{Seats, address_of},
};
use holdfast_gateway_bucket::versions::range_applies;
use holdfast_gateway_common::{
    LINK_PREFIX, Peer,
    clock::unix_ms,
    guesses::{Guesses, too_many},
    seal::Seal,
    text::escaped,
};
use holdfast_gateway_files::{ErrorKind, Files, GatewayError, LinkVisit};
use holdfast_gateway_identity::devices;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{ask::Object, command::Rejection, list::Item, records::Version};
use http_body_util::{BodyExt, Limited, StreamBody};
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode,
    body::Frame,
    header::{self, HeaderValue},
};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use s3s::dto;
use std::{
    fmt::Write as _,
    io,
    net::IpAddr,
    ops::Range,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::Semaphore, time::timeout};

/// Passwords that are checked at once, and of one address: each takes memory.
const CHECKS: usize = 2;
const CHECKS_OF_ONE: usize = 1;

/// Bytes of a form, and how long it may take to come.
const FORM_BYTES_MAX: usize = 4 << 10;
const FORM_TIMEOUT: Duration = Duration::from_secs(10);

/// A download goes on for so many bytes until somebody looks whether the link is still there.
const LOOK_EVERY: usize = 16 << 20;

/// Names on one page.
const NAMES: usize = 1000;

/// Seconds for which whoever has said a password is known.
const KNOWN_FOR: u32 = 3600;

/// The server cannot answer now. The client should retry in a moment.
pub struct Overloaded;

/// Serves links.
#[derive(Clone)]
pub struct Links {
    files: Files,
    checks: Arc<Semaphore>,
    of_one: Seats<IpAddr>,
    guesses: Guesses,
}

/// A path below [`LINK_PREFIX`], taken apart.
struct Asked<'a> {
    bucket: &'a str,
    secret: [u8; 16],
    /// What of the link the path is about, decoded.
    rest: Vec<u8>,
    /// The path of the link's page.
    page: String,
}

/// What is asked of a link's file.
struct Wanted<'a> {
    path: &'a str,
    peer: Peer,
    /// Only what is said of it.
    head: bool,
    /// Of a directory, only the names behind this one.
    after: Vec<u8>,
    headers: &'a HeaderMap,
}

impl Wanted<'_> {
    /// The part of a version that is asked for, or all; `None` where there is no such part.
    fn part(&self, version: &Version) -> Option<Range<u64>> {
        let text = self.headers.get(header::RANGE).and_then(|text| text.to_str().ok());
        // What cannot be understood is not heard (RFC 9110, 14.2).
        let range = text.and_then(|text| dto::Range::parse(text).ok());
        let range = range.filter(|_| {
            range_applies(self.headers.get(header::IF_RANGE).map(HeaderValue::as_bytes), version)
        });
        range.map_or(Some(0..version.bytes), |range| range.check(version.bytes).ok())
    }
}

impl<'a> Asked<'a> {
    fn parse(path: &'a str) -> Option<Self> {
        let mut parts = path.strip_prefix(LINK_PREFIX)?.splitn(3, '/');
        let (bucket, text) = (parts.next()?, parts.next()?);
        let secret = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok()?;
        let rest = percent_decode_str(parts.next().unwrap_or_default()).collect();
        Some(Self { bucket, secret, rest, page: format!("{LINK_PREFIX}{bucket}/{text}") })
    }
}

/// A page.
fn page(status: StatusCode, title: &str, body: &str) -> Response<s3s::Body> {
    let title = escaped(title);
    let text = format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\"><title>{title}</title>\n\
         <style>body{{font:16px/1.5 system-ui,sans-serif;max-width:44rem;margin:3rem auto;padding:0 1rem;color:#222}}\
         h1{{font-size:1.4rem;overflow-wrap:anywhere}}table{{width:100%;border-collapse:collapse}}\
         td{{padding:.35rem .25rem;border-top:1px solid #ddd;overflow-wrap:anywhere}}\
         td+td{{text-align:right;white-space:nowrap;color:#666}}a{{color:#0b5394}}\
         input,button{{font:inherit;padding:.3rem .6rem}}</style></head>\n<body><h1>{title}</h1>\n{body}\n</body></html>\n"
    );
    let mut response = Response::new(s3s::Body::from(text));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    let policy = "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'";
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
    guard(headers);
    response
}

/// Has browsers keep nothing, tell nobody where somebody came from, and take files for what they are said to be.
fn guard(headers: &mut HeaderMap) {
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-store"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
}

fn nothing() -> Response<s3s::Body> {
    page(StatusCode::NOT_FOUND, "Nothing here", "<p>The link is wrong, or has ended.</p>")
}

fn ask_password(asked: &Asked<'_>, wrong: bool) -> Response<s3s::Body> {
    let wrong = if wrong { "<p>That is not the password.</p>" } else { "" };
    let form = format!(
        "{wrong}<form method=\"post\" action=\"{}\"><input type=\"password\" name=\"password\" autofocus> \
         <button>Open</button></form>",
        escaped(&asked.page)
    );
    page(StatusCode::FORBIDDEN, "A password is needed", &form)
}

fn come_back(wait: Duration) -> Response<s3s::Body> {
    let text = format!("<p>For this link {}.</p>", too_many(wait));
    let mut response = page(StatusCode::TOO_MANY_REQUESTS, "Not now", &text);
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(wait.as_secs() + 1));
    response
}

/// What a browser is known by that has said the password: it depends on what only this side knows.
fn token(asked: &Asked<'_>, hash: &str) -> blake3::Hash {
    blake3::keyed_hash(blake3::hash(hash.as_bytes()).as_bytes(), &asked.secret)
}

fn is_known(asked: &Asked<'_>, headers: &HeaderMap, hash: &str) -> bool {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|cookies| cookies.to_str().ok());
    let mut values = cookies
        .flat_map(|cookies| cookies.split(';'))
        .filter_map(|cookie| cookie.trim().strip_prefix("link="));
    values.any(|value| blake3::Hash::from_hex(value).is_ok_and(|given| given == token(asked, hash)))
}

/// The name of a path's last component, for a file that is kept.
fn name_of(path: &[u8]) -> String {
    let bare = path.strip_suffix(b"/").unwrap_or(path);
    String::from_utf8_lossy(bare.rsplit(|byte| *byte == b'/').next().unwrap_or_default()).into_owned()
}

/// A number of bytes as people read it.
fn size(bytes: u64) -> String {
    let digits = bytes.to_string();
    let groups: Vec<&str> =
        digits.as_bytes().rchunks(3).rev().filter_map(|group| std::str::from_utf8(group).ok()).collect();
    format!("{} bytes", groups.join("\u{a0}"))
}

impl Links {
    pub fn new(files: Files) -> Self {
        let (checks, of_one) = (Arc::new(Semaphore::new(CHECKS)), Seats::new(CHECKS_OF_ONE));
        Self { files, checks, of_one, guesses: Guesses::default() }
    }

    /// Answers a request for a path below [`LINK_PREFIX`].
    ///
    /// # Errors
    /// If the request should be repeated later.
    #[boxed]
    pub async fn answer(&self, request: Request<s3s::Body>) -> Result<Response<s3s::Body>, Overloaded> {
        let Some(peer) = request.extensions().get::<Peer>().copied() else { return Ok(nothing()) };
        let path = request.uri().path().to_owned();
        let Some(asked) = Asked::parse(&path) else { return Ok(nothing()) };
        let found = match self.find(&asked, peer, unix_ms()).await {
            Ok(Some(found)) => found,
            Ok(None) => return Ok(nothing()),
            Err(error) => {
                tracing::warn!(%error, "a link was not looked up");
                return Err(Overloaded);
            }
        };
        if let Some(hash) = &found.link.password
            && !is_known(&asked, request.headers(), hash)
        {
            return match *request.method() {
                Method::POST => self.take_password(request, &asked, (found.id, hash), peer).await,
                _ => Ok(ask_password(&asked, false)),
            };
        }
        if ![Method::GET, Method::HEAD].contains(request.method()) {
            return Ok(page(StatusCode::METHOD_NOT_ALLOWED, "That cannot be done here", ""));
        }
        let after = request.uri().query().and_then(|query| query.strip_prefix("after="));
        let wanted = Wanted {
            path: &path,
            peer,
            head: request.method() == Method::HEAD,
            after: after.map(|name| percent_decode_str(name).collect()).unwrap_or_default(),
            headers: request.headers(),
        };
        let answer = self.serve(&asked, &found, &wanted).await;
        answer.map_err(|error| {
            tracing::warn!(%error, "what a link leads to was not read");
            Overloaded
        })
    }

    /// The link that a path names, if it is good and was not over at `at_ms`.
    async fn find(
        &self,
        asked: &Asked<'_>,
        peer: Peer,
        at_ms: u64,
    ) -> Result<Option<LinkVisit>, GatewayError> {
        self.files.visit_link(asked.bucket, &asked.secret, peer, at_ms).await
    }

    async fn take_password(
        &self,
        request: Request<s3s::Body>,
        asked: &Asked<'_>,
        (id, hash): ([u8; 32], &str),
        peer: Peer,
    ) -> Result<Response<s3s::Body>, Overloaded> {
        let body = timeout(FORM_TIMEOUT, Limited::new(request.into_body(), FORM_BYTES_MAX).collect()).await;
        let Ok(Ok(body)) = body else { return Ok(ask_password(asked, true)) };
        let body = body.to_bytes();
        let Some(seat) = self.of_one.take(address_of(peer.address)) else { return Err(Overloaded) };
        let given = form_urlencoded::parse(&body).find(|(name, _)| name == "password");
        let (given, kept) = (given.map(|(_, value)| value.into_owned()).unwrap_or_default(), hash.to_owned());
        let Ok(Ok(turn)) = timeout(FORM_TIMEOUT, self.checks.clone().acquire_owned()).await else {
            return Err(Overloaded);
        };
        let (guesses, guesser) = (self.guesses.clone(), (id, address_of(peer.address)));
        // It goes on where whoever asks is gone: so does what it takes.
        let check = move || {
            let _while_it_lasts = (seat, turn);
            guesses.check(guesser, Instant::now(), || devices::verify_hash(&kept, &given))
        };
        match tokio::task::spawn_blocking(check).await.unwrap_or(Ok(false)) {
            Ok(true) => {}
            Ok(false) => {
                tracing::warn!(address = %peer.address, bucket = asked.bucket, "a wrong password for a link");
                return Ok(ask_password(asked, true));
            }
            Err(wait) => return Ok(come_back(wait)),
        }
        let secure = if peer.is_secure() { "; Secure" } else { "" };
        let cookie = format!(
            "link={}; Path={}; Max-Age={KNOWN_FOR}; HttpOnly; SameSite=Strict{secure}",
            token(asked, hash).to_hex(),
            asked.page
        );
        let mut response = page(StatusCode::SEE_OTHER, "Open", "");
        let headers = response.headers_mut();
        if let (Ok(cookie), Ok(to)) = (cookie.parse(), asked.page.parse()) {
            headers.insert(header::SET_COOKIE, cookie);
            headers.insert(header::LOCATION, to);
        }
        Ok(response)
    }

    async fn serve(
        &self,
        asked: &Asked<'_>,
        found: &LinkVisit,
        wanted: &Wanted<'_>,
    ) -> Result<Response<s3s::Body>, GatewayError> {
        let (is_directory, key) = (found.is_directory(), found.to_key(&asked.rest));
        if is_directory && (asked.rest.is_empty() || asked.rest.ends_with(b"/")) {
            return Self::list(asked, found, &key, &wanted.after).await;
        }
        let Some(object) = found.file(&asked.rest).await? else { return Ok(nothing()) };
        let seal = match found.cipher_of(&object).await {
            Ok(seal) => seal,
            Err(busy) if busy.kind() == ErrorKind::Busy => return Err(busy),
            Err(_) => {
                let text = "<p>It is encrypted with a key that whoever made the link may not use.</p>";
                return Ok(page(StatusCode::FORBIDDEN, &name_of(&key), text));
            }
        };
        if is_directory || !asked.rest.is_empty() {
            return self.hand_out(found, &key, (*object, seal), wanted).await;
        }
        let row = row(&asked.page, name_of(&key).as_bytes(), Some(object.version.bytes));
        let left = match found.link.downloads {
            Some(left) => format!("<p>It can be downloaded {left} more times.</p>"),
            None => String::new(),
        };
        Ok(page(StatusCode::OK, &name_of(&key), &format!("<table>{row}</table>{left}")))
    }

    async fn hand_out(
        &self,
        found: &LinkVisit,
        key: &[u8],
        (object, seal): (Object, Option<Seal>),
        wanted: &Wanted<'_>,
    ) -> Result<Response<s3s::Body>, GatewayError> {
        let bucket: BucketId = found.bucket.bucket.id;
        let version = &object.version;
        // Each part would count.
        let (all, in_parts) = (0..version.bytes, found.link.downloads.is_none());
        let Some(range) = (if in_parts { wanted.part(version) } else { Some(all.clone()) }) else {
            let text = "<p>The file is shorter than that.</p>";
            return Ok(page(StatusCode::RANGE_NOT_SATISFIABLE, &name_of(key), text));
        };
        let is_part = range != all;
        let mut response = Response::new(s3s::Body::empty());
        if !wanted.head {
            if let Err(error) = found.count_download().await {
                return match error.rejection() {
                    Some(Rejection::PreconditionFailed) => {
                        let text = "<p>It was downloaded as often as it may be.</p>";
                        Ok(page(StatusCode::GONE, &name_of(key), text))
                    }
                    Some(_) => Ok(nothing()),
                    None => Err(error),
                };
            }
            let content = self.files.gateway().engine.content(bucket, version, range.clone(), seal).await?;
            let pieces = self.while_good(content, wanted).map_ok(Frame::data);
            *response.body_mut() = s3s::Body::http_body_unsync(StreamBody::new(pieces));
        }
        if is_part {
            *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        }
        let headers = response.headers_mut();
        let told = format!("bytes {}-{}/{}", range.start, range.end.saturating_sub(1), version.bytes);
        if let (true, Ok(told)) = (is_part, told.parse()) {
            headers.insert(header::CONTENT_RANGE, told);
        }
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        headers.insert(header::CONTENT_LENGTH, HeaderValue::from(range.end - range.start));
        // Browsers go on with what broke, if it is still the same.
        let ranges = if in_parts { "bytes" } else { "none" };
        headers.insert(header::ACCEPT_RANGES, HeaderValue::from_static(ranges));
        if let Ok(tag) = format!("\"{}\"", version.etag).parse() {
            headers.insert(header::ETAG, tag);
        }
        let name = name_of(key);
        let name = percent_encode(name.as_bytes(), NON_ALPHANUMERIC);
        if let Ok(kept) = format!("attachment; filename*=UTF-8''{name}").parse() {
            headers.insert(header::CONTENT_DISPOSITION, kept);
        }
        guard(headers);
        Ok(response)
    }

    /// The pieces of a download, as long as the link and whoever made it are there. A link that ends by itself meanwhile was good
    /// when it was asked.
    fn while_good<S>(
        &self,
        content: S,
        wanted: &Wanted<'_>,
    ) -> impl Stream<Item = io::Result<Bytes>> + Send + use<S>
    where
        S: Stream<Item = Result<Bytes, EngineError>> + Send + 'static,
    {
        let (links, path, peer, begun_ms) = (self.clone(), wanted.path.to_owned(), wanted.peer, unix_ms());
        stream::try_unfold((Box::pin(content), links, path, 0), move |state| async move {
            let (mut content, links, path, passed) = state;
            let Some(piece) = content.try_next().await.map_err(io::Error::other)? else { return Ok(None) };
            let passed = passed + piece.len();
            if passed < LOOK_EVERY {
                return Ok(Some((piece, (content, links, path, passed))));
            }
            let found = match Asked::parse(&path) {
                Some(asked) => links.find(&asked, peer, begun_ms).await,
                None => Ok(None),
            };
            match found {
                Ok(None) => Err(io::Error::other("the link was removed")),
                // Where nobody can tell, it goes on.
                Ok(Some(_)) | Err(_) => Ok(Some((piece, (content, links, path, 0)))),
            }
        })
    }

    /// The page of a directory.
    async fn list(
        asked: &Asked<'_>,
        found: &LinkVisit,
        directory: &[u8],
        after: &[u8],
    ) -> Result<Response<s3s::Body>, GatewayError> {
        let Some(listed) = found.list(&asked.rest, after, NAMES).await? else { return Ok(nothing()) };
        let mut rows = String::new();
        for item in &listed.items {
            let (key, bytes) = match item {
                Item::Object { key, summary } => (key, Some(summary.bytes)),
                Item::CommonPrefix(key) => (key, None),
            };
            let Some(name) = key.strip_prefix(directory).filter(|name| !name.is_empty()) else { continue };
            rows.push_str(&row(&asked.page, &[asked.rest.as_slice(), name].concat(), bytes));
        }
        let next = listed.items.last().filter(|_| listed.truncated);
        let next = next.and_then(|last| last.name().strip_prefix(directory));
        let more = next.map(|name| {
            let name = percent_encode(name, NON_ALPHANUMERIC);
            format!("<p><a href=\"?after={name}\">More</a></p>")
        });
        let more = more.unwrap_or_default();
        let name = match directory.is_empty() {
            true => found.bucket.bucket.name.clone(),
            false => name_of(directory),
        };
        Ok(page(StatusCode::OK, &name, &format!("<table>{rows}</table>{more}")))
    }
}

/// A line of a page: something below it, and its size where it is a file.
fn row(page: &str, path: &[u8], bytes: Option<u64>) -> String {
    let mut href = String::new();
    for part in path.split_inclusive(|byte| *byte == b'/') {
        let name = part.strip_suffix(b"/").unwrap_or(part);
        let slash = if name.len() < part.len() { "/" } else { "" };
        // Writing to a string cannot fail.
        let _done = write!(href, "{}{slash}", percent_encode(name, NON_ALPHANUMERIC));
    }
    let slash = if bytes.is_none() { "/" } else { "" };
    let shown = bytes.map(size).unwrap_or_default();
    let (page, name) = (escaped(page), escaped(&name_of(path)));
    format!("<tr><td><a href=\"{page}/{href}\">{name}{slash}</a></td><td>{shown}</td></tr>")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_taken_apart_and_written_back() {
        let secret = BASE64_URL_SAFE_NO_PAD.encode([7; 16]);
        let path = format!("{LINK_PREFIX}docs/{secret}/a%20b/%FFc");
        let asked = Asked::parse(&path).expect("a path");
        assert_eq!((asked.bucket, asked.secret), ("docs", [7; 16]));
        assert_eq!(asked.rest, b"a b/\xffc");
        assert!(row(&asked.page, &asked.rest, Some(1)).contains(&format!("href=\"{path}\"")));
        for bad in ["", "docs", "docs/short", "docs/!!!!"] {
            assert!(Asked::parse(&format!("{LINK_PREFIX}{bad}")).is_none(), "{bad}");
        }
    }

    #[test]
    fn names_do_no_harm_on_a_page() {
        let line = row("/-/links/docs/x", b"<script>\"&/<b>.txt", Some(1_234_567));
        assert!(!line.contains("<script>") && !line.contains("<b>"), "{line}");
        assert!(line.contains("&lt;b&gt;.txt") && line.contains("1\u{a0}234\u{a0}567 bytes"));
    }

    #[test]
    fn whoever_has_the_link_cannot_say_that_it_said_the_password() {
        let path = format!("{LINK_PREFIX}docs/{}", BASE64_URL_SAFE_NO_PAD.encode([7; 16]));
        let asked = Asked::parse(&path).expect("a path");
        let with = |cookie: String| {
            let mut headers = HeaderMap::new();
            headers.insert(header::COOKIE, cookie.parse().expect("a cookie"));
            headers
        };
        let good = token(&asked, "its hash").to_hex();
        assert!(is_known(&asked, &with(format!("other=1; link={good}")), "its hash"));
        assert!(!is_known(&asked, &with(format!("link={good}")), "another hash"));
        let guessed = blake3::hash(&asked.secret).to_hex();
        assert!(!is_known(&asked, &with(format!("link={guessed}")), "its hash"));
    }
}
