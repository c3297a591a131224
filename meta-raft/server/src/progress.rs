//! Whether a member's log advances, judged by the work of its thread. Its host's heartbeats cannot show that.
//!
//! The thread keeps making linearizable reads. One finishes only if the member hears a leader and has applied all that is
//! committed. An idle member also syncs its log, so that a hung disk shows before the next write needs it.

use crate::reads::Reads;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};
use tokio::sync::oneshot;

/// A member without progress for this long does not count as a voter. Elections and slow syncs take far less.
const STALLED_AFTER: Duration = Duration::from_secs(10);

/// The pause between the reads, and between the syncs of an idle log.
const READ_EVERY: Duration = Duration::from_secs(1);
const SYNC_EVERY: Duration = Duration::from_secs(5);

/// The disk is slow if so many syncs in a row took this long, which is nearly an election timeout.
const SLOW_SYNCS: u32 = 5;
const SLOW_SYNC: Duration = Duration::from_millis(500);

/// When a member last did each kind of work.
#[derive(Debug, Clone, Copy)]
pub struct Progress {
    ran: Instant,
    caught_up: Instant,
    synced: Instant,
    slow_syncs: u32,
}

impl Default for Progress {
    fn default() -> Self {
        let now = Instant::now();
        Self { ran: now, caught_up: now, synced: now, slow_syncs: 0 }
    }
}

impl Progress {
    /// The thread is blocked.
    pub fn is_hung(&self) -> bool {
        self.ran.elapsed() > STALLED_AFTER
    }

    /// The member is hung, hears no leader, or cannot keep up with it.
    pub fn is_behind(&self) -> bool {
        self.caught_up.elapsed() > STALLED_AFTER
    }

    pub fn has_slow_disk(&self) -> bool {
        self.slow_syncs >= SLOW_SYNCS
    }
}

/// The thread's side of [`Progress`].
#[derive(Default)]
pub struct Probe {
    pub progress: Progress,
    read: Option<oneshot::Receiver<()>>,
    /// On the leader: when each voter last sent a Raft message, or this member began to lead.
    heard: BTreeMap<u64, Instant>,
}

impl Probe {
    /// Notes a turn of the thread, and starts the next read if it is due.
    pub fn turn(&mut self, now: Instant, reads: &mut Reads) {
        self.progress.ran = now;
        if self.read.take_if(|read| read.try_recv().is_ok()).is_some() {
            self.progress.caught_up = now;
        }
        if self.read.is_none() && now - self.progress.caught_up >= READ_EVERY {
            let (reader, read) = oneshot::channel();
            reads.add(reader);
            self.read = Some(read);
        }
    }

    pub fn heard(&mut self, member: u64) {
        self.heard.entry(member).and_modify(|at| *at = Instant::now());
    }

    /// Those of `followers` whose threads have stopped answering. Only a leader has followers.
    pub fn silent(&mut self, followers: &[u64], now: Instant) -> Vec<u64> {
        self.heard.retain(|id, _| followers.contains(id));
        followers
            .iter()
            .copied()
            .filter(|id| now - *self.heard.entry(*id).or_insert(now) > STALLED_AFTER)
            .collect()
    }

    pub fn is_sync_due(&self) -> bool {
        self.progress.synced.elapsed() >= SYNC_EVERY
    }

    /// Notes the end of a sync of the log.
    pub fn synced(&mut self, began: Instant) {
        let progress = &mut self.progress;
        progress.synced = Instant::now();
        let was_slow = progress.synced - began >= SLOW_SYNC;
        progress.slow_syncs = if was_slow { progress.slow_syncs.saturating_add(1) } else { 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_counts_silence_only_within_its_term() {
        let (mut probe, now) = (Probe::default(), Instant::now());
        assert!(probe.silent(&[2, 3], now - 2 * STALLED_AFTER).is_empty());
        probe.heard(2);
        assert_eq!(probe.silent(&[2, 3], now), [3]);
        assert!(probe.silent(&[], now).is_empty() && probe.silent(&[2, 3], now).is_empty());
    }
}
