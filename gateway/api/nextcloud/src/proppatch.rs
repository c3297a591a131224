//! Changes the two properties that apps may set: the favourite mark and a file's modification time.

use crate::{
    Session,
    error::{Answer, fail},
    item::Item,
    multistatus::{Property, children, multistatus, response},
    request::encode_path,
    tree::Tree,
};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::admission::Work;
use holdfast_gateway_common::webdav::{XML_EXPANSION, parse_mtime_ns};
use holdfast_gateway_files::Change;
use holdfast_gateway_teamwork::{add_favourite, remove_favourite};
use hyper::StatusCode;
use xmltree::Element;

enum Patch {
    Favourite(bool),
    Time(i64),
    Nothing,
}

/// `None` if the property cannot be changed like this.
fn patch_of(item: &Item, element: &Element, is_removal: bool) -> Option<Patch> {
    let text = element.get_text().unwrap_or_default();
    // The Android app does not always use the right namespace.
    match element.name.as_str() {
        "favorite" if !item.place.is_top() => {
            Some(Patch::Favourite(!is_removal && matches!(text.trim(), "1" | "true")))
        }
        "lastmodified" if !is_removal && !item.is_folder() => parse_mtime_ns(&text).map(Patch::Time),
        // rclone sends the checksum again when it sets the time. Only an upload can set it, because only that is verified.
        "checksums" => Some(Patch::Nothing),
        _ => None,
    }
}

#[boxed]
pub(crate) async fn answer(session: &Session, path: &str) -> Answer {
    session.admit(Work::Memory(session.request.body.len() as u64 * XML_EXPANSION)).await?;
    let Some(update) = session.request.xml()? else {
        return fail(StatusCode::BAD_REQUEST, "a PROPPATCH needs a propertyupdate element");
    };
    let item = Tree::open(session).await?.place(path).await?.existing_item().await?;
    let (mut patches, mut accepted, mut refused) = (Vec::new(), String::new(), String::new());
    for action in children(&update) {
        for element in children(action).flat_map(children) {
            let patch = patch_of(&item, element, action.name == "remove");
            Property::of(element).write(if patch.is_some() { &mut accepted } else { &mut refused }, "");
            patches.extend(patch);
        }
    }
    let mut groups = vec![(StatusCode::OK, accepted)];
    if refused.is_empty() {
        for patch in patches {
            apply(session, &item, patch).await?;
        }
    } else {
        groups[0].0 = StatusCode::FAILED_DEPENDENCY;
        groups.insert(0, (StatusCode::FORBIDDEN, refused));
        groups.retain(|(_, properties)| !properties.is_empty());
    }
    let href = format!("{}{}", session.files_href(), encode_path(path));
    Ok(multistatus([response(&href, &groups)].into_iter()))
}

async fn apply(session: &Session, item: &Item, patch: Patch) -> holdfast_gateway_files::Result<()> {
    let (files, caller, space) = (&session.files, &session.caller, item.place.space());
    match (patch, item.version()) {
        (Patch::Favourite(true), _) => add_favourite(files, caller, item.entry.node).await,
        (Patch::Favourite(false), _) => remove_favourite(files, caller, item.entry.node).await,
        (Patch::Time(mtime_ns), Some(on)) => {
            let path = space.resolve(&item.place.path).await?;
            space.apply(vec![Change::SetFileTime { path, on, mtime_ns }]).await.map(drop)
        }
        (Patch::Time(_) | Patch::Nothing, _) => Ok(()),
    }
}
