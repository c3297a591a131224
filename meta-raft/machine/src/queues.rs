//! Reads the packs of some placement groups from the queues of repair and compaction, and skips all others.

use crate::keys::{self, Table};
use holdfast_core::{
    ids::{PackId, PgId},
    kv::{KvError, View, prefix_end},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, ops::ControlFlow};

/// This is a wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Queue {
    /// Packs with missing shards, the most endangered first.
    Degraded,
    /// Packs worth compacting, the emptiest first.
    Reclaimable,
}

/// Up to `limit` packs of `groups` after `after`, each with its rank in the queue.
///
/// # Errors
/// If the state cannot be read.
pub fn packs(
    view: &dyn View,
    queue: Queue,
    groups: &BTreeSet<PgId>,
    after: Option<(u8, PackId)>,
    limit: usize,
) -> Result<Vec<(u8, PackId)>, KvError> {
    let table = keys::table(match queue {
        Queue::Degraded => Table::Degraded,
        Queue::Reclaimable => Table::Reclaim,
    });
    let at = |rank: u8, rest: &[u8]| [&table[..], &[rank], rest].concat();
    let mut start = Some(after.map_or(table.clone(), |(rank, id)| at(rank, &[&id.0[..], &[0]].concat())));
    let mut found = Vec::new();
    while let Some(from) = start.take().filter(|_| found.len() < limit) {
        view.scan(&from, &prefix_end(&table), &mut |key, _| {
            let Some((rank, id)) = key.get(table.len()).copied().zip(keys::parse_ranked_pack(key)) else {
                return ControlFlow::Continue(());
            };
            match groups.range(id.pg()..).next() {
                Some(group) if *group == id.pg() => found.push((rank, id)),
                Some(group) => start = Some(at(rank, &group.0.to_be_bytes())),
                None => start = Some(prefix_end(&at(rank, &[]))),
            }
            if start.is_none() && found.len() < limit {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::kv::{Batch, Durability, MemStore, Store};
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn pages_hold_exactly_the_packs_of_the_groups(
            queued in proptest::collection::btree_set((0u8..4, 0u32..6, 0u8..5), 0..60),
            groups in proptest::collection::btree_set((0u32..7).prop_map(PgId), 0..4),
            limit in 1usize..5,
        ) {
            let queued: Vec<(u8, PackId)> =
                queued.into_iter().map(|(rank, group, n)| (rank, PackId::new(PgId(group), [n; 12]))).collect();
            let (store, mut batch) = (MemStore::default(), Batch::default());
            queued.iter().for_each(|(rank, id)| batch.put(keys::degraded(*rank, *id), Vec::new()));
            batch.put(keys::reclaim(0, PackId([0; 16])), Vec::new());
            store.write(&batch, Durability::Buffered).expect("memory writes");
            let mut read: Vec<(u8, PackId)> = Vec::new();
            loop {
                let page = packs(&store, Queue::Degraded, &groups, read.last().copied(), limit).expect("memory reads");
                read.extend(&page);
                if page.len() < limit {
                    break;
                }
            }
            prop_assert_eq!(read, queued.into_iter().filter(|(_, id)| groups.contains(&id.pg())).collect::<Vec<_>>());
        }
    }
}
