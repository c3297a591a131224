//! Health metrics, built from the latest assessment at each scrape. Series that are unknown are absent, never stale.

use super::Monitor;
use holdfast_meta_raft_machine::{CLUSTER_VERSION, records::Duty};
use holdfast_meta_raft_server::delivery::DeliveryKind;
use holdfast_server_health::{
    Code, Facts, Health,
    backup::{BackupState, BackupStatus},
    capacity::Capacity,
    partitions::PartitionStatus,
};
use prometheus::{
    GaugeVec, IntGauge, Opts, Registry,
    core::{Collector, Desc},
    proto::MetricFamily,
};
use std::sync::Arc;

struct HealthMetrics {
    monitor: Arc<Monitor>,
    build: IntGauge,
}

pub(super) fn register(monitor: Arc<Monitor>, registry: &Registry) -> prometheus::Result<()> {
    let build = Opts::new("holdfast_build_info", "Always 1; the labels describe the binary")
        .const_label("version", env!("CARGO_PKG_VERSION"))
        .const_label("cluster_version", CLUSTER_VERSION.to_string());
    let build = IntGauge::with_opts(build)?;
    build.set(1);
    registry.register(Box::new(HealthMetrics { monitor, build }))
}

struct Page(Vec<MetricFamily>);

impl Page {
    fn one(&mut self, name: &str, help: &str, value: u64) {
        if let Ok(gauge) = IntGauge::new(name, help) {
            gauge.set(value as i64);
            self.0.extend(gauge.collect());
        }
    }

    fn by<L: AsRef<str>>(
        &mut self,
        (name, label): (&str, &str),
        help: &str,
        values: impl IntoIterator<Item = (L, u64)>,
    ) {
        if let Ok(gauges) = GaugeVec::new(Opts::new(name, help), &[label]) {
            for (label, value) in values {
                gauges.with_label_values(&[label.as_ref()]).set(value as f64);
            }
            self.0.extend(gauges.collect());
        }
    }
}

impl Collector for HealthMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.build.desc()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let mut page = Page(self.build.collect());
        let snapshot = self.monitor.snapshot.load_full();
        let ready = self.monitor.why_unready(snapshot.as_deref()).is_none();
        page.one("holdfast_ready", "1 if /health/ready passes", ready.into());
        page.by(
            ("holdfast_certificate_expiry_timestamp_seconds", "certificate"),
            "When each certificate of this host expires",
            self.monitor.own_facts().certificates.into_iter().map(|life| (life.kind, life.not_after)),
        );
        let own = self.monitor.own_facts();
        if own.has_key_service || !own.key_service_error.is_empty() {
            let help = "1 if this host can use the external key service";
            page.one("holdfast_key_service_up", help, own.key_service_error.is_empty().into());
        }
        let Some(snapshot) = snapshot else { return page.0 };
        let health = &snapshot.health;
        page.one("holdfast_health_level", "Cluster health: 0 ok, 1 warning, 2 critical", health.level as u64);
        let count = |code: &Code| health.reasons.iter().filter(|reason| reason.code == *code).count() as u64;
        let reasons = Code::ALL.iter().map(|code| (code.name(), count(code)));
        page.by(("holdfast_health_reasons", "code"), "Current health reasons with each code", reasons);
        device_faults(&mut page, health);
        let help = "1 if this host can read the metadata through a quorum";
        page.one("holdfast_cluster_quorum", help, snapshot.facts.is_some().into());
        if let Some(facts) = &snapshot.facts {
            cluster(&mut page, facts);
            partitions(&mut page, facts);
            backup(&mut page, &BackupStatus::of(facts));
            page.0.extend(super::clock::metric(self.monitor.host, facts));
        }
        page.0
    }
}

fn device_faults(page: &mut Page, health: &Health) {
    let options = Opts::new("holdfast_device_fault", "1 for each health reason that names a device");
    let Ok(gauges) = GaugeVec::new(options, &["code", "device", "host", "path"]) else { return };
    for reason in &health.reasons {
        let (Some(device), Some(host)) = (reason.device, &reason.host) else { continue };
        let path = reason.path.as_deref().unwrap_or_default();
        gauges.with_label_values(&[reason.code.name(), &device.to_string(), host, path]).set(1.0);
    }
    page.0.extend(gauges.collect());
}

fn backup(page: &mut Page, status: &BackupStatus) {
    let states = BackupState::ALL.map(|state| (state.name(), u64::from(state == status.state)));
    page.by(("holdfast_backup_state", "state"), "1 for the backup's current state", states);
    let verification = status.verification.as_ref();
    for (name, help, value) in [
        (
            "holdfast_backup_recovery_point_timestamp_seconds",
            "Changes before this time can be restored; 0 if there is no recovery point",
            status.recovery_point_ms.unwrap_or(0) / 1000,
        ),
        (
            "holdfast_backup_verification_timestamp_seconds",
            "When the last verification ended; 0 if there was none",
            verification.map_or(0, |last| last.ended_ms / 1000),
        ),
        (
            "holdfast_backup_verification_failed",
            "1 if the last verification found that the recovery point was not whole",
            u64::from(verification.is_some_and(|last| !last.ok)),
        ),
        ("holdfast_backup_queued_packs", "Packs that wait for their upload", status.queued_packs),
        ("holdfast_backup_queued_bytes", "Bytes that wait for their upload", status.queued_bytes),
        ("holdfast_backup_shipped_bytes", "Bytes of packs that were uploaded", status.shipped_bytes),
    ] {
        page.one(name, help, value);
    }
}

fn cluster(page: &mut Page, facts: &Facts) {
    let (live, topology) = (facts.liveness(), &facts.topology);
    page.one("holdfast_cluster_leader", "Host ID of the metadata leader", facts.heartbeats.leader);
    page.one("holdfast_cluster_version", "The active cluster version", facts.header.cluster_version.into());

    if let Some(queue) = holdfast_server_health::mail::queue(&live) {
        page.one("holdfast_mail_waiting", "Entries in the mail queue", queue.waiting);
        let help = "Age of the oldest entry in the mail queue; 0 if it is empty";
        page.one("holdfast_mail_oldest_age_seconds", help, queue.oldest_age_ms / 1000);
    }

    let oldest_s = |kind: DeliveryKind| {
        let delay = facts.delivery.delays.iter().find(|delay| delay.kind == kind);
        (kind.name(), delay.map_or(0, |delay| facts.now_ms.saturating_sub(delay.since_ms) / 1000))
    };
    let help = "Age of the oldest change that waits for a failing or lagging target";
    page.by(("holdfast_delivery_delay_seconds", "kind"), help, DeliveryKind::ALL.map(oldest_s));

    let up_and_down = |states: Vec<bool>| {
        let up = states.iter().filter(|up| **up).count() as u64;
        [("up", up), ("down", states.len() as u64 - up)]
    };
    let hosts = || topology.hosts.iter().filter(|(_, host)| !host.revoked).map(|(id, _)| *id);
    let states = hosts().map(|id| live.is_host_up(id)).collect();
    page.by(("holdfast_cluster_hosts", "state"), "Hosts by state", up_and_down(states));
    let voters = hosts().filter(|id| facts.heartbeats.voters.contains(&id.0));
    let states = voters.map(|id| live.is_member_up(id)).collect();
    page.by(("holdfast_cluster_voters", "state"), "Metadata voters by state", up_and_down(states));

    let devices = || topology.devices.iter().filter(|(_, device)| device.duty != Duty::Removed);
    let state = |id, duty| match duty {
        Duty::Out | Duty::Removed => "out",
        Duty::Serving | Duty::Draining if !live.is_up(id) || live.has_unknown_size(id) => "down",
        Duty::Serving | Duty::Draining if live.is_full(id) => "full",
        Duty::Serving | Duty::Draining => "up",
    };
    let count =
        |name| (name, devices().filter(|(id, device)| state(*id, device.duty) == name).count() as u64);
    page.by(
        ("holdfast_cluster_devices", "state"),
        "Devices by state",
        ["up", "full", "down", "out"].map(count),
    );

    let groups = live.groups();
    let groups = [
        ("clean", groups.clean),
        ("moving", groups.moving),
        ("degraded", groups.degraded),
        ("at_risk", groups.at_risk),
        ("unreadable", groups.unreadable),
    ];
    let groups = groups.map(|(state, count)| (state, count as u64));
    page.by(("holdfast_cluster_placement_groups", "state"), "Placement groups by state", groups);
    let packs = facts.packs;
    page.one("holdfast_cluster_degraded_packs", "Packs with missing shards (10000 at most)", packs.degraded);
    page.by(
        ("holdfast_cluster_unreadable_packs", "cause"),
        "Degraded packs that cannot be read",
        [("lost", packs.lost), ("devices_down", packs.blocked)],
    );

    let capacity = Capacity::of(facts);
    let raw = [("total", capacity.raw_total), ("free", capacity.raw_free), ("stored", capacity.raw_stored)];
    page.by(("holdfast_cluster_raw_bytes", "kind"), "Space on the devices' file systems", raw);
    let pools = || capacity.pools.iter();
    let total = pools().map(|pool| (pool.pool.to_string(), pool.usable_total));
    page.by(("holdfast_pool_usable_bytes", "pool"), "Object data that the empty pool could hold", total);
    let free = pools().map(|pool| (pool.pool.to_string(), pool.usable_free));
    page.by(("holdfast_pool_usable_free_bytes", "pool"), "Object data that still fits", free);

    // A pass begins when the one before it ends, or when an operator restarts it.
    let began = devices().filter(|(id, _)| live.is_usable(*id)).filter_map(|(id, _)| live.beat(*id));
    if let Some(oldest) = began.map(|beat| beat.scrub_began_ms).filter(|ms| *ms > 0).min() {
        let help = "Age of the oldest unfinished scrub pass of any device";
        page.one("holdfast_cluster_scrub_age_seconds", help, facts.now_ms.saturating_sub(oldest) / 1000);
    }
}

/// A cluster with one partition has none of these series.
fn partitions(page: &mut Page, facts: &Facts) {
    let all =
        holdfast_server_health::partitions::list(&facts.partitions, &facts.heartbeats, &facts.liveness());
    let mut series = |name, help, value: fn(&PartitionStatus) -> Option<u64>| {
        let ready = all.iter().zip(facts.partitions.records.values()).filter(|(_, record)| record.is_ready());
        page.by(
            (name, "partition"),
            help,
            ready.filter_map(|(status, _)| Some((status.partition.to_string(), value(status)?))),
        );
    };
    series("holdfast_partition_up", "1 if the partition has a quorum and answers", |status| {
        Some((!status.is_unavailable()).into())
    });
    series("holdfast_partition_members_down", "Voters of the partition that do not run", |status| {
        Some(status.down.len() as u64)
    });
    series("holdfast_partition_bytes", "Size of the partition's table files on its leader", |status| {
        status.bytes
    });
    series(
        "holdfast_partition_busy_percent",
        "Share of the last minute that the leader spent applying",
        |status| status.busy_percent.map(u64::from),
    );
}
