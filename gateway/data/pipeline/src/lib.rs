//! The chunk pipeline: turns byte streams into durable, deduplicated, erasure-coded chunks, and reads them back.
//!
//! [`Engine::ingest`] stores a body and [`Engine::content`] reads a version. The pipeline knows nothing of users,
//! policies or protocols.

mod ahead;
pub mod digest;
mod download;
pub mod engine;
mod fallback;
mod known;
mod latency;
mod location_batch;
mod md5_lanes;
pub mod metrics;
pub mod pack_io;
mod pack_run;
mod packer;
pub mod placement;
mod read_cache;
mod rebuild;
mod spool;
mod transfer;
pub mod upload;

pub use engine::{Engine, EngineConfig, EngineError};
pub use fallback::{BackupCopy, BackupMode, BackupSource, REFILL_AT_ONCE};
pub use metrics::GatewayMetrics;
pub use placement::{DeviceSlots, Placement};
pub use read_cache::ReadCacheConfig;
pub use spool::{Spool, Spooled};
pub use transfer::SegmentSource;

/// A boxed future on the read path. It is `Sync` because the body of an S3 response must be.
///
/// Large futures are boxed, here or with `#[boxed]`, so that they are compiled once instead of in every crate that awaits them.
pub type ReadFuture<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + Sync + 'a>>;
