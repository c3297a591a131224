//! `x-minio-force-delete` removes all versions of a key and of the keys below it, or all that a bucket holds.
//!
//! It allows nothing that the caller could not do version by version, and it never applies where history is protected.

use crate::{Query, S3Door, access::Scene, deletes::command, error};
use holdfast_gateway_bucket::BucketView;
use holdfast_meta_raft_machine::{
    ask::VersionListing,
    command::{Precondition, Rejection, Request},
    list::{ListRequest, VersionItem, VersionShown},
    records::{Period, VersionName, Versioning},
};
use hyper::{HeaderMap, header::AUTHORIZATION};
use s3s::{S3Result, s3_error};

pub const HEADER: &str = "x-minio-force-delete";

/// Other writes wait while a commit is applied.
const VERSIONS_PER_COMMIT: usize = 250;

/// Whether the request asks for it.
///
/// # Errors
/// If the signature does not cover the header. The holder of a presigned URL could add it.
pub fn is_wanted(scene: &Scene) -> S3Result<bool> {
    if !super::is_true(scene.headers(), HEADER) {
        return Ok(false);
    }
    match is_signed(scene.headers(), scene.query()) {
        true => Ok(true),
        false => {
            Err(s3_error!(InvalidRequest, "The header {HEADER} must be signed with signature version 4"))
        }
    }
}

fn is_signed(headers: &HeaderMap, query: &Query) -> bool {
    let in_header =
        || headers.get(AUTHORIZATION)?.to_str().ok()?.split_once("SignedHeaders=")?.1.split(',').next();
    // Only the list of the signature that was verified counts.
    let names = match (query.get("X-Amz-Signature"), query.get("Signature")) {
        (Some(_), None) => query.get("X-Amz-SignedHeaders"),
        (None, None) => in_header(),
        (_, Some(_)) => None,
    };
    names.is_some_and(|names| names.split(';').any(|name| name.trim() == HEADER))
}

fn refuse_protected(bucket: &BucketView) -> S3Result<()> {
    let reason = if bucket.config.object_lock {
        "Object Lock"
    } else if Period::applies_to(&bucket.config) {
        "a protection period"
    } else {
        return Ok(());
    };
    Err(s3_error!(
        InvalidRequest,
        "Forced deletion is not possible in a bucket with {reason}: delete without it"
    ))
}

/// One key, or all keys that begin with a prefix.
struct Keys {
    prefix: Vec<u8>,
    is_exact: bool,
}

impl Keys {
    /// The next versions, newest first for each key, and whether more follow.
    async fn page(
        &self,
        door: &S3Door,
        bucket: &BucketView,
        (key, after): (Vec<u8>, Option<VersionName>),
    ) -> S3Result<(Vec<VersionShown>, bool)> {
        let wanted = ListRequest {
            prefix: self.prefix.clone(),
            delimiter: Vec::new(),
            after: key,
            max: VERSIONS_PER_COMMIT,
        };
        let page = door.ask(VersionListing { bucket: bucket.bucket.id, wanted, after }).await?;
        let listed = page.items.len();
        let versions = page.items.into_iter().filter_map(|item| match item {
            VersionItem::Version(version) if !self.is_exact || version.key == self.prefix => Some(version),
            VersionItem::Version(_) | VersionItem::CommonPrefix(_) => None,
        });
        let versions: Vec<VersionShown> = versions.collect();
        let has_more = page.truncated && versions.len() == listed;
        Ok((versions, has_more))
    }

    async fn authorize(&self, door: &S3Door, scene: &Scene) -> S3Result<()> {
        let mut after = (Vec::new(), None);
        loop {
            let (mut versions, has_more) = self.page(door, scene.bucket()?, after).await?;
            versions.iter().try_for_each(|version| authorize(scene, version))?;
            let Some(last) = versions.pop().filter(|_| has_more) else { return Ok(()) };
            after = (last.key, Some(last.name));
        }
    }

    /// A key's newest version goes last, so that an interrupted deletion never uncovers an older one.
    async fn delete(&self, door: &S3Door, scene: &Scene) -> S3Result<()> {
        let mut finished = Vec::new();
        loop {
            let scene = door.refreshed(scene).await?;
            let bucket = scene.bucket()?;
            refuse_protected(bucket)?;
            let (mut versions, has_more) = self.page(door, bucket, (finished.clone(), None)).await?;
            if let Some(unfinished) = versions.last().filter(|_| has_more).map(|last| last.key.clone()) {
                versions.retain(|version| !version.latest || version.key != unfinished);
                let before = versions.iter().rfind(|version| version.key != unfinished);
                finished = before.map_or(finished, |version| version.key.clone());
            }
            let (engine, mut requests) = (door.engine.of(bucket.bucket.id), Vec::new());
            for version in versions.iter().rev() {
                authorize(&scene, version)?;
                let key = String::from_utf8_lossy(&version.key);
                let command =
                    command(&scene, bucket, &key, Some(version.name), Precondition::default(), false, None);
                requests.push(Request {
                    id: Some(engine.new_request_id().await.map_err(error::engine)?),
                    command,
                });
            }
            if requests.is_empty() {
                return Ok(());
            }
            for outcome in
                engine.meta().submit(requests).await.map_err(|failed| error::engine(failed.into()))?
            {
                match outcome.accepted() {
                    Ok(_) | Err(Rejection::NoSuchKey | Rejection::NoSuchVersion) => {}
                    Err(rejection) => return Err(error::rejection(&rejection)),
                }
            }
            if !has_more {
                return Ok(());
            }
        }
    }
}

fn authorize(scene: &Scene, version: &VersionShown) -> S3Result<()> {
    let key = str::from_utf8(&version.key)
        .map_err(|_| s3_error!(InvalidRequest, "A file's name is not UTF-8: delete it in the web app"))?;
    let is_versioned = scene.bucket()?.config.versioning != Versioning::Off;
    let may = if is_versioned {
        scene.with_version(version.name).may_delete(key, true)
    } else {
        scene.may_delete(key, false)
    };
    if may {
        return Ok(());
    }
    // The record names the key. The caller did not send it, and may have no right to list it.
    let mut denial = error::denied();
    denial.set_message(
        "Access Denied. You may not delete all that this request covers, so nothing more is deleted",
    );
    Err(denial)
}

/// Deletes `key` and all below it, or without a key all objects. Nothing is deleted unless all of it is allowed.
///
/// # Errors
/// If the bucket protects its history, or the caller may not delete one of the versions.
pub async fn delete(door: &S3Door, scene: &Scene, key: Option<&str>) -> S3Result<()> {
    refuse_protected(scene.bucket()?)?;
    let keys = |prefix: String, is_exact| Keys { prefix: prefix.into_bytes(), is_exact };
    let all = match key {
        Some(key) if !key.ends_with('/') => vec![keys(key.to_owned(), true), keys(format!("{key}/"), false)],
        folder => vec![keys(folder.unwrap_or_default().to_owned(), false)],
    };
    for keys in &all {
        keys.authorize(door, scene).await?;
    }
    for keys in &all {
        keys.delete(door, scene).await?;
    }
    Ok(())
}
