//! The replicated state machine: what the cluster knows, and how commands change it.
//!
//! [`apply`] is a pure function of the state and one raft entry. It reads through a [`View`](holdfast_core::kv::View)
//! and answers a batch of writes, so that state of any size lives in RocksDB and memory stays bounded. Time and ids come
//! with the entry; a rejection is an answer, not an error; nothing here can see a clock, a file or a socket. The same log
//! gives byte-identical state on every member.
//!
//! [`query`] and [`list`] are the questions that gateways ask of the same state.

pub mod activity;
mod apply;
pub mod ask;
pub mod attached;
pub mod audit;
pub mod audit_log;
pub mod backup;
pub mod backup_report;
pub mod buckets;
pub mod cached_view;
pub mod changes;
pub mod cluster_version;
pub mod command;
pub mod expiring;
pub mod file_log;
pub mod health;
pub mod history;
pub mod identities;
mod keys;
pub mod layout;
pub mod list;
pub mod lookups;
pub mod matching;
pub mod moves;
pub mod names;
pub mod node_state;
pub mod nodes;
pub mod partitions;
pub mod people;
pub mod prefetch;
pub mod protection;
pub mod query;
pub mod queues;
pub mod quotas;
pub mod records;
pub mod renames;
pub mod restore;
pub mod restrictions;
pub mod scope;
pub mod search;
pub mod time;
pub mod trash;

pub use apply::{Applied, apply};
pub use cluster_version::CLUSTER_VERSION;
