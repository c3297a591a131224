//! The changes that a rule covers and its destination lacks. Each destination has a count and a list among the cluster's
//! attached records, until an operator clears them or repeats the copy.

use super::{DOCUMENT, Destination, rules};
use holdfast_core::ids::BucketId;
use holdfast_meta_raft_machine::{
    ask::{AttachedRecords, AttachedValues, LookAt},
    attached::{AttachedChange, Edit, Expect, Holder, VALUE_BYTES_MAX},
    cluster_version::ATTACHED_RECORDS,
    command::{Command, Request},
    records::Bucket,
};
use holdfast_meta_raft_server::{Meta, MetaError};
use serde::{Deserialize, Serialize};
use serde_json::json;

const COUNTS: &str = "replication-gaps/";
const LISTS: &str = "replication-gap-list/";

const LISTED_MAX: usize = 200;
const CAUSE_CHARS_MAX: usize = 200;

/// Destinations that the health checks look at.
const REPORTED_MAX: u32 = 10;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    pub key: String,
    pub cause: String,
    /// It cannot be replicated, and was not tried.
    pub skipped: bool,
}

impl Gap {
    pub fn new(key: &[u8], cause: &str, skipped: bool) -> Self {
        Self {
            key: String::from_utf8_lossy(key).into_owned(),
            cause: cause.chars().take(CAUSE_CHARS_MAX).collect(),
            skipped,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapCounts {
    pub bucket: String,
    pub destination: String,
    pub failed: u64,
    pub skipped: u64,
}

fn id_of(bucket: BucketId, to: &Destination) -> String {
    format!("{:x}/{}", bucket.0, to.short())
}

async fn store(meta: &Meta, id: &str, values: [Option<String>; 2]) -> Result<(), MetaError> {
    let edit = |(prefix, value)| Edit { name: format!("{prefix}{id}"), expect: Expect::Any, value };
    let change = AttachedChange::Edit {
        holder: Holder::Cluster,
        edits: [COUNTS, LISTS].into_iter().zip(values).map(edit).collect(),
    };
    if meta.has_version(ATTACHED_RECORDS).await?
        && let Err(rejection) =
            meta.request(Request::idempotent(Command::Attached(Box::new(change)))).await?.accepted()
    {
        tracing::warn!(%rejection, "cannot record the objects that were not replicated");
    }
    Ok(())
}

/// A destination's counts, and its first gaps.
///
/// # Errors
/// Like every call here: if the metadata service does not answer.
pub async fn read(
    meta: &Meta,
    bucket: BucketId,
    to: &Destination,
) -> Result<(GapCounts, Vec<Gap>), MetaError> {
    if !meta.has_version(ATTACHED_RECORDS).await? {
        return Ok(Default::default());
    }
    let wanted =
        [COUNTS, LISTS].map(|prefix| (Holder::Cluster, format!("{prefix}{}", id_of(bucket, to)))).into();
    let texts = meta.ask(AttachedValues { wanted }).await?;
    let text = |at: usize| texts.get(at).and_then(Option::as_deref).unwrap_or_default();
    Ok((serde_json::from_str(text(0)).unwrap_or_default(), serde_json::from_str(text(1)).unwrap_or_default()))
}

pub async fn add(meta: &Meta, bucket: &Bucket, to: &Destination, gaps: Vec<Gap>) -> Result<(), MetaError> {
    if gaps.is_empty() {
        return Ok(());
    }
    let (mut counts, mut list) = read(meta, bucket.id, to).await?;
    (counts.bucket, counts.destination) = (bucket.name.clone(), to.to_string());
    let mut bytes = json!(list).to_string().len();
    for gap in gaps {
        if list.iter().all(|known| (&known.key, known.skipped) != (&gap.key, gap.skipped)) {
            *(if gap.skipped { &mut counts.skipped } else { &mut counts.failed }) += 1;
            bytes += json!(gap).to_string().len() + 1;
            list.extend((list.len() < LISTED_MAX && bytes < VALUE_BYTES_MAX).then_some(gap));
        }
    }
    store(meta, &id_of(bucket.id, to), [json!(counts), json!(list)].map(|value| Some(value.to_string())))
        .await
}

pub async fn clear(meta: &Meta, bucket: BucketId, to: &Destination) -> Result<(), MetaError> {
    store(meta, &id_of(bucket, to), [None, None]).await
}

/// The first destinations that have gaps. It removes the records of buckets and destinations that are gone.
pub async fn reported(
    meta: &Meta,
    is_up: &(dyn Fn(BucketId) -> bool + Sync),
) -> Result<Vec<GapCounts>, MetaError> {
    let query = AttachedRecords {
        holder: Holder::Cluster,
        prefix: COUNTS.to_owned(),
        after: None,
        limit: REPORTED_MAX,
    };
    let mut found = Vec::new();
    for (name, text) in meta.ask(query).await?.records {
        let (id, counts) =
            (name.trim_start_matches(COUNTS), serde_json::from_str::<GapCounts>(&text).unwrap_or_default());
        let bucket = id.split_once('/').and_then(|(bucket, _)| u64::from_str_radix(bucket, 16).ok());
        if let Some(bucket) = bucket.map(BucketId).filter(|bucket| is_up(*bucket)) {
            let look = meta
                .ask_in(bucket.partition(), LookAt { bucket: counts.bucket.clone(), seen: None, key: None })
                .await?;
            let rules = look.config.and_then(|config| config.documents.get(DOCUMENT).map(|text| rules(text)));
            if !look
                .bucket
                .zip(rules)
                .is_some_and(|(now, rules)| rules.iter().any(|rule| id_of(now.id, &rule.to) == id))
            {
                store(meta, id, [None, None]).await?;
                continue;
            }
        }
        found.push(counts);
    }
    Ok(found)
}
