//! The small queries that every object request makes, answered in batches.

use crate::{
    ask::{Ask, Deduplicates, Locate, LookAt, LookToRead, Question, SegmentOf},
    cached_view::CachedView,
};
use holdfast_core::{codec, kv::View};
use serde::{Deserialize, Serialize};

/// Lookups in one batch.
pub const BATCH_MAX: usize = 64;

/// A query about more chunks is sent alone, so that a batch is answered quickly.
const CHUNKS_MAX: usize = 32;

/// Once a batch's answers are this large, the remaining lookups are left out. The reply then always fits into a frame.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// A query that can be part of a batch. This is a wire format.
///
/// A batch is authorized as a whole, so only queries that every host may make belong here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Lookup {
    LookAt(LookAt),
    LookToRead(LookToRead),
    Deduplicates(Deduplicates),
    Locate(Locate),
    SegmentOf(SegmentOf),
}

impl Lookup {
    /// `None` if the query must be sent alone.
    pub fn of(ask: &Ask) -> Option<Self> {
        if let Ask::LookAt(query) = ask {
            Some(Self::LookAt(query.clone()))
        } else if let Ask::LookToRead(query) = ask {
            Some(Self::LookToRead(query.clone()))
        } else if let Ask::Deduplicates(query) = ask {
            (query.ids.len() <= CHUNKS_MAX).then(|| Self::Deduplicates(query.clone()))
        } else if let Ask::Locate(query) = ask {
            (query.ids.len() <= CHUNKS_MAX).then(|| Self::Locate(query.clone()))
        } else if let Ask::SegmentOf(query) = ask {
            Some(Self::SegmentOf(query.clone()))
        } else {
            None
        }
    }

    fn answer(&self, view: &dyn View) -> Option<Vec<u8>> {
        match self {
            Self::LookAt(query) => encoded_answer(query, view),
            Self::LookToRead(query) => encoded_answer(query, view),
            Self::Deduplicates(query) => encoded_answer(query, view),
            Self::Locate(query) => encoded_answer(query, view),
            Self::SegmentOf(query) => encoded_answer(query, view),
        }
    }
}

fn encoded_answer(query: &impl Question, view: &dyn View) -> Option<Vec<u8>> {
    query.answer(view).ok().map(|answer| codec::encode(&answer))
}

/// The encoded answers, in order. The caller repeats a lookup without an answer by itself, and so learns its error: one
/// damaged record does not fail the others.
pub fn answers(view: &dyn View, lookups: &[Lookup]) -> Vec<Option<Vec<u8>>> {
    let view = CachedView::new(view);
    let (mut answers, mut bytes) = (Vec::new(), 0);
    for (index, lookup) in lookups.iter().enumerate() {
        let answer = if index < BATCH_MAX && bytes < ANSWER_BYTES_MAX { lookup.answer(&view) } else { None };
        bytes += answer.as_ref().map_or(0, Vec::len);
        answers.push(answer);
    }
    answers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ask::HeaderNow, keys};
    use holdfast_core::{
        ids::{ChunkId, DomainId},
        kv::{Batch, Durability, MemStore, Store},
    };

    fn look_at(bucket: &str) -> Ask {
        LookAt { bucket: bucket.to_owned(), seen: None, key: None }.into()
    }

    fn deduplicates(chunks: usize) -> Ask {
        Deduplicates { domain: DomainId(1), ids: vec![ChunkId::of(b"chunk"); chunks] }.into()
    }

    #[test]
    fn a_batch_answers_like_single_queries_and_leaves_out_a_damaged_record() {
        let (store, mut damage) = (MemStore::default(), Batch::default());
        damage.put(keys::bucket_name("damaged"), vec![0xff]);
        store.write(&damage, Durability::Buffered).expect("memory takes writes");
        let asks = [deduplicates(2), look_at("damaged"), look_at("absent"), deduplicates(3)];
        let batch = answers(&store, &asks.each_ref().map(|ask| Lookup::of(ask).expect("a lookup")));
        assert_eq!(batch, asks.map(|ask| ask.answer(&store).ok()));
        assert_eq!(batch.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false, true, true]);
    }

    #[test]
    fn the_work_of_a_batch_is_bounded() {
        assert_eq!(Lookup::of(&deduplicates(CHUNKS_MAX + 1)), None);
        assert_eq!(Lookup::of(&Ask::from(HeaderNow {})), None);
        let lookups = vec![Lookup::of(&look_at("absent")).expect("a lookup"); BATCH_MAX + 1];
        assert_eq!(answers(&MemStore::default(), &lookups).iter().flatten().count(), BATCH_MAX);
    }
}
