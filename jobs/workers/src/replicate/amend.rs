//! The tags and locks of a copy.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_gateway_bucket::{
    remote::{Fault, Pairs, RemoteBucket, text_of},
    xml::{show_mode, tagging_text},
};
use holdfast_gateway_common::{
    clock::{rfc3339, unix_ms},
    s3_client::{Refusal, child_text, has_root},
};
use holdfast_meta_raft_machine::records::{Extra, Retention};
use reqwest::{Body, Method, Response, header::HeaderMap};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// A retention that ends so soon is not asked for: there it may have ended already.
const RETENTION_MARGIN_MS: u64 = 60_000;

/// How long a version is retained, where that is worth saying.
pub fn retained(extra: &Extra) -> Option<(&'static str, String)> {
    let lasts = |kept: &Retention| kept.until_ms > unix_ms() + RETENTION_MARGIN_MS;
    extra.retention.filter(lasts).map(|kept| (show_mode(kept.mode), rfc3339(kept.until_ms)))
}

/// The locks of a version that its copy does not show. After a restore, the abandoned history may have lifted them.
pub fn weaker_locks(extra: &Extra, there: &HeaderMap) -> Vec<&'static str> {
    let text = |name: &str| there.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let seconds = .."2000-01-01T00:00:00".len();
    let ends_earlier = |(_, until): (_, String)| {
        text("x-amz-object-lock-retain-until-date").get(seconds) < until.get(seconds)
    };
    let hold = (extra.legal_hold && text("x-amz-object-lock-legal-hold") != "ON").then_some("legal-hold");
    hold.into_iter().chain(retained(extra).is_some_and(ends_earlier).then_some("retention")).collect()
}

pub fn version_id(headers: &HeaderMap) -> Option<String> {
    headers.get("x-amz-version-id")?.to_str().ok().map(str::to_owned)
}

/// Whether a refusal can mean that the store has no tags. R2 and B2 answer so.
pub fn is_unsupported(fault: &Fault) -> bool {
    matches!(fault, Fault::Refused(refusal) if refusal.status == 501 || refusal.code == "InvalidArgument")
}

/// One version at the destination.
pub struct Replica<'a> {
    pub target: &'a RemoteBucket,
    pub key: &'a str,
    pub id: Option<&'a str>,
}

impl Replica<'_> {
    async fn send(
        &self,
        method: Method,
        what: &str,
        pairs: Pairs,
        body: (Body, u64),
    ) -> Result<Response, Fault> {
        let query = Vec::from_iter([(what, "")].into_iter().chain(self.id.map(|id| ("versionId", id))));
        match self.target.send(method, self.key, &query, pairs, body).await {
            Err(Fault::Refused(refusal))
                if ["NoSuchKey", "NoSuchVersion"].contains(&refusal.code.as_str()) =>
            {
                Err(Fault::UnknownCopy)
            }
            answer => answer,
        }
    }

    async fn set(&self, what: &str, xml: String) -> Result<(), Fault> {
        let pairs = vec![
            ("x-amz-checksum-sha256".to_owned(), BASE64_STANDARD.encode(Sha256::digest(&xml))),
            // Older stores demand it for these requests.
            ("content-md5".to_owned(), BASE64_STANDARD.encode(<md5::Md5 as md5::Digest>::digest(&xml))),
            // What is no longer retained here need not be there.
            ("x-amz-bypass-governance-retention".to_owned(), "true".to_owned()),
        ];
        let bytes = xml.len() as u64;
        self.send(Method::PUT, what, pairs, (xml.into(), bytes)).await.map(drop)
    }

    /// Gives the copy those tags and locks of `extra` that it lacks, as S3 calls their subresources; `there` is what is known of
    /// it. What others protect it by there stays.
    pub async fn amend(&self, extra: &Extra, lacks: &BTreeSet<&str>, there: &HeaderMap) -> Result<(), Fault> {
        let text = |name: &str| there.get(name).and_then(|value| value.to_str().ok());
        // A store without versions has no locks, and may take such a request for an upload.
        if lacks.iter().any(|what| *what != "tagging") && !self.target.probe().await?.keeps_versions {
            self.target.seen().locks = Some(false);
            return Err(Fault::LockIgnored);
        }
        if lacks.contains("legal-hold") {
            let status = if extra.legal_hold { "ON" } else { "OFF" };
            self.set("legal-hold", format!("<LegalHold><Status>{status}</Status></LegalHold>")).await?;
        }
        let retained = retained(extra);
        let known = text("x-amz-object-lock-mode").zip(text("x-amz-object-lock-retain-until-date"));
        // Whoever may not know how a copy is retained is told nothing of it.
        let is_same =
            known.is_some() && retained.as_ref().map(|(mode, until)| (*mode, until.as_str())) == known;
        if lacks.contains("retention") && !is_same {
            let said = retained.map(|(mode, until)| {
                format!("<Mode>{mode}</Mode><RetainUntilDate>{until}</RetainUntilDate>")
            });
            self.set("retention", format!("<Retention>{}</Retention>", said.unwrap_or_default())).await?;
        }
        if lacks.contains("tagging") && !self.has_tags().await? {
            self.target.seen().tags = Some(false);
            tracing::warn!(key = self.key, "the destination has no tags, so the object's tags are not sent");
        } else if lacks.contains("tagging") {
            let tags = tagging_text(&extra.tags).map_err(|error| Fault::Source(error.to_string()))?;
            match self.set("tagging", tags).await {
                Err(fault)
                    if is_unsupported(&fault)
                        || matches!(fault, Fault::Refused(Refusal { status: 403, .. })) =>
                {
                    self.target.seen().tags = Some(false);
                    tracing::warn!(key = self.key, %fault, "the destination does not take the object's tags");
                }
                Ok(()) => self.check_tags(&extra.tags).await,
                Err(fault) => return Err(fault),
            }
        }
        self.check_locks(extra).await
    }

    /// Whether the store knows tags. One that does not may take a request that sets them for an upload.
    async fn has_tags(&self) -> Result<bool, Fault> {
        if self.target.is_holdfast().await {
            return Ok(true);
        }
        match self.send(Method::GET, "tagging", Pairs::new(), (Body::default(), 0)).await {
            // With an ETag, it is the object.
            Ok(answer) if answer.headers().contains_key("etag") => Ok(false),
            Ok(answer) => match text_of(answer).await {
                Err(Fault::Response(_)) => Ok(false),
                text => Ok(has_root(text?.as_bytes(), "Tagging")),
            },
            // The key may only set them. Where versions are kept, a misread request replaces nothing.
            Err(Fault::Refused(Refusal { status: 403, .. })) => Ok(self.target.probe().await?.keeps_versions),
            Err(fault) if is_unsupported(&fault) => Ok(false),
            Err(fault) => Err(fault),
        }
    }

    /// Reads the first tags back that were sent, because some stores accept tags and drop them.
    pub async fn check_tags(&self, tags: &[(String, String)]) {
        if tags.is_empty() || self.target.seen().tags.is_some() {
            return;
        }
        let are_kept = match self.send(Method::GET, "tagging", Pairs::new(), (Body::default(), 0)).await {
            // With an ETag, it is the object.
            Ok(answer) if answer.headers().contains_key("etag") => Some(false),
            Ok(answer) => text_of(answer).await.ok().map(|text| text.matches("<Key>").count() == tags.len()),
            Err(fault) => is_unsupported(&fault).then_some(false),
        };
        self.target.seen().tags = are_kept;
    }

    /// Some stores accept the headers of a lock, and ignore them.
    pub async fn check_locks(&self, extra: &Extra) -> Result<(), Fault> {
        let hold = extra.legal_hold.then_some(("legal-hold", "Status", "ON"));
        let Some((what, element, wanted)) =
            hold.or(retained(extra).map(|(mode, _)| ("retention", "Mode", mode)))
        else {
            return Ok(());
        };
        let read =
            async { text_of(self.send(Method::GET, what, Pairs::new(), (Body::default(), 0)).await?).await };
        let is_kept = self.target.is_holdfast().await
            || match read.await {
                Ok(text) => child_text(&text, element).as_deref() == Some(wanted),
                // The store knows locks, and the key may only set them.
                Err(Fault::Refused(Refusal { status: 403, .. })) => return Ok(()),
                Err(Fault::Response(_) | Fault::Refused(Refusal { status: 400 | 404 | 405 | 501, .. })) => {
                    false
                }
                Err(fault) => return Err(fault),
            };
        self.target.seen().locks = Some(is_kept);
        if is_kept { Ok(()) } else { Err(Fault::LockIgnored) }
    }
}
