//! Several raft groups in one cluster. [ADR 0024](../../../docs/adr/0024-partitions.md) has the design.

mod client;
mod keeper;
mod local;
mod overview;
pub(crate) mod wire;

pub use client::RemoteMeta;
pub use keeper::DirectoryKeeper;
pub use local::{PartitionMembers, found_partition, partition_dir};
pub use overview::{ChangeCursors, Survey};
