//! The metadata's archive: what it looks like in the pool.
//!
//! The archive is a whole state, cut into pieces, and the raft entries behind it, in pieces too. Each piece is one pack of
//! the pool, so that it is as durable as the data, and is looked after by the same repair, scrub and rebalancing. A
//! piece's pack has a name that follows from the archive's key, its stream and its number ([`ArchiveKey::name`]): whoever has
//! the key finds all pieces on the devices without the metadata. Where to begin stands in the [`Root`], a file on every
//! device.
//!
//! Everything is sealed with AES-256-GCM under the archive's key. The key itself is sealed under the operators' recovery key,
//! which the cluster does not have: devices that are stolen say nothing.
//!
//! [`backup`] has the format and the decisions of the backup to a second site, which uses the same pieces.
//!
//! This crate decides nothing about time, and draws no random numbers: nonces and names of streams come from outside.

pub mod backup;
mod key;
mod piece;
mod root;

pub use key::{ArchiveKey, Nonce, RecoveryKey, SealError, StreamId};
pub use piece::{ATTEMPTS, LoggedEntry, Piece};
pub use root::{Contents, Origin, Root, RootVersion};

pub use holdfast_meta_raft_machine::records::{ARCHIVE_BUCKET as BUCKET, ARCHIVE_DOMAIN as DOMAIN};
