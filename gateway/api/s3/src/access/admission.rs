//! Charges a request to its rate limits, and queues its heavy work.

use super::{Scene, Target};
use crate::{S3Door, minio::listen};
use holdfast_gateway_bucket::{
    admission::{Party, Throttled, Work},
    rates::Payer,
};
use holdfast_gateway_identity::{OWNER, Principal, PrincipalKind, Who};
use holdfast_meta_raft_machine::ask::LookedUp;
use hyper::header;
use s3s::{S3Error, S3ErrorCode, S3Result, dto::Range};

/// The root key's name among the callers. No user's name has a space.
const ROOT_KEY: &str = "root key";

fn slow_down(throttled: Throttled) -> S3Error {
    S3Error::with_message(S3ErrorCode::SlowDown, format!("Please reduce your request rate: {throttled}"))
}

/// The root account is no user, so each of its IAM users and roles has a share of its own.
fn party_of(principal: &Principal) -> Party {
    let own = principal.role.as_ref().unwrap_or(&principal.arn);
    Party::User(if principal.canonical.is_empty() { own } else { &principal.canonical }.clone())
}

/// The owner and the name of an IAM user.
fn iam_user_name(principal: &Principal) -> Option<(&str, &str)> {
    let owner = if principal.canonical.is_empty() { OWNER } else { principal.canonical.as_str() };
    (principal.kind == PrincipalKind::User).then_some((owner, principal.name.as_str()))
}

fn work_of(scene: &Scene, operation: &str) -> Option<Work> {
    let text = |name: header::HeaderName| scene.headers().get(name).and_then(|value| value.to_str().ok());
    match operation {
        "GetObject" => {
            let LookedUp::Found(found) = &scene.object else { return None };
            let size = found.version.bytes;
            let range = text(header::RANGE).and_then(|range| Range::parse(range).ok()?.check(size).ok());
            // A condition can turn a range into the whole object.
            let range = range.filter(|_| !scene.headers().contains_key(header::IF_RANGE));
            Some(Work::Download(range.map_or(size, |range| range.end - range.start)))
        }
        "PutObject" | "UploadPart" => {
            let length = text(header::CONTENT_LENGTH).and_then(|length| length.parse().ok());
            Some(Work::Upload(length.unwrap_or(u64::MAX)))
        }
        // A listener keeps its connection as a transfer does, and must not keep a turn at listing.
        "ListObjects" if listen::is_wanted(scene.query()) => Some(Work::Download(u64::MAX)),
        "ListObjects" | "ListObjectsV2" | "ListObjectVersions" | "ListMultipartUploads" => {
            Some(Work::Listing)
        }
        _ => None,
    }
}

impl S3Door {
    /// Charges an authenticated request to its user, whether it is allowed or not.
    pub(super) async fn charge_user(&self, who: &Who) -> S3Result<()> {
        let principal = match who {
            Who::User(principal) => principal,
            Who::Owner => {
                self.gateway.callers.notice(ROOT_KEY);
                return Ok(());
            }
            Who::Anonymous => return Ok(()),
        };
        // First, so that an IAM user above its own limit uses none of its account's allowance.
        if let Some((owner, name)) = iam_user_name(principal) {
            self.gateway.charge(Payer::IamUser { owner, name }).await.map_err(slow_down)?;
        }
        self.gateway.charge(Payer::User(&principal.canonical)).await.map_err(slow_down)
    }

    /// Charges an authorized request to its bucket.
    pub(super) async fn charge_bucket(&self, scene: &Scene, target: Target) -> S3Result<()> {
        // These are authorized in full only later, so any account could use up the bucket's allowance with them.
        let is_undecided = [Target::Later, Target::Body, Target::NewBucket].contains(&target);
        let Some(bucket) = scene.auth.bucket().filter(|_| !is_undecided || !scene.is_cross_account()) else {
            return Ok(());
        };
        let name = bucket.bucket.name.as_str();
        let is_anonymous = matches!(scene.who, Who::Anonymous);
        let payer = if is_anonymous { Payer::PublicBucket(name) } else { Payer::Bucket(name) };
        self.gateway.charge(payer).await.map_err(slow_down)
    }

    /// Waits for the caller's share. The root key has one only for downloads, because each slow one briefly blocks its memory.
    pub(super) async fn admit_work(&self, scene: &Scene, operation: &str) -> S3Result<()> {
        let Some(work) = work_of(scene, operation) else { return Ok(()) };
        self.admit(scene, work).await
    }

    /// Waits for room to keep a request's whole body.
    pub async fn admit_memory(&self, scene: &Scene, bytes: u64) -> S3Result<()> {
        self.admit(scene, Work::Memory(bytes)).await
    }

    async fn admit(&self, scene: &Scene, work: Work) -> S3Result<()> {
        let party = match (&scene.who, scene.peer()) {
            (Who::User(principal), _) => party_of(principal),
            (Who::Anonymous, Some(peer)) => Party::anonymous(peer),
            (Who::Owner, _) if matches!(work, Work::Download(_) | Work::Memory(_)) => {
                Party::User(ROOT_KEY.to_owned())
            }
            (Who::Anonymous, None) | (Who::Owner, _) => return Ok(()),
        };
        self.gateway.admit(&party, work).await.map_err(slow_down)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_iam_user_is_limited_under_its_owners_name() {
        for (canonical, expected) in [("ann", "ann"), ("", "holdfast")] {
            let mut principal = Principal::account(canonical, "000000000000", Vec::new());
            assert_eq!(iam_user_name(&principal), None);
            (principal.kind, principal.name) = (PrincipalKind::User, "backup".to_owned());
            assert_eq!(iam_user_name(&principal), Some((expected, "backup")));
        }
    }

    #[test]
    fn only_the_root_accounts_users_and_roles_have_their_own_shares() {
        for (canonical, role, expected) in
            [("ann", None, "ann"), ("", None, "user"), ("", Some("role"), "role")]
        {
            let mut principal = Principal::account(canonical, "000000000000", Vec::new());
            (principal.arn, principal.role) = ("user".to_owned(), role.map(str::to_owned));
            assert_eq!(party_of(&principal), Party::User(expected.to_owned()));
        }
    }
}
