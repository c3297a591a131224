//! The settings for limits on requests and bandwidth. Each is the identity record `limit/KIND/NAME`.

use crate::{
    IdentityError,
    change::{change_indexed, invalid, write},
    groups,
    revocation::require_version,
};
use holdfast_meta_raft_machine::cluster_version::RATE_LIMITS;
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The lowest bandwidth limit. Below it, clients would time out between two pieces of a transfer.
pub const BYTES_PER_SECOND_MIN: u64 = 100_000;

/// What a limit applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LimitKind {
    /// A user, with its IAM users, sessions and links, or one IAM user as `OWNER:NAME`.
    User,
    /// All members of a group together.
    Group,
    /// Each member of a group separately.
    Members,
    /// A bucket, for all of its users together.
    Bucket,
}

impl LimitKind {
    pub const ALL: [Self; 4] = [Self::User, Self::Group, Self::Members, Self::Bucket];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Group => "group",
            Self::Members => "members",
            Self::Bucket => "bucket",
        }
    }

    /// The key of a limit in [`Identities::rate_limits`](crate::Identities::rate_limits).
    pub fn key(self, name: &str) -> String {
        format!("{}/{name}", self.as_str())
    }
}

/// The rates that each gateway allows. A missing rate is not limited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RateLimit {
    pub requests_per_second: Option<u64>,
    /// Uploads and downloads together.
    pub bytes_per_second: Option<u64>,
}

impl RateLimit {
    /// # Errors
    /// If a rate is too low.
    pub fn check(self) -> Result<(), IdentityError> {
        if self.requests_per_second == Some(0) {
            return invalid("a request limit must be at least 1 per second: omit it for no limit");
        }
        if self.bytes_per_second.is_some_and(|rate| rate < BYTES_PER_SECOND_MIN) {
            return invalid("a bandwidth limit must be at least 100 kB per second: omit it for no limit");
        }
        Ok(())
    }
}

/// Replaces a limit. One without rates is removed. The caller checks that a bucket exists.
///
/// # Errors
/// If a rate is too low, the user or group does not exist, or during a rolling upgrade.
pub async fn set(meta: &Meta, kind: LimitKind, name: &str, limit: RateLimit) -> Result<(), IdentityError> {
    limit.check()?;
    let is_removal = limit == RateLimit::default();
    if !is_removal {
        require_version(meta, RATE_LIMITS).await?;
    }
    let record = format!("limit/{}", kind.key(name));
    change_indexed(meta, |records, identities| {
        if is_removal && records.remove(&record).is_some() {
            return Ok(());
        }
        let is_iam_user = || identities.iam_users_named(name).iter().any(|user| user.id == name);
        match kind {
            LimitKind::User if !records.contains_key(&format!("user/{name}")) && !is_iam_user() => {
                Err(IdentityError::Unknown("user"))
            }
            LimitKind::Group | LimitKind::Members if !groups::exists(records, name) => {
                Err(IdentityError::Unknown("group"))
            }
            LimitKind::User | LimitKind::Group | LimitKind::Members | LimitKind::Bucket if is_removal => {
                Ok(())
            }
            LimitKind::User | LimitKind::Group | LimitKind::Members | LimitKind::Bucket => {
                write(records, record.clone(), &limit)
            }
        }
    })
    .await
}
