//! Finds the terms that contain a text, without reading the whole dictionary.
//!
//! A segment's dictionary is cut into blocks. Each has a Bloom filter of the trigrams in its terms, which is built in
//! memory at the first search and takes about two bytes for each term.

use super::cancel;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use tantivy::query::{EnableScoring, Query, TermSetQuery, Weight};
use tantivy::schema::Field;
use tantivy::termdict::TermDictionary;
use tantivy::{Searcher, Term, index::SegmentId};

const BLOCK_TERMS: usize = 64;
const FILTER_WORDS: usize = 16;

#[derive(Debug)]
struct Block {
    first_term: Box<[u8]>,
    filter: [u64; FILTER_WORDS],
}

fn add_trigrams(filter: &mut [u64; FILTER_WORDS], text: &[u8]) {
    for trigram in text.windows(3) {
        let hash =
            u32::from_le_bytes([trigram[0], trigram[1], trigram[2], 0]).wrapping_mul(0x9e37_79b1) >> 16;
        filter[hash as usize / 64 % FILTER_WORDS] |= 1 << (hash % 64);
    }
}

fn blocks_of(dictionary: &TermDictionary) -> tantivy::Result<Arc<[Block]>> {
    let (mut blocks, mut terms, mut count) = (Vec::new(), dictionary.stream()?, 0_usize);
    while terms.advance() {
        if count.is_multiple_of(BLOCK_TERMS) {
            blocks.push(Block { first_term: terms.key().into(), filter: [0; FILTER_WORDS] });
        }
        add_trigrams(&mut blocks[count / BLOCK_TERMS].filter, terms.key());
        count += 1;
    }
    Ok(blocks.into())
}

type BlocksBySegment = HashMap<(SegmentId, Field), Arc<[Block]>>;

/// The blocks of the segments that were searched.
#[derive(Debug, Clone, Default)]
pub struct Summaries(Arc<Mutex<BlocksBySegment>>);

impl Summaries {
    /// The blocks of each segment, in order. The lock keeps concurrent searches from building the same ones.
    fn of(&self, searcher: &Searcher, field: Field) -> tantivy::Result<Vec<Arc<[Block]>>> {
        let (mut known, segments) = (super::lock(&self.0), searcher.segment_readers());
        known.retain(|(id, _), _| segments.iter().any(|segment| segment.segment_id() == *id));
        let mut all = Vec::new();
        for segment in segments {
            // Not inside a segment: its blocks would never be finished if each search gave up before their end.
            cancel::checkpoint();
            let key = (segment.segment_id(), field);
            let blocks = match known.get(&key) {
                Some(blocks) => blocks.clone(),
                None => blocks_of(segment.inverted_index(field)?.terms())?,
            };
            known.insert(key, blocks.clone());
            all.push(blocks);
        }
        Ok(all)
    }
}

#[derive(Debug, Clone)]
pub struct PartQuery {
    pub field: Field,
    pub text: String,
    pub summaries: Summaries,
}

impl PartQuery {
    fn terms(&self, searcher: &Searcher) -> tantivy::Result<BTreeSet<String>> {
        let (mut wanted, mut found) = ([0; FILTER_WORDS], BTreeSet::new());
        add_trigrams(&mut wanted, self.text.as_bytes());
        let may_have = |block: &&Block| block.filter.iter().zip(wanted).all(|(has, bits)| has & bits == bits);
        for (segment, blocks) in
            searcher.segment_readers().iter().zip(self.summaries.of(searcher, self.field)?)
        {
            let index = segment.inverted_index(self.field)?;
            for block in blocks.iter().filter(may_have) {
                cancel::checkpoint();
                let mut terms = index.terms().range().ge(&block.first_term).into_stream()?;
                for _ in 0..BLOCK_TERMS {
                    let Some((term, _)) = terms.next() else { break };
                    let term = str::from_utf8(term).ok().filter(|term| term.contains(&self.text));
                    found.extend(term.map(str::to_owned));
                }
            }
        }
        Ok(found)
    }
}

impl Query for PartQuery {
    fn weight(&self, scoring: EnableScoring<'_>) -> tantivy::Result<Box<dyn Weight>> {
        let terms = scoring.searcher().map(|searcher| self.terms(searcher)).transpose()?.unwrap_or_default();
        TermSetQuery::new(terms.iter().map(|term| Term::from_field_text(self.field, term))).weight(scoring)
    }
}
