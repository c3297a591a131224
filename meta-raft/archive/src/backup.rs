//! The backup to a second site: its format, and the decisions of its writer and its reader.
//!
//! `docs/formats/backup.md` describes the format. Three invariants hold:
//!
//! 1. Every position of a [`Chain`] is restorable, with all its live packs.
//! 2. Nothing that a retained checkpoint needs is deleted.
//! 3. The reported recovery point is never newer than the real one.

mod name;
mod plan;
mod point;
mod seal;
mod search;
#[cfg(test)]
mod tests;
mod tracker;

pub use name::{
    CHECKPOINTS, COPIES, CheckpointName, FLOORS, GENERATIONS, HISTORY, KEYS, METADATA, Name, PACKS, STANDBYS,
};
pub use plan::{Expiry, is_piece_needed, plan_expiry};
pub use point::{Chain, Point, Position, chains, next_chain};
pub use seal::{
    Envelope, HEAD_BYTES, OVERHEAD, OpenedKeys, decrypt_part, open, open_checkpoint, open_piece, seal,
    seal_checkpoint, seal_piece,
};
pub use search::{Place, Search};
pub use tracker::Tracker;
