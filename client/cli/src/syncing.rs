//! `hf sync`: which folders are synced, and how.

use crate::{
    args::SyncCommand,
    listing::Listing,
    place::whole,
    progress,
    saying::{confirm, say},
    status,
};
use holdfast_client_api::{
    Api,
    limits::{Rate, Rates},
};
use holdfast_client_daemon::{
    Order, Shown, accounts,
    control::{self, NO_DAEMON},
    database::Database,
    folders::{self, NewFolder},
    home::Home,
    mounts,
};
use holdfast_client_engine::{
    error::{Result, plain},
    ignored::Ignored,
    server::Server,
    state::shown as shown_names,
};
use holdfast_proto::sync::failure::Code;
use serde_json::json;
use std::{path::Path, time::Duration};
use tokio::time::{Instant, sleep};

/// How often a daemon is asked that is waited for.
const ASK_EVERY: Duration = Duration::from_millis(20);

pub async fn run(home: &Home, command: SyncCommand) -> Result<()> {
    match command {
        SyncCommand::Add { space, directory, conflicts, without } => {
            add(home, &NewFolder { space: whole(&space).to_owned(), directory, conflicts, without }).await?;
        }
        SyncCommand::Remove { directory } => {
            let root = folders::remove(home, &directory).await?;
            confirm!(
                "{} is no longer synced. Its files stay here and on the server",
                root.directory.display()
            );
        }
        SyncCommand::Move { from, to } => {
            confirm!("The synced folder is now {}", folders::relocate(home, &from, &to).await?.display());
        }
        SyncCommand::Status { json } => status::folders(home, json).await?,
        SyncCommand::Ignored { directory, json } => ignored(home, &directory, json)?,
        SyncCommand::Wait { timeout } => {
            wait(home, Duration::from_secs(timeout.min(u32::MAX.into()))).await?
        }
        SyncCommand::Unselect { folder } => {
            select(home, &folder, false).await?;
            confirm!("{} is being removed from this computer. It stays on the server", folder.display());
        }
        SyncCommand::Select { folder } => {
            select(home, &folder, true).await?;
            confirm!("{} is synced on this computer", folder.display());
        }
        SyncCommand::Limit { up, down } => limit(home, up, down).await?,
        SyncCommand::Pause { directory: Some(directory) } => {
            let shown = folders::pause(home, &directory, true).await?.0.directory;
            confirm!("{0} is paused until \"hf sync resume '{0}'\"", shown.display());
        }
        SyncCommand::Pause { directory: None } => {
            control::pause(home, true).await?;
            confirm!("Syncing is paused until \"hf sync resume\"");
        }
        SyncCommand::Resume { directory } => {
            let is_running = match directory {
                Some(directory) => folders::pause(home, &directory, false).await?.1,
                None => control::pause(home, false).await?,
            };
            // Mounts need no daemon.
            let has_folders = !Database::open(home)?.roots()?.is_empty();
            confirm!(
                "Syncing is resumed{}",
                if is_running || !has_folders { String::new() } else { format!(", but {NO_DAEMON}") }
            );
        }
        SyncCommand::Confirm { directory, undo } => answer(home, directory.as_deref(), undo).await?,
    }
    Ok(())
}

/// Answers the question of a folder, or of the only folder that has one.
async fn answer(home: &Home, directory: Option<&Path>, undo: bool) -> Result<()> {
    let root = directory.map(|directory| folders::locate(home, directory)).transpose()?;
    let directory = root.map(|(root, _)| root.directory);
    let mut asking = control::demand(home, &Order::Status).await?;
    asking.retain(|folder| {
        folder.asks
            && directory.as_ref().is_none_or(|wanted| folder.directory == wanted.display().to_string())
    });
    let is_space_replaced = matches!(asking.as_slice(), [only] if only.is_space_replaced());
    let asks_before_sending = matches!(asking.as_slice(), [only] if only.asks_before_sending());
    if is_space_replaced && undo {
        return plain(
            "there is no deletion to undo. To keep this folder out of the new space, run \"hf sync remove\"",
        );
    }
    control::demand(home, &Order::Confirm { directory, undo }).await?;
    match is_space_replaced {
        true => confirm!("The folder is being merged with the new space"),
        false if asks_before_sending && undo => {
            confirm!(
                "The server's files are being restored. Your new and edited files are in .holdfast/unsent"
            );
        }
        false if asks_before_sending => confirm!("Your changes are being sent"),
        false => confirm!("The files are being {}", if undo { "restored" } else { "deleted" }),
    }
    Ok(())
}

async fn add(home: &Home, new: &NewFolder) -> Result<()> {
    let (api, space) = (Api::new(home.account()?), &new.space);
    // First, so that the user is not asked about uploading the files of a mount.
    mounts::refuse_syncing(home, &folders::resolve(&new.directory)?)?;
    crate::setup::confirm_upload(&api, new, true).await?;
    let directory = folders::add(home, &api, new).await?;
    let is_running = control::reload(home).await?;
    for folder in &new.without {
        // The folder may come later, or the name may be mistyped.
        let found = api.names(&format!("{space}/{}", folder.trim_matches('/')), Vec::new()).await;
        if found.is_err_and(|error| error.code() == Some(Code::NotFound))
            && api.names(space, Vec::new()).await.is_ok()
        {
            confirm!("{space} has no folder {folder} yet. If one is created, it will not be downloaded");
        }
    }
    confirm!("{} is now synced with {space}", directory.display());
    if !is_running {
        say!("{NO_DAEMON}");
    }
    Ok(())
}

async fn select(home: &Home, folder: &Path, selected: bool) -> Result<()> {
    let (root, path) = folders::locate(home, folder)?;
    control::demand(home, &Order::Select { directory: root.directory, path, selected }).await.map(drop)
}

async fn limit(home: &Home, up: Option<Rate>, down: Option<Rate>) -> Result<()> {
    control::limit(home, up, down).await?;
    let Rates { up, down } = Database::open(home)?.limits()?;
    say!("up {up}, down {down}");
    Ok(())
}

fn ignored(home: &Home, directory: &Path, json: bool) -> Result<()> {
    let (root, below) = folders::locate(home, directory)?;
    let mut listing = Listing::new(json, "");
    for (names, pattern) in Ignored::list(&folders::open_disk(&root.directory)?, &below)? {
        let path = shown_names(&names);
        listing.row(&format!("{path}: {pattern}"), json!({ "path": path, "pattern": pattern }));
    }
    listing.finish("No file is ignored here");
    Ok(())
}

/// Waits until everything is synced that is there now.
async fn wait(home: &Home, patience: Duration) -> Result<()> {
    let until = Instant::now() + patience;
    accounts::check(home)?;
    let has_mounts = crate::mount::wait_for_uploads(home, until).await?;
    // Mounts need no daemon.
    if !has_mounts || !control::status(home).await?.folders.is_empty() {
        let has_folders = wait_for_folders(home, until).await?;
        if !has_folders && !has_mounts {
            confirm!("No folder is synced");
            return Ok(());
        }
    }
    confirm!("Everything is synced");
    Ok(())
}

/// Returns whether any folder is synced.
async fn wait_for_folders(home: &Home, until: Instant) -> Result<bool> {
    let asked = control::demand(home, &Order::Look).await?;
    let wanted = |shown: &Shown| {
        let before = asked.iter().find(|root| root.directory == shown.directory);
        before.map_or(1, |root| root.asked)
    };
    let (waiting, mut has_said_why) = (progress::Waiting::new(), false);
    loop {
        let now = control::demand(home, &Order::Status).await?;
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
                None => {
                    waiting.finish();
                    Ok(!now.is_empty())
                }
            };
        }
        // Somebody else has to do something first.
        if let Some(root) = now.iter().find(|shown| shown.asks && answered(shown) || shown.state == "paused")
        {
            let why = root.reason.as_deref().unwrap_or("syncing is paused: run \"hf sync resume\"");
            return plain(format!("{}: {why}", root.directory));
        }
        if !has_said_why && let Some(root) = now.iter().find(|shown| shown.state == "offline") {
            waiting.say_without_terminal(&format!("waiting: {}", root.reason.as_deref().unwrap_or_default()));
            has_said_why = true;
        }
        if Instant::now() > until {
            let open = now.iter().find(|shown| !answered(shown) || !is_final(shown));
            let text = open.map(|root| {
                let reason = root.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
                format!("{} is {}{}{reason}", root.directory, root.state, progress::to_go(root))
            });
            return plain(format!(
                "not synced in time: {}. Wait longer with --timeout, or see \"hf log\"",
                text.unwrap_or_default()
            ));
        }
        sleep(ASK_EVERY).await;
    }
}
