//! `holdfast server DIR`: MinIO's command line and variables as Holdfast's settings, and the refusal of MinIO's data.

use crate::{
    ConfigError,
    environment::{self, Variables},
    secrets,
};
use holdfast_gateway_bucket::minio_defaults::{
    CORS_VARIABLE, ENCRYPTION_VARIABLE, EXPIRY_VARIABLE, MinioDefaults,
};
use holdfast_gateway_identity::targets::{Webhook, minio as targets};
use holdfast_storage_node_server::ask_disks;
use std::{
    collections::BTreeMap,
    ffi::OsString,
    net::{SocketAddr, ToSocketAddrs},
    path::{Path, PathBuf},
};

const GUIDE: &str = "docs/operations/migrate.md";

/// The directory that MinIO keeps on each of its drives.
const SYSTEM_DIRECTORY: &str = ".minio.sys";

/// Where Docker mounts secrets. A `_FILE` variable may name one without this directory.
const SECRETS: &str = "/run/secrets";

/// Ports for a listener whose own port is taken by `--address` or `--console-address`: one for each other listener.
const SPARE_PORTS: std::ops::Range<u16> = 9004..9009;

/// The arguments of `minio server`.
#[derive(Debug, Default, clap::Args)]
pub struct MinioArgs {
    /// Data directory of a single host, as for "minio server"; implies --env, and reads MINIO_ROOT_USER and MINIO_ROOT_PASSWORD
    #[arg(value_name = "DIR", conflicts_with_all = ["config", "join"])]
    pub directories: Vec<String>,
    /// With DIR: listen address for S3
    #[arg(long, value_name = "[HOST]:PORT", requires = "directories", conflicts_with = "config")]
    pub address: Option<String>,
    /// With DIR: listen address for the web app
    #[arg(long, value_name = "[HOST]:PORT", requires = "directories", conflicts_with = "config")]
    pub console_address: Option<String>,
    /// With DIR: accepted for MinIO's scripts, and has no effect
    #[arg(long, hide = true, requires = "directories")]
    pub quiet: bool,
}

/// The process's arguments without a leading `minio`, which MinIO's image accepts before the command.
pub fn without_program_name(arguments: impl IntoIterator<Item = OsString>) -> impl Iterator<Item = OsString> {
    arguments.into_iter().enumerate().filter(|(at, word)| *at != 1 || word != "minio").map(|(_, word)| word)
}

/// # Errors
/// If one of the directories holds MinIO's data. They are only read.
pub fn refuse_data<'a>(directories: impl IntoIterator<Item = &'a Path>) -> Result<(), String> {
    let dirs: Vec<PathBuf> = directories.into_iter().map(Path::to_owned).collect();
    // A hung disk passes. That is safe, because only an empty directory is ever formatted.
    let answers = ask_disks(&dirs, |dir| dir.join(SYSTEM_DIRECTORY).symlink_metadata().is_ok());
    let found = dirs.iter().zip(answers).find(|(_, has_data)| *has_data == Some(true));
    found.map_or(Ok(()), |(dir, _)| {
        Err(format!(
            "{} holds MinIO's data ({SYSTEM_DIRECTORY}), which Holdfast cannot read. Nothing was changed. Start \
             Holdfast on an empty directory, and copy from the running MinIO with \"holdfast migrate\": see {GUIDE}",
            dir.display()
        ))
    })
}

fn listen_address(name: &str, text: &str) -> Result<SocketAddr, String> {
    let full = if text.starts_with(':') { format!("0.0.0.0{text}") } else { text.to_owned() };
    let found = full.to_socket_addrs().ok().and_then(|all| all.min_by_key(SocketAddr::is_ipv6));
    found.ok_or_else(|| format!("{name}: {text:?} is not a listen address, such as \":9000\""))
}

/// The `MINIO_*` variables that have not been used yet.
struct Unused(BTreeMap<String, String>);

impl Unused {
    /// The first of the variables that is set. Its `_FILE` form comes before it.
    fn credential(&mut self, names: [&str; 2]) -> Result<Option<String>, String> {
        for name in names {
            let value = self.0.remove(name);
            if let Some(path) = self.0.remove(&format!("{name}_FILE")).map(PathBuf::from) {
                let path = if path.exists() { path } else { Path::new(SECRETS).join(path) };
                return secrets::read(&path).map(Some).map_err(|error| format!("{name}_FILE: {error}"));
            }
            if value.is_some() {
                return Ok(value);
            }
        }
        Ok(None)
    }

    fn root_key(&mut self, warnings: &mut Vec<String>) -> Result<Option<(String, String)>, String> {
        let user = self.credential(["MINIO_ROOT_USER", "MINIO_ACCESS_KEY"])?;
        match (user, self.credential(["MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY"])?) {
            (Some(user), Some(password)) => {
                let pair = (user, password);
                secrets::check_root_key(&pair)
                    .map_err(|error| format!("MINIO_ROOT_USER and MINIO_ROOT_PASSWORD: {error}"))?;
                Ok(Some(pair))
            }
            (None, Some(_)) => Err("MINIO_ROOT_PASSWORD needs MINIO_ROOT_USER".to_owned()),
            (Some(_) | None, None) => {
                let text = "MINIO_ROOT_PASSWORD is not set, and there is no default password: the generated root \
                            key is in credentials.toml in the data directory";
                warnings.push(text.to_owned());
                Ok(None)
            }
        }
    }
}

/// The targets that the `MINIO_NOTIFY_*` variables define. One that cannot be used is logged, and does not stop the server.
pub(crate) fn event_targets() -> Vec<Webhook> {
    let variables =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    let variables = variables.collect();
    let unused = targets::unused(&variables).join(", ");
    if !unused.is_empty() {
        tracing::warn!(
            "these variables have no effect, because no enabled event target has such a setting: {unused}"
        );
    }
    let found = targets::targets(&variables).into_iter();
    found.filter_map(|target| target.inspect_err(|error| tracing::warn!("{error}")).ok()).collect()
}

/// Moves Holdfast's other listeners off the ports that were `chosen` in MinIO's way.
fn free_ports(settings: &mut Variables, chosen: &[(&str, SocketAddr)], warnings: &mut Vec<String>) {
    let get = |settings: &Variables, key: &str| settings.get(key)?.parse::<SocketAddr>().ok();
    let s3 = get(settings, "s3").unwrap_or(crate::local_port(9000));
    let defaults = [
        ("metrics", Some(crate::local_port(9001))),
        ("sync", Some(crate::beside(s3, crate::SYNC_OFFSET))),
        ("web", None),
    ];
    let is_chosen = |port: u16| port != 0 && chosen.iter().any(|(_, address)| address.port() == port);
    let mut spare = SPARE_PORTS.filter(|port| !is_chosen(*port));
    for (key, default) in defaults {
        if chosen.iter().all(|(other, _)| *other != key)
            && let Some(old) = get(settings, key).or(default).filter(|old| is_chosen(old.port()))
            && let Some(port) = spare.next()
        {
            settings.insert(key.to_owned(), SocketAddr::new(old.ip(), port).to_string());
            warnings
                .push(format!("the {key} listener uses port {port}, because port {} is taken", old.port()));
        }
    }
}

impl MinioArgs {
    fn directory(&self) -> Result<&str, String> {
        refuse_data(self.directories.iter().map(Path::new))?;
        // A volume may hold several drives, such as /data/disk1.
        for entry in self.directories.iter().flat_map(std::fs::read_dir).flatten().flatten() {
            refuse_data([entry.path().as_path()])?;
        }
        match self.directories.as_slice() {
            all if all.iter().any(|dir| dir.contains("://")) => {
                Err("URLs of other servers are not supported: to set up a cluster, see docs/operations/cluster.md"
                    .to_owned())
            }
            [dir] if !(dir.contains('{') && dir.contains("..")) => Ok(dir.as_str()),
            _ => Err("several drives are not supported here: name one data directory, and list the disks in \
                      HOLDFAST_DEVICES, such as /disk1,/disk2"
                .to_owned()),
        }
    }

    fn translate(&self, all: &[(OsString, OsString)]) -> Result<(Variables, Vec<String>), String> {
        let (mut settings, mut warnings) = (environment::variables(all.iter().cloned()), Vec::new());
        settings.insert("data".to_owned(), self.directory()?.to_owned());
        let of_minio = |(name, value): &(OsString, OsString)| {
            let name = name.to_str().filter(|name| name.starts_with("MINIO_") && !value.is_empty())?;
            Some((name.to_owned(), value.to_string_lossy().into_owned()))
        };
        let mut unused = Unused(all.iter().filter_map(of_minio).collect());
        if !settings.contains_key("access_key")
            && let Some((user, password)) = unused.root_key(&mut warnings)?
        {
            settings.extend([("access_key".to_owned(), user), ("secret_key".to_owned(), password)]);
        }
        for (key, name) in [("public_url", "MINIO_SERVER_URL"), ("domains", "MINIO_DOMAIN")] {
            if !settings.contains_key(key) {
                settings.extend(unused.0.remove(name).map(|value| (key.to_owned(), value)));
            }
        }
        let mut chosen = Vec::new();
        for (key, flag, value, name) in [
            ("s3", "--address", &self.address, "MINIO_ADDRESS"),
            ("web", "--console-address", &self.console_address, "MINIO_CONSOLE_ADDRESS"),
        ] {
            let address = match (value, unused.0.remove(name)) {
                (Some(text), _) => listen_address(flag, text)?,
                (None, Some(text)) => listen_address(name, &text)?,
                (None, None) => continue,
            };
            settings.insert(key.to_owned(), address.to_string());
            chosen.push((key, address));
        }
        free_ports(&mut settings, &chosen, &mut warnings);
        unused.0.retain(|name, _| {
            ![CORS_VARIABLE, ENCRYPTION_VARIABLE, EXPIRY_VARIABLE].contains(&name.as_str())
                && !name.starts_with(targets::PREFIX)
        });
        warnings.extend(unused.0.keys().map(|name| format!("{name} is ignored: see {GUIDE}")));
        Ok((settings, warnings))
    }

    /// The settings from these arguments and the environment, and the defaults of new buckets. Warnings are logged.
    pub(crate) fn settings(&self) -> Result<(Variables, MinioDefaults), ConfigError> {
        let all: Vec<_> = std::env::vars_os().collect();
        let (settings, warnings) = self.translate(&all).map_err(|error| ConfigError(vec![error]))?;
        for warning in warnings {
            tracing::warn!("{warning}");
        }
        let defaults =
            MinioDefaults::from_settings(|name| std::env::var(name).ok().filter(|value| !value.is_empty()));
        Ok((settings, defaults.map_err(|error| ConfigError(vec![error]))?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translate(dirs: &[&str], variables: &[(&str, &str)]) -> Result<(Variables, Vec<String>), String> {
        let args = MinioArgs {
            directories: dirs.iter().map(|dir| (*dir).to_owned()).collect(),
            console_address: Some(":9001".to_owned()),
            ..MinioArgs::default()
        };
        let all: Vec<(OsString, OsString)> =
            variables.iter().map(|(name, value)| (name.into(), value.into())).collect();
        args.translate(&all)
    }

    #[test]
    fn a_compose_service_becomes_a_single_host() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let file = dir.path().join("password");
        std::fs::write(&file, "from-the-file\n").expect("a write");
        let variables = [
            ("HOLDFAST_METRICS", "0.0.0.0:9001"),
            ("MINIO_ROOT_USER", "admin"),
            ("MINIO_ROOT_PASSWORD_FILE", file.to_str().expect("text")),
            ("MINIO_KMS_SECRET_KEY", "not-for-logs"),
        ];
        let (settings, warnings) = translate(&["store"], &variables).expect("valid");
        let values = ["data", "web", "metrics", "access_key", "secret_key"].map(|key| settings[key].as_str());
        assert_eq!(values, ["store", "0.0.0.0:9001", "0.0.0.0:9004", "admin", "from-the-file"]);
        let warnings = warnings.join("\n");
        assert!(warnings.contains("MINIO_KMS_SECRET_KEY is ignored") && !warnings.contains("not-for-logs"));
        let (settings, _) = translate(&["store"], &[("MINIO_ROOT_USER", "admin")]).expect("valid");
        assert!(!settings.contains_key("access_key") && !settings.contains_key("secret_key"));
    }

    #[test]
    fn unsupported_forms_are_refused() {
        for (dirs, variable, expected) in [
            (&["d{1...4}"][..], "OTHER", "several drives"),
            (&["a", "b"][..], "OTHER", "several drives"),
            (&["http://minio{1...4}/data"][..], "OTHER", "URLs"),
            (&["a"][..], "MINIO_ROOT_PASSWORD", "needs MINIO_ROOT_USER"),
            (&["a"][..], "MINIO_ADDRESS", "not a listen address"),
        ] {
            let error = translate(dirs, &[(variable, "nonsense")]).expect_err("an error");
            assert!(error.contains(expected), "{error}");
        }
    }
}
