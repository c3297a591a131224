//! Writes WebDAV's multistatus responses. The iOS app matches these prefixes literally, and reads only
//! the first `propstat` of a response.

use crate::{
    error::{Result, fail},
    request::Incoming,
    with_body,
};
use bytes::Bytes;
use futures::stream;
use http_body_util::StreamBody;
use hyper::{Response, StatusCode, body::Frame};
use std::{
    convert::Infallible,
    fmt::Write as _,
    iter::{from_fn, once},
    time::{Duration, UNIX_EPOCH},
};
use xmltree::{Element, XMLNode};

/// The desktop app needs this spelling.
pub(crate) const XML: &str = "application/xml; charset=utf-8";

const PREFIXES: [(&str, &str); 5] = [
    ("d", "DAV:"),
    ("oc", "http://owncloud.org/ns"),
    ("nc", "http://nextcloud.org/ns"),
    ("x1", "http://open-collaboration-services.org/ns"),
    ("x2", "http://open-cloud-mesh.org/ns"),
];

/// A response is sent in pieces of about this size.
const PIECE_BYTES: usize = 64 << 10;

/// The desktop app refuses a file with a later time, or with one that is not positive.
const DATE_SECONDS_MAX: i64 = (1 << 32) - 2;

/// Text for an element or an attribute. Characters that XML cannot hold are replaced.
pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\t' | '\n' => escaped.push(letter),
            '\0'..='\x1f' | '\u{fffe}' | '\u{ffff}' => escaped.push(char::REPLACEMENT_CHARACTER),
            _ => escaped.push(letter),
        }
    }
    escaped
}

/// Seconds since 1970 as the apps accept them.
pub(crate) fn seconds(ms: i64) -> i64 {
    (ms / 1000).clamp(1, DATE_SECONDS_MAX)
}

pub(crate) fn http_date(ms: i64) -> String {
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(seconds(ms).cast_unsigned()))
}

/// The child elements, without text and comments.
pub(crate) fn children(element: &Element) -> impl Iterator<Item = &Element> {
    element.children.iter().filter_map(XMLNode::as_element)
}

/// The name of a property.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Property {
    /// With our prefix, such as `oc:fileid`, whichever prefix the request used.
    pub name: String,
    /// Declares a namespace for which we have no prefix.
    declaration: String,
}

impl Property {
    pub fn of(element: &Element) -> Self {
        let namespace = element.namespace.as_deref().unwrap_or_default();
        match PREFIXES.iter().find(|(_, known)| *known == namespace) {
            Some((prefix, _)) => Self::named(&format!("{prefix}:{}", element.name)),
            None if namespace.is_empty() => Self::named(&element.name),
            None => Self {
                name: format!("x:{}", element.name),
                declaration: format!(" xmlns:x=\"{}\"", escape(namespace)),
            },
        }
    }

    pub fn named(name: &str) -> Self {
        Self { name: name.to_owned(), declaration: String::new() }
    }

    pub fn write(&self, out: &mut String, content: &str) {
        let Self { name, declaration } = self;
        let _ = match content {
            "" => write!(out, "<{name}{declaration}/>"),
            _ => write!(out, "<{name}{declaration}>{content}</{name}>"),
        };
    }
}

/// The properties that a request asks for.
#[derive(Debug, Clone)]
pub(crate) struct Wanted {
    properties: Vec<Property>,
    /// The request names them, so it is told which do not exist.
    is_explicit: bool,
}

impl Wanted {
    /// The children of the `prop` element in `parent`, or `defaults` if it has none.
    pub fn within(parent: Option<&Element>, defaults: &[&str]) -> Self {
        let mut properties: Vec<Property> = Vec::new();
        let named = parent.and_then(|parent| parent.get_child("prop")).into_iter().flat_map(children);
        for property in named.map(Property::of) {
            if !properties.contains(&property) {
                properties.push(property);
            }
        }
        if properties.is_empty() {
            return Self {
                properties: defaults.iter().copied().map(Property::named).collect(),
                is_explicit: false,
            };
        }
        Self { properties, is_explicit: true }
    }

    /// The properties of a PROPFIND or a REPORT.
    pub fn of(request: &Incoming, defaults: &[&str]) -> Result<Self> {
        Ok(Self::within(request.xml()?.as_ref(), defaults))
    }

    pub fn has(&self, name: &str) -> bool {
        self.properties.iter().any(|property| property.name == name)
    }

    /// One `response` element. `href` is percent-encoded. `value` gives the XML content of a property such as `oc:fileid`,
    /// in which it must have escaped any text, or `None` if the resource does not have that property.
    pub fn response(&self, href: &str, mut value: impl FnMut(&str) -> Option<String>) -> String {
        let (mut found, mut missing) = (String::new(), String::new());
        for property in &self.properties {
            match value(&property.name) {
                Some(content) => property.write(&mut found, &content),
                None if self.is_explicit => property.write(&mut missing, ""),
                None => {}
            }
        }
        let mut groups = vec![(StatusCode::OK, found)];
        groups.extend(Some((StatusCode::NOT_FOUND, missing)).filter(|(_, missing)| !missing.is_empty()));
        response(href, &groups)
    }
}

/// One `response` element with these properties for each status.
pub(crate) fn response(href: &str, groups: &[(StatusCode, String)]) -> String {
    let mut out = format!("<d:response><d:href>{}</d:href>", escape(href));
    for (status, properties) in groups {
        let _ = write!(
            out,
            "<d:propstat><d:prop>{properties}</d:prop><d:status>HTTP/1.1 {status}</d:status></d:propstat>"
        );
    }
    out + "</d:response>\n"
}

/// Whether a PROPFIND also asks for the entries of a folder.
pub(crate) fn wants_children(request: &Incoming) -> Result<bool> {
    match request.header("depth").map(str::trim) {
        Some("0") => Ok(false),
        Some("1") | None => Ok(true),
        Some(_) => fail(StatusCode::FORBIDDEN, "list one folder at a time: send Depth: 0 or Depth: 1"),
    }
}

/// A 207 response. The iterator cannot fail, so a listing is complete unless the connection breaks.
pub(crate) fn multistatus(responses: impl Iterator<Item = String> + Send + 'static) -> Response<s3s::Body> {
    let namespaces = PREFIXES.map(|(prefix, namespace)| format!(" xmlns:{prefix}=\"{namespace}\"")).concat();
    let start = format!("<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<d:multistatus{namespaces}>\n");
    let mut parts = once(start).chain(responses).chain(once("</d:multistatus>\n".to_owned()));
    let pieces = from_fn(move || {
        let mut piece = parts.next()?;
        while piece.len() < PIECE_BYTES
            && let Some(part) = parts.next()
        {
            piece.push_str(&part);
        }
        Some(Ok::<_, Infallible>(Frame::data(Bytes::from(piece))))
    });
    let body = s3s::Body::http_body_unsync(StreamBody::new(stream::iter(pieces)));
    with_body(StatusCode::MULTI_STATUS, XML, body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_use_our_prefixes_and_stay_well_formed() {
        let asked = r#"<propfind xmlns="DAV:"><prop><getetag/><i:id xmlns:i="http://owncloud.org/ns"/>
            <z xmlns="urn:&quot;&lt;"/><getetag/></prop></propfind>"#;
        let wanted = Wanted::within(Some(&Element::parse(asked.as_bytes()).expect("XML")), &[]);
        let text = wanted.response("/a&b", |name| (name == "oc:id").then(|| escape("<\u{1}>")));
        assert_eq!(
            text,
            "<d:response><d:href>/a&amp;b</d:href><d:propstat><d:prop><oc:id>&lt;\u{fffd}&gt;</oc:id></d:prop>\
             <d:status>HTTP/1.1 200 OK</d:status></d:propstat><d:propstat><d:prop><d:getetag/>\
             <x:z xmlns:x=\"urn:&quot;&lt;\"/></d:prop><d:status>HTTP/1.1 404 Not Found</d:status></d:propstat>\
             </d:response>\n"
        );
    }

    #[test]
    fn any_time_has_a_date() {
        assert_eq!(http_date(i64::MIN), "Thu, 01 Jan 1970 00:00:01 GMT");
        assert_eq!(http_date(i64::MAX), "Sun, 07 Feb 2106 06:28:14 GMT");
    }
}
