//! Partitions of the metadata, and how other ids name their partition.
//!
//! Each partition other than the root owns a range of bucket, node, version and placement group numbers. Every number
//! outside those ranges is the root's, so a cluster's existing ids keep their meaning.

use super::{BucketId, DomainId, NodeId, PackId, PgId, PoolId};
use serde::{Deserialize, Serialize};
use std::{fmt, ops::Range};

/// The ranges of counters lie between 2^52, which the root's do not reach, and 2^53, the limit of JavaScript's integers.
const COUNTERS_START: u64 = 1 << 52;
const COUNTER_BITS: u32 = 47;

/// The ranges of placement groups lie in the upper half of a pool's 2^24 numbers.
const GROUPS_START: u32 = 1 << 23;
const GROUP_BITS: u32 = 18;

const DOMAIN_BITS: u32 = 16;

/// A raft group with its own buckets, chunks, packs and placement groups. It is always below [`PartitionId::COUNT`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(try_from = "u8", into = "u8")]
pub struct PartitionId(u8);

impl PartitionId {
    /// The partition that every cluster has. It also holds hosts, devices, identities and the directory of buckets.
    pub const ROOT: Self = Self(0);

    /// The most partitions of one cluster.
    pub const COUNT: usize = 32;

    pub fn new(number: u64) -> Option<Self> {
        (number < Self::COUNT as u64).then_some(Self(number as u8))
    }

    pub fn all() -> impl Iterator<Item = Self> {
        (0..Self::COUNT as u8).map(Self)
    }

    pub fn number(self) -> u32 {
        self.0.into()
    }

    pub fn is_root(self) -> bool {
        self == Self::ROOT
    }

    /// The numbers of the partition's buckets, nodes and versions.
    pub fn counters(self) -> Range<u64> {
        let start = COUNTERS_START + (u64::from(self.0) << COUNTER_BITS);
        if self.is_root() { 0..COUNTERS_START } else { start..start + (1 << COUNTER_BITS) }
    }

    /// The numbers of the partition's placement groups in each pool.
    pub fn groups(self) -> Range<u32> {
        let start = GROUPS_START + (self.number() << GROUP_BITS);
        if self.is_root() { 0..GROUPS_START } else { start..start + (1 << GROUP_BITS) }
    }

    /// The deduplication domain of the partition's chunks in a pool.
    pub fn domain(self, pool: PoolId) -> DomainId {
        DomainId(u64::from(self.0) << DOMAIN_BITS | pool.domain().0)
    }

    fn of_counter(number: u64) -> Self {
        Self::new(number.saturating_sub(COUNTERS_START) >> COUNTER_BITS).unwrap_or(Self::ROOT)
    }
}

impl TryFrom<u8> for PartitionId {
    type Error = &'static str;

    fn try_from(number: u8) -> Result<Self, Self::Error> {
        Self::new(number.into()).ok_or("the partition's number is too large")
    }
}

impl From<PartitionId> for u8 {
    fn from(id: PartitionId) -> Self {
        id.0
    }
}

impl fmt::Display for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl BucketId {
    pub fn partition(self) -> PartitionId {
        PartitionId::of_counter(self.0)
    }
}

impl NodeId {
    /// The partition of any node but [`NodeId::ROOT`], which every bucket has.
    pub fn partition(self) -> PartitionId {
        PartitionId::of_counter(self.0)
    }
}

impl PgId {
    pub fn partition(self) -> PartitionId {
        PartitionId(((self.0 % (2 * GROUPS_START)).saturating_sub(GROUPS_START) >> GROUP_BITS) as u8)
    }
}

impl PackId {
    pub fn partition(self) -> PartitionId {
        self.pg().partition()
    }
}

impl DomainId {
    /// The partition of any domain but the archive's, which every partition has.
    pub fn partition(self) -> PartitionId {
        PartitionId::new(self.0 >> DOMAIN_BITS).unwrap_or(PartitionId::ROOT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_name_their_partition_at_both_ends_of_its_ranges() {
        for partition in PartitionId::all() {
            for number in [partition.counters().start, partition.counters().end - 1] {
                assert_eq!(
                    (BucketId(number).partition(), NodeId(number).partition()),
                    (partition, partition)
                );
                assert!(number < 1 << 53);
            }
            for pool in [PoolId::FIRST, PoolId(u8::MAX)] {
                for group in
                    [partition.groups().start, partition.groups().end - 1].map(|number| pool.group(number))
                {
                    assert_eq!((group.partition(), group.pool()), (partition, pool));
                }
                assert_eq!(
                    (partition.domain(pool).partition(), partition.domain(pool).pool()),
                    (partition, pool)
                );
            }
        }
        assert_eq!(NodeId(u64::MAX).partition(), PartitionId::ROOT);
        assert!(crate::codec::decode::<PartitionId>("an id", &[32]).is_err());
    }
}
