//! A small S3 server with versions, pages of two entries, and scripted faults.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use bytes::Bytes;
use futures::{StreamExt, stream};
use holdfast_gateway_backup::store::Location;
use holdfast_gateway_common::clock::rfc3339_ms;
use holdfast_gateway_md5::Md5;
use holdfast_meta_raft_machine::records::RemoteAccess;
use http_body_util::{BodyExt, StreamBody};
use hyper::{
    Request, Response,
    body::{Frame, Incoming},
    http::request::Parts,
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use reqwest::Url;
use std::{
    collections::{BTreeMap, VecDeque},
    convert::Infallible,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};
use tokio::net::TcpListener;

const PAGE: usize = 2;

#[derive(Clone)]
pub struct Answer {
    status: u16,
    headers: Vec<(&'static str, String)>,
    body: Bytes,
    /// The announced length, which is more than the body's in a truncated response.
    length: usize,
}

impl Answer {
    pub fn new(status: u16, body: impl Into<Bytes>) -> Self {
        let body: Bytes = body.into();
        Self { status, headers: Vec::new(), length: body.len(), body }
    }

    pub fn error(status: u16, code: &str) -> Self {
        Self::new(status, format!("<Error><Code>{code}</Code></Error>"))
    }

    pub fn announcing(self, length: usize) -> Self {
        Self { length, ..self }
    }

    fn with(mut self, is_sent: bool, name: &'static str, value: String) -> Self {
        self.headers.extend(is_sent.then_some((name, value)));
        self
    }
}

struct Version {
    id: usize,
    at_ms: u64,
    /// `None` for a delete marker.
    body: Option<Bytes>,
}

#[derive(Default)]
pub struct Bucket {
    pub is_versioned: bool,
    pub is_locked: bool,
    pub allows_bypass: bool,
    pub denies_version_deletion: bool,
    pub now_ms: u64,
    pub requests: usize,
    /// Answers to the next requests. `None` lets one request through.
    pub faults: VecDeque<Option<Answer>>,
    /// Newest first.
    keys: BTreeMap<String, Vec<Version>>,
}

fn md5(bytes: &[u8]) -> String {
    let mut hasher = Md5::default();
    hasher.update(bytes);
    BASE64_STANDARD.encode(hasher.finish())
}

impl Bucket {
    fn add(&mut self, key: &str, body: Option<Bytes>, answer: Answer) -> Answer {
        let versions = self.keys.entry(key.to_owned()).or_default();
        versions.insert(0, Version { id: self.requests, at_ms: self.now_ms, body });
        if !self.is_versioned {
            versions.truncate(1);
        }
        answer.with(self.is_versioned, "x-amz-version-id", self.requests.to_string())
    }

    fn list(&self, query: &BTreeMap<String, String>) -> Answer {
        let all_versions = query.contains_key("versions");
        let mut entries = Vec::new();
        for (key, versions) in self.keys.iter().filter(|(key, _)| key.starts_with(&query["prefix"])) {
            for (index, Version { id, at_ms, body }) in versions.iter().enumerate() {
                let tag = match (all_versions, body.is_some()) {
                    (true, true) => "Version",
                    (true, false) => "DeleteMarker",
                    (false, true) if index == 0 => "Contents",
                    (false, _) => continue,
                };
                let body = body.clone().unwrap_or_default();
                let xml = format!(
                    "<{tag}><Key>{key}</Key><VersionId>{id}</VersionId><IsLatest>{}</IsLatest><Size>{}</Size>\
                     <LastModified>{}</LastModified><ETag>{}</ETag></{tag}>",
                    index == 0,
                    body.len(),
                    rfc3339_ms(*at_ms),
                    md5(&body)
                );
                entries.push((key, id.to_string(), xml));
            }
        }
        let after = query.get("continuation-token").or(query.get("version-id-marker"));
        let start = entries.iter().position(|(_, id, _)| Some(id) == after).map_or(0, |index| index + 1);
        let rest = &entries[start..];
        let mut xml: String = rest.iter().take(PAGE).map(|(.., xml)| xml.as_str()).collect();
        if rest.len() > PAGE {
            let (key, id, _) = &rest[PAGE - 1];
            xml += &format!(
                "<NextContinuationToken>{id}</NextContinuationToken><NextKeyMarker>{key}</NextKeyMarker>\
                 <NextVersionIdMarker>{id}</NextVersionIdMarker>"
            );
        }
        let root = if all_versions { "ListVersionsResult" } else { "ListBucketResult" };
        Answer::new(200, format!("<{root}>{xml}<IsTruncated>{}</IsTruncated></{root}>", rest.len() > PAGE))
    }

    fn answer(&mut self, request: &Parts, body: Bytes) -> Answer {
        self.requests += 1;
        if let Some(fault) = self.faults.pop_front().flatten() {
            return fault;
        }
        let url = Url::parse(&format!("http://mock{}", request.uri)).expect("a URL");
        let query: BTreeMap<String, String> = url.query_pairs().into_owned().collect();
        let header = |name: &str| request.headers.get(name).and_then(|value| value.to_str().ok());
        let Some(key) = url.path().strip_prefix("/box") else { return Answer::error(404, "NoSuchBucket") };
        let key = key.trim_start_matches('/');
        match (request.method.as_str(), key) {
            ("GET", "") if query.contains_key("versioning") => {
                let status = if self.is_versioned { "<Status>Enabled</Status>" } else { "" };
                Answer::new(200, format!("<VersioningConfiguration>{status}</VersioningConfiguration>"))
            }
            ("GET", "") if query.contains_key("prefix") => self.list(&query),
            (_, "") => Answer::error(403, "AccessDenied"),
            ("PUT", _) => {
                match header("x-amz-copy-source").and_then(|source| source.split_once("?versionId=")) {
                    Some((source, id)) => {
                        let versions = &self.keys[source.trim_start_matches("/box/")];
                        let body = versions
                            .iter()
                            .find(|version| version.id.to_string() == id)
                            .expect("a version")
                            .body
                            .clone();
                        self.add(key, body, Answer::new(200, "<CopyObjectResult/>"))
                    }
                    None if header("content-md5") == Some(md5(&body).as_str()) => {
                        let answer = Answer::new(200, "").with(true, "etag", md5(&body));
                        self.add(key, Some(body), answer)
                    }
                    None => Answer::error(400, "InvalidDigest"),
                }
            }
            ("DELETE", _) => {
                let Some(id) = query.get("versionId") else {
                    return self.add(key, None, Answer::new(204, ""));
                };
                let bypasses = self.allows_bypass && header("x-amz-bypass-governance-retention").is_some();
                if self.denies_version_deletion || (self.is_locked && !bypasses) {
                    return Answer::error(403, "AccessDenied");
                }
                self.keys.entry(key.to_owned()).or_default().retain(|version| version.id.to_string() != *id);
                Answer::new(204, "")
            }
            (_, _) => match self.keys.get(key).and_then(|versions| versions.first()?.body.clone()) {
                Some(body) => Answer::new(200, body.clone()).with(true, "etag", md5(&body)).with(
                    self.is_locked,
                    "x-amz-object-lock-retain-until-date",
                    rfc3339_ms(1),
                ),
                None => Answer::error(404, "NoSuchKey"),
            },
        }
    }
}

#[derive(Clone)]
pub struct Mock {
    url: String,
    bucket: Arc<Mutex<Bucket>>,
}

impl Mock {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let mock = Self { url, bucket: Arc::default() };
        let serving = mock.clone();
        tokio::spawn(async move {
            while let Ok((socket, _)) = listener.accept().await {
                socket.set_nodelay(true).expect("a socket");
                let mock = serving.clone();
                let service = service_fn(move |request| mock.clone().serve(request));
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(socket), service));
            }
        });
        mock
    }

    async fn serve(self, request: Request<Incoming>) -> Result<Response<Body>, hyper::Error> {
        let (parts, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let answer = self.bucket().answer(&parts, body);
        let mut response = Response::builder().status(answer.status).header("content-length", answer.length);
        for (name, value) in answer.headers {
            response = response.header(name, value);
        }
        // The pause lets the headers of a truncated response out before the connection breaks.
        let pause =
            stream::once(tokio::time::sleep(Duration::from_millis(20))).flat_map(|()| stream::empty());
        let frames = stream::iter([Ok(Frame::data(answer.body))]).chain(pause);
        Ok(response.body(StreamBody::new(frames.boxed())).expect("a response"))
    }

    pub fn bucket(&self) -> MutexGuard<'_, Bucket> {
        self.bucket.lock().expect("no panic")
    }

    /// Only the bucket `box` exists.
    pub fn location(&self, bucket: &str) -> Location {
        let access = RemoteAccess {
            url: self.url.clone(),
            region: "us-east-1".to_owned(),
            access_key: "key".to_owned(),
            secret_key: "hunter2".to_owned(),
        };
        Location::S3 { access, bucket: bucket.to_owned(), prefix: "site/".to_owned() }
    }
}

type Body = StreamBody<stream::BoxStream<'static, Result<Frame<Bytes>, Infallible>>>;
