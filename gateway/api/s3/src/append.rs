//! PutObject with an offset: writes a version that is the current one followed by the body.

use crate::{
    S3Door,
    access::{Scene, Transfer, no_such_key, scene},
    amended::trailing,
    attributes::{attribute_fields, attributes, checksum_type, etag, set_checksum},
    conditions::{self, ReadConditions},
    digest::{Expected, Verified},
    encryption::{self, set_encryption},
    error::{self, Detailed, argument},
    extras::extra_of,
    lifecycle::expiration,
    locks::NOT_HELD,
    minio::{self, snowball},
    objects::{self, check_key, check_length, declared_length, empty_body, refuse_unknown, refuse_version},
    rename::check_destination,
    upload_checksums::joined,
    versions::written_version,
};
use holdfast_boxed::boxed;
use holdfast_core::limits::{OBJECT_BYTES_MAX, PARTS_MAX};
use holdfast_gateway_bucket::{classes::class_of, properties, write::carried_over};
use holdfast_gateway_md5::Md5;
use holdfast_gateway_pipeline::{digest::Joiner, engine::EngineError, upload::Incoming};
use holdfast_meta_raft_machine::{
    ask::Object,
    cluster_version::APPEND_AND_RENAME,
    command::{Condition, NewObject, Outcome, Rejection},
    records::{ACL, Attributes, Checksum, Etag, Extra, FILE, STORAGE_CLASS, Version},
};
use hyper::{HeaderMap, StatusCode, header::HeaderValue};
use s3s::{
    S3Error, S3ErrorCode, S3Request, S3Response, S3Result,
    dto::{ETagCondition, PutObjectInput, PutObjectOutput},
    s3_error,
};

pub const OFFSET: &str = "x-amz-write-offset-bytes";

/// What an append demands of the object.
struct Target {
    key: String,
    offset: u64,
    if_match: Option<ETagCondition>,
    if_none_match: Option<ETagCondition>,
}

impl Target {
    /// The object to append to, or `None` if the append creates it.
    async fn find(&self, door: &S3Door, scene: &Scene) -> S3Result<Option<Object>> {
        let key = Some((self.key.clone().into_bytes(), None));
        let (_, found) = door.look(&scene.bucket()?.bucket.name, key).await?;
        // The answers tell the object's size and checksum.
        let creates = self.offset == 0 && self.if_match.is_none() && found.current().is_none();
        if !creates && !scene.may_compare(&self.key, false, &found) {
            return Err(error::denied());
        }
        let Some(object) = found.current() else {
            return if creates { Ok(None) } else { Err(no_such_key()) };
        };
        let Version { etag, modified_ms, bytes, .. } = &object.version;
        let (if_match, if_none_match) = (self.if_match.as_ref(), self.if_none_match.as_ref());
        let wanted =
            ReadConditions { if_match, if_none_match, if_modified_since: None, if_unmodified_since: None };
        if let Some(name) = wanted.broken(etag, *modified_ms) {
            return Err(conditions::failed().detail("Condition", name));
        }
        if *bytes != self.offset {
            let message = format!(
                "The write offset value that you specified does not match the current object size, which is {bytes}."
            );
            return Err(error::custom("InvalidWriteOffset", StatusCode::BAD_REQUEST, &message));
        }
        Ok(Some(object.clone()))
    }

    /// The error of an append whose object changed before the commit.
    async fn lost_race(&self, door: &S3Door, scene: &Scene) -> S3Error {
        self.find(door, scene).await.err().unwrap_or_else(|| {
            let message = "The object was changed during the append. Nothing was written. Please try again.";
            error::custom("ConditionalRequestConflict", StatusCode::CONFLICT, message)
        })
    }
}

/// The first attribute that a request gives another value than the object has. SDKs send a content type unasked, so that
/// does not count.
fn changed_attribute(
    headers: &HeaderMap,
    (attributes, extra): (&Attributes, &Extra),
    object: &Object,
) -> Option<&'static str> {
    let (has, documents) = (&object.version.attributes, &object.extra.documents);
    let differs = |wanted: &Option<String>, has: &Option<String>| wanted.is_some() && wanted != has;
    let document_differs = |header: &str, name: &str| {
        headers.keys().any(|sent| sent.as_str().starts_with(header))
            && extra.documents.get(name) != documents.get(name)
    };
    let changes = [
        ("user metadata", !attributes.user.is_empty() && attributes.user != has.user),
        ("Cache-Control", differs(&attributes.cache_control, &has.cache_control)),
        ("Content-Disposition", differs(&attributes.content_disposition, &has.content_disposition)),
        ("Content-Encoding", differs(&attributes.content_encoding, &has.content_encoding)),
        ("Content-Language", differs(&attributes.content_language, &has.content_language)),
        ("Expires", differs(&attributes.expires, &has.expires)),
        ("tags", !extra.tags.is_empty() && extra.tags != object.extra.tags),
        ("ACL", document_differs("x-amz-acl", ACL) || document_differs("x-amz-grant-", ACL)),
        ("storage class", document_differs("x-amz-storage-class", STORAGE_CLASS)),
        ("redirect", document_differs("x-amz-website-redirect-location", "redirect")),
    ];
    changes.into_iter().find_map(|(name, is_changed)| is_changed.then_some(name))
}

/// The object's attributes, with the locks that the request asks for.
fn extra_after(object: &Extra, mut wanted: Extra) -> Extra {
    let mut extra =
        Extra { retention: wanted.retention, legal_hold: wanted.legal_hold, ..carried_over(object) };
    let file = extra.documents.remove(FILE).and_then(|text| properties::of_appended(&text));
    extra.documents.extend(file.map(|text| (FILE.to_owned(), text)));
    extra.documents.extend(wanted.documents.remove_entry(NOT_HELD));
    extra
}

/// An ETag with a number of parts, so that no client takes it for the MD5 of the content.
fn etag_after(before: &Etag, body_md5: [u8; 16]) -> Etag {
    let mut md5 = Md5::default();
    md5.update(before.to_string().as_bytes());
    md5.update(&body_md5);
    let parts = if let Etag::Multipart { parts, .. } = before { *parts } else { 1 };
    Etag::Multipart { md5: md5.finish(), parts: parts.saturating_add(1).min(PARTS_MAX) }
}

/// The version's checksum, if it can be continued without reading the version.
fn running_checksum(version: &Version) -> Option<&Checksum> {
    let is_crc = |sum: &&Checksum| sum.composite_parts.is_none() && Joiner::new(sum.algorithm).is_some();
    version.checksum.as_ref().filter(is_crc)
}

fn with_size(mut response: S3Response<PutObjectOutput>, bytes: u64) -> S3Response<PutObjectOutput> {
    response.headers.insert("x-amz-object-size", HeaderValue::from(bytes));
    response
}

#[boxed]
pub async fn append_object(
    door: &S3Door,
    mut request: S3Request<PutObjectInput>,
) -> S3Result<S3Response<PutObjectOutput>> {
    let scene = scene(&request)?;
    let S3Request { input, headers, uri, .. } = &mut request;
    if scene.posted().is_some() || minio::is_copied(headers) || snowball::is_wanted(headers) {
        return Err(argument(OFFSET, "A form, a replica, an import or an archive cannot be appended"));
    }
    let offset = input.write_offset_bytes.and_then(|offset| u64::try_from(offset).ok());
    let offset = offset.ok_or_else(|| argument(OFFSET, "The write offset must not be negative"))?;
    headers.remove(OFFSET);
    check_key(&input.key)?;
    refuse_unknown(uri, headers)?;
    refuse_version(uri)?;
    if door.is_before(APPEND_AND_RENAME).await? {
        return Err(error::rejection(&Rejection::NeedsClusterVersion(APPEND_AND_RENAME)));
    }
    let length = declared_length(input.content_length, input.body.get_or_insert_with(empty_body))?;
    let length = length.ok_or_else(|| s3_error!(MissingContentLength))?;
    let (if_match, if_none_match) = (input.if_match.take(), input.if_none_match.take());
    let target = Target { key: input.key.clone(), offset, if_match, if_none_match };
    let response = match target.find(door, &scene).await? {
        Some(object) => Box::pin(extend(door, request, (&target, &object), length)).await,
        None => {
            input.if_none_match = Some(ETagCondition::Any);
            match Box::pin(objects::put_object(door, request)).await {
                Err(failed) if *failed.code() == S3ErrorCode::PreconditionFailed => {
                    Err(target.lost_race(door, &scene).await)
                }
                created => created,
            }
        }
    };
    Ok(with_size(response?, offset + length))
}

async fn extend(
    door: &S3Door,
    request: S3Request<PutObjectInput>,
    (target, object): (&Target, &Object),
    length: u64,
) -> S3Result<S3Response<PutObjectOutput>> {
    let scene = scene(&request)?;
    let S3Request { mut input, headers, trailing_headers, extensions, .. } = request;
    let (bucket, key, base) = (scene.bucket()?, &target.key, &object.version);
    if length == 0 {
        return Err(s3_error!(InvalidArgument, "Request body cannot be empty when appending to an object"));
    }
    if base.bytes + length > OBJECT_BYTES_MAX {
        return Err(error::rejection(&Rejection::TooLarge));
    }
    // Policies may trust an object's tags or ACL, and the new bytes get them.
    check_destination(&scene, key, &object.extra)?;
    let wanted = extra_of(door, &scene, &headers, bucket, key)?;
    let sent = attributes(attribute_fields!(input), scene.headers())?;
    if let Some(name) = changed_attribute(&headers, (&sent, &wanted), object) {
        return Err(s3_error!(
            InvalidRequest,
            "An append cannot change the object's {name}. Leave that out, or send what the object has."
        ));
    }
    let encryption = encryption::of_append(door, &scene, &headers, &object.extra).await?;
    let extra = extra_after(&object.extra, wanted);
    let mut version = door.prepare(&scene, key, ("Put", extensions.get()), None, extra).await?;
    let (running, trailers) = (running_checksum(base), trailing(trailing_headers, &extensions));
    let algorithm = running.map(|sum| sum.algorithm);
    let expected = Expected::new(&headers, input.content_md5.as_deref(), algorithm, trailers)?;
    let body = input.body.take().unwrap_or_else(empty_body);
    let body = door.while_allowed(&scene, key, Transfer::Write, body, |revoked| revoked.into());
    let mut digest = expected.digest(&door.engine, Some(length));
    let engine = door.engine.of(bucket.bucket.id);
    let incoming = Incoming {
        body,
        length: Some(length),
        limit: length,
        digest: &mut digest,
        seal: encryption.as_ref().map(|encryption| &encryption.seal),
        pool: engine.pool_for(class_of(version.extra())),
        chunker: bucket.bucket.chunker,
    };
    let ingested = match engine.append(bucket.bucket.id, base, incoming).await {
        Err(EngineError::Gone) => return Err(target.lost_race(door, &scene).await),
        ingested => ingested.map_err(error::ingesting(Some(length)))?,
    };
    let bytes = ingested.bytes;
    check_length(Some(base.bytes + length), bytes)?;
    door.engine.metrics().body_bytes_in.inc_by(length);
    let Verified { md5, kept, .. } = expected.verify(digest).await?;
    let checksum = running
        .and_then(|sum| joined(sum.algorithm, [(base.bytes, &sum.value), (length, &kept.value)].into_iter()));
    door.recheck_before_commit(&scene, key, Transfer::Write).await?;
    version.record_content(&ingested);
    let (tag, condition) =
        (etag_after(&base.etag, md5), Condition::Unchanged(object.extra.fingerprint(base.id)));
    let command = |content| {
        let (attributes, checksum) = (base.attributes.clone(), checksum.clone());
        version
            .put(condition, NewObject { bytes, etag: tag, content, attributes, checksum, parts: Vec::new() })
    };
    let outcome = match door.engine.commit(ingested, command).await {
        Err(
            EngineError::Gone | EngineError::Rejected(Rejection::PreconditionFailed | Rejection::SegmentGone),
        ) => {
            return Err(target.lost_race(door, &scene).await);
        }
        outcome => outcome.map_err(error::engine)?,
    };
    let mut output = PutObjectOutput { e_tag: Some(etag(&tag)), ..Default::default() };
    output.version_id = written_version(bucket.config.versioning, &outcome);
    if let Outcome::Committed(committed) = &outcome {
        output.expiration = expiration(bucket, key, bytes, &version.extra().tags, committed.modified_ms);
    }
    set_encryption!(output, &encryption);
    output.checksum_type = checksum.as_ref().map(|_| checksum_type(false));
    set_checksum!(output, checksum.as_ref());
    Ok(S3Response::new(output))
}
