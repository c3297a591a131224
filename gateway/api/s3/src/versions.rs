//! Versions: their names, their listing, and whether a bucket keeps them.

use super::{
    S3Door,
    access::scene,
    attributes::{algorithm_name, checksum_type, etag, http_date, second},
    classes::classes_of,
    documents::{malformed, to_xml},
    error::{self, Detailed, argument},
    listing::{Encoding, page_size},
    minio::listing::{Described, details_of},
    restores::restores_of,
};
use crate::http::Document;
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::versions::{name_of, show};
use holdfast_meta_raft_machine::{
    ask::{Object, VersionListing},
    command::{Command, ConfigChange, Outcome, Rejection},
    list::{ListRequest, VersionItem},
    records::{VersionName, Versioning},
};
use hyper::{HeaderMap, StatusCode, header};
use s3s::{
    S3Error, S3Request, S3Response, S3Result,
    dto::{
        BucketVersioningStatus, CommonPrefix, DeleteMarkerEntry, GetBucketVersioningInput,
        GetBucketVersioningOutput, ListObjectVersionsInput, ListObjectVersionsOutput, ObjectVersion,
        PutBucketVersioningInput, PutBucketVersioningOutput,
    },
    s3_error,
    xml::{SerResult, Serialize, SerializeContent, Serializer},
};
use std::io::Write;

/// The shortest text that other stores call a version by.
const FOREIGN_LEN: usize = 20;

/// Whether another store may have called a version so. Only an imported version can have such an id.
pub fn is_foreign(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    // Words are none: ids are random, or times.
    let has_digit = text.bytes().any(|byte| byte.is_ascii_digit());
    // One in 230 of AWS's ids has no digit.
    let is_like_aws =
        text.len() == 32 && text != text.to_ascii_lowercase() && text != text.to_ascii_uppercase();
    text.len() >= FOREIGN_LEN && (has_digit || is_like_aws) && text.bytes().all(is_plain)
}

/// # Errors
/// Where it is none of ours.
pub fn parse_version(text: &str) -> S3Result<VersionName> {
    if text == "null" {
        return Ok(VersionName::Null);
    }
    let ours = text.len() == 16 && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let id = u64::from_str_radix(text, 16).ok().filter(|_| ours);
    id.map(|id| VersionName::Id(VersionId(id))).ok_or_else(|| match is_foreign(text) {
        true => error::no_such_version(),
        false => argument("versionId", "Invalid version id specified").detail("ArgumentValue", text),
    })
}

/// The version that was read, as a response names it: not where versions were never kept.
pub fn shown_version(versioning: Versioning, object: &Object) -> Option<String> {
    (versioning != Versioning::Off).then(|| show(name_of(object.version.id, &object.extra)))
}

/// The version that a write made, as its response names it.
pub fn written_version(versioning: Versioning, outcome: &Outcome) -> Option<String> {
    match (versioning, outcome) {
        (Versioning::Enabled, Outcome::Committed(committed)) => {
            Some(show(VersionName::Id(committed.version)))
        }
        _ => None,
    }
}

/// A delete marker has nothing to read.
pub fn marker_error(object: &Object, names_version: bool) -> S3Error {
    let mut headers = HeaderMap::new();
    let mut add = |name: &'static str, value: String| {
        if let Ok(value) = value.parse() {
            headers.insert(name, value);
        }
    };
    add("x-amz-delete-marker", "true".to_owned());
    add("x-amz-version-id", show(name_of(object.version.id, &object.extra)));
    let mut error = if names_version {
        add("allow", "DELETE".to_owned());
        if let Some(date) = http_date(object.version.modified_ms) {
            add(header::LAST_MODIFIED.as_str(), date);
        }
        error::custom(
            "MethodNotAllowed",
            StatusCode::METHOD_NOT_ALLOWED,
            "The specified method is not allowed against this resource.",
        )
    } else {
        super::access::no_such_key()
    };
    if names_version {
        crate::import::show(&object.extra, &mut headers);
    }
    error.set_headers(headers);
    if names_version { error.detail("ResourceType", "DeleteMarker") } else { error }
}

pub fn get_bucket_versioning(
    _door: &S3Door,
    request: S3Request<GetBucketVersioningInput>,
) -> S3Result<S3Response<GetBucketVersioningOutput>> {
    let status = match scene(&request)?.bucket()?.config.versioning {
        Versioning::Off => None,
        Versioning::Enabled => Some(BucketVersioningStatus::from_static(BucketVersioningStatus::ENABLED)),
        Versioning::Suspended => Some(BucketVersioningStatus::from_static(BucketVersioningStatus::SUSPENDED)),
    };
    Ok(S3Response::new(GetBucketVersioningOutput { status, ..Default::default() }))
}

pub async fn put_bucket_versioning(
    door: &S3Door,
    request: S3Request<PutBucketVersioningInput>,
) -> S3Result<S3Response<PutBucketVersioningOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let wanted = request.input.versioning_configuration;
    if wanted.mfa_delete.as_ref().is_some_and(|mfa| mfa.as_str() == "Enabled") || request.input.mfa.is_some()
    {
        return Err(s3_error!(NotImplemented, "MFA delete is not supported"));
    }
    let versioning = match wanted.status.as_ref().map(BucketVersioningStatus::as_str) {
        Some(BucketVersioningStatus::ENABLED) => Versioning::Enabled,
        Some(BucketVersioningStatus::SUSPENDED) => Versioning::Suspended,
        Some(_) => return Err(malformed()),
        None => {
            return Err(s3_error!(
                IllegalVersioningConfigurationException,
                "The Versioning element must be specified"
            ));
        }
    };
    if versioning != Versioning::Enabled && !bucket.replication.is_empty() {
        return Err(s3_error!(
            InvalidBucketState,
            "A replication configuration is present on this bucket, so the versioning state cannot be changed."
        ));
    }
    let change = ConfigChange::Versioning(versioning);
    let configured = door.engine.run(Command::ConfigureBucket { bucket: bucket.bucket.id, change }).await;
    let refused = s3_error!(
        InvalidBucketState,
        "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed."
    );
    configured.map_err(error::expecting(&Rejection::BucketState, refused))?;
    Ok(S3Response::new(PutBucketVersioningOutput::default()))
}

/// A page of versions as S3 writes it. s3s would write all delete markers first, and clients tell from the order which is the newer.
struct VersionsPage {
    head: ListObjectVersionsOutput,
    entries: Vec<Entry>,
    prefixes: Vec<CommonPrefix>,
}

enum Entry {
    Version(Described<ObjectVersion>),
    Marker(DeleteMarkerEntry),
}

impl Serialize for VersionsPage {
    fn serialize<W: Write>(&self, writer: &mut Serializer<W>) -> SerResult {
        writer.decl()?;
        writer.element_with_ns("ListVersionsResult", "http://s3.amazonaws.com/doc/2006-03-01/", |writer| {
            self.head.serialize_content(writer)?;
            for entry in &self.entries {
                match entry {
                    Entry::Version(version) => writer.content("Version", version)?,
                    Entry::Marker(marker) => writer.content("DeleteMarker", marker)?,
                }
            }
            writer.flattened_list("CommonPrefixes", &self.prefixes)
        })
    }
}

pub async fn list_object_versions(
    door: &S3Door,
    request: S3Request<ListObjectVersionsInput>,
) -> S3Result<S3Response<ListObjectVersionsOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let input = request.input;
    let encoding = Encoding::new(input.encoding_type.as_ref())?;
    let max = page_size("max-keys", input.max_keys)?;
    let delimiter = input.delimiter.filter(|delimiter| !delimiter.is_empty());
    let key_marker = input.key_marker.filter(|marker| !marker.is_empty());
    let version_marker = input.version_id_marker.filter(|marker| !marker.is_empty());
    if let (Some(marker), None) = (&version_marker, &key_marker) {
        let message = "A version-id marker cannot be specified without a key marker.";
        return Err(argument("version-id-marker", message).detail("ArgumentValue", marker));
    }
    let wanted = ListRequest {
        prefix: input.prefix.clone().unwrap_or_default().into_bytes(),
        delimiter: delimiter.clone().unwrap_or_default().into_bytes(),
        after: key_marker.clone().unwrap_or_default().into_bytes(),
        max,
    };
    let after = version_marker.as_deref().map(parse_version).transpose()?;
    let page = door.ask_as(&scene, VersionListing { bucket: bucket.bucket.id, wanted, after }).await?;
    let shown = page.items.iter().filter_map(|item| match item {
        VersionItem::Version(shown) => Some((shown.key.clone(), Some(shown.name))),
        VersionItem::CommonPrefix(_) => None,
    });
    let mut classes = classes_of(door, bucket, shown.clone()).await?;
    let also = input.optional_object_attributes.as_ref();
    let mut details = Box::pin(details_of(door, &scene, shown.clone())).await?;
    let mut restores = restores_of(door, bucket, also, shown).await?;
    let (mut entries, mut prefixes) = (Vec::new(), Vec::new());
    let mut next = (None, None);
    for item in page.items {
        match item {
            VersionItem::CommonPrefix(prefix) => {
                next = (Some(encoding.bytes(&prefix)), None);
                prefixes.push(CommonPrefix { prefix: Some(encoding.bytes(&prefix)) });
            }
            VersionItem::Version(version) => {
                next = (Some(encoding.bytes(&version.key)), Some(show(version.name)));
                let owner = Some(door.shown_owner(&version.owner));
                let (class, restore_status) = (classes.take(), restores.next().flatten());
                let details = details.next().unwrap_or_default();
                if version.marker {
                    entries.push(Entry::Marker(DeleteMarkerEntry {
                        is_latest: Some(version.latest),
                        key: Some(encoding.bytes(&version.key)),
                        last_modified: Some(second(version.modified_ms)),
                        owner,
                        version_id: Some(show(version.name)),
                    }));
                    continue;
                }
                let described = ObjectVersion {
                    checksum_algorithm: version
                        .checksum
                        .map(|(algorithm, _)| vec![algorithm_name(algorithm)]),
                    checksum_type: version.checksum.map(|(_, composite)| checksum_type(composite)),
                    e_tag: Some(etag(&version.etag)),
                    is_latest: Some(version.latest),
                    key: Some(encoding.bytes(&version.key)),
                    last_modified: Some(second(version.modified_ms)),
                    owner,
                    restore_status,
                    size: Some(version.bytes as i64),
                    storage_class: Some(class.into()),
                    version_id: Some(show(version.name)),
                };
                entries.push(Entry::Version(Described(described, details)));
            }
        }
    }
    let (next_key, next_version) = if page.truncated { next } else { (None, None) };
    let head = ListObjectVersionsOutput {
        name: Some(input.bucket),
        prefix: Some(encoding.text(input.prefix.as_deref().unwrap_or_default())),
        delimiter: encoding.option(delimiter.as_ref()),
        key_marker: Some(encoding.text(key_marker.as_deref().unwrap_or_default())),
        version_id_marker: Some(version_marker.unwrap_or_default()),
        max_keys: Some(max as i32),
        is_truncated: Some(page.truncated),
        next_key_marker: next_key,
        next_version_id_marker: next_version,
        encoding_type: input.encoding_type,
        ..Default::default()
    };
    let mut response = S3Response::new(ListObjectVersionsOutput::default());
    response.extensions.insert(Document(to_xml(&VersionsPage { head, entries, prefixes })?));
    Ok(response)
}
