//! The subcommands of `hf sync`. The doc comments in this file are help text.

use super::{STRATEGIES, examples};
use clap::Subcommand;
use holdfast_client_api::limits::Rate;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub enum SyncCommand {
    /// Start syncing a local folder with a space, merging the files on both sides
    #[command(after_help = examples::SYNC_ADD)]
    Add {
        /// Space, folder of a space, or shared folder (see "hf spaces")
        #[arg(value_name = "SPACE[/FOLDER]")]
        space: String,
        /// Local folder; created if it does not exist
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: PathBuf,
        /// Override the space's conflict strategy for this folder: keep a conflicted copy, let the last
        /// writer win, or wait for "hf conflicts resolve"
        #[arg(long, value_parser = STRATEGIES, value_name = "STRATEGY")]
        conflicts: Option<String>,
        /// Do not download this folder, given as a path in the space. Can be repeated
        #[arg(long, value_name = "FOLDER")]
        without: Vec<String>,
    },
    /// Stop syncing a folder and keep its files on both sides
    Remove {
        /// Synced folder
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: PathBuf,
    },
    /// Move a synced folder, or tell hf where you have moved it
    #[command(after_help = examples::SYNC_MOVE)]
    Move {
        /// Synced folder, as "hf status" lists it
        #[arg(value_name = "LOCAL_FOLDER")]
        from: PathBuf,
        /// Its new path
        #[arg(value_name = "NEW_FOLDER")]
        to: PathBuf,
    },
    /// Show the state of each synced folder and the files that cannot be synced
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List ignored files and the pattern that matches each
    Ignored {
        /// Synced folder, or a folder inside one
        #[arg(default_value = ".", value_name = "LOCAL_FOLDER")]
        directory: PathBuf,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Wait until all folders are in sync and all mounts have uploaded their changes; fail if a file cannot be synced
    Wait {
        /// Fail after this many seconds
        #[arg(long, default_value_t = 3600, value_name = "SECONDS")]
        timeout: u64,
    },
    /// Remove a folder from this computer and keep it on the server
    Unselect {
        /// Folder inside a synced folder
        #[arg(value_name = "LOCAL_FOLDER")]
        folder: PathBuf,
    },
    /// Download an unselected folder and sync it again
    Select {
        /// Path that the folder will have inside the synced folder
        #[arg(value_name = "LOCAL_FOLDER")]
        folder: PathBuf,
    },
    /// Set or show the bandwidth limits
    #[command(after_help = examples::SYNC_LIMIT)]
    Limit {
        /// Upload limit in bytes per second (500K, 2M), or "none"
        #[arg(long, value_name = "RATE")]
        up: Option<Rate>,
        /// Download limit in bytes per second (500K, 2M), or "none"
        #[arg(long, value_name = "RATE")]
        down: Option<Rate>,
    },
    /// Pause syncing of one folder, or of all folders and mounts
    Pause {
        /// Synced folder. Defaults to all
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: Option<PathBuf>,
    },
    /// Resume syncing of one folder, or of all folders and mounts
    Resume {
        /// Synced folder. Defaults to all
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: Option<PathBuf>,
    },
    /// Confirm a mass deletion or changes made without access, or cancel with --undo
    #[command(after_help = examples::SYNC_CONFIRM)]
    Confirm {
        /// Synced folder; required if more than one is waiting for confirmation
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: Option<PathBuf>,
        /// Cancel the deletion or the changes, and restore the files from the side that still has them
        #[arg(long)]
        undo: bool,
    },
}
