//! One record of each request, whichever front end answers it. Traces, the load by caller, the console's traffic, the metrics by
//! bucket and the last use of keys all come from it.
//!
//! A listener [begins](Requests::begin) a request, and the layers below the front ends add [facts](Facts) to its [`Meter`].

mod load;
mod trace;

pub use load::{Load, LoadRow, Top, Traffic, WINDOW};
pub use trace::{DiskWait, Record, RecordedDenial, TraceBatch, TraceFilter, TraceQuery};

use holdfast_gateway_common::{
    Operation,
    clock::unix_ms,
    facts::{Facts, request_id, set_once},
    meter::Meter,
};
use holdfast_gateway_pipeline::GatewayMetrics;
use holdfast_net::{
    timing::{Timings, Wait},
    trace::Span,
};
use load::Counters;
use std::{
    cmp::Reverse,
    collections::HashMap,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use trace::Trace;

/// The status of a request whose client left before the response, as nginx calls it.
pub const CLIENT_CLOSED: u16 = 499;

/// A record names this many of the disks that it waited for longest.
const DISKS_MAX: usize = 3;

/// A record's texts are cut at this many characters, because a client chooses some of them.
const TEXT_MAX: usize = 1200;

/// The front ends other than S3, by their [`Operation`].
const PROTOCOLS: [&str; 7] = ["IAM", "Link", "MinioAdmin", "Nextcloud", "Sync", "Web", "WebDAV"];

/// The requests of one gateway.
pub struct Requests {
    counters: Mutex<Counters>,
    trace: Trace,
}

/// A running request. It is recorded when this is dropped.
pub struct OpenRequest {
    requests: Arc<Requests>,
    pub meter: Meter,
    id: u64,
    start: Instant,
    operation: Operation,
    method: &'static str,
    address: IpAddr,
    /// Only during a trace.
    timings: Option<Arc<Timings>>,
    /// The status, and the time until it was known.
    response: Option<(u16, Duration)>,
    pub bytes_out: u64,
}

/// A request that has ended.
struct Ended<'a> {
    request: &'a OpenRequest,
    facts: Facts,
    status: u16,
    first_byte: Duration,
    now: Instant,
}

impl Requests {
    pub fn new(metrics: &GatewayMetrics) -> Self {
        Self { counters: Mutex::new(Counters::new(metrics.clone())), trace: Trace::default() }
    }

    fn counters(&self) -> MutexGuard<'_, Counters> {
        self.counters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn begin(
        self: &Arc<Self>,
        operation: Operation,
        method: &'static str,
        address: IpAddr,
    ) -> OpenRequest {
        let (start, id, meter) = (Instant::now(), rand::random(), Meter::default());
        meter.facts(|facts| facts.id = id);
        OpenRequest {
            requests: self.clone(),
            meter,
            id,
            start,
            operation,
            method,
            address: address.to_canonical(),
            timings: self.trace.is_on(start).then(Arc::default),
            response: None,
            bytes_out: 0,
        }
    }

    /// Returns the requests that ended after `query.after`, and keeps tracing on for a few more seconds.
    /// With `query.recent`, it returns recent failures instead, and does not turn tracing on.
    pub fn trace(&self, query: &TraceQuery) -> TraceBatch {
        self.trace.read(query, Instant::now())
    }

    /// The busiest buckets and callers of the last [`WINDOW`].
    pub fn top(&self) -> Top {
        let entries = self.counters().recent(Instant::now());
        Top::of(&entries)
    }

    /// All traffic since the start.
    pub fn traffic(&self) -> Traffic {
        self.counters().traffic.clone()
    }

    /// The access keys that were used since the last call, each with the time.
    pub fn take_used_keys(&self) -> HashMap<String, u64> {
        self.trace.release_if_off(Instant::now());
        std::mem::take(&mut self.counters().used_keys)
    }
}

impl OpenRequest {
    /// The id that the client is told.
    pub fn id(&self) -> String {
        request_id(self.id)
    }

    /// Makes `span` measure the request's waits, if a trace wants them.
    pub fn timed(&self, span: Span) -> Span {
        match &self.timings {
            Some(timings) => span.timed(timings.clone()),
            None => span,
        }
    }

    pub fn set_status(&mut self, status: u16) {
        self.response = Some((status, self.start.elapsed()));
    }

    /// Marks a response whose body failed after its status was sent.
    pub fn set_broken(&self) {
        self.meter.facts(|facts| set_once(&mut facts.error, "the response broke off"));
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        let (mut facts, now, name) =
            (self.meter.facts(std::mem::take), Instant::now(), self.operation.name());
        let (status, first_byte) = self.response.unwrap_or((CLIENT_CLOSED, now - self.start));
        // Probes, the web app's own files and the console are nobody's traffic.
        if name == "Health" || (name == "Web" && facts.user.is_empty() && status < 400) {
            return;
        }
        if status == 403 && facts.denial.is_none() {
            facts.confirm_denial();
        }
        // Only S3 reports denied parts of a request with a success.
        if status < 400 && PROTOCOLS.contains(&name) {
            facts.denial = None;
        }
        let denied_bucket =
            facts.denial.as_ref().and_then(|denial| denial.resource.strip_prefix("arn:aws:s3:::"));
        set_once(
            &mut facts.named_bucket,
            denied_bucket.and_then(|path| path.split('/').next()).unwrap_or_default(),
        );
        let ended = Ended { request: self, facts, status, first_byte, now };
        if !ended.facts.is_waiting {
            self.requests.counters().add(&ended);
        }
        self.requests.trace.add(&ended);
    }
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_micros() as f64 / 1000.0
}

/// Also ends a text before the secret of a link, which a mistyped URL makes a part of a key.
fn shortened(text: &str) -> Option<String> {
    let marker = &holdfast_gateway_common::LINK_PREFIX[1..];
    let text = text.find(marker).map_or(text, |at| &text[..at + marker.len()]);
    let end = text.char_indices().nth(TEXT_MAX).map_or(text.len(), |(at, _)| at);
    (!text.is_empty()).then(|| text[..end].to_owned())
}

impl Ended<'_> {
    fn duration(&self) -> Duration {
        self.now - self.request.start
    }

    fn is_throttled(&self) -> bool {
        !self.facts.throttled_by.is_empty() || !self.facts.rate_limit_wait.is_zero()
    }

    fn record(&self) -> Record {
        let (Self { request, facts, .. }, duration) = (self, self.duration());
        let (protocol, operation) = match request.operation.name() {
            name if !PROTOCOLS.contains(&name) => ("S3", name),
            name if facts.operation.is_empty() => (name, request.method),
            name => (name, facts.operation.as_str()),
        };
        let mut waits = request.timings.as_ref().map(|timings| timings.totals(self.now)).unwrap_or_default();
        waits.sort_by_key(|(_, waited)| Reverse(*waited));
        let metadata = waits.iter().find(|(wait, _)| *wait == Wait::Metadata).map(|(_, waited)| *waited);
        let disks = waits.iter().filter_map(|(wait, waited)| match wait {
            Wait::Disk(device) => Some(DiskWait { device: *device, ms: milliseconds(*waited) }),
            Wait::Metadata => None,
        });
        let paced_by = || self.is_throttled().then(|| shortened(&facts.paced_by.join(", "))).flatten();
        Record {
            id: request.id(),
            time_ms: unix_ms().saturating_sub(duration.as_millis() as u64),
            gateway: String::new(),
            protocol: protocol.to_owned(),
            operation: operation.to_owned(),
            method: request.method.to_owned(),
            status: self.status,
            error: shortened(&facts.error),
            reason: shortened(&facts.reason),
            user: shortened(&facts.user),
            access_key: shortened(&facts.access_key),
            device: shortened(&facts.device),
            address: request.address.to_string(),
            bucket: shortened(&facts.bucket).or_else(|| shortened(&facts.named_bucket)),
            object: shortened(&facts.object),
            bytes_in: facts.bytes_in,
            bytes_out: request.bytes_out,
            duration_ms: milliseconds(duration),
            first_byte_ms: milliseconds(self.first_byte),
            waits_for_changes: facts.is_waiting,
            admission_ms: milliseconds(facts.admission_wait.min(duration)),
            rate_limit_ms: milliseconds(facts.rate_limit_wait.min(duration)),
            metadata_ms: request.timings.as_ref().map(|_| milliseconds(metadata.unwrap_or_default())),
            disks: disks.take(DISKS_MAX).collect(),
            limit: shortened(&facts.throttled_by).or_else(paced_by),
            denial: facts.denial.as_ref().map(|denial| RecordedDenial {
                action: denial.action.to_owned(),
                resource: shortened(&denial.resource).unwrap_or_default(),
                rule: shortened(&denial.rule).unwrap_or_default(),
            }),
        }
    }
}
