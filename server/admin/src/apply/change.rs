//! One change of `holdfast apply`, and how it is made.

use super::iam::IamStep;
use crate::{
    AdminError,
    buckets::find,
    links::store_policy,
    settings::{self, s3::S3Route},
    submit,
};
use holdfast_core::{chunker::ChunkerProfile, text::in_one_line};
use holdfast_gateway_bucket::{
    create::{NewBucket, Sender, create_bucket},
    kinds::Kind,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    OWNER_ACCOUNT, Records, administrators,
    change::{self, NewUser, Pair},
    discovery::{self, Discovery},
    groups, iam_admin,
    link_policy::LinkPolicyChange,
    rate_limits::{self, LimitKind, RateLimit},
    revocation,
    teams::{self, MemberChange, TeamRole},
};
use holdfast_meta_raft_machine::{
    command::{Command, ConfigChange},
    records::BucketConfig,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt};
use utoipa::ToSchema;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AppliedChange)]
pub struct Change {
    /// As in the audit log, such as `user.create`.
    pub action: String,
    pub target: String,
    /// Never a secret.
    pub detail: String,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, verb) = self.action.split_once('.').unwrap_or_default();
        write!(f, "{verb} {kind} {}", in_one_line(&self.target))?;
        if self.detail.is_empty() { Ok(()) } else { write!(f, " ({})", in_one_line(&self.detail)) }
    }
}

/// The operation that a change performs on its target.
pub(super) enum Step {
    PutPolicy(String),
    DeletePolicy,
    CreateUser,
    /// One commit, so that a password never works before the policies apply.
    UpdateUser(UserUpdate),
    SetAdministrator(bool),
    SetQuota(Option<u64>),
    DeleteUser,
    CreateKey {
        user: String,
        secret: String,
    },
    ReplaceSecret(String),
    DeleteKey,
    CreateBucket(BucketConfig, ChunkerProfile),
    ConfigureBucket(ConfigChange),
    SetSetting(&'static Kind, String),
    SetTeamRole(String, Option<TeamRole>),
    SetClusterLinkPolicy(LinkPolicyChange),
    SetBucketLinkPolicy(LinkPolicyChange),
    SetLimit(LimitKind, RateLimit),
    CreateGroup,
    SetGroupQuota(Option<u64>),
    AddMember(String),
    RemoveMember(String),
    Iam(IamStep),
    SetIamUserDisabled(bool),
    SetDiscovery(Discovery),
}

#[derive(Default, PartialEq)]
pub(super) struct UserUpdate {
    pub display_name: Option<String>,
    pub password_hash: Option<String>,
    pub disabled: Option<bool>,
    pub policies: Option<BTreeSet<String>>,
}

/// Deletes a pruned key. A later file may declare it again, unless it was disabled: then it stays revoked.
fn forget_key(records: &mut Records, access: &str) {
    match records.access_key(access).is_some_and(|key| key.disabled) {
        true => revocation::revoke_key(records, access),
        false => drop(records.remove(&format!("key/{access}"))),
    }
}

impl Step {
    /// Whether the step takes the console away from the user that it changes.
    pub(super) fn ends_console_access(&self) -> bool {
        matches!(
            self,
            Self::DeleteUser
                | Self::SetAdministrator(false)
                | Self::UpdateUser(UserUpdate { disabled: Some(true), .. })
        )
    }

    pub(super) async fn make(
        &self,
        meta: &Meta,
        s3: S3Route<'_>,
        name: &str,
        issuer: &str,
    ) -> Result<(), AdminError> {
        match self {
            Self::PutPolicy(document) => change::put_policy(meta, name, document).await?,
            Self::DeletePolicy => change::delete_policy(meta, name).await?,
            Self::CreateUser => {
                let new = NewUser { name: name.to_owned(), created_ms: unix_ms(), ..NewUser::default() };
                change::create_user(meta, &new).await?;
            }
            Self::UpdateUser(update) => {
                change::change_user(meta, name, |user| {
                    update.display_name.iter().for_each(|name| user.display_name.clone_from(name));
                    update.policies.iter().for_each(|policies| user.attached.clone_from(policies));
                    user.password = user.password.take().or_else(|| update.password_hash.clone());
                    user.disabled = update.disabled.unwrap_or(user.disabled);
                    Ok(())
                })
                .await?;
            }
            Self::SetAdministrator(is_one) => {
                administrators::set(meta, name, is_one.then_some(administrators::AdminRole::Administrator))
                    .await?
            }
            Self::SetQuota(bytes) => {
                submit(meta, Command::SetQuota { owner: name.to_owned(), bytes: *bytes }).await?
            }
            Self::DeleteUser => {
                change::delete_user(meta, name).await?;
                crate::shares::pass_on(meta, name, None).await?;
            }
            Self::ReplaceSecret(secret) => {
                change::change(meta, |records| revocation::replace_secret(records, name, secret, issuer))
                    .await?
            }
            Self::CreateKey { user, secret } => {
                let pair = Pair { access: name.to_owned(), secret: secret.clone() };
                change::create_key(meta, user, Some(pair), issuer, unix_ms()).await?;
            }
            Self::DeleteKey => change::delete_key(meta, name, forget_key).await?,
            Self::CreateBucket(config, chunker) => {
                let bucket = NewBucket { name: name.to_owned(), chunker: *chunker, config: config.clone() };
                create_bucket(meta, bucket, Sender::Administrator).await?;
            }
            Self::SetSetting(kind, text) => settings::set(meta, s3, name, kind, text).await?,
            Self::SetTeamRole(subject, role) => {
                let view = find(meta, name).await?;
                let (bucket, owner) = (view.bucket.id, &view.config.owner);
                teams::set_member(meta, &MemberChange { bucket, owner, subject, role: *role, by: None })
                    .await?;
            }
            Self::SetClusterLinkPolicy(change) => store_policy(meta, None, *change).await?,
            Self::SetBucketLinkPolicy(change) => store_policy(meta, Some(name), *change).await?,
            Self::SetLimit(kind, rates) => rate_limits::set(meta, *kind, name, *rates).await?,
            Self::CreateGroup => groups::create(meta, name).await?,
            Self::SetGroupQuota(bytes) => {
                submit(meta, Command::SetQuota { owner: groups::subject(name), bytes: *bytes }).await?
            }
            Self::AddMember(user) => groups::add_member(meta, name, user).await?,
            Self::RemoveMember(user) => groups::remove_member(meta, name, user).await?,
            Self::Iam(step) => step.make(meta, name, issuer).await?,
            Self::SetIamUserDisabled(disabled) => {
                iam_admin::set_disabled(meta, OWNER_ACCOUNT, name, *disabled).await?
            }
            Self::SetDiscovery(mode) => discovery::set(meta, *mode).await?,
            Self::ConfigureBucket(change) => {
                let bucket = find(meta, name).await?.bucket.id;
                submit(meta, Command::ConfigureBucket { bucket, change: change.clone() }).await?;
            }
        }
        Ok(())
    }
}
