//! `hf link`: links for those who are no users.

use crate::{
    args::LinkCommand,
    asking,
    listing::Listing,
    place::{Place, Remote},
    saying::{advise, confirm, say},
    times,
};
use holdfast_client_desktop::service::actions::{LINK_PREFIX, reachable_url};
use holdfast_client_engine::error::{Result, plain};
use holdfast_proto::sync::{Link, MadeLink, MakeLink};
use serde_json::json;
use std::time::Duration;

pub async fn run(remote: &Remote<'_>, command: LinkCommand) -> Result<()> {
    let api = &remote.api;
    match command {
        LinkCommand::Create { place, password, expires, max_downloads, label } => {
            let Place { space, path } = remote.any(&place).await?;
            let make = MakeLink {
                space: space.clone(),
                path: path.into_bytes(),
                password: password.then(|| asking::secret("Password of the link: ")).transpose()?,
                until_ms: match expires {
                    Some(time) => Some(ends(api.now_ms().await?, *time)?),
                    None => None,
                },
                downloads: max_downloads,
                label,
            };
            let made = api.make_link(make).await?;
            let web = remote.home.account().ok().and_then(|account| account.web);
            say!("{}", reachable_url(&made, web.as_deref()));
            eprintln!("To remove the link, run \"hf link remove {space} {}\".", made.name);
            Ok(())
        }
        LinkCommand::List { space, json } => list(remote, space.as_deref(), json).await,
        LinkCommand::Remove { space, name } => {
            let (space, name) = match name {
                Some(name) => (remote.whole_space(&space).await?, name),
                None => (space_of_url(&space)?, space),
            };
            api.remove_link(&space, &name).await.map_err(advise(&space, "See \"hf link list\""))?;
            confirm!("Removed the link");
            Ok(())
        }
    }
}

fn space_of_url(url: &str) -> Result<String> {
    let space = url.split_once(LINK_PREFIX).and_then(|(_, rest)| rest.split_once('/'));
    space.map_or_else(
        || plain("give the link's URL, or its space and its ID from \"hf link list\""),
        |(space, _)| Ok(space.to_owned()),
    )
}

async fn list(remote: &Remote<'_>, space: Option<&str>, json: bool) -> Result<()> {
    let mut listing = Listing::new(json, format!("{:<12}  PATH", "ID"));
    let web = remote.home.account().ok().and_then(|account| account.web);
    for space in remote.given_or_own(space).await? {
        for link in remote.api.links(&space).await? {
            let Link {
                name,
                path,
                until_ms,
                downloads,
                password,
                label,
                url,
                has_listen_address,
                created_ms,
                views,
                downloaded,
                last_used_ms,
            } = link;
            let url = url.map(|url| {
                reachable_url(&MadeLink { url, name: String::new(), has_listen_address }, web.as_deref())
            });
            let named = label.as_ref().map(|label| format!("  {label:?}")).unwrap_or_default();
            let used = match (views.zip(downloaded), last_used_ms) {
                (Some((views, downloaded)), Some(last)) => {
                    format!("  views: {views}, downloads: {downloaded}, last used {}", times::show(last))
                }
                (Some(_) | None, _) => String::new(),
            };
            let address = url.as_deref().unwrap_or("(the address cannot be shown)");
            let path = String::from_utf8_lossy(&path);
            let until = until_ms.map(|until| format!("  until {}", times::show(until))).unwrap_or_default();
            let left = downloads.map(|left| format!("  {left} downloads left")).unwrap_or_default();
            let protected = if password { "  with a password" } else { "" };
            listing.row(
                &format!("{name}  {space}/{path}{named}{until}{left}{protected}{used}  {address}"),
                json!({
                    "id": name, "space": space, "path": path, "expires_ms": until_ms, "downloads_left": downloads,
                    "password": password, "label": label, "url": url, "created_ms": created_ms, "views": views,
                    "downloads": downloaded, "last_used_ms": last_used_ms,
                }),
            );
        }
    }
    listing.finish("There are no links. Make one with \"hf link create\"");
    Ok(())
}

/// When something ends that is good for so long from `now_ms` on, in milliseconds since 1970.
fn ends(now_ms: u64, after: Duration) -> Result<u64> {
    let end = u64::try_from(after.as_millis()).ok().and_then(|after| now_ms.checked_add(after));
    end.map_or_else(|| plain("the --expires duration is too long"), Ok)
}
