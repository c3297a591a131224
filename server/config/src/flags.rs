//! The flags of `holdfast dev`, `server` and `recover`, and the parsers that flags share with files.

use clap::Args as ClapArgs;
use holdfast_core::{profile::Profile, topology::FailureDomain};
use holdfast_gateway_bucket::classes::{STANDARD, STORAGE_CLASSES};
use holdfast_gateway_server::BasePath;
use std::{net::SocketAddr, path::PathBuf, time::Duration};

/// Default data directory of a single-host server.
pub const DATA: &str = "./data";
/// Default directory of the operator identity.
pub const OPERATOR: &str = "./operator";

/// Arguments of `holdfast dev`.
#[derive(Debug, ClapArgs)]
pub struct DevArgs {
    /// Directory for metadata, keys and devices
    #[arg(long, value_name = "DIR", default_value = DATA)]
    pub data: PathBuf,
    /// Listen address for S3
    #[arg(long, value_name = "ADDR:PORT", default_value = "127.0.0.1:9000")]
    pub s3: SocketAddr,
    /// Listen address for sync clients, UDP and TCP [default: the S3 port plus 2]
    #[arg(long, value_name = "ADDR:PORT")]
    pub sync: Option<SocketAddr>,
    /// Listen address for the web app and WebDAV [default: the S3 port plus 3]
    #[arg(long, value_name = "ADDR:PORT")]
    pub web: Option<SocketAddr>,
    /// Path under which a reverse proxy offers the web app and WebDAV, such as /holdfast [default: /]
    #[arg(long, value_name = "PATH", value_parser = BasePath::new)]
    pub web_path: Option<BasePath>,
    /// Refuse Nextcloud's desktop and phone apps on the web port
    #[arg(long)]
    pub no_nextcloud_apps: bool,
    /// Domain for BUCKET.NAME (S3) and BUCKET.s3-website.NAME (websites); can be repeated
    #[arg(long = "domain", value_name = "NAME", default_value = "localhost")]
    pub domains: Vec<String>,
    /// Serve S3 and the web app over HTTPS with this PEM certificate; reloaded when the file changes
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    pub tls_cert: Option<PathBuf>,
    /// PEM private key for --tls-cert
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    pub tls_key: Option<PathBuf>,
    #[command(flatten)]
    pub acme: crate::acme::AcmeArgs,
    /// Base URL of public links [default: the S3 listen address]
    #[arg(long, value_name = "URL", value_parser = crate::url)]
    pub public_url: Option<String>,
    /// Encrypt new objects with SSE-S3 in buckets that have no default encryption
    #[arg(long)]
    pub encrypt: bool,
    /// Disconnect an S3 client that leaves an upload silent or a download unread for this long [default: 60s]
    #[arg(long, value_name = "DURATION", value_parser = crate::client_timeout)]
    pub client_timeout: Option<Duration>,
    #[command(flatten)]
    pub proxy: crate::proxies::ProxyArgs,
    /// Listen address for Prometheus metrics, served at /metrics
    #[arg(long, value_name = "ADDR:PORT", default_value = "127.0.0.1:9001")]
    pub metrics: SocketAddr,
    /// Listen address for other hosts that join this one [default: a free port on 127.0.0.1]
    #[arg(long, value_name = "ADDR:PORT")]
    pub listen: Option<SocketAddr>,
    /// Address at which other hosts reach this one [default: the address of --listen]
    #[arg(long, value_name = "HOST:PORT", requires = "listen")]
    pub advertise: Option<String>,
    /// Listen address for the HTTPS admin API [default: off]
    #[arg(long, value_name = "ADDR:PORT")]
    pub admin: Option<SocketAddr>,
    /// Number of devices, created as DIR/devices/dev-0, dev-1, ...; a larger number adds devices
    #[arg(long, value_name = "N", default_value_t = 6)]
    pub devices: u32,
    /// Erasure profile: K data and M parity shards; survives M lost devices; later use "holdfast pool set"
    #[arg(long, value_name = "K+M", default_value = "4+2")]
    pub ec: Profile,
    /// Root access key ID; requires --secret-key [default: generated at the first start]
    #[arg(long, value_name = "A", env = "HOLDFAST_ACCESS_KEY", requires = "secret_key")]
    pub access_key: Option<String>,
    /// Root secret key; requires --access-key
    #[arg(
        long,
        value_name = "S",
        env = "HOLDFAST_SECRET_KEY",
        requires = "access_key",
        hide_env_values = true
    )]
    pub secret_key: Option<String>,
    /// How long deleted data is kept before garbage collection, such as 30s, 10m or 1h
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = crate::values::duration_flag)]
    pub gc_grace: Duration,
    /// Interval in which every shard is read and verified once
    #[arg(long, value_name = "DURATION", default_value = "14d", value_parser = crate::values::duration_flag)]
    pub scrub_period: Duration,
    /// Add a pool for a storage class on the same devices, such as STANDARD_IA=2+1; can be repeated
    #[arg(long = "pool", value_name = "CLASS=K+M", value_parser = class_pool)]
    pub pools: Vec<(String, Profile)>,
    /// Length of a day for lifecycle rules; shorten it to test rules
    #[arg(long, value_name = "SECONDS", default_value_t = 86_400, value_parser = clap::value_parser!(u64).range(1..))]
    pub lifecycle_day: u64,
    /// Treat all empty device directories as replaced disks, and rebuild them
    #[arg(long)]
    pub accept_lost: bool,
    #[command(flatten)]
    pub resources: crate::resources::Resources,
    #[command(flatten)]
    pub search: crate::search::SearchArgs,
}

/// The recoveries that do not read the backup at a second site.
const LOCAL_SOURCES: [&str; 3] = ["from_devices", "force_survivor", "accept_older"];

/// The options of a restore that is not a move between sites.
const ONE_RESTORE: [&str; 5] = ["at", "point", "drill", "copy", "rotate_keys"];

/// Arguments of `holdfast recover`.
#[derive(Debug, ClapArgs)]
#[command(group = clap::ArgGroup::new("from").required(true).args(["from_devices", "force_survivor", "accept_older", "from_backup"]))]
pub struct RecoverArgs {
    /// Rebuild the metadata from its archive on the devices; use when all members are lost
    #[arg(long)]
    pub from_devices: bool,
    /// Continue with this member alone; use when the others are lost
    #[arg(long)]
    pub force_survivor: bool,
    /// Continue with this member's metadata after a revert to a snapshot, and lose the later changes on the disks
    #[arg(long)]
    pub accept_older: bool,
    /// Restore everything from the backup at this URL or directory; needs --key, and the AWS_* variables for S3
    #[arg(long, value_name = "URL", requires = "key", conflicts_with_all = ["device", "storage", "identity_only"])]
    pub from_backup: Option<String>,
    /// Restore this time: a UTC time such as 2026-03-01T12:00:00Z, or an age such as 2h [default: the newest]
    #[arg(long, value_name = "TIME", conflicts_with_all = LOCAL_SOURCES, value_parser = crate::values::time_ms)]
    pub at: Option<u64>,
    /// Restore this recovery point, as a drill or a refused restore prints it
    #[arg(long, conflicts_with_all = LOCAL_SOURCES, conflicts_with = "at")]
    pub point: Option<String>,
    /// Region of the backup's S3 store [default: AWS_REGION, or us-east-1]
    #[arg(long, value_name = "NAME", conflicts_with_all = LOCAL_SOURCES)]
    pub region: Option<String>,
    /// Failure domain of the restored cluster: device, node, rack or zone [default: as before; node if one host becomes a cluster]
    #[arg(long, conflicts_with_all = LOCAL_SOURCES)]
    pub domain: Option<FailureDomain>,
    /// Only test the backup: replay it in a temporary directory, below --data if given, and read 100 packs
    #[arg(long, conflicts_with_all = LOCAL_SOURCES)]
    pub drill: bool,
    /// With --drill: read every pack
    #[arg(long, requires = "drill", conflicts_with_all = LOCAL_SOURCES)]
    pub read_all: bool,
    /// Restore a copy that only reads the backup; the old site keeps running
    #[arg(long, conflicts_with_all = LOCAL_SOURCES)]
    pub copy: bool,
    /// Run as a standby: keep the metadata current in DATA/standby, so that a later restore here takes seconds
    #[arg(long, conflicts_with_all = LOCAL_SOURCES, conflicts_with_all = ONE_RESTORE, conflicts_with_all = ["keep_disks", "domain", "force", "accept_missing", "skip_revocations"])]
    pub follow: bool,
    /// With --follow: address for /metrics and /health/ready [default: `metrics` of the configuration, or 127.0.0.1:9001]
    #[arg(long, value_name = "ADDR:PORT", requires = "follow")]
    pub metrics: Option<SocketAddr>,
    /// With --follow: show the lag in the main site's status under this name; needs the right to write below standbys/
    #[arg(long, value_name = "NAME", requires = "follow")]
    pub report: Option<String>,
    /// Bring the former site back with the data on its disks, and download only what changed
    #[arg(long, conflicts_with_all = LOCAL_SOURCES, conflicts_with_all = ONE_RESTORE)]
    pub keep_disks: bool,
    /// With --keep-disks: delete what this site wrote after its last checkpoint
    #[arg(long, requires = "keep_disks")]
    pub discard_unsaved: bool,
    /// Restore what is left of a damaged backup, and list what is lost; in other recoveries, continue without the changes that an unreadable archive or another member has
    #[arg(long)]
    pub accept_missing: bool,
    /// After a compromise: replace the keys as "holdfast cluster rotate-keys" does, before the first start
    #[arg(long, conflicts_with_all = LOCAL_SOURCES, conflicts_with = "drill")]
    pub rotate_keys: bool,
    /// With --rotate-keys: credentials that stay valid, separated by commas
    #[arg(long, value_name = "KINDS", value_delimiter = ',', requires = "rotate_keys")]
    pub keep: Vec<Keep>,
    /// Only list what was revoked after the restored time, and let it work again
    #[arg(long, conflicts_with_all = LOCAL_SOURCES)]
    pub skip_revocations: bool,
    /// Restore even if the old site seems to be running; it becomes read-only
    #[arg(long, conflicts_with_all = LOCAL_SOURCES)]
    pub force: bool,
    /// With --from-devices: restore only this host's certificate, so that it can serve its disks to a recovery
    #[arg(long, requires = "from_devices", conflicts_with = "data")]
    pub identity_only: bool,
    /// Configuration file of the host that will hold the metadata
    #[arg(long, value_name = "FILE", conflicts_with = "data")]
    pub config: Option<PathBuf>,
    /// Read that host's configuration from environment variables, as "holdfast server --env" does
    #[arg(long, conflicts_with = "data")]
    pub env: bool,
    /// Data directory of a single-host server
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Recovery key file [default: recovery.key in the operator or data directory]
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
    /// A second recovery key, for partitions that were not yet archived again after the key was replaced
    #[arg(long, value_name = "FILE")]
    pub other_key: Option<PathBuf>,
    /// Local device directory to read; its server must be stopped; can be repeated
    #[arg(long, value_name = "DIR")]
    pub device: Vec<PathBuf>,
    /// Address of a running storage node to read from; can be repeated
    #[arg(long, value_name = "HOST:PORT")]
    pub storage: Vec<String>,
}

/// Credentials that a rotation of the keys can leave alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Keep {
    AccessKeys,
    Links,
}

/// Arguments of `holdfast server`.
#[derive(Debug, ClapArgs)]
#[command(mut_arg("config", |config| config.required_unless_present("directories")))]
pub struct ServerArgs {
    #[command(flatten)]
    pub source: crate::check::Source,
    #[command(flatten)]
    pub minio: crate::minio::MinioArgs,
    /// Join the cluster through this metadata member; ignored if the host has already joined
    #[arg(long, value_name = "HOST:PORT", requires = "token")]
    pub join: Option<String>,
    /// Join token from "holdfast cluster token create"
    #[arg(long, value_name = "T", env = "HOLDFAST_JOIN_TOKEN", hide_env_values = true)]
    pub token: Option<String>,
    /// Single host only: treat all empty device directories as replaced disks, and rebuild them
    #[arg(long)]
    pub accept_lost: bool,
    #[command(flatten)]
    pub resources: crate::resources::Resources,
}

/// Reads the name of a storage class that may have a pool of its own.
pub fn storage_class(text: &str) -> Result<String, String> {
    if STORAGE_CLASSES.contains(&text) && text != STANDARD {
        return Ok(text.to_owned());
    }
    let others: Vec<_> = STORAGE_CLASSES.into_iter().filter(|class| *class != STANDARD).collect();
    Err(format!("the pool's storage class must be one of {}", others.join(", ")))
}

pub fn class_pool(text: &str) -> Result<(String, Profile), String> {
    let (class, profile) = text.split_once('=').ok_or("a pool must have the form CLASS=K+M")?;
    let profile = profile.parse::<Profile>().map_err(|error| error.to_string())?;
    Ok((storage_class(class)?, profile))
}

/// A storage quota in bytes; `None` is unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quota(pub Option<u64>);

/// A quota in objects.
///
/// # Errors
/// If the text is neither a whole number nor `none`.
pub fn object_quota(text: &str) -> Result<Quota, String> {
    if text == "none" {
        return Ok(Quota(None));
    }
    let count = text.parse().map_err(|_| format!("{text:?} is neither a whole number nor \"none\""))?;
    Ok(Quota(Some(count)))
}

/// # Errors
/// If the text is neither a size nor `none`.
pub fn quota(text: &str) -> Result<Quota, String> {
    if text == "none" {
        return Ok(Quota(None));
    }
    holdfast_core::size::parse(text, 1).map(|bytes| Quota(Some(bytes)))
}
