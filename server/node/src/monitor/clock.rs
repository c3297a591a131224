//! Reports this host's own clock offset in its log and its metrics.

use holdfast_core::{ids::HostId, text::in_one_line};
use holdfast_proto::HostFacts;
use holdfast_server_health::{Code, Facts, Health, Reason, clocks::offsets};
use prometheus::{Gauge, core::Collector, proto::MetricFamily};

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
    let offset = offsets(facts, &facts.liveness()).into_iter().find(|(id, _)| *id == host);
    let help = "How far this host's clock is ahead of the median clock of all hosts";
    let (Some((_, ms)), Ok(gauge)) = (offset, Gauge::new("holdfast_clock_offset_seconds", help)) else {
        return Vec::new();
    };
    gauge.set(ms as f64 / 1000.0);
    gauge.collect()
}
