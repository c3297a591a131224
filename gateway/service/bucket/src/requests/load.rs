//! Counts requests by bucket and by caller over the last minute, in bounded memory.

use super::Ended;
use holdfast_core::seats::address_of;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::session;
use holdfast_gateway_pipeline::GatewayMetrics;
use prometheus::IntCounter;
use serde::{Deserialize, Serialize};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap, VecDeque},
    hash::{BuildHasher, RandomState},
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};
use utoipa::ToSchema;

/// The counts cover at most this time, and at least one [`SLOT`] less.
pub const WINDOW: Duration = Duration::from_secs(60);
const SLOT: Duration = Duration::from_secs(10);

/// Combinations of bucket, user, key and address in one slot. Beyond it, new ones are counted without their address, and beyond
/// twice as many without any name.
const ENTRIES_MAX: usize = 4096;

/// Rows of each kind that a gateway reports by requests, and as many by bytes.
const ROWS_MAX: usize = 100;

/// Buckets with metrics of their own. A new bucket replaces one that has been idle for [`SERIES_IDLE`].
const SERIES_MAX: usize = 100;
const SERIES_IDLE: Duration = Duration::from_secs(60 * 60);

/// Stands for what has no room of its own. No bucket, user or key can have this name.
const OTHER: &str = "(other)";
const ANONYMOUS: &str = "(anonymous)";

const STATUS_CLASSES: [&str; 3] = ["ok", "4xx", "5xx"];
const DIRECTIONS: [&str; 2] = ["in", "out"];

/// The requests of all front ends. A stored format.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Traffic {
    pub requests: u64,
    pub client_errors: u64,
    pub server_errors: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
    /// The requests that were answered within each bucket's bound.
    pub within: [u64; 16],
}

impl Traffic {
    /// The upper bound of the first latency bucket. Each further bucket doubles it.
    pub const FIRST_BUCKET: Duration = Duration::from_micros(100);

    #[must_use]
    pub fn combine(&self, other: &Self, operation: fn(u64, u64) -> u64) -> Self {
        Self {
            requests: operation(self.requests, other.requests),
            client_errors: operation(self.client_errors, other.client_errors),
            server_errors: operation(self.server_errors, other.server_errors),
            bytes_in: operation(self.bytes_in, other.bytes_in),
            bytes_out: operation(self.bytes_out, other.bytes_out),
            within: std::array::from_fn(|at| operation(self.within[at], other.within[at])),
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Load {
    pub requests: u64,
    /// Statuses 4xx and 5xx.
    pub errors: u64,
    /// Requests that a limit refused or slowed.
    pub throttled: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
}

impl Load {
    fn add(&mut self, other: Self) {
        self.requests += other.requests;
        self.errors += other.errors;
        self.throttled += other.throttled;
        self.bytes_in += other.bytes_in;
        self.bytes_out += other.bytes_out;
    }

    pub fn bytes(&self) -> u64 {
        self.bytes_in + self.bytes_out
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct LoadRow {
    pub name: String,
    /// The holder of an access key. Null in the other lists.
    pub user: Option<String>,
    #[serde(flatten)]
    pub load: Load,
}

/// The requests that ended in the last minute.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Top {
    pub buckets: Vec<LoadRow>,
    pub users: Vec<LoadRow>,
    pub keys: Vec<LoadRow>,
    pub addresses: Vec<LoadRow>,
}

/// Adds up the rows with the same name.
fn sum(rows: impl Iterator<Item = LoadRow>) -> Vec<LoadRow> {
    let mut sums = BTreeMap::<String, LoadRow>::new();
    for row in rows.filter(|row| !row.name.is_empty()) {
        sums.entry(row.name.clone()).and_modify(|sum| sum.load.add(row.load)).or_insert(row);
    }
    sums.into_values().collect()
}

impl Top {
    pub(super) fn of(entries: &[(Arc<Source>, Load)]) -> Self {
        let list = |name: fn(&Source) -> (String, Option<String>)| {
            let mut rows = sum(entries.iter().map(|(source, load)| {
                let (name, user) = name(source);
                LoadRow { name, user, load: *load }
            }));
            rows.sort_by_key(|row| Reverse(row.load.requests));
            if let Some(rest) = rows.get_mut(ROWS_MAX..) {
                rest.sort_by_key(|row| Reverse(row.load.bytes()));
            }
            rows.truncate(2 * ROWS_MAX);
            rows
        };
        Self {
            buckets: list(|source| (source.bucket.clone(), None)),
            users: list(|source| {
                (if source.user.is_empty() { ANONYMOUS } else { &source.user }.to_owned(), None)
            }),
            keys: list(|source| (source.key.clone(), Some(source.user.clone()))),
            addresses: list(|source| {
                (source.address.map_or(OTHER.to_owned(), |address| address.to_string()), None)
            }),
        }
    }

    /// The sum over several gateways: the `limit` rows of each list with the highest `rank`.
    pub fn merge(tops: &[Self], rank: fn(&Load) -> u64, limit: usize) -> Self {
        let list = |of: fn(&Self) -> &Vec<LoadRow>| {
            let mut rows = sum(tops.iter().flat_map(of).cloned());
            rows.sort_by_key(|row| Reverse(rank(&row.load)));
            rows.truncate(limit);
            rows
        };
        Self {
            buckets: list(|top| &top.buckets),
            users: list(|top| &top.users),
            keys: list(|top| &top.keys),
            addresses: list(|top| &top.addresses),
        }
    }
}

pub(super) struct Source {
    bucket: String,
    user: String,
    key: String,
    address: Option<IpAddr>,
}

/// A bucket's metrics, in the order of [`STATUS_CLASSES`] and [`DIRECTIONS`].
struct Series {
    requests: [IntCounter; 3],
    bytes: [IntCounter; 2],
}

struct Entry {
    source: Arc<Source>,
    load: Load,
    series: Option<Arc<Series>>,
}

pub(super) struct Counters {
    /// Newest first, each with its start. Entries are found by the hash of their names, so that a request allocates nothing.
    slots: VecDeque<(Instant, HashMap<u64, Entry>)>,
    hasher: RandomState,
    /// Each with its last use.
    series: HashMap<String, (Arc<Series>, Instant)>,
    metrics: GatewayMetrics,
    pub traffic: Traffic,
    pub used_keys: HashMap<String, u64>,
}

impl Counters {
    pub(super) fn new(metrics: GatewayMetrics) -> Self {
        Self {
            slots: VecDeque::new(),
            hasher: RandomState::new(),
            series: HashMap::new(),
            metrics,
            traffic: Traffic::default(),
            used_keys: HashMap::new(),
        }
    }

    pub(super) fn recent(&self, now: Instant) -> Vec<(Arc<Source>, Load)> {
        let slots = self.slots.iter().filter(|(start, _)| now < *start + WINDOW);
        slots
            .flat_map(|(_, entries)| entries.values())
            .map(|entry| (entry.source.clone(), entry.load))
            .collect()
    }

    pub(super) fn add(&mut self, ended: &Ended<'_>) {
        let Ended { request, facts, status, first_byte, now } = ended;
        let load = Load {
            requests: 1,
            errors: u64::from(*status >= 400),
            throttled: u64::from(ended.is_throttled()),
            bytes_in: facts.bytes_in,
            bytes_out: request.bytes_out,
        };
        let class = usize::from(*status >= 400) + usize::from(*status >= 500);
        let traffic = &mut self.traffic;
        traffic.requests += 1;
        traffic.client_errors += u64::from(class == 1);
        traffic.server_errors += u64::from(class == 2);
        traffic.bytes_in += load.bytes_in;
        traffic.bytes_out += load.bytes_out;
        for (at, count) in traffic.within.iter_mut().enumerate() {
            *count += u64::from(first_byte.as_micros() <= Traffic::FIRST_BUCKET.as_micros() << at);
        }
        let address = address_of((request.address, 0).into());
        let entry = self.entry([&facts.bucket, &facts.user, &facts.access_key], address, *now);
        entry.load.add(load);
        if let Some(series) = &entry.series {
            series.requests[class].inc();
            series.bytes[0].inc_by(load.bytes_in);
            series.bytes[1].inc_by(load.bytes_out);
        }
    }

    fn entry(&mut self, names: [&str; 3], address: IpAddr, now: Instant) -> &mut Entry {
        if self.slots.front().is_none_or(|(start, _)| now >= *start + SLOT) {
            self.slots.retain(|(start, _)| now < *start + WINDOW);
            self.slots.push_front((now, HashMap::new()));
        }
        let mut hash = self.hasher.hash_one((names, Some(address)));
        if !self.slots[0].1.contains_key(&hash) {
            let [.., key] = names;
            if !key.is_empty() && !key.starts_with(session::PREFIX) {
                self.used_keys.insert(key.to_owned(), unix_ms());
            }
            let entries = &self.slots[0].1;
            let (names, address) = match entries.len() {
                ..ENTRIES_MAX => (names, Some(address)),
                count if count < 2 * ENTRIES_MAX => (names, None),
                _ if entries.contains_key(&self.hasher.hash_one((names, None::<IpAddr>))) => (names, None),
                _ => ([OTHER; 3], None),
            };
            hash = self.hasher.hash_one((names, address));
            if !entries.contains_key(&hash) {
                let [bucket, user, key] = names.map(str::to_owned);
                let series = (!bucket.is_empty()).then(|| self.series_of(&bucket, now));
                let source = Arc::new(Source { bucket, user, key, address });
                self.slots[0].1.insert(hash, Entry { source, load: Load::default(), series });
            }
        }
        self.slots[0].1.get_mut(&hash).expect("it was inserted")
    }

    fn series_of(&mut self, bucket: &str, now: Instant) -> Arc<Series> {
        let (requests, bytes) = (&self.metrics.bucket_requests, &self.metrics.bucket_bytes);
        let has_room = |series: &HashMap<_, _>| series.len() < SERIES_MAX || series.contains_key(bucket);
        if !has_room(&self.series) {
            for (name, _) in
                self.series.extract_if(|name, (_, used)| now >= *used + SERIES_IDLE && name != OTHER)
            {
                STATUS_CLASSES
                    .iter()
                    .for_each(|class| drop(requests.remove_label_values(&[name.as_str(), *class])));
                DIRECTIONS
                    .iter()
                    .for_each(|direction| drop(bytes.remove_label_values(&[name.as_str(), *direction])));
            }
        }
        let name = if has_room(&self.series) { bucket } else { OTHER };
        let (series, used) = self.series.entry(name.to_owned()).or_insert_with(|| {
            let requests = STATUS_CLASSES.map(|class| requests.with_label_values(&[name, class]));
            let bytes = DIRECTIONS.map(|direction| bytes.with_label_values(&[name, direction]));
            (Arc::new(Series { requests, bytes }), now)
        });
        *used = now;
        series.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus::{Registry, core::Collector};
    use std::net::Ipv4Addr;

    fn counters() -> Counters {
        Counters::new(GatewayMetrics::new(&Registry::new()).unwrap())
    }

    #[test]
    fn a_crowd_takes_bounded_memory_and_every_request_is_counted() {
        let (mut counters, now) = (counters(), Instant::now());
        for number in 0..5 * ENTRIES_MAX as u32 {
            let address = Ipv4Addr::from_bits(number).into();
            counters.entry(["busy", "ann", "key"], address, now).load.requests += 1;
            counters.entry([&format!("bucket-{number}"), "", ""], address, now).load.requests += 1;
        }
        let entries = counters.recent(now);
        assert!(entries.len() <= 2 * ENTRIES_MAX + 1);
        assert_eq!(entries.iter().map(|(_, load)| load.requests).sum::<u64>(), 10 * ENTRIES_MAX as u64);
        let top = Top::of(&entries);
        assert_eq!(
            (top.buckets[0].name.as_str(), top.buckets[0].load.requests),
            ("busy", 5 * ENTRIES_MAX as u64)
        );
        assert!(counters.recent(now + WINDOW).is_empty());
    }

    #[test]
    fn idle_buckets_give_their_series_to_new_ones() {
        let (mut counters, now) = (counters(), Instant::now());
        let series = |counters: &Counters| counters.metrics.bucket_bytes.collect()[0].get_metric().len() / 2;
        (0..3 * SERIES_MAX).for_each(|number| drop(counters.series_of(&number.to_string(), now)));
        assert_eq!(series(&counters), SERIES_MAX + 1);
        counters.series_of("new", now + SERIES_IDLE);
        assert!(counters.series.contains_key("new"));
        assert_eq!(series(&counters), 2);
    }
}
