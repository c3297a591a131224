//! Background work on buckets: event delivery, replication and lifecycle rules.

pub mod journal;
mod lifecycle;
mod lifecycle_schedule;
pub mod notify;
mod pause;
pub mod replicate;

pub use lifecycle::Lifecycle;
