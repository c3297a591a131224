//! Commands that test failures on paper, hold off rebuilds, and show damage and usage.

use clap::{Args, Subcommand};
use std::time::Duration;

#[derive(Debug, Subcommand)]
pub enum HealthCommand {
    /// Check that quorum, reads and writes would continue without a host
    ///
    /// Exits with 0 if they would, and with 1 otherwise. Hosts that are down or in maintenance count as
    /// stopped.
    OkToStop {
        /// Host name, from "holdfast node list"
        host: String,
    },
    /// Show what losing a zone, rack, host or device would do; nothing is changed
    WhatIf {
        /// Host name, device ID, rack or zone; can be repeated or separated by commas
        #[arg(long, required = true, value_delimiter = ',', value_name = "RACK|HOST|DEVICE")]
        lose: Vec<String>,
    },
    /// Hold off the rebuild of a host's devices during planned work
    #[command(subcommand)]
    Maintenance(MaintenanceCommand),
    /// Find objects that cannot be read
    #[command(subcommand)]
    Object(ObjectCommand),
    /// Show the size of each bucket, or what fills one
    #[command(
        after_help = "Examples:\n  holdfast usage\n  holdfast usage photos\n  holdfast usage photos/2026"
    )]
    Usage(crate::operator::usage::UsageArgs),
    /// Confirm the time after a clock jump or a long stop
    #[command(subcommand)]
    Time(TimeCommand),
}

#[derive(Debug, Subcommand)]
pub enum TimeCommand {
    /// Confirm that the time in "holdfast status" is right
    ///
    /// Locks that have ended by that time no longer protect, and lifecycle rules delete the data that has
    /// expired by it. This cannot be undone. If the time is wrong, correct the clocks instead.
    Confirm,
}

#[derive(Debug, Subcommand)]
pub enum MaintenanceCommand {
    /// Start or renew maintenance mode: the host's devices are not marked out while they are down
    Start {
        /// Host name, from "holdfast node list"
        host: String,
        /// Time after which maintenance mode ends by itself, at most 7d
        #[arg(long = "for", value_name = "DURATION", default_value = "1h", value_parser = humantime::parse_duration)]
        duration: Duration,
        /// Note for other operators
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// End maintenance mode
    Stop {
        /// Host name, from "holdfast maintenance list"
        host: String,
    },
    /// List the hosts in maintenance mode
    List,
}

#[derive(Debug, Subcommand)]
pub enum ObjectCommand {
    /// List object versions whose data is lost or on devices that are down
    ///
    /// The list covers damage that a read or a scrub has found. Run "holdfast scrub start" to find the rest.
    Damaged {
        /// Search only this bucket
        #[arg(long, value_name = "NAME")]
        bucket: Option<String>,
        #[command(flatten)]
        page: PageArgs,
    },
}

#[derive(Debug, Args)]
pub struct PageArgs {
    /// Maximum number of rows
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub limit: u32,
    /// Continue after the previous page, which prints this value
    #[arg(long, value_name = "NEXT")]
    pub after: Option<String>,
}
