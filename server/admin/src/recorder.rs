//! Each gateway keeps a day of its traffic and a month of the cluster's growth in the metadata, for the console's charts.

use crate::key_use::KeyUses;
use holdfast_core::{codec, ids::HostId};
use holdfast_gateway_bucket::requests::{Requests, Traffic};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::ExpiringValue,
    cluster_version::EXPIRING_RECORDS,
    command::{Command, Request},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use serde::{Serialize, de::DeserializeOwned};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

pub const MINUTE_MS: u64 = 60_000;
pub const HOUR_MS: u64 = 60 * MINUTE_MS;

/// How often new traffic is written. An idle gateway writes nothing.
const PERIOD: Duration = Duration::from_secs(15);

/// Hourly samples of the stored bytes.
pub const GROWTH_KEY: &str = "history/growth";
const GROWTH_KEPT_MS: u64 = 30 * 24 * HOUR_MS;

/// A gateway's traffic in one hour, by minutes since 1970.
pub type Hour = BTreeMap<u64, Traffic>;

/// Raw stored bytes, by the time in milliseconds.
pub type Growth = BTreeMap<u64, u64>;

pub fn traffic_key(host: HostId, hour: u64) -> String {
    format!("history/traffic/{}/{hour}", host.0)
}

/// A record of the history; empty if there is none.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn read<T: Default + DeserializeOwned>(meta: &Meta, key: String) -> Result<T, MetaError> {
    Ok(decode(meta.ask(ExpiringValue { key }).await?.as_deref()))
}

fn decode<T: Default + DeserializeOwned>(bytes: Option<&[u8]>) -> T {
    bytes
        .and_then(|bytes| codec::decode("a stored sample of the metrics history", bytes).ok())
        .unwrap_or_default()
}

/// Writes the record if `edit` returns true. Of two gateways that change it at once, one succeeds.
pub(crate) async fn update<T: Default + Serialize + DeserializeOwned>(
    meta: &Meta,
    key: String,
    for_ms: u64,
    edit: impl FnOnce(&mut T) -> bool,
) -> Result<(), MetaError> {
    if !meta.has_version(EXPIRING_RECORDS).await? {
        return Ok(());
    }
    let expected = meta.ask(ExpiringValue { key: key.clone() }).await?;
    let mut record = decode(expected.as_deref());
    if edit(&mut record) {
        meta.request(Request::idempotent(Command::SwapExpiring {
            key,
            expected,
            value: Some(codec::encode(&record)),
            for_ms,
        }))
        .await?;
    }
    Ok(())
}

/// Records until the future is dropped. Traffic during an outage of the metadata is added afterwards, to its own minutes.
pub async fn run(meta: Meta, host: HostId, requests: Arc<Requests>, raw_stored: impl Fn() -> Option<u64>) {
    let (mut before, mut unwritten, mut sampled_ms) = (Traffic::default(), Vec::<(u64, Traffic)>::new(), 0);
    let mut key_uses = KeyUses::default();
    loop {
        tokio::time::sleep(PERIOD).await;
        let (now_ms, total) = (unix_ms(), requests.traffic());
        key_uses.write(&meta, requests.take_used_keys(), now_ms).await;
        unwritten.retain(|(at_ms, _)| at_ms + 24 * HOUR_MS > now_ms);
        if total != before {
            unwritten.push((now_ms, total.combine(&before, u64::saturating_sub)));
            before = total;
        }
        while let Some((at_ms, traffic)) = unwritten.last() {
            let add = |hour: &mut Hour| {
                let minute = hour.entry(at_ms / MINUTE_MS).or_default();
                *minute = minute.combine(traffic, u64::saturating_add);
                true
            };
            if update(&meta, traffic_key(host, at_ms / HOUR_MS), 25 * HOUR_MS, add).await.is_err() {
                break;
            }
            unwritten.pop();
        }
        if let Some(stored) = raw_stored().filter(|_| now_ms >= sampled_ms + HOUR_MS) {
            let add = |growth: &mut Growth| {
                growth.retain(|at_ms, _| at_ms + GROWTH_KEPT_MS > now_ms);
                let is_due = growth.last_key_value().is_none_or(|(at_ms, _)| now_ms >= at_ms + HOUR_MS);
                is_due && growth.insert(now_ms, stored).is_none()
            };
            if update(&meta, GROWTH_KEY.to_owned(), GROWTH_KEPT_MS, add).await.is_ok() {
                sampled_ms = now_ms;
            }
        }
    }
}
