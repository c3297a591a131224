//! What a request says of itself, as policies may ask for it.

use crate::{attributes::date_ms, forms::Posted, query::Query};
use holdfast_gateway_bucket::{auth::RequestAttributes, lifecycle::rules::Day};
use holdfast_gateway_common::{Peer, clock::unix_ms};
use hyper::{HeaderMap, Uri};
use s3s::dto::CopySource;

/// Until when an object that is written is retained.
const RETAINED_UNTIL: &str = "x-amz-object-lock-retain-until-date";

/// Which version of an object is meant, and the entity tag that it must have.
#[derive(Clone, Default)]
pub struct Named {
    pub version: Option<String>,
    pub if_match: Option<String>,
}

#[derive(Clone)]
pub struct Facts {
    pub query: Query,
    pub headers: HeaderMap,
    /// The tags that a request brings in its body.
    pub new_tags: Option<Vec<(String, String)>>,
    /// It begins an upload, or writes a part of one: no object comes of that alone.
    pub is_of_part: bool,
    /// The region that it asks for in its body, for a new bucket.
    pub region: Option<String>,
    /// How the upload is encrypted that it adds to or completes, and under which key: that was said when it began.
    pub upload: Option<[Option<String>; 2]>,
    /// What it says of the object that it is about. Lists of objects, and copies of their source, say it elsewhere.
    pub named: Named,
    /// It came by a form.
    pub posted: Option<Posted>,
    pub peer: Option<Peer>,
    pub now_ms: u64,
}

impl Facts {
    pub fn of(uri: &Uri, headers: &HeaderMap, peer: Option<Peer>) -> Self {
        let query = Query::parse(uri.query().unwrap_or_default());
        let if_match = headers.get("if-match").and_then(|value| value.to_str().ok());
        let named = Named {
            version: query.get("versionId").map(str::to_owned),
            if_match: if_match.map(str::to_owned),
        };
        let headers = headers.clone();
        let now_ms = unix_ms();
        Self {
            query,
            headers,
            new_tags: None,
            is_of_part: false,
            region: None,
            upload: None,
            named,
            posted: None,
            peer,
            now_ms,
        }
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// The tags that a write brings.
    fn new_tags(&self) -> Vec<(String, String)> {
        let in_header = || Query::parse(self.header("x-amz-tagging").unwrap_or_default()).0;
        self.new_tags.clone().unwrap_or_else(in_header)
    }

    /// A copy's source as `bucket/key`: what is judged is what s3s makes of it.
    fn copy_source(&self) -> Option<String> {
        let source = self.header("x-amz-copy-source")?.replace('+', "%20");
        match CopySource::parse(&source).ok()? {
            CopySource::Bucket { bucket, key, .. } => Some(format!("{bucket}/{key}")),
            CopySource::AccessPoint { .. } | CopySource::Outpost { .. } => None,
        }
    }

    /// Whether it is signed by version 2.
    fn by_version_2(&self) -> bool {
        self.posted.as_ref().is_some_and(|posted| posted.by_version_2)
            || self.query.get("Signature").is_some()
            || self.header("authorization").is_some_and(|header| header.starts_with("AWS "))
    }

    /// Milliseconds since the request was signed. Version 2 does not say when: such a signature is as old as can be.
    fn signature_age(&self) -> Option<u64> {
        if self.by_version_2() {
            return Some(u64::MAX);
        }
        let date = self.query.get("X-Amz-Date").or_else(|| self.header("x-amz-date"))?;
        let format =
            time::format_description::parse_borrowed::<2>("[year][month][day]T[hour][minute][second]Z")
                .ok()?;
        let signed = time::PrimitiveDateTime::parse(date, &format).ok()?.assume_utc().unix_timestamp();
        Some(self.now_ms.saturating_sub(u64::try_from(signed).ok()? * 1000))
    }
}

impl RequestAttributes for Facts {
    fn signature_version(&self) -> &'static str {
        if self.by_version_2() { "AWS" } else { "AWS4-HMAC-SHA256" }
    }

    fn creates_object(&self) -> bool {
        !self.is_of_part
    }

    fn encryption(&self) -> Option<&[Option<String>; 2]> {
        self.upload.as_ref()
    }

    fn values(&self, key: &str, visit: &mut dyn FnMut(&str)) {
        let mut some = |value: Option<&str>| value.into_iter().for_each(&mut *visit);
        match key {
            "aws:useragent" => some(self.header("user-agent")),
            "aws:referer" => some(self.header("referer")),
            "s3:prefix" | "s3:delimiter" | "s3:max-keys" => some(self.query.get(&key[3..])),
            "s3:versionid" => some(self.named.version.as_deref()),
            "s3:signatureage" => some(self.signature_age().map(|ms| ms.to_string()).as_deref()),
            "s3:authtype"
                if ["X-Amz-Signature", "Signature"].iter().any(|name| self.query.get(name).is_some()) =>
            {
                some(Some("REST-QUERY-STRING"))
            }
            "s3:authtype" if self.posted.is_some() => some(Some("POST")),
            "s3:authtype" if self.headers.contains_key("authorization") => some(Some("REST-HEADER")),
            "s3:x-amz-copy-source" => some(self.copy_source().as_deref()),
            "s3:if-match" => some(self.named.if_match.as_deref()),
            // Whoever must say it is to replace nothing: with a tag it would mean something else.
            "s3:if-none-match" => some(self.header("if-none-match").filter(|value| *value == "*")),
            "s3:object-lock-mode" => some(self.header("x-amz-object-lock-mode")),
            "s3:object-lock-legal-hold" => some(self.header("x-amz-object-lock-legal-hold")),
            "s3:object-lock-retain-until-date" => some(self.header(RETAINED_UNTIL)),
            "s3:object-lock-remaining-retention-days" => {
                let until = self.header(RETAINED_UNTIL).and_then(date_ms);
                let days = until.map(|until| until.saturating_sub(self.now_ms).div_ceil(Day::REAL.0));
                some(days.map(|days| days.to_string()).as_deref());
            }
            "s3:locationconstraint" => some(self.region.as_deref()),
            "s3:requestobjecttagkeys" => self.new_tags().iter().for_each(|(name, _)| visit(name)),
            _ => {
                if let Some(wanted) = key.strip_prefix("s3:requestobjecttag/") {
                    let tags = self.new_tags();
                    let mine = tags.iter().filter(|(name, _)| name.eq_ignore_ascii_case(wanted));
                    mine.for_each(|(_, value)| visit(value));
                } else if let Some(header) = key.strip_prefix("s3:").filter(|name| name.starts_with("x-amz-"))
                {
                    some(self.header(header));
                }
            }
        }
    }
}
