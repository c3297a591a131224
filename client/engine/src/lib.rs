//! What keeps a directory and a space the same: hears the server, looks at the disk, decides with
//! [`holdfast_client_sync`], and carries it out on both sides.
//!
//! It is pure: disk, clock and threads are a [`System`](system::System), what it remembers is in a [`Database`](sql::Database),
//! the network is a [`Server`](server::Server), and a [`Driver`](driver::Driver) has it work. It may be stopped at any moment.

pub mod chunks;
mod databases;
pub mod delta;
pub mod disk;
pub mod download;
pub mod driver;
pub mod engine;
pub mod error;
mod git;
pub mod ignored;
mod look;
pub mod names;
mod partial;
pub mod prefetch;
pub mod question;
mod runs;
mod scan;
pub mod server;
pub mod sql;
pub mod staging;
pub mod state;
pub mod store;
pub mod system;

pub use engine::{Dirty, Engine, Keep, Pace, Passed, Root, strategy};
