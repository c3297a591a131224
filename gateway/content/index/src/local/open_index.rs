//! An open tantivy index, and the reads on it.

use super::cancel;
use super::directory::IndexDirectory;
use super::schema::{Fields, STORE_BLOCK_BYTES, constant};
use crate::shared::{self, TIEBREAK, number_field_name};
use crate::{Hit, IndexError, NumberField, Order, Query, Result};
use std::panic::{AssertUnwindSafe, catch_unwind};
use tantivy::collector::{Count, TopDocs};
use tantivy::error::DataCorruption;
use tantivy::query::Bm25StatisticsProvider;
use tantivy::schema::{Field, IndexRecordOption, Value};
use tantivy::{
    DocAddress, DocId, DocSet, Index, IndexReader, IndexSettings, ReloadPolicy, Score, Searcher,
    SegmentReader, TERMINATED, TantivyDocument, TantivyError, Term,
};

pub struct OpenIndex {
    pub directory: IndexDirectory,
    pub fields: Fields,
    pub index: Index,
    pub reader: IndexReader,
}

/// Gives every term the same document frequency, as [`Order::Relevance`] requires.
struct EqualFrequencies<'a>(&'a Searcher);

impl Bm25StatisticsProvider for EqualFrequencies<'_> {
    fn total_num_tokens(&self, field: Field) -> tantivy::Result<u64> {
        self.0.total_num_tokens(field)
    }

    fn total_num_docs(&self) -> tantivy::Result<u64> {
        self.0.total_num_docs()
    }

    fn doc_freq(&self, _term: &Term) -> tantivy::Result<u64> {
        Ok(self.total_num_docs()? / 2)
    }
}

/// Runs tantivy, and sorts its errors and panics into damage and outages.
fn guarded<T>(directory: &IndexDirectory, work: impl FnOnce() -> tantivy::Result<T>) -> Result<T> {
    let faults = &directory.faults;
    let outcome = catch_unwind(AssertUnwindSafe(work));
    if let Some(damage) = faults.damage() {
        return Err(damage);
    }
    match outcome {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(faults.take_outage().unwrap_or_else(|| {
            let is_outage = matches!(&error, TantivyError::SystemError(cause) if !cause.contains("panicked"))
                || matches!(&error, TantivyError::IoError(cause) if cause.raw_os_error().is_some());
            if is_outage {
                IndexError::Unavailable(error.to_string())
            } else {
                faults.set_damage(error.to_string())
            }
        })),
        Err(_panic) => {
            Err(faults.take_outage().unwrap_or_else(|| faults.set_damage("tantivy panicked".to_owned())))
        }
    }
}

impl OpenIndex {
    pub fn open(directory: &IndexDirectory) -> Result<Self> {
        guarded(directory, || {
            let (fields, index) = (Fields::new(), Index::open(directory.clone())?);
            if index.schema() != fields.schema {
                return Err(DataCorruption::comment_only("the index has another format").into());
            }
            // A cache would keep a long text for each segment.
            let builder =
                index.reader_builder().reload_policy(ReloadPolicy::Manual).doc_store_cache_num_blocks(0);
            Ok(Self { directory: directory.clone(), fields, reader: builder.try_into()?, index })
        })
    }

    pub fn create(directory: &IndexDirectory) -> Result<Self> {
        guarded(directory, || {
            directory.clear()?;
            let settings = IndexSettings {
                docstore_blocksize: STORE_BLOCK_BYTES,
                docstore_compress_dedicated_thread: false,
                ..IndexSettings::default()
            };
            Index::create(directory.clone(), Fields::new().schema, settings)
        })?;
        Self::open(directory)
    }

    /// Runs `work` unless the index is known to be damaged or is gone.
    pub fn run<T>(&self, work: impl FnOnce() -> tantivy::Result<T>) -> Result<T> {
        if let Some(damage) = self.directory.faults.damage() {
            return Err(damage);
        }
        guarded(&self.directory, || {
            self.directory.check_meta()?;
            work()
        })
    }

    pub fn search(
        &self,
        query: &Query,
        order: Order,
        skip: usize,
        limit: usize,
    ) -> tantivy::Result<Vec<Hit>> {
        let (skip, limit) = shared::window(skip, limit);
        if limit == 0 {
            return Ok(Vec::new());
        }
        let (query, field) = match order {
            Order::Relevance => (self.fields.query(query), NumberField::Modified),
            Order::Descending(field) | Order::Ascending(field) => {
                (constant(self.fields.query(query), 0.0), field)
            }
        };
        // The collector keeps the highest values, and a complement reverses their order.
        let complement = if matches!(order, Order::Ascending(_)) { !0 } else { 0 };
        let collector =
            TopDocs::with_limit(limit).and_offset(skip).tweak_score(move |segment: &SegmentReader| {
                let columns =
                    [number_field_name(field), TIEBREAK].map(|name| segment.fast_fields().i64(name).ok());
                move |doc: DocId, score: Score| {
                    cancel::checkpoint();
                    let [value, tiebreak] = columns.each_ref().map(|column| column.as_ref()?.first(doc));
                    (score, [value.map(|value| value ^ complement), tiebreak])
                }
            });
        let searcher = self.reader.searcher();
        let mut hits = Vec::new();
        let statistics = EqualFrequencies(&searcher);
        for (_, address) in searcher.search_with_statistics_provider(&query, &collector, &statistics)? {
            let document = searcher.doc(address)?;
            hits.push(Hit {
                id: stored(&document, self.fields.id)?,
                record: stored(&document, self.fields.record)?,
            });
        }
        Ok(hits)
    }

    pub fn count(&self, query: &Query) -> tantivy::Result<u64> {
        Ok(self.reader.searcher().search(&self.fields.query(query), &Count)? as u64)
    }

    pub fn records(&self, ids: &[String]) -> tantivy::Result<Vec<Option<String>>> {
        let searcher = self.reader.searcher();
        ids.iter()
            .map(|id| {
                find(&searcher, self.fields.id, id)?
                    .map(|found| stored(&found, self.fields.record))
                    .transpose()
            })
            .collect()
    }

    pub fn texts(&self, ids: &[String]) -> tantivy::Result<Vec<Option<(String, String)>>> {
        let searcher = self.reader.searcher();
        let read = |id: &String| {
            let Some(document) = find(&searcher, self.fields.id, id)? else { return Ok(None) };
            let mut text = stored(&document, self.fields.text)?;
            if let Some(tail) = find(&searcher, self.fields.tail_id, id)? {
                text.push_str(&stored(&tail, self.fields.text)?);
            }
            Ok(Some((stored(&document, self.fields.record)?, text)))
        };
        ids.iter().map(read).collect()
    }
}

fn find(searcher: &Searcher, field: Field, id: &str) -> tantivy::Result<Option<TantivyDocument>> {
    let term = Term::from_field_text(field, id);
    for (number, segment) in (0..).zip(searcher.segment_readers()) {
        let Some(mut postings) =
            segment.inverted_index(field)?.read_postings(&term, IndexRecordOption::Basic)?
        else {
            continue;
        };
        while postings.doc() != TERMINATED {
            if !segment.is_deleted(postings.doc()) {
                return searcher.doc(DocAddress::new(number, postings.doc())).map(Some);
            }
            postings.advance();
        }
    }
    Ok(None)
}

fn stored(document: &TantivyDocument, field: Field) -> tantivy::Result<String> {
    let value = document.get_first(field).and_then(|value| value.as_str());
    Ok(value.ok_or_else(|| DataCorruption::comment_only("a document lacks a field"))?.to_owned())
}
