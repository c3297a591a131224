//! The error responses of S3 stores, and which of them are worth a retry.

use super::header;
use quick_xml::{Reader, escape::unescape, events::Event};
use reqwest::header::HeaderMap;
use std::fmt;

/// Characters of each of the store's own texts that are kept for messages and logs.
const QUOTED_MAX: usize = 300;

const TEMPORARY_CODES: [&str; 4] =
    ["InternalError", "OperationAborted", "RequestTimeout", "ServiceUnavailable"];

/// An error response. Each text is one line, and can be empty.
#[derive(Debug, Default)]
pub struct Refusal {
    /// 200 if the error came up after the store had begun to answer.
    pub status: u16,
    pub code: String,
    pub message: String,
    /// The bucket's region, if the store names it.
    pub region: String,
    /// The request only read, so it cannot show that the store is full.
    pub is_of_read: bool,
}

impl Refusal {
    pub(super) fn new(status: u16, headers: &HeaderMap, body: &[u8]) -> Self {
        let document = String::from_utf8_lossy(body);
        let line = |text: &str| -> String {
            text.chars()
                .take(QUOTED_MAX)
                .map(|letter| if letter.is_control() { ' ' } else { letter })
                .collect()
        };
        let field = |name: &str| line(&child_text(&document, name).unwrap_or_default());
        let region = header(headers, "x-amz-bucket-region").map_or_else(|| field("Region"), line);
        Self { status, code: field("Code"), message: field("Message"), region, is_of_read: false }
    }

    /// Whether the store is out of space or over a quota.
    pub fn is_full(&self) -> bool {
        let codes = ["StorageFull", "QuotaExceeded", "InsufficientCapacity"];
        !self.is_of_read
            && (self.status == 507
                || codes.iter().any(|part| self.code.contains(*part))
                || self.message.to_ascii_lowercase().contains("storage cap exceeded"))
    }

    /// Whether one of B2's caps is reached, such as that on a day's downloads.
    pub fn is_capped(&self) -> bool {
        self.message.to_ascii_lowercase().contains("cap exceeded")
    }

    pub fn is_throttled(&self) -> bool {
        self.status == 429
            || self.code.starts_with("SlowDown")
            || (self.status == 503 && self.code.is_empty())
    }

    /// Whether the same request may succeed in a moment.
    pub fn is_temporary(&self) -> bool {
        let is_failing =
            matches!(self.status, 408 | 500 | 502..) || TEMPORARY_CODES.contains(&self.code.as_str());
        !self.is_full() && (self.is_throttled() || is_failing)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.message.is_empty() {
            true => f.write_str(&self.code),
            false => write!(f, "{}: {}", self.code, self.message),
        }
    }
}

/// Whether the root of an XML document has this name.
pub fn has_root(body: &[u8], name: &str) -> bool {
    let mut reader = Reader::from_reader(body);
    loop {
        match reader.read_event() {
            Ok(Event::Start(root) | Event::Empty(root)) => {
                return root.local_name().as_ref() == name;
            }
            Ok(Event::Text(text)) if text.trim_ascii().is_empty() => {}
            Ok(Event::Decl(_) | Event::Comment(_)) => {}
            Ok(_) | Err(_) => return false,
        }
    }
}

/// The text of a direct child of the document's root. `None` if there is none, or if the document is not well-formed XML.
pub fn child_text(document: &str, name: &str) -> Option<String> {
    let mut reader = Reader::from_str(document);
    let (mut depth, mut text, mut found) = (0_usize, String::new(), None);
    loop {
        match reader.read_event().ok()? {
            Event::Start(_) => {
                depth += 1;
                text.clear();
            }
            Event::Text(piece) => text.push_str(&piece),
            Event::CData(piece) => text.push_str(&piece),
            Event::GeneralRef(entity) => text.push_str(&unescape(&format!("&{};", &*entity)).ok()?),
            Event::End(element) => {
                depth = depth.checked_sub(1)?;
                if depth == 0 {
                    return found;
                }
                if depth == 1 && found.is_none() && element.local_name().as_ref() == name {
                    found = Some(text.trim().to_owned());
                }
            }
            Event::Eof => return None,
            Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) | Event::DocType(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_write_beyond_the_storage_cap_shows_a_full_store() {
        let is_full = |status, message: &str, is_of_read| {
            Refusal { status, message: message.to_owned(), is_of_read, ..Refusal::default() }.is_full()
        };
        assert!(is_full(403, "Cannot upload files, storage cap exceeded.", false) && is_full(507, "", false));
        assert!(!is_full(403, "Transaction cap exceeded", false) && !is_full(507, "", true));
    }

    #[test]
    fn responses_are_parsed_as_xml() {
        for document in [
            "<Result><Id>a&amp;b</Id></Result>",
            "  <?xml version='1.0'?>\n  <Result xmlns='urn:s3'><Id kind='x'>\n a&#38;b\n</Id></Result>",
            "<s3:Result xmlns:s3='urn:s3'><s3:Id><![CDATA[a&b]]></s3:Id></s3:Result>",
            "<Result><!-- <Id>no</Id> --><Owner><Id>no</Id></Owner><Id>a&amp;b</Id></Result>",
        ] {
            assert_eq!(child_text(document, "Id").as_deref(), Some("a&b"), "{document}");
        }
        for document in ["", "Bad Gateway", "<Result/>", "<Result><Id>a</Id>"] {
            assert_eq!(child_text(document, "Id"), None, "{document}");
        }
    }

    #[test]
    fn a_refusal_shows_the_stores_message_in_one_line() {
        let body = b"  <?xml version='1.0'?>\n<Error><Code>NotImplemented</Code><Message>KMS is\nnot configured</Message></Error>";
        assert!(has_root(body, "Error"));
        assert_eq!(
            Refusal::new(501, &HeaderMap::new(), body).to_string(),
            "NotImplemented: KMS is not configured"
        );
        for other in ["", "<ErrorDocument/>", "<Result><Error/></Result>", r#"{"key": "<Error>"}"#] {
            assert!(!has_root(other.as_bytes(), "Error"), "{other}");
        }
    }
}
