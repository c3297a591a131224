//! The pages of a download link: a folder's entries, and a file with its preview.

use super::{
    Reply, Visit,
    html::{self, Icon, icon},
    listing,
    model::{Content, Entry, Model},
    texts::{Texts, fill},
};
use crate::download::media_type;
use futures::TryStreamExt;
use holdfast_gateway_files::{GatewayError, OpenFile};
use holdfast_gateway_preview::is_photo_or_video;
use hyper::StatusCode;
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};

/// The largest file that is shown as text.
const TEXT_BYTES_MAX: u64 = 64 << 10;

pub(super) fn is_pdf(name: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, extension)| extension.eq_ignore_ascii_case("pdf"))
}

/// A wide page. `action` is the address and the label of its button.
fn layout(visit: &Visit, data: Content, action: Option<(String, String)>, content: Html) -> Reply {
    let model = Model::new(visit, data);
    let markup = html! {
        @if !model.parents.is_empty() {
            nav aria-label=(visit.site.texts.parents) {
                ol class="crumbs" {
                    @for parent in &model.parents { li { a href=(parent.url) { bdi { (parent.name) } } } }
                }
            }
        }
        div class="heading" {
            div { h1 { bdi { (model.name) } } (html::facts(visit)) }
            @if let Some((href, label)) = action { a class="button" href=(href) { (icon(Icon::Download)) (label) } }
        }
        (content)
    };
    html::app_page(visit, StatusCode::OK, &model.name, &model, markup)
}

fn used_up(visit: &Visit) -> Reply {
    html::used_up(&visit.site, if visit.wants_json() { StatusCode::GONE } else { StatusCode::OK })
}

fn placeholder(symbol: Icon, text: &str) -> Html {
    html! { div class="card empty" { span class="badge" { (icon(symbol)) } p class="muted" { (text) } } }
}

fn row(texts: &Texts, entry: &Entry) -> Html {
    html! {
        @if let Some(bytes) = entry.bytes {
            li {
                a class="name" href={ (entry.url) "?view" } {
                    span class="picture" {
                        @if entry.has_thumbnail {
                            img loading="lazy" alt="" src={ (entry.url) "?thumbnail" };
                        } @else {
                            (icon(Icon::File))
                        }
                    }
                    bdi { (entry.name) }
                }
                span class="size" { (texts.size(bytes)) }
                a class="save" href=(entry.url) aria-label=(fill(texts.download_name, &entry.name)) {
                    (icon(Icon::Download))
                }
            }
        } @else {
            li class="folder" {
                a class="name" href=(entry.url) { span class="picture" { (icon(Icon::Folder)) } bdi { (entry.name) } }
            }
        }
    }
}

pub(super) async fn folder(visit: &Visit) -> Result<Reply, GatewayError> {
    let (texts, after) = (visit.site.texts, visit.parameter("after").unwrap_or_default());
    let Some(listing::Page { entries, is_sorted, next }) = listing::page(visit, &after).await? else {
        return Ok(html::not_found(&visit.site));
    };
    if visit.found.link.downloads == Some(0) {
        return Ok(used_up(visit));
    }
    let url = visit.address.href(&visit.address.rest);
    let more = next.map(|name| format!("?after={}", percent_encode(&name, NON_ALPHANUMERIC)));
    let pictures =
        entries.iter().filter(|entry| entry.has_thumbnail && is_photo_or_video(&entry.name)).count();
    let is_gallery = 2 * pictures > entries.len();
    let is_empty = entries.is_empty() && more.is_none();
    let class = if is_gallery { "gallery" } else { "card entries" };
    let content = html! {
        @if is_empty {
            (placeholder(Icon::Folder, texts.empty))
        } @else {
            ul class=(class) { @for entry in &entries { (row(texts, entry)) } }
        }
        @if let Some(more) = &more { p class="more" { a href=(more) { (texts.more) } } }
    };
    let action = (!is_empty).then(|| (format!("{url}?zip"), texts.download_all.to_owned()));
    let next_url = more.map(|query| format!("{url}{query}"));
    Ok(layout(visit, Content::Folder { entries, is_sorted, is_gallery, next_url }, action, content))
}

pub(super) async fn file(visit: &Visit, file: &OpenFile) -> Result<Reply, GatewayError> {
    if visit.found.link.downloads == Some(0) {
        return Ok(used_up(visit));
    }
    let (texts, rest, bytes) = (visit.site.texts, visit.address.rest.as_slice(), file.version.bytes);
    let name = visit.name_at(rest);
    let path = if rest.is_empty() { name.as_bytes() } else { rest };
    let entry = Entry::new(visit, path, Some((bytes, file.version.modified_ms)));
    let [previous, next] = listing::neighbours(visit).await?;
    let shown = if visit.wants_json() {
        html! {}
    } else if visit.allows_previews() {
        preview(texts, file, &entry).await?
    } else {
        placeholder(Icon::File, texts.limited)
    };
    let content = html! {
        @if previous.is_some() || next.is_some() {
            nav class="neighbours" aria-label=(texts.neighbours) {
                @if let Some(other) = &previous { a rel="prev" href={ (other.url) "?view" } { (texts.previous) } }
                @if let Some(other) = &next { a rel="next" href={ (other.url) "?view" } { (texts.next) } }
            }
        }
        (shown)
        p class="note" { (texts.exact_size(bytes)) }
    };
    let action = (entry.url.clone(), fill(texts.download_size, texts.size(bytes)));
    Ok(layout(visit, Content::File { file: entry, previous, next }, Some(action), content))
}

/// Browsers run nothing that is in an `<img>`, `<audio>` or `<video>` element, not even the scripts of an SVG image.
async fn preview(texts: &Texts, file: &OpenFile, entry: &Entry) -> Result<Html, GatewayError> {
    let (label, source) = (fill(texts.preview_of, &entry.name), format!("{}?preview", entry.url));
    let thumbnail = html! { img src={ (entry.url) "?thumbnail=large" } alt=(label); };
    if is_pdf(&entry.name) || entry.has_pdf {
        let query = if entry.has_pdf { "?pdf" } else { "?open" };
        return Ok(html! {
            div class="card empty preview" {
                @if entry.has_thumbnail { (thumbnail) } @else { span class="badge" { (icon(Icon::File)) } }
                a class="button" href={ (entry.url) (query) } { (texts.open_pdf) }
            }
        });
    }
    let element = match media_type(&entry.name).split_once('/') {
        Some(("image", format)) if format != "heic" => html! { img src=(source) alt=(label); },
        Some(("audio", _)) => html! { audio src=(source) controls preload="metadata" aria-label=(label) {} },
        Some(("video", _)) => {
            let poster = entry.has_thumbnail.then(|| format!("{}?thumbnail=large", entry.url));
            html! { video src=(source) poster=[poster] controls preload="metadata" aria-label=(label) {} }
        }
        // Browsers cannot show these themselves, such as HEIC and TIFF.
        Some(_) | None if entry.has_thumbnail => thumbnail,
        Some(_) | None => match short_text(file).await? {
            // Browsers drop the first line break of a `<pre>` element.
            Some(text) => html! { pre { "\n" (text.replace("\r\n", "\n")) } },
            None => return Ok(placeholder(Icon::File, texts.no_preview)),
        },
    };
    Ok(html! { div class="card preview" { (element) } })
}

async fn short_text(file: &OpenFile) -> Result<Option<String>, GatewayError> {
    if !(1..=TEXT_BYTES_MAX).contains(&file.version.bytes) {
        return Ok(None);
    }
    let pieces: Vec<_> = file.read(0..file.version.bytes).await?.try_collect().await?;
    let is_plain = |text: &String| {
        !text.starts_with("%PDF-") && text.chars().all(|c| !c.is_control() || c.is_whitespace())
    };
    Ok(String::from_utf8(pieces.concat()).ok().filter(is_plain))
}
