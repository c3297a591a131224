//! The tray icon: the state of syncing at a glance, a menu, and notifications for stops, shares, conflicts and questions.

mod icon;
#[cfg(target_os = "linux")]
#[path = "tray/linux.rs"]
mod os;
#[cfg(not(target_os = "linux"))]
#[path = "tray/windows_macos.rs"]
mod os;
mod shares;
mod view;

use crate::{
    service::{
        self, Kind,
        monitor::{Fix, Login, Monitor},
    },
    window::{self, Page},
};
use holdfast_client_daemon::{
    Order, Shown,
    activity::Entry,
    control::{self, Status},
    home::Home,
};
use holdfast_client_engine::error::{Result, at};
use holdfast_client_platform::{process, upgrade};
use shares::KnownShares;
use std::{
    collections::{BTreeSet, HashMap},
    fs,
    path::PathBuf,
    time::Duration,
};
use tokio::{
    sync::mpsc,
    task::{block_in_place, spawn_blocking},
    time::interval,
};
use view::{Action, Findings, Notification, Notifier, View};

const REFRESH: Duration = Duration::from_secs(1);

/// The time that the daemon gets to restore the mounts after a login.
const MOUNT_START: Duration = Duration::from_secs(15);

/// Log entries that are searched for recent files and new conflicts.
const ENTRIES_READ: usize = 1000;

/// Whether the user has a graphical session.
pub fn has_desktop() -> bool {
    let is_set = |name: &&str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    !cfg!(target_os = "linux") || ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(is_set)
}

/// The tray icon ends when this file appears.
fn quit_file(home: &Home) -> PathBuf {
    home.path().join("tray.quit")
}

/// Ends the tray icon, and leaves the daemon running. Returns false if there was none.
///
/// # Errors
/// If it does not end.
pub async fn quit(home: &Home) -> Result<bool> {
    if home.lock("tray")?.is_some() {
        return Ok(false);
    }
    fs::write(quit_file(home), "").map_err(at(quit_file(home)))?;
    control::wait_for_end(home, "tray").await.map(|()| true)
}

/// Starts the daemon and shows the icon until the user quits. Must be called on the main thread.
///
/// Unless `at_login`, the user has started it and sees the window, also on a desktop that shows no icons.
///
/// # Errors
/// If the desktop cannot show an icon.
pub async fn run(home: &Home, at_login: bool) -> Result<()> {
    let is_set_up = !service::places(home)?.is_empty();
    let started = if is_set_up { control::start(home).await.map(drop) } else { Ok(()) };
    if !at_login {
        window::open(home, if is_set_up { Page::Activity } else { Page::Add })?;
    }
    // The window starts the icon when the set-up is done.
    let Some(_lock) = home.lock("tray")?.filter(|_| is_set_up || at_login) else { return started };
    let _none_left = fs::remove_file(quit_file(home));
    let (actions, received) = mpsc::channel(8);
    let mut controller = Controller {
        home: home.clone(),
        monitor: Monitor::new(home, MOUNT_START),
        notifiers: HashMap::new(),
        announced_updates: BTreeSet::new(),
        actions: actions.clone(),
    };
    if let Err(error) = started {
        controller.notify(Notification::new("Syncing did not start", error.to_string()));
    }
    os::run(actions, move |show| tokio::spawn(async move { controller.run(received, show).await })).await
}

/// Shows a view, or ends the icon with `None`.
type Show = Box<dyn Fn(Option<View>) + Send + Sync>;

/// Shows a notification from a program that has no icon, if there is a desktop. Blocks.
pub fn tell(title: &'static str, body: String) {
    if has_desktop()
        && let Err(error) = os::notify(&Notification::new(title, body), None)
    {
        tracing::debug!(%error, title, "cannot show a notification");
    }
}

struct Controller {
    home: Home,
    monitor: Monitor,
    /// One for each account's state directory.
    notifiers: HashMap<PathBuf, Notifier>,
    announced_updates: BTreeSet<String>,
    /// For the buttons of notifications.
    actions: mpsc::Sender<Action>,
}

impl Controller {
    async fn run(&mut self, mut actions: mpsc::Receiver<Action>, show: Show) {
        let (mut ticks, mut shown) = (interval(REFRESH), None);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while fs::remove_file(quit_file(&self.home)).is_err() {
            if let Some(program) = block_in_place(upgrade::successor) {
                let words =
                    ["--home".as_ref(), self.home.path().as_os_str(), "tray".as_ref(), "--at-login".as_ref()];
                let error = upgrade::become_successor(&program, words.map(ToOwned::to_owned));
                tracing::warn!(%error, "cannot start the new version");
            }
            let view = self.refresh().await.unwrap_or_else(|error| View::of_failure(&error.to_string()));
            if shown.as_ref() != Some(&view) {
                shown = Some(view.clone());
                show(Some(view));
            }
            let action = tokio::select! {
                _ = ticks.tick() => continue,
                action = actions.recv() => action,
            };
            let Some(action) = action else { break };
            if let Err(error) = self.act(&action).await {
                self.notify(Notification::new("That did not work", error.to_string()));
            }
            if action == Action::Quit {
                break;
            }
        }
        show(None);
    }

    fn notify(&self, notification: Notification) {
        let actions = self.actions.clone();
        spawn_blocking(move || {
            if let Err(error) = os::notify(&notification, Some(actions)) {
                tracing::warn!(%error, title = notification.title, "cannot show a notification");
            }
        });
    }

    async fn refresh(&mut self) -> Result<View> {
        let folders = self.monitor.folders().await?;
        let logins = self.monitor.logins(&folders).await;
        let mut entries = Vec::new();
        for login in &logins {
            let own = folders.iter().filter(|folder| folder.place.home.path() == login.home.path());
            // A mount that is starting has not listed its conflicted copies yet.
            let are_copies_listed = own.clone().all(|folder| match folder.place.kind {
                Kind::Synced(_) => folder.are_copies_current,
                Kind::Mount(_) => folder.cache.is_some() || folder.shown.state == "stopped",
            });
            let own: Vec<Shown> = own.map(|folder| folder.shown.clone()).collect();
            let recent = self.monitor.activity(&login.home, ENTRIES_READ);
            self.news(login, &own, &recent, are_copies_listed).into_iter().for_each(|news| self.notify(news));
            entries.extend(recent);
        }
        entries.sort_by_key(|entry| std::cmp::Reverse(entry.time_ms));
        let findings = Findings {
            is_signed_out: logins.iter().any(|login| login.is_signed_out),
            are_conflicts_listed: folders.iter().all(|folder| folder.are_copies_current),
        };
        let is_running = folders.iter().all(|folder| folder.fix != Some(Fix::Start));
        let status = Status { is_running, folders: folders.into_iter().map(|folder| folder.shown).collect() };
        let mut view = View::of(logins.first().map(|login| &login.account), &status, &entries, findings);
        if let Some((version, action)) = logins.iter().find_map(update_of) {
            view.offer_update(version, action);
        }
        Ok(view)
    }

    fn news(
        &mut self,
        login: &Login,
        folders: &[Shown],
        entries: &[Entry],
        are_copies_listed: bool,
    ) -> Vec<Notification> {
        let notifier = self.notifiers.entry(login.home.path().to_owned()).or_default();
        let mut news = notifier.news(folders, entries);
        if are_copies_listed {
            news.extend(notifier.new_copies(folders));
        }
        if let Some(spaces) = &login.spaces {
            news.extend(KnownShares::update(&login.home, &login.account, spaces, folders));
        }
        if let Some((version, action)) = update_of(login)
            && self.announced_updates.insert(version.to_owned())
        {
            let body = format!(
                "Your server offers version {version}. This computer has {}.",
                env!("CARGO_PKG_VERSION")
            );
            news.push(Notification::new("A new version of Holdfast", body).with_button("Download", action));
        }
        news
    }

    async fn act(&mut self, action: &Action) -> Result<()> {
        let home = &self.home;
        match action {
            Action::OpenFolder(folder) => process::open(folder.as_os_str()).map_err(at(folder)),
            Action::OpenWeb(url) => process::open_browser(url).map_err(at(url)),
            Action::Pause(paused) => control::pause(home, *paused).await.map(drop),
            Action::Confirm { directory, undo } => {
                control::demand(home, &Order::Confirm { directory: Some(directory.clone()), undo: *undo })
                    .await
                    .map(drop)
            }
            Action::StartDaemon => control::start(home).await.map(drop),
            Action::OpenWindow(page) => window::open(home, *page),
            Action::Quit => control::stop(home).await.map(drop),
        }
    }
}

/// The newer version that an account's server offers, and the way to it.
fn update_of(login: &Login) -> Option<(&str, Action)> {
    Some((
        login.update.as_deref()?,
        login.download_page().map_or(Action::OpenWindow(Page::Activity), Action::OpenWeb),
    ))
}
