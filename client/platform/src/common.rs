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
