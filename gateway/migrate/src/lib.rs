//! Copies buckets from another S3 store into Holdfast while that store is in use, and imports MinIO's users.
//!
//! A migration keeps no state of its own. It lists both sides and copies what is missing, so a run after a crash and a
//! run to catch up are the same. Each imported version has an id on the Holdfast side, and each write names the id that it
//! follows: see `docs/formats/import.md`.

mod attributes;
mod bucket;
mod copy;
mod endpoint;
pub mod iam;
mod key;
mod listing;
mod plan;
mod renames;
mod report;
mod settings;

pub use endpoint::{Connection, Error};
pub use renames::Renames;
pub use report::{Problem, Report, Totals};

use async_recursion::async_recursion as boxed;
use endpoint::{Endpoint, Request, Target, text_of};
use holdfast_gateway_common::IMPORT_HEADER;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicU32},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Copy,
    /// Counts what a copy would change.
    DryRun,
    /// Reads every version on both sides, and reports each difference.
    Verify,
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
    pub renames: Renames,
}

pub struct Migration {
    source: Endpoint,
    target: Target,
    options: Options,
    pub report: Report,
    /// Keys that have failed since the last one that succeeded.
    failures_in_a_row: AtomicU32,
}

impl Migration {
    /// Checks that the target is Holdfast, and that its key can import.
    ///
    /// # Errors
    /// If it is not, or cannot be reached.
    #[boxed]
    pub async fn connect(
        source: &Connection,
        target: &Connection,
        options: Options,
        report: Report,
    ) -> Result<Arc<Self>, Error> {
        let (source, target) = (Endpoint::new("the source", source)?, Target::new(target)?);
        if source.address() == target.address() {
            return Err(Error::Setup("--from and --to name the same server".to_owned()));
        }
        let response = target.get(&Request::new("", "").header(IMPORT_HEADER, "?")).await?;
        let refusal = match response.headers().get(IMPORT_HEADER).map(|value| value.as_bytes()) {
            Some(b"ready") => {
                return Ok(Arc::new(Self {
                    source,
                    target,
                    options,
                    report,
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
        let wanted = match self.options.buckets.is_empty() {
            true => bucket_names(&self.source).await?,
            false => self.options.buckets.iter().cloned().collect(),
        };
        for name in wanted {
            self.report.start_bucket(&name);
            match bucket::migrate(self, &name, existing.contains(&name)).await {
                Ok(()) => {}
                Err(error @ Error::Setup(_)) => return Err(error),
                Err(error) => {
                    self.report.problem(&name, None, format!("the bucket is not fully migrated: {error}"))
                }
            }
        }
        Ok(())
    }

    /// Downloads the IAM export of a MinIO source.
    ///
    /// # Errors
    /// If the source is not MinIO, or its key is not an administrator's.
    #[boxed]
    pub async fn minio_export(&self) -> Result<Vec<u8>, Error> {
        let export = self.source.document(&Request::new("minio", "admin/v3/export-iam")).await;
        export.map_err(|error| {
            Error::Setup(format!(
                "cannot download MinIO's users: {error}. Use an administrator's key, or pass the file from \
                 \"mc admin cluster iam export\" to --users"
            ))
        })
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
