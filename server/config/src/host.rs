//! The configuration of a host of a cluster, checked in one pass.

use super::{
    ConfigError, DoorConfig, WebPort, address,
    file::{Checked, File},
    formation::{Formation, machine_name, member_named},
    from_str, local_port, read,
    resources::Resources,
    values::reachable,
};
use holdfast_core::{
    roles::{Role, Roles},
    topology::Place,
};
use holdfast_meta_raft_machine::records::Host;
use holdfast_net::transport::named;
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

/// A device that is silent for so long is given up, unless told otherwise.
pub(super) const OUT_AFTER: Duration = Duration::from_secs(10 * 60);

/// Below this, a healthy device would be given up between two heartbeats.
const OUT_AFTER_MIN: Duration = Duration::from_secs(1);

/// A host of a cluster.
#[derive(Debug, Clone)]
pub struct HostConfig {
    /// Where its identity and metadata are.
    pub data: PathBuf,
    /// What people call it.
    pub name: String,
    pub roles: Roles,
    pub place: Place,
    /// Where it listens for other hosts.
    pub listen: SocketAddr,
    /// Where others reach it.
    pub advertise: String,
    pub s3: SocketAddr,
    /// How the S3 door is called.
    pub door: DoorConfig,
    pub metrics: SocketAddr,
    /// Where a metadata member serves the admin API, where it does.
    pub admin: Option<SocketAddr>,
    /// Where a gateway syncs with devices, where it does.
    pub sync: Option<SocketAddr>,
    pub web: Option<WebPort>,
    pub devices: Vec<PathBuf>,
    pub gc_grace: Duration,
    pub scrub_period: Duration,
    /// How long lifecycle rules take a day to be.
    pub lifecycle_day: Duration,
    /// A device that is silent for so long is out.
    pub out_after: Duration,
    /// What the cluster's hosts speak over: tcp or quic.
    pub transport: String,
    /// Metadata members to ask beside those that are known.
    pub members: Vec<String>,
    pub resources: Resources,
    /// Set if the host has a cluster secret.
    pub formation: Option<Formation>,
    /// The state file that is applied at start.
    pub apply: Option<super::state::StateFile>,
    /// Whether the settings may come from the environment, as in a container.
    pub from_environment: bool,
    pub vault: Option<super::vault::VaultSettings>,
    pub search: super::search::SearchConfig,
}

/// Keys that only one role uses.
const ROLE_KEYS: [(Role, &str, &[&str]); 5] = [
    (Role::Meta, "meta", &["admin", "out_after", "lifecycle_day", "metadata_cache", "metadata_log"]),
    (Role::Storage, "storage", &["scrub_period", "index_cache", "index_dir"]),
    (
        Role::Gateway,
        "gateway",
        &[
            "s3",
            "sync",
            "sync_connections",
            "http_connections",
            "web",
            "web_path",
            "nextcloud_apps",
            "domains",
            "tls_cert",
            "tls_key",
            "public_url",
            "encrypt",
            "client_timeout",
            "idle_timeout",
            "shutdown_delay",
            "public_sync_address",
            "trusted_proxies",
            "proxy_headers",
            "proxy_protocol",
            "sync_proxy_protocol",
            "read_cache",
            "read_cache_dir",
        ],
    ),
    (Role::Gateway, "gateway", &super::acme::KEYS),
    (Role::Gateway, "gateway", &super::search::GATEWAY_KEYS),
];

impl HostConfig {
    /// The host as the metadata knows it.
    pub fn record(&self) -> Host {
        Host {
            name: self.name.clone(),
            roles: self.roles,
            address: self.advertise.clone(),
            place: self.place.clone(),
            revoked: false,
        }
    }

    /// # Errors
    /// Where the file cannot be read, or with all its mistakes.
    pub fn from_file(path: &Path) -> Result<Self, ConfigError> {
        let (name, text) = read(path)?;
        Self::from_text(&name, &text)
    }

    /// Turns a file's text into a configuration, or into all its mistakes.
    ///
    /// # Errors
    /// With the mistakes.
    pub fn from_text(name: &str, text: &str) -> Result<Self, ConfigError> {
        Self::check(name, text).map(Checked::logged)
    }

    /// As [`Self::from_text`], but returns the warnings instead of logging them.
    ///
    /// # Errors
    /// With all errors in the text.
    pub fn check(name: &str, text: &str) -> Result<Checked<Self>, ConfigError> {
        Self::read(File::new(name, text))
    }

    pub(super) fn read(mut file: File<'_>) -> Result<Checked<Self>, ConfigError> {
        // With a cluster secret, the defaults let all hosts have the same file.
        let has_secret = file.has_cluster_secret();
        file.require(if has_secret {
            &["data", "roles", "listen"]
        } else {
            &["data", "name", "roles", "place", "listen"]
        });
        let known_roles = roles(&mut file);
        let roles = known_roles.unwrap_or(Roles::NONE);
        let mut devices: Vec<PathBuf> = Vec::new();
        file.tables("device", |device| {
            devices.push(device.device_dir(devices.iter()));
            device.reject("place", "a cluster host has one `place`: write it above the first [[device]]");
        });
        let devices = file.devices_variable().unwrap_or(devices);
        let listen = file.parsed("listen", address);
        let members: Vec<String> = file.list("members", from_str).unwrap_or_default();
        let name = file.parsed("name", host_name).unwrap_or_else(machine_name);
        if has_secret
            && !file.has("name")
            && let Err(error) = host_name(&name)
        {
            file.error("name", &format!("{error}, and this machine is called {name:?}: set `name`"));
        }
        let default_place =
            Place { zone: "default".to_owned(), rack: "default".to_owned(), node: name.clone() };
        let as_member = member_named(&members, &name).filter(|_| has_secret && !file.has("advertise"));
        let transport = file.parsed("transport", |text| named(text).map(|_| text.to_owned()));
        let data = file.path("data").unwrap_or_default();
        let config = Self {
            search: file.search(&data),
            data,
            name,
            roles,
            place: file.parsed("place", from_str).unwrap_or(default_place),
            listen: listen.unwrap_or(local_port(0)),
            advertise: as_member.cloned().unwrap_or_else(|| advertise(&mut file, listen)),
            s3: file.parsed("s3", address).unwrap_or(local_port(9000)),
            metrics: file.parsed("metrics", address).unwrap_or(local_port(9001)),
            door: file.door(roles.has(Role::Gateway)),
            admin: file.parsed("admin", address),
            sync: file.parsed("sync", address),
            web: file.parsed("web", address).map(WebPort::at),
            devices,
            gc_grace: file.gc_grace(),
            scrub_period: file.scrub_period(),
            lifecycle_day: file.lifecycle_day(),
            out_after: file.duration("out_after").unwrap_or(OUT_AFTER),
            transport: transport.clone().unwrap_or_else(|| "tcp".to_owned()),
            formation: file.formation(&members),
            members,
            apply: file.state_file(),
            from_environment: file.reads_environment(),
            resources: file.resources(),
            vault: file.vault(),
        };
        for error in config.members.iter().filter_map(|member| reachable(member).err()) {
            file.error_if_new("members", &format!("{error} (in `members`)"));
        }
        if let Some(saved) = transport.and_then(|_| saved_transport(&config.data))
            && saved != config.transport
        {
            file.warn("transport", &format!("`transport` has no effect: this host joined with {saved:?}"));
        }
        if known_roles.is_some() {
            config.check_roles(&mut file);
        }
        file.reject("pools", "`pools` is for a single host: in a cluster, use \"holdfast pool create\"");
        file.finish(config)
    }

    /// The checks that depend on the roles.
    fn check_roles(&self, file: &mut File<'_>) {
        let [meta, storage, gateway] =
            [Role::Meta, Role::Storage, Role::Gateway].map(|role| self.roles.has(role));
        if storage && self.devices.is_empty() {
            let or = if file.reads_environment() { ", or directories in HOLDFAST_DEVICES" } else { "" };
            file.error("roles", &format!("a storage node needs a [[device]]{or}"));
        } else if !storage && !self.devices.is_empty() {
            file.error("device", "only a storage node has devices: add \"storage\" to `roles`");
        }
        if self.formation.is_some() && !meta && self.members.contains(&self.advertise) {
            file.error("roles", "this host is in `members`, so it needs the role \"meta\"");
        }
        if self.apply.is_some() && !meta && !gateway {
            file.warn("apply", "`apply` has no effect without the role \"meta\" or \"gateway\"");
        }
        if meta && self.out_after < OUT_AFTER_MIN {
            let text = "`out_after` below one second would rebuild healthy disks; the default is \"10m\"";
            file.error("out_after", text);
        }
        for (_, role, keys) in ROLE_KEYS.into_iter().filter(|(role, ..)| !self.roles.has(*role)) {
            for key in keys {
                if file.has(key) {
                    file.warn(key, &format!("`{key}` has no effect without the role \"{role}\""));
                }
            }
        }
        file.distinct_ports(&[
            // QUIC listens on UDP, and can share a number with a TCP port.
            ("listen", (self.transport == "tcp").then_some(self.listen)),
            ("metrics", Some(self.metrics)),
            ("s3", gateway.then_some(self.s3)),
            ("sync", self.sync.filter(|_| gateway)),
            ("web", self.web.filter(|_| gateway).map(|web| web.address)),
            ("acme_http_listen", self.door.acme.as_ref().and_then(super::acme::AcmeConfig::http_address)),
            ("admin", self.admin.filter(|_| meta)),
        ]);
    }
}

/// The host's roles, or `None` if none could be read.
fn roles(file: &mut File<'_>) -> Option<Roles> {
    let listed = file.list("roles", |text| match from_str(text)? {
        Role::Operator => Err("\"operator\" is not a host role: use meta, storage or gateway".to_owned()),
        role @ (Role::Meta | Role::Storage | Role::Gateway) => Ok(role),
    })?;
    if listed.is_empty() {
        file.error("roles", "a host needs a role: meta, storage or gateway");
        return None;
    }
    Some(listed.into_iter().fold(Roles::NONE, |roles, role| roles.with(role)))
}

fn host_name(text: &str) -> Result<String, String> {
    let letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '.';
    if text.is_empty() || text.len() > 64 || !text.chars().all(letter) {
        return Err("a host name must have 1 to 64 letters, digits, hyphens and dots".to_owned());
    }
    Ok(text.to_owned())
}

/// The address at which other hosts reach this one.
pub(super) fn advertise(file: &mut File<'_>, listen: Option<SocketAddr>) -> String {
    if let Some(given) = file.string("advertise") {
        if let Err(error) = reachable(&given) {
            file.error_if_new("advertise", &format!("{error} (in `advertise`)"));
        }
        return given;
    }
    let Some(listen) = listen.map(|listen| listen.to_string()) else { return String::new() };
    if let Err(error) = reachable(&listen)
        && !file.has("advertise")
    {
        file.error_if_new("listen", &format!("{error}: set `advertise` to this host's own address and port"));
    }
    listen
}

/// The transport that the host saved when it joined.
fn saved_transport(data: &Path) -> Option<String> {
    let identity: toml::Table = std::fs::read_to_string(data.join("identity.toml")).ok()?.parse().ok()?;
    Some(identity.get("transport")?.as_str()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_file_is_enough() {
        let text = "data = \"d\"\nname = \"s-1\"\nroles = [\"storage\"]\nplace = \"z/r/n\"\nlisten = \"10.0.0.1:7400\"\n\
                    [[device]]\ndir = \"/disks/1\"\n";
        let config = HostConfig::from_text("f", text).expect("a valid file");
        assert_eq!((config.advertise.as_str(), config.devices.len()), ("10.0.0.1:7400", 1));
        assert!(config.roles.has(Role::Storage));
    }

    #[test]
    fn every_mistake_is_reported_with_its_place() {
        let text = "data = \"d\"\nname = \"a b\"\nroles = [\"storage\", \"boss\", \"operator\"]\nplace = \"x\"\n\
                    listen = \"here\"\nout_after = \"soon\"\ntransport = \"pigeon\"\n";
        let error = HostConfig::from_text("f", text).expect_err("mistakes").to_string();
        for expected in [
            "f:2: a host name",
            "f:3: \"boss\"",
            "f:3: \"operator\" is not a host role",
            "f:4: a place",
            "f:5: \"here\"",
            "f:6: \"soon\"",
            "f:7: \"pigeon\"",
            "needs a [[device]]",
        ] {
            assert!(error.contains(expected), "{expected:?} is missing in {error}");
        }
    }

    const HOST: &str = "name = \"h\"\nroles = [\"meta\", \"gateway\"]\nplace = \"z/r/n\"\n";

    /// The findings for a valid host with the `extra` lines, which start at line 5.
    fn findings(data: &Path, extra: &str) -> Result<String, String> {
        let listen = if extra.contains("listen") { "" } else { "listen = \"10.0.0.1:7400\"" };
        let text = format!("data = {data:?}\n{HOST}{extra}\n{listen}");
        let checked = HostConfig::check("f", &text).map_err(|error| error.0.join("\n"))?;
        Ok(checked.warnings.join("\n"))
    }

    #[test]
    fn syntax_errors_unknown_keys_and_wrong_types_are_reported_together() {
        let extra = "out_afer = \"1m\"\nencrypt = \"yes\"\ngc_grace = 10m\nec = \"4+2\"\nlifecycle_day = -1";
        let found = findings(Path::new("d"), extra).expect_err("errors");
        let expected = [
            "f:5: unknown key `out_afer`: did you mean `out_after`?",
            "f:6: `encrypt` must be true or false",
            "f:7: invalid TOML",
            "f:8: `ec` is for a single host",
            "f:9: `lifecycle_day` must be a whole number",
        ];
        assert_eq!(found.lines().count(), expected.len(), "{found}");
        assert!(found.lines().zip(expected).all(|(line, start)| line.starts_with(start)), "{found}");
    }

    #[test]
    fn harmful_values_stop_a_new_host_and_only_warn_an_existing_one() {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join("identity.toml"), "").expect("a file");
        for (extra, expected) in [
            ("listen = \"0.0.0.0:7400\"", "set `advertise`"),
            ("advertise = \"[::]:7400\"", "wildcard"),
            ("advertise = \"10.0.0.1\"", "not HOST:PORT"),
            ("members = [\"http://a:1\"]", "not HOST:PORT"),
            ("out_after = \"10M\"", "months"),
            ("scrub_period = \"0s\"", "below one second"),
            ("gc_grace = \"0s\"", "from one second"),
        ] {
            let refused = findings(&dir.path().join("new"), extra).expect_err(extra);
            assert!(refused.starts_with("f:5: ") && refused.contains(expected), "{refused}");
            let warned = findings(dir.path(), extra).expect(extra);
            assert!(warned.starts_with("f:5: warning: ") && warned.contains(expected), "{warned}");
        }
        for extra in
            ["out_after = \"10ms\"", "admin = \"0.0.0.0:9000\"", "tls_cert = \"/no\"\ntls_key = \"/no\""]
        {
            assert!(findings(dir.path(), extra).expect_err(extra).starts_with("f:5: "));
        }
        assert!(findings(Path::new("~/hf"), "").expect_err("a tilde").contains("not expanded"));
        assert_eq!(findings(Path::new("d"), "listen = \"[::]:1\"\nadvertise = \"a.b:1\""), Ok(String::new()));
    }
}
