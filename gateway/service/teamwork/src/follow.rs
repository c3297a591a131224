//! Lets a person follow a folder, and reports the files that others add to it.
//!
//! Each follower has the cluster's record `follow/BUCKET_ID/USER/NODE`. It holds the point up to which files were reported, and
//! the gateway that advances it sends the notification. Every check runs with the follower's present permissions.

use crate::readers::if_reachable;
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_common::{Peer, Tls};
use holdfast_gateway_files::{
    Caller, ErrorKind, Files, GatewayError, HistoryPoint, Result, Space, Via, display_name_of,
};
use holdfast_gateway_identity::attached::{Attached, Holder};
use holdfast_gateway_inbox::{Event, Target, notify};
use holdfast_meta_raft_machine::{ask::BucketById, cluster_version::TEAMS};
use holdfast_meta_raft_server::ChangeCursors;
use serde::{Deserialize, Serialize};
use std::{
    net::IpAddr,
    time::{Duration, Instant},
};

const PREFIX: &str = "follow/";

/// Folders that one user follows in one space. Each costs some queries whenever the space changes.
const FOLLOWED_MAX: u32 = 100;

/// After that many at once, a user can follow one more folder in this time. The cluster's records are limited.
const FOLLOW_PAUSE: Duration = Duration::from_secs(10 * 60);

const PAGE: u32 = 1000;

/// The pause between rounds is at least this, and at least [`PAUSE_FACTOR`] times the last round.
const PAUSE: Duration = Duration::from_secs(3);
const PAUSE_FACTOR: u32 = 10;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Follow {
    seen: HistoryPoint,
    /// Policies see the connection from which the user began to follow.
    address: IpAddr,
    is_secure: bool,
}

fn records(files: &Files) -> Attached {
    Attached::new(files.gateway().meta(), Holder::Cluster)
}

/// The common beginning of the caller's records in the space, and the name of the folder's. A whole space is node 0.
async fn names(caller: &Caller, space: &Space, path: &[u8]) -> Result<(String, String)> {
    let folder =
        space.stat_preferring_folder(path).await?.filter(|entry| entry.file.is_none() && !space.is_file());
    let folder = folder.ok_or_else(|| GatewayError::new(ErrorKind::NotFound, "there is no such folder"))?;
    let node = if space.to_key(path).is_empty() { 0 } else { folder.node.0 };
    let prefix = format!("{PREFIX}{}/{}/", space.bucket().bucket.id.0, caller.user);
    Ok((prefix.clone(), format!("{prefix}{node}")))
}

/// # Errors
/// If there is no such folder.
#[boxed]
pub async fn is_following(files: &Files, caller: &Caller, space: &Space, path: &[u8]) -> Result<bool> {
    Ok(records(files).get::<Follow>(&names(caller, space, path).await?.1).await?.is_some())
}

/// # Errors
/// If there is no such folder, or the caller follows too many.
#[boxed]
pub async fn set_following(
    files: &Files,
    caller: &Caller,
    space: &Space,
    path: &[u8],
    follows: bool,
) -> Result<()> {
    let (prefix, name) = names(caller, space, path).await?;
    if !follows {
        return Ok(records(files).remove(&name).await?);
    }
    files.require_cluster_version(TEAMS).await?;
    let followed = records(files).page::<Follow>(&prefix, None, FOLLOWED_MAX).await?.records;
    if followed.iter().any(|(other, _)| *other == name) {
        return Ok(());
    }
    if followed.len() >= FOLLOWED_MAX as usize {
        let text = format!(
            "you can follow at most {FOLLOWED_MAX} folders in a space: follow one above them instead"
        );
        return Err(GatewayError::new(ErrorKind::Invalid, text));
    }
    if files
        .accounts()
        .count_attempt(&format!("follow/{}", caller.user), FOLLOWED_MAX, FOLLOW_PAUSE)
        .await?
        .is_some()
    {
        return Err(GatewayError::new(
            ErrorKind::Invalid,
            "you have just followed many folders: try again in 10 min",
        ));
    }
    let (address, is_secure) = (caller.peer.address.ip(), caller.peer.is_secure());
    Ok(records(files).put(&name, &Follow { seen: space.history_point().await?, address, is_secure }).await?)
}

/// The space and the path under which the follower reaches the folder, if it is still in `bucket`.
async fn open(
    files: &Files,
    caller: &Caller,
    bucket: (BucketId, &str),
    node: u64,
) -> Result<Option<(Space, Vec<u8>)>> {
    let (name, path) = match node {
        0 => (bucket.1.to_owned(), Vec::new()),
        node => files.locate(caller, NodeId(node)).await.map(|found| (found.space, found.path))?,
    };
    let space = files.open(caller, &name).await?;
    Ok((space.bucket().bucket.id == bucket.0).then_some((space, path)))
}

#[boxed]
async fn report(files: &Files, bucket: (BucketId, &str), name: &str, follow: Follow) -> Result<()> {
    let mut parts = name.rsplit('/');
    let Some((Ok(node), user)) = parts.next().map(str::parse).zip(parts.next()) else { return Ok(()) };
    let identities = files.gateway().identities.directory.now();
    if identities.records.was_deleted(user) {
        return Ok(records(files).remove(name).await?);
    }
    if !identities.is_enabled(user) {
        return Ok(());
    }
    let peer =
        Peer { address: (follow.address, 0).into(), tls: follow.is_secure.then_some(Tls::Version("1.2")) };
    let caller = Caller { user: user.to_owned(), device: None, peer, via: Via::Web };
    let Some((space, path)) = if_reachable(open(files, &caller, bucket, node).await)?.flatten() else {
        return Ok(records(files).remove(name).await?);
    };
    let seen = space.history_point().await?;
    let count = if_reachable(space.new_files(&path, follow.seen, seen).await)?.unwrap_or(0);
    if count == 0 && !seen.is_far_from(follow.seen) {
        return Ok(());
    }
    let claim = |stored: &mut Option<Follow>| -> Result<bool> {
        Ok(stored.as_mut().filter(|stored| **stored == follow).map(|stored| stored.seen = seen).is_some())
    };
    if records(files).update(name, claim).await? && count > 0 {
        let key = space.to_key(&path);
        let own_name = key.rsplit(|byte| *byte == b'/').find(|part| !part.is_empty());
        let whole = || display_name_of(bucket.1, &space.bucket().config);
        let name = own_name.map_or_else(whole, |name| String::from_utf8_lossy(name).into_owned());
        let target = Target { node, bucket: bucket.1.to_owned(), name, is_folder: true };
        let event = Event::NewFiles { target, files: count };
        notify(files.gateway().meta(), &identities, std::slice::from_ref(&caller.user), event).await;
    }
    Ok(())
}

/// Checks the records whose names begin with `prefix`.
#[boxed]
async fn check(files: &Files, prefix: &str) -> Result<()> {
    let mut after = None;
    loop {
        let page = records(files).page::<Follow>(prefix, after, PAGE).await?;
        for (name, follow) in page.records {
            let Some(Ok(id)) = name.split('/').nth(1).map(|id| id.parse().map(BucketId)) else { continue };
            let checked = match files.gateway().meta().ask(BucketById { id }).await {
                Ok(Some((bucket, _))) => report(files, (id, &bucket.name), &name, follow).await,
                Ok(None) => records(files).remove(&name).await.map_err(GatewayError::from),
                Err(error) => Err(error.into()),
            };
            // The next change of the space repeats it.
            if let Err(error) = checked {
                tracing::debug!(%error, name, "cannot check a followed folder");
            }
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

async fn round(files: &Files, cursors: &mut ChangeCursors) -> Result<()> {
    let (next, changed) = files.gateway().meta().changed_anywhere(cursors).await?;
    match changed {
        Some(buckets) => {
            for bucket in buckets {
                check(files, &format!("{PREFIX}{}/", bucket.0)).await?;
            }
        }
        None => check(files, PREFIX).await?,
    }
    *cursors = next;
    Ok(())
}

/// Never returns.
pub async fn watch(files: Files) {
    let (mut cursors, mut pause) = (ChangeCursors::default(), PAUSE);
    loop {
        holdfast_net_timers::next_tick(pause).await;
        let start = Instant::now();
        if let Err(error) = round(&files, &mut cursors).await {
            tracing::debug!(%error, "cannot check the followed folders");
        }
        pause = (start.elapsed() * PAUSE_FACTOR).clamp(PAUSE, Duration::from_secs(300));
    }
}
