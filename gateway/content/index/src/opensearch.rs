//! The engine that gateways share: OpenSearch, through its REST API.
//!
//! Requests name an alias that contains the format's number. A missing index and one of another format therefore fail
//! alike, without an extra request, and a write cannot create an index without a mapping.

mod errors;
mod json;

use crate::shared::{self, FORMAT};
use crate::{Change, Engine, Hit, IndexError, Order, Query, Result};
use async_trait::async_trait;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, Url};
use serde_json::{Value, json};
use std::fmt;
use std::time::Duration;

/// A bulk request is sent once it has this many bytes or changes. Hosted services accept 10 MiB.
const BULK_BYTES: usize = 4 << 20;
const BULK_CHANGES: usize = 1000;

/// Documents in one request for records, and in one for texts, which have up to some megabytes each.
const RECORDS_PER_REQUEST: usize = 1000;
const TEXTS_PER_REQUEST: usize = 16;

/// A user waits for a read.
const READ_TIMEOUT: Duration = Duration::from_secs(15);
/// Longer than the minute that OpenSearch waits for a shard, so that its own error arrives.
const WRITE_TIMEOUT: Duration = Duration::from_secs(90);
/// Deleting a bucket's documents and merging segments take time in proportion to the index.
const MAINTENANCE_TIMEOUT: Duration = Duration::from_secs(3600);

/// OpenSearch keeps deleted documents until it has checked that no replica needs them, which it does every 30 seconds.
const COMPACT_ATTEMPTS: usize = 15;
const COMPACT_PAUSE: Duration = Duration::from_secs(5);

/// Sends all reads to the same copy of a shard. Copies differ in their scores, which would change the order of pages.
const PREFERENCE: &str = "preference=holdfast";

#[derive(Clone, PartialEq, Eq)]
pub struct OpenSearchSettings {
    pub url: String,
    pub index: String,
    pub username: Option<String>,
    pub password: Option<String>,
    /// The certificates that the caller's HTTP client must trust.
    pub ca_pem: Option<String>,
}

impl fmt::Debug for OpenSearchSettings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("OpenSearchSettings")
            .field("origin", &Url::parse(&self.url).ok().map(|url| url.origin().ascii_serialization()))
            .field("index", &self.index)
            .field("username", &self.username)
            .finish_non_exhaustive()
    }
}

pub struct OpenSearchEngine {
    settings: OpenSearchSettings,
    client: reqwest::Client,
    alias: String,
}

/// The lines of a bulk request.
#[derive(Default)]
struct Bulk {
    lines: String,
    changes: usize,
}

impl Bulk {
    fn push(&mut self, lines: &[Value]) {
        self.lines.extend(lines.iter().map(|line| format!("{line}\n")));
        self.changes += 1;
    }
}

impl OpenSearchEngine {
    /// Does no I/O. [`Engine::reset`] creates the index.
    pub fn new(settings: OpenSearchSettings, client: reqwest::Client) -> Self {
        Self { alias: format!("{}-format-{FORMAT}", settings.index), settings, client }
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<String>,
        timeout: Duration,
    ) -> Result<Value> {
        // A pattern or a list would reach other indexes.
        let index = &self.settings.index;
        let is_plain = |character: char| character.is_ascii_lowercase() || character.is_ascii_digit();
        if !index.starts_with(is_plain) || !index.chars().all(|next| is_plain(next) || "-_.".contains(next)) {
            return Err(IndexError::Unavailable(format!(
                "{index:?} is not an index name. Use lower-case letters and digits, with `-`, `_` or `.` between them"
            )));
        }
        let url = format!("{}/{path}", self.settings.url.trim_end_matches('/'));
        let mut request = self.client.request(method, url).timeout(timeout);
        if let Some(username) = &self.settings.username {
            request = request.basic_auth(username, self.settings.password.as_ref());
        }
        if let Some(body) = body {
            let media_type =
                if path.contains("/_bulk") { "application/x-ndjson" } else { "application/json" };
            request = request.header(CONTENT_TYPE, media_type).body(body);
        }
        let response = request.send().await.map_err(errors::unreachable)?;
        let status = response.status();
        let bytes = response.bytes().await.map_err(errors::unreachable)?;
        let answer: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        if !status.is_success() {
            return Err(errors::refused(status, &answer));
        }
        if !answer.is_object() {
            return Err(errors::unexpected());
        }
        errors::check_complete(&answer)?;
        Ok(answer)
    }

    async fn post(&self, action: &str, body: Option<String>, timeout: Duration) -> Result<Value> {
        self.send(Method::POST, &format!("{}/{action}", self.alias), body, timeout).await
    }

    async fn refresh(&self) -> Result<()> {
        self.post("_refresh", None, WRITE_TIMEOUT).await.map(drop)
    }

    async fn flush(&self, bulk: &mut Bulk) -> Result<()> {
        let Bulk { lines, changes } = std::mem::take(bulk);
        if changes > 0 {
            let action = "_bulk?require_alias=true&filter_path=errors,items.*.error";
            if self.post(action, Some(lines), WRITE_TIMEOUT).await?["errors"] != false {
                return Err(errors::unexpected());
            }
        }
        Ok(())
    }

    async fn apply(&self, changes: Vec<Change>) -> Result<()> {
        let mut bulk = Bulk::default();
        for change in changes {
            match change {
                Change::Put(document) => {
                    bulk.push(&[json!({ "index": { "_id": document.id } }), json::document(*document)]);
                }
                Change::Delete(id) => bulk.push(&[json!({ "delete": { "_id": id } })]),
                Change::DeleteAll { with, unless } => {
                    // The query sees only refreshed documents.
                    self.flush(&mut bulk).await?;
                    self.refresh().await?;
                    let query = Query::All {
                        must: Vec::new(),
                        should: Vec::new(),
                        filter: vec![Query::Keywords(vec![with])],
                        not: vec![Query::Keywords(unless.into_iter().collect())],
                    };
                    let body = json!({ "query": json::query(&query) }).to_string();
                    self.post("_delete_by_query", Some(body), MAINTENANCE_TIMEOUT).await?;
                }
            }
            if bulk.lines.len() >= BULK_BYTES || bulk.changes >= BULK_CHANGES {
                self.flush(&mut bulk).await?;
            }
        }
        self.flush(&mut bulk).await
    }

    /// Reads stored fields of each ID, in order.
    async fn fetch<T>(
        &self,
        ids: &[String],
        fields: &str,
        per_request: usize,
        read: fn(&Value) -> Result<T>,
    ) -> Result<Vec<Option<T>>> {
        let action = format!("_mget?realtime=false&stored_fields={fields}&{PREFERENCE}");
        let mut found = Vec::with_capacity(ids.len());
        for ids in ids.chunks(per_request) {
            let answer = self.post(&action, Some(json!({ "ids": ids }).to_string()), READ_TIMEOUT).await?;
            let documents = answer["docs"].as_array().filter(|documents| documents.len() == ids.len());
            for document in documents.ok_or_else(errors::unexpected)? {
                found.push((document["found"] == true).then(|| read(document)).transpose()?);
            }
        }
        Ok(found)
    }

    async fn statistic(&self, group: &str, name: &str) -> Result<u64> {
        let answer =
            self.send(Method::GET, &format!("{}/_stats/{group}", self.alias), None, READ_TIMEOUT).await?;
        answer["_all"]["primaries"][group][name].as_u64().ok_or_else(errors::unexpected)
    }

    /// The format of the configured index, or `None` if Holdfast did not create it.
    async fn format(&self) -> Result<Option<u64>> {
        let index = &self.settings.index;
        let answer = self.send(Method::GET, &format!("{index}/_mapping"), None, READ_TIMEOUT).await?;
        Ok(answer[index]["mappings"]["_meta"][json::MARKER].as_u64())
    }
}

fn stored(document: &Value, field: &str) -> Result<String> {
    let value = document["fields"][field][0].as_str();
    value.map(str::to_owned).ok_or_else(|| IndexError::Damaged(format!("a document lacks its {field}")))
}

#[async_trait]
impl Engine for OpenSearchEngine {
    async fn commit(&self, changes: Vec<Change>, last: Vec<Change>) -> Result<()> {
        self.apply(changes).await?;
        self.apply(last).await?;
        self.refresh().await
    }

    async fn reset(&self) -> Result<()> {
        let index = &self.settings.index;
        match self.format().await {
            Ok(Some(_)) => drop(self.send(Method::DELETE, index, None, WRITE_TIMEOUT).await?),
            Ok(None) => {
                return Err(IndexError::Unavailable(format!(
                    "OpenSearch has an index {index:?} that Holdfast did not create. Configure another name, or delete it"
                )));
            }
            Err(IndexError::Damaged(_)) => {}
            Err(error @ IndexError::Unavailable(_)) => return Err(error),
        }
        let definition = json::index_definition(&self.alias).to_string();
        self.send(Method::PUT, index, Some(definition), WRITE_TIMEOUT).await.map(drop)
    }

    async fn compact(&self) -> Result<()> {
        for _ in 0..COMPACT_ATTEMPTS {
            // OpenSearch keeps deleted documents until a flush, and merged segments until the next refresh and flush.
            for action in ["_flush", "_forcemerge?only_expunge_deletes=true", "_refresh", "_flush"] {
                self.post(action, None, MAINTENANCE_TIMEOUT).await?;
            }
            if self.statistic("docs", "deleted").await? == 0 {
                return Ok(());
            }
            tokio::time::sleep(COMPACT_PAUSE).await;
        }
        tracing::warn!(
            "OpenSearch keeps deleted documents for a replica that is behind. A later merge removes them"
        );
        Ok(())
    }

    /// OpenSearch checks its own files. This checks the format, and that every shard answers.
    async fn verify(&self) -> Result<()> {
        if self.format().await? != Some(FORMAT.into()) {
            return Err(IndexError::Damaged("the index in OpenSearch has another format".to_owned()));
        }
        self.post("_count", None, READ_TIMEOUT).await.map(drop)
    }

    /// Dropping the future closes the connection, and OpenSearch then cancels the search.
    async fn search(&self, query: &Query, order: Order, skip: usize, limit: usize) -> Result<Vec<Hit>> {
        let (skip, limit) = shared::window(skip, limit);
        let body = json!({
            "query": json::query(query),
            "sort": json::sort(order),
            "from": skip,
            "size": limit,
            "stored_fields": ["record"],
            "track_total_hits": false,
            "timeout": format!("{}s", READ_TIMEOUT.as_secs()),
        });
        let action = format!("_search?allow_partial_search_results=false&{PREFERENCE}");
        let answer = self.post(&action, Some(body.to_string()), READ_TIMEOUT).await?;
        let hit = |hit: &Value| {
            let id = hit["_id"].as_str().ok_or_else(errors::unexpected)?;
            Ok(Hit { id: id.to_owned(), record: stored(hit, "record")? })
        };
        answer["hits"]["hits"].as_array().ok_or_else(errors::unexpected)?.iter().map(hit).collect()
    }

    async fn count(&self, query: &Query) -> Result<u64> {
        let body = json!({ "query": json::query(query) }).to_string();
        let answer = self.post(&format!("_count?{PREFERENCE}"), Some(body), READ_TIMEOUT).await?;
        answer["count"].as_u64().ok_or_else(errors::unexpected)
    }

    async fn records(&self, ids: &[String]) -> Result<Vec<Option<String>>> {
        self.fetch(ids, "record", RECORDS_PER_REQUEST, |document| stored(document, "record")).await
    }

    async fn texts(&self, ids: &[String]) -> Result<Vec<Option<(String, String)>>> {
        let read = |document: &Value| Ok((stored(document, "record")?, stored(document, "text")?));
        self.fetch(ids, "record,text", TEXTS_PER_REQUEST, read).await
    }

    async fn bytes(&self) -> Result<u64> {
        self.statistic("store", "size_in_bytes").await
    }
}
