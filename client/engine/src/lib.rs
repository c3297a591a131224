//! What keeps a directory and a space the same: hears the server, looks at the disk, decides with
//! [`holdfast_client_sync`], and carries it out on both sides.
//!
//! It works over any [`System`](system::System) and any [`Server`](server::Server), has no thread and no timer of its own,
//! and may be stopped at any moment.

pub mod chunks;
mod databases;
pub mod disk;
pub mod download;
pub mod engine;
pub mod error;
pub mod ignored;
#[cfg(target_os = "linux")]
pub mod linux;
mod look;
pub mod names;
mod partial;
mod runs;
mod scan;
pub mod server;
pub mod staging;
pub mod state;
pub mod store;
pub mod system;

pub use engine::{Dirty, Engine, Keep, Pace, Passed, Root, strategy};
