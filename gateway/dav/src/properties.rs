//! Dead properties, and the modification time that Windows sets with PROPPATCH.

use crate::{
    error::Result,
    file::version_of,
    session::{Location, Session},
};
use async_recursion::async_recursion as boxed;
use dav_server::{davpath::DavPath, fs::DavProp};
use holdfast_gateway_files::{Change, CustomProperties};
use hyper::StatusCode;
use std::time::UNIX_EPOCH;
use xmltree::{Element, XMLNode};

const MICROSOFT: &str = "urn:schemas-microsoft-com:";

/// The name under which a property is stored. Its value is the whole XML element.
fn stored_name(property: &DavProp) -> String {
    format!("{{{}}}{}", property.namespace.as_deref().unwrap_or_default(), property.name)
}

#[boxed]
async fn stored(session: &Session, path: &DavPath) -> Result<CustomProperties> {
    let at = Location::of(path)?;
    if at.path.is_empty() {
        return Ok(CustomProperties::new());
    }
    if let Some(properties) = session.cache().properties.get(&at) {
        return Ok(properties.clone());
    }
    let file =
        session.entry(&at).await?.as_ref().and_then(version_of).map(|version| (at.path.clone(), version));
    let properties =
        session.space(&at).await?.custom_properties(file.as_slice()).await?.pop().unwrap_or_default();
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
    Ok(stored(session, path).await?.into_iter().map(property).collect())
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
    if is_file {
        let change = |(set, property): &(bool, DavProp)| {
            let xml = property.xml.as_ref().filter(|_| *set);
            (stored_name(property), xml.map(|xml| String::from_utf8_lossy(xml).into_owned()))
        };
        let changes = patch.iter().map(change).collect();
        session.space(&at).await?.change_custom_properties(&at.path, changes).await?;
    }
    let status = if is_file { StatusCode::OK } else { StatusCode::FORBIDDEN };
    Ok(patch.into_iter().map(|(_, property)| (status, DavProp { xml: None, ..property })).collect())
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
