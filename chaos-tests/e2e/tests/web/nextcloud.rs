//! Nextcloud's client protocol. This module has the HTTP client that the tests in its submodules share.

mod android;
mod desktop;
mod history;
mod ios;
mod proxy;
mod search;
mod sharing;
mod tools;
mod tree;
mod uploads;

use crate::client::{Web, each, ok};
use holdfast_e2e::client::Response;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use xmltree::{Element, XMLNode};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The prefixes that the apps use, and their namespaces.
const NAMESPACES: [(&str, &str); 5] = [
    ("d", "DAV:"),
    ("oc", "http://owncloud.org/ns"),
    ("nc", "http://nextcloud.org/ns"),
    ("ocs", "http://open-collaboration-services.org/ns"),
    ("ocm", "http://open-cloud-mesh.org/ns"),
];

/// What [`App::stat`] and [`App::list`] ask for.
const FILE_PROPERTIES: [&str; 10] = [
    "d:resourcetype",
    "d:getetag",
    "d:getlastmodified",
    "d:getcontentlength",
    "oc:id",
    "oc:fileid",
    "oc:permissions",
    "oc:size",
    "oc:checksums",
    "oc:data-fingerprint",
];

/// An app that is signed in with an app password.
#[derive(Clone)]
pub struct App {
    pub web: Web,
    pub user: String,
    pub password: String,
}

/// One `response` of a multistatus.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Percent-decoded.
    pub href: String,
    /// The properties with status 200, by names such as `oc:fileid`.
    pub properties: BTreeMap<String, Element>,
}

/// Percent-encodes a path, except for its slashes.
pub fn encode(path: &str) -> String {
    utf8_percent_encode(path, ESCAPED).to_string()
}

/// The bucket of a user's personal space, which is the root that an app shows. It is created if necessary.
///
/// Call this before the user creates a space: a user's only space would become the personal one.
#[track_caller]
pub fn personal_space(browser: &Web) -> String {
    each(&ok(browser.get("/spaces", &[])), "id").remove(0)
}

/// The response, which must have this status.
#[track_caller]
pub fn expect(status: u16, response: Response) -> Response {
    assert_eq!(response.status, status, "{}", response.text());
    response
}

/// The entries of a response that must be a multistatus.
#[track_caller]
pub fn entries(response: &Response) -> Vec<Entry> {
    assert_eq!(response.status, 207, "{}", response.text());
    let root = Element::parse(response.body.as_slice()).expect("well-formed XML");
    children(&root).filter(|child| child.name == "response").map(Entry::parse).collect()
}

fn children(element: &Element) -> impl Iterator<Item = &Element> {
    element.children.iter().filter_map(XMLNode::as_element)
}

/// The text of an element and of all elements in it.
fn text_of(element: &Element) -> String {
    let text = |node: &XMLNode| match node.as_element() {
        Some(child) => text_of(child),
        None => node.as_text().or(node.as_cdata()).unwrap_or_default().to_owned(),
    };
    element.children.iter().map(text).collect()
}

fn prefixed_name(element: &Element) -> String {
    let namespace = element.namespace.as_deref().unwrap_or_default();
    let prefix = NAMESPACES.iter().find(|known| known.1 == namespace).map_or(namespace, |known| known.0);
    format!("{prefix}:{}", element.name)
}

impl Entry {
    fn parse(response: &Element) -> Self {
        let href = text_of(response.get_child("href").expect("an href"));
        let is_found = |propstat: &&Element| {
            propstat.get_child("status").is_some_and(|status| text_of(status).contains(" 200"))
        };
        let properties = children(response)
            .filter(is_found)
            .filter_map(|propstat| propstat.get_child("prop"))
            .flat_map(children)
            .map(|property| (prefixed_name(property), property.clone()))
            .collect();
        Self { href: percent_decode_str(&href).decode_utf8().expect("UTF-8").into_owned(), properties }
    }

    /// The last segment of the path.
    pub fn name(&self) -> &str {
        self.href.trim_end_matches('/').rsplit('/').next().unwrap_or_default()
    }

    /// The text of a property, including that of nested elements.
    pub fn get(&self, property: &str) -> Option<String> {
        self.properties.get(property).map(text_of)
    }

    /// The text of a property that must be there.
    #[track_caller]
    pub fn text(&self, property: &str) -> String {
        self.get(property).unwrap_or_else(|| panic!("{} has no {property}", self.href))
    }

    pub fn is_folder(&self) -> bool {
        self.properties.get("d:resourcetype").is_some_and(|kind| kind.get_child("collection").is_some())
    }
}

impl App {
    /// An app with a new app password of the browser's user.
    #[track_caller]
    pub fn new(browser: &Web, user: &str) -> Self {
        let created = ok(browser.json("POST", "/account/app-passwords", json!({ "name": "app" })));
        Self::with_password(&browser.address, user, created["password"].as_str().expect("a password"))
    }

    pub fn with_password(address: &str, user: &str, password: &str) -> Self {
        Self {
            web: Web::basic(address, user, password),
            user: user.to_owned(),
            password: password.to_owned(),
        }
    }

    /// A request for any encoded target on the web port.
    pub fn request(&self, method: &str, target: &str, headers: &[(&str, &str)], body: &[u8]) -> Response {
        let web = headers.iter().fold(self.web.clone(), |web, (name, value)| web.with(name, value));
        web.raw(method, target, body)
    }

    /// The encoded target of `path` in one of the user's trees: `files`, `uploads`, `trashbin` or `versions`.
    pub fn target(&self, tree: &str, path: &str) -> String {
        encode(&format!("/remote.php/dav/{tree}/{}/{path}", self.user))
    }

    /// A request for a path in the user's files.
    pub fn file(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Response {
        self.request(method, &self.target("files", path), headers, body)
    }

    /// Creates or replaces a file.
    #[track_caller]
    pub fn put(&self, path: &str, body: &[u8]) -> Response {
        let response = self.file("PUT", path, &[], body);
        assert!(matches!(response.status, 201 | 204), "{path}: {} {}", response.status, response.text());
        response
    }

    /// The content of a file.
    #[track_caller]
    pub fn read(&self, path: &str) -> Vec<u8> {
        expect(200, self.file("GET", path, &[], b"")).body
    }

    /// A PROPFIND that must succeed, for properties such as `oc:fileid`. The first entry is the target itself.
    #[track_caller]
    pub fn propfind(&self, target: &str, depth: u8, properties: &[&str]) -> Vec<Entry> {
        let namespaces = NAMESPACES.map(|(prefix, uri)| format!(" xmlns:{prefix}=\"{uri}\"")).concat();
        let names: Vec<String> = properties.iter().map(|name| format!("<{name}/>")).collect();
        let body = format!("<d:propfind{namespaces}><d:prop>{}</d:prop></d:propfind>", names.concat());
        let depth = depth.to_string();
        let headers = [("depth", depth.as_str()), ("content-type", "application/xml")];
        entries(&self.request("PROPFIND", target, &headers, body.as_bytes()))
    }

    /// A file or folder, with the properties that sync needs.
    #[track_caller]
    pub fn stat(&self, path: &str) -> Entry {
        self.propfind(&self.target("files", path), 0, &FILE_PROPERTIES).remove(0)
    }

    /// The entries in a folder, without the folder itself.
    #[track_caller]
    pub fn list(&self, path: &str) -> Vec<Entry> {
        self.propfind(&self.target("files", path), 1, &FILE_PROPERTIES).split_off(1)
    }

    /// The sorted names in a folder.
    #[track_caller]
    pub fn names(&self, path: &str) -> Vec<String> {
        let mut names: Vec<String> = self.list(path).iter().map(|entry| entry.name().to_owned()).collect();
        names.sort();
        names
    }

    /// An OCS call with a form as its body. Returns the HTTP status, and the `ocs` object with `meta` and `data`.
    ///
    /// `target` starts with `/ocs/` and may have a query.
    #[track_caller]
    pub fn ocs(&self, method: &str, target: &str, form: &[(&str, &str)]) -> (u16, Value) {
        let separator = if target.contains('?') { '&' } else { '?' };
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        let headers = [("ocs-apirequest", "true"), ("content-type", "application/x-www-form-urlencoded")];
        let response =
            self.request(method, &format!("{target}{separator}format=json"), &headers, body.as_bytes());
        let Ok(mut document) = serde_json::from_slice::<Value>(&response.body) else {
            panic!("{method} {target} returned no JSON: {} {}", response.status, response.text());
        };
        (response.status, document["ocs"].take())
    }

    /// The `data` of an OCS call that must succeed.
    #[track_caller]
    pub fn ocs_data(&self, method: &str, target: &str, form: &[(&str, &str)]) -> Value {
        let (status, mut ocs) = self.ocs(method, target, form);
        assert!(status == 200 && ocs["meta"]["status"] == "ok", "{method} {target}: {status} {ocs}");
        ocs["data"].take()
    }
}
