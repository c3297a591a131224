//! The command line. The doc comments in this file are the text of `hf --help`.

mod examples;

use crate::limits::Rate;
use clap::{Parser, Subcommand, ValueEnum};
use holdfast_client_engine::Keep;
use std::path::PathBuf;

/// The conflict strategies that `--conflicts` accepts.
const STRATEGIES: [&str; 3] = ["copy", "last-writer", "manual"];

/// Sync, copy, restore and share files on a Holdfast server
#[derive(Debug, Parser)]
#[command(name = "hf", version = VERSION.as_str(), max_term_width = 100, after_help = examples::HF)]
pub struct Args {
    #[command(subcommand)]
    pub command: AnyCommand,
}

#[derive(Debug, Subcommand)]
pub enum AnyCommand {
    #[command(flatten)]
    Client(Command),
    #[command(flatten)]
    Tool(crate::tools::ToolCommand),
}

/// `make dist` sets the commit.
static VERSION: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| {
    format!(
        "{} ({})",
        env!("CARGO_PKG_VERSION"),
        option_env!("HOLDFAST_COMMIT").unwrap_or("built from source")
    )
});

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Log in to a server and register this computer as one of your devices
    #[command(after_help = examples::LOGIN)]
    Login {
        /// URL of the web app, to sign in with a browser; or the server's sync address as HOST:PORT
        #[arg(value_name = "SERVER")]
        server: String,
        /// Your user name on the server; needed with a sync address
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
        /// Read the password from standard input instead of asking for it
        #[arg(long)]
        password_stdin: bool,
        /// Log in with a pairing code from standard input (see "hf devices code")
        #[arg(long, conflicts_with = "password_stdin")]
        code_stdin: bool,
        /// Name of this device, also used in the names of conflicted copies. Defaults to the host name
        #[arg(long, value_name = "NAME")]
        device: Option<String>,
        /// Certificate fingerprint that the server must have, as it prints it at startup. Without this
        /// option, the first login trusts the server that answers and prints its fingerprint
        #[arg(long, value_name = "HEX")]
        fingerprint: Option<String>,
    },
    /// List, create or delete spaces
    #[command(after_help = examples::SPACES)]
    Spaces {
        #[command(subcommand)]
        command: Option<SpacesCommand>,
    },
    /// Manage synced folders
    #[command(subcommand, after_help = examples::SYNC)]
    Sync(SyncCommand),
    /// Run the sync daemon in the foreground
    Daemon,
    /// List the files in a space or folder on the server
    #[command(after_help = examples::LS)]
    Ls {
        /// Space, folder or file to list
        #[arg(value_name = "SPACE[/PATH]")]
        place: String,
    },
    /// Print a file from the server to standard output
    Cat {
        /// File to print
        #[arg(value_name = "SPACE/PATH")]
        place: String,
    },
    /// Upload, download or copy files
    #[command(after_help = examples::CP)]
    Cp {
        /// Local path, SPACE:PATH, or - for standard input
        #[arg(value_name = "SOURCE")]
        from: String,
        /// Local path, SPACE:PATH, or - for standard output. End SPACE:PATH with / to copy into a folder
        #[arg(value_name = "DESTINATION")]
        to: String,
        /// Copy a folder and its contents
        #[arg(short, long)]
        recursive: bool,
    },
    /// Move or rename a file or folder within its space
    #[command(after_help = examples::MV)]
    Mv {
        /// File or folder to move, as SPACE/PATH
        #[arg(value_name = "SOURCE")]
        from: String,
        /// New path in the same space, as SPACE/PATH. End it with / to move into a folder
        #[arg(value_name = "DESTINATION")]
        to: String,
    },
    /// Delete a file or folder on the server
    #[command(after_help = examples::RM)]
    Rm {
        /// File or empty folder to delete
        #[arg(value_name = "SPACE/PATH")]
        place: String,
        /// Delete a folder and its contents
        #[arg(short, long)]
        recursive: bool,
    },
    /// List the versions of a file, or label one to keep it
    #[command(after_help = examples::VERSIONS)]
    Versions {
        /// File on the server
        #[arg(value_name = "SPACE/PATH")]
        place: String,
        /// Version to label with --name
        #[arg(long, requires = "name", value_name = "NUMBER")]
        version: Option<u64>,
        /// Label the version so that it is never pruned; an empty label removes the label
        #[arg(long, requires = "version", value_name = "LABEL")]
        name: Option<String>,
        /// Also list versions beyond the space's limit that have not been pruned yet
        #[arg(long, conflicts_with = "name")]
        all: bool,
    },
    /// Restore a deleted file, an earlier version, or a folder as it was at a given time
    #[command(after_help = examples::RESTORE)]
    Restore {
        /// File to restore; with --at, also a folder or a whole space
        #[arg(value_name = "SPACE[/PATH]")]
        place: String,
        /// Time to go back to: a UTC timestamp (2026-11-23T10:00:00Z) or an age (90m, 2d)
        #[arg(long, conflicts_with = "version", value_name = "TIME")]
        at: Option<String>,
        /// Version to restore, from "hf versions". For a deleted file, defaults to its last version
        #[arg(long, value_name = "NUMBER")]
        version: Option<u64>,
    },
    /// List the deleted files of a space, or empty its trash
    #[command(after_help = examples::TRASH)]
    Trash {
        /// Name of the space
        space: String,
        /// Permanently remove all deleted files and their versions. This cannot be undone
        #[arg(long)]
        empty: bool,
    },
    /// Share a space or folder with another user
    #[command(after_help = examples::SHARE)]
    Share {
        /// Space or folder to share
        #[arg(value_name = "SPACE[/FOLDER]")]
        place: String,
        /// User to share it with
        user: String,
        /// Access to grant: a viewer can read, an editor can also write and delete
        #[arg(long, value_parser = ["viewer", "editor"])]
        role: String,
    },
    /// Stop sharing a space or folder with a user
    Unshare {
        /// Shared space or folder
        #[arg(value_name = "SPACE[/FOLDER]")]
        place: String,
        /// User who loses access
        user: String,
    },
    /// List the shares of a space
    Shares {
        /// Name of the space
        space: String,
    },
    /// Manage public download links
    #[command(subcommand, after_help = examples::LINK)]
    Link(LinkCommand),
    /// List or resolve sync conflicts
    #[command(after_help = examples::CONFLICTS)]
    Conflicts {
        #[command(subcommand)]
        command: Option<ConflictsCommand>,
    },
    /// List, pair or revoke your devices
    #[command(after_help = examples::DEVICES)]
    Devices {
        #[command(subcommand)]
        command: Option<DevicesCommand>,
    },
}

#[derive(Debug, Subcommand)]
pub enum SpacesCommand {
    /// Create a space
    #[command(after_help = examples::SPACES_CREATE)]
    Create(CreateSpace),
    /// Permanently delete a space, its trash and all versions
    Delete {
        /// Name of the space
        name: String,
        /// Delete the space even if it contains files. This cannot be undone
        #[arg(long)]
        with_files: bool,
    },
}

#[derive(Debug, clap::Args)]
pub struct CreateSpace {
    /// Name of the space, unique on the server: 3 to 63 lowercase letters, digits, hyphens and dots
    pub name: String,
    /// Number of versions to keep of each file (1 to 10000)
    #[arg(long, default_value_t = 30, value_name = "COUNT")]
    pub versions: u32,
    /// Also remove old versions and deleted files this many days after they were replaced or deleted
    #[arg(long)]
    pub days: Option<u32>,
    /// When a file has too many versions, first prune those saved less than this far apart (at most
    /// 3600). With 0, prune the oldest
    #[arg(long, default_value_t = 60, value_name = "SECONDS")]
    pub spacing: u32,
    /// Encrypt the files on the server's disks, with a key that the server holds
    #[arg(long)]
    pub encrypted: bool,
    /// What to do when two devices change the same file: keep a conflicted copy, let the last writer
    /// win, or wait for "hf conflicts resolve"
    #[arg(long, default_value = "copy", value_parser = STRATEGIES, value_name = "STRATEGY")]
    pub conflicts: String,
}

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
    },
    /// Wait until all folders are in sync; fail if a file cannot be synced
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
    /// Pause syncing of all folders
    Pause,
    /// Resume syncing of all folders
    Resume,
    /// Confirm a pending mass deletion, or cancel it with --undo
    #[command(after_help = examples::SYNC_CONFIRM)]
    Confirm {
        /// Synced folder; required if more than one is waiting for confirmation
        #[arg(value_name = "LOCAL_FOLDER")]
        directory: Option<PathBuf>,
        /// Cancel the deletion and restore the missing files from the side that still has them
        #[arg(long)]
        undo: bool,
    },
}

#[derive(Debug, Subcommand)]
pub enum LinkCommand {
    /// Create a public link and print its URL, which cannot be shown again
    #[command(after_help = examples::LINK_CREATE)]
    Create {
        /// File, folder or space to link to
        #[arg(value_name = "SPACE[/PATH]")]
        place: String,
        /// Protect the link with a password, read from the terminal or standard input
        #[arg(long)]
        password: bool,
        /// Make the link expire after this long (30m, 12h, 7d)
        #[arg(long, value_name = "DURATION")]
        expires: Option<humantime::Duration>,
        /// Allow at most this many downloads; each download that starts counts
        #[arg(long, value_name = "COUNT")]
        max_downloads: Option<u64>,
    },
    /// List the links of a space
    List {
        /// Name of the space
        space: String,
    },
    /// Remove a link, so that its URL stops working
    Remove {
        /// Name of the space
        space: String,
        /// ID of the link, from "hf link list"
        #[arg(value_name = "ID")]
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum ConflictsCommand {
    /// Resolve a conflict in a folder that uses the "manual" strategy
    Resolve {
        /// Local path of the file
        file: PathBuf,
        /// Which version to keep
        #[arg(long, value_enum, value_name = "WHICH")]
        keep: Kept,
    },
}

/// The version of a file that resolving a conflict keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kept {
    /// Keep the local file; the server's file becomes an older version
    Mine,
    /// Keep the server's file; the local file goes to .holdfast/trash
    Theirs,
    /// Keep the server's file, and save the local file as a conflicted copy
    Both,
}

impl From<Kept> for Keep {
    fn from(kept: Kept) -> Self {
        match kept {
            Kept::Mine => Self::Mine,
            Kept::Theirs => Self::Theirs,
            Kept::Both => Self::Both,
        }
    }
}

#[derive(Debug, Subcommand)]
pub enum DevicesCommand {
    /// Print a one-time pairing code for "hf login --code-stdin", valid for 15 minutes
    Code,
    /// Revoke a device's access immediately
    Revoke {
        /// ID of the device, or its name if that is unique (see "hf devices")
        device: String,
    },
}
