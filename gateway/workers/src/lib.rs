//! Background work on buckets that the metadata leader runs: event delivery, replication and lifecycle rules.

pub mod journal;
mod lifecycle;
pub mod notify;
pub mod replicate;

pub use lifecycle::Lifecycle;
