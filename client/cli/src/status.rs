//! `hf status`, `hf sync status` and `hf log`.

use crate::{
    listing::Listing,
    mount, progress,
    saying::{confirm, count, say},
    times,
};
use holdfast_client_daemon::{
    Order, Shown, accounts,
    activity::Log,
    control::{self, Status},
    home::{Home, NOT_LOGGED_IN},
};
use holdfast_client_engine::error::Result;
use holdfast_client_platform::{autostart, paths};
use holdfast_core::text::in_one_line;
use serde_json::json;
use std::{path::Path, process::ExitCode, time::Duration};

/// The exit status of `hf status` when the user has to act.
const NEEDS_ATTENTION: u8 = 3;

/// A busy daemon lists conflicts only between two passes. The status does not wait for that.
const CONFLICTS_TIMEOUT: Duration = Duration::from_secs(2);

const NO_FOLDERS: &str = "No folder is synced. Add one with \"hf sync add SPACE LOCAL_FOLDER\"";

/// The account, the daemon, and all folders and mounts.
pub async fn overview(home: &Home, json: bool) -> Result<ExitCode> {
    accounts::check(home)?;
    let accounts: Vec<_> = accounts::logged_in(home).into_iter().map(|(_, account)| account).collect();
    let Status { is_running, mut folders } = control::status(home).await?;
    let conflicts = tokio::time::timeout(CONFLICTS_TIMEOUT, control::demand(home, &Order::Conflicts)).await;
    for found in conflicts.into_iter().flatten().flatten() {
        if let Some(folder) = folders.iter_mut().find(|folder| folder.directory == found.directory) {
            (folder.conflicts, folder.copies) = (found.conflicts, found.copies);
        }
    }
    let at_login = autostart::is_enabled(&home.first().program()?);
    let is_working = |folder: &Shown| ["synced", "syncing"].contains(&folder.state.as_str()) && !folder.asks;
    let mounts = mount::rows(home).await?;
    let is_set_up = !folders.is_empty() || !mounts.is_empty();
    let is_ok = !accounts.is_empty()
        && is_set_up
        && folders.iter().all(is_working)
        && !mounts.iter().any(|row| row.needs_attention);
    if json {
        let mounts: Vec<_> = mounts.into_iter().map(|row| row.json).collect();
        let accounts = accounts
            .iter()
            .map(|account| json!({ "user": account.user, "device": account.name, "server": account.server }));
        let accounts: Vec<_> = accounts.collect();
        say!(
            "{:#}",
            json!({ "ok": is_ok, "account": accounts.first(), "accounts": accounts, "daemon": is_running, "autostart": at_login, "folders": folders, "mounts": mounts, "unsent": mount::unsent(home) })
        );
    } else if !accounts.is_empty() {
        for account in accounts {
            let server = account.web.unwrap_or(account.server);
            say!("Logged in as {} at {server}, on the device {}", account.user, account.name);
        }
        let daemon = if is_running {
            "The daemon is running"
        } else {
            "The daemon is not running (\"hf daemon start\")"
        };
        let login = if at_login {
            "starts when you log in"
        } else {
            "does not start when you log in (\"hf autostart enable\")"
        };
        say!("{daemon}, and {login}");
        folders.iter().for_each(show_folder);
        if !is_set_up {
            say!("{NO_FOLDERS}");
        }
        show_mounts(home, &mounts);
    } else {
        say!("Not syncing: {NOT_LOGGED_IN}");
        show_mounts(home, &mounts);
    }
    Ok(if is_ok { ExitCode::SUCCESS } else { NEEDS_ATTENTION.into() })
}

fn show_mounts(home: &Home, mounts: &[mount::Row]) {
    mounts.iter().flat_map(|row| &row.lines).for_each(|line| say!("{}", in_one_line(line)));
    mount::show_unsent(home);
}

pub async fn folders(home: &Home, json: bool) -> Result<()> {
    let folders = control::status(home).await?.folders;
    if json {
        say!("{:#}", json!(folders));
    } else if folders.is_empty() {
        confirm!(
            "{}",
            home.account().map_or_else(|error| format!("Not syncing: {error}"), |_| NO_FOLDERS.to_owned())
        );
    } else {
        folders.iter().for_each(show_folder);
    }
    Ok(())
}

fn show_folder(folder: &Shown) {
    let line = |text: String| say!("{}", in_one_line(&text));
    let reason = folder.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    let state = if folder.asks && folder.state == "stopped" { "waiting" } else { &folder.state };
    let account = folder.account.as_ref().map(|account| format!(" ({account})")).unwrap_or_default();
    line(format!(
        "{} -> {}{account} {state}{}{reason}",
        folder.directory,
        folder.space,
        progress::to_go(folder)
    ));
    folder.unselected.iter().for_each(|path| line(format!("    {path}/: not selected")));
    folder.problems.iter().chain(&folder.notes).for_each(|(path, why)| line(format!("    {path}: {why}")));
    if let conflicts @ 1.. = (folder.copies.len() + folder.conflicts.len()) as u64 {
        line(format!("    {}: see \"hf conflicts\"", count(conflicts, "conflict")));
    }
}

/// The last entries of the activity log, oldest first.
pub fn log(home: &Home, count: usize, json: bool) -> Result<()> {
    let mut listing = Listing::new(json, format!("{:<19}  {:<17}  PATH", "TIME", "ACTION"));
    let mut entries = Vec::new();
    for home in home.covered() {
        entries.extend(Log::open(&home)?.newest(count)?.into_iter().rev());
    }
    if home.covered().len() > 1 {
        entries.sort_by_key(|entry| entry.time_ms);
    }
    for entry in entries.split_off(entries.len().saturating_sub(count)) {
        let path = paths::below(Path::new(&entry.directory), &entry.path);
        let detail = if entry.detail.is_empty() { String::new() } else { format!(": {}", entry.detail) };
        let time = times::show(entry.time_ms.cast_unsigned());
        listing.row(
            &format!("{time}  {:<17}  {}{detail}", entry.action.replace('-', " "), path.display()),
            json!(entry),
        );
    }
    listing.finish("Nothing was synced yet. See \"hf status\"");
    Ok(())
}
