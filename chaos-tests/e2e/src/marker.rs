//! A marker in what is written, and the search for it on the disks.

use super::{files, noise};
use std::path::{Path, PathBuf};

pub const MARKER: &[u8] = b"the-marker-that-no-disk-may-hold";

/// A body of `len` bytes that says its marker all over, and compresses badly otherwise.
pub fn marked(seed: u64, len: usize) -> Vec<u8> {
    let mut body = noise(seed, len);
    for at in (0..len.saturating_sub(MARKER.len())).step_by(997) {
        body[at..at + MARKER.len()].copy_from_slice(MARKER);
    }
    body
}

/// The files that hold the marker.
pub fn found(data: &Path) -> Vec<PathBuf> {
    let holds = |file: &PathBuf| {
        // What is gone by now holds nothing.
        let bytes = std::fs::read(file).unwrap_or_default();
        memchr::memmem::find(&bytes, MARKER).is_some()
    };
    files(data).into_iter().filter(|file| file.is_file()).filter(holds).collect()
}
