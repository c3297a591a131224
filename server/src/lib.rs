//! What an operator writes and is shown: the command line, configurations, keys, and a cluster's state and figures.
//!
//! All that runs a system is in the binary.

pub mod args;
pub mod config;
pub mod credentials;
pub mod figures;
pub mod health;
pub mod model;
