//! The source with a run's options and report. It is all that a check needs, and a migration adds the target.

use crate::{
    Connection, Error, Options, Report, SseS3,
    endpoint::{Endpoint, Request, children, header, text_of},
    listing::History,
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{
    buckets::{is_reserved, is_valid_name},
    minio_defaults::MinioDefaults,
};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicBool, Ordering},
};
use tokio::sync::OnceCell;
use xmltree::Element;

/// Storage classes that one bucket's report names. AWS has about ten.
const CLASSES_MAX: usize = 32;

/// The stores that need special treatment, by their `Server` header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Product {
    Aws,
    Minio,
    Other,
}

pub struct Run {
    pub(crate) source: Endpoint,
    pub(crate) options: Options,
    pub report: Report,
    /// MinIO's usage report, if the source sends one.
    usage: OnceCell<Option<Value>>,
    pub(crate) defaults: OnceCell<MinioDefaults>,
    /// MinIO encrypts its configuration with it.
    pub(crate) source_secret: String,
    /// Whether the source has sent an IAM export, which only MinIO does.
    has_sent_export: AtomicBool,
    has_reported_missing_usage: AtomicBool,
}

/// A summary of a bucket's listing.
#[derive(Default)]
pub(crate) struct Tally {
    keys: u64,
    /// The number of versions in each storage class or tier other than `STANDARD`.
    classes: BTreeMap<String, u64>,
}

impl Tally {
    pub(crate) fn has_classes(&self) -> bool {
        !self.classes.is_empty()
    }

    pub(crate) fn add(&mut self, history: &History) {
        self.keys += 1;
        for class in history.versions.iter().filter_map(|version| version.class.as_ref()) {
            if self.classes.len() < CLASSES_MAX || self.classes.contains_key(class) {
                *self.classes.entry(class.clone()).or_default() += 1;
            }
        }
    }
}

impl Run {
    /// # Errors
    /// If the address is malformed.
    pub fn new(connection: &Connection, options: Options, report: Report) -> Result<Self, Error> {
        Ok(Self {
            source: Endpoint::new("the source", connection)?,
            options,
            report,
            usage: OnceCell::new(),
            defaults: OnceCell::new(),
            source_secret: connection.secret_key.clone(),
            has_sent_export: AtomicBool::new(false),
            has_reported_missing_usage: AtomicBool::new(false),
        })
    }

    /// Downloads the IAM export of a MinIO source.
    ///
    /// # Errors
    /// If the source is not MinIO, or its key is not an administrator's.
    #[boxed]
    pub async fn minio_export(&self) -> Result<Vec<u8>, Error> {
        let export = self.source.document(&Request::new("minio", "admin/v3/export-iam")).await;
        self.has_sent_export
            .store(export.as_ref().is_ok_and(|zip| zip.starts_with(b"PK")), Ordering::Relaxed);
        export.map_err(|error| {
            Error::Setup(format!(
                "cannot download MinIO's users: {error}. Use an administrator's key, or pass the file from \
                 \"mc admin cluster iam export\" to --users"
            ))
        })
    }

    /// The buckets of this run, by their names in the source.
    pub(crate) async fn selected_buckets(&self) -> Result<BTreeSet<String>, Error> {
        let Options { buckets, renames, .. } = &self.options;
        let names: BTreeSet<String> = match buckets.is_empty() {
            true => crate::bucket_names(&self.source).await?,
            false => buckets.iter().cloned().collect(),
        };
        if !renames.0.is_empty() {
            self.check_renames(&names).await?;
        }
        Ok(names)
    }

    /// Checks against all buckets of the source: with a wrong name, `--mirror` would empty the copy of another one.
    #[boxed]
    async fn check_renames(&self, selected: &BTreeSet<String>) -> Result<(), Error> {
        let renames = &self.options.renames;
        let mut names = selected.clone();
        let advice = match crate::bucket_names(&self.source).await {
            Ok(all) => {
                names.extend(all);
                "which the source does not have"
            }
            Err(error) if error.status() == Some(403) => {
                for new in renames.0.values() {
                    if self.source.head(&Request::new(new, "")).await.is_ok() {
                        names.insert(new.clone());
                    }
                }
                "which the source's key cannot list: name it with --bucket too"
            }
            Err(error) => return Err(error),
        };
        if let Some(unknown) = renames.0.keys().find(|old| !names.contains(*old)) {
            return Err(Error::Setup(format!("--rename names the bucket {unknown}, {advice}")));
        }
        let mut taken = BTreeMap::new();
        for name in &names {
            let new = renames.target(name);
            if let Some(other) = taken.insert(new, name) {
                return Err(Error::Setup(format!(
                    "the buckets {other} and {name} would both be named {new}: change --rename"
                )));
            }
        }
        Ok(())
    }

    /// Refuses a bucket that could not be created under its name in Holdfast.
    pub(crate) fn check_name(&self, bucket: &str) -> Result<(), Error> {
        let name = self.options.renames.target(bucket);
        if is_valid_name(name) && !is_reserved(name) {
            return Ok(());
        }
        Err(Error::Unsupported(format!(
            "the name {name} is reserved or invalid in Holdfast: choose another with --rename {bucket}=NEW"
        )))
    }

    /// AWS gives every bucket SSE-S3, so that setting does not show that the owner wants encryption.
    #[boxed]
    pub(crate) async fn note_default_encryption(&self, bucket: &str, product: Product) -> Result<(), Error> {
        if product == Product::Aws
            && self.options.sse_s3.is_none()
            && crate::settings::default_encryption(&self.source, bucket).await?.as_deref() == Some("AES256")
        {
            let note = "AWS's default encryption is kept, and Holdfast cannot compress encrypted objects. \
                        To store them unencrypted, pass --sse-s3 drop from the first run on";
            self.report.note(bucket, note.to_owned());
        }
        Ok(())
    }

    /// One line for all versions whose ETag changes because the source encrypts them.
    pub(crate) fn note_new_etags(&self, bucket: &str, versions: u64) {
        if versions > 0 {
            let note = format!(
                "the source's encryption becomes SSE-S3, and the ETags change (versions: {versions}). Update applications \
                 that have stored them; --verify compares the content"
            );
            self.report.note(bucket, note);
        }
    }

    /// Whether data under the source's encryption `algorithm` is encrypted in Holdfast.
    pub(crate) fn keeps_encryption(&self, algorithm: &str) -> bool {
        algorithm != "AES256" || self.options.sse_s3 != Some(SseS3::Drop)
    }

    #[boxed]
    pub(crate) async fn product(&self, bucket: &str) -> Result<Product, Error> {
        let server = match self.source.get(&Request::new(bucket, "").query("versioning", "")).await {
            Err(Error::Refused { .. }) => String::new(),
            result => header(result?.headers(), "server").unwrap_or_default().to_ascii_lowercase(),
        };
        if server == "amazons3" {
            return Ok(Product::Aws);
        }
        // A proxy may replace the header, but only MinIO sends a usage report.
        if self.usage().await.is_some() {
            return Ok(Product::Minio);
        }
        if !server.starts_with("minio") && !self.has_sent_export.load(Ordering::Relaxed) {
            return Ok(Product::Other);
        }
        if !self.has_reported_missing_usage.swap(true, Ordering::Relaxed) {
            let problem = "quotas and unlisted objects cannot be checked: use an administrator's key, \
                           and an address that serves /minio/admin";
            self.report.problem("the source", None, problem.to_owned());
        }
        Ok(Product::Minio)
    }

    /// Whether an unrecognized store could be MinIO, which has no public access blocks.
    #[boxed]
    pub(crate) async fn may_be_minio(&self, bucket: &str) -> bool {
        match self.source.document(&Request::new(bucket, "").query("publicAccessBlock", "")).await {
            Ok(block) => {
                !Element::parse(&*block).is_ok_and(|root| root.name == "PublicAccessBlockConfiguration")
            }
            Err(error) => error.code() != "NoSuchPublicAccessBlockConfiguration",
        }
    }

    /// `None` if the store is not MinIO, or its key is not an administrator's.
    pub(crate) async fn usage(&self) -> Option<&Value> {
        let request = Request::new("minio", "admin/v3/datausageinfo");
        self.usage.get_or_init(|| self.admin_document(&request)).await.as_ref()
    }

    pub(crate) async fn admin_document(&self, request: &Request<'_>) -> Option<Value> {
        serde_json::from_slice(&self.source.document(request).await.ok()?).ok()
    }

    /// The bucket's quota in bytes, if MinIO shows one to the source's key.
    #[boxed]
    pub(crate) async fn quota(&self, bucket: &str, product: Product) -> Result<Option<u64>, Error> {
        if product != Product::Minio {
            return Ok(None);
        }
        let request = Request::new("minio", "admin/v3/get-bucket-quota").query("bucket", bucket);
        let has_usage = self.usage().await.is_some();
        let document = match self.source.document(&request).await {
            // Without a usage report, the run has already listed that quotas cannot be checked.
            Err(error) if error.status() == Some(404) || !has_usage => return Ok(None),
            result => result?,
        };
        let quota: Value =
            serde_json::from_slice(&document).map_err(|error| Error::Unsupported(error.to_string()))?;
        // Older releases call the size `quota`.
        Ok(["size", "quota"].into_iter().find_map(|name| quota[name].as_u64().filter(|bytes| *bytes > 0)))
    }

    /// Reports storage classes, unlisted objects and unfinished uploads, none of which are copied.
    #[boxed]
    pub(crate) async fn report_contents(&self, bucket: &str, product: Product, tally: &Tally) {
        let report = |problem: String| self.report.problem(bucket, None, problem);
        for (class, count) in &tally.classes {
            report(format!(
                "the storage class or tier {class} is not carried over (versions: {count}). Copies are STANDARD: \
                 allow for the space, or add a lifecycle rule"
            ));
        }
        // No listing shows the keys below an object, but MinIO's scanner counts them.
        if product == Product::Minio
            && let Some(usage) = self.usage().await
            && let Some(counted) = usage["bucketsUsageInfo"][bucket]["objectsCount"].as_u64()
            && counted > tally.keys
        {
            report(format!(
                "MinIO counted {counted} objects at {}, but lists {}. If objects were deleted since, run again after \
                 its next scan. Otherwise it hides keys below another key, such as a/b/1.txt below a/b: find them on \
                 a drive with \"find DRIVE/{bucket} -name xl.meta\", and copy them by name",
                usage["lastUpdate"].as_str().unwrap_or("its last scan"),
                tally.keys
            ));
        }
        match self.unfinished_upload(bucket, product).await {
            Ok(None) => {}
            Ok(Some(key)) => report(format!(
                "unfinished uploads, such as that of {key}, are not carried over: complete or abort them before the last run"
            )),
            Err(error) if matches!(error.status(), Some(404 | 405 | 501)) => {}
            Err(error) => report(format!("the unfinished uploads cannot be listed: {error}")),
        }
    }

    async fn upload_keys(&self, request: Request<'_>) -> Result<BTreeSet<String>, Error> {
        let listed = Element::parse(&*self.source.document(&request.query("uploads", "")).await?).ok();
        let uploads = listed.iter().flat_map(children).filter(|child| child.name == "Upload");
        Ok(uploads.filter_map(|upload| text_of(upload, "Key")).map(|key| key.to_string()).collect())
    }

    /// The key of one of the bucket's unfinished uploads.
    async fn unfinished_upload(&self, bucket: &str, product: Product) -> Result<Option<String>, Error> {
        for key in self.upload_keys(Request::new(bucket, "")).await? {
            // Without a prefix, MinIO lists the uploads of all buckets.
            if product != Product::Minio
                || !self.upload_keys(Request::new(bucket, "").query("prefix", &key)).await?.is_empty()
            {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Mode, Renames};

    fn run(sse_s3: Option<SseS3>) -> Run {
        let connection = Connection { url: "http://127.0.0.1:9000".to_owned(), ..Connection::default() };
        let renames = Renames([("xn--old".to_owned(), "new".to_owned())].into());
        let options = Options {
            mode: Mode::DryRun,
            buckets: Vec::new(),
            transfers: 1,
            mirror: false,
            quick: false,
            events: false,
            renames,
            sse_s3,
        };
        Run::new(&connection, options, Report::new(|_| {})).expect("a valid address")
    }

    #[test]
    fn a_reserved_name_needs_a_rename() {
        let accepted =
            ["plain", "xn--old", "xn--other", "Capitals"].map(|name| run(None).check_name(name).is_ok());
        assert_eq!(accepted, [true, true, false, false]);
    }

    #[test]
    fn sse_s3_is_kept_unless_it_is_dropped() {
        for (choice, keeps) in [(None, true), (Some(SseS3::Keep), true), (Some(SseS3::Drop), false)] {
            let run = run(choice);
            assert_eq!([run.keeps_encryption("AES256"), run.keeps_encryption("aws:kms")], [keeps, true]);
        }
    }
}
