//! The parts of the engine that need a disk or a database, over real ones.
#![cfg(target_os = "linux")]

mod chunks;
mod disk;
mod store;
