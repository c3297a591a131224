//! Serves the web app's own files, which are embedded in a release build.

mod directory;

use axum::{
    body::Body,
    extract::Request,
    http::{HeaderMap, HeaderValue, Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use std::{borrow::Cow, collections::HashMap, env, fs, io, path::PathBuf, sync::LazyLock};

const EMBEDDED: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// File contents by URL path.
type Files = HashMap<String, Cow<'static, [u8]>>;

static FILES: LazyLock<Files> = LazyLock::new(|| match option_env!("HOLDFAST_BUILT_WEB_DIR") {
    None => EMBEDDED.iter().map(|&(path, bytes)| (path.to_owned(), bytes.into())).collect(),
    Some(built) => read_files(env::var_os("HOLDFAST_WEB_DIR").map_or(built.into(), PathBuf::from)),
});

/// Reads the app of a debug build.
fn read_files(directory: PathBuf) -> Files {
    let read = |(path, file)| Ok((path, fs::read(file)?.into()));
    let files: io::Result<Files> =
        directory::list(&directory).and_then(|files| files.into_iter().map(read).collect());
    files.unwrap_or_else(|error| {
        tracing::warn!(directory = %directory.display(), %error, "cannot read the web app; run \"make web\"");
        Files::new()
    })
}

/// The PDF viewer's image decoders are WebAssembly.
const POLICY: &str = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; \
    img-src 'self' blob: data:; media-src 'self' blob:; font-src 'self' data:; connect-src 'self'; \
    worker-src 'self'; manifest-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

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

fn accepts_gzip(headers: &HeaderMap) -> bool {
    let values = headers.get_all(header::ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(";q=").unwrap_or((coding, "1"));
        name.trim() == "gzip" && weight.trim().parse::<f32>().is_ok_and(|weight| weight > 0.0)
    })
}

/// Answers with a file of the app. Other paths without an extension are the app's routes, and get its page.
pub(crate) async fn serve(request: Request) -> Response {
    if ![Method::GET, Method::HEAD].contains(request.method()) {
        let text = "This port serves the web app. WebDAV is at /dav/, and S3 has a port of its own.\n";
        return (StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, "GET, HEAD")], text).into_response();
    }
    let path = match request.uri().path() {
        path if FILES.contains_key(path) => path,
        path if path.contains('.') => return (StatusCode::NOT_FOUND, "Not found.\n").into_response(),
        _ => "/index.html",
    };
    let Some(plain) = FILES.get(path) else {
        let text = "This binary was built without the web app. Build it with \"make build\".\n";
        return (StatusCode::NOT_IMPLEMENTED, text).into_response();
    };
    let gzipped = FILES.get(format!("{path}.gz").as_str()).filter(|_| accepts_gzip(request.headers()));
    let mut response = Response::new(Body::from(&**gzipped.unwrap_or(plain)));
    // The names in /assets/ contain a hash of the content.
    let caching =
        if path.starts_with("/assets/") { "public, max-age=31536000, immutable" } else { "no-cache" };
    let headers = [
        (header::CONTENT_TYPE, media_type(path)),
        (header::CACHE_CONTROL, caching),
        (header::VARY, "accept-encoding"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
    ];
    for (name, value) in headers.into_iter().chain(gzipped.map(|_| (header::CONTENT_ENCODING, "gzip"))) {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
