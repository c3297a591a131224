//! The conditions under which a version is removed permanently.

use holdfast_core::ids::VersionId;
use serde::{Deserialize, Serialize};

/// What a version must be to be removed for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Default)]
pub enum Demand {
    #[default]
    None,
    /// This one, and another has taken its place.
    Noncurrent(VersionId),
    /// This delete marker, and nothing is under it.
    LastMarker(VersionId),
    /// What its key names now: a rule gives it up.
    Current,
    /// This one, as long as what it is of is deleted by this marker.
    Deleted(VersionId, VersionId),
}
