//! The headers of downloads. What users store must never run as a page of this origin.

use hyper::{
    HeaderMap,
    header::{self, HeaderValue},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

pub(crate) const OCTET_STREAM: &str = "application/octet-stream";

/// What RFC 8187 does not allow in a parameter's value.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

/// The media type for `<img>`, `<audio>` and `<video>`. Every other file is just bytes.
pub(crate) fn media_type(name: &str) -> &'static str {
    let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
    match extension.to_ascii_lowercase().as_str() {
        "avif" => "image/avif",
        "bmp" => "image/bmp",
        "gif" => "image/gif",
        "heic" => "image/heic",
        "ico" => "image/x-icon",
        "jpg" | "jpeg" => "image/jpeg",
        "png" => "image/png",
        "svg" => "image/svg+xml",
        "webp" => "image/webp",
        "aac" => "audio/aac",
        "flac" => "audio/flac",
        "m4a" => "audio/mp4",
        "mp3" => "audio/mpeg",
        "oga" | "ogg" | "opus" => "audio/ogg",
        "wav" => "audio/wav",
        "m4v" | "mp4" => "video/mp4",
        "mkv" => "video/x-matroska",
        "mov" => "video/quicktime",
        "ogv" => "video/ogg",
        "webm" => "video/webm",
        _ => OCTET_STREAM,
    }
}

/// [`attachment_headers`] with the length of a preview. Its format's extension is added to `name`, if it has a format.
pub(crate) fn preview_headers(name: &str, preview: &holdfast_gateway_preview::Preview) -> HeaderMap {
    let extension = preview.media_type.rsplit('/').next().unwrap_or_default();
    let name =
        if preview.media_type == OCTET_STREAM { name.to_owned() } else { format!("{name}.{extension}") };
    let mut headers = attachment_headers(name.as_bytes(), preview.media_type);
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(preview.bytes));
    headers
}

/// Headers that make a browser save the response as `name`, and never guess its type or run it.
pub(crate) fn attachment_headers(name: &[u8], media_type: &'static str) -> HeaderMap {
    // Bidirectional controls can make "gpj.exe" look like "exe.jpg".
    let is_unsafe = |c: char| {
        c.is_control() || matches!(c, '/' | '\\' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    let name = String::from_utf8_lossy(name).replace(is_unsafe, "_");
    let ascii = name.replace(|c: char| !c.is_ascii() || matches!(c, '"' | '%' | ';'), "_");
    let encoded = utf8_percent_encode(&name, ESCAPED);
    let disposition =
        HeaderValue::try_from(format!("attachment; filename=\"{ascii}\"; filename*=UTF-8''{encoded}"));
    HeaderMap::from_iter([
        (header::CONTENT_DISPOSITION, disposition.unwrap_or(HeaderValue::from_static("attachment"))),
        (header::CONTENT_TYPE, HeaderValue::from_static(media_type)),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
        (header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox; default-src 'none'")),
    ])
}
