//! A search, and one page of its results.

use crate::kind::Kind;
use holdfast_gateway_files::Entry;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SortOrder {
    #[default]
    Relevance,
    Newest,
}

/// A result meets all conditions: those of the fields, and those in the text. All bounds are inclusive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SearchRequest {
    /// Words, "phrases", -words, globs, and filters such as `type:pdf`.
    pub text: String,
    /// A name that `Files::open` takes. `None` searches everything that the caller can open.
    pub space: Option<String>,
    /// A folder in `space`; empty for all of it.
    pub folder: Vec<u8>,
    /// Any of these; empty for all kinds.
    pub kinds: Vec<Kind>,
    pub modified_from_ms: Option<i64>,
    pub modified_to_ms: Option<i64>,
    pub bytes_min: Option<u64>,
    pub bytes_max: Option<u64>,
    /// The person who saved the current version: a user name, a full name, an address, or `me`.
    pub person: Option<String>,
    pub order: SortOrder,
    /// Near matches follow the exact ones. Only a front end that tells them apart asks for them.
    pub adds_near: bool,
    /// How far the caller's clock is ahead of UTC, for the dates in `text`.
    pub utc_offset_minutes: i32,
    /// The `next` of the previous page.
    pub after: Option<String>,
    pub limit: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SearchPage {
    pub results: Vec<SearchResult>,
    /// The `after` of the next page. A page can be short or empty and still have one, while names are scanned.
    pub next: Option<String>,
    /// Files may be missing from the results, because the index is not up to date.
    pub incomplete: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchResult {
    /// The name that `Files::open` takes.
    pub space: String,
    /// The name that the caller sees in the list of spaces.
    pub space_name: String,
    /// In the space. It has no slash at either end, and is empty for a shared folder itself.
    pub path: Vec<u8>,
    pub entry: Entry,
    pub can_edit: bool,
    /// It matches only with other forms of the words, or with the names of its folders.
    pub is_near: bool,
    /// Text around the best match in the content. Empty if only the name matches.
    pub passage: Vec<PassagePart>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PassagePart {
    pub text: String,
    pub is_match: bool,
}
