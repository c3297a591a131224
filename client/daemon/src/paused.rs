//! Notices that a paused folder has lost its access, so that changes made meanwhile are not sent without a question.
//!
//! The engine recognizes a renewed share by its number. Group memberships and suspensions have no number, so they need this check.

use crate::{Turn, database::Root};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    engine::address_by_id,
    error::{Error, Result},
    store::{Life, Store},
};
use holdfast_client_platform::sqlite;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The least pause between checks. A server without subscriptions is asked this often: the end of a share wakes no long poll.
const ACCESS_CHECK: Duration = Duration::from_secs(5);

/// The longest pause. An access that ends with the passing of time causes no notice.
const ACCESS_CHECK_MAX: Duration = Duration::from_secs(10 * 60);

/// Returns when a loss of access is recorded, or if there is nothing to watch.
pub async fn watch_access(root: &Root, api: &Api, turn: &Turn) -> Result<()> {
    // A command that has paused the folder may be about to move or remove it.
    sleep(ACCESS_CHECK).await;
    let life = {
        let _turn = turn.lock().await;
        with_store(root, Store::life)?
    };
    let Some(Life { space, cursor: Some(mut cursor), .. }) = life else { return Ok(()) };
    let by_id = address_by_id(&root.synced.space, space);
    loop {
        let mut address = root.synced.space.as_str();
        let mut page = api.changes_within(address, (cursor, 0), Duration::ZERO).await;
        if let Some(by_id) = &by_id
            && page.as_ref().is_err_and(Error::is_lost_access)
        {
            // The folder may only have been renamed.
            address = by_id;
            page = api.changes_within(address, (cursor, 0), Duration::ZERO).await;
        }
        match page {
            Ok(page) => cursor = page.head,
            Err(error) if error.is_lost_access() => break,
            Err(error) => tracing::debug!(%error, "cannot check the access of a paused folder"),
        }
        sleep(ACCESS_CHECK).await;
        // The next check finds out what ended the wait.
        let _timed_out = timeout(ACCESS_CHECK_MAX, api.watch(address, cursor, None, None)).await.is_err();
    }
    let _turn = turn.lock().await;
    with_store(root, |store| store.set_access_lost(true).and_then(|()| store.keep_durably()))?;
    tracing::warn!(directory = %root.directory.display(), "a paused folder has lost its access");
    Ok(())
}

/// `None` if the folder has no database.
fn with_store<T>(root: &Root, action: impl FnOnce(&Store) -> Result<T>) -> Result<Option<T>> {
    if !root.trees.exists() {
        return Ok(None);
    }
    action(&Store::open(sqlite::open(&root.trees)?)?).map(Some)
}
