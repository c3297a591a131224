//! Serves the window's files. A debug build reads them from `web/dist-desktop`.

use axum::{
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};

const EMBEDDED: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

fn read(name: &str) -> Option<Vec<u8>> {
    match option_env!("HOLDFAST_BUILT_WEB_DIR") {
        None => EMBEDDED
            .iter()
            .find(|(path, _)| path.strip_prefix('/') == Some(name))
            .map(|(_, bytes)| bytes.to_vec()),
        Some(built) => {
            let file = std::fs::read_dir(built).ok()?.flatten().find(|entry| entry.file_name() == name)?;
            std::fs::read(file.path()).ok()
        }
    }
}

pub fn serve(name: &str) -> Response {
    let media_type = match name.rsplit('.').next().unwrap_or_default() {
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript",
        "css" => "text/css",
        "svg" => "image/svg+xml",
        "woff2" => "font/woff2",
        _ => "application/octet-stream",
    };
    match read(name) {
        Some(bytes) => ([(header::CONTENT_TYPE, media_type)], bytes).into_response(),
        None => (
            StatusCode::NOT_FOUND,
            "This build of hf lacks a file of its window. Build it with \"make hf\".\n",
        )
            .into_response(),
    }
}
