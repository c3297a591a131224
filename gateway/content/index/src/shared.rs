//! The rules that make both engines return the same documents in the same order.

use crate::{NumberField, TextField, WINDOW_MAX};
use crc_fast::CrcAlgorithm;

/// The version of the fields and files. An index of another version is rebuilt.
pub const FORMAT: u32 = 2;

/// The field that orders documents which are otherwise equal.
pub const TIEBREAK: &str = "tiebreak";

pub fn checksum(bytes: &[u8]) -> u32 {
    crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, bytes) as u32
}

/// The value of [`TIEBREAK`]. Unlike a document's position, it is the same after a merge and on every gateway.
pub fn tiebreak(id: &str) -> i64 {
    checksum(id.as_bytes()).into()
}

pub fn text_field_name(field: TextField) -> &'static str {
    match field {
        TextField::Name => "name",
        TextField::NameGrams => "name_grams",
        TextField::Content => "content",
    }
}

pub fn number_field_name(field: NumberField) -> &'static str {
    match field {
        NumberField::Bytes => "bytes",
        NumberField::Modified => "modified",
        NumberField::Saved => "saved",
        NumberField::Taken => "taken",
    }
}

/// Whether the tokenizer of either engine may split at this character.
fn is_separator(character: char) -> bool {
    character.is_whitespace() || matches!(character, '\u{1c}'..='\u{1f}' | '\u{180e}')
}

/// Prepares a document's terms, so that only spaces separate them.
pub fn indexed_terms(terms: String) -> String {
    let is_replaced = |character| character != ' ' && is_separator(character);
    if terms.contains(is_replaced) { terms.replace(is_replaced, "\u{1}") } else { terms }
}

/// Prepares one term of a query, to match [`indexed_terms`].
pub fn query_term(term: &str) -> String {
    term.replace(is_separator, "\u{1}")
}

/// The terms of a phrase, or `None` if it cannot match.
pub fn phrase_terms(terms: &[String]) -> Option<Vec<String>> {
    let can_match = !terms.is_empty() && terms.iter().all(|term| !term.is_empty());
    can_match.then(|| terms.iter().map(|term| query_term(term)).collect())
}

/// Cuts a page off at [`WINDOW_MAX`].
pub fn window(skip: usize, limit: usize) -> (usize, usize) {
    let skip = skip.min(WINDOW_MAX);
    (skip, limit.min(WINDOW_MAX - skip))
}
