//! Buckets of all owners: list, create, delete, and hand over.

use crate::{Admin, AdminError, Code, links, search::ContentSearchShown, shares, submit, users::Search};
use holdfast_core::{chunker::ChunkerProfile, ids::BucketId};
use holdfast_gateway_bucket::{BucketView, buckets, create, kinds, policy, root_access};
use holdfast_gateway_files::{DISPLAY_NAME, NewSpace, OWNERSHIP, display_name_of, parse_display_name};
use holdfast_gateway_identity::{OWNER, change::check_policy, current, groups, root_key, shown};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, BucketUsageAfter, LookAt, UsageOf},
    cluster_version::PERSONAL_SPACES,
    command::{Command, ConfigChange},
    health::BUCKETS_MAX,
    records::{BucketConfig, BucketQuota, Versioning},
};
use holdfast_meta_raft_server::{Meta, audit_log::outside_action};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::{IntoParams, ToSchema};

#[derive(Serialize, ToSchema)]
pub struct BucketShown {
    pub name: String,
    /// The name that people see. The same as `name`, unless one was set.
    pub display_name: String,
    /// A user, `group:NAME`, or `holdfast` for the root key.
    pub owner: String,
    /// The root account's IAM users and roles have kept their access, although the bucket has another owner.
    pub root_access: bool,
    pub created_ms: u64,
    /// Versions and delete markers.
    pub objects: u64,
    pub size: u64,
    /// The quota is the owner's, for all of the owner's buckets.
    pub owner_quota: Option<u64>,
    /// The bucket's own quota. The parts of unfinished uploads count towards it besides `size`.
    pub quota_bytes: Option<u64>,
    pub quota_objects: Option<u64>,
    /// `off`, `enabled` or `suspended`.
    pub versioning: &'static str,
    pub object_lock: bool,
    /// `standard` or `large`.
    pub chunk_size: &'static str,
    /// It has a default encryption of its own.
    pub encrypted: bool,
    /// It has active public links, or its policy or its ACL lets in anybody and no public access block prevents that.
    pub public: bool,
    /// Its active public links. The public access block does not apply to them; the link policy does.
    pub public_links: usize,
    pub lifecycle_rules: usize,
    pub replication_rules: usize,
    pub events: bool,
    /// It allows CORS, aborts unfinished uploads and ignores leading slashes as MinIO does.
    pub minio_defaults: bool,
    pub content_search: ContentSearchShown,
    /// Every setting that the bucket has, by name. A list of buckets leaves them out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub settings: Option<BTreeMap<String, String>>,
}

pub(super) async fn find(meta: &Meta, name: &str) -> Result<BucketView, AdminError> {
    let look = meta.ask(LookAt { bucket: name.to_owned(), seen: None, key: None }).await?;
    let missing = || AdminError::new(Code::BucketNotFound, format!("there is no bucket {name}"));
    let bucket = look.bucket.filter(|_| !buckets::is_hidden(name)).ok_or_else(missing)?;
    Ok(BucketView::new(bucket, look.config.unwrap_or_default()))
}

async fn show(meta: &Meta, name: &str) -> Result<BucketShown, AdminError> {
    let view = find(meta, name).await?;
    Ok(BucketShown { settings: Some(kinds::shown(&view.config)), ..summarize(meta, &view).await? })
}

/// A bucket without its settings, which can be large.
async fn summarize(meta: &Meta, view: &BucketView) -> Result<BucketShown, AdminError> {
    let name = &view.bucket.name;
    let usage = meta.ask(UsageOf { bucket: view.bucket.id }).await?.unwrap_or_default();
    let account = meta.ask(AccountOf { owner: view.config.owner.clone() }).await?;
    let public_links = links::count_active(meta, view).await?;
    let quota = BucketQuota::of(&view.config);
    Ok(BucketShown {
        name: name.to_owned(),
        display_name: display_name_of(name, &view.config),
        owner: shown(&view.config.owner).to_owned(),
        root_access: !view.config.owner.is_empty() && root_access::is_kept(&view.config),
        created_ms: view.bucket.created_ms,
        objects: usage.objects,
        size: usage.bytes,
        owner_quota: account.map(|account| account.quota),
        quota_bytes: quota.bytes,
        quota_objects: quota.objects,
        versioning: match view.config.versioning {
            Versioning::Off => "off",
            Versioning::Enabled => "enabled",
            Versioning::Suspended => "suspended",
        },
        object_lock: view.config.object_lock,
        chunk_size: view.bucket.chunker.name(),
        encrypted: view.encryption.is_some(),
        public_links,
        public: public_links > 0
            || (view.policy_is_public() && !view.block.restrict_public_buckets)
            || (view.acl.is_public() && !view.block.ignore_public_acls),
        lifecycle_rules: view.lifecycle.len(),
        replication_rules: view.replication.len(),
        events: view.notifies,
        minio_defaults: view.has_minio_defaults,
        content_search: ContentSearchShown::of(view),
        settings: None,
    })
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct OfOwner {
    /// Only the buckets of this user or `group:NAME`.
    pub owner: Option<String>,
}

#[derive(Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewBucket {
    pub name: String,
    /// The name that people see: one line of at most 60 characters.
    pub display_name: Option<String>,
    /// A user, or `group:NAME` for a team space. Without one, the bucket is the root key's.
    pub owner: Option<String>,
    /// With the settings of a space for people: versioning, and a rule that keeps 30 versions. A team space always has them.
    #[serde(default)]
    pub space: bool,
    #[serde(default)]
    pub versioning: bool,
    /// Turns versioning on too.
    #[serde(default)]
    pub object_lock: bool,
    /// `standard` (the default), or `large` for a fifth of the metadata in a bucket of large objects. It cannot be changed.
    pub chunk_size: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BucketRename {
    /// One line of at most 60 characters. Null or blank removes the display name.
    pub display_name: Option<String>,
}

/// A display name as it is stored.
pub(super) async fn checked_display_name(
    meta: &Meta,
    text: Option<String>,
) -> Result<Option<String>, AdminError> {
    let name = parse_display_name(&text.unwrap_or_default())
        .map_err(|error| AdminError::invalid(error.to_string()))?;
    if name.is_some() && !meta.has_version(PERSONAL_SPACES).await? {
        let text = "display names need this release on every host: finish the upgrade first";
        return Err(AdminError::new(Code::Conflict, text));
    }
    Ok(name)
}

pub(super) async fn check_owner(meta: &Meta, owner: &str) -> Result<(), AdminError> {
    let identities = current(meta).await?;
    match identities.is_subject(owner) {
        true if identities.is_guest(owner) => Err(AdminError::invalid(format!(
            "{owner} is a guest, who cannot own a space: name a user or a group"
        ))),
        true => Ok(()),
        false => Err(AdminError::invalid(format!(
            "the owner must be an existing user or group:NAME, and {owner} is neither"
        ))),
    }
}

/// The owner that a hand-over names, as it is stored.
pub(super) async fn new_owner(meta: &Meta, to: &str) -> Result<String, AdminError> {
    if to == OWNER {
        return Ok(String::new());
    }
    check_owner(meta, to).await?;
    Ok(to.to_owned())
}

/// The new owner also gets the objects that other users wrote, so ACLs stop working.
pub(super) async fn change_owner(meta: &Meta, bucket: BucketId, owner: &str) -> Result<(), AdminError> {
    shares::prepare_hand_over(meta, bucket, owner).await?;
    let ownership = ConfigChange::Document("ownership".to_owned(), Some(OWNERSHIP.to_owned()));
    for change in [ConfigChange::Owner(owner.to_owned()), ownership] {
        submit(meta, Command::ConfigureBucket { bucket, change }).await?;
    }
    Ok(())
}

/// The current root access key and its secret.
pub(super) async fn root_key(meta: &Meta) -> Result<[String; 2], AdminError> {
    let key = root_key::list(meta).await?.pop();
    let key = key.ok_or_else(|| {
        AdminError::new(Code::Conflict, "there is no root key: run \"holdfast key rotate-root\"")
    })?;
    Ok([key.access, key.secret])
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyDraft {
    pub document: String,
    /// The bucket that the policy is for. Without it, the policy is one for users.
    pub bucket: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct PolicyVerdict {
    /// Null if the policy is valid.
    pub error: Option<String>,
    /// It lets in anybody.
    pub public: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MinioDefaultsChange {
    pub enabled: bool,
}

impl Admin {
    /// Gives a bucket MinIO's standard defaults, unless it has some, or removes them.
    pub async fn set_minio_defaults(
        &self,
        name: &str,
        change: MinioDefaultsChange,
    ) -> Result<BucketShown, AdminError> {
        self.set_value(name, "minio_defaults", &change.enabled.to_string()).await?;
        show(&self.metadata(), name).await
    }

    /// Buckets, by name.
    pub async fn list_buckets(&self, page: Search, only: OfOwner) -> Result<Vec<BucketShown>, AdminError> {
        let meta = self.metadata();
        // Internal buckets start with a dot, which sorts before the slash.
        let (mut after, matches) =
            (page.after.clone().unwrap_or_default().max("/".to_owned()), page.matcher());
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
        let meta = &meta;
        let read = |name: String| async move { summarize(meta, &find(meta, &name).await?).await };
        futures::future::try_join_all(names.into_iter().take(page.limit()).map(read)).await
    }

    /// One bucket.
    pub async fn bucket(&self, name: String) -> Result<BucketShown, AdminError> {
        let meta = self.metadata();
        show(&meta, &name).await
    }

    /// Creates a bucket or a space.
    pub async fn create_bucket(&self, new: NewBucket) -> Result<BucketShown, AdminError> {
        let meta = self.metadata();
        let chunker = new.chunk_size.as_deref().map_or(Ok(ChunkerProfile::V1), str::parse);
        let chunker = chunker.map_err(|unknown| AdminError::invalid(unknown.to_string()))?;
        let owner = new.owner.unwrap_or_default();
        if !owner.is_empty() {
            check_owner(&meta, &owner).await?;
        }
        let mut config = match new.space || groups::name_of(&owner).is_some() {
            true => NewSpace::named(new.name.clone()).config(owner),
            false => BucketConfig { owner, ..BucketConfig::default() },
        };
        let display_name = checked_display_name(&meta, new.display_name).await?;
        config.documents.extend(display_name.map(|text| (DISPLAY_NAME.to_owned(), text)));
        config.object_lock = new.object_lock;
        if new.versioning || new.object_lock {
            config.versioning = Versioning::Enabled;
        }
        let bucket = create::NewBucket { name: new.name.clone(), chunker, config };
        create::create_bucket(&meta, bucket, create::Sender::Administrator).await?;
        show(&meta, &new.name).await
    }

    /// Changes the name that people see. The bucket's name and its URLs stay.
    pub async fn rename_bucket(&self, name: String, rename: BucketRename) -> Result<BucketShown, AdminError> {
        self.set_value(&name, "display_name", &rename.display_name.unwrap_or_default()).await?;
        show(&self.metadata(), &name).await
    }

    /// Deletes a bucket that holds no object and no version.
    pub async fn delete_bucket(&self, name: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        let view = find(&meta, &name).await?;
        let bucket = view.bucket.id;
        if let Some(usage) = meta.ask(UsageOf { bucket }).await?.filter(|usage| usage.objects > 0) {
            return Err(AdminError::new(
                Code::NotEmpty,
                format!("{name} still holds {} objects or versions: delete them first", usage.objects),
            ));
        }
        outside_action(buckets::prepare_removal(&meta, &view)).await?;
        submit(&meta, Command::RemoveBucket { bucket }).await
    }

    /// Checks a policy without storing it.
    pub fn check_policy_text(draft: PolicyDraft) -> PolicyVerdict {
        let checked = match (&draft.bucket, serde_json::from_str::<serde::de::IgnoredAny>(&draft.document)) {
            (Some(_), Err(error)) => Err(format!("the policy is not valid JSON: {error}")),
            (Some(bucket), Ok(_)) => policy::parse_new(&draft.document, bucket)
                .map(|policy| policy.is_public())
                .map_err(|error| error.to_string()),
            (None, _) => check_policy(&draft.document).map(|()| false).map_err(|error| error.to_string()),
        };
        PolicyVerdict { public: checked == Ok(true), error: checked.err() }
    }
}
