//! Finds what has changed in the local folder.

pub(super) mod age;
pub(super) mod dirty;
mod hidden_writes;
pub(super) mod ignoring;
mod looking;
