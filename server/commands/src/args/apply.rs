//! Arguments of `holdfast apply`.

use std::path::PathBuf;

pub const EXAMPLES: &str = "Examples:
  holdfast apply -f state.toml --dry-run
  holdfast apply -f state.toml --prune keys,policies";

#[derive(Debug, clap::Args)]
pub struct ApplyArgs {
    /// TOML state file; see docs/operations/declared-state.md
    #[arg(short, long, value_name = "FILE")]
    pub file: PathBuf,
    /// Print the changes without making them
    #[arg(long)]
    pub dry_run: bool,
    /// Delete what the file does not list, of these kinds, separated by commas
    #[arg(long, value_name = "KINDS", value_delimiter = ',')]
    pub prune: Vec<Prune>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Prune {
    Keys,
    Users,
    Policies,
}

impl From<Prune> for holdfast_server_admin::apply::Prune {
    fn from(kind: Prune) -> Self {
        match kind {
            Prune::Keys => Self::Keys,
            Prune::Users => Self::Users,
            Prune::Policies => Self::Policies,
        }
    }
}
