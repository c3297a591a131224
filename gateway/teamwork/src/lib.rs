//! Working together on files: comments, favourites, recent files, who has access, and finding people.

pub mod password_reset;
pub mod profile;
pub mod suggestions;
