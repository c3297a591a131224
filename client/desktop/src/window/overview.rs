//! The state that the window shows, as a long poll.

use super::{Window, lock};
use crate::service::{
    Kind,
    monitor::{Folder, Login},
};
use holdfast_client_api::limits::Rate;
use holdfast_client_daemon::{accounts, database::Database, folders::without_pin, mounts};
use holdfast_client_engine::error::Result;
use holdfast_client_platform::autostart;
use holdfast_core::ids::ChunkId;
use serde_json::{Value, json};
use std::{
    cmp::Reverse,
    collections::HashMap,
    time::{Duration, Instant},
};
use tokio::time::timeout;

const REFRESH: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = Duration::from_secs(25);
const RECENT_MAX: usize = 50;
const PROBLEMS_MAX: usize = 100;

/// Returns when the overview has another tag than `known`, or after a while.
pub async fn wait(window: &Window, known: Option<String>) -> Result<Value> {
    let (started, mut changed) = (Instant::now(), window.changed.subscribe());
    loop {
        let overview = build(window).await?;
        if overview["tag"].as_str() != known.as_deref() || started.elapsed() >= WAIT_MAX {
            return Ok(overview);
        }
        let _either_way = timeout(REFRESH, changed.changed()).await;
    }
}

async fn build(window: &Window) -> Result<Value> {
    let mut monitor = window.monitor.lock().await;
    let folders = monitor.folders().await?;
    let logins = monitor.logins(&folders).await;
    let mut recent: Vec<_> =
        logins.iter().flat_map(|login| monitor.activity(&login.home, RECENT_MAX)).collect();
    recent.retain(|entry| folders.iter().any(|folder| folder.shown.directory == entry.directory));
    recent.sort_by_key(|entry| Reverse(entry.time_ms));
    recent.truncate(RECENT_MAX);
    let limits = Database::open(logins.first().map_or(&window.home, |login| &login.home))?.limits()?;
    let [up, down] = [limits.up, limits.down].map(|Rate(bytes)| bytes);
    let mut notices = lock(&window.notices).clone();
    if let Some(folder) = mounts::unsent_files(&window.home) {
        let folder = folder.display();
        notices.push(format!(
            "Files that could not be uploaded are in {folder}. Copy what you need, and delete the rest."
        ));
    }
    let mut overview = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "can_mount": cfg!(target_os = "linux"),
        "closes_after_setup": window.options.is_setup,
        "autostart": autostart::is_enabled(&window.home.first().program()?),
        "suggests_autostart": window.options.autostart,
        "accounts": Vec::from_iter(logins.iter().map(describe_login)),
        "folders": Vec::from_iter(folders.iter().map(|folder| describe_folder(folder, &logins))),
        "recent": recent,
        "limits": { "up": up, "down": down },
        "notices": notices,
    });
    // The counters also grow while nothing is synced.
    overview["tag"] = hex::encode(&ChunkId::of(overview.to_string().as_bytes()).0[..8]).into();
    // All folders of an account share its daemon's counters.
    let process = |folder: &Folder| match folder.place.kind {
        Kind::Synced(_) => folder.place.home.path().to_owned(),
        Kind::Mount(_) => folder.place.directory.clone(),
    };
    let processes: HashMap<_, _> = folders.iter().map(|folder| (process(folder), &folder.shown)).collect();
    overview["sent"] = processes.values().map(|shown| shown.sent).sum::<u64>().into();
    overview["received"] = processes.values().map(|shown| shown.received).sum::<u64>().into();
    Ok(overview)
}

fn describe_login(login: &Login) -> Value {
    let update =
        login.update.as_ref().map(|version| json!({ "version": version, "url": login.download_page() }));
    let account = &login.account;
    json!({
        "id": accounts::name(account), "user": account.user, "server": account.server, "web": account.web,
        "device": account.name, "is_signed_out": login.is_signed_out, "update": update,
    })
}

fn describe_folder(folder: &Folder, logins: &[Login]) -> Value {
    let (shown, login) =
        (&folder.shown, logins.iter().find(|login| login.home.path() == folder.place.home.path()));
    let (kind, space) = match &folder.place.kind {
        Kind::Synced(root) => ("synced", without_pin(&root.synced.space)),
        Kind::Mount(mount) => ("mount", mount.space.as_deref().unwrap_or_default()),
    };
    let problems = shown.problems.iter().filter(|(path, _)| !shown.is_held(path)).take(PROBLEMS_MAX);
    let conflicts = shown
        .conflicts
        .iter()
        .map(|path| (path, "held"))
        .chain(shown.copies.iter().map(|path| (path, "copy")));
    let state = if shown.state == "synced" && !folder.are_copies_current { "syncing" } else { &shown.state };
    json!({
        "directory": shown.directory, "account": login.map(|login| accounts::name(&login.account)), "space": space,
        "kind": kind, "state": state, "reason": shown.reason, "fix": folder.fix, "question": shown.question,
        "problems": Vec::from_iter(problems.map(|(path, reason)| json!({ "path": path, "reason": reason }))),
        "conflicts": Vec::from_iter(conflicts.map(|(path, kind)| json!({ "path": path, "kind": kind }))),
        "transfers": folder.transfers, "files_left": shown.files_left, "bytes_left": shown.bytes_left, "cache": folder.cache,
    })
}
