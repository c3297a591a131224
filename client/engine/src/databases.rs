//! Databases that are several files: what a program writes to one is beside it for a while, and they make sense together only.

use crate::{
    disk::{Disk, UNTIL_CLOSED, refuse_if_open},
    system::{File, read_exact_at},
};
use holdfast_core::file_names::JOURNALS;
use std::io;

/// How SQLite's databases begin ("Database File Format", sqlite.org).
const MAGIC: [u8; 16] = *b"SQLite format 3\0";

/// The suffix of a file beside a database that is made anew when it is missing.
const INDEX: &[u8] = b"-shm";

fn is_database(file: &dyn File) -> bool {
    let mut begins = [0; MAGIC.len()];
    read_exact_at(file, &mut begins, 0).is_ok() && begins == MAGIC
}

/// Refuses a file of a database that a program has open and has changed, as long as that lasts: one of them that is sent
/// without the others is a damaged database. A file that is to be `replaced` must not be open at all, database or not: what the
/// program does next would be lost.
///
/// # Errors
/// Where it is one.
pub fn check_closed(disk: &Disk, names: &[Vec<u8>], file: &dyn File, replaced: bool) -> io::Result<()> {
    check_database_closed(disk, names, file, replaced)?;
    if replaced { refuse_if_open(file) } else { Ok(()) }
}

/// Refuses to rename a file of an open database. SQLite finds its journals by name, and stops writing to a file that has moved.
///
/// # Errors
/// If it is one.
pub fn check_movable(disk: &Disk, names: &[Vec<u8>]) -> io::Result<()> {
    disk.read(names).map_or(Ok(()), |(file, _)| check_database_closed(disk, names, &*file, true))
}

fn check_database_closed(disk: &Disk, names: &[Vec<u8>], file: &dyn File, replaced: bool) -> io::Result<()> {
    let Some((name, above)) = names.split_last() else { return Ok(()) };
    let name = name.as_slice();
    let beside = |name: Vec<u8>| [above, &[name]].concat();
    let has_changes = |base: &[u8]| {
        let is_filled = |end: &&[u8]| {
            disk.stat(&beside([base, *end].concat()))
                .is_ok_and(|found| found.is_some_and(|found| found.size > 0))
        };
        JOURNALS.iter().any(is_filled)
    };
    // Where the system cannot tell, changes beside a database show that it is open.
    let is_in_use =
        |file: &dyn File, base: &[u8]| file.has_writers() || !file.knows_writers() && has_changes(base);
    let mut bases = JOURNALS.into_iter().chain([INDEX]).filter_map(|end| name.strip_suffix(end));
    let is_open = match bases.find(|base| !base.is_empty()) {
        Some(base) => disk
            .read(&beside(base.to_vec()))
            .is_ok_and(|(file, _)| is_database(&*file) && is_in_use(&*file, base)),
        None => is_database(file) && (replaced || has_changes(name)) && is_in_use(file, name),
    };
    match is_open {
        true => Err(io::Error::other(format!("a program has this database open: {UNTIL_CLOSED}"))),
        false => Ok(()),
    }
}
