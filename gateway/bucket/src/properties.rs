//! File properties that S3 has no place for: modification time, executable bit and link type.

use serde::{Deserialize, Serialize};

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

/// The document for a copy of a file: it keeps the link type and the executable bit, and drops the time.
pub fn of_copy(document: &str) -> Option<String> {
    let properties = Properties { mtime_ns: None, ..Properties::parse(Some(document)) };
    properties.to_document().filter(|_| properties.executable || properties.link)
}
