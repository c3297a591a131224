//! The backup to a second site: uploads packs and metadata to an S3 store or a directory, and reads them back.
//!
//! Every storage host runs a [`Shipper`] for the packs of its placement groups. The metadata leader runs the [`Coordinator`],
//! which ships the metadata, writes checkpoints, deletes expired objects and verifies the target. The format and the
//! decisions are in `holdfast_meta_raft_archive::backup`.

mod catalog;
mod coordinator;
mod error;
mod fallback;
mod hand_over;
mod history;
mod marks;
mod pacer;
mod pack_listing;
mod problems;
mod prune;
mod recovery;
mod replay;
mod repository;
pub mod restore;
pub mod revocations;
mod scratch;
mod shipper;
mod snapshot;
mod standby;
pub mod store;
mod verify;

pub use catalog::{Catalog, show_time};
pub use coordinator::Coordinator;
pub use error::BackupError;
pub use fallback::{Fallback, is_refilled};
pub use pack_listing::PackCheck;
pub use recovery::{LostPart, Origin, Part, Recovery, Wanted, Workspace};
pub use repository::{Packs, Repository};
pub use scratch::{SCRATCH_DIR, Scratch};
pub use shipper::Shipper;
pub use standby::{Standby, StandbyState};
