//! Copies on the server. A whole object's copy names the same segments: no byte moves.

use super::{
    S3Door,
    access::{Named, Scene, Transfer, scene, unless_revoked},
    attributes::{attribute_fields, attributes, checksum_type, etag, parse_algorithm, second, set_checksum},
    conditions::{ReadConditions, check_demand, write_condition},
    digest::{Expected, Verified},
    encryption::{self, set_encryption},
    error::{self, Detailed, argument},
    extras::{extra_of, header},
    lifecycle::expiration,
    multipart::{find, keeps_checksums, part_number, put_part},
    objects::{check_key, refuse_unknown, refuse_version},
    upload_checksums,
    versions::{is_foreign, parse_version, shown_version, written_version},
};
use holdfast_core::limits::PUT_BYTES_MAX;
use holdfast_gateway_bucket::{
    Action, BucketView,
    access_log::{self, Note, Noted},
    classes::class_of,
    encryption::Encryption,
    properties,
    recheck::RECHECK_AFTER,
    versions::show,
};
use holdfast_gateway_pipeline::{engine::EngineError, upload::Incoming};
use holdfast_meta_raft_machine::{
    ask::{InlineBytes, LookedUp, Object},
    command::{Condition, NewContent, NewObject, Outcome, Precondition, Rejection},
    records::{Bucket, Checksum, Content, ENCRYPTION, FILE, PLAIN_CHUNK, Version, VersionName, Versioning},
};
use hyper::HeaderMap;
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        CopyObjectInput, CopyObjectOutput, CopyObjectResult, CopyPartResult, CopySource, ETag, ETagCondition,
        MetadataDirective, TaggingDirective, UploadPartCopyInput, UploadPartCopyOutput,
    },
    s3_error,
};
use std::{ops::Range, sync::Arc};

/// Times that a source is resolved again which was replaced meanwhile.
const RETRIES: usize = 8;

/// A copy's source, which the caller may read.
struct Source {
    bucket: Arc<BucketView>,
    key: String,
    name: Option<VersionName>,
    /// The caller's view of it.
    scene: Scene,
}

impl Source {
    /// The object as it is now.
    ///
    /// # Errors
    /// Where it is not there, or not for the caller.
    async fn find(
        door: &S3Door,
        scene: &Scene,
        copied: &CopySource,
        note: Option<&Note>,
    ) -> S3Result<(Self, Object)> {
        let CopySource::Bucket { bucket, key, version_id } = copied else {
            return Err(s3_error!(NotImplemented, "Copies from access points are not implemented"));
        };
        let key = door.meant_key(bucket, key).await?;
        let name = match version_id.as_deref() {
            Some(id) if is_foreign(id) => {
                let view = door.look(bucket, None).await?.0;
                let view = view.ok_or_else(|| error::no_such_bucket().detail("BucketName", bucket))?;
                Some(door.resolve_version(&scene.who, &view, key, id).await?)
            }
            id => id.map(parse_version).transpose()?,
        };
        let (view, mut object) = door.look(bucket, Some((key.as_bytes().to_vec(), name))).await?;
        let view = view.ok_or_else(|| error::no_such_bucket().detail("BucketName", bucket))?;
        if name.is_none() {
            door.find_empty_folder(&view, key, &mut object).await?;
        }
        if let Some(note) = note.filter(|_| view.logging.is_some()) {
            let noted = Noted::of(&scene.who, key, &object);
            let version_id = version_id.as_deref().map(str::to_owned);
            note.take_source(access_log::CopySource { bucket: view.clone(), noted, version_id });
        }
        let named = Named { version: name.map(show), if_match: None };
        let of_source = scene.naming(named).about(view.clone(), object);
        of_source.may_read(key, name.is_some())?;
        let found = match of_source.found(name.is_some()) {
            Ok(found) => found.clone(),
            // A marker that is named is no source.
            Err(error) if error.code().as_str() == "MethodNotAllowed" => {
                return Err(s3_error!(
                    InvalidRequest,
                    "The source of a copy request may not specifically refer to a delete marker by version id."
                ));
            }
            Err(error) => return Err(error.detail("Key", key)),
        };
        door.check_owner(scene.headers(), "x-amz-source-expected-bucket-owner", &view)?;
        Ok((Self { bucket: view, key: key.to_string(), name, scene: of_source }, found))
    }

    /// # Errors
    /// Where the caller may not read the source's tags, or not write them.
    fn check_tags(&self, scene: &Scene, object: &Object, target: &str) -> S3Result<()> {
        let tags = &object.extra.tags;
        if tags.is_empty() {
            return Ok(());
        }
        let read =
            if self.name.is_some() { Action::GetObjectVersionTagging } else { Action::GetObjectTagging };
        let of_source = scene.about(self.bucket.clone(), LookedUp::NotAsked);
        let may = of_source.may_copy_tags(read, &self.key, Some(&object.extra), tags)
            && scene.may_copy_tags(Action::PutObjectTagging, target, None, tags);
        if may { Ok(()) } else { Err(error::denied()) }
    }

    /// Authorizes both ends of a slow copy again. Nothing of a copy is visible before its commit.
    async fn recheck(&self, door: &S3Door, scene: &Scene, target: &str) -> S3Result<()> {
        let read = Transfer::Read { names_version: self.name.is_some() };
        door.recheck_before_commit(&self.scene, &self.key, read).await?;
        door.recheck_before_commit(scene, target, Transfer::Write).await
    }

    fn shown_version(&self, object: &Object) -> Option<String> {
        // The null version has no name here, unless it was asked for by it.
        shown_version(self.bucket.config.versioning, object)
            .filter(|version| version != "null" || self.name.is_some())
    }
}

/// `If-Match` and `If-None-Match` of the destination, which s3s does not read for copies.
fn destination_condition(headers: &HeaderMap) -> S3Result<Condition> {
    let read = |name: &str| -> S3Result<Option<ETagCondition>> {
        let Some(value) = headers.get(name) else { return Ok(None) };
        if value.as_bytes() == b"*" {
            return Ok(Some(ETagCondition::Any));
        }
        let etag = ETag::parse_http_header(value.as_bytes());
        let etag = etag.map_err(|_| s3_error!(InvalidArgument, "An ETag in a condition is malformed"))?;
        Ok(Some(ETagCondition::ETag(etag)))
    };
    write_condition(read("if-match")?.as_ref(), read("if-none-match")?.as_ref())
}

/// The conditions on a copy's source, which two inputs share.
macro_rules! source_conditions {
    ($input:expr) => {
        ReadConditions {
            if_match: $input.copy_source_if_match.as_ref(),
            if_none_match: $input.copy_source_if_none_match.as_ref(),
            if_modified_since: $input.copy_source_if_modified_since.as_ref(),
            if_unmodified_since: $input.copy_source_if_unmodified_since.as_ref(),
        }
    };
}

pub async fn copy_object(
    door: &S3Door,
    request: S3Request<CopyObjectInput>,
) -> S3Result<S3Response<CopyObjectOutput>> {
    let mut scene = scene(&request)?;
    let S3Request { mut input, mut headers, uri, extensions, .. } = request;
    check_key(&input.key)?;
    refuse_unknown(&uri, &headers)?;
    refuse_version(&uri)?;
    let condition = destination_condition(&headers)?;
    let demanded = Precondition { condition, ..Precondition::default() };
    check_demand(door, &scene, (&input.key, None), &demanded).await?;
    let replace = directive("metadata", input.metadata_directive.as_ref().map(MetadataDirective::as_str))?;
    let replace_tags = directive("tagging", input.tagging_directive.as_ref().map(TaggingDirective::as_str))?;
    if !replace_tags && headers.remove("x-amz-tagging").is_some() {
        // Without the directive REPLACE they are ignored. A policy may have allowed the write because of them: it is judged again without.
        scene = Arc::new(scene.with_headers(headers.clone()));
        if !scene.may_write(&input.key) {
            return Err(error::denied());
        }
    }
    let target = scene.bucket()?;
    let replaced = attributes(attribute_fields!(input), scene.headers())?;
    let wanted = extra_of(door, &scene, &headers, target, &input.key)?;
    let encryption = encryption::of_write(door, &scene, &headers, target).await?;
    let algorithm = header(&headers, "x-amz-checksum-algorithm")?.map(parse_algorithm).transpose()?;
    for _ in 0..RETRIES {
        let (source, object) = Source::find(door, &scene, &input.copy_source, extensions.get()).await?;
        let version = &object.version;
        let itself =
            source.bucket.bucket.id == target.bucket.id && source.key == input.key && source.name.is_none();
        // A bucket that says how it encrypts may have said it since.
        let changes = replace
            || target.config.documents.contains_key(ENCRYPTION)
            || CHANGING.iter().any(|name| headers.contains_key(*name));
        if itself && !changes && condition == Condition::Always {
            return Err(s3_error!(
                InvalidRequest,
                "This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes."
            ));
        }
        source_conditions!(input).check_source(&version.etag, version.modified_ms)?;
        if version.bytes > PUT_BYTES_MAX {
            return Err(s3_error!(
                InvalidRequest,
                "The specified copy source is larger than the maximum allowable size for a copy source: 5368709120"
            ));
        }
        let opening = encryption::of_source(door, &source.scene, &headers, &object.extra).await?;
        let authorize = || source.recheck(door, &scene, &input.key);
        // Of a checksum of parts the copy has one of the whole.
        let kept = algorithm.or(version.checksum.as_ref().map(|checksum| checksum.algorithm));
        let known = kept.and_then(|algorithm| upload_checksums::of_copy(version, algorithm));
        let checksum = match kept {
            _ if known.is_some() => known,
            None => None,
            Some(algorithm) => {
                let (bucket, seal) =
                    (source.bucket.bucket.id, opening.as_ref().map(|opening| opening.seal.clone()));
                let computing = door.engine.checksum(bucket, version, seal, algorithm);
                match unless_revoked(computing, RECHECK_AFTER, authorize).await? {
                    Err(EngineError::Gone) => continue,
                    computed => Some(computed.map_err(error::engine)?),
                }
            }
        };
        let new = |content| NewObject {
            bytes: version.bytes,
            etag: version.etag,
            content,
            attributes: if replace { replaced.clone() } else { version.attributes.clone() },
            checksum: checksum.clone(),
            parts: version.parts.clone(),
        };
        let mut extra = wanted.clone();
        let file = object.extra.documents.get(FILE).and_then(|text| properties::of_copy(text));
        extra.documents.extend(file.map(|text| (FILE.to_owned(), text)));
        if !replace_tags {
            extra.tags.clone_from(&object.extra.tags);
            source.check_tags(&scene, &object, &input.key)?;
        }
        // A copy that keeps the source's bytes needs this; one that rewrites them replaces it.
        if let Some(plain) = object.extra.documents.get(PLAIN_CHUNK) {
            extra.documents.insert(PLAIN_CHUNK.to_owned(), plain.clone());
        }
        let origin = ("Copy", extensions.get());
        let mut copy = door.prepare(&scene, &input.key, origin, encryption.as_ref(), extra).await?;
        let engine = door.engine.of(target.bucket.id);
        let pool = engine.pool_for(class_of(copy.extra()));
        let stays = match engine.is_in(source.bucket.bucket.id, &version.content, pool).await {
            Err(EngineError::Gone) => continue,
            stays => stays.map_err(error::engine)?,
        };
        let done = if stays && Encryption::same_domain(opening.as_ref(), encryption.as_ref()) {
            let Some(content) = content_of(door, &source.bucket.bucket, version).await? else { continue };
            source.recheck(door, &scene, &input.key).await?;
            door.engine.run(copy.put(condition, new(content))).await
        } else {
            let (from, bucket) = (opening.map(|opening| opening.seal), source.bucket.bucket.id);
            let to = encryption.as_ref().map(|encryption| &encryption.seal);
            let rewriting = engine.rewritten(bucket, version, from, to, pool, target.bucket.chunker);
            match unless_revoked(rewriting, RECHECK_AFTER, authorize).await? {
                Ok(ingested) => {
                    source.recheck(door, &scene, &input.key).await?;
                    copy.record_content(&ingested);
                    door.engine.commit(ingested, |content| copy.put(condition, new(content))).await
                }
                Err(failed) => Err(failed),
            }
        };
        match done {
            // The source was replaced, and its segments released: what is there now is copied.
            Err(EngineError::Rejected(Rejection::SegmentGone) | EngineError::Gone) => {}
            Err(failed) => return Err(error::engine(failed)),
            Ok(outcome) => {
                let mut output = copied(version, checksum.as_ref(), &outcome);
                if let Outcome::Committed(done) = &outcome {
                    let (bytes, tags) = (version.bytes, &copy.extra().tags);
                    output.expiration = expiration(target, &input.key, bytes, tags, done.modified_ms);
                }
                set_encryption!(output, &encryption);
                output.copy_source_version_id = source.shown_version(&object);
                output.version_id = written_version(target.config.versioning, &outcome);
                if target.config.versioning == Versioning::Suspended {
                    // Here S3 names it, and where an object is put it does not.
                    output.version_id = Some(show(VersionName::Null));
                }
                return Ok(S3Response::new(output));
            }
        }
    }
    Err(s3_error!(
        SlowDown,
        "The source object was overwritten repeatedly during the copy. Please try again."
    ))
}

/// Headers that make a copy onto itself a change.
const CHANGING: [&str; 4] = [
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-customer-algorithm",
];

/// Whether something is replaced, and not copied.
fn directive(about: &str, text: Option<&str>) -> S3Result<bool> {
    match text {
        None | Some("COPY") => Ok(false),
        Some("REPLACE") => Ok(true),
        Some(_) => Err(s3_error!(InvalidArgument, "Unknown {about} directive.")),
    }
}

fn copied(version: &Version, checksum: Option<&Checksum>, outcome: &Outcome) -> CopyObjectOutput {
    let mut result = CopyObjectResult { e_tag: Some(etag(&version.etag)), ..Default::default() };
    if let Outcome::Committed(done) = outcome {
        result.last_modified = Some(second(done.modified_ms));
    }
    set_checksum!(result, checksum);
    result.checksum_type = checksum.map(|sum| checksum_type(sum.composite_parts.is_some()));
    CopyObjectOutput { copy_object_result: Some(result), ..Default::default() }
}

/// A version's content as a new version may name it; `None` where it was replaced meanwhile.
async fn content_of(door: &S3Door, bucket: &Bucket, version: &Version) -> S3Result<Option<NewContent>> {
    match &version.content {
        Content::Inline => {
            let bytes =
                door.ask(InlineBytes { bucket: bucket.id, node: version.node, version: version.id }).await?;
            Ok(bytes.map(NewContent::Inline))
        }
        Content::Segments(segments) => Ok(Some(NewContent::Segments(segments.clone()))),
    }
}

/// `bytes=first-last`, both of them given.
fn copy_range(text: &str, bytes: u64) -> S3Result<Range<u64>> {
    let wrong = |message: &str| argument("x-amz-copy-source-range", message).detail("ArgumentValue", text);
    let invalid = || {
        wrong(
            "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy",
        )
    };
    let (first, last) =
        text.strip_prefix("bytes=").and_then(|range| range.split_once('-')).ok_or_else(invalid)?;
    let first: u64 = first.parse().map_err(|_| invalid())?;
    let last: u64 = last.parse().map_err(|_| invalid())?;
    if first > last {
        return Err(invalid());
    }
    if first >= bytes {
        return Err(s3_error!(
            InvalidRequest,
            "The specified copy range is invalid for the source object size"
        ));
    }
    if last >= bytes {
        return Err(wrong(&format!("Range specified is not valid for source object of size: {bytes}")));
    }
    Ok(first..last + 1)
}

pub async fn upload_part_copy(
    door: &S3Door,
    request: S3Request<UploadPartCopyInput>,
) -> S3Result<S3Response<UploadPartCopyOutput>> {
    let scene = scene(&request)?;
    let bucket = &scene.bucket()?.bucket;
    let input = request.input;
    part_number(input.part_number)?;
    let (upload_id, upload, extra) = find(door, bucket, &input.key, &input.upload_id).await?;
    let encryption = encryption::of_part(door, &scene, scene.headers(), &extra).await?;
    let (source, object) = Source::find(door, &scene, &input.copy_source, request.extensions.get()).await?;
    let opening = encryption::of_source(door, &source.scene, scene.headers(), &object.extra).await?;
    let version = &object.version;
    source_conditions!(input).check_source(&version.etag, version.modified_ms)?;
    let range = match &input.copy_source_range {
        Some(text) => copy_range(text, version.bytes)?,
        None => 0..version.bytes,
    };
    let length = range.end - range.start;
    if length > PUT_BYTES_MAX {
        return Err(s3_error!(
            InvalidRequest,
            "The specified copy source is larger than the maximum allowable size for a copy source: 5368709120"
        ));
    }
    // With the same chunk size, a range's chunks are found again by their content: only its two ends are stored anew.
    let body =
        door.engine.copy_source(source.bucket.bucket.id, version, range, opening.map(|opening| opening.seal));
    let expected = Expected::new(&HeaderMap::new(), None, Some(upload_checksums::kept(&upload).0), None)?;
    let mut digest = expected.digest(&door.engine, Some(length));
    let seal = encryption.as_ref().map(|encryption| &encryption.seal);
    let engine = door.engine.of(bucket.id);
    let incoming = Incoming {
        body,
        length: Some(length),
        limit: PUT_BYTES_MAX,
        digest: &mut digest,
        seal,
        pool: engine.pool_for(class_of(&extra)),
        chunker: bucket.chunker,
    };
    let ingesting = Box::pin(engine.ingest(incoming, false));
    let authorize = || source.recheck(door, &scene, &input.key);
    let ingested = unless_revoked(ingesting, RECHECK_AFTER, authorize)
        .await?
        .map_err(EngineError::of_body)
        .map_err(error::engine)?;
    let Verified { md5, kept: checksum, .. } = expected.verify(digest).await?;
    source.recheck(door, &scene, &input.key).await?;
    put_part(
        door,
        bucket,
        input.key.as_bytes(),
        upload_id,
        input.part_number,
        ingested,
        md5,
        keeps_checksums(&upload, &extra).then_some(checksum.clone()),
    )
    .await?;
    let mut result = CopyPartResult {
        e_tag: Some(ETag::Strong(hex::encode(md5))),
        last_modified: Some(second(holdfast_gateway_common::clock::unix_ms())),
        ..Default::default()
    };
    set_checksum!(result, upload.checksum.is_some().then_some(&checksum));
    let mut output = UploadPartCopyOutput {
        copy_part_result: Some(result),
        copy_source_version_id: source.shown_version(&object),
        ..Default::default()
    };
    set_encryption!(output, &encryption);
    Ok(S3Response::new(output))
}
