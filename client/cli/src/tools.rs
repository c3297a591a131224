//! The commands for packages: shell completions and man pages. They need no state directory.

use crate::args::Args;
use clap::{CommandFactory, Subcommand};
use holdfast_client_engine::error::{Result, at};
use std::{io::Write, path::PathBuf};

#[derive(Debug, Subcommand)]
pub enum ToolCommand {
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

pub fn run(command: ToolCommand) -> Result<()> {
    match command {
        ToolCommand::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Args::command(), "hf", &mut script);
            std::io::stdout().write_all(&script).map_err(at("standard output"))
        }
        ToolCommand::Manpages { dir } => clap_mangen::generate_to(Args::command(), &dir).map_err(at(&dir)),
    }
}
