//! The arguments of `holdfast backup`.

use crate::units;
use clap::{ArgGroup, Args, Subcommand};
use holdfast_core::size;
use std::time::Duration;

pub const EXAMPLES: &str = "\
Examples:
  # Back up to an S3 store, after \"holdfast remote create offsite ...\"
  holdfast backup enable --remote offsite --bucket holdfast-backup --limit 50MB/s

  # Back up a single host to a NAS or a USB disk
  holdfast backup enable --dir /mnt/nas/holdfast --data ./data

  # Wait until all changes so far are in the backup, then check it
  holdfast backup wait --timeout 1h
  holdfast backup verify

  # Get a folder back as it was two days ago
  holdfast backup ls docs/plans --at 2d
  holdfast backup restore docs/plans --at 2d";

#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Start a continuous, encrypted backup to an S3 store or a directory
    ///
    /// The target is tested first. For the current target, this only changes the limits, unless --force starts it again on a blank disk.
    Enable(EnableArgs),
    /// Show the state, the recovery point and the last verification
    Status,
    /// Change the retention, the bandwidth limit or the time between drills
    #[command(group(ArgGroup::new("change").args(["retention", "limit", "drill_every"]).required(true).multiple(true)))]
    Set {
        #[command(flatten)]
        limits: LimitArgs,
        /// Apply a shorter retention at once, with no time to take it back
        #[arg(long, requires = "retention")]
        now: bool,
        /// Time between the cluster's own drills, or "off"; 7d at first
        #[arg(long, value_name = "DURATION", value_parser = seconds_or_off)]
        drill_every: Option<u64>,
    },
    /// List the buckets or a folder in the backup
    Ls {
        /// Folder to list [default: all buckets]
        #[arg(value_name = "BUCKET[/PATH]")]
        path: Option<String>,
        #[command(flatten)]
        time: TimeArgs,
    },
    /// Restore a file, a folder or a bucket into the running site, and exit with 1 if anything is left out
    ///
    /// The cluster does the work, and continues if this command is interrupted or a host restarts.
    Restore(RestoreArgs),
    /// List the restores into the running site, or stop or resume one
    Restores {
        /// Stop this restore; its files so far stay
        #[arg(long, value_name = "ID", conflicts_with = "resume")]
        stop: Option<u64>,
        /// Continue this restore, and wait for its end
        #[arg(long, value_name = "ID")]
        resume: Option<u64>,
    },
    /// End the warning that earlier times cannot be restored
    Acknowledge,
    /// Free a full target by deleting all its recovery points; the packs of the present data stay
    ClearHistory {
        /// Accept that nothing can be restored until the backup has caught up
        #[arg(long)]
        force: bool,
    },
    /// Stop the backup; the target keeps its objects
    Disable {
        /// Also during a refill, which loses access to data, or on a site that is superseded or hands over, which makes it writable again
        #[arg(long)]
        force: bool,
    },
    /// Compare the target with the cluster, and exit with 1 if there are faults
    ///
    /// Missing and damaged objects are uploaded again.
    Verify {
        /// Read every object and replay every restorable time, and not only a sample
        #[arg(long)]
        all: bool,
        /// Return at once; "holdfast backup status" shows the result later
        #[arg(long)]
        no_wait: bool,
    },
    /// Wait until all changes that were acknowledged so far are in the backup
    Wait {
        /// Fail after this time
        #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = humantime::parse_duration)]
        timeout: Duration,
    },
    /// Stop all changes for a planned move, and wait until the backup has the last ones
    ///
    /// Reads continue. "holdfast recover --from-backup" at the other site then loses nothing.
    HandOver {
        /// Accept changes again, unless another site has taken over
        #[arg(long)]
        cancel: bool,
        /// Fail after this time
        #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = humantime::parse_duration)]
        timeout: Duration,
    },
    /// Resume lifecycle rules, events, replication and mail after a restore
    ResumeJobs {
        /// Also on a restored copy, which then sends events and replicas to the original site's targets
        #[arg(long)]
        force: bool,
    },
    /// Return a versioned backup bucket to an earlier time, for example after an attack
    ///
    /// It needs no cluster, and reads the credentials from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Stop the
    /// cluster that writes to the bucket first, or revoke its credentials.
    Rollback(RollbackArgs),
}

#[derive(Debug, Args)]
pub struct EnableArgs {
    /// S3 store, from "holdfast remote create"
    #[arg(long, value_name = "NAME", requires = "bucket", required_unless_present = "dir")]
    pub remote: Option<String>,
    /// Existing bucket in that store
    #[arg(long, value_name = "BUCKET", requires = "remote")]
    pub bucket: Option<String>,
    /// Prefix of the backup's objects in the bucket
    #[arg(long, value_name = "PREFIX", requires = "remote")]
    pub prefix: Option<String>,
    /// Absolute path of a directory that every host has mounted
    #[arg(long, value_name = "PATH", conflicts_with_all = ["remote", "bucket", "prefix"])]
    pub dir: Option<String>,
    #[command(flatten)]
    pub limits: LimitArgs,
    /// Skip the checks that protect the current target
    ///
    /// Use it to start again on a blank disk at the current path. It also allows a change of target during a refill, which
    /// loses access to data. On a superseded site, it allows a new target and makes the site writable again.
    #[arg(long)]
    pub force: bool,
}

#[derive(Debug, Args)]
pub struct LimitArgs {
    /// How far back a restore can go; 14d at first
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub retention: Option<Duration>,
    /// Bandwidth limit of the whole cluster, such as 50MB/s, or "off"; a number without a unit is MB/s
    #[arg(long, value_name = "RATE", value_parser = rate)]
    pub limit: Option<u64>,
}

#[derive(Debug, Args)]
pub struct RollbackArgs {
    /// URL of the backup, as "holdfast backup status" shows it
    pub url: String,
    /// Time in UTC, such as 2026-03-01T12:00:00Z, or an age such as 24h
    #[arg(long, value_name = "TIME", value_parser = units::time_ms)]
    pub to: u64,
    /// Region of the S3 store
    #[arg(long, value_name = "REGION")]
    pub region: Option<String>,
    /// Count the changes without making them
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Debug, Args)]
pub struct TimeArgs {
    /// Time in UTC, such as 2026-03-01T12:00:00Z, or an age such as 2h [default: the newest]
    #[arg(long, value_name = "TIME", value_parser = units::time_ms)]
    pub at: Option<u64>,
    /// Recovery point, as a listing or a drill prints it
    #[arg(long, conflicts_with = "at")]
    pub point: Option<String>,
}

#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// File, folder or bucket to restore
    #[arg(value_name = "BUCKET[/PATH]")]
    pub path: String,
    #[command(flatten)]
    pub time: TimeArgs,
    /// Destination [default: the original place, or a new name beside it if that is in use or in the trash]
    #[arg(long, value_name = "BUCKET[/PATH]")]
    pub to: Option<String>,
    /// Restore over files that exist, in the original place unless --to is given; their content stays as an older version
    #[arg(long)]
    pub overwrite: bool,
    /// Return once it has started; "holdfast backup restores" shows its progress
    #[arg(long)]
    pub no_wait: bool,
}

fn seconds_or_off(text: &str) -> Result<u64, humantime::DurationError> {
    if text == "off" { Ok(0) } else { Ok(humantime::parse_duration(text)?.as_secs().max(1)) }
}

fn rate(text: &str) -> Result<u64, String> {
    if text == "off" { Ok(0) } else { size::parse_rate(text, size::MB) }
}
