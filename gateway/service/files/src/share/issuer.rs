//! The issuers of shares. A share never allows more than its issuer may do now.

use crate::{Files, Operation};
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{AuthContext, BucketView, Result, grants::may_issue};
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::{Identities, Who};
use holdfast_meta_raft_machine::{
    ask::{DatedSharesFor, IssuedSharesFor, IssuedSharesOf, SharesFor, SharesOf},
    cluster_version::{SHARE_ISSUERS, SHARE_TIMES},
    records::{Extra, Shares},
};
use std::{collections::BTreeMap, sync::Arc};

/// Whether a share is in force in a bucket of `owner`. A share that records no issuer is the owner's.
pub(crate) fn is_active(
    identities: &Identities,
    bucket: BucketId,
    owner: &str,
    issuer: Option<&str>,
) -> bool {
    may_issue(identities, bucket, owner, issuer.unwrap_or(owner))
}

/// The permissions of those who gave a guest's shares, by the issuer that the share records.
/// A team and the root key have no policies of their own, so they have no context.
#[derive(Clone, Default)]
pub(crate) struct Issuers {
    active: BTreeMap<Option<String>, Option<AuthContext>>,
    suspended: Vec<String>,
}

impl Issuers {
    /// Adds the issuer of a share. Returns false if the share is suspended.
    pub(crate) fn admit(
        &mut self,
        identities: &Identities,
        bucket: &Arc<BucketView>,
        peer: Peer,
        issuer: &Option<String>,
    ) -> bool {
        let owner = bucket.config.owner.as_str();
        if !is_active(identities, bucket.bucket.id, owner, issuer.as_deref()) {
            self.suspended.extend(issuer.clone());
            return false;
        }
        self.active.entry(issuer.clone()).or_insert_with(|| {
            let user = identities.principal(issuer.as_deref().unwrap_or(owner))?;
            Some(AuthContext::for_files(Who::User(user), bucket.clone(), peer))
        });
        true
    }

    pub(crate) fn allows(
        &self,
        issuer: &Option<String>,
        operation: Operation,
        key: Option<&[u8]>,
        object: Option<&Extra>,
    ) -> bool {
        let allows = |auth: &AuthContext| operation.is_allowed(auth, key, object, false);
        self.active.get(issuer).is_some_and(|auth| auth.as_ref().is_none_or(allows))
    }

    /// All named issuers, also those whose shares are suspended.
    pub(crate) fn users(&self) -> impl Iterator<Item = &String> {
        self.active.keys().flatten().chain(&self.suspended)
    }

    pub(crate) fn contexts(&self) -> impl Iterator<Item = &AuthContext> {
        self.active.values().flatten()
    }
}

impl Files {
    /// The directories of a bucket that are shared with a user or a group, suspended shares included.
    pub(crate) async fn shares_for(&self, bucket: BucketId, user: String) -> Result<Shares> {
        let meta = self.gateway().meta();
        if !self.gateway().is_before(SHARE_TIMES).await? {
            return Ok(meta.ask(DatedSharesFor { bucket, user }).await?.into());
        }
        if self.gateway().is_before(SHARE_ISSUERS).await? {
            return Ok(meta.ask(SharesFor { bucket, user }).await?);
        }
        Ok(meta.ask(IssuedSharesFor { bucket, user }).await?.into())
    }

    /// The directory shares of one bucket or of all, with one user or with all, suspended shares included.
    pub(crate) async fn folder_shares(
        &self,
        bucket: Option<BucketId>,
        user: Option<String>,
    ) -> Result<Vec<(BucketId, String, Shares)>> {
        let meta = self.gateway().meta();
        if self.gateway().is_before(SHARE_ISSUERS).await? {
            return Ok(meta.ask(SharesOf { bucket, user }).await?);
        }
        let found = meta.ask(IssuedSharesOf { bucket, user }).await?;
        Ok(found.into_iter().map(|(bucket, user, shares)| (bucket, user, shares.into())).collect())
    }
}
