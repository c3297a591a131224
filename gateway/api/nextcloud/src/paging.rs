//! Sends a listing or a search in pages when an app asks with `X-NC-Paginate`.
//!
//! Apps ask by offset, and delete their copy of whatever the pages lack. So the token is a hash of all paths, and any
//! gateway refuses a later page if they have changed. The next pages are kept briefly, to save reading everything again.

use crate::{
    Session,
    error::{Answer, Result, fail},
    item::hash,
    multistatus::multistatus,
    set_header,
};
use hyper::{Response, StatusCode};
use std::{
    collections::VecDeque,
    ops::Range,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

const TOKEN: &str = "x-nc-paginate-token";
const DEFAULT_COUNT: u64 = 100;

/// A request for a larger page gets the whole listing as a stream, as from a server without pages.
const COUNT_MAX: u64 = 5000;

const WINDOWS_MAX: usize = 8;
const WINDOW_BYTES: usize = 4 << 20;
const KEPT_FOR: Duration = Duration::from_secs(60);

/// Consecutive responses of one listing.
struct Window {
    request: blake3::Hash,
    token: String,
    total: usize,
    start: usize,
    responses: Vec<String>,
    read_at: Instant,
}

/// The windows of the latest listings, oldest first.
#[derive(Clone, Default)]
pub(crate) struct Pages(Arc<Mutex<VecDeque<Window>>>);

/// Identifies the user and the question, whatever the page.
fn request_hash(Session { caller, request, .. }: &Session) -> blake3::Hash {
    let head =
        (&caller.user, request.method(), &request.head.uri, request.header("depth"), request.is_phone());
    blake3::Hasher::new().update(format!("{head:?}").as_bytes()).update(&request.body).finalize()
}

fn wanted(Session { request, .. }: &Session) -> Result<Option<Range<usize>>> {
    if request.header("x-nc-paginate").is_none() {
        return Ok(None);
    }
    let count =
        request.number_header("x-nc-paginate-count")?.filter(|count| *count > 0).unwrap_or(DEFAULT_COUNT);
    let offset = request.number_header("x-nc-paginate-offset")?.unwrap_or(0) as usize;
    Ok((count <= COUNT_MAX).then(|| offset..offset.saturating_add(count as usize)))
}

impl Window {
    /// The Mac's files on demand send a JSON cursor of their own, which contains the token.
    fn has_token(&self, sent: &str) -> bool {
        sent.contains(&self.token)
    }

    fn page(&self, wanted: &Range<usize>) -> Option<Response<s3s::Body>> {
        let [start, end] = [wanted.start, wanted.end].map(|at| at.min(self.total).checked_sub(self.start));
        let mut response = multistatus(Vec::from(self.responses.get(start?..end?)?).into_iter());
        set_header(&mut response, "x-nc-paginate", "true");
        set_header(&mut response, "x-nc-paginate-total", &self.total.to_string());
        set_header(&mut response, TOKEN, &self.token);
        Some(response)
    }
}

/// A later page of a listing that this gateway has just read.
pub(crate) fn kept_page(session: &Session) -> Option<Response<s3s::Body>> {
    let (token, wanted) = (session.request.header(TOKEN)?, wanted(session).ok()??);
    let (request, windows) =
        (request_hash(session), session.pages.0.lock().unwrap_or_else(PoisonError::into_inner));
    let is_same = |window: &&Window| window.request == request && window.has_token(token);
    windows.iter().rfind(is_same).filter(|window| window.read_at.elapsed() < KEPT_FOR)?.page(&wanted)
}

/// A 207 response with all `responses`, or with the page that the request asks for.
pub(crate) async fn respond(
    session: &Session,
    responses: impl Iterator<Item = String> + Send + 'static,
) -> Answer {
    let Some(wanted) = wanted(session)? else { return Ok(multistatus(responses)) };
    let (mut kept, mut bytes, mut total, mut paths) = (Vec::new(), 0, 0, 0_u64);
    for response in responses {
        let path = response.split("</d:href>").next().unwrap_or_default();
        paths = hash(&[&paths.to_le_bytes(), path.as_bytes()]);
        if total >= wanted.start && (total < wanted.end || bytes < WINDOW_BYTES) {
            bytes += response.len();
            kept.push(response);
        }
        if bytes > 4 * WINDOW_BYTES {
            return fail(StatusCode::FORBIDDEN, "the page is too large: ask for fewer entries or properties");
        }
        total += 1;
        tokio::task::consume_budget().await;
    }
    let window = Window {
        request: request_hash(session),
        token: format!("{paths:016x}"),
        total,
        start: wanted.start.min(total),
        responses: kept,
        read_at: Instant::now(),
    };
    let is_same =
        wanted.start == 0 || session.request.header(TOKEN).is_none_or(|token| window.has_token(token));
    let Some(page) = window.page(&wanted).filter(|_| is_same) else {
        return fail(
            StatusCode::SERVICE_UNAVAILABLE,
            "the listing has changed since its first page: start again",
        );
    };
    if wanted.end < total && bytes < 2 * WINDOW_BYTES {
        let mut windows = session.pages.0.lock().unwrap_or_else(PoisonError::into_inner);
        if windows.len() == WINDOWS_MAX {
            windows.pop_front();
        }
        windows.push_back(window);
    }
    Ok(page)
}
