//! Decides what the tray icon, its menu and its notifications say.

use crate::{service::actions::folder_around, window::Page};
use holdfast_client_api::Account;
use holdfast_client_daemon::{
    Shown,
    activity::{CONFLICT, DOWNLOADED, Entry, UPLOADED},
    control::Status,
};
use holdfast_core::text::in_one_line;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

const RECENT_MAX: usize = 8;
const PROBLEMS_MAX: usize = 10;
const LABEL_CHARS_MAX: usize = 110;

/// The title of the notification that a folder has stopped.
const STOPPED: &str = "Syncing has stopped";

/// What the tray icon has found out besides the daemon's status.
#[derive(Debug, Clone, Copy)]
pub struct Findings {
    /// The server no longer accepts this device.
    pub is_signed_out: bool,
    /// The conflicts in the status are current.
    pub are_conflicts_listed: bool,
}

/// What follows the first of `count` names.
pub fn and_more(count: usize) -> String {
    if count > 1 { format!(" and {} more", count - 1) } else { String::new() }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum State {
    Synced,
    #[default]
    Syncing,
    Paused,
    Offline,
    Attention,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    OpenFolder(PathBuf),
    OpenWeb(String),
    Pause(bool),
    Confirm { directory: PathBuf, undo: bool },
    StartDaemon,
    OpenWindow(Page),
    Quit,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    /// Without an action it is plain text.
    Entry(String, Option<Action>),
    Submenu(String, Vec<Item>),
    Separator,
}

fn label(text: &str) -> String {
    let line = in_one_line(text);
    let cut = line.char_indices().nth(LABEL_CHARS_MAX).map(|(end, _)| format!("{}…", &line[..end]));
    cut.unwrap_or(line)
}

fn text(text: &str) -> Item {
    Item::Entry(label(text), None)
}

fn button(text: &str, action: Action) -> Item {
    Item::Entry(label(text), Some(action))
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    pub state: State,
    pub headline: String,
    pub menu: Vec<Item>,
}

impl View {
    pub fn of_failure(error: &str) -> Self {
        let menu = vec![text(error), Item::Separator, button("Quit Holdfast", Action::Quit)];
        Self { state: State::Attention, headline: label(error), menu }
    }

    pub fn of(account: Option<&Account>, status: &Status, entries: &[Entry], findings: Findings) -> Self {
        let (state, headline) = summary(account.is_some(), status, findings);
        let mut menu = vec![text(&headline), button("Open Holdfast", Action::OpenWindow(Page::Activity))];
        if findings.is_signed_out {
            menu.push(button("Sign in again…", Action::OpenWindow(Page::SignIn)));
        }
        menu.extend(conflict_menu(&status.folders));
        menu.extend(status.folders.iter().filter(|_| status.is_running).flat_map(troubles));
        menu.push(Item::Separator);
        let open = |folder: &Shown| Action::OpenFolder(folder.directory.clone().into());
        match status.folders.as_slice() {
            [] => {}
            [only] => menu.push(button("Open folder", open(only))),
            all => {
                let items = all.iter().map(|folder| button(&folder.space, open(folder)));
                menu.push(Item::Submenu("Open folder".to_owned(), items.collect()));
            }
        }
        menu.extend(
            account
                .and_then(|account| account.web.clone())
                .map(|web| button("Open web app", Action::OpenWeb(web))),
        );
        menu.extend([Item::Submenu("Recent files".to_owned(), recent(entries)), Item::Separator]);
        if account.is_some() && !status.folders.is_empty() {
            menu.push(
                match (status.is_running, status.folders.iter().any(|folder| folder.state == "paused")) {
                    (false, _) => button("Start syncing", Action::StartDaemon),
                    (true, true) => button("Resume syncing", Action::Pause(false)),
                    (true, false) => button("Pause syncing", Action::Pause(true)),
                },
            );
        }
        menu.push(button(
            if account.is_some() { "Add a folder…" } else { "Set up…" },
            Action::OpenWindow(Page::Add),
        ));
        menu.push(button("Settings…", Action::OpenWindow(Page::Settings)));
        menu.extend([Item::Separator, button("Quit Holdfast", Action::Quit)]);
        Self { state, headline, menu }
    }

    pub fn offer_update(&mut self, version: &str, action: Action) {
        self.menu.insert(1, button(&format!("Download version {version}…"), action));
    }
}

fn summary(is_logged_in: bool, status: &Status, findings: Findings) -> (State, String) {
    let any = |state: &str| status.folders.iter().any(|folder| folder.state == state);
    let (state, headline) = if !is_logged_in || status.folders.is_empty() {
        (State::Attention, "Not set up")
    } else if !status.is_running {
        (State::Attention, "Syncing is off")
    } else if findings.is_signed_out {
        (State::Attention, "Signed out")
    } else if status.folders.iter().any(|folder| folder.asks) {
        (State::Attention, "Waiting for your answer")
    } else if any("stopped") {
        (State::Attention, "A folder is not syncing")
    } else if status.folders.iter().all(|folder| folder.state == "paused") {
        (State::Paused, "Paused")
    } else if any("offline") {
        (State::Offline, "Cannot reach the server")
    } else if any("syncing") {
        let (files, bytes) = status
            .folders
            .iter()
            .fold((0, 0), |sum, folder| (sum.0 + folder.files_left, sum.1 + folder.bytes_left));
        let left = format!("Syncing {files} files, {} to go", bytesize::ByteSize(bytes).display().si());
        return (State::Syncing, if files > 1 { left } else { "Syncing".to_owned() });
    } else if any("problems") {
        (State::Attention, "Some files are not synced")
    } else if status.folders.iter().any(|folder| conflicts(folder).next().is_some()) {
        (State::Attention, "Some files have conflicts")
    } else if any("paused") {
        (State::Paused, "A folder is paused")
    } else if !findings.are_conflicts_listed {
        (State::Syncing, "Checking for conflicts")
    } else {
        (State::Synced, "Up to date")
    };
    (state, headline.to_owned())
}

/// The files of a folder that wait for a decision, and its conflicted copies.
fn conflicts(folder: &Shown) -> impl Iterator<Item = &String> {
    folder.conflicts.iter().chain(&folder.copies)
}

fn conflict_menu(folders: &[Shown]) -> Option<Item> {
    let all: Vec<(&Shown, &String)> =
        folders.iter().flat_map(|folder| conflicts(folder).map(move |path| (folder, path))).collect();
    let mut items: Vec<Item> = all
        .iter()
        .take(PROBLEMS_MAX)
        .map(|(folder, path)| button(path, show_file(Path::new(&folder.directory), path)))
        .collect();
    items.extend([Item::Separator, button("Resolve…", Action::OpenWindow(Page::Conflicts))]);
    (!all.is_empty()).then(|| Item::Submenu(format!("Conflicts ({})", all.len()), items))
}

/// A question without its advice for the command line.
fn question(folder: &Shown) -> String {
    // An older daemon sends only the whole text.
    let from_reason = || folder.reason.as_deref()?.split(':').next();
    let summary = folder.question.as_ref().map(|question| question.summary.as_str()).or_else(from_reason);
    format!("{}: {}", folder.space, summary.unwrap_or_default())
}

/// The menu items for the question, the failure or the unsynced files of a folder.
fn troubles(folder: &Shown) -> Vec<Item> {
    let directory = PathBuf::from(&folder.directory);
    if folder.asks {
        let answer = |undo| Action::Confirm { directory: directory.clone(), undo };
        let answers = match folder.is_space_replaced() {
            true => vec![button("Upload this folder's files to the new space", answer(false))],
            false if folder.asks_before_sending() => {
                vec![
                    button("Keep the server's files", answer(true)),
                    button("Send my changes", answer(false)),
                ]
            }
            false => vec![button("Restore them", answer(true)), button("Delete them", answer(false))],
        };
        return vec![Item::Submenu(label(&question(folder)), answers)];
    }
    if let Some(reason) = folder.reason.as_ref().filter(|_| {
        ["stopped", "offline"].contains(&folder.state.as_str())
            || folder.state == "problems" && folder.problems.is_empty()
    }) {
        return vec![text(&format!("{}: {reason}", folder.space))];
    }
    let problems = folder.problems.iter().take(PROBLEMS_MAX);
    let items: Vec<Item> =
        problems.map(|(path, why)| button(&format!("{path}: {why}"), show_file(&directory, path))).collect();
    Vec::from_iter(
        (!items.is_empty()).then(|| Item::Submenu(label(&format!("Not synced in {}", folder.space)), items)),
    )
}

fn show_file(directory: &Path, path: &str) -> Action {
    Action::OpenFolder(folder_around(directory, path))
}

fn file_name(entry: &Entry) -> &str {
    entry.path.rsplit('/').next().unwrap_or_default()
}

fn recent(entries: &[Entry]) -> Vec<Item> {
    let mut seen = BTreeSet::new();
    let files =
        entries.iter().filter(|entry| !entry.path.is_empty() && seen.insert((&entry.directory, &entry.path)));
    let files = files.filter(|entry| [UPLOADED, DOWNLOADED, CONFLICT].contains(&entry.action.as_str()));
    let item = |entry: &Entry| button(file_name(entry), show_file(Path::new(&entry.directory), &entry.path));
    let items: Vec<Item> = files.take(RECENT_MAX).map(item).collect();
    if items.is_empty() { vec![text("None yet")] } else { items }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notification {
    pub title: &'static str,
    pub body: String,
    /// It only opens something, because a notification can be pressed long after its cause is gone.
    pub button: Option<(&'static str, Action)>,
}

impl Notification {
    pub fn new(title: &'static str, body: String) -> Self {
        Self { title, body: in_one_line(&body), button: None }
    }

    pub fn with_button(self, label: &'static str, action: Action) -> Self {
        Self { button: Some((label, action)), ..self }
    }

    fn of_conflict(title: &'static str, body: String) -> Self {
        Self::new(title, body).with_button("Resolve…", Action::OpenWindow(Page::Conflicts))
    }
}

/// Remembers what the user was told, so that each stop, conflict and question is reported once.
#[derive(Default)]
pub struct Notifier {
    /// The newest log entry at the last call.
    last_entry: Option<i64>,
    asking: BTreeSet<String>,
    /// The files that wait for a decision, each with its folder.
    undecided: BTreeSet<(String, String)>,
    /// The conflicted copies, each with its folder.
    copies: BTreeSet<(String, String)>,
    has_listed_copies: bool,
    /// Why each stopped folder has stopped.
    stopped: BTreeMap<String, String>,
}

fn both_kept(paths: &[&str]) -> Option<Notification> {
    let name = paths.first()?.rsplit('/').next().unwrap_or_default();
    let body = format!("Both versions were kept. See {name}{}.", and_more(paths.len()));
    Some(Notification::of_conflict("Two devices changed the same file", body))
}

impl Notifier {
    /// Reports the conflicted copies of other devices and of mounts. Those in the first list are old.
    pub fn new_copies(&mut self, folders: &[Shown]) -> Option<Notification> {
        let mut listed = BTreeSet::new();
        for folder in folders {
            listed.extend(folder.copies.iter().map(|path| (folder.directory.clone(), path.clone())));
        }
        let new: Vec<&str> = listed.difference(&self.copies).map(|(_, path)| path.as_str()).collect();
        let news = both_kept(&new).filter(|_| self.has_listed_copies);
        (self.copies, self.has_listed_copies) = (listed, true);
        news
    }

    /// Reports a stop once, however often the folder retries, and however many folders stop for the same reason.
    fn stop(&mut self, folder: &Shown) -> Option<Notification> {
        let reason = folder.reason.as_ref().filter(|_| folder.state == "stopped" && !folder.asks)?;
        let is_known = self.stopped.values().any(|known| known == reason);
        self.stopped.insert(folder.directory.clone(), reason.clone());
        (!is_known).then(|| {
            Notification::new(STOPPED, format!("{}: {reason}", folder.space))
                .with_button("Show…", Action::OpenWindow(Page::Activity))
        })
    }

    pub fn news(&mut self, folders: &[Shown], entries: &[Entry]) -> Vec<Notification> {
        let mut news = Vec::new();
        let last = self.last_entry.replace(entries.first().map_or(0, |entry| entry.id)).unwrap_or(i64::MAX);
        let copies: Vec<&str> = entries
            .iter()
            .filter(|entry| entry.id > last && entry.action == CONFLICT)
            .filter(|entry| self.copies.insert((entry.directory.clone(), entry.path.clone())))
            .map(|entry| entry.path.as_str())
            .collect();
        // Only a lock gives a conflict a detail.
        let is_locked =
            |entry: &&Entry| entry.id > last && entry.action == CONFLICT && !entry.detail.is_empty();
        let locked: Vec<&Entry> = entries.iter().filter(is_locked).collect();
        if let Some(entry) = locked.first() {
            let name = entry.path.rsplit('/').next().unwrap_or_default();
            let body = format!("Your changes are in {name}, because {}.", entry.detail);
            news.push(Notification::of_conflict("A file that you edited is locked", body));
        }
        let is_other = |path: &&str| locked.iter().all(|entry| entry.path != *path);
        news.extend(both_kept(&copies.into_iter().filter(is_other).collect::<Vec<&str>>()));
        self.stopped.retain(|directory, _| folders.iter().any(|folder| folder.directory == *directory));
        for folder in folders {
            news.extend(self.stop(folder));
            if folder.asks && self.asking.insert(folder.directory.clone()) {
                let body = format!("{}. Answer in the Holdfast menu.", question(folder));
                let title = if folder.is_space_replaced() {
                    "Sync with a different space?"
                } else if folder.asks_before_sending() {
                    "Send your changes?"
                } else {
                    "Delete these files?"
                };
                news.push(
                    Notification::new(title, body)
                        .with_button("Review…", Action::OpenWindow(Page::Conflicts)),
                );
            } else if ["synced", "problems"].contains(&folder.state.as_str()) {
                self.asking.remove(&folder.directory);
                self.stopped.remove(&folder.directory);
                self.undecided.retain(|(directory, path)| {
                    *directory != folder.directory || folder.problems.contains_key(path)
                });
            }
            let held = folder.problems.iter().filter(|(path, _)| folder.is_held(path));
            let new: Vec<_> = held
                .filter(|(path, _)| self.undecided.insert((folder.directory.clone(), (*path).clone())))
                .collect();
            if let Some((path, _)) = new.first() {
                let body = format!("{path} is not synced until you choose a version.");
                news.push(Notification::of_conflict("Two devices changed the same file", body));
            }
        }
        news
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_client_engine::question::{Question, QuestionKind};

    const USUAL: Findings = Findings { is_signed_out: false, are_conflicts_listed: true };

    fn folder(state: &str, asks: bool) -> Shown {
        let reason = Some(
            "60 of 61 files and directories would be deleted on the server: if that is meant".to_owned(),
        );
        Shown {
            space: "docs".into(),
            directory: "/d".into(),
            state: state.into(),
            asks,
            reason,
            ..Shown::default()
        }
    }

    fn entry(id: i64, action: &str, path: &str) -> Entry {
        Entry {
            id,
            time_ms: 0,
            action: action.into(),
            directory: "/d".into(),
            path: path.into(),
            detail: String::new(),
        }
    }

    #[test]
    fn the_icon_shows_the_worst_state_and_is_never_green_without_a_daemon() {
        let state = |is_running, states: &[&str]| {
            summary(
                true,
                &Status { is_running, folders: states.iter().map(|state| folder(state, false)).collect() },
                USUAL,
            )
            .0
        };
        assert_eq!(state(true, &["synced", "synced"]), State::Synced);
        assert_eq!(state(true, &["synced", "offline"]), State::Offline);
        assert_eq!(state(true, &["syncing", "stopped"]), State::Attention);
        assert_eq!(state(true, &["synced", "problems"]), State::Attention);
        assert_eq!((state(false, &["synced"]), state(true, &[])), (State::Attention, State::Attention));
    }

    #[test]
    fn conflicts_and_questions_are_reported_once() {
        let (mut notifier, old) = (Notifier::default(), entry(1, CONFLICT, "old"));
        assert_eq!(notifier.news(&[], std::slice::from_ref(&old)), []);
        let (folders, entries) = ([folder("stopped", true)], [entry(2, CONFLICT, "a/new"), old]);
        let bodies: Vec<String> =
            notifier.news(&folders, &entries).into_iter().map(|told| told.body).collect();
        let question = "docs: 60 of 61 files and directories would be deleted on the server. Answer in the Holdfast menu.";
        assert_eq!(bodies, ["Both versions were kept. See new.", question]);
        assert_eq!(notifier.news(&folders, &entries), []);
    }

    #[test]
    fn the_headline_is_not_up_to_date_while_a_conflict_is_or_may_be_open() {
        let status = |copies: Vec<String>| Status {
            is_running: true,
            folders: vec![Shown { copies, ..folder("synced", false) }],
        };
        let (clean, conflicted) = (status(Vec::new()), status(vec!["copy".to_owned()]));
        let one_paused =
            Status { is_running: true, folders: vec![folder("paused", false), folder("synced", false)] };
        for (status, findings, headline) in [
            (&clean, USUAL, "Up to date"),
            (&conflicted, USUAL, "Some files have conflicts"),
            (&clean, Findings { are_conflicts_listed: false, ..USUAL }, "Checking for conflicts"),
            (&clean, Findings { is_signed_out: true, ..USUAL }, "Signed out"),
            (&one_paused, USUAL, "A folder is paused"),
        ] {
            assert_eq!(summary(true, status, findings).1, headline);
        }
        let Some(Item::Submenu(title, items)) = conflict_menu(&conflicted.folders) else { panic!("no menu") };
        assert_eq!(
            (title.as_str(), &items[0]),
            ("Conflicts (1)", &button("copy", Action::OpenFolder("/d".into())))
        );
        assert_eq!(conflict_menu(&clean.folders), None);
        let signed_out = View::of(None, &clean, &[], Findings { is_signed_out: true, ..USUAL });
        assert!(signed_out.menu.contains(&button("Sign in again…", Action::OpenWindow(Page::SignIn))));
    }

    #[test]
    fn a_stop_is_reported_once_until_the_folders_have_synced_again() {
        let mut notifier = Notifier::default();
        for (state, count) in
            [("stopped", 1), ("syncing", 0), ("offline", 0), ("stopped", 0), ("synced", 0), ("stopped", 1)]
        {
            let folders = [folder(state, false), Shown { directory: "/e".into(), ..folder(state, false) }];
            let titles: Vec<&str> = notifier.news(&folders, &[]).into_iter().map(|told| told.title).collect();
            assert_eq!(titles, vec![STOPPED; count], "{state}");
        }
    }

    #[test]
    fn a_conflicted_copy_is_reported_once_whichever_device_made_it() {
        let listed = |copies: &[&str]| {
            [Shown { copies: copies.iter().map(ToString::to_string).collect(), ..folder("synced", false) }]
        };
        let mut notifier = Notifier::default();
        assert_eq!(notifier.news(&[], &[]), []);
        assert_eq!(notifier.new_copies(&listed(&["old"])), None);
        assert_eq!(notifier.news(&[], &[entry(1, CONFLICT, "mine")]).len(), 1);
        let all = listed(&["old", "mine", "their\ncopy"]);
        let body = notifier.new_copies(&all).unwrap().body;
        assert!(body.contains("See their") && !body.contains('\n') && !body.contains("more"), "{body}");
        assert_eq!(notifier.new_copies(&all), None);
    }

    #[test]
    fn recent_files_leave_out_deleted_ones_and_open_only_folders() {
        let entries =
            [entry(3, "deleted-here", "gone"), entry(2, DOWNLOADED, "x.app/run"), entry(1, UPLOADED, "gone")];
        assert_eq!(recent(&entries), [button("run", Action::OpenFolder("/d".into()))]);
    }

    #[test]
    fn a_replaced_space_is_not_presented_as_a_deletion() {
        let (summary, advice) = ("a:b was replaced".to_owned(), "run a command".to_owned());
        let question = Some(Question { kind: QuestionKind::SpaceReplaced, summary, advice });
        let folder = Shown { question, ..folder("stopped", true) };
        let upload = Action::Confirm { directory: "/d".into(), undo: false };
        let answers = vec![button("Upload this folder's files to the new space", upload)];
        assert_eq!(troubles(&folder), [Item::Submenu("docs: a:b was replaced".to_owned(), answers)]);
        assert_eq!(Notifier::default().news(&[folder], &[])[0].title, "Sync with a different space?");
    }
}
