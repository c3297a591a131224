//! One version on its way to another cluster.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use futures::TryStreamExt;
use holdfast_core::limits::PUT_BYTES_MAX;
use holdfast_gateway_bucket::{
    Gateway,
    classes::class_of,
    remote::{Fault, Pairs, RemoteBucket, is_from_holdfast, text_of},
    replication::{IN_ORDER_HEADER, REPLICA, SOURCE_HEADER, STATUS_HEADER},
    xml::{checksum_text, show_mode, tagging_text},
};
use holdfast_gateway_common::{
    clock::{rfc3339, unix_ms},
    s3_client::child_text,
    seal::Seal,
};
use holdfast_gateway_pipeline::digest::Joiner;
use holdfast_meta_raft_machine::{
    cluster_version,
    records::{Bucket, Checksum, Etag, Extra, PartSummary, Retention, Version},
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Body, Method, header::HeaderMap};
use sha2::{Digest, Sha256};
use std::{
    borrow::Cow,
    collections::BTreeSet,
    fmt::Write as _,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

/// A retention that ends so soon is not asked for: there it may have ended already.
const RETENTION_MARGIN_MS: u64 = 60_000;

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

/// How long a version is retained, where that is worth saying.
fn retained(extra: &Extra) -> Option<(&'static str, String)> {
    let lasts = |kept: &Retention| kept.until_ms > unix_ms() + RETENTION_MARGIN_MS;
    extra.retention.filter(lasts).map(|kept| (show_mode(kept.mode), rfc3339(kept.until_ms)))
}

/// Gives a copy those tags and locks of `extra` that it lacks, as S3 calls their subresources; `there` is what is said of the
/// copy. What others protect it by there stays.
///
/// # Errors
/// Where they are not taken.
pub async fn amend(
    target: &RemoteBucket,
    key: &str,
    (extra, lacks): (&Extra, &BTreeSet<&str>),
    there: &HeaderMap,
) -> Result<(), Fault> {
    let text = |name: &str| there.get(name).and_then(|value| value.to_str().ok());
    let version = text("x-amz-version-id");
    let set = async |what: &str, xml: String| {
        let digest = BASE64_STANDARD.encode(Sha256::digest(&xml));
        let pairs = vec![
            ("x-amz-checksum-sha256".to_owned(), digest),
            // Older stores demand it for these requests.
            ("content-md5".to_owned(), BASE64_STANDARD.encode(<md5::Md5 as md5::Digest>::digest(&xml))),
            // What is no longer retained here need not be there.
            ("x-amz-bypass-governance-retention".to_owned(), "true".to_owned()),
        ];
        let (mut query, bytes) = (vec![(what, "")], xml.len() as u64);
        query.extend(version.map(|version| ("versionId", version)));
        target.send(Method::PUT, key, &query, pairs, (xml.into(), bytes)).await.map(drop)
    };
    if lacks.contains("tagging") {
        let tags = tagging_text(&extra.tags).map_err(|error| Fault::Source(error.to_string()))?;
        set("tagging", tags).await?;
    }
    let retained = retained(extra);
    let known = text("x-amz-object-lock-mode").zip(text("x-amz-object-lock-retain-until-date"));
    // Whoever may not know how a copy is retained is told nothing of it.
    let is_same = known.is_some() && retained.as_ref().map(|(mode, until)| (*mode, until.as_str())) == known;
    if lacks.contains("retention") && !is_same {
        let said = retained
            .map(|(mode, until)| format!("<Mode>{mode}</Mode><RetainUntilDate>{until}</RetainUntilDate>"));
        set("retention", format!("<Retention>{}</Retention>", said.unwrap_or_default())).await?;
    }
    if lacks.contains("legal-hold") {
        let status = if extra.legal_hold { "ON" } else { "OFF" };
        set("legal-hold", format!("<LegalHold><Status>{status}</Status></LegalHold>")).await?;
    }
    Ok(())
}

/// A version, and how its bytes are read.
pub struct Outgoing<'a> {
    pub gateway: &'a Gateway,
    pub bucket: &'a Bucket,
    pub key: &'a str,
    pub version: &'a Version,
    pub extra: &'a Extra,
    pub seal: Option<Seal>,
    /// The version as the other cluster knows it: this cluster's name of it.
    pub source: String,
    /// Whether what its key names there comes from older versions of it.
    pub in_order: bool,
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

/// The element of a completed part that holds a checksum.
fn checksum_element(checksum: &Checksum) -> String {
    let name = checksum.algorithm.name();
    format!("<Checksum{name}>{}</Checksum{name}>", checksum_text(checksum))
}

impl Outgoing<'_> {
    /// Sends the version: with the parts that it was made of, so that it has the same entity tag there.
    ///
    /// # Errors
    /// Where it is not taken.
    pub async fn send(&self, target: &RemoteBucket) -> Result<(), Fault> {
        let is_whole = self.version.parts.is_empty() && self.version.bytes <= PUT_BYTES_MAX;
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
            Err(fault) if fault.is_final() && checksum.is_some() => match target.probe().await {
                Ok(found) if !found.is_holdfast => send(None).await,
                Ok(_) | Err(_) => Err(fault),
            },
            sent => sent,
        }
    }

    /// The checksum that goes with the copy: one that the other cluster can compute from what it is sent.
    fn checksum(&self, is_whole: bool) -> Option<&Checksum> {
        let checksum = self.version.checksum.as_ref()?;
        let is_same = |part: &PartSummary| {
            part.checksum.as_ref().is_some_and(|sum| sum.algorithm == checksum.algorithm)
        };
        let parts = &self.version.parts;
        let can_be_had = match checksum.composite_parts {
            Some(_) => !is_whole && !parts.is_empty() && parts.iter().all(is_same),
            // Of a whole that comes in parts, a CRC alone.
            None => is_whole || Joiner::new(checksum.algorithm).is_some(),
        };
        can_be_had.then_some(checksum)
    }

    /// What is said of the copy.
    fn described(&self) -> Pairs {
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
        for (name, value) in &attributes.user {
            add(&format!("x-amz-meta-{name}"), &in_header(value));
        }
        let encoded = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        let tags =
            self.extra.tags.iter().map(|(name, value)| format!("{}={}", encoded(name), encoded(value)));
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

    async fn put(&self, target: &RemoteBucket, checksum: Option<&Checksum>) -> Result<(), Fault> {
        let mut pairs = self.described();
        pairs.extend(checksum.map(checksum_header));
        if let Etag::Md5(md5) = &self.version.etag {
            pairs.push(("content-md5".to_owned(), BASE64_STANDARD.encode(md5)));
        }
        let body = self.bytes(0..self.version.bytes).await?;
        target.send(Method::PUT, self.key, &[], pairs, (body, self.version.bytes)).await.map(drop)
    }

    async fn put_parts(&self, target: &RemoteBucket, checksum: Option<&Checksum>) -> Result<(), Fault> {
        let mut pairs = self.described();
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

    async fn parts(&self, target: &RemoteBucket, id: &str, of_whole: Option<&Checksum>) -> Result<(), Fault> {
        let (mut start, mut list) = (0, String::new());
        for (number, (bytes, checksum)) in (1..).zip(self.lengths(of_whole)) {
            let body = self.bytes(start..start + bytes).await?;
            start += bytes;
            let number = u32::to_string(&number);
            let query = [("partNumber", number.as_str()), ("uploadId", id)];
            let pairs = checksum.into_iter().map(checksum_header).collect();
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
        let is_holdfast = is_from_holdfast(answer.headers());
        let is_encrypted = answer.headers().contains_key("x-amz-server-side-encryption");
        let text = text_of(answer).await?;
        // Parts need not have checksums of their own: the whole has this one, unless it is under a key there.
        let no_tag = || Fault::Response("it has no ETag for the completed upload".to_owned());
        let tag = child_text(&text, "ETag").ok_or_else(no_tag)?.replace('"', "");
        let is_plain = self.encryption.is_none_or(|(method, _)| method == "AES256");
        let wanted = self.version.etag.to_string().replace('"', "");
        // Other stores may have ETags of another form, or encrypt by default.
        let is_comparable = is_holdfast || !is_encrypted && tag.split('-').nth(1) == wanted.split('-').nth(1);
        if is_plain && is_comparable && !self.version.parts.is_empty() && tag != wanted {
            return Err(Fault::Response(format!("the replica has the ETag {tag} instead of {wanted}")));
        }
        Ok(())
    }

    /// The parts' lengths, with their checksums where they are of the same kind as that of the whole.
    fn lengths(&self, of_whole: Option<&Checksum>) -> Vec<(u64, Option<&Checksum>)> {
        if self.version.parts.is_empty() {
            // A part copied whole from an object of several parts has none of its own.
            let full = self.version.bytes / PUT_BYTES_MAX;
            let rest = self.version.bytes % PUT_BYTES_MAX;
            let lengths = (0..full).map(|_| PUT_BYTES_MAX).chain((rest > 0).then_some(rest));
            return lengths.map(|bytes| (bytes, None)).collect();
        }
        let algorithm = of_whole.map(|checksum| checksum.algorithm);
        let same = |checksum: &&Checksum| algorithm == Some(checksum.algorithm);
        self.version.parts.iter().map(|part| (part.bytes, part.checksum.as_ref().filter(same))).collect()
    }
}
