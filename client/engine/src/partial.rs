//! What has come of files so far, in `.holdfast/tmp/partial-NODE-VERSION`: each as it will be, from its beginning. Nothing of it is
//! synced, and nothing of it is believed: who goes on with it holds what is there against the chunks that it is to have, and
//! writes on behind the last that is what it says.

use crate::{
    chunks,
    disk::{Disk, PARTIAL},
    system::File,
};
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::VersionOf;
use std::io;

/// How what has come of a version is called.
pub fn name(of: VersionOf) -> Vec<u8> {
    [prefix(of.node), of.version.to_string().into_bytes()].concat()
}

fn prefix(node: u64) -> Vec<u8> {
    [PARTIAL, format!("{node}-").as_bytes()].concat()
}

/// Goes on with a version, or begins with it. How many of its chunks are there, and how many bytes they are.
///
/// # Errors
/// Where it cannot be written.
pub fn open(
    disk: &Disk,
    of: VersionOf,
    chunks: &[(ChunkId, u32)],
) -> io::Result<(Box<dyn File>, usize, u64)> {
    let mut begun = (0, 0);
    let file = disk.go_on(&name(of), |file| {
        begun = chunks::begun(file, chunks);
        begun.1
    })?;
    Ok((file, begun.0, begun.1))
}

/// What has come of other versions of a file.
pub fn others(disk: &Disk, of: VersionOf) -> Vec<Box<dyn File>> {
    disk.temporaries(&prefix(of.node), &name(of)).unwrap_or_default()
}

/// Removes what has come of versions of a file, but for one that is needed.
pub fn remove(disk: &Disk, node: u64, needed: Option<VersionOf>) {
    if let Err(error) = disk.remove_temporaries(&prefix(node), &needed.map(name).unwrap_or_default()) {
        tracing::debug!(%error, "cannot delete a partial download");
    }
}
