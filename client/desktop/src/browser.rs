//! Signs in through the web app. The page asks the user, and sends a pairing code to a listener on this computer (RFC 8252).

use crate::login::Endpoint;
use holdfast_client_engine::error::{Result, plain};
use holdfast_client_platform::process;
use std::{collections::BTreeMap, io, time::Duration};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::timeout,
};

const WAIT: Duration = Duration::from_secs(10 * 60);
const REQUEST_BYTES_MAX: u64 = 32 << 10;

/// What the web app hands over.
pub struct Grant {
    pub endpoint: Endpoint,
    pub user: String,
    pub code: String,
}

impl Grant {
    /// Reads the query of the request with which the web app returns, if it has the right `state`.
    pub(crate) fn parse(query: &str, state: &str, web: &str) -> Option<Self> {
        let fields: BTreeMap<_, _> = form_urlencoded::parse(query.as_bytes()).collect();
        let field = |name| fields.get(name).map(ToString::to_string);
        field("state").filter(|given| crate::window::is_same_secret(given, state))?;
        let endpoint = Endpoint {
            address: field("server")?,
            fingerprint: Some(field("fingerprint")?),
            web: Some(web.to_owned()),
            network: crate::login::Network::default(),
        };
        Some(Self { endpoint, user: field("user")?, code: field("code")? })
    }
}

/// The web app's page that asks the user, and returns to `port` on this computer.
pub(crate) fn connect_url(web: &str, port: u16, state: &str, device: &str) -> String {
    let pairs = [("port", &*port.to_string()), ("state", state), ("device", device)];
    format!("{web}/connect?{}", form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish())
}

/// Opens the web app in a browser, and waits for the user's consent. `show` gets the address, in case no browser opens.
///
/// # Errors
/// If the user does not answer in time.
pub async fn sign_in(web: &str, device: &str, show: impl FnOnce(&str)) -> Result<Grant> {
    match timeout(WAIT, wait_for_browser(web, device, show)).await {
        Ok(Ok(grant)) => Ok(grant),
        Ok(Err(error)) => plain(format!("cannot listen for the browser on 127.0.0.1: {error}")),
        Err(_) => plain(
            "the browser did not answer within ten minutes. Without a browser here, add --user NAME to log in with a password",
        ),
    }
}

async fn wait_for_browser(web: &str, device: &str, show: impl FnOnce(&str)) -> io::Result<Grant> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let state = hex::encode(rand::random::<[u8; 16]>());
    let url = connect_url(web, listener.local_addr()?.port(), &state, device);
    show(&url);
    let _may_fail = process::open_browser(&url);
    // Browsers open connections that they never use.
    let mut requests = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let (stream, peer) = accepted?;
                // Other users can read `state` from the browser's command line.
                if process::is_own_connection(peer, listener.local_addr()?.port()) {
                    requests.spawn(answer(stream, state.clone(), web.to_owned()));
                }
            }
            Some(answered) = requests.join_next() => {
                if let Ok(Some(grant)) = answered {
                    return Ok(grant);
                }
            }
        }
    }
}

async fn answer(mut stream: TcpStream, state: String, web: String) -> Option<Grant> {
    let mut lines = BufReader::new((&mut stream).take(REQUEST_BYTES_MAX)).lines();
    let request = lines.next_line().await.ok()??;
    while !lines.next_line().await.ok()??.is_empty() {}
    let query = request.split(' ').nth(1)?.strip_prefix("/?").unwrap_or_default();
    let grant = Grant::parse(query, &state, &web);
    let (status, text) = match grant {
        Some(_) => ("200 OK", "You can close this page and return to the terminal."),
        None => ("400 Bad Request", "This is not the sign-in that hf is waiting for. Run hf login again."),
    };
    let response =
        format!("HTTP/1.1 {status}\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\n{text}\n");
    let _browser_gone = stream.write_all(response.as_bytes()).await;
    grant
}
