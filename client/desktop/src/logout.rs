//! Ends an account's login on this computer.

use crate::tray;
use holdfast_client_api::Api;
use holdfast_client_daemon::{accounts, control, home::Home, mounts};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::autostart;
use holdfast_proto::sync::failure::Code;

/// Removes the mounts, stops syncing and, unless `offline`, revokes the device. `tell` gets messages for the user.
///
/// # Errors
/// If the server cannot be reached, or a mount cannot be removed.
pub async fn log_out(home: &Home, offline: bool, mut tell: impl FnMut(String)) -> Result<()> {
    let account = home.account()?;
    let api = (!offline).then(|| Api::new(account.clone()));
    if mounts::list(home).is_ok_and(|known| !known.is_empty()) {
        // The mounts go before the revocation, so that they can upload. They must stay if the logout is going to fail.
        if let Some(api) = &api {
            check(api.devices().await.map(drop))?;
        }
        tell("The mounts upload their last changes, and are removed".to_owned());
    }
    let mut notices = Vec::new();
    let unmounted = mounts::remove_all(home, None, &mut notices).await;
    notices.into_iter().for_each(&mut tell);
    if let Some(api) = &api {
        check(api.revoke(&account.device).await)?;
    }
    home.keep(&account.clone().without_secret())?;
    let first = home.first();
    if accounts::logged_in(&first).is_empty() {
        if autostart::is_enabled(&first.program()?) {
            autostart::disable().map_err(at("cannot disable autostart"))?;
        }
        tray::quit(&first).await?;
        control::stop(&first).await?;
    }
    // The first daemon stays for the other accounts.
    if home.path() == first.path() { control::reload(home).await } else { control::stop(home).await }?;
    tell(format!(
        "Logged out {}. The files stay on this computer, and are synced again after a new set-up",
        account.user
    ));
    if offline {
        tell(format!(
            "The device {} is not revoked yet: do that on the Account page of the web app",
            account.name
        ));
    }
    unmounted
}

fn check(response: Result<()>) -> Result<()> {
    match response {
        // The device may have been revoked before.
        Err(error) if error.code() != Some(Code::NotSignedIn) => plain(format!(
            "{error}. Try again later, or sign out without the server (\"hf logout --offline\") and revoke this device in the web app"
        )),
        Ok(()) | Err(_) => Ok(()),
    }
}
