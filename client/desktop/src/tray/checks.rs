//! Finds out, at a slow pace, what the daemon's status leaves out: open conflicts, shares, and whether the login still works.

use super::{shares::KnownShares, view::Notification};
use holdfast_client_api::{Account, Api};
use holdfast_client_daemon::{
    Order, Shown,
    control::{self, Status},
    home::Home,
};
use holdfast_client_engine::error::Result;
use holdfast_proto::sync::{Spaces, failure::Code};
use std::time::{Duration, Instant};
use tokio::{task::JoinHandle, time::timeout};

/// Every tray icon asks the server for its spaces this often, so it must be rare.
const SERVER_INTERVAL: Duration = Duration::from_secs(120);

/// Listing conflicts wakes every folder's engine. It is done after files were synced, and otherwise this often.
const CONFLICTS_INTERVAL: Duration = Duration::from_secs(300);

/// A busy daemon lists conflicts only between two passes. The menu does not wait for that.
const CONFLICTS_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
pub struct ServerCheck {
    account: Option<Account>,
    started: Option<Instant>,
    request: Option<JoinHandle<Result<Spaces>>>,
    /// The server no longer accepts this device.
    pub is_signed_out: bool,
}

impl ServerCheck {
    /// Makes the next request due at once.
    pub fn hurry(&mut self) {
        self.started = None;
    }

    /// Starts a request if one is due, and returns the news of one that has ended. It never waits for the server.
    pub async fn poll(
        &mut self,
        home: &Home,
        account: Option<&Account>,
        status: &Status,
    ) -> Vec<Notification> {
        if self.account.as_ref() != account {
            *self = Self { account: account.cloned(), ..Self::default() };
        }
        let Some(account) = account else { return Vec::new() };
        let is_active = status.is_running && status.folders.iter().any(|folder| folder.state != "paused");
        if is_active
            && self.request.is_none()
            && self.started.is_none_or(|at| at.elapsed() >= SERVER_INTERVAL)
        {
            let api = Api::new(account.clone());
            self.started = Some(Instant::now());
            self.request = Some(tokio::spawn(async move { api.spaces().await }));
        }
        let Some(request) = self.request.take_if(|request| request.is_finished()) else { return Vec::new() };
        let spaces = match request.await {
            Ok(Ok(list)) => list.spaces,
            Ok(Err(error)) => {
                self.is_signed_out |= error.code() == Some(Code::NotSignedIn);
                return Vec::new();
            }
            Err(_) => return Vec::new(),
        };
        self.is_signed_out = false;
        let (known, name) = (KnownShares::load(home), format!("{} at {}", account.user, account.server));
        let news = known.news(&name, &spaces, &status.folders);
        let current = KnownShares::new(name, &spaces);
        if current != known
            && let Err(error) = current.store(home)
        {
            // The same news would otherwise be repeated after every request.
            tracing::warn!(%error, "cannot store the list of shares");
            return Vec::new();
        }
        news
    }
}

#[derive(Default)]
pub struct ConflictCheck {
    found: Vec<Shown>,
    /// The newest log entry when the conflicts were listed, and the time.
    listed: Option<(i64, Instant)>,
}

impl ConflictCheck {
    /// Whether nothing was synced since the conflicts were listed.
    pub fn is_current(&self, newest_entry: i64) -> bool {
        self.listed.is_some_and(|(entry, _)| entry == newest_entry)
    }

    /// Lists the conflicts if that is due and the daemon is idle. Returns the list if it is a new one.
    pub async fn poll(&mut self, home: &Home, status: &Status, newest_entry: i64) -> Option<&[Shown]> {
        let is_idle = status
            .folders
            .iter()
            .all(|folder| ["synced", "problems", "paused"].contains(&folder.state.as_str()));
        let is_recent = self.listed.is_some_and(|(_, at)| at.elapsed() < CONFLICTS_INTERVAL);
        if !status.is_running || !is_idle || is_recent && self.is_current(newest_entry) {
            return None;
        }
        self.found = timeout(CONFLICTS_TIMEOUT, control::demand(home, &Order::Conflicts)).await.ok()?.ok()?;
        self.listed = Some((newest_entry, Instant::now()));
        Some(self.found.as_slice())
    }

    /// Adds the last list to a status.
    pub fn add_to(&self, status: &mut Status) {
        for folder in &mut status.folders {
            if let Some(found) = self.found.iter().find(|found| found.directory == folder.directory) {
                folder.conflicts.clone_from(&found.conflicts);
                folder.copies.clone_from(&found.copies);
            }
        }
    }
}
