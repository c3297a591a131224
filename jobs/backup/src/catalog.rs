//! The one answer to what a partition's backup can restore. It comes from the target's contents alone.

use crate::{BackupError, Repository, error::unless_damaged};
use futures::StreamExt;
use holdfast_boxed::boxed;
use holdfast_meta_raft_archive::{
    Piece,
    backup::{Chain, CheckpointName, Name, Place, Search, chains},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
    time::{Duration, UNIX_EPOCH},
};

/// The end of the year 9999, after which a time cannot be printed.
const TIME_MAX_MS: u64 = 253_402_300_799_999;

/// A time as `--at` takes it. With milliseconds, so that it names the same checkpoint again.
pub fn show_time(unix_ms: u64) -> String {
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(unix_ms.min(TIME_MAX_MS))).to_string()
}

#[derive(Debug, Default)]
pub struct Catalog {
    /// See [`chains`].
    pub chains: Vec<Chain>,
    /// Damaged checkpoints that are newer than their snapshot's last readable one.
    pub damaged: Vec<CheckpointName>,
}

impl Catalog {
    /// The periods that can be restored, in the order of the log.
    pub fn periods(&self) -> String {
        let mut periods: Vec<(u64, &Chain)> = Vec::new();
        for chain in &self.chains {
            let continued = periods.pop_if(|(_, last)| last.contains(chain.position(chain.first_index)));
            periods.push((continued.map_or(chain.first_ms, |(from_ms, _)| from_ms), chain));
        }
        let show = |(from_ms, last): (u64, &Chain)| {
            let from = if from_ms == 0 { "its beginning".to_owned() } else { show_time(from_ms) };
            format!("{from} to {}", show_time(last.checkpoint.mark.time_ms))
        };
        Vec::from_iter(periods.into_iter().map(show)).join(", ")
    }

    /// The recovery point.
    ///
    /// # Errors
    /// If there is none.
    pub fn newest(&self) -> Result<Place, BackupError> {
        let cause = if self.damaged.is_empty() {
            "the backup has no checkpoint, so it cannot be restored: its first upload did not finish, or the objects below \
             checkpoints/ were deleted"
        } else {
            "all checkpoints of the backup are damaged, or were written by a newer release"
        };
        Place::end_of(&self.chains).ok_or_else(|| BackupError::NotOffered(cause.to_owned()))
    }
}

impl Repository {
    /// # Errors
    /// If the target fails.
    #[boxed]
    pub async fn catalog(&self) -> Result<Catalog, BackupError> {
        let (names, mut checkpoints, mut damaged) = (self.checkpoint_names().await?, Vec::new(), Vec::new());
        for chain in Vec::from_iter(names.chunk_by(CheckpointName::shares_snapshot)) {
            for name in chain.iter().rev() {
                match self.checkpoint(*name).await {
                    Ok(checkpoint) => {
                        checkpoints.push(checkpoint);
                        break;
                    }
                    // It has expired since the listing.
                    Err(BackupError::Missing(_)) => {}
                    Err(BackupError::Damaged(_)) => damaged.push(*name),
                    Err(error) => return Err(error),
                }
            }
        }
        let mut floors = BTreeMap::new();
        for generation in BTreeSet::from_iter(checkpoints.iter().map(|checkpoint| checkpoint.generation)) {
            floors.extend(self.floor(generation).await?.map(|floor| (generation, floor)));
        }
        Ok(Catalog { chains: chains(checkpoints, &floors), damaged })
    }

    /// The position that a time labels. It reads the log after that position.
    #[boxed]
    pub(crate) async fn locate(&self, catalog: &Catalog, at_ms: u64) -> Result<Place, BackupError> {
        let mut search = Search::new(&catalog.chains, at_ms);
        for (number, chain) in catalog.chains.iter().enumerate().rev() {
            if let ControlFlow::Break(place) = search.enter(number) {
                return Ok(place);
            }
            let (names, last_indexes): (Vec<Name>, Vec<u64>) = chain.log_pieces().into_iter().rev().unzip();
            let mut pieces = self.pieces(names);
            for last_index in last_indexes {
                if let Some(Some(Piece::Log(entries))) = unless_damaged(pieces.next().await.transpose())?
                    && let ControlFlow::Break(place) = search.piece(&entries, last_index)
                {
                    return Ok(place);
                }
            }
            if let ControlFlow::Break(place) = search.leave() {
                return Ok(place);
            }
        }
        search.finish().ok_or_else(|| {
            let (at, periods) = (show_time(at_ms), catalog.periods());
            BackupError::NotOffered(format!(
                "{at} is before the oldest time in the backup. Choose a time from {periods}"
            ))
        })
    }

    /// Why changes that the target received after the end of a chain cannot be restored, if there is a sign of such changes.
    #[boxed]
    pub(crate) async fn loss_after(
        &self,
        catalog: &Catalog,
        chain: usize,
    ) -> Result<Option<String>, BackupError> {
        let (last, next) = (&catalog.chains[chain], catalog.chains.get(chain + 1));
        let end = (last.checkpoint.generation, last.checkpoint.mark.index);
        let is_between = |name: &&CheckpointName| {
            (name.generation, name.index) > end
                && next.is_none_or(|next| **name < CheckpointName::of(&next.checkpoint))
        };
        if let Some(name) = catalog.damaged.iter().find(is_between) {
            return Ok(Some(BackupError::Damaged(Name::Checkpoint(*name)).to_string()));
        }
        for generation in self.generations().await? {
            if next.is_none()
                && generation > last.checkpoint.generation
                && self.is_authentic(generation).await?
                && self.has_metadata(generation).await?
            {
                return Ok(Some(format!(
                    "generation {} of the backup has metadata but no readable checkpoint: its first upload did not finish, or \
                     checkpoints were deleted",
                    generation.number
                )));
            }
        }
        Ok(None)
    }
}
