//! The parts of the `holdfast` command that depend on nothing else in the binary: `migrate`, units, and the examples in the help.

pub mod backup;
pub mod examples;
pub mod kms;
pub mod mail;
pub mod migrate;
pub mod partition;
pub mod people;
pub mod search;
pub mod units;
