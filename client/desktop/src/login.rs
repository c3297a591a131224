//! Finds a server's sync port, and registers this computer as a device.

use crate::request_error;
use holdfast_client_api::{Account, Secret, pair};
use holdfast_client_daemon::{control, database::Database, home::Home, mounts};
use holdfast_client_engine::error::{Result, plain};
use holdfast_client_link::{Fingerprint, Route, describe_proxy_refusal};
use serde::Deserialize;
use std::{error::Error, time::Duration};
use url::Url;

pub use holdfast_client_link::Proxy;

const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(15);
const DISCOVERY_BYTES_MAX: usize = 4096;

/// Where a device connects.
#[derive(Debug, Clone, Deserialize)]
pub struct Endpoint {
    /// HOST:PORT
    pub address: String,
    pub fingerprint: Option<String>,
    /// The address of the web app, without a slash at its end.
    #[serde(skip)]
    pub web: Option<String>,
    #[serde(skip)]
    pub proxy: Proxy,
}

impl Endpoint {
    pub fn route(&self) -> Route {
        Route {
            address: self.address.clone(),
            web: self.web.clone(),
            proxy: self.proxy.clone(),
            needed_web: false,
        }
    }
}

/// The address of the web app. Any of its pages will do, and `https://` may be left out.
///
/// In `https://example.org/files`, the path may be the app's base or one of its pages, so the server is asked.
///
/// # Errors
/// If the text is no web address.
pub async fn find_web_app(text: &str, proxy: &Proxy) -> Result<String> {
    let url = web_url(text)?;
    let (origin, path) = (url.origin().ascii_serialization(), url.path().trim_end_matches('/'));
    if path.is_empty() {
        return Ok(origin);
    }
    let search = async {
        let mut base = path;
        while discover(&format!("{origin}{base}"), proxy).await.is_err() {
            base = base.rsplit_once('/')?.0;
        }
        Some(base)
    };
    let found = tokio::time::timeout(2 * DISCOVERY_TIMEOUT, search).await.ok().flatten();
    // A browser may reach a server that this program cannot. Only pages have a query.
    let base = found.unwrap_or(if url.query().is_some() { "" } else { path });
    Ok(format!("{origin}{base}"))
}

/// Whether `text` is the address of the web app at `web`, or of one of its pages.
pub fn is_page_of(web: &str, text: &str) -> bool {
    web_url(text).is_ok_and(|url| {
        format!("{}{}/", url.origin().ascii_serialization(), url.path()).starts_with(&format!("{web}/"))
    })
}

fn web_url(text: &str) -> Result<Url> {
    let text = text.trim();
    let url = if text.contains("://") { Url::parse(text) } else { Url::parse(&format!("https://{text}")) };
    match url {
        Ok(url) if ["http", "https"].contains(&url.scheme()) => Ok(url),
        Ok(_) | Err(_) => {
            plain(format!("{text:?} is not a web address. Write it like https://files.example.org"))
        }
    }
}

/// Whether a server is given by its sync port, as HOST:PORT, and not by its web app.
pub fn is_sync_address(server: &str) -> bool {
    !server.contains('/') && server.rsplit_once(':').is_some_and(|(_, port)| !port.ends_with(']'))
}

/// The proxy setting for a login: the `given` one, or the stored one.
pub fn proxy_setting(home: &Home, given: Option<&Proxy>) -> Proxy {
    given.cloned().or_else(|| home.last_account().ok()??.proxy().ok()).unwrap_or_default()
}

/// Asks the web app for the sync port. Like a sync connection, it tries without the proxy if that fails.
///
/// # Errors
/// If it does not answer, or is not Holdfast's.
pub async fn discover(web: &str, proxy: &Proxy) -> Result<Endpoint> {
    let found = match proxy.address_for(web) {
        None => ask_web_app(web, &Proxy::Direct).await,
        Some(_) => match ask_web_app(web, proxy).await {
            Ok(endpoint) => Ok(endpoint),
            Err(error) => ask_web_app(web, &Proxy::Direct).await.map_err(|_| error),
        },
    };
    Ok(Endpoint { web: Some(web.to_owned()), proxy: proxy.clone(), ..found? })
}

async fn ask_web_app(web: &str, proxy: &Proxy) -> Result<Endpoint> {
    let fetch = async {
        let client = reqwest::Client::builder().timeout(DISCOVERY_TIMEOUT);
        let client = match proxy {
            Proxy::Auto => client,
            Proxy::Direct => client.no_proxy(),
            Proxy::Url(url) => client.proxy(reqwest::Proxy::all(url.as_str())?),
        };
        let mut response = client.build()?.get(format!("{web}/api/v1/sync")).send().await?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await?.filter(|_| body.len() < DISCOVERY_BYTES_MAX) {
            body.extend_from_slice(&chunk);
        }
        Ok::<_, reqwest::Error>((response.status().as_u16(), body))
    };
    let (status, body) = match fetch.await {
        Ok(answer) => answer,
        // The HTTP library does not tell the status with which a proxy refused a tunnel.
        Err(error) => {
            return plain(match proxy.diagnose(web).await {
                Some(reason) => format!("cannot reach {web}: {reason}"),
                None => request_error::describe(web, &error),
            });
        }
    };
    if let (403 | 407 | 502..=504, Some(proxy)) = (status, proxy.address_for(web)) {
        return plain(format!("cannot reach {web}: {}", describe_proxy_refusal(&proxy, status)));
    }
    serde_json::from_slice::<Endpoint>(&body).or_else(|_| {
        plain(format!(
            "{web} is not a Holdfast web app with syncing turned on. Use the address at which you open Holdfast in a browser, \
             or run \"hf setup HOST:PORT --user NAME\" with the server's sync address"
        ))
    })
}

/// The fingerprint that a server must have: the given one, or the one that it had at the last login.
///
/// # Errors
/// If the fingerprint is malformed.
pub fn expected_fingerprint(home: &Home, endpoint: &Endpoint) -> Result<Option<Fingerprint>> {
    match &endpoint.fingerprint {
        Some(given) => Ok(Some(given.parse()?)),
        None => last_at(home, &endpoint.address).map(|last| last.fingerprint()).transpose(),
    }
}

/// The last account, if it was at this address.
pub fn last_at(home: &Home, address: &str) -> Option<Account> {
    home.last_account().ok().flatten().filter(|last| last.server == address)
}

pub struct LoggedIn {
    pub account: Account,
    /// The synced folders belong to another server or user, and were paused.
    pub is_paused: bool,
    /// The same user's earlier login on this server. Its key stays valid, because the state may have been copied from another
    /// computer.
    pub earlier: Option<Account>,
    /// Messages about the changes that another account's mounts could not upload.
    pub notices: Vec<String>,
}

/// Registers this computer as a device of `user`, and stores its key.
///
/// # Errors
/// If the server cannot be reached, is another one than expected, or refuses the secret.
pub async fn log_in(
    home: &Home,
    endpoint: &Endpoint,
    user: &str,
    secret: Secret,
    device: &str,
) -> Result<LoggedIn> {
    let mut account =
        match pair(&endpoint.route(), user, secret, device, expected_fingerprint(home, endpoint)?).await {
            Err(error) if error.is_broken_link() => return plain(unreachable(&error, endpoint)),
            paired => paired?,
        };
    let last = home.last_account().ok().flatten();
    let last = last.filter(|last| last.fingerprint().ok() == account.fingerprint().ok());
    account.web = endpoint.web.clone().or_else(|| last.as_ref()?.web.clone());
    // Spaces have the same names on many servers. Local files go to another server only when the user says so.
    let is_other = last.as_ref().is_none_or(|last| !last.has_secret() && last.user != account.user);
    let is_paused = is_other && !Database::open(home)?.roots()?.is_empty();
    if is_paused {
        Database::open(home)?.pause(true)?;
    }
    let mut notices = Vec::new();
    mounts::remove_all(home, Some(&account), &mut notices).await?;
    home.keep(&account)?;
    let _none_runs = control::reload(home).await;
    let earlier = last.filter(|last| last.has_secret() && last.user == account.user);
    Ok(LoggedIn { account, is_paused, earlier, notices })
}

/// Explains a failed connection to the sync service.
pub fn unreachable(error: &impl Error, endpoint: &Endpoint) -> String {
    match endpoint.web {
        Some(_) => format!(
            "{error}. This computer must reach the server's sync port, {}, or open WebSocket connections to its web port. \
             If your network needs a proxy, add --proxy URL",
            endpoint.address
        ),
        None => format!(
            "{error}. HOST:PORT must be the server's sync port. To use the address of the web app, write it with https:// or http://"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_people_paste_them() {
        for text in
            ["files.example.org", " HTTPS://Files.example.org/files?space=docs ", "files.example.org/"]
        {
            let origin = web_url(text).ok().map(|url| url.origin().ascii_serialization());
            assert_eq!(origin.as_deref(), Some("https://files.example.org"), "{text}");
            assert!(!is_sync_address(text), "{text}");
        }
        assert!(is_page_of("https://example.org/holdfast", "example.org/holdfast/files?space=docs"));
        assert!(!is_page_of("https://example.org/holdfast", "example.org/holdfast2"));
        assert!(web_url("").is_err() && web_url("file:///etc").is_err() && web_url("a b").is_err());
        assert!(is_sync_address("files.example.org:9002") && is_sync_address("[::1]:9002"));
    }
}
