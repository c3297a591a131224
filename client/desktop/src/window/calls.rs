//! The calls of the window's page. `web/src/desktop` has their types too.

use super::{Window, adding, lock, overview};
use crate::{
    logout::log_out,
    report,
    service::{
        self, Item, Kind,
        actions::{self, Action},
        conflicts::{self, Kept},
        monitor,
    },
    setup,
};
use holdfast_client_api::limits::Rate;
use holdfast_client_daemon::{Order, accounts, control, database::Root, folders, home::Home, mounts};
use holdfast_client_engine::{
    error::{Result, at, plain},
    ignored::IGNORE_FILE,
    system::Names,
};
use holdfast_client_platform::{autostart, paths, process};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{
    fs,
    io::{ErrorKind, Write},
    path::{Component, Path, PathBuf},
};
use tokio::task::block_in_place;

/// `directory` names a synced folder or a mount, and `path` is relative to it.
#[derive(Deserialize)]
#[serde(tag = "call", rename_all = "kebab-case")]
pub enum Call {
    Overview { known: Option<String> },
    Dismiss,
    SignInDefaults,
    SignIn { address: String, proxy: String },
    SignOut { account: String, offline: bool },
    Spaces { account: String },
    Subfolders { directory: Option<String>, account: Option<String>, space: Option<String>, path: String },
    AddFolder(adding::Choice),
    AddMount { account: String, folder: String },
    FinishSetup { account: String, autostart: bool },
    LocalFolders { path: String },
    FolderSettings { directory: String },
    Select { directory: String, path: String, selected: bool },
    SetIgnored { directory: String, text: String, earlier: String },
    RemoveFolder { directory: String },
    MoveFolder { directory: String, to: String },
    Pause { directory: Option<String>, paused: bool },
    SetLimits { up: Option<u64>, down: Option<u64> },
    SetAutostart { enabled: bool },
    Fix { directory: String },
    Answer { directory: String, undo: bool },
    Conflict { directory: String, path: String },
    Resolve { directory: String, path: String, keep: Kept, tag: String },
    Show { directory: String, path: String },
    Link { directory: String, path: String },
    WebAddress { directory: String, path: String, action: Action },
    Report,
}

/// Refuses a path that would lead out of its folder.
pub fn names(path: &str) -> Result<Names> {
    match Path::new(path).components().all(|part| matches!(part, Component::Normal(_))) {
        true => Ok(paths::names(Path::new(path))),
        false => plain(format!("{path} is not a path inside the folder")),
    }
}

fn item(window: &Window, directory: &str, path: &str) -> Result<Item> {
    let mut places = service::places(&window.home)?.into_iter();
    match places.find(|place| place.directory.display().to_string() == directory) {
        Some(place) => Ok(Item { place, names: names(path)? }),
        None => plain(format!("{directory} is no longer synced or mounted")),
    }
}

fn synced(window: &Window, directory: &str) -> Result<(Home, Root)> {
    let place = item(window, directory, "")?.place;
    match place.kind {
        Kind::Synced(root) => Ok((place.home, root)),
        Kind::Mount(_) => {
            plain(format!("{directory} has files on demand, and this works only in synced folders"))
        }
    }
}

pub async fn run(window: &Window, call: Call) -> Result<Value> {
    let home = &window.home;
    let named = |account: &str| accounts::named(home, account);
    match call {
        Call::Overview { known } => return overview::wait(window, known).await,
        Call::SignInDefaults => return Ok(adding::sign_in_defaults(window)),
        Call::SignIn { address, proxy } => {
            return Ok(json!({ "url": adding::start_sign_in(window, &address, &proxy).await? }));
        }
        Call::Spaces { account } => return adding::spaces(&named(&account)?).await,
        Call::Subfolders { directory: Some(directory), path, .. } => {
            let item = item(window, &directory, &path)?;
            let (space, path) = block_in_place(|| item.server_path())?;
            return adding::subfolders(&item.place.home, &space, &path).await;
        }
        Call::Subfolders { account, space, path, .. } => {
            let home = named(&account.unwrap_or_default())?;
            return adding::subfolders(&home, &space.unwrap_or_default(), path.as_bytes()).await;
        }
        Call::AddFolder(choice) => {
            return Ok(json!({ "warning": adding::add_folder(&named(&choice.account)?, choice).await? }));
        }
        Call::LocalFolders { path } => return block_in_place(|| adding::local_folders(&path)),
        Call::FolderSettings { directory } => {
            let (_, root) = synced(window, &directory)?;
            return Ok(
                json!({ "unselected": service::view(&root)?.unselected()?, "ignored": read_ignored(&root)? }),
            );
        }
        Call::Conflict { directory, path } => {
            return Ok(json!(conflicts::versions(&item(window, &directory, &path)?).await?));
        }
        Call::Link { directory, path } => {
            return Ok(json!({ "url": actions::link(&item(window, &directory, &path)?).await? }));
        }
        Call::WebAddress { directory, path, action } => {
            return Ok(
                json!({ "url": actions::web_address(&item(window, &directory, &path)?, action).await? }),
            );
        }
        Call::Report => return Ok(json!({ "text": report::collect(home, &window.options.version).await })),
        Call::Dismiss => lock(&window.notices).clear(),
        Call::SignOut { account, offline } => {
            log_out(&named(&account)?, offline, |notice| window.notify([notice])).await?
        }
        Call::AddMount { account, folder } => {
            mounts::add(&named(&account)?, &adding::full_path(&folder)?).await?
        }
        Call::FinishSetup { account, autostart } => {
            adding::finish(window, &named(&account)?, autostart).await?
        }
        Call::Select { directory, path, selected } => {
            let (home, root) = synced(window, &directory)?;
            control::demand(
                &home,
                &Order::Select { directory: root.directory, path: names(&path)?, selected },
            )
            .await?;
        }
        Call::SetIgnored { directory, text, earlier } => {
            write_ignored(&synced(window, &directory)?.1, &text, &earlier)?
        }
        Call::RemoveFolder { directory } => {
            let place = item(window, &directory, "")?.place;
            match &place.kind {
                Kind::Synced(_) => drop(folders::remove(&place.home, &place.directory).await?),
                // It never forces, so a mount with changes that cannot be uploaded stays.
                Kind::Mount(mount) => window.notify(mounts::remove(&place.home, mount).await?.notice()),
            }
        }
        Call::MoveFolder { directory, to } => {
            let (home, root) = synced(window, &directory)?;
            folders::relocate(&home, &root.directory, &adding::full_path(&to)?).await?;
        }
        Call::Pause { directory: None, paused } => drop(control::pause(home, paused).await?),
        Call::Pause { directory: Some(directory), paused } => {
            let (home, root) = synced(window, &directory)?;
            folders::pause(&home, &root.directory, paused).await?;
        }
        Call::SetLimits { up, down } => {
            let rate = |bytes: Option<u64>| {
                bytes.map_or(Ok(Rate(None)), |bytes| bytes.to_string().parse()).or_else(plain)
            };
            control::limit(home, Some(rate(up)?), Some(rate(down)?)).await?;
        }
        Call::SetAutostart { enabled: true } => setup::enable_autostart(&home.first())?,
        Call::SetAutostart { enabled: false } => {
            autostart::disable().map_err(at("cannot disable autostart"))?
        }
        Call::Fix { directory } => monitor::revive(&item(window, &directory, "")?.place).await?,
        Call::Answer { directory, undo } => {
            let (home, root) = synced(window, &directory)?;
            control::demand(&home, &Order::Confirm { directory: Some(root.directory), undo }).await?;
        }
        Call::Resolve { directory, path, keep, tag } => {
            let item = item(window, &directory, &path)?;
            if conflicts::versions(&item).await?.tag != tag {
                return plain("a version has changed since it was shown: compare them again");
            }
            conflicts::resolve(&item, keep).await?;
        }
        Call::Show { directory, path } => {
            let folder = actions::folder_around(&item(window, &directory, &path)?.place.directory, &path);
            process::open(folder.as_os_str()).map_err(at("cannot start the file manager"))?;
        }
    }
    Ok(json!({}))
}

fn ignore_file(root: &Root) -> PathBuf {
    root.directory.join(paths::from_bytes(IGNORE_FILE))
}

fn read_ignored(root: &Root) -> Result<String> {
    let path = ignore_file(root);
    match path.symlink_metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        // Another user may have made it a link to a private file.
        Ok(found) if !found.is_file() => {
            plain(format!("{} is not a regular file: replace it with one", path.display()))
        }
        _ => {
            let bytes = fs::read(&path).map_err(at(&path))?;
            Ok(holdfast_core::text::decode(&bytes)
                .unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into_owned()))
        }
    }
}

/// Replaces the file in one step, so that the daemon never sees it without its patterns.
fn write_ignored(root: &Root, text: &str, earlier: &str) -> Result<()> {
    if read_ignored(root)? != earlier {
        return plain(
            "the ignored names have changed since this dialog was opened: close it, and open it again",
        );
    }
    // Names with this ending are not synced.
    let (path, part) = (ignore_file(root), root.directory.join(format!(".{}.part", super::secret())));
    let mut file = fs::File::create_new(&part).map_err(at(&root.directory))?;
    let written = file.write_all(text.as_bytes()).and_then(|()| file.sync_all());
    drop(file);
    written
        .and_then(|()| fs::rename(&part, &path))
        .inspect_err(|_| drop(fs::remove_file(&part)))
        .map_err(at(&path))?;
    holdfast_client_platform::fs::sync_directory(&root.directory).map_err(at(&root.directory))
}
