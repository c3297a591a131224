//! The multipart body and the policy of a browser's POST upload.

mod policy;
mod reading;

pub use policy::Policy;
pub use reading::Form;

use std::collections::BTreeMap;

/// What a form says, by its fields' names in small letters.
pub type Fields = BTreeMap<String, String>;
