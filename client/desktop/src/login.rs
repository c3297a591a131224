//! Finds a server's sync port, and registers this computer as a device.

use crate::request_error;
use holdfast_client_api::{Account, Secret, pair};
use holdfast_client_daemon::{accounts, control, database::Database, home::Home, mounts};
use holdfast_client_engine::error::{Result, plain};
use holdfast_client_link::{Fingerprint, Route, describe_proxy_refusal};
use serde::Deserialize;
use std::{error::Error, time::Duration};
use url::Url;

pub use holdfast_client_link::{ClientCertificate, Proxy};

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
    pub network: Network,
}

/// What this computer needs to reach a server.
#[derive(Debug, Clone, Default)]
pub struct Network {
    pub proxy: Proxy,
    pub certificate: Option<ClientCertificate>,
}

/// The parts of a [`Network`] that the user has given. `Some(None)` removes the certificate.
#[derive(Debug, Clone, Default)]
pub struct GivenNetwork {
    pub proxy: Option<Proxy>,
    pub certificate: Option<Option<ClientCertificate>>,
}

impl GivenNetwork {
    /// The settings for a login at `server`: the given ones, or the stored ones. The proxy belongs to this computer, but a
    /// certificate is shown only to the server that it was given for.
    pub fn or_stored(&self, home: &Home, server: &str) -> Network {
        let mut known = home.covered().into_iter().filter_map(|home| home.last_account().ok()?);
        let there = known.find(|account| is_server_of(account, server));
        let last = there.clone().or_else(|| home.last_account().ok()?);
        Network {
            proxy: self.proxy.clone().or_else(|| last.as_ref()?.proxy().ok()).unwrap_or_default(),
            certificate: self.certificate.clone().unwrap_or_else(|| there?.certificate()),
        }
    }
}

impl Endpoint {
    pub fn route(&self) -> Route {
        Route {
            address: self.address.clone(),
            web: self.web.clone(),
            proxy: self.network.proxy.clone(),
            certificate: self.network.certificate.clone(),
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
pub async fn find_web_app(text: &str, network: &Network) -> Result<String> {
    let url = web_url(text)?;
    let (origin, path) = (url.origin().ascii_serialization(), url.path().trim_end_matches('/'));
    if path.is_empty() {
        return Ok(origin);
    }
    let search = async {
        let mut base = path;
        while discover(&format!("{origin}{base}"), network).await.is_err() {
            base = base.rsplit_once('/')?.0;
        }
        Some(base)
    };
    let found = tokio::time::timeout(2 * DISCOVERY_TIMEOUT, search).await.ok().flatten();
    // A browser may reach a server that this program cannot. Only pages have a query.
    let base = found.unwrap_or(if url.query().is_some() { "" } else { path });
    Ok(format!("{origin}{base}"))
}

/// Whether `server` is an account's sync address, or a page of its web app.
pub fn is_server_of(account: &Account, server: &str) -> bool {
    account.server == server || account.web.as_deref().is_some_and(|web| is_page_of(web, server))
}

/// Whether `text` is the address of the web app at `web`, or of one of its pages.
fn is_page_of(web: &str, text: &str) -> bool {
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

/// Asks the web app for the sync port. Like a sync connection, it tries without the proxy if that fails.
///
/// # Errors
/// If it does not answer, or is not Holdfast's.
pub async fn discover(web: &str, network: &Network) -> Result<Endpoint> {
    let pem = network
        .certificate
        .as_ref()
        .map(ClientCertificate::pem)
        .transpose()
        .or_else(|error| plain(error.to_string()))?;
    let ask = |proxy| ask_web_app(web, proxy, pem.as_deref());
    let found = match network.proxy.address_for(web) {
        None => ask(&Proxy::Direct).await,
        Some(_) => match ask(&network.proxy).await {
            Ok(endpoint) => Ok(endpoint),
            Err(error) => ask(&Proxy::Direct).await.map_err(|_| error),
        },
    };
    Ok(Endpoint { web: Some(web.to_owned()), network: network.clone(), ..found? })
}

async fn ask_web_app(web: &str, proxy: &Proxy, identity: Option<&str>) -> Result<Endpoint> {
    let fetch = async {
        let mut client = reqwest::Client::builder().timeout(DISCOVERY_TIMEOUT);
        if let Some(pem) = identity {
            client = client.identity(reqwest::Identity::from_pem(pem.as_bytes())?);
        }
        let client = match proxy {
            Proxy::Auto => client,
            Proxy::Direct => client.no_proxy(),
            // With socks5h, the proxy resolves the name, as it does for sync connections.
            Proxy::Url(url) => client.proxy(reqwest::Proxy::all(url.replacen("socks5://", "socks5h://", 1))?),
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
    // nginx answers 400, and other reverse proxies 403, 495 or 496.
    if matches!(status, 400 | 403 | 495 | 496) && String::from_utf8_lossy(&body).contains("certificate") {
        return plain(format!(
            "{web} needs a valid client certificate: get one from your administrator, and add --client-cert FILE --client-key FILE"
        ));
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

/// An earlier account at this address.
pub fn last_at(home: &Home, address: &str) -> Option<Account> {
    home.covered().iter().filter_map(|home| home.last_account().ok()?).find(|last| last.server == address)
}

pub struct LoggedIn {
    /// The state directory of the account.
    pub home: Home,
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
    (device, existing): (&str, accounts::Existing),
) -> Result<LoggedIn> {
    let mut account =
        match pair(&endpoint.route(), user, secret, device, expected_fingerprint(home, endpoint)?).await {
            Err(error) if error.is_broken_link() => return plain(unreachable(&error, endpoint)),
            paired => paired?,
        };
    let home = &accounts::home_for(home, &account, existing)?;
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
    if home.first().path() != home.path() {
        // The first daemon starts the new account's.
        let _none_runs = control::reload(&home.first()).await;
    }
    let earlier = last.filter(|last| last.has_secret() && last.user == account.user);
    Ok(LoggedIn { home: home.clone(), account, is_paused, earlier, notices })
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
