//! Finds files and directories by name. There is no index: a query scans a bounded number of names.

use crate::{
    apply::components,
    keys::{self, Tree},
    names::{self, Named},
    query,
    records::{DirEntry, Record},
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, View, prefix_end},
};
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

/// The work of one query, in names scanned.
const BUDGET: usize = 100_000;

/// Entering or leaving a directory needs a seek, which costs about as much as this many names.
const SEEK_COST: usize = 10;

/// Folding a name that is not ASCII costs about as much as this many names.
const FOLD_COST: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SearchPage {
    /// Each match with its key.
    pub matches: Vec<(Vec<u8>, Named)>,
    /// The key after which the next page continues; `None` at the end.
    pub after: Option<Vec<u8>>,
}

/// A directory on the way down, and the position in it.
struct Level {
    node: NodeId,
    key: Vec<u8>,
    start: Vec<u8>,
    end: Vec<u8>,
}

impl Level {
    fn new(bucket: BucketId, node: NodeId, key: Vec<u8>, after: &[u8]) -> Self {
        let prefix = keys::dir(Tree::Live, bucket, node);
        let first = after.strip_prefix(key.as_slice()).and_then(|rest| components(rest).next());
        let start = [&prefix, first.unwrap_or_default()].concat();
        Self { node, key, start, end: prefix_end(&prefix) }
    }
}

/// Appends `text` in lower case, composed, and without accents. Marks that are part of a letter, as in Japanese or Hindi, stay.
pub fn fold(text: &str, folded: &mut String) {
    let mut plain = String::with_capacity(text.len());
    for letter in
        DecomposingNormalizerBorrowed::new_nfd().normalize(text).chars().flat_map(char::to_lowercase)
    {
        match letter {
            '\u{300}'..='\u{36f}' => {}
            // Unicode does not decompose these.
            'ß' => plain.push_str("ss"),
            'æ' => plain.push_str("ae"),
            'œ' => plain.push_str("oe"),
            'ø' => plain.push('o'),
            'ł' => plain.push('l'),
            'đ' => plain.push('d'),
            'ı' => plain.push('i'),
            'ς' => plain.push('σ'),
            other => plain.push(other),
        }
    }
    // Composed, so that a Korean syllable does not match the start of another.
    folded.push_str(&ComposingNormalizerBorrowed::new_nfc().normalize(&plain));
}

fn folded(text: &str) -> String {
    let mut folded = String::new();
    fold(text, &mut folded);
    folded
}

/// Whether `name` contains all `words`, which are folded.
fn matches(name: &[u8], words: &[String], lowered: &mut String) -> bool {
    let name = String::from_utf8_lossy(name.strip_suffix(b"/").unwrap_or(name));
    lowered.clear();
    if name.is_ascii() {
        lowered.push_str(&name);
        lowered.make_ascii_lowercase();
    } else {
        fold(&name, lowered);
    }
    words.iter().all(|word| lowered.contains(word.as_str()))
}

/// Up to `limit` names below the directory `base` that contain all `words`, in the order of their keys. Case, accents
/// and Unicode form are ignored.
///
/// # Errors
/// If the state cannot be read.
pub fn search<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    (base, after): (&[u8], &[u8]),
    words: &[String],
    limit: usize,
) -> Result<SearchPage, KvError> {
    let mut page = SearchPage::default();
    let Some(root) = query::directory(view, Tree::Live, bucket, base)? else { return Ok(page) };
    let words: Vec<String> = words.iter().map(|word| folded(word)).collect();
    let mut levels = vec![Level::new(bucket, root, base.to_vec(), after)];
    let (mut spent, mut lowered) = (0, String::new());
    while let Some(level) = levels.last_mut() {
        // The scan stops at a match, at a directory, and when the budget is spent.
        let mut stop = None;
        view.scan(&level.start, &level.end, &mut |key, value| {
            let name = &key[keys::DIR_PREFIX_LEN..];
            spent += if name.is_ascii() { 1 } else { FOLD_COST };
            let is_match = !name.is_empty() && matches(name, &words, &mut lowered);
            if !is_match && !name.ends_with(b"/") && spent < BUDGET {
                return ControlFlow::Continue(());
            }
            stop = Some(([key, &[0]].concat(), name.to_vec(), is_match, DirEntry::from_bytes(value)));
            ControlFlow::Break(())
        })?;
        spent += SEEK_COST;
        let Some((next, name, is_match, entry)) = stop else {
            levels.pop();
            continue;
        };
        level.start = next;
        let (entry, key) = (entry?, [level.key.as_slice(), &name].concat());
        let is_new = key.as_slice() > after && !name.is_empty();
        if is_new && is_match {
            let named = names::show(view, bucket, level.node, &name, &entry, &mut 0)?;
            page.matches.push((key.clone(), named));
        }
        if is_new && (page.matches.len() >= limit || spent >= BUDGET) {
            page.after = Some(key);
            break;
        }
        if entry.is_directory() && (is_new || after.starts_with(&key)) {
            levels.push(Level::new(bucket, entry.node(), key, after));
        }
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_accents_and_unicode_form_are_ignored() {
        for (word, name, expected) in [
            ("caf\u{e9}", "Cafe\u{301}.txt", true),
            ("resume", "R\u{e9}sum\u{e9}.pdf", true),
            ("r\u{e9}sum\u{e9}", "RESUME.pdf", true),
            ("strasse", "Straße/", true),
            ("lodz", "Łódź", true),
            ("\u{bcf4}\u{ace0}", "\u{1107}\u{1169}\u{1100}\u{1169}.txt", true),
            ("\u{bcf4}", "\u{1107}\u{1169}\u{11ab}", false),
            ("\u{304b}", "\u{304b}\u{3099}", false),
            ("resume", "r\u{e9}sum.pdf", false),
        ] {
            assert_eq!(
                matches(name.as_bytes(), &[folded(word)], &mut String::new()),
                expected,
                "{word} {name}"
            );
        }
    }
}
