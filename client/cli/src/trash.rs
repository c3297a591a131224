//! `hf trash`: lists, restores and purges deleted items. An item is a file, or a folder with all that was deleted with it.

use crate::{
    args::TrashOptions,
    asking, history,
    listing::Listing,
    place::{Place, Remote},
    saying::{confirm, count, size},
    times,
};
use holdfast_client_api::Api;
use holdfast_client_daemon::folders::without_pin;
use holdfast_client_engine::{
    error::{Result, plain},
    ignored::composed,
};
use holdfast_proto::sync::{TrashItem, TrashItems, failure::Code};
use serde_json::json;
use std::io::{IsTerminal, stdin, stdout};

const NO_ITEMS: &str = "the server is too old or too busy to handle the trash item by item";

pub async fn run(remote: &Remote<'_>, options: TrashOptions) -> Result<()> {
    let (api, space) = (&remote.api, remote.whole_space(&options.space).await?);
    if options.empty {
        return empty(api, &space, options.yes).await;
    } else if let Some(text) = &options.purge {
        return purge(api, &space, text, options.yes).await;
    } else if let Some(text) = &options.restore {
        return restore(api, &space, &find(api, &space, text).await?.0).await;
    }
    // Scripts rely on one line or record for each file.
    if options.items || !options.files && !options.json && stdout().is_terminal() {
        match first_page(api, &space).await? {
            Some(page) => return list(api, &space, page, options.json).await,
            None if options.items => confirm!("Listing single files, because {NO_ITEMS}"),
            None => {}
        }
    }
    history::list_deleted_files(api, &space, options.json).await
}

/// `None` from an older server, and from a cluster that is being upgraded.
async fn first_page(api: &Api, space: &str) -> Result<Option<TrashItems>> {
    match api.trash_items(space, Vec::new()).await {
        Err(error) if matches!(error.code(), Some(Code::Malformed | Code::Busy)) => Ok(None),
        page => page.map(Some),
    }
}

/// Visits the items of `page` and of all pages after it.
async fn visit(api: &Api, space: &str, mut page: TrashItems, mut each: impl FnMut(TrashItem)) -> Result<()> {
    loop {
        page.items.into_iter().for_each(&mut each);
        let Some(after) = page.after else { return Ok(()) };
        page = api.trash_items(space, after).await?;
    }
}

async fn list(api: &Api, space: &str, page: TrashItems, json: bool) -> Result<()> {
    let header = format!("{:>8}  {:<19}  {:>10}  {:<24}  PATH", "ID", "DELETED", "SIZE", "BY");
    let mut listing = Listing::new(json, header);
    let row = |item: TrashItem| {
        let TrashItem { node, path, is_folder, deleted_ms, author, device, files, bytes, .. } = item;
        let path = String::from_utf8_lossy(&path);
        let by = match (author.as_str(), device.as_str()) {
            ("", _) => "-".to_owned(),
            (_, "") => author.clone(),
            _ => format!("{author} on {device}"),
        };
        let (kind, contents) = if is_folder {
            ("folder", format!("/ ({})", count(files, "file")))
        } else {
            ("file", String::new())
        };
        listing.row(
            &format!("{node:>8}  {}  {:>10}  {by:<24}  {path}{contents}", times::show(deleted_ms), size(bytes)),
            json!({
                "id": node, "path": path, "kind": kind, "deleted_ms": deleted_ms, "author": author, "device": device,
                "files": files, "bytes": bytes,
            }),
        );
    };
    visit(api, space, page, row).await?;
    listing.finish("The trash is empty");
    Ok(())
}

/// Whether an item is kept under `path`. An item whose name was used again is kept under a changed name.
pub fn is_kept_at(item: &TrashItem, path: &[u8]) -> bool {
    item.location.strip_suffix(b"/").unwrap_or(&item.location) == path
}

fn has_path(item: &TrashItem, path: &[u8]) -> bool {
    composed(&item.path) == composed(path) || is_kept_at(item, path)
}

/// The items that were deleted at a path. An older server has none.
pub async fn items_at(api: &Api, place: &Place) -> Result<Vec<TrashItem>> {
    let mut found = Vec::new();
    if let Some(page) = first_page(api, &place.space).await? {
        visit(api, &place.space, page, |item| found.extend(has_path(&item, place.bytes()).then_some(item)))
            .await?;
    }
    Ok(found)
}

/// The only item that has `text` as its path or ID, and whether the user is about to purge a team's trash with it.
async fn find(api: &Api, space: &str, text: &str) -> Result<(TrashItem, bool)> {
    let Some(page) = first_page(api, space).await? else {
        return plain(format!("{NO_ITEMS}: use \"hf restore\" or --empty, or try again later"));
    };
    let (is_team, mut found) = (page.team && page.may_purge, Vec::new());
    let (path, id) = (text.trim_end_matches('/').as_bytes(), text.parse::<u64>().ok());
    let keep =
        |item: TrashItem| found.extend((has_path(&item, path) || Some(item.node) == id).then_some(item));
    visit(api, space, page, keep).await?;
    let see = format!("\"hf trash {} --items\"", without_pin(space));
    match found.pop() {
        Some(item) if found.is_empty() => Ok((item, is_team)),
        Some(_) => plain(format!("several items in the trash match {text}: use an ID from {see}")),
        None => plain(format!("the trash has no item {text}: see {see}")),
    }
}

fn place_of(space: &str, path: &[u8]) -> Place {
    Place { space: space.to_owned(), path: String::from_utf8_lossy(path).into_owned() }
}

/// Restores an item with its shares and links, and says where it is now.
pub async fn restore(api: &Api, space: &str, item: &TrashItem) -> Result<()> {
    let restored = api.restore_trash_item(space, item).await?;
    let place = place_of(space, &restored.path);
    match item.is_folder {
        true => confirm!("Restored {} of {place}", count(restored.files, "file")),
        false => confirm!("Restored {place}"),
    }
    Ok(())
}

fn ask(question: &str) -> Result<()> {
    match asking::yes_or_no(question)? {
        true => Ok(()),
        false => plain("nothing was removed"),
    }
}

async fn purge(api: &Api, space: &str, text: &str, yes: bool) -> Result<()> {
    let (item, is_team) = find(api, space, text).await?;
    if is_team && !yes {
        confirm!("{} is in a team's trash. Nobody can restore it afterwards.", place_of(space, &item.path));
        if !stdin().is_terminal() {
            return plain("nothing was removed: add --yes to agree");
        }
        ask("Remove it permanently?")?;
    }
    let done = api.purge_trash_item(space, &item).await?;
    history::report_purge(done.removed.into(), done.kept.into());
    Ok(())
}

/// Asks only in a terminal, because scheduled jobs empty the trash without `--yes`. A space can reserve purging for
/// administrators.
async fn empty(api: &Api, space: &str, yes: bool) -> Result<()> {
    if !yes {
        let warning = match first_page(api, space).await {
            Ok(Some(page)) if page.team && page.may_purge => Some("is a team space"),
            Ok(None) => Some("may be a team space"),
            Err(error) if error.is_passing() => return Err(error),
            // The next call says whether the trash may be emptied.
            Ok(Some(_)) | Err(_) => None,
        };
        if let Some(warning) = warning {
            confirm!("{space} {warning}. Emptying its trash also removes what your colleagues have deleted.");
            if stdin().is_terminal() {
                ask("Empty the trash permanently?")?;
            }
        }
    }
    history::empty_trash(api, space).await
}
