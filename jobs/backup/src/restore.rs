//! Browses the backup, and restores a file, a folder or a bucket into the running site.
//!
//! A member replays the metadata of the chosen time into a scratch directory. The root's leader then copies the files, and
//! fetches only the packs with chunks that the cluster lacks. Its position is in the metadata, so the next leader continues.

mod browser;
mod copy;
mod job;
mod plan;
mod restricted;
mod source;
mod worker;

pub use browser::{BackupEntry, BackupListing, Browser, Opened};
pub use job::{RestoreJob, RestoreState, UnrestoredFile, jobs, update};
pub use plan::{NewRestore, start};
pub use worker::Restorer;
