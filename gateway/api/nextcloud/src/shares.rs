//! The sharing API: shares with users and groups, download links and upload links.

mod lookup;
mod parameters;
mod sharees;

use crate::{
    Session,
    error::{Failure, Result, fail, if_found, unknown_route, wrong_method},
    item::Item,
    propfind::{GROUP, LINK, USER},
    tree::Tree,
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{GatewayError, admission::Work};
use holdfast_gateway_files::{
    LinkAddress, LinkChange, LinkDetails, LinkKind, LinkPolicy, LinkSettings, NewLink, Role,
};
use holdfast_gateway_identity::groups;
use hyper::StatusCode;
use lookup::{Grant, Scope, Share};
use parameters::{PASSWORD_PLACEHOLDER, Parameters, READ, is_set};
use serde_json::{Value, json};

/// `names` follow `/apps/files_sharing/api/v1/`.
#[boxed]
pub(crate) async fn answer(session: &Session, names: &[&str]) -> Result<Value> {
    let method = session.request.method();
    let result = match (method, names) {
        ("GET", ["sharees"]) => sharees::search(session).await,
        ("GET", ["remote_shares" | "deletedshares"] | ["shares" | "remote_shares", "pending"]) => {
            Ok(json!([]))
        }
        ("GET", ["shares"]) => list(session, false).await,
        ("GET", ["shares", "inherited"]) => list(session, true).await,
        ("POST", ["shares"]) => create(session).await,
        ("GET" | "PUT" | "DELETE", ["shares", id]) => by_id(session, id).await,
        (_, ["sharees"] | ["shares"] | ["shares", _]) => wrong_method(),
        _ => unknown_route(),
    };
    // The Android app shows the message of a refusal only with one status, which depends on the method.
    result.map_err(|failure| match (session.request.is_phone(), method, failure.status.as_u16()) {
        (true, "POST", 400 | 409) => Failure { status: StatusCode::FORBIDDEN, ..failure },
        (true, "PUT", 403 | 409) => Failure { status: StatusCode::BAD_REQUEST, ..failure },
        _ => failure,
    })
}

/// The `files_sharing` block. The apps know only one link policy, so they get that of the personal space.
#[boxed]
pub(crate) async fn capabilities(session: &Session) -> Result<Value> {
    let personal = session.files.open_personal_space(&session.caller).await?;
    let policy = match personal.and_then(|space| space.link_policies().ok()) {
        Some(policies) => policies.effective,
        None => LinkPolicy::of_cluster(&session.files.gateway().identities.directory.now().records),
    };
    // A lifetime under a day has no date to offer. The server applies it to a link that has no expiry date.
    let expiry = match policy.max_lifetime_seconds.unwrap_or_default() / 86_400 {
        0 => json!({ "enabled": false }),
        days => json!({ "enabled": true, "enforced": true, "days": days }),
    };
    Ok(json!({
        "api_enabled": true,
        "resharing": false,
        "group_sharing": true,
        "default_permissions": READ,
        "public": {
            "enabled": !policy.disabled,
            "upload": !policy.disabled,
            "upload_files_drop": !policy.disabled,
            "multiple_links": true,
            "send_mail": false,
            "password": { "enforced": policy.require_password, "askForOptionalPassword": false },
            "expire_date": expiry,
        },
        "user": { "send_mail": false, "expire_date": { "enabled": false } },
        "group": { "enabled": true, "expire_date": { "enabled": false } },
        "federation": { "outgoing": false, "incoming": false },
        "sharee": { "query_lookup_default": false },
    }))
}

/// The parameter `path` as a path of the tree.
fn path_parameter(session: &Session) -> Option<String> {
    let path = session.request.parameter("path").filter(|path| !path.is_empty())?;
    Some(path.split('/').filter(|name| !name.is_empty()).collect::<Vec<_>>().join("/"))
}

#[boxed]
async fn list(session: &Session, is_inherited: bool) -> Result<Value> {
    session.admit(Work::Listing).await?;
    let mut tree = Tree::open(session).await?;
    let (branches, path) = match path_parameter(session) {
        Some(path) if !path.is_empty() => {
            let place = tree.place(&path).await?.existing_item().await?.place;
            // Shares have the stored Unicode form of a path.
            let stored = place.space().resolve(&place.path).await?;
            let path = tree.place_in(&place.branch, &stored).map_or(path, |stored| stored.shown);
            (vec![place.branch], Some(path))
        }
        None if is_inherited => return fail(StatusCode::BAD_REQUEST, "send the parameter path"),
        root_or_none => (lookup::all_branches(&mut tree).await?, root_or_none),
    };
    let scope = match path.as_deref() {
        None => Scope::All,
        Some(path) if is_inherited => Scope::Above(path),
        Some(path) if is_set(&session.request, "subfiles") => Scope::Children(path),
        Some(path) => Scope::At(path),
    };
    let shares = if is_set(&session.request, "shared_with_me") {
        lookup::received(&tree, &branches, scope).await?
    } else {
        lookup::given(session, &tree, &branches, scope).await?
    };
    Ok(shares.iter().map(|share| share.to_json(session)).collect())
}

#[boxed]
async fn create(session: &Session) -> Result<Value> {
    let wanted = Parameters::of(&session.request)?;
    let Some(path) = path_parameter(session).filter(|path| !path.is_empty()) else {
        return fail(StatusCode::BAD_REQUEST, "choose a file or folder: the root folder cannot be shared");
    };
    let item = Tree::open(session).await?.place(&path).await?.existing_item().await?;
    let name = session.request.parameter("shareWith").unwrap_or_default();
    let grant = match session.request.parameter("shareType").and_then(|text| text.parse::<u8>().ok()) {
        Some(share_type @ (USER | GROUP)) => {
            if name.is_empty() || groups::name_of(&name).is_some() {
                return fail(StatusCode::BAD_REQUEST, "shareWith must be the name of a user or a group");
            }
            let subject = if share_type == GROUP { groups::subject(&name) } else { name };
            let role = wanted.role(item.is_folder())?.unwrap_or(Role::Viewer);
            set_role(session, &item, &subject, role).await?
        }
        Some(LINK) => {
            if wanted.password.as_deref() == Some(PASSWORD_PLACEHOLDER) {
                return fail(StatusCode::BAD_REQUEST, "this password is too easy to guess: choose another");
            }
            let kind = wanted.link_kind(item.is_folder(), LinkKind::Download)?;
            let (password, label) = (non_empty(wanted.password), non_empty(wanted.label));
            Grant::Link(Box::new(
                create_link(&item, kind, password, wanted.expiry_ms.flatten(), label).await?,
            ))
        }
        _ => {
            let message = "Holdfast shares with its own users and groups, and by link: \
                           for another person, create a link and send it";
            return fail(StatusCode::BAD_REQUEST, message);
        }
    };
    Ok(Share::new(item, grant).to_json(session))
}

#[boxed]
async fn by_id(session: &Session, id: &str) -> Result<Value> {
    session.admit(Work::Listing).await?;
    let share = lookup::find(session, id).await?;
    match session.request.method() {
        "PUT" => Ok(update(session, share).await?.to_json(session)),
        "DELETE" => remove(share).await.map(|()| json!([])),
        _ => Ok(json!([share.to_json(session)])),
    }
}

#[boxed]
async fn update(session: &Session, Share { id, item, grant }: Share) -> Result<Share> {
    let wanted = Parameters::of(&session.request)?;
    let grant = match grant {
        Grant::Person { subject, role, issuer } => match wanted.role(item.is_folder())? {
            Some(new) if new != role => set_role(session, &item, &subject, new).await?,
            Some(_) | None => Grant::Person { subject, role, issuer },
        },
        Grant::Link(link) => Grant::Link(Box::new(update_link(session, id, &item, *link, wanted).await?)),
        Grant::Received => {
            return fail(StatusCode::FORBIDDEN, "only the owner can change this share: ask the owner");
        }
    };
    Ok(Share { id, item, grant })
}

#[boxed]
async fn remove(Share { item, grant, .. }: Share) -> Result<()> {
    let space = item.place.space();
    match grant {
        Grant::Person { subject, .. } => {
            // Without a slash, a path would also remove the share of a folder that has a file's name.
            let mut path = item.place.path.clone();
            if !item.is_folder() {
                space.require_unambiguous(&path).await?;
            } else if !path.is_empty() {
                path.push(b'/');
            }
            Ok(space.unshare(&path, &subject).await?)
        }
        Grant::Link(link) => Ok(space.remove_link(&link.info.name).await?),
        // With 404, an app would show the share as removed.
        Grant::Received => if_found(space.decline_share(b"").await)?.ok_or_else(|| {
            Failure::new(
                StatusCode::FORBIDDEN,
                "this is not shared with you by name: ask the owner to remove it",
            )
        }),
    }
}

fn non_empty(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

#[boxed]
async fn set_role(session: &Session, item: &Item, subject: &str, role: Role) -> Result<Grant> {
    let (space, path) = (item.place.space(), &item.place.path);
    space.require_unambiguous(path).await?;
    space.share_entry(path, subject, role).await?;
    let subject = session
        .files
        .gateway()
        .identities
        .directory
        .now()
        .resolve_recipient(subject)
        .map_err(GatewayError::from)?;
    Ok(Grant::Person { subject, role, issuer: session.caller.user.clone() })
}

#[boxed]
async fn create_link(
    item: &Item,
    kind: LinkKind,
    password: Option<String>,
    until_ms: Option<u64>,
    label: Option<String>,
) -> Result<LinkDetails> {
    let (space, path) = (item.place.space(), item.place.path.clone());
    space.require_unambiguous(&path).await?;
    let settings = LinkSettings { label, ..LinkSettings::default() };
    let created =
        space.create_link(NewLink { path, kind, password, until_ms, downloads: None, settings }).await?;
    let link = describe_link(item, &created.name).await?;
    // The address may not have been stored.
    Ok(LinkDetails { address: LinkAddress::Url(created.url), ..link })
}

async fn describe_link(item: &Item, name: &str) -> Result<LinkDetails> {
    let links = item.place.space().describe_links().await?;
    links.into_iter().find(|link| link.info.name == name).ok_or_else(lookup::no_such_share)
}

#[boxed]
async fn update_link(
    session: &Session,
    id: u32,
    item: &Item,
    link: LinkDetails,
    wanted: Parameters,
) -> Result<LinkDetails> {
    let kind = wanted.link_kind(item.is_folder(), link.info.kind)?;
    let change = wanted.link_change(&link);
    if kind != link.info.kind {
        return replace_link(session, id, item, link, kind, change).await;
    }
    if change.password.is_none() && change.until_ms.is_none() && change.label.is_none() {
        return Ok(link);
    }
    item.place.space().edit_link(&link.info.name, change).await?;
    describe_link(item, &link.info.name).await
}

/// The apps make an upload link by changing the permissions of a new download link. A link cannot change its kind, so a
/// link with another address replaces it.
#[boxed]
async fn replace_link(
    session: &Session,
    id: u32,
    item: &Item,
    old: LinkDetails,
    kind: LinkKind,
    change: LinkChange,
) -> Result<LinkDetails> {
    if matches!(old.address, LinkAddress::NotCreator) || old.usage.last_used_ms.is_some() {
        let message = "this change would end the link's address, which others may have: create a new link";
        return fail(StatusCode::BAD_REQUEST, message);
    }
    if old.info.has_password && change.password.is_none() {
        let message =
            "this change needs the link's password: set it again, or create the link in the web app";
        return fail(StatusCode::BAD_REQUEST, message);
    }
    let (until_ms, label) =
        (change.until_ms.unwrap_or(old.info.until_ms), change.label.unwrap_or(old.settings.label));
    let new = create_link(item, kind, change.password.flatten(), until_ms, label).await?;
    item.place.space().remove_link(&old.info.name).await?;
    lookup::keep_id(session, &new.info.name, id).await?;
    Ok(new)
}
