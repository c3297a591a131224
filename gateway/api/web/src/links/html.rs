//! The frame of all link pages, their small parts, and the pages that only carry a message.

use super::{
    Reply, Visit,
    bundle::{APP_FOLDER, BUNDLE},
    model::Model,
    texts::{Texts, fill},
};
use holdfast_gateway_bucket::admission::Throttled;
use holdfast_gateway_common::{BasePath, LINK_PREFIX, clock::rfc3339_s};
use holdfast_gateway_files::LinkKind;
use holdfast_gateway_inbox::Language;
use hyper::{
    HeaderMap, Method, Response, StatusCode,
    header::{self, HeaderValue},
    http::request::Parts,
};
use maud::{DOCTYPE, Html, html};

const POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self' blob: data:; media-src 'self' blob:; \
    base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

/// The language of a request's pages, and the path under which they are served.
#[derive(Clone)]
pub(super) struct Site {
    pub language: Language,
    pub texts: &'static Texts,
    /// Empty, or such as `/holdfast`.
    pub base: String,
    /// Whether `Accept` names HTML, as a browser's does. `*/*` does not count, because curl sends it.
    accepts_html: bool,
}

impl Site {
    pub(super) fn of(head: &Parts) -> Self {
        let accepted = head.headers.get(header::ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
        let language = Language::from_accept_language(accepted.unwrap_or_default());
        let base = head.extensions.get::<BasePath>().map(|base| base.as_str().to_owned()).unwrap_or_default();
        let media_types = head.headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
        let accepts_html = media_types.is_some_and(|types| types.to_ascii_lowercase().contains("text/html"));
        Self { language, texts: Texts::of(language), base, accepts_html }
    }
}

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

pub(super) fn icon(icon: Icon) -> Html {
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
    html! { svg class="icon" viewBox="0 0 24 24" aria-hidden="true" { path d=(path) {} } }
}

/// A name without control characters. Bidirectional controls could make "gpj.exe" look like "exe.jpg".
pub(super) fn visible(name: &str) -> String {
    let is_hidden =
        |c: char| c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    name.replace(is_hidden, "\u{fffd}")
}

/// A time in UTC, because the server does not know the reader's time zone.
fn time(texts: &Texts, unix_ms: u64) -> Option<Html> {
    let full = rfc3339_s(unix_ms);
    let shown = format!("{} {} {} UTC", full.get(..10)?, texts.at, full.get(11..16)?);
    Some(html! { time datetime=(full) { (shown) } })
}

/// The owner, the expiry and the remaining downloads of a link.
pub(super) fn facts(visit: &Visit) -> Html {
    let (found, texts) = (&visit.found, visit.site.texts);
    let by = if found.kind == LinkKind::Upload { texts.requested_by } else { texts.shared_by };
    let expiry = found.link.until_ms.and_then(|until_ms| time(texts, until_ms));
    let left = found.link.downloads.filter(|_| found.kind == LinkKind::Download);
    let left =
        left.map(|left| fill(if left == 1 { texts.one_download_left } else { texts.downloads_left }, left));
    html! {
        ul class="facts" {
            li { (icon(Icon::User)) span { (by) " " bdi { (visible(&found.owner())) } } }
            @if let Some(expiry) = expiry { li { (icon(Icon::Clock)) span { (texts.expires) " " (expiry) } } }
            @if let Some(left) = left { li { (icon(Icon::Download)) span { (left) } } }
        }
    }
}

/// A whole page. With a `model` in JSON, it loads the script that takes it over.
fn page(site: &Site, status: StatusCode, title: &str, content: Html, model: Option<String>) -> Reply {
    let prefix = format!("{}{LINK_PREFIX}", site.base);
    let app = |file: &str| format!("{prefix}{APP_FOLDER}/{file}");
    let bundle = BUNDLE.as_ref().filter(|_| model.is_some());
    let nonce = format!("{:032x}", rand::random::<u128>());
    let markup = html! {
        (DOCTYPE)
        html lang=(site.language.code()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta name="robots" content="noindex";
                title { (visible(title)) " · Holdfast" }
                @if let Some(bundle) = bundle {
                    meta property="csp-nonce" nonce=(nonce);
                    @for file in &bundle.styles { link rel="stylesheet" href=(app(file)); }
                    @for file in &bundle.imports { link rel="modulepreload" nonce=(nonce) href=(app(file)); }
                    script type="module" nonce=(nonce) src=(app(&bundle.script)) {}
                }
                link id="link-style" rel="stylesheet" href={ (prefix) "style.css" };
                link rel="icon" href={ (prefix) "icon.svg" };
            }
            body {
                div id="root" data-model=[model.as_deref()] {
                    header class="brand" {
                        svg viewBox="0 0 32 32" aria-hidden="true" {
                            rect width="32" height="32" rx="8" {}
                            g { circle cx="16" cy="9" r="2.5" {} path d="M16 11.5V25M12 15h8M8 18a8 7 0 0 0 16 0" {} }
                        }
                        "Holdfast"
                    }
                    main { (content) }
                }
            }
        }
    };
    // On the S3 port, users' objects have this origin, so `'self'` must not allow scripts. Workers follow `script-src`.
    let policy = match bundle {
        Some(_) => format!(
            "{POLICY}; script-src 'nonce-{nonce}' 'strict-dynamic' 'wasm-unsafe-eval'; connect-src 'self'; \
             font-src 'self' data:"
        ),
        None => POLICY.to_owned(),
    };
    let mut response = localized(status, "text/html; charset=utf-8", markup.into_string());
    let policy = HeaderValue::try_from(policy).unwrap_or(HeaderValue::from_static(POLICY));
    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy);
    response
}

fn localized(status: StatusCode, media_type: &'static str, body: String) -> Reply {
    let mut response = Response::new(s3s::Body::from(body));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    headers.insert(header::VARY, HeaderValue::from_static("Accept-Language"));
    protect(headers);
    response
}

/// The page of a folder, a file or an upload link, or only its model for `?json`. The page counts as a view.
pub(super) fn app_page(
    visit: &Visit,
    status: StatusCode,
    title: &str,
    model: &Model,
    content: Html,
) -> Reply {
    let json = serde_json::to_string(model).unwrap_or_default();
    if visit.wants_json() {
        localized(status, "application/json", json)
    } else {
        if visit.head.method == Method::GET {
            visit.found.count_view();
        }
        page(&visit.site, status, title, content, Some(json))
    }
}

/// Turns off caching, referrers and the guessing of media types.
pub(super) fn protect(headers: &mut HeaderMap) {
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-store"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
}

/// The content of a narrow page with a heading.
pub(super) fn narrow(symbol: Icon, title: &str, body: Html) -> Html {
    html! { div class="card narrow" { span class="badge" { (icon(symbol)) } h1 { (visible(title)) } (body) } }
}

/// A narrow page without a script.
pub(super) fn card(site: &Site, status: StatusCode, symbol: Icon, title: &str, body: Html) -> Reply {
    page(site, status, title, narrow(symbol, title, body), None)
}

/// A page with a heading and one paragraph.
pub(super) fn message(site: &Site, status: StatusCode, symbol: Icon, title: &str, paragraph: &str) -> Reply {
    card(site, status, symbol, title, html! { p class="muted" { (paragraph) } })
}

pub(super) fn not_found(site: &Site) -> Reply {
    message(site, StatusCode::NOT_FOUND, Icon::Alert, site.texts.unavailable, site.texts.unavailable_why)
}

/// Says why a link has ended: a page for a browser, and a line of text for other clients.
fn ended(site: &Site, status: StatusCode, symbol: Icon, title: &str) -> Reply {
    let advice = site.texts.ask_again;
    let mut response = if site.accepts_html {
        message(site, status, symbol, title, advice)
    } else {
        localized(status, "text/plain; charset=utf-8", format!("{title}. {advice}\n"))
    };
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("Accept, Accept-Language"));
    response
}

pub(super) fn expired(site: &Site) -> Reply {
    ended(site, StatusCode::NOT_FOUND, Icon::Clock, site.texts.expired)
}

pub(super) fn used_up(site: &Site, status: StatusCode) -> Reply {
    ended(site, status, Icon::Download, site.texts.used_up)
}

pub(super) fn throttled(site: &Site) -> Reply {
    let mut response =
        message(site, StatusCode::TOO_MANY_REQUESTS, Icon::Clock, site.texts.busy, site.texts.in_a_moment);
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(Throttled::RETRY_SECONDS));
    response
}

pub(super) fn not_allowed(site: &Site, methods: &'static str, paragraph: &str) -> Reply {
    let mut response =
        message(site, StatusCode::METHOD_NOT_ALLOWED, Icon::Alert, site.texts.not_allowed, paragraph);
    response.headers_mut().insert(header::ALLOW, HeaderValue::from_static(methods));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ended_link_is_a_page_only_for_browsers() {
        for (accept, media_type) in [
            (None, "text/plain; charset=utf-8"),
            (Some("*/*"), "text/plain; charset=utf-8"),
            (Some("text/html,application/xhtml+xml,*/*;q=0.8"), "text/html; charset=utf-8"),
        ] {
            let (mut head, ()) = hyper::Request::new(()).into_parts();
            if let Some(accept) = accept {
                head.headers.insert(header::ACCEPT, HeaderValue::from_static(accept));
            }
            let site = Site::of(&head);
            for (reply, status) in [(expired(&site), 404), (used_up(&site, StatusCode::GONE), 410)] {
                assert_eq!(reply.status().as_u16(), status);
                assert_eq!(reply.headers()[header::CONTENT_TYPE], media_type, "{accept:?}");
            }
        }
    }

    #[test]
    fn names_stay_text() {
        let page = narrow(Icon::File, "<b>\"&\u{202e}.txt", html! {}).into_string();
        assert!(page.contains("<h1>&lt;b&gt;&quot;&amp;\u{fffd}.txt</h1>"), "{page}");
    }
}
