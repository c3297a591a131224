//! Brings one key up to date. After a failure it lists the key again on both sides, and plans anew.

use crate::{
    Error, Migration, Mode, attributes,
    bucket::Bucket,
    checksum::with_checksum,
    copy,
    endpoint::{ATTEMPTS, Request, back_off, header},
    listing::{Listing, Version, id_prefix, source_id},
    plan::{Stored, plan},
};
use holdfast_boxed::boxed;
use holdfast_gateway_common::IMPORT_HEADER;
use reqwest::{Method, header::HeaderMap};
use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, PoisonError, atomic::Ordering},
};

/// The error code for a read of an archived version.
const ARCHIVED: &str = "InvalidObjectState";

/// Oldest first.
#[derive(Default)]
pub struct Histories {
    pub source: Vec<Version>,
    pub target: Vec<Version>,
}

pub struct Key {
    pub bucket: Arc<Bucket>,
    pub name: String,
    /// Earlier reports, so that another attempt does not repeat them.
    reported: Mutex<BTreeSet<(Option<String>, String)>>,
}

impl Key {
    pub fn new(bucket: Arc<Bucket>, name: String) -> Self {
        Self { bucket, name, reported: Mutex::default() }
    }

    pub fn migration(&self) -> &Migration {
        &self.bucket.migration
    }

    /// A request for this key in Holdfast.
    pub fn request(&self) -> Request<'_> {
        Request::new(self.bucket.target_name(), &self.name)
    }

    pub fn in_source(&self, version: &Version) -> Request<'_> {
        let request = Request::new(&self.bucket.name, &self.name);
        if self.bucket.is_versioned { request.query("versionId", &version.id) } else { request }
    }

    pub fn in_target(&self, version: &Version) -> Request<'_> {
        self.request().query("versionId", &version.id)
    }

    pub fn problem(&self, version: Option<&Version>, text: impl Into<String>) {
        let (id, text) = (version.map(|version| version.id.clone()), text.into());
        if self.reported.lock().unwrap_or_else(PoisonError::into_inner).insert((id.clone(), text.clone())) {
            self.migration().report.problem(
                &format!("{}/{}", self.bucket.name, self.name),
                id.as_deref(),
                text,
            );
        }
    }

    /// Counts a copy that lacks its original's checksum, once for all attempts.
    pub fn count_missing_checksum(&self, version: &Version) {
        let entry = (Some(version.id.clone()), "checksum".to_owned());
        if self.reported.lock().unwrap_or_else(PoisonError::into_inner).insert(entry) {
            self.bucket.without_checksum.fetch_add(1, Ordering::Relaxed);
        }
    }

    async fn list(&self) -> Result<Histories, Error> {
        let Bucket { migration, name, is_versioned, .. } = &*self.bucket;
        let source = Listing::of_key(&migration.source, name, *is_versioned, &self.name).await?;
        let target = Listing::of_key(&migration.target, self.bucket.target_name(), true, &self.name).await?;
        Ok(Histories { source, target })
    }
}

#[boxed]
pub async fn migrate(key: Key, histories: Histories) {
    let failures = &key.migration().failures_in_a_row;
    match with_retries(&key, histories).await {
        Ok(()) => failures.store(0, Ordering::Relaxed),
        Err(error) => {
            // A quota stops only its bucket.
            let counter = if error.code() == "QuotaExceeded" { &key.bucket.over_quota } else { failures };
            counter.fetch_add(1, Ordering::Relaxed);
            key.problem(None, format!("the key is not fully migrated: {error}"));
        }
    }
}

async fn with_retries(key: &Key, mut histories: Histories) -> Result<(), Error> {
    // One side has changed since it was listed.
    let is_outdated = |error: &Error| matches!(error.status(), Some(404 | 412));
    let mut failures = 0;
    loop {
        match attempt(key, &histories, failures > 0).await {
            Err(error)
                if failures + 1 < ATTEMPTS
                    && (matches!(error, Error::Temporary(_)) || is_outdated(&error)) => {}
            result => return result,
        }
        if failures > 0 {
            back_off(failures).await;
        }
        failures += 1;
        histories = key.list().await?;
    }
}

/// `is_relisted` says that the histories come from a listing of this key alone.
async fn attempt(
    key: &Key,
    Histories { source, target }: &Histories,
    is_relisted: bool,
) -> Result<(), Error> {
    let migration = key.migration();
    let trusts_listing = migration.options.quick
        && !is_relisted
        && target.len() <= source.len()
        && source.iter().zip(target).all(|(original, copy)| original.looks_like(copy));
    let (mut stored, mut heads) = (Vec::new(), Vec::<HeaderMap>::new());
    for (at, version) in target.iter().enumerate() {
        let import_id = match trusts_listing {
            true => Some(source[at].import_id(&key.name)),
            false => {
                heads.push(migration.target.head(&with_checksum(key.in_target(version))).await?);
                header(&heads[at], IMPORT_HEADER)
                    .filter(|id| id.starts_with(&id_prefix(&key.name)))
                    .map(str::to_owned)
            }
        };
        stored.push(Stored { version, import_id });
    }
    let plan = plan(&key.name, source, &stored);
    if !is_relisted && (!plan.stale.is_empty() || !plan.gaps.is_empty()) {
        return Err(Error::Temporary("the key's versions changed after they were listed".to_owned()));
    }
    let advice = if stored.iter().all(|version| version.import_id.is_some()) {
        "To copy it, delete the key's versions in Holdfast and run again"
    } else {
        "A client has written this key in Holdfast, so keep its versions there"
    };
    for (original, copy) in plan.copied.iter().map(|(original, copy)| (&source[*original], *copy)) {
        copy::check_etag(key, original, target[copy].etag.as_deref()).await;
        if original.etag.is_some() && !migration.options.quick {
            match attributes::compare(key, original, (&target[copy], &heads[copy]), advice).await {
                Err(error) if error.code() == ARCHIVED => {
                    key.problem(Some(original), "the content cannot be compared: the source has archived it");
                }
                result => result?,
            }
        }
    }
    if plan.conflict {
        key.problem(
            None,
            "a client has written this key in Holdfast, so the source's newer versions are not copied",
        );
    }
    for at in plan.gaps {
        key.problem(Some(&source[at]), format!("this version is missing at the destination and cannot be copied, because newer versions are already there. {advice}"));
    }
    let mut after = stored.last().and_then(|newest| newest.import_id.clone());
    for version in plan.missing.into_iter().map(|at| &source[at]) {
        if add(key, version, after.clone()).await? {
            after = Some(version.import_id(&key.name));
        }
    }
    for at in plan.stale {
        remove(key, &stored[at]).await?;
    }
    migration.report.count().present += plan.copied.len() as u64;
    Ok(())
}

/// Whether the version was added. One that can never be copied is skipped, so that it does not hold up newer ones.
async fn add(key: &Key, version: &Version, after: Option<String>) -> Result<bool, Error> {
    let copied = match key.migration().options.mode {
        Mode::Copy => copy::version(key, version, after).await,
        Mode::DryRun => Ok(()),
        Mode::Verify => {
            key.problem(
                Some(version),
                "the version is missing: a run without --verify copies it, or says why it cannot",
            );
            return Ok(false);
        }
    };
    match copied {
        Ok(()) => {
            let mut totals = key.migration().report.count();
            totals.copied += 1;
            totals.copied_bytes += version.bytes;
            Ok(true)
        }
        Err(error) if is_permanent(&error) => {
            key.problem(Some(version), format!("the version is not copied: {}", skip_reason(&error)));
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

/// Why a version cannot be read, and what to do about it.
pub fn skip_reason(error: &Error) -> String {
    let is_customer_key = matches!(error, Error::Refused { code, detail, .. }
        if code == "InvalidRequest" && detail.to_ascii_lowercase().contains("encrypt"));
    if error.code() == ARCHIVED {
        "it is archived. Restore it in the source, then run the command again".to_owned()
    } else if is_customer_key {
        format!("{error} Copy an object under SSE-C with a client that has its key")
    } else {
        error.to_string()
    }
}

fn is_permanent(error: &Error) -> bool {
    // `InvalidRequest` is the answer for an object under a customer's key (SSE-C).
    const CODES: [&str; 6] = [
        ARCHIVED,
        "InvalidArgument",
        "InvalidRequest",
        "KeyTooLongError",
        "MetadataTooLarge",
        "InvalidRedirectLocation",
    ];
    matches!(error, Error::Unsupported(_)) || CODES.contains(&error.code())
}

async fn remove(key: &Key, Stored { version, import_id }: &Stored<'_>) -> Result<(), Error> {
    let migration = key.migration();
    if !migration.options.mirror || migration.options.mode == Mode::Verify {
        key.problem(Some(version), "this version was deleted at the source: use --mirror to remove it");
        return Ok(());
    }
    // A listing can be incomplete, so the source must confirm that the version is gone.
    let original =
        Version { id: source_id(import_id.as_deref().unwrap_or_default()), ..Version::clone(version) };
    match migration.source.head(&key.in_source(&original)).await {
        Err(error) if error.status() == Some(404) => {}
        Err(error) => return Err(error),
        Ok(_) => {
            key.problem(
                Some(version),
                "the copied version was kept: the source can still read it, but does not list a matching version",
            );
            return Ok(());
        }
    }
    if migration.writes() {
        let request = key.in_target(version).header("x-amz-bypass-governance-retention", "true");
        // A client may have replaced a null version meanwhile.
        let request = version
            .etag
            .iter()
            .fold(request, |request, etag| request.header("if-match", format!("\"{etag}\"")));
        match migration.target.set(Method::DELETE, request, Vec::new()).await {
            Err(error) if error.status() == Some(403) => {
                key.problem(
                    Some(version),
                    format!(
                        "this version was deleted at the source, but cannot be removed from Holdfast: {error}"
                    ),
                );
                return Ok(());
            }
            result => drop(result?),
        }
    }
    migration.report.count().removed += 1;
    Ok(())
}
