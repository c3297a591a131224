//! A host reports in its heartbeats what is wrong with its state file, and the leader with the stored settings.

use super::{Monitor, PACE};
use crate::system::SystemError;
use holdfast_meta_raft_server::{Meta, MetaHandle};
use holdfast_net_timers::next_tick;
use holdfast_proto::HostFacts;
use holdfast_server_admin::settings::{self, SettingFaults};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// New settings are validated, so faults come with old data, and the check at the start of a term finds them.
const PAUSE_WITHOUT_FAULTS: Duration = Duration::from_secs(3600);

/// While there are faults, the check repeats, so that a repair soon shows. It pauses this many times as long as it took.
const PAUSE_FACTOR: u32 = 50;

/// Characters of a fault in a heartbeat.
const SHOWN_MAX: usize = 500;

fn summary(faults: &[String]) -> String {
    let first = faults.iter().take(1).flat_map(|first| first.chars()).take(SHOWN_MAX);
    let more = (faults.len() > 1).then(|| format!(" (and {} more)", faults.len() - 1));
    first.collect::<String>() + &more.unwrap_or_default()
}

impl Monitor {
    pub fn report_state_file(&self, problems: &[String]) {
        self.own.rcu(|own| HostFacts { state_file_error: summary(problems), ..HostFacts::clone(own) });
    }

    fn report_settings(&self, faults: &SettingFaults) {
        self.own.rcu(|own| HostFacts {
            damaged_settings: summary(&faults.damaged),
            malformed_policies: summary(&faults.malformed_policies),
            ..HostFacts::clone(own)
        });
    }

    /// Runs until the future is dropped.
    pub async fn watch_settings(self: Arc<Self>, meta: Meta, member: MetaHandle) -> Result<(), SystemError> {
        let mut due = None;
        loop {
            next_tick(PACE).await;
            let now = Instant::now();
            if !member.leads() {
                if due.take().is_some() {
                    self.report_settings(&SettingFaults::default());
                }
            } else if due.is_none_or(|due| due <= now) {
                let checked = settings::check(&meta).await;
                checked.iter().for_each(|faults| self.report_settings(faults));
                let is_clean = checked
                    .is_ok_and(|faults| faults.damaged.is_empty() && faults.malformed_policies.is_empty());
                let pause = (now.elapsed() * PAUSE_FACTOR).min(PAUSE_WITHOUT_FAULTS);
                due = Some(Instant::now() + if is_clean { PAUSE_WITHOUT_FAULTS } else { pause });
            }
        }
    }
}
