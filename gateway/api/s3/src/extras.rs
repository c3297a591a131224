//! What a write says beside bytes and metadata: tags, grants, locks, redirects, storage class.

pub use crate::http::header;

use super::{
    S3Door,
    access::Scene,
    attributes::date_ms,
    documents::malformed,
    error::{self, Detailed, argument},
    locks::NOT_HELD,
};
use holdfast_gateway_bucket::{
    Action, BucketView,
    acl::{ACL, Acl, Of},
    classes::{STANDARD, STORAGE_CLASS, STORAGE_CLASSES},
    lifecycle::rules::Day,
    settings::Ownership,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::records::{Extra, LockMode, Retention};
use hyper::{HeaderMap, StatusCode};
use percent_encoding::percent_decode_str;
use s3s::{
    S3Error, S3Result,
    dto::{DefaultRetention, ObjectLockRetentionMode, Tag},
    s3_error,
};
use std::collections::BTreeSet;

/// Bytes of the address that a website sends visitors of an object to, as in S3.
const REDIRECT_MAX: usize = 2 << 10;

/// Tags of an object, as in S3.
const OBJECT_TAGS_MAX: usize = 10;

/// Tags of a bucket, as in S3.
pub const BUCKET_TAGS_MAX: usize = 50;

const TAG_NAME_MAX: usize = 128;
const TAG_VALUE_MAX: usize = 256;

/// A hundred years, as in S3.
const RETENTION_DAYS_MAX: u64 = 36_500;

/// Pairs of names and values, in the order of their names.
///
/// # Errors
/// Where they break S3's rules for tags.
pub fn tags(mut pairs: Vec<(String, String)>, max: usize) -> S3Result<Vec<(String, String)>> {
    if pairs.len() > max {
        let text = match max {
            BUCKET_TAGS_MAX => format!("Bucket tag count cannot be greater than {max}"),
            _ => format!("Object tags cannot be greater than {max}"),
        };
        return Err(error::custom("BadRequest", StatusCode::BAD_REQUEST, &text));
    }
    let mut names = BTreeSet::new();
    if let Some((repeated, _)) = pairs.iter().find(|(name, _)| !names.insert(name)) {
        return Err(s3_error!(InvalidTag, "Cannot provide multiple Tags with the same key")
            .detail("TagKey", repeated));
    }
    let plain = |text: &str| {
        text.chars().all(|one| one.is_alphanumeric() || one.is_whitespace() || "+-=._:/@".contains(one))
    };
    for (name, value) in &pairs {
        if name.is_empty() || name.chars().count() > TAG_NAME_MAX || !plain(name) {
            return Err(
                s3_error!(InvalidTag, "The TagKey you have provided is invalid").detail("TagKey", name)
            );
        }
        if name.starts_with("aws:") {
            let message = match max {
                BUCKET_TAGS_MAX => "System tags cannot be added/updated by requester",
                _ => "Your TagKey cannot be prefixed with aws:",
            };
            return Err(s3_error!(InvalidTag, "{message}").detail("TagKey", name));
        }
        if value.chars().count() > TAG_VALUE_MAX || !plain(value) {
            return Err(s3_error!(InvalidTag, "The TagValue you have provided is invalid")
                .detail("TagKey", name)
                .detail("TagValue", value));
        }
    }
    pairs.sort_unstable();
    Ok(pairs)
}

/// The tags of a request's body.
///
/// # Errors
/// See [`tags`].
pub fn tags_of(set: Vec<Tag>, max: usize) -> S3Result<Vec<(String, String)>> {
    let pairs = set.into_iter().map(|tag| tag.key.zip(tag.value).ok_or_else(malformed));
    tags(pairs.collect::<S3Result<_>>()?, max)
}

/// `a=1&b=2`, each part encoded.
fn tags_in_header(text: &str) -> S3Result<Vec<(String, String)>> {
    let malformed = || {
        argument(
            "x-amz-tagging",
            "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.",
        )
        .detail("ArgumentValue", text)
    };
    if text.contains(',') {
        return Err(malformed());
    }
    let is_hex = |digits: &str| digits.len() == 2 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_encoded = |text: &str| text.split('%').skip(1).all(|rest| rest.get(..2).is_some_and(is_hex));
    let decode = |text: &str| {
        if !is_encoded(text) {
            return Err(malformed());
        }
        let plain = text.replace('+', " ");
        let decoded = percent_decode_str(&plain).decode_utf8().map(|text| text.into_owned());
        decoded.map_err(|_| malformed())
    };
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        Ok((decode(name)?, decode(value)?))
    };
    let pairs: Vec<_> = text.split('&').filter(|pair| !pair.is_empty()).map(pair).collect::<S3Result<_>>()?;
    let names: BTreeSet<_> = pairs.iter().map(|(name, _)| name).collect();
    if names.len() < pairs.len() || pairs.iter().any(|(name, _)| name.is_empty()) {
        return Err(malformed());
    }
    tags(pairs, OBJECT_TAGS_MAX)
}

/// The tags of an object.
///
/// # Errors
/// See [`tags`].
pub fn object_tags(set: Vec<Tag>) -> S3Result<Vec<(String, String)>> {
    tags_of(set, OBJECT_TAGS_MAX)
}

pub fn lists_unsupported() -> S3Error {
    error::custom("AccessControlListNotSupported", StatusCode::BAD_REQUEST, "The bucket does not allow ACLs")
}

/// The grants that a write of an object asks for, and who owns it then.
fn grants(
    door: &S3Door,
    scene: &Scene,
    headers: &HeaderMap,
    bucket: &BucketView,
) -> S3Result<(String, Option<Acl>)> {
    let (writer, owner) = (scene.writer(), &bucket.config.owner);
    let canned = header(headers, "x-amz-acl")?;
    let acl =
        crate::acl::from_headers(headers, &writer, Of::ObjectIn(owner), &door.identities.directory.now())?;
    let full_control = canned == Some("bucket-owner-full-control");
    match bucket.ownership {
        // The bucket's owner owns and controls everything here: nothing else may be asked for.
        Ownership::BucketOwnerEnforced if acl.is_none() || full_control => Ok((writer, None)),
        // Applications that sent an ACL before the hand-over keep working. The ACL is not stored.
        Ownership::BucketOwnerEnforced if bucket.keeps_access_of(&scene.who) => Ok((writer, None)),
        Ownership::BucketOwnerEnforced => Err(lists_unsupported()),
        Ownership::BucketOwnerPreferred if full_control => Ok((owner.clone(), None)),
        Ownership::BucketOwnerPreferred | Ownership::ObjectWriter => {
            if bucket.block.block_public_acls && acl.as_ref().is_some_and(Acl::is_public) {
                return Err(error::denied_by("the public access block forbids a public ACL"));
            }
            // MinIO ignores ACLs, so its applications may send `public-read` without meaning it.
            let is_ignored =
                |acl: &Acl| scene.has_minio_rules() && (acl.is_public() || bucket.is_own_account(&scene.who));
            Ok((writer, acl.filter(|acl| !is_ignored(acl))))
        }
    }
}

/// # Errors
/// Where it is no mode.
pub fn lock_mode(text: &str) -> S3Result<LockMode> {
    match text {
        ObjectLockRetentionMode::GOVERNANCE => Ok(LockMode::Governance),
        ObjectLockRetentionMode::COMPLIANCE => Ok(LockMode::Compliance),
        _ => Err(s3_error!(MalformedXML, "Unknown wormMode directive")),
    }
}

fn missing_lock() -> S3Error {
    s3_error!(InvalidRequest, "Bucket is missing ObjectLockConfiguration")
}

/// How long a bucket's default retention lasts, in milliseconds; `None` where it is malformed.
pub fn default_retention(wanted: &DefaultRetention) -> Option<(LockMode, u64)> {
    let mode = lock_mode(wanted.mode.as_ref()?.as_str()).ok()?;
    let days = match (wanted.days, wanted.years) {
        (Some(days), None) => u64::try_from(days).ok()?,
        (None, Some(years)) => u64::try_from(years).ok()?.checked_mul(365)?,
        _ => return None,
    };
    (1..=RETENTION_DAYS_MAX).contains(&days).then(|| days.checked_mul(Day::REAL.0).map(|ms| (mode, ms)))?
}

fn retention(headers: &HeaderMap, bucket: &BucketView) -> S3Result<Option<Retention>> {
    const MODE: &str = "x-amz-object-lock-mode";
    const UNTIL: &str = "x-amz-object-lock-retain-until-date";
    let mode = header(headers, MODE)?;
    let until = header(headers, UNTIL)?;
    let retention = match (mode, until) {
        (Some(mode), Some(until)) => {
            let unknown = |_| argument(MODE, "Unknown wormMode directive.").detail("ArgumentValue", mode);
            let mode = lock_mode(mode).map_err(unknown)?;
            let malformed = || s3_error!(InvalidArgument, "The retain until date is malformed");
            let until_ms = date_ms(until).ok_or_else(malformed)?;
            if until_ms <= unix_ms() {
                return Err(s3_error!(InvalidArgument, "The retain until date must be in the future!"));
            }
            Retention { mode, until_ms }
        }
        // The bucket's default is the metadata's business: it counts from the commit.
        (None, None) => return Ok(None),
        _ => {
            return Err(argument(
                if mode.is_some() { UNTIL } else { MODE },
                "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied",
            ));
        }
    };
    if bucket.config.object_lock { Ok(Some(retention)) } else { Err(missing_lock()) }
}

fn legal_hold(headers: &HeaderMap, bucket: &BucketView) -> S3Result<bool> {
    match header(headers, "x-amz-object-lock-legal-hold")? {
        None => Ok(false),
        Some("ON" | "OFF") if !bucket.config.object_lock => Err(missing_lock()),
        Some("ON") => Ok(true),
        Some("OFF") => Ok(false),
        Some(_) => Err(s3_error!(InvalidArgument, "Legal Hold must be either of 'ON' or 'OFF'")),
    }
}

/// All that a write's headers say of the version that it makes.
///
/// # Errors
/// Where they are malformed, or ask for what the bucket or its policy does not allow.
pub fn extra_of(
    door: &S3Door,
    scene: &Scene,
    headers: &HeaderMap,
    bucket: &BucketView,
    key: &str,
) -> S3Result<Extra> {
    let (owner, acl) = grants(door, scene, headers, bucket)?;
    let mut extra = Extra {
        owner,
        tags: header(headers, "x-amz-tagging")?.map(tags_in_header).transpose()?.unwrap_or_default(),
        retention: retention(headers, bucket)?,
        legal_hold: legal_hold(headers, bucket)?,
        ..Extra::default()
    };
    if let Some(acl) = acl.filter(|acl| *acl != Acl::private(&extra.owner)) {
        extra.documents.insert(ACL.to_owned(), acl.to_text().map_err(crate::error::gateway)?);
    }
    if !extra.legal_hold && headers.contains_key("x-amz-object-lock-legal-hold") {
        extra.documents.insert(NOT_HELD.to_owned(), String::new());
    }
    if let Some(location) = header(headers, "x-amz-website-redirect-location")? {
        if !["/", "http://", "https://"].iter().any(|start| location.starts_with(start)) {
            return Err(error::custom(
                "InvalidRedirectLocation",
                StatusCode::BAD_REQUEST,
                "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.",
            ));
        }
        if location.len() > REDIRECT_MAX {
            return Err(s3_error!(
                InvalidArgument,
                "The website redirect location must have at most {REDIRECT_MAX} bytes"
            ));
        }
        extra.documents.insert("redirect".to_owned(), location.to_owned());
    }
    if let Some(class) = header(headers, "x-amz-storage-class")? {
        if !STORAGE_CLASSES.contains(&class) {
            return Err(s3_error!(InvalidStorageClass, "The storage class you specified is not valid")
                .detail("StorageClassRequested", class));
        }
        if class != STANDARD {
            extra.documents.insert(STORAGE_CLASS.to_owned(), class.to_owned());
        }
    }
    let demands = [
        (!extra.tags.is_empty(), Action::PutObjectTagging),
        (extra.documents.contains_key(ACL), Action::PutObjectAcl),
        (headers.contains_key("x-amz-object-lock-mode"), Action::PutObjectRetention),
        (headers.contains_key("x-amz-object-lock-legal-hold"), Action::PutObjectLegalHold),
    ];
    for (_, action) in demands.into_iter().filter(|(demanded, _)| *demanded) {
        // Nobody can be allowed to grant what an anonymous writer leaves: it is enough that no policy denies it.
        let nobody = action == Action::PutObjectAcl && matches!(scene.who, Who::Anonymous);
        let may = if nobody {
            !scene.is_denied(action, key)
        } else if action == Action::PutObjectTagging {
            scene.may_tag_new(key)
        } else {
            scene.may_own(action, key, &extra)
        };
        if !may {
            return Err(error::denied());
        }
    }
    Ok(extra)
}
