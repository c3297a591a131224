//! Gives one bucket to another owner, and reports whose access keys that affects.

use crate::{
    Admin, AdminError, Code,
    buckets::{BucketShown, change_owner, find, new_owner},
    submit,
};
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{
    Action, AuthContext, BucketView, acl::Acl, auth::Grant, notification, root_access, settings::Ownership,
};
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::{
    Identities, IdentityError, OWNER, Who,
    change::change,
    current, groups, shown,
    targets::Remote,
    teams::{self, TeamRole},
};
use holdfast_meta_raft_machine::{
    cluster_version::MINIO_COMPATIBILITY,
    command::{Command, ConfigChange},
    records::BucketConfig,
    restrictions::RESTRICTED,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use utoipa::{IntoParams, ToSchema};

/// Names that a report lists for one account, which can have 100,000 IAM users.
const HOLDERS_SHOWN: usize = 20;

#[derive(Deserialize, ToSchema, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct BucketHandOver {
    /// A user, `group:NAME`, or `holdfast` for the root account.
    pub to: String,
    /// Whether the root account's IAM users and roles may use the bucket as far as their policies allow. By default, they
    /// may if an earlier hand-over kept their access, or if a key from MinIO or `mc admin` can use this bucket of the root
    /// account. To change only this, give the current owner as `to`.
    pub keep_root_access: Option<bool>,
}

#[derive(Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AccessChange {
    Kept,
    Lost,
    Gained,
}

/// The access keys of one account or team. The bucket policy and shares can allow more than this says.
#[derive(Serialize, ToSchema)]
pub struct AffectedKeys {
    /// A user, `group:NAME`, or `holdfast`. The root key itself always has access, and is not counted.
    pub owner: String,
    pub access: AccessChange,
    /// The number of keys. Their policies may not allow all of them to use this bucket.
    pub keys: usize,
    /// The first 20 users and IAM users that hold them.
    pub holders: Vec<String>,
}

/// A setting that stops working with the new owner.
#[derive(Clone, Copy, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum StoppedSetting {
    Acl,
    AccessLog,
    Replication,
    Webhook,
}

#[derive(Serialize, ToSchema)]
pub struct HandOverEffects {
    /// The root account keeps access to a bucket of another owner.
    pub root_access: bool,
    pub affected: Vec<AffectedKeys>,
    pub stops: Vec<StoppedSetting>,
}

#[derive(Serialize, ToSchema)]
pub struct HandedOver {
    #[serde(flatten)]
    pub bucket: BucketShown,
    pub effects: HandOverEffects,
}

fn affected_keys(identities: &Identities, owner: &str, access: AccessChange) -> AffectedKeys {
    let owner = shown(owner);
    let keys: Vec<_> = match groups::name_of(owner) {
        Some(group) => {
            identities.members_of(group, None).flat_map(|user| identities.keys_of(&user)).collect()
        }
        None => [identities.keys_of(owner), identities.iam_keys_of(owner)].concat(),
    };
    let holders: BTreeSet<&str> = keys
        .iter()
        .map(|(_, key)| key.user.split_once(':').map_or(key.user.as_str(), |(_, name)| name))
        .collect();
    let holders = holders.into_iter().take(HOLDERS_SHOWN).map(str::to_owned).collect();
    AffectedKeys { owner: owner.to_owned(), access, keys: keys.len(), holders }
}

/// The roles that a hand-over to `to` writes. Without any, all members of a group that owns the bucket are its managers.
///
/// Managers open every restricted folder. So if there is one, the listed members keep their roles, and a group that had
/// none only edits.
pub(crate) fn members_after(
    identities: &Identities,
    bucket: BucketId,
    config: &BucketConfig,
    to: &str,
) -> BTreeMap<String, TeamRole> {
    if groups::name_of(to).is_none() || !config.documents.contains_key(RESTRICTED) {
        return BTreeMap::new();
    }
    let mut members = BTreeMap::from_iter(teams::members(identities, bucket, &config.owner));
    members.remove(&config.owner);
    members.entry(to.to_owned()).or_insert(TeamRole::Editor);
    members
}

/// `document` is the bucket's root access after the hand-over.
fn effects(
    identities: &Identities,
    view: &BucketView,
    to: &str,
    document: Option<&String>,
) -> HandOverEffects {
    let from = view.config.owner.as_str();
    let mut after = view.config.clone();
    after.documents.remove(root_access::DOCUMENT);
    after.documents.extend(document.map(|text| (root_access::DOCUMENT.to_owned(), text.clone())));
    let mut affected = Vec::new();
    for owner in BTreeSet::from(["", from, to]) {
        let had = owner == from || (owner.is_empty() && root_access::is_kept(&view.config));
        let has = owner == to || (owner.is_empty() && document.is_some());
        let access = match (had, has) {
            (true, true) => AccessChange::Kept,
            (true, false) => AccessChange::Lost,
            (false, true) => AccessChange::Gained,
            (false, false) => continue,
        };
        affected.push(affected_keys(identities, owner, access));
    }
    if from != to {
        let listed = teams::members(identities, view.bucket.id, from).into_iter();
        let staying = members_after(identities, view.bucket.id, &view.config, to);
        for (member, _) in listed.filter(|(member, _)| member != from && member != to) {
            let access = if staying.contains_key(&member) { AccessChange::Kept } else { AccessChange::Lost };
            affected.push(affected_keys(identities, &member, access));
        }
    }
    let stops_replication = view.replication.iter().any(|rule| {
        let remote = identities.records.parse::<Remote>(&Remote::path(&rule.to.remote));
        !remote.is_some_and(|remote| remote.serves(to)) && !root_access::keeps_destination(&after, &rule.to)
    });
    let stops_webhook = notification::subscriptions(&after).iter().any(|webhook| {
        webhook.target.contains("://")
            && !to.is_empty()
            && !root_access::keeps_target(&after, &webhook.target)
    });
    let has_acl = view.ownership != Ownership::BucketOwnerEnforced && view.acl != Acl::private(from);
    let stops = [
        (has_acl, StoppedSetting::Acl),
        (view.logging.is_some() && from != to, StoppedSetting::AccessLog),
        (stops_replication, StoppedSetting::Replication),
        (stops_webhook, StoppedSetting::Webhook),
    ];
    let stops = stops.into_iter().filter_map(|(applies, setting)| applies.then_some(setting)).collect();
    HandOverEffects { root_access: document.is_some(), affected, stops }
}

/// Whether the policies of a key from MinIO or `mc admin` allow it to use the bucket or a part of it.
fn serves_minio_keys(identities: &Identities, view: &BucketView) -> bool {
    let actions = [Action::GetObject, Action::PutObject, Action::DeleteObject];
    // Without the bucket's settings, only the keys' own policies count.
    let bucket = Arc::new(BucketView::new(view.bucket.clone(), BucketConfig::default()));
    let keys = identities.iam_keys_of(OWNER);
    let users = keys.iter().filter_map(|(_, key)| identities.principal(&key.user));
    users.filter(|user| user.minio_name.is_some()).any(|user| {
        let peer = Peer { address: ([127, 0, 0, 1], 0).into(), tls: None };
        let auth = AuthContext::for_peer(Who::User(user), Some(bucket.clone()), peer);
        auth.is_allowed(Action::ListBucket, Grant::None, None, None)
            || actions.iter().any(|action| auth.is_allowed(*action, Grant::None, Some("key"), None))
            // This also matches policies for other buckets that have variables, so it counts only for a bucket that
            // ignores public ACLs, as those from MinIO do.
            || (view.block.ignore_public_acls && auth.varies_under(actions, ""))
    })
}

/// The new owner as it is stored, and the document of the root access, if that is kept.
async fn resolve(
    meta: &Meta,
    view: &BucketView,
    order: &BucketHandOver,
) -> Result<(String, Option<String>), AdminError> {
    let to = new_owner(meta, &order.to).await?;
    let is_supported = meta.has_version(MINIO_COMPATIBILITY).await?;
    if order.keep_root_access == Some(true) && !is_supported {
        let text =
            "keeping the root account's access needs this release on every host: finish the upgrade first";
        return Err(AdminError::new(Code::Conflict, text));
    }
    let wanted = match order.keep_root_access {
        Some(wanted) => wanted,
        None if view.config.owner.is_empty() => serves_minio_keys(&*current(meta).await?, view),
        None => root_access::is_kept(&view.config),
    };
    let keeps = is_supported && order.to != OWNER && wanted;
    Ok((to, keeps.then(|| root_access::document(view))))
}

async fn set_root_access(meta: &Meta, view: &BucketView, document: Option<String>) -> Result<(), AdminError> {
    let (record, keeps) = (format!("{}{}", root_access::INDEX, view.bucket.name), document.is_some());
    let update = ConfigChange::Document(root_access::DOCUMENT.to_owned(), document);
    submit(meta, Command::ConfigureBucket { bucket: view.bucket.id, change: update }).await?;
    change(meta, |records| {
        match keeps {
            true => records.insert(record.clone(), String::new()),
            false => drop(records.remove(&record)),
        }
        Ok::<(), IdentityError>(())
    })
    .await?;
    Ok(())
}

impl Admin {
    /// The effects that a hand-over would have. It changes nothing.
    pub async fn preview_hand_over(
        &self,
        name: String,
        order: BucketHandOver,
    ) -> Result<HandOverEffects, AdminError> {
        let meta = self.metadata();
        let view = find(&meta, &name).await?;
        let (to, document) = resolve(&meta, &view, &order).await?;
        Ok(effects(&*current(&meta).await?, &view, &to, document.as_ref()))
    }

    /// Gives a bucket and its objects to a new owner. Its ACLs stop working. Its policy stays. So do the old owner's
    /// shares, but if that user is disabled or deleted, they stay suspended until they are adopted.
    pub async fn hand_bucket_over(
        &self,
        name: String,
        order: BucketHandOver,
    ) -> Result<HandedOver, AdminError> {
        let meta = self.metadata();
        let view = find(&meta, &name).await?;
        let (to, document) = resolve(&meta, &view, &order).await?;
        let effects = effects(&*current(&meta).await?, &view, &to, document.as_ref());
        // In this order, applications that keep their access are not refused in between.
        if document.is_some() {
            set_root_access(&meta, &view, document).await?;
        }
        // The root account's own bucket keeps its object ownership, on which uploads with an ACL header depend.
        if !(to.is_empty() && view.config.owner.is_empty()) {
            change_owner(&meta, view.bucket.id, &to).await?;
        }
        // Back with the root account, the document stays, so that uploads with an ACL header are still accepted.
        if !effects.root_access && !to.is_empty() && root_access::is_kept(&view.config) {
            set_root_access(&meta, &view, None).await?;
        }
        Ok(HandedOver { bucket: self.bucket(name).await?, effects })
    }
}
