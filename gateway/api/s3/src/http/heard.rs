//! What of a request is kept for the access log of the bucket that it is about.

use crate::{Query, S3Door};
use holdfast_gateway_bucket::{
    BucketView,
    access_log::{CopySource, Line, Note, Noted},
};
use holdfast_gateway_common::Peer;
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode, Uri, Version,
    body::{Body, Incoming},
    header::{self, HeaderValue},
};
use s3s::S3ErrorCode;
use std::time::Duration;

/// A request's own words. Nothing of them is copied before it is known that they are wanted.
pub struct Heard {
    pub method: Method,
    pub uri: Uri,
    /// What it demands of what is there.
    pub condition: Option<&'static str>,
    version: Version,
    referer: Option<HeaderValue>,
    agent: Option<HeaderValue>,
    pub host: Option<HeaderValue>,
    authorization: Option<HeaderValue>,
    /// Bytes of an object that it brings.
    brings: Option<HeaderValue>,
    copies: bool,
    note: Note,
}

/// How it was answered.
pub struct Answered<'a> {
    /// By the bucket's website.
    pub visits: bool,
    pub status: StatusCode,
    pub id: &'a str,
    /// S3's name of the error, where it is one.
    pub code: Option<&'a str>,
    pub took: Duration,
    pub sent: &'a Response<s3s::Body>,
}

fn text(value: Option<&HeaderValue>) -> Option<&str> {
    value.and_then(|value| value.to_str().ok())
}

/// What names of parameters have in them that are as good as keys for as long as they last.
const SECRETS: [&str; 3] = ["signature", "security-token", "customer-key"];

/// A URL without its secrets.
fn without_signature(url: &str) -> String {
    let Some((path, query)) = url.split_once('?') else { return url.to_owned() };
    let hide = |pair: &str| match pair.split_once('=') {
        Some((name, _)) if SECRETS.iter().any(|secret| name.to_ascii_lowercase().contains(secret)) => {
            format!("{name}=-")
        }
        Some(_) | None => pair.to_owned(),
    };
    format!("{path}?{}", query.split('&').map(hide).collect::<Vec<_>>().join("&"))
}

impl Heard {
    pub fn of(request: &mut Request<Incoming>) -> Self {
        let note = Note::default();
        request.extensions_mut().insert(note.clone());
        let get = |headers: &HeaderMap, name: header::HeaderName| headers.get(name).cloned();
        let headers = request.headers();
        Self {
            condition: ["If-Match", "If-None-Match"].into_iter().find(|name| headers.contains_key(*name)),
            method: request.method().clone(),
            uri: request.uri().clone(),
            version: request.version(),
            referer: get(headers, header::REFERER),
            agent: get(headers, header::USER_AGENT),
            host: get(headers, header::HOST),
            authorization: get(headers, header::AUTHORIZATION),
            brings: headers
                .get("x-amz-decoded-content-length")
                .cloned()
                .or_else(|| get(headers, header::CONTENT_LENGTH)),
            copies: headers.contains_key("x-amz-copy-source"),
            note,
        }
    }

    /// The access key that signed it, by its own word.
    pub fn access_key(&self) -> Option<String> {
        let query = Query::parse(self.uri.query().unwrap_or_default());
        let in_header =
            text(self.authorization.as_ref()).and_then(|said| match said.split_once("Credential=") {
                Some((_, credential)) => credential.split('/').next(),
                None => said.strip_prefix("AWS ")?.split(':').next(),
            });
        let in_query = || query.get("X-Amz-Credential").and_then(|credential| credential.split('/').next());
        in_header.or_else(in_query).or_else(|| query.get("AWSAccessKeyId")).map(str::to_owned)
    }

    /// Writes the request to the access log of its bucket, and a copy to that of its source bucket too.
    pub fn log(&self, door: &S3Door, bucket: &str, peer: Peer, answered: &Answered<'_>) {
        if let Some(source) = self.note.source() {
            self.log_in(door, &source.bucket, Some(source), peer, answered);
        }
        if let Some(bucket) = door.cached_bucket(bucket) {
            self.log_in(door, &bucket, None, peer, answered);
        }
    }

    fn log_in(
        &self,
        door: &S3Door,
        bucket: &BucketView,
        source: Option<&CopySource>,
        peer: Peer,
        answered: &Answered<'_>,
    ) {
        let Some(target) = &bucket.logging else { return };
        let number = |value: Option<&HeaderValue>| text(value).and_then(|number| number.parse().ok());
        let sent = number(answered.sent.headers().get(header::CONTENT_LENGTH));
        let query = Query::parse(self.uri.query().unwrap_or_default());
        let by_version_2 = text(self.authorization.as_ref()).is_some_and(|said| said.starts_with("AWS "))
            || query.get("AWSAccessKeyId").is_some();
        let noted = source.map(|source| &source.noted).or(self.note.read());
        let brings =
            self.method == Method::PUT && !self.copies && noted.is_some_and(|noted| !noted.key.is_empty());
        let target_text = self.uri.path_and_query().map_or("/", |path| path.as_str());
        let is_presigned = ["X-Amz-Signature", "Signature"].iter().any(|name| query.get(name).is_some());
        let (shown, referer) =
            (without_signature(target_text), text(self.referer.as_ref()).map(without_signature));
        let line = Line {
            is_one_of_many: false,
            is_copy_source: source.is_some(),
            visits: answered.visits,
            owner: holdfast_gateway_identity::shown(&bucket.config.owner),
            bucket: &bucket.bucket.name,
            address: peer.address.ip(),
            noted,
            request_id: answered.id,
            method: self.method.as_str(),
            target: &shown,
            version: if self.version == Version::HTTP_2 { "HTTP/2" } else { "HTTP/1.1" },
            status: answered.status.as_u16(),
            error: answered.code,
            sent: sent
                .or_else(|| answered.sent.body().size_hint().exact())
                .filter(|_| self.method != Method::HEAD && source.is_none()),
            object_bytes: match brings {
                true => number(self.brings.as_ref()),
                false => noted.and_then(|noted| noted.bytes),
            },
            version_id: source.map_or(query.get("versionId"), |source| source.version_id.as_deref()),
            copies: self.copies,
            total_ms: answered.took.as_millis(),
            referer: referer.as_deref(),
            agent: text(self.agent.as_ref()),
            host: text(self.host.as_ref()),
            signed: match (self.authorization.is_some(), is_presigned) {
                (true, _) => Some("AuthHeader"),
                (false, true) => Some("QueryString"),
                (false, false) => None,
            },
            signature: if by_version_2 { "SigV2" } else { "SigV4" },
            tls: peer.tls_version(),
        };
        door.log.note(target, &line);
        for deleted in self.note.deleted() {
            let requester = noted.map(|noted| noted.requester.clone()).unwrap_or_default();
            let one = Noted { requester, key: deleted.key.clone(), ..Noted::default() };
            let error = deleted.error.as_deref();
            let refused = |code: &str| S3ErrorCode::from_bytes(code.as_bytes())?.status_code();
            let status =
                error.map_or(StatusCode::NO_CONTENT, |code| refused(code).unwrap_or(StatusCode::BAD_REQUEST));
            let line = Line {
                is_one_of_many: true,
                noted: Some(&one),
                status: status.as_u16(),
                error,
                sent: None,
                object_bytes: None,
                version_id: deleted.version_id.as_deref(),
                ..line
            };
            door.log.note(target, &line);
        }
    }
}
