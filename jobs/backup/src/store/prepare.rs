//! Tests a target with a probe object, and finds out how it protects a backup.

use super::{
    Listed, Location, MARKER, MARKER_TEXT, Protection, Store, StoreError,
    client::{Request, header},
    directory::Directory,
    s3::S3,
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use reqwest::{Method, header::HeaderMap};

const PROBE_TEXT: &[u8] = b"Holdfast wrote this object to test the backup target. It can be deleted.\n";

struct Probe<'a> {
    location: &'a Location,
    store: &'a dyn Store,
    directory: String,
    name: String,
}

impl<'a> Probe<'a> {
    fn new(location: &'a Location, store: &'a dyn Store) -> Self {
        let directory = format!("probe-{:016x}/", rand::random::<u64>());
        Self { location, store, name: format!("{directory}probe"), directory }
    }

    /// Checks that every way of reading shows the probe with `contents`, or does not show it.
    async fn check(&self, contents: Option<&'static [u8]>) -> Result<(), StoreError> {
        let size = contents.map(|contents| contents.len() as u64);
        let listed: Vec<Listed> = self.store.list(&self.directory).take(2).try_collect().await?;
        let (read, measured) = (self.store.get(&self.name).await?, self.store.size(&self.name).await?);
        let expected = size.map(|bytes| Listed { name: self.name.clone(), bytes });
        if listed == expected.as_slice() && read.as_deref() == contents && measured == size {
            return Ok(());
        }
        let problem =
            if contents.is_some() { "does not return a new object" } else { "still has a deleted object" };
        Err(StoreError(format!(
            "the backup target {} {problem}: use a store with consistent reads and listings, without a cache in front",
            self.location
        )))
    }
}

pub(super) async fn directory(location: &Location, store: &Directory) -> Result<Protection, StoreError> {
    store.create().await?;
    let probe = Probe::new(location, store);
    store.put(&probe.name, Bytes::from_static(PROBE_TEXT)).await?;
    let checked = probe.check(Some(PROBE_TEXT)).await;
    checked.and(store.delete(&probe.name).await)?;
    probe.check(None).await?;
    Ok(Protection::None)
}

pub(super) async fn bucket(location: &Location, store: &S3) -> Result<Protection, StoreError> {
    let probe = Probe::new(location, store);
    let version = version_of(&store.upload(&probe.name, Bytes::from_static(PROBE_TEXT)).await?);
    let checked = probe.check(Some(PROBE_TEXT)).await;
    let is_locked = version.is_some() && is_locked(store, &probe.name).await;
    let delete_marker = version_of(&checked.and(store.remove(&probe.name).await)?);
    probe.check(None).await?;
    if store.size(MARKER).await?.is_none() {
        store.put(MARKER, Bytes::from_static(MARKER_TEXT)).await?;
    }
    // Garage sends version IDs, and keeps no versions.
    let is_versioned = store.is_versioned().await.ok();
    let Some(version) = version.filter(|_| is_versioned != Some(false)) else {
        return Ok(if is_versioned == Some(true) { Protection::Unknown } else { Protection::None });
    };
    let deletion = |version: &str| store.request(Method::DELETE, &probe.name).query("versionId", version);
    if let Err(failure) = store.client.send(deletion(&version)).await {
        // A lock in governance mode does not hold against credentials that may bypass it.
        let bypass = deletion(&version).header("x-amz-bypass-governance-retention", "true");
        if let Err(second) = store.client.send(bypass).await {
            return Ok(match failure.status {
                _ if failure.is_temporary || second.is_temporary || second.status == 0 => Protection::Unknown,
                400..500 if is_locked => Protection::Locked,
                403 => Protection::Versioned,
                _ => Protection::Unknown,
            });
        }
    }
    if let Some(delete_marker) = delete_marker {
        // A delete marker that stays does no harm.
        store.client.send(deletion(&delete_marker)).await.ok();
    }
    Ok(Protection::VersionsDeletable)
}

fn version_of(headers: &HeaderMap) -> Option<String> {
    header(headers, "x-amz-version-id").filter(|id| !["", "null"].contains(id)).map(str::to_owned)
}

/// Whether new objects get a retention period. The credentials may be allowed to see only one of the two signs.
async fn is_locked(store: &S3, name: &str) -> bool {
    let head = store.client.send(store.request(Method::HEAD, name)).await;
    if head.is_ok_and(|reply| reply.headers.contains_key("x-amz-object-lock-retain-until-date")) {
        return true;
    }
    let settings =
        store.client.send(Request::document("ObjectLockConfiguration").query("object-lock", "")).await;
    settings.is_ok_and(|reply| {
        reply.document.get_child("Rule").is_some_and(|rule| rule.get_child("DefaultRetention").is_some())
    })
}
