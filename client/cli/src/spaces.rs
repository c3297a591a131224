//! `hf spaces`, `hf share` and `hf shares`.

use crate::{
    args::{CreateSpace, SpacesCommand},
    listing::Listing,
    place::{Remote, whole},
    saying::{advise, confirm, say, size},
    trees,
};
use holdfast_client_api::Api;
use holdfast_client_engine::{
    error::{Result, plain},
    server::Server,
};
use holdfast_proto::sync::{MakeSpace, Share, Space, Spaces, failure::Code};
use serde_json::json;

pub async fn run(api: &Api, command: Option<SpacesCommand>, json: bool) -> Result<()> {
    match command {
        None | Some(SpacesCommand::List) => return list(api, json).await,
        Some(SpacesCommand::Create(new)) => {
            let CreateSpace { name, display_name, versions, days, spacing, encrypted, conflicts } = new;
            let (is_labelled, display_name) = (display_name.is_some(), display_name.unwrap_or_default());
            api.make_space(MakeSpace {
                name: name.clone(),
                versions,
                days,
                spacing,
                encrypted,
                conflicts,
                display_name,
            })
            .await?;
            if is_labelled && api.spaces().await?.spaces.iter().all(|space| space.kind.is_empty()) {
                confirm!("The server is too old for display names, so the space has none");
            }
            confirm!("Created the space {name}. Sync it with \"hf sync add {name} LOCAL_FOLDER\"");
        }
        Some(SpacesCommand::Rename { name, display_name }) => {
            let name = whole(&name);
            api.rename_space(name, display_name.clone()).await?;
            match display_name.trim() {
                "" => confirm!("Removed the display name of {name}"),
                text => confirm!("{name} is now shown as {text}. Commands and URLs still use {name}"),
            }
        }
        Some(SpacesCommand::Delete { name, with_files }) => {
            trees::remove_space(api, whole(&name), with_files).await?;
            confirm!("Deleted the space {}", whole(&name));
        }
    }
    Ok(())
}

/// The storage that a user has taken, and the quota.
pub fn usage(spaces: &Spaces) -> String {
    let quota = spaces.quota.map(|quota| format!(" of {}", size(quota))).unwrap_or_default();
    format!("{}{quota} used", size(spaces.used))
}

pub async fn list(api: &Api, json: bool) -> Result<()> {
    let spaces = api.spaces().await?;
    let header =
        format!("{:<32} {:<8} {:>10} {:>10}  {:<8} DISPLAY NAME", "NAME", "ROLE", "SIZE", "VERSIONS", "KIND");
    let mut listing = Listing::new(json, header);
    for Space { name, role, bytes, files, display_name, kind, owner, visible_to_others, .. } in &spaces.spaces
    {
        // An older server sends no kind, and none of the fields that came with it.
        let is_known = !kind.is_empty();
        let display_name = if is_known { display_name } else { name };
        // A shared folder counts for its owner.
        let [bytes, versions] = [bytes, files].map(|number| (role == "owner").then_some(*number));
        let shown = |number: Option<String>| number.unwrap_or_else(|| "-".to_owned());
        listing.row(
            &format!(
                "{name:<32} {role:<8} {:>10} {:>10}  {:<8} {display_name}",
                shown(bytes.map(size)),
                shown(versions.map(|count| count.to_string())),
                shown(is_known.then(|| kind.clone()))
            ),
            json!({
                "name": name,
                "role": role,
                "bytes": bytes,
                "versions": versions,
                "display_name": display_name,
                "kind": is_known.then_some(kind),
                "owner": is_known.then_some(owner),
                "visible_to_others": is_known.then_some(visible_to_others),
            }),
        );
    }
    listing.finish("You have no spaces. Make one with \"hf spaces create NAME\"");
    if !json {
        say!("{}", usage(&spaces));
    }
    Ok(())
}

/// Shares a folder, or ends that if `role` is empty.
pub async fn share(remote: &Remote<'_>, text: &str, user: &str, role: &str) -> Result<()> {
    let (api, place) = (&remote.api, remote.any(text).await?);
    match api.share(&place.space, &place.path, user, role).await {
        Err(error)
            if matches!(error.code(), Some(Code::NotFound | Code::Invalid))
                && api.manifest(&place.space, place.bytes(), None).await.is_ok() =>
        {
            return plain(format!(
                "{place} is a file, and hf shares only folders. Share its folder, make a link with \"hf link create\", or share the \
                 file in the web app"
            ));
        }
        done => done.map_err(advise(&place.to_string(), "See \"hf ls\" and \"hf shares\""))?,
    }
    match role {
        "" => confirm!("{place} is no longer shared with {user}"),
        _ => confirm!("Shared {place} with {user} as {role}"),
    }
    Ok(())
}

/// Removes the user's own share. An empty user and role mean that in the protocol.
pub async fn decline(remote: &Remote<'_>, text: &str) -> Result<()> {
    let place = remote.any(text).await?;
    let declined = remote.api.share(&place.space, &place.path, "", "").await;
    declined.map_err(advise(&place.to_string(), "See \"hf spaces\""))?;
    confirm!("{place} is no longer shared with you");
    Ok(())
}

pub async fn shares(remote: &Remote<'_>, space: Option<&str>, json: bool) -> Result<()> {
    let mut listing = Listing::new(json, format!("{:<8} {:<20} PATH", "ROLE", "USER"));
    for space in remote.given_or_own(space).await? {
        for Share { path, user, role } in remote.api.shares(&space).await? {
            let path = String::from_utf8_lossy(&path);
            listing.row(
                &format!("{role:<8} {user:<20} {space}/{path}"),
                json!({ "space": space, "path": path, "user": user, "role": role }),
            );
        }
    }
    listing.finish("Nothing is shared. Share a folder with \"hf share\"");
    Ok(())
}
