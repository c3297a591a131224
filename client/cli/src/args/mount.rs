//! The commands for mounts. The doc comments in this file are help text.

use super::examples;
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// A smaller cache could not hold the chunks that a few readers need at once.
const CACHE_BYTES_MIN: u64 = 16 << 20;

#[derive(Debug, Subcommand)]
pub enum MountCommand {
    /// Show your files in a folder that downloads them on demand (Linux); or list the mounts
    #[command(after_help = examples::MOUNT)]
    Mount {
        /// Empty local folder; created if it does not exist. Without it, the mounts are listed
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: Option<PathBuf>,
        /// Space, folder of a space, or shared folder. Defaults to all spaces and shares, each as a folder
        #[arg(value_name = "SPACE[/FOLDER]")]
        space: Option<String>,
        #[command(flatten)]
        options: MountOptions,
        /// Print the list as JSON
        #[arg(long, conflicts_with = "directory")]
        json: bool,
    },
    /// Upload a mount's changes, and remove it with its cache and its pins; the files stay on the server
    #[command(after_help = examples::UNMOUNT)]
    Unmount {
        /// Mounted folder
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: PathBuf,
        /// Unmount even if programs are using it, or changes are not uploaded
        #[arg(long)]
        force: bool,
        /// Treat the path as a state directory whose settings are gone
        #[arg(long, hide = true)]
        leftover: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Download files or folders of a mount and keep them for offline use
    #[command(after_help = examples::PIN)]
    Pin {
        /// Files or folders in a mount
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
    },
    /// Stop keeping files or folders of a mount for offline use
    Unpin {
        /// Pinned files or folders
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
    },
}

#[derive(Debug, Args)]
pub struct MountOptions {
    /// Disk space for downloaded and pinned files, at least 16MiB. Defaults to the remembered size, or to 10GiB
    #[arg(long, requires = "directory", value_name = "SIZE", value_parser = cache_size)]
    pub cache_size: Option<u64>,
    /// Refuse all changes to files
    #[arg(long, requires = "directory", conflicts_with = "read_write")]
    pub read_only: bool,
    /// Turn a remembered --read-only off
    #[arg(long, requires = "directory")]
    pub read_write: bool,
    /// Let other users of this computer use the mount. Needs root, or user_allow_other in /etc/fuse.conf
    #[arg(long, requires = "directory", conflicts_with = "no_allow_other")]
    pub allow_other: bool,
    /// Turn a remembered --allow-other off
    #[arg(long, requires = "directory")]
    pub no_allow_other: bool,
    /// Where the data must be before fsync returns. Defaults to the remembered value, or to local
    #[arg(long, requires = "directory", value_name = "WHERE", value_parser = ["local", "server"])]
    pub fsync: Option<String>,
    /// Serve the mount in this process until it is stopped
    #[arg(long, requires = "directory")]
    pub foreground: bool,
}

fn cache_size(text: &str) -> Result<u64, String> {
    match holdfast_core::size::parse(text, 1)? {
        bytes if bytes < CACHE_BYTES_MIN => Err("the cache needs at least 16MiB".to_owned()),
        bytes => Ok(bytes),
    }
}
