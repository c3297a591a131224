//! Collects the changes of one commit to the index.

use super::{Result, damaged, extract::Outcome, has, matching};
use crate::{
    mode::Mode,
    node_states,
    record::{BucketState, Record, keyword},
};
use holdfast_core::ids::NodeId;
use holdfast_gateway_common::priority::spawn_background;
use holdfast_gateway_index::{Change, Engine, NumberField, Order, Query};
use holdfast_meta_raft_machine::node_state::NODES_MAX;
use holdfast_meta_raft_server::Meta;
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

/// A batch takes no further nodes once it rewrites this much text, or has this many. Both keep a commit near a second.
const TEXT_BYTES_MAX: usize = 8 << 20;
const DOCUMENTS_MAX: usize = 4000;

/// Where the text of a document comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Source {
    /// The committed document of this node. Only read if the record has text.
    Stored(NodeId),
    New(Arc<str>),
}

type Entry = (Record, Source);

pub(super) struct Batch {
    engine: Arc<dyn Engine>,
    /// `None` deletes.
    nodes: BTreeMap<NodeId, Option<Entry>>,
    text_bytes: usize,
    /// Applied after the nodes.
    sweeps: Vec<Change>,
    /// In effect only if all other changes are.
    pub last: Vec<Change>,
    /// Some text remains on the disk until the index is compacted.
    pub removes_text: bool,
}

/// For each of the content keys, a committed record whose extraction has a final result, if there is one.
pub(super) async fn settled(
    engine: &dyn Engine,
    mut keys: BTreeSet<String>,
) -> Result<HashMap<String, Record>> {
    let mut found = HashMap::new();
    // Many copies of one content can fill a page, so the remaining keys are asked for again.
    while !keys.is_empty() {
        let contents = Query::Keywords(keys.iter().map(|key| keyword::content(key)).collect());
        let query = matching(vec![contents, has(keyword::SETTLED)], Vec::new());
        let before = keys.len();
        let hits = engine.search(&query, Order::Descending(NumberField::Saved), 0, before).await?;
        for record in hits.iter().filter_map(|hit| Record::parse(&hit.record)) {
            if let Some(key) = record.content_key().and_then(|key| keys.take(key)) {
                found.insert(key, record);
            }
        }
        if keys.len() == before {
            break;
        }
    }
    Ok(found)
}

/// The entry that replaces `old`. It keeps the text, or takes that of a file with the same content.
fn successor(mut record: Record, old: Option<&Entry>, settled: &HashMap<String, Record>) -> Entry {
    let mut source = Source::Stored(record.node);
    if let Some(key) = record.content_key() {
        if let Some((old, old_source)) = old.filter(|(old, _)| old.content_key() == Some(key)) {
            (record.text, source) = (old.text.clone(), old_source.clone());
        } else if let Some(other) = settled.get(key) {
            (record.text, source) = (other.text.clone(), Source::Stored(other.node));
        }
    }
    (record, source)
}

/// The entry with the result of an extraction. `None` if the file has other content by now.
fn with_outcome((mut record, mut source): Entry, outcome: &Outcome, mode: Mode) -> Option<Entry> {
    let text = record.text.as_mut().filter(|text| text.key == outcome.key && !text.is_settled())?;
    (text.stage, text.state, text.timeouts) = (outcome.stage, outcome.state.clone(), outcome.timeouts);
    text.taken = outcome.taken.or(text.taken);
    if let Some(new) = &outcome.text {
        (text.bytes, source) = (new.len(), Source::New(new.clone()));
    }
    if !record.file.as_ref().is_some_and(|file| mode.covers_encryption(file.is_encrypted)) {
        record.text = None;
    }
    Some((record, source))
}

impl Batch {
    pub fn new(engine: Arc<dyn Engine>) -> Self {
        let (nodes, sweeps, last) = (BTreeMap::new(), Vec::new(), Vec::new());
        Self { engine, nodes, text_bytes: 0, sweeps, last, removes_text: false }
    }

    pub fn is_full(&self) -> bool {
        self.text_bytes >= TEXT_BYTES_MAX || self.nodes.len() + self.last.len() >= DOCUMENTS_MAX
    }

    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty() && self.sweeps.is_empty() && self.last.is_empty()
    }

    /// The entries of `nodes`, with the changes of this batch.
    async fn entries(&self, nodes: &[NodeId]) -> Result<Vec<Option<Entry>>> {
        let ids: Vec<String> = nodes.iter().map(|node| Record::id(*node)).collect();
        let records = self.engine.records(&ids).await?;
        let mut entries = Vec::new();
        for (node, stored) in nodes.iter().zip(records) {
            entries.push(match (self.nodes.get(node), stored) {
                (Some(entry), _) => entry.clone(),
                (None, Some(stored)) => {
                    Some((Record::parse(&stored).ok_or_else(|| damaged("a record"))?, Source::Stored(*node)))
                }
                (None, None) => None,
            });
        }
        Ok(entries)
    }

    fn replace(&mut self, node: NodeId, old: Option<&Entry>, new: Option<Entry>) {
        let (before, after) = (old.map(|(record, _)| record), new.as_ref().map(|(record, _)| record));
        if before == after {
            return;
        }
        self.removes_text |= before.is_some_and(|before| {
            before.text_bytes() > 0 && before.content_key() != after.and_then(Record::content_key)
        });
        self.text_bytes += after.map_or(0, Record::text_bytes);
        self.nodes.insert(node, new);
    }

    /// Brings the documents of a bucket's `nodes` up to date. Returns false if the batch filled up first. The call can then
    /// be repeated with the next batch, since documents that are up to date take no room.
    pub async fn refresh(&mut self, meta: &Meta, bucket: &BucketState, nodes: &[NodeId]) -> Result<bool> {
        for part in nodes.chunks(NODES_MAX) {
            let states = node_states(meta, part).await?;
            let olds = self.entries(part).await?;
            let (mut records, mut keys) = (Vec::new(), BTreeSet::new());
            for (state, old) in states.into_iter().zip(&olds) {
                // An S3 object whose key ends with a slash has no name, and is no file.
                let state =
                    state.filter(|state| state.bucket == bucket.bucket && !state.named.name.is_empty());
                let record = state.map(|state| Record::of(&state, bucket.mode, bucket.generation));
                let old_key = old.as_ref().and_then(|(old, _)| old.content_key());
                let key = record.as_ref().and_then(Record::content_key);
                keys.extend(key.filter(|key| Some(*key) != old_key).map(str::to_owned));
                records.push(record);
            }
            // Asked before the commit, so that a rename by copy and delete still finds the text.
            let settled = settled(self.engine.as_ref(), keys).await?;
            for ((node, record), old) in part.iter().zip(records).zip(&olds) {
                if self.is_full() {
                    return Ok(false);
                }
                // After a restore, the id can belong to a node of another bucket.
                let is_foreign = old.as_ref().is_some_and(|(old, _)| old.bucket != bucket.bucket);
                if record.is_some() || !is_foreign {
                    let new = record.map(|record| successor(record, old.as_ref(), &settled));
                    self.replace(*node, old.as_ref(), new);
                }
            }
        }
        Ok(true)
    }

    /// Stores the results of extractions. `mode_of` gives the current mode of a file's bucket.
    pub async fn store(
        &mut self,
        outcomes: &[Outcome],
        mode_of: &(dyn Fn(&Record) -> Mode + Sync),
    ) -> Result<()> {
        let mut targets = Vec::new();
        for outcome in outcomes {
            targets.extend(outcome.nodes.iter().map(|node| (*node, outcome)));
        }
        let nodes: Vec<NodeId> = targets.iter().map(|(node, _)| *node).collect();
        let olds = self.entries(&nodes).await?;
        for ((node, outcome), old) in targets.into_iter().zip(olds) {
            if let Some(old) = old
                && let Some(new) = with_outcome(old.clone(), outcome, mode_of(&old.0))
            {
                self.replace(node, Some(&old), Some(new));
            }
        }
        Ok(())
    }

    /// Deletes the documents that have the keyword `with`, except those that have `unless`.
    pub async fn sweep(&mut self, with: String, unless: Option<String>) -> Result<()> {
        let query = matching(vec![has(with.clone())], unless.clone().into_iter().collect());
        if self.engine.count(&query).await? > 0 {
            self.removes_text = true;
            self.sweeps.push(Change::DeleteAll { with, unless });
        }
        Ok(())
    }

    pub async fn commit(self) -> Result<()> {
        let Self { engine, nodes, sweeps, last, .. } = self;
        let mut wanted = BTreeSet::new();
        for (record, source) in nodes.values().flatten() {
            if let Source::Stored(node) = source
                && record.text_bytes() > 0
            {
                wanted.insert(Record::id(*node));
            }
        }
        let ids: Vec<String> = wanted.into_iter().collect();
        let texts = if ids.is_empty() { Vec::new() } else { engine.texts(&ids).await? };
        let stored: HashMap<String, Option<(String, String)>> = ids.into_iter().zip(texts).collect();
        let changes = spawn_background(move || changes_of(nodes, &stored)).await?;
        let mut changes = changes.ok_or_else(|| damaged("a stored text"))?;
        changes.extend(sweeps);
        Ok(engine.commit(changes, last).await?)
    }
}

/// `None` if a text is missing from `stored`.
fn changes_of(
    nodes: BTreeMap<NodeId, Option<Entry>>,
    stored: &HashMap<String, Option<(String, String)>>,
) -> Option<Vec<Change>> {
    let change = |(node, entry): (NodeId, Option<Entry>)| {
        let Some((record, source)) = entry else { return Some(Change::Delete(Record::id(node))) };
        let text = match source {
            _ if record.text_bytes() == 0 => String::new(),
            Source::New(text) => text.to_string(),
            Source::Stored(from) => stored.get(&Record::id(from))?.as_ref()?.1.clone(),
        };
        Some(Change::Put(Box::new(record.document(text))))
    };
    nodes.into_iter().map(change).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Stage, TextState, tests::file_state};
    use holdfast_gateway_convert::Refusal;

    fn waiting(node: u64, name: &str, content: u8) -> Record {
        Record::of(&file_state(node, name, content), Mode::Contents, 1)
    }

    fn entry(record: Record) -> Entry {
        successor(record, None, &HashMap::new())
    }

    fn outcome_for(record: &Record) -> Outcome {
        Outcome {
            key: record.content_key().expect("a key").to_owned(),
            nodes: vec![record.node],
            stage: Stage::Quick,
            state: TextState::Done,
            text: Some("hello".into()),
            error: None,
            timeouts: 0,
            taken: None,
        }
    }

    fn extracted(record: Record) -> Entry {
        let outcome = outcome_for(&record);
        with_outcome(entry(record), &outcome, Mode::Contents).expect("it is stored")
    }

    #[test]
    fn a_rename_or_a_copy_reuses_the_text_and_an_edit_does_not() {
        let old = extracted(waiting(20, "a.txt", 1));
        let renamed = successor(waiting(20, "b.txt", 1), Some(&old), &HashMap::new());
        assert_eq!((renamed.0.text_bytes(), &renamed.1), (5, &old.1));

        let settled = HashMap::from([(outcome_for(&old.0).key, old.0.clone())]);
        let copy = successor(waiting(21, "c.txt", 1), None, &settled);
        assert_eq!((copy.0.text_bytes(), copy.1), (5, Source::Stored(NodeId(20))));

        let turned_off = Record::of(&file_state(20, "a.txt", 1), Mode::Names, 2);
        for record in [waiting(20, "a.txt", 2), waiting(20, "a.pdf", 1), turned_off] {
            assert_eq!(successor(record.clone(), Some(&old), &settled).0, record);
        }
    }

    #[test]
    fn a_file_that_times_out_is_tried_three_times() {
        let mut record = waiting(20, "a.pdf", 1);
        let expected =
            [TextState::Postponed(1), TextState::Postponed(2), TextState::Refused(Refusal::TooSlow)];
        for (round, state) in (1..).zip(expected) {
            let timeouts = record.text.as_ref().unwrap().timeouts;
            let mut outcome = Outcome { text: None, timeouts, ..outcome_for(&record) };
            outcome.count_timeout(round);
            record = with_outcome(entry(record), &outcome, Mode::Contents).unwrap().0;
            assert_eq!(record.text.as_ref().unwrap().state, state);
        }
    }

    #[test]
    fn a_result_is_dropped_if_the_content_or_the_mode_has_changed() {
        let outcome = outcome_for(&waiting(20, "a.txt", 1));
        assert_eq!(with_outcome(entry(waiting(20, "a.txt", 2)), &outcome, Mode::Contents), None);
        let uncovered = with_outcome(entry(waiting(20, "a.txt", 1)), &outcome, Mode::Names);
        assert_eq!(uncovered.map(|(record, _)| record.text), Some(None));
    }
}
