//! `holdfast protection`.

use super::Connection;
use crate::units::time_ms;
use clap::Subcommand;
use holdfast_server_admin::{
    client::encoded,
    file_log::parse_size,
    protection::{Erasure, PeriodChange, Undeletion},
};
use holdfast_server_node::system::SystemError;
use hyper::Method;

const COLUMNS: [&str; 7] = ["bucket", "owner", "days", "oldest_ms", "held_bytes", "limit_bytes", "deleted"];

#[derive(Debug, Subcommand)]
pub enum ProtectionCommand {
    /// List each space's period and the room that it takes, and the deleted spaces that can return
    List,
    /// Give 30 days to every space for which no period was chosen
    Enable,
    /// Change the period of a space or a versioned bucket
    Set {
        /// Space or bucket
        space: String,
        /// Length of the period. A shorter one erases what is older, and 0 all
        #[arg(long, required_unless_present = "max_size")]
        days: Option<u32>,
        /// Room that the period may take, such as 500GB. 0 returns to three times the quota
        #[arg(long, value_name = "SIZE", value_parser = parse_size)]
        max_size: Option<u64>,
    },
    /// Erase purged files and pruned versions before their period ends. This cannot be undone
    Erase {
        /// Space, or NAME@ID of a deleted one
        space: String,
        /// File or folder in the space; / for everything
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        path: String,
        /// Only versions saved from this time on: 2026-03-01, 2026-03-01T12:00:00Z, or an age such as 24h
        #[arg(long, value_name = "TIME", value_parser = time_ms)]
        since: Option<u64>,
        /// Only count them
        #[arg(long)]
        dry_run: bool,
    },
    /// Create a deleted space again, so that it can be rewound
    Undelete {
        /// The deleted space, as "holdfast protection list" shows it
        #[arg(value_name = "NAME@ID")]
        space: String,
        /// New name, if the old one is taken
        #[arg(long)]
        name: Option<String>,
        /// New owner, if the old one is gone: a user or group:NAME
        #[arg(long)]
        owner: Option<String>,
    },
}

impl Connection {
    pub(super) async fn protection_command(&self, command: ProtectionCommand) -> Result<(), SystemError> {
        let route = |space: &str, verb: &str| format!("/v1/protection/{}{verb}", encoded(space));
        match command {
            ProtectionCommand::List => self.list("/v1/protection", &COLUMNS).await?,
            ProtectionCommand::Enable => {
                self.print(&COLUMNS, self.client.send(Method::POST, "/v1/protection", &()).await?)
            }
            ProtectionCommand::Set { space, days, max_size: max_bytes } => {
                let shown = self
                    .client
                    .send(Method::PUT, &route(&space, ""), &PeriodChange { days, max_bytes })
                    .await?;
                self.print(&COLUMNS, vec![shown]);
            }
            ProtectionCommand::Erase { space, path, since: since_ms, dry_run } => {
                let erased = self
                    .client
                    .send(Method::POST, &route(&space, "/erase"), &Erasure { path, since_ms, dry_run })
                    .await?;
                self.print(&["versions", "bytes"], vec![erased]);
            }
            ProtectionCommand::Undelete { space, name, owner } => {
                let shown = self
                    .client
                    .send(Method::POST, &route(&space, "/undelete"), &Undeletion { name, owner })
                    .await?;
                self.print(&COLUMNS, vec![shown]);
                eprintln!(
                    "The space is empty. Its owner brings the files back with \"hf restore SPACE --at TIME\""
                );
            }
        }
        Ok(())
    }
}
