//! Who was heard of, and when: kept in memory by every member, and believed by the leader.

use crate::{health_delta::Stamps, instances::Instances};
use holdfast_core::ids::{DeviceId, HostId, PartitionId};
use holdfast_meta_raft_machine::ask::Topology;
use holdfast_proto::{
    Beat, DeviceBeat, DeviceExceptions, DeviceHealth, HealthCursor, HealthDelta, HostFacts, HostHealth,
    JobBytes, PartitionMember,
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// The time over which rates are averaged.
const AVERAGED: Duration = Duration::from_secs(10);

/// How long the list of exceptional devices is reused. Every host asks for it twice a second.
const EXCEPTIONS_KEPT: Duration = Duration::from_millis(100);

/// A host's clock is estimated from the heartbeats of one or two periods of this length.
const CLOCK_PERIOD: Duration = Duration::from_secs(10);

/// No heartbeat is delayed for longer, so an older one comes from a clock that was set back.
const DELAY_MAX_MS: u64 = 10 * 60_000;

/// A time that a host sent, and when it arrived.
#[derive(Clone, Copy)]
struct Reading {
    sent_ms: u64,
    at: Instant,
}

impl Reading {
    fn projected(self, now: Instant) -> u64 {
        self.sent_ms.saturating_add(now.saturating_duration_since(self.at).as_millis() as u64)
    }
}

/// An estimate of a host's wall clock that does not depend on this member's. A delay makes a clock look slow, so the
/// reading that projects to the latest time is the best.
#[derive(Clone, Copy)]
struct Clock {
    period_began: Instant,
    best: Reading,
    /// The best of the period before. It bridges a burst of delayed heartbeats.
    previous: Reading,
}

impl Clock {
    fn follow(before: Option<Self>, now: Instant, sent_ms: u64) -> Self {
        let best = Reading { sent_ms, at: now };
        match before {
            None => Self { period_began: now, best, previous: best },
            Some(old) if old.shows(now).saturating_sub(sent_ms) > DELAY_MAX_MS => {
                Self::follow(None, now, sent_ms)
            }
            Some(old) if now.saturating_duration_since(old.period_began) >= CLOCK_PERIOD => {
                Self { period_began: now, best, previous: old.best }
            }
            Some(old) if sent_ms >= old.best.projected(now) => Self { best, ..old },
            Some(old) => old,
        }
    }

    fn shows(self, now: Instant) -> u64 {
        self.best.projected(now).max(self.previous.projected(now))
    }
}

#[derive(Default)]
struct Table {
    exceptions: Option<(Instant, DeviceExceptions)>,
    hosts: BTreeMap<HostId, HostBeat>,
    devices: BTreeMap<DeviceId, (DeviceBeat, HostId, Instant)>,
    instances: BTreeMap<HostId, Instances>,
    stamps: Stamps,
}

/// What was heard of a host.
struct HostBeat {
    at: Instant,
    version: u32,
    /// Where other hosts reach it; hosts of the version before do not say.
    address: Option<String>,
    stopped: bool,
    uptime_ms: Option<u64>,
    meta_room: u32,
    facts: Option<HostFacts>,
    done: JobBytes,
    /// Bytes a second, over the last seconds.
    rates: [f64; 4],
    /// Older hosts send no time.
    clock: Option<Clock>,
}

fn numbers(done: &JobBytes) -> [u64; 4] {
    [done.rebuild, done.rebalance, done.scrub, done.compaction]
}

impl HostBeat {
    fn is_up(&self) -> bool {
        !self.stopped && self.at.elapsed() < crate::steward::UP
    }

    fn member(&self, partition: PartitionId) -> Option<&PartitionMember> {
        let facts = self.facts.as_ref().filter(|_| self.is_up())?;
        facts.partitions.iter().find(|member| member.partition == partition.number())
    }

    /// How fast the host works, given what it had done when it was last heard of.
    fn follow(before: Option<&Self>, now: Instant, beat: &Beat) -> Self {
        let done = beat.done.unwrap_or_default();
        let mut rates = [0.0; 4];
        if let Some(before) = before {
            let seconds = now.saturating_duration_since(before.at).as_secs_f64().max(0.001);
            let weight = (seconds / AVERAGED.as_secs_f64()).min(1.0);
            let (old, new) = (numbers(&before.done), numbers(&done));
            for (i, rate) in rates.iter_mut().enumerate() {
                // A process that began anew counts from nothing.
                let speed = new[i].saturating_sub(old[i]) as f64 / seconds;
                *rate = before.rates[i] * (1.0 - weight) + speed * weight;
            }
        }
        let address = Some(beat.address.clone()).filter(|address| !address.is_empty());
        let (meta_room, facts) = (beat.meta_room, beat.facts.clone());
        let clock = before.and_then(|before| before.clock);
        let clock = (beat.now_ms != 0).then(|| Clock::follow(clock, now, beat.now_ms));
        Self {
            at: now,
            version: beat.version,
            address,
            stopped: beat.stops,
            uptime_ms: (beat.start != 0).then_some(beat.uptime_ms),
            meta_room,
            facts,
            done,
            rates,
            clock,
        }
    }
}

/// The table. Cheap to clone.
#[derive(Clone)]
pub struct Beats {
    table: Arc<Mutex<Table>>,
    /// Nobody can have been heard of before.
    since: Instant,
}

impl Default for Beats {
    fn default() -> Self {
        Self { table: Arc::default(), since: Instant::now() }
    }
}

impl Beats {
    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A host says that it and its devices are alive.
    pub fn heard(&self, host: HostId, beat: Beat) {
        let now = Instant::now();
        let mut guard = self.table();
        let table = &mut *guard;
        table.instances.entry(host).or_default().heard(&beat, now);
        let before = table.hosts.get(&host);
        table.stamps.note_host(host.0, before.and_then(|before| before.facts.as_ref()), beat.facts.as_ref());
        let known = HostBeat::follow(before, now, &beat);
        table.hosts.insert(host, known);
        for beat in beat.devices {
            let id = DeviceId(beat.device);
            table.stamps.note_device(table.devices.get(&id).map(|(before, ..)| before), &beat);
            table.devices.insert(id, (beat, host, now));
        }
    }

    /// How long a device has been silent, as far as this member can know, and what it said last.
    pub fn device(&self, id: DeviceId) -> (Duration, Option<DeviceBeat>) {
        match self.table().devices.get(&id) {
            Some((beat, _, at)) => (at.elapsed(), Some(beat.clone())),
            None => (self.since.elapsed(), None),
        }
    }

    /// How long a host has been silent.
    pub fn host(&self, id: HostId) -> Duration {
        self.table().hosts.get(&id).map_or_else(|| self.since.elapsed(), |host| host.at.elapsed())
    }

    /// Whether a host sends heartbeats and has not announced a stop.
    pub(crate) fn is_up(&self, id: HostId) -> bool {
        self.table().hosts.get(&id).is_some_and(HostBeat::is_up)
    }

    /// The newest cluster version that a host said it understands.
    pub fn version(&self, id: HostId) -> Option<u32> {
        self.table().hosts.get(&id).map(|host| host.version)
    }

    /// What a host that is up says about its member of a partition.
    pub(crate) fn member(&self, host: HostId, partition: PartitionId) -> Option<PartitionMember> {
        self.table().hosts.get(&host)?.member(partition).cloned()
    }

    /// Whether a host is up and runs a member of the partition.
    pub fn runs(&self, host: HostId, partition: PartitionId) -> bool {
        self.member(host, partition).is_some_and(|member| !member.lost)
    }

    pub(crate) fn leader_of(&self, partition: PartitionId) -> Option<PartitionMember> {
        let table = self.table();
        table
            .hosts
            .values()
            .filter_map(|host| host.member(partition))
            .filter(|member| member.leads)
            .max_by_key(|member| member.term)
            .cloned()
    }

    /// Each host that is up, with each other one that is up and that it cannot connect to.
    pub(crate) fn unreachable(&self) -> Vec<(HostId, HostId)> {
        let table = self.table();
        let is_up = |id: &HostId| table.hosts.get(id).is_some_and(HostBeat::is_up);
        let reports =
            table.hosts.iter().filter_map(|(from, host)| Some((*from, &host.facts.as_ref()?.unreachable)));
        let pairs = reports.flat_map(|(from, others)| others.iter().map(move |to| (from, HostId(*to))));
        pairs.filter(|(from, to)| is_up(from) && is_up(to)).collect()
    }

    /// Where a host said that others reach it.
    pub fn address(&self, id: HostId) -> Option<String> {
        self.table().hosts.get(&id)?.address.clone()
    }

    /// What all hosts that are up do of each job, in bytes a second.
    pub fn rates(&self) -> JobBytes {
        let table = self.table();
        let up = table.hosts.values().filter(|host| host.at.elapsed() < AVERAGED);
        let sum = up.fold([0.0; 4], |sum, host| std::array::from_fn(|i| sum[i] + host.rates[i]));
        let [rebuild, rebalance, scrub, compaction] = sum.map(|rate| rate as u64);
        JobBytes { rebuild, rebalance, scrub, compaction }
    }

    /// See [`crate::conditions::exceptions`].
    pub fn exceptions(&self, topology: &Topology) -> DeviceExceptions {
        if let Some((_, known)) =
            self.table().exceptions.as_ref().filter(|(at, _)| at.elapsed() < EXCEPTIONS_KEPT)
        {
            return known.clone();
        }
        let (now, (hosts, devices)) = (Instant::now(), self.report());
        let found = crate::conditions::exceptions(topology, &hosts, &devices);
        self.table().exceptions = Some((now, found.clone()));
        found
    }

    /// All of it, for others.
    pub fn report(&self) -> (Vec<HostHealth>, Vec<DeviceHealth>) {
        self.table().report()
    }

    /// The same without what a caller at `since` already has.
    pub(crate) fn delta(&self, since: HealthCursor) -> HealthDelta {
        let table = self.table();
        let (hosts, devices) = table.report();
        table.stamps.delta(since, hosts, devices)
    }
}

impl Table {
    fn report(&self) -> (Vec<HostHealth>, Vec<DeviceHealth>) {
        let ms = |at: &Instant| at.elapsed().as_millis() as u64;
        let now = Instant::now();
        let hosts = self.hosts.iter().map(|(id, host)| HostHealth {
            host: id.0,
            silent_ms: Some(ms(&host.at)),
            stopped: host.stopped,
            uptime_ms: host.uptime_ms,
            version: host.version,
            meta_room: host.meta_room,
            facts: host.facts.clone(),
            clock_ms: host.clock.map_or(0, |clock| clock.shows(now)),
            duplicate: self.instances.get(id).and_then(|instances| instances.duplicate(now)),
        });
        let has_stopped = |host| self.hosts.get(host).is_some_and(|host| host.stopped);
        let devices = self.devices.values().map(|(beat, host, at)| DeviceHealth {
            beat: Some(beat.clone()),
            silent_ms: ms(at),
            stopped: has_stopped(host),
        });
        (hosts.collect(), devices.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_estimate_ignores_delays_and_follows_a_correction() {
        let start = Instant::now();
        let mut clock = None;
        // The second of arrival, the time that was sent, and the expected estimate.
        for (second, sent_s, expected_s) in [
            (0, 1000, 1000),
            (4, 1001, 1004),
            // A minute's heartbeats arrive at once.
            (64, 1002, 1064),
            (64, 1030, 1064),
            (65, 1065, 1065),
            // The clock is set back by 500 seconds.
            (75, 575, 1075),
            (85, 585, 585),
            (86, 2000, 2000),
            // A step back that no delay explains counts at once.
            (87, 1000, 1000),
        ] {
            let now = start + Duration::from_secs(second);
            let followed = Clock::follow(clock, now, sent_s * 1000);
            assert_eq!(followed.shows(now), expected_s * 1000, "at {second} s");
            clock = Some(followed);
        }
        let beats = Beats::default();
        beats.heard(HostId(1), Beat::default());
        assert_eq!(beats.report().0[0].clock_ms, 0, "an older host sends no time");
    }

    #[test]
    fn a_host_that_stops_is_not_taken_for_alive_until_it_is_back() {
        let beats = Beats::default();
        let device = DeviceBeat { device: 7, ..DeviceBeat::default() };
        let alive = Beat { devices: vec![device], ..Beat::default() };
        let told = |beats: &Beats| {
            let (hosts, devices) = beats.report();
            (hosts[0].stopped, devices[0].stopped)
        };
        beats.heard(HostId(1), alive.clone());
        assert_eq!(told(&beats), (false, false));
        beats.heard(HostId(1), Beat { stops: true, ..Beat::default() });
        assert_eq!(told(&beats), (true, true));
        assert!(!beats.is_up(HostId(1)));
        // It is not silent for longer than it is: its data is not made anew elsewhere because of a restart.
        assert!(beats.device(DeviceId(7)).0 < Duration::from_secs(60));
        beats.heard(HostId(1), alive);
        assert!(beats.is_up(HostId(1)));
        assert_eq!(told(&beats), (false, false));
    }
}
