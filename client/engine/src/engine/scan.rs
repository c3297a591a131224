//! Finds what has changed in the local folder.

pub(super) mod age;
pub(super) mod dirty;
pub(super) mod ignoring;
pub(super) mod looking;
