//! The version, and the commands for packages and containers.

use clap::Subcommand;
use std::{net::SocketAddr, path::PathBuf, sync::LazyLock};

/// `make dist` sets the commit.
pub static VERSION: LazyLock<String> = LazyLock::new(|| {
    format!(
        "{} ({})",
        env!("CARGO_PKG_VERSION"),
        option_env!("HOLDFAST_COMMIT").unwrap_or("built from source")
    )
});

#[derive(Debug, Subcommand)]
pub enum ToolCommand {
    /// Exit with 0 if the server on this host is ready for requests, and with 1 if not
    Ready {
        /// The server's metrics address
        #[arg(long, value_name = "ADDR:PORT", env = "HOLDFAST_METRICS", default_value = "127.0.0.1:9001")]
        metrics: SocketAddr,
    },
    /// Print the completion script for a shell
    Completions {
        /// The shell that will load the script
        shell: clap_complete::Shell,
    },
    /// Write the man pages into a directory
    #[command(hide = true)]
    Manpages {
        /// An existing directory
        dir: PathBuf,
    },
}
