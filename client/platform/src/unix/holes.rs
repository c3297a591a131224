//! Finds the holes of a sparse file. A hole is uploaded as zeros without being read, so any doubt means "no hole".

use super::calls;
use rustix::{fs::SeekFrom, io::Errno};
use std::fs::File;

/// The length of the hole at `offset`, or 0. Moves the file's position.
pub fn length_at(file: &File, offset: u64) -> u64 {
    if !calls::reports_holes(file) {
        return 0;
    }
    // The size is read first, so that data appended after the seek does not count as part of the last hole.
    let size = file.metadata().map_or(0, |found| found.len());
    measure(offset, size, |to| rustix::fs::seek(file, to))
}

/// A hole counts only if `SEEK_DATA` and `SEEK_HOLE` both report it. From inside data, `SEEK_DATA` may skip to the next
/// data region, as it does on macOS.
fn measure(offset: u64, size: u64, seek: impl Fn(SeekFrom) -> Result<u64, Errno>) -> u64 {
    let end = match seek(SeekFrom::Data(offset)) {
        Ok(data) => data.min(size),
        // No data follows.
        Err(Errno::NXIO) => size,
        Err(_) => 0,
    };
    if end > offset && seek(SeekFrom::Hole(offset)) == Ok(offset) { end - offset } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    const SIZE: u64 = 100;
    const DATA: [Range<u64>; 2] = [10..30, 50..70];

    /// Seeks in a file with [`DATA`]. With `skips_region`, `SEEK_DATA` behaves as on macOS.
    fn seek(to: SeekFrom, skips_region: bool) -> Result<u64, Errno> {
        let region = |offset: u64| DATA.into_iter().find(|data| data.contains(&offset));
        match to {
            SeekFrom::Hole(offset) => Ok(region(offset).map_or(offset, |data| data.end)),
            SeekFrom::Data(offset) if !skips_region && region(offset).is_some() => Ok(offset),
            SeekFrom::Data(offset) => {
                DATA.into_iter().map(|data| data.start).find(|start| *start >= offset).ok_or(Errno::NXIO)
            }
            SeekFrom::Start(_) | SeekFrom::End(_) | SeekFrom::Current(_) => Err(Errno::INVAL),
        }
    }

    #[test]
    fn a_hole_never_covers_data() {
        for skips_region in [false, true] {
            for offset in 0..SIZE + 10 {
                let is_hole = |at: &u64| !DATA.iter().any(|data| data.contains(at));
                let expected = (offset..SIZE).take_while(is_hole).count() as u64;
                assert_eq!(measure(offset, SIZE, |to| seek(to, skips_region)), expected, "at {offset}");
            }
        }
    }

    #[test]
    fn a_failed_seek_is_no_hole() {
        for error in [Errno::NXIO, Errno::INVAL, Errno::IO] {
            assert_eq!(measure(0, SIZE, |_| Err(error)), 0);
        }
    }

    #[test]
    fn a_hole_ends_at_the_size_that_was_read_before_the_seek() {
        assert_eq!(measure(30, 40, |to| seek(to, false)), 10);
    }
}
