//! Reads this host's part of the queues of repair and compaction.

use super::Maintenance;
use holdfast_core::ids::PackId;
use holdfast_meta_raft_machine::{
    ask::{DegradedPacks, QueuedPacks, ReclaimablePacks},
    queues::Queue,
};
use holdfast_meta_raft_server::MetaError;

/// Packs worth compacting that a member of release 0.1.0 is asked for. It has no cursor for them.
const RECLAIMABLE_AT_ONCE: u32 = 16 << 10;

/// A pack's rank and id.
pub(super) type Cursor = (u8, PackId);

pub(super) struct QueuePage {
    pub packs: Vec<PackId>,
    /// Where the next page begins, if there is one.
    pub next: Option<Cursor>,
}

impl Maintenance {
    /// Up to `limit` packs of this host's groups after a cursor.
    pub(super) async fn queued(
        &self,
        queue: Queue,
        after: Option<Cursor>,
        limit: u32,
    ) -> Result<QueuePage, MetaError> {
        let (meta, groups) = (self.engine.meta(), self.engine.shared.placement.my_groups());
        let page = match (meta.ask(QueuedPacks { queue, groups: groups.clone(), after, limit }).await, queue)
        {
            // A member of release 0.1.0 answers with the packs of all groups.
            (Err(MetaError::Refused(_)), Queue::Degraded) => meta.ask(DegradedPacks { after, limit }).await?,
            (Err(MetaError::Refused(_)), Queue::Reclaimable) => {
                let all = meta.ask(ReclaimablePacks { limit: RECLAIMABLE_AT_ONCE }).await?;
                let packs = all.into_iter().filter(|pack| groups.contains(&pack.pg())).take(limit as usize);
                return Ok(QueuePage { packs: packs.collect(), next: None });
            }
            (page, _) => page?,
        };
        let next = page.last().copied().filter(|_| page.len() == limit as usize);
        let packs = page.into_iter().map(|(_, pack)| pack).filter(|pack| groups.contains(&pack.pg()));
        Ok(QueuePage { packs: packs.collect(), next })
    }
}
