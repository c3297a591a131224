//! The names in a space: lookups, listings, changes, saves and locks.

pub(crate) mod change;
pub(crate) mod custom_properties;
pub(crate) mod folder_info;
pub(crate) mod listing;
pub(crate) mod locate;
pub(crate) mod locks;
pub(crate) mod paths;
pub(crate) mod properties;
pub(crate) mod recent_renames;
pub(crate) mod save;
pub(crate) mod space_move;
pub(crate) mod spelling;
pub(crate) mod transfer;
pub(crate) mod undo;
pub(crate) mod walk;
