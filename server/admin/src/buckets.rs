//! Buckets of all owners: list, create, delete, hand over, and their settings as S3 documents.

use super::{
    http::{Answer, Api, Problem, Refused},
    people::HandOver,
    users::Search,
};
use crate::system::submit;
use axum::{
    Json,
    extract::{Path, Query, State},
    http::{Method, StatusCode},
};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, PoolId},
};
use holdfast_gateway_bucket::{BucketView, buckets, policy};
use holdfast_gateway_files::{NewSpace, OWNERSHIP};
use holdfast_gateway_identity::{change::check_policy, current, groups, root_key, shown};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, BucketUsageAfter, LookAt, UsageOf},
    command::{Command, ConfigChange},
    health::BUCKETS_MAX,
    records::{BucketConfig, Versioning},
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

/// The S3 subresources that the API reads and writes.
const SETTINGS: [&str; 10] = [
    "cors",
    "encryption",
    "lifecycle",
    "notification",
    "object-lock",
    "policy",
    "publicAccessBlock",
    "replication",
    "tagging",
    "versioning",
];

pub fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::new()
        .routes(routes!(list_buckets, create_bucket))
        .routes(routes!(bucket, delete_bucket))
        .routes(routes!(hand_bucket_over))
        .routes(routes!(bucket_setting, set_bucket_setting))
        .routes(routes!(check_policy_text))
}

#[derive(Serialize, ToSchema)]
struct BucketShown {
    name: String,
    /// A user, `group:NAME`, or `holdfast` for the root key.
    owner: String,
    created_ms: u64,
    /// Versions and delete markers.
    objects: u64,
    size: u64,
    /// The quota is the owner's, for all of the owner's buckets.
    owner_quota: Option<u64>,
    /// `off`, `enabled` or `suspended`.
    versioning: &'static str,
    object_lock: bool,
    /// `standard` or `large`.
    chunk_size: &'static str,
    /// It has a default encryption of its own.
    encrypted: bool,
    /// Its policy or its ACL lets in anybody, and no public access block prevents that.
    public: bool,
    lifecycle_rules: usize,
    replication_rules: usize,
    events: bool,
}

pub(super) async fn find(meta: &Meta, name: &str) -> Result<BucketView, Refused> {
    let look = meta.ask(LookAt { bucket: name.to_owned(), seen: None, key: None }).await?;
    let missing = || Refused(StatusCode::NOT_FOUND, format!("there is no bucket {name}"));
    let bucket = look.bucket.filter(|_| !buckets::is_hidden(name)).ok_or_else(missing)?;
    Ok(BucketView::new(bucket, look.config.unwrap_or_default()))
}

async fn show(meta: &Meta, name: &str) -> Result<BucketShown, Refused> {
    let view = find(meta, name).await?;
    let usage = meta.ask(UsageOf { bucket: view.bucket.id }).await?.unwrap_or_default();
    let account = meta.ask(AccountOf { owner: view.config.owner.clone() }).await?;
    Ok(BucketShown {
        name: name.to_owned(),
        owner: shown(&view.config.owner).to_owned(),
        created_ms: view.bucket.created_ms,
        objects: usage.objects,
        size: usage.bytes,
        owner_quota: account.map(|account| account.quota),
        versioning: match view.config.versioning {
            Versioning::Off => "off",
            Versioning::Enabled => "enabled",
            Versioning::Suspended => "suspended",
        },
        object_lock: view.config.object_lock,
        chunk_size: view.bucket.chunker.name(),
        encrypted: view.encryption.is_some(),
        public: (view.policy_is_public() && !view.block.restrict_public_buckets)
            || (view.acl.is_public() && !view.block.ignore_public_acls),
        lifecycle_rules: view.lifecycle.len(),
        replication_rules: view.replication.len(),
        events: view.notifies,
    })
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct OfOwner {
    /// Only the buckets of this user or `group:NAME`.
    owner: Option<String>,
}

/// Buckets, by name.
#[utoipa::path(get, path = "/v1/buckets", params(Search, OfOwner), responses((status = 200, body = Vec<BucketShown>)))]
async fn list_buckets(
    State(meta): State<Meta>,
    Query(page): Query<Search>,
    Query(only): Query<OfOwner>,
) -> Answer<Vec<BucketShown>> {
    // Internal buckets start with a dot, which sorts before the slash.
    let (mut after, matches) = (page.after.clone().unwrap_or_default().max("/".to_owned()), page.matcher());
    let mut names = Vec::new();
    if let Some(owner) = &only.owner {
        let owned = meta.buckets(Some(owner)).await?.into_iter().map(|(bucket, _)| bucket.name);
        names.extend(owned.filter(|name| *name > after && matches(name)));
    }
    let mut more = only.owner.is_none();
    while more && names.len() < page.limit() {
        let found;
        (found, more) = meta.ask(BucketUsageAfter { after, limit: BUCKETS_MAX }).await?;
        after = found.last().map(|(name, _)| name.clone()).unwrap_or_default();
        names.extend(found.into_iter().map(|(name, _)| name).filter(|name| matches(name)));
    }
    let reads: Vec<_> = names.iter().take(page.limit()).map(|name| show(&meta, name)).collect();
    Ok(Json(futures::future::try_join_all(reads).await?))
}

/// One bucket.
#[utoipa::path(get, path = "/v1/buckets/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200, body = BucketShown), (status = 404, body = Problem)))]
async fn bucket(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<BucketShown> {
    Ok(Json(show(&meta, &name).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewBucket {
    name: String,
    /// A user, or `group:NAME` for a team space. Without one, the bucket is the root key's.
    owner: Option<String>,
    /// With the settings of a space for people: versioning, and a rule that keeps 30 versions. A team space always has them.
    #[serde(default)]
    space: bool,
    #[serde(default)]
    versioning: bool,
    /// Turns versioning on too.
    #[serde(default)]
    object_lock: bool,
    /// `standard` (the default), or `large` for a fifth of the metadata in a bucket of large objects. It cannot be changed.
    chunk_size: Option<String>,
}

/// Creates a bucket or a space.
#[utoipa::path(post, path = "/v1/buckets", request_body = NewBucket,
    responses((status = 200, body = BucketShown), (status = 400, body = Problem), (status = 409, body = Problem)))]
async fn create_bucket(State(meta): State<Meta>, Json(new): Json<NewBucket>) -> Answer<BucketShown> {
    if !buckets::is_valid_name(&new.name) {
        return Err(Refused::invalid(
            "a bucket's name has 3 to 63 lower-case letters, digits, hyphens and dots",
        ));
    }
    let chunker = new.chunk_size.as_deref().map_or(Ok(ChunkerProfile::V1), str::parse);
    let chunker = chunker.map_err(|unknown| Refused::invalid(unknown.to_string()))?;
    if !buckets::supports_chunker(&meta, chunker).await? {
        return Err(Refused(StatusCode::CONFLICT, buckets::LARGE_CHUNKS_NEED_UPGRADE.to_owned()));
    }
    let owner = new.owner.unwrap_or_default();
    if !owner.is_empty() {
        check_owner(&meta, &owner).await?;
    }
    let mut config = match new.space || groups::name_of(&owner).is_some() {
        true => NewSpace::named(new.name.clone()).config(owner),
        false => BucketConfig { owner, ..BucketConfig::default() },
    };
    config.object_lock = new.object_lock;
    if new.versioning || new.object_lock {
        config.versioning = Versioning::Enabled;
    }
    if find(&meta, &new.name).await.is_ok() {
        return Err(Refused(
            StatusCode::CONFLICT,
            format!("there is a bucket {} already: take another name", new.name),
        ));
    }
    let domain = PoolId::FIRST.domain();
    submit(&meta, Command::MakeBucket { name: new.name.clone(), domain, chunker, config }).await?;
    Ok(Json(show(&meta, &new.name).await?))
}

/// Deletes a bucket that holds no object and no version.
#[utoipa::path(delete, path = "/v1/buckets/{bucket}", params(("bucket" = String, Path)),
    responses((status = 200), (status = 409, body = Problem)))]
async fn delete_bucket(State(meta): State<Meta>, Path(name): Path<String>) -> Answer<()> {
    let bucket = find(&meta, &name).await?.bucket.id;
    if let Some(usage) = meta.ask(UsageOf { bucket }).await?.filter(|usage| usage.objects > 0) {
        return Err(Refused(
            StatusCode::CONFLICT,
            format!("{name} still holds {} objects or versions: delete them first", usage.objects),
        ));
    }
    Ok(Json(submit(&meta, Command::RemoveBucket { bucket }).await?))
}

pub(super) async fn check_owner(meta: &Meta, owner: &str) -> Result<(), Refused> {
    match current(meta).await?.is_subject(owner) {
        true => Ok(()),
        false => Err(Refused::invalid(format!("{owner} is no user and no group:NAME"))),
    }
}

/// The new owner also gets the objects that other users wrote, so ACLs stop working.
pub(super) async fn change_owner(meta: &Meta, bucket: BucketId, owner: &str) -> Result<(), Refused> {
    let ownership = ConfigChange::Document("ownership".to_owned(), Some(OWNERSHIP.to_owned()));
    for change in [ConfigChange::Owner(owner.to_owned()), ownership] {
        submit(meta, Command::ConfigureBucket { bucket, change }).await?;
    }
    Ok(())
}

/// Gives a bucket and its objects to a new owner. Its ACLs stop working. Its policy and its shares stay.
#[utoipa::path(post, path = "/v1/buckets/{bucket}/hand-over", params(("bucket" = String, Path)), request_body = HandOver,
    responses((status = 200, body = BucketShown), (status = 400, body = Problem)))]
async fn hand_bucket_over(
    State(meta): State<Meta>,
    Path(name): Path<String>,
    Json(order): Json<HandOver>,
) -> Answer<BucketShown> {
    check_owner(&meta, &order.to).await?;
    change_owner(&meta, find(&meta, &name).await?.bucket.id, &order.to).await?;
    Ok(Json(show(&meta, &name).await?))
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct BucketSetting {
    /// S3's XML, or JSON for the policy. Null if the bucket has no such setting.
    document: Option<String>,
}

/// The current root access key and its secret.
pub(super) async fn root_key(meta: &Meta) -> Result<[String; 2], Refused> {
    let key = root_key::list(meta).await?.pop();
    let key = key.ok_or_else(|| {
        Refused(StatusCode::CONFLICT, "there is no root key: run \"holdfast key rotate-root\"".to_owned())
    })?;
    Ok([key.access, key.secret])
}

/// Sends a request for a setting to S3, as root. `None` if S3 has no such document.
async fn through_s3(
    api: &Api,
    method: Method,
    (name, setting): &(String, String),
    body: String,
) -> Result<Option<String>, Refused> {
    let meta = Meta::Remote(api.meta.clone());
    let unknown = || Refused(StatusCode::NOT_FOUND, format!("the setting is one of {}", SETTINGS.join(", ")));
    let setting = SETTINGS.into_iter().find(|known| known == setting).ok_or_else(unknown)?;
    find(&meta, name).await?;
    let s3 = api
        .s3
        .get()
        .ok_or_else(|| Refused(StatusCode::SERVICE_UNAVAILABLE, "the cluster has no pool yet".to_owned()))?;
    let sent = s3.send(root_key(&meta).await?, method.clone(), name, Some(setting), body).await;
    let (status, body) =
        sent.map_err(|error| Refused(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    if status.is_success() {
        return Ok(Some(String::from_utf8_lossy(&body).into_owned()));
    }
    let error = xmltree::Element::parse(&*body).ok();
    let message = error.and_then(|error| {
        Some(error.get_child("Message").or(error.get_child("Code"))?.get_text()?.into_owned())
    });
    match status {
        StatusCode::NOT_FOUND if method == Method::GET => Ok(None),
        StatusCode::SERVICE_UNAVAILABLE => Err(Refused(status, message.unwrap_or_default())),
        _ => Err(Refused::invalid(message.unwrap_or_else(|| status.to_string()))),
    }
}

/// A setting, by its S3 subresource: cors, encryption, lifecycle, notification, object-lock, policy, publicAccessBlock,
/// replication, tagging or versioning.
#[utoipa::path(get, path = "/v1/buckets/{bucket}/settings/{setting}", params(("bucket" = String, Path), ("setting" = String, Path)),
    responses((status = 200, body = BucketSetting), (status = 404, body = Problem)))]
async fn bucket_setting(
    State(api): State<Api>,
    Path(which): Path<(String, String)>,
) -> Answer<BucketSetting> {
    Ok(Json(BucketSetting { document: through_s3(&api, Method::GET, &which, String::new()).await? }))
}

/// Replaces a setting, or removes it with null. S3's rules apply. Returns the stored document.
#[utoipa::path(put, path = "/v1/buckets/{bucket}/settings/{setting}", params(("bucket" = String, Path), ("setting" = String, Path)),
    request_body = BucketSetting, responses((status = 200, body = BucketSetting), (status = 400, body = Problem)))]
async fn set_bucket_setting(
    State(api): State<Api>,
    Path(which): Path<(String, String)>,
    Json(new): Json<BucketSetting>,
) -> Answer<BucketSetting> {
    let (method, body) = match (new.document, &*which.1) {
        (Some(document), _) => (Method::PUT, document.trim_start_matches('\u{feff}').to_owned()),
        (None, "notification") => (Method::PUT, "<NotificationConfiguration/>".to_owned()),
        (None, "versioning" | "object-lock") => {
            return Err(Refused::invalid("versioning can only be suspended, and Object Lock stays on"));
        }
        (None, _) => (Method::DELETE, String::new()),
    };
    through_s3(&api, method, &which, body).await?;
    bucket_setting(State(api), Path(which)).await
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PolicyDraft {
    document: String,
    /// The bucket that the policy is for. Without it, the policy is one for users.
    bucket: Option<String>,
}

#[derive(Serialize, ToSchema)]
struct PolicyVerdict {
    /// Null if the policy is valid.
    error: Option<String>,
    /// It lets in anybody.
    public: bool,
}

/// Checks a policy without storing it. Read-only administrators may call this, and it is not audited.
#[utoipa::path(post, path = "/v1/policy-check", request_body = PolicyDraft, responses((status = 200, body = PolicyVerdict)))]
async fn check_policy_text(Json(draft): Json<PolicyDraft>) -> Json<PolicyVerdict> {
    let checked = match (&draft.bucket, serde_json::from_str::<serde::de::IgnoredAny>(&draft.document)) {
        (Some(_), Err(error)) => Err(format!("the policy is not valid JSON: {error}")),
        (Some(bucket), Ok(_)) => policy::parse_new(&draft.document, bucket)
            .map(|policy| policy.is_public())
            .map_err(|error| error.to_string()),
        (None, _) => check_policy(&draft.document).map(|()| false).map_err(|error| error.to_string()),
    };
    Json(PolicyVerdict { public: checked == Ok(true), error: checked.err() })
}
