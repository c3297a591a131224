//! Tells the operator where the web app is, and how to create the first administrator.

use holdfast_gateway_files::Files;
use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

const TOKEN_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints the web app's address, and a setup link if there is no administrator. Returns the address as a URL.
pub async fn announce(files: &Files, scheme: &str, address: SocketAddr) -> String {
    let mut reachable = address;
    if address.ip().is_unspecified() {
        reachable.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    println!("The web app is at {scheme}://{reachable}");
    let token = tokio::time::timeout(TOKEN_TIMEOUT, files.new_setup_token()).await;
    match token.map_err(|error| error.to_string()).and_then(|token| token.map_err(|error| error.to_string()))
    {
        Ok(Some(token)) => {
            println!("\nOpen this link to create the first administrator. It works once:");
            println!("  {scheme}://{reachable}/setup#{token}\n");
        }
        Ok(None) => {}
        Err(error) => {
            tracing::warn!(%error, "could not check for an administrator: restart to get a setup link")
        }
    }
    format!("{scheme}://{address}")
}
