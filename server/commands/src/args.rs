//! The command line.

mod apply;
mod audit;
mod health;
mod quotas;
#[cfg(test)]
mod reference;
mod server;
mod sharing;
mod tools;
mod users;

pub use apply::ApplyArgs;
pub use audit::AuditCommand;
pub use health::{HealthCommand, MaintenanceCommand, ObjectCommand, PageArgs, TimeCommand};
pub use quotas::QuotaCommand;
pub use server::{ServerOptions, command_line, parse, subcommand, with_server_options_last};
pub use sharing::{LinkCommand, ShareArgs, ShareCommand};
pub use tools::ToolCommand;
pub use users::{
    ConsoleRole, KeyCommand, PolicyCommand, RemoteCommand, UserCommand, UsersCommand, WebhookCommand,
};

use crate::{
    backup::{self, BackupCommand},
    examples,
    migrate::{self, MigrateArgs},
};
use clap::{Args as ClapArgs, Parser, Subcommand};
use holdfast_core::{profile::Profile, roles::Role, size, topology::FailureDomain};
use holdfast_meta_raft_machine::records::Job;
use holdfast_server_admin::tokens::TOKEN_LIFE_MAX;
use holdfast_server_config::flags::{DATA, DevArgs, Keep, OPERATOR, RecoverArgs, ServerArgs, storage_class};
use std::{path::PathBuf, time::Duration};

pub fn version() -> &'static str {
    tools::VERSION.as_str()
}

fn token_life(text: &str) -> Result<Duration, String> {
    let life = holdfast_server_config::values::duration_flag(text)?;
    if life <= TOKEN_LIFE_MAX {
        Ok(life)
    } else {
        Err("the lifetime of a token must be ten years at most".to_owned())
    }
}

/// Holdfast: a self-hosted S3 object store and file sync server
#[derive(Debug, Parser)]
#[command(name = "holdfast", version = tools::VERSION.as_str(), propagate_version = true, arg_required_else_help = true)]
#[command(after_help = examples::HOLDFAST)]
pub struct Args {
    #[command(subcommand)]
    pub command: Command,
    #[command(flatten)]
    pub operator: OperatorArgs,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a complete server in one process, without a configuration file
    ///
    /// The first start creates the data directory, the devices in it and, unless you pass one, the root
    /// access key. The key is saved in DIR/credentials.toml. The server prints "ready s3=http://..." on
    /// standard output when it accepts requests.
    #[command(after_help = examples::DEV)]
    Dev(Box<DevArgs>),
    /// Run a single-host server or a cluster host from a configuration file or the environment
    ///
    /// A file with the key "roles" configures a cluster host. A file without it configures a complete server
    /// in one process. Invalid values are reported together, with line numbers.
    #[command(after_help = examples::SERVER)]
    Server(ServerArgs),
    /// Check a configuration file
    #[command(subcommand)]
    Config(holdfast_server_config::check::ConfigCommand),
    /// Create a cluster, join tokens and recovery keys
    #[command(subcommand, after_help = examples::CLUSTER)]
    Cluster(FoundCommand),
    #[command(flatten)]
    Operator(OperatorCommand),
    #[command(flatten)]
    Users(UsersCommand),
    /// Make buckets, users, access keys, policies and quotas match a file
    ///
    /// Running it again changes nothing. It deletes nothing without --prune, and never deletes a bucket.
    #[command(after_help = apply::EXAMPLES)]
    Apply(ApplyArgs),
    /// Copy buckets and users from MinIO or another S3 store, while it is in use
    ///
    /// Versions keep their order, times, ETags, tags and locks. Run it again to resume or to catch up. It never
    /// changes the source, or an object that a client has written to Holdfast.
    #[command(after_help = migrate::EXAMPLES)]
    Migrate(Box<MigrateArgs>),
    /// Back up the whole cluster continuously to an S3 store or a directory
    #[command(subcommand, after_help = backup::EXAMPLES)]
    Backup(BackupCommand),
    /// Restore a lost site from its backup, or lost metadata from the devices or one member
    ///
    /// --from-devices rebuilds the metadata from its archive in the storage pool. Changes from about the last
    /// second before the loss may be missing. --force-survivor makes one stopped metadata member continue
    /// alone, from its own copy or from the archive if that is newer. --from-backup restores everything onto empty disks.
    #[command(after_help = examples::RECOVER)]
    Recover(RecoverArgs),
    /// Resume garbage collection on a stopped single-host server
    ///
    /// Garbage collection stops when the audit finds a wrong reference count. Investigate the cause first.
    /// The audit runs again at the next start. For a cluster, use "holdfast job resume-collection".
    ResumeCollection(ResumeArgs),
    #[command(flatten)]
    Tool(ToolCommand),
}

/// Arguments of `holdfast resume-collection`.
#[derive(Debug, ClapArgs)]
pub struct ResumeArgs {
    /// Data directory of the server
    #[arg(long, value_name = "DIR", default_value = DATA)]
    pub data: PathBuf,
}

/// Options that every command accepts.
#[derive(Debug, ClapArgs)]
pub struct OperatorArgs {
    /// Directory of the operator identity from "holdfast cluster init", or the data directory of a single host
    #[arg(long, global = true, value_name = "DIR", env = "HOLDFAST_OPERATOR", default_value = OPERATOR)]
    pub operator: PathBuf,
    /// Print JSON instead of tables
    #[arg(long, global = true)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub enum FoundCommand {
    /// Create a cluster: certificate authority, first host, operator identity and root access key
    Init {
        /// Configuration file of the first host, which must have the meta role
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
    /// Create a new recovery key, for example after the old one is lost; after a leak, use rotate-keys
    ///
    /// The metadata archive is rewritten under the new key. Keep the old key: unplugged backup disks and copies of the
    /// backup open only with it.
    RecoveryKey,
    /// Prove that the off-site copy of the recovery key works
    CheckRecoveryKey {
        /// The copy, or - for standard input
        file: PathBuf,
    },
    /// List the stored settings, credentials and policies that are damaged or malformed; exits with 1 if there are any
    CheckSettings,
    /// Lock out a stolen host, data directory or operator identity
    ///
    /// Replaces the certificate authority, the operator identity, and the root, recovery, backup and session keys. Ends all
    /// tokens, sessions, access keys and public links. Every host must be running. The backup then needs a new target.
    RotateKeys {
        /// Replace the keys; without this, only check the hosts and say what would change
        #[arg(long)]
        yes: bool,
        /// Credentials that stay valid, separated by commas
        #[arg(long, value_name = "KINDS", value_delimiter = ',')]
        keep: Vec<Keep>,
    },
    /// Manage join tokens
    #[command(subcommand)]
    Token(TokenCommand),
}

#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a single-use token that lets one host join the cluster
    Create(TokenArgs),
}

#[derive(Debug, ClapArgs)]
pub struct TokenArgs {
    /// Roles the host may have, separated by commas: meta, storage, gateway
    #[arg(long, required = true, value_delimiter = ',', value_name = "ROLE")]
    pub role: Vec<Role>,
    /// Lifetime of the token
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = holdfast_server_config::values::duration_flag)]
    pub ttl: Duration,
}

/// Cluster commands.
#[derive(Debug, Subcommand)]
pub enum OperatorCommand {
    /// Show cluster health
    #[command(after_help = examples::STATUS)]
    Status {
        /// Exit with 0 if health is ok, 1 for a warning, 2 if it is critical, and 3 if the check itself fails
        #[arg(long)]
        check: bool,
        /// Also show the technical reasons of each message, and the state of placement groups and packs
        #[arg(long)]
        details: bool,
    },
    #[command(flatten)]
    Health(HealthCommand),
    /// Show requests live, with their callers, waits and the reasons of denials
    #[command(
        after_help = "Examples:\n  holdfast trace --errors\n  holdfast trace --slower-than 500ms --for 1m\n  holdfast trace --recent --user ann"
    )]
    Trace(crate::operator::trace::TraceArgs),
    /// Show the busiest buckets, users, keys and addresses of the last minute
    Top(crate::operator::trace::TopArgs),
    /// Write versions, configuration, health and metrics to one file, for a bug report
    ///
    /// The file has no secrets and no names of files. It has the names and addresses of hosts, and health messages can
    /// name buckets and users.
    Report {
        /// File to create [default: holdfast-report-TIME.json]
        #[arg(long, value_name = "FILE")]
        output: Option<PathBuf>,
    },
    /// List, create and delete buckets and spaces
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast bucket create photos --versioning\n  holdfast bucket create drawings --owner group:design"
    )]
    Bucket(crate::operator::buckets::BucketCommand),
    /// Manage groups of users
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast group create design\n  holdfast group add design ann"
    )]
    Group(crate::operator::buckets::GroupCommand),
    /// List, pause, resume and throttle background jobs
    #[command(subcommand, after_help = examples::JOB)]
    Job(JobCommand),
    /// Verify the shards on all devices
    #[command(subcommand)]
    Scrub(ScrubCommand),
    /// Manage tokens for the HTTP admin API
    #[command(subcommand, after_help = examples::ADMIN)]
    Admin(AdminCommand),
    /// List, add, drain, replace and remove devices (disks)
    #[command(subcommand, after_help = examples::DEVICE)]
    Device(DeviceCommand),
    /// List, drain and remove hosts
    #[command(subcommand, after_help = examples::NODE)]
    Node(NodeCommand),
    /// List and create storage pools
    #[command(subcommand, after_help = examples::POOL)]
    Pool(PoolCommand),
    /// List, adopt and remove the shares of all users
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast share list --issuer ann\n  holdfast share adopt drawings bob plans/"
    )]
    Share(ShareCommand),
    /// List and remove public links, and set the rules for them
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast link list --creator ann\n  holdfast link policy --require-password true --max-lifetime 30d"
    )]
    Link(LinkCommand),
    /// List and change the members of a team space
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast team set drawings ann manager\n  holdfast team set drawings group:sales viewer"
    )]
    Team(crate::operator::teams::TeamCommand),
    /// Allow guests from outside, list them, and end their access
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast guest allow example.net\n  holdfast guest end kim@example.net --at 2030-06-30"
    )]
    Guest(crate::operator::teams::GuestCommand),
    /// Limit the requests and the bandwidth of users, groups and buckets
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast limit set user ann --requests 100 --bandwidth 10MB/s"
    )]
    Limit(crate::operator::limits::LimitCommand),
    /// Show and set bucket quotas, and the caps on an owner's metadata
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast quota bucket photos --size 500GB --objects 1000000\n  holdfast quota caps ann --buckets 5000"
    )]
    Quota(QuotaCommand),
    /// Show and set how far spaces can be rewound, whatever their members do
    #[command(
        subcommand,
        after_help = "Examples:\n  holdfast protection enable\n  holdfast protection set marketing --days 90"
    )]
    Protection(crate::operator::protection::ProtectionCommand),
    /// Show or change who may delete files permanently in a bucket or space
    #[command(after_help = "Examples:\n  holdfast purge-policy marketing --administrators-only true")]
    PurgePolicy {
        /// Bucket name
        bucket: String,
        /// Reserve purging the trash for administrators
        #[arg(long, value_name = "BOOL")]
        administrators_only: Option<bool>,
    },
    /// Check users against the LDAP directory, and manage SCIM tokens
    #[command(subcommand)]
    SignOn(SignOnCommand),
    /// Inspect placement groups
    #[command(subcommand)]
    Pg(PgCommand),
    /// Manage metadata members (the Raft group)
    #[command(subcommand, after_help = examples::META)]
    Meta(MetaCommand),
    /// Spread the metadata of a large cluster over several Raft groups
    #[command(subcommand, after_help = examples::PARTITION)]
    Partition(crate::partition::PartitionCommand),
    /// Inspect planned placement changes
    #[command(subcommand)]
    Repair(RepairCommand),
    /// Estimate the annual durability of data and metadata
    #[command(after_help = examples::DURABILITY)]
    Durability {
        /// Override inputs of the estimate, separated by commas
        ///
        /// Names: profile (K+M), hosts, groups, voters, packs (per object), afr (annual disk failure rate, such as
        /// 0.02), host_afr (the same for a host with all its disks),
        /// latent (share of shards that go bad per year), rate (rebuild speed in MB/s), live (TB per
        /// device), disks (per host), backup (s3, directory or none), backup_nines (durability of the backup's
        /// target), and the durations detect, scrub and replace.
        #[arg(long, value_delimiter = ',', value_name = "NAME=VALUE")]
        what_if: Vec<String>,
    },
}

#[derive(Debug, Subcommand)]
pub enum JobCommand {
    /// List jobs with remaining work, rate and estimated time
    List,
    /// Pause a job until it is resumed, also across restarts
    Pause {
        /// Job name: rebuild, rebalance, scrub or compaction
        job: Job,
    },
    /// Resume a paused job
    Resume {
        /// Job name: rebuild, rebalance, scrub or compaction
        job: Job,
    },
    /// Resume garbage collection after a failed reference-count audit; investigate the cause first
    ResumeCollection,
    /// Limit the disk traffic of background jobs on each node
    Limit {
        /// Limit per second, such as 50MB or 1GiB/s; a number without a unit is MB/s; 0 restores the default
        #[arg(value_name = "RATE", value_parser = |text: &str| size::parse_rate(text, size::MB))]
        bytes_per_s: u64,
    },
}

#[derive(Debug, Subcommand)]
pub enum SignOnCommand {
    /// Check the directory now, and end the access of users who are no longer in it
    Check {
        /// Also remove the users that a check holds back because so many are missing at once
        #[arg(long)]
        force: bool,
    },
    /// Manage the tokens with which an identity provider calls the SCIM service
    #[command(subcommand)]
    ScimToken(ScimTokenCommand),
}

#[derive(Debug, Subcommand)]
pub enum ScimTokenCommand {
    /// Create a token; it is printed only once
    Create {
        /// Name of the token in the audit log
        name: String,
    },
    /// List the tokens
    List,
    /// Revoke a token
    Revoke {
        /// Name of the token
        name: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum ScrubCommand {
    /// Start a full scrub of all devices now
    Start,
}

#[derive(Debug, Subcommand)]
pub enum AdminCommand {
    /// Create an admin token; it is printed only once
    Create {
        /// Label that says what the token is for
        name: String,
        /// Allow only read requests
        #[arg(long)]
        read_only: bool,
        /// Lifetime of the token, at most ten years
        #[arg(long, value_name = "DURATION", default_value = "90d", value_parser = token_life)]
        ttl: Duration,
    },
    /// List admin tokens
    List,
    /// Revoke an admin token
    Revoke {
        /// Token ID, from "holdfast admin list"
        id: String,
    },
}

#[derive(Debug, Subcommand)]
pub enum DeviceCommand {
    /// List devices with their state and usage
    List,
    /// Add a disk to a running storage node
    Add {
        /// Host name, from "holdfast node list"
        node: String,
        /// Empty directory on that host, on the new disk
        dir: String,
    },
    /// Move all shards off a device; the device keeps serving reads until it is empty
    Drain {
        /// Device ID, from "holdfast device list"
        device: u32,
        /// Drain even if the other devices lack the room; the drain then stops when they are nearly full
        #[arg(long)]
        skip_checks: bool,
    },
    /// Cancel a drain and put a device back in service
    Serve {
        /// Device ID, from "holdfast device list"
        device: u32,
    },
    /// Remove a device from the cluster permanently
    Remove {
        /// Device ID, from "holdfast device list"
        device: u32,
        /// Remove the device even if it holds shards; they are rebuilt on other devices
        #[arg(long)]
        force: bool,
        /// Remove it even if it has the last copies of some data, or the other devices lack the room for its shards
        #[arg(long, requires = "force")]
        skip_checks: bool,
    },
    /// Accept an empty disk as the replacement for a device, and rebuild its shards
    Replace {
        /// Device ID, from "holdfast device list"
        device: u32,
        /// Withdraw an earlier "device replace" whose new disk has not arrived
        #[arg(long, conflicts_with = "skip_checks")]
        cancel: bool,
        /// Replace the disk even if it has the last copies of some data
        #[arg(long)]
        skip_checks: bool,
    },
    /// Clear the warning about a device's read errors, until the next error
    Acknowledge {
        /// Device ID, from "holdfast device list"
        device: u32,
    },
    /// Change a device's weight, which sets its share of the data
    Reweigh {
        /// Device ID, from "holdfast device list"
        device: u32,
        /// New weight as a size, such as 4TB; a number without a unit is GiB; a device starts with its capacity
        #[arg(value_parser = |text: &str| size::parse_in(text, size::GIB))]
        weight: u64,
    },
    /// Set or clear a device's class
    ///
    /// A device with a class serves only the pools created with "--on CLASS". Shards of other pools move off
    /// the device.
    Class {
        /// Device ID, from "holdfast device list"
        device: u32,
        /// Class name, such as hdd; omit it to clear the class
        class: Option<String>,
    },
}

#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// List hosts with their roles and state
    List,
    /// Move all shards off the devices of a host
    Drain {
        /// Host name, from "holdfast node list"
        node: String,
        /// Drain even if the other devices lack the room; the drain then stops when they are nearly full
        #[arg(long)]
        skip_checks: bool,
    },
    /// Restart or upgrade hosts one at a time, each when "holdfast ok-to-stop" agrees
    #[command(after_help = examples::NODE_RESTART)]
    Restart(RestartArgs),
    /// Let a stopped host that lost its data directory join again with its disks
    ///
    /// Revokes the host's old certificate and prints the command to run on it. Nothing is rebuilt.
    Rejoin {
        /// Also allow the role meta, which a recovery takes from the former members
        #[arg(long)]
        meta: bool,
        /// Host name, from "holdfast node list"
        node: String,
    },
    /// Remove a host from the cluster permanently and revoke its certificate
    Remove {
        /// Host name, from "holdfast node list"
        node: String,
        /// Remove the host even if it holds shards; they are rebuilt on other devices
        #[arg(long)]
        force: bool,
        /// Remove it even if it has the last copies of some data, or the other devices lack the room for its shards
        #[arg(long, requires = "force")]
        skip_checks: bool,
    },
}

#[derive(Debug, ClapArgs)]
pub struct RestartArgs {
    /// Host names [default: all, the metadata members first]
    pub nodes: Vec<String>,
    /// Longest wait until a host may stop, and until it is back
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = holdfast_server_config::values::duration_flag)]
    pub timeout: Duration,
    /// Command that restarts one host; {} stands for its name
    #[arg(last = true, required = true)]
    pub command: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub enum PoolCommand {
    /// List pools, with the progress of their changes
    List,
    /// Create a pool; it cannot be removed later
    #[command(after_help = examples::POOL)]
    Create(PoolArgs),
    /// Change a pool's failure domain, profile, number of placement groups or device class while it serves
    #[command(after_help = examples::POOL_SET)]
    Set(PoolSetArgs),
}

#[derive(Debug, ClapArgs)]
pub struct PoolSetArgs {
    /// Erasure profile: K data and M parity shards [default: unchanged]
    #[arg(long, value_name = "K+M")]
    pub profile: Option<Profile>,
    /// Failure domain: device, node, rack or zone [default: unchanged]
    #[arg(long)]
    pub domain: Option<FailureDomain>,
    /// Number of placement groups [default: as for a new pool]
    #[arg(long, value_name = "N")]
    pub groups: Option<u32>,
    /// S3 storage class of the pool to change; omit it for the first pool
    #[arg(long, value_name = "CLASS", value_parser = storage_class)]
    pub class: Option<String>,
    /// Move the pool to the devices of this class, or without a name to those that have no class
    #[arg(long, value_name = "CLASS", requires = "class", num_args = 0..=1, default_missing_value = "")]
    pub on: Option<String>,
}

#[derive(Debug, ClapArgs)]
pub struct PoolArgs {
    /// Erasure profile: K data and M parity shards [default: one that takes writes while a failure domain is down]
    #[arg(long, value_name = "K+M")]
    pub profile: Option<Profile>,
    /// Failure domain: device, node, rack or zone [default: the widest one that fits]
    #[arg(long)]
    pub domain: Option<FailureDomain>,
    /// Number of placement groups [default: 64 * devices / (K+M), rounded up to a power of two]
    #[arg(long, value_name = "N")]
    pub groups: Option<u32>,
    /// S3 storage class to store in this pool, such as STANDARD_IA; omit it for the first pool
    #[arg(long, value_name = "CLASS", value_parser = storage_class)]
    pub class: Option<String>,
    /// Device class to place the pool on [default: devices without a class]
    #[arg(long, value_name = "CLASS", requires = "class")]
    pub on: Option<String>,
}

#[derive(Debug, Subcommand)]
pub enum RepairCommand {
    /// Print the placement changes that the leader would make now, with reasons
    Plan {
        /// No effect: this command only prints the plan
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Subcommand)]
pub enum PgCommand {
    /// List placement groups with their state and devices
    List,
    /// Show the devices and packs of a placement group
    Show {
        /// Group number, from "holdfast pg list"
        group: u32,
    },
}

#[derive(Debug, Subcommand)]
pub enum MetaCommand {
    /// List metadata members
    Members,
    /// Create a join token for a new metadata member and print the command to run on it
    Add,
    /// Remove a host from the metadata group; a host with no other role leaves the cluster
    Remove {
        /// Host name, from "holdfast meta members"
        host: String,
    },
    /// Transfer Raft leadership to another member
    TransferLeader {
        /// Host name of the new leader
        host: String,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        command_line().debug_assert();
    }

    #[test]
    fn the_defaults_are_those_that_are_documented() {
        let Command::Dev(dev) = Args::try_parse_from(["holdfast", "dev"]).expect("defaults").command else {
            panic!("dev was asked for");
        };
        assert_eq!(
            (dev.devices, dev.ec.to_string(), dev.gc_grace),
            (6, "4+2".to_owned(), Duration::from_secs(3600))
        );
        assert_eq!(
            (dev.s3.to_string(), dev.metrics.to_string()),
            ("127.0.0.1:9000".into(), "127.0.0.1:9001".into())
        );
    }
}
