//! `hf service`: tells a file manager the state of the folders that it shows, and pushes the changes. Each message is a line of
//! JSON. `docs/reference/file-managers.md` describes them.

use super::{
    Item, Kind,
    monitor::{Cache, Folder, Monitor, REST_FACTOR, Stamp, file_stamp, stamp},
    mounted, places,
    states::{self, Description},
};
use holdfast_client_daemon::{Shown, folders, home::Home};
use holdfast_client_engine::error::{Result, at};
use holdfast_client_platform::upgrade;
use serde::Deserialize;
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, VecDeque},
    io::Write,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::{sync::mpsc, task::block_in_place, time::sleep_until};

const WATCHED_MAX: usize = 16;
const REFRESH: Duration = Duration::from_secs(1);

/// Unless everything is synced, a folder is read this often, because the daemon may not be watching it.
const REREAD: Duration = Duration::from_secs(3);

#[derive(Deserialize)]
struct Request {
    watch: String,
}

/// What changes whenever a folder's entries may have.
type Signs = (Shown, Option<Cache>, Stamp, Option<(std::time::SystemTime, u64)>, Option<u64>);

struct Watch {
    /// As the file manager wrote it.
    name: String,
    real: PathBuf,
    /// `None` before the first message.
    told: Option<BTreeMap<String, Description>>,
    /// The signs at the last reading, its end, and how long it took.
    read: Option<(Signs, Instant, Duration)>,
    revision: Option<u64>,
}

fn send(message: &Value) -> Result<()> {
    let mut output = std::io::stdout().lock();
    output
        .write_all(format!("{message}\n").as_bytes())
        .and_then(|()| output.flush())
        .map_err(at("standard output"))
}

/// Serves until standard input ends, or the program was upgraded.
///
/// # Errors
/// If standard output is closed.
pub async fn run(home: &Home) -> Result<()> {
    let (sender, mut requests) = mpsc::channel(WATCHED_MAX);
    std::thread::spawn(move || {
        let lines = std::io::BufRead::split(std::io::stdin().lock(), b'\n').map_while(std::io::Result::ok);
        let mut valid = lines.filter_map(|line| serde_json::from_slice::<Request>(&line).ok());
        valid.try_for_each(|request| sender.blocking_send(request.watch)).is_ok()
    });
    let (mut watches, mut monitor) = (VecDeque::<Watch>::new(), Monitor::new(home, Duration::ZERO));
    let mut due = tokio::time::Instant::now();
    while upgrade::successor().is_none() {
        let mut names = Vec::new();
        tokio::select! {
            count = requests.recv_many(&mut names, WATCHED_MAX) => if count == 0 { break },
            () = sleep_until(due), if !watches.is_empty() => {}
        }
        for name in names {
            let real = folders::resolve(Path::new(&name)).unwrap_or_default();
            let earlier =
                watches.iter().position(|watch| watch.name == name).and_then(|at| watches.remove(at));
            let revision = earlier.and_then(|watch| watch.revision);
            watches.push_front(Watch { name, real, told: None, read: None, revision });
        }
        for dropped in watches.split_off(watches.len().min(WATCHED_MAX)) {
            send(&json!({ "dropped": dropped.name }))?;
        }
        let is_near = |directory: &Path| {
            watches
                .iter()
                .any(|watch| watch.real.starts_with(directory) || directory.parent() == Some(&watch.real))
        };
        let is_ours = |place: &super::Place| match &place.kind {
            Kind::Synced(root) => is_near(&root.directory) || is_near(&root.real_directory()),
            Kind::Mount(mount) => is_near(&mount.directory),
        };
        let mut folders = Vec::new();
        if places(home).is_ok_and(|places| places.iter().any(is_ours)) {
            folders = monitor.folders().await.unwrap_or_default();
        }
        block_in_place(|| watches.iter_mut().try_for_each(|watch| watch.refresh(&folders)))?;
        due = tokio::time::Instant::now() + REFRESH;
    }
    Ok(())
}

impl Watch {
    fn refresh(&mut self, folders: &[Folder]) -> Result<()> {
        let inside = folders.iter().find_map(|folder| Some((folder, folder.place.names_of(&self.real)?)));
        let Some((folder, names)) = inside else {
            self.read = None;
            let tops = folders.iter().filter(|folder| folder.place.directory.parent() == Some(&self.real));
            let top = |folder: &Folder| {
                Some((folder.place.directory.file_name()?.to_str()?.to_owned(), states::of_top(folder)))
            };
            return self.tell(tops.filter_map(top).collect());
        };
        let item = Item { place: folder.place.clone(), names };
        let (database, revision) = match &folder.place.kind {
            Kind::Synced(root) => (stamp(root), None),
            Kind::Mount(_) => (Stamp::default(), mounted::revision(&item).ok()),
        };
        let shown = Shown { sent: 0, received: 0, ..folder.shown.clone() };
        let signs = (shown, folder.cache, database, file_stamp(&self.real), revision);
        let is_due = self.read.as_ref().is_none_or(|(known, ended, took)| {
            let is_stale = folder.shown.state != "synced" && ended.elapsed() >= REREAD;
            (*known != signs || is_stale) && ended.elapsed() >= *took * REST_FACTOR
        });
        if is_due {
            let started = Instant::now();
            let entries = states::of_children(folder, &item.names).unwrap_or_default();
            self.read = Some((signs, Instant::now(), started.elapsed()));
            self.tell(entries)?;
            if std::mem::replace(&mut self.revision, revision).is_some_and(|known| Some(known) != revision) {
                send(&json!({ "reload": self.name }))?;
            }
        }
        Ok(())
    }

    fn tell(&mut self, entries: BTreeMap<String, Description>) -> Result<()> {
        let (is_first, told) = (self.told.is_none(), self.told.take().unwrap_or_default());
        let changed = entries.iter().filter(|(name, now)| told.get(*name) != Some(now));
        let gone = told.keys().filter(|name| !entries.contains_key(*name));
        let files: BTreeMap<_, _> =
            changed.map(|(name, now)| (name, Some(now))).chain(gone.map(|name| (name, None))).collect();
        if is_first || !files.is_empty() {
            send(&json!({ "folder": self.name, "files": files }))?;
        }
        self.told = Some(entries);
        Ok(())
    }
}
