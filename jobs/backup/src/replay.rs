//! Rebuilds one partition's metadata from a snapshot and its log.

use crate::{BackupError, Repository, scratch::remove_dir};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use holdfast_boxed::boxed;
use holdfast_core::ids::PackId;
use holdfast_meta_raft_archive::{
    LoggedEntry, Piece,
    backup::{Chain, Name},
};
use holdfast_meta_raft_machine::{backup, command::LogEntry, query, records::Checkpoint};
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
    first_index: u64,
}

fn inconsistent<T>(text: String) -> Result<T, BackupError> {
    Err(BackupError::Inconsistent(text))
}

impl Replay {
    fn apply(mut self, entries: &[LoggedEntry], last_index: u64) -> Result<Self, BackupError> {
        let new = self.state.applied() + 1..=last_index;
        for LoggedEntry { index, term, data } in entries.iter().filter(|entry| new.contains(&entry.index)) {
            let follows = self.state.observed_entry(*index, *term, data, &mut |before, batch| {
                if *index > self.first_index {
                    self.released.extend(backup::released(before, batch)?);
                }
                Ok(())
            })?;
            if !follows {
                return inconsistent(format!("the log has a gap after entry {}", self.state.applied()));
            }
            self.time_ms = LogEntry::from_bytes(data).map_or(self.time_ms, |entry| entry.stamp_ms);
            self.latest_ms = self.latest_ms.max(self.time_ms);
        }
        Ok(self)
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
        let Checkpoint { snapshot, term, .. } = chain.checkpoint;
        if state.settle()? != snapshot.index {
            return inconsistent(format!("the snapshot does not end at entry {}", snapshot.index));
        }
        state.saw_term(term);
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
        let Chain { checkpoint: Checkpoint { snapshot, mark, .. }, first_index, .. } = *chain;
        let (state, time_ms) = (self.load_snapshot(chain, config.clone()).await?, snapshot.time_ms);
        let mut replay =
            Replay { state, time_ms, latest_ms: time_ms, damage: None, released: Vec::new(), first_index };
        let (names, last_indexes): (Vec<Name>, Vec<u64>) = chain.log_pieces().into_iter().unzip();
        let mut pieces = self.pieces(names).zip(futures::stream::iter(last_indexes));
        while replay.state.applied() < index {
            let applied = replay.state.applied();
            match pieces.next().await {
                Some((_, last_index)) if last_index <= applied => {}
                Some((Ok(Piece::Log(entries)), last_index)) => {
                    replay = spawn_blocking(move || replay.apply(&entries, last_index.min(index))).await??;
                }
                Some((Err(error), _)) if error.is_damage() && applied >= first_index => {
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
