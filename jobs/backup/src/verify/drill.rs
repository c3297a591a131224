//! Replays every chain as a restore would, and checks the packs that only earlier times need.

use super::{READS_AT_ONCE, Verifier};
use crate::{BackupError, Catalog, Scratch};
use futures::StreamExt;
use holdfast_boxed::boxed;
use holdfast_core::ids::PackId;
use holdfast_meta_raft_archive::backup::{Chain, Name};
use holdfast_meta_raft_machine::{
    ask::BackupPackStates,
    backup::{PACKS_MAX, PackState},
    query,
};
use holdfast_meta_raft_server::MetaError;

impl Verifier<'_> {
    /// Returns why this host could not run the drill.
    #[boxed]
    pub(super) async fn drill(&mut self, catalog: &Catalog) -> Result<Option<String>, BackupError> {
        for (number, chain) in catalog.chains.iter().enumerate() {
            let is_continued = catalog.chains.get(number + 1).is_some_and(|next| next.contains(chain.end()));
            match self.drill_chain(chain, is_continued).await {
                Ok(()) => {}
                Err(BackupError::Scratch(obstacle)) => return Ok(Some(obstacle)),
                Err(BackupError::Meta(MetaError::Store(error))) => {
                    return Ok(Some(format!("the replay failed: {error}")));
                }
                Err(error) => self.lose(error, self.is_current(chain))?,
            }
        }
        Ok(None)
    }

    /// If the next chain continues this one, it checks the packs that are needed at this one's end.
    async fn drill_chain(&mut self, chain: &Chain, is_continued: bool) -> Result<(), BackupError> {
        let scratch = Scratch::below(&self.steps.scratch)?;
        scratch.check_room(std::slice::from_ref(chain))?;
        let replay = self.steps.repository.replay(chain, chain.end().index, &scratch.config()).await?;
        for page in replay.released.chunks(PACKS_MAX) {
            self.check_history_packs(page.to_vec()).await?;
        }
        if is_continued && replay.damage.is_none() {
            return Ok(());
        }
        let mut after = None;
        loop {
            let page = query::packs(replay.state.state(), None, after, PACKS_MAX)?;
            let Some((last, _)) = page.last() else { return replay.damage.map_or(Ok(()), Err) };
            after = Some(*last);
            let needed = page.iter().filter(|(_, pack)| pack.needs_backup());
            self.check_history_packs(needed.map(|(id, pack)| (*id, pack.bytes_without_parity())).collect())
                .await?;
        }
    }

    /// Those that the cluster still uses were checked before, and can be uploaded again.
    #[boxed]
    async fn check_history_packs(&mut self, mut needed: Vec<(PackId, u64)>) -> Result<(), BackupError> {
        let ids = needed.iter().map(|(id, _)| *id).collect();
        let mut states = self.steps.meta.ask(BackupPackStates { ids }).await?.into_iter();
        needed.retain(|_| {
            !matches!(states.next(), Some(PackState::Held | PackState::Queued | PackState::Shipped))
        });
        let (packs, read_all) = (&self.steps.repository.packs(), self.read_all);
        let checks = futures::stream::iter(needed).map(|(id, bytes)| async move {
            match read_all {
                true => packs.get(id).await.map(drop),
                false => {
                    packs.has(id, bytes).await?.then_some(()).ok_or(BackupError::Missing(Name::Pack(id)))
                }
            }
        });
        let mut checks = checks.buffer_unordered(READS_AT_ONCE);
        while let Some(checked) = checks.next().await {
            checked.or_else(|error| self.lose(error, false))?;
        }
        Ok(())
    }
}
