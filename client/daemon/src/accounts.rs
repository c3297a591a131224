//! Several accounts on one computer.
//!
//! The first account has the state directory itself. Each further one has a state directory of its own in `accounts/NUMBER`,
//! and a daemon of its own, which the first daemon starts and stops. So no secret or cache is shared between accounts.

use crate::{control, database::Database, folders, home::Home, mounts};
use holdfast_client_api::Account;
use holdfast_client_engine::error::{Result, plain};
use std::path::Path;

/// The name by which `--account` chooses an account.
pub fn name(account: &Account) -> String {
    format!("{}@{}", account.user, account.server)
}

/// The logged-in accounts that a command covers.
pub fn logged_in(home: &Home) -> Vec<(Home, Account)> {
    home.covered().into_iter().filter_map(|home| home.account().ok().map(|account| (home, account))).collect()
}

/// # Errors
/// If a covered account's file is damaged, which must not pass for a logout.
pub fn check(home: &Home) -> Result<()> {
    home.covered().iter().try_for_each(|home| home.last_account().map(drop))
}

/// # Errors
/// If no covered account is logged in.
pub fn require_login(home: &Home) -> Result<()> {
    if logged_in(home).is_empty() { home.account().map(drop) } else { Ok(()) }
}

/// The account that `text` names: its user, its server, or both as `USER@SERVER`. The port may be left out.
///
/// # Errors
/// If it names none, or several.
pub fn named(home: &Home, text: &str) -> Result<Home> {
    let known: Vec<(Home, Account)> =
        home.all().into_iter().filter_map(|home| Some((home.clone(), home.last_account().ok()??))).collect();
    let is_named = |account: &Account| {
        let host = account.server.rsplit_once(':').map_or("", |(host, _)| host);
        text == account.user
            || [account.server.as_str(), host]
                .iter()
                .any(|server| text == *server || text == format!("{}@{server}", account.user))
    };
    let mut found: Vec<_> = known.iter().filter(|(_, account)| is_named(account)).collect();
    if found.iter().any(|(_, account)| account.has_secret()) {
        found.retain(|(_, account)| account.has_secret());
    }
    let listed = if found.is_empty() { known.iter().collect() } else { found.clone() };
    let names = listed.iter().map(|(_, account)| name(account)).collect::<Vec<_>>().join(", ");
    match found.as_slice() {
        [(home, _)] => Ok(home.alone()),
        [] if known.is_empty() => home.account().map(|_| home.clone()),
        [] => plain(format!("this computer has no account {text}: use one of {names}")),
        _ => plain(format!("{text} fits several accounts: use one of {names}")),
    }
}

/// The covered account whose synced folder or mount contains a path.
pub fn of_path(home: &Home, path: &Path) -> Option<Home> {
    let homes = home.covered();
    let is_mounted = |home: &Home| {
        let path = folders::resolve(path).unwrap_or_else(|_| path.to_owned());
        mounts::list(home).unwrap_or_default().iter().any(|mount| path.starts_with(&mount.directory))
    };
    let has = |home: &&Home| folders::find(home, path).is_ok_and(|found| found.is_some()) || is_mounted(home);
    homes.iter().filter(|_| homes.len() > 1).find(has).map(Home::alone)
}

/// What a new login does with the account that the computer has already.
#[derive(Clone, Copy)]
pub enum Existing {
    Replace,
    /// It stays if it has a synced folder or a mount.
    KeepIfUsed,
    Keep,
}

/// The state directory for a new login. It is the one that this user has had on this server. Otherwise it is `home`, or a new
/// one if the account there is kept.
///
/// # Errors
/// If a database cannot be read, or the directory cannot be created.
pub fn home_for(home: &Home, account: &Account, existing: Existing) -> Result<Home> {
    let is_same = |last: Account| {
        last.user == account.user
            && (last.server == account.server || last.fingerprint().ok() == account.fingerprint().ok())
    };
    if let Some(known) =
        home.covered().into_iter().find(|home| home.last_account().ok().flatten().is_some_and(is_same))
    {
        return Ok(known);
    }
    let is_used = !Database::open(home)?.roots()?.is_empty() || !mounts::list(home)?.is_empty();
    let is_kept = match existing {
        Existing::Replace => false,
        Existing::KeepIfUsed => is_used,
        Existing::Keep => is_used || home.account().is_ok(),
    };
    // The only account is replaced after its logout, as when a user moves to another server.
    let stays = home.account().is_ok() || home.all().len() > 1;
    if is_kept && stays && !home.is_alone() { home.add_account() } else { Ok(home.clone()) }
}

pub(crate) async fn start_daemons(home: &Home) {
    for (other, account) in logged_in(home).into_iter().filter(|(other, _)| other.path() != home.path()) {
        if let Err(error) = control::start(&other).await {
            tracing::warn!(%error, account = name(&account), "cannot start the daemon of an account");
        }
    }
}

pub(crate) async fn stop_daemons(home: &Home) {
    for other in home.covered().into_iter().filter(|other| other.path() != home.path()) {
        if let Err(error) = control::stop(&other).await {
            tracing::warn!(%error, state = %other.path().display(), "cannot stop the daemon of an account");
        }
    }
}
