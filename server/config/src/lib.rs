//! What to run: from the command line or from a file, checked before anything starts.

pub mod acme;
pub mod check;
pub mod credentials;
mod environment;
pub mod file;
pub mod flags;
pub mod formation;
pub mod host;
pub mod host_identity;
pub mod identity;
mod memory;
pub mod minio;
pub mod proxies;
pub mod resources;
pub mod search;
mod secrets;
pub mod single;
pub mod state;
mod summary;
pub mod values;
pub mod vault;

use crate::flags::{DevArgs, class_pool};
use file::{Checked, File};
use holdfast_core::{profile::Profile, text, topology::Place};
use holdfast_gateway_acme::Acme;
use holdfast_gateway_bucket::minio_defaults::MinioDefaults;
use holdfast_gateway_pipeline::engine::CLIENT_TIMEOUT;
use holdfast_gateway_s3::Domains;
use holdfast_gateway_server::{BasePath, DoorTls, Doorway, IDLE_TIMEOUT, Proxies, TlsError, TlsFiles};
use holdfast_meta_raft_planner::layouts::default_profile_of_one_host;
use std::{
    fmt,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

/// Every shard is verified once in this time, unless told otherwise.
const SCRUB_PERIOD: Duration = Duration::from_secs(14 * 24 * 60 * 60);

/// The longest grace period that makes sense: a year.
const GRACE_MAX: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// A configuration that can be run.
#[derive(Debug, Clone)]
pub struct Config {
    /// Where identity, credentials and metadata are.
    pub data: PathBuf,
    pub s3: SocketAddr,
    /// How the S3 door is called.
    pub door: DoorConfig,
    pub metrics: SocketAddr,
    /// Where devices sync.
    pub sync: SocketAddr,
    pub web: Option<WebPort>,
    pub devices: Vec<DeviceConfig>,
    pub profile: Profile,
    /// The operator has set no profile, so `profile` is the default for the devices.
    pub has_default_profile: bool,
    /// Pools for storage classes, on the same devices.
    pub pools: Vec<(String, Profile)>,
    pub gc_grace: Duration,
    /// Every shard is verified once in this time.
    pub scrub_period: Duration,
    /// How long lifecycle rules take a day to be.
    pub lifecycle_day: Duration,
    /// More devices may be empty than can be lost: they were.
    pub accept_lost: bool,
    /// Access and secret key; made and kept where not given.
    pub keys: Option<(String, String)>,
    pub cluster: single::ClusterPorts,
    pub resources: resources::Resources,
    /// The state file that is applied at start.
    pub apply: Option<state::StateFile>,
    /// Whether the settings may come from the environment, as in a container.
    pub from_environment: bool,
    pub vault: Option<vault::VaultSettings>,
    pub search: search::SearchConfig,
}

/// Where a gateway serves the web app and WebDAV.
#[derive(Debug, Clone, Copy)]
pub struct WebPort {
    pub address: SocketAddr,
    /// Nobody asked for this address, so the server starts without the web app if it is in use.
    pub is_default: bool,
}

impl WebPort {
    fn at(address: SocketAddr) -> Self {
        Self { address, is_default: false }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceConfig {
    pub dir: PathBuf,
    pub place: Place,
}

/// How a gateway's S3 door is called, and whether it speaks TLS.
#[derive(Debug, Clone)]
pub struct DoorConfig {
    pub domains: Domains,
    pub tls: Option<TlsFiles>,
    /// Never set together with `tls`.
    pub acme: Option<acme::AcmeConfig>,
    /// What addresses of the door begin with, as others reach it.
    pub public_url: Option<String>,
    /// Whether buckets encrypt that say nothing of it.
    pub encrypt: bool,
    /// Set by `holdfast server DIR`.
    pub minio_defaults: Option<MinioDefaults>,
    /// From the variables of `holdfast server DIR`.
    pub event_targets: Vec<holdfast_gateway_identity::targets::Webhook>,
    /// How long a client may leave an upload silent or a download unread.
    pub client_timeout: Duration,
    pub idle_timeout: Duration,
    pub proxies: Proxies,
    /// The path under which a proxy offers the web port.
    pub web_path: BasePath,
    /// Whether the web port speaks the protocol of Nextcloud's apps.
    pub nextcloud_apps: bool,
    /// HOST:PORT at which clients reach the sync port.
    pub public_sync_address: Option<String>,
    /// How long the gateway keeps accepting connections after it was told to stop.
    pub shutdown_delay: Duration,
}

impl DoorConfig {
    /// What addresses of the door begin with, which listens at `address`.
    pub fn url(&self, address: SocketAddr) -> String {
        let known = self.public_url.as_ref().map(|url| url.trim_end_matches('/').to_owned());
        let known = known.or_else(|| self.acme.as_ref().map(|acme| acme.url(address.port())));
        known.unwrap_or_else(|| format!("{}://{address}", self.scheme()))
    }

    /// Whether [`Self::url`] has a configured name instead of the listen address.
    pub fn has_public_url(&self) -> bool {
        self.public_url.is_some() || self.acme.is_some()
    }

    /// The listeners' settings, with the certificate of `acme` or else of the files.
    ///
    /// # Errors
    /// If the certificate files cannot be used.
    pub fn open(&self, acme: Option<Acme>, connections: u32) -> Result<Doorway, TlsError> {
        let tls = acme.map(DoorTls::with_acme).or_else(|| self.tls.clone().map(DoorTls::new)).transpose()?;
        let domains = self.domains.clone();
        let domains = match self.public_url.clone().or_else(|| self.acme.as_ref().map(|acme| acme.url(443))) {
            Some(url) => domains.known_at(&url),
            None => domains,
        };
        Ok(Doorway {
            domains,
            tls,
            proxies: self.proxies.clone(),
            idle_timeout: self.idle_timeout,
            web_path: self.web_path.clone(),
            connections: connections as usize,
        })
    }

    /// With what addresses of the door begin.
    pub fn scheme(&self) -> &'static str {
        if self.tls.is_some() || self.acme.is_some() { "https" } else { "http" }
    }
}

/// # Errors
/// Where a text is no address that others can open.
pub fn url(text: &str) -> Result<String, String> {
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    match rest.is_some_and(|rest| !rest.trim_matches('/').is_empty()) {
        true => Ok(text.to_owned()),
        false => Err("the URL must begin with https:// or http://, followed by a host".to_owned()),
    }
}

/// All that is wrong with a configuration, a line each.
#[derive(Debug)]
pub struct ConfigError(pub Vec<String>);

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the configuration cannot be used:")?;
        self.0.iter().try_for_each(|mistake| write!(f, "\n  {mistake}"))
    }
}

impl std::error::Error for ConfigError {}

impl File<'_> {
    /// Reads the settings of the S3 port. The certificate is loaded only if the host `serves` that port.
    pub fn door(&mut self, serves: bool) -> DoorConfig {
        let domain = |name: &str| Domains::new(&[name.to_owned()]).map(|_| name.to_owned());
        let domains = self
            .list("domains", domain)
            .and_then(|names| Domains::new(&names).map_err(|error| self.error("domains", &error)).ok());
        DoorConfig {
            domains: domains.unwrap_or_default(),
            tls: self.tls(serves),
            acme: self.acme(serves),
            public_url: self.parsed("public_url", url),
            encrypt: self.boolean("encrypt").unwrap_or(false),
            minio_defaults: None,
            event_targets: Vec::new(),
            client_timeout: self.parsed("client_timeout", client_timeout).unwrap_or(CLIENT_TIMEOUT),
            idle_timeout: self.parsed("idle_timeout", proxies::idle_timeout).unwrap_or(IDLE_TIMEOUT),
            proxies: self.proxies(),
            web_path: self.parsed("web_path", BasePath::new).unwrap_or_default(),
            nextcloud_apps: self.boolean("nextcloud_apps").unwrap_or(true),
            public_sync_address: self
                .parsed("public_sync_address", |text| values::reachable(text).map(|()| text.to_owned())),
            shutdown_delay: self.parsed("shutdown_delay", shutdown_delay).unwrap_or_default(),
        }
    }

    fn tls(&mut self, serves: bool) -> Option<TlsFiles> {
        let [certificate, key] = [("tls_cert", "tls_key"), ("tls_key", "tls_cert")].map(|(key, other)| {
            let path = self.path(key)?;
            if !self.has(other) {
                self.error(key, &format!("{key} needs {other}"));
            }
            if serves && let Err(error) = std::fs::File::open(&path) {
                self.error(key, &format!("cannot read {}: {error} (in `{key}`)", path.display()));
                return None;
            }
            Some(path)
        });
        let files = TlsFiles { certificate: certificate?, key: key? };
        if serves && let Err(error) = DoorTls::new(files.clone()) {
            self.error("tls_cert", &error.to_string());
        }
        Some(files)
    }
}

/// An address that only this host reaches.
pub fn local_port(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

/// Reads an address and port.
///
/// # Errors
/// What is wrong with it, as the others.
pub fn address(text: &str) -> Result<SocketAddr, String> {
    text.parse().map_err(|_| format!("{text:?} is not an IP address and port, such as \"10.0.0.5:9000\""))
}

/// Reads a duration, as `14d`.
///
/// # Errors
/// What is wrong with it.
pub fn duration(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text)
        .map_err(|error| format!("{text:?} is not a duration, such as \"30s\" or \"10m\": {error}"))
}

/// Reads the timeout for idle S3 clients.
///
/// # Errors
/// If it is no duration, or is out of range.
pub fn client_timeout(text: &str) -> Result<Duration, String> {
    let timeout = duration(text)?;
    if (Duration::from_secs(2)..=Duration::from_secs(3600)).contains(&timeout) {
        Ok(timeout)
    } else {
        Err(format!("a client timeout of {text} is out of range: use 2s to 1h"))
    }
}

/// Load balancers notice an unready host well within this time.
const SHUTDOWN_DELAY_MAX: Duration = Duration::from_secs(600);

fn shutdown_delay(text: &str) -> Result<Duration, String> {
    let delay = Some(duration(text)?).filter(|delay| *delay <= SHUTDOWN_DELAY_MAX);
    delay.ok_or_else(|| format!("a shutdown delay of {text} is out of range: use 0s to 10m"))
}

/// A configuration's text, and what it is called in messages.
///
/// # Errors
/// Where it cannot be read.
pub fn read(path: &Path) -> Result<(String, String), ConfigError> {
    let name = path.display().to_string();
    match read_text(path) {
        Ok(text) => Ok((name, text)),
        Err(error) => Err(ConfigError(vec![format!("{name}: {error}")])),
    }
}

fn read_text(path: &Path) -> Result<String, String> {
    text::decode(&std::fs::read(path).map_err(|error| error.to_string())?)
}

/// The default ports for sync and for the web app are this far above the S3 port.
const SYNC_OFFSET: u16 = 2;
const WEB_OFFSET: u16 = 3;

fn beside(s3: SocketAddr, offset: u16) -> SocketAddr {
    let port = if s3.port() == 0 { 0 } else { s3.port().saturating_add(offset) };
    SocketAddr::new(s3.ip(), port)
}

fn local() -> Place {
    Place { zone: "local".to_owned(), rack: "local".to_owned(), node: "local".to_owned() }
}

/// Devices that are directories in the data directory.
fn devices_in(data: &Path, count: usize) -> Vec<DeviceConfig> {
    (0..count)
        .map(|n| DeviceConfig { dir: data.join("devices").join(format!("dev-{n}")), place: local() })
        .collect()
}

impl Config {
    /// # Errors
    /// Where the arguments contradict each other.
    pub fn from_dev(dev: DevArgs) -> Result<Self, ConfigError> {
        let domains = Domains::new(&dev.domains).map_err(|wrong| ConfigError(vec![wrong]))?;
        let files = dev.tls_cert.zip(dev.tls_key);
        let tls = files.map(|(certificate, key)| TlsFiles { certificate, key });
        let config = Self {
            door: DoorConfig {
                domains,
                tls,
                acme: dev.acme.check().map_err(|error| ConfigError(vec![error]))?,
                public_url: dev.public_url,
                encrypt: dev.encrypt,
                minio_defaults: None,
                event_targets: Vec::new(),
                client_timeout: dev.client_timeout.unwrap_or(CLIENT_TIMEOUT),
                idle_timeout: dev.proxy.idle_timeout.unwrap_or(IDLE_TIMEOUT),
                proxies: dev.proxy.proxies(),
                web_path: dev.web_path.unwrap_or_default(),
                nextcloud_apps: !dev.no_nextcloud_apps,
                public_sync_address: None,
                shutdown_delay: Duration::ZERO,
            },
            devices: devices_in(&dev.data, dev.devices as usize),
            apply: None,
            from_environment: false,
            vault: None,
            search: dev.search.check(&dev.data)?.logged(),
            s3: dev.s3,
            metrics: dev.metrics,
            sync: dev.sync.unwrap_or_else(|| beside(dev.s3, SYNC_OFFSET)),
            web: Some(
                dev.web
                    .map_or(WebPort { address: beside(dev.s3, WEB_OFFSET), is_default: true }, WebPort::at),
            ),
            profile: dev.ec,
            has_default_profile: false,
            pools: dev.pools,
            gc_grace: dev.gc_grace,
            scrub_period: dev.scrub_period,
            lifecycle_day: Duration::from_secs(dev.lifecycle_day),
            accept_lost: dev.accept_lost,
            keys: dev.access_key.zip(dev.secret_key),
            cluster: single::ClusterPorts { listen: dev.listen, advertise: dev.advertise, admin: dev.admin },
            resources: dev.resources,
            data: dev.data,
        };
        let mistakes = config.mistakes();
        if mistakes.is_empty() { Ok(config) } else { Err(ConfigError(mistakes)) }
    }

    /// Errors in the number of devices, each with the key of the file that it concerns.
    fn conflicts(&self) -> Vec<(&'static str, String)> {
        let mut conflicts = Vec::new();
        let have = self.devices.len();
        let pools = self.pools.iter().map(|(_, profile)| ("pools", *profile));
        for (key, profile) in [("ec", self.profile)].into_iter().chain(pools) {
            let need = profile.total();
            if have < need {
                conflicts
                    .push((key, format!("the profile {profile} needs {need} devices, and there are {have}: add devices, or choose a narrower profile")));
            }
        }
        conflicts
    }

    /// Errors in the flags of `holdfast dev`.
    fn mistakes(&self) -> Vec<String> {
        let mut mistakes: Vec<String> = self.conflicts().into_iter().map(|(_, text)| text).collect();
        mistakes.extend(self.keys.as_ref().and_then(|pair| secrets::check_root_key(pair).err()));
        if self.s3 == self.metrics && self.s3.port() != 0 {
            mistakes.push(format!("S3 and metrics cannot both listen on {}", self.s3));
        }
        if self.cluster.listen.is_some()
            && let Err(error) = values::reachable(&self.host().advertise)
        {
            mistakes.push(format!("{error}: pass --advertise with this host's own address and port"));
        }
        if self.gc_grace > GRACE_MAX {
            mistakes.push("the grace period must be at most one year".to_owned());
        }
        if self.scrub_period < Duration::from_secs(1) {
            mistakes.push("the scrub period must be at least one second".to_owned());
        }
        mistakes
    }

    /// Turns the text of a file without `roles` into a configuration.
    ///
    /// # Errors
    /// With all errors in it.
    pub fn check(name: &str, text: &str) -> Result<Checked<Self>, ConfigError> {
        Self::read(File::new(name, text))
    }

    fn read(mut file: File<'_>) -> Result<Checked<Self>, ConfigError> {
        file.require(&["data"]);
        let s3 = file.parsed("s3", address).unwrap_or(local_port(9000));
        let mut devices: Vec<DeviceConfig> = Vec::new();
        file.tables("device", |device| {
            let dir = device.device_dir(devices.iter().map(|other| &other.dir));
            devices.push(DeviceConfig { dir, place: device.parsed("place", from_str).unwrap_or_else(local) });
        });
        let data = file.path("data").unwrap_or_default();
        let (ec, narrow): (Option<Profile>, _) =
            (file.parsed("ec", from_str), Profile::new(4, 2).expect("a profile"));
        if let Some(dirs) = file.devices_variable() {
            devices = dirs.into_iter().map(|dir| DeviceConfig { dir, place: local() }).collect();
        } else if devices.is_empty() && file.reads_environment() {
            devices = devices_in(&data, ec.unwrap_or(narrow).total());
        }
        let profile = ec.or_else(|| default_profile_of_one_host(devices.len())).unwrap_or(narrow);
        let listen = file.parsed("listen", address);
        if file.has("advertise") && !file.has("listen") {
            file.error(
                "advertise",
                "`advertise` is set without `listen`: set `listen` too, or remove `advertise`",
            );
        }
        let advertise = listen.is_some().then_some(host::advertise(&mut file, listen));
        let config = Self {
            cluster: single::ClusterPorts { listen, advertise, admin: file.parsed("admin", address) },
            search: file.search(&data),
            data,
            s3,
            door: file.door(true),
            metrics: file.parsed("metrics", address).unwrap_or(local_port(9001)),
            sync: file.parsed("sync", address).unwrap_or(beside(s3, SYNC_OFFSET)),
            web: file.parsed("web", address).map(WebPort::at),
            devices,
            profile,
            has_default_profile: ec.is_none(),
            pools: file.list("pools", class_pool).unwrap_or_default(),
            gc_grace: file.gc_grace(),
            scrub_period: file.scrub_period(),
            lifecycle_day: file.lifecycle_day(),
            accept_lost: false,
            resources: file.resources(),
            keys: file.root_key(),
            vault: file.vault(),
            apply: file.state_file(),
            from_environment: file.reads_environment(),
        };
        file.distinct_ports(&[
            ("s3", Some(s3)),
            ("metrics", Some(config.metrics)),
            ("sync", Some(config.sync)),
            ("web", config.web.map(|web| web.address)),
            ("acme_http_listen", config.door.acme.as_ref().and_then(acme::AcmeConfig::http_address)),
            ("listen", listen),
            ("admin", config.cluster.admin),
        ]);
        config.conflicts().iter().for_each(|(key, text)| file.error(key, text));
        for key in [
            "name",
            "place",
            "members",
            "transport",
            "out_after",
            "cluster_secret",
            "cluster_secret_file",
            "initial_hosts",
        ] {
            file.reject(key, &format!("`{key}` is a key of cluster hosts, and this file has no `roles`"));
        }
        file.finish(config)
    }
}

fn from_str<T: std::str::FromStr<Err: fmt::Display>>(text: &str) -> Result<T, String> {
    text.parse().map_err(|error: T::Err| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minimal_file_gets_the_defaults() {
        let devices: String = (0..6).map(|n| format!("[[device]]\ndir = \"/d/{n}\"\n")).collect();
        let config = Config::check("f", &format!("data = \"/var/lib/holdfast\"\n{devices}"))
            .expect("a valid file")
            .config;
        assert_eq!((config.devices.len(), config.profile.to_string()), (6, "4+2".to_owned()));
        assert_eq!(config.s3.to_string(), "127.0.0.1:9000");
        assert_eq!(config.sync.to_string(), "127.0.0.1:9002");
    }

    #[test]
    fn every_mistake_is_reported_with_its_place() {
        let text = "data = \"d\"\ns3 = \"nowhere\"\nec = \"4\"\ngc_grace = \"soon\"\naccess_key = \"key\"\n\
                    [[device]]\ndir = \"a\"\nplace = \"x\"\n[[device]]\ndir = \"a\"\n";
        let error = Config::check("f.toml", text).expect_err("mistakes").to_string();
        for expected in [
            "f.toml:2: \"nowhere\"",
            "f.toml:3: an erasure profile",
            "f.toml:4: \"soon\"",
            "f.toml:5: access_key needs",
            "f.toml:8: a place",
            "f.toml:10: device a is listed twice",
        ] {
            assert!(error.contains(expected), "{expected:?} is missing in {error}");
        }
    }

    #[test]
    fn the_profile_follows_the_devices_unless_it_is_set() {
        let check = |ec: &str, count| {
            let devices: String = (0..count).map(|n| format!("[[device]]\ndir = \"/d/{n}\"\n")).collect();
            let checked = Config::check("f", &format!("data = \"/d\"\n{ec}\n{devices}"));
            checked.map_or_else(|error| error.to_string(), |checked| checked.config.profile.to_string())
        };
        assert_eq!(
            [2, 3, 4, 8, 9, 12].map(|count| check("", count)),
            ["1+1", "1+2", "2+2", "4+2", "6+3", "8+4"]
        );
        assert_eq!(check("ec = \"4+2\"", 12), "4+2");
        assert!(check("ec = \"4+2\"", 2).contains("needs 6 devices, and there are 2"));
    }

    #[test]
    fn unknown_settings_are_refused_with_their_line() {
        let error = Config::check("f.toml", "data = \"d\"\nport = 1\n").expect_err("a mistake").to_string();
        assert!(error.contains("f.toml:2") && error.contains("port"), "{error}");
    }
}
