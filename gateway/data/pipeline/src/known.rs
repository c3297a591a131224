//! Which chunks need not be written once more.

use crate::engine::{EngineError, Shared};
use holdfast_boxed::boxed;
use holdfast_core::ids::{ChunkId, DomainId, PackId};
use holdfast_meta_raft_machine::{
    ask::{Deduplicates, Locate},
    command::{Command, Request},
    records::Pack,
};
use std::collections::BTreeMap;

impl Shared {
    /// Which chunks are there, and as durable as things are now as if they were written anew.
    ///
    /// What too many devices have that are away is written again: whoever brings it may have no other copy when they do not come
    /// back.
    ///
    /// # Errors
    /// Where the metadata does not answer.
    #[boxed]
    pub async fn know(&self, domain: DomainId, ids: Vec<ChunkId>) -> Result<Vec<bool>, EngineError> {
        let mut known = self.meta.ask(Deduplicates { domain, ids: ids.clone() }).await?;
        if !self.placement.lacks_devices() {
            return Ok(known);
        }
        let found = self.meta.ask(Locate { domain, ids }).await?;
        let mut weak = BTreeMap::new();
        for (known, found) in known.iter_mut().zip(found) {
            // Also what nothing refers to now: new bytes of the same name would not count beside it.
            let Some(found) = found.filter(|found| !found.pack.is_weak()) else { continue };
            let (id, pack) = (found.chunk.pack, found.pack);
            let away = self.away(id, &pack).await?;
            if (Pack { missing: pack.missing | away, ..pack }).is_weak() {
                *known = false;
                weak.insert(id, (id, pack.epoch, weakening(&pack, away)));
            }
        }
        // Who reaches too few devices to write is cut off, and knows nothing of them.
        let is_cut_off = !self.placement.has_able_group(domain.pool(), true);
        if !weak.is_empty() && !is_cut_off {
            tracing::warn!(
                packs = weak.len(),
                "upload duplicates data in packs with unavailable shards: storing a new copy instead of deduplicating"
            );
            // From then on the new bytes count, and not those that are away.
            let report = Command::ReportMissing { shards: weak.into_values().collect() };
            self.meta.request(Request::idempotent(report)).await?;
        }
        Ok(known)
    }

    /// As [`Shared::know`], for an upload that stores the chunks that it does not find.
    ///
    /// A hint that none is there is believed: if it is old, they are stored twice, as by two uploads at once. A hint that one is
    /// there is not, so nothing is left out on an old answer.
    #[boxed]
    pub(crate) async fn know_or_store(
        &self,
        domain: DomainId,
        ids: Vec<ChunkId>,
    ) -> Result<Vec<bool>, EngineError> {
        if !self.placement.lacks_devices() && self.meta.seem_new(domain, &ids).await {
            return Ok(vec![false; ids.len()]);
        }
        self.know(domain, ids).await
    }

    /// The shards of a pack whose devices are not there.
    async fn away(&self, id: PackId, pack: &Pack) -> Result<u32, EngineError> {
        let devices = self.placement.devices_of(id, pack.epoch).await?.unwrap_or_default();
        let away = devices.iter().enumerate();
        let away = away.filter(|(_, device)| self.placement.devices.get(**device).is_none());
        Ok(away.fold(0, |mask, (index, _)| mask | 1 << index))
    }
}

/// The shards to report so that a pack counts as weak, but not as lost: its devices may return, or the backup has it.
fn weakening(pack: &Pack, away: u32) -> u32 {
    let spare = pack.present().saturating_sub(pack.profile.data());
    let shards = (0..pack.profile.total()).map(|index| 1u32 << index);
    shards.filter(|shard| shard & away & !pack.missing != 0).take(spare).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::{ids::Epoch, profile::Profile};

    #[test]
    fn a_pack_on_unreachable_devices_becomes_weak_and_not_lost() {
        let profile = Profile::new(4, 2).expect("a profile");
        for missing in [0, 0b1, 0b10_0000] {
            let (domain, epoch) = (DomainId(1), Epoch(1));
            let mut pack =
                Pack { domain, profile, epoch, shard_len: 4096, missing, entries: 1, live: 1, data: 1 };
            pack.missing |= weakening(&pack, profile.mask());
            assert!(pack.is_weak() && !pack.is_lost(), "{missing:b}");
        }
    }
}
