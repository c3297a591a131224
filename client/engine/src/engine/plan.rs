//! Decides what to change on each side, and what needs the user's answer.

pub(super) mod access;
pub(super) mod brake;
pub(super) mod conflicts;
pub(super) mod decide;
pub(super) mod selection;
pub(super) mod sweep;
