//! Translates documents and queries for tantivy.
//!
//! tantivy compresses neighbouring documents in one block, so reading a record would also decompress long texts. A
//! document therefore stores only the head of its text, which fills the block. The rest is in a second document, the
//! tail, which begins a new block. A tail has its document's keywords, so that both are deleted together.

use super::cancel::Checked;
use super::part_query::{PartQuery, Summaries};
use crate::shared::{self, TIEBREAK, number_field_name, text_field_name};
use crate::{Change, Document, NumberField, Query, TextField};
use std::ops::Bound;
use tantivy::query::{
    AllQuery, BooleanQuery, BoostQuery, ConstScoreQuery, EmptyQuery, FuzzyTermQuery, Occur, PhraseQuery,
    RangeQuery, RegexQuery, TermQuery, TermSetQuery,
};
use tantivy::schema::{
    FAST, Field, INDEXED, IndexRecordOption, STORED, Schema, TextFieldIndexing, TextOptions,
};
use tantivy::{IndexWriter, TantivyDocument, Term};

/// The size at which a block of stored fields ends. Reading a record decompresses about twice as much at most.
pub const STORE_BLOCK_BYTES: usize = 4096;

type Translated = Box<dyn tantivy::query::Query>;

pub struct Fields {
    pub schema: Schema,
    pub id: Field,
    pub tail_id: Field,
    pub record: Field,
    pub text: Field,
    is_tail: Field,
    keywords: Field,
    name: Field,
    name_grams: Field,
    content: Field,
    bytes: Field,
    modified: Field,
    saved: Field,
    taken: Field,
    tiebreak: Field,
    summaries: Summaries,
}

impl Fields {
    pub fn new() -> Self {
        let indexed = |indexing| TextOptions::default().set_indexing_options(indexing);
        let exact = indexed(TextFieldIndexing::default().set_tokenizer("raw").set_fieldnorms(false));
        let terms = indexed(
            TextFieldIndexing::default()
                .set_tokenizer("whitespace")
                .set_index_option(IndexRecordOption::WithFreqsAndPositions),
        );
        let mut builder = Schema::builder();
        Self {
            id: builder.add_text_field("id", exact.clone().set_stored()),
            tail_id: builder.add_text_field("tail_id", exact.clone()),
            record: builder.add_text_field("record", STORED),
            text: builder.add_text_field("text", STORED),
            is_tail: builder.add_bool_field("is_tail", INDEXED),
            keywords: builder.add_text_field("keywords", exact),
            name: builder.add_text_field(text_field_name(TextField::Name), terms.clone()),
            name_grams: builder.add_text_field(text_field_name(TextField::NameGrams), terms.clone()),
            content: builder.add_text_field(text_field_name(TextField::Content), terms),
            bytes: builder.add_i64_field(number_field_name(NumberField::Bytes), FAST),
            modified: builder.add_i64_field(number_field_name(NumberField::Modified), FAST),
            saved: builder.add_i64_field(number_field_name(NumberField::Saved), FAST),
            taken: builder.add_i64_field(number_field_name(NumberField::Taken), FAST),
            tiebreak: builder.add_i64_field(TIEBREAK, FAST),
            summaries: Summaries::default(),
            schema: builder.build(),
        }
    }

    pub fn apply(&self, writer: &IndexWriter, change: Change) -> tantivy::Result<()> {
        match change {
            Change::Put(document) => {
                self.delete(writer, &document.id);
                self.add(writer, *document)?;
            }
            Change::Delete(id) => self.delete(writer, &id),
            Change::DeleteAll { with, unless } => {
                let mut clauses = vec![(Occur::Must, self.keyword(&with))];
                clauses.extend(unless.map(|keyword| (Occur::MustNot, self.keyword(&keyword))));
                writer.delete_query(Box::new(BooleanQuery::new(clauses)))?;
            }
        }
        Ok(())
    }

    fn delete(&self, writer: &IndexWriter, id: &str) {
        writer.delete_term(Term::from_field_text(self.id, id));
        writer.delete_term(Term::from_field_text(self.tail_id, id));
    }

    fn add(&self, writer: &IndexWriter, document: Document) -> tantivy::Result<()> {
        let (head, rest) = document.text.split_at(document.text.ceil_char_boundary(STORE_BLOCK_BYTES));
        // Tails have numbers too, because a column without gaps is faster.
        let mut main = TantivyDocument::new();
        for keyword in &document.keywords {
            main.add_text(self.keywords, keyword);
        }
        main.add_i64(self.bytes, document.bytes);
        main.add_i64(self.modified, document.modified);
        main.add_i64(self.saved, document.saved);
        main.add_i64(self.taken, document.taken);
        main.add_i64(self.tiebreak, shared::tiebreak(&document.id));
        let tail = (!rest.is_empty()).then(|| main.clone());

        main.add_text(self.id, &document.id);
        main.add_text(self.record, &document.record);
        main.add_text(self.text, head);
        main.add_text(self.name, shared::indexed_terms(document.name));
        main.add_text(self.name_grams, shared::indexed_terms(document.name_grams));
        main.add_text(self.content, shared::indexed_terms(document.content));
        writer.add_document(main)?;
        if let Some(mut tail) = tail {
            tail.add_text(self.tail_id, &document.id);
            tail.add_bool(self.is_tail, true);
            tail.add_text(self.text, rest);
            writer.add_document(tail)?;
        }
        Ok(())
    }

    /// The query for tantivy. It matches no tails.
    pub fn query(&self, query: &Query) -> Translated {
        let tails = TermQuery::new(Term::from_field_bool(self.is_tail, true), IndexRecordOption::Basic);
        Box::new(BooleanQuery::new(vec![
            (Occur::Must, self.translate(query)),
            (Occur::MustNot, Box::new(tails)),
        ]))
    }

    fn keyword(&self, keyword: &str) -> Translated {
        Box::new(TermQuery::new(Term::from_field_text(self.keywords, keyword), IndexRecordOption::Basic))
    }

    fn term(&self, field: TextField, text: &str) -> Term {
        let field = match field {
            TextField::Name => self.name,
            TextField::NameGrams => self.name_grams,
            TextField::Content => self.content,
        };
        Term::from_field_text(field, text)
    }

    fn translate(&self, query: &Query) -> Translated {
        match query {
            Query::Phrase(field, terms) => match shared::phrase_terms(terms).as_deref() {
                None => Box::new(EmptyQuery),
                Some([term]) => {
                    Box::new(TermQuery::new(self.term(*field, term), IndexRecordOption::WithFreqs))
                }
                Some(terms) => {
                    Box::new(PhraseQuery::new(terms.iter().map(|term| self.term(*field, term)).collect()))
                }
            },
            Query::Prefix(field, prefix) => {
                let first = self.term(*field, &shared::query_term(prefix));
                let mut end = first.clone();
                // UTF-8 never contains this byte.
                end.append_bytes(&[0xff]);
                constant(Box::new(RangeQuery::new(Bound::Included(first), Bound::Excluded(end))), 1.0)
            }
            Query::Pattern(field, pattern) => {
                match RegexQuery::from_pattern(pattern, self.term(*field, "").field()) {
                    Ok(query) => constant(Box::new(Checked(query)), 1.0),
                    Err(_) => Box::new(EmptyQuery),
                }
            }
            Query::Part(field, text) => {
                let (field, summaries) = (self.term(*field, "").field(), self.summaries.clone());
                constant(Box::new(PartQuery { field, text: text.clone(), summaries }), 1.0)
            }
            Query::Typo(field, term) => {
                constant(Box::new(Checked(FuzzyTermQuery::new(self.term(*field, term), 1, true))), 1.0)
            }
            Query::Keywords(keywords) => match keywords.as_slice() {
                [] => Box::new(EmptyQuery),
                [keyword] => constant(self.keyword(keyword), 1.0),
                keywords => {
                    let terms = keywords.iter().map(|keyword| Term::from_field_text(self.keywords, keyword));
                    constant(Box::new(TermSetQuery::new(terms)), 1.0)
                }
            },
            Query::Range(_, range) if range.is_empty() => Box::new(EmptyQuery),
            Query::Range(field, range) => {
                let field = match field {
                    NumberField::Bytes => self.bytes,
                    NumberField::Modified => self.modified,
                    NumberField::Saved => self.saved,
                    NumberField::Taken => self.taken,
                };
                let bound = |value: &i64| Bound::Included(Term::from_field_i64(field, *value));
                constant(Box::new(RangeQuery::new(bound(range.start()), bound(range.end()))), 1.0)
            }
            Query::Any(queries) => {
                Box::new(BooleanQuery::union(queries.iter().map(|query| self.translate(query)).collect()))
            }
            Query::AtLeast(count, queries) => {
                let clauses = queries.iter().map(|query| (Occur::Should, self.translate(query)));
                Box::new(BooleanQuery::with_minimum_required_clauses(clauses.collect(), *count))
            }
            Query::All { must, should, filter, not } => {
                let mut clauses = Vec::new();
                for (occur, queries) in [(Occur::Must, must), (Occur::Should, should), (Occur::MustNot, not)]
                {
                    clauses.extend(queries.iter().map(|query| (occur, self.translate(query))));
                }
                clauses
                    .extend(filter.iter().map(|query| (Occur::Must, constant(self.translate(query), 0.0))));
                if must.is_empty() && filter.is_empty() {
                    clauses.push((Occur::Must, constant(Box::new(AllQuery), 0.0)));
                }
                Box::new(BooleanQuery::with_minimum_required_clauses(clauses, 0))
            }
            Query::Boost(query, factor) => Box::new(BoostQuery::new(self.translate(query), *factor)),
        }
    }
}

pub fn constant(query: Translated, score: f32) -> Translated {
    Box::new(ConstScoreQuery::new(query, score))
}
