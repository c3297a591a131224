//! What the menus do with a file or folder.
//!
//! A link or a page is only ever for the file that the user sees, also if its name means another one on the server by now. A link
//! is made only while the server has the content that the user sees.

use super::{
    Item, Kind, in_space, monitor, mounted,
    states::{self, State},
    view,
};
use crate::{tray, window};
use holdfast_client_api::Api;
use holdfast_client_daemon::{folders::open_disk, home::Home};
use holdfast_client_engine::{
    error::{Error, Result, at, plain},
    server::Server,
};
use holdfast_client_platform::process;
use holdfast_proto::sync::{MadeLink, MakeLink, failure::Code};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use tokio::task::block_in_place;

pub const LINK_PREFIX: &str = "/-/links/";

const LABEL_CHARS_MAX: usize = 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Put a public download link on the clipboard, and print it. On Linux it runs until something else is copied
    CopyLink,
    /// Open the web app's dialog for sharing
    Share,
    /// Open the file's versions in the web app
    Versions,
    /// Open it in the web app
    Open,
    /// Open the window's list of conflicts
    Resolve,
    /// In a mount, download it and keep it
    KeepOffline,
    /// In a mount, unpin it and remove its downloaded content
    FreeSpace,
}

/// Carries out a menu entry, and tells the user of a failure on the desktop too. `say` gets the link.
///
/// # Errors
/// The first failure, after all paths were tried.
pub async fn run(home: &Home, action: Action, paths: &[PathBuf], say: impl FnOnce(&str)) -> Result<()> {
    let done = match (action, paths) {
        (Action::KeepOffline | Action::FreeSpace, _) => {
            let each =
                paths.iter().map(|path| keep_offline(&Item::at(home, path)?, action == Action::KeepOffline));
            block_in_place(|| each.fold(Ok(()), Result::and))
        }
        (_, [path]) => run_on_one(home, action, path, say).await,
        (_, _) => plain("select one file or folder"),
    };
    done.inspect_err(|error| tray::tell("That did not work", error.to_string()))
}

fn keep_offline(item: &Item, keeps: bool) -> Result<()> {
    match item.place.kind {
        Kind::Mount(_) => mounted::keep_offline(item, keeps),
        Kind::Synced(_) if keeps => Ok(()),
        Kind::Synced(_) => plain(format!(
            "{} is in a synced folder, which keeps all its files. Leave out subfolders in the settings of Holdfast",
            item.path().display()
        )),
    }
}

async fn run_on_one(home: &Home, action: Action, path: &Path, say: impl FnOnce(&str)) -> Result<()> {
    let item = Item::at(home, path)?;
    if action == Action::Resolve {
        return window::open(home, window::Page::Conflicts);
    } else if action != Action::CopyLink {
        let url = web_address(&item, action).await?;
        return process::open_browser(&url).map_err(at("cannot start a browser"));
    }
    let url = link(&item).await?;
    say(&url);
    let name = item.path().file_name().unwrap_or_default().display().to_string();
    let copied = block_in_place(|| {
        let mut clipboard = arboard::Clipboard::new()?;
        clipboard.set_text(&url)?;
        tray::tell("Link copied", format!("Anyone with the link can download {name}."));
        // On X11, the program that has copied a text must hand it out.
        #[cfg(target_os = "linux")]
        arboard::SetExtLinux::wait(clipboard.set()).text(&url)?;
        Ok(())
    });
    copied.or_else(|error: arboard::Error| {
        plain(format!(
            "the link was made, but cannot be put on the clipboard: {error}. The web app lists it under Share"
        ))
    })
}

/// An item's place on the server.
struct Confirmed {
    space: String,
    path: Vec<u8>,
    /// `None` for a whole space.
    node: Option<u64>,
    /// The server has no other version of the file than the one that this computer knows.
    is_current: bool,
}

/// Asks the server whether the item's space and path still lead to the item.
async fn confirmed(api: &Api, item: &Item) -> Result<Confirmed> {
    let found = block_in_place(|| match &item.place.kind {
        Kind::Mount(_) => mounted::on_server(item),
        Kind::Synced(root) => {
            let known = view(root)?.on_server(&open_disk(&root.directory)?, &item.names)?;
            Ok(known.map(|known| (root.synced.space.clone(), known)))
        }
    })?;
    // The top of a mount of all spaces has an error of its own.
    let Some((top, known)) = found else {
        return block_in_place(|| item.server_path()).and_then(|_| item.not_synced());
    };
    let (space, path) = match &item.place.kind {
        Kind::Mount(_) => (top.clone(), known.path),
        Kind::Synced(root) => in_space(root, &known.path),
    };
    let ask = async {
        let now = match known.version {
            None => Some((api.directory(&space, &path, Vec::new()).await?.node, None)),
            Some(_) => {
                let mut versions = api.versions(&space, &path).await?.into_iter();
                versions
                    .find(|version| version.latest && !version.deleted)
                    .map(|file| (file.node, Some(file.version)))
            }
        };
        let is_same_space = api.changes(&top, 0, 0).await?.space == known.space_id;
        Result::<_>::Ok(
            now.filter(|(node, _)| is_same_space && known.node.is_none_or(|known| known == *node)),
        )
    };
    let (node, version) = match ask.await {
        Ok(Some(now)) => now,
        Err(error) if error.code() != Some(Code::NotFound) => return Err(error),
        Ok(None) | Err(_) => return item.not_synced(),
    };
    // A folder that stands for a space has its id in its name.
    let pinned = || space.rsplit_once('@').and_then(|(_, id)| id.parse().ok());
    let node =
        if path.is_empty() { space.contains('/').then(|| pinned().unwrap_or(node)) } else { Some(node) };
    Ok(Confirmed { space, path, node, is_current: version == known.version })
}

/// Whether the server may still have content that the user has changed or deleted here.
async fn has_unsent_changes(item: &Item) -> Result<bool> {
    let folders = monitor::reported(&item.place.home, false).await?;
    let Some(folder) = folders.iter().find(|folder| folder.place.directory == item.place.directory) else {
        return Ok(true);
    };
    Ok(match block_in_place(|| states::of_item(folder, item))?.state {
        State::Synced => false,
        State::Online | State::Cached | State::Pinned => {
            // A mount lists only its first changes, so each counts for every folder.
            item.path().is_dir() && !(folder.transfers.is_empty() && folder.shown.problems.is_empty())
        }
        State::Syncing | State::Waiting | State::Problem | State::Ignored | State::Uploading => true,
    })
}

/// A public download link. One that this device made earlier is used again.
///
/// # Errors
/// If the item is not synced, or the server refuses.
pub async fn link(item: &Item) -> Result<String> {
    let account = item.place.home.account()?;
    let api = Api::new(account.clone());
    let Confirmed { space, path, is_current, .. } = confirmed(&api, item).await?;
    if !is_current || has_unsent_changes(item).await? {
        return item.not_synced();
    }
    let label = Some(
        format!("{} on {}", account.user, account.name).chars().take(LABEL_CHARS_MAX).collect::<String>(),
    );
    let earlier = api.links(&space).await.unwrap_or_default().into_iter().find_map(|link| {
        let is_plain = !link.password && link.until_ms.is_none() && link.downloads.is_none();
        let is_same = link.label == label && link.path.strip_suffix(b"/").unwrap_or(&link.path) == path;
        let url = link.url.filter(|_| is_plain && is_same)?;
        Some(MadeLink { url, name: link.name, has_listen_address: link.has_listen_address })
    });
    let made = match earlier {
        Some(made) => made,
        None => api.make_link(MakeLink { space, path, label, ..MakeLink::default() }).await?,
    };
    Ok(reachable_url(&made, account.web.as_deref()))
}

/// The web app's page of an item, with the dialog for sharing or for versions if `action` asks for one.
///
/// # Errors
/// If the item is not synced, or the web app's address is unknown.
pub async fn web_address(item: &Item, action: Action) -> Result<String> {
    let account = item.place.home.account()?;
    let web = account.web.clone().ok_or_else(|| {
        Error::Plain("the address of the web app is unknown: sign in again with that address".to_owned())
    })?;
    let found = confirmed(&Api::new(account.clone()), item).await?;
    let mut query = form_urlencoded::Serializer::new(String::new());
    match found.node {
        Some(node) => query.append_pair("id", &node.to_string()),
        None => query.append_pair("space", &found.space),
    };
    let dialogs = [(Action::Share, "share"), (Action::Versions, "versions")];
    query.extend_pairs(dialogs.iter().filter(|(own, _)| *own == action).map(|(_, name)| ("action", name)));
    Ok(format!("{web}/files?{}", query.append_pair("account", &account.user).finish()))
}

/// The nearest folder around a file. The file itself is never opened, because another user may have made it a program.
pub fn folder_around(directory: &Path, path: &str) -> PathBuf {
    // On macOS, a folder with an extension may be an application.
    let is_plain = |name: &&str| !name.contains(['.', '\\', ':']);
    let above = path.rsplit_once('/').map_or("", |(above, _)| above);
    let plain: Vec<&str> = above.split('/').take_while(is_plain).collect();
    let folder = holdfast_client_platform::paths::below(directory, &plain.join("/"));
    let is_folder =
        |path: &&Path| *path == directory || path.symlink_metadata().is_ok_and(|found| found.is_dir());
    folder.ancestors().find(is_folder).unwrap_or(directory).to_owned()
}

/// If the server has no public URL, the link gets the origin of the web app, which this device is known to reach.
pub fn reachable_url(made: &MadeLink, web: Option<&str>) -> String {
    match (web.filter(|_| made.has_listen_address), made.url.split_once(LINK_PREFIX)) {
        (Some(web), Some((_, rest))) => format!("{}{LINK_PREFIX}{rest}", web.trim_end_matches('/')),
        _ => made.url.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_web_apps_origin_replaces_only_a_listen_address() {
        for (has_listen_address, web, origin) in [
            (true, Some("https://files.example"), "https://files.example"),
            (true, None, "http://10.0.0.1:9000"),
            (false, Some("https://files.example"), "http://10.0.0.1:9000"),
        ] {
            let url = "http://10.0.0.1:9000/-/links/docs/secret".to_owned();
            let made = MadeLink { url, name: String::new(), has_listen_address };
            assert_eq!(reachable_url(&made, web), format!("{origin}/-/links/docs/secret"));
        }
    }
}
