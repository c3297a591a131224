//! `hf sync`: which directories are synced, and how that stands.

use crate::{
    api::Api,
    args::SyncCommand,
    daemon::{Order, Shown, hold, order},
    database::Database,
    files::whole,
    home::Home,
    limits::{Rate, Rates},
    progress,
    saying::say,
};
use holdfast_client_engine::{
    disk::Disk,
    engine::recover_all,
    error::{Result, at, plain},
    ignored::{Ignored, PatternFiles},
    server::Server,
    state::shown as shown_names,
    store::Store,
    system::Names,
};
use holdfast_client_platform::{linux::Linux, sqlite};
use holdfast_proto::sync::failure::Code;
use std::{
    ffi::OsStr,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// How often a daemon is asked that is waited for.
const ASK_EVERY: Duration = Duration::from_millis(20);

const NO_DAEMON: &str = "no daemon runs: start it with \"hf daemon\"";

pub async fn run(home: &Home, command: SyncCommand) -> Result<()> {
    match command {
        SyncCommand::Add { space, directory, conflicts, without } => {
            let api = Api::new(home.account()?);
            let space = lasting(&api, whole(&space).to_owned()).await?;
            for folder in &without {
                say_if_missing(&api, &space, folder).await;
            }
            add(home, &space, &directory, &conflicts.unwrap_or_default(), &without)?;
            tell(home, &Order::Reload).await
        }
        SyncCommand::Remove { directory } => {
            // It may be gone.
            let directory = directory.canonicalize().or_else(|_| std::path::absolute(&directory));
            let directory = directory.map_err(at("the directory"))?;
            Database::open(home)?.remove(&directory)?;
            tell(home, &Order::Reload).await?;
            clear(&directory);
            Ok(())
        }
        SyncCommand::Status { json } => status(home, json).await,
        SyncCommand::Ignored { directory } => ignored(home, &directory),
        SyncCommand::Wait { timeout } => wait(home, Duration::from_secs(timeout)).await,
        SyncCommand::Unselect { folder } => select(home, &folder, false).await,
        SyncCommand::Select { folder } => select(home, &folder, true).await,
        SyncCommand::Limit { up, down } => limit(home, up, down).await,
        SyncCommand::Pause => pause(home, true).await,
        SyncCommand::Resume => pause(home, false).await,
        SyncCommand::Confirm { directory, undo } => {
            let directory = directory.map(|directory| directory.canonicalize().map_err(at(&directory)));
            demand(home, &Order::Confirm { directory: directory.transpose()?, undo }).await
        }
    }
}

/// Removes what had come of files, and shows what was on its way to another name, once nobody syncs a directory any more.
fn clear(directory: &Path) {
    // Another hf may go on with it.
    if let Ok(Some(_held)) = hold(directory) {
        for file in std::fs::read_dir(directory.join(".holdfast/tmp")).into_iter().flatten().flatten() {
            let _gone = std::fs::remove_file(file.path());
        }
        if let Err(error) = Linux::open(directory).and_then(|linux| recover_all(&Disk::new(Arc::new(linux))))
        {
            eprintln!("files of yours may be left in {}/.holdfast/aside: {error}", directory.display());
        }
    }
}

/// A space as it is called whatever becomes of its name: a directory that somebody else shares may be moved.
async fn lasting(api: &Api, space: String) -> Result<String> {
    let is_shared = space.contains('/');
    let spaces = match api.spaces().await {
        Ok(spaces) => spaces.spaces,
        // Its name is all that must be known of one's own.
        Err(error) if error.is_passing() && !is_shared => return Ok(space),
        Err(error) => return Err(error),
    };
    let find = |name: &str| spaces.iter().find(|known| known.name == name);
    match find(&space) {
        Some(known) if is_shared => Ok(format!("{space}@{}", known.id)),
        Some(_) => Ok(space),
        None if is_shared => {
            // One of one's own is known by its path.
            let (whole, folder) = space.split_once('/').unwrap_or_default();
            let folder = folder.trim_matches('/');
            if find(whole).is_none() {
                return plain(
                    match spaces.iter().find(|known| space.starts_with(&format!("{}/", known.name))) {
                        Some(share) => format!("sync {}, and leave out the rest with --without", share.name),
                        None => format!("{space} is not shared with you: see \"hf spaces\""),
                    },
                );
            }
            api.directory(whole, folder, Vec::new()).await?;
            Ok(format!("{whole}/{folder}"))
        }
        None => plain(format!("there is no space {space}: make it with \"hf spaces create {space}\"")),
    }
}

/// A directory need not be there yet that is not to be kept here; or it is called otherwise.
async fn say_if_missing(api: &Api, space: &str, folder: &str) {
    let found = api.names(&format!("{space}/{}", folder.trim_matches('/')), Vec::new()).await;
    if found.is_err_and(|error| error.code() == Some(Code::NotFound)) && !space.contains('@') {
        eprintln!("{space} has no directory {folder} yet: if one comes, it is not kept here");
    }
}

fn add(home: &Home, space: &str, directory: &Path, conflicts: &str, without: &[String]) -> Result<()> {
    home.account()?;
    let (there, missing) = resolve(directory)?;
    let directory = missing.iter().fold(there, |path, name| path.join(OsStr::from_bytes(name)));
    let database = Database::open(home)?;
    database.refuse_known(&directory)?;
    std::fs::create_dir_all(&directory).map_err(at(&directory))?;
    if home.is_in(&directory) {
        return plain(format!(
            "what hf keeps for itself is in {}, with this device's key: sync a directory inside it",
            directory.display()
        ));
    }
    let without: Vec<&str> = without.iter().map(|folder| folder.trim_matches('/')).collect();
    for folder in &without {
        if directory.join(folder).exists() {
            return plain(format!(
                "{folder} is in {} already, and would be sent as another one: add the directory as it is, then \
                 \"hf sync unselect\" it, or move it away",
                directory.display()
            ));
        }
    }
    let random = std::fs::read("/proc/sys/kernel/random/uuid").map_err(at("/proc/sys/kernel/random/uuid"))?;
    let mark = String::from_utf8_lossy(&random).trim().to_owned();
    // Whoever syncs it knows it by a mark, which is another one then.
    let _held = hold(&directory)?;
    let disk = Disk::new(Arc::new(Linux::open(&directory).map_err(at(&directory))?));
    let root = database.add(space, &directory, &mark, conflicts)?;
    let prepare = || {
        let store = Store::open(sqlite::open(&root)?)?;
        for folder in without {
            store.unselect_unseen(folder.as_bytes(), None)?;
        }
        disk.prepare(&mark).map_err(at(&directory))
    };
    prepare().or_else(|error| {
        // It is as if nobody had asked for it.
        database.remove(&directory)?;
        Err(error)
    })
}

/// The synced directory that something is in, which need not be there, and its names from there.
pub fn inside(home: &Home, path: &Path) -> Result<(PathBuf, Names)> {
    let (real, rest) = resolve(path)?;
    for root in Database::open(home)?.roots()? {
        let Ok(below) = real.strip_prefix(&root.directory) else { continue };
        let mut names: Names = below.iter().map(|name| name.as_bytes().to_vec()).collect();
        names.extend(rest);
        return Ok((root.directory, names));
    }
    plain(format!("{} is in no synced directory", path.display()))
}

/// As much of a path as is there, without links in it, and the names behind that.
fn resolve(path: &Path) -> Result<(PathBuf, Names)> {
    let path = std::path::absolute(path).map_err(at(path))?;
    let (mut known, mut rest) = (path.as_path(), Names::new());
    loop {
        match known.canonicalize() {
            Ok(real) => return Ok((real, rest)),
            Err(error) => match (known.parent(), known.file_name()) {
                (Some(above), Some(name)) => {
                    rest.insert(0, name.as_bytes().to_vec());
                    known = above;
                }
                _ => return Err(at(&path)(error)),
            },
        }
    }
}

async fn select(home: &Home, folder: &Path, selected: bool) -> Result<()> {
    let (directory, path) = inside(home, folder)?;
    demand(home, &Order::Select { directory, path, selected }).await
}

/// Orders what nobody but a daemon can do.
async fn demand(home: &Home, wanted: &Order) -> Result<()> {
    order(home, wanted).await?.map_or_else(|| plain(NO_DAEMON), |_| Ok(()))
}

async fn limit(home: &Home, up: Option<Rate>, down: Option<Rate>) -> Result<()> {
    let database = Database::open(home)?;
    if up.is_none() && down.is_none() {
        let Rates { up, down } = database.limits()?;
        say!("up {up}, down {down}");
        return Ok(());
    }
    up.map_or(Ok(()), |rate| database.limit("up", rate))?;
    down.map_or(Ok(()), |rate| database.limit("down", rate))?;
    tell(home, &Order::Reload).await
}

async fn tell(home: &Home, wanted: &Order) -> Result<()> {
    if order(home, wanted).await?.is_none() {
        say!("{NO_DAEMON}");
    }
    Ok(())
}

async fn pause(home: &Home, paused: bool) -> Result<()> {
    Database::open(home)?.pause(paused)?;
    tell(home, &Order::Reload).await
}

/// What the daemon shows, or the database, where none runs.
async fn shown(home: &Home) -> Result<Vec<Shown>> {
    if let Some(shown) = order(home, &Order::Status).await? {
        return Ok(shown);
    }
    let stopped = |root: crate::database::Root| Shown {
        space: root.synced.space,
        directory: root.directory.display().to_string(),
        state: "stopped".to_owned(),
        reason: Some(NO_DAEMON.to_owned()),
        ..Shown::default()
    };
    Ok(Database::open(home)?.roots()?.into_iter().map(stopped).collect())
}

async fn status(home: &Home, json: bool) -> Result<()> {
    let mut shown = shown(home).await?;
    for root in &mut shown {
        // A share is followed by its number.
        let is_number = |(name, number): &(&str, &str)| name.contains('/') && number.parse::<u64>().is_ok();
        let end = root.space.rsplit_once('@').filter(is_number).map(|(name, _)| name.len());
        root.space.truncate(end.unwrap_or(usize::MAX));
    }
    if json {
        say!("{}", serde_json::to_string_pretty(&shown).or_else(|error| plain(error.to_string()))?);
        return Ok(());
    }
    for root in shown {
        let reason = root.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        say!("{} -> {} {}{}{reason}", root.directory, root.space, root.state, progress::to_go(&root));
        for folder in root.unselected {
            say!("    {folder}/: not selected");
        }
        for (path, why) in root.problems {
            say!("    {path}: {why}");
        }
    }
    Ok(())
}

fn ignored(home: &Home, directory: &Path) -> Result<()> {
    let (root, below) = inside(home, directory)?;
    let disk = Disk::new(Arc::new(Linux::open(&root).map_err(at(&root))?));
    for (names, pattern) in
        Ignored::by_lines(PatternFiles::find(&disk)?.read(&disk)?.lines).list(&disk, below)?
    {
        say!("{}: {pattern}", shown_names(&names));
    }
    Ok(())
}

/// Waits until everything is synced that is there now.
async fn wait(home: &Home, patience: Duration) -> Result<()> {
    let until = Instant::now() + patience;
    let Some(asked) = order(home, &Order::Look).await? else {
        return plain(NO_DAEMON);
    };
    let wanted = |shown: &Shown| {
        let before = asked.iter().find(|root| root.directory == shown.directory);
        before.map_or(1, |root| root.asked)
    };
    let (waiting, mut has_said_why) = (progress::Waiting::new(), false);
    loop {
        let Some(now) = order(home, &Order::Status).await? else {
            return plain("the daemon has ended: start it with \"hf daemon\"");
        };
        waiting.show(&now);
        let answered = |shown: &&Shown| shown.answered >= wanted(shown);
        let is_final = |shown: &Shown| ["synced", "problems", "stopped"].contains(&shown.state.as_str());
        if now.iter().all(|shown| answered(&shown) && is_final(shown)) {
            return match now.iter().find(|shown| shown.state != "synced") {
                Some(root) => {
                    let why = root.reason.as_deref().unwrap_or_default();
                    let more = if root.problems.is_empty() { "" } else { ": see \"hf sync status\"" };
                    plain(format!("{}: {why}{more}", root.directory))
                }
                None => Ok(()),
            };
        }
        // Somebody else has to do something first.
        if let Some(root) = now.iter().find(|shown| shown.asks && answered(shown) || shown.state == "paused")
        {
            let why = root.reason.as_deref().unwrap_or("it is paused: \"hf sync resume\"");
            return plain(format!("{}: {why}", root.directory));
        }
        if !has_said_why && let Some(root) = now.iter().find(|shown| shown.state == "offline") {
            waiting.say_without_terminal(&format!("waiting: {}", root.reason.as_deref().unwrap_or_default()));
            has_said_why = true;
        }
        if Instant::now() > until {
            let open = now.iter().find(|shown| !answered(shown) || !is_final(shown));
            let text = open.map(|root| {
                format!("{} is {}: {}", root.directory, root.state, root.reason.clone().unwrap_or_default())
            });
            return plain(format!("not synced in time: {}", text.unwrap_or_default()));
        }
        sleep(ASK_EVERY).await;
    }
}
