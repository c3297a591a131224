//! Keeps the search index, the preview cache and scratch files from filling a disk that the metadata may share.

use std::{io, path::Path};

/// The metadata refuses writes below 1/80 of its disk (48 MiB to 4 GiB), and stops on a full one. This reserve is at
/// least twice that, which leaves room for a merge of the index.
const RESERVE_DIVISOR: u64 = 40;
const RESERVE_MIN: u64 = 256 << 20;
const RESERVE_MAX: u64 = 8 << 30;

/// A small disk, such as a tmpfs for scratch files, reserves only a quarter.
fn reserve(total: u64) -> u64 {
    (total / RESERVE_DIVISOR).clamp(RESERVE_MIN, RESERVE_MAX).min(total / 4)
}

/// Checks that `bytes` fit into `directory` without using the disk's reserve. A disk of unknown size passes.
///
/// # Errors
/// `StorageFull` if they do not fit. The message names no path, because users can see it.
pub fn check_free_space(directory: &Path, bytes: u64) -> io::Result<()> {
    let Some(disk) = rustix::fs::statvfs(directory).ok().filter(|disk| disk.f_blocks > 0) else {
        return Ok(());
    };
    let needed = reserve(disk.f_blocks.saturating_mul(disk.f_frsize)).saturating_add(bytes);
    if disk.f_bavail.saturating_mul(disk.f_frsize) >= needed {
        return Ok(());
    }
    let message = format!("the disk needs {} MiB of free space", needed.div_ceil(1 << 20));
    Err(io::Error::new(io::ErrorKind::StorageFull, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_grows_with_the_disk() {
        for (total, expected) in
            [(64 << 20, 16 << 20), (4 << 30, 256 << 20), (40 << 30, 1 << 30), (4 << 40, 8 << 30)]
        {
            assert_eq!(reserve(total), expected, "{total}");
        }
    }

    #[test]
    fn only_bytes_that_fit_pass() {
        let directory = tempfile::tempdir().unwrap();
        assert!(check_free_space(directory.path(), 1).is_ok());
        let error = check_free_space(directory.path(), u64::MAX).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    }
}
