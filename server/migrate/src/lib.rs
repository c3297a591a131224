//! Copies buckets from another S3 store into Holdfast while that store is in use, and imports MinIO's users.
//!
//! A migration keeps no state of its own. It lists both sides and copies what is missing, so a run after a crash and a
//! run to catch up are the same. Each imported version has an id on the Holdfast side, and each write names the id that it
//! follows: see `docs/formats/import.md`.

mod attributes;
mod bucket;
mod check;
mod checksum;
pub mod cipher;
mod copy;
mod endpoint;
pub mod iam;
mod key;
mod lifecycle;
mod listing;
mod plan;
mod renames;
mod report;
mod run;
mod server_settings;
mod settings;

pub use endpoint::{Connection, Error};
pub use renames::Renames;
pub use report::{Problem, Report, Totals};
pub use run::Run;

use endpoint::{Endpoint, Request, Target, text_of};
use holdfast_boxed::boxed;
use holdfast_gateway_common::IMPORT_HEADER;
use std::{
    collections::BTreeSet,
    ops::Deref,
    sync::{Arc, Mutex, PoisonError, atomic::AtomicU32},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Copy,
    /// Counts what a copy would change.
    DryRun,
    /// Reads every version on both sides, and reports each difference.
    Verify,
}

/// What becomes of the source's SSE-S3 encryption.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SseS3 {
    Keep,
    /// Stores the objects without encryption. Objects under SSE-KMS stay encrypted.
    Drop,
}

/// A bucket's quota in the source. Only the admin API can set it.
#[derive(Debug, Clone)]
pub struct Quota {
    /// The bucket's name in the source.
    pub bucket: String,
    pub bytes: u64,
}

#[derive(Debug, Clone)]
pub struct Options {
    pub mode: Mode,
    /// Empty for all buckets.
    pub buckets: Vec<String>,
    /// Keys that are copied at once.
    pub transfers: usize,
    /// Removes imported versions and settings that the source no longer has, and replaces settings that differ.
    pub mirror: bool,
    /// Does not compare the tags and locks of versions that are already copied.
    pub quick: bool,
    /// Copies MinIO's notification rules.
    pub events: bool,
    pub renames: Renames,
    /// Without a choice, SSE-S3 is kept, with a note for AWS's default encryption.
    pub sse_s3: Option<SseS3>,
}

pub struct Migration {
    run: Run,
    target: Target,
    quotas: Mutex<Vec<Quota>>,
    /// Keys that have failed since the last one that succeeded.
    failures_in_a_row: AtomicU32,
}

impl Deref for Migration {
    type Target = Run;

    fn deref(&self) -> &Run {
        &self.run
    }
}

impl Migration {
    /// Checks that the target is Holdfast, and that its key can import.
    ///
    /// # Errors
    /// If it is not, or cannot be reached.
    #[boxed]
    pub async fn connect(run: Run, target: &Connection) -> Result<Arc<Self>, Error> {
        let target = Target::new(target)?;
        if run.source.address() == target.address() {
            return Err(Error::Setup("--from and --to name the same server".to_owned()));
        }
        let response = target.get(&Request::new("", "").header(IMPORT_HEADER, "?")).await?;
        let refusal = match response.headers().get(IMPORT_HEADER).map(|value| value.as_bytes()) {
            Some(b"ready") => {
                return Ok(Arc::new(Self {
                    run,
                    target,
                    quotas: Mutex::default(),
                    failures_in_a_row: AtomicU32::new(0),
                }));
            }
            Some(b"upgrading") => {
                "the cluster is being upgraded: migrate when every host runs the new release"
            }
            Some(_) => {
                "the Holdfast key is limited by policies: use the root key, or a key of a user without policies"
            }
            None => "--to is not the S3 address of a current Holdfast release. Are --from and --to swapped?",
        };
        Err(Error::Setup(refusal.to_owned()))
    }

    /// Migrates the buckets one after another. What cannot be carried over goes to the report.
    ///
    /// # Errors
    /// If the buckets cannot be listed, or every key fails.
    pub async fn buckets(self: &Arc<Self>) -> Result<(), Error> {
        let existing = bucket_names(&self.target).await?;
        for name in self.selected_buckets().await? {
            self.report.start_bucket(&name);
            match bucket::migrate(self, &name, existing.contains(self.options.renames.target(&name))).await {
                Ok(()) => {}
                Err(error @ Error::Setup(_)) => return Err(error),
                Err(error) => {
                    self.report.problem(&name, None, format!("the bucket is not fully migrated: {error}"))
                }
            }
        }
        Ok(())
    }

    /// Reads the source's quotas before the copy. [`Self::buckets`] reports those that cannot be read.
    #[boxed]
    pub async fn source_quotas(&self) -> Vec<Quota> {
        let mut quotas = Vec::new();
        for bucket in self.selected_buckets().await.unwrap_or_default() {
            let Ok(product) = self.product(&bucket).await else { continue };
            let bytes = self.quota(&bucket, product).await.unwrap_or_default();
            quotas.extend(bytes.map(|bytes| Quota { bucket, bytes }));
        }
        quotas
    }

    /// The quotas of the buckets that the run has reached.
    pub fn quotas(&self) -> Vec<Quota> {
        self.quotas.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn writes(&self) -> bool {
        self.options.mode == Mode::Copy
    }
}

#[boxed]
async fn bucket_names(endpoint: &Endpoint) -> Result<BTreeSet<String>, Error> {
    let (mut names, mut request) = (BTreeSet::new(), Request::new("", ""));
    loop {
        let page = endpoint.xml(&request, "ListAllMyBucketsResult").await?;
        let buckets = page.get_child("Buckets").into_iter().flat_map(endpoint::children);
        let before = names.len();
        names.extend(buckets.filter_map(|bucket| text_of(bucket, "Name")));
        match text_of(&page, "ContinuationToken").filter(|_| names.len() > before) {
            Some(token) => request = Request::new("", "").query("continuation-token", token),
            None => return Ok(names),
        }
    }
}
