//! Decides which buckets a lifecycle pass looks at: those that changed, and those in which a rule comes due.

use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::lifecycle::rules::Day;
use std::collections::BTreeMap;

/// Versions of one bucket that may be listed in each pass. A larger bucket skips passes, but is looked at once a day.
const VERSIONS_PER_PASS: u64 = 2000;

/// Days after which a bucket is looked at although nothing changed and nothing is due.
const QUIET_DAYS: u64 = 30;

/// What a look at a bucket found out about the next one.
#[derive(Debug, Clone, Copy)]
pub struct Outlook {
    /// The trusted time by which this look applies the rules.
    pub now_ms: u64,
    pace_ms: u64,
    /// Nothing is due up to this time, unless the bucket changes.
    quiet_until_ms: u64,
    versions: u64,
}

impl Outlook {
    /// Takes note of `versions` versions. `is_due` tells whether a rule applies to them at a given time.
    pub fn add(&mut self, versions: usize, is_due: impl Fn(u64) -> bool) {
        self.versions += versions as u64;
        if self.quiet_until_ms == self.now_ms || !is_due(self.quiet_until_ms) {
            return;
        }
        let (mut quiet, mut due) = (self.now_ms, self.quiet_until_ms);
        while due - quiet > self.pace_ms / 4 + 1 {
            let middle = quiet.midpoint(due);
            if is_due(middle) { due = middle } else { quiet = middle }
        }
        self.quiet_until_ms = quiet;
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Planned {
    /// The earliest time for the next look.
    not_before_ms: u64,
    due_ms: u64,
}

/// When each bucket is looked at next. It is kept in the leader's memory, so a new leader looks at all buckets once.
pub struct Schedule {
    day: Day,
    pace_ms: u64,
    buckets: BTreeMap<BucketId, Planned>,
}

impl Schedule {
    /// For passes that are `pace_ms` apart.
    pub fn new(day: Day, pace_ms: u64) -> Self {
        Self { day, pace_ms, buckets: BTreeMap::new() }
    }

    pub fn changed(&mut self, bucket: BucketId) {
        self.buckets.entry(bucket).or_default().due_ms = 0;
    }

    /// The bucket's rules may have changed, which does not wait.
    pub fn configured(&mut self, bucket: BucketId) {
        self.buckets.insert(bucket, Planned::default());
    }

    pub fn remove(&mut self, bucket: BucketId) {
        self.buckets.remove(&bucket);
    }

    pub fn due(&self, now_ms: u64) -> Vec<BucketId> {
        // A wait of more than a day means that the clock was set back.
        let is_due = |planned: &Planned| {
            planned.due_ms.max(planned.not_before_ms) <= now_ms || planned.not_before_ms > now_ms + self.day.0
        };
        self.buckets.iter().filter(|(_, planned)| is_due(planned)).map(|(bucket, _)| *bucket).collect()
    }

    /// The outlook of a look that begins now.
    pub fn outlook(&self, now_ms: u64) -> Outlook {
        Outlook {
            now_ms,
            pace_ms: self.pace_ms,
            quiet_until_ms: now_ms + QUIET_DAYS * self.day.0,
            versions: 0,
        }
    }

    /// A look at the whole bucket has ended.
    pub fn looked(&mut self, bucket: BucketId, outlook: Outlook) {
        let pause_ms = (outlook.versions / VERSIONS_PER_PASS * self.pace_ms)
            .min(self.day.0.saturating_sub(self.pace_ms));
        self.buckets.insert(
            bucket,
            Planned { not_before_ms: outlook.now_ms + pause_ms, due_ms: outlook.quiet_until_ms },
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;
    const BUCKET: BucketId = BucketId(1);

    /// The hour of the first pass after a look at hour 0.
    fn next_look(versions: usize, due_ms: u64, then: impl Fn(&mut Schedule)) -> Option<u64> {
        let mut schedule = Schedule::new(Day::REAL, HOUR);
        let mut outlook = schedule.outlook(0);
        outlook.add(versions, |at| at >= due_ms);
        outlook.add(1, |_| false);
        schedule.looked(BUCKET, outlook);
        then(&mut schedule);
        (1..1000).find(|hour| schedule.due(hour * HOUR) == [BUCKET])
    }

    #[test]
    fn a_bucket_is_looked_at_when_it_changes_or_a_rule_comes_due() {
        assert_eq!(next_look(10, u64::MAX, |_| {}), Some(24 * QUIET_DAYS));
        assert_eq!(next_look(10, 50 * HOUR, |_| {}), Some(50));
        assert_eq!(next_look(10, 0, |_| {}), Some(1), "what is held or locked is tried again");
        assert_eq!(next_look(10, u64::MAX, |schedule| schedule.changed(BUCKET)), Some(1));
        assert_eq!(next_look(10, 0, |schedule| schedule.remove(BUCKET)), None);
    }

    #[test]
    fn a_large_bucket_skips_passes_unless_its_rules_change() {
        assert_eq!(next_look(10_000, u64::MAX, |schedule| schedule.changed(BUCKET)), Some(5));
        assert_eq!(next_look(10_000_000, 0, |_| {}), Some(23));
        assert_eq!(next_look(10_000_000, 0, |schedule| schedule.configured(BUCKET)), Some(1));
    }
}
