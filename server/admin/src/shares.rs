//! The shares of all users: list, adopt and remove, and what a hand-over does to them.

use crate::{Admin, AdminError, Code, buckets::find, hand_over::members_after, submit};
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::grants::may_issue;
use holdfast_gateway_files::stored_links;
use holdfast_gateway_identity::{current, shown, teams};
use holdfast_meta_raft_machine::{
    ask::{BucketById, BucketNamed, ShareListing},
    cluster_version::SHARE_ISSUERS,
    command::{Command, Rejection, Request, ShareChange},
    people::{ListedShare, ShareFilter},
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::{IntoParams, ToSchema};

/// Shares in one page, at most and by default, as in the other lists.
const PAGE_MAX: u32 = 1000;
const PAGE_DEFAULT: u32 = 100;

#[derive(Serialize, ToSchema)]
pub struct ShareShown {
    /// Pass the last one as `after` to continue.
    pub position: String,
    pub bucket: String,
    /// A folder's ends with a slash. Empty for the whole bucket.
    pub path: String,
    /// A user or `group:NAME`.
    pub guest: String,
    /// `viewer` or `editor`.
    pub role: &'static str,
    /// Who gave the share: a user, or `group:NAME` for a team.
    pub issuer: String,
    /// The issuer has left, or is disabled or deleted. The share gives nothing until it is adopted.
    pub suspended: bool,
}

#[derive(Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ShareSearch {
    /// Only the shares of this bucket.
    pub bucket: Option<String>,
    /// Only the shares that this user or `group:NAME` gave.
    pub issuer: Option<String>,
    /// Only the shares that name this user or `group:NAME`.
    pub guest: Option<String>,
    /// The last position of the previous page.
    pub after: Option<String>,
    /// Entries in the page, 1000 at most. A shorter page is the last.
    pub limit: Option<u32>,
}

/// A share, as the list shows it.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ShareName {
    pub bucket: String,
    /// A folder's ends with a slash. Empty for the whole bucket.
    pub path: String,
    pub guest: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ShareAdoption {
    pub bucket: String,
    /// A folder's ends with a slash. Empty for the whole bucket.
    pub path: String,
    pub guest: String,
    /// The new issuer: a manager of the team space. Without one, the bucket's owner or team itself.
    pub issuer: Option<String>,
}

async fn change_share(meta: &Meta, bucket: BucketId, change: ShareChange) -> Result<(), AdminError> {
    match meta.request(Request::idempotent(Command::ChangeShares { bucket, change })).await?.accepted() {
        Ok(_) => Ok(()),
        Err(Rejection::NoSuchKey) => Err(AdminError::new(
            Code::NotFound,
            "there is no such share: give the path as the list shows it, with the slash after a folder",
        )),
        Err(rejection) => Err(rejection.into()),
    }
}

/// Keeps a change of owner from bringing back what has ended. The shares of an enabled owner pass to the new one, those of
/// any other stay suspended, and shares with the old owner and links without a valid creator are removed.
pub(super) async fn prepare_hand_over(meta: &Meta, bucket: BucketId, to: &str) -> Result<(), AdminError> {
    if !meta.has_version(SHARE_ISSUERS).await? {
        return Ok(());
    }
    let (_, config) = meta.ask(BucketById { id: bucket }).await?.ok_or(Rejection::NoSuchBucket)?;
    let (owner, identities) = (config.owner.clone(), current(meta).await?);
    if owner == to {
        return Ok(());
    }
    teams::prepare_members(meta, bucket, to, &members_after(&identities, bucket, &config, to)).await?;
    for (_, id, link) in stored_links(meta, bucket).await? {
        if !may_issue(&identities, bucket, &owner, &link.creator) {
            // The only rejection is for a link that is already gone.
            let _outcome = meta.request(Request::idempotent(Command::RemoveLink { bucket, id })).await?;
        }
    }
    let issuer = if identities.is_enabled(&owner) { to.to_owned() } else { owner.clone() };
    // A second change removes the shares that the new owner had received. Those of a group can be its members' role.
    let own_shares = identities.has_user(to).then(|| (to.to_owned(), to.to_owned()));
    for (owner, issuer) in [(owner, issuer)].into_iter().chain(own_shares) {
        submit(meta, Command::ChangeShares { bucket, change: ShareChange::HandOver { owner, issuer } })
            .await?;
    }
    Ok(())
}

/// False if there is no such share, file or folder.
async fn try_change(meta: &Meta, bucket: BucketId, change: ShareChange) -> Result<bool, AdminError> {
    match change_share(meta, bucket, change).await {
        Err(error) if error.code() == Code::NotFound => Ok(false),
        changed => changed.map(|()| true),
    }
}

/// Removes the shares that a user has received, after giving each to `successor` with the same role and issuer. Returns
/// those that it could not give, because their file or folder is in the trash.
pub(crate) async fn pass_on(
    meta: &Meta,
    user: &str,
    successor: Option<&str>,
) -> Result<Vec<String>, AdminError> {
    let (mut after, mut dropped) = (Vec::new(), Vec::new());
    while meta.has_version(SHARE_ISSUERS).await? {
        let filter =
            ShareFilter { bucket: None, guest: Some(user.to_owned()), issuer: None, after, limit: PAGE_MAX };
        let found = meta.ask(ShareListing { filter }).await?;
        let Some(last) = found.last() else { break };
        after = last.position.clone();
        for ListedShare { bucket: name, owner, path, guest, writes, issuer, .. } in found {
            let Some(bucket) = meta.ask(BucketNamed { name: name.clone() }).await?.map(|bucket| bucket.id)
            else {
                continue;
            };
            if let Some(successor) = successor.filter(|successor| *successor != owner) {
                let guest = successor.to_owned();
                let filter = ShareFilter {
                    bucket: Some(bucket),
                    guest: Some(guest.clone()),
                    issuer: None,
                    after: Vec::new(),
                    limit: PAGE_MAX,
                };
                let own = meta.ask(ShareListing { filter }).await?;
                if !own.iter().any(|own| own.path == path && (own.writes || !writes))
                    && !try_change(
                        meta,
                        bucket,
                        ShareChange::Issue { path: path.clone(), guest, writes, issuer },
                    )
                    .await?
                {
                    dropped.push(format!("{name}/{}", String::from_utf8_lossy(&path)));
                }
            }
            try_change(meta, bucket, ShareChange::Remove { path, guest }).await?;
        }
    }
    Ok(dropped)
}

impl Admin {
    /// Shares of folders and files, by bucket, guest and path.
    pub async fn list_shares(&self, search: ShareSearch) -> Result<Vec<ShareShown>, AdminError> {
        let meta = self.metadata();
        if !meta.has_version(SHARE_ISSUERS).await? {
            let text = "the cluster is being upgraded: shares can be listed after all hosts are upgraded";
            return Err(AdminError::new(Code::UpgradeRequired, text));
        }
        let ShareSearch { bucket, issuer, guest, after, limit } = search;
        let after = hex::decode(after.unwrap_or_default()).map_err(|_| {
            AdminError::invalid(
                "invalid page token: `after` must be a value from the previous page of shares",
            )
        })?;
        let bucket = match bucket {
            Some(name) => Some(find(&meta, &name).await?.bucket.id),
            None => None,
        };
        let limit = limit.unwrap_or(PAGE_DEFAULT).clamp(1, PAGE_MAX);
        let found =
            meta.ask(ShareListing { filter: ShareFilter { bucket, guest, issuer, after, limit } }).await?;
        let identities = current(&meta).await?;
        let mut ids = BTreeMap::new();
        for name in BTreeSet::from_iter(found.iter().map(|share| share.bucket.clone())) {
            ids.extend(meta.ask(BucketNamed { name }).await?.map(|bucket| (bucket.name, bucket.id)));
        }
        let show = |share: ListedShare| ShareShown {
            suspended: !ids
                .get(&share.bucket)
                .is_some_and(|id| may_issue(&identities, *id, &share.owner, &share.issuer)),
            position: hex::encode(share.position),
            bucket: share.bucket,
            path: String::from_utf8_lossy(&share.path).into_owned(),
            guest: share.guest,
            role: if share.writes { "editor" } else { "viewer" },
            issuer: shown(&share.issuer).to_owned(),
        };
        Ok(found.into_iter().map(show).collect())
    }

    /// Gives a share a new issuer, which ends its suspension.
    pub async fn adopt_share(&self, share: ShareAdoption) -> Result<(), AdminError> {
        let meta = self.metadata();
        let view = find(&meta, &share.bucket).await?;
        let owner = &view.config.owner;
        let (issuer, identities) = (share.issuer.unwrap_or_else(|| owner.clone()), current(&meta).await?);
        if !may_issue(&identities, view.bucket.id, owner, &issuer) {
            return Err(AdminError::invalid(format!(
                "{} cannot share this bucket: name its enabled owner or one of its managers, or hand it over first",
                shown(&issuer)
            )));
        }
        let change = ShareChange::Adopt { path: share.path.into_bytes(), guest: share.guest, issuer };
        change_share(&meta, view.bucket.id, change).await
    }

    /// Removes a share.
    pub async fn remove_share(&self, share: ShareName) -> Result<(), AdminError> {
        let meta = self.metadata();
        let bucket = find(&meta, &share.bucket).await?.bucket.id;
        change_share(&meta, bucket, ShareChange::Remove { path: share.path.into_bytes(), guest: share.guest })
            .await
    }
}
