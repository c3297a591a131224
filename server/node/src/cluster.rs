//! A host of a cluster: its identity, the roles that it runs.

pub mod disk_map;
pub mod formation;
pub mod found;
pub mod history;
mod opener;
pub(crate) mod ports;
mod renewal;
mod roles;
mod storage;
mod watch;
mod web;

pub use disk_map::DEVICES_MAX;
pub use ports::Ports;
pub use roles::run;
