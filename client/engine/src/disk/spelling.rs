//! Some file systems, or directories of them, do not tell upper from lower case, and some not an accented letter from a letter and
//! its accent. There only a listing says how something is called.

use crate::{
    state::is_coarse,
    system::{Directory, Names, Stat},
};
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use std::{
    collections::BTreeSet,
    io,
    sync::{Mutex, MutexGuard, PoisonError},
};

/// A directory, and the names that were in it.
type Listed = (Names, BTreeSet<Vec<u8>>);

/// The directory that was listed last: to list it for each of its names would cost their square.
#[derive(Default)]
pub struct Spelling(Mutex<Listed>);

impl Spelling {
    fn listed(&self) -> MutexGuard<'_, Listed> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether what was `found` at a path, whose last name is in `directory`, is called so.
    pub fn is_called(&self, directory: &dyn Directory, path: &[Vec<u8>], found: &Stat) -> io::Result<bool> {
        let Some((name, above)) = path.split_last().filter(|(name, _)| may_fold(directory, name, found))
        else {
            return Ok(true);
        };
        let mut listed = self.listed();
        if listed.0 != above || !listed.1.contains(name) {
            *listed = (above.to_vec(), directory.names()?.collect::<io::Result<_>>()?);
        }
        Ok(listed.1.contains(name))
    }

    /// Forgets what had a path, with all that was in it.
    pub fn forget(&self, path: &[Vec<u8>]) {
        let mut listed = self.listed();
        if listed.0.starts_with(path) {
            *listed = Listed::default();
        } else if let Some(name) = path.last() {
            listed.1.remove(name);
        }
    }
}

/// Whether another spelling of a name seems to lead to what was found by it.
fn may_fold(directory: &dyn Directory, name: &[u8], found: &Stat) -> bool {
    let text = String::from_utf8_lossy(name);
    // What a memory card says of another spelling may be from before a write.
    let is_alike = |other: Stat| may_be_one(&other, found) || is_coarse(found) && other.class == found.class;
    let is_found = |other: &str| directory.stat(other.as_bytes()).is_ok_and(is_alike);
    let changed = |is_changed: fn(&char) -> bool| -> String {
        text.chars().map(|letter| if is_changed(&letter) { other_case(letter) } else { letter }).collect()
    };
    let mut others = vec![changed(char::is_ascii)];
    if !text.is_ascii() {
        // Beyond ASCII they differ: exFAT and NTFS fold some letters, one by one, and ext4 may fold as Unicode does.
        others.extend([changed(|_| true), text.to_lowercase(), text.to_uppercase(), other_form(&text)]);
        others.sort();
        others.dedup();
    }
    others.iter().any(|other| *other != text && is_found(other))
}

/// A letter in the other case, where that is one letter of its alphabet: `ß`, `İ` and `ı` stay.
fn other_case(letter: char) -> char {
    let (lower, upper) = (letter.to_lowercase(), letter.to_uppercase());
    let is_simple = lower.len() == 1 && upper.len() == 1;
    let is_other = |other: &char| is_simple && *other != letter && other.is_ascii() == letter.is_ascii();
    lower.chain(upper).find(is_other).unwrap_or(letter)
}

/// Whether two spellings of a name may have led to one file: FUSE and SMB make up an inode for each.
pub fn may_be_one(one: &Stat, other: &Stat) -> bool {
    one.inode == other.inode || *one == Stat { inode: one.inode, ..*other }
}

/// The same letters in another of Unicode's forms, composed or decomposed.
fn other_form(text: &str) -> String {
    let composed = ComposingNormalizerBorrowed::new_nfc().normalize(text);
    match composed == text {
        true => DecomposingNormalizerBorrowed::new_nfd().normalize(text).into_owned(),
        false => composed.into_owned(),
    }
}
