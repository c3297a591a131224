//! Temporary directories for replayed metadata.

use crate::BackupError;
use bytesize::ByteSize;
use holdfast_core::ids::HostId;
use holdfast_kv::durable;
use holdfast_meta_raft_archive::backup::Chain;
use holdfast_meta_raft_server::{MemberId, MetaConfig};
use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

/// The parent of a server's scratch directories, below its data directory.
pub const SCRATCH_DIR: &str = "backup-scratch";

/// Space that a replay leaves free.
const RESERVE_BYTES: u64 = 256 << 20;

fn failed(dir: &Path, error: &io::Error) -> BackupError {
    BackupError::Scratch(format!("cannot use {} for the backup's metadata: {error}", dir.display()))
}

pub(crate) fn remove_dir(dir: &Path) -> Result<(), BackupError> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed(dir, &error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// A directory that is removed when this is dropped. Only its owner can read it, because the metadata has secrets.
pub struct Scratch(PathBuf);

impl Scratch {
    /// # Errors
    /// If the directory cannot be created.
    pub fn below(parent: &Path) -> Result<Self, BackupError> {
        let dir = parent.join(format!("holdfast-drill-{:016x}", rand::random::<u64>()));
        DirBuilder::new().recursive(true).mode(0o700).create(&dir).map_err(|error| failed(parent, &error))?;
        Ok(Self(dir))
    }

    /// Removes what a killed server has left below `parent`.
    pub fn sweep(parent: &Path) {
        fs::read_dir(parent).into_iter().flatten().flatten().for_each(|entry| drop(Self(entry.path())));
    }

    pub fn config(&self) -> MetaConfig {
        let mut config =
            MetaConfig::new(self.0.join("meta"), MemberId(HostId::LOCAL.0), false, rand::random());
        // A server's own members share the process's memory and files.
        (config.tuning.block_cache_bytes, config.tuning.open_files) = (16 << 20, 256);
        config
    }

    /// Fails if a replay of one of the chains could fill the disk, which a running member shares.
    pub(crate) fn check_room(&self, chains: &[Chain]) -> Result<(), BackupError> {
        let sizes = chains.iter().map(|chain| chain.checkpoint.snapshot.bytes + chain.checkpoint.log_bytes);
        let needed = 2 * sizes.max().unwrap_or(0) + RESERVE_BYTES;
        let free = durable::space(&self.0).map_err(|error| failed(&self.0, &error))?.1;
        if free >= needed {
            return Ok(());
        }
        let problem = format!("it needs {} and has {}: free space there", ByteSize(needed), ByteSize(free));
        Err(failed(self.0.parent().unwrap_or(&self.0), &io::Error::other(problem)))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = remove_dir(&self.0) {
            tracing::warn!(%error, "cannot remove a temporary directory that holds secrets");
        }
    }
}
