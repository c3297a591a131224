//! File properties that S3 has no place for: modification time, executable bit, link type and checksum.

use crate::checksum::Checksum;
use holdfast_meta_raft_machine::records::{ENCRYPTION, Extra, FILE};
use serde::{Deserialize, Deserializer, Serialize};

/// The properties of a file. They are stored as one JSON document with the version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Properties {
    /// The modification time on the device, in nanoseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtime_ns: Option<i64>,
    #[serde(default)]
    pub executable: bool,
    /// The file is a symbolic link, and its bytes are the target.
    #[serde(default)]
    pub link: bool,
    /// The checksum that the writer sent, if the server verified it. Encrypted content has none.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "checksum_or_none")]
    pub checksum: Option<Checksum>,
}

/// A damaged or unknown checksum must not discard the other properties.
fn checksum_or_none<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Checksum>, D::Error> {
    Ok(serde_json::Value::deserialize(deserializer)?.as_str().and_then(Checksum::parse))
}

impl Properties {
    /// Parses the stored document. A missing or damaged one gives the defaults.
    pub fn parse(document: Option<&str>) -> Self {
        document.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    pub fn to_document(self) -> Option<String> {
        serde_json::to_string(&self).ok()
    }
}

/// The document for a copy of a file: it drops the time and keeps the rest.
pub fn of_copy(document: &str) -> Option<String> {
    let properties = Properties { mtime_ns: None, ..Properties::parse(Some(document)) };
    properties.to_document().filter(|_| properties != Properties::default())
}

/// The document for a file that has grown: it drops the time and the checksum.
pub fn of_appended(document: &str) -> Option<String> {
    of_copy(&Properties { checksum: None, ..Properties::parse(Some(document)) }.to_document()?)
}

/// Removes the checksum from an encrypted version, because it would identify the plaintext.
pub(crate) fn remove_checksum_if_encrypted(extra: &mut Extra) {
    if !extra.documents.contains_key(ENCRYPTION) {
        return;
    }
    let mut properties = Properties::parse(extra.documents.get(FILE).map(String::as_str));
    if properties.checksum.take().is_some() {
        extra.documents.extend(properties.to_document().map(|text| (FILE.to_owned(), text)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_checksum_keeps_the_other_properties() {
        let expected = Properties { mtime_ns: Some(7), executable: true, ..Properties::default() };
        for damaged in [r#""SHA1:00""#, r#""SHA9:00""#, "3", "null", r#"{"a":[]}"#] {
            let document = format!(r#"{{"checksum":{damaged},"mtime_ns":7,"executable":true}}"#);
            assert_eq!(Properties::parse(Some(&document)), expected, "{damaged}");
        }
    }

    #[test]
    fn the_document_has_a_checksum_only_if_the_file_has_one() {
        let plain = Properties::default().to_document();
        assert_eq!(plain.as_deref(), Some(r#"{"executable":false,"link":false}"#));
        let properties = Properties { checksum: Some(Checksum::Sha1([1; 20])), ..Properties::default() };
        assert_eq!(Properties::parse(properties.to_document().as_deref()), properties);
    }
}
