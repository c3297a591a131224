//! The result of looking an object up.

use super::Object;
use serde::{Deserialize, Serialize};

/// What a key and a version's name lead to.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum LookedUp {
    #[default]
    NotAsked,
    NoKey,
    NoVersion,
    Found(Box<Object>),
}

impl LookedUp {
    /// The object that was found, unless it is a delete marker.
    pub fn current(&self) -> Option<&Object> {
        if let Self::Found(object) = self {
            Some(&**object).filter(|object| !object.extra.marker)
        } else {
            None
        }
    }
}
