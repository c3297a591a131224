//! Keeps the list of spaces current. The same call tells whether the server can be reached.

use crate::{
    cache::lock,
    restore,
    store::{Store, Target},
    tree::{Reset, Tree},
};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    error::{Error, Result, plain},
    server::Server,
};
use holdfast_proto::sync::{Space, failure::Code};
use std::{collections::HashMap, pin::pin, time::Duration};
use tokio::time::{sleep, timeout};

/// The pause between two checks.
const INTERVAL: Duration = Duration::from_secs(2);

/// The mount is offline if nothing arrives for this long while a check is under way.
const SILENCE: Duration = Duration::from_secs(4);

/// How long the start waits for the server if there are stored names to show instead.
const START_WAIT: Duration = Duration::from_secs(3);

/// The setting with the id and the owner of the space that is the top folder.
const TOP_SPACE: &str = "top-space";

/// Set in the `space` number of a folder.
const FOLDER_BIT: u64 = 1 << 63;

/// Makes the first contact. It may fail if an earlier run stored names.
pub async fn start(tree: &Tree, selection: Option<&str>) -> Result<()> {
    let wanted = selection.unwrap_or_default();
    if tree.store.read(|store| store.setting("selection"))?.as_deref() != Some(wanted) {
        for space in tree.store.read(Store::spaces)? {
            tree.remove_space(space.id).await?;
        }
        tree.store.write(|store| store.set_setting(TOP_SPACE, ""))?;
        tree.store.write(|store| store.set_setting("selection", wanted))?;
    }
    let first = async {
        tree.check_life().await?;
        refresh(tree, selection).await
    };
    let result = if tree.store.read(Store::spaces)?.is_empty() {
        first.await?;
        Ok(())
    } else {
        let Ok(result) = timeout(START_WAIT, first).await else { return Ok(()) };
        result
    };
    match result {
        Err(error) if !matches!(error, Error::Link(_)) => Err(error),
        result => {
            record(tree, result).await;
            Ok(())
        }
    }
}

/// Never returns.
pub async fn run(tree: &Tree, selection: Option<&str>) {
    loop {
        let mut result = check(tree, selection).await;
        // One broken connection may only mean that a gateway restarted.
        if tree.is_online() && result.as_ref().is_err_and(Error::is_broken_link) {
            result = check(tree, selection).await;
        }
        record(tree, result).await;
        sleep(INTERVAL / 10).await;
        timeout(INTERVAL, tree.check_connection.notified()).await.ok();
    }
}

/// A slow call is not cancelled, because only its failure makes the client drop a dead connection.
async fn check(tree: &Tree, selection: Option<&str>) -> Result<()> {
    let mut refreshed = pin!(refresh(tree, selection));
    loop {
        let (_, received) = holdfast_client_link::traffic();
        match timeout(SILENCE, &mut refreshed).await {
            Ok(result) => return result,
            Err(_) if holdfast_client_link::traffic().1 == received => tree.set_online(false),
            Err(_) => {}
        }
    }
}

async fn record(tree: &Tree, result: Result<()>) {
    let is_revoked = result.as_ref().is_err_and(|error| error.code() == Some(Code::NotSignedIn));
    let is_restored = result.as_ref().is_err_and(|error| restore::is_refused_after_restore(tree, error));
    let (online, problem) = match result {
        Ok(()) => (true, None),
        Err(error) if error.is_broken_link() => (false, None),
        Err(_) if is_restored => {
            let text = "the server was restored and no longer accepts this device: run \"hf login\"";
            (false, Some(text.to_owned()))
        }
        Err(_) if is_revoked => {
            let text = "this device was revoked or its user was disabled: run \"hf login\", then mount again";
            (false, Some(text.to_owned()))
        }
        Err(error) if error.is_passing() => (tree.is_online(), Some(error.to_string())),
        Err(error) => (!matches!(error, Error::Link(_)), Some(error.to_string())),
    };
    *lock(&tree.problem) = problem;
    tree.set_online(online);
    let cause = if is_restored { Reset::Restore } else { Reset::Revocation };
    if is_revoked && let Err(error) = remove_content(tree, cause).await {
        tracing::warn!(%error, "cannot remove the cached files of a revoked device");
    }
}

/// Saves unsent work, empties the cache and refuses further changes. Names and pins stay, so that a new login downloads
/// the pinned files again.
async fn remove_content(tree: &Tree, cause: Reset) -> Result<()> {
    let has_content = tree.cache.usage().bytes > 0 || tree.store.read(Store::pending)?.0 > 0;
    let spaces = tree.store.read(Store::spaces)?;
    let ids =
        Vec::from_iter(spaces.iter().filter(|space| has_content || !space.read_only).map(|space| space.id));
    tree.reset_spaces(&ids, cause).await
}

async fn refresh(tree: &Tree, selection: Option<&str>) -> Result<()> {
    let Some(name) = selection else {
        let spaces = tree.api.spaces().await?.spaces;
        let targets: Vec<Target> = spaces.iter().map(target_of).collect();
        tree.check_life().await?;
        keep_only(tree, &targets).await?;
        if tree.store.write(|store| store.add_spaces(&targets))? {
            tree.pins.wake();
        }
        // The journal's replies say whether a space is read-only, but a new role does not end a long poll.
        let roles: HashMap<u64, String> =
            targets.iter().zip(spaces).map(|(target, space)| (target.id, space.role)).collect();
        let known = std::mem::replace(&mut *lock(&tree.roles), roles.clone());
        for (id, _) in roles.iter().filter(|(id, role)| known.get(id).is_some_and(|known| known != *role)) {
            tree.restart_poll.send(*id).ok();
        }
        return Ok(());
    };
    let Some(space) = tree.store.read(Store::spaces)?.pop() else { return select(tree, name).await };
    let (cursor, mark) = space.position.unwrap_or_default();
    match tree.api.changes(&space.remote, cursor, mark).await {
        Err(error) if error.is_lost_access() => {
            tree.remove_lost_space(space.id).await?;
            select(tree, name).await
        }
        Err(error) => Err(error),
        Ok(changes) if changes.space != space.id => select(tree, name).await,
        Ok(changes) => {
            if changes.read_only != space.read_only {
                tree.restart_poll.send(space.id).ok();
            }
            tree.check_life().await
        }
    }
}

/// Makes the space or folder `name` the top folder.
async fn select(tree: &Tree, name: &str) -> Result<()> {
    let target = resolve(&tree.api, name).await?;
    if let Some(target) = target.as_ref().filter(|target| !target.owner.is_empty()) {
        // Anybody can take the name of a deleted space. Programs would save their files into that person's space.
        let first = tree.store.read(|store| store.setting(TOP_SPACE))?.unwrap_or_default();
        let is_namesake = |(id, owner): (&str, &str)| id != target.id.to_string() && owner != target.owner;
        if first.split_once(' ').is_some_and(is_namesake) {
            keep_only(tree, &[]).await?;
            return plain(format!(
                "{name} was deleted, and is now the name of a space of {}: to use that one, unmount and mount again",
                target.owner
            ));
        }
        tree.store.write(|store| store.set_setting(TOP_SPACE, &format!("{} {}", target.id, target.owner)))?;
    }
    keep_only(tree, target.as_slice()).await?;
    match target {
        Some(target) => tree.store.write(|store| store.set_top_space(&target)),
        None => plain(format!("there is no space or folder {name} that you can use: see \"hf spaces\"")),
    }
}

async fn keep_only(tree: &Tree, targets: &[Target]) -> Result<()> {
    for known in tree.store.read(Store::spaces)? {
        if !targets.iter().any(|target| target.id == known.id) {
            tree.remove_lost_space(known.id).await?;
        }
    }
    Ok(())
}

async fn resolve(api: &Api, name: &str) -> Result<Option<Target>> {
    if let Some(space) = api.spaces().await?.spaces.iter().find(|space| space.name == name) {
        return Ok(Some(target_of(space)));
    }
    let Some((bucket, path)) = name.split_once('/') else { return Ok(None) };
    let by_path = format!("{bucket}/{}", api.resolve_path(bucket, path.to_owned()).await?);
    let Some(id) = number_of(api, &by_path).await? else { return Ok(None) };
    // Older servers cannot address a folder by its id.
    let by_id = format!("{bucket}/@{}", id & !FOLDER_BIT);
    let remote = if number_of(api, &by_id).await? == Some(id) { by_id } else { by_path };
    Ok(Some(Target { id, remote, label: String::new(), owner: String::new() }))
}

async fn number_of(api: &Api, remote: &str) -> Result<Option<u64>> {
    match api.changes(remote, 0, 0).await {
        Ok(changes) => Ok(Some(changes.space)),
        Err(error) if error.is_lost_access() => Ok(None),
        Err(error) => Err(error),
    }
}

fn target_of(space: &Space) -> Target {
    let Space { name, id, display_name, owner, .. } = space;
    let (id, remote, last) = match name.rsplit_once('/') {
        Some((_, last)) => (id | FOLDER_BIT, format!("{name}@{id}"), last),
        None => (*id, name.clone(), name.as_str()),
    };
    let label = if display_name.is_empty() { last } else { display_name.as_str() };
    Target { id, remote, label: label.to_owned(), owner: owner.clone() }
}
