//! A request's path, headers and parameters.

use crate::error::{Result, fail};
use bytes::Bytes;
use holdfast_gateway_common::{BasePath, Peer, webdav::check_xml};
use hyper::{StatusCode, Uri, http::request::Parts};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::Value;
use xmltree::Element;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');

pub(crate) struct Incoming {
    pub head: Parts,
    pub peer: Peer,
    /// Comes before the path in the client's URLs.
    pub base: BasePath,
    /// Empty for an upload, whose body is passed on as a stream.
    pub body: Bytes,
}

/// Percent-encodes a path, and keeps its slashes.
pub(crate) fn encode_path(path: &str) -> String {
    utf8_percent_encode(path, ESCAPED).to_string()
}

/// The decoded names of a URL's path. Apps join URLs carelessly, so empty names are dropped.
fn names_of(path: &str) -> Result<Vec<String>> {
    let decode = |name: &str| match percent_decode_str(name).decode_utf8() {
        Ok(name) if !matches!(&*name, "." | "..") && !name.contains(['/', '\0']) => Ok(name.into_owned()),
        Ok(_) | Err(_) => fail(
            StatusCode::BAD_REQUEST,
            "a name must be UTF-8 without slashes and NUL characters, and cannot be \".\" or \"..\"",
        ),
    };
    path.split('/').filter(|name| !name.is_empty()).map(decode).collect()
}

impl Incoming {
    pub fn method(&self) -> &str {
        self.head.method.as_str()
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    /// A header that must be a whole number if it is sent.
    pub fn number_header(&self, name: &str) -> Result<Option<u64>> {
        let invalid = |_| fail(StatusCode::BAD_REQUEST, format!("the header {name} must be a whole number"));
        self.header(name).map(|text| text.trim().parse().or_else(invalid)).transpose()
    }

    pub fn names(&self) -> Result<Vec<String>> {
        names_of(self.head.uri.path())
    }

    /// The names of the `Destination` header, from `remote.php` on. Its host is ignored, because a proxy can have another
    /// name than the gateway.
    pub fn destination(&self) -> Result<Option<Vec<String>>> {
        let Some(value) = self.head.headers.get("destination") else { return Ok(None) };
        let text = String::from_utf8_lossy(value.as_bytes());
        let Some(start) = text.find("/remote.php/") else {
            return fail(StatusCode::BAD_REQUEST, "the Destination header must be a URL below /remote.php/");
        };
        names_of(&text[start..]).map(Some)
    }

    /// A parameter of the query.
    pub fn query(&self, name: &str) -> Option<String> {
        first_value(self.head.uri.query().unwrap_or_default().as_bytes(), name)
    }

    /// A parameter of a form or a JSON object in the body, or else of the query. Numbers and booleans become text.
    pub fn parameter(&self, name: &str) -> Option<String> {
        let in_body = if self.body.trim_ascii_start().starts_with(b"{") {
            match serde_json::from_slice::<Value>(&self.body)
                .ok()
                .as_ref()
                .and_then(|object| object.get(name))
            {
                None | Some(Value::Null) => None,
                Some(Value::String(text)) => Some(text.clone()),
                Some(other) => Some(other.to_string()),
            }
        } else {
            first_value(&self.body, name)
        };
        in_body.or_else(|| self.query(name))
    }

    /// The body's root element. `None` if the body is blank.
    pub fn xml(&self) -> Result<Option<Element>> {
        let xml = self.body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&self.body).trim_ascii();
        if xml.is_empty() {
            return Ok(None);
        }
        check_xml(xml)?;
        Element::parse(xml).map(Some).or_else(|error| {
            fail(StatusCode::BAD_REQUEST, format!("the request's XML is malformed: {error}"))
        })
    }

    /// The address of the web app as the client knows it, without a slash at its end. It comes from the request, so it may
    /// only be sent back to this client.
    pub fn origin(&self) -> String {
        let scheme = if self.peer.is_secure() { "https" } else { "http" };
        let forwarded = self.header("x-forwarded-host").and_then(|hosts| hosts.split(',').next());
        let named =
            forwarded.or(self.header("host")).and_then(|host| format!("x://{}/", host.trim()).parse().ok());
        let authority = named.as_ref().and_then(Uri::authority).or(self.head.uri.authority());
        format!("{scheme}://{}{}", authority.map_or("localhost", |authority| authority.as_str()), self.base)
    }

    pub fn is_desktop(&self) -> bool {
        self.header("user-agent").is_some_and(|agent| agent.contains("mirall/"))
    }

    /// Whether the desktop app's sync engine sends the request. Its files on demand on macOS send no request id.
    pub fn is_sync_engine(&self) -> bool {
        self.is_desktop() && self.header("x-request-id").is_some()
    }

    pub fn is_android(&self) -> bool {
        self.header("user-agent").is_some_and(|agent| agent.contains("Nextcloud-android"))
    }

    /// Whether the client is the Android or the iOS app.
    pub fn is_phone(&self) -> bool {
        self.is_android() || self.header("user-agent").is_some_and(|agent| agent.contains("Nextcloud-iOS"))
    }
}

fn first_value(form: &[u8], name: &str) -> Option<String> {
    form_urlencoded::parse(form).find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_survive_encoding_and_cannot_leave_their_folder() {
        let names = ["a b", "100%", "x+y#z?", "Résumé 🎨", "&<>\""];
        assert_eq!(names_of(&encode_path(&format!("//{}/", names.join("/")))).expect("valid names"), names);
        for path in ["/a/../b", "/a/%2e%2e", "/a%2Fb", "/%00", "/%ff"] {
            assert!(names_of(path).is_err(), "{path}");
        }
    }
}
