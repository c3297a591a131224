//! The gateway's pages for browsers: today, the pages and downloads of public links.

mod links;

pub use links::{Links, Overloaded};
