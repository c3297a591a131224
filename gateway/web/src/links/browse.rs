//! The pages of a download link: a folder's entries, and a file with its preview.

use super::{
    Reply, Visit,
    html::{self, Icon, icon},
    name_of,
};
use crate::download::media_type;
use futures::TryStreamExt;
use holdfast_gateway_files::{GatewayError, OpenFile};
use holdfast_meta_raft_machine::list::Item;
use hyper::StatusCode;
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};

/// Entries on one page.
const ENTRIES: usize = 1000;

/// The largest file that is shown as text.
const TEXT_BYTES_MAX: u64 = 64 << 10;

/// Links to the folders above the current page, from the link's own folder down.
fn breadcrumbs(visit: &Visit) -> String {
    let rest = &visit.address.rest;
    if rest.is_empty() || !visit.found.is_directory() {
        return String::new();
    }
    let slashes = rest[..rest.len() - 1].iter().enumerate().filter(|(_, byte)| **byte == b'/');
    let crumb = |end: usize| {
        let (href, name) = (visit.address.href(&rest[..end]), html::name(&visit.name_at(&rest[..end])));
        format!(r#"<li><a href="{href}"><bdi>{name}</bdi></a></li>"#)
    };
    let crumbs: Vec<String> = [0].into_iter().chain(slashes.map(|(at, _)| at + 1)).map(crumb).collect();
    format!(r#"<nav aria-label="Parent folders"><ol class="crumbs">{}</ol></nav>"#, crumbs.concat())
}

/// A wide page. `action` is the address and the label of its button.
fn layout(visit: &Visit, action: Option<(String, String)>, content: &str) -> Reply {
    let title = visit.name_at(&visit.address.rest);
    let button = action.map(|(href, label)| {
        format!(r#"<a class="button" href="{href}">{}{label}</a>"#, icon(Icon::Download))
    });
    let main = format!(
        r#"{}<div class="heading"><div><h1><bdi>{}</bdi></h1>{}</div>{}</div>
{content}"#,
        breadcrumbs(visit),
        html::name(&title),
        html::facts(&visit.found),
        button.unwrap_or_default(),
    );
    html::page(StatusCode::OK, &title, &main)
}

fn placeholder(symbol: Icon, text: &str) -> String {
    format!(
        r#"<div class="card empty"><span class="badge">{}</span><p class="muted">{text}</p></div>"#,
        icon(symbol)
    )
}

/// `bytes` is `None` for a folder.
fn row(visit: &Visit, path: &[u8], bytes: Option<u64>) -> String {
    let (href, name) = (visit.address.href(path), html::name(&name_of(path)));
    let Some(bytes) = bytes else {
        return format!(
            r#"<li class="folder"><a class="name" href="{href}">{}<bdi>{name}</bdi></a></li>"#,
            icon(Icon::Folder)
        );
    };
    format!(
        r#"<li><a class="name" href="{href}?view">{}<bdi>{name}</bdi></a><span class="size">{}</span><a class="save" href="{href}" aria-label="Download {name}">{}</a></li>"#,
        icon(Icon::File),
        html::size(bytes),
        icon(Icon::Download),
    )
}

pub(super) async fn folder(visit: &Visit) -> Result<Reply, GatewayError> {
    let (rest, after) = (&visit.address.rest, visit.parameter("after").unwrap_or_default());
    let Some(page) = visit.found.list(rest, &after, ENTRIES).await? else { return Ok(html::not_found()) };
    if visit.found.link.downloads == Some(0) {
        return Ok(html::used_up(StatusCode::OK));
    }
    let directory = visit.found.to_key(rest);
    let (mut folders, mut files) = (Vec::new(), Vec::new());
    for item in &page.items {
        let Some(name) = item.name().strip_prefix(directory.as_slice()).filter(|name| !name.is_empty())
        else {
            continue;
        };
        let path = [rest, name].concat();
        match item {
            Item::Object { summary, .. } => files.push(row(visit, &path, Some(summary.bytes))),
            Item::CommonPrefix(_) => folders.push(row(visit, &path, None)),
        }
    }
    if folders.is_empty() && files.is_empty() {
        return Ok(layout(visit, None, &placeholder(Icon::Folder, "This folder is empty.")));
    }
    let next = page.items.last().filter(|_| page.truncated);
    let more = next.and_then(|last| last.name().strip_prefix(directory.as_slice())).map(|name| {
        format!(
            r#"<p class="more"><a href="?after={}">More files</a></p>"#,
            percent_encode(name, NON_ALPHANUMERIC)
        )
    });
    let rows = [folders, files].concat().join("\n");
    let content = format!("<ul class=\"card entries\">\n{rows}\n</ul>{}", more.unwrap_or_default());
    Ok(layout(
        visit,
        Some((format!("{}?zip", visit.address.href(rest)), "Download all".to_owned())),
        &content,
    ))
}

pub(super) async fn file(visit: &Visit, file: &OpenFile) -> Result<Reply, GatewayError> {
    let (rest, bytes) = (&visit.address.rest, file.version.bytes);
    let name = visit.name_at(rest);
    let href = visit.address.href(if rest.is_empty() { name.as_bytes() } else { rest });
    let preview = match visit.found.link.downloads {
        Some(0) => return Ok(html::used_up(StatusCode::OK)),
        // A preview would give away the content without counting.
        Some(_) => placeholder(Icon::File, "A link with a download limit has no preview."),
        None => preview(file, &name, &href).await?,
    };
    let content = format!(r#"{preview}<p class="note">{}</p>"#, html::exact_size(bytes));
    Ok(layout(visit, Some((href, format!("Download ({})", html::size(bytes)))), &content))
}

/// Browsers run nothing that is in an `<img>`, `<audio>` or `<video>` element, not even the scripts of an SVG image.
async fn preview(file: &OpenFile, name: &str, href: &str) -> Result<String, GatewayError> {
    let label = format!("Preview of {}", html::name(name));
    let element = match media_type(name).split_once('/') {
        Some(("image", format)) if format != "heic" => format!(r#"<img src="{href}?preview" alt="{label}">"#),
        Some((tag @ ("audio" | "video"), _)) => {
            format!(
                r#"<{tag} src="{href}?preview" controls preload="metadata" aria-label="{label}"></{tag}>"#
            )
        }
        Some(_) | None => match short_text(file).await? {
            Some(text) => format!("<pre>\n{}</pre>", html::text(&text.replace("\r\n", "\n"))),
            None => return Ok(placeholder(Icon::File, "This file has no preview. Download it to open it.")),
        },
    };
    Ok(format!(r#"<div class="card preview">{element}</div>"#))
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
