//! The window: a page that a small web server on this computer shows in the user's browser. Its source is in `web/src/desktop`.
//!
//! Other users of the computer can reach its port too. So the browser gets a ticket that works once, and is sent on to an address
//! with a second secret. No cookie is used, because every port of a host would receive it. On Linux, connections of other users
//! are also refused.

mod adding;
mod assets;
mod calls;
mod overview;

use crate::{login, service::monitor::Monitor};
use axum::{
    Json, Router,
    extract::{ConnectInfo, Path, RawQuery, Request, State},
    http::{HeaderValue, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Redirect, Response},
    routing::{get, post},
};
use holdfast_client_daemon::{control, home::Home};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::process;
use serde_json::{Value, json};
use std::{
    fs,
    net::SocketAddr,
    path::PathBuf,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use subtle::ConstantTimeEq;
use tokio::{
    net::TcpListener,
    sync::{RwLock, watch},
    time::sleep,
};

/// How long the server waits for a user who has not arrived, is signing in, or is setting up.
const PATIENCE: Duration = Duration::from_secs(3600);

/// An open page calls far more often than this.
const IDLE: Duration = Duration::from_secs(120);

/// The time that the browser gets to receive the last answer.
const LINGER: Duration = Duration::from_secs(2);

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; \
    font-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Page {
    #[default]
    Activity,
    Conflicts,
    Settings,
    Add,
    SignIn,
}

impl Page {
    fn name(self) -> String {
        clap::ValueEnum::to_possible_value(&self).map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}

/// What the command line has chosen.
pub struct Options {
    pub page: Page,
    /// The server ends when the set-up is done.
    pub is_setup: bool,
    pub network: login::GivenNetwork,
    pub device: String,
    pub autostart: bool,
    pub tray: bool,
    /// The version and the commit of this program.
    pub version: String,
}

struct Window {
    home: Home,
    options: Options,
    port: u16,
    ticket: String,
    is_ticket_used: AtomicBool,
    is_ticket_stolen: AtomicBool,
    session: String,
    /// The web app to which the user was sent, and the `state` with which it must return.
    sign_in: Mutex<Option<(String, String)>>,
    /// The proxy from the form, or else from the command line.
    network: Mutex<login::GivenNetwork>,
    notices: Mutex<Vec<String>>,
    monitor: tokio::sync::Mutex<Monitor>,
    /// Signals the end of a call that may have changed something.
    changed: watch::Sender<()>,
    /// Such calls hold it for reading, so that the process does not end in the middle of one.
    changing: RwLock<()>,
    last_call: Mutex<Option<Instant>>,
    is_set_up: AtomicBool,
}

type Shared = State<Arc<Window>>;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn secret() -> String {
    hex::encode(rand::random::<[u8; 16]>())
}

pub(crate) fn is_same_secret(given: &str, known: &str) -> bool {
    given.as_bytes().ct_eq(known.as_bytes()).into()
}

/// Opens the window, served by a process of its own.
///
/// # Errors
/// If that cannot be started.
pub fn open(home: &Home, page: Page) -> Result<()> {
    let mut child = control::spawn(&home.first(), "window", &["--page", &page.name()])?;
    std::thread::spawn(move || child.wait());
    Ok(())
}

/// All windows end while this file exists.
fn quit_file(home: &Home) -> PathBuf {
    home.first().path().join("window.quit")
}

/// Ends the processes of all windows.
///
/// # Errors
/// If one does not end.
pub async fn close_all(home: &Home) -> Result<()> {
    fs::write(quit_file(home), "").map_err(at(quit_file(home)))?;
    let ended = control::wait_for_end(&home.first(), "window").await;
    let _a_new_window_removes_it = fs::remove_file(quit_file(home));
    ended
}

/// Opens the page in a browser, and serves it until it is closed or the set-up is done. `show` gets its address.
///
/// # Errors
/// If the user does not finish a set-up within an hour.
pub async fn run(home: &Home, options: Options, show: impl FnOnce(&str)) -> Result<()> {
    let lock_path = home.first().path().join("window.lock");
    let running = fs::File::options().create(true).truncate(false).write(true).open(&lock_path);
    let _running = running.and_then(|file| file.lock_shared().map(|()| file)).map_err(at(&lock_path))?;
    let _none_left = fs::remove_file(quit_file(home));
    let listener = TcpListener::bind("127.0.0.1:0").await.map_err(at("the window's port"))?;
    let port = listener.local_addr().map_err(at("the window's port"))?.port();
    let window = Arc::new(Window {
        home: home.clone(),
        network: Mutex::new(options.network.clone()),
        options,
        port,
        ticket: secret(),
        is_ticket_used: AtomicBool::new(false),
        is_ticket_stolen: AtomicBool::new(false),
        session: secret(),
        sign_in: Mutex::default(),
        notices: Mutex::default(),
        monitor: Monitor::new(home, Duration::ZERO).into(),
        changed: watch::Sender::new(()),
        changing: RwLock::default(),
        last_call: Mutex::default(),
        is_set_up: AtomicBool::new(false),
    });
    let app = Router::new()
        .route("/", get(return_from_sign_in))
        .route("/open/{ticket}", get(redeem_ticket))
        .route(&format!("/{}/", window.session), get(async || assets::serve("index.html")))
        .route(
            &format!("/{}/{{name}}", window.session),
            get(async |Path(name): Path<String>| assets::serve(&name)),
        )
        .route(&format!("/{}/api", window.session), post(answer))
        .fallback(async || refusal())
        .layer(middleware::from_fn_with_state(window.clone(), guard))
        .with_state(window.clone());
    let server = tokio::spawn(
        axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).into_future(),
    );
    let url = format!("http://127.0.0.1:{port}/open/{}", window.ticket);
    show(&url);
    if let Err(error) = process::open_browser(&url) {
        crate::tray::tell(
            "Holdfast cannot open its window",
            format!("No web browser could be started: {error}"),
        );
    }
    let started = Instant::now();
    while !window.is_over(started) {
        sleep(Duration::from_secs(1)).await;
    }
    let _no_change = window.changing.write().await;
    server.abort();
    if window.options.is_setup && !window.is_set_up.load(Ordering::Acquire) {
        return plain("the set-up was not finished: run \"hf setup\" again");
    }
    Ok(())
}

impl Window {
    fn is_over(&self, started: Instant) -> bool {
        let last_call = *lock(&self.last_call);
        let limit = if self.options.is_setup || last_call.is_none() || lock(&self.sign_in).is_some() {
            PATIENCE
        } else {
            IDLE
        };
        let is_done = self.options.is_setup && self.is_set_up.load(Ordering::Acquire);
        let quiet = last_call.unwrap_or(started).elapsed();
        quiet > limit || is_done && quiet > LINGER || quit_file(&self.home).exists()
    }

    fn redirect(&self, page: Page, query: Option<(&str, &str)>) -> Response {
        let query = query.map(|pair| {
            format!("?{}", form_urlencoded::Serializer::new(String::new()).extend_pairs([pair]).finish())
        });
        Redirect::to(&format!("/{}/#/{}{}", self.session, page.name(), query.unwrap_or_default()))
            .into_response()
    }

    fn notify(&self, notices: impl IntoIterator<Item = String>) {
        lock(&self.notices).extend(notices);
    }
}

async fn guard(
    State(window): Shared,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    let (headers, host) = (request.headers(), format!("127.0.0.1:{}", window.port));
    // A web site could otherwise reach the page under a name of its own (DNS rebinding).
    let is_allowed = headers.get(header::HOST).is_some_and(|given| *given == host)
        && headers.get(header::ORIGIN).is_none_or(|given| *given == format!("http://{host}"))
        && (request.method().is_safe()
            || headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json"))
        && !window.is_ticket_stolen.load(Ordering::Acquire)
        && process::is_own_connection(peer, window.port);
    let mut response = if is_allowed { next.run(request).await } else { refusal() };
    for (name, value) in [
        ("content-security-policy", POLICY),
        ("cross-origin-opener-policy", "same-origin"),
        ("cross-origin-resource-policy", "same-origin"),
        // With "no-referrer", some browsers send a null origin with the page's own calls.
        ("referrer-policy", "same-origin"),
        ("x-content-type-options", "nosniff"),
        ("cache-control", "no-store"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

fn refusal() -> Response {
    (StatusCode::FORBIDDEN, "This address no longer works. Start Holdfast again from your applications.\n")
        .into_response()
}

async fn redeem_ticket(State(window): Shared, Path(ticket): Path<String>) -> Response {
    if !is_same_secret(&ticket, &window.ticket) {
        return refusal();
    } else if !window.is_ticket_used.swap(true, Ordering::AcqRel) {
        return window.redirect(window.options.page, None);
    }
    // On macOS another user may have read the ticket from the command line and been first. The page closes for both.
    window.is_ticket_stolen.store(cfg!(target_os = "macos"), Ordering::Release);
    refusal()
}

async fn return_from_sign_in(State(window): Shared, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let grant = adding::take_grant(&window, &query);
    if grant.is_none() && !adding::take_cancellation(&window, &query) {
        return refusal();
    }
    *lock(&window.last_call) = Some(Instant::now());
    let Some(grant) = grant else { return window.redirect(Page::Activity, None) };
    match adding::finish_sign_in(&window, grant).await {
        Ok(account) => window.redirect(Page::Add, Some(("account", &account))),
        Err(error) => window.redirect(Page::SignIn, Some(("error", &error.to_string()))),
    }
}

async fn answer(State(window): Shared, body: String) -> Response {
    // A page that is still open must not keep a finished set-up from ending.
    if !(window.options.is_setup && window.is_set_up.load(Ordering::Acquire)) {
        *lock(&window.last_call) = Some(Instant::now());
    }
    let reply: Result<Value> = match serde_json::from_str(&body) {
        Err(error) => plain(format!("the request is not valid: {error}")),
        Ok(calls::Call::Overview { known }) => overview::wait(&window, known).await,
        // A task of its own is not cancelled when the page is closed.
        Ok(call) => tokio::spawn(async move {
            let _changing = window.changing.read().await;
            let reply = Box::pin(calls::run(&window, call)).await;
            window.changed.send_replace(());
            reply
        })
        .await
        .unwrap_or_else(|error| plain(error.to_string())),
    };
    match reply {
        Ok(value) => Json(value).into_response(),
        Err(error) => (StatusCode::BAD_REQUEST, Json(json!({ "error": error.to_string() }))).into_response(),
    }
}
