//! Translates the mapping, documents and queries for OpenSearch.

use crate::shared::{self, FORMAT, TIEBREAK, number_field_name, text_field_name};
use crate::{Document, NumberField, Order, Query};
use serde_json::{Value, json};

/// The key in the mapping's `_meta` that marks an index as Holdfast's, with its format.
pub const MARKER: &str = "holdfast_format";

/// BM25 without the document frequency, as [`Order::Relevance`] requires.
const SCORE_SCRIPT: &str = "double average = (field.sumTotalTermFreq + 1.0) / (field.docCount + 1.0); \
    return query.boost * 1.5 * doc.freq / (doc.freq + 0.3 + 0.9 * doc.length / average);";

pub fn index_definition(alias: &str) -> Value {
    let stored = json!({ "type": "text", "index": false, "store": true });
    let terms = json!({ "type": "text", "analyzer": "whitespace", "similarity": "without_idf" });
    let number = json!({ "type": "long" });
    json!({
        "aliases": { alias: {} },
        "settings": {
            "auto_expand_replicas": "0-1",
            "merge.policy.expunge_deletes_allowed": 0,
            "similarity": { "without_idf": { "type": "scripted", "script": { "source": SCORE_SCRIPT } } },
        },
        "mappings": {
            "_meta": { MARKER: FORMAT },
            "_source": { "enabled": false },
            "dynamic": "strict",
            "properties": {
                "record": stored, "text": stored,
                "keywords": { "type": "keyword", "doc_values": false },
                "name": terms, "name_grams": terms, "content": terms,
                "bytes": number, "modified": number, "saved": number, "taken": number, TIEBREAK: number,
            },
        },
    })
}

pub fn document(document: Document) -> Value {
    json!({
        "record": document.record,
        "text": document.text,
        "keywords": document.keywords,
        "name": shared::indexed_terms(document.name),
        "name_grams": shared::indexed_terms(document.name_grams),
        "content": shared::indexed_terms(document.content),
        "bytes": document.bytes,
        "modified": document.modified,
        "saved": document.saved,
        "taken": document.taken,
        TIEBREAK: shared::tiebreak(&document.id),
    })
}

pub fn sort(order: Order) -> Value {
    let descending = |field: &str| json!({ field: "desc" });
    match order {
        Order::Relevance => {
            ["_score", number_field_name(NumberField::Modified), TIEBREAK].map(descending).into()
        }
        Order::Descending(field) => [number_field_name(field), TIEBREAK].map(descending).into(),
        Order::Ascending(field) => json!([{ number_field_name(field): "asc" }, descending(TIEBREAK)]),
    }
}

pub fn query(wanted: &Query) -> Value {
    let nothing = || json!({ "match_none": {} });
    let each = |queries: &[Query]| queries.iter().map(query).collect::<Vec<_>>();
    match wanted {
        Query::Phrase(field, terms) => shared::phrase_terms(terms).map_or_else(
            nothing,
            |terms| json!({ "match_phrase": { text_field_name(*field): terms.join(" ") } }),
        ),
        Query::Prefix(field, prefix) => {
            json!({ "prefix": { text_field_name(*field): shared::query_term(prefix) } })
        }
        Query::Pattern(field, pattern) => {
            json!({ "regexp": { text_field_name(*field): { "value": pattern, "flags": "NONE" } } })
        }
        Query::Part(field, text) => query(&Query::Pattern(*field, format!(".*{text}.*"))),
        // The default keeps only the best terms, so the result would depend on other people's files.
        Query::Typo(field, term) => {
            json!({ "fuzzy": { text_field_name(*field): { "value": term, "fuzziness": 1, "rewrite": "constant_score" } } })
        }
        Query::Keywords(keywords) => json!({ "terms": { "keywords": keywords } }),
        Query::Range(field, range) => {
            json!({ "range": { number_field_name(*field): { "gte": range.start(), "lte": range.end() } } })
        }
        Query::Any(queries) if queries.is_empty() => nothing(),
        Query::Any(queries) => json!({ "bool": { "should": each(queries), "minimum_should_match": 1 } }),
        Query::AtLeast(count, queries) => {
            json!({ "bool": { "should": each(queries), "minimum_should_match": count } })
        }
        Query::All { must, should, filter, not } => {
            let mut filter = each(filter);
            if must.is_empty() && filter.is_empty() {
                filter.push(json!({ "match_all": {} }));
            }
            json!({ "bool": { "must": each(must), "should": each(should), "filter": filter, "must_not": each(not) } })
        }
        Query::Boost(inner, factor) => json!({ "bool": { "must": query(inner), "boost": factor } }),
    }
}
