//! Starts the hosts of a cluster for the end-to-end tests, the fault injection and the benchmarks.

pub mod clock;
mod host;
pub mod process;

pub use host::{Host, root_key};

pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;
