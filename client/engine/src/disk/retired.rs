//! Files that are replaced or removed while a program may still write to them.
//!
//! A file with a known writer stays where it is. Where the system cannot tell, or a program opens the file at the last
//! moment, the file goes to the local trash and is watched there.

use super::{Disk, INTERNAL, TRASH};
use crate::{
    state::Info,
    system::{Class, Directory, File, Names, Stat},
};
use std::{
    io,
    sync::{PoisonError, atomic::Ordering},
};

/// Where the system cannot tell, a file that was modified within this time counts as open.
const IN_USE_NS: u64 = 7 * 24 * 3600 * 1_000_000_000;

/// How every reason ends that lasts until a program closes a file.
pub(crate) const UNTIL_CLOSED: &str = "it will be synced after the program closes it";

/// A file in the local trash that a program may still write to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retired {
    /// Its path in the trash.
    pub held: Names,
    /// The path that it had.
    pub origin: Names,
    pub size: u64,
    pub mtime_ns: i64,
}

/// Refuses a file that a program has open for writing: its later writes would go to a file without a name.
pub(crate) fn refuse_if_open(file: &dyn File) -> io::Result<()> {
    match file.has_writers() {
        true => Err(io::Error::other(format!(
            "changed elsewhere, but a program here has it open for writing: {UNTIL_CLOSED}"
        ))),
        false => Ok(()),
    }
}

/// Whether a file is still what was `expected`. Fails if it is open for writing.
pub(super) fn may_go(parent: &dyn Directory, name: &[u8], expected: &Info) -> io::Result<bool> {
    let stat = parent.stat(name)?;
    // The writers of a file that cannot be opened are unknown, which `retire` allows for.
    if stat.class == Class::File
        && let Ok(file) = parent.open(name)
    {
        refuse_if_open(&*file)?;
    }
    Ok(expected.is(&stat))
}

impl Disk {
    /// Deals with a file that has left `origin` for the trash, where it was `checked`. It is deleted if it `is_kept` elsewhere
    /// and nobody can write to it any more.
    pub(super) fn retire(
        &self,
        (day, today, name): (&str, &dyn Directory, &[u8]),
        (origin, checked): (&[Vec<u8>], &Stat),
        is_kept: bool,
    ) -> io::Result<()> {
        // A local write has this computer's time, which may be far from the server's.
        let clocks = [self.now_ns(), self.heard_ns.load(Ordering::Relaxed)];
        let is_recent = clocks.iter().any(|now_ns| now_ns.abs_diff(checked.mtime_ns) < IN_USE_NS);
        let is_open = |file: Box<dyn File>| file.has_writers() || is_recent && !file.knows_writers();
        let may_be_open = checked.class == Class::File && today.open(name).map_or(is_recent, is_open);
        if !may_be_open && today.stat(name)? == *checked {
            return if is_kept { today.remove_file(name) } else { Ok(()) };
        }
        let held = [INTERNAL, TRASH, day.as_bytes(), name].map(<[u8]>::to_vec).to_vec();
        let retired =
            Retired { held, origin: origin.to_vec(), size: checked.size, mtime_ns: checked.mtime_ns };
        self.retired.lock().unwrap_or_else(PoisonError::into_inner).push(retired);
        Ok(())
    }

    /// The files that were retired since the last call.
    pub fn take_retired(&self) -> Vec<Retired> {
        std::mem::take(&mut self.retired.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
