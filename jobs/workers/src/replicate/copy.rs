//! One version on its way to another cluster.

use super::amend::retained;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use futures::TryStreamExt;
use holdfast_core::limits::PUT_BYTES_MAX;
use holdfast_gateway_bucket::{
    Gateway,
    classes::class_of,
    remote::{Fault, Pairs, RemoteBucket, text_of},
    replication::{IN_ORDER_HEADER, REPLICA, SOURCE_HEADER, SOURCE_METADATA, STATUS_HEADER},
    xml::checksum_text,
};
use holdfast_gateway_common::{s3_client::child_text, seal::Seal};
use holdfast_gateway_pipeline::digest::Joiner;
use holdfast_meta_raft_machine::{
    cluster_version,
    records::{Bucket, Checksum, Etag, Extra, PartSummary, Version},
};
use md5::{Digest, Md5};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Body, Method, header::HeaderMap};
use std::{
    borrow::Cow,
    fmt::Write as _,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

/// The largest upload in one request. R2 takes 5 MiB less than S3.
const WHOLE_BYTES_MAX: u64 = PUT_BYTES_MAX - (5 << 20);

/// The parts of a large version that has none of its own, and S3's limit of their number.
const PART_BYTES: u64 = 64 << 20;
const PARTS_MAX: u64 = 10_000;

/// S3's limit of user metadata.
const METADATA_BYTES_MAX: usize = 2000;

/// Metadata as a header may hold it: an encoded word (RFC 2047) where it is not plain text.
fn in_header(value: &str) -> Cow<'_, str> {
    let is_plain = value.bytes().all(|byte| (b' '..=b'~').contains(&byte))
        && value.trim() == value
        && !value.contains("  ")
        && !value.contains("=?");
    match is_plain {
        true => Cow::Borrowed(value),
        false => Cow::Owned(format!("=?UTF-8?B?{}?=", BASE64_STANDARD.encode(value))),
    }
}

/// A version, and how its bytes are read.
pub struct Outgoing<'a> {
    pub gateway: &'a Gateway,
    pub bucket: &'a Bucket,
    pub key: &'a str,
    pub version: &'a Version,
    pub extra: &'a Extra,
    /// Empty for a store that refuses tags.
    pub tags: &'a [(String, String)],
    pub seal: Option<Seal>,
    /// The version as the other cluster knows it: this cluster's name of it.
    pub source: String,
    /// Whether what its key names there comes from older versions of it.
    pub in_order: bool,
    pub to_holdfast: bool,
    /// What the rule says of the copy.
    pub storage_class: Option<&'a str>,
    /// `x-amz-server-side-encryption` and its key.
    pub encryption: Option<(&'a str, Option<&'a str>)>,
    /// Its bytes could not be read to their end: whatever the other cluster answered, that is why.
    pub unread: Arc<AtomicBool>,
}

/// The header that holds a checksum.
fn checksum_header(checksum: &Checksum) -> (String, String) {
    (format!("x-amz-checksum-{}", checksum.algorithm.name().to_ascii_lowercase()), checksum_text(checksum))
}

fn md5_header(md5: [u8; 16]) -> (String, String) {
    ("content-md5".to_owned(), BASE64_STANDARD.encode(md5))
}

/// The element of a completed part that holds a checksum.
fn checksum_element(checksum: &Checksum) -> String {
    let name = checksum.algorithm.name();
    format!("<Checksum{name}>{}</Checksum{name}>", checksum_text(checksum))
}

impl Outgoing<'_> {
    /// Sends the version: with the parts that it was made of, so that it has the same entity tag there. Returns the
    /// headers of the answer.
    ///
    /// # Errors
    /// Where it is not taken.
    pub async fn send(&self, target: &RemoteBucket) -> Result<HeaderMap, Fault> {
        // Only a single upload keeps an ETag that is an MD5.
        let whole_max = if matches!(self.version.etag, Etag::Md5(_)) { WHOLE_BYTES_MAX } else { PART_BYTES };
        let is_whole = self.version.parts.is_empty()
            && self.version.bytes <= if self.to_holdfast { PUT_BYTES_MAX } else { whole_max };
        let checksum = self.checksum(is_whole);
        let send = async |checksum| match is_whole {
            true => self.put(target, checksum).await,
            false => self.put_parts(target, checksum).await,
        };
        match send(checksum).await {
            Err(fault) if self.unread.load(Ordering::Relaxed) => Err(Fault::Source(fault.to_string())),
            // Not every S3 knows every checksum.
            Err(fault)
                if fault.is_final()
                    && checksum
                        .is_some_and(|sum| sum.algorithm.since_version() > cluster_version::INITIAL) =>
            {
                send(None).await
            }
            Err(fault) if fault.is_final() && checksum.is_some() && !self.to_holdfast => send(None).await,
            sent => sent,
        }
    }

    /// Whether the copy gets the version's own parts. Some stores, such as R2, demand equal ones and a last one that is no larger.
    fn keeps_parts(&self) -> bool {
        let Some((last, others)) = self.version.parts.split_last() else { return false };
        self.to_holdfast
            || others.iter().all(|part| part.bytes == others[0].bytes && part.bytes >= last.bytes)
    }

    /// The checksum that goes with the copy: one that the other cluster can compute from what it is sent.
    fn checksum(&self, is_whole: bool) -> Option<&Checksum> {
        let checksum = self.version.checksum.as_ref()?;
        let is_same = |part: &PartSummary| {
            part.checksum.as_ref().is_some_and(|sum| sum.algorithm == checksum.algorithm)
        };
        let parts = &self.version.parts;
        let can_be_had = match checksum.composite_parts {
            Some(_) => self.keeps_parts() && parts.iter().all(is_same),
            // Of a whole that comes in parts, a CRC alone.
            None => is_whole || Joiner::new(checksum.algorithm).is_some(),
        };
        can_be_had.then_some(checksum)
    }

    /// What is said of the copy.
    fn described(&self, md5: Option<[u8; 16]>) -> Pairs {
        let mut pairs = Pairs::new();
        let mut add = |name: &str, value: &str| pairs.push((name.to_owned(), value.to_owned()));
        let attributes = &self.version.attributes;
        let known = [
            ("content-type", &attributes.content_type),
            ("cache-control", &attributes.cache_control),
            ("content-disposition", &attributes.content_disposition),
            ("content-encoding", &attributes.content_encoding),
            ("content-language", &attributes.content_language),
            ("expires", &attributes.expires),
        ];
        for (name, value) in known {
            value.iter().for_each(|value| add(name, value));
        }
        let md5 = md5.map(|md5| format!(" {}", Etag::Md5(md5))).unwrap_or_default();
        let source = format!("{} {}{md5}", self.source, self.version.bytes);
        let mut metadata_bytes = SOURCE_METADATA.len() + source.len();
        for (name, value) in &attributes.user {
            let (name, value) = (format!("x-amz-meta-{name}"), in_header(value));
            // An object that was migrated back from a replica has the earlier source.
            if name != SOURCE_METADATA {
                metadata_bytes += name.len() + value.len();
                add(&name, &value);
            }
        }
        if !self.to_holdfast && metadata_bytes <= METADATA_BYTES_MAX {
            add(SOURCE_METADATA, &source);
        }
        let encoded = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        let tags = self.tags.iter().map(|(name, value)| format!("{}={}", encoded(name), encoded(value)));
        let tags: Vec<String> = tags.collect();
        if !tags.is_empty() {
            add("x-amz-tagging", &tags.join("&"));
        }
        let class = class_of(self.extra);
        self.storage_class.or(class).into_iter().for_each(|class| add("x-amz-storage-class", class));
        let redirect = self.extra.documents.get("redirect");
        redirect.iter().for_each(|to| add("x-amz-website-redirect-location", to));
        if let Some((mode, until)) = retained(self.extra) {
            add("x-amz-object-lock-mode", mode);
            add("x-amz-object-lock-retain-until-date", &until);
        }
        if self.extra.legal_hold {
            add("x-amz-object-lock-legal-hold", "ON");
        }
        if let Some((method, key)) = self.encryption {
            add("x-amz-server-side-encryption", method);
            key.into_iter().for_each(|key| add("x-amz-server-side-encryption-aws-kms-key-id", key));
        }
        add(STATUS_HEADER, REPLICA);
        add(SOURCE_HEADER, &self.source);
        pairs.extend(self.order());
        pairs
    }

    fn order(&self) -> Option<(String, String)> {
        self.in_order.then(|| (IN_ORDER_HEADER.to_owned(), "true".to_owned()))
    }

    async fn bytes(&self, range: Range<u64>) -> Result<Body, Fault> {
        let content =
            self.gateway.engine.content(self.bucket.id, self.version, range, self.seal.clone()).await;
        let content = content.map_err(|error| Fault::Source(error.to_string()))?;
        let unread = self.unread.clone();
        Ok(Body::wrap_stream(content.inspect_err(move |_| unread.store(true, Ordering::Relaxed))))
    }

    /// The MD5 of a range. Other stores demand it for locked objects, so the bytes are read twice if it is not known.
    async fn digest(&self, range: Range<u64>) -> Result<Option<[u8; 16]>, Fault> {
        let md5: [u8; 16] = match self.version.etag {
            Etag::Md5(md5) if range == (0..self.version.bytes) => md5,
            _ if self.to_holdfast => return Ok(None),
            Etag::Md5(_) | Etag::Multipart { .. } => {
                let content =
                    self.gateway.engine.content(self.bucket.id, self.version, range, self.seal.clone()).await;
                let content = content.map_err(|error| Fault::Source(error.to_string()))?;
                let hashed = content
                    .try_fold(Md5::new(), |hasher, bytes| std::future::ready(Ok(hasher.chain_update(bytes))));
                hashed.await.map_err(|error| Fault::Source(error.to_string()))?.finalize().into()
            }
        };
        Ok(Some(md5))
    }

    async fn put(&self, target: &RemoteBucket, checksum: Option<&Checksum>) -> Result<HeaderMap, Fault> {
        let md5 = self.digest(0..self.version.bytes).await?;
        let mut pairs = self.described(md5);
        pairs.extend(checksum.map(checksum_header));
        pairs.extend(md5.map(md5_header));
        let body = self.bytes(0..self.version.bytes).await?;
        target
            .send(Method::PUT, self.key, &[], pairs, (body, self.version.bytes))
            .await
            .map(|answer| answer.headers().clone())
    }

    async fn put_parts(
        &self,
        target: &RemoteBucket,
        checksum: Option<&Checksum>,
    ) -> Result<HeaderMap, Fault> {
        let mut pairs = self.described(None);
        let kind = |checksum: &Checksum| match checksum.composite_parts {
            Some(_) => "COMPOSITE",
            None => "FULL_OBJECT",
        };
        if let Some(checksum) = checksum {
            pairs.push(("x-amz-checksum-algorithm".to_owned(), checksum.algorithm.name().to_owned()));
            pairs.push(("x-amz-checksum-type".to_owned(), kind(checksum).to_owned()));
        }
        let begun =
            target.send(Method::POST, self.key, &[("uploads", "")], pairs, (Body::default(), 0)).await?;
        let text = text_of(begun).await?;
        let id = child_text(&text, "UploadId");
        let id = id.ok_or_else(|| Fault::Response("it has no upload ID".to_owned()))?;
        let sent = self.parts(target, &id, checksum).await;
        if sent.is_err() {
            // What was sent in vain takes space there.
            let _later = target
                .send(
                    Method::DELETE,
                    self.key,
                    &[("uploadId", id.as_str())],
                    Pairs::new(),
                    (Body::default(), 0),
                )
                .await;
        }
        sent
    }

    async fn parts(
        &self,
        target: &RemoteBucket,
        id: &str,
        of_whole: Option<&Checksum>,
    ) -> Result<HeaderMap, Fault> {
        let (mut start, mut list) = (0, String::new());
        for (number, (bytes, checksum)) in (1..).zip(self.lengths(of_whole)) {
            let digest = self.digest(start..start + bytes).await?;
            let body = self.bytes(start..start + bytes).await?;
            start += bytes;
            let number = u32::to_string(&number);
            let query = [("partNumber", number.as_str()), ("uploadId", id)];
            let pairs = checksum.into_iter().map(checksum_header).chain(digest.map(md5_header)).collect();
            let answer = target.send(Method::PUT, self.key, &query, pairs, (body, bytes)).await?;
            let tag = answer.headers().get("etag").and_then(|tag| tag.to_str().ok()).unwrap_or_default();
            let checksum = checksum.map(checksum_element).unwrap_or_default();
            let tag = tag.replace('"', "&quot;");
            let _infallible =
                write!(list, "<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag>{checksum}</Part>");
        }
        let list = format!(
            "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{list}</CompleteMultipartUpload>"
        );
        let mut pairs: Pairs = self.order().into_iter().collect();
        if let Some(checksum) = of_whole.filter(|sum| sum.composite_parts.is_none()) {
            pairs.push(checksum_header(checksum));
            pairs.push(("x-amz-checksum-type".to_owned(), "FULL_OBJECT".to_owned()));
        }
        let bytes = list.len() as u64;
        let answer =
            target.send(Method::POST, self.key, &[("uploadId", id)], pairs, (list.into(), bytes)).await?;
        let headers = answer.headers().clone();
        let text = text_of(answer).await?;
        // Parts need not have checksums of their own: the whole has this one, unless it is under a key there.
        let no_tag = || Fault::Response("it has no ETag for the completed upload".to_owned());
        let tag = child_text(&text, "ETag").ok_or_else(no_tag)?.replace('"', "");
        let is_plain = self.encryption.is_none_or(|(method, _)| method == "AES256");
        let wanted = self.version.etag.to_string().replace('"', "");
        // Other stores have ETags of their own, and have checked each part's digest.
        if is_plain && self.to_holdfast && !self.version.parts.is_empty() && tag != wanted {
            return Err(Fault::Response(format!("the replica has the ETag {tag} instead of {wanted}")));
        }
        Ok(headers)
    }

    /// The parts' lengths, with their checksums where they are of the same kind as that of the whole.
    fn lengths(&self, of_whole: Option<&Checksum>) -> Vec<(u64, Option<&Checksum>)> {
        if !self.keeps_parts() {
            // A part copied whole from an object of several parts has none of its own.
            let part = PART_BYTES.max(self.version.bytes.div_ceil(PARTS_MAX));
            let rest = self.version.bytes % part;
            let lengths = (0..self.version.bytes / part).map(|_| part).chain((rest > 0).then_some(rest));
            return lengths.map(|bytes| (bytes, None)).collect();
        }
        let algorithm = of_whole.map(|checksum| checksum.algorithm);
        let same = |checksum: &&Checksum| algorithm == Some(checksum.algorithm);
        self.version.parts.iter().map(|part| (part.bytes, part.checksum.as_ref().filter(same))).collect()
    }
}
