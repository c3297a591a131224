//! `hf login`, `logout`, `whoami`, `passwd` and `devices`.

use crate::{
    args::{DevicesCommand, LoginOptions},
    asking,
    listing::Listing,
    saying::{confirm, say},
    spaces, times,
};
use holdfast_client_api::{Account, Api, Secret, fingerprint_of};
use holdfast_client_daemon::{accounts::Existing, home::Home};
use holdfast_client_desktop::{
    browser,
    login::{self, ClientCertificate, Endpoint, GivenNetwork, LoggedIn, Network, Proxy},
    logout,
};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::process;
use holdfast_proto::sync::Device;
use serde_json::json;
use std::{io::IsTerminal, path::PathBuf};

/// The network options. `--proxy` is parsed here because clap would repeat an invalid one, with its password.
pub fn given_network(options: &LoginOptions) -> Result<GivenNetwork> {
    let proxy = options.proxy.as_deref().map(str::parse::<Proxy>).transpose().or_else(plain)?;
    let absolute = |path: &PathBuf| std::path::absolute(path).map_err(at(path));
    let certificate = match &options.client_cert {
        None => None,
        Some(path) if path.as_os_str() == "none" => Some(None),
        Some(path) => {
            let files = ClientCertificate {
                certificate: absolute(path)?,
                key: absolute(options.client_key.as_ref().unwrap_or(path))?,
            };
            files.pem().or_else(|error| plain(error.to_string()))?;
            Some(Some(files))
        }
    };
    Ok(GivenNetwork { proxy, certificate })
}

/// An account that is logged in already, with the given network options.
pub fn with_network(home: &Home, account: Account, options: &LoginOptions) -> Result<Account> {
    let Network { proxy, certificate } = given_network(options)?.or_stored(&home.alone(), &account.server);
    Ok(account.with_proxy(&proxy).with_certificate(certificate))
}

/// Returns the account's state directory.
pub async fn login(home: &Home, server: &str, options: LoginOptions, existing: Existing) -> Result<Home> {
    let device = options.device.clone().unwrap_or_else(process::host_name);
    let network = given_network(&options)?.or_stored(home, server);
    let (mut endpoint, user, secret) = match (&options.user, login::is_sync_address(server)) {
        (Some(user), is_sync_address) => {
            let mut endpoint = match is_sync_address {
                true => Endpoint { address: server.to_owned(), fingerprint: None, web: None, network },
                false => discover(home, server, &options, &network).await?,
            };
            endpoint.fingerprint = options.fingerprint.clone().or(endpoint.fingerprint);
            let secret = read_secret(home, &mut endpoint, user, &options).await?;
            (endpoint, user.clone(), secret)
        }
        (None, false) if !options.password_stdin && !options.code_stdin => {
            let show = |url: &str| {
                say!("Open this address in a browser on this computer, and confirm there:\n  {url}")
            };
            let grant =
                browser::sign_in(&login::find_web_app(server, &network).await?, &device, show).await?;
            (Endpoint { network, ..grant.endpoint }, grant.user, Secret::Code(grant.code))
        }
        (None, _) => {
            return plain(
                "add --user NAME, or give the URL of the web app, with https:// or http://, to sign in with a browser",
            );
        }
    };
    endpoint.fingerprint = options.fingerprint.or(endpoint.fingerprint);
    let LoggedIn { home, account, is_paused, earlier, notices } =
        login::log_in(home, &endpoint, &user, secret, (&device, existing)).await?;
    notices.iter().for_each(|notice| confirm!("{notice}"));
    if is_paused {
        say!(
            "Syncing is paused because the server or the user changed. \"hf sync resume\" merges each synced \
             folder with this account's space of the same name"
        );
    }
    say!("Logged in as {} on the device {}", account.user, account.name);
    say!("The server's fingerprint is {}", account.fingerprint()?);
    let url = endpoint.web.clone().unwrap_or_else(|| format!("https://{}", endpoint.address));
    if let (Proxy::Auto, Some(address)) = (&endpoint.network.proxy, endpoint.network.proxy.address_for(&url))
    {
        confirm!(
            "The proxy {address} is set in this shell, but may not be when hf starts at login. To store it, run \
             \"hf setup SERVER --proxy URL\""
        );
    }
    if let Some(old) = earlier {
        say!(
            "The previous login of this computer ({}) stays valid unless it was revoked. To end it, run \"hf devices revoke {}\"",
            old.name,
            old.device
        );
    }
    Ok(home)
}

/// Finds the sync port of a web app. An answer over plain HTTP does not replace the fingerprint of an earlier login.
async fn discover(home: &Home, server: &str, options: &LoginOptions, network: &Network) -> Result<Endpoint> {
    let web = login::find_web_app(server, network).await?;
    let mut endpoint = login::discover(&web, network).await?;
    let mut known = home.covered().into_iter().filter_map(|home| home.last_account().ok()?);
    let same = known.find(|last| last.server == endpoint.address || last.web.as_ref() == Some(&web));
    if web.starts_with("http://") && options.fingerprint.is_none() {
        endpoint.fingerprint =
            same.map(|last| last.fingerprint()).transpose()?.map(|known| known.to_string());
    }
    Ok(endpoint)
}

/// Reads the password or the code. A person sees the fingerprint of an unknown server before typing a password.
async fn read_secret(
    home: &Home,
    endpoint: &mut Endpoint,
    user: &str,
    options: &LoginOptions,
) -> Result<Secret> {
    if options.code_stdin {
        return asking::line().map(Secret::Code);
    } else if options.password_stdin {
        return asking::line().map(Secret::Password);
    }
    if login::expected_fingerprint(home, endpoint)?.is_none() {
        let shown = fingerprint_of(&endpoint.route())
            .await
            .or_else(|error| plain(login::unreachable(&error, endpoint)))?;
        confirm!(
            "This is the first connection to this server. Compare its fingerprint with one from your \
             administrator, or from \"hf whoami\" on another computer. If they differ, press Ctrl+C and do not enter your password:"
        );
        confirm!("  {shown}");
        endpoint.fingerprint = Some(shown.to_string());
    }
    asking::secret(&format!("Password of {user}: ")).map(Secret::Password)
}

pub async fn logout(home: &Home, offline: bool) -> Result<()> {
    logout::log_out(home, offline, |notice| confirm!("{notice}")).await
}

pub async fn whoami(home: &Home, json: bool) -> Result<()> {
    let account = home.account()?;
    let (spaces, fingerprint) =
        (Api::new(account.clone()).spaces().await, account.fingerprint()?.to_string());
    let proxy = account.proxy()?;
    if json {
        let known = spaces.as_ref().ok();
        let value = json!({
            "user": account.user, "device": account.name, "device_id": account.device, "server": account.server,
            "web": account.web, "fingerprint": fingerprint, "used_bytes": known.map(|spaces| spaces.used),
            "quota_bytes": known.and_then(|spaces| spaces.quota), "proxy": proxy.to_string(),
        });
        say!("{value:#}");
    } else {
        say!("User         {}", account.user);
        say!("Device       {} ({})", account.name, account.device);
        say!("Server       {}", account.server);
        account.web.iter().for_each(|web| say!("Web app      {web}"));
        if proxy != Proxy::Auto {
            say!("Proxy        {proxy}");
        }
        say!("Fingerprint  {fingerprint}");
        spaces.iter().for_each(|spaces| say!("Storage      {}", spaces::usage(spaces)));
    }
    spaces.map(drop)
}

pub async fn change_password(api: &Api) -> Result<()> {
    let (current, new) = (asking::secret("Current password: ")?, asking::secret("New password: ")?);
    if std::io::stdin().is_terminal() && asking::secret("New password again: ")? != new {
        return plain("the new passwords differ, and nothing was changed: run \"hf passwd\" again");
    }
    api.change_password(current, new).await?;
    confirm!("Changed the password. Browsers must sign in again. Devices stay logged in: see \"hf devices\"");
    Ok(())
}

pub async fn devices(api: &Api, command: Option<DevicesCommand>, json: bool) -> Result<()> {
    match command {
        None | Some(DevicesCommand::List) => list_devices(&api.devices().await?, json),
        Some(DevicesCommand::Code) => {
            let made = api.make_code().await?;
            say!("{}", made.code);
            confirm!("The code works once and expires in {} minutes.", made.seconds / 60);
        }
        Some(DevicesCommand::Revoke { device }) => {
            let mut named = api.devices().await?;
            named.retain(|known| known.id == device || known.name == device);
            match named.as_slice() {
                [one] => api.revoke(&one.id).await?,
                [] => return plain(format!("there is no device {device}: see \"hf devices\"")),
                _ => {
                    return plain(format!(
                        "several devices are named {device}: use the ID from \"hf devices\""
                    ));
                }
            }
            confirm!("Revoked {device}. Files that it has downloaded stay on that device");
        }
    }
    Ok(())
}

fn list_devices(devices: &[Device], json: bool) {
    let width = devices.iter().map(|device| device.id.len()).max().unwrap_or_default();
    let mut listing = Listing::new(json, format!("{:<width$}  {:<19}  NAME", "ID", "LOGGED IN"));
    for Device { id, name, paired_ms, this } in devices {
        let has_later = devices.iter().any(|other| other.name == *name && other.paired_ms > *paired_ms);
        let note = match (this, has_later) {
            (true, _) => " (this one)",
            (false, true) => " (an earlier login under this name: revoke it if it is not in use)",
            (false, false) => "",
        };
        listing.row(
            &format!("{id}  {}  {name}{note}", times::show(*paired_ms)),
            json!({ "id": id, "name": name, "paired_ms": paired_ms, "this": this }),
        );
    }
    listing.finish("You have no devices");
}
