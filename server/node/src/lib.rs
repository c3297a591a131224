//! A running host: its roles, the single-host setup, the health monitor, and recovery.

pub mod cluster;
pub mod logging;
mod monitor;
pub mod recover;
pub mod rotation;
pub mod single;
pub mod system;
pub mod traces;
