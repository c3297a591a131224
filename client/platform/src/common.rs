//! The parts of a [`System`](holdfast_client_engine::system::System) that are the same everywhere.

use futures::{FutureExt, future::BoxFuture};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, atomic::AtomicU64},
    time::{SystemTime, UNIX_EPOCH},
};
use tokio::task::{JoinError, spawn_blocking};

/// The bytes that downloads have reserved on a file system, shared by all synced folders on it.
pub fn reserved_on(device: u64) -> Arc<AtomicU64> {
    static RESERVED: Mutex<BTreeMap<u64, Arc<AtomicU64>>> = Mutex::new(BTreeMap::new());
    RESERVED.lock().unwrap_or_else(PoisonError::into_inner).entry(device).or_default().clone()
}

pub fn now_ns() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as i64)
}

/// Runs work on a blocking thread, and passes its panic on.
pub fn run_blocking(work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
    let ended = |done: Result<(), JoinError>| {
        if let Err(Ok(panic)) = done.map_err(JoinError::try_into_panic) {
            std::panic::resume_unwind(panic);
        }
    };
    spawn_blocking(work).map(ended).boxed()
}

/// Whether a Windows volume never reuses a file id. Only local NTFS promises that: an SMB server may reuse ids, and Samba
/// calls every file system NTFS. The canonical path of a mapped drive is a UNC path.
#[cfg(any(windows, test))]
pub fn has_unique_file_ids(file_system: &str, canonical: &std::path::Path, is_network_drive: bool) -> bool {
    file_system == "NTFS" && !is_network_drive && !crate::paths::to_bytes(canonical).starts_with(br"\\?\UNC\")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn only_local_ntfs_has_unique_file_ids() {
        let (drive, share) = (Path::new(r"\\?\C:\Users\ada"), Path::new(r"\\?\UNC\nas\home\ada"));
        assert!(has_unique_file_ids("NTFS", drive, false));
        assert!(!has_unique_file_ids("ReFS", drive, false));
        assert!(!has_unique_file_ids("NTFS", drive, true));
        assert!(!has_unique_file_ids("NTFS", share, false));
    }
}
