//! The public links of all users, and the policies for them.

use crate::{Admin, AdminError, Code, buckets::find, submit, users::Search};
use holdfast_gateway_bucket::{
    BucketView,
    grants::{ADMIN_LINK_POLICY, link_is_active, link_policy, stored_link_policy},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{link_settings_and_use, stored_links};
use holdfast_gateway_identity::{
    Identities, current,
    link_policy::{LinkPolicy, LinkPolicyChange, change_cluster, require_support},
};
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, LinksAfter},
    command::{Command, ConfigChange, Request},
    people::PublicLink,
    records::Link,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The part of a link's ID that the web app, `hf` and the file log show.
const SHORT_ID_BYTES: usize = 6;

/// A link without its secret, which administrators never see.
#[derive(Serialize, ToSchema)]
pub struct LinkShown {
    /// Pass the last one as `after` to continue.
    pub position: String,
    pub id: String,
    pub bucket: String,
    pub path: String,
    /// `download` or `upload`.
    pub kind: &'static str,
    pub creator: String,
    pub created_ms: u64,
    pub expires_ms: Option<u64>,
    pub has_password: bool,
    pub downloads_left: Option<u64>,
    /// False if the link has expired, the link policy has ended it, or its creator can no longer share the bucket.
    pub active: bool,
    pub label: Option<String>,
    /// The counts can lag by a few seconds.
    pub views: u64,
    pub downloads: u64,
    pub received_files: u64,
    pub received_bytes: u64,
    pub last_used_ms: Option<u64>,
}

impl LinkShown {
    fn new(
        PublicLink { position, bucket, id, is_upload, link }: PublicLink,
        identities: &Identities,
        view: Option<&BucketView>,
    ) -> Self {
        let active = view.is_some_and(|view| link_is_active(identities, view, &link, unix_ms()));
        let expires_ms = view.map_or(link.until_ms, |view| link_policy(identities, view).expiry_ms(&link));
        Self {
            position: hex::encode(position),
            id: hex::encode(id),
            bucket,
            path: String::from_utf8_lossy(&holdfast_meta_raft_machine::trash::labelled_path(&link.path))
                .into_owned(),
            kind: if is_upload { "upload" } else { "download" },
            creator: link.creator,
            created_ms: link.created_ms,
            expires_ms,
            has_password: link.password.is_some(),
            downloads_left: link.downloads,
            active,
            label: None,
            views: 0,
            downloads: 0,
            received_files: 0,
            received_bytes: 0,
            last_used_ms: None,
        }
    }
}

#[derive(Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct LinkFilter {
    /// Only the links of this bucket.
    pub bucket: Option<String>,
    /// Only the links that this user created.
    pub creator: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct LinkPolicyScope {
    /// Without a bucket, the policy is the cluster's.
    pub bucket: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct LinkRules {
    pub enabled: bool,
    pub require_password: bool,
    pub max_lifetime_seconds: Option<u64>,
}

impl From<LinkPolicy> for LinkRules {
    fn from(policy: LinkPolicy) -> Self {
        Self {
            enabled: !policy.disabled,
            require_password: policy.require_password,
            max_lifetime_seconds: policy.max_lifetime_seconds,
        }
    }
}

#[derive(Serialize, ToSchema)]
pub struct LinkPolicyShown {
    /// What administrators have set for the cluster, or for the bucket.
    pub configured: LinkRules,
    /// What links must obey. For a bucket, the cluster's rules and the owner's apply too.
    pub effective: LinkRules,
}

/// Omitted fields keep their values.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkRulesChange {
    pub enabled: Option<bool>,
    pub require_password: Option<bool>,
    /// 0 removes the limit.
    pub max_lifetime_seconds: Option<u64>,
}

/// The links through which a stranger can reach a bucket now.
pub(super) async fn count_active(meta: &Meta, view: &BucketView) -> Result<usize, AdminError> {
    let links = stored_links(meta, view.bucket.id).await?;
    if links.is_empty() {
        return Ok(0);
    }
    let identities = current(meta).await?;
    let is_live =
        |link: &Link| link.downloads != Some(0) && link_is_active(&identities, view, link, unix_ms());
    Ok(links.iter().filter(|(_, _, link)| is_live(link)).count())
}

/// Changes the link policy of a bucket, or without one of the cluster.
pub(super) async fn store_policy(
    meta: &Meta,
    bucket: Option<&str>,
    change: LinkPolicyChange,
) -> Result<(), AdminError> {
    match bucket {
        Some(name) => {
            require_support(meta).await?;
            let view = find(meta, name).await?;
            let text = stored_link_policy(&view, ADMIN_LINK_POLICY).changed(change, unix_ms())?;
            // Not through `set_document`: an owner who has filled the bucket's settings must not prevent a policy.
            let change = ConfigChange::Document(ADMIN_LINK_POLICY.to_owned(), Some(text));
            submit(meta, Command::ConfigureBucket { bucket: view.bucket.id, change }).await?;
        }
        None => change_cluster(meta, change, unix_ms()).await?,
    }
    Ok(())
}

impl Admin {
    /// The link policy of the cluster or of a bucket.
    pub async fn link_policy(&self, scope: LinkPolicyScope) -> Result<LinkPolicyShown, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        let cluster = LinkPolicy::of_cluster(&identities.records);
        let (configured, effective) = match &scope.bucket {
            Some(name) => {
                let view = find(&meta, name).await?;
                (stored_link_policy(&view, ADMIN_LINK_POLICY), link_policy(&identities, &view))
            }
            None => (cluster, cluster),
        };
        Ok(LinkPolicyShown { configured: configured.into(), effective: effective.into() })
    }

    /// Changes the link policy of the cluster or of a bucket. Existing links that break it end permanently.
    pub async fn change_link_policy(
        &self,
        scope: LinkPolicyScope,
        change: LinkRulesChange,
    ) -> Result<LinkPolicyShown, AdminError> {
        let meta = self.metadata();
        let LinkRulesChange { enabled, require_password, max_lifetime_seconds } = change;
        let change = LinkPolicyChange { enabled, require_password, max_lifetime_seconds };
        store_policy(&meta, scope.bucket.as_deref(), change).await?;
        self.link_policy(scope).await
    }

    /// Public links, by bucket. The search looks at the bucket, the path and the creator.
    pub async fn public_links(&self, page: Search, only: LinkFilter) -> Result<Vec<LinkShown>, AdminError> {
        let meta = self.metadata();
        let after = hex::decode(page.after.as_deref().unwrap_or_default());
        let mut after = after.map_err(|_| {
            AdminError::invalid("invalid page token: `after` must be a value from the previous page of links")
        })?;
        let (matches, mut links, mut more) = (page.matcher(), Vec::new(), true);
        let (identities, mut last_view) = (current(&meta).await?, None::<BucketView>);
        let (mut rows, mut ids) = (Vec::new(), Vec::new());
        let partition = match &only.bucket {
            Some(name) => {
                meta.ask(BucketNamed { name: name.clone() }).await?.map(|bucket| bucket.id.partition())
            }
            None => None,
        };
        while more && links.len() < page.limit() {
            let found;
            (found, more) = match partition {
                Some(id) => meta.ask_in(id, LinksAfter { after }).await?,
                None => meta.ask(LinksAfter { after }).await?,
            };
            after = found.last().map(|link| link.position.clone()).unwrap_or_default();
            for found in found {
                let path = holdfast_meta_raft_machine::trash::labelled_path(&found.link.path);
                let path = String::from_utf8_lossy(&path).into_owned();
                let is_wanted = only.bucket.as_ref().is_none_or(|bucket| *bucket == found.bucket)
                    && only.creator.as_ref().is_none_or(|creator| *creator == found.link.creator)
                    && [&found.bucket, &path, &found.link.creator].iter().any(|text| matches(text));
                if !is_wanted || links.len() == page.limit() {
                    continue;
                }
                if last_view.as_ref().is_none_or(|view| view.bucket.name != found.bucket) {
                    last_view = match find(&meta, &found.bucket).await {
                        Err(error) if error.code() == Code::BucketNotFound => None,
                        view => Some(view?),
                    };
                }
                if let Some(view) = &last_view {
                    rows.push(links.len());
                    ids.push((view.bucket.id, found.id));
                }
                links.push(LinkShown::new(found, &identities, last_view.as_ref()));
            }
        }
        for (row, (settings, usage)) in rows.into_iter().zip(link_settings_and_use(&meta, &ids).await?) {
            let link: &mut LinkShown = &mut links[row];
            (link.label, link.last_used_ms) = (settings.label, usage.last_used_ms);
            (link.views, link.downloads) = (usage.views, usage.downloads);
            (link.received_files, link.received_bytes) = (usage.files, usage.bytes);
        }
        Ok(links)
    }

    /// Revokes a public link, by its ID or by the first digits of it that users see.
    pub async fn delete_public_link(&self, bucket: String, id: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        let missing = || AdminError::new(Code::NotFound, "there is no such link");
        let prefix = hex::decode(id).ok().filter(|id| id.len() >= SHORT_ID_BYTES).ok_or_else(missing)?;
        let bucket = find(&meta, &bucket).await?.bucket.id;
        let id = match <[u8; 32]>::try_from(prefix.as_slice()) {
            Ok(id) => id,
            Err(_) => {
                let mut ids = stored_links(&meta, bucket).await?.into_iter().map(|(_, id, _)| id);
                ids.find(|id| id.starts_with(&prefix)).ok_or_else(missing)?
            }
        };
        let remove = Command::RemoveLink { bucket, id };
        meta.request(Request::idempotent(remove)).await?.accepted().map(drop).map_err(|_| missing())
    }
}
