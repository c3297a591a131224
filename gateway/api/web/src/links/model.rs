//! The data of a link page. Its markup is made from it, and its script gets it as JSON.

use super::{Visit, html::visible};
use serde::Serialize;

#[derive(Serialize)]
pub(super) struct Model {
    language: &'static str,
    link: LinkFacts,
    pub name: String,
    url: String,
    /// The folders above the page, from the link's own folder down.
    pub parents: Vec<Place>,
    #[serde(flatten)]
    content: Content,
}

#[derive(Serialize)]
struct LinkFacts {
    url: String,
    title: String,
    owner: String,
    is_folder: bool,
    expires_ms: Option<u64>,
    downloads_left: Option<u64>,
    previews: bool,
}

#[derive(Serialize)]
pub(super) struct Place {
    pub name: String,
    pub url: String,
}

#[derive(Serialize)]
#[serde(tag = "page", rename_all = "snake_case")]
pub(super) enum Content {
    Folder {
        entries: Vec<Entry>,
        is_sorted: bool,
        is_gallery: bool,
        next_url: Option<String>,
    },
    File {
        file: Entry,
        previous: Option<Box<Entry>>,
        next: Option<Box<Entry>>,
    },
    Upload {
        file_bytes_max: Option<u64>,
        bytes_left: Option<u64>,
        sender: Option<String>,
        received: Vec<String>,
        refusal: Option<String>,
    },
}

#[derive(Serialize)]
pub(super) struct Entry {
    pub name: String,
    kind: &'static str,
    /// A folder's page, or a file's content.
    pub url: String,
    /// `None` for a folder.
    pub bytes: Option<u64>,
    modified_ms: Option<u64>,
    pub has_thumbnail: bool,
    /// An Office or TIFF file that `?pdf` converts.
    pub has_pdf: bool,
}

impl Entry {
    /// The entry at `path` below the link. A `file` has its size and the time when it was stored.
    pub(super) fn new(visit: &Visit, path: &[u8], file: Option<(u64, u64)>) -> Self {
        let (name, (bytes, modified_ms)) = (visible(&visit.name_at(path)), file.unzip());
        let previewed = bytes.filter(|_| visit.allows_previews());
        let has_thumbnail = previewed.is_some_and(|bytes| visit.previews.has_thumbnail(&name, bytes));
        let has_pdf = previewed.is_some_and(|bytes| visit.previews.has_pdf(&name, bytes));
        let kind = if file.is_some() { "file" } else { "folder" };
        Self { name, kind, url: visit.address.href(path), bytes, modified_ms, has_thumbnail, has_pdf }
    }
}

fn parents(visit: &Visit) -> Vec<Place> {
    let Some((_, above)) = visit.address.rest.split_last().filter(|_| visit.found.is_directory()) else {
        return Vec::new();
    };
    let ends = above.iter().enumerate().filter(|(_, byte)| **byte == b'/').map(|(at, _)| at + 1);
    let place = |path: &[u8]| Place { name: visible(&visit.name_at(path)), url: visit.address.href(path) };
    [0].into_iter().chain(ends).map(|end| place(&above[..end])).collect()
}

impl Model {
    pub(super) fn new(visit: &Visit, content: Content) -> Self {
        let Visit { address, found, site, .. } = visit;
        let link = LinkFacts {
            url: address.page.clone(),
            title: visible(&visit.name_at(b"")),
            owner: visible(&found.owner()),
            is_folder: found.is_directory(),
            expires_ms: found.link.until_ms,
            downloads_left: found.link.downloads,
            previews: visit.allows_previews(),
        };
        let (name, url) = (visible(&visit.name_at(&address.rest)), address.href(&address.rest));
        Self { language: site.language.code(), link, name, url, parents: parents(visit), content }
    }
}
