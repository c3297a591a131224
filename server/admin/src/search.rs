//! The state of the gateways' search indexes, and each bucket's content search.

use crate::{Admin, AdminError, buckets::find};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::BucketView;
use holdfast_gateway_convert::{Program, Refusal};
use holdfast_gateway_search::{
    mode, node_states,
    status::{self, IndexStatus},
};
use holdfast_meta_raft_machine::{
    ask::BucketOwners, cluster_version::SEARCH_INDEX, command::Rejection, node_state::NODES_MAX,
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_health::model::Said;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// Reads are not audited, so a console session gets file names only through a request that is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileNames {
    Shown,
    Hidden,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SearchStatus {
    /// The gateways that have reported. A stopped gateway keeps its last report.
    pub gateways: Vec<GatewayIndexShown>,
    /// The latest files whose text could not be read, each once. Their names are still searched.
    pub unreadable: Vec<UnreadableFileShown>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct GatewayIndexShown {
    pub host: String,
    /// `tantivy`, `opensearch` or `off`.
    pub engine: String,
    /// `off`, `waiting_for_upgrade`, `standby` (another gateway writes the index), `building`, `up_to_date` or `failing`.
    pub state: String,
    /// Why the index is failing, or why text extraction is postponed.
    pub error: Option<String>,
    pub files: u64,
    pub files_with_text: u64,
    /// Journal records that are not indexed yet.
    pub waiting_changes: u64,
    /// Files whose text is not extracted yet.
    pub waiting_texts: u64,
    /// Files that wait for text recognition.
    pub waiting_scans: u64,
    pub unreadable_count: u64,
    pub index_bytes: u64,
    pub missing_programs: Vec<MissingProgramShown>,
    /// Null if the host can confine the processes that read users' files.
    pub sandbox_problem: Option<String>,
    /// The time of the last change. An idle gateway does not report again.
    pub updated_ms: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MissingProgramShown {
    pub name: String,
    /// The arguments of `apt install`.
    pub debian_package: String,
    pub purpose: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct UnreadableFileShown {
    pub bucket: String,
    /// Null in a console session's response to `GET /v1/search`.
    pub key: Option<String>,
    /// A stable name of the reason, such as `protected` or `damaged`.
    pub code: String,
    pub reason: String,
}

/// `default` is on for spaces, and off for other buckets and for encrypted ones.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ContentSearchMode {
    On,
    Off,
    Default,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ContentSearchChange {
    pub mode: ContentSearchMode,
}

#[derive(Serialize, ToSchema)]
pub struct ContentSearchShown {
    pub mode: ContentSearchMode,
    /// Whether the contents of files are searched now.
    pub enabled: bool,
    /// The bucket is encrypted. The index holds text without encryption.
    pub encrypted: bool,
}

impl ContentSearchShown {
    pub(crate) fn of(bucket: &BucketView) -> Self {
        let setting = mode::setting(bucket);
        let mode = match (setting.is_default, setting.enabled) {
            (true, _) => ContentSearchMode::Default,
            (false, true) => ContentSearchMode::On,
            (false, false) => ContentSearchMode::Off,
        };
        Self { mode, enabled: setting.enabled, encrypted: setting.is_encrypted }
    }
}

impl From<Program> for MissingProgramShown {
    fn from(program: Program) -> Self {
        Self {
            name: program.name().to_owned(),
            debian_package: program.debian_package().to_owned(),
            purpose: program.purpose().to_owned(),
        }
    }
}

impl From<IndexStatus> for GatewayIndexShown {
    fn from(index: IndexStatus) -> Self {
        Self {
            host: index.host,
            engine: index.engine,
            state: index.state.name().to_owned(),
            error: index.error,
            files: index.files,
            files_with_text: index.files_with_text,
            waiting_changes: index.waiting_changes,
            waiting_texts: index.waiting_texts,
            waiting_scans: index.waiting_scans,
            unreadable_count: index.unreadable_count,
            index_bytes: index.index_bytes,
            missing_programs: index.capabilities.missing.into_iter().map(MissingProgramShown::from).collect(),
            sandbox_problem: index.capabilities.sandbox_problem,
            updated_ms: index.updated_ms,
        }
    }
}

/// Finds the current bucket and key of each file. Deleted files are left out.
async fn resolve(
    meta: &Meta,
    files: &[(NodeId, Refusal)],
    names: FileNames,
) -> Result<Vec<UnreadableFileShown>, AdminError> {
    let nodes: Vec<NodeId> = files.iter().map(|(node, _)| *node).collect();
    let states = node_states(meta, &nodes).await?;
    let ids = states.iter().flatten().map(|state| state.bucket).collect();
    let buckets = meta.ask(BucketOwners { ids }).await?;
    let shown = states.into_iter().zip(files).filter_map(|(state, (_, refusal))| {
        let state = state?;
        Some(UnreadableFileShown {
            bucket: buckets.get(&state.bucket)?.0.clone(),
            key: (names == FileNames::Shown).then(|| String::from_utf8_lossy(&state.key).into_owned()),
            code: refusal.code().to_owned(),
            reason: refusal.to_string(),
        })
    });
    Ok(shown.collect())
}

async fn require_upgrade(meta: &Meta) -> Result<(), AdminError> {
    match meta.has_version(SEARCH_INDEX).await? {
        true => Ok(()),
        false => Err(Rejection::NeedsClusterVersion(SEARCH_INDEX).into()),
    }
}

impl Admin {
    /// The index of each gateway, and the files that could not be read.
    pub async fn search_status(&self, names: FileNames) -> Result<SearchStatus, AdminError> {
        let meta = self.metadata();
        let indexes = status::of_gateways(&meta).await?;
        let (mut seen, mut files) = (BTreeSet::new(), Vec::new());
        for (node, refusal) in indexes.iter().flat_map(|index| &index.unreadable) {
            if files.len() < NODES_MAX && seen.insert(*node) {
                files.push((*node, refusal.clone()));
            }
        }
        let unreadable = if files.is_empty() { Vec::new() } else { resolve(&meta, &files, names).await? };
        Ok(SearchStatus { gateways: indexes.into_iter().map(GatewayIndexShown::from).collect(), unreadable })
    }

    /// Makes all gateways discard the index and build it again.
    pub async fn rebuild_search(&self) -> Result<Said, AdminError> {
        let meta = self.metadata();
        require_upgrade(&meta).await?;
        status::request_rebuild(&meta).await?;
        Ok(Said {
            message: "the search index will be rebuilt: follow it with \"holdfast search status\"".to_owned(),
        })
    }

    /// Whether the contents of a bucket's files are searched.
    pub async fn content_search(&self, name: String) -> Result<ContentSearchShown, AdminError> {
        Ok(ContentSearchShown::of(&find(&self.metadata(), &name).await?))
    }

    /// Turns a bucket's content search on or off, or returns it to the default.
    pub async fn set_content_search(
        &self,
        name: String,
        change: ContentSearchChange,
    ) -> Result<ContentSearchShown, AdminError> {
        let text = match change.mode {
            ContentSearchMode::On => "on",
            ContentSearchMode::Off => "off",
            ContentSearchMode::Default => "default",
        };
        self.set_value(&name, "content_search", text).await?;
        self.content_search(name).await
    }
}
