//! Recovery points. A point is a position in each partition's log, and times only label it.

use super::Name;
use holdfast_core::ids::PartitionId;
use holdfast_meta_raft_machine::records::{Checkpoint, Generation, LogMark};
use std::{collections::BTreeMap, fmt, str::FromStr};

/// The state of one partition after a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The generation's number.
    pub generation: u32,
    pub index: u64,
}

/// The text form lists `GENERATION:INDEX` for partition 0, 1 and so on, with `-` for one that is left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Point(pub BTreeMap<PartitionId, Position>);

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids = PartitionId::all().take_while(|id| Some(id) <= self.0.keys().next_back());
        let show =
            |id| self.0.get(&id).map_or("-".to_owned(), |at| format!("{}:{}", at.generation, at.index));
        f.write_str(&Vec::from_iter(ids.map(show)).join(","))
    }
}

impl FromStr for Point {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = |(number, part): (u64, &str)| {
            let (generation, index) = part.split_once(':')?;
            let position = Position { generation: generation.parse().ok()?, index: index.parse().ok()? };
            Some((PartitionId::new(number)?, position))
        };
        let parts =
            (0..).zip(text.split(',').map(str::trim)).filter(|(number, part)| *number == 0 || *part != "-");
        let positions: Option<_> = parts.map(parse).collect();
        positions.map(Self).ok_or("a recovery point has the form 1:345 or 1:345,1:220, as a drill prints it")
    }
}

/// A snapshot and the log after it. Every position from `first_index` to the checkpoint's mark can be restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chain {
    /// The snapshot's last checkpoint.
    pub checkpoint: Checkpoint,
    pub first_index: u64,
    pub first_ms: u64,
}

/// All that a partition's backup can restore, oldest first. The last chain ends at the recovery point.
pub fn chains(checkpoints: Vec<Checkpoint>, floors: &BTreeMap<Generation, LogMark>) -> Vec<Chain> {
    let chain = |checkpoint: Checkpoint| {
        let snapshot = checkpoint.snapshot;
        let floor = floors.get(&checkpoint.generation).filter(|floor| floor.index > snapshot.index);
        let (first_index, first_ms) =
            floor.map_or((snapshot.index, snapshot.time_ms), |floor| (floor.index, floor.time_ms));
        (first_index <= checkpoint.mark.index).then_some(Chain { checkpoint, first_index, first_ms })
    };
    let mut chains = Vec::from_iter(checkpoints.into_iter().filter_map(chain));
    chains.sort_by_key(|Chain { checkpoint, .. }| {
        (checkpoint.generation, checkpoint.mark.index, checkpoint.snapshot.index)
    });
    chains
}

/// The chain whose log takes a state furthest towards the recovery point, from the entry `index` of `generation`. Log indexes
/// mean nothing in another generation.
pub fn next_chain(chains: &[Chain], generation: Generation, index: u64) -> Option<&Chain> {
    let continues = |Chain { checkpoint, .. }: &&Chain| {
        checkpoint.generation == generation
            && (checkpoint.snapshot.index..=checkpoint.mark.index).contains(&index)
    };
    let newest = chains.last()?;
    let found = chains.iter().rfind(continues).filter(|_| newest.checkpoint.generation == generation)?;
    (found == newest || found.checkpoint.mark.index > index).then_some(found)
}

impl Chain {
    pub fn position(&self, index: u64) -> Position {
        Position { generation: self.checkpoint.generation.number, index }
    }

    pub fn end(&self) -> Position {
        self.position(self.checkpoint.mark.index)
    }

    pub fn contains(&self, position: Position) -> bool {
        (self.position(self.first_index)..=self.end()).contains(&position)
    }

    pub fn snapshot_pieces(&self) -> Vec<Name> {
        let Checkpoint { generation, snapshot, .. } = self.checkpoint;
        (0..snapshot.pieces).map(|number| Name::Piece(generation, snapshot.stream, number)).collect()
    }

    /// The log's pieces in order. Each has the index after which its entries do not belong to the chain.
    pub fn log_pieces(&self) -> Vec<(Name, u64)> {
        let mut pieces = Vec::new();
        for run in &self.checkpoint.logs {
            let piece =
                |number| (Name::Piece(self.checkpoint.generation, run.stream, number), run.last_index);
            pieces.extend((run.first_piece..run.end_piece).map(piece));
        }
        pieces
    }
}
