//! `metadata=true` adds each object's metadata and tags to a listing.

use crate::{Query, S3Door, access::Scene, error};
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_gateway_bucket::{Action, auth::Grant, events::minio::user_metadata};
use holdfast_meta_raft_machine::{ask::LookedUp, records::VersionName};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::{
    S3Result,
    dto::{CommonPrefix, ListObjectsV2Output, Object},
    xml::{SerResult, Serialize, SerializeContent, Serializer},
};
use std::io::Write;

/// Lookups at once. A gateway sends concurrent ones to the metadata service in one call.
const LOOKUPS: usize = 64;

const TAG: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

pub fn is_wanted(query: &Query) -> bool {
    query.get("metadata") == Some("true")
}

#[derive(Default)]
pub struct Details {
    metadata: Vec<(String, String)>,
    /// As in the header `x-amz-tagging`.
    tags: String,
}

/// An entry of a listing.
pub struct Described<T>(pub T, pub Details);

impl<T: SerializeContent> SerializeContent for Described<T> {
    fn serialize_content<W: Write>(&self, writer: &mut Serializer<W>) -> SerResult {
        let Self(entry, Details { metadata, tags }) = self;
        entry.serialize_content(writer)?;
        if !metadata.is_empty() {
            writer.element("UserMetadata", |writer| {
                metadata.iter().try_for_each(|(name, value)| writer.content(name, value))
            })?;
        }
        if tags.is_empty() { Ok(()) } else { writer.content("UserTags", tags) }
    }
}

pub struct DescribedPage {
    pub head: ListObjectsV2Output,
    pub objects: Vec<Described<Object>>,
    pub prefixes: Vec<CommonPrefix>,
}

impl Serialize for DescribedPage {
    fn serialize<W: Write>(&self, writer: &mut Serializer<W>) -> SerResult {
        writer.decl()?;
        writer.element_with_ns("ListBucketResult", "http://s3.amazonaws.com/doc/2006-03-01/", |writer| {
            self.head.serialize_content(writer)?;
            writer.flattened_list("Contents", &self.objects)?;
            writer.flattened_list("CommonPrefixes", &self.prefixes)
        })
    }
}

/// As in MinIO, what the caller may not read is left out. But a clean-up would take such an object for one without tags. So
/// the rights to read and to delete it imply the right to its tags, and a caller who can only clean up is refused.
fn details(scene: &Scene, key: &str, names_version: bool, found: &LookedUp) -> S3Result<Details> {
    let LookedUp::Found(object) = found else { return Ok(Details::default()) };
    let (attributes, extra) = (&object.version.attributes, &object.extra);
    let [read, read_tags] = match names_version {
        true => [Action::GetObjectVersion, Action::GetObjectVersionTagging],
        false => [Action::GetObject, Action::GetObjectTagging],
    };
    let may_delete = scene.may_delete(key, false) || (names_version && scene.may_delete(key, true));
    let is_cleaner = may_delete && !scene.may_write(key);
    let may_read = scene.is_allowed(read, Grant::Read, Some(key), Some(extra));
    if !may_read && is_cleaner && !attributes.user.is_empty() {
        return Err(error::denied());
    }
    let is_implied = may_read && may_delete;
    let shows_tags = !extra.tags.is_empty()
        && match is_implied {
            true => !scene.is_denied_on(read_tags, Some(key), Some(extra)),
            false => scene.is_allowed(read_tags, Grant::None, Some(key), Some(extra)),
        };
    if !extra.tags.is_empty() && !shows_tags && (is_cleaner || is_implied) {
        return Err(error::denied());
    }
    let mut details = Details::default();
    if may_read && !extra.marker {
        let is_xml_name =
            |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        let metadata = user_metadata(attributes).into_iter().filter(|(name, _)| is_xml_name(name));
        details.metadata =
            metadata.filter_map(|(name, value)| Some((name, value.as_str()?.to_owned()))).collect();
    }
    if shows_tags {
        let pair = |(name, value): &(String, String)| {
            format!("{}={}", utf8_percent_encode(name, TAG), utf8_percent_encode(value, TAG))
        };
        details.tags = extra.tags.iter().map(pair).collect::<Vec<_>>().join("&");
    }
    Ok(details)
}

/// The details of versions in the order given, or nothing unless the request wants them.
///
/// # Errors
/// If the metadata cannot be read, or the details must not be left out.
pub async fn details_of(
    door: &S3Door,
    scene: &Scene,
    versions: impl Iterator<Item = (Vec<u8>, Option<VersionName>)>,
) -> S3Result<std::vec::IntoIter<Details>> {
    let wanted: Vec<_> = if is_wanted(scene.query()) { versions.collect() } else { Vec::new() };
    let described = stream::iter(wanted).map(|(key, name)| async move {
        let (_, found) = door.look(&scene.bucket()?.bucket.name, Some((key.clone(), name))).await?;
        details(scene, &String::from_utf8_lossy(&key), name.is_some(), &found)
    });
    Ok(described.buffered(LOOKUPS).try_collect::<Vec<_>>().await?.into_iter())
}
