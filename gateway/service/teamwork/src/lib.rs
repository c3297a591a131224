//! Working together on files: comments, favourites, recent files, who has access, and finding people.

mod comments;
mod details;
mod home;
mod mentions;
mod readers;

pub use comments::{Added, Comment, SavedComment, Thread, open_thread};
pub use details::{Access, Grant, Marks, Reason, access, marks};
pub use home::{
    HomeItem, HomeList, add_favourite, favourite_ids, favourites, recent_files, recent_shares, record_opened,
    remove_favourite,
};
pub use readers::Named;

pub mod follow;
pub mod password_reset;
pub mod profile;
pub mod suggestions;
