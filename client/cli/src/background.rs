//! `hf daemon`, `hf autostart` and `hf tray`: the programs that run in the background.

use crate::{
    args::{AutostartCommand, DaemonCommand, TrayOptions},
    saying::{confirm, say},
};
use holdfast_client_daemon::{accounts, control, home::Home};
use holdfast_client_desktop::{setup, tray, window};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::autostart;

pub async fn daemon(home: &Home, command: Option<DaemonCommand>) -> Result<()> {
    let said = match command {
        None => return holdfast_client_daemon::run(home).await,
        Some(DaemonCommand::Start) if control::start(home).await? => "Started the daemon. See \"hf status\"",
        Some(DaemonCommand::Start) => "The daemon is already running",
        Some(DaemonCommand::Stop) if control::stop(home).await? => {
            "Stopped the daemon. Files are not synced until \"hf daemon start\""
        }
        Some(DaemonCommand::Stop) => "The daemon was not running",
    };
    confirm!("{said}");
    Ok(())
}

pub fn autostart(home: &Home, command: Option<AutostartCommand>) -> Result<()> {
    match command {
        None => say!("{}", if autostart::is_enabled(&home.program()?) { "enabled" } else { "disabled" }),
        Some(AutostartCommand::Enable) => {
            accounts::require_login(home)?;
            setup::enable_autostart(home)?;
            confirm!("hf starts when you log in. To start it now, run \"hf daemon start\"");
        }
        Some(AutostartCommand::Disable) => {
            autostart::disable().map_err(at("cannot disable autostart"))?;
            confirm!("hf no longer starts when you log in. To stop it now, run \"hf daemon stop\"");
        }
    }
    Ok(())
}

pub async fn tray(home: &Home, TrayOptions { detach, quit, at_login }: TrayOptions) -> Result<()> {
    if quit {
        window::close_all(home).await?;
        confirm!(
            "{}",
            if tray::quit(home).await? { "Closed the tray icon" } else { "The tray icon was not running" }
        );
    } else if !at_login && !tray::has_desktop() {
        return plain(
            "the tray icon needs a desktop session. Use \"hf setup SERVER\" and \"hf status\" instead",
        );
    } else if detach {
        control::spawn(home, "tray", if at_login { &["--at-login"] } else { &[] })?;
        confirm!("Holdfast is starting in the background");
    } else {
        confirm!("Holdfast is running");
        tray::run(home, at_login).await?;
    }
    Ok(())
}
