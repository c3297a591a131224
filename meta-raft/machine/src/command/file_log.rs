//! Changes of the file log.

use crate::records::FileBatch;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileLogChange {
    /// Stores nothing while the log is turned off.
    Append(Vec<FileBatch>),
    /// `None` keeps a setting.
    Configure { enabled: Option<bool>, max_age_ms: Option<u64>, max_bytes: Option<u64> },
}
