//! The tray icon: the state of syncing at a glance, a menu, and notifications for stops, shares, conflicts and questions.

mod checks;
mod icon;
mod mounted;
#[cfg(target_os = "linux")]
#[path = "tray/linux.rs"]
mod os;
#[cfg(not(target_os = "linux"))]
#[path = "tray/windows_macos.rs"]
mod os;
mod shares;
mod view;

use checks::{ConflictCheck, ServerCheck};
use holdfast_client_daemon::{
    Order, accounts,
    activity::{Entry, Log},
    control,
    database::Database,
    home::Home,
    mounts,
};
use holdfast_client_engine::error::{Result, at};
use holdfast_client_platform::process;
use std::{
    fs,
    path::PathBuf,
    process::Child,
    time::{Duration, Instant},
};
use tokio::{sync::mpsc, task::spawn_blocking, time::interval};
use view::{Action, Findings, Notification, Notifier, STOPPED, View};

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
/// Unless `at_login`, the user has started it and sees a result: the set-up page, or the folder if the icon is there already.
///
/// # Errors
/// If the desktop cannot show an icon.
pub async fn run(home: &Home, at_login: bool) -> Result<()> {
    let mut directories = Vec::new();
    for (home, _) in accounts::logged_in(home) {
        directories.extend(Database::open(&home)?.roots()?.into_iter().map(|root| root.directory));
        directories.extend(mounts::list(&home)?.into_iter().map(|mount| mount.directory));
    }
    let first = directories.into_iter().next();
    if first.is_none() && !at_login {
        // The page starts the icon when it is done.
        return control::spawn(home, "setup", &[]).map(drop);
    }
    let started = if first.is_some() { control::start(home).await.map(drop) } else { Ok(()) };
    let Some(_lock) = home.lock("tray")? else {
        let folder = first.filter(|_| !at_login);
        return started
            .and(folder.map_or(Ok(()), |folder| process::open(folder.as_os_str()).map_err(at(&folder))));
    };
    let _none_left = fs::remove_file(quit_file(home));
    let (actions, received) = mpsc::channel(8);
    let mut controller = Controller {
        home: home.clone(),
        notifier: Notifier::default(),
        server: ServerCheck::default(),
        conflicts: ConflictCheck::default(),
        setup: None,
        log: None,
        started: Instant::now(),
    };
    if let Err(error) = started {
        notify(Notification::new("Syncing did not start", error.to_string()));
    }
    os::run(actions, move |show| tokio::spawn(async move { controller.run(received, show).await })).await
}

/// Shows a view, or ends the icon with `None`.
type Show = Box<dyn Fn(Option<View>) + Send + Sync>;

fn notify(notification: Notification) {
    spawn_blocking(move || {
        if let Err(error) = os::notify(&notification) {
            tracing::warn!(%error, title = notification.title, "cannot show a notification");
        }
    });
}

struct Controller {
    home: Home,
    notifier: Notifier,
    server: ServerCheck,
    conflicts: ConflictCheck,
    /// The process that serves the set-up page.
    setup: Option<Child>,
    log: Option<Log>,
    started: Instant,
}

impl Controller {
    async fn run(&mut self, mut actions: mpsc::Receiver<Action>, show: Show) {
        let (mut ticks, mut shown) = (interval(REFRESH), None);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while fs::remove_file(quit_file(&self.home)).is_err() {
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
                notify(Notification::new("That did not work", error.to_string()));
            }
            if action == Action::Quit {
                break;
            }
        }
        show(None);
    }

    fn entries(&mut self) -> Vec<Entry> {
        if self.log.is_none() {
            self.log = Log::open(&self.home).ok();
        }
        self.log.as_ref().and_then(|log| log.newest(ENTRIES_READ).ok()).unwrap_or_default()
    }

    async fn refresh(&mut self) -> Result<View> {
        let mut status = control::status(&self.home).await?;
        let (home, may_be_starting) = (self.home.clone(), self.started.elapsed() < MOUNT_START);
        let mounted =
            spawn_blocking(move || mounted::states(&home, may_be_starting)).await.unwrap_or_default();
        let (home, account) = accounts::logged_in(&self.home).into_iter().next().unzip();
        let (home, entries) = (home.unwrap_or_else(|| self.home.clone()), self.entries());
        let newest_entry = entries.first().map_or(0, |entry| entry.id);
        let mut news = self.notifier.news(&[status.folders.as_slice(), &mounted].concat(), &entries);
        if news.iter().any(|told| told.title == STOPPED) {
            self.server.hurry();
        }
        if let Some(found) = self.conflicts.poll(&self.home, &status, newest_entry).await {
            news.extend(self.notifier.new_copies(found));
        }
        news.extend(self.server.poll(&home, account.as_ref(), &status).await);
        news.into_iter().for_each(notify);
        self.conflicts.add_to(&mut status);
        let findings = Findings {
            is_signed_out: self.server.is_signed_out,
            are_conflicts_listed: status.folders.is_empty() || self.conflicts.is_current(newest_entry),
        };
        // Mounts need no daemon.
        status.is_running |= status.folders.is_empty();
        status.folders.extend(mounted);
        Ok(View::of(account.as_ref(), &status, &entries, findings))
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
            Action::SetUp => {
                if let Some(mut earlier) = self.setup.replace(control::spawn(home, "setup", &[])?) {
                    let _may_have_ended = earlier.kill().and_then(|()| earlier.wait());
                }
                Ok(())
            }
            Action::Quit => control::stop(home).await.map(drop),
        }
    }
}
