//! Carries a bucket's settings over as the documents that S3 exchanges.

use crate::{
    Error, Migration, Mode,
    endpoint::{Endpoint, Request, children, text_of},
    iam::policy::sort_strings,
};
use async_recursion::async_recursion as boxed;
use reqwest::Method;
use serde_json::Value;
use xmltree::Element;

pub struct Setting {
    subresource: &'static str,
    pub title: &'static str,
}

const VERSIONING: Setting = Setting { subresource: "versioning", title: "versioning state" };
const OBJECT_LOCK: Setting = Setting { subresource: "object-lock", title: "Object Lock configuration" };
const ENCRYPTION: Setting = Setting { subresource: "encryption", title: "default encryption" };

pub const BEFORE_OBJECTS: &[Setting] = &[VERSIONING, OBJECT_LOCK, ENCRYPTION];

/// Lifecycle rules would act on histories that are half copied, and a policy might forbid the copy.
pub const AFTER_OBJECTS: &[Setting] = &[
    Setting { subresource: "tagging", title: "set of bucket tags" },
    Setting { subresource: "cors", title: "CORS configuration" },
    Setting { subresource: "website", title: "website configuration" },
    Setting { subresource: "publicAccessBlock", title: "public access block" },
    Setting { subresource: "policy", title: "bucket policy" },
    Setting { subresource: "lifecycle", title: "lifecycle configuration" },
];

/// These name targets that exist only in the source.
const UNSUPPORTED: [Setting; 2] = [
    Setting { subresource: "notification", title: "event notifications" },
    Setting { subresource: "replication", title: "replication rules" },
];

/// The source's KMS keys do not exist in Holdfast, so every default encryption becomes SSE-S3.
const SSE_S3: &str = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
    <SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";

/// MinIO ignores ACLs, so programs may send `public-read` without meaning it.
const IGNORE_PUBLIC_ACLS: &str = "<PublicAccessBlockConfiguration><BlockPublicAcls>false</BlockPublicAcls>\
    <IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>false</BlockPublicPolicy>\
    <RestrictPublicBuckets>false</RestrictPublicBuckets></PublicAccessBlockConfiguration>";

pub async fn is_versioned(source: &Endpoint, bucket: &str) -> Result<bool, Error> {
    Ok(read(source, bucket, &VERSIONING).await?.is_some())
}

pub async fn has_object_lock(source: &Endpoint, bucket: &str) -> Result<bool, Error> {
    Ok(read(source, bucket, &OBJECT_LOCK).await?.is_some())
}

/// Adds a setting that Holdfast lacks. One that differs may be the work of a user, so only `--mirror` replaces it.
#[boxed]
pub async fn carry(
    migration: &Migration,
    bucket: &str,
    exists: bool,
    setting: &Setting,
) -> Result<(), Error> {
    let wanted = read(&migration.source, bucket, setting).await?;
    let stored = if exists { read(&migration.target, bucket, setting).await? } else { None };
    let is_permanent = BEFORE_OBJECTS.iter().any(|early| early.subresource == setting.subresource);
    if wanted.as_deref().map(meaning) == stored.as_deref().map(meaning) || (wanted.is_none() && is_permanent)
    {
        return Ok(());
    }
    if migration.options.mode == Mode::Verify || (stored.is_some() && !migration.options.mirror) {
        migration.report.problem(
            bucket,
            None,
            format!("the {} differs from the source: use --mirror to overwrite it", setting.title),
        );
        return Ok(());
    }
    if migration.writes() {
        let method = if wanted.is_some() { Method::PUT } else { Method::DELETE };
        let request = Request::new(bucket, "").query(setting.subresource, "");
        migration.target.set(method, request, wanted.unwrap_or_default()).await?;
    }
    migration.report.count().settings += 1;
    Ok(())
}

#[boxed]
pub async fn report_unsupported(migration: &Migration, bucket: &str) {
    for setting in &UNSUPPORTED {
        let problem = match read(&migration.source, bucket, setting).await {
            Ok(None) => continue,
            Ok(Some(_)) if matches!(read(&migration.target, bucket, setting).await, Ok(Some(_))) => continue,
            Ok(Some(_)) => format!("the {} are not carried over: set them up in Holdfast", setting.title),
            Err(error) => format!("the {} cannot be read: {error}", setting.title),
        };
        migration.report.problem(bucket, None, problem);
    }
    if let Some(bytes) = minio_quota(&migration.source, bucket).await {
        let command = format!("holdfast quota bucket {bucket} --size {bytes}");
        migration.report.note(
            bucket,
            format!("its quota is not carried over: set it with \"{command}\", unless that is done"),
        );
    }
}

/// `None` if the bucket has no quota, the store is not MinIO, or its key is not an administrator's.
async fn minio_quota(source: &Endpoint, bucket: &str) -> Option<u64> {
    let request = Request::new("minio", "admin/v3/get-bucket-quota").query("bucket", bucket);
    let quota: Value = serde_json::from_slice(&source.document_once(&request).await.ok()?).ok()?;
    // Older releases call the size `quota`.
    ["size", "quota"].into_iter().find_map(|name| quota[name].as_u64().filter(|bytes| *bytes > 0))
}

/// `None` if the bucket has no such setting, or the store has no such feature.
async fn read(endpoint: &Endpoint, bucket: &str, setting: &Setting) -> Result<Option<Vec<u8>>, Error> {
    let document = match endpoint.document(&Request::new(bucket, "").query(setting.subresource, "")).await {
        Err(error) if error.status() == Some(501) && setting.subresource == "publicAccessBlock" => {
            IGNORE_PUBLIC_ACLS.into()
        }
        Err(error) if matches!(error.status(), Some(404 | 405 | 501)) && error.code() != "NoSuchBucket" => {
            return Ok(None);
        }
        result => result?,
    };
    let root = Element::parse(&*document).ok();
    if root.as_ref().is_some_and(|root| root.name == "ListBucketResult" || leaves(root).is_empty()) {
        // A store that does not know a subresource may list the bucket instead.
        return Ok(None);
    }
    Ok(match (setting.subresource, root) {
        // MinIO adds elements of its own.
        ("versioning", Some(root)) => text_of(&root, "Status").map(|status| {
            format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>").into()
        }),
        ("encryption", Some(_)) => Some(SSE_S3.into()),
        _ => Some(document),
    })
}

/// A form of a document that does not depend on its layout.
fn meaning(document: &[u8]) -> Value {
    let as_xml = |_| Element::parse(document).map(|root| leaves(&root)).unwrap_or_default().into();
    let mut value = serde_json::from_slice(document).unwrap_or_else(as_xml);
    sort_strings(&mut value);
    value
}

/// The content of each child that has any, sorted.
fn leaves(element: &Element) -> Vec<String> {
    let describe = |child: &Element| {
        let content = child.get_text().map_or_else(|| leaves(child).join(","), |text| format!("{text:?}"));
        (!content.is_empty()).then(|| format!("{}({content})", child.name))
    };
    let mut leaves: Vec<String> = children(element).filter_map(describe).collect();
    leaves.sort_unstable();
    leaves
}
