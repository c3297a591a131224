//! Serves the web app's own files, which are embedded in a release build, and the manual.

mod directory;

use axum::{
    body::Body,
    extract::Request,
    http::{HeaderMap, HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Redirect, Response},
};
use flate2::read::GzDecoder;
use holdfast_gateway_common::{BasePath, manual};
use std::{
    borrow::Cow,
    collections::HashMap,
    env, fs, io,
    path::PathBuf,
    sync::{LazyLock, OnceLock},
};

const EMBEDDED: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// The files by URL path.
type Files = HashMap<String, Asset>;

struct Asset {
    stored: Cow<'static, [u8]>,
    is_gzipped: bool,
    /// Filled by the first request that does not accept gzip.
    decompressed: OnceLock<Option<Vec<u8>>>,
}

impl Asset {
    /// The entry of [`Files`] for a file of the build.
    fn entry(name: &str, stored: Cow<'static, [u8]>) -> (String, Self) {
        let plain_name = name.strip_suffix(".gz");
        let asset = Self { stored, is_gzipped: plain_name.is_some(), decompressed: OnceLock::new() };
        (plain_name.unwrap_or(name).to_owned(), asset)
    }

    /// The uncompressed content, or `None` if the stored file is damaged.
    fn plain(&self) -> Option<&[u8]> {
        if !self.is_gzipped {
            return Some(&self.stored);
        }
        let decompress = || {
            let mut plain = Vec::new();
            io::copy(&mut GzDecoder::new(&*self.stored), &mut plain).ok().map(|_| plain)
        };
        self.decompressed.get_or_init(decompress).as_deref()
    }
}

static FILES: LazyLock<Files> = LazyLock::new(|| match option_env!("HOLDFAST_BUILT_WEB_DIR") {
    None => EMBEDDED.iter().map(|&(name, bytes)| Asset::entry(name, bytes.into())).collect(),
    Some(built) => read_files(env::var_os("HOLDFAST_WEB_DIR").map_or(built.into(), PathBuf::from)),
});

/// Reads the manual, or the app of a debug build.
fn read_files(directory: PathBuf) -> Files {
    let read = |(name, file): (String, PathBuf)| Ok(Asset::entry(&name, fs::read(file)?.into()));
    let files: io::Result<Files> =
        directory::list(&directory).and_then(|files| files.into_iter().map(read).collect());
    files.unwrap_or_else(|error| {
        tracing::warn!(directory = %directory.display(), %error, "cannot read the web port's files; build or install them again");
        Files::new()
    })
}

/// The PDF viewer's image decoders are WebAssembly.
const POLICY: &str = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; \
    img-src 'self' blob: data:; media-src 'self' blob:; font-src 'self' data:; connect-src 'self'; \
    worker-src 'self'; manifest-src 'self'; base-uri 'self'; form-action 'self'; frame-ancestors 'none'";

/// The book's pages have inline scripts and styles. None of their text comes from users.
const MANUAL_POLICY: &str =
    "default-src 'self' 'unsafe-inline'; img-src 'self' data:; frame-ancestors 'none'";

fn media_type(path: &str) -> &'static str {
    match path.rsplit('.').next().unwrap_or_default() {
        "html" => "text/html; charset=utf-8",
        "js" | "mjs" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "json" => "application/json",
        "webmanifest" => "application/manifest+json",
        "wasm" => "application/wasm",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "txt" => "text/plain; charset=utf-8",
        _ => "application/octet-stream",
    }
}

pub(crate) fn exists(path: &str) -> bool {
    FILES.contains_key(path)
}

/// The uncompressed content of a file of the app.
pub(crate) fn content(path: &str) -> Option<&'static [u8]> {
    FILES.get(path)?.plain()
}

fn accepts_gzip(headers: &HeaderMap) -> bool {
    let values = headers.get_all(header::ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(";q=").unwrap_or((coding, "1"));
        name.trim() == "gzip" && weight.trim().parse::<f32>().is_ok_and(|weight| weight > 0.0)
    })
}

/// The app's page. Its URLs are relative to the `<base>` element, which the app also reads.
fn page(html: &[u8], base: &BasePath) -> String {
    String::from_utf8_lossy(html).replacen("<head>", &format!("<head><base href=\"{base}/\">"), 1)
}

/// Answers with a file of the manual. The book is read once it is there, which in a checkout can be after the start.
async fn manual_file(path: &str) -> Response {
    static BOOK: OnceLock<Files> = OnceLock::new();
    if BOOK.get().is_none() {
        let read = || manual::directory().map(|dir| BOOK.get_or_init(|| read_files(dir)));
        let _missing = tokio::task::spawn_blocking(read).await;
    }
    let Some(book) = BOOK.get() else {
        let text = "The manual is not installed on this server. It comes with the packages, and in a checkout \
                    \"make manual\" builds it.\n";
        return (StatusCode::NOT_FOUND, text).into_response();
    };
    let path = &if path.ends_with('/') { format!("{path}index.html") } else { path.to_owned() };
    let Some(content) = book.get(path).and_then(Asset::plain) else {
        return (StatusCode::NOT_FOUND, "Not found.\n").into_response();
    };
    let headers = [
        (header::CONTENT_TYPE, media_type(path)),
        (header::CACHE_CONTROL, "public, max-age=600"),
        (header::CONTENT_SECURITY_POLICY, MANUAL_POLICY),
    ];
    (headers, content).into_response()
}

/// Answers with a file of the app. Other paths without an extension are the app's routes, and get its page.
pub(crate) async fn serve(request: Request) -> Response {
    if ![Method::GET, Method::HEAD].contains(request.method()) {
        let text = "This port serves the web app. WebDAV is at /dav/, and S3 has a port of its own.\n";
        return (StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, "GET, HEAD")], text).into_response();
    }
    let base = request.extensions().get::<BasePath>().cloned().unwrap_or_default();
    let path = match request.uri().path() {
        "/manual" | "/manual/" => return Redirect::to(&format!("{base}/manual/index.html")).into_response(),
        path if path.starts_with("/manual/") => return manual_file(&path["/manual".len()..]).await,
        path if FILES.contains_key(path) => path,
        path if path.contains('.') => return (StatusCode::NOT_FOUND, "Not found.\n").into_response(),
        _ => "/index.html",
    };
    let Some(asset) = FILES.get(path) else {
        let text = "This binary was built without the web app. Build it with \"make build\".\n";
        return (StatusCode::NOT_IMPLEMENTED, text).into_response();
    };
    let is_page = path == "/index.html";
    let sends_gzip = !is_page && asset.is_gzipped && accepts_gzip(request.headers());
    let Some(content) = (if sends_gzip { Some(&*asset.stored) } else { asset.plain() }) else {
        let text = "A file of the web app is damaged. Install Holdfast again.\n";
        return (StatusCode::INTERNAL_SERVER_ERROR, text).into_response();
    };
    let mut response =
        Response::new(if is_page { Body::from(page(content, &base)) } else { Body::from(content) });
    // The names in /assets/ contain a hash of the content.
    let caching =
        if path.starts_with("/assets/") { "public, max-age=31536000, immutable" } else { "no-cache" };
    let headers = [
        (header::CONTENT_TYPE, media_type(path)),
        (header::CACHE_CONTROL, caching),
        (header::VARY, "accept-encoding"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
    ];
    for (name, value) in headers.into_iter().chain(sends_gzip.then_some((header::CONTENT_ENCODING, "gzip"))) {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::{Compression, read::GzEncoder};

    #[test]
    fn the_page_names_its_base_before_any_url() {
        for base in ["", "/holdfast"] {
            let html = page(b"<head><link></head>", &BasePath::new(base).unwrap());
            assert_eq!(html, format!("<head><base href=\"{base}/\"><link></head>"));
        }
    }

    #[test]
    fn a_compressed_file_is_listed_once_and_can_be_served_plain() {
        let directory = tempfile::tempdir().unwrap();
        let mut gzipped = Vec::new();
        io::copy(&mut GzEncoder::new(&b"script"[..], Compression::fast()), &mut gzipped).unwrap();
        for (name, content) in
            [("a.js", &b"script"[..]), ("a.js.gz", &gzipped), ("b.png", b"image"), ("c.js.gz", b"damaged")]
        {
            fs::write(directory.path().join(name), content).unwrap();
        }
        assert_eq!(directory::list(directory.path()).unwrap().len(), 3);
        let files = read_files(directory.path().to_owned());
        assert_eq!((&*files["/a.js"].stored, files["/a.js"].plain()), (&gzipped[..], Some(&b"script"[..])));
        assert_eq!(files["/b.png"].plain(), Some(&b"image"[..]));
        assert_eq!(files["/c.js"].plain(), None);
    }
}
