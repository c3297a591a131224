//! Changes the local folder, and records the results.

pub(super) mod directory_times;
pub(super) mod fetch;
pub(super) mod heirs;
pub(super) mod left;
pub(super) mod local;
pub(super) mod notes;
pub(super) mod read_only;
pub(super) mod times;
pub(super) mod under_way;
