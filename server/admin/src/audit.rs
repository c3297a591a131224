//! Reading the audit log, and its retention.

use crate::{Admin, AdminError, Code};
use holdfast_meta_raft_machine::{
    ask::{AuditEntries, AuditStateNow},
    audit_log::AuditFilter,
    cluster_version,
    command::{self, Command},
    records::{AuditClass, AuditEntry, AuditRetention},
};
use holdfast_meta_raft_server::{Meta, audit_log::Action};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    time::{Duration, UNIX_EPOCH},
};
use utoipa::{IntoParams, ToSchema};

/// Who sent a request. Each listener adds it to the request's extensions.
#[derive(Debug, Clone)]
pub struct Origin {
    pub actor: String,
    pub source: String,
}

impl Origin {
    pub fn action(&self, name: &str) -> Action {
        Action::new(AuditClass::Admin, &self.actor, &self.source, name)
    }

    /// Records that a request was refused before it changed anything, and returns `error`.
    pub(crate) async fn record_refusal(&self, meta: &Meta, name: &str, error: AdminError) -> AdminError {
        // The message stays out of the log, because it can quote a part of the request.
        let refusal = async { Err::<(), _>("refused without changes") };
        let _refused_either_way = meta.audited(self.action(name), refusal, |text| (*text).to_owned()).await;
        error
    }
}

/// One recorded action.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct AuditEntryShown {
    /// Increases by one with each entry.
    pub number: u64,
    /// RFC 3339, in UTC.
    pub time: String,
    /// Milliseconds since 1970.
    pub time_ms: u64,
    pub actor: String,
    /// The client's IP address, or `admin.sock`.
    pub source: String,
    pub action: String,
    pub details: BTreeMap<String, String>,
    /// `ok` or `failed`.
    pub result: String,
    pub error: Option<String>,
}

impl From<AuditEntry> for AuditEntryShown {
    fn from(AuditEntry { number, time_ms, event, .. }: AuditEntry) -> Self {
        Self {
            number,
            time: humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(time_ms)).to_string(),
            time_ms,
            actor: event.actor,
            source: event.source,
            action: event.action,
            // Of two details with one name, the first counts: the path's target comes before the body's fields.
            details: event.details.into_iter().rev().collect(),
            result: if event.error.is_some() { "failed" } else { "ok" }.to_owned(),
            error: event.error,
        }
    }
}

/// Entries, newest first. A page can be short or empty although more follow.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct AuditPageShown {
    pub entries: Vec<AuditEntryShown>,
    /// Pass it as `before` to continue. Null at the end of the log.
    pub next: Option<u64>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct AuditQuery {
    /// Only entries from this time on, in milliseconds since 1970.
    pub since_ms: Option<u64>,
    /// Only entries before this time.
    pub until_ms: Option<u64>,
    /// The whole actor, or one of its parts between `:` and `/`.
    pub actor: Option<String>,
    /// The whole action, or the part before its dot.
    pub action: Option<String>,
    /// Only entries with a lower number.
    pub before: Option<u64>,
    /// Entries in the page: 100 by default, 1000 at most.
    pub limit: Option<u32>,
}

#[derive(Serialize, ToSchema)]
pub struct AuditRetentionShown {
    pub max_age_seconds: u64,
    /// The cap for administrators' entries, and for users'. Failed logins get a tenth of it.
    pub max_entries: u64,
    /// Entries that are stored now.
    pub entries: u64,
}

/// The limits to change.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditRetentionChange {
    pub max_age_seconds: Option<u64>,
    pub max_entries: Option<u64>,
}

async fn require_audit_log(meta: &Meta) -> Result<(), AdminError> {
    if meta.has_version(cluster_version::AUDIT_LOG).await? {
        return Ok(());
    }
    let text =
        "the audit log starts when all hosts are upgraded. Until then, search the hosts' logs for \"audit\"";
    Err(AdminError::new(Code::UpgradeRequired, text))
}

impl Admin {
    /// Lists audit log entries, newest first.
    pub async fn audit_entries(&self, query: AuditQuery) -> Result<AuditPageShown, AdminError> {
        let meta = self.metadata();
        require_audit_log(&meta).await?;
        let AuditQuery { since_ms, until_ms, actor, action, before, limit } = query;
        let filter = AuditFilter { since_ms, until_ms, actor, action };
        if before.is_none() {
            self.meta.refresh().await?;
            crate::partitions::until_audit_imported(&meta).await?;
        }
        let page = meta.ask(AuditEntries { filter, before, limit: limit.unwrap_or(100) }).await?;
        Ok(AuditPageShown { entries: page.entries.into_iter().map(Into::into).collect(), next: page.next })
    }

    /// Shows how long audit log entries are kept.
    pub async fn audit_retention(&self) -> Result<AuditRetentionShown, AdminError> {
        let meta = self.metadata();
        require_audit_log(&meta).await?;
        let state = meta.ask(AuditStateNow {}).await?;
        let AuditRetention { max_age_ms, max_entries } = state.retention;
        Ok(AuditRetentionShown { max_age_seconds: max_age_ms / 1000, max_entries, entries: state.entries() })
    }

    /// Changes how long audit log entries are kept.
    pub async fn set_audit_retention(
        &self,
        change: AuditRetentionChange,
    ) -> Result<AuditRetentionShown, AdminError> {
        let meta = self.metadata();
        require_audit_log(&meta).await?;
        let max_age_ms = change.max_age_seconds.map(|seconds| seconds.saturating_mul(1000));
        let set = Command::SetAuditRetention { max_age_ms, max_entries: change.max_entries };
        let outcome = meta.request(command::Request::idempotent(set)).await?;
        if outcome.accepted().is_err() {
            let text = format!(
                "the audit log must keep at least one day and {} entries",
                AuditRetention::MIN.max_entries
            );
            return Err(AdminError::invalid(text));
        }
        self.audit_retention().await
    }
}
