//! Keeps git repositories working when a reference gets a conflicted copy.
//!
//! The usual name of a copy has spaces, and git refuses to work with such a reference. Under a valid name the copy is a branch
//! or tag that holds the other device's commits.

use holdfast_client_sync::is_marked;

/// Whether a path is a conflicted copy below `refs` in a git directory.
pub fn is_copy_of_reference(path: &[Vec<u8>]) -> bool {
    let Some((name, above)) = path.split_last() else { return false };
    is_marked(name) && above.iter().skip_while(|name| !name.ends_with(b".git")).any(|name| name == b"refs")
}

/// The `number`th valid reference name for a conflicted copy.
pub fn reference_name(copy: &[u8], number: u32) -> Vec<u8> {
    let is_separator = |byte: &u8| byte.is_ascii() && !byte.is_ascii_alphanumeric() && *byte != b'_';
    let mut words: Vec<&[u8]> = copy.split(is_separator).filter(|word| !word.is_empty()).collect();
    let digits = number.to_string();
    words.extend((number > 1).then_some(digits.as_bytes()));
    words.join(&b'-')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::names_in;

    #[test]
    fn only_copies_of_references_get_names_that_git_accepts() {
        let copy = "main (conflicted copy, Ada's PC, 2026-11-23)";
        assert_eq!(reference_name(copy.as_bytes(), 2), b"main-conflicted-copy-Ada-s-PC-2026-11-23-2");
        for (directory, is_reference) in
            [("a/.git/refs/heads", true), ("a/.git", false), ("refs/.git", false)]
        {
            assert_eq!(
                is_copy_of_reference(&names_in(format!("{directory}/{copy}").as_bytes())),
                is_reference
            );
        }
    }
}
