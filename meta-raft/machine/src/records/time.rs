//! The stored part of [trusted time](crate::time).

use super::Record;
use holdfast_core::{codec, kv::KvError};
use serde::{Deserialize, Serialize};

/// Without this record, the accepted time is the stamp of the log's first entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TimeState {
    /// The running time minus the metadata's clock.
    pub offset_ms: i64,
    pub jump: Option<Jump>,
}
record!(TimeState, "the trusted time");

/// A difference between the wall clocks and the running time that has not been accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Jump {
    /// When it began, by the metadata's clock.
    pub since_ms: u64,
    /// The smallest difference since then. It is negative if the wall clocks are behind.
    pub held_ms: i64,
    /// How far the true time can be ahead of the running time.
    pub ahead_ms: u64,
}
