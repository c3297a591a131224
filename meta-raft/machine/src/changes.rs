//! What an entry changed, for those who follow changes instead of reading everything again.

use crate::{
    ask::Topology,
    keys::{self, LinkKey, Table},
};
use holdfast_core::{codec, ids::BucketId, kv::Batch};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The tables that a [`Topology`] is read from.
const TOPOLOGY: [Table; 7] =
    [Table::Pool, Table::Pg, Table::Device, Table::Host, Table::ClassPool, Table::DeviceClass, Table::Layout];

/// Tables whose keys begin with a bucket's id.
const CONFIGURATION: [Table; 2] = [Table::Bucket, Table::BucketConfig];
const CONTENT: [Table; 4] = [Table::BucketUsage, Table::Version, Table::Extra, Table::Share];

/// What a batch of writes touches.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Touched {
    pub topology: bool,
    /// Buckets that were created, configured or deleted.
    pub configured: BTreeSet<BucketId>,
    /// Those, and buckets whose versions, uploads, journal or shares changed.
    pub changed: BTreeSet<BucketId>,
}

impl Touched {
    pub fn by(batch: &Batch) -> Self {
        let mut touched = Self::default();
        for (key, _) in batch.iter() {
            let is_in = |tables: &[Table]| tables.iter().any(|table| keys::is_in(*table, key));
            touched.topology |= is_in(&TOPOLOGY);
            if is_in(&CONFIGURATION) {
                touched.configured.extend(keys::leading_bucket(key));
            }
            let is_file_share =
                is_in(&[Table::Link]) && matches!(keys::parse_link(key), Some((_, LinkKey::FileShare(_))));
            if is_in(&CONFIGURATION) || is_in(&CONTENT) || is_file_share {
                touched.changed.extend(keys::leading_bucket(key));
            }
        }
        touched
    }
}

/// A position in one member's record of changes. This is a wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ChangeCursor {
    /// Names the record, which a restart or a snapshot begins anew. The default names none.
    pub run: u64,
    pub index: u64,
}

/// The buckets that changed after a cursor. This is a wire format.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BucketChanges {
    pub cursor: ChangeCursor,
    /// `None` if the member cannot tell, so any bucket may have changed.
    pub buckets: Option<Vec<BucketId>>,
}

/// Identifies a topology by its content.
pub type TopologyDigest = [u8; 32];

pub fn digest(topology: &Topology) -> TopologyDigest {
    *blake3::hash(&codec::encode(topology)).as_bytes()
}
