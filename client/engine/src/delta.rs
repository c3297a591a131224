//! Transfers only the changed parts of a chunk, in both directions.
//!
//! The server computes block signatures of a range of a stored version. For an upload, that is the old version, and the client
//! sends a delta against it (rsync's algorithm). For a download, it is the new version: the client looks for its blocks in
//! the old file, and fetches the rest (as zsync does). Either way, the result is verified against the chunk's id.

mod bases;
pub mod blocks;
mod down;
mod effort;
mod up;

pub use bases::{Like, bases, same_offsets};
pub use down::{Earlier, Lacking, Patching};
pub use up::{Base, Encoder, may_be_of_delta};
