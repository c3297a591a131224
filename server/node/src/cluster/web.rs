//! Tells the operator where the web app is, and how to create the first administrator.

use crate::logging::{announce, output_is_logged};
use holdfast_gateway_files::Files;
use holdfast_kv::durable;
use holdfast_server_config::host::HostConfig;
use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

/// Holds the setup link if the output is a log.
const SETUP_FILE: &str = "setup-link";

const TOKEN_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints the web app's address, and a setup link if there is no administrator. Returns the address as a URL.
pub async fn announce(files: &Files, config: &HostConfig, address: SocketAddr) -> String {
    let (scheme, file) = (config.door.scheme(), config.data.join(SETUP_FILE));
    let mut reachable = address;
    if address.ip().is_unspecified() {
        reachable.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    let origin = config.door.acme.as_ref().map(|acme| acme.url(address.port()));
    let origin = origin.unwrap_or_else(|| format!("{scheme}://{reachable}"));
    let url = format!("{origin}{}", config.door.web_path);
    announce!("Web app:           {url}");
    let token = tokio::time::timeout(TOKEN_TIMEOUT, files.new_setup_token()).await;
    match token.map_err(|error| error.to_string()).and_then(|token| token.map_err(|error| error.to_string()))
    {
        Ok(Some(token)) if output_is_logged(config) => {
            match durable::replace(&file, format!("{url}/setup#{token}\n").as_bytes(), 0o600) {
                Ok(()) => announce!("The link that creates the first administrator is in {}", file.display()),
                Err(error) => {
                    tracing::warn!(%error, "cannot write the setup link to {}", file.display())
                }
            }
        }
        Ok(Some(token)) => {
            announce!("\nOpen this link to create the first administrator. It works once:");
            announce!("  {url}/setup#{token}\n");
        }
        Ok(None) => drop(std::fs::remove_file(file)),
        Err(error) => {
            tracing::warn!(%error, "could not check for an administrator: restart to get a setup link")
        }
    }
    format!("{scheme}://{address}")
}
