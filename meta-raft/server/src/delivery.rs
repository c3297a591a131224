//! The leader's report on webhooks and replication destinations that fail or lag.
//!
//! It is a record among the identities, so that every host can assess health from it and a new leader continues it.

use crate::{Meta, MetaError};
use holdfast_core::ids::{BucketId, PartitionId};
use holdfast_meta_raft_machine::{
    ask::IdentitiesAfter,
    command::{Command, Request},
};
use serde::{Deserialize, Serialize};

const RECORD: &str = "delivery-report";

/// What a reader of a bucket's journal delivers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DeliveryKind {
    Replication,
    Events,
}

impl DeliveryKind {
    pub const ALL: [Self; 2] = [Self::Replication, Self::Events];

    pub fn name(self) -> &'static str {
        match self {
            Self::Replication => "replication",
            Self::Events => "events",
        }
    }
}

/// A target of one bucket that fails or lags.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delay {
    pub kind: DeliveryKind,
    pub bucket_id: BucketId,
    pub bucket: String,
    /// The name of the reader's cursor.
    pub cursor: String,
    /// The target's name for operators. It holds no secret.
    pub target: String,
    /// Since when the oldest change has waited, in milliseconds since 1970.
    pub since_ms: u64,
    /// The journal's end at that time.
    pub journal_end: u64,
    /// Why delivery fails; `None` if it is only slow.
    pub cause: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryReport {
    /// The oldest first.
    pub delays: Vec<Delay>,
    /// Further delays, which did not fit.
    pub omitted: u64,
}

impl DeliveryReport {
    /// The stored reports of all partitions, as one.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn read(meta: &Meta) -> Result<Self, MetaError> {
        Self::read_where(meta, |_| true).await
    }

    /// The stored report of the chosen partition, which [`Self::write`] replaces.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn read_own(meta: &Meta) -> Result<Self, MetaError> {
        Self::read_where(meta, |name| name == record_of(meta.chosen())).await
    }

    async fn read_where(meta: &Meta, is_wanted: impl Fn(&str) -> bool) -> Result<Self, MetaError> {
        let (page, mut all) = (meta.ask(question()).await?, Self::default());
        for (_, text) in page.records.into_iter().filter(|(name, _)| is_wanted(name)) {
            let report: Self = text.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default();
            all.delays.extend(report.delays);
            all.omitted += report.omitted;
        }
        all.delays.sort_by_key(|delay| delay.since_ms);
        Ok(all)
    }

    /// Stores the report. Returns false if another change of identities came first.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn write(&self, meta: &Meta) -> Result<bool, MetaError> {
        let number = meta.ask(question()).await?.number;
        let text = serde_json::to_string(self).ok().filter(|_| !self.delays.is_empty());
        let command = Command::ChangeIdentities { number, changes: vec![(record_of(meta.chosen()), text)] };
        Ok(meta.request(Request::idempotent(command)).await?.accepted().is_ok())
    }
}

fn question() -> IdentitiesAfter {
    IdentitiesAfter { prefix: RECORD.to_owned(), after: String::new() }
}

fn record_of(partition: PartitionId) -> String {
    if partition.is_root() { RECORD.to_owned() } else { format!("{RECORD}/{partition}") }
}
