//! The buckets that get another name in Holdfast.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maps a bucket's name in the source to its name in Holdfast.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Renames(pub BTreeMap<String, String>);

impl Renames {
    /// The name in Holdfast of a bucket of the source.
    pub fn target<'a>(&'a self, source: &'a str) -> &'a str {
        self.0.get(source).map_or(source, String::as_str)
    }
}
