//! A host of a cluster: its identity, the roles that it runs.

pub mod disk_map;
pub mod formation;
pub mod found;
pub mod identity;
mod opener;
mod ports;
mod renewal;
mod roles;
mod storage;
mod watch;
mod web;

pub use disk_map::DEVICES_MAX;
pub use ports::Ports;
pub use roles::run;

/// Whether a data directory holds the metadata of a member.
pub fn has_metadata(data: &std::path::Path) -> bool {
    data.join("meta/db/CURRENT").exists()
}
