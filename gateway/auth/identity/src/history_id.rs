//! A number that changes when the metadata is recovered or restored, and so may have lost changes.

use crate::{
    IdentityError,
    attached::{Attached, Holder},
};
use holdfast_meta_raft_machine::ask::HeaderNow;
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};

const RECORD: &str = "history-id";

/// The number from before a hand-over, which holds while the counter has the value that the hand-over gave it.
#[derive(Serialize, Deserialize)]
struct Continued {
    counter: u64,
    id: u64,
}

/// A recovery moves the bucket counter to the clock, at about 2^20 for each second. Otherwise this changes only once in a
/// million new buckets.
async fn counter(meta: &Meta) -> Result<u64, IdentityError> {
    Ok(meta.ask(HeaderNow {}).await?.unwrap_or_default().next_bucket >> 20)
}

/// # Errors
/// If the metadata service does not answer.
pub async fn current(meta: &Meta) -> Result<u64, IdentityError> {
    let counter = counter(meta).await?;
    let continued = Attached::new(meta, Holder::Cluster).get::<Continued>(RECORD).await?;
    Ok(continued.filter(|continued| continued.counter == counter).map_or(counter, |continued| continued.id))
}

/// Keeps `id` after a take-over that lost nothing.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn keep(meta: &Meta, id: u64) -> Result<(), IdentityError> {
    let continued = Continued { counter: counter(meta).await?, id };
    Attached::new(meta, Holder::Cluster).put(RECORD, &continued).await
}
