//! The set-up page: a small web server on this computer that walks through server, sign-in and folders.
//!
//! Other users of the computer can reach its port too. So the browser gets a ticket that works once, and is sent on to an address
//! with a second secret. No cookie is used, because every port of a host would receive it. On Linux, connections of other users
//! are also refused.

mod choices;
mod views;

use crate::{
    browser::{Grant, connect_url},
    login, setup,
};
use axum::{
    Router,
    extract::{ConnectInfo, Path, RawQuery, Request, State},
    http::{HeaderValue, StatusCode, header},
    middleware::{self, Next},
    response::{self, IntoResponse, Redirect, Response},
    routing::{get, post},
};
use choices::Choices;
use holdfast_client_api::{Api, Secret};
use holdfast_client_daemon::{control, home::Home, mounts};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::process;
use maud::Html;
use std::{
    net::SocketAddr,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use subtle::ConstantTimeEq;
use tokio::{net::TcpListener, sync::Notify, time::timeout};

const LIFETIME: Duration = Duration::from_secs(3600);

/// The time that the browser gets to load the last page.
const LINGER: Duration = Duration::from_secs(2);

/// What the command line has chosen.
pub struct Options {
    /// The value of `--proxy`.
    pub network: login::GivenNetwork,
    pub device: String,
    pub autostart: bool,
    pub tray: bool,
}

struct Page {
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
    /// Messages for the next form of the folders.
    notices: Mutex<Vec<String>>,
    done: Notify,
}

type Shared = State<Arc<Page>>;

fn secret() -> String {
    hex::encode(rand::random::<[u8; 16]>())
}

pub(crate) fn is_same_secret(given: &str, known: &str) -> bool {
    given.as_bytes().ct_eq(known.as_bytes()).into()
}

/// Opens the page in a browser and serves it until the set-up is done. `show` gets its address.
///
/// # Errors
/// If the user does not finish within an hour.
pub async fn run(home: &Home, options: Options, show: impl FnOnce(&str)) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await.map_err(at("the set-up page"))?;
    let port = listener.local_addr().map_err(at("the set-up page"))?.port();
    let page = Arc::new(Page {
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
        done: Notify::new(),
    });
    let steps = Router::new()
        .route("/start", get(current_step))
        .route("/server", get(server_step).post(choose_server))
        .route("/folders", post(choose_folders))
        .route("/unmount", post(unmount));
    let app = Router::new()
        .route("/", get(return_from_sign_in))
        .route("/open/{ticket}", get(redeem_ticket))
        .route(
            "/style.css",
            get(async || ([(header::CONTENT_TYPE, "text/css")], include_str!("page/style.css"))),
        )
        .nest(&format!("/{}", page.session), steps)
        .fallback(async || refusal())
        .layer(middleware::from_fn_with_state(page.clone(), guard))
        .with_state(page.clone());
    let server = tokio::spawn(
        axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).into_future(),
    );
    let url = format!("http://127.0.0.1:{port}/open/{}", page.ticket);
    show(&url);
    let _address_is_shown = process::open_browser(&url);
    let done = timeout(LIFETIME, page.done.notified()).await;
    tokio::time::sleep(LINGER).await;
    server.abort();
    done.or_else(|_| plain("the set-up was not finished within an hour: run \"hf setup\" again"))
}

async fn guard(
    State(page): Shared,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    request: Request,
    next: Next,
) -> Response {
    // A web site could otherwise reach the page under a name of its own (DNS rebinding).
    let is_own_host =
        request.headers().get(header::HOST).is_some_and(|host| *host == format!("127.0.0.1:{}", page.port));
    let is_open = !page.is_ticket_stolen.load(Ordering::Acquire);
    let mut response = match is_open && is_own_host && process::is_own_connection(peer.port(), page.port) {
        true => next.run(request).await,
        false => refusal(),
    };
    for (name, value) in [
        (header::CONTENT_SECURITY_POLICY, "default-src 'none'; style-src 'self'; frame-ancestors 'none'"),
        (header::REFERRER_POLICY, "no-referrer"),
        (header::CACHE_CONTROL, "no-store"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

fn html(markup: Html) -> Response {
    response::Html(markup.into_string()).into_response()
}

fn refusal() -> Response {
    (StatusCode::FORBIDDEN, html(views::expired())).into_response()
}

impl Page {
    fn to_current_step(&self) -> Response {
        Redirect::to(&format!("/{}/start", self.session)).into_response()
    }

    fn server_form(&self, address: &str, error: Option<String>) -> Response {
        html(views::server(&self.session, address, &self.network(address).proxy.to_string(), error))
    }

    fn network(&self, server: &str) -> login::Network {
        self.network.lock().unwrap_or_else(PoisonError::into_inner).or_stored(&self.home, server)
    }

    /// The form for the folders, with the user's `earlier` entries.
    async fn folder_form(&self, earlier: Option<&Choices>, error: Option<String>) -> Response {
        let load = async {
            let account = self.home.account()?;
            let choices = Choices::offer(&self.home, &account, self.options.autostart).await?;
            Result::<_>::Ok((choices.with_entries_of(earlier), account))
        };
        match load.await {
            Ok((choices, account)) => {
                let notices =
                    std::mem::take(&mut *self.notices.lock().unwrap_or_else(PoisonError::into_inner));
                html(views::folders(&self.session, &account, &choices, &notices, error))
            }
            Err(error) => self.server_form(&self.last_address(), Some(error.to_string())),
        }
    }

    fn add_notices(&self, notices: impl IntoIterator<Item = String>) {
        self.notices.lock().unwrap_or_else(PoisonError::into_inner).extend(notices);
    }

    fn last_address(&self) -> String {
        self.home.last_account().ok().flatten().and_then(|account| account.web).unwrap_or_default()
    }
}

async fn redeem_ticket(State(page): Shared, Path(ticket): Path<String>) -> Response {
    if !is_same_secret(&ticket, &page.ticket) {
        return refusal();
    } else if !page.is_ticket_used.swap(true, Ordering::AcqRel) {
        return page.to_current_step();
    }
    // On macOS another user may have read the ticket from the command line and been first. The page closes for both.
    page.is_ticket_stolen.store(cfg!(target_os = "macos"), Ordering::Release);
    refusal()
}

async fn current_step(State(page): Shared) -> Response {
    match page.home.account() {
        Ok(_) => page.folder_form(None, None).await,
        Err(_) => page.server_form(&page.last_address(), None),
    }
}

async fn server_step(State(page): Shared) -> Response {
    page.server_form(&page.last_address(), None)
}

fn field(form: &str, wanted: &str) -> String {
    form_urlencoded::parse(form.as_bytes())
        .find(|(name, _)| name == wanted)
        .unwrap_or_default()
        .1
        .into_owned()
}

async fn choose_server(State(page): Shared, body: String) -> Response {
    let (address, typed_proxy) = (field(&body, "address"), field(&body, "proxy"));
    let check = async {
        if !typed_proxy.trim().is_empty() {
            let proxy = typed_proxy.parse::<login::Proxy>().or_else(plain)?;
            page.network.lock().unwrap_or_else(PoisonError::into_inner).proxy = Some(proxy);
        }
        let network = page.network(&address);
        let web = login::find_web_app(&address, &network).await?;
        login::discover(&web, &network).await.map(|_| web)
    };
    match check.await {
        Ok(web) => {
            let state = secret();
            let url = connect_url(&web, page.port, &state, &page.options.device);
            *page.sign_in.lock().unwrap_or_else(PoisonError::into_inner) = Some((web, state));
            Redirect::to(&url).into_response()
        }
        Err(error) => page.server_form(&address, Some(error.to_string())),
    }
}

async fn return_from_sign_in(State(page): Shared, RawQuery(query): RawQuery) -> Response {
    let grant = {
        let mut pending = page.sign_in.lock().unwrap_or_else(PoisonError::into_inner);
        let grant = pending.as_ref().and_then(|(web, state)| Grant::parse(query.as_deref()?, state, web));
        pending.take_if(|_| grant.is_some());
        grant
    };
    let Some(Grant { mut endpoint, user, code }) = grant else { return refusal() };
    endpoint.network = page.network(endpoint.web.as_deref().unwrap_or(&endpoint.address));
    match login::log_in(&page.home, &endpoint, &user, Secret::Code(code), (&page.options.device, false)).await
    {
        Ok(logged_in) => {
            page.add_notices(logged_in.notices);
            page.to_current_step()
        }
        Err(error) => page.server_form(endpoint.web.as_deref().unwrap_or_default(), Some(error.to_string())),
    }
}

async fn choose_folders(State(page): Shared, body: String) -> Response {
    let mut choices = Choices::parse(&body);
    let finish = async {
        let account = page.home.account()?;
        choices.apply(&page.home, &Api::new(account.clone())).await?;
        setup::start(&page.home, choices.autostart, page.options.tray).await?;
        Result::<_>::Ok((account, control::status(&page.home).await?.folders, mounts::list(&page.home)?))
    };
    let finished = finish.await;
    match finished {
        Ok((account, folders, mounts)) => {
            page.done.notify_one();
            html(views::done(&account, &folders, &mounts, choices.autostart))
        }
        Err(error) => page.folder_form(Some(&choices), Some(error.to_string())).await,
    }
}

/// Never forces, so a mount with changes that cannot be uploaded stays.
async fn unmount(State(page): Shared, body: String) -> Response {
    let directory = field(&body, "directory");
    let remove = async {
        let known = mounts::list(&page.home)?;
        match known.iter().find(|mount| mount.directory.to_str() == Some(directory.as_str())) {
            Some(mount) => mounts::remove(&page.home, mount).await,
            None => plain(format!("{directory} is not mounted.")),
        }
    };
    match remove.await {
        Ok(removal) => {
            page.add_notices([format!("Unmounted {directory}. The files stay on the server.")]);
            page.add_notices(removal.notice());
            page.to_current_step()
        }
        Err(error) => page.folder_form(None, Some(error.to_string())).await,
    }
}
