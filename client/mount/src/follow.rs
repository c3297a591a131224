//! Follows the journal of each space that has listed folders. See "Following changes" in docs/formats/sync-protocol.md.

use crate::{
    store::{Space, Store},
    tree::{Reset, Tree},
};
use futures::{StreamExt, stream::FuturesUnordered};
use holdfast_client_engine::{error::Result, server::Server};
use holdfast_proto::sync::Changes;
use std::{collections::HashSet, time::Duration};
use tokio::sync::broadcast::{Receiver, error::RecvError};

const LONG_POLL: Duration = Duration::from_secs(25);

const RETRY: Duration = Duration::from_millis(500);

/// Runs one follower for each followed space. Never returns.
pub async fn run(tree: &Tree) {
    let (mut running, mut followers) = (HashSet::new(), FuturesUnordered::new());
    loop {
        match tree.store.read(Store::spaces) {
            Ok(spaces) => {
                for Space { id, followed, .. } in spaces {
                    if followed && running.insert(id) {
                        followers.push(follow(tree, id));
                    }
                }
            }
            Err(error) => tracing::warn!(%error, "cannot read the list of spaces"),
        }
        tokio::select! {
            Some(id) = followers.next() => {
                running.remove(&id);
            }
            () = tree.followed.notified() => {}
        }
    }
}

/// Returns the space's id once it is no longer followed.
async fn follow(tree: &Tree, id: u64) -> u64 {
    let mut wait = Duration::ZERO;
    loop {
        tree.online.subscribe().wait_for(|online| *online).await.map(drop).ok();
        let restarts = tree.restart_poll.subscribe();
        let result = match tree.store.read(|store| store.space(id)) {
            Ok(Some(space)) if space.followed => {
                tree.while_online(wait_for_changes(tree, &space, wait, restarts)).await
            }
            Ok(_) => return id,
            Err(error) => Err(error),
        };
        let result = match result {
            Err(error) if error.is_lost_access() => tree.remove_lost_space(id).await.map(|()| false),
            result => result,
        };
        wait = if matches!(result, Ok(true)) { LONG_POLL } else { Duration::ZERO };
        if let Err(error) = result {
            tracing::debug!(space = id, %error, "cannot read changes");
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// Waits for changes and applies a page of them. Returns whether the store has reached the end of the journal.
async fn wait_for_changes(
    tree: &Tree,
    space: &Space,
    wait: Duration,
    restarts: Receiver<u64>,
) -> Result<bool> {
    let Some(position) = space.position.filter(|_| !wait.is_zero()) else {
        return poll(tree, space.id).await;
    };
    let commits = *tree.commits.read().await;
    let page = tokio::select! {
        page = tree.api.changes_within(&space.remote, position, wait) => page?,
        () = restarted(restarts, space.id) => return Ok(false),
    };
    let now = tree.commits.read().await;
    if *now != commits {
        return Ok(false);
    }
    apply(tree, space, position, page).await
}

/// Applies the journal up to its end. Returns false if the space is gone.
pub async fn catch_up(tree: &Tree, id: u64) -> Result<bool> {
    while tree.store.read(|store| store.space(id))?.is_some() {
        if poll(tree, id).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Like [`wait_for_changes`], but without waiting.
async fn poll(tree: &Tree, id: u64) -> Result<bool> {
    let _no_commit = tree.commits.read().await;
    let Some(space) = tree.store.read(|store| store.space(id))? else { return Ok(false) };
    let Some(position) = space.position else { return tree.start_following(&space).await.map(|()| false) };
    let page = tree.api.changes_within(&space.remote, position, Duration::ZERO).await?;
    apply(tree, &space, position, page).await
}

async fn apply(tree: &Tree, space: &Space, position: (u64, u64), page: Changes) -> Result<bool> {
    tree.check_life().await?;
    if tree.store.read(|store| store.same_generation(space))?.is_none() {
        return Ok(false);
    }
    if page.space != space.id {
        return tree.remove_space(space.id).await.map(|()| false);
    }
    if page.head < position.0 {
        return tree.reset_spaces(&[space.id], Reset::Restore).await.map(|()| false);
    }
    if page.lost {
        tree.store.write(|store| store.mark_stale(space.id))?;
        tree.pins.wake();
        return Ok(false);
    }
    let next = (page.cursor, page.mark);
    let is_at = |store: &Store, position| -> Result<bool> {
        Ok(store.same_generation(space)?.is_some_and(|now| now.position == Some(position)))
    };
    let is_applied = tree.store.write(|store| {
        // A listing may have moved the cursor back.
        if !is_at(store, position)? {
            return Ok(false);
        }
        store.set_rules(space.id, &page)?;
        store.apply_changes(space.id, &page.changes)?;
        store.set_position(space.id, next).map(|()| true)
    })?;
    if !page.changes.is_empty() {
        tree.pins.wake();
    }
    if !is_applied || page.cursor < page.head {
        return Ok(false);
    }
    if tree.store.read(|store| store.has_misplaced_work(space.id))? {
        find_misplaced(tree, space).await?;
    }
    if tree.store.write(|store| Ok(is_at(store, next)? && store.sweep(space.id)?))? {
        tree.pins.wake();
    }
    Ok(true)
}

async fn restarted(mut restarts: Receiver<u64>, space: u64) {
    loop {
        match restarts.recv().await {
            Ok(other) if other != space => {}
            Ok(_) | Err(RecvError::Lagged(_) | RecvError::Closed) => return,
        }
    }
}

/// Reads the whole tree until the pins and unsent changes that moved to unknown folders are found. No call returns a file's path.
async fn find_misplaced(tree: &Tree, space: &Space) -> Result<()> {
    let mut after = Some(Vec::new());
    while let Some(from) = after {
        let page = tree.api.names(&space.remote, from).await?;
        tree.check_life().await?;
        let is_missing = tree.store.write(|store| {
            if page.space != space.id || store.same_generation(space)?.is_none() {
                return Ok(false);
            }
            store.add_tree_page(space.id, &page.names)?;
            store.has_misplaced_work(space.id)
        })?;
        after = page.after.filter(|_| is_missing);
    }
    tree.pins.wake();
    Ok(())
}
