//! The console's charts and forecast, from what the gateways have [recorded](recorder).

use crate::{
    Admin, AdminError,
    recorder::{self, GROWTH_KEY, Growth, HOUR_MS, Hour, MINUTE_MS},
    users::used,
};
use holdfast_core::roles::Role;
use holdfast_gateway_bucket::requests::Traffic;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_server_health::capacity::Capacity;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

const DAY_MS: u64 = 24 * HOUR_MS;

/// A forecast needs samples over at least this long.
const FORECAST_FROM_MS: u64 = 6 * HOUR_MS;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Period {
    /// 1 to 24, which is the default.
    pub hours: Option<u64>,
}

/// The requests of all protocols and gateways during one step.
#[derive(Serialize, ToSchema)]
pub struct TrafficPoint {
    /// When the step begins.
    pub time_ms: u64,
    pub requests: u64,
    /// Statuses 4xx.
    pub client_errors: u64,
    /// Statuses 5xx.
    pub server_errors: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// The time to the response's first byte, rounded up to a histogram bucket. Null without requests.
    pub median_ms: Option<f64>,
    pub p99_ms: Option<f64>,
}

#[derive(Serialize, ToSchema)]
pub struct TrafficHistory {
    pub step_seconds: u64,
    /// Oldest first. The last step is still running.
    pub points: Vec<TrafficPoint>,
}

fn percentile(traffic: &Traffic, percent: u64) -> Option<f64> {
    let bucket = traffic.within.iter().take_while(|count| **count * 100 < traffic.requests * percent).count();
    (traffic.requests > 0).then(|| (Traffic::FIRST_BUCKET.as_micros() << bucket) as f64 / 1000.0)
}

/// Bytes of the first pool, after parity.
#[derive(Default, Serialize, ToSchema)]
pub struct CapacityOutlook {
    pub usable_total: u64,
    pub usable_free: u64,
    /// The share in use, from 0 to 1. It is defined like the `fill` of a device.
    pub fill: f64,
    /// The sizes of all objects and versions.
    pub logical: u64,
    /// What they take after deduplication and compression. It includes garbage and the metadata's backup, and is an
    /// estimate if pools have different profiles.
    pub stored: u64,
    /// Over up to 30 days. Null during the first six hours.
    pub growth_per_day: Option<i64>,
    /// Null unless the data grows.
    pub days_until_full: Option<u64>,
}

impl Admin {
    /// Throughput, latency and errors over the last hours.
    pub async fn traffic(&self, period: Period) -> Result<TrafficHistory, AdminError> {
        let (meta, hours) = (self.metadata(), period.hours.unwrap_or(24).clamp(1, 24));
        let step_ms = hours.div_ceil(3) * MINUTE_MS;
        let (steps, last) = (hours * HOUR_MS / step_ms, unix_ms() / step_ms);
        let first = last + 1 - steps;
        let mut sums = vec![Traffic::default(); steps as usize];
        for (id, _) in
            self.look().await?.topology.hosts.iter().filter(|(_, host)| host.roles.has(Role::Gateway))
        {
            let read = |hour| recorder::read::<Hour>(&meta, recorder::traffic_key(*id, hour));
            let reads: Vec<_> = (first * step_ms / HOUR_MS..=unix_ms() / HOUR_MS).map(read).collect();
            for (minute, traffic) in futures::future::try_join_all(reads).await?.into_iter().flatten() {
                if let Some(sum) =
                    (minute * MINUTE_MS / step_ms).checked_sub(first).and_then(|at| sums.get_mut(at as usize))
                {
                    *sum = sum.combine(&traffic, u64::saturating_add);
                }
            }
        }
        let point = |(step, sum): (u64, Traffic)| TrafficPoint {
            time_ms: step * step_ms,
            requests: sum.requests,
            client_errors: sum.client_errors,
            server_errors: sum.server_errors,
            bytes_in: sum.bytes_in,
            bytes_out: sum.bytes_out,
            median_ms: percentile(&sum, 50),
            p99_ms: percentile(&sum, 99),
        };
        Ok(TrafficHistory { step_seconds: step_ms / 1000, points: (first..).zip(sums).map(point).collect() })
    }

    /// Usable capacity, savings, and when the disks will be full.
    pub async fn capacity(&self) -> Result<CapacityOutlook, AdminError> {
        let (meta, facts) = (self.metadata(), self.look().await?.facts().await?);
        let capacity = Capacity::of(&facts);
        let Some((pool, room)) = facts.topology.pool.as_ref().zip(capacity.pools.first()) else {
            return Ok(CapacityOutlook::default());
        };
        let without_parity = |raw: u64| raw as f64 * pool.profile.data() as f64 / pool.profile.total() as f64;
        let growth: Growth = recorder::read(&meta, GROWTH_KEY.to_owned()).await?;
        let oldest = growth.first_key_value().filter(|(at_ms, _)| **at_ms + FORECAST_FROM_MS <= unix_ms());
        let growth_per_day = oldest.map(|(at_ms, raw)| {
            ((without_parity(capacity.whole_stored) - without_parity(*raw)) * DAY_MS as f64
                / (unix_ms() - at_ms) as f64) as i64
        });
        Ok(CapacityOutlook {
            usable_total: room.usable_total,
            usable_free: room.usable_free,
            fill: holdfast_server_health::load::fill(room.usable_total, room.usable_free),
            logical: used(&meta).await?.values().sum(),
            stored: without_parity(capacity.whole_stored) as u64,
            growth_per_day,
            days_until_full: growth_per_day
                .and_then(|growth| room.usable_free.checked_div(u64::try_from(growth).ok()?)),
        })
    }
}
