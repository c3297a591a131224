//! The temporary file of a download that began before its version existed.

use super::{Disk, INCOMING, TMP};
use crate::system::{Directory, File, Rename};
use std::{io, sync::Arc};

/// A temporary file for prefetched bytes. Dropping it deletes the file.
pub(crate) struct PrefetchFile {
    pub file: Box<dyn File>,
    name: TemporaryName,
}

struct TemporaryName(Arc<dyn Directory>, Vec<u8>);

impl Drop for TemporaryName {
    fn drop(&mut self) {
        let _was_renamed = self.0.remove_file(&self.1).is_err();
    }
}

impl PrefetchFile {
    pub fn create(disk: &Disk) -> io::Result<Self> {
        let tmp = disk.internal(TMP)?;
        let name = [INCOMING, &disk.unique(disk.now_ns().to_string().as_bytes())].concat();
        Ok(Self { file: tmp.create(&name)?, name: TemporaryName(tmp, name) })
    }

    /// Keeps the file under another temporary name. It stays open, so its fsync reports every failed write.
    pub fn keep_as(self, name: &[u8]) -> io::Result<Box<dyn File>> {
        let TemporaryName(tmp, own) = &self.name;
        tmp.rename(own, &**tmp, name, Rename::Alone)?;
        Ok(self.file)
    }
}
