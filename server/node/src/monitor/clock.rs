//! Reports this host's own clock offset in its log and its metrics, and notices when its clock jumps.

use holdfast_core::{ids::HostId, text::in_one_line};
use holdfast_gateway_common::clock::{SKEW_MS, unix_ms};
use holdfast_kv::durable;
use holdfast_meta_raft_machine::time::TOLERANCE_MS;
use holdfast_proto::HostFacts;
use holdfast_server_health::{
    Code, Facts, Health, Reason,
    clocks::{agreed_ms, offsets},
};
use prometheus::{Gauge, core::Collector, proto::MetricFamily};
use std::{
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

/// Whether this host knows of a jump. A restart must not make one look like a harmless stop, so a file marks it.
pub(super) struct JumpDetector {
    started: Instant,
    started_ms: u64,
    marker: PathBuf,
    is_marked: AtomicBool,
}

impl JumpDetector {
    pub fn new(data: &Path) -> Self {
        let marker = data.join("clock-jump");
        Self { started: Instant::now(), started_ms: unix_ms(), is_marked: marker.exists().into(), marker }
    }

    pub fn has_jumped(&self) -> bool {
        self.is_marked.load(Ordering::Relaxed)
            || unix_ms().abs_diff(self.started_ms + self.started.elapsed().as_millis() as u64) > TOLERANCE_MS
    }

    /// Sets the marker when the health warns of a jump, and removes it when the time is trusted again.
    pub fn follow(&self, facts: &Facts, health: &Health) {
        let warns = health.find(Code::ClockJump).is_some();
        let is_over = || health.find(Code::ClockGap).is_none() && agreed_ms(&facts.liveness()).is_some();
        if warns == self.is_marked.load(Ordering::Relaxed) || !(warns || is_over()) {
            return;
        }
        self.is_marked.store(warns, Ordering::Relaxed);
        let marker = self.marker.clone();
        tokio::task::spawn_blocking(move || {
            let changed =
                if warns { durable::replace(&marker, b"", 0o600) } else { std::fs::remove_file(&marker) };
            if let Err(error) = changed {
                tracing::warn!(path = %marker.display(), %error, "cannot update the marker of a clock jump");
            }
        });
    }
}

/// How long an agreement counts without a new one. Two hosts that disagree are no majority while the third restarts.
const AGREEMENT_KEPT: Duration = Duration::from_secs(60);

/// The time on which most hosts agreed, and when that was.
#[derive(Clone, Copy)]
pub(super) struct AgreedTime {
    time_ms: u64,
    at: Instant,
    /// This host's clock was far from it already then. After a later jump, the other clocks may have jumped too.
    pub is_outvoted: bool,
}

impl AgreedTime {
    /// `None` where a host cannot conclude that its own clock is the wrong one.
    pub fn of(host: HostId, facts: &Facts, health: &Health, before: Option<Self>) -> Option<Self> {
        let is_in_doubt =
            [Code::ClockJump, Code::ClockGap].into_iter().any(|code| health.find(code).is_some());
        if is_in_doubt || facts.topology.hosts.len() < 3 {
            return None;
        }
        let live = facts.liveness();
        let is_outvoted = offsets(&live).iter().any(|(id, ms)| *id == host && ms.unsigned_abs() > SKEW_MS);
        let now = agreed_ms(&live).map(|time_ms| Self { time_ms, at: Instant::now(), is_outvoted });
        now.or(before.filter(|before| before.at.elapsed() < AGREEMENT_KEPT))
    }

    /// Whether this host's clock is now so far from it that correctly signed requests would be refused.
    pub fn rejects_signatures(self) -> bool {
        unix_ms().abs_diff(self.time_ms.saturating_add(self.at.elapsed().as_millis() as u64)) > SKEW_MS
    }
}

fn own_warning<'a>(health: &'a Health, name: &str) -> Option<&'a Reason> {
    let is_own = |reason: &Reason| reason.host.as_deref().is_none_or(|host| host == name);
    health.reasons.iter().find(|reason| reason.code == Code::ClockSkew && is_own(reason))
}

/// Logs a new warning about this host's clock. Otherwise only the leader logs health reasons.
pub(super) fn log_if_wrong(own: &HostFacts, before: Option<&Health>, now: &Health) {
    if let Some(reason) = own_warning(now, &own.name)
        && before.and_then(|before| own_warning(before, &own.name)).is_none()
    {
        tracing::warn!("check this host's clock: {}; {}", in_one_line(&reason.message), reason.action);
    }
}

pub(super) fn metric(host: HostId, facts: &Facts) -> Vec<MetricFamily> {
    let offset = offsets(&facts.liveness()).into_iter().find(|(id, _)| *id == host);
    let help = "How far this host's clock is ahead of the median clock of all hosts";
    let (Some((_, ms)), Ok(gauge)) = (offset, Gauge::new("holdfast_clock_offset_seconds", help)) else {
        return Vec::new();
    };
    gauge.set(ms as f64 / 1000.0);
    gauge.collect()
}
