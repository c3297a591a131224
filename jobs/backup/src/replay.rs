//! Rebuilds one partition's metadata from a snapshot and its log.

use crate::{BackupError, Repository, scratch::remove_dir};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use holdfast_boxed::boxed;
use holdfast_core::ids::PackId;
use holdfast_meta_raft_archive::{
    LoggedEntry, Piece,
    backup::{Chain, Name},
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION, backup,
    command::{Command, LogEntry, Request},
    query,
    records::Checkpoint,
};
use holdfast_meta_raft_server::{MetaConfig, Restore};
use tokio::task::spawn_blocking;

/// Pieces that are downloaded at the same time. Each takes a few megabytes.
const PIECES_AT_ONCE: usize = 16;

pub(crate) struct Replay {
    pub state: Restore,
    /// The time of the position that was reached, and the latest stamp up to it.
    pub time_ms: u64,
    pub latest_ms: u64,
    /// The damage that ended the replay early. The state is whole up to it.
    pub damage: Option<BackupError>,
    /// The packs that only earlier positions of the chain need, with their sizes.
    pub released: Vec<(PackId, u64)>,
    /// The packs that were registered, if the replay continues a state.
    pub registered: Option<Vec<PackId>>,
    first_index: u64,
    /// The last entry that was read. A state that is continued can be ahead of it.
    seen: u64,
}

fn inconsistent<T>(text: String) -> Result<T, BackupError> {
    Err(BackupError::Inconsistent(text))
}

fn newer_release<T>() -> Result<T, BackupError> {
    Err(BackupError::Refused("the backup was written by a newer release: upgrade this host".to_owned()))
}

impl Replay {
    fn new(state: Restore, time_ms: u64, first_index: u64) -> Self {
        let seen = state.applied();
        Self {
            state,
            time_ms,
            latest_ms: time_ms,
            damage: None,
            released: Vec::new(),
            registered: None,
            first_index,
            seen,
        }
    }

    fn apply(mut self, entries: &[LoggedEntry], last_index: u64) -> Result<Self, BackupError> {
        let new = self.seen + 1..=last_index;
        for LoggedEntry { index, term, data } in entries.iter().filter(|entry| new.contains(&entry.index)) {
            if !data.is_empty() {
                self.note(&LogEntry::from_bytes(data).or_else(|_| newer_release())?)?;
            }
            let follows = self.state.observed_entry(*index, *term, data, &mut |before, batch| {
                if *index > self.first_index {
                    self.released.extend(backup::released(before, batch)?);
                }
                Ok(())
            })?;
            if !follows {
                return inconsistent(format!("the log has a gap after entry {}", self.state.applied()));
            }
            self.seen = *index;
        }
        Ok(self)
    }

    fn note(&mut self, entry: &LogEntry) -> Result<(), BackupError> {
        for Request { command, .. } in &entry.requests {
            if matches!(command, Command::RaiseClusterVersion { version } if *version > CLUSTER_VERSION) {
                return newer_release();
            } else if let (Command::RegisterPack(pack), Some(registered)) = (command, &mut self.registered) {
                registered.push(pack.id);
            }
        }
        (self.time_ms, self.latest_ms) = (entry.stamp_ms, self.latest_ms.max(entry.stamp_ms));
        Ok(())
    }
}

impl Repository {
    pub(crate) fn pieces(&self, names: Vec<Name>) -> BoxStream<'_, Result<Piece, BackupError>> {
        futures::stream::iter(names).map(|name| self.read_piece(name)).buffered(PIECES_AT_ONCE).boxed()
    }

    async fn load_snapshot(&self, chain: &Chain, config: MetaConfig) -> Result<Restore, BackupError> {
        let mut state =
            spawn_blocking(move || remove_dir(&config.dir).map(|()| Restore::begin(&config))).await???;
        let mut pieces = self.pieces(chain.snapshot_pieces());
        while let Some(piece) = pieces.try_next().await? {
            let Piece::State(records) = piece else {
                return inconsistent("the snapshot has log entries".into());
            };
            state = spawn_blocking(move || state.records(records).map(|()| state)).await??;
        }
        let snapshot = chain.checkpoint.snapshot;
        if state.settle()? != snapshot.index {
            return inconsistent(format!("the snapshot does not end at entry {}", snapshot.index));
        }
        if query::header(state.state())?.is_some_and(|header| header.cluster_version > CLUSTER_VERSION) {
            return newer_release();
        }
        Ok(state)
    }

    /// Replays a chain up to `index`, or up to the first damage, in place of the contents of `config.dir`. It fails if no
    /// position of the chain can be reached.
    #[boxed]
    pub(crate) async fn replay(
        &self,
        chain: &Chain,
        index: u64,
        config: &MetaConfig,
    ) -> Result<Replay, BackupError> {
        let state = self.load_snapshot(chain, config.clone()).await?;
        self.play(Replay::new(state, chain.checkpoint.snapshot.time_ms, chain.first_index), chain, 0, index)
            .await
    }

    /// Takes a state that has the chain's entry `after` to the end of the chain. Any damage is an error.
    #[boxed]
    pub(crate) async fn continue_replay(
        &self,
        chain: &Chain,
        state: Restore,
        after: u64,
    ) -> Result<Replay, BackupError> {
        let (pieces, end) = (chain.log_pieces(), chain.end().index);
        // The names do not tell which piece has the next entry. It is usually one of the last.
        let (mut first, mut step) = (pieces.len(), 1);
        while first > 0 && after < end {
            (first, step) = (first.saturating_sub(step), 2 * step);
            let piece = self.read_piece(pieces[first].0).await?;
            if matches!(piece, Piece::Log(entries) if entries.first().is_some_and(|entry| entry.index <= after + 1))
            {
                break;
            }
        }
        let replay = Replay { seen: after, registered: Some(Vec::new()), ..Replay::new(state, 0, u64::MAX) };
        self.play(replay, chain, first, end).await
    }

    /// Applies the chain's log from its piece number `first` up to the entry `index`.
    async fn play(
        &self,
        mut replay: Replay,
        chain: &Chain,
        first: usize,
        index: u64,
    ) -> Result<Replay, BackupError> {
        let Checkpoint { mark, term, .. } = chain.checkpoint;
        replay.state.saw_term(term);
        let (names, last_indexes): (Vec<Name>, Vec<u64>) = chain.log_pieces().into_iter().skip(first).unzip();
        let mut pieces = self.pieces(names).zip(futures::stream::iter(last_indexes));
        while replay.seen < index {
            let applied = replay.seen;
            match pieces.next().await {
                Some((_, last_index)) if last_index <= applied => {}
                Some((Ok(Piece::Log(entries)), last_index)) => {
                    replay = spawn_blocking(move || replay.apply(&entries, last_index.min(index))).await??;
                }
                Some((Err(error), _)) if error.is_damage() && applied >= replay.first_index => {
                    return Ok(Replay { damage: Some(error), ..replay });
                }
                Some((Err(error), _)) => return Err(error),
                Some((Ok(_), _)) | None => {
                    return inconsistent(format!("the log ends after entry {applied}"));
                }
            }
        }
        if index == mark.index {
            if query::header(replay.state.state())?.unwrap_or_default().state_hash != mark.state_hash {
                return inconsistent(format!("the replay does not give the state that entry {index} had"));
            }
            replay.time_ms = mark.time_ms;
        }
        Ok(replay)
    }
}
