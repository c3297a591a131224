//! The entries of a linked folder, without system litter: folders first, and names in natural order.

use super::{Visit, model::Entry};
use holdfast_core::file_names::is_system_litter;
use holdfast_gateway_files::GatewayError;
use holdfast_meta_raft_machine::list::Item;
use icu_normalizer::DecomposingNormalizerBorrowed;

/// Entries on one page, and in one request to the metadata service.
const ENTRIES: usize = 1000;

/// The largest folder that is sorted. Each of its pages reads all its names. A larger one is listed in byte order.
const SORTED_MAX: usize = 5000;

/// Punctuation in the order of the Unicode collation, which the web app uses.
const PUNCTUATION: &str = " _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$";

struct Child {
    /// A folder's name ends with a slash.
    name: Vec<u8>,
    /// A file's size and time.
    file: Option<(u64, u64)>,
}

impl Child {
    fn entry(&self, visit: &Visit, folder: &[u8]) -> Entry {
        Entry::new(visit, &[folder, self.name.as_slice()].concat(), self.file)
    }
}

/// A run of children in byte order.
struct Batch {
    children: Vec<Child>,
    /// The name after which the listing continues.
    next: Option<Vec<u8>>,
}

pub(super) struct Page {
    pub entries: Vec<Entry>,
    pub is_sorted: bool,
    /// The name after which the next page begins.
    pub next: Option<Vec<u8>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Token {
    Punctuation(u8),
    /// The count of a number's digits, without leading zeros. The digits follow as characters.
    Number(u16),
    Character(char),
}

/// Ignores case and accents, and compares numbers by value. The name itself breaks ties.
fn sort_key(name: &[u8]) -> (bool, Vec<Token>, Vec<u8>) {
    let folder = name.strip_suffix(b"/");
    let text = String::from_utf8_lossy(folder.unwrap_or(name)).to_lowercase().replace('ß', "ss");
    let text = DecomposingNormalizerBorrowed::new_nfd().normalize(&text).into_owned();
    let letters: Vec<char> = text.chars().filter(|c| !('\u{300}'..='\u{36f}').contains(c)).collect();
    let mut tokens = Vec::new();
    for run in letters.chunk_by(|a, b| a.is_ascii_digit() && b.is_ascii_digit()) {
        let run = &run[run.iter().take_while(|c| **c == '0').count().min(run.len() - 1)..];
        if run[0].is_ascii_digit() {
            tokens.push(Token::Number(run.len() as u16));
        }
        let token =
            |c: &char| PUNCTUATION.find(*c).map_or(Token::Character(*c), |at| Token::Punctuation(at as u8));
        tokens.extend(run.iter().map(token));
    }
    (folder.is_none(), tokens, name.to_vec())
}

/// Reads about `max` names after `after`. `None` if the link does not allow the listing.
async fn read(visit: &Visit, folder: &[u8], after: &[u8], max: usize) -> Result<Option<Batch>, GatewayError> {
    let prefix = visit.found.to_key(folder);
    let (mut children, mut next, mut seen) = (Vec::new(), Some(after.to_vec()), 0);
    while seen < max {
        let Some(after) = next.take() else { break };
        let Some(page) = visit.found.list(folder, &after, ENTRIES).await? else { return Ok(None) };
        seen += ENTRIES;
        for item in &page.items {
            let name = item.name().strip_prefix(prefix.as_slice()).unwrap_or_default();
            if name.is_empty() {
                continue;
            }
            next = page.truncated.then(|| name.to_vec());
            let file = match item {
                Item::Object { summary, .. } => Some((summary.bytes, summary.modified_ms)),
                Item::CommonPrefix(_) => None,
            };
            if !is_system_litter(name.strip_suffix(b"/").unwrap_or(name)) {
                children.push(Child { name: name.to_vec(), file });
            }
        }
    }
    Ok(Some(Batch { children, next }))
}

/// All children in natural order. `None` if there are too many, or the link does not allow the listing.
async fn sorted(visit: &Visit, folder: &[u8]) -> Result<Option<Vec<Child>>, GatewayError> {
    let whole = read(visit, folder, b"", SORTED_MAX).await?.filter(|batch| batch.next.is_none());
    Ok(whole.map(|mut batch| {
        batch.children.sort_by_cached_key(|child| sort_key(&child.name));
        batch.children
    }))
}

/// The page of the requested folder that follows the name `after`. `None` if the link does not allow the listing.
pub(super) async fn page(visit: &Visit, after: &[u8]) -> Result<Option<Page>, GatewayError> {
    let folder = visit.address.rest.as_slice();
    let entries = |children: &[Child]| -> Vec<Entry> {
        children.iter().map(|child| child.entry(visit, folder)).collect()
    };
    if let Some(all) = sorted(visit, folder).await? {
        let last = sort_key(after);
        let start =
            if after.is_empty() { 0 } else { all.partition_point(|child| sort_key(&child.name) <= last) };
        let end = all.len().min(start + ENTRIES);
        let next = (end < all.len()).then(|| all[end - 1].name.clone());
        return Ok(Some(Page { entries: entries(&all[start..end]), is_sorted: true, next }));
    }
    Ok(read(visit, folder, after, ENTRIES).await?.map(|Batch { mut children, next }| {
        children.sort_by_key(|child| child.file.is_some());
        Page { entries: entries(&children), is_sorted: false, next }
    }))
}

/// The files before and after the requested one. A folder in byte order can only be read forwards.
pub(super) async fn neighbours(visit: &Visit) -> Result<[Option<Box<Entry>>; 2], GatewayError> {
    let rest = visit.address.rest.as_slice();
    let (folder, name) = rest.split_at(rest.iter().rposition(|byte| *byte == b'/').map_or(0, |at| at + 1));
    let (children, at) = match sorted(visit, folder).await? {
        Some(all) => {
            let own = sort_key(name);
            let at = all.partition_point(|child| sort_key(&child.name) < own);
            (all, at)
        }
        None => {
            (read(visit, folder, name, ENTRIES).await?.map(|batch| batch.children).unwrap_or_default(), 0)
        }
    };
    let is_other_file = |child: &&Child| child.file.is_some() && child.name != name;
    let found = [children[..at].iter().rfind(is_other_file), children[at..].iter().find(is_other_file)];
    Ok(found.map(|child| child.map(|child| Box::new(child.entry(visit, folder)))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_in_natural_order() {
        let names = [
            "2/",
            "10/",
            "z/",
            "z a/",
            "_a",
            "0",
            "1",
            "02",
            "2",
            "10",
            "99999999999999999999999",
            "a",
            "a b",
            "a.txt",
            "a1",
            "Äpfel",
            "Apfelsine",
            "b",
            "IMG_2.png",
            "img_10.png",
            "Zebra",
        ];
        for pair in names.windows(2) {
            assert!(sort_key(pair[0].as_bytes()) < sort_key(pair[1].as_bytes()), "{pair:?}");
        }
    }
}
