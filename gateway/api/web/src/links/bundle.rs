//! The static files of link pages: their own style sheet and icon, and the files of the web app.

use super::{Reply, html};
use crate::assets;
use axum::body::Body;
use holdfast_gateway_common::LINK_PREFIX;
use hyper::{
    Request, Response,
    header::{self, HeaderValue},
    http::request::Parts,
};
use serde::Deserialize;
use std::{collections::HashMap, sync::LazyLock};

/// The app's files are in this folder below [`LINK_PREFIX`]. A bucket's name cannot begin with an underscore.
pub(super) const APP_FOLDER: &str = "_app";

/// The script of link pages in Vite's manifest.
const ENTRY: &str = "src/link/main.ts";

const ICON: &str = r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><rect width="32" height="32" rx="8" fill="#0f766e"/><g fill="none" stroke="#fff" stroke-width="2.2" stroke-linecap="round"><circle cx="16" cy="9" r="2.5"/><path d="M16 11.5V25M12 15h8M8 18a8 7 0 0 0 16 0"/></g></svg>"##;

#[derive(Deserialize)]
struct Chunk {
    file: String,
    #[serde(default)]
    css: Vec<String>,
    #[serde(default)]
    imports: Vec<String>,
}

/// The files that a page loads, relative to [`APP_FOLDER`].
#[derive(Default)]
pub(super) struct Bundle {
    pub script: String,
    pub imports: Vec<String>,
    pub styles: Vec<String>,
}

/// `None` in a build without the script.
pub(super) static BUNDLE: LazyLock<Option<Bundle>> =
    LazyLock::new(|| Bundle::from_manifest(assets::content("/manifest.json")?));

impl Bundle {
    fn from_manifest(manifest: &[u8]) -> Option<Self> {
        let mut chunks: HashMap<String, Chunk> = serde_json::from_slice(manifest).ok()?;
        let mut bundle = Self::default();
        bundle.script = bundle.add(&mut chunks, ENTRY)?;
        Some(bundle)
    }

    /// Adds what a chunk needs, and returns its file. The styles of its imports come before its own.
    fn add(&mut self, chunks: &mut HashMap<String, Chunk>, key: &str) -> Option<String> {
        let chunk = chunks.remove(key)?;
        for import in &chunk.imports {
            let file = self.add(chunks, import);
            self.imports.extend(file);
        }
        self.styles.extend(chunk.css);
        Some(chunk.file)
    }
}

/// The static file that a request asks for. Their paths have no secret, so no link can have them.
pub(super) async fn serve(head: &Parts) -> Option<Reply> {
    let (media_type, body) = match head.uri.path().strip_prefix(LINK_PREFIX)? {
        "style.css" => ("text/css; charset=utf-8", include_str!("style.css")),
        "icon.svg" => ("image/svg+xml", ICON),
        path => return app_file(head, path.strip_prefix(APP_FOLDER)?).await,
    };
    let mut response = Response::new(s3s::Body::from(body.to_owned()));
    let headers = response.headers_mut();
    html::protect(headers);
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("max-age=300"));
    Some(response)
}

/// Only files with hashed names are served, so the app's page does not appear on the S3 port.
async fn app_file(head: &Parts, path: &str) -> Option<Reply> {
    if !path.starts_with("/assets/") || !assets::exists(path) {
        return None;
    }
    let mut request = Request::builder().method(head.method.clone()).uri(path).body(Body::empty()).ok()?;
    *request.headers_mut() = head.headers.clone();
    let mut response = assets::serve(request).await;
    response.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    Some(response.map(s3s::Body::http_body_unsync))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manifest_gives_each_needed_file_once() {
        let manifest = br#"{
            "index.html": { "file": "app.js", "css": ["app.css"] },
            "src/link/main.ts": { "file": "link.js", "css": ["link.css"], "imports": ["a", "b"] },
            "a": { "file": "a.js", "imports": ["b"] },
            "b": { "file": "b.js", "css": ["b.css"], "imports": ["a"] }
        }"#;
        let bundle = Bundle::from_manifest(manifest).expect("it has the entry");
        assert_eq!(bundle.script, "link.js");
        assert_eq!(bundle.imports, ["b.js", "a.js"]);
        assert_eq!(bundle.styles, ["b.css", "link.css"]);
        assert!(Bundle::from_manifest(b"{}").is_none());
    }
}
