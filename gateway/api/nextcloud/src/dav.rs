//! The routes below `/remote.php/`.

use crate::{
    Session, change, download, empty,
    error::{Answer, Result, fail, unknown_route, wrong_method},
    multistatus::{Wanted, multistatus},
    previews, propfind, proppatch,
    request::encode_path,
    search, set_header, trash, uploads, versions,
};
use holdfast_boxed::boxed;
use hyper::StatusCode;
use percent_encoding::percent_decode_str;

pub(crate) const METHODS: &str =
    "OPTIONS, GET, HEAD, PUT, DELETE, MKCOL, COPY, MOVE, PROPFIND, PROPPATCH, REPORT, SEARCH";

/// `names` follow `/remote.php/`.
#[boxed]
pub(crate) async fn answer(session: &Session, names: &[&str], upload: s3s::Body) -> Answer {
    let method = session.request.method();
    if method == "OPTIONS" {
        let mut response = empty(StatusCode::OK);
        set_header(&mut response, "dav", "1, 3");
        set_header(&mut response, "dasl", "<DAV:basicsearch>");
        set_header(&mut response, "allow", METHODS);
        return Ok(response);
    }
    if let Some(page) = crate::paging::kept_page(session) {
        return Ok(page);
    }
    match names {
        ["dav"] => match method {
            "SEARCH" => search::basic(session).await,
            "GET" | "HEAD" => Ok(empty(StatusCode::OK)),
            "PROPFIND" => top_level(session),
            _ => wrong_method(),
        },
        ["webdav", path @ ..] => files(session, &path.join("/"), upload).await,
        ["dav", "avatars", user, _] => previews::avatar(session, user).await,
        ["dav", collection, user, rest @ ..] => {
            require_own(session, user)?;
            match *collection {
                "files" => files(session, &rest.join("/"), upload).await,
                "uploads" => uploads::answer(session, rest, upload).await,
                "trashbin" => trash::answer(session, rest).await,
                "versions" => versions::answer(session, rest).await,
                _ => unknown_route(),
            }
        }
        _ => unknown_route(),
    }
}

async fn files(session: &Session, path: &str, upload: s3s::Body) -> Answer {
    match session.request.method() {
        "PROPFIND" => propfind::answer(session, path).await,
        "PROPPATCH" => proppatch::answer(session, path).await,
        "REPORT" => search::report(session, path).await,
        "GET" | "HEAD" => download::answer(session, path).await,
        "PUT" => change::put(session, path, upload).await,
        "MKCOL" => change::create_folder(session, path).await,
        "DELETE" => change::delete(session, path).await,
        "COPY" | "MOVE" => change::copy_or_move(session, path).await,
        _ => wrong_method(),
    }
}

fn top_level(session: &Session) -> Answer {
    let wanted = Wanted::of(&session.request, &["d:resourcetype"])?;
    let href = format!("{}/remote.php/dav/", session.request.base);
    let response =
        wanted.response(&href, |name| (name == "d:resourcetype").then(|| "<d:collection/>".to_owned()));
    Ok(multistatus([response].into_iter()))
}

fn require_own(session: &Session, user: &str) -> Result<()> {
    if session.is_named(user) {
        return Ok(());
    }
    fail(StatusCode::FORBIDDEN, format!("the address must have your own user name, {}", session.caller.user))
}

impl Session {
    /// Whether this is the caller's login or address, as at a sign-in.
    fn is_named(&self, name: &str) -> bool {
        self.files.gateway().identities.directory.now().is_name_of(name, &self.caller.user)
    }

    /// The percent-encoded URL path of the caller's `files`, `uploads`, `trashbin` or `versions`, with a slash at its end.
    pub fn href_of(&self, collection: &str) -> String {
        // The Android app looks for the user's name as it has spelled it in the request.
        let mut sent = self.request.head.uri.path().split('/').filter(|name| !name.is_empty()).skip(3);
        let sent = sent.next().filter(|name| self.is_named(&percent_decode_str(name).decode_utf8_lossy()));
        let user = sent.map_or_else(|| encode_path(&self.caller.user).replace("%40", "@"), str::to_owned);
        format!("{}/remote.php/dav/{collection}/{user}/", self.request.base)
    }

    /// [`href_of`](Self::href_of) the files, in the form that the request used.
    pub fn files_href(&self) -> String {
        if self.request.head.uri.path().starts_with("/remote.php/webdav") {
            return format!("{}/remote.php/webdav/", self.request.base);
        }
        self.href_of("files")
    }

    /// The path among the caller's files that the `Destination` header names.
    pub fn destination_path(&self) -> Result<Option<String>> {
        let Some(names) = self.request.destination()? else { return Ok(None) };
        match names.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
            ["remote.php", "webdav", path @ ..] => Ok(Some(path.join("/"))),
            ["remote.php", "dav", "files", user, path @ ..] => {
                require_own(self, user)?;
                Ok(Some(path.join("/")))
            }
            _ => fail(StatusCode::FORBIDDEN, "the destination must be among your files"),
        }
    }
}
