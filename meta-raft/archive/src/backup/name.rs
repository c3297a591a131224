//! The names of a backup's objects. Numbers are fixed-width hexadecimal, so names sort as their values do.

use holdfast_core::{history::LogPosition, ids::PackId};
use holdfast_meta_raft_machine::records::{BackupStream, Checkpoint, Generation};
use std::fmt;

pub const KEYS: &str = "keys/";
pub const GENERATIONS: &str = "generations/";
pub const CHECKPOINTS: &str = "checkpoints/";
pub const METADATA: &str = "metadata/";
pub const PACKS: &str = "packs/";
pub const FLOORS: &str = "floors/";
pub const HISTORY: &str = "history/";
const OFFERS: &str = "hand-overs/";
const WITHDRAWALS: &str = "withdrawals/";
pub const STANDBYS: &str = "standbys/";

/// Every object except packs, marks and standbys' reports has a second copy, with this before its name.
pub const COPIES: &str = "copies/";

/// A checkpoint's name has all that retention needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CheckpointName {
    pub generation: Generation,
    pub snapshot_index: u64,
    pub index: u64,
    pub clock_ms: u64,
}

impl CheckpointName {
    pub fn of(checkpoint: &Checkpoint) -> Self {
        Self {
            generation: checkpoint.generation,
            snapshot_index: checkpoint.snapshot.index,
            index: checkpoint.mark.index,
            clock_ms: checkpoint.mark.clock_ms,
        }
    }

    /// Whether both build on one snapshot.
    pub fn shares_snapshot(&self, other: &Self) -> bool {
        (self.generation, self.snapshot_index) == (other.generation, other.snapshot_index)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    /// The backup's key, wrapped for one recovery key.
    Keys(u64),
    /// The marker of a generation.
    Generation(Generation),
    Checkpoint(CheckpointName),
    /// A numbered piece of a snapshot or of the log.
    Piece(Generation, BackupStream, u64),
    Pack(PackId),
    /// The mark before which a generation's times have expired.
    Floor(Generation),
    /// The newest change that a generation has backed up, with its [branch](holdfast_core::history::Mark).
    Mark(Generation, LogPosition, u64),
    /// The site with this id may be handing over. Only its state can confirm that.
    Offer(u64),
    /// The hand-over with this id was cancelled.
    Withdrawal(u64),
    /// A standby's report.
    Standby(u64),
}

struct Directory(Generation);

impl fmt::Display for Directory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}-{:016x}", self.0.number, self.0.site)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Keys(id) => write!(f, "{KEYS}{id:016x}"),
            Self::Offer(site) => write!(f, "{OFFERS}{site:016x}"),
            Self::Withdrawal(id) => write!(f, "{WITHDRAWALS}{id:016x}"),
            Self::Standby(id) => write!(f, "{STANDBYS}{id:016x}"),
            Self::Generation(generation) => write!(f, "{GENERATIONS}{}", Directory(generation)),
            Self::Floor(generation) => write!(f, "{FLOORS}{}", Directory(generation)),
            Self::Mark(generation, LogPosition { term, index }, branch) => {
                write!(f, "{HISTORY}{}-{term:016x}-{index:016x}-{branch:016x}", Directory(generation))
            }
            Self::Checkpoint(CheckpointName { generation, snapshot_index, index, clock_ms }) => write!(
                f,
                "{CHECKPOINTS}{}/{snapshot_index:016x}-{index:016x}-{clock_ms:016x}",
                Directory(generation)
            ),
            Self::Piece(generation, BackupStream { began, random }, number) => {
                write!(f, "{METADATA}{}/{began:016x}-{random:016x}/{number:016x}", Directory(generation))
            }
            // A directory for each placement group keeps directories small.
            Self::Pack(id) => write!(f, "{PACKS}{}/{}", hex::encode(&id.0[..4]), hex::encode(&id.0[4..])),
        }
    }
}

impl Name {
    /// `None` for an object that is not the backup's.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, rest) = text.split_at(text.find('/')? + 1);
        let name = if kind == PACKS {
            Self::Pack(PackId::from_hex(&rest.replace('/', ""))?)
        } else {
            let numbers = rest.split(['/', '-']).map(|part| u64::from_str_radix(part, 16).ok());
            let numbers: Vec<u64> = numbers.collect::<Option<_>>()?;
            let generation = |number: u64, site| Some(Generation { number: number.try_into().ok()?, site });
            match (kind, &numbers[..]) {
                (KEYS, &[id]) => Self::Keys(id),
                (OFFERS, &[site]) => Self::Offer(site),
                (WITHDRAWALS, &[id]) => Self::Withdrawal(id),
                (STANDBYS, &[id]) => Self::Standby(id),
                (GENERATIONS, &[number, site]) => Self::Generation(generation(number, site)?),
                (FLOORS, &[number, site]) => Self::Floor(generation(number, site)?),
                (HISTORY, &[number, site, term, index, branch]) => {
                    Self::Mark(generation(number, site)?, LogPosition { term, index }, branch)
                }
                (CHECKPOINTS, &[number, site, snapshot_index, index, clock_ms]) => {
                    let generation = generation(number, site)?;
                    Self::Checkpoint(CheckpointName { generation, snapshot_index, index, clock_ms })
                }
                (METADATA, &[number, site, began, random, piece]) => {
                    Self::Piece(generation(number, site)?, BackupStream { began, random }, piece)
                }
                (_, _) => return None,
            }
        };
        (name.to_string() == text).then_some(name)
    }
}
