//! The object browser. Its routes are POSTs, so each use is audited and read-only administrators are refused.

use crate::{
    Admin, AdminError,
    audit::Origin,
    buckets::{find, root_key},
};
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::{buckets::region_of, versions};
use holdfast_gateway_common::{clock::unix_ms, s3_client::Signer};
use holdfast_gateway_identity::download_keys;
use holdfast_meta_raft_machine::{
    ask::{Listing, VersionListing},
    list::{Item, ListRequest, VersionItem},
    records::VersionName,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

const PAGE_DEFAULT: usize = 200;
const PAGE_MAX: usize = 1000;

/// S3's limit for a presigned URL.
const LIFETIME_SECONDS_MAX: u64 = 7 * 24 * 60 * 60;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ObjectQuery {
    /// A folder such as `photos/`, and perhaps the start of a name in it.
    #[serde(default)]
    pub prefix: String,
    /// Lists every version and delete marker, newest first for each key.
    #[serde(default)]
    pub versions: bool,
    /// The `next` of the previous page.
    pub after: Option<String>,
    /// Entries in the page: 200 by default, and 1000 at most.
    pub limit: Option<usize>,
}

#[derive(Default, Serialize, ToSchema)]
pub struct ObjectShown {
    pub key: String,
    /// A common prefix. It has no size and no time.
    pub folder: bool,
    pub size: u64,
    pub modified_ms: u64,
    pub etag: String,
    /// Only in a list of versions.
    pub version_id: Option<String>,
    pub latest: bool,
    pub delete_marker: bool,
}

#[derive(Serialize, ToSchema)]
pub struct ObjectPage {
    pub objects: Vec<ObjectShown>,
    pub next: Option<String>,
}

fn named(key: &[u8], folder: bool) -> ObjectShown {
    ObjectShown {
        key: String::from_utf8_lossy(key).into_owned(),
        folder,
        latest: true,
        ..ObjectShown::default()
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PresignOrder {
    /// The S3 address that the link will use.
    pub endpoint: String,
    pub key: String,
    pub version_id: Option<String>,
    /// Seven days at most.
    pub seconds: u64,
}

#[derive(Serialize, ToSchema)]
pub struct Presigned {
    pub url: String,
    pub expires_ms: u64,
}

impl Admin {
    /// One page of a folder in a bucket.
    pub async fn list_objects(&self, name: String, query: ObjectQuery) -> Result<ObjectPage, AdminError> {
        let meta = self.metadata();
        let bucket = find(&meta, &name).await?.bucket.id;
        let (version, key) =
            query.after.as_deref().and_then(|after| after.split_once(' ')).unwrap_or_default();
        let wanted = ListRequest {
            prefix: query.prefix.into_bytes(),
            delimiter: b"/".to_vec(),
            after: key.as_bytes().to_vec(),
            max: query.limit.unwrap_or(PAGE_DEFAULT).clamp(1, PAGE_MAX),
        };
        let (objects, more): (Vec<ObjectShown>, bool) = if query.versions {
            let by_id = u64::from_str_radix(version, 16).ok().map(|id| VersionName::Id(VersionId(id)));
            let after = if version == "null" { Some(VersionName::Null) } else { by_id };
            let page = meta.ask(VersionListing { bucket, wanted, after }).await?;
            let show = |item| match item {
                VersionItem::CommonPrefix(prefix) => named(&prefix, true),
                VersionItem::Version(version) => ObjectShown {
                    size: version.bytes,
                    modified_ms: version.modified_ms,
                    etag: version.etag.to_string(),
                    version_id: Some(versions::show(version.name)),
                    latest: version.latest,
                    delete_marker: version.marker,
                    ..named(&version.key, false)
                },
            };
            (page.items.into_iter().map(show).collect(), page.truncated)
        } else {
            let page = meta.ask(Listing { bucket, wanted }).await?;
            let show = |name| match name {
                Item::CommonPrefix(prefix) => named(&prefix, true),
                Item::Object { key, summary } => ObjectShown {
                    size: summary.bytes,
                    modified_ms: summary.modified_ms,
                    etag: summary.etag.to_string(),
                    ..named(&key, false)
                },
            };
            (page.items.into_iter().map(show).collect(), page.truncated)
        };
        let next = objects
            .last()
            .filter(|_| more)
            .map(|last| format!("{} {}", last.version_id.as_deref().unwrap_or_default(), last.key));
        Ok(ObjectPage { objects, next })
    }

    /// Makes a link that downloads an object. It ends early when its issuer is no longer an administrator.
    pub async fn presign_object(
        &self,
        origin: &Origin,
        name: String,
        order: PresignOrder,
    ) -> Result<Presigned, AdminError> {
        let meta = self.metadata();
        if !(1..=LIFETIME_SECONDS_MAX).contains(&order.seconds) || order.key.is_empty() {
            return Err(AdminError::invalid(
                "a link must have an object key and a lifetime between one second and seven days",
            ));
        }
        let endpoint =
            reqwest::Url::parse(&order.endpoint).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
        let endpoint = endpoint.ok_or_else(|| {
            AdminError::invalid("the endpoint must be the S3 address, such as https://s3.example.org")
        })?;
        let region = region_of(&find(&meta, &name).await?.config);
        let now_ms = unix_ms();
        let expires_ms = self.within_lifetime_of(&origin.actor, now_ms + order.seconds * 1000).await?;
        let [access, secret] = match download_keys::for_link(&meta, &origin.actor, expires_ms).await? {
            Some(pair) => [pair.access, pair.secret],
            None => root_key(&meta).await?,
        };
        let signer = Signer::new(endpoint, &region, &access, &secret);
        let mut query = vec![("response-content-disposition", "attachment")];
        query.extend(order.version_id.as_deref().map(|id| ("versionId", id)));
        let url = signer.url(&name, &order.key, &query).ok_or_else(|| {
            AdminError::invalid("a link cannot be created for a key with . or .. between slashes")
        })?;
        let url = signer
            .presign(&url, Duration::from_secs((expires_ms.saturating_sub(now_ms) / 1000).max(1)))
            .map_err(|error| AdminError::invalid(error.to_string()))?;
        Ok(Presigned { url, expires_ms })
    }
}
