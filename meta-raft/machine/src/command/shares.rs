//! Changes of a bucket's shares.

use crate::records::Members;
use holdfast_core::ids::NodeId;
use serde::{Deserialize, Serialize};

/// A `path` that is empty or ends in `/` names a directory's share, and any other a file's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShareChange {
    /// Creates a share, or changes its role and its issuer.
    Issue {
        path: Vec<u8>,
        guest: String,
        writes: bool,
        issuer: String,
    },
    /// Changes the issuer of a share that exists.
    Adopt {
        path: Vec<u8>,
        guest: String,
        issuer: String,
    },
    Remove {
        path: Vec<u8>,
        guest: String,
    },
    /// Prepares a change of owner: removes the shares with `owner`, and records `issuer` in those that `owner` gave.
    HandOver {
        owner: String,
        issuer: String,
    },
    /// Changes the creator of a link that exists.
    AdoptLink {
        id: [u8; 32],
        creator: String,
    },
    /// Sets the members of a [restricted folder](crate::restrictions), or with `None` lifts the restriction.
    Restrict {
        path: Vec<u8>,
        /// The folder that must be at `path`, or in the trash there. With `None`, the folder is created.
        node: Option<NodeId>,
        members: Option<Members>,
    },
    /// Keeps the versions that ended in a restricted folder of another bucket to its members, for a restore into this one.
    RestrictHistory {
        node: NodeId,
        members: Members,
    },
}
