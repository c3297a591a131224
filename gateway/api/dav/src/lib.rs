//! WebDAV on the file service, with the dav-server library.
//!
//! `/dav/` lists the caller's spaces, and `/dav/SPACE/PATH` are their files. Only app passwords are accepted, never cookies.

mod base_path;
mod changes;
mod error;
mod file;
mod filesystem;
mod input;
mod locks;
mod properties;
mod propfind;
mod session;
mod share_names;
mod spelling;

use bytes::Bytes;
use dav_server::{DavHandler, body::BodyType};
use error::{Failure, Result, fail};
use filesystem::FileSystem;
use futures::{StreamExt, TryStreamExt};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{
    admission::{Party, Work},
    rates::Payer,
};
use holdfast_gateway_common::{
    BasePath, Peer,
    meter::PROMPT_BODY,
    webdav::{SAFETY_HEADERS, XML_EXPANSION, basic_credentials},
};
use holdfast_gateway_files::{Caller, Files};
use http_body_util::{Full, StreamBody};
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode,
    body::Frame,
    header::{self, HeaderValue},
    http::request::Parts,
};
use input::text;
use locks::LockSystem;
use session::{Asked, Location, Session};
use std::{io, sync::Arc, time::Instant};

const PREFIX: &str = "/dav";
const METHODS: &str = "OPTIONS, GET, HEAD, PUT, DELETE, MKCOL, COPY, MOVE, PROPFIND, PROPPATCH, LOCK, UNLOCK";

/// The largest piece of a download.
const PIECE_BYTES: usize = 4 << 20;

const FINITE_DEPTH: &str =
    r#"<?xml version="1.0" encoding="utf-8"?><D:error xmlns:D="DAV:"><D:propfind-finite-depth/></D:error>"#;

/// The WebDAV front end. Cheap to clone.
#[derive(Clone)]
pub struct Dav {
    files: Files,
}

impl Dav {
    pub fn new(files: Files) -> Self {
        Self { files }
    }

    /// `base` comes before `/dav/` in the client's URLs. The request's URI does not have it.
    pub async fn answer(
        &self,
        peer: Peer,
        base: BasePath,
        request: Request<s3s::Body>,
    ) -> Response<s3s::Body> {
        let mut response = self.try_answer(peer, base, request).await.unwrap_or_else(Failure::into_response);
        set_headers(&mut response, &SAFETY_HEADERS);
        response
    }

    #[boxed]
    async fn try_answer(
        &self,
        peer: Peer,
        base: BasePath,
        request: Request<s3s::Body>,
    ) -> Result<Response<s3s::Body>> {
        let (mut head, body) = request.into_parts();
        // Windows asks without credentials. The answer is the same for every path.
        if head.method == Method::OPTIONS {
            let mut response = empty(StatusCode::OK);
            set_headers(&mut response, &[("dav", "1, 2"), ("ms-author-via", "DAV"), ("allow", METHODS)]);
            return Ok(response);
        }
        let caller = self.authenticate(&head.headers, peer).await?;
        let gateway = self.files.gateway();
        gateway.charge(Payer::User(&caller.user)).await?;
        if !METHODS.split(", ").any(|method| head.method == method) {
            return fail(StatusCode::METHOD_NOT_ALLOWED, format!("the supported methods are {METHODS}"));
        }
        input::check_conditions(&head.headers)?;
        base_path::strip_destination(&base, &mut head.headers);
        let asked = Asked {
            base: base.clone(),
            method: head.method.clone(),
            target: Location::parse(head.uri.path())?,
            range_end: input::single_range(&mut head.headers),
            properties: None,
            quota: None,
        };
        let (start, party) = (Instant::now(), Party::User(caller.user.clone()));
        let (xml, upload) = if head.method == Method::PUT {
            (Bytes::new(), body)
        } else {
            (input::read_xml(body).await?, s3s::Body::empty())
        };
        if let Some(work) = work_of(&head) {
            gateway.admit(&party, work).await?;
        }
        gateway.admit(&party, Work::Memory(xml.len() as u64 * XML_EXPANSION)).await?;
        // The app password may have been revoked while the request was arriving or waiting.
        if start.elapsed() > PROMPT_BODY {
            self.authenticate(&head.headers, peer).await?;
        }
        let mut session = Session::new(self.files.clone(), caller, asked);
        session.cache().lock_tokens = input::lock_tokens(&head.headers);
        if !session.asked.target.is_root() {
            let space = session.space(&session.asked.target).await?;
            gateway.charge(Payer::Bucket(&space.bucket().bucket.name)).await?;
        }
        let sent = spelling::resolve(&mut session, &mut head).await?;
        match head.method.as_str() {
            "GET" | "HEAD" => download(Arc::new(session), head).await,
            "PROPFIND" => {
                Ok(spelling::answer_as_sent(find_properties(session, head, xml).await?, sent, base))
            }
            "PROPPATCH" | "LOCK" | "UNLOCK" if session.asked.target.is_root() => refuse_top_level(),
            "PROPPATCH" => patch_properties(Arc::new(session), head, xml).await,
            "LOCK" | "UNLOCK" => run(Arc::new(session), head, xml).await,
            _ => change(Arc::new(session), head, xml, upload).await,
        }
    }

    async fn authenticate(&self, headers: &HeaderMap, peer: Peer) -> Result<Caller> {
        let Some((user, password)) = basic_credentials(headers) else {
            let message =
                "sign in with your user name and an app password from the Account page of the web app";
            return fail(StatusCode::UNAUTHORIZED, message);
        };
        Ok(self.files.accounts().authenticate_app_password(&user, &password, peer).await?)
    }
}

fn work_of(head: &Parts) -> Option<Work> {
    match head.method.as_str() {
        "GET" => Some(Work::Download(u64::MAX)),
        "PUT" => {
            let length = text(&head.headers, "content-length").and_then(|length| length.parse().ok());
            Some(Work::Upload(length.unwrap_or(u64::MAX)))
        }
        "PROPFIND" if text(&head.headers, "depth") != Some("0") => Some(Work::Listing),
        _ => None,
    }
}

fn empty(status: StatusCode) -> Response<s3s::Body> {
    let mut response = Response::new(s3s::Body::empty());
    *response.status_mut() = status;
    response
}

fn set_headers(response: &mut Response<s3s::Body>, headers: &[(&'static str, &'static str)]) {
    for (name, value) in headers {
        response.headers_mut().insert(*name, HeaderValue::from_static(value));
    }
}

fn refuse_top_level<T>() -> Result<T> {
    fail(
        StatusCode::FORBIDDEN,
        "files and folders must be inside a space: create and remove spaces in the web app",
    )
}

/// Lets dav-server answer, unless one of its callbacks fails.
#[boxed]
async fn run(session: Arc<Session>, mut head: Parts, xml: Bytes) -> Result<Response<s3s::Body>> {
    base_path::restore(&session.asked.base, &mut head)?;
    let handler = DavHandler::builder()
        .strip_prefix(format!("{}{PREFIX}", session.asked.base))
        .filesystem(Box::new(FileSystem(session.clone())))
        .locksystem(Box::new(LockSystem(session.clone())))
        .autoindex(false)
        .read_buf_size(PIECE_BYTES)
        .build_handler();
    let (mut head, body) = handler.handle(Request::from_parts(head, Full::new(xml))).await.into_parts();
    if let Some(failure) = session.take_failure() {
        return Err(failure);
    }
    // The listener knows whether the connection can go on.
    head.headers.remove(header::CONNECTION);
    let body = match body.inner {
        BodyType::Empty | BodyType::Bytes(None) => s3s::Body::empty(),
        BodyType::Bytes(Some(bytes)) => bytes.into(),
        BodyType::AsyncStream(stream) => {
            let frames = stream.map(move |piece| match session.take_failure() {
                Some(failure) => Err(io::Error::other(failure.message)),
                None => piece.map(|piece| {
                    let wanted = session.asked.properties.as_deref();
                    Frame::data(
                        wanted.and_then(|wanted| propfind::add_missing(&piece, wanted)).unwrap_or(piece),
                    )
                }),
            });
            s3s::Body::http_body_unsync(StreamBody::new(frames))
        }
    };
    Ok(Response::from_parts(head, body))
}

async fn download(session: Arc<Session>, head: Parts) -> Result<Response<s3s::Body>> {
    let at = &session.asked.target;
    if at.path.is_empty() || session.entry(at).await?.is_some_and(|entry| entry.file.is_none()) {
        // Some clients check with HEAD that a folder exists.
        if head.method == Method::HEAD {
            return Ok(empty(StatusCode::OK));
        }
        return fail(StatusCode::METHOD_NOT_ALLOWED, "this is a folder: open it with a WebDAV client");
    }
    let mut response = run(session, head, Bytes::new()).await?;
    set_headers(
        &mut response,
        &[("content-type", "application/octet-stream"), ("content-disposition", "attachment")],
    );
    Ok(response)
}

async fn find_properties(mut session: Session, mut head: Parts, xml: Bytes) -> Result<Response<s3s::Body>> {
    let depth = match text(&head.headers, "depth") {
        Some("0") => "0",
        Some("1" | "1,noroot") | None => "1",
        Some(_) => {
            let mut response = empty(StatusCode::FORBIDDEN);
            *response.body_mut() = FINITE_DEPTH.to_owned().into();
            set_headers(&mut response, &[("content-type", "application/xml; charset=utf-8")]);
            return Ok(response);
        }
    };
    head.headers.insert("depth", HeaderValue::from_static(depth));
    session.asked.properties = propfind::named_properties(&xml);
    let at = &session.asked.target;
    if String::from_utf8_lossy(&xml).contains("quota-") {
        session.asked.quota = if at.is_root() {
            let account = session.files.list_spaces(&session.caller).await?;
            Some((account.used, account.quota))
        } else {
            session.space(at).await?.shown_quota().await?
        };
    }
    run(Arc::new(session), head, xml).await
}

async fn patch_properties(session: Arc<Session>, head: Parts, xml: Bytes) -> Result<Response<s3s::Body>> {
    session.space(&session.asked.target).await?.require_write_access()?;
    let (head, body) = run(session.clone(), head, xml.clone()).await?.into_parts();
    let Ok(pieces) = body.try_collect::<Vec<Bytes>>().await else {
        return fail(StatusCode::BAD_REQUEST, "a property has a name that cannot be written as XML");
    };
    let answer = String::from_utf8_lossy(&pieces.concat()).into_owned();
    if head.status == StatusCode::MULTI_STATUS && !answer.contains("<D:status>HTTP/1.1 4") {
        properties::set_windows_time(&session, &xml).await?;
    }
    Ok(Response::from_parts(head, answer.into()))
}

/// Has dav-server check a change in a dry run, and then makes it.
async fn change(
    session: Arc<Session>,
    mut head: Parts,
    xml: Bytes,
    upload: s3s::Body,
) -> Result<Response<s3s::Body>> {
    let (headers, method) = (head.headers.clone(), session.asked.method.as_str());
    if session.asked.target.path.is_empty() {
        return match method {
            "MKCOL" => fail(StatusCode::METHOD_NOT_ALLOWED, "this folder already exists"),
            _ => refuse_top_level(),
        };
    }
    if method == "PUT" && (headers.contains_key(header::CONTENT_RANGE) || head.uri.path().ends_with('/')) {
        return fail(
            StatusCode::BAD_REQUEST,
            "PUT must send a whole file, to a path that does not end with a slash",
        );
    }
    if matches!(method, "COPY" | "MOVE") {
        let destination = changes::destination(&headers)?;
        let url = HeaderValue::try_from(destination.url()).ok().filter(|_| !destination.path.is_empty());
        // dav-server must check the same path that is then changed.
        head.headers.insert("destination", url.map_or_else(refuse_top_level, Ok)?);
    }
    // The dry run has no upload.
    head.headers.remove(header::CONTENT_LENGTH);
    head.headers.remove("x-expected-entity-length");
    let verdict = run(session.clone(), head, xml).await?;
    if !matches!(verdict.status(), StatusCode::CREATED | StatusCode::NO_CONTENT) {
        return Ok(verdict);
    }
    match method {
        "PUT" => changes::put(&session, &headers, upload).await,
        "MKCOL" => changes::create_folder(&session).await,
        "DELETE" => changes::delete(&session, &headers).await,
        _ => changes::copy_or_move(&session, &headers).await,
    }
}
