//! `hf window`, `hf state`, `hf action` and `hf report`.

use crate::{
    args::VERSION,
    listing::Listing,
    mount,
    saying::{confirm, say},
};
use holdfast_client_daemon::home::Home;
use holdfast_client_desktop::{
    report,
    service::{
        Item, Kind,
        actions::{self, Action},
        monitor, states,
    },
    window::{self, Page},
};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::{fs as private, process};
use serde_json::{Value, json};
use std::{
    io::Write,
    path::{Path, PathBuf},
};

pub async fn window(home: &Home, page: Page) -> Result<()> {
    let (device, version, network) = (process::host_name(), VERSION.clone(), Default::default());
    let options =
        window::Options { page, is_setup: false, network, device, autostart: true, tray: true, version };
    window::run(home, options, |url| say!("If no browser opens, use this address on this computer:\n  {url}"))
        .await
}

pub async fn state(home: &Home, paths: &[PathBuf], json: bool) -> Result<()> {
    let (mut rows, mut folders) = (Vec::new(), None);
    for path in paths {
        let mut row = match Item::find(home, path)? {
            // A mount of another state directory, or of an account that is logged out.
            None => match mount::state_of(path) {
                Ok(state) => json!({ "state": state }),
                Err(_) => return Item::at(home, path).map(drop),
            },
            Some(item) => {
                if folders.is_none() {
                    folders = Some(monitor::reported(home, false).await?);
                }
                let Some(folder) =
                    folders.iter().flatten().find(|folder| folder.place.directory == item.place.directory)
                else {
                    return plain(format!("{} is no longer synced", path.display()));
                };
                // The top of a stopped mount has no state of its own.
                if matches!(item.place.kind, Kind::Mount(_)) && item.names.is_empty() {
                    mount::state_of(path)?;
                }
                let found = states::of_item(folder, &item)?;
                let problem = folder.shown.problems.get(&holdfast_client_engine::state::shown(&item.names));
                json!({ "state": found.state, "actions": found.actions, "problem": problem })
            }
        };
        row["path"] = path.display().to_string().into();
        rows.push(row);
    }
    let mut listing = Listing::new(json, "STATE      PATH");
    for row in rows {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let problem = row["problem"].as_str().map(|why| format!(": {why}")).unwrap_or_default();
        listing.row(&format!("{:<9}  {}{problem}", text(&row["state"]), text(&row["path"])), row);
    }
    listing.finish("No path was given");
    Ok(())
}

pub async fn action(home: &Home, action: Action, paths: &[PathBuf]) -> Result<()> {
    let paths =
        paths.iter().map(|path| std::path::absolute(path).map_err(at(path))).collect::<Result<Vec<_>>>()?;
    // File managers start this in the file's folder, where it or the browser would keep a mount or a disk busy.
    std::env::set_current_dir(home.path()).map_err(at(home.path()))?;
    actions::run(home, action, &paths, |url| say!("{url}")).await
}

pub async fn report(home: &Home, file: Option<&Path>) -> Result<()> {
    let text = report::collect(home, &VERSION).await;
    let Some(file) = file else {
        say!("{text}");
        return Ok(());
    };
    if file.symlink_metadata().is_ok() {
        return plain(format!("{} exists: give the name of a new file", file.display()));
    }
    private::create_private_file(file)
        .and_then(|mut new| new.write_all(text.as_bytes()))
        .map_err(at(file))?;
    confirm!("Wrote {}. It names your files and your server, so read it before you send it", file.display());
    Ok(())
}
