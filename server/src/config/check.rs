//! `holdfast config check`, and the checks of `holdfast server` that concern its flags.

use super::{
    Config, ConfigError,
    file::{Checked, File, is_set_up, similar},
    host::HostConfig,
    read,
};
use crate::args::ServerArgs;
use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

#[derive(Debug, clap::Subcommand)]
pub enum ConfigCommand {
    /// Check a configuration file without starting or changing anything
    ///
    /// Reports every error and warning with its line. Run it on the host that uses the file, because it reads the
    /// certificate and key files. The exit code is 0 if the server accepts the file, and 2 if not.
    Check {
        /// TOML configuration file; see docs/reference/configuration.md
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// Exit with code 2 on warnings too
        #[arg(long)]
        strict: bool,
    },
}

/// Whether a file is meant for a cluster host: it has `roles`, a misspelling of it, or a host's other keys.
pub fn is_host(path: &Path) -> bool {
    let Ok((name, text)) = read(path) else { return false };
    let file = File::new(&name, &text);
    file.keys().any(|key| similar(key, &["roles"]).is_some()) || (file.has("name") && file.has("listen"))
}

/// Checks a file as the server does. The result describes the host.
fn check(path: &Path) -> Result<Checked<String>, ConfigError> {
    let (name, text) = read(path)?;
    if is_host(path) {
        let Checked { config, warnings } = HostConfig::check(&name, &text)?;
        Ok(Checked { config: format!("cluster host {}", config.name), warnings })
    } else {
        let Checked { config, warnings } = Config::check(&name, &text)?;
        Ok(Checked { config: format!("single host with {} devices", config.devices.len()), warnings })
    }
}

/// Runs a `holdfast config` command.
pub fn run(command: ConfigCommand, json: bool) -> ExitCode {
    let ConfigCommand::Check { config: path, strict } = command;
    let checked = check(&path);
    let findings = match &checked {
        Ok(checked) => &checked.warnings,
        Err(error) => &error.0,
    };
    match &checked {
        _ if json => println!("{}", serde_json::json!({ "valid": checked.is_ok(), "findings": findings })),
        Ok(Checked { config, warnings }) => {
            warnings.iter().for_each(|warning| eprintln!("{warning}"));
            println!("{} is valid: {config}", path.display());
        }
        Err(error) => eprintln!("holdfast: {error}"),
    }
    if checked.is_ok() && (!strict || findings.is_empty()) { ExitCode::SUCCESS } else { ExitCode::from(2) }
}

/// The configuration of `holdfast server` for a file without `roles`.
///
/// # Errors
/// With all errors in the file, or if `--join` would start a new, separate system instead of joining one.
pub fn single_host(server: &ServerArgs) -> Result<Config, ConfigError> {
    let config = Config::from_file(&server.config)?;
    if server.join.is_some() {
        let text =
            format!("{}: --join needs a file with `roles`, and this one has none", server.config.display());
        if !is_set_up(&config.data) {
            return Err(ConfigError(vec![text]));
        }
        if config.data.join("meta/db").exists() {
            tracing::warn!("{text}");
        }
    }
    warn_about_token(server);
    Ok(Config {
        accept_lost: server.accept_lost,
        resources: server.resources.or(&config.resources),
        ..config
    })
}

/// The configuration of `holdfast server` for a cluster host.
///
/// # Errors
/// With all errors in the file.
pub fn cluster_host(server: &ServerArgs) -> Result<HostConfig, ConfigError> {
    if server.accept_lost {
        tracing::warn!("--accept-lost has no effect on a cluster host: use \"holdfast device replace\"");
    }
    warn_about_token(server);
    let config = HostConfig::from_file(&server.config)?;
    Ok(HostConfig { resources: server.resources.or(&config.resources), ..config })
}

fn warn_about_token(server: &ServerArgs) {
    if server.token.is_some() && server.join.is_none() {
        tracing::warn!("the join token has no effect without --join");
    }
}
