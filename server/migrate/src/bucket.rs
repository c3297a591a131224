//! Migrates one bucket: merges the two listings, and hands each key to a task.

use crate::{
    Error, Migration, Quota,
    endpoint::{Endpoint, Request},
    key::{self, Histories, Key},
    listing::Listing,
    run::{Product, Tally},
    settings::{self, AFTER_OBJECTS, BEFORE_OBJECTS},
};
use holdfast_boxed::boxed;
use holdfast_gateway_common::MINIO_DEFAULTS_HEADER;
use reqwest::Method;
use std::sync::{
    Arc, PoisonError,
    atomic::{AtomicU32, AtomicU64, Ordering},
};
use tokio::{sync::mpsc, task::JoinSet};

/// Keys that are listed ahead, so that the copies go on while the next page is read.
const LISTED_AHEAD: usize = 2000;

/// So many failed keys in a row mean that a store is down or full.
const FAILURES_IN_A_ROW_MAX: u32 = 100;

pub struct Bucket {
    pub migration: Arc<Migration>,
    /// The name in the source, which reports use.
    pub name: String,
    /// Whether the source's bucket has ever kept versions.
    pub is_versioned: bool,
    /// Copies that lack their original's checksum.
    pub without_checksum: AtomicU64,
    /// Copies of encrypted versions whose ETag is no checksum of their content.
    pub with_new_etag: AtomicU64,
    /// Keys that a quota has refused.
    pub over_quota: AtomicU32,
}

impl Bucket {
    /// The name in Holdfast.
    pub fn target_name(&self) -> &str {
        self.migration.options.renames.target(&self.name)
    }
}

#[boxed]
pub async fn migrate(migration: &Arc<Migration>, name: &str, exists: bool) -> Result<(), Error> {
    let is_versioned = settings::is_versioned(&migration.source, name).await?;
    let (product, target_name) = (migration.product(name).await?, migration.options.renames.target(name));
    if !exists {
        migration.check_name(name)?;
        migration.note_default_encryption(name, product).await?;
    }
    let is_from_minio = product == Product::Minio && !exists;
    let defaults =
        if is_from_minio { migration.minio_defaults().await.document() } else { "none".to_owned() };
    let create = Request::new(target_name, "").header(MINIO_DEFAULTS_HEADER, defaults);
    if migration.writes() && !exists {
        let created = migration.target.set(Method::PUT, create, Vec::new()).await;
        created
            .map(drop)
            .or_else(|error| if error.code() == "BucketAlreadyOwnedByYou" { Ok(()) } else { Err(error) })?;
    }
    let exists = exists || migration.writes();
    // The quota is set after the run, even if this bucket's copy fails.
    match migration.quota(name, product).await {
        Ok(Some(bytes)) => {
            let quota = Quota { bucket: name.to_owned(), bytes };
            migration.quotas.lock().unwrap_or_else(PoisonError::into_inner).push(quota);
        }
        Ok(None) => {}
        Err(error) => migration.report.problem(name, None, format!("its quota cannot be read: {error}")),
    }
    // Without these, objects would lose their history, their locks or their encryption.
    for setting in BEFORE_OBJECTS {
        settings::carry(migration, name, product, exists, setting, false).await?;
    }
    let bucket = Arc::new(Bucket {
        migration: migration.clone(),
        name: name.to_owned(),
        is_versioned,
        without_checksum: AtomicU64::new(0),
        with_new_etag: AtomicU64::new(0),
        over_quota: AtomicU32::new(0),
    });
    check_locks_are_readable(&migration.source, name).await?;
    let (keys, listed) = mpsc::channel(LISTED_AHEAD);
    let (listing, copying) = tokio::join!(list(&bucket, exists, keys), copy(&bucket, listed));
    let without_checksum = bucket.without_checksum.load(Ordering::Relaxed);
    if without_checksum > 0 {
        let problem = format!(
            "copies lack the source's checksum, which earlier releases did not keep (versions: {without_checksum}). \
             This affects only applications that read stored checksums; --verify compares the content"
        );
        migration.report.problem(name, None, problem);
    }
    migration.note_new_etags(name, bucket.with_new_etag.load(Ordering::Relaxed));
    let tally = copying.and(listing)?;
    for setting in AFTER_OBJECTS {
        if let Err(error) =
            settings::carry(migration, name, product, exists, setting, tally.has_classes()).await
        {
            migration.report.problem(
                name,
                None,
                format!("the {} is not carried over: {error}", setting.title),
            );
        }
    }
    if migration.options.events {
        settings::carry_notifications(migration, name).await;
    }
    settings::report_unsupported(migration, name, Some(&migration.target)).await;
    migration.report_contents(name, product, &tally).await;
    Ok(())
}

/// Stores leave the locks out of a response, without an error, if the key may not read them.
#[boxed]
pub async fn check_locks_are_readable(source: &Endpoint, bucket: &str) -> Result<(), Error> {
    if !settings::has_object_lock(source, bucket).await? {
        return Ok(());
    }
    let mut listing = Listing::new(source, bucket, true);
    while let Some(history) = listing.next().await? {
        let Some(version) = history.versions.iter().find(|version| version.etag.is_some()) else { continue };
        for lock in ["retention", "legal-hold"] {
            let request = Request::new(bucket, &history.key).query("versionId", &version.id).query(lock, "");
            if source.get(&request).await.is_err_and(|error| error.status() == Some(403)) {
                return Err(Error::Unsupported(
                    "the source's key needs s3:GetObjectRetention and s3:GetObjectLegalHold".to_owned(),
                ));
            }
        }
        break;
    }
    Ok(())
}

/// If a store lists out of order, a key appears twice with one side empty. That is safe: Holdfast refuses an import that
/// does not follow its newest version, and nothing is removed before the key is listed again.
async fn list(
    bucket: &Bucket,
    exists: bool,
    keys: mpsc::Sender<(String, Histories)>,
) -> Result<Tally, Error> {
    let mut tally = Tally::default();
    let mut sources = Listing::new(&bucket.migration.source, &bucket.name, bucket.is_versioned);
    let mut targets = Listing::new(&bucket.migration.target, bucket.target_name(), true);
    let mut source = sources.next().await?;
    let mut target = if exists { targets.next().await? } else { None };
    while let Some(key) = source.iter().chain(&target).map(|history| &history.key).min().cloned() {
        let mut histories = Histories::default();
        if let Some(history) = source.take_if(|history| history.key == key) {
            tally.add(&history);
            (histories.source, source) = (history.versions, sources.next().await?);
        }
        if let Some(history) = target.take_if(|history| history.key == key) {
            (histories.target, target) = (history.versions, targets.next().await?);
        }
        if keys.send((key, histories)).await.is_err() {
            break;
        }
    }
    Ok(tally)
}

async fn copy(bucket: &Arc<Bucket>, mut listed: mpsc::Receiver<(String, Histories)>) -> Result<(), Error> {
    let migration = &bucket.migration;
    let mut tasks = JoinSet::new();
    let crashed = |error| Error::Setup(format!("a copy crashed: {error}"));
    while let Some((name, histories)) = listed.recv().await {
        if tasks.len() >= migration.options.transfers {
            tasks.join_next().await.transpose().map_err(crashed)?;
        }
        if bucket.over_quota.load(Ordering::Relaxed) >= FAILURES_IN_A_ROW_MAX {
            while tasks.join_next().await.transpose().map_err(crashed)?.is_some() {}
            return Err(Error::Unsupported(format!(
                "a quota has refused {FAILURES_IN_A_ROW_MAX} keys. Raise it with \"holdfast quota\", then run the command again"
            )));
        }
        if migration.failures_in_a_row.load(Ordering::Relaxed) >= FAILURES_IN_A_ROW_MAX {
            return Err(Error::Setup(format!(
                "{FAILURES_IN_A_ROW_MAX} keys in a row have failed. Fix the cause that they name, then run the command again"
            )));
        }
        tasks.spawn(key::migrate(Key::new(bucket.clone(), name), histories));
    }
    while tasks.join_next().await.transpose().map_err(crashed)?.is_some() {}
    Ok(())
}
