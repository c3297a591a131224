//! Multipart uploads.

use super::{
    S3Door,
    access::{Scene, Transfer, scene},
    amended::trailing,
    attributes::{
        algorithm_name, attribute_fields, attributes, checksum_type, etag, parse_etag, second, set_checksum,
    },
    conditions::{check_demand, write_condition},
    digest::{Expected, Verified},
    documents::malformed,
    encryption::{self, set_encryption},
    error::{self, Detailed, argument},
    extras::extra_of,
    lifecycle::{expiration, expiration_of, given_up},
    listing::{Encoding, page_size},
    objects::{check_key, check_length, declared_length, empty_body, refuse_unknown, refuse_version},
    replication, upload_checksums,
    versions::{shown_version, written_version},
};
use holdfast_core::{
    ids::UploadId,
    limits::{PARTS_MAX, PUT_BYTES_MAX},
};
use holdfast_gateway_bucket::{
    Action,
    classes::class_of,
    encryption::{Encryption, Told},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::Who;
use holdfast_gateway_md5::Md5;
use holdfast_gateway_pipeline::{
    engine::{EngineError, new_upload_id},
    upload::{Incoming, Ingested},
};
use holdfast_meta_raft_machine::{
    ask::{LookedUp, OwnedUploadsAfter, PartsOf, UploadShown, UploadWith, UploadsShown},
    command::{Command, Condition, NamedPart, NewContent, Outcome, Precondition, Rejection},
    records::{Bucket, Checksum, Etag, Extra, INITIATOR, Part, Upload},
};
use holdfast_meta_raft_server::MetaError;
use hyper::StatusCode;
use s3s::{
    S3Error, S3ErrorCode, S3Request, S3Response, S3Result,
    dto::{
        self, AbortMultipartUploadInput, AbortMultipartUploadOutput, CompleteMultipartUploadInput,
        CompleteMultipartUploadOutput, CreateMultipartUploadInput, CreateMultipartUploadOutput, ETag,
        Initiator, ListMultipartUploadsInput, ListMultipartUploadsOutput, ListPartsInput, ListPartsOutput,
        MultipartUpload, StorageClass, UploadPartInput, UploadPartOutput,
    },
    s3_error,
};
use std::collections::BTreeMap;

/// # Errors
/// Where it is no id of ours, and so no upload's.
pub fn parse_upload_id(text: &str) -> S3Result<UploadId> {
    UploadId::from_hex(text).ok_or_else(|| error::rejection(&Rejection::NoSuchUpload))
}

/// An upload in progress, with what its version will have.
///
/// # Errors
/// Where there is none.
pub async fn find(
    door: &S3Door,
    bucket: &Bucket,
    key: &str,
    id: &str,
) -> S3Result<(UploadId, Upload, Extra)> {
    let id = parse_upload_id(id)?;
    let key = key.as_bytes().to_vec();
    let found = door.ask(UploadWith { bucket: bucket.id, key, id }).await?;
    let found = found.map(|(upload, extra)| (id, upload, extra));
    found.ok_or_else(|| error::rejection(&Rejection::NoSuchUpload))
}

/// [`find`], for a caller who may do `action` to the upload.
///
/// # Errors
/// Where it may not, or there is none.
async fn find_to(
    door: &S3Door,
    scene: &Scene,
    (key, id): (&str, &str),
    action: Action,
) -> S3Result<(UploadId, Upload, Extra)> {
    let found = find(door, &scene.bucket()?.bucket, key, id).await;
    if found.as_ref().is_err_and(|failed| *failed.code() != S3ErrorCode::NoSuchUpload) {
        return found;
    }
    match scene.may_to_upload(action, key, found.as_ref().ok().map(|(.., extra)| extra)) {
        true => found,
        false => Err(error::denied()),
    }
}

pub async fn create_multipart_upload(
    door: &S3Door,
    request: S3Request<CreateMultipartUploadInput>,
) -> S3Result<S3Response<CreateMultipartUploadOutput>> {
    refuse_unknown(&request.uri, &request.headers)?;
    refuse_version(&request.uri)?;
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let mut input = request.input;
    check_key(&input.key)?;
    let mut extra = extra_of(door, &scene, &request.headers, bucket, &input.key)?;
    let encryption = encryption::of_write(door, &scene, &request.headers, bucket).await?;
    if let Who::User(_) = &scene.who
        && let Some(arn) = scene.who.arn()
    {
        extra.documents.insert(INITIATOR.to_owned(), arn.to_owned());
    }
    let origin = ("Put", request.extensions.get());
    let version = door.prepare(&scene, &input.key, origin, encryption.as_ref(), extra).await?;
    let checksum = upload_checksums::asked_for(&input)?;
    let attributes = attributes(attribute_fields!(input), scene.headers())?;
    let id = new_upload_id();
    door.run(version.start_upload(id, attributes, checksum)).await?;
    let (abort_date, abort_rule_id) = given_up(bucket, &input.key, unix_ms()).unzip();
    let mut output = CreateMultipartUploadOutput {
        abort_date,
        abort_rule_id,
        bucket: Some(input.bucket),
        key: Some(input.key),
        upload_id: Some(id.to_string()),
        checksum_algorithm: checksum.map(|(algorithm, _)| algorithm_name(algorithm)),
        checksum_type: checksum.map(|(_, composite)| checksum_type(composite)),
        ..Default::default()
    };
    set_encryption!(output, &encryption);
    Ok(S3Response::new(output))
}

/// # Errors
/// Where it is none of S3's.
pub fn part_number(number: i32) -> S3Result<u16> {
    u16::try_from(number).ok().filter(|number| (1..=PARTS_MAX).contains(number)).ok_or_else(|| {
        let message = format_args!("Part number must be an integer between 1 and {PARTS_MAX}, inclusive");
        argument("partNumber", message).detail("ArgumentValue", number)
    })
}

pub async fn upload_part(
    door: &S3Door,
    request: S3Request<UploadPartInput>,
) -> S3Result<S3Response<UploadPartOutput>> {
    let scene = scene(&request)?;
    let bucket = &scene.bucket()?.bucket;
    let S3Request { mut input, headers, trailing_headers, extensions, .. } = request;
    let trailing_headers = trailing(trailing_headers, &extensions);
    part_number(input.part_number)?;
    let (id, upload, extra) = find(door, bucket, &input.key, &input.upload_id).await?;
    let encryption = encryption::of_part(door, &scene, &headers, &extra).await?;
    let wanted = Some(upload_checksums::kept(&upload).0);
    let expected = Expected::new(&headers, input.content_md5.as_deref(), wanted, trailing_headers)?;
    upload_checksums::check_part(&upload, expected.given())?;
    let is_told = expected.given().is_some() || upload.checksum.is_some();
    let is_kept = is_told || keeps_checksums(&upload, &extra);
    let body = input.body.take().unwrap_or_else(empty_body);
    let length = declared_length(input.content_length, &body)?;
    let body = door.while_allowed(&scene, &input.key, Transfer::Write, body, |revoked| revoked.into());
    let mut digest = expected.digest(&door.engine, length);
    let engine = door.engine.of(bucket.id);
    let incoming = Incoming {
        body,
        length,
        limit: length.unwrap_or(PUT_BYTES_MAX).min(PUT_BYTES_MAX),
        digest: &mut digest,
        seal: encryption.as_ref().map(|encryption| &encryption.seal),
        pool: engine.pool_for(class_of(&extra)),
        chunker: bucket.chunker,
    };
    let ingested = engine.ingest(incoming, false).await.map_err(error::ingesting(length))?;
    check_length(length, ingested.bytes)?;
    door.engine.metrics().body_bytes_in.inc_by(ingested.bytes);
    let Verified { md5, shown, kept } = expected.verify(digest).await?;
    let kept = is_kept.then_some(kept);
    door.recheck_before_commit(&scene, &input.key, Transfer::Write).await?;
    put_part(door, bucket, input.key.as_bytes(), id, input.part_number, ingested, md5, kept).await?;
    let mut output = UploadPartOutput { e_tag: Some(ETag::Strong(hex::encode(md5))), ..Default::default() };
    set_encryption!(output, &encryption);
    // Programs name with a part what they are told of it, and S3 knows no checksums of parts where none was asked for.
    set_checksum!(output, is_told.then_some(&shown));
    Ok(S3Response::new(output))
}

/// Whether parts have checksums that nobody gave. Under a client's key they have none: one that was asked for is what makes the
/// upload's completion need that key, which older SDKs cannot send there.
pub fn keeps_checksums(upload: &Upload, extra: &Extra) -> bool {
    upload.checksum.is_some() || !Encryption::is_by_client(extra)
}

/// Commits a part.
#[expect(clippy::too_many_arguments, reason = "the part's own fields")]
pub async fn put_part(
    door: &S3Door,
    bucket: &Bucket,
    key: &[u8],
    id: UploadId,
    number: i32,
    ingested: Ingested,
    md5: [u8; 16],
    checksum: Option<Checksum>,
) -> S3Result<()> {
    let number = part_number(number)?;
    let bytes = ingested.bytes;
    let command = |content| Command::PutPart {
        bucket: bucket.id,
        key: key.to_vec(),
        id,
        number,
        bytes,
        md5,
        checksum: checksum.clone(),
        segments: match content {
            NewContent::Segments(segments) => segments,
            NewContent::Inline(_) => Vec::new(),
        },
    };
    door.engine.commit(ingested, command).await.map_err(error::engine)?;
    Ok(())
}

pub async fn list_parts(
    door: &S3Door,
    request: S3Request<ListPartsInput>,
) -> S3Result<S3Response<ListPartsOutput>> {
    let scene = scene(&request)?;
    let input = request.input;
    let wanted = (&*input.key, &*input.upload_id);
    let (id, upload, extra) = find_to(door, &scene, wanted, Action::ListMultipartUploadParts).await?;
    let max = page_size("max-parts", input.max_parts)?;
    let after = input.part_number_marker.unwrap_or(0);
    if after < 0 {
        return Err(argument(
            "part-number-marker",
            "Argument part-number-marker must be an integer between 0 and 2147483647",
        ));
    }
    let parts = door.ask_in(scene.bucket()?.bucket.id, PartsOf { id }).await?;
    let mut wanted = parts.into_iter().filter(|(number, _)| i32::from(*number) > after).peekable();
    let page: Vec<(u16, Part)> = wanted.by_ref().take(max).collect();
    let truncated = max > 0 && wanted.peek().is_some();
    let part = |(number, part): &(u16, Part)| {
        let mut output = dto::Part {
            e_tag: Some(ETag::Strong(hex::encode(part.md5))),
            last_modified: Some(second(part.modified_ms)),
            part_number: Some(i32::from(*number)),
            size: Some(part.bytes as i64),
            ..Default::default()
        };
        if upload.checksum.is_some() {
            set_checksum!(output, &part.checksum);
        }
        output
    };
    let (abort_date, abort_rule_id) = given_up(scene.bucket()?, &input.key, upload.created_ms).unzip();
    Ok(S3Response::new(ListPartsOutput {
        abort_date,
        abort_rule_id,
        bucket: Some(input.bucket),
        key: Some(input.key),
        upload_id: Some(input.upload_id),
        checksum_algorithm: upload.checksum.map(|(algorithm, _)| algorithm_name(algorithm)),
        checksum_type: upload.checksum.map(|(_, composite)| checksum_type(composite)),
        is_truncated: Some(truncated),
        max_parts: Some(max as i32),
        part_number_marker: Some(after),
        next_part_number_marker: Some(page.last().map_or(0, |(number, _)| i32::from(*number))),
        parts: Some(page.iter().map(part).collect()),
        initiator: Some(initiator(door, &extra.owner)),
        owner: Some(door.shown_owner(&extra.owner)),
        storage_class: Some(class_of(&extra).unwrap_or(StorageClass::STANDARD).to_owned().into()),
        ..Default::default()
    }))
}

async fn uploads_page(
    door: &S3Door,
    bucket: &Bucket,
    after: Option<(Vec<u8>, UploadId)>,
) -> S3Result<Vec<UploadShown>> {
    let question = UploadsShown { bucket: bucket.id, after: after.clone(), limit: 1000 };
    match door.engine.meta().ask(question).await {
        // A member of the version before.
        Err(MetaError::Refused(_)) => {
            let shown = |(key, id, upload, owner)| {
                UploadShown::new((key, id, upload), Extra { owner, ..Extra::default() })
            };
            let page = door.ask(OwnedUploadsAfter { bucket: bucket.id, after, limit: 1000 }).await?;
            Ok(page.into_iter().map(shown).collect())
        }
        other => other.map_err(|failed| error::engine(failed.into())),
    }
}

fn initiator(door: &S3Door, canonical: &str) -> Initiator {
    let dto::Owner { display_name, id } = door.shown_owner(canonical);
    Initiator { display_name, id }
}

pub async fn list_multipart_uploads(
    door: &S3Door,
    request: S3Request<ListMultipartUploadsInput>,
) -> S3Result<S3Response<ListMultipartUploadsOutput>> {
    let scene = scene(&request)?;
    let bucket = &scene.bucket()?.bucket;
    let input = request.input;
    let encoding = Encoding::new(input.encoding_type.as_ref())?;
    let max = page_size("max-uploads", input.max_uploads)?;
    let prefix = input.prefix.clone().unwrap_or_default().into_bytes();
    let delimiter = input.delimiter.clone().filter(|delimiter| !delimiter.is_empty());
    let key_marker = input.key_marker.clone().unwrap_or_default();
    // Without an upload's id, the whole key has been seen; without a key, it says nothing.
    let id_marker = match input.upload_id_marker.as_deref().filter(|id| !id.is_empty()) {
        Some(id) if !key_marker.is_empty() => {
            let invalid =
                || argument("upload-id-marker", "Invalid uploadId marker").detail("ArgumentValue", id);
            UploadId::from_hex(id).ok_or_else(invalid)?
        }
        Some(_) | None => UploadId([0xff; 16]),
    };
    let after = (!key_marker.is_empty()).then_some((key_marker.as_bytes(), id_marker));
    let (mut uploads, mut prefixes) = (Vec::new(), Vec::<String>::new());
    // No upload has the lowest id.
    let first = (prefix.clone(), UploadId([0; 16]));
    let mut cursor = after.map(|(key, id)| (key.to_vec(), id)).max(Some(first));
    let mut last: Option<(Vec<u8>, UploadId)> = None;
    let mut truncated = false;
    'pages: loop {
        let page = uploads_page(door, bucket, cursor.take()).await?;
        let Some(UploadShown { key, id, .. }) = page.last() else { break };
        cursor = Some((key.clone(), *id));
        for UploadShown { key, id, created_ms, checksum, owner, class } in page {
            if !key.starts_with(&prefix) {
                break 'pages;
            }
            if scene.is_closed(&key) {
                continue;
            }
            let common = delimiter.as_ref().and_then(|delimiter| {
                let rest = String::from_utf8_lossy(&key[prefix.len()..]).into_owned();
                let at = rest.find(delimiter.as_str())?;
                Some(String::from_utf8_lossy(&prefix).into_owned() + &rest[..at + delimiter.len()])
            });
            if common.as_ref().is_some_and(|common| prefixes.last() == Some(common) || *common <= key_marker)
            {
                last = Some((key, id));
                continue;
            }
            if uploads.len() + prefixes.len() == max {
                truncated = max > 0;
                break 'pages;
            }
            match common {
                Some(common) => prefixes.push(common),
                None => uploads.push(MultipartUpload {
                    checksum_algorithm: checksum.map(|(algorithm, _)| algorithm_name(algorithm)),
                    checksum_type: checksum.map(|(_, composite)| checksum_type(composite)),
                    initiated: Some(second(created_ms)),
                    key: Some(encoding.bytes(&key)),
                    initiator: Some(initiator(door, &owner)),
                    owner: Some(door.shown_owner(&owner)),
                    storage_class: Some(class.unwrap_or_else(|| StorageClass::STANDARD.to_owned()).into()),
                    upload_id: Some(id.to_string()),
                }),
            }
            last = Some((key, id));
        }
    }
    // Where nothing follows, the last upload is named.
    let shown =
        uploads.last().and_then(|upload: &MultipartUpload| upload.key.clone().zip(upload.upload_id.clone()));
    let next = last.filter(|_| truncated).map(|(key, id)| (encoding.bytes(&key), id.to_string()));
    let (next_key_marker, next_upload_id_marker) = next.or(shown).unwrap_or_default();
    let common_prefixes =
        prefixes.iter().map(|prefix| dto::CommonPrefix { prefix: Some(encoding.text(prefix)) });
    Ok(S3Response::new(ListMultipartUploadsOutput {
        bucket: Some(input.bucket),
        key_marker: Some(encoding.text(&key_marker)),
        upload_id_marker: Some(input.upload_id_marker.filter(|_| !key_marker.is_empty()).unwrap_or_default()),
        next_key_marker: Some(next_key_marker),
        next_upload_id_marker: Some(next_upload_id_marker),
        delimiter: encoding.option(delimiter.as_ref()),
        prefix: encoding.option(input.prefix.as_ref()),
        encoding_type: input.encoding_type,
        max_uploads: Some(max as i32),
        is_truncated: Some(truncated),
        common_prefixes: Some(common_prefixes.collect()),
        uploads: Some(uploads),
        ..Default::default()
    }))
}

/// The parts that a client names, with what they say of them.
fn named_parts(input: &CompleteMultipartUploadInput) -> S3Result<Vec<NamedPart>> {
    let parts =
        input.multipart_upload.as_ref().and_then(|upload| upload.parts.as_deref()).unwrap_or_default();
    if parts.is_empty() || parts.len() > usize::from(PARTS_MAX) {
        return Err(malformed());
    }
    parts
        .iter()
        .map(|part| {
            let number = part_number(part.part_number.ok_or_else(malformed)?)?;
            match part.e_tag.as_ref().and_then(|etag| parse_etag(etag.value())) {
                Some(Etag::Md5(md5)) => Ok(NamedPart { number, md5 }),
                _ if part.e_tag.is_none() => Err(malformed()),
                _ => Err(error::rejection(&Rejection::InvalidPart(number))),
            }
        })
        .collect()
}

/// # Errors
/// Where the parts are not as long together as the client says.
fn check_size(declared: Option<i64>, bytes: u64) -> S3Result<()> {
    match declared {
        None => Ok(()),
        Some(declared) if declared < 0 => Err(s3_error!(
            InvalidRequest,
            "Value for x-amz-mp-object-size header is less than zero: '{declared}'"
        )),
        Some(declared) if declared as u64 != bytes => Err(s3_error!(
            InvalidRequest,
            "The provided 'x-amz-mp-object-size' header value {declared} does not match what was computed: {bytes}"
        )),
        Some(_) => Ok(()),
    }
}

pub async fn complete_multipart_upload(
    door: &S3Door,
    request: S3Request<CompleteMultipartUploadInput>,
) -> S3Result<S3Response<CompleteMultipartUploadOutput>> {
    let scene = scene(&request)?;
    let view = scene.bucket()?;
    let bucket = &view.bucket;
    let input = request.input;
    if UploadId::from_hex(&input.upload_id).is_none() {
        return Err(error::rejection(&Rejection::NoSuchUpload));
    }
    door.recheck_before_commit(&scene, &input.key, Transfer::Write).await?;
    let named = named_parts(&input)?;
    let condition = write_condition(input.if_match.as_ref(), input.if_none_match.as_ref())?;
    let demanded = Precondition { condition, ..Precondition::default() };
    check_demand(door, &scene, (&input.key, None), &demanded).await?;
    let mut all_md5 = Md5::default();
    named.iter().for_each(|part| all_md5.update(&part.md5));
    let whole = Etag::Multipart { md5: all_md5.finish(), parts: named.len() as u16 };

    let (id, upload, extra) = match find(door, bucket, &input.key, &input.upload_id).await {
        Ok(found) => found,
        Err(missing) => return repeated(door, &scene, &input, &whole).await.ok_or(missing),
    };
    let stored: BTreeMap<u16, Part> = door.ask_in(bucket.id, PartsOf { id }).await?.into_iter().collect();
    encryption::check_completion(door, &scene, &extra, upload.checksum.is_some()).await?;
    refuse_overtaken(door, &input, condition, &upload).await?;
    let turn = replication::turn(door, view, &input.key, &request.headers, &extra).await?;
    let condition = turn.unwrap_or(condition);
    let parts: Vec<&Part> = named.iter().filter_map(|part| stored.get(&part.number)).collect();
    check_size(input.mpu_object_size, parts.iter().map(|part| part.bytes).sum())?;
    // Where a part is missing, the metadata says so.
    let checksum = match parts.len() == named.len() {
        true => upload_checksums::of_object(&upload, &parts),
        false => None,
    };
    upload_checksums::check_completion(&request.headers, &input, &upload, &stored, checksum.as_ref())?;
    let command = Command::CompleteUpload {
        bucket: bucket.id,
        key: input.key.clone().into_bytes(),
        id,
        condition,
        parts: named,
        etag: whole,
        checksum: checksum.clone(),
    };
    let done = door.engine.run(command).await.map_err(|failed| named_part(failed, &input, &stored));
    match done {
        Ok(outcome) => {
            let mut output = completed(&scene, &input, &whole, checksum.as_ref());
            output.version_id = written_version(view.config.versioning, &outcome);
            if let Outcome::Committed(done) = &outcome {
                let bytes = parts.iter().map(|part| part.bytes).sum();
                output.expiration = expiration(view, &input.key, bytes, &extra.tags, done.modified_ms);
            }
            show_encryption(&mut output, &extra);
            let mut response = S3Response::new(output);
            // s3s has no place here for what is said of a client's key, which was the right one.
            for name in [
                "x-amz-server-side-encryption-customer-algorithm",
                "x-amz-server-side-encryption-customer-key-md5",
            ] {
                let said = scene.headers().get(name).cloned();
                said.map(|value| response.headers.insert(name, value));
            }
            Ok(response)
        }
        // Another completion of the same upload was first.
        Err(failed) => repeated(door, &scene, &input, &whole).await.ok_or(failed),
    }
}

/// Which part a completion is refused for.
fn named_part(
    failed: EngineError,
    input: &CompleteMultipartUploadInput,
    stored: &BTreeMap<u16, Part>,
) -> S3Error {
    let EngineError::Rejected(Rejection::InvalidPart(number) | Rejection::PartTooSmall(number)) = failed
    else {
        return error::engine(failed);
    };
    let too_small = matches!(failed, EngineError::Rejected(Rejection::PartTooSmall(_)));
    let parts = input.multipart_upload.iter().flat_map(|upload| upload.parts.iter().flatten());
    let named = parts.into_iter().find(|part| part.part_number == Some(i32::from(number)));
    let refused = error::engine(failed);
    let refused = match named.and_then(|part| part.e_tag.as_ref()) {
        Some(tag) => refused.detail("ETag", tag.value()),
        None => refused,
    };
    match stored.get(&number).filter(|_| too_small) {
        Some(part) => refused.detail("ProposedSize", part.bytes),
        None => refused,
    }
}

/// Refuses a completion under a condition whose key was written since the upload began: S3 has whoever demands something of
/// a key begin again then.
async fn refuse_overtaken(
    door: &S3Door,
    input: &CompleteMultipartUploadInput,
    condition: Condition,
    upload: &Upload,
) -> S3Result<()> {
    if !matches!(condition, Condition::Matches(_) | Condition::Present) {
        return Ok(());
    }
    let (_, found) = door.look(&input.bucket, Some((input.key.as_bytes().to_vec(), None))).await?;
    let LookedUp::Found(object) = found else { return Ok(()) };
    let matches = !matches!(condition, Condition::Matches(tag) if tag != object.version.etag);
    match matches && object.version.modified_ms > upload.created_ms {
        true => Err(error::custom(
            "ConditionalRequestConflict",
            StatusCode::CONFLICT,
            "The conditional request cannot succeed due to a conflicting operation against this resource.",
        )
        .detail("Condition", "If-Match")
        .detail("Key", &input.key)),
        false => Ok(()),
    }
}

/// Says how the object is encrypted, by its own word: the answer needs no key.
fn show_encryption(output: &mut CompleteMultipartUploadOutput, extra: &Extra) {
    if let Some(told) = Told::of(extra) {
        output.server_side_encryption = told.method();
        output.ssekms_key_id = told.kms_key();
        output.bucket_key_enabled = told.bucket_key();
    }
}

fn completed(
    scene: &Scene,
    input: &CompleteMultipartUploadInput,
    whole: &Etag,
    checksum: Option<&Checksum>,
) -> CompleteMultipartUploadOutput {
    let mut output = CompleteMultipartUploadOutput {
        bucket: Some(input.bucket.clone()),
        key: Some(input.key.clone()),
        e_tag: Some(etag(whole)),
        location: Some(scene.address(&input.bucket, &input.key)),
        ..Default::default()
    };
    set_checksum!(output, checksum);
    output.checksum_type = checksum.map(|sum| checksum_type(sum.composite_parts.is_some()));
    output
}

/// The answer to a completion that was carried out before.
async fn repeated(
    door: &S3Door,
    scene: &Scene,
    input: &CompleteMultipartUploadInput,
    whole: &Etag,
) -> Option<S3Response<CompleteMultipartUploadOutput>> {
    let id = UploadId::from_hex(&input.upload_id)?;
    let view = scene.bucket().ok()?;
    let versioning = view.config.versioning;
    let (_, found) = door.look(&input.bucket, Some((input.key.as_bytes().to_vec(), None))).await.ok()?;
    let LookedUp::Found(object) = found else { return None };
    let version = &object.version;
    let same = version.upload == Some(id) && version.etag == *whole;
    same.then(|| {
        let mut output = completed(scene, input, whole, version.checksum.as_ref());
        output.version_id = shown_version(versioning, &object);
        output.expiration = expiration_of(view, &input.key, &object);
        show_encryption(&mut output, &object.extra);
        S3Response::new(output)
    })
}

pub async fn abort_multipart_upload(
    door: &S3Door,
    request: S3Request<AbortMultipartUploadInput>,
) -> S3Result<S3Response<AbortMultipartUploadOutput>> {
    let scene = scene(&request)?;
    let bucket = &scene.bucket()?.bucket;
    let input = request.input;
    let wanted = (&*input.key, &*input.upload_id);
    let (id, upload, _) = find_to(door, &scene, wanted, Action::AbortMultipartUpload).await?;
    if input.if_match_initiated_time.is_some_and(|wanted| wanted != second(upload.created_ms)) {
        return Err(crate::conditions::failed().detail("Condition", "x-amz-if-match-initiated-time"));
    }
    door.run(Command::AbortUpload { bucket: bucket.id, key: input.key.into_bytes(), id }).await?;
    Ok(S3Response::new(AbortMultipartUploadOutput::default()))
}
