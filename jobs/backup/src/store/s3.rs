//! A backup below a prefix of an S3 bucket.

use super::{
    Listed, Location, Store, StoreError,
    client::{Client, Request, header, text_of},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use holdfast_gateway_common::priority::spawn_background;
use holdfast_gateway_md5::Md5;
use holdfast_meta_raft_machine::records::RemoteAccess;
use percent_encoding::percent_decode_str;
use reqwest::{Method, header::HeaderMap};
use std::{ops::Range, time::Duration};
use xmltree::Element;

/// Hashing this much takes about 0.1 ms. Larger bodies are hashed off the async threads.
const HASH_INLINE_MAX: usize = 64 << 10;

pub(super) struct S3 {
    pub(super) client: Client,
    prefix: String,
}

/// The query parameters that ask for a listing's next page. Empty for the first page.
pub(super) type Markers = Vec<(&'static str, String)>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Listing {
    Objects,
    Versions,
}

pub(super) struct Page {
    /// The objects, versions and delete markers in document order, with names relative to the backup's root.
    pub(super) entries: Vec<(String, Element)>,
    pub(super) next: Option<Markers>,
}

fn content_md5(bytes: &[u8]) -> String {
    let mut hasher = Md5::default();
    hasher.update(bytes);
    BASE64_STANDARD.encode(hasher.finish())
}

impl S3 {
    pub(super) fn new(
        location: &Location,
        access: &RemoteAccess,
        bucket: &str,
        prefix: &str,
    ) -> Result<Self, StoreError> {
        Ok(Self { client: Client::new(location.to_string(), access, bucket)?, prefix: prefix.to_owned() })
    }

    pub(super) fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub(super) fn request(&self, method: Method, name: &str) -> Request {
        Request::new(method, self.key(name))
    }

    /// [`Store::put`], with the response's headers.
    pub(super) async fn upload(&self, name: &str, bytes: Bytes) -> Result<HeaderMap, StoreError> {
        let digest = if bytes.len() <= HASH_INLINE_MAX {
            content_md5(&bytes)
        } else {
            let bytes = bytes.clone();
            let hashed = spawn_background(move || content_md5(&bytes)).await;
            hashed.map_err(|error| self.client.error(&format!("did not get {name}: {error}")))?
        };
        let request = self.request(Method::PUT, name).header("content-md5", &digest).body(bytes);
        Ok(self.client.send(request).await?.headers)
    }

    /// [`Store::delete`], with the response's headers.
    pub(super) async fn remove(&self, name: &str) -> Result<HeaderMap, StoreError> {
        match self.client.send(self.request(Method::DELETE, name)).await {
            Ok(reply) => Ok(reply.headers),
            Err(failure) if failure.is_no_such_key() => Ok(HeaderMap::new()),
            Err(failure) => Err(failure.into()),
        }
    }

    /// Whether versioning is enabled, as opposed to off, suspended or not supported.
    pub(super) async fn is_versioned(&self) -> Result<bool, StoreError> {
        match self.client.send(Request::document("VersioningConfiguration").query("versioning", "")).await {
            Ok(reply) => Ok(text_of(&reply.document, "Status").as_deref() == Some("Enabled")),
            Err(failure) if [405, 501].contains(&failure.status) => Ok(false),
            Err(failure) => Err(failure.into()),
        }
    }

    pub(super) fn bad_listing(&self, problem: &str) -> StoreError {
        self.client
            .error(&format!("sent a listing that {problem}: check the store and any proxy in front of it"))
    }

    pub(super) async fn page(
        &self,
        listing: Listing,
        prefix: &str,
        markers: Markers,
    ) -> Result<Page, StoreError> {
        let request = match listing {
            Listing::Objects => Request::document("ListBucketResult").query("list-type", "2"),
            Listing::Versions => Request::document("ListVersionsResult").query("versions", ""),
        };
        // Without the encoding, one foreign key with a control character would make the XML invalid.
        let mut request = request.query("encoding-type", "url").query("prefix", &self.key(prefix));
        for (name, value) in &markers {
            request = request.query(name, value);
        }
        let document = self.client.send(request).await?.document;
        let is_encoded = text_of(&document, "EncodingType").as_deref() == Some("url");
        let decode = |text: String| match is_encoded {
            true => percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned(),
            false => text,
        };
        let given = match listing {
            Listing::Objects => vec![("continuation-token", text_of(&document, "NextContinuationToken"))],
            Listing::Versions => vec![
                ("key-marker", text_of(&document, "NextKeyMarker").map(decode)),
                ("version-id-marker", text_of(&document, "NextVersionIdMarker")),
            ],
        };
        let given: Markers = given.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        let next = match text_of(&document, "IsTruncated").as_deref() {
            Some("false") => None,
            Some("true") if !given.is_empty() && given != markers => Some(given),
            Some(_) | None => return Err(self.bad_listing("neither ends nor leads to its next page")),
        };
        let mut entries = Vec::new();
        for node in document.children {
            if let xmltree::XMLNode::Element(element) = node
                && ["Contents", "Version", "DeleteMarker"].contains(&element.name.as_str())
            {
                let key = text_of(&element, "Key").map(decode).unwrap_or_default();
                let name = key.strip_prefix(&self.prefix).filter(|name| name.starts_with(prefix));
                let name = name.ok_or_else(|| self.bad_listing("has a key outside the prefix"))?;
                entries.push((name.to_owned(), element));
            }
        }
        Ok(Page { entries, next })
    }

    /// One page of objects, and the cursor after it.
    async fn objects(
        &self,
        prefix: &str,
        cursor: Cursor,
    ) -> Result<Option<(Vec<Listed>, Cursor)>, StoreError> {
        let Cursor { next: Some(markers), mut last } = cursor else { return Ok(None) };
        let Page { entries, next } = self.page(Listing::Objects, prefix, markers).await?;
        let mut objects = Vec::with_capacity(entries.len());
        for (name, element) in entries {
            let bytes =
                size_of_entry(&element).ok_or_else(|| self.bad_listing("has an object without a size"))?;
            if name <= last {
                return Err(self.bad_listing("is not in ascending order"));
            }
            last.clone_from(&name);
            objects.push(Listed { name, bytes });
        }
        Ok(Some((objects, Cursor { next, last })))
    }
}

struct Cursor {
    next: Option<Markers>,
    last: String,
}

pub(super) fn size_of_entry(element: &Element) -> Option<u64> {
    text_of(element, "Size")?.parse().ok()
}

#[async_trait::async_trait]
impl Store for S3 {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.upload(name, bytes).await.map(drop)
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>, StoreError> {
        match self.client.send(self.request(Method::GET, name)).await {
            Ok(reply) => Ok(Some(reply.body)),
            Err(failure) if failure.is_no_such_key() => Ok(None),
            Err(failure) => Err(failure.into()),
        }
    }

    async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        let bytes = format!("bytes={}-{}", range.start, range.end.saturating_sub(1));
        Ok(self.client.send(self.request(Method::GET, name).header("range", &bytes)).await?.body)
    }

    async fn size(&self, name: &str) -> Result<Option<u64>, StoreError> {
        let size: Option<u64> = match self.client.send(self.request(Method::HEAD, name)).await {
            Ok(reply) => header(&reply.headers, "content-length").and_then(|length| length.parse().ok()),
            Err(failure) if (300..500).contains(&failure.status) && !failure.is_temporary => None,
            Err(failure) => return Err(failure.into()),
        };
        match size {
            Some(size) => Ok(Some(size)),
            // A refused HEAD has no body. A GET tells a missing object from a missing bucket, and names other causes.
            None => Ok(self.get(name).await?.map(|bytes| bytes.len() as u64)),
        }
    }

    async fn age(&self, name: &str) -> Option<Duration> {
        let reply = self.client.send(self.request(Method::HEAD, name)).await.ok()?;
        let time = |name| httpdate::parse_http_date(header(&reply.headers, name)?).ok();
        Some(time("date")?.duration_since(time("last-modified")?).unwrap_or_default())
    }

    fn list<'a>(&'a self, prefix: &str) -> BoxStream<'a, Result<Listed, StoreError>> {
        let first = Cursor { next: Some(Markers::new()), last: String::new() };
        let prefix = prefix.to_owned();
        let pages = stream::try_unfold(first, move |cursor| {
            let prefix = prefix.clone();
            async move { self.objects(&prefix, cursor).await }
        })
        .boxed();
        pages.map_ok(|objects| stream::iter(objects).map(Ok::<Listed, StoreError>)).try_flatten().boxed()
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.remove(name).await.map(drop)
    }
}
