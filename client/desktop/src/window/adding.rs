//! The window's steps for adding an account, a synced folder or a mount.

use super::{Window, lock, secret};
use crate::{
    browser::{Grant, connect_url},
    login, service, setup,
    space_choice::{self, Audience, Exposure},
};
use holdfast_client_api::{Api, Secret};
use holdfast_client_daemon::{
    accounts::{self, Existing},
    control,
    database::Database,
    folders::{self, NewFolder, without_pin},
    home::Home,
    mounts,
};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::paths;
use holdfast_proto::sync::Space;
use serde::Deserialize;
use serde_json::{Value, json};
use std::{path::PathBuf, sync::atomic::Ordering};

/// The folders that one level of a tree or of the picker shows, and the pages of names that are searched for them.
const FOLDERS_MAX: usize = 1000;
const PAGES_MAX: usize = 100;

fn network(window: &Window, server: &str) -> login::Network {
    lock(&window.network).or_stored(&window.home, server)
}

pub fn sign_in_defaults(window: &Window) -> Value {
    let address =
        window.home.last_account().ok().flatten().and_then(|account| account.web).unwrap_or_default();
    json!({ "proxy": network(window, &address).proxy.to_string(), "address": address })
}

/// Returns the web app's page that asks the user, and then returns to the window.
pub async fn start_sign_in(window: &Window, address: &str, proxy: &str) -> Result<String> {
    if !proxy.trim().is_empty() {
        lock(&window.network).proxy = Some(proxy.parse().or_else(plain)?);
    }
    let network = network(window, address);
    let web = login::find_web_app(address, &network).await?;
    login::discover(&web, &network).await?;
    let state = secret();
    let url = connect_url(&web, window.port, &state, &window.options.device) + "&returns=1";
    *lock(&window.sign_in) = Some((web, state));
    Ok(url)
}

/// The web app's answer to the pending sign-in. It works once.
pub fn take_grant(window: &Window, query: &str) -> Option<Grant> {
    let mut pending = lock(&window.sign_in);
    let grant = pending.as_ref().and_then(|(web, state)| Grant::parse(query, state, web));
    pending.take_if(|_| grant.is_some());
    grant
}

/// Whether the user has cancelled the pending sign-in in the web app.
pub fn take_cancellation(window: &Window, query: &str) -> bool {
    let given = query.strip_prefix("cancelled=").unwrap_or_default();
    lock(&window.sign_in).take_if(|(_, state)| super::is_same_secret(given, state)).is_some()
}

/// Returns the account's name.
pub async fn finish_sign_in(window: &Window, Grant { mut endpoint, user, code }: Grant) -> Result<String> {
    endpoint.network = network(window, endpoint.web.as_deref().unwrap_or(&endpoint.address));
    let existing = if window.options.is_setup { Existing::KeepIfUsed } else { Existing::Keep };
    let device = (window.options.device.as_str(), existing);
    let logged_in = login::log_in(&window.home, &endpoint, &user, Secret::Code(code), device).await?;
    window.notify(logged_in.notices);
    window.notify(logged_in.earlier.map(|_| {
        format!("{user} is signed in again. To add another user, choose \"Use another account\" before you connect.")
    }));
    window.notify(logged_in.is_paused.then(|| {
        "Syncing is paused because the server or the user has changed. Resuming merges each synced folder with this \
         account's space of the same name."
            .to_owned()
    }));
    Ok(accounts::name(&logged_in.account))
}

pub async fn spaces(home: &Home) -> Result<Value> {
    let account = home.account()?;
    let (roots, mut spaces) =
        (Database::open(home)?.roots()?, Api::new(account.clone()).spaces().await?.spaces);
    let (is_first, is_new) = (service::places(home)?.is_empty(), spaces.is_empty());
    if is_new {
        let (name, role, kind) =
            (setup::first_space_name(&account.user), "owner".to_owned(), "private".to_owned());
        spaces.push(Space { name, role, kind, ..Space::default() });
    }
    let describe = |space: &Space| {
        let (audience, synced) =
            (Audience::of(space), roots.iter().find(|root| without_pin(&root.synced.space) == space.name));
        Ok(json!({
            "name": space.name, "title": space_choice::title(space), "audience": audience, "role": space.role,
            "owner": space.owner.trim_start_matches("group:"), "bytes": (space.role == "owner").then_some(space.bytes),
            "is_new": is_new, "is_suggested": is_first && ![Audience::Team, Audience::Owner].contains(&audience),
            "synced_at": synced.map(|root| root.directory.display().to_string()),
            "folder": setup::free_default_folder(home, &space.name, &account.server)?.display().to_string(),
        }))
    };
    let mut mount_folder = setup::default_mount_folder();
    if mounts::list_all(home)?.iter().any(|mount| mount.directory == mount_folder) {
        mount_folder
            .as_mut_os_string()
            .push(format!(" of {}", setup::first_space_name(&account.user).trim_end_matches("-files")));
    }
    let spaces = spaces.iter().map(describe).collect::<Result<Vec<_>>>()?;
    Ok(json!({ "spaces": spaces, "mount_folder": mount_folder.display().to_string() }))
}

pub async fn subfolders(home: &Home, space: &str, path: &[u8]) -> Result<Value> {
    let (api, mut folders, mut next) = (Api::new(home.account()?), Vec::new(), Some(Vec::new()));
    for _ in 0..PAGES_MAX {
        let Some(after) = next.take_if(|_| folders.len() < FOLDERS_MAX) else { break };
        let page = api.directory(space, path, after).await?;
        folders.extend(page.names.into_iter().filter(|name| name.file.is_none()).filter_map(|folder| {
            let (bytes, files) = folder.totals.map(|totals| (totals.bytes, totals.files)).unzip();
            Some(json!({ "name": String::from_utf8(folder.name).ok()?, "bytes": bytes, "files": files }))
        }));
        next = page.after;
    }
    Ok(json!({ "folders": folders, "is_cut": next.is_some() }))
}

/// A relative path would depend on where the window's process was started.
pub fn full_path(typed: &str) -> Result<PathBuf> {
    let path = setup::typed_folder(typed);
    match path.is_absolute() {
        true => Ok(path),
        false => plain(format!(
            "Enter the full path of the folder, such as {}",
            setup::default_folder("work").display()
        )),
    }
}

pub fn local_folders(typed: &str) -> Result<Value> {
    let wanted = full_path(typed).unwrap_or_else(|_| paths::home().unwrap_or_default());
    let path = wanted.ancestors().find(|path| path.is_dir()).unwrap_or(&wanted);
    let entries = path.read_dir().map_err(at(path))?.flatten();
    let entries = entries.filter(|entry| {
        entry.file_type().is_ok_and(|kind| kind.is_dir() || kind.is_symlink() && entry.path().is_dir())
    });
    let mut folders: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    folders.retain(|name| !name.starts_with('.'));
    folders.sort_by_cached_key(|name| name.to_lowercase());
    folders.truncate(FOLDERS_MAX);
    let parent = path.parent().map(|parent| parent.display().to_string());
    Ok(
        json!({ "path": path.display().to_string(), "parent": parent, "separator": std::path::MAIN_SEPARATOR, "folders": folders }),
    )
}

#[derive(Deserialize)]
pub struct Choice {
    pub account: String,
    space: String,
    is_new: bool,
    folder: String,
    without: Vec<String>,
    /// The user has agreed that others will see the files that are in the folder.
    confirmed: bool,
}

/// Adds nothing if it returns a warning.
pub async fn add_folder(home: &Home, choice: Choice) -> Result<Option<String>> {
    let (api, directory) = (Api::new(home.account()?), full_path(&choice.folder)?);
    choice.without.iter().try_for_each(|path| super::calls::names(path).map(drop))?;
    // First, so that the user is not asked about uploading the files of a mount.
    mounts::refuse_syncing(home, &folders::resolve(&directory)?)?;
    if !choice.confirmed
        && let Some(exposure) = Exposure::check(&api, &choice.space, &directory).await?
    {
        return Ok(Some(exposure.warning));
    }
    // An earlier attempt may have created it.
    if choice.is_new && api.spaces().await?.spaces.iter().all(|space| space.name != choice.space) {
        setup::create_space(&api, &choice.space).await?;
    }
    folders::add(
        home,
        &api,
        &NewFolder { space: choice.space, directory, conflicts: None, without: choice.without },
    )
    .await?;
    control::reload(home).await.map(|_| None)
}

pub async fn finish(window: &Window, home: &Home, autostart: bool) -> Result<()> {
    if service::places(home)?.is_empty() {
        return plain("Choose at least one space.");
    }
    setup::start(home, autostart, window.options.tray).await?;
    *lock(&window.last_call) = Some(std::time::Instant::now());
    window.is_set_up.store(true, Ordering::Release);
    Ok(())
}
