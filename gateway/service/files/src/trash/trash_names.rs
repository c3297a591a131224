//! The names of items in the trash that have given way to something else, and the names under which they return.

use crate::tree::paths::labelled;
use holdfast_gateway_bucket::lifecycle::aside::{MARK, numbered};

/// Names that are tried for an item whose own is taken.
pub(crate) const NAMES_MAX: u32 = 100;

/// A name without the " (deleted N)" that it got when something else took its place.
pub(crate) fn original_name(name: &[u8]) -> &[u8] {
    let is_mark = |at: &usize| {
        name[*at..].strip_prefix(MARK).and_then(numbered).is_some_and(|(_, rest)| rest.is_empty())
    };
    (1..name.len()).find(is_mark).map_or(name, |at| &name[..at])
}

/// The name that the `attempt`th try of a restore uses: `a.txt`, `a (restored).txt`, `a (restored 2).txt`.
pub(crate) fn restored_name(name: &[u8], attempt: u32, is_folder: bool) -> Vec<u8> {
    match attempt {
        0 => name.to_vec(),
        1 => labelled(name, "restored", is_folder),
        _ => labelled(name, format!("restored {attempt}"), is_folder),
    }
}

pub(crate) fn without_slash(path: &[u8]) -> &[u8] {
    path.strip_suffix(b"/").unwrap_or(path)
}

/// Splits a path after the first name that has given way: its folder with a slash, that name, and the rest.
pub(crate) fn split_aside(path: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let mut start = 0;
    for name in path.split(|byte| *byte == b'/') {
        if original_name(name) != name {
            return Some((&path[..start], name, &path[start + name.len()..]));
        }
        start += name.len() + 1;
    }
    None
}

pub(crate) fn original_path(path: &[u8]) -> Vec<u8> {
    without_slash(path).split(|byte| *byte == b'/').map(original_name).collect::<Vec<_>>().join(&b'/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_gave_way_are_shown_and_restored_without_their_mark() {
        assert_eq!(original_path(b"a (deleted 7)/b.txt (deleted 12)"), b"a/b.txt");
        assert_eq!(original_path(b"a (deleted x)/"), b"a (deleted x)");
        assert_eq!(split_aside(b"a/b (deleted 7)/c"), Some((&b"a/"[..], &b"b (deleted 7)"[..], &b"/c"[..])));
        assert_eq!(restored_name(b"b.txt", 1, false), b"b (restored).txt");
        assert_eq!(restored_name(b"v1.2", 2, true), b"v1.2 (restored 2)");
        assert!(restored_name(&[b'x'; 255], NAMES_MAX, false).len() <= 255);
    }
}
