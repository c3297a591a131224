//! Reads what the server has.

pub(super) mod answers;
pub(super) mod hear;
pub(super) mod history;
pub(super) mod renamed;
