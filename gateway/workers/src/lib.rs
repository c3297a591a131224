//! Background work on buckets: event delivery, replication, lifecycle rules, and the queue of access log lines.

pub mod access_log;
pub mod journal;
mod lifecycle;
mod lifecycle_schedule;
pub mod notify;
mod pause;
pub mod replicate;

pub use lifecycle::Lifecycle;
