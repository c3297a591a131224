//! Objects: put, get, head, delete.

use super::{
    S3Door,
    access::{Query, Scene, Transfer, scene},
    amended::trailing,
    attributes::{
        attribute_fields, attributes, checksum_type, etag, metadata, second, set_checksum, timestamp,
    },
    caching::{self, expires},
    conditions::{ReadConditions, check_demand, write_condition},
    digest::{Expected, Verified},
    encryption::{self, set_encryption},
    error::{self, Detailed, argument},
    extras::extra_of,
    lifecycle::{expiration, expiration_of},
    locks::hold_of,
    multipart::part_number,
    replication,
    versions::{shown_version, written_version},
};
use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt};
use holdfast_core::limits::{KEY_BYTES_MAX, PUT_BYTES_MAX};
use holdfast_gateway_bucket::{
    Action,
    classes::class_of,
    replication::{SOURCE_HEADER, source_of, status_of},
    versions::range_applies,
    xml::show_mode,
};
use holdfast_gateway_common::SMALL_BODY;
use holdfast_gateway_identity::Who;
use holdfast_gateway_pipeline::{engine::EngineError, upload::Incoming};
use holdfast_meta_raft_machine::{
    command::{NewObject, Outcome, Precondition},
    records::{Checksum, Content, Etag, Extra, Version},
};
use hyper::{
    HeaderMap, Uri,
    header::{EXPIRES, HeaderValue, IF_RANGE},
};
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        self, GetObjectInput, GetObjectOutput, HeadObjectInput, HeadObjectOutput, PutObjectInput,
        PutObjectOutput, StreamingBlob,
    },
    s3_error,
    stream::{ByteStream, RemainingLength},
};
use std::{
    ops::Range,
    pin::Pin,
    task::{Context, Poll},
};

pub async fn put_object(
    door: &S3Door,
    request: S3Request<PutObjectInput>,
) -> S3Result<S3Response<PutObjectOutput>> {
    let scene = scene(&request)?;
    let S3Request { mut input, headers, trailing_headers, uri, extensions, .. } = request;
    let bucket = scene.bucket()?;
    check_key(&input.key)?;
    refuse_unknown(&uri, &headers)?;
    refuse_version(&uri)?;
    let extra = extra_of(door, &scene, &headers, bucket, &input.key)?;
    let operation = if scene.posted().is_some() { "Post" } else { "Put" };
    let encryption = encryption::of_write(door, &scene, &headers, bucket).await?;
    let origin = (operation, extensions.get());
    let mut version = door.prepare(&scene, &input.key, origin, encryption.as_ref(), extra).await?;
    let mut condition = write_condition(input.if_match.as_ref(), input.if_none_match.as_ref())?;
    let demanded = Precondition { condition, ..Precondition::default() };
    check_demand(door, &scene, (&input.key, None), &demanded).await?;
    let attributes = attributes(attribute_fields!(input), scene.headers())?;
    let trailing_headers = trailing(trailing_headers, &extensions);
    let expected = Expected::new(&headers, input.content_md5.as_deref(), None, trailing_headers)?;
    let body = input.body.take().unwrap_or_else(empty_body);
    let length = declared_length(input.content_length, &body)?;
    let allowed = scene.posted().map_or(0..=PUT_BYTES_MAX, |posted| posted.bytes.clone());

    let body = door.while_allowed(&scene, &input.key, Transfer::Write, body, |revoked| revoked.into());
    let mut digest = expected.digest(&door.engine, length);
    let engine = door.engine.of(bucket.bucket.id);
    let incoming = Incoming {
        body,
        length,
        limit: length.unwrap_or(PUT_BYTES_MAX).min(*allowed.end()),
        digest: &mut digest,
        seal: encryption.as_ref().map(|encryption| &encryption.seal),
        pool: engine.pool_for(class_of(version.extra())),
        chunker: bucket.bucket.chunker,
    };
    let ingested = engine.ingest(incoming, true).await.map_err(error::ingesting(length))?;
    check_length(length, ingested.bytes)?;
    check_least(*allowed.start(), ingested.bytes)?;
    door.engine.metrics().body_bytes_in.inc_by(ingested.bytes);
    let Verified { md5, kept: checksum, .. } = expected.verify(digest).await?;
    if let Some(turn) = replication::turn(door, bucket, &input.key, &headers, version.extra()).await? {
        condition = turn;
    }
    door.recheck_before_commit(&scene, &input.key, Transfer::Write).await?;
    version.record_content(&ingested);
    let (etag_of, bytes) = (Etag::Md5(md5), ingested.bytes);
    let command = |content| {
        let object = NewObject {
            bytes,
            etag: etag_of,
            content,
            attributes: attributes.clone(),
            checksum: Some(checksum.clone()),
            parts: Vec::new(),
        };
        version.put(condition, object)
    };
    let outcome = door.engine.commit(ingested, command).await.map_err(error::engine)?;
    let mut output = PutObjectOutput { e_tag: Some(etag(&etag_of)), ..Default::default() };
    output.version_id = written_version(bucket.config.versioning, &outcome);
    if let Outcome::Committed(committed) = &outcome {
        output.expiration =
            expiration(bucket, &input.key, bytes, &version.extra().tags, committed.modified_ms);
    }
    set_encryption!(output, &encryption);
    output.checksum_type = Some(checksum_type(false));
    set_checksum!(output, Some(&checksum));
    Ok(S3Response::new(output))
}

/// # Errors
/// Where a form's file is smaller than its policy demands. One that is larger is refused as it comes.
fn check_least(least: u64, bytes: u64) -> S3Result<()> {
    if bytes >= least {
        return Ok(());
    }
    let refused = s3_error!(EntityTooSmall, "Your proposed upload is smaller than the minimum allowed size");
    Err(refused.detail("ProposedSize", bytes).detail("MinSizeAllowed", least))
}

/// Headers that demand what this version cannot do, or can do only in an operation of their own. To ignore them would be to
/// promise it.
const UNKNOWN_HEADERS: [&str; 3] =
    ["x-amz-object-lock-event-hold", crate::append::OFFSET, crate::rename::SOURCE];

/// # Errors
/// Where a write asks for what is not implemented, in a header, or as a subresource that s3s does not know.
pub fn refuse_unknown(uri: &Uri, headers: &HeaderMap) -> S3Result<()> {
    let unknown = |name: &str| UNKNOWN_HEADERS.iter().any(|unknown| name.starts_with(unknown));
    if let Some(name) = headers.keys().find(|name| unknown(name.as_str())) {
        return Err(s3_error!(
            NotImplemented,
            "A header you provided implies functionality that is not implemented: {name}"
        ));
    }
    let known = [
        "x-id",
        "location",
        "versionid",
        "signature",
        "awsaccesskeyid",
        "expires",
        "uploads",
        "uploadid",
        "partnumber",
        "if-match",
        "if-none-match",
    ];
    // A subresource stands alone; what has a value is said for the access log, as in S3.
    let pairs =
        uri.query().unwrap_or_default().split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    let names = pairs.filter(|(_, value)| value.is_empty()).map(|(name, _)| name);
    let strange = |name: &&str| {
        let name = name.to_ascii_lowercase();
        !name.is_empty() && !name.starts_with("x-") && !name.contains('%') && !known.contains(&name.as_str())
    };
    match names.into_iter().find(strange) {
        Some(name) => Err(s3_error!(NotImplemented, "The subresource {name} is not implemented")),
        None => Ok(()),
    }
}

/// # Errors
/// Where a version is named, which is about to be made, or named elsewhere.
pub fn refuse_version(uri: &Uri) -> S3Result<()> {
    match Query::parse(uri.query().unwrap_or_default()).get("versionId") {
        Some(_) => Err(argument("versionId", "This operation does not accept a version-id.")),
        None => Ok(()),
    }
}

/// A key up to and with its last slash.
pub fn folder_of(key: &str) -> &str {
    &key[..key.rfind('/').map_or(0, |at| at + 1)]
}

pub fn empty_body() -> StreamingBlob {
    StreamingBlob::from(s3s::Body::empty())
}

/// The body's length as the client declares it, without the framing of signed chunks.
///
/// # Errors
/// Where it is more than an upload may have.
pub fn declared_length(content_length: Option<i64>, body: &StreamingBlob) -> S3Result<Option<u64>> {
    let declared = content_length.map(|length| length.max(0) as u64);
    let length = declared.or_else(|| body.remaining_length().exact().map(|length| length as u64));
    if length.is_some_and(|length| length > PUT_BYTES_MAX) {
        return Err(s3_error!(EntityTooLarge, "Your proposed upload exceeds the maximum allowed size"));
    }
    Ok(length)
}

/// # Errors
/// Where fewer bytes came than were declared.
pub fn check_length(declared: Option<u64>, came: u64) -> S3Result<()> {
    if declared.is_some_and(|declared| declared != came) {
        return Err(error::incomplete());
    }
    Ok(())
}

/// # Errors
/// Where the key is empty or longer than S3's.
pub fn check_key(key: &str) -> S3Result<()> {
    if key.is_empty() {
        return Err(s3_error!(InvalidArgument, "User key must have a length greater than 0."));
    }
    if key.len() > KEY_BYTES_MAX {
        return Err(s3_error!(KeyTooLongError, "Your key is too long"));
    }
    Ok(())
}

/// The bytes that a read asks for: all, a range, or a part; and whether it is not all.
fn wanted(version: &Version, range: Option<&dto::Range>, part: Option<i32>) -> S3Result<(Range<u64>, bool)> {
    // A range that ends before it begins is none.
    let is_none =
        |range: &&dto::Range| matches!(range, dto::Range::Int { first, last: Some(last) } if last < first);
    match (range.filter(|range| !is_none(range)), part) {
        (Some(_), Some(_)) => {
            Err(s3_error!(InvalidRequest, "Cannot specify both Range header and partNumber query parameter"))
        }
        (Some(range), None) => match range.check(version.bytes) {
            Ok(range) => Ok((range, true)),
            Err(_) => Err(s3_error!(InvalidRange, "The requested range is not satisfiable")
                .detail("ActualObjectSize", version.bytes)
                .detail("RangeRequested", range.to_header_string())),
        },
        (None, Some(number)) => part_range(version, number).map(|range| (range, true)),
        (None, None) => Ok((0..version.bytes, false)),
    }
}

fn part_range(version: &Version, number: i32) -> S3Result<Range<u64>> {
    if version.parts.is_empty() && number == 1 {
        return Ok(0..version.bytes);
    }
    let mut start = 0;
    for (i, part) in version.parts.iter().enumerate() {
        if i as i64 + 1 == i64::from(number) {
            return Ok(start..start + part.bytes);
        }
        start += part.bytes;
    }
    let status = hyper::StatusCode::RANGE_NOT_SATISFIABLE;
    Err(error::custom("InvalidPartNumber", status, "The requested partnumber is not satisfiable")
        .detail("ActualPartCount", version.parts.len().max(1))
        .detail("PartNumberRequested", number))
}

/// The checksum of what is read, where it is known: that of the whole object, or of a part that has one of its own.
fn known_checksum<'a>(version: &'a Version, range: &Range<u64>, part: Option<i32>) -> Option<&'a Checksum> {
    let whole = version.checksum.as_ref()?;
    match part.and_then(|number| usize::try_from(number).ok()?.checked_sub(1)) {
        Some(at) if !version.parts.is_empty() => version.parts.get(at)?.checksum.as_ref(),
        Some(_) | None => (*range == (0..version.bytes)).then_some(whole),
    }
}

/// The `Cache-Control` of a read's response: the request's override, the object's own, or the default.
macro_rules! cache_control {
    ($scene:expr, $object:expr, $input:expr) => {
        ($input.response_cache_control.as_deref())
            .or($object.version.attributes.cache_control.as_deref())
            .or_else(|| caching::default_control(&$scene, $object, $input.version_id.as_deref()))
    };
}

/// Fills the fields that GET and HEAD share.
macro_rules! describe {
    ($output:expr, $scene:expr, $object:expr, $range:expr, $partial:expr, $input:expr) => {{
        let (version, extra, range) = (&$object.version, &$object.extra, &$range);
        $output.accept_ranges = Some("bytes".to_owned());
        $output.content_length = Some((range.end - range.start) as i64);
        if $partial && version.bytes > 0 {
            $output.content_range =
                Some(format!("bytes {}-{}/{}", range.start, range.end - 1, version.bytes));
        }
        $output.e_tag = Some(etag(&version.etag));
        $output.last_modified = Some(second(version.modified_ms));
        let known = &version.attributes;
        $output.cache_control = cache_control!($scene, $object, $input).map(str::to_owned);
        $output.content_disposition =
            $input.response_content_disposition.clone().or_else(|| known.content_disposition.clone());
        $output.content_encoding =
            $input.response_content_encoding.clone().or_else(|| known.content_encoding.clone());
        $output.content_language =
            $input.response_content_language.clone().or_else(|| known.content_language.clone());
        let octets = || "binary/octet-stream".to_owned();
        let kind = || known.content_type.clone().unwrap_or_else(octets);
        $output.content_type = Some($input.response_content_type.clone().unwrap_or_else(kind));
        $output.metadata = metadata(&version.attributes);
        if $input.part_number.is_some() && !version.parts.is_empty() {
            $output.parts_count = Some(version.parts.len() as i32);
        }
        $output.version_id = shown_version($scene.bucket()?.config.versioning, $object);
        $output.website_redirect_location = extra.documents.get("redirect").cloned();
        $output.storage_class = class_of(extra).map(|class| class.to_owned().into());
        $output.restore = $crate::restores::shown_restore(extra);
        $output.replication_status = status_of($scene.bucket()?, extra);
        let may = |action| $scene.may_change(action, &$input.key, extra);
        let retention = extra.retention.filter(|_| may(Action::GetObjectRetention));
        $output.object_lock_mode = retention.map(|kept| show_mode(kept.mode).to_owned().into());
        $output.object_lock_retain_until_date = retention.map(|kept| timestamp(kept.until_ms));
        $output.object_lock_legal_hold_status = hold_of(extra).filter(|_| may(Action::GetObjectLegalHold));
        let enabled =
            $input.checksum_mode.as_ref().is_some_and(|mode| mode.as_str().eq_ignore_ascii_case("ENABLED"));
        if let Some(checksum) = known_checksum(version, range, $input.part_number).filter(|_| enabled) {
            set_checksum!($output, Some(checksum));
            let is_composite = |whole: &Checksum| whole.composite_parts.is_some();
            $output.checksum_type = version.checksum.as_ref().map(|whole| checksum_type(is_composite(whole)));
        }
    }};
}

/// How many tags an object has, if any, for whoever may read them.
fn tag_count(scene: &Scene, key: &str, extra: &Extra) -> Option<i32> {
    let count = Some(extra.tags.len() as i32).filter(|count| *count > 0)?;
    scene.may_change(Action::GetObjectTagging, key, extra).then_some(count)
}

/// Evaluates the conditions of a read's input.
macro_rules! check_conditions {
    ($input:expr, $scene:expr, $object:expr, $uri:expr) => {
        ReadConditions {
            if_match: $input.if_match.as_ref(),
            if_none_match: $input.if_none_match.as_ref(),
            if_modified_since: $input.if_modified_since.as_ref(),
            if_unmodified_since: $input.if_unmodified_since.as_ref(),
        }
        .check(&$object.version.etag, $object.version.modified_ms, || {
            let control = cache_control!($scene, $object, $input);
            caching::headers(control, expires($object, $input.response_expires.as_ref(), $uri))
        })
    };
}

/// What a public object is served as is its owner's to say, and not that of whoever makes a link to it.
fn refuse_overrides(scene: &Scene, uri: &Uri) -> S3Result<()> {
    let overrides = || {
        let query = Query::parse(uri.query().unwrap_or_default());
        query.pairs().any(|(name, _)| name.starts_with("response-"))
    };
    if matches!(scene.who, Who::Anonymous) && overrides() {
        return Err(s3_error!(
            InvalidRequest,
            "Request specific response headers cannot be used for anonymous GET requests."
        ));
    }
    Ok(())
}

pub async fn get_object(
    door: &S3Door,
    request: S3Request<GetObjectInput>,
) -> S3Result<S3Response<GetObjectOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let input = request.input;
    refuse_overrides(&scene, &request.uri)?;
    input.part_number.map(part_number).transpose()?;
    let name = scene.version_name(input.version_id.as_deref())?;
    let mut again: Option<Scene> = None;
    // An object that is replaced between being resolved and being opened is resolved again.
    for _ in 0..8 {
        let current = again.as_ref().unwrap_or(&*scene);
        let object = current.found(name.is_some())?;
        let version = &object.version;
        check_conditions!(input, current, object, &request.uri)?;
        let range = input
            .range
            .as_ref()
            .filter(|_| range_applies(request.headers.get(IF_RANGE).map(HeaderValue::as_bytes), version));
        let (range, partial) = wanted(version, range, input.part_number)?;
        let encryption = encryption::of_read(door, current, &request.headers, &object.extra).await?;
        let seal = encryption.as_ref().map(|encryption| encryption.seal.clone());
        let prefetched = current.prefetched.clone();
        let reading = door.engine.content_with(bucket.bucket.id, version, range.clone(), seal, prefetched);
        let content = match reading.await {
            Err(EngineError::Gone) => {
                let key = Some((input.key.clone().into_bytes(), name));
                let (view, found) = door.look(&input.bucket, key).await?;
                // What is there now is another object, and judged like any.
                let next = scene.about(view.unwrap_or_else(|| bucket.clone()), found);
                next.may_read(&input.key, name.is_some())?;
                again = Some(next);
                continue;
            }
            other => other.map_err(error::engine)?,
        };
        let mut output = GetObjectOutput::default();
        describe!(output, current, object, range, partial, input);
        set_encryption!(output, &encryption);
        if input.version_id.is_none() {
            output.expiration = expiration_of(bucket, &input.key, object);
        }
        output.tag_count = tag_count(current, &input.key, &object.extra);
        door.engine.metrics().body_bytes_out.inc_by(range.end - range.start);
        let length = range.end - range.start;
        output.body = Some(match version.content {
            Content::Inline => StreamingBlob::from(s3s::Body::from(one_piece(content).await?)),
            Content::Segments(_) if length <= SMALL_BODY as u64 => {
                StreamingBlob::from(s3s::Body::from(copied(content, length).await?))
            }
            Content::Segments(_) => {
                let transfer = Transfer::Read { names_version: name.is_some() };
                let content =
                    door.while_allowed(&scene, &input.key, transfer, Box::pin(content), |revoked| {
                        EngineError::Body(revoked.into())
                    });
                StreamingBlob::new(Sized { inner: Box::pin(content), left: length })
            }
        });
        let mut response = S3Response::new(output);
        if let Some(expires) = expires(object, input.response_expires.as_ref(), &request.uri) {
            response.headers.insert(EXPIRES, expires);
        }
        return Ok(response);
    }
    Err(s3_error!(SlowDown, "The object was overwritten repeatedly during the request. Please try again."))
}

async fn one_piece(content: impl Stream<Item = Result<Bytes, EngineError>>) -> S3Result<Bytes> {
    let mut content = std::pin::pin!(content);
    content.next().await.transpose().map_err(error::engine).map(Option::unwrap_or_default)
}

/// All of something small, by itself: on its way to a client it holds no chunk that it is a part of, and no memory that others
/// wait for.
async fn copied(content: impl Stream<Item = Result<Bytes, EngineError>>, length: u64) -> S3Result<Bytes> {
    let mut content = std::pin::pin!(content);
    let mut whole = BytesMut::with_capacity(length as usize);
    while let Some(piece) = content.next().await {
        whole.extend_from_slice(&piece.map_err(error::engine)?);
    }
    Ok(whole.freeze())
}

/// A body that knows how much of it is left.
struct Sized<S> {
    inner: Pin<Box<S>>,
    left: u64,
}

impl<S: Stream<Item = Result<Bytes, EngineError>>> Stream for Sized<S> {
    type Item = Result<Bytes, Box<dyn std::error::Error + Send + Sync>>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.inner.as_mut().poll_next(context).map(|next| {
            next.map(|piece| match piece {
                Ok(piece) => {
                    self.left = self.left.saturating_sub(piece.len() as u64);
                    Ok(piece)
                }
                Err(EngineError::Body(error)) => {
                    tracing::info!(%error, "download aborted: the caller has lost access");
                    Err(error)
                }
                Err(error) => {
                    tracing::error!(%error, "download aborted: cannot read the object");
                    Err(error.into())
                }
            })
        })
    }
}

impl<S: Stream<Item = Result<Bytes, EngineError>>> ByteStream for Sized<S> {
    fn remaining_length(&self) -> RemainingLength {
        RemainingLength::new_exact(self.left as usize)
    }
}

pub async fn head_object(
    door: &S3Door,
    request: S3Request<HeadObjectInput>,
) -> S3Result<S3Response<HeadObjectOutput>> {
    let scene = scene(&request)?;
    refuse_overrides(&scene, &request.uri)?;
    let input = request.input;
    input.part_number.map(part_number).transpose()?;
    let object = scene.found(input.version_id.is_some())?;
    let version = &object.version;
    let with_checksum = input.checksum_mode.is_some();
    let encryption =
        encryption::of_head(door, &scene, &request.headers, &object.extra, with_checksum).await?;
    check_conditions!(input, scene, object, &request.uri)?;
    let (range, partial) = wanted(version, input.range.as_ref(), input.part_number)?;
    let mut output = HeadObjectOutput::default();
    describe!(output, scene, object, range, partial, input);
    set_encryption!(output, &encryption);
    if input.version_id.is_none() {
        output.expiration = expiration_of(scene.bucket()?, &input.key, object);
    }
    let mut response = S3Response::new(output);
    if let Some(expires) = expires(object, input.response_expires.as_ref(), &request.uri) {
        response.headers.insert(EXPIRES, expires);
    }
    if let Some(count) = tag_count(&scene, &input.key, &object.extra) {
        // s3s knows it of GET only.
        response.headers.insert("x-amz-tagging-count", HeaderValue::from(count));
    }
    if let Some(Ok(source)) = source_of(&object.extra).map(HeaderValue::from_str) {
        response.headers.insert(SOURCE_HEADER, source);
    }
    crate::import::show(&object.extra, &mut response.headers);
    if partial && version.bytes > 0 {
        response.extensions.insert(crate::http::Status(hyper::StatusCode::PARTIAL_CONTENT));
    }
    Ok(response)
}
