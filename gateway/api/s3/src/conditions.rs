//! Conditional requests: on reads as RFC 9110 orders them, on writes as the metadata checks them.

use super::{
    S3Door,
    access::Scene,
    attributes::{http_date, parse_etag},
    error::{self, Detailed},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    command::{Condition, Precondition},
    records::{Etag, VersionName},
};
use hyper::{HeaderMap, header};
use s3s::{
    S3Error, S3Result,
    dto::{ETag, ETagCondition, Timestamp},
    s3_error,
};

const IF_MATCH: &str = "If-Match";
const IF_UNMODIFIED_SINCE: &str = "If-Unmodified-Since";

/// The conditions of a read.
pub struct ReadConditions<'a> {
    pub if_match: Option<&'a ETagCondition>,
    pub if_none_match: Option<&'a ETagCondition>,
    pub if_modified_since: Option<&'a Timestamp>,
    pub if_unmodified_since: Option<&'a Timestamp>,
}

fn seconds(at: &Timestamp) -> i64 {
    time::OffsetDateTime::from(at.clone()).unix_timestamp()
}

fn names(condition: &ETagCondition, etag: &Etag) -> bool {
    match condition {
        ETagCondition::Any => true,
        ETagCondition::ETag(ETag::Strong(value) | ETag::Weak(value)) => {
            // A list comes as one value: `a", "b`.
            let current = etag.to_string();
            value.split(',').any(|one| one.trim().trim_matches('"') == current)
        }
    }
}

impl ReadConditions<'_> {
    /// The first condition that does not hold.
    pub fn broken(&self, etag: &Etag, modified_ms: u64) -> Option<&'static str> {
        let modified = (modified_ms / 1000) as i64;
        match (self.if_match, self.if_unmodified_since) {
            (Some(condition), _) if !names(condition, etag) => return Some(IF_MATCH),
            (None, Some(since)) if modified > seconds(since) => return Some(IF_UNMODIFIED_SINCE),
            _ => {}
        }
        let now = (unix_ms() / 1000) as i64;
        match (self.if_none_match, self.if_modified_since) {
            (Some(condition), _) if names(condition, etag) => Some("If-None-Match"),
            // RFC 9110, 13.1.3: a date that is still to come is none.
            (None, Some(since)) if modified <= seconds(since) && seconds(since) <= now => {
                Some("If-Modified-Since")
            }
            _ => None,
        }
    }

    /// Holds the conditions against an object. `caching` gives the headers that a 304 repeats from the 200 (RFC 9110, 15.4.5).
    ///
    /// # Errors
    /// 304 or 412, with the headers that belong to it.
    pub fn check(&self, etag: &Etag, modified_ms: u64, caching: impl FnOnce() -> HeaderMap) -> S3Result<()> {
        match self.broken(etag, modified_ms) {
            None => Ok(()),
            Some(name @ (IF_MATCH | IF_UNMODIFIED_SINCE)) => Err(failed().detail("Condition", name)),
            Some(_) => Err(not_modified(etag, modified_ms, caching())),
        }
    }

    /// The same for a copy's source, where S3 answers 412 to all.
    ///
    /// # Errors
    /// 412.
    pub fn check_source(&self, etag: &Etag, modified_ms: u64) -> S3Result<()> {
        let refused = |name| failed().detail("Condition", format!("x-amz-copy-source-{name}"));
        self.broken(etag, modified_ms).map_or(Ok(()), |name| Err(refused(name)))
    }
}

pub fn failed() -> S3Error {
    s3_error!(PreconditionFailed, "At least one of the pre-conditions you specified did not hold")
}

fn not_modified(etag: &Etag, modified_ms: u64, mut headers: HeaderMap) -> S3Error {
    if let Ok(value) = format!("\"{etag}\"").parse() {
        headers.insert(header::ETAG, value);
    }
    if let Some(Ok(value)) = http_date(modified_ms).map(|date| date.parse()) {
        headers.insert(header::LAST_MODIFIED, value);
    }
    let mut error = s3_error!(NotModified, "Not Modified");
    error.set_headers(headers);
    error
}

/// # Errors
/// Where whether something is written or deleted would tell what an object holds to somebody who may not read it.
pub async fn check_demand(
    door: &S3Door,
    scene: &Scene,
    (key, version): (&str, Option<VersionName>),
    demanded: &Precondition,
) -> S3Result<()> {
    let Precondition { condition, size, modified_s } = demanded;
    let by_tag = matches!(condition, Condition::Matches(_) | Condition::Differs(_));
    let compares = by_tag || size.is_some() || modified_s.is_some();
    if !compares {
        return Ok(());
    }
    let (_, found) =
        door.look(&scene.bucket()?.bucket.name, Some((key.as_bytes().to_vec(), version))).await?;
    if scene.may_compare(key, version.is_some(), &found) { Ok(()) } else { Err(error::denied()) }
}

/// The condition of a write.
///
/// # Errors
/// Where both headers are given, or one that S3 does not take.
pub fn write_condition(
    if_match: Option<&ETagCondition>,
    if_none_match: Option<&ETagCondition>,
) -> S3Result<Condition> {
    let unknown =
        || s3_error!(NotImplemented, "A header you provided implies functionality that is not implemented");
    match (if_match, if_none_match) {
        (None, None) => Ok(Condition::Always),
        (Some(ETagCondition::Any), None) => Ok(Condition::Present),
        // An ETag that cannot be one of ours matches nothing.
        (Some(ETagCondition::ETag(etag)), None) => Ok(parse_etag(etag.value())
            .map_or(Condition::Matches(Etag::Multipart { md5: [0; 16], parts: 0 }), Condition::Matches)),
        (None, Some(ETagCondition::Any)) => Ok(Condition::Absent),
        // Some programs write it so.
        (None, Some(ETagCondition::ETag(etag))) if etag.value() == "*" => Ok(Condition::Absent),
        (None, Some(ETagCondition::ETag(etag))) if etag.value().contains(',') => Err(unknown()),
        // S3 takes nothing but `*` here; other stores do, and what it means is plain.
        (None, Some(ETagCondition::ETag(etag))) => {
            Ok(parse_etag(etag.value()).map_or(Condition::Always, Condition::Differs))
        }
        (Some(_), Some(_)) => Err(unknown()
            .detail("Header", "If-Match,If-None-Match")
            .detail("additionalMessage", "Multiple conditional request headers present in the request")),
    }
}
