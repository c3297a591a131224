//! See [`crate::history`].

use super::Record;
use holdfast_core::{codec, history::Mark, kv::KvError};
use serde::{Deserialize, Serialize};

/// The last change of the state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The number of recoveries. Only the root partition counts them.
    pub epoch: u64,
    pub mark: Mark,
}
record!(Head, "the head of the metadata's history");

/// The last change of an earlier branch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BranchEnd(pub Mark);
record!(BranchEnd, "a branch of the metadata's history");
