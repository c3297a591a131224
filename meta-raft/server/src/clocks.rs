//! Collects the hosts' wall clocks from their heartbeats, as the input of [trusted time](holdfast_meta_raft_machine::time).

use crate::{Meta, MetaError, MetaHandle, steward::UP};
use holdfast_boxed::boxed;
use holdfast_core::ids::HostId;
use holdfast_meta_raft_machine::{
    ask::TimeNow,
    command::{Command, Request},
    time::{TimeRange, TrustedTime, agree, majority},
};
use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
    time::{Instant, UNIX_EPOCH},
};

pub fn wall_ms() -> u64 {
    UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as u64)
}

/// The last time that each host sent, and when it arrived. All members of a host share one.
pub struct Clocks {
    own: HostId,
    heard: Mutex<BTreeMap<HostId, (u64, Instant)>>,
}

/// What the clocks of the hosts that are up show at one moment.
pub struct Readings {
    own_ms: u64,
    by_host: BTreeMap<HostId, u64>,
    /// Those hosts, and the voters that are silent.
    hosts: usize,
}

impl Clocks {
    pub fn new(own: HostId) -> Self {
        Self { own, heard: Mutex::default() }
    }

    /// Older hosts send 0.
    pub fn note(&self, host: HostId, sent_ms: u64) {
        if sent_ms != 0 {
            self.heard.lock().unwrap_or_else(PoisonError::into_inner).insert(host, (sent_ms, Instant::now()));
        }
    }

    pub fn read(&self, voters: &[u64]) -> Readings {
        let heard = self.heard.lock().unwrap_or_else(PoisonError::into_inner);
        let (now, own_ms) = (Instant::now(), wall_ms());
        let mut by_host: BTreeMap<HostId, u64> = heard
            .iter()
            .filter(|(_, (_, at))| now - *at < UP)
            .map(|(host, (sent_ms, at))| (*host, sent_ms.saturating_add((now - *at).as_millis() as u64)))
            .collect();
        by_host.insert(self.own, own_ms);
        let silent = voters.iter().filter(|id| !by_host.contains_key(&HostId(**id))).count();
        Readings { own_ms, hosts: by_host.len() + silent, by_host }
    }
}

impl Readings {
    fn times(&self) -> Vec<u64> {
        self.by_host.values().copied().collect()
    }

    fn majority(&self) -> Option<u64> {
        majority(&self.times(), self.hosts)
    }

    pub fn stamp(&self, time: TrustedTime) -> u64 {
        time.stamp(self.own_ms, &self.times(), self.hosts)
    }

    pub fn is_wrong(&self, host: HostId) -> bool {
        self.by_host.get(&host).zip(self.majority()).is_some_and(|(own, agreed)| !agree(*own, agreed))
    }
}

impl MetaHandle {
    pub(crate) fn readings(&self) -> Readings {
        self.clocks().read(&self.status().voters)
    }

    /// Whether a majority disagrees with the host's clock.
    pub fn has_wrong_clock(&self, host: HostId) -> bool {
        self.readings().is_wrong(host)
    }

    /// The trusted time, as this member knows it.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn time(&self) -> Result<TimeRange, MetaError> {
        let time = self.glance(&TimeNow {})?;
        Ok(time.range(self.readings().stamp(time)))
    }

    /// On the leader, accepts a jump that has lasted for the settling time.
    pub(crate) async fn settle_time(&self) -> Result<(), MetaError> {
        if self.leads()
            && let Some(agreed_ms) = self.readings().majority()
            && self.glance(&TimeNow {})?.settles_in_ms(agreed_ms) == Some(0)
        {
            tracing::info!(partition = %self.partition(), "accepting a clock jump that has lasted for the settling time");
            self.request(Request::idempotent(Command::SettleTime)).await?;
        }
        Ok(())
    }
}

impl Meta {
    /// The trusted time, on any host.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn time(&self) -> Result<TimeRange, MetaError> {
        let time = match self.ask(TimeNow {}).await {
            // An older member does not know the query.
            Err(MetaError::Refused(_)) => TrustedTime::default(),
            answer => answer?,
        };
        Ok(time.range(wall_ms()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Collector, CollectorConfig, MemberId, MetaConfig, MetaMetrics, MetaNode, NoPeers, Restore};
    use holdfast_meta_raft_machine::{CLUSTER_VERSION, command::LogEntry, time::SETTLING_MS};
    use std::{sync::Arc, time::Duration};

    const HOUR_MS: u64 = 3_600_000;

    /// A member that was off for a month, and has since run for the settling time.
    fn member_after_a_stop(config: &MetaConfig) -> MetaNode {
        let back_ms = wall_ms() - SETTLING_MS;
        let running = (0..=SETTLING_MS / HOUR_MS).map(|hour| back_ms + hour * HOUR_MS);
        let mut state = Restore::begin(config).expect("an empty state");
        for (index, stamp_ms) in (1..).zip([back_ms - 720 * HOUR_MS].into_iter().chain(running)) {
            let requests =
                vec![Request::idempotent(Command::RaiseClusterVersion { version: CLUSTER_VERSION })];
            let entry = LogEntry { stamp_ms, elapsed_ms: HOUR_MS, requests };
            state.entry(index, 1, &entry.to_bytes()).expect("it is applied");
        }
        state.finish(config.member).expect("it is stored");
        let metrics = MetaMetrics::new(&prometheus::Registry::new()).expect("metrics");
        MetaNode::start(config, Arc::new(NoPeers), metrics).expect("it starts")
    }

    #[tokio::test]
    async fn a_stop_settles_by_itself_but_only_with_a_majority() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let node =
            member_after_a_stop(&MetaConfig::new(dir.path().join("meta"), MemberId(1), false, [1; 16]));
        let member = node.handle();
        let is_settled = || member.time().is_ok_and(|range| range.earliest_ms == range.latest_ms);
        member.clocks().note(HostId(2), wall_ms() - HOUR_MS);
        member.settle_time().await.expect("the member runs");
        assert!(!is_settled());

        member.clocks().note(HostId(2), wall_ms());
        let config =
            CollectorConfig { grace: Duration::from_secs(1), audit_every: Duration::from_secs(3600) };
        tokio::spawn(Collector::new(member.clone(), config).run());
        let settling = async {
            while !is_settled() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(120), settling).await.expect("the jump settles");
    }
}
