//! Two search engines behind one interface: tantivy in this process, and OpenSearch.
//!
//! The engines know nothing of files or languages. Callers split text into terms themselves, so that both engines find
//! the same documents.

mod local;
mod opensearch;
mod shared;

pub use local::{LocalEngine, remove_local_index};
pub use opensearch::{OpenSearchEngine, OpenSearchSettings};

use async_trait::async_trait;
use std::ops::RangeInclusive;
use thiserror::Error;

/// Bytes of one term or keyword. Callers must not pass longer ones.
pub const TERM_BYTES_MAX: usize = 128;

/// The most hits that a search can skip and return together. It is OpenSearch's default limit.
pub const WINDOW_MAX: usize = 10_000;

#[derive(Debug, Error)]
pub enum IndexError {
    /// The index is missing, has another format, or cannot be read. [`Engine::reset`] makes it usable again.
    #[error("the search index is damaged: {0}")]
    Damaged(String),
    /// The disk is full, or the engine does not answer. Changes since the last commit may be lost.
    #[error("the search index is unavailable: {0}")]
    Unavailable(String),
}

pub type Result<T> = std::result::Result<T, IndexError>;

/// A field of terms in order, which queries can match as phrases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextField {
    Name,
    /// Overlapping pieces of the name, for matches inside a word.
    NameGrams,
    Content,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NumberField {
    Bytes,
    Modified,
    /// When the server stored the file.
    Saved,
    /// A photo's position in the order of the dates taken.
    Taken,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Document {
    pub id: String,
    /// Returned as it is, and not searched.
    pub record: String,
    /// Returned by [`Engine::texts`], and not searched.
    pub text: String,
    /// Exact values to filter by.
    pub keywords: Vec<String>,
    /// These three hold terms with one space between them.
    pub name: String,
    pub name_grams: String,
    pub content: String,
    pub bytes: i64,
    pub modified: i64,
    pub saved: i64,
    pub taken: i64,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Query {
    /// The terms follow each other. There is at least one.
    Phrase(TextField, Vec<String>),
    /// A term begins with this text. All matches score the same.
    Prefix(TextField, String),
    /// A whole term matches this regular expression of letters, digits, `.`, `[a-z]` and `{m,n}`. All matches score the same.
    Pattern(TextField, String),
    /// A term contains this text of letters. All matches score the same.
    Part(TextField, String),
    /// A term differs by at most one added, missing or replaced letter, or by two swapped neighbours. All matches score the same.
    Typo(TextField, String),
    /// The document has at least one of the keywords. An empty list matches nothing.
    Keywords(Vec<String>),
    Range(NumberField, RangeInclusive<i64>),
    /// At least one matches. The scores are added. An empty list matches nothing.
    Any(Vec<Query>),
    /// At least this many match, which is from one to all of them. The scores are added.
    AtLeast(usize, Vec<Query>),
    /// All of `must` and `filter` match, and none of `not`. Only `must` and `should` add to the score. Without `must` and
    /// `filter`, every document matches that `not` leaves.
    All {
        must: Vec<Query>,
        should: Vec<Query>,
        filter: Vec<Query>,
        not: Vec<Query>,
    },
    Boost(Box<Query>, f32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// The best score first. Among equal scores, the latest `modified` first.
    ///
    /// A score ignores how many documents have a term. Otherwise the order of a user's own files would tell whether a
    /// word occurs in the files of others.
    Relevance,
    /// The highest value first.
    Descending(NumberField),
    Ascending(NumberField),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hit {
    pub id: String,
    pub record: String,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// Adds the document, or replaces the one with its id.
    Put(Box<Document>),
    Delete(String),
    /// Deletes the documents that have the first keyword, except those that also have the second.
    DeleteAll {
        with: String,
        unless: Option<String>,
    },
}

/// One index. Only one task at a time may call the methods that change it. Dropping the future of a search ends its work.
#[async_trait]
pub trait Engine: Send + Sync {
    /// Applies the changes in order. When it returns, they are durable and all reads see them. After a failure or a
    /// crash, the changes in `last` are in effect only if all of `changes` are.
    async fn commit(&self, changes: Vec<Change>, last: Vec<Change>) -> Result<()>;

    /// Removes everything, and creates an empty index of the current format.
    async fn reset(&self) -> Result<()>;

    /// Removes the remains of deleted and replaced documents from the disk.
    async fn compact(&self) -> Result<()>;

    /// Reads the whole index, to find damage that no query has met.
    async fn verify(&self) -> Result<()>;

    /// The order is the same for the same query while the index does not change.
    async fn search(&self, query: &Query, order: Order, skip: usize, limit: usize) -> Result<Vec<Hit>>;

    async fn count(&self, query: &Query) -> Result<u64>;

    /// The records of these ids, in order.
    async fn records(&self, ids: &[String]) -> Result<Vec<Option<String>>>;

    /// The records and texts of these ids, in order. Each pair is of one version of its document.
    async fn texts(&self, ids: &[String]) -> Result<Vec<Option<(String, String)>>>;

    /// The size of the index on the disk.
    async fn bytes(&self) -> Result<u64>;
}
