//! The command line. The doc comments in this file are the text of `hf --help`.

mod computer;
mod examples;
mod mount;
mod search;
mod sync;

use clap::{Parser, Subcommand};
pub use computer::{AutostartCommand, DaemonCommand, LoginOptions, SetupOptions, TrayOptions};
use holdfast_client_desktop::service::{actions::Action, conflicts::Kept};
pub use mount::{MountCommand, MountOptions};
pub use search::SearchOptions;
use std::path::PathBuf;
pub use sync::SyncCommand;

/// The conflict strategies that `--conflicts` accepts.
const STRATEGIES: [&str; 3] = ["copy", "last-writer", "manual"];

const GROUPS: [holdfast_help::Group; 7] = [
    ("Everyday", "setup status state log sync conflicts"),
    ("Get files back", "versions restore trash"),
    ("Files on the server", "ls search cat cp mv mkdir rm spaces"),
    ("Sharing", "share unshare shares decline link"),
    ("Files on demand", "mount unmount pin unpin"),
    ("Account", "login logout whoami passwd devices"),
    ("Desktop and background", "window action tray daemon autostart report"),
];

impl Args {
    /// Parses the process's arguments, or prints help or an error and exits.
    pub fn from_command_line() -> Self {
        let program = holdfast_help::with_groups(<Self as clap::CommandFactory>::command(), &GROUPS);
        <Self as clap::FromArgMatches>::from_arg_matches(&program.get_matches())
            .unwrap_or_else(|error| error.exit())
    }
}

/// Sync, copy, restore and share files on a Holdfast server
#[derive(Debug, Parser)]
#[command(name = "hf", version = VERSION.as_str(), max_term_width = 100, after_help = examples::HF)]
pub struct Args {
    /// Directory for credentials and sync state; overrides HF_HOME
    #[arg(long, value_name = "DIRECTORY")]
    pub home: Option<PathBuf>,
    /// Account to use if this computer has several, as USER, SERVER or USER@SERVER. Defaults to the account of the given local
    /// path, or to the first one
    #[arg(long, value_name = "ACCOUNT")]
    pub account: Option<String>,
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
pub static VERSION: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| {
    format!(
        "{} ({})",
        env!("CARGO_PKG_VERSION"),
        option_env!("HOLDFAST_COMMIT").unwrap_or("built from source")
    )
});

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Log in, choose a folder, and sync it now and whenever you log in to this computer
    #[command(after_help = examples::SETUP)]
    Setup(Box<SetupOptions>),
    /// Show the account, the daemon, and each synced folder and mount
    #[command(after_help = examples::STATUS)]
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List the files that this computer has synced lately
    Log {
        /// Number of entries
        #[arg(short = 'n', long, default_value_t = 30)]
        count: usize,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Log in to a server and register this computer as one of your devices
    #[command(after_help = examples::LOGIN)]
    Login {
        /// URL of the web app, to sign in with a browser; or the server's sync address as HOST:PORT
        #[arg(value_name = "SERVER")]
        server: String,
        #[command(flatten)]
        login: LoginOptions,
    },
    /// Stop syncing and revoke this device; synced files stay, and mounts upload their changes and are removed
    Logout {
        /// Forget the device's key without contacting the server
        #[arg(long)]
        offline: bool,
    },
    /// Show the user, the device, the server and the storage used
    Whoami {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Change your password
    #[command(after_help = examples::PASSWD)]
    Passwd,
    /// List, create, rename or delete spaces
    #[command(after_help = examples::SPACES)]
    Spaces {
        #[command(subcommand)]
        command: Option<SpacesCommand>,
        /// Print the list as JSON
        #[arg(long, global = true)]
        json: bool,
    },
    /// Manage synced folders
    #[command(subcommand, after_help = examples::SYNC)]
    Sync(SyncCommand),
    #[command(flatten)]
    Mounts(MountCommand),
    /// Sync all folders until stopped; or start or stop that in the background
    Daemon {
        #[command(subcommand)]
        command: Option<DaemonCommand>,
    },
    /// Show or set whether hf starts when you log in
    Autostart {
        #[command(subcommand)]
        command: Option<AutostartCommand>,
    },
    /// Show the tray icon and the window, and start the daemon
    Tray(TrayOptions),
    /// Open the window with activity, conflicts and settings in your browser
    Window {
        /// Page to begin with
        #[arg(long, value_enum, default_value_t)]
        page: holdfast_client_desktop::window::Page,
    },
    /// Show whether files in a synced folder are synced, or files in a mount are downloaded
    #[command(after_help = examples::STATE)]
    State {
        /// Files or folders in a synced folder or a mount
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Run an entry of the file manager's menu
    Action {
        /// Entry to run
        #[arg(value_enum)]
        action: Action,
        /// File or folder in a synced folder or a mount; several for keep-offline and free-space
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
    },
    /// Tell a file manager's extension the states of files, on standard input and output
    #[command(hide = true)]
    Service,
    /// Write a bug report with the status and the logs. It names files, and holds no keys or passwords
    Report {
        /// New file to write. Without it, the report is printed
        file: Option<PathBuf>,
    },
    /// List the files in a space or folder on the server
    #[command(after_help = examples::LS)]
    Ls {
        /// Space, folder or file to list. Defaults to the current folder if it is synced, else to your spaces
        #[arg(value_name = "SPACE[/PATH]")]
        place: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Search the names and contents of all files that you may read
    #[command(after_help = examples::SEARCH)]
    Search(SearchOptions),
    /// Print a file from the server to standard output
    Cat {
        /// File to print
        #[arg(value_name = "SPACE/PATH")]
        place: String,
        /// Print this version, from "hf versions"
        #[arg(long, value_name = "NUMBER")]
        version: Option<u64>,
    },
    /// Create a folder on the server, and the missing folders above it
    Mkdir {
        /// Folder to create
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
        /// Print JSON
        #[arg(long, conflicts_with = "name")]
        json: bool,
    },
    /// Restore a deleted file or folder, an earlier version, or a folder as it was at a given time
    #[command(after_help = examples::RESTORE)]
    Restore {
        /// File or folder to restore; with --at, also a whole space
        #[arg(value_name = "SPACE[/PATH]")]
        place: String,
        /// Time to go back to: a local time ("2026-11-23 10:00", "yesterday 18:00"), a timestamp
        /// (2026-11-23T10:00:00Z) or an age (90m, 2d)
        #[arg(long, conflicts_with = "version", value_name = "TIME")]
        at: Option<String>,
        /// Undo only this user's changes since that time, and keep everybody else's
        #[arg(long, requires = "at", conflicts_with = "version", value_name = "USER")]
        by: Option<String>,
        /// With --by, only the changes from this device, as "hf versions" names it
        #[arg(long, requires = "by", conflicts_with = "version", value_name = "NAME")]
        device: Option<String>,
        /// List what --at would change, and change nothing
        #[arg(long, requires = "at", conflicts_with = "version")]
        dry_run: bool,
        /// Version to restore, from "hf versions". For a deleted file, defaults to its last version
        #[arg(long, value_name = "NUMBER")]
        version: Option<u64>,
    },
    /// List, restore or permanently remove the deleted files and folders of a space
    #[command(after_help = examples::TRASH)]
    Trash(TrashOptions),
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
    /// Decline a space or folder that another user has shared with you
    Decline {
        /// Shared space or folder, from "hf spaces"
        #[arg(value_name = "SPACE[/FOLDER]")]
        place: String,
    },
    /// List the shares of a space
    Shares {
        /// Name of the space. Defaults to all of your own
        space: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Manage public download links
    #[command(subcommand, after_help = examples::LINK)]
    Link(LinkCommand),
    /// List or resolve sync conflicts
    #[command(after_help = examples::CONFLICTS)]
    Conflicts {
        #[command(subcommand)]
        command: Option<ConflictsCommand>,
        /// Print the list as JSON
        #[arg(long, global = true)]
        json: bool,
    },
    /// List, pair or revoke your devices
    #[command(after_help = examples::DEVICES)]
    Devices {
        #[command(subcommand)]
        command: Option<DevicesCommand>,
        /// Print the list as JSON
        #[arg(long, global = true)]
        json: bool,
    },
}

#[derive(Debug, Subcommand)]
pub enum SpacesCommand {
    /// List the spaces (the default)
    List,
    /// Create a space
    #[command(after_help = examples::SPACES_CREATE)]
    Create(CreateSpace),
    /// Set the name that people see. Paths, URLs and the bucket keep the space's name
    Rename {
        /// Name of the space
        name: String,
        /// New display name, such as "Marketing Team" (at most 60 characters); an empty one removes it
        display_name: String,
    },
    /// Permanently delete a space, its trash and all versions
    Delete {
        /// Name of the space
        name: String,
        /// Delete the space even if it contains files. Only an administrator can bring it back, within its protection period
        #[arg(long)]
        with_files: bool,
    },
}

#[derive(Debug, clap::Args)]
pub struct TrashOptions {
    /// Name of the space
    pub space: String,
    /// List a deleted folder as one item, with its ID, its size and who deleted it. The default in a terminal
    #[arg(long, group = "action")]
    pub items: bool,
    /// List every deleted file. The default with --json and in a pipe
    #[arg(long, group = "action")]
    pub files: bool,
    /// Restore one item, given by its path or ID
    #[arg(long, group = "action", value_name = "ITEM")]
    pub restore: Option<String>,
    /// Permanently remove one item, given by its path or ID. Only a restore within the protection period brings it back
    #[arg(long, group = "action", value_name = "ITEM")]
    pub purge: Option<String>,
    /// Permanently remove all deleted files and their versions. Only a restore within the protection period brings them back
    #[arg(long, group = "action")]
    pub empty: bool,
    /// Do not ask before removing files from a team's trash
    #[arg(long)]
    pub yes: bool,
    /// Print JSON
    #[arg(long, conflicts_with_all = ["empty", "purge", "restore"])]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct CreateSpace {
    /// Name of the space, unique on the server: 3 to 63 lowercase letters, digits, hyphens and dots
    pub name: String,
    /// Name that people see, such as "Marketing Team" (at most 60 characters)
    #[arg(long, value_name = "TEXT")]
    pub display_name: Option<String>,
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
pub enum LinkCommand {
    /// Create a public link and print its URL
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
        /// Name the link in your list of links; visitors do not see it
        #[arg(long, value_name = "TEXT")]
        label: Option<String>,
    },
    /// List the links of a space
    List {
        /// Name of the space. Defaults to all of your own
        space: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove a link, so that its URL stops working
    Remove {
        /// URL of the link, or the name of its space
        #[arg(value_name = "URL|SPACE")]
        space: String,
        /// With a space: ID of the link, from "hf link list"
        #[arg(value_name = "ID")]
        name: Option<String>,
    },
}

#[derive(Debug, Subcommand)]
pub enum ConflictsCommand {
    /// List the conflicts (the default)
    List,
    /// Choose between a file and its conflicted copy, or between two versions that wait for a decision
    Resolve {
        /// Local path of the file or of its copy
        file: PathBuf,
        /// Which version to keep
        #[arg(long, value_enum, value_name = "WHICH")]
        keep: Kept,
    },
}

#[derive(Debug, Subcommand)]
pub enum DevicesCommand {
    /// List the devices (the default)
    List,
    /// Print a one-time pairing code for "hf login --code-stdin", valid for 15 minutes
    Code,
    /// Revoke a device's access immediately
    Revoke {
        /// ID of the device, or its name if that is unique (see "hf devices")
        device: String,
    },
}
