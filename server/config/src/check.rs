//! `holdfast config check`, and the checks of `holdfast server` that concern its flags.

use super::{
    Config, ConfigError, environment,
    file::{Checked, File, is_set_up, similar},
    host::HostConfig,
    read,
};
use crate::flags::ServerArgs;
use std::path::{Path, PathBuf};

/// Where the server's configuration comes from.
#[derive(Debug, clap::Args)]
pub struct Source {
    /// TOML configuration file; see docs/reference/configuration.md
    #[arg(long, value_name = "FILE", required_unless_present = "env")]
    pub config: Option<PathBuf>,
    /// Read the keys from environment variables, such as HOLDFAST_DATA; they override the file
    #[arg(long)]
    pub env: bool,
}

impl Source {
    fn name(&self) -> String {
        self.config.as_ref().map_or_else(|| "the environment".to_owned(), |path| path.display().to_string())
    }

    fn parse<T>(&self, parse: impl FnOnce(File<'_>) -> Result<T, ConfigError>) -> Result<T, ConfigError> {
        let text = self.config.as_deref().map(read).transpose()?.map(|(_, text)| text).unwrap_or_default();
        let variables = self.env.then(|| environment::variables(std::env::vars_os()));
        parse(File::with_variables(&self.name(), &text, variables))
    }

    /// # Errors
    /// With all errors in the configuration. Warnings are logged.
    pub fn single_host(&self) -> Result<Config, ConfigError> {
        self.parse(Config::read).map(Checked::logged)
    }

    /// # Errors
    /// As [`Self::single_host`].
    pub fn cluster_host(&self) -> Result<HostConfig, ConfigError> {
        self.parse(HostConfig::read).map(Checked::logged)
    }

    /// Whether it is meant for a cluster host: it has `roles`, a misspelling of it, or a host's other keys.
    pub fn is_host(&self) -> bool {
        let has_roles = |file: &File<'_>| file.keys().any(|key| similar(key, &["roles"]).is_some());
        self.parse(|file| Ok(has_roles(&file) || (file.has("name") && file.has("listen")))).unwrap_or(false)
    }
}

#[derive(Debug, clap::Subcommand)]
pub enum ConfigCommand {
    /// Check a configuration file without starting or changing anything
    ///
    /// Reports every error and warning with its line. Run it on the host that uses the file, because it reads the
    /// certificate and key files. The exit code is 0 if the server accepts the file, and 2 if not.
    Check {
        #[command(flatten)]
        source: Source,
        /// Exit with code 2 on warnings too, except for a missing device directory
        #[arg(long)]
        strict: bool,
    },
}

/// Checks a file as the server does, and warns of missing device directories. The result describes the host.
fn check(source: &Source) -> Result<Checked<String>, ConfigError> {
    if source.is_host() {
        let Checked { config, warnings } = source.parse(HostConfig::read)?;
        config.devices.iter().for_each(|dir| warn_if_missing(dir));
        Ok(Checked { config: format!("cluster host {}", config.name), warnings })
    } else {
        let Checked { config, warnings } = source.parse(Config::read)?;
        config.devices.iter().for_each(|device| warn_if_missing(&device.dir));
        Ok(Checked { config: format!("single host with {} devices", config.devices.len()), warnings })
    }
}

/// This is no finding, because `--strict` must pass before the first start and on a machine without the disks.
fn warn_if_missing(dir: &Path) {
    if matches!(dir.try_exists(), Ok(false)) {
        eprintln!(
            "warning: the device directory {} does not exist: check the path, and that its disk is mounted",
            dir.display()
        );
    }
}

/// Runs a `holdfast config` command.
pub fn run(command: ConfigCommand, json: bool) -> u8 {
    let ConfigCommand::Check { source, strict } = command;
    let checked = check(&source);
    let findings = match &checked {
        Ok(checked) => &checked.warnings,
        Err(error) => &error.0,
    };
    match &checked {
        _ if json => println!("{}", serde_json::json!({ "valid": checked.is_ok(), "findings": findings })),
        Ok(Checked { config, warnings }) => {
            warnings.iter().for_each(|warning| eprintln!("{warning}"));
            println!("{} is valid: {config}", source.name());
        }
        Err(error) => eprintln!("holdfast: {error}"),
    }
    if checked.is_ok() && (!strict || findings.is_empty()) { 0 } else { 2 }
}

/// The configuration of `holdfast server` for a file without `roles`.
///
/// # Errors
/// With all errors in the file, or if `--join` would start a new, separate system instead of joining one.
pub fn single_host(server: &ServerArgs) -> Result<Config, ConfigError> {
    let config = if server.minio.directories.is_empty() {
        if server.source.env && std::env::var_os("MINIO_ROOT_USER").is_some() {
            tracing::warn!(
                "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD are read only by \"holdfast server DIR\""
            );
        }
        server.source.single_host()?
    } else {
        let (settings, defaults) = server.minio.settings()?;
        let mut config =
            Config::read(File::with_variables("the environment", "", Some(settings))).map(Checked::logged)?;
        config.door.minio_defaults = Some(defaults);
        config.door.event_targets = crate::minio::event_targets();
        config
    };
    if server.join.is_some() {
        let text =
            format!("{}: --join needs a file with `roles`, and this one has none", server.source.name());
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
    if !server.minio.directories.is_empty() {
        return Err(ConfigError(vec!["a cluster host takes no DIR argument: set HOLDFAST_DATA".to_owned()]));
    }
    let config = server.source.cluster_host()?;
    crate::minio::refuse_data(config.devices.iter().map(PathBuf::as_path))
        .map_err(|error| ConfigError(vec![error]))?;
    Ok(HostConfig { resources: server.resources.or(&config.resources), ..config })
}

fn warn_about_token(server: &ServerArgs) {
    if server.token.is_some() && server.join.is_none() {
        tracing::warn!("the join token has no effect without --join");
    }
}
