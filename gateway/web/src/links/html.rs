//! The frame of all link pages, their small parts, and the pages that only carry a message.

use super::Reply;
use holdfast_gateway_bucket::admission::Throttled;
use holdfast_gateway_common::{LINK_PREFIX, clock::rfc3339_s, text::escaped};
use holdfast_gateway_files::{LinkKind, LinkVisit};
use hyper::{
    HeaderMap, Response, StatusCode,
    header::{self, HeaderValue},
};

const POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self'; media-src 'self'; base-uri 'none'; \
    form-action 'self'; frame-ancestors 'none'";

const ANCHOR: &str = r#"<circle cx="16" cy="9" r="2.5"/><path d="M16 11.5V25M12 15h8M8 18a8 7 0 0 0 16 0"/>"#;

#[derive(Clone, Copy)]
pub(super) enum Icon {
    Alert,
    Check,
    Clock,
    Download,
    File,
    Folder,
    Lock,
    Upload,
    User,
}

pub(super) fn icon(icon: Icon) -> String {
    let path = match icon {
        Icon::Alert => "M3 12a9 9 0 1 0 18 0 9 9 0 1 0-18 0M12 7.5v5M12 16v.1",
        Icon::Check => "M5 12.5l4.5 4.5L19 7",
        Icon::Clock => "M3 12a9 9 0 1 0 18 0 9 9 0 1 0-18 0M12 7v5l3 2",
        Icon::Download => "M12 4v11M7 10l5 5 5-5M5 20h14",
        Icon::File => "M14 3H7a2 2 0 0 0-2 2v14a2 2 0 0 0 2 2h10a2 2 0 0 0 2-2V8zM14 3v5h5",
        Icon::Folder => "M3 7a2 2 0 0 1 2-2h4l2 3h8a2 2 0 0 1 2 2v8a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2z",
        Icon::Lock => {
            "M6 11h12a1 1 0 0 1 1 1v8a1 1 0 0 1-1 1H6a1 1 0 0 1-1-1v-8a1 1 0 0 1 1-1M8 11V7a4 4 0 0 1 8 0v4"
        }
        Icon::Upload => "M12 15V4M7 9l5-5 5 5M5 20h14",
        Icon::User => "M8 8a4 4 0 1 0 8 0 4 4 0 1 0-8 0M5 21a7 6 0 0 1 14 0",
    };
    format!(r#"<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d="{path}"/></svg>"#)
}

/// User text for an element or a quoted attribute.
pub(super) fn text(text: &str) -> String {
    escaped(text).replace('"', "&quot;")
}

/// [`text`] for a name. Bidirectional controls could make "gpj.exe" look like "exe.jpg".
pub(super) fn name(name: &str) -> String {
    let is_hidden =
        |c: char| c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text(&name.replace(is_hidden, "\u{fffd}"))
}

pub(super) fn exact_size(bytes: u64) -> String {
    let digits = bytes.to_string();
    let groups: Vec<&str> =
        digits.as_bytes().rchunks(3).rev().filter_map(|group| std::str::from_utf8(group).ok()).collect();
    format!("{} {}", groups.join("\u{a0}"), if bytes == 1 { "byte" } else { "bytes" })
}

pub(super) fn size(bytes: u64) -> String {
    let mut tenths = bytes;
    for (unit, divisor) in [("kB", 100), ("MB", 1000), ("GB", 1000), ("TB", 1000)] {
        tenths /= divisor;
        match tenths {
            0..10 => break,
            10..100 => return format!("{}.{} {unit}", tenths / 10, tenths % 10),
            100..10_000 => return format!("{} {unit}", tenths / 10),
            _ => {}
        }
    }
    exact_size(bytes)
}

/// A time in UTC, because the server does not know the reader's time zone.
fn time(unix_ms: u64) -> Option<String> {
    let full = rfc3339_s(unix_ms);
    Some(format!(r#"<time datetime="{full}">{} at {} UTC</time>"#, full.get(..10)?, full.get(11..16)?))
}

/// The owner, the expiry and the remaining downloads of a link.
pub(super) fn facts(found: &LinkVisit) -> String {
    let verb = if found.kind == LinkKind::Upload { "Requested" } else { "Shared" };
    let owner = (Icon::User, format!("{verb} by <bdi>{}</bdi>", name(&found.owner())));
    let expiry = found.link.until_ms.and_then(time).map(|time| (Icon::Clock, format!("Expires {time}")));
    let times = |left| format!("Can be downloaded {left} more {}", if left == 1 { "time" } else { "times" });
    let left = found.link.downloads.map(|left| (Icon::Download, times(left)));
    let item = |(symbol, text)| format!("<li>{}<span>{text}</span></li>", icon(symbol));
    let items: Vec<String> = [owner].into_iter().chain(expiry).chain(left).map(item).collect();
    format!(r#"<ul class="facts">{}</ul>"#, items.concat())
}

/// A whole page. `title` is plain text, and `main` is HTML.
pub(super) fn page(status: StatusCode, title: &str, main: &str) -> Reply {
    let title = name(title);
    let page = format!(
        r#"<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark"><meta name="robots" content="noindex"><title>{title} · Holdfast</title>
<link rel="stylesheet" href="{LINK_PREFIX}style.css"><link rel="icon" href="{LINK_PREFIX}icon.svg"></head>
<body><header class="brand"><svg viewBox="0 0 32 32" aria-hidden="true"><rect width="32" height="32" rx="8"/><g>{ANCHOR}</g></svg>Holdfast</header>
<main>
{main}
</main></body></html>
"#
    );
    let mut response = Response::new(s3s::Body::from(page));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/html; charset=utf-8"));
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    protect(headers);
    response
}

/// Turns off caching, referrers and the guessing of media types.
pub(super) fn protect(headers: &mut HeaderMap) {
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-store"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
}

/// A narrow page with a heading. `body` is HTML.
pub(super) fn card(status: StatusCode, symbol: Icon, title: &str, body: &str) -> Reply {
    let (symbol, heading) = (icon(symbol), name(title));
    page(
        status,
        title,
        &format!(
            r#"<div class="card narrow"><span class="badge">{symbol}</span><h1>{heading}</h1>{body}</div>"#
        ),
    )
}

/// A page with a heading and one paragraph of plain text.
pub(super) fn message(status: StatusCode, symbol: Icon, title: &str, paragraph: &str) -> Reply {
    card(status, symbol, title, &format!(r#"<p class="muted">{}</p>"#, text(paragraph)))
}

pub(super) fn not_found() -> Reply {
    let text = "The link is incomplete, has expired or was removed, or its file is gone. Ask the sender for a new one.";
    message(StatusCode::NOT_FOUND, Icon::Alert, "This link is not available", text)
}

pub(super) fn expired() -> Reply {
    message(StatusCode::NOT_FOUND, Icon::Clock, "This link has expired", "Ask the sender for a new one.")
}

pub(super) fn used_up(status: StatusCode) -> Reply {
    message(status, Icon::Download, "This link has no downloads left", "Ask the sender for a new one.")
}

pub(super) fn throttled() -> Reply {
    let mut response =
        message(StatusCode::TOO_MANY_REQUESTS, Icon::Clock, "This link is busy", "Try again in a moment.");
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(Throttled::RETRY_SECONDS));
    response
}

pub(super) fn not_allowed(methods: &'static str, paragraph: &str) -> Reply {
    let mut response =
        message(StatusCode::METHOD_NOT_ALLOWED, Icon::Alert, "This link does not allow that", paragraph);
    response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(methods));
    response
}

/// The style sheet or the icon of the pages. Their paths have no secret, so no link can have them.
pub(super) fn asset(path: &str) -> Option<Reply> {
    let (media_type, body) = match path.strip_prefix(LINK_PREFIX)? {
        "style.css" => ("text/css; charset=utf-8", include_str!("style.css").to_owned()),
        "icon.svg" => (
            "image/svg+xml",
            format!(
                r##"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><rect width="32" height="32" rx="8" fill="#0f766e"/><g fill="none" stroke="#fff" stroke-width="2.2" stroke-linecap="round">{ANCHOR}</g></svg>"##
            ),
        ),
        _ => return None,
    };
    let mut response = Response::new(s3s::Body::from(body));
    let headers = response.headers_mut();
    protect(headers);
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("max-age=300"));
    Some(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text() {
        assert_eq!(name("<b>\"&\u{202e}.txt"), "&lt;b&gt;&quot;&amp;\u{fffd}.txt");
    }

    #[test]
    fn sizes_are_short() {
        let sizes = [0, 1, 999, 1000, 999_999, 1_234_567, 52_000_000_000].map(size);
        assert_eq!(sizes, ["0 bytes", "1 byte", "999 bytes", "1.0 kB", "999 kB", "1.2 MB", "52 GB"]);
    }
}
