//! The audit log in the admin API: the routes that read it, and the layer that records all other routes.

use super::http::{Answer, Problem, Refused};
use crate::system::SystemError;
use axum::{
    Json,
    body::{Body, to_bytes},
    extract::{Query, Request, State},
    http::{Method, StatusCode},
    middleware::Next,
    response::{IntoResponse, Response},
};
use holdfast_meta_raft_machine::{
    ask::{AuditEntries, AuditStateNow},
    audit_log::AuditFilter,
    cluster_version,
    command::{self, Command},
    records::{AuditClass, AuditEntry, AuditRetention},
};
use holdfast_meta_raft_server::{Meta, audit_log::Action};
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    time::{Duration, UNIX_EPOCH},
};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

/// The largest request body, as for axum's `Json`.
const BODY_MAX: usize = 2 << 20;

/// The text fields whose values are recorded. Of any other text field, only the name is: it may be a secret.
const PUBLIC_FIELDS: &[&str] = &[
    "access_key",
    "attach",
    "class",
    "delete_policy",
    "detach",
    "display_name",
    "domain",
    "duration",
    "duty",
    "email",
    "host",
    "id",
    "key",
    "name",
    "node",
    "on",
    "owner",
    "prefix",
    "profile",
    "reason",
    "region",
    "role",
    "roles",
    "to",
    "user",
    "users",
    "version_id",
];
const HIDDEN: &str = "(hidden)";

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
}

/// The layer that records every request except reads.
pub async fn layer(State(meta): State<Meta>, request: Request, next: Next) -> Response {
    let unknown = || Origin { actor: "unknown".to_owned(), source: "unknown".to_owned() };
    let origin = request.extensions().get::<Origin>().cloned().unwrap_or_else(unknown);
    record(&meta, &origin, request, |request| next.run(request)).await
}

/// Whether a request changes nothing and opens nobody's files.
pub fn is_read(request: &Request) -> bool {
    request.method().is_safe() || request.uri().path() == "/v1/policy-check"
}

/// Has `serve` answer a request, and records it unless it is a read.
pub async fn record<F: Future<Output = Response>>(
    meta: &Meta,
    origin: &Origin,
    request: Request,
    serve: impl FnOnce(Request) -> F,
) -> Response {
    if is_read(&request) {
        return serve(request).await;
    }
    let (head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, BODY_MAX).await else {
        let text = "the request body is incomplete or larger than 2 MiB";
        return Refused(StatusCode::PAYLOAD_TOO_LARGE, text.to_owned()).into_response();
    };
    // The parser would take an array for the fields in their order, and the entry would lack them.
    if body.trim_ascii_start().starts_with(b"[") {
        return Refused::invalid("the request body must be a JSON object").into_response();
    }
    let (name, target) = action_name(&head.method, head.uri.path());
    let mut action = origin.action(&name);
    if let Some(target) = target {
        action = action.with("target", target);
    }
    let query = Query::<BTreeMap<String, String>>::try_from_uri(&head.uri).map(|query| query.0);
    let flag = |(name, text): (String, String)| (name, text.parse().map_or(Value::String(text), Value::Bool));
    let fields: BTreeMap<String, Value> = serde_json::from_slice(&body).unwrap_or_default();
    let mut hidden = Vec::new();
    for (name, value) in query.unwrap_or_default().into_iter().map(flag).chain(fields) {
        if let Some(text) = detail(&name, &value, &mut hidden) {
            action = action.with(name, text);
        }
    }
    let work = async {
        let response = serve(Request::from_parts(head, Body::from(body))).await;
        if response.status().is_success() {
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        let body = to_bytes(body, BODY_MAX).await.unwrap_or_default();
        // Only this API's own messages: the JSON parser's can quote a part of a secret.
        let problem: Value = serde_json::from_slice(&body).unwrap_or_default();
        let error = problem["error"].as_str().filter(|error| !hidden.iter().any(|text| error.contains(text)));
        let error = error.map_or_else(|| head.status.to_string(), str::to_owned);
        Err((Response::from_parts(head, Body::from(body)), error))
    };
    match meta.audited(action, work, |(_, error)| error.clone()).await {
        Ok(Ok(response) | Err((response, _))) => response,
        Err(error) => Refused::from(SystemError::from(error)).into_response(),
    }
}

/// The action and its target, from a path of the form `/v1/NOUNS[/TARGET][/VERB]`.
pub fn action_name(method: &Method, path: &str) -> (String, Option<String>) {
    let decode = |part: &str| percent_decode_str(part).decode_utf8_lossy().into_owned();
    let mut parts: Vec<String> = path.split('/').skip(2).map(decode).collect();
    let nouns = if parts.is_empty() { String::new() } else { parts.remove(0) };
    let noun = match nouns.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None => nouns.strip_suffix('s').unwrap_or(&nouns).to_owned(),
    };
    let verb = match (method.as_str(), parts.len()) {
        ("POST", 0) if noun == "scrub" => "start".to_owned(),
        ("POST", 0) => "create".to_owned(),
        ("POST", _) => parts.pop().unwrap_or_default(),
        ("DELETE", _) => "delete".to_owned(),
        _ => "update".to_owned(),
    };
    (format!("{noun}.{verb}"), (!parts.is_empty()).then(|| parts.join("/")))
}

/// What is recorded of a field. Texts that are withheld are added to `hidden`.
fn detail(name: &str, value: &Value, hidden: &mut Vec<String>) -> Option<String> {
    let is_secret = ["password", "secret", "token"].iter().any(|word| name.contains(word));
    match value {
        Value::Null => None,
        // These flags are sent with every request of their kind.
        Value::Bool(false)
            if ["no_quota", "force", "replaceable", "rotate", "no_role", "space"].contains(&name) =>
        {
            None
        }
        Value::Bool(_) | Value::Number(_) if !is_secret => Some(value.to_string()),
        Value::String(text) if text.is_empty() || PUBLIC_FIELDS.contains(&name) => Some(text.clone()),
        Value::String(text) => {
            hidden.push(text.clone());
            let url =
                text.parse::<axum::http::Uri>().ok().filter(|url| name == "url" && url.scheme().is_some());
            // The rest of a URL can hold credentials.
            Some(url.as_ref().and_then(|url| url.host()).unwrap_or(HIDDEN).to_owned())
        }
        // A policy's name and its document.
        Value::Array(items) if name == "put_policy" => detail("name", items.first()?, hidden),
        Value::Array(items) => {
            Some(items.iter().filter_map(|item| detail(name, item, hidden)).collect::<Vec<_>>().join(","))
        }
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => Some(HIDDEN.to_owned()),
    }
}

pub fn routes() -> OpenApiRouter<Meta> {
    OpenApiRouter::new().routes(routes!(audit_entries)).routes(routes!(audit_retention, set_audit_retention))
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
pub(super) struct AuditQuery {
    /// Only entries from this time on, in milliseconds since 1970.
    since_ms: Option<u64>,
    /// Only entries before this time.
    until_ms: Option<u64>,
    /// The whole actor, or one of its parts between `:` and `/`.
    actor: Option<String>,
    /// The whole action, or the part before its dot.
    action: Option<String>,
    /// Only entries with a lower number.
    before: Option<u64>,
    /// Entries in the page: 100 by default, 1000 at most.
    limit: Option<u32>,
}

#[derive(Serialize, ToSchema)]
pub struct AuditRetentionShown {
    max_age_seconds: u64,
    /// The cap for administrators' entries, and for users'. Failed logins get a tenth of it.
    max_entries: u64,
    /// Entries that are stored now.
    entries: u64,
}

/// The limits to change.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditRetentionChange {
    pub max_age_seconds: Option<u64>,
    pub max_entries: Option<u64>,
}

async fn require_audit_log(meta: &Meta) -> Result<(), Refused> {
    if meta.has_version(cluster_version::AUDIT_LOG).await.map_err(SystemError::from)? {
        return Ok(());
    }
    let text =
        "the audit log starts when all hosts are upgraded. Until then, search the hosts' logs for \"audit\"";
    Err(Refused(StatusCode::CONFLICT, text.to_owned()))
}

/// Lists audit log entries, newest first.
#[utoipa::path(get, path = "/v1/audit", params(AuditQuery),
    responses((status = 200, body = AuditPageShown), (status = 409, body = Problem)))]
pub(super) async fn audit_entries(
    State(meta): State<Meta>,
    Query(query): Query<AuditQuery>,
) -> Answer<AuditPageShown> {
    require_audit_log(&meta).await?;
    let AuditQuery { since_ms, until_ms, actor, action, before, limit } = query;
    let filter = AuditFilter { since_ms, until_ms, actor, action };
    let page = meta.ask(AuditEntries { filter, before, limit: limit.unwrap_or(100) }).await;
    let page = page.map_err(SystemError::from)?;
    Ok(Json(AuditPageShown { entries: page.entries.into_iter().map(Into::into).collect(), next: page.next }))
}

/// Shows how long audit log entries are kept.
#[utoipa::path(get, path = "/v1/audit/retention",
    responses((status = 200, body = AuditRetentionShown), (status = 409, body = Problem)))]
async fn audit_retention(State(meta): State<Meta>) -> Answer<AuditRetentionShown> {
    require_audit_log(&meta).await?;
    let state = meta.ask(AuditStateNow {}).await.map_err(SystemError::from)?;
    let AuditRetention { max_age_ms, max_entries } = state.retention;
    Ok(Json(AuditRetentionShown {
        max_age_seconds: max_age_ms / 1000,
        max_entries,
        entries: state.entries(),
    }))
}

/// Changes how long audit log entries are kept.
#[utoipa::path(patch, path = "/v1/audit/retention", request_body = AuditRetentionChange,
    responses((status = 200, body = AuditRetentionShown), (status = 400, body = Problem)))]
async fn set_audit_retention(
    State(meta): State<Meta>,
    Json(change): Json<AuditRetentionChange>,
) -> Answer<AuditRetentionShown> {
    require_audit_log(&meta).await?;
    let max_age_ms = change.max_age_seconds.map(|seconds| seconds.saturating_mul(1000));
    let set = Command::SetAuditRetention { max_age_ms, max_entries: change.max_entries };
    let outcome = meta.request(command::Request::idempotent(set)).await.map_err(SystemError::from)?;
    if outcome.accepted().is_err() {
        let text = format!("keep at least one day and {} entries", AuditRetention::MIN.max_entries);
        return Err(Refused(StatusCode::BAD_REQUEST, text));
    }
    audit_retention(State(meta)).await
}
