//! Decides when one leader takes a snapshot, and which checkpoints it may write.

use holdfast_meta_raft_machine::{
    backup::BackupState,
    records::{BackupPhase, BackupSnapshot, BackupStream, Checkpoint, Generation, LogMark, LogRun},
};

/// Marks that are remembered while packs lag. Beyond this, every second one is dropped.
const MARKS_MAX: usize = 4096;

/// A snapshot is due after this much log, or as much as the snapshot has if that is more.
const LOG_BYTES_MIN: u64 = 64 << 20;

/// A snapshot is due after this time, or half the retention if that is less.
const SNAPSHOT_EVERY_MS: u64 = 7 * 24 * 60 * 60 * 1000;

/// Each leader adds a run to every checkpoint of a snapshot.
const RUNS_MAX: usize = 64;

/// A stream is one directory on the target, and FAT32 holds about 21,000 such names in one.
const STREAM_PIECES: u64 = 8192;

/// A snapshot and the log after it.
#[derive(Debug, Clone)]
struct Chain {
    snapshot: BackupSnapshot,
    /// The runs of earlier leaders.
    earlier: Vec<LogRun>,
    first_piece: u64,
    log_bytes: u64,
}

/// The state of one leader while the backup is following.
#[derive(Debug, Clone)]
pub struct Tracker {
    generation: Generation,
    since: u64,
    term: u64,
    stream: BackupStream,
    /// The next piece of the stream, and the last entry before it.
    piece: u64,
    shipped: u64,
    /// The last entry of the next piece, once its upload has been tried.
    tried: Option<u64>,
    /// The chain of the newest checkpoint.
    current: Option<Chain>,
    /// A newer snapshot that no checkpoint has reached yet.
    next: Option<Chain>,
    /// The first piece after a snapshot that is being uploaded.
    uploading: Option<u64>,
    /// Marks that wait for packs.
    waiting: Vec<LogMark>,
    /// The newest mark whose packs are all shipped.
    ready: Option<LogMark>,
    /// The last entry of the newest checkpoint.
    written: u64,
    /// The wall clock of the newest mark.
    observed_ms: u64,
}

impl Tracker {
    /// Continues after the state's checkpoint if `resume` says that the log after it is there. `None` unless the backup is
    /// following.
    pub fn new(state: &BackupState, term: u64, random: u64, resume: bool) -> Option<Self> {
        let BackupPhase::Following { since } = state.backup.phase else { return None };
        let applied = state.header.applied_index;
        let last = state.progress.checkpoint.as_ref().filter(|last| resume && state.backup.continues(last));
        let shipped = last.map_or(applied, |last| last.mark.index);
        state.backup.is_claimed.then(|| Self {
            generation: state.backup.generation,
            since,
            term,
            stream: BackupStream { began: applied, random },
            piece: 0,
            shipped,
            current: last.map(|last| Chain {
                snapshot: last.snapshot,
                earlier: last.logs.iter().filter(|run| run.first_piece < run.end_piece).copied().collect(),
                first_piece: 0,
                log_bytes: last.log_bytes,
            }),
            next: None,
            tried: None,
            uploading: None,
            waiting: Vec::new(),
            ready: None,
            written: shipped,
            observed_ms: 0,
        })
    }

    /// Takes a linearizable read of the state that began at the wall clock `time_ms`. Returns false if the backup has
    /// changed, and this tracker must be dropped.
    #[must_use]
    pub fn observe(&mut self, state: &BackupState, time_ms: u64) -> bool {
        let (backup, header) = (&state.backup, &state.header);
        let following = BackupPhase::Following { since: self.since };
        if backup.phase != following || backup.generation != self.generation || !backup.is_claimed {
            return false;
        }
        let (index, clock_ms, state_hash) = (header.applied_index, header.clock_ms, header.state_hash);
        self.observed_ms = time_ms;
        self.waiting.push(LogMark { index, time_ms, clock_ms, state_hash });
        let passed =
            self.waiting.partition_point(|mark| state.oldest_queued.is_none_or(|oldest| mark.index < oldest));
        self.ready = self.waiting.drain(..passed).next_back().or(self.ready);
        if self.waiting.len() > MARKS_MAX {
            self.waiting = self.waiting.iter().step_by(2).copied().collect();
        }
        true
    }

    pub fn generation(&self) -> Generation {
        self.generation
    }

    /// The last log entry that is on the target.
    pub fn shipped(&self) -> u64 {
        self.shipped
    }

    /// The log after this entry is needed to continue, also by the next leader.
    pub fn needs_log_after(&self) -> u64 {
        self.written
    }

    /// The place of the next piece of the log.
    pub fn next_piece(&self) -> (BackupStream, u64) {
        (self.stream, self.piece)
    }

    /// Whether a new tracker should continue after the last checkpoint, in a new stream.
    pub fn is_stream_full(&self) -> bool {
        self.piece >= STREAM_PIECES && self.uploading.is_none() && self.next.is_none()
    }

    /// The last entry of the next piece, if the log has entries up to `available`. An upload that failed may still land,
    /// so each attempt must have the same entries.
    pub fn piece_end(&mut self, available: u64) -> u64 {
        *self.tried.get_or_insert(available)
    }

    /// The next piece, which ends with the entry `last`, is on the target.
    ///
    /// # Panics
    /// If `last` is not what [`Self::piece_end`] returned.
    pub fn piece_shipped(&mut self, last: u64, bytes: u64) {
        assert_eq!(self.tried, Some(last), "every upload of a piece has the same entries");
        (self.piece, self.shipped, self.tried) = (self.piece + 1, last, None);
        self.current.iter_mut().chain(&mut self.next).for_each(|chain| chain.log_bytes += bytes);
    }

    /// Whether to start a snapshot now. If so, report its end with [`Self::snapshot_ended`].
    pub fn start_snapshot(&mut self, clock_ms: u64, retention_ms: u64) -> bool {
        let is_old = |chain: &Chain| {
            chain.log_bytes > LOG_BYTES_MIN.max(chain.snapshot.bytes)
                || chain.earlier.len() >= RUNS_MAX
                || clock_ms > chain.snapshot.clock_ms + SNAPSHOT_EVERY_MS.min(retention_ms / 2)
        };
        let is_due =
            self.uploading.is_none() && self.next.is_none() && self.current.as_ref().is_none_or(is_old);
        if is_due {
            self.uploading = Some(self.piece);
        }
        is_due
    }

    /// The snapshot is on the target, or has failed.
    pub fn snapshot_ended(&mut self, snapshot: Option<BackupSnapshot>) {
        if let Some((first_piece, snapshot)) = self.uploading.take().zip(snapshot) {
            self.next = Some(Chain { snapshot, earlier: Vec::new(), first_piece, log_bytes: 0 });
        }
    }

    /// Whether a checkpoint would be the first of a snapshot, once the log is shipped.
    pub fn has_new_snapshot(&self) -> bool {
        self.next.as_ref().zip(self.ready).is_some_and(|(next, mark)| mark.index >= next.snapshot.index)
    }

    /// The last log entry that the next checkpoint needs on the target.
    pub fn ready_index(&self) -> Option<u64> {
        self.ready.map(|mark| mark.index)
    }

    /// The checkpoints that can be written now, in order. A new snapshot gets one after the old snapshot's last, so that no
    /// time lies between the two.
    pub fn checkpoints(&self) -> Vec<Checkpoint> {
        let Some(mark) = self.ready.filter(|mark| mark.index <= self.shipped) else { return Vec::new() };
        let reached =
            self.current.iter().chain(&self.next).filter(|chain| chain.snapshot.index <= mark.index);
        reached
            .map(|chain| {
                let (stream, first_piece) = (self.stream, chain.first_piece);
                let own = LogRun { stream, first_piece, end_piece: self.piece, last_index: mark.index };
                Checkpoint {
                    generation: self.generation,
                    snapshot: chain.snapshot,
                    logs: [&chain.earlier[..], &[own]].concat(),
                    log_bytes: chain.log_bytes,
                    mark,
                    term: self.term,
                    written_ms: self.observed_ms,
                }
            })
            .collect()
    }

    /// The last of [`Self::checkpoints`] is on the target and in the metadata.
    pub fn checkpoint_written(&mut self, checkpoint: &Checkpoint) {
        if let Some(next) = self.next.take_if(|next| next.snapshot == checkpoint.snapshot) {
            self.current = Some(next);
        }
        self.ready.take_if(|mark| *mark == checkpoint.mark);
        self.written = checkpoint.mark.index;
    }
}
