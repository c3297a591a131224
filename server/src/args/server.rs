//! The options that select the server of an operator command.

use super::{Args, OperatorCommand, UsersCommand};
use clap::{ArgMatches, Args as _, CommandFactory, FromArgMatches, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Default, clap::Args)]
pub struct ServerOptions {
    /// Data directory of a single-host server or metadata member that is running on this host
    #[arg(long, value_name = "DIR", global = true, conflicts_with = "admin")]
    pub data: Option<PathBuf>,
    /// URL of a cluster's admin API, as https://HOST:PORT
    #[arg(long, value_name = "URL", global = true)]
    pub admin: Option<String>,
    /// Token for --admin, from "holdfast admin create"
    #[arg(long, value_name = "T", global = true, env = "HOLDFAST_ADMIN_TOKEN", hide_env_values = true)]
    pub token: Option<String>,
    /// CA certificate (PEM) for --admin: ca.pem in the operator directory
    #[arg(long, value_name = "FILE", global = true)]
    pub ca: Option<PathBuf>,
}

/// Whether the command with these words has [`ServerOptions`]. Other commands use the same names for their own flags.
fn calls_server(words: &[&str]) -> bool {
    match words {
        ["apply" | "migrate", ..] | ["cluster", "token" | "recovery-key", ..] => true,
        [first, ..] => OperatorCommand::has_subcommand(first) || UsersCommand::has_subcommand(first),
        [] => false,
    }
}

fn add_server_options(command: clap::Command, words: &[&str]) -> clap::Command {
    if calls_server(words) {
        let options = ServerOptions::augment_args(clap::Command::new("options"));
        return command.args(options.get_arguments().map(|option| option.clone().help_heading("Server")));
    }
    command.mut_subcommands(|inner| {
        let name = inner.get_name().to_owned();
        add_server_options(inner, &[words, &[name.as_str()]].concat())
    })
}

/// The whole command line.
pub fn command_line() -> clap::Command {
    add_server_options(Args::command(), &[])
}

/// The words of the subcommands, and the arguments of the last one.
pub fn subcommand(mut matches: &ArgMatches) -> (Vec<&str>, &ArgMatches) {
    let mut words = Vec::new();
    while let Some((word, inner)) = matches.subcommand() {
        words.push(word);
        matches = inner;
    }
    (words, matches)
}

/// # Errors
/// If `matches` are not those of [`command_line`].
pub fn parse(matches: &ArgMatches) -> Result<(Args, ServerOptions), clap::Error> {
    let (words, last) = subcommand(matches);
    let server = calls_server(&words).then(|| ServerOptions::from_arg_matches(last)).transpose()?;
    Ok((Args::from_arg_matches(matches)?, server.unwrap_or_default()))
}
