//! What can change after a version is written: its tags, its retention and its legal hold.

use crate::{
    Error, Mode,
    checksum::{Checksum, with_checksum},
    endpoint::{Endpoint, Request, children, header, text_of},
    key::Key,
    listing::{Version, parse_time},
};
use holdfast_boxed::boxed;
use holdfast_gateway_common::{
    clock::{rfc3339, unix_ms},
    s3_client::QUERY,
    text::escaped,
};
use percent_encoding::utf8_percent_encode;
use reqwest::{Method, header::HeaderMap};
use std::collections::BTreeMap;

const MODE: &str = "x-amz-object-lock-mode";
const UNTIL: &str = "x-amz-object-lock-retain-until-date";
const HOLD: &str = "x-amz-object-lock-legal-hold";

/// A retention that ends this soon counts as ended, because a write must not name a time in the past.
const RETENTION_MARGIN_MS: u64 = 60_000;

#[derive(Clone)]
pub struct Attributes {
    pub tags: BTreeMap<String, String>,
    /// The mode, and the end in milliseconds since 1970.
    retention: Option<(String, u64)>,
    is_held: bool,
}

impl Attributes {
    /// `headers` are those of the response to `request`.
    pub async fn read(endpoint: &Endpoint, request: Request<'_>, headers: &HeaderMap) -> Result<Self, Error> {
        let mut tags = BTreeMap::new();
        if header(headers, "x-amz-tagging-count").is_some_and(|count| count != "0") {
            let tagging = endpoint.xml(&request.query("tagging", ""), "Tagging").await?;
            let pair = |tag| Some((text_of(tag, "Key")?, text_of(tag, "Value").unwrap_or_default()));
            tags.extend(tagging.get_child("TagSet").into_iter().flat_map(children).filter_map(pair));
        }
        let until_ms = header(headers, UNTIL)
            .and_then(parse_time)
            .filter(|until| *until > unix_ms() + RETENTION_MARGIN_MS);
        let retention = header(headers, MODE).map(str::to_ascii_uppercase).zip(until_ms);
        Ok(Self {
            tags,
            retention,
            is_held: header(headers, HOLD).is_some_and(|hold| hold.eq_ignore_ascii_case("ON")),
        })
    }

    /// Adds the attributes to the write of a new version.
    pub fn add_to<'a>(&self, mut request: Request<'a>) -> Request<'a> {
        if !self.tags.is_empty() {
            let pair = |(name, value): (&String, &String)| {
                format!("{}={}", utf8_percent_encode(name, QUERY), utf8_percent_encode(value, QUERY))
            };
            request =
                request.header("x-amz-tagging", self.tags.iter().map(pair).collect::<Vec<_>>().join("&"));
        }
        if let Some((mode, until_ms)) = &self.retention {
            request = request.header(MODE, mode).header(UNTIL, rfc3339(*until_ms));
        }
        if self.is_held { request.header(HOLD, "ON") } else { request }
    }

    /// Each attribute as S3's subresource and its document.
    fn documents(&self) -> [(&'static str, String); 3] {
        let tag = |(name, value): (&String, &String)| {
            format!("<Tag><Key>{}</Key><Value>{}</Value></Tag>", escaped(name), escaped(value))
        };
        let retention = self.retention.as_ref().map(|(mode, until_ms)| {
            format!("<Mode>{}</Mode><RetainUntilDate>{}</RetainUntilDate>", escaped(mode), rfc3339(*until_ms))
        });
        [
            (
                "tagging",
                format!(
                    "<Tagging><TagSet>{}</TagSet></Tagging>",
                    self.tags.iter().map(tag).collect::<String>()
                ),
            ),
            ("retention", format!("<Retention>{}</Retention>", retention.unwrap_or_default())),
            (
                "legal-hold",
                format!(
                    "<LegalHold><Status>{}</Status></LegalHold>",
                    if self.is_held { "ON" } else { "OFF" }
                ),
            ),
        ]
    }

    /// Whether `self` takes nothing away from `other`, which a client may have set in Holdfast.
    fn extends(&self, other: &Self, attribute: &str) -> bool {
        match (attribute, &self.retention, &other.retention) {
            ("tagging", ..) => other.tags.iter().all(|(name, value)| self.tags.get(name) == Some(value)),
            ("legal-hold", ..) => self.is_held,
            ("retention", Some((_, own)), Some((_, others))) => own >= others,
            ("retention", None, Some(_)) => false,
            _ => true,
        }
    }
}

/// Gives a copy the current attributes of its original. In a verification, it compares those and the content.
/// `advice` says what to do about content that differs.
#[boxed]
pub async fn compare(
    key: &Key,
    original: &Version,
    (copy, copy_headers): (&Version, &HeaderMap),
    advice: &str,
) -> Result<(), Error> {
    let migration = key.migration();
    let (in_source, in_target) = (key.in_source(original), key.in_target(copy));
    let headers = migration.source.head(&with_checksum(in_source.clone())).await?;
    if let Some(checksum) = Checksum::of(&headers)
        && Checksum::of(copy_headers).as_ref() != Some(&checksum)
    {
        key.count_missing_checksum(original);
    }
    if migration.options.mode == Mode::Verify {
        let hashes =
            tokio::try_join!(hash(&migration.source, &in_source), hash(&migration.target, &in_target))?;
        if hashes.0 != hashes.1 {
            key.problem(Some(original), format!("the content differs from the source. {advice}"));
        }
    }
    let wanted = Attributes::read(&migration.source, in_source, &headers).await?;
    let stored = Attributes::read(&migration.target, in_target.clone(), copy_headers).await?;
    let mut is_updated = false;
    for ((name, document), _) in
        wanted.documents().into_iter().zip(stored.documents()).filter(|(new, old)| new != old)
    {
        let outcome = match migration.options.mode {
            Mode::Verify => Err(": run with --mirror, and without --verify or --quick".to_owned()),
            _ if !migration.options.mirror && !wanted.extends(&stored, name) => {
                Err(": use --mirror to overwrite it".to_owned())
            }
            Mode::DryRun => Ok(()),
            Mode::Copy => {
                let request =
                    in_target.clone().query(name, "").header("x-amz-bypass-governance-retention", "true");
                match migration.target.set(Method::PUT, request, document.into_bytes()).await {
                    Err(error) if matches!(error.status(), Some(400 | 403)) => Err(format!(": {error}")),
                    result => result.map(|_| Ok(()))?,
                }
            }
        };
        match outcome {
            Ok(()) => is_updated = true,
            Err(reason) => key.problem(Some(original), format!("the {name} differs from the source{reason}")),
        }
    }
    migration.report.count().updated += u64::from(is_updated);
    Ok(())
}

async fn hash(endpoint: &Endpoint, request: &Request<'_>) -> Result<blake3::Hash, Error> {
    let (mut response, mut hasher) = (endpoint.get(request).await?, blake3::Hasher::new());
    while let Some(chunk) = endpoint.chunk(&mut response).await? {
        hasher.update(&chunk);
    }
    Ok(hasher.finalize())
}
