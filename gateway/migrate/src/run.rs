//! The source with a run's options and report. It is all that a check needs, and a migration adds the target.

use crate::{
    Connection, Error, Options, Report, SseS3,
    endpoint::{Endpoint, Request, children, header, text_of},
    listing::History,
};
use async_recursion::async_recursion as boxed;
use holdfast_gateway_bucket::buckets::{is_reserved, is_valid_name};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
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
}

/// A summary of a bucket's listing.
#[derive(Default)]
pub(crate) struct Tally {
    keys: u64,
    /// The number of versions in each storage class or tier other than `STANDARD`.
    classes: BTreeMap<String, u64>,
}

impl Tally {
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
        Ok(Self { source: Endpoint::new("the source", connection)?, options, report, usage: OnceCell::new() })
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

    /// The buckets of this run, by their names in the source.
    pub(crate) async fn selected_buckets(&self) -> Result<BTreeSet<String>, Error> {
        let Options { buckets, renames, .. } = &self.options;
        let names: BTreeSet<String> = match buckets.is_empty() {
            true => crate::bucket_names(&self.source).await?,
            false => buckets.iter().cloned().collect(),
        };
        if let Some(unknown) = renames.0.keys().find(|old| buckets.is_empty() && !names.contains(*old)) {
            return Err(Error::Setup(format!(
                "--rename names the bucket {unknown}, which the source does not have"
            )));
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
        Ok(names)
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
    pub(crate) fn check_encryption_is_chosen(
        &self,
        product: Product,
        adds_sse_s3: bool,
    ) -> Result<(), Error> {
        if product == Product::Aws && adds_sse_s3 && self.options.sse_s3.is_none() {
            return Err(Error::Unsupported(
                "AWS encrypts every bucket by default, and Holdfast cannot compress encrypted objects: \
                 choose --sse-s3 keep or --sse-s3 drop"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// Whether data under the source's encryption `algorithm` is encrypted in Holdfast.
    pub(crate) fn keeps_encryption(&self, algorithm: &str) -> bool {
        algorithm != "AES256" || self.options.sse_s3 != Some(SseS3::Drop)
    }

    #[boxed]
    pub(crate) async fn product(&self, bucket: &str) -> Result<Product, Error> {
        let response = match self.source.get(&Request::new(bucket, "").query("versioning", "")).await {
            Err(Error::Refused { .. }) => return Ok(Product::Other),
            result => result?,
        };
        let server = header(response.headers(), "server").unwrap_or_default().to_ascii_lowercase();
        Ok(if server == "amazons3" {
            Product::Aws
        } else if server.starts_with("minio") || self.usage().await.is_some() {
            // A proxy may replace the header, but only MinIO sends a usage report.
            Product::Minio
        } else {
            Product::Other
        })
    }

    /// `None` if the store is not MinIO, or its key is not an administrator's.
    pub(crate) async fn usage(&self) -> Option<&Value> {
        let request = Request::new("minio", "admin/v3/datausageinfo");
        self.usage.get_or_init(|| self.admin_document(&request)).await.as_ref()
    }

    async fn admin_document(&self, request: &Request<'_>) -> Option<Value> {
        serde_json::from_slice(&self.source.document(request).await.ok()?).ok()
    }

    /// The bucket's quota in bytes, if MinIO shows one to the source's key.
    #[boxed]
    pub(crate) async fn quota(&self, bucket: &str, product: Product) -> Option<u64> {
        if product != Product::Minio {
            return None;
        }
        let request = Request::new("minio", "admin/v3/get-bucket-quota").query("bucket", bucket);
        let quota = self.admin_document(&request).await?;
        // Older releases call the size `quota`.
        ["size", "quota"].into_iter().find_map(|name| quota[name].as_u64().filter(|bytes| *bytes > 0))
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
        let request = Request::new(bucket, "").query("uploads", "").query("max-uploads", "1");
        match self.source.document(&request).await {
            Ok(listed) => {
                let listed = Element::parse(&*listed).ok();
                let first =
                    listed.as_ref().and_then(|listed| children(listed).find(|child| child.name == "Upload"));
                if let Some(key) = first.and_then(|upload| text_of(upload, "Key")) {
                    report(format!(
                        "unfinished uploads, such as that of {key}, are not carried over: complete or abort them \
                         before the last run"
                    ));
                }
            }
            Err(error) if matches!(error.status(), Some(404 | 405 | 501)) => {}
            Err(error) => report(format!("the unfinished uploads cannot be listed: {error}")),
        }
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
    fn the_default_encryption_of_aws_needs_a_choice() {
        assert!(run(None).check_encryption_is_chosen(Product::Aws, true).is_err());
        assert!(run(None).check_encryption_is_chosen(Product::Minio, true).is_ok());
        for (choice, keeps) in [(SseS3::Keep, true), (SseS3::Drop, false)] {
            let run = run(Some(choice));
            assert!(run.check_encryption_is_chosen(Product::Aws, true).is_ok());
            assert_eq!([run.keeps_encryption("AES256"), run.keeps_encryption("aws:kms")], [keeps, true]);
        }
    }
}
