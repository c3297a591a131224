//! Signs in through the web app. The page asks the user, and sends a pairing code to a listener on this computer (RFC 8252).

use crate::saying::say;
use holdfast_client_engine::error::{Result, plain};
use std::{
    collections::BTreeMap,
    io,
    process::{Command, Stdio},
    time::Duration,
};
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
    pub server: String,
    pub fingerprint: String,
    pub user: String,
    pub code: String,
}

pub fn is_web_address(server: &str) -> bool {
    ["http://", "https://"].iter().any(|scheme| server.to_ascii_lowercase().starts_with(scheme))
}

pub async fn sign_in(web: &str, device: &str) -> Result<Grant> {
    match timeout(WAIT, wait_for_browser(web, device)).await {
        Ok(Ok(grant)) => Ok(grant),
        Ok(Err(error)) => plain(format!("cannot listen for the browser on 127.0.0.1: {error}")),
        Err(_) => plain(
            "the browser did not answer within ten minutes. Without a browser here, use a pairing code from the Account page",
        ),
    }
}

async fn wait_for_browser(web: &str, device: &str) -> io::Result<Grant> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let state = hex::encode(rand::random::<[u8; 16]>());
    // Any page's address will do.
    let origin = web.splitn(4, '/').take(3).collect::<Vec<_>>().join("/");
    let pairs =
        [("port", &*listener.local_addr()?.port().to_string()), ("state", &state), ("device", device)];
    let url = format!(
        "{origin}/connect?{}",
        form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
    );
    say!("Open this address in a browser on this computer, and confirm there:\n  {url}");
    let opener = std::env::var("BROWSER").unwrap_or_else(|_| "xdg-open".to_owned());
    // The address is printed for the case that no browser opens.
    let _may_fail = Command::new(opener)
        .arg(&url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    // Browsers open connections that they never use.
    let mut requests = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => drop(requests.spawn(answer(accepted?.0, state.clone()))),
            Some(answered) = requests.join_next() => {
                if let Ok(Some(grant)) = answered {
                    return Ok(grant);
                }
            }
        }
    }
}

async fn answer(mut stream: TcpStream, state: String) -> Option<Grant> {
    let mut lines = BufReader::new((&mut stream).take(REQUEST_BYTES_MAX)).lines();
    let request = lines.next_line().await.ok()??;
    while !lines.next_line().await.ok()??.is_empty() {}
    let query = request.split(' ').nth(1)?.strip_prefix("/?").unwrap_or_default();
    let fields: BTreeMap<_, _> = form_urlencoded::parse(query.as_bytes()).collect();
    let field = |name| fields.get(name).map(ToString::to_string);
    let grant = field("state").filter(|given| *given == state).and_then(|_| {
        Some(Grant {
            server: field("server")?,
            fingerprint: field("fingerprint")?,
            user: field("user")?,
            code: field("code")?,
        })
    });
    let (status, text) = match grant {
        Some(_) => ("200 OK", "You can close this page and return to the terminal."),
        None => ("400 Bad Request", "This is not the sign-in that hf waits for. Run hf login again."),
    };
    let response =
        format!("HTTP/1.1 {status}\r\ncontent-type: text/plain\r\nconnection: close\r\n\r\n{text}\n");
    let _browser_gone = stream.write_all(response.as_bytes()).await;
    grant
}
