//! Reads and changes the write permission of files.

use super::Disk;
use crate::{state::Info, system::Class};
use std::io;

impl Disk {
    /// Whether a file is read-only. False if that cannot be found out.
    pub fn is_read_only(&self, names: &[Vec<u8>]) -> bool {
        self.parent(names).and_then(|(parent, name)| parent.is_read_only(name)).unwrap_or(false)
    }

    /// Makes a regular file read-only or writable, and returns what is known of it then. If it was not the file that is
    /// `known`, that is returned unchanged, so that the next scan notices the difference.
    ///
    /// # Errors
    /// If the file is gone, or its permissions cannot be changed.
    pub fn set_read_only(&self, names: &[Vec<u8>], known: Info, is_read_only: bool) -> io::Result<Info> {
        let (parent, name) = self.parent(names)?;
        let before = parent.stat(name)?;
        if before.class != Class::File || parent.is_read_only(name)? == is_read_only {
            return Ok(known);
        }
        parent.set_read_only(name, is_read_only)?;
        let after = parent.stat(name)?;
        if known.ctime_ns != before.ctime_ns || !known.is_but_moved(&before) || !known.is_but_moved(&after) {
            return Ok(known);
        }
        let now = Info::of_placed(&after, self.now_ns());
        Ok(Info { racy: now.racy || known.racy, ..now })
    }
}
