//! Notices from heartbeats that two instances of one host run at the same time.

use holdfast_proto::{Beat, Instance};
use std::time::{Duration, Instant};

/// Heartbeats of a host that has stopped can still be under way, so two starts must alternate for this long.
const OVERLAP: Duration = Duration::from_secs(3);

/// A longer pause between two changes of the sender ends an overlap.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// How long a second instance is reported after its last heartbeat. Every host assesses the health within that time.
const REPORTED: Duration = Duration::from_secs(45);

/// The senders of one host's heartbeats.
#[derive(Default)]
pub struct Instances {
    /// The last sender, and its uptime.
    last: Option<(Instance, u64)>,
    /// The first and the last change of the sender in the current overlap.
    overlap: Option<(Instant, Instant)>,
    younger: Option<(Instance, Instant)>,
}

impl Instances {
    pub fn heard(&mut self, beat: &Beat, now: Instant) {
        let sender = (Instance { start: beat.start, address: beat.address.clone() }, beat.uptime_ms);
        let before = self.last.replace(sender.clone());
        let Some(other) = before.filter(|(other, _)| other.start != beat.start) else { return };
        let since = self.overlap.filter(|(_, last)| now - *last < PAUSE_MAX).map_or(now, |(since, _)| since);
        self.overlap = Some((since, now));
        if now - since >= OVERLAP {
            self.younger = Some((if other.1 < sender.1 { other.0 } else { sender.0 }, now));
        }
    }

    /// The instance that started later, if there are two.
    pub fn duplicate(&self, now: Instant) -> Option<Instance> {
        self.younger.as_ref().filter(|(_, at)| now - *at < REPORTED).map(|(instance, _)| instance.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_starts_that_keep_alternating_are_two_instances() {
        let (began, mut instances) = (Instant::now(), Instances::default());
        let mut hear = |ms: u64, start: u64| {
            let (now, uptime_ms) = (began + Duration::from_millis(ms), ms + 100_000 / start);
            instances.heard(&Beat { start, uptime_ms, ..Beat::default() }, now);
            instances.duplicate(now).map(|instance| instance.start)
        };
        // A restart, whose heartbeats arrive mixed with delayed ones.
        for (ms, start) in
            [(0, 1), (500, 1), (9000, 2), (9001, 1), (9002, 2), (9003, 1), (9500, 2), (15_000, 2)]
        {
            assert_eq!(hear(ms, start), None, "at {ms} ms");
        }
        let found = (0..16).map(|turn| hear(20_000 + 250 * turn, 3 - turn % 2)).last();
        assert_eq!(found, Some(Some(3)));
        assert_eq!(hear(90_000, 2), None);
    }
}
