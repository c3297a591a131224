//! A real cluster on one machine, in network namespaces, to which everything is done that happens to clusters.
//!
//! Three metadata members, six storage nodes and two gateways, each with an address of its own, stand in three racks. While
//! clients write, read and compare-and-swap, hosts are killed, paused and lose power, networks cut and made lossy, disks wiped, damaged
//! and filled. Afterwards the history of every register must be linearizable, every acknowledged object must be there, and
//! the cluster must be well again by itself.
//!
//! The lasting faults are wrong clocks, sick disks and a full pool. They run on request, with lifecycle rules and locked versions.
//!
//! [`run_layout`] starts eight hosts or two sites instead, and takes whole hosts and sites away.
//!
//! [`rehearsal`] joins these faults with an upgrade, people and a backup.
//!
//! [`verify`] runs the same workload and checks against an operator's own cluster, and injects no faults.

pub mod client;
mod disk;
pub mod harness;
pub mod history;
mod lab;
mod lasting;
mod layout;
mod load;
mod logs;
mod nemesis;
mod outages;
pub mod paths;
pub mod rehearsal;
mod retention;
mod run;
mod spread;
pub mod verify;
mod workload;

pub use client::Client;
pub use lab::{Lab, can_run, cut_power};
pub use layout::Layout;
pub use run::{CONFLICT_ADVICE, Plan, Report, fault_names, run, run_layout};
