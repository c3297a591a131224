//! Reads only the source, and reports what a migration would not carry over.

use crate::{
    Error, Run,
    bucket::check_locks_are_readable,
    checksum::with_checksum,
    endpoint::{Request, header},
    key::skip_reason,
    listing::{Listing, Version},
    run::{Product, Tally},
    settings::{self, AFTER_OBJECTS, BEFORE_OBJECTS},
};
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use holdfast_boxed::boxed;

/// The storage classes whose content must be restored before it can be read.
const ARCHIVES: [&str; 2] = ["GLACIER", "DEEP_ARCHIVE"];

impl Run {
    /// Checks the buckets one after another, and returns whether the source is MinIO.
    ///
    /// # Errors
    /// If the buckets cannot be listed.
    #[boxed]
    pub async fn check(&self) -> Result<bool, Error> {
        let mut is_minio = false;
        for name in self.selected_buckets().await? {
            self.report.start_bucket(&name);
            match self.check_bucket(&name).await {
                Ok(product) => is_minio |= product == Product::Minio,
                Err(error) => {
                    self.report.problem(&name, None, format!("the bucket is not fully checked: {error}"))
                }
            }
        }
        Ok(is_minio)
    }

    #[boxed]
    async fn check_bucket(&self, name: &str) -> Result<Product, Error> {
        let is_versioned = settings::is_versioned(&self.source, name).await?;
        let product = self.product(name).await?;
        self.note_default_encryption(name, product).await?;
        if product == Product::Minio {
            self.minio_defaults().await;
        }
        let obstacles = [self.check_name(name), check_locks_are_readable(&self.source, name).await];
        for error in obstacles.into_iter().filter_map(Result::err) {
            self.report.problem(name, None, format!("the bucket cannot be migrated: {error}"));
        }
        for setting in BEFORE_OBJECTS.iter().chain(AFTER_OBJECTS) {
            if let Err(error) = settings::wanted(self, name, product, setting).await {
                self.report.problem(name, None, format!("the {} cannot be read: {error}", setting.title));
            }
        }
        settings::report_unsupported(self, name, None).await;
        let tally = self.check_versions(name, is_versioned).await?;
        self.report_contents(name, product, &tally).await;
        Ok(product)
    }

    async fn check_versions(&self, bucket: &str, is_versioned: bool) -> Result<Tally, Error> {
        let (mut listing, mut tally) = (Listing::new(&self.source, bucket, is_versioned), Tally::default());
        let (mut running, mut new_etags) = (FuturesUnordered::new(), 0);
        while let Some(history) = listing.next().await? {
            tally.add(&history);
            for version in history.versions {
                {
                    let mut totals = self.report.count();
                    totals.copied += 1;
                    totals.copied_bytes += version.bytes;
                }
                if version.etag.is_none() || self.options.quick {
                    continue;
                }
                if running.len() >= self.options.transfers {
                    new_etags += u64::from(running.next().await == Some(true));
                }
                running.push(self.check_version(bucket, history.key.clone(), version, is_versioned).boxed());
            }
        }
        while let Some(has_new_etag) = running.next().await {
            new_etags += u64::from(has_new_etag);
        }
        self.note_new_etags(bucket, new_etags);
        Ok(tally)
    }

    /// Returns whether the copy will have another ETag.
    async fn check_version(&self, bucket: &str, key: String, version: Version, is_versioned: bool) -> bool {
        let mut request = with_checksum(Request::new(bucket, &key));
        if is_versioned {
            request = request.query("versionId", &version.id);
        }
        let problem = match self.source.head_with_cause(&request).await {
            // It was deleted after the listing.
            Err(error) if error.status() == Some(404) => return false,
            Err(error) => format!("the version cannot be copied: {}", skip_reason(&error)),
            Ok(headers) => {
                let is_archived = headers.contains_key("x-amz-archive-status")
                    || version.class.as_deref().is_some_and(|class| ARCHIVES.contains(&class));
                let is_restored =
                    header(&headers, "x-amz-restore").is_some_and(|state| state.contains("expiry-date"));
                let encryption = header(&headers, "x-amz-server-side-encryption").unwrap_or_default();
                if is_archived && !is_restored {
                    "the version is archived: restore it before the first run, or it is skipped".to_owned()
                } else {
                    return encryption.starts_with("aws:kms");
                }
            }
        };
        self.report.problem(&format!("{bucket}/{key}"), Some(&version.id), problem);
        false
    }
}
