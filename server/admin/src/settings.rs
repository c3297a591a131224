//! Reads and changes any declared bucket setting, and checks the stored settings and credentials.

pub mod s3;

use crate::{Admin, AdminError, Code, buckets::find, submit};
use holdfast_gateway_bucket::{
    BucketView,
    buckets::is_hidden,
    kinds::{self, Input, Kind, Removal},
    minio_defaults::MINIO_DEFAULTS,
    policy,
};
use holdfast_gateway_identity as identity;
pub use holdfast_gateway_identity::kinds::SettingFaults;
use holdfast_meta_raft_machine::{
    ask::VersionListing,
    command::{Command, ConfigChange, Rejection},
    list::ListRequest,
};
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use hyper::Method;
use s3::S3Route;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// S3's subresource for a field of the bucket's record, which is no document.
const VERSIONING: &str = "versioning";

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BucketSetting {
    /// S3's XML, JSON for the policy, or a short value. Null if the bucket has no such setting.
    pub document: Option<String>,
}

/// Reads all identity records and the settings of all buckets.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn check(meta: &Meta) -> Result<SettingFaults, AdminError> {
    let (identities, buckets) = (identity::current(meta).await?, meta.buckets(None).await?);
    let check = move || {
        let SettingFaults { mut damaged, mut malformed_policies } =
            identity::kinds::check(&identities.records);
        for (bucket, config) in buckets.iter().filter(|(bucket, _)| !is_hidden(&bucket.name)) {
            let name = &bucket.name;
            damaged.extend(kinds::damaged(config).map(|text| format!("bucket {name}: {text}")));
            let error =
                config.documents.get(policy::DOCUMENT).and_then(|text| policy::parse_new(text, name).err());
            malformed_policies.extend(error.map(|error| format!("policy of bucket {name}: {error}")));
        }
        SettingFaults { damaged, malformed_policies }
    };
    tokio::task::spawn_blocking(check)
        .await
        .map_err(|error| AdminError::new(Code::Internal, error.to_string()))
}

/// Changes a setting to an operator's `text`. An empty one removes it.
pub(crate) async fn set(
    meta: &Meta,
    s3: S3Route<'_>,
    bucket: &str,
    kind: &Kind,
    text: &str,
) -> Result<(), AdminError> {
    let view = find(meta, bucket).await?;
    if let Input::S3(document) = &kind.input {
        let (method, body) = match (text.trim_start_matches('\u{feff}'), &document.removal) {
            ("", _) if !view.config.documents.contains_key(kind.key) => return Ok(()),
            ("", Removal::Delete) => (Method::DELETE, ""),
            ("", Removal::Put(empty)) => (Method::PUT, *empty),
            (text, _) => (Method::PUT, text),
        };
        // A policy's conditions can hold secrets, such as a referrer.
        if !kind.is_secret && kind.key != policy::DOCUMENT {
            add_detail(kind.name, if body.is_empty() { "none" } else { body });
        }
        return s3.send(meta, method, (bucket, document.subresource), body).await.map(drop);
    }
    let stored = kind.parse(text, &view.config).map_err(AdminError::invalid)?;
    add_detail(kind.name, stored.as_deref().map_or_else(|| "none".to_owned(), |text| kind.show(text)));
    if stored.as_ref() == view.config.documents.get(kind.key) {
        return Ok(());
    }
    if stored.is_some() && !meta.has_version(kind.since).await? {
        return Err(Rejection::NeedsClusterVersion(kind.since).into());
    }
    if stored.is_some() && kind.key == MINIO_DEFAULTS {
        refuse_leading_slashes(meta, &view).await?;
    }
    // Not through `set_document`: an owner who has filled the bucket's settings must not block an administrator.
    let change = ConfigChange::Document(kind.key.to_owned(), stored);
    submit(meta, Command::ConfigureBucket { bucket: view.bucket.id, change }).await
}

async fn refuse_leading_slashes(meta: &Meta, view: &BucketView) -> Result<(), AdminError> {
    let wanted = ListRequest { prefix: b"/".to_vec(), delimiter: Vec::new(), after: Vec::new(), max: 1 };
    if meta.ask(VersionListing { bucket: view.bucket.id, wanted, after: None }).await?.items.is_empty() {
        return Ok(());
    }
    let name = &view.bucket.name;
    let text =
        format!("{name} has keys that begin with a slash, which S3 could no longer reach: rename them first");
    Err(AdminError::new(Code::Conflict, text))
}

pub(crate) fn kind_named(name: &str) -> Result<&'static Kind, AdminError> {
    kinds::named(name).ok_or_else(|| {
        let names = Vec::from_iter(kinds::settable().map(|kind| kind.name).chain([VERSIONING]));
        AdminError::new(Code::NotFound, format!("the setting must be one of {}", names.join(", ")))
    })
}

impl Admin {
    /// For the routes that have one setting of their own.
    pub(crate) async fn set_value(&self, bucket: &str, name: &str, text: &str) -> Result<(), AdminError> {
        set(&self.metadata(), self.s3_route(), bucket, kind_named(name)?, text).await
    }

    /// A setting, by its name or its S3 subresource.
    pub async fn bucket_setting(
        &self,
        (bucket, name): (String, String),
    ) -> Result<BucketSetting, AdminError> {
        let meta = self.metadata();
        let view = find(&meta, &bucket).await?;
        let subresource = match (name != VERSIONING).then(|| kind_named(&name)).transpose()? {
            None => VERSIONING,
            Some(Kind { input: Input::S3(document), .. }) => document.subresource,
            Some(kind) => {
                return Ok(BucketSetting {
                    document: view.config.documents.get(kind.key).map(|text| kind.show(text)),
                });
            }
        };
        Ok(BucketSetting {
            document: self.s3_route().send(&meta, Method::GET, (&bucket, subresource), "").await?,
        })
    }

    /// Replaces a setting, or removes it with null. Returns the stored document.
    pub async fn set_bucket_setting(
        &self,
        (bucket, name): (String, String),
        new: BucketSetting,
    ) -> Result<BucketSetting, AdminError> {
        match (&*name, new.document.as_deref()) {
            (VERSIONING | "object-lock", None) => {
                return Err(AdminError::invalid(
                    "this setting cannot be removed: versioning can only be suspended, and Object Lock is permanent",
                ));
            }
            // An empty file must not remove a policy.
            (_, Some(text)) if text.trim_start_matches('\u{feff}').trim().is_empty() => {
                return Err(AdminError::invalid("the document is empty: send null to remove the setting"));
            }
            (VERSIONING, Some(text)) => {
                let (meta, text) = (self.metadata(), text.trim_start_matches('\u{feff}'));
                find(&meta, &bucket).await?;
                self.s3_route().send(&meta, Method::PUT, (&bucket, VERSIONING), text).await?;
            }
            (_, text) => self.set_value(&bucket, &name, text.unwrap_or_default()).await?,
        }
        self.bucket_setting((bucket, name)).await
    }
}
