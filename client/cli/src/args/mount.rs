//! The commands for mounts. The doc comments in this file are help text.

use super::examples;
use clap::Subcommand;
use std::path::PathBuf;

/// A smaller cache could not hold the chunks that a few readers need at once.
const CACHE_BYTES_MIN: u64 = 16 << 20;

#[derive(Debug, Subcommand)]
pub enum MountCommand {
    /// Show your files in a read-only folder that downloads them on demand (Linux); or list the mounts
    #[command(after_help = examples::MOUNT)]
    Mount {
        /// Empty local folder; created if it does not exist. Without it, the mounts are listed
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: Option<PathBuf>,
        /// Space, folder of a space, or shared folder. Defaults to all spaces and shares, each as a folder
        #[arg(value_name = "SPACE[/FOLDER]")]
        space: Option<String>,
        /// Disk space for downloaded and pinned files, at least 16MiB. Defaults to the remembered size, or to 10GiB
        #[arg(long, requires = "directory", value_name = "SIZE", value_parser = cache_size)]
        cache_size: Option<u64>,
        /// Serve the mount in this process until it is stopped
        #[arg(long, requires = "directory")]
        foreground: bool,
        /// Print the list as JSON
        #[arg(long, conflicts_with = "directory")]
        json: bool,
    },
    /// Remove a mount with its cache and its pins; the files stay on the server
    Unmount {
        /// Mounted folder
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: PathBuf,
        /// Unmount even if programs are using it; their reads then fail
        #[arg(long)]
        force: bool,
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
    /// Show whether files in a mount are online, cached or pinned
    #[command(after_help = examples::STATE)]
    State {
        /// Files or folders in a mount
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

fn cache_size(text: &str) -> Result<u64, String> {
    match holdfast_core::size::parse(text, 1)? {
        bytes if bytes < CACHE_BYTES_MIN => Err("the cache needs at least 16MiB".to_owned()),
        bytes => Ok(bytes),
    }
}
