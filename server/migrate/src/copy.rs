//! Copies one version. A multipart object is sent in its original parts, which gives it its original ETag.
//!
//! The ETag is also the check of the transfer: Holdfast computes it from the bytes that arrive. A first attempt commits only
//! if it matches. A second mismatch means that the source's ETag is no MD5 of its content, and is reported. A stored checksum
//! is required in the same way, for one attempt more.

use crate::{
    Error,
    attributes::Attributes,
    checksum::{Checksum, with_checksum},
    endpoint::{Request, children, header, md5, retry, text_of},
    key::Key,
    listing::{NULL, Version},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_boxed::boxed;
use holdfast_gateway_common::IMPORT_HEADER;
use holdfast_meta_raft_machine::records::Import;
use reqwest::{Body, Method, Response, header::HeaderMap};
use std::{ops::Range, sync::atomic::Ordering};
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

/// The largest list of parts that is read. 10,000 parts with checksums need about 2 MB.
const PART_LIST_BYTES_MAX: u64 = 4 * MIB;

struct Transfer<'a> {
    key: &'a Key,
    version: &'a Version,
    etag: &'a str,
    import: String,
    demands_etag: bool,
    requires_checksum: bool,
    keeps_tags: bool,
    reads_parts_by_number: bool,
}

/// How the parts of an object are read.
enum Parts {
    /// By their numbers.
    Original(u64),
    /// As these ranges of bytes.
    Ranges(Vec<Range<u64>>),
}

impl Parts {
    /// Parts of `size` bytes, and a smaller one at the end.
    fn equal(bytes: u64, size: u64) -> Self {
        Self::Ranges(
            (0..bytes.div_ceil(size).max(1)).map(|at| at * size..bytes.min((at + 1) * size)).collect(),
        )
    }
}

/// An object or a part that Holdfast has stored.
struct Written {
    etag: String,
    bytes: u64,
    checksum: Option<Checksum>,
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
    let mut transfer = Transfer {
        key,
        version,
        etag,
        import,
        demands_etag: true,
        requires_checksum: true,
        keeps_tags: true,
        reads_parts_by_number: true,
    };
    loop {
        match transfer.run().await {
            Ok(None) if transfer.demands_etag => transfer.demands_etag = false,
            Err(error) if transfer.demands_etag && error.code() == "BadDigest" => {
                transfer.demands_etag = false
            }
            Err(error) if transfer.requires_checksum && is_about_checksum(&error) => {
                let problem = format!("the checksum is not kept, so check the source's data: {error}");
                key.problem(Some(version), problem);
                transfer.requires_checksum = false;
            }
            // MinIO cannot find every part of an upload whose part numbers have gaps.
            Err(error) if transfer.reads_parts_by_number && error.status() == Some(416) => {
                transfer.reads_parts_by_number = false;
            }
            Err(error) if transfer.keeps_tags && ["InvalidTag", "BadRequest"].contains(&error.code()) => {
                key.problem(Some(version), format!("the tags are not copied: {error}"));
                transfer.keeps_tags = false;
            }
            result => {
                check_etag(key, version, result?.as_deref()).await;
                return Ok(());
            }
        }
    }
}

fn is_about_checksum(error: &Error) -> bool {
    error.code() == "BadDigest"
        || matches!(error, Error::Refused { status: 400, detail, .. } if detail.to_ascii_lowercase().contains("checksum"))
}

/// The ETag of an encrypted version need not be its MD5. With SSE-S3 it is, except for MinIO's empty objects.
pub async fn check_etag(key: &Key, original: &Version, of_copy: Option<&str>) {
    if original.etag.as_deref() == of_copy {
        return;
    }
    let headers = key.migration().source.head(&key.in_source(original)).await.unwrap_or_default();
    if original.bytes == 0
        || header(&headers, ENCRYPTION).is_some_and(|algorithm| algorithm.starts_with("aws:kms"))
    {
        key.bucket.with_new_etag.fetch_add(1, Ordering::Relaxed);
    } else {
        let reason = "the source hides its parts, or holds damaged data";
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

    /// The ETag guards against a null version that has been replaced since the listing. For an empty one the size does:
    /// MinIO lists encrypted folder markers with an ETag that it does not accept.
    fn read(&self) -> Request<'_> {
        let request = self.key.in_source(self.version);
        if self.version.bytes == 0 {
            request
        } else {
            request.header("if-match", format!("\"{}\"", self.etag))
        }
    }

    /// The source's checksum, if the copy can have it. `fits` says whether this kind of upload can.
    fn checksum(&self, headers: &HeaderMap, fits: fn(&Checksum) -> bool) -> Option<Checksum> {
        let checksum = Checksum::of(headers).filter(|_| self.requires_checksum)?;
        if !fits(&checksum) {
            let problem = format!(
                "the {} checksum is not kept: S3 has none of its type for this upload",
                checksum.name()
            );
            self.key.problem(Some(self.version), problem);
            return None;
        }
        Some(checksum)
    }

    /// The request that creates the version, from the source's response headers.
    async fn describe(&self, headers: &HeaderMap) -> Result<Request<'_>, Error> {
        let mut request = self.key.request().header(IMPORT_HEADER, &self.import);
        for (name, value) in headers {
            if METADATA.contains(&name.as_str()) || name.as_str().starts_with("x-amz-meta-") {
                request = request.header(name.as_str(), String::from_utf8_lossy(value.as_bytes()));
            }
        }
        if header(headers, ENCRYPTION)
            .is_some_and(|algorithm| self.key.migration().keeps_encryption(algorithm))
        {
            request = request.header(ENCRYPTION, "AES256");
        }
        let source = &self.key.migration().source;
        let mut attributes = Attributes::read(source, self.key.in_source(self.version), headers).await?;
        attributes.tags.retain(|_, _| self.keeps_tags);
        Ok(attributes.add_to(request))
    }

    async fn whole(&self) -> Result<String, Error> {
        let response = self.key.migration().source.get(&with_checksum(self.read())).await?;
        if response.content_length().is_some_and(|bytes| bytes != self.version.bytes) {
            return Err(Error::Temporary(
                "the size that the source sent differs from its listing".to_owned(),
            ));
        }
        let mut request = self.describe(response.headers()).await?;
        if let Some(md5) = hex::decode(self.etag).ok().filter(|md5| self.demands_etag && md5.len() == 16) {
            request = request.header("content-md5", BASE64_STANDARD.encode(md5));
        }
        if let Some(checksum) = self.checksum(response.headers(), |checksum| !checksum.is_composite()) {
            request = checksum.require(request);
        }
        Ok(self.forward(response, self.version.bytes, &request).await?.etag)
    }

    /// Sends a response's body on to Holdfast.
    async fn forward(&self, response: Response, bytes: u64, request: &Request<'_>) -> Result<Written, Error> {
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
        let etag = header(stored.headers(), "etag").unwrap_or_default().trim_matches('"').to_owned();
        Ok(Written { etag, bytes, checksum: Checksum::of(stored.headers()) })
    }

    async fn in_parts(&self, count: Option<u64>) -> Result<Option<String>, Error> {
        let migration = self.key.migration();
        let headers = migration.source.head_with_cause(&with_checksum(self.read())).await?;
        let checksum = self.checksum(&headers, Checksum::fits_parts);
        let mut create = self.describe(&headers).await?;
        if let Some(checksum) = &checksum {
            create = checksum.declare(create);
        }
        let parts = self.choose_parts(count).await?;
        self.abort_uploads().await?;
        let created = migration.target.set(Method::POST, create.query("uploads", ""), Vec::new()).await?;
        let id = Element::parse(&*created).ok().and_then(|created| text_of(&created, "UploadId"));
        let id = id.ok_or_else(|| Error::Temporary("Holdfast sent no upload id".to_owned()))?;
        let upload = self.key.request().query("uploadId", id);
        let result = self.upload(&upload, &parts, checksum.as_ref()).await;
        if !matches!(result, Ok(Some(_))) {
            // If this fails too, the next attempt removes the upload.
            let _aborted = migration.target.write(Method::DELETE, &upload, (Body::default(), 0)).await;
        }
        result
    }

    async fn choose_parts(&self, count: Option<u64>) -> Result<Parts, Error> {
        let bytes = self.version.bytes;
        let Some(count) = count else {
            return Ok(Parts::equal(bytes, bytes.div_ceil(PARTS_MAX).max(256 * MIB)));
        };
        if count > 1
            && let Some(ranges) = retry(|| self.listed_parts(count)).await?
        {
            return Ok(Parts::Ranges(ranges));
        }
        if count > 1 && self.reads_parts_by_number {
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
        Ok(Parts::equal(
            bytes,
            bytes.div_ceil(count).next_multiple_of(MIB).clamp(PART_BYTES_MIN, PUT_BYTES_MAX),
        ))
    }

    /// The parts according to GetObjectAttributes, which alone is right if their numbers have gaps.
    #[boxed]
    async fn listed_parts(&self, count: u64) -> Result<Option<Vec<Range<u64>>>, Error> {
        let source = &self.key.migration().source;
        let request = self.read().query("attributes", "").header("x-amz-object-attributes", "ObjectParts");
        let response = match source.get(&request).await {
            Err(Error::Refused { .. }) => return Ok(None),
            result => result?,
        };
        // A store that lacks the operation sends the object.
        if response.content_length().is_some_and(|bytes| bytes > PART_LIST_BYTES_MAX) {
            return Ok(None);
        }
        Ok(part_ranges(&source.body(response).await?, count, self.version.bytes))
    }

    /// Removes what a killed run has left of this key.
    async fn abort_uploads(&self) -> Result<(), Error> {
        let target = &self.key.migration().target;
        let request = Request::new(self.key.bucket.target_name(), "")
            .query("uploads", "")
            .query("prefix", &self.key.name);
        let listed = target.xml(&request.query("max-uploads", "10"), "ListMultipartUploadsResult").await?;
        let own = children(&listed).filter(|upload| text_of(upload, "Key").as_ref() == Some(&self.key.name));
        for id in own.filter_map(|upload| text_of(upload, "UploadId")).collect::<Vec<_>>() {
            target.set(Method::DELETE, self.key.request().query("uploadId", id), Vec::new()).await?;
        }
        Ok(())
    }

    async fn upload(
        &self,
        upload: &Request<'_>,
        parts: &Parts,
        checksum: Option<&Checksum>,
    ) -> Result<Option<String>, Error> {
        let count = match parts {
            Parts::Original(count) => *count,
            Parts::Ranges(ranges) => ranges.len() as u64,
        };
        let write = &checksum.map_or_else(|| upload.clone(), |checksum| checksum.compute(upload.clone()));
        let copies = stream::iter(1..=count).map(|number| retry(move || self.part(write, parts, number)));
        let copied: Vec<Written> = copies.buffered(PARTS_AT_ONCE).try_collect().await?;
        let digests: Vec<u8> =
            copied.iter().flat_map(|part| hex::decode(&part.etag).unwrap_or_default()).collect();
        let etag = format!("{}-{count}", hex::encode(md5(&digests)));
        let is_whole = copied.iter().map(|part| part.bytes).sum::<u64>() == self.version.bytes;
        if self.demands_etag && (!is_whole || etag != self.etag) {
            return Ok(None);
        }
        if !is_whole {
            return Err(Error::Temporary(
                "the size that the source sent differs from its listing".to_owned(),
            ));
        }
        let entry = |(number, part): (u32, &Written)| {
            let checksum = checksum.and(part.checksum.as_ref()).map(Checksum::element).unwrap_or_default();
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag>{checksum}</Part>", part.etag)
        };
        let list: String = (1..).zip(&copied).map(entry).collect();
        let list = format!("<CompleteMultipartUpload>{list}</CompleteMultipartUpload>");
        let complete = checksum.map_or_else(|| upload.clone(), |checksum| checksum.require(upload.clone()));
        self.key.migration().target.set(Method::POST, complete, list.into_bytes()).await?;
        Ok(Some(etag))
    }

    #[boxed]
    async fn part(&self, upload: &Request<'_>, parts: &Parts, number: u64) -> Result<Written, Error> {
        let read = match parts {
            Parts::Original(_) => self.read().query("partNumber", number.to_string()),
            Parts::Ranges(ranges) if ranges.len() == 1 => self.read(),
            Parts::Ranges(ranges) => {
                let Range { start, end } = &ranges[number as usize - 1];
                self.read().header("range", format!("bytes={start}-{}", end - 1))
            }
        };
        let response = self.key.migration().source.get(&read).await?;
        let bytes = response.content_length();
        let bytes =
            bytes.ok_or_else(|| Error::Temporary("the source does not state a part's size".to_owned()))?;
        self.forward(response, bytes, &upload.clone().query("partNumber", number.to_string())).await
    }
}

/// The ranges of the parts in a GetObjectAttributes response, if it lists `count` parts of `bytes` in all.
fn part_ranges(document: &[u8], count: u64, bytes: u64) -> Option<Vec<Range<u64>>> {
    let root = Element::parse(document).ok()?;
    let (mut ranges, mut start) = (Vec::new(), 0u64);
    for part in children(root.get_child("ObjectParts")?).filter(|child| child.name == "Part") {
        let size = text_of(part, "Size")?.parse::<u64>().ok().filter(|size| *size > 0)?;
        let end = start.checked_add(size)?;
        ranges.push(start..end);
        start = end;
    }
    (ranges.len() as u64 == count && start == bytes).then_some(ranges)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_parts_are_used_only_if_they_add_up() {
        let document = b"<R><ObjectParts><PartsCount>2</PartsCount><Part><PartNumber>2</PartNumber><Size>7</Size></Part>\
            <Part><PartNumber>9</PartNumber><Size>3</Size></Part></ObjectParts></R>";
        assert_eq!(part_ranges(document, 2, 10), Some(vec![0..7, 7..10]));
        assert_eq!(
            [part_ranges(document, 3, 10), part_ranges(document, 2, 9), part_ranges(b"x", 1, 1)],
            [None, None, None]
        );
    }
}
