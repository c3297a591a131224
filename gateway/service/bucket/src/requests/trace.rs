//! Keeps request records for traces: all of them while a trace runs, and the latest failures at any time.
//!
//! Readers poll a ring of records, so a slow reader loses records and never delays a request.

use super::Ended;
use serde::{Deserialize, Serialize};
use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use utoipa::{IntoParams, ToSchema};

/// Records are made for this long after a reader's last call.
const LEASE: Duration = Duration::from_secs(10);

/// Records that wait for readers. At four calls a second, that is enough for 32,000 requests a second.
const LIVE_MAX: usize = 8192;

/// Failures that are kept of known callers, and as many of anonymous ones, who must not push the others out.
const FAILURES_MAX: usize = 2000;

/// Denials that are written to the log in one second.
const LOGGED_MAX: u32 = 10;

/// One request.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = RequestRecord)]
#[serde(default)]
pub struct Record {
    /// The client has it from `x-amz-request-id` or `x-request-id`.
    pub id: String,
    /// When the request began.
    pub time_ms: u64,
    pub gateway: String,
    /// `S3`, `Web`, `WebDAV`, `Nextcloud`, `Sync`, `Link`, `IAM` or `MinioAdmin`.
    pub protocol: String,
    pub operation: String,
    /// Empty for sync.
    pub method: String,
    /// The HTTP status, or its equivalent for sync. 499 if the client left first.
    pub status: u16,
    pub error: Option<String>,
    /// The message of an S3 error.
    pub reason: Option<String>,
    /// Null for an anonymous request.
    pub user: Option<String>,
    pub access_key: Option<String>,
    /// The name of a person's device, browser or app password.
    pub device: Option<String>,
    pub address: String,
    pub bucket: Option<String>,
    pub object: Option<String>,
    pub bytes_in: u64,
    pub bytes_out: u64,
    pub duration_ms: f64,
    pub first_byte_ms: f64,
    /// The request is a subscription or a long poll.
    pub waits_for_changes: bool,
    /// The wait for memory, or for the caller's turn at heavy work.
    pub admission_ms: f64,
    pub rate_limit_ms: f64,
    /// Null unless the request began during a trace. So are the disks.
    pub metadata_ms: Option<f64>,
    /// The three longest waits.
    pub disks: Vec<DiskWait>,
    /// The limit that refused or slowed the request.
    pub limit: Option<String>,
    pub denial: Option<RecordedDenial>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct DiskWait {
    pub device: u32,
    pub ms: f64,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RecordedDenial {
    pub action: String,
    pub resource: String,
    /// The deciding rule, or the lack of one.
    pub rule: String,
}

/// A request must match all that is given.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TraceFilter {
    pub bucket: Option<String>,
    /// A user or an access key.
    pub user: Option<String>,
    /// Only requests that failed, or were denied in part.
    pub errors: Option<bool>,
    pub slower_than_ms: Option<u64>,
    /// A request id.
    pub id: Option<String>,
}

impl TraceFilter {
    fn matches(&self, record: &Record) -> bool {
        let is_of = |user: &str| {
            // A request with a wrong signature is nobody's, but its error names the key.
            let signer = record.error.as_deref().and_then(|error| error.split_once(" for the access key "));
            [record.user.as_deref(), record.access_key.as_deref(), signer.map(|(_, key)| key)]
                .contains(&Some(user))
        };
        let is_slower = |least: u64| !record.waits_for_changes && record.duration_ms >= least as f64;
        (self.bucket.is_none() || self.bucket == record.bucket)
            && self.user.as_deref().is_none_or(is_of)
            && (self.errors != Some(true)
                || record.status >= 400
                || record.error.is_some()
                || record.denial.is_some())
            && self.slower_than_ms.is_none_or(is_slower)
            && self.id.as_ref().is_none_or(|id| id.trim().eq_ignore_ascii_case(&record.id))
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct TraceQuery {
    pub filter: TraceFilter,
    /// Reads the kept failures, and starts no trace.
    pub recent: bool,
    /// The `next` of the previous batch. Without it, the trace begins now.
    pub after: Option<u64>,
    pub limit: usize,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TraceBatch {
    /// Oldest first.
    pub requests: Vec<Record>,
    pub next: u64,
    /// Records that may have matched, and are lost to this reader.
    pub dropped: u64,
}

#[derive(Default)]
struct Ring {
    records: VecDeque<Arc<Record>>,
    /// The number of the next record.
    next: u64,
}

impl Ring {
    fn push(&mut self, record: Arc<Record>, capacity: usize) {
        if self.records.len() >= capacity {
            self.records.pop_front();
        }
        self.records.push_back(record);
        self.next += 1;
    }

    /// The records from the number `from` on, and how many of them are gone.
    fn read(&self, from: u64) -> (Vec<Arc<Record>>, u64) {
        // A number from the future is from before a restart.
        let wanted = self.next.checked_sub(from).unwrap_or(self.next);
        let kept = wanted.min(self.records.len() as u64);
        (self.records.range(self.records.len() - kept as usize..).cloned().collect(), wanted - kept)
    }
}

#[derive(Default)]
struct Rings {
    live: Ring,
    failures: Ring,
    anonymous_failures: Ring,
    /// A second since the start, and the denials that were logged in it.
    logged: (u64, u32),
}

pub(super) struct Trace {
    rings: Mutex<Rings>,
    started: Instant,
    /// In milliseconds since `started`.
    on_until: AtomicU64,
}

impl Default for Trace {
    fn default() -> Self {
        Self { rings: Mutex::default(), started: Instant::now(), on_until: AtomicU64::new(0) }
    }
}

impl Trace {
    fn rings(&self) -> MutexGuard<'_, Rings> {
        self.rings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn millis(&self, at: Instant) -> u64 {
        at.saturating_duration_since(self.started).as_millis() as u64
    }

    pub(super) fn is_on(&self, now: Instant) -> bool {
        self.millis(now) < self.on_until.load(Ordering::Relaxed)
    }

    pub(super) fn release_if_off(&self, now: Instant) {
        if !self.is_on(now) {
            self.rings().live.records = VecDeque::new();
        }
    }

    pub(super) fn add(&self, ended: &Ended<'_>) {
        let is_failure = matches!(ended.status, 401 | 403 | 429 | 500..) || ended.facts.denial.is_some();
        if is_failure || self.is_on(ended.now) {
            self.keep(ended.record(), is_failure, ended.now);
        }
    }

    fn keep(&self, record: Record, is_failure: bool, now: Instant) {
        let (record, mut rings) = (Arc::new(record), self.rings());
        if self.is_on(now) {
            rings.live.push(record.clone(), LIVE_MAX);
        }
        if is_failure {
            let ring =
                if record.user.is_some() { &mut rings.failures } else { &mut rings.anonymous_failures };
            ring.push(record.clone(), FAILURES_MAX);
        }
        let Some((user, RecordedDenial { action, resource, rule })) =
            record.user.as_ref().zip(record.denial.as_ref())
        else {
            return;
        };
        let second = self.millis(now) / 1000;
        rings.logged = (second, if rings.logged.0 == second { rings.logged.1 + 1 } else { 1 });
        if rings.logged.1 <= LOGGED_MAX {
            drop(rings);
            tracing::info!(request_id = record.id, ?user, action, ?resource, ?rule, "access denied");
        }
    }

    pub(super) fn read(&self, query: &TraceQuery, now: Instant) -> TraceBatch {
        let rings = self.rings();
        let (mut records, lost) = if query.recent {
            ([rings.failures.read(0).0, rings.anonymous_failures.read(0).0].concat(), 0)
        } else {
            self.on_until.fetch_max(self.millis(now + LEASE), Ordering::Relaxed);
            rings.live.read(query.after.unwrap_or(rings.live.next))
        };
        let next = rings.live.next;
        drop(rings);
        records.retain(|record| query.filter.matches(record));
        if query.recent {
            records.sort_by_key(|record| record.time_ms);
        }
        let skipped = records.len().saturating_sub(query.limit);
        let requests = records[skipped..].iter().map(|record| Record::clone(record)).collect();
        TraceBatch { requests, next, dropped: lost + skipped as u64 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(number: usize, user: Option<&str>) -> Record {
        Record { id: number.to_string(), user: user.map(str::to_owned), ..Record::default() }
    }

    #[test]
    fn a_slow_reader_is_told_how_many_records_it_lost() {
        let (trace, now) = (Trace::default(), Instant::now());
        let read = |after| trace.read(&TraceQuery { after, limit: 100, ..TraceQuery::default() }, now);
        trace.keep(record(0, None), false, now);
        let first = read(None);
        assert_eq!((first.requests.len(), first.next), (0, 0));
        (1..=LIVE_MAX + 50).for_each(|number| trace.keep(record(number, None), false, now));
        let batch = read(Some(first.next));
        assert_eq!(batch.requests.len() as u64 + batch.dropped, LIVE_MAX as u64 + 50);
        assert_eq!(batch.requests.last().unwrap().id, (LIVE_MAX + 50).to_string());
        assert!(read(Some(batch.next)).requests.is_empty());
        assert!(trace.is_on(now) && !trace.is_on(now + 2 * LEASE));
    }

    #[test]
    fn anonymous_failures_do_not_push_out_those_of_users() {
        let (trace, now) = (Trace::default(), Instant::now());
        trace.keep(record(0, Some("ann")), true, now);
        (1..3 * FAILURES_MAX).for_each(|number| trace.keep(record(number, None), true, now));
        let filter = TraceFilter { id: Some("0".to_owned()), ..TraceFilter::default() };
        let found = trace.read(&TraceQuery { filter, recent: true, after: None, limit: 10 }, now);
        assert_eq!(found.requests.len(), 1);
        assert!(!trace.is_on(now));
    }
}
