//! Merging: where little is written at a time, each object has a pack of its own. Many such packs become few full ones.

use super::Maintenance;
use holdfast_core::{
    ids::{DomainId, PackId},
    limits::{PACK_BYTES, PACK_CHUNKS_MAX},
};
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{ask::Packs, records::Pack};
use holdfast_storage_node_store::WriteClass;
use std::{
    collections::BTreeMap,
    sync::{MutexGuard, PoisonError},
};

/// Packs that are looked at together.
const PAGE: u32 = 4096;

/// Packs that one round looks at. At 2 PB on 50 hosts, hourly rounds reach each pack once a day.
const PACKS_PER_ROUND: usize = 500_000;

/// Small packs of one domain, whose chunks fit into one.
#[derive(Default)]
struct Gathered {
    packs: Vec<(PackId, Pack)>,
    bytes: u64,
    chunks: usize,
}

impl Gathered {
    fn has_room_for(&self, pack: &Pack) -> bool {
        self.bytes + pack.live <= PACK_BYTES as u64 && self.chunks + pack.entries as usize <= PACK_CHUNKS_MAX
    }

    fn add(&mut self, id: PackId, pack: Pack) {
        self.bytes += pack.live;
        self.chunks += pack.entries as usize;
        self.packs.push((id, pack));
    }
}

/// Less than half full. Only such packs are merged, and only into one that is not: no chunk is moved for this twice. A file
/// of 1 MiB that is alone in its pack lies on all k data disks, and after the merge on three or four.
fn is_small(bytes: u64, chunks: usize) -> bool {
    bytes < PACK_BYTES as u64 / 2 && chunks < PACK_CHUNKS_MAX / 4
}

/// The metadata's archive is found by the names of its packs: they stay what they are.
fn can_be_merged(pack: &Pack) -> bool {
    let is_archive = pack.domain == holdfast_meta_raft_archive::DOMAIN;
    !is_archive && pack.entries > 0 && pack.missing == 0 && is_small(pack.live, pack.entries as usize)
}

impl Maintenance {
    fn merge_cursor(&self) -> MutexGuard<'_, Option<PackId>> {
        self.merge_cursor.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) async fn merge_some(self) -> Result<(), EngineError> {
        let shared = self.engine.shared.clone();
        let mut gathered: BTreeMap<DomainId, Gathered> = BTreeMap::new();
        // The end of the table sets the cursor back to the start.
        let start = self.merge_cursor().take();
        let mut budget = PACKS_PER_ROUND;
        'groups: for pg in
            shared.placement.my_groups().into_iter().filter(|pg| Some(*pg) >= start.map(|pack| pack.pg()))
        {
            let mut after = start.filter(|pack| pack.pg() == pg);
            loop {
                *self.merge_cursor() = Some(after.unwrap_or(PackId::new(pg, [0; 12])));
                if budget == 0 {
                    break 'groups;
                }
                if !self.may_replace_packs().await? {
                    return Ok(());
                }
                let page = shared.meta.ask(Packs { pg: Some(pg), after, limit: PAGE }).await?;
                budget = budget.saturating_sub(page.len());
                let is_last = page.len() < PAGE as usize;
                after = page.last().map(|(id, _)| *id);
                let small: Vec<_> = page.into_iter().filter(|(_, pack)| can_be_merged(pack)).collect();
                for (id, pack) in self.without_held(small).await? {
                    let some = gathered.entry(pack.domain).or_default();
                    if !some.has_room_for(&pack) {
                        self.empty(std::mem::take(some).packs, WriteClass::Maintenance).await?;
                    }
                    some.add(id, pack);
                }
                if is_last {
                    *self.merge_cursor() = None;
                    break;
                }
            }
        }
        for rest in gathered.into_values().filter(|rest| !is_small(rest.bytes, rest.chunks)) {
            self.empty(rest.packs, WriteClass::Maintenance).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::{ids::Epoch, profile::Profile};

    #[test]
    fn packs_that_are_found_by_their_names_are_left_alone() {
        let pack = |domain: u64, missing: u32, live: u64| {
            let profile = Profile::new(4, 2).expect("a profile");
            let domain = DomainId(domain);
            Pack { domain, profile, epoch: Epoch(1), shard_len: 4096, missing, entries: 1, live, data: live }
        };
        assert!(can_be_merged(&pack(1, 0, 4000)));
        assert!(!can_be_merged(&pack(holdfast_meta_raft_archive::DOMAIN.0, 0, 4000)));
        assert!(!can_be_merged(&pack(1, 1, 4000)) && !can_be_merged(&pack(1, 0, PACK_BYTES as u64 / 2)));
    }
}
