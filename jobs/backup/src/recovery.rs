//! Rebuilds the metadata of a recovery point, as far as the target allows. The caller decides whether less will do.

use crate::{BackupError, Catalog, Repository, Scratch, standby};
use holdfast_boxed::boxed;
use holdfast_core::ids::PartitionId;
use holdfast_meta_raft_archive::backup::{Chain, Place, Point, Position};
use holdfast_meta_raft_machine::{partitions, time::AGREEMENT_MS};
use holdfast_meta_raft_server::{MetaConfig, Restore, partition_dir};
use std::path::Path;

/// What to restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wanted {
    /// The last checkpoint of each partition. No clock is involved.
    Newest,
    Time(u64),
    Point(Point),
}

/// Where the metadata is rebuilt.
#[derive(Clone, Copy)]
pub enum Workspace<'a> {
    /// The directory of a root, which is emptied first.
    Own(&'a MetaConfig),
    /// The same, starting from a copy of the state of the standby in this directory, where that works.
    Promoted(&'a MetaConfig, &'a Path),
    /// On a running server, whose disk must not fill.
    Shared(&'a Scratch),
}

/// Where a partition's rebuilt metadata came from.
pub struct Origin {
    pub id: PartitionId,
    pub repository: Repository,
    pub catalog: Catalog,
    pub place: Place,
    /// Why the position is earlier than the wanted one.
    pub shortfall: Option<String>,
    /// It includes changes with later stamps than its own time, so a clock was wrong.
    pub has_later_stamps: bool,
    pub is_from_standby: bool,
    /// When all its packs were found on the target, if that was recently and a listing would take long.
    pub packs_found_ms: Option<u64>,
}

/// One partition's rebuilt metadata.
pub struct Part {
    pub origin: Origin,
    pub state: Restore,
}

/// A partition of which nothing can be restored.
pub struct LostPart {
    pub id: PartitionId,
    pub cause: BackupError,
    pub buckets: Vec<String>,
}

/// The rebuilt metadata of all partitions.
pub struct Recovery {
    pub root: Part,
    pub others: Vec<Part>,
    pub lost: Vec<LostPart>,
}

impl Origin {
    pub fn chain(&self) -> &Chain {
        &self.catalog.chains[self.place.chain]
    }

    pub fn position(&self) -> Position {
        self.chain().position(self.place.index)
    }

    pub fn is_newest(&self) -> bool {
        self.catalog.chains.last().map(Chain::end) == Some(self.position())
    }
}

impl Part {
    /// # Errors
    /// If the target fails, or has no position at or before the wanted one that can be replayed.
    pub async fn root(
        repository: &Repository,
        wanted: &Wanted,
        workspace: Workspace<'_>,
    ) -> Result<Self, BackupError> {
        Self::rebuild(PartitionId::ROOT, repository.clone(), wanted, &workspace).await
    }

    /// The partition `id` of this root.
    pub(crate) async fn partition(
        &self,
        id: PartitionId,
        wanted: &Wanted,
        workspace: Workspace<'_>,
    ) -> Result<Self, BackupError> {
        let root = &self.origin;
        let nonce = partitions::all(self.state.state())?.get(&id).map_or(0, |record| record.nonce);
        let repository = root.repository.part(id, root.repository.key().for_partition(nonce));
        // A partition that is far ahead of the root could use encryption keys that the root lacks.
        let is_in_gap =
            matches!(wanted, Wanted::Time(_)) && root.position() == root.chain().end() && !root.is_newest();
        let wanted =
            if is_in_gap || root.shortfall.is_some() { &Wanted::Time(root.place.time_ms) } else { wanted };
        Self::rebuild(id, repository, wanted, &workspace).await
    }

    #[boxed]
    async fn rebuild(
        id: PartitionId,
        repository: Repository,
        wanted: &Wanted,
        workspace: &Workspace<'_>,
    ) -> Result<Self, BackupError> {
        let catalog = repository.catalog().await?;
        let mut config = match *workspace {
            Workspace::Own(config) | Workspace::Promoted(config, _) => config.clone(),
            Workspace::Shared(scratch) => scratch.check_room(&catalog.chains).map(|()| scratch.config())?,
        };
        if !id.is_root() {
            config.dir = partition_dir(&config.dir, id);
        }
        let (goal, mut shortfall) = find(id, &repository, &catalog, wanted).await?;
        if let Workspace::Promoted(_, standby) = *workspace
            && *wanted == Wanted::Newest
            && let Some((state, packs_found_ms)) =
                standby::promote(standby, id, &repository, &catalog, &config).await?
        {
            let origin = Origin {
                id,
                repository,
                catalog,
                place: goal,
                shortfall,
                has_later_stamps: false,
                is_from_standby: true,
                packs_found_ms,
            };
            return Ok(Self { origin, state });
        }
        let (position, mut damage) = (catalog.chains[goal.chain].position(goal.index), None);
        for (number, chain) in catalog.chains[..=goal.chain].iter().enumerate().rev() {
            let last = position.min(chain.end());
            if !chain.contains(last) {
                continue;
            }
            let replay = match repository.replay(chain, last.index, &config).await {
                Err(error) if error.is_damage() => {
                    damage.get_or_insert(error);
                    continue;
                }
                replay => replay?,
            };
            let mut place = Place { chain: number, index: replay.state.applied(), time_ms: replay.time_ms };
            if chain.position(place.index) != position {
                shortfall = damage.or(replay.damage).map(|error| error.to_string());
            } else if matches!(wanted, Wanted::Time(_)) {
                place.time_ms = goal.time_ms;
            }
            let has_later_stamps = replay.latest_ms > place.time_ms.saturating_add(AGREEMENT_MS);
            let origin = Origin {
                id,
                repository,
                catalog,
                place,
                shortfall,
                has_later_stamps,
                is_from_standby: false,
                packs_found_ms: None,
            };
            return Ok(Self { origin, state: replay.state });
        }
        Err(damage.expect("the wanted chain was tried"))
    }
}

/// The wanted position, or the last one before a loss with its cause.
async fn find(
    id: PartitionId,
    repository: &Repository,
    catalog: &Catalog,
    wanted: &Wanted,
) -> Result<(Place, Option<String>), BackupError> {
    let newest = catalog.newest()?;
    let (place, wants_more) = match wanted {
        Wanted::Newest => (newest, true),
        Wanted::Time(at_ms) => {
            let place = repository.locate(catalog, *at_ms).await?;
            (place, place.time_ms < *at_ms && place.index == catalog.chains[place.chain].end().index)
        }
        Wanted::Point(point) => {
            let found = point.0.get(&id).and_then(|position| {
                let chain = catalog.chains.iter().rposition(|chain| chain.contains(*position))?;
                Some(Place { chain, index: position.index, time_ms: 0 })
            });
            let unknown =
                || format!("the backup does not have the point {point}. It covers {}", catalog.periods());
            (found.ok_or_else(|| BackupError::NotOffered(unknown()))?, false)
        }
    };
    Ok((place, if wants_more { repository.loss_after(catalog, place.chain).await? } else { None }))
}

impl Recovery {
    /// Rebuilds the root, and each partition that it lists.
    ///
    /// # Errors
    /// If the target fails, or nothing of the root can be restored.
    #[boxed]
    pub async fn run(
        repository: &Repository,
        wanted: &Wanted,
        workspace: &Workspace<'_>,
    ) -> Result<Self, BackupError> {
        let root = Part::root(repository, wanted, *workspace).await?;
        let (mut others, mut lost) = (Vec::new(), Vec::new());
        for (id, record) in partitions::all(root.state.state())? {
            if id.is_root() || !record.is_ready() {
                continue;
            }
            match root.partition(id, wanted, *workspace).await {
                Ok(part) => others.push(part),
                Err(cause) if cause.is_damage() || matches!(cause, BackupError::NotOffered(_)) => {
                    lost.push(LostPart {
                        id,
                        cause,
                        buckets: partitions::routed_to(root.state.state(), id)?,
                    });
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Self { root, others, lost })
    }

    pub fn parts(&self) -> impl Iterator<Item = &Part> {
        std::iter::once(&self.root).chain(&self.others)
    }

    pub fn point(&self) -> Point {
        Point(self.parts().map(|part| (part.origin.id, part.origin.position())).collect())
    }

    /// Every change that was acknowledged before this time is restored.
    pub fn time_ms(&self) -> u64 {
        self.parts().map(|part| part.origin.place.time_ms).filter(|time_ms| *time_ms > 0).min().unwrap_or(0)
    }
}
