//! Sends only the changed parts of the health report. A member stamps each part with the heartbeat that last changed it, so it
//! keeps nothing for each caller.

use holdfast_proto::{
    DeviceBeat, DeviceChange, DeviceHealth, DeviceLoad, HealthCursor, HealthDelta, HostFacts, HostHealth,
};
use std::collections::{BTreeMap, BTreeSet};

/// A member's record of when each part changed.
pub(crate) struct Stamps {
    cursor: HealthCursor,
    facts: BTreeMap<u64, u64>,
    devices: BTreeMap<u32, DeviceStamps>,
}

#[derive(Default, Clone, Copy)]
struct DeviceStamps {
    beat: u64,
    free: u64,
    load: u64,
}

impl Default for Stamps {
    fn default() -> Self {
        let cursor = HealthCursor { run: rand::random::<u64>().max(1), sequence: 0 };
        Self { cursor, facts: BTreeMap::new(), devices: BTreeMap::new() }
    }
}

/// The period differs in every heartbeat, and means nothing while all counts are zero.
fn without_idle_period(load: DeviceLoad) -> DeviceLoad {
    if (DeviceLoad { period_ms: 0, ..load }) == DeviceLoad::default() { DeviceLoad::default() } else { load }
}

impl Stamps {
    /// Begins a heartbeat. Its devices follow.
    pub fn note_host(&mut self, host: u64, old: Option<&HostFacts>, new: Option<&HostFacts>) {
        self.cursor.sequence += 1;
        let is_same =
            old.zip(new).is_some_and(|(old, new)| *new == HostFacts { load: new.load, ..old.clone() });
        if !is_same {
            self.facts.insert(host, self.cursor.sequence);
        }
    }

    pub fn note_device(&mut self, old: Option<&DeviceBeat>, new: &DeviceBeat) {
        let (sequence, stamps) = (self.cursor.sequence, self.devices.entry(new.device).or_default());
        let is_similar = |old: &&DeviceBeat| {
            old.load.is_some() == new.load.is_some()
                && *new == DeviceBeat { free: new.free, load: new.load, ..DeviceBeat::clone(old) }
        };
        let Some(old) = old.filter(is_similar) else {
            stamps.beat = sequence;
            return;
        };
        if old.free != new.free {
            stamps.free = sequence;
        }
        if old.load.map(without_idle_period) != new.load.map(without_idle_period) {
            stamps.load = sequence;
        }
    }

    /// Removes from the present report what a caller at `since` already has.
    pub fn delta(
        &self,
        since: HealthCursor,
        mut hosts: Vec<HostHealth>,
        devices: Vec<DeviceHealth>,
    ) -> HealthDelta {
        let known = if since.run == self.cursor.run { since.sequence } else { 0 };
        let mut delta = HealthDelta { cursor: Some(self.cursor), ..HealthDelta::default() };
        for host in &mut hosts {
            if let Some(facts) = &mut host.facts
                && self.facts.get(&host.host).is_some_and(|stamp| *stamp <= known)
            {
                *facts = HostFacts { load: facts.load, ..HostFacts::default() };
                delta.same_facts.push(host.host);
            }
        }
        delta.hosts = hosts;
        for DeviceHealth { beat, silent_ms, stopped } in devices {
            let Some(beat) = beat else { continue };
            delta.devices.push(beat.device);
            delta.silent_ms.push(silent_ms);
            delta.stopped.extend(stopped.then_some(beat.device));
            delta.changes.extend(self.change_of(beat, known));
        }
        delta
    }

    fn change_of(&self, beat: DeviceBeat, known: u64) -> Option<DeviceChange> {
        let device = beat.device;
        let Some(stamps) = self.devices.get(&device).filter(|stamps| stamps.beat <= known) else {
            return Some(DeviceChange { device, beat: Some(beat), free: None, load: None });
        };
        let (free, load) =
            ((stamps.free > known).then_some(beat.free), beat.load.filter(|_| stamps.load > known));
        (free.is_some() || load.is_some()).then_some(DeviceChange { device, beat: None, free, load })
    }
}

/// A caller's copy of the report. The default is empty, and its cursor asks for everything.
#[derive(Default)]
pub(crate) struct Report {
    pub cursor: HealthCursor,
    pub hosts: Vec<HostHealth>,
    pub devices: Vec<DeviceHealth>,
}

impl Report {
    /// The report after `delta`, which answers this one's cursor. `None` if it omits something that this one lacks.
    pub fn apply(&self, delta: HealthDelta) -> Option<Self> {
        let HealthDelta { cursor, mut hosts, same_facts, devices, silent_ms, stopped, changes } = delta;
        let old_facts: BTreeMap<u64, &HostFacts> =
            self.hosts.iter().filter_map(|host| Some((host.host, host.facts.as_ref()?))).collect();
        let (same_facts, stopped) = (BTreeSet::from_iter(same_facts), BTreeSet::from_iter(stopped));
        for host in hosts.iter_mut().filter(|host| same_facts.contains(&host.host)) {
            let load = host.facts.as_ref()?.load;
            host.facts = Some(HostFacts { load, ..HostFacts::clone(old_facts.get(&host.host)?) });
        }
        let old_beats = self.devices.iter().filter_map(|device| device.beat.as_ref());
        let old_beats: BTreeMap<u32, &DeviceBeat> = old_beats.map(|beat| (beat.device, beat)).collect();
        let mut changes: BTreeMap<u32, DeviceChange> =
            changes.into_iter().map(|change| (change.device, change)).collect();
        let restore = |(id, silent_ms): (u32, u64)| {
            let change = changes.remove(&id).unwrap_or_default();
            let mut beat = change.beat.or_else(|| old_beats.get(&id).copied().cloned())?;
            beat.free = change.free.unwrap_or(beat.free);
            beat.load = change.load.or(beat.load);
            Some(DeviceHealth { beat: Some(beat), silent_ms, stopped: stopped.contains(&id) })
        };
        if devices.len() != silent_ms.len() {
            return None;
        }
        let devices = devices.into_iter().zip(silent_ms).map(restore).collect::<Option<Vec<_>>>()?;
        Some(Self { cursor: cursor?, hosts, devices })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Beats;
    use holdfast_core::ids::HostId;
    use holdfast_proto::{Beat, HostLoad, Message};
    use proptest::prelude::*;

    /// The bits of `state` set the parts that can change.
    fn beat(host: u32, state: u8) -> Beat {
        let bit = |number: u8| u64::from((state >> number) & 1);
        let device = |number| DeviceBeat {
            device: host * 100 + number,
            incarnation: vec![7; 16],
            total: 16 << 40,
            live: bit(0) << 40,
            free: bit(1) << 40,
            load: (bit(2) == 0).then_some(DeviceLoad { reads: bit(3), ..DeviceLoad::default() }),
            ..DeviceBeat::default()
        };
        let facts = HostFacts {
            name: format!("host-{}.example.com", bit(4)),
            load: Some(HostLoad { memory_available: bit(5), ..HostLoad::default() }),
            ..HostFacts::default()
        };
        let (facts, stops) = ((bit(6) == 0).then_some(facts), bit(7) == 1);
        Beat { devices: (0..12).map(device).collect(), facts, stops, ..Beat::default() }
    }

    fn without_times(
        (mut hosts, mut devices): (Vec<HostHealth>, Vec<DeviceHealth>),
    ) -> (Vec<HostHealth>, Vec<DeviceHealth>) {
        hosts.iter_mut().for_each(|host| host.silent_ms = None);
        devices.iter_mut().for_each(|device| device.silent_ms = 0);
        (hosts, devices)
    }

    proptest! {
        #[test]
        fn a_caller_has_the_whole_report_whichever_member_answers(
            steps in proptest::collection::vec((0usize..2, 1u32..4, any::<u8>(), any::<bool>()), 0..40),
        ) {
            let (members, mut report) = ([Beats::default(), Beats::default()], Report::default());
            for (member, host, state, asks) in steps {
                let member = &members[member];
                member.heard(HostId(host.into()), beat(host, state));
                if asks {
                    report = report.apply(member.delta(report.cursor)).expect("the delta fits");
                    let restored = (report.hosts.clone(), report.devices.clone());
                    prop_assert_eq!(without_times(restored), without_times(member.report()));
                }
            }
        }
    }

    #[test]
    fn idle_devices_are_not_sent_again() {
        let member = Beats::default();
        let hear = |period_ms| {
            let mut beat = beat(1, 3);
            let load = Some(DeviceLoad { period_ms, ..DeviceLoad::default() });
            beat.devices.iter_mut().for_each(|device| device.load = load);
            member.heard(HostId(1), beat);
        };
        hear(500);
        let whole = member.delta(HealthCursor::default());
        hear(1000);
        let delta = member.delta(whole.cursor.expect("a cursor"));
        assert_eq!((whole.changes.len(), delta.changes.len(), delta.same_facts.len()), (12, 0, 1));
        assert!(delta.encoded_len() * 5 < whole.encoded_len());
        assert!(Report::default().apply(delta).is_none(), "a delta needs its base");
    }
}
