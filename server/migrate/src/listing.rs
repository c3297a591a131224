//! Lists a bucket page by page, and yields each key with all its versions.
//!
//! The XML is read in document order, because that alone tells how versions and delete markers interleave.

use crate::endpoint::{Endpoint, Error, Request, children, text_of};
use holdfast_boxed::boxed;
use holdfast_gateway_common::s3_client::QUERY;
use percent_encoding::{percent_decode_str, utf8_percent_encode};
use std::{
    cmp::Reverse,
    collections::{HashSet, VecDeque},
};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};
use xmltree::Element;

pub const NULL: &str = "null";

const PAGE: usize = 1000;

/// The page size of a search for one key, and how many other keys that search passes before it ends.
const SEARCH_PAGE: usize = 50;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Version {
    pub id: String,
    pub modified_ms: u64,
    pub bytes: u64,
    /// Without quotes. `None` for a delete marker.
    pub etag: Option<String>,
    /// The storage class or tier, unless it is `STANDARD`.
    pub class: Option<String>,
}

impl Version {
    /// Whether listings show the two alike. Holdfast lists times to the second.
    pub fn looks_like(&self, other: &Self) -> bool {
        (self.modified_ms / 1000, self.bytes, &self.etag)
            == (other.modified_ms / 1000, other.bytes, &other.etag)
    }

    /// The id under which Holdfast keeps this version of the source. It changes when a null version is overwritten.
    pub fn import_id(&self, key: &str) -> String {
        let state = blake3::hash(format!("{} {} {:?}", self.modified_ms, self.bytes, self.etag).as_bytes());
        format!("{}{}-{}", id_prefix(key), &state.to_hex()[..12], utf8_percent_encode(&self.id, QUERY))
    }
}

/// The start of the ids of a key's versions. A version that a user has moved to another key is no longer the import's.
pub fn id_prefix(key: &str) -> String {
    format!("{}-", &blake3::hash(key.as_bytes()).to_hex()[..8])
}

/// The source's version id in an import id.
pub fn source_id(import_id: &str) -> String {
    percent_decode_str(import_id.splitn(3, '-').nth(2).unwrap_or_default()).decode_utf8_lossy().into_owned()
}

pub struct History {
    pub key: String,
    /// Oldest first.
    pub versions: Vec<Version>,
}

pub struct Listing<'a> {
    endpoint: &'a Endpoint,
    first_page: Request<'a>,
    /// Stores without versioning may not list versions.
    is_versioned: bool,
    next_page: Option<Request<'a>>,
    last_markers: Vec<Option<String>>,
    entries: VecDeque<(String, Version)>,
}

impl<'a> Listing<'a> {
    pub fn new(endpoint: &'a Endpoint, bucket: &'a str, is_versioned: bool) -> Self {
        Self::below(endpoint, bucket, is_versioned, "", PAGE)
    }

    fn below(endpoint: &'a Endpoint, bucket: &'a str, is_versioned: bool, prefix: &str, page: usize) -> Self {
        let request =
            Request::new(bucket, "").query("encoding-type", "url").query("max-keys", page.to_string());
        let request = request.query("prefix", prefix);
        let first_page =
            if is_versioned { request.query("versions", "") } else { request.query("list-type", "2") };
        let next_page = Some(first_page.clone());
        Self {
            endpoint,
            first_page,
            is_versioned,
            next_page,
            last_markers: Vec::new(),
            entries: VecDeque::new(),
        }
    }

    /// The versions of one key, oldest first.
    #[boxed]
    pub async fn of_key(
        endpoint: &Endpoint,
        bucket: &str,
        is_versioned: bool,
        key: &str,
    ) -> Result<Vec<Version>, Error> {
        let mut listing = Listing::below(endpoint, bucket, is_versioned, key, SEARCH_PAGE);
        // The key sorts first, but not every store keeps to that order.
        for _ in 0..SEARCH_PAGE / 2 {
            match listing.next().await? {
                Some(history) if history.key == key => return Ok(history.versions),
                Some(_) => {}
                None => break,
            }
        }
        Ok(Vec::new())
    }

    #[boxed]
    pub async fn next(&mut self) -> Result<Option<History>, Error> {
        let mut history: Option<History> = None;
        loop {
            while self.entries.is_empty()
                && let Some(request) = self.next_page.take()
            {
                self.read_page(&request).await?;
            }
            let belongs =
                |(key, _): &mut (String, Version)| history.as_ref().is_none_or(|history| history.key == *key);
            let Some((key, version)) = self.entries.pop_front_if(belongs) else { break };
            history.get_or_insert_with(|| History { key, versions: Vec::new() }).versions.push(version);
        }
        if let Some(History { versions, .. }) = history.as_mut().filter(|history| history.versions.len() > 1)
        {
            // A page repeats versions if the one at which it should continue was deleted.
            let mut seen = HashSet::new();
            versions.retain(|version| seen.insert(version.id.clone()));
            versions.reverse();
        }
        Ok(history)
    }

    async fn read_page(&mut self, request: &Request<'_>) -> Result<(), Error> {
        let root = if self.is_versioned { "ListVersionsResult" } else { "ListBucketResult" };
        let page = self.endpoint.xml(request, root).await?;
        let malformed =
            |what| Error::Unsupported(format!("the listing of {} {what}", self.endpoint.address()));
        let is_encoded = text_of(&page, "EncodingType").is_some_and(|encoding| encoding == "url");
        let decode = |text: String| match is_encoded {
            true => percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned(),
            false => text,
        };
        let mut entries = Vec::new();
        for element in children(&page)
            .filter(|element| ["Version", "DeleteMarker", "Contents"].contains(&&*element.name))
        {
            let entry = text_of(element, "Key").map(decode).zip(version_of(element));
            let (key, version) =
                entry.ok_or_else(|| malformed("has an entry without key, time, size or ETag"))?;
            entries.push((key, text_of(element, "IsLatest").as_deref() == Some("true"), version));
        }
        // Some stores list all versions first, and then all delete markers.
        if !entries.is_sorted_by(|(key, ..), (next, is_latest, _)| key < next || (key == next && !is_latest))
        {
            entries.sort_by_cached_key(|(key, is_latest, version)| {
                (key.clone(), !is_latest, Reverse(version.modified_ms))
            });
        }
        self.entries.extend(entries.into_iter().map(|(key, _, version)| (key, version)));
        if text_of(&page, "IsTruncated").as_deref() != Some("true") {
            return Ok(());
        }
        let markers = [
            ("continuation-token", text_of(&page, "NextContinuationToken")),
            ("key-marker", text_of(&page, "NextKeyMarker").map(decode)),
            ("version-id-marker", text_of(&page, "NextVersionIdMarker")),
        ];
        let values: Vec<_> = markers.iter().map(|(_, value)| value.clone()).collect();
        if values == self.last_markers || values.iter().all(Option::is_none) {
            return Err(malformed("repeats a page or has no marker for the next one"));
        }
        self.last_markers = values;
        let given = markers.into_iter().filter_map(|(name, value)| Some((name, value?)));
        self.next_page =
            Some(given.fold(self.first_page.clone(), |request, (name, value)| request.query(name, value)));
        Ok(())
    }
}

fn version_of(element: &Element) -> Option<Version> {
    let (bytes, etag) = match &*element.name {
        "DeleteMarker" => (0, None),
        _ => (
            text_of(element, "Size")?.parse().ok()?,
            Some(text_of(element, "ETag")?.trim_matches('"').to_owned()),
        ),
    };
    let id = text_of(element, "VersionId").unwrap_or_else(|| NULL.to_owned());
    let class = text_of(element, "StorageClass").filter(|class| class != "STANDARD");
    Some(Version { id, modified_ms: parse_time(&text_of(element, "LastModified")?)?, bytes, etag, class })
}

/// An RFC 3339 time in milliseconds since 1970. Earlier times become 0.
pub fn parse_time(text: &str) -> Option<u64> {
    let time = OffsetDateTime::parse(text, &Rfc3339).ok()?;
    Some(u64::try_from(time.unix_timestamp_nanos() / 1_000_000).unwrap_or(0))
}
