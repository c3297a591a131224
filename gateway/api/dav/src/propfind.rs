//! Completes the answers to a PROPFIND that names its properties. dav-server leaves out those that do not exist,
//! which must be listed with status 404.

use bytes::Bytes;
use xmltree::{Element, XMLNode};

/// The namespaces that dav-server may have declared around its `response` elements.
const OUTER: &str = r#"<outer xmlns:D="DAV:" xmlns:A="http://apache.org/dav/props/" xmlns:Z="urn:schemas-microsoft-com:"
    xmlns:nc="http://nextcloud.org/ns" xmlns:oc="http://owncloud.org/ns">"#;

const END: &str = "</D:response>";

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct PropertyName {
    namespace: String,
    name: String,
}

fn elements(parent: &Element) -> impl Iterator<Item = &Element> {
    parent.children.iter().filter_map(XMLNode::as_element)
}

fn names_in(parent: &Element) -> Option<Vec<PropertyName>> {
    let name = |property: &Element| PropertyName {
        namespace: property.namespace.clone().unwrap_or_default(),
        name: property.name.clone(),
    };
    Some(elements(parent.get_child("prop")?).map(name).collect())
}

/// The properties that a PROPFIND asks for, unless it asks for all.
pub(crate) fn named_properties(xml: &[u8]) -> Option<Vec<PropertyName>> {
    names_in(&Element::parse(xml).ok()?)
}

/// Adds the missing properties to a piece of the answer. dav-server ends a piece after each `response`.
pub(crate) fn add_missing(piece: &[u8], wanted: &[PropertyName]) -> Option<Bytes> {
    let open = str::from_utf8(piece).ok()?.strip_suffix(END)?;
    let response = &open[open.find("<D:response>")?..];
    let outer = Element::parse(format!("{OUTER}{response}{END}</outer>").as_bytes()).ok()?;
    let found: Vec<PropertyName> =
        elements(outer.get_child("response")?).filter_map(names_in).flatten().collect();
    let element = |PropertyName { namespace, name }: &PropertyName| {
        let namespace = namespace.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;");
        format!("<{name} xmlns=\"{namespace}\"/>")
    };
    let missing: String = wanted.iter().filter(|name| !found.contains(name)).map(element).collect();
    let status = "<D:status>HTTP/1.1 404 Not Found</D:status>";
    (!missing.is_empty())
        .then(|| format!("{open}<D:propstat><D:prop>{missing}</D:prop>{status}</D:propstat>{END}").into())
}
