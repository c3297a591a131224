//! Dead properties, Holdfast's own live properties, and the modification time that Windows sets with PROPPATCH.

use crate::{
    error::Result,
    file::version_of,
    session::{Location, Session},
};
use dav_server::{davpath::DavPath, fs::DavProp};
use holdfast_boxed::boxed;
use holdfast_gateway_files::{Change, CustomProperties, Entry};
use hyper::StatusCode;
use std::time::UNIX_EPOCH;
use xmltree::{Element, XMLNode};

const MICROSOFT: &str = "urn:schemas-microsoft-com:";

/// The namespace of the read-only properties `fileid` and `size`.
const HOLDFAST: &str = "urn:holdfast:dav";

/// An entry's id and a folder's size, in the form of stored properties. The root of a whole space has no id.
pub(crate) fn live(entry: &Entry) -> CustomProperties {
    let id = (entry.node.0 != 0).then_some(("fileid", entry.node.0));
    let size = entry.folder.map(|folder| ("size", folder.bytes));
    let property = |(name, value): (&str, u64)| {
        (format!("{{{HOLDFAST}}}{name}"), format!("<H:{name} xmlns:H=\"{HOLDFAST}\">{value}</H:{name}>"))
    };
    id.into_iter().chain(size).map(property).collect()
}

/// The entry at a location inside a space or at its root, with a folder's totals.
#[boxed]
pub(crate) async fn entry_with_totals(session: &Session, at: &Location) -> Result<Option<Entry>> {
    if !at.path.is_empty() {
        let entry = session.entry(at).await?;
        if entry.as_ref().is_none_or(|entry| entry.file.is_some()) {
            return Ok(entry);
        }
    }
    Ok(session.space(at).await?.stat_with_totals(&at.path).await?)
}

/// The name under which a property is stored. Its value is the whole XML element.
fn stored_name(property: &DavProp) -> String {
    format!("{{{}}}{}", property.namespace.as_deref().unwrap_or_default(), property.name)
}

#[boxed]
async fn stored(session: &Session, path: &DavPath) -> Result<CustomProperties> {
    let at = Location::of(path)?;
    if at.is_root() {
        return Ok(CustomProperties::new());
    }
    if let Some(properties) = session.cache().properties.get(&at) {
        return Ok(properties.clone());
    }
    let entry = entry_with_totals(session, &at).await?;
    let file = entry.as_ref().and_then(version_of).map(|version| (at.path.clone(), version));
    let mut properties =
        session.space(&at).await?.custom_properties(file.as_slice()).await?.pop().unwrap_or_default();
    properties.extend(entry.as_ref().map(live).unwrap_or_default());
    session.cache().properties.insert(at, properties.clone());
    Ok(properties)
}

pub(crate) async fn one(session: &Session, path: &DavPath, property: DavProp) -> Result<Option<Vec<u8>>> {
    Ok(stored(session, path).await?.remove(&stored_name(&property)).map(String::into_bytes))
}

/// dav-server adds these to every answer, so there are none if the request names its properties.
pub(crate) async fn all(session: &Session, path: &DavPath) -> Result<Vec<DavProp>> {
    if session.asked.properties.is_some() {
        return Ok(Vec::new());
    }
    let property = |(name, xml): (String, String)| {
        let name = name.rsplit('}').next().unwrap_or_default().to_owned();
        DavProp { name, prefix: None, namespace: None, xml: Some(xml.into_bytes()) }
    };
    // A client that copies all properties to another file must not try to set the read-only ones.
    let own = format!("{{{HOLDFAST}}}");
    Ok(stored(session, path)
        .await?
        .into_iter()
        .filter(|(name, _)| !name.starts_with(&own))
        .map(property)
        .collect())
}

/// Only files have dead properties.
#[boxed]
pub(crate) async fn patch(
    session: &Session,
    path: &DavPath,
    patch: Vec<(bool, DavProp)>,
) -> Result<Vec<(StatusCode, DavProp)>> {
    let at = Location::of(path)?;
    let is_file = session.entry(&at).await?.is_some_and(|entry| entry.file.is_some());
    let is_read_only = |property: &DavProp| property.namespace.as_deref() == Some(HOLDFAST);
    let is_allowed = is_file && !patch.iter().any(|(_, property)| is_read_only(property));
    if is_allowed {
        let change = |(set, property): &(bool, DavProp)| {
            let xml = property.xml.as_ref().filter(|_| *set);
            (stored_name(property), xml.map(|xml| String::from_utf8_lossy(xml).into_owned()))
        };
        let changes = patch.iter().map(change).collect();
        session.space(&at).await?.change_custom_properties(&at.path, changes).await?;
    }
    let status = |property: &DavProp| {
        if is_allowed {
            StatusCode::OK
        } else if is_file && !is_read_only(property) {
            StatusCode::FAILED_DEPENDENCY
        } else {
            StatusCode::FORBIDDEN
        }
    };
    Ok(patch
        .into_iter()
        .map(|(_, property)| (status(&property), DavProp { xml: None, ..property }))
        .collect())
}

fn children<'a>(parent: &'a Element, name: &'a str) -> impl Iterator<Item = &'a Element> {
    parent.children.iter().filter_map(XMLNode::as_element).filter(move |child| child.name == name)
}

fn windows_time(xml: &[u8]) -> Option<i64> {
    let update = Element::parse(xml).ok()?;
    let lists = children(&update, "set").flat_map(|set| children(set, "prop"));
    let mut times = lists.flat_map(|list| children(list, "Win32LastModifiedTime"));
    let time = times.find(|time| time.namespace.as_deref() == Some(MICROSOFT))?;
    let time = httpdate::parse_http_date(time.get_text()?.trim()).ok()?;
    time.duration_since(UNIX_EPOCH).ok()?.as_nanos().try_into().ok()
}

/// Stores the `Win32LastModifiedTime` of a successful PROPPATCH on a file. dav-server accepts it and drops it.
#[boxed]
pub(crate) async fn set_windows_time(session: &Session, xml: &[u8]) -> Result<()> {
    let at = &session.asked.target;
    let version = session.entry(at).await?.as_ref().and_then(version_of);
    if let Some((on, mtime_ns)) = version.zip(windows_time(xml)) {
        let change = Change::SetFileTime { path: at.path.clone(), on, mtime_ns };
        session.space(at).await?.apply(vec![change]).await?;
    }
    Ok(())
}
