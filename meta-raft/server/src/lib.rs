//! The metadata service of one member: consensus and state on RocksDB, driven by one thread.
//!
//! Requests that arrive while the log is being synced wait together and share the next fsync. State writes ride on the
//! log's: both families share RocksDB's write-ahead log, so that the state on the disk is always a prefix of what the log
//! says, and a restart applies the rest again.

pub mod audit_log;
mod backfill;
mod beats;
mod callers;
mod changes;
mod clocks;
mod collector;
mod conditions;
pub mod delivery;
mod disk_space;
mod driver;
mod gate;
mod health_delta;
mod history;
mod instances;
mod meta;
mod metrics;
mod node;
mod paced;
mod partitions;
mod permissions;
mod progress;
mod proposals;
mod reads;
mod remote;
mod reply;
mod restore;
mod retention;
mod room;
mod service;
mod snapshots;
mod steward;
mod store;
mod watermark;

pub use beats::Beats;
pub use callers::check_caller;
pub use changes::BucketChange;
pub use collector::{Collector, CollectorConfig};
pub use disk_space::{disk_spaces, disks_of_devices};
pub use driver::{GroupStatus, NoPeers, Peers};
pub use history::{Compared, START, Trust};
pub use meta::Meta;
pub use metrics::MetaMetrics;
pub use node::{MetaHandle, MetaNode};
pub use partitions::{
    ChangeCursors, DirectoryKeeper, PartitionMembers, RemoteMeta, Survey, found_partition, partition_dir,
};
pub use progress::Progress;
pub use remote::{GroupClient, in_background};
pub use reply::Reply;
pub use restore::{Restore, survive};
pub use room::Room;
pub use service::{MetaService, NetPeers};
pub use steward::{PartitionSteward, Steward, StewardConfig};

use holdfast_core::{history::LogPosition, kv::KvError};
use holdfast_kv::Tuning;
pub use holdfast_meta_raft_pump::LoggedEntry;
pub use holdfast_meta_raft_pump::MemberId;
use holdfast_meta_raft_pump::{LogError, PumpError};
use std::path::PathBuf;
use thiserror::Error;

/// Where the metadata is and what it may use.
#[derive(Debug, Clone)]
pub struct MetaConfig {
    pub dir: PathBuf,
    pub tuning: Tuning,
    /// Bytes of the raft log that are kept for members that are away. `None` for a share of the disk.
    pub log_bytes: Option<u64>,
    pub member: MemberId,
    /// A fresh store is a group of its own, instead of waiting to be let into one.
    pub founds: bool,
    /// Names this life of the process; random.
    pub boot: [u8; 16],
    /// See [`MetaHandle::set_floor`].
    pub floor: LogPosition,
}

impl MetaConfig {
    /// Sizes for a member that shares its host: memory stays bounded at any number of objects.
    pub fn new(dir: PathBuf, member: MemberId, founds: bool, boot: [u8; 16]) -> Self {
        let tuning = Tuning {
            block_cache_bytes: 64 << 20,
            memtable_bytes: 16 << 20,
            // Half of a terabyte in table files of 64 MiB. RocksDB lowers it to the process's limit.
            open_files: 8192,
            background_jobs: std::thread::available_parallelism()
                .map_or(2, |cores| cores.get() / 4)
                .clamp(2, 8) as i32,
        };
        Self { dir, tuning, log_bytes: None, member, founds, boot, floor: LogPosition::default() }
    }
}

/// The metadata service cannot serve.
#[derive(Debug, Error)]
pub enum MetaError {
    #[error(
        "the metadata store is damaged or unreadable: {0}. Nothing was changed. If the disk is full or at fault, \
         free space or repair it, and start again. Otherwise remove this member and let it join again with an empty \
         directory. Do not restore an older copy, which would lose acknowledged changes. If it is the \
         only member, see \"holdfast recover\""
    )]
    Store(#[from] KvError),
    #[error("the metadata has cluster version {0}, which this binary does not support: upgrade it")]
    Version(u32),
    #[error("the metadata log cannot be used: {0}")]
    Log(#[from] LogError),
    #[error("the metadata log cannot be used: {0}")]
    Pump(#[from] PumpError),
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: std::io::Error },
    #[error("the metadata service is overloaded: try again")]
    Busy,
    #[error("the metadata service has stopped")]
    Stopped,
    #[error("this member is not the metadata leader")]
    NotLeader(Option<MemberId>),
    #[error("the metadata leader changed: the request may or may not have been applied")]
    LostLeadership,
    #[error("cannot fetch a metadata snapshot: {0}")]
    Snapshot(String),
    #[error("the metadata cannot be reached: {0}")]
    Unreachable(String),
    #[error("the metadata service refused the request: {0}")]
    Refused(String),
}

impl MetaError {
    /// Whether the same may work in a moment: nothing here is damaged.
    pub fn is_passing(&self) -> bool {
        match self {
            Self::Busy
            | Self::NotLeader(_)
            | Self::LostLeadership
            | Self::Snapshot(_)
            | Self::Unreachable(_) => true,
            Self::Store(_)
            | Self::Log(_)
            | Self::Pump(_)
            | Self::Io { .. }
            | Self::Version(_)
            | Self::Stopped
            | Self::Refused(_) => false,
        }
    }
}

impl From<holdfast_meta_raft_router::Contended> for MetaError {
    fn from(_: holdfast_meta_raft_router::Contended) -> Self {
        Self::Busy
    }
}
