//! RenameObject. The file moves with its history and links if it can, and otherwise becomes the destination's next version.
//!
//! A rename gives nobody access that a copy and a deletion would not give.

use crate::{
    Query, S3Door,
    access::{Named, Scene, scene},
    conditions::{self, ReadConditions},
    encryption,
    error::{self, Detailed, argument},
    extras::header,
    minio,
    objects::{check_key, folder_of, refuse_version},
    versions::written_version,
};
use holdfast_boxed::boxed;
use holdfast_core::{codec, ids::BucketId};
use holdfast_gateway_bucket::{
    Action, BucketView,
    auth::{Carried, requester},
    classes::class_of,
    lifecycle::rules::{Day, expiry},
    write::carried_over,
};
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    ask::{LookedUp, Object, RenameReceipt, VersionListing},
    cluster_version::APPEND_AND_RENAME,
    command::{Command, Condition, Receipt, Rejection, Rename},
    list::{ListRequest, VersionItem},
    records::{ACL, Extra, Versioning},
};
use hyper::{HeaderMap, StatusCode, Uri};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{ETag, ETagCondition, PutObjectInput, PutObjectOutput, Timestamp, TimestampFormat},
    s3_error,
};
use sha2::{Digest, Sha256};

const PARAMETER: &str = "renameObject";
pub const SOURCE: &str = "x-amz-rename-source";
const TOKEN: &str = "x-amz-client-token";
const TOKEN_BYTES_MAX: usize = 64;

/// The conditions on the destination. Those on the source have [`SOURCE`] and a hyphen before them.
const CONDITIONS: [&str; 4] = ["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"];

/// The beginnings of headers that would change the object.
const CHANGING: [&str; 9] = [
    "x-amz-acl",
    "x-amz-grant-",
    "x-amz-meta-",
    "x-amz-object-lock-",
    "x-amz-server-side-encryption",
    "x-amz-storage-class",
    "x-amz-tagging",
    "x-amz-website-redirect-location",
    crate::append::OFFSET,
];

/// Attempts of a rename whose source or destination keeps changing.
const ATTEMPTS: usize = 8;

pub fn is_wanted(query: &Query) -> bool {
    query.get(PARAMETER).is_some()
}

/// The operation of a request that s3s, which knows no rename, calls `name`.
///
/// # Errors
/// If a request for a rename would be carried out as something else.
pub fn operation<'a>(name: &'a str, uri: &Uri) -> S3Result<&'a str> {
    match uri.query().is_some_and(|query| is_wanted(&Query::parse(query))) {
        false => Ok(name),
        true if name == "PutObject" => Ok("RenameObject"),
        true => Err(s3_error!(NotImplemented, "The subresource {PARAMETER} is not implemented for {name}")),
    }
}

/// The conditions on one end of a rename.
struct Conditions {
    prefix: String,
    tags: [Option<ETagCondition>; 2],
    dates: [Option<Timestamp>; 2],
}

impl Conditions {
    fn parse(headers: &HeaderMap, prefix: String) -> S3Result<Self> {
        let [if_match, if_none_match, modified, unmodified] =
            CONDITIONS.map(|name| format!("{prefix}{name}"));
        let tag = |name: &str| -> S3Result<_> {
            Ok(header(headers, name)?.map(|text| match text.trim().trim_matches('"') {
                "*" => ETagCondition::Any,
                value => ETagCondition::ETag(ETag::Strong(value.to_owned())),
            }))
        };
        let date = |name: &str| {
            let date = header(headers, name)?.map(|text| Timestamp::parse(TimestampFormat::HttpDate, text));
            date.transpose()
                .map_err(|_| argument(name, "The date must look like Wed, 21 Oct 2026 07:28:00 GMT"))
        };
        Ok(Self {
            tags: [tag(&if_match)?, tag(&if_none_match)?],
            dates: [date(&modified)?, date(&unmodified)?],
            prefix,
        })
    }

    /// Whether the outcome tells more of an object than that it exists.
    fn compares(&self) -> bool {
        self.tags.iter().flatten().any(|tag| *tag != ETagCondition::Any)
            || self.dates.iter().any(Option::is_some)
    }

    fn is_empty(&self) -> bool {
        self.tags.iter().all(Option::is_none) && !self.compares()
    }

    fn check(&self, object: Option<&Object>) -> S3Result<()> {
        let [if_match, if_none_match] = self.tags.each_ref().map(Option::as_ref);
        let [if_modified_since, if_unmodified_since] = self.dates.each_ref().map(Option::as_ref);
        let wanted = ReadConditions { if_match, if_none_match, if_modified_since, if_unmodified_since };
        let broken = match object {
            Some(object) => wanted.broken(&object.version.etag, object.version.modified_ms),
            None => if_match.map(|_| "If-Match"),
        };
        broken.map_or(Ok(()), |name| {
            Err(conditions::failed().detail("Condition", format!("{}{name}", self.prefix)))
        })
    }
}

fn hash(bytes: &[u8]) -> [u8; 16] {
    let hash = Sha256::digest(bytes);
    std::array::from_fn(|at| hash[at])
}

fn receipt_of(scene: &Scene, (from, to): (&str, &str)) -> S3Result<Option<Receipt>> {
    let Some(token) = header(scene.headers(), TOKEN)? else { return Ok(None) };
    if token.is_empty() || token.len() > TOKEN_BYTES_MAX {
        return Err(argument(
            TOKEN,
            format_args!("The client token must have 1 to {TOKEN_BYTES_MAX} characters"),
        ));
    }
    let value = |name: &str| scene.headers().get(name).map(|value| value.as_bytes());
    let conditions = CONDITIONS.map(|name| [value(name), value(&format!("{SOURCE}-{name}"))]);
    Ok(Some(Receipt {
        token: hash(&codec::encode(&(requester(&scene.who), token))),
        request: hash(&codec::encode(&(from, to, conditions))),
    }))
}

/// Whether an earlier request with the same token has made the rename.
async fn is_done(door: &S3Door, scene: &Scene, receipt: Option<Receipt>) -> S3Result<bool> {
    let Some(Receipt { token, request }) = receipt else { return Ok(false) };
    match door.ask(RenameReceipt { bucket: scene.bucket()?.bucket.id, token }).await? {
        Some(earlier) if earlier != request => Err(error::custom(
            "IdempotencyParameterMismatch",
            StatusCode::BAD_REQUEST,
            "The client token was used for a rename with other parameters. Use a new token.",
        )),
        earlier => Ok(earlier.is_some()),
    }
}

pub async fn look_up(door: &S3Door, scene: &Scene, key: &str) -> S3Result<LookedUp> {
    Ok(door.look(&scene.bucket()?.bucket.name, Some((key.as_bytes().to_vec(), None))).await?.1)
}

/// The source's key. Clients write `KEY` or `BUCKET/KEY`, with or without a slash in front.
async fn source_key(door: &S3Door, scene: &Scene) -> S3Result<String> {
    let text = header(scene.headers(), SOURCE)?.filter(|text| !text.is_empty());
    let text = text.ok_or_else(|| argument(SOURCE, "A rename needs the source's key in this header"))?;
    let text = percent_decode_str(text).decode_utf8();
    let text = text.map_err(|_| argument(SOURCE, "The source must be URL-encoded UTF-8"))?;
    let (bucket, path) = (&scene.bucket()?.bucket.name, text.strip_prefix('/').unwrap_or(&text));
    let in_bucket = path.strip_prefix(bucket.as_str()).and_then(|rest| rest.strip_prefix('/'));
    if in_bucket.is_some() != text.starts_with('/') {
        let literal = look_up(door, scene, &text).await?;
        if literal.current().is_some() && scene.may_compare(&text, false, &literal) {
            let advice =
                "The source is a key that begins with a slash or the bucket's name. Write it as /BUCKET/KEY.";
            return Err(argument(SOURCE, advice));
        }
    }
    Ok(door.meant_key(bucket, in_bucket.unwrap_or(path)).await?.to_owned())
}

/// Authorizes the destination as for a request that writes the object there with its present attributes.
pub fn check_destination(scene: &Scene, key: &str, object: &Extra) -> S3Result<()> {
    let encoded = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
    let tags = object.tags.iter().map(|(name, value)| format!("{}={}", encoded(name), encoded(value)));
    let tags = Some(tags.collect::<Vec<_>>().join("&")).filter(|tags| !tags.is_empty());
    let mut headers = encryption::headers_of(object).to_vec();
    headers.extend([("x-amz-storage-class", class_of(object).map(str::to_owned)), ("x-amz-tagging", tags)]);
    let writing = scene.with_body(&headers);
    let is_allowed = writing.may_write(key)
        && (object.tags.is_empty() || writing.may_tag_new(key))
        && (!object.documents.contains_key(ACL) || writing.may_own(Action::PutObjectAcl, key, object));
    if is_allowed { Ok(()) } else { Err(error::denied()) }
}

/// Whether the earlier versions go to the new key. Other users may read or erase versions there, so the caller must be able to
/// copy each version and erase the original anyway.
fn may_move_history(source: &Scene, from: &str, to: &str) -> bool {
    source.may_read(from, true).is_ok()
        && source.may_delete(from, true)
        && !source.separates(from, to, Carried::Versions)
}

/// Whether a move would take earlier versions to another folder. Applications keep their customers apart by folder, with
/// session policies that no request here can see.
async fn exposes_history(door: &S3Door, bucket: BucketId, from: &str, to: &str) -> S3Result<bool> {
    if folder_of(from) == folder_of(to) {
        return Ok(false);
    }
    let wanted = ListRequest { prefix: from.into(), max: 2, ..ListRequest::default() };
    let page = door.ask(VersionListing { bucket, wanted, after: None }).await?;
    Ok(matches!(page.items.get(1), Some(VersionItem::Version(second)) if second.key == from.as_bytes()))
}

/// Whether the object would expire sooner at the new key if it kept its time.
fn expires_sooner(bucket: &BucketView, object: &Object, from: &str, to: &str) -> bool {
    let Object { version, extra, .. } = object;
    let at = |key: &str| {
        expiry(&bucket.lifecycle, key.as_bytes(), version.bytes, &extra.tags, version.modified_ms, Day::REAL)
            .map_or(u64::MAX, |(at, _)| at)
    };
    at(to) < at(from)
}

#[boxed]
pub async fn rename_object(
    door: &S3Door,
    request: S3Request<PutObjectInput>,
) -> S3Result<S3Response<PutObjectOutput>> {
    let scene = scene(&request)?;
    let (bucket, headers, to) = (scene.bucket()?, scene.headers(), request.input.key.as_str());
    refuse_version(&request.uri)?;
    let is_changing = |name: &&str| CHANGING.iter().any(|start| name.starts_with(start));
    if let Some(name) = headers.keys().map(|name| name.as_str()).find(is_changing) {
        return Err(argument(name, "A rename keeps the object as it is. Leave this header out."));
    }
    if request.input.content_length.is_some_and(|length| length > 0) || minio::is_copied(headers) {
        return Err(s3_error!(InvalidRequest, "A rename has no body, and is no replica or import"));
    }
    if door.is_before(APPEND_AND_RENAME).await? {
        return Err(error::rejection(&Rejection::NeedsClusterVersion(APPEND_AND_RENAME)));
    }
    let from = &source_key(door, &scene).await?;
    [from.as_str(), to].into_iter().try_for_each(check_key)?;
    if from == to || from.ends_with('/') || to.ends_with('/') {
        return Err(s3_error!(
            InvalidRequest,
            "A rename needs two different keys that do not end with a slash"
        ));
    }
    let on_source = Conditions::parse(headers, format!("{SOURCE}-"))?;
    let on_destination = Conditions::parse(headers, String::new())?;
    let receipt = receipt_of(&scene, (from, to))?;
    let source_tag = header(headers, &format!("{SOURCE}-if-match"))?.map(str::to_owned);
    let of_source = scene.naming(Named { version: None, if_match: source_tag });
    if !of_source.may_delete(from, false) {
        return Err(error::denied());
    }
    for _ in 0..ATTEMPTS {
        let (source, destination) =
            futures::try_join!(look_up(door, &scene, from), look_up(door, &scene, to))?;
        // After the lookups, so that a first attempt which they already show is found too.
        if is_done(door, &scene, receipt).await? {
            return Ok(S3Response::new(PutObjectOutput::default()));
        }
        let source = of_source.about(bucket.clone(), source);
        source.may_read(from, false)?;
        let object = source.found(false).map_err(|missing| missing.detail("Key", from))?;
        check_destination(&scene, to, &object.extra)?;
        if object.extra.documents.contains_key(ACL) && scene.separates(from, to, Carried::Acl) {
            return Err(s3_error!(
                AccessDenied,
                "A policy has other conditions on ACLs for the new key. Copy the object, and delete the original."
            ));
        }
        if on_destination.compares() && !scene.may_compare(to, false, &destination) {
            return Err(error::denied());
        }
        on_source.check(Some(object))?;
        on_destination.check(destination.current())?;
        let mut rename = Rename {
            bucket: bucket.bucket.id,
            from: from.clone().into_bytes(),
            to: to.as_bytes().to_vec(),
            source: object.extra.fingerprint(object.version.id),
            condition: match destination.current() {
                _ if on_destination.is_empty() => Condition::Always,
                Some(there) => Condition::Unchanged(there.extra.fingerprint(there.version.id)),
                None => Condition::Absent,
            },
            new_version: None,
            owner: scene.writer(),
            author: scene.author().to_document(),
            receipt,
        };
        let history_stays = bucket.config.versioning != Versioning::Off
            && (!may_move_history(&source, from, to)
                || exposes_history(door, bucket.bucket.id, from, to).await?);
        if destination != LookedUp::NoKey || history_stays || expires_sooner(bucket, object, from, to) {
            let origin = ("Copy", request.extensions.get());
            rename =
                door.prepare(&scene, to, origin, None, carried_over(&object.extra)).await?.replace_by(rename);
        }
        match door.engine.run(Command::RenameObject(Box::new(rename))).await {
            Ok(outcome) => {
                let version_id = written_version(bucket.config.versioning, &outcome);
                return Ok(S3Response::new(PutObjectOutput { version_id, ..Default::default() }));
            }
            Err(EngineError::Rejected(Rejection::PreconditionFailed)) => {}
            Err(EngineError::Rejected(Rejection::BucketState)) => {
                return Err(s3_error!(
                    InvalidRequest,
                    "Objects in a bucket with Object Lock cannot be renamed. Copy the object, and delete the original."
                ));
            }
            Err(failed) => return Err(error::engine(failed)),
        }
    }
    Err(s3_error!(SlowDown, "The objects were changed repeatedly during the rename. Please try again."))
}
