//! Copies one version. A multipart object is sent in its original parts, which gives it its original ETag.
//!
//! The ETag is also the check of the transfer: Holdfast computes it from the bytes that arrive. A first attempt commits only
//! if it matches. A second mismatch means that the source's ETag is no MD5 of its content, and is reported.

use crate::{
    Error,
    attributes::Attributes,
    endpoint::{Request, children, header, md5, retry, text_of},
    key::Key,
    listing::{NULL, Version},
};
use async_recursion::async_recursion as boxed;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_gateway_common::IMPORT_HEADER;
use holdfast_meta_raft_machine::records::Import;
use reqwest::{Body, Method, Response, header::HeaderMap};
use xmltree::Element;

/// The headers that describe an object, besides its `x-amz-meta-` headers.
const METADATA: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
    "x-amz-website-redirect-location",
];

const ENCRYPTION: &str = "x-amz-server-side-encryption";

const MIB: u64 = 1 << 20;

/// A body up to this size is read whole and sent in one piece.
const BUFFERED_BYTES_MAX: u64 = MIB / 4;

/// S3's limits for a single upload and for parts.
const PUT_BYTES_MAX: u64 = 5 << 30;
const PART_BYTES_MIN: u64 = 5 * MIB;
const PARTS_MAX: u64 = 10_000;

/// Parts of one object that are copied at once.
const PARTS_AT_ONCE: usize = 4;

struct Transfer<'a> {
    key: &'a Key,
    version: &'a Version,
    etag: &'a str,
    import: String,
    demands_etag: bool,
    keeps_tags: bool,
}

/// How the parts of an object are read.
#[derive(Clone, Copy)]
enum Parts {
    /// By their numbers.
    Original(u64),
    /// As ranges of this size.
    Ranges(u64),
}

/// `after` is the import id of the key's newest version in Holdfast.
#[boxed]
pub async fn version(key: &Key, version: &Version, after: Option<String>) -> Result<(), Error> {
    let (modified_ms, id) = (version.modified_ms, version.import_id(&key.name));
    let import = Import { modified_ms, is_null: version.id == NULL, id, after }.to_string();
    let Some(etag) = &version.etag else {
        let request = key.request().header(IMPORT_HEADER, import);
        return key.migration().target.write(Method::DELETE, &request, (Body::default(), 0)).await.map(drop);
    };
    let mut transfer = Transfer { key, version, etag, import, demands_etag: true, keeps_tags: true };
    loop {
        match transfer.run().await {
            Ok(None) if transfer.demands_etag => transfer.demands_etag = false,
            Err(error) if transfer.demands_etag && error.code() == "BadDigest" => {
                transfer.demands_etag = false
            }
            Err(error) if transfer.keeps_tags && ["InvalidTag", "BadRequest"].contains(&error.code()) => {
                key.problem(Some(version), format!("the tags are not copied: {error}"));
                transfer.keeps_tags = false;
            }
            result => return result.map(|etag| check_etag(key, version, etag.as_deref())),
        }
    }
}

pub fn check_etag(key: &Key, original: &Version, of_copy: Option<&str>) {
    if original.etag.as_deref() != of_copy {
        let reason = "the source encrypts it, hides its parts, or holds damaged data";
        key.problem(Some(original), format!("the version is copied, but has a different ETag: {reason}"));
    }
}

impl Transfer<'_> {
    /// Returns the copy's ETag, or `None` if it did not commit because the ETag would differ.
    async fn run(&self) -> Result<Option<String>, Error> {
        let count = self.etag.split_once('-').and_then(|(_, count)| count.parse().ok());
        match count.filter(|count| (1..=PARTS_MAX).contains(count)) {
            None if self.version.bytes <= PUT_BYTES_MAX => self.whole().await.map(Some),
            count => self.in_parts(count).await,
        }
    }

    /// The ETag guards against a null version that has been replaced since the listing.
    fn read(&self) -> Request<'_> {
        self.key.in_source(self.version).header("if-match", format!("\"{}\"", self.etag))
    }

    /// The request that creates the version, from the source's response headers.
    async fn describe(&self, headers: &HeaderMap) -> Result<Request<'_>, Error> {
        let mut request = self.key.request().header(IMPORT_HEADER, &self.import);
        for (name, value) in headers {
            if METADATA.contains(&name.as_str()) || name.as_str().starts_with("x-amz-meta-") {
                request = request.header(name.as_str(), String::from_utf8_lossy(value.as_bytes()));
            }
        }
        if headers.contains_key(ENCRYPTION) {
            request = request.header(ENCRYPTION, "AES256");
        }
        let source = &self.key.migration().source;
        let mut attributes = Attributes::read(source, self.key.in_source(self.version), headers).await?;
        attributes.tags.retain(|_, _| self.keeps_tags);
        Ok(attributes.add_to(request))
    }

    async fn whole(&self) -> Result<String, Error> {
        let response = self.key.migration().source.get(&self.read()).await?;
        if response.content_length().is_some_and(|bytes| bytes != self.version.bytes) {
            return Err(Error::Temporary(
                "the size that the source sent differs from its listing".to_owned(),
            ));
        }
        let mut request = self.describe(response.headers()).await?;
        if let Some(md5) = hex::decode(self.etag).ok().filter(|md5| self.demands_etag && md5.len() == 16) {
            request = request.header("content-md5", BASE64_STANDARD.encode(md5));
        }
        self.forward(response, self.version.bytes, &request).await
    }

    /// Sends a response's body on to Holdfast, and returns the ETag that it gets there.
    async fn forward(&self, response: Response, bytes: u64, request: &Request<'_>) -> Result<String, Error> {
        let migration = &self.key.bucket.migration;
        let body = if bytes <= BUFFERED_BYTES_MAX {
            Body::from(migration.source.body(response).await?)
        } else {
            Body::wrap_stream(stream::try_unfold(
                (migration.clone(), response),
                async |(migration, mut response)| {
                    let chunk = migration.source.chunk(&mut response).await?;
                    Ok::<_, Error>(chunk.map(|chunk| (chunk, (migration, response))))
                },
            ))
        };
        let stored = migration.target.write(Method::PUT, request, (body, bytes)).await?;
        Ok(header(stored.headers(), "etag").unwrap_or_default().trim_matches('"').to_owned())
    }

    async fn in_parts(&self, count: Option<u64>) -> Result<Option<String>, Error> {
        let migration = self.key.migration();
        let create = self.describe(&migration.source.head(&self.read()).await?).await?;
        let parts = self.choose_parts(count).await?;
        self.abort_uploads().await?;
        let created = migration.target.set(Method::POST, create.query("uploads", ""), Vec::new()).await?;
        let id = Element::parse(&*created).ok().and_then(|created| text_of(&created, "UploadId"));
        let id = id.ok_or_else(|| Error::Temporary("Holdfast sent no upload id".to_owned()))?;
        let upload = self.key.request().query("uploadId", id);
        let result = self.upload(&upload, parts).await;
        if !matches!(result, Ok(Some(_))) {
            // If this fails too, the next attempt removes the upload.
            let _aborted = migration.target.write(Method::DELETE, &upload, (Body::default(), 0)).await;
        }
        result
    }

    async fn choose_parts(&self, count: Option<u64>) -> Result<Parts, Error> {
        let bytes = self.version.bytes;
        let Some(count) = count else {
            return Ok(Parts::Ranges(bytes.div_ceil(PARTS_MAX).max(256 * MIB)));
        };
        if count > 1 {
            match self.key.migration().source.head(&self.read().query("partNumber", count.to_string())).await
            {
                Ok(headers) if headers.contains_key("x-amz-mp-parts-count") => {
                    return Ok(Parts::Original(count));
                }
                Err(error) if !matches!(error.status(), Some(400 | 416 | 501)) => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        // Clients cut equal parts of whole MiB.
        Ok(Parts::Ranges(bytes.div_ceil(count).next_multiple_of(MIB).clamp(PART_BYTES_MIN, PUT_BYTES_MAX)))
    }

    /// Removes what a killed run has left of this key.
    async fn abort_uploads(&self) -> Result<(), Error> {
        let target = &self.key.migration().target;
        let request =
            Request::new(&self.key.bucket.name, "").query("uploads", "").query("prefix", &self.key.name);
        let listed = target.xml(&request.query("max-uploads", "10"), "ListMultipartUploadsResult").await?;
        let own = children(&listed).filter(|upload| text_of(upload, "Key").as_ref() == Some(&self.key.name));
        for id in own.filter_map(|upload| text_of(upload, "UploadId")).collect::<Vec<_>>() {
            target.set(Method::DELETE, self.key.request().query("uploadId", id), Vec::new()).await?;
        }
        Ok(())
    }

    async fn upload(&self, upload: &Request<'_>, parts: Parts) -> Result<Option<String>, Error> {
        let count = match parts {
            Parts::Original(count) => count,
            Parts::Ranges(size) => self.version.bytes.div_ceil(size).max(1),
        };
        let copies = stream::iter(1..=count).map(|number| retry(move || self.part(upload, parts, number)));
        let copied: Vec<(String, u64)> = copies.buffered(PARTS_AT_ONCE).try_collect().await?;
        let digests: Vec<u8> =
            copied.iter().flat_map(|(etag, _)| hex::decode(etag).unwrap_or_default()).collect();
        let etag = format!("{}-{count}", hex::encode(md5(&digests)));
        let is_whole = copied.iter().map(|(_, bytes)| bytes).sum::<u64>() == self.version.bytes;
        if self.demands_etag && (!is_whole || etag != self.etag) {
            return Ok(None);
        }
        if !is_whole {
            return Err(Error::Temporary(
                "the size that the source sent differs from its listing".to_owned(),
            ));
        }
        let entry = |(number, (etag, _)): (u32, &(String, u64))| {
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
        };
        let list: String = (1..).zip(&copied).map(entry).collect();
        let list = format!("<CompleteMultipartUpload>{list}</CompleteMultipartUpload>");
        self.key.migration().target.set(Method::POST, upload.clone(), list.into_bytes()).await?;
        Ok(Some(etag))
    }

    /// Returns the part's ETag and size.
    #[boxed]
    async fn part(&self, upload: &Request<'_>, parts: Parts, number: u64) -> Result<(String, u64), Error> {
        let read = match parts {
            Parts::Original(_) => self.read().query("partNumber", number.to_string()),
            Parts::Ranges(size) if size >= self.version.bytes => self.read(),
            Parts::Ranges(size) => {
                self.read().header("range", format!("bytes={}-{}", (number - 1) * size, number * size - 1))
            }
        };
        let response = self.key.migration().source.get(&read).await?;
        let bytes = response.content_length();
        let bytes =
            bytes.ok_or_else(|| Error::Temporary("the source does not state a part's size".to_owned()))?;
        Ok((
            self.forward(response, bytes, &upload.clone().query("partNumber", number.to_string())).await?,
            bytes,
        ))
    }
}
