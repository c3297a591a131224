//! The passwords of links: the form, the rate limit, and the cookie that remembers a correct one.

use super::{
    Address, Overloaded, Reply, Visit,
    html::{self, Icon, Site},
    texts::fill,
    upload,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_core::seats::{Seats, address_of};
use holdfast_gateway_common::guesses::Guesses;
use holdfast_gateway_identity::devices;
use http_body_util::{BodyExt, Limited};
use hyper::{
    HeaderMap, Method, StatusCode,
    header::{self, HeaderValue},
};
use maud::html;
use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::Semaphore, time::timeout};

/// Passwords that are checked at once, in all and for one address. Each check takes much memory.
const CHECKS: usize = 2;
const CHECKS_PER_ADDRESS: usize = 1;

/// Bytes of the form, and how long it may take to arrive.
const FORM_BYTES_MAX: usize = 4 << 10;
const FORM_TIMEOUT: Duration = Duration::from_secs(10);

const COOKIE_SECONDS: u32 = 3600;

#[derive(Clone)]
pub(super) struct Passwords {
    checks: Arc<Semaphore>,
    per_address: Seats<IpAddr>,
    guesses: Guesses,
}

/// The cookie's value. It depends on the password's hash, which only the server knows.
fn token(address: &Address, hash: &str) -> blake3::Hash {
    blake3::keyed_hash(blake3::hash(hash.as_bytes()).as_bytes(), &address.secret)
}

fn has_cookie(address: &Address, headers: &HeaderMap, hash: &str) -> bool {
    let cookies = headers.get_all(header::COOKIE).iter().filter_map(|cookies| cookies.to_str().ok());
    let mut values = cookies
        .flat_map(|cookies| cookies.split(';'))
        .filter_map(|cookie| cookie.trim().strip_prefix("link="));
    values.any(|value| blake3::Hash::from_hex(value).is_ok_and(|given| given == token(address, hash)))
}

/// The password of `curl -u :PASSWORD`. Credentials with a user name are meant for somebody else, such as a proxy.
fn basic_password(headers: &HeaderMap) -> Option<String> {
    let encoded = headers.get(header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Basic ")?;
    let credentials = String::from_utf8(BASE64_STANDARD.decode(encoded).ok()?).ok()?;
    credentials.strip_prefix(':').map(str::to_owned)
}

fn form(visit: &Visit, was_wrong: bool) -> Reply {
    let texts = visit.site.texts;
    let (invalid, described_by) = was_wrong.then_some(("true", "error")).unzip();
    let body = html! {
        p class="muted" { (texts.enter_password) }
        form method="post" action=(visit.address.page) {
            label for="password" { (texts.password) }
            input id="password" type="password" name="password" autocomplete="off" required autofocus
                aria-invalid=[invalid] aria-describedby=[described_by];
            @if was_wrong { p id="error" class="error" role="alert" { (texts.wrong_password) } }
            button class="button" { (texts.open) }
        }
    };
    html::card(&visit.site, StatusCode::FORBIDDEN, Icon::Lock, texts.needs_password, body)
}

fn come_back(site: &Site, wait: Duration) -> Reply {
    let text = fill(site.texts.locked, wait.as_secs().div_ceil(60).max(1));
    let mut response =
        html::message(site, StatusCode::TOO_MANY_REQUESTS, Icon::Clock, site.texts.later, &text);
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(wait.as_secs() + 1));
    response
}

/// Sets the cookie, and sends the browser to the link's first page.
fn admit(visit: &Visit, hash: &str) -> Reply {
    let (page, secure) = (&visit.address.page, if visit.peer.is_secure() { "; Secure" } else { "" });
    let token = token(&visit.address, hash).to_hex();
    let cookie =
        format!("link={token}; Path={page}; Max-Age={COOKIE_SECONDS}; HttpOnly; SameSite=Strict{secure}");
    let mut response = html::message(
        &visit.site,
        StatusCode::SEE_OTHER,
        Icon::Check,
        visit.site.texts.accepted,
        visit.site.texts.can_view,
    );
    if let (Ok(cookie), Ok(to)) = (cookie.parse(), page.parse()) {
        response.headers_mut().insert(header::SET_COOKIE, cookie);
        response.headers_mut().insert(header::LOCATION, to);
    }
    response
}

impl Passwords {
    pub(super) fn new() -> Self {
        let (checks, per_address) = (Arc::new(Semaphore::new(CHECKS)), Seats::new(CHECKS_PER_ADDRESS));
        Self { checks, per_address, guesses: Guesses::default() }
    }

    /// `None` if the request may go on. Otherwise the answer, which asks for the password or accepts it.
    pub(super) async fn challenge(
        &self,
        visit: &Visit,
        body: &mut s3s::Body,
    ) -> Result<Option<Reply>, Overloaded> {
        let Visit { address, head, found, .. } = visit;
        let Some(hash) =
            found.link.password.as_ref().filter(|hash| !has_cookie(address, &head.headers, hash))
        else {
            return Ok(None);
        };
        if let Some(password) = basic_password(&head.headers) {
            return self.refusal(visit, hash, password).await;
        }
        if head.method != Method::POST || upload::boundary(&head.headers).is_some() {
            return Ok(Some(form(visit, false)));
        }
        let Ok(Ok(fields)) = timeout(FORM_TIMEOUT, Limited::new(body, FORM_BYTES_MAX).collect()).await else {
            return Ok(Some(form(visit, true)));
        };
        let fields = fields.to_bytes();
        let given = form_urlencoded::parse(&fields).find(|(name, _)| name == "password");
        let given = given.map(|(_, value)| value.into_owned()).unwrap_or_default();
        Ok(Some(self.refusal(visit, hash, given).await?.unwrap_or_else(|| admit(visit, hash))))
    }

    /// `None` if the password is right.
    async fn refusal(&self, visit: &Visit, hash: &str, given: String) -> Result<Option<Reply>, Overloaded> {
        let client = address_of(visit.peer.address);
        let seat = self.per_address.take(client).ok_or(Overloaded)?;
        let Ok(Ok(turn)) = timeout(FORM_TIMEOUT, self.checks.clone().acquire_owned()).await else {
            return Err(Overloaded);
        };
        let (guesses, guesser, hash) = (self.guesses.clone(), (visit.found.id, client), hash.to_owned());
        let check = move || {
            // The check outlives a client that disconnects, and so must its permits.
            let _permits = (seat, turn);
            guesses.check(guesser, Instant::now(), || devices::verify_hash(&hash, &given))
        };
        Ok(match tokio::task::spawn_blocking(check).await.unwrap_or(Ok(false)) {
            Ok(true) => None,
            Ok(false) => {
                let bucket = visit.address.bucket.as_str();
                tracing::warn!(address = %visit.peer.address, bucket, "wrong link password");
                Some(form(visit, true))
            }
            Err(wait) => Some(come_back(&visit.site, wait)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cookie_cannot_be_made_from_the_link_alone() {
        let address = Address::parse("/-/links/docs/BwcHBwcHBwcHBwcHBwcHBw", "").expect("a path");
        let with =
            |cookie: String| HeaderMap::from_iter([(header::COOKIE, cookie.parse().expect("a cookie"))]);
        let good = token(&address, "its hash").to_hex();
        assert!(has_cookie(&address, &with(format!("other=1; link={good}")), "its hash"));
        assert!(!has_cookie(&address, &with(format!("link={good}")), "another hash"));
        let guessed = blake3::hash(&address.secret).to_hex();
        assert!(!has_cookie(&address, &with(format!("link={guessed}")), "its hash"));
    }
}
