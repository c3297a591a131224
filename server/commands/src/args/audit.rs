//! Arguments of `holdfast audit`.

use crate::units::time_ms;
use clap::Subcommand;
use std::time::Duration;

pub const EXAMPLES: &str = "\
Examples:
  holdfast audit list --since 24h
  holdfast audit list --actor alice --action link --json
  holdfast audit files docs reports/2026 --since 7d
  holdfast audit retention --max-age 2years";

#[derive(Debug, Subcommand)]
pub enum AuditCommand {
    /// List audit log entries, newest first
    List {
        /// Only entries from this time on: 2026-03-01, 2026-03-01T12:00:00Z, or an age such as 24h
        #[arg(long, value_name = "TIME", value_parser = time_ms)]
        since: Option<u64>,
        /// Only entries before this time
        #[arg(long, value_name = "TIME", value_parser = time_ms)]
        until: Option<u64>,
        /// Only this actor, such as operator, token:NAME, root or a user name
        #[arg(long)]
        actor: Option<String>,
        /// Only this action, such as user.create, or this group of actions, such as user
        #[arg(long)]
        action: Option<String>,
        /// Largest number of entries to print
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
        /// Only entries with a lower number; continues an earlier listing
        #[arg(long, value_name = "NUMBER")]
        before: Option<u64>,
    },
    /// List who read or changed files through the web app, WebDAV, sync or links, newest first
    Files {
        /// Only this space or bucket
        bucket: Option<String>,
        /// Only this file, or this folder with everything in it
        path: Option<String>,
        /// Only this user, and the visitors of the user's links
        #[arg(long)]
        user: Option<String>,
        /// Only entries from this time on: 2026-03-01, 2026-03-01T12:00:00Z, or an age such as 24h
        #[arg(long, value_name = "TIME", value_parser = time_ms)]
        since: Option<u64>,
        /// Only entries before this time
        #[arg(long, value_name = "TIME", value_parser = time_ms)]
        until: Option<u64>,
        /// Largest number of entries to print
        #[arg(long, value_name = "N", default_value_t = 100)]
        limit: u32,
    },
    /// Show or change whether file access is logged, and how much is kept
    FileRetention {
        /// Turn the file log on or off
        #[arg(long, value_name = "BOOL")]
        enabled: Option<bool>,
        /// Remove entries older than this, such as 90d; 0s keeps entries of any age
        #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
        max_age: Option<Duration>,
        /// Above this size, such as 1GiB, remove the oldest entries of the busiest user
        #[arg(long, value_name = "SIZE", value_parser = holdfast_server_admin::file_log::parse_size)]
        max_size: Option<u64>,
    },
    /// Show or change how long audit log entries are kept
    Retention {
        /// Remove entries older than this, such as 90d; at least one day
        #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
        max_age: Option<Duration>,
        /// Keep this many entries of administrators, and as many of users; at least 100
        #[arg(long, value_name = "N")]
        max_entries: Option<u64>,
    },
}
