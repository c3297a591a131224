//! `holdfast protection`.

use super::Connection;
use crate::units::time_ms;
use clap::Subcommand;
use holdfast_core::text::in_one_line;
use holdfast_server_admin::{
    client::encoded,
    erasure::Erasure,
    file_log::parse_size,
    protection::{HoldChange, PeriodChange, Undeletion},
};
use holdfast_server_node::system::SystemError;
use hyper::Method;
use serde_json::Value;

const COLUMNS: [&str; 8] =
    ["bucket", "owner", "days", "oldest_ms", "held_bytes", "limit_bytes", "deleted", "legal_hold"];

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub struct HeldSpaces {
    /// Space or versioned bucket
    space: Option<String>,
    /// All that this user or group:NAME owns now
    #[arg(long)]
    user: Option<String>,
}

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
        /// Also erase the earlier versions and the files in the trash that have the same content
        #[arg(long)]
        all_copies: bool,
    },
    /// Place a legal hold: nothing in the history expires or can be erased, while work goes on
    Hold(HeldSpaces),
    /// End a legal hold. What is older than the protection period is erased one period later
    Release(HeldSpaces),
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
    async fn set_hold(&self, HeldSpaces { space, user }: HeldSpaces, on: bool) -> Result<(), SystemError> {
        let change = HoldChange { bucket: space, user, on };
        self.print(&COLUMNS, self.client.send(Method::PUT, "/v1/legal-holds", &change).await?);
        Ok(())
    }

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
            ProtectionCommand::Erase { space, path, since: since_ms, dry_run, all_copies } => {
                let erasure = Erasure { path, since_ms, dry_run, all_copies };
                let erased: Value =
                    self.client.send(Method::POST, &route(&space, "/erase"), &erasure).await?;
                self.print(&["versions", "bytes"], vec![erased.clone()]);
                let copy = if dry_run { "A copy would be erased too" } else { "A copy was erased too" };
                let notes = [
                    ("copies", copy),
                    (
                        "remaining",
                        "The content stays in a version of this file. Purge it and erase its path too",
                    ),
                    ("possible_copies", "A version of this file has the same size, and cannot be compared"),
                ];
                if erased["searched_for_copies"] != true && !erasure.path.trim_matches('/').is_empty() {
                    eprintln!(
                        "Copies of the content were not searched for, because the cluster's upgrade is unfinished"
                    );
                }
                for (list, text) in notes {
                    for path in erased[list].as_array().into_iter().flatten().filter_map(Value::as_str) {
                        eprintln!("{text}: {}", in_one_line(path));
                    }
                }
            }
            ProtectionCommand::Hold(spaces) => self.set_hold(spaces, true).await?,
            ProtectionCommand::Release(spaces) => self.set_hold(spaces, false).await?,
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
