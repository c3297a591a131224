//! Charges a request to its rate limits, and queues its heavy work.

use super::{Scene, Target};
use crate::S3Door;
use holdfast_gateway_bucket::{
    admission::{Party, Throttled, Work},
    rates::Payer,
};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::ask::LookedUp;
use hyper::header;
use s3s::{S3Error, S3ErrorCode, S3Result, dto::Range};

fn slow_down(throttled: Throttled) -> S3Error {
    S3Error::with_message(S3ErrorCode::SlowDown, format!("Please reduce your request rate: {throttled}"))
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
        "ListObjects" | "ListObjectsV2" | "ListObjectVersions" | "ListMultipartUploads" => {
            Some(Work::Listing)
        }
        _ => None,
    }
}

impl S3Door {
    /// Charges an authenticated request to its user, whether it is allowed or not.
    pub(super) async fn charge_user(&self, who: &Who) -> S3Result<()> {
        let Who::User(principal) = who else { return Ok(()) };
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

    /// Waits for the caller's share. The root key has no share: it may use the whole gateway.
    pub(super) async fn admit_work(&self, scene: &Scene, operation: &str) -> S3Result<()> {
        let Some(work) = work_of(scene, operation) else { return Ok(()) };
        let party = match (&scene.who, scene.peer()) {
            (Who::User(principal), _) => Party::User(principal.canonical.clone()),
            (Who::Anonymous, Some(peer)) => Party::anonymous(peer),
            (Who::Anonymous, None) | (Who::Owner, _) => return Ok(()),
        };
        self.gateway.admit(&party, work).await.map_err(slow_down)
    }
}
