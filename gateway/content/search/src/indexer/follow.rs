//! One turn of one bucket: a step of its first pass, of its moved folders and of its journal.

use super::{Result, batch::Batch, damaged, has, matching};
use crate::{
    mode::{self, Mode},
    node_states,
    record::{BucketState, Mark, Record, Walk, keyword},
};
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_bucket::{Gateway, buckets::is_hidden};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_index::{Engine, NumberField, Order};
use holdfast_meta_raft_machine::{
    ask::{BucketById, JournalFrom, JournalHeads, JournalPage, NamesAfter},
    node_state::NodeState,
    records::{Change, JournalRecord},
};

/// Names or journal records in one step of bulk work, and in one that runs however busy the gateway is.
const BULK_STEP: u32 = 1000;
const FRESH_STEP: u32 = 100;

/// Moved folders that one turn checks.
const MOVES_PER_TURN: usize = 32;

/// Walks or moved folders that a state lists. Beyond that, one walk of the whole bucket replaces them.
const LISTED_MAX: usize = 2000;

pub(super) struct Turn<'a> {
    pub gateway: &'a Gateway,
    pub engine: &'a dyn Engine,
    pub batch: &'a mut Batch,
    pub is_bulk: bool,
}

fn mark_of(record: &JournalRecord) -> Mark {
    (record.index, record.node, record.version)
}

fn whole_bucket() -> Vec<Walk> {
    vec![Walk { folder: NodeId::ROOT, after: Vec::new() }]
}

/// The unread records of a page that begins just before the cursor. `None` if the journal has dropped some of them, went
/// back, or has diverged.
fn unread<'a>(state: &BucketState, page: &'a JournalPage) -> Option<&'a [(u64, JournalRecord)]> {
    let records = match page.records.split_first() {
        Some(((number, record), rest)) if *number < state.cursor => {
            state.mark.is_none_or(|mark| mark == mark_of(record)).then_some(rest)?
        }
        _ => page.records.as_slice(),
    };
    (records.first().map_or(page.next, |(number, _)| *number) == state.cursor).then_some(records)
}

/// Whether a record can change a node's document.
fn is_relevant(record: &JournalRecord) -> bool {
    // An aside that changes what a key names is followed by a record that says so.
    !record.change.is_aside() && record.change != Change::TouchDirectory
}

fn note_move(state: &mut BucketState, folder: NodeId) {
    if !state.is_complete {
        // A walk goes by path, so it misses a folder that moves behind its position.
        state.walks.retain(|walk| walk.folder != folder);
        state.walks.push(Walk { folder, after: Vec::new() });
    } else if !state.moved.contains(&folder) {
        state.moved.push(folder);
    }
    if state.walks.len() + state.moved.len() > LISTED_MAX {
        (state.walks, state.moved, state.is_complete) = (whole_bucket(), Vec::new(), false);
    }
}

impl Turn<'_> {
    fn step(&self) -> u32 {
        if self.is_bulk { BULK_STEP } else { FRESH_STEP }
    }

    /// Returns the bucket's new state, or `None` if it is not indexed, and the number of its unread journal records.
    /// A bucket has at most one turn in a batch.
    pub async fn take(
        &mut self,
        id: BucketId,
        old: Option<&BucketState>,
    ) -> Result<(Option<BucketState>, u64)> {
        let found = self.gateway.meta().ask(BucketById { id }).await?;
        let (created_ms, mode) = match found.filter(|(bucket, _)| !is_hidden(&bucket.name)) {
            Some((bucket, config)) => (bucket.created_ms, mode::of(&self.gateway.view(bucket, config))),
            None => (0, Mode::Unindexed),
        };
        if mode == Mode::Unindexed {
            if old.is_some() {
                self.batch.sweep(keyword::bucket(id), None).await?;
            }
            return Ok((None, 0));
        }
        if let Some(mut state) = old.filter(|old| (old.created_ms, old.mode) == (created_ms, mode)).cloned() {
            self.walk(&mut state).await?;
            self.follow_moves(&mut state).await?;
            if let Some(unread) = self.read_journal(&mut state).await? {
                // The journal is read after the last step of the walk, so no move that the walk missed is unknown.
                if !state.is_complete && state.walks.is_empty() && unread == 0 {
                    self.batch
                        .sweep(keyword::bucket(id), Some(keyword::generation(state.generation)))
                        .await?;
                    state.is_complete = true;
                }
                return Ok((Some(state), unread));
            }
            tracing::info!(bucket = %id, "the journal does not continue the search index: reading all names");
        }
        // The state is committed before any document, so that a crash leaves no documents of an unknown bucket.
        let generation = unix_ms().max(old.map_or(0, |old| old.generation + 1));
        let (cursor, mark) = self.journal_end(id).await?;
        let (walks, moved) = (whole_bucket(), Vec::new());
        let state = BucketState {
            bucket: id,
            created_ms,
            mode,
            generation,
            is_complete: false,
            cursor,
            mark,
            walks,
            moved,
        };
        Ok((Some(state), 0))
    }

    async fn journal_end(&self, bucket: BucketId) -> Result<(u64, Option<Mark>)> {
        let meta = self.gateway.meta();
        let end = meta.ask(JournalHeads { buckets: vec![bucket] }).await?.pop().flatten().unwrap_or(0);
        let Some(from) = end.checked_sub(1) else { return Ok((0, None)) };
        let page = meta.ask(JournalFrom { bucket, from, limit: 1 }).await?;
        Ok((
            end,
            page.records.first().filter(|(number, _)| *number == from).map(|(_, record)| mark_of(record)),
        ))
    }

    async fn state_of(&self, node: NodeId) -> Result<Option<NodeState>> {
        Ok(node_states(self.gateway.meta(), &[node]).await?.pop().flatten())
    }

    async fn walk(&mut self, state: &mut BucketState) -> Result<()> {
        let Some(Walk { folder, after }) = state.walks.last().cloned() else { return Ok(()) };
        // The first step is always taken, so that a small new space does not wait for bulk work.
        if !self.is_bulk && !after.is_empty() {
            return Ok(());
        }
        let base = match folder == NodeId::ROOT {
            true => Some(Vec::new()),
            false => self.state_of(folder).await?.map(|found| found.key),
        };
        let Some(base) = base else {
            state.walks.pop();
            return Ok(());
        };
        let (meta, base_bytes) = (self.gateway.meta(), base.len());
        let after = [base.as_slice(), after.as_slice()].concat();
        let page = meta.ask(NamesAfter { bucket: state.bucket, base, after, limit: self.step() }).await?;
        // The folder has moved between the two queries. The next turn finds its new path.
        if folder != NodeId::ROOT && page.base != Some(folder) {
            return Ok(());
        }
        let nodes: Vec<NodeId> = page.names.iter().map(|named| named.node).collect();
        if self.batch.refresh(meta, state, &nodes).await? {
            state.walks.pop();
            let after = page.after.map(|key| key.get(base_bytes..).unwrap_or_default().to_vec());
            state.walks.extend(after.map(|after| Walk { folder, after }));
        }
        Ok(())
    }

    /// Refreshes documents below moved folders that name another parent for the folder. A rename leaves none.
    async fn follow_moves(&mut self, state: &mut BucketState) -> Result<()> {
        for _ in 0..MOVES_PER_TURN {
            let Some(&folder) = state.moved.last() else { break };
            let placement =
                self.state_of(folder).await?.map(|now| keyword::placement(now.named.parent, folder));
            let below = vec![has(keyword::folder(folder)), has(keyword::bucket(state.bucket))];
            let query = matching(below, placement.into_iter().collect());
            let order = Order::Descending(NumberField::Saved);
            let hits = self.engine.search(&query, order, 0, self.step() as usize).await?;
            let nodes: Option<Vec<NodeId>> =
                hits.iter().map(|hit| Record::parse(&hit.record).map(|record| record.node)).collect();
            let nodes = nodes.ok_or_else(|| damaged("a record"))?;
            let is_refreshed = self.batch.refresh(self.gateway.meta(), state, &nodes).await?;
            if !is_refreshed || nodes.len() == self.step() as usize {
                break;
            }
            state.moved.pop();
        }
        Ok(())
    }

    /// Returns the number of records that remain unread, or `None` if the journal does not continue at the cursor.
    async fn read_journal(&mut self, state: &mut BucketState) -> Result<Option<u64>> {
        let (meta, from) = (self.gateway.meta(), state.cursor.saturating_sub(1));
        let page = meta.ask(JournalFrom { bucket: state.bucket, from, limit: self.step() + 1 }).await?;
        let Some(records) = unread(state, &page) else { return Ok(None) };
        let mut nodes: Vec<NodeId> =
            records.iter().filter(|(_, record)| is_relevant(record)).map(|(_, record)| record.node).collect();
        nodes.sort_unstable();
        nodes.dedup();
        if self.batch.refresh(meta, state, &nodes).await? {
            for (number, record) in records {
                if record.change == Change::Move && record.key.ends_with(b"/") {
                    note_move(state, record.node);
                }
                (state.cursor, state.mark) = (number + 1, Some(mark_of(record)));
            }
        }
        Ok(Some(page.next.saturating_sub(state.cursor)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::VersionId;

    fn record(index: u64) -> JournalRecord {
        JournalRecord {
            change: Change::Put,
            node: NodeId(7),
            version: VersionId(1),
            key: b"a".to_vec(),
            index,
        }
    }

    fn state() -> BucketState {
        BucketState {
            bucket: BucketId(1),
            created_ms: 0,
            mode: Mode::Names,
            generation: 1,
            is_complete: true,
            cursor: 5,
            mark: Some(mark_of(&record(104))),
            walks: Vec::new(),
            moved: Vec::new(),
        }
    }

    #[test]
    fn a_journal_that_does_not_continue_at_the_cursor_is_noticed() {
        for (case, records, next, expected) in [
            ("idle", vec![(4, 104)], 5, Some(0)),
            ("new records", vec![(4, 104), (5, 105), (6, 106)], 7, Some(2)),
            ("trimmed up to the cursor", vec![(5, 105)], 6, Some(1)),
            ("trimmed and idle", vec![], 5, Some(0)),
            ("trimmed beyond the cursor", vec![(6, 106)], 7, None),
            ("all trimmed", vec![], 9, None),
            ("went back", vec![], 3, None),
            ("diverged", vec![(4, 204), (5, 205)], 6, None),
        ] {
            let records = records.into_iter().map(|(number, index)| (number, record(index))).collect();
            let page = JournalPage { records, next };
            assert_eq!(unread(&state(), &page).map(<[_]>::len), expected, "{case}");
        }
    }

    #[test]
    fn a_folder_that_moves_during_the_first_pass_is_walked_and_the_lists_are_bounded() {
        let mut walking = BucketState { is_complete: false, ..state() };
        note_move(&mut walking, NodeId(10));
        assert_eq!(walking.walks, [Walk { folder: NodeId(10), after: Vec::new() }]);

        let mut complete = state();
        (0..LISTED_MAX as u64).for_each(|node| note_move(&mut complete, NodeId(node + 10)));
        assert_eq!((complete.moved.len(), complete.walks.len()), (LISTED_MAX, 0));
        note_move(&mut complete, NodeId(9));
        assert_eq!((complete.moved.len(), complete.walks, complete.is_complete), (0, whole_bucket(), false));
    }
}
