//! The options that select the server of an operator command.

use super::{Args, OperatorArgs, OperatorCommand, UsersCommand};
use clap::{ArgMatches, Args as _, CommandFactory, FromArgMatches, Subcommand};
use std::{ffi::OsString, path::PathBuf};

const GROUPS: [holdfast_help::Group; 8] = [
    ("Everyday", "dev server status user key bucket usage"),
    ("Find problems", "trace top audit object report"),
    ("People and access", "group team guest share link policy sign-on mail admin"),
    ("Buckets", "quota limit protection purge-policy kms search webhook remote"),
    ("Set up and move in", "config cluster apply migrate"),
    ("Back up and recover", "backup recover durability time resume-collection"),
    ("Disks and hosts", "device node pool maintenance ok-to-stop what-if job scrub"),
    ("Cluster internals", "meta partition pg repair"),
];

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
        ["backup", command] => *command != "rollback",
        ["apply" | "migrate", ..]
        | [
            "cluster",
            "token" | "recovery-key" | "check-recovery-key" | "check-settings" | "rotate-keys",
            ..,
        ] => true,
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
    holdfast_help::with_groups(add_server_options(Args::command(), &[]), &GROUPS)
}

/// Moves server options from before the command to after it, where the parser expects them.
pub fn with_server_options_last(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let is_flag = |option: &clap::Arg, word: &str| {
        word.strip_prefix("--").is_some_and(|name| option.get_long() == Some(name))
    };
    let server = ServerOptions::augment_args(clap::Command::new("server"));
    let global = OperatorArgs::augment_args(server.clone());
    let mut rest = arguments.into_iter().peekable();
    let (mut kept, mut moved) = (Vec::from_iter(rest.next()), Vec::new());
    while let Some(option) = rest.next_if(|word| word != "--" && word.as_encoded_bytes().starts_with(b"--")) {
        let text = option.to_string_lossy().into_owned();
        let has_value =
            global.get_arguments().any(|known| is_flag(known, &text) && known.get_action().takes_values());
        let value = if has_value { rest.next() } else { None };
        let name = text.split('=').next().unwrap_or_default();
        (if server.get_arguments().any(|known| is_flag(known, name)) { &mut moved } else { &mut kept })
            .extend([option].into_iter().chain(value));
    }
    kept.extend(std::iter::from_fn(|| rest.next_if(|word| word != "--")));
    kept.into_iter().chain(moved).chain(rest).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_options_may_stand_before_or_after_the_command() {
        for line in [
            "holdfast user list --data d",
            "holdfast --data d user list",
            "holdfast --data=d --json status",
            "holdfast --operator o --data d cluster token create --role meta",
            "holdfast --data d backup set --limit off",
            "holdfast backup enable --dir /mnt/nas --data d",
            "holdfast --data d user delete -- -name",
        ] {
            let arguments = with_server_options_last(line.split(' ').map(OsString::from));
            let matches = command_line().try_get_matches_from(arguments).expect(line);
            assert_eq!(parse(&matches).expect(line).1.data, Some(PathBuf::from("d")), "{line}");
        }
    }
}
