//! Writes that a scan cannot see: those that leave a file's size and times as they were, and those to a file that has lost its
//! name.

use crate::{
    disk::Retired,
    driver::{Activity, ActivityKind},
    engine::Engine,
    error::Result,
    scan::has_content,
    state::{Local, shown},
    system::{Class, Names},
};
use std::io;

impl Engine {
    /// Whether the driver must fill [`Engine::written`].
    pub fn needs_reported_writes(&self) -> bool {
        !self.means.disk.has_change_times()
    }

    /// Has the files that were reported as written be read again, whatever they look like.
    pub(in crate::engine) fn distrust_written(&self) -> Result<()> {
        for names in &self.written {
            // An unknown file is new, and is read in any case.
            let Some(id) = self.store.local_named(names)? else { continue };
            let Some(local) = self.store.local(id)?.filter(|local| local.class == Class::File) else {
                continue;
            };
            // A reading that is under way may have passed the place of the write.
            self.transfers.ways().read.keep(id, |_| false);
            self.store.put_local(id, &Local { unread: true, ..local })?;
            self.store.mark(id)?;
        }
        Ok(())
    }

    /// Whether a file that is about to be replaced or removed holds other bytes than `content`, though it looks unchanged.
    pub(in crate::engine) fn hides_a_write(&self, names: &Names, content: Option<[u8; 32]>) -> bool {
        let disk = &self.means.disk;
        !disk.has_change_times()
            && disk.glance(names).is_some_and(|stat| stat.class == Class::File)
            && content.is_some_and(|content| !has_content(&self.store, disk, names, content))
    }

    /// Records the files that the last changes have retired.
    pub(in crate::engine) fn record_retired(&self) -> Result<()> {
        self.means.disk.take_retired().iter().try_for_each(|file| self.store.retire(file))
    }

    /// Turns each retired file that was written to into a conflicted copy.
    pub(in crate::engine) fn rescue_retired(&mut self) -> Result<()> {
        self.record_retired()?;
        let mut page = self.store.retired_after(&[])?;
        while let Some(last) = page.last().map(|last| last.held.clone()) {
            for file in page {
                match self.rescue(&file) {
                    Ok(true) => self.store.forget_retired(&file)?,
                    Ok(false) => {}
                    // It stays in the trash, and the next full scan tries again.
                    Err(error) => {
                        tracing::warn!(%error, path = shown(&file.held), "cannot restore a file that was written to")
                    }
                }
            }
            page = self.store.retired_after(&last)?;
        }
        Ok(())
    }

    /// Returns whether the file needs no more watching.
    fn rescue(&mut self, file: &Retired) -> io::Result<bool> {
        let disk = self.means.disk.clone();
        // The trash was emptied.
        let Some(stat) = disk.stat(&file.held)? else { return Ok(true) };
        if (stat.size, stat.mtime_ns) == (file.size, file.mtime_ns) {
            // A writer that closes between these two looks has changed the file by then.
            let is_closed =
                disk.read(&file.held).is_ok_and(|(file, _)| file.knows_writers() && !file.has_writers());
            return Ok(is_closed && disk.stat(&file.held)? == Some(stat));
        }
        if self.in_force.ignored.has(&file.origin, false) {
            // A copy would have a name that is not ignored, and be uploaded.
            return Ok(true);
        }
        for end in 1..file.origin.len() {
            if disk.stat(&file.origin[..end])?.is_none() {
                disk.make_directory(&file.origin[..end])?;
            }
        }
        let copy = self.place_for_copy(&file.origin, false).map_err(io::Error::other)?;
        // It is moved, not copied, so that further writes are synced too.
        disk.relocate(&file.held, &copy)?;
        self.driver.report(Activity { kind: ActivityKind::Conflict, path: copy, locked_by: None });
        Ok(true)
    }
}
