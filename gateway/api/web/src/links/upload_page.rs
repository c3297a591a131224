//! The page of an upload link: its form, below the result of the last upload.

use super::{
    Reply, Visit,
    html::{self, Icon, icon, visible},
    model::{Content, Model},
    texts::fill,
};
use hyper::StatusCode;
use maud::html;

/// The size limits that the page states.
#[derive(Clone, Copy, Default)]
pub(super) struct Limits {
    pub file_bytes_max: Option<u64>,
    pub bytes_left: Option<u64>,
}

pub(super) fn form(visit: &Visit, limits: Limits) -> Reply {
    receipt(visit, limits, StatusCode::OK, None, &[], None)
}

/// The result of a form. `saved` has the names as the sender gave them, and `refusal` has no final dot.
pub(super) fn receipt(
    visit: &Visit,
    limits: Limits,
    status: StatusCode,
    sender: Option<&str>,
    saved: &[String],
    refusal: Option<&str>,
) -> Reply {
    let (texts, Limits { file_bytes_max, bytes_left }) = (visit.site.texts, limits);
    let received: Vec<String> = saved.iter().map(|name| visible(name)).collect();
    let count = fill(if saved.len() == 1 { texts.one_received } else { texts.received }, saved.len());
    let refusal = refusal.map(visible);
    let stated = [(texts.file_limit, file_bytes_max), (texts.total_limit, bytes_left)];
    let stated: Vec<String> =
        stated.into_iter().filter_map(|(text, bytes)| Some(fill(text, texts.size(bytes?)))).collect();
    let body = html! {
        (html::facts(visit))
        @if !received.is_empty() {
            div class="notice" role="status" { p { (count) } ul { @for name in &received { li { bdi { (name) } } } } }
        }
        @if let Some(refusal) = &refusal {
            div class="notice failed" role="alert" { p { (texts.upload_failed) } p lang="en" { (refusal) "." } }
        }
        form method="post" action=(visit.address.page) enctype="multipart/form-data" {
            label for="sender" { (texts.sender) }
            input id="sender" type="text" name="sender" autocomplete="name" value=[sender];
            label for="files" { (texts.files) }
            input id="files" type="file" name="file" multiple required;
            @if !stated.is_empty() { p class="note" { (stated.join(" ")) } }
            button class="button" { (icon(Icon::Upload)) (texts.upload) }
        }
        p class="note" { (texts.upload_note) }
    };
    let title = fill(texts.send_to, visit.name_at(b""));
    let sender = sender.map(str::to_owned);
    let model = Model::new(visit, Content::Upload { file_bytes_max, bytes_left, sender, received, refusal });
    html::app_page(visit, status, &title, &model, html::narrow(Icon::Upload, &title, body))
}

pub(super) fn not_allowed(visit: &Visit) -> Reply {
    html::not_allowed(&visit.site, "GET, HEAD, POST, PUT", visit.site.texts.uploads_only)
}
