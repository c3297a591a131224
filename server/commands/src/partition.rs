//! `holdfast partition`: the Raft groups of the metadata.

use clap::Subcommand;
use holdfast_server_admin::{
    AdminError,
    client::{AdminClient, encoded},
    partitions::{NewPartition, PartitionOrder, PartitionStatus},
};
use hyper::Method;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::time::sleep;

pub const COLUMNS: [&str; 8] =
    ["partition", "state", "leader", "members", "down", "bytes", "busy_percent", "waiting_for"];

const PATH: &str = "/v1/partitions";

/// How long `add` waits for the partition to open, and how often it looks.
const WAIT: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(250);

#[derive(Debug, Subcommand)]
pub enum PartitionCommand {
    /// List partitions with their members, size and load
    List {
        /// Show only the partition of this bucket or space
        #[arg(long, value_name = "NAME")]
        bucket: Option<String>,
    },
    /// Add a partition for new users and buckets; it cannot be removed later
    Add {
        /// Number of members, 3 or 5 [default: 5 if there are five metadata hosts, otherwise 3]
        #[arg(long, value_name = "N")]
        members: Option<u8>,
    },
    /// Put no new buckets into a partition, or abandon one that is still starting
    Close {
        /// Partition number
        partition: u32,
    },
    /// Let a closed partition take new buckets again
    Open {
        /// Partition number
        partition: u32,
    },
}

/// Runs a command, and returns the partition or the partitions to show.
///
/// # Errors
/// If the server cannot be reached or refuses.
pub async fn run(client: &AdminClient, command: PartitionCommand) -> Result<Value, AdminError> {
    let (partition, closed) = match command {
        PartitionCommand::List { bucket: None } => return client.get(PATH).await,
        PartitionCommand::List { bucket: Some(name) } => {
            return client.get(&format!("{PATH}?bucket={}", encoded(&name))).await;
        }
        PartitionCommand::Add { members } => return Ok(json!(add(client, members).await?)),
        PartitionCommand::Close { partition } => (partition, true),
        PartitionCommand::Open { partition } => (partition, false),
    };
    client.send(Method::PATCH, &format!("{PATH}/{partition}"), &PartitionOrder { closed }).await
}

async fn add(client: &AdminClient, members: Option<u8>) -> Result<PartitionStatus, AdminError> {
    let mut status: PartitionStatus = client.send(Method::POST, PATH, &NewPartition { members }).await?;
    let began = Instant::now();
    while status.state == "starting" {
        if began.elapsed() > WAIT {
            eprintln!(
                "note: the partition opens by itself once it has what it is waiting for. Do not add \
                 it again. See \"holdfast status\" for problems of hosts, the archive and the backup."
            );
            break;
        }
        sleep(POLL).await;
        // The partition exists, so a failure here must not look like a reason to add another.
        let all: Vec<PartitionStatus> = client.get(PATH).await.unwrap_or_default();
        status = all.into_iter().find(|other| other.partition == status.partition).unwrap_or(status);
    }
    Ok(status)
}
