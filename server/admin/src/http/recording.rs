//! The layer that records requests in the audit log.

use super::exclusive;
use crate::{AdminError, Code, audit::Origin};
use axum::{
    body::{Body, to_bytes},
    extract::{Query, Request, State},
    http::Method,
    middleware::Next,
    response::{IntoResponse, Response},
};
use holdfast_meta_raft_server::{Meta, audit_log::Action};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::collections::BTreeMap;

/// The largest request body, as for axum's `Json`.
pub(super) const BODY_MAX: usize = 2 << 20;

/// The text fields whose values are recorded. Of any other text field, only the name is: it may be a secret.
const PUBLIC_FIELDS: &[&str] = &[
    "access_key",
    "attach",
    "bucket",
    "class",
    "delete_policy",
    "detach",
    "dir",
    "display_name",
    "domain",
    "domains",
    "duration",
    "duty",
    "email",
    "group",
    "guest",
    "host",
    "id",
    "issuer",
    "key",
    "mode",
    "name",
    "node",
    "on",
    "owner",
    "path",
    "point",
    "prefix",
    "profile",
    "reason",
    "region",
    "remote",
    "role",
    "roles",
    "security",
    "to",
    "user",
    "users",
    "version_id",
    "wrapped_by",
];
const HIDDEN: &str = "(hidden)";

/// The service makes the entries of these routes: one for each change, and none for a dry run.
pub(super) const SELF_RECORDING: [&str; 2] = ["/v1/apply", "/v1/imports"];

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

/// Whether [`record`] makes an entry for a request.
pub fn is_recorded(request: &Request) -> bool {
    !is_read(request) && !SELF_RECORDING.contains(&request.uri().path())
}

/// Has `serve` answer a request, and records it unless it is a read.
pub async fn record<F: Future<Output = Response>>(
    meta: &Meta,
    origin: &Origin,
    request: Request,
    serve: impl FnOnce(Request) -> F,
) -> Response {
    if !is_recorded(&request) {
        return serve(request).await;
    }
    let (head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, BODY_MAX).await else {
        let text = "the request body is incomplete or larger than 2 MiB";
        return AdminError::new(Code::TooLarge, text).into_response();
    };
    // The parser would take an array for the fields in their order, and the entry would lack them.
    if body.trim_ascii_start().starts_with(b"[") {
        return AdminError::invalid("the request body must be a JSON object").into_response();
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
    // The command line names its own action. Only code in this process can add one to a request.
    let action = head.extensions.get::<Action>().cloned().unwrap_or(action);
    let resource = exclusive::resource_of(&head.method, head.uri.path());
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
    // The lease is outside, so that the audit entry is stored with the change itself.
    let audited = async {
        match meta.audited(action, work, |(_, error)| error.clone()).await {
            Ok(Ok(response) | Err((response, _))) => response,
            Err(error) => AdminError::from(error).into_response(),
        }
    };
    match resource {
        Some(resource) => exclusive::run(meta, &resource, Box::pin(audited)).await.into_response(),
        None => audited.await,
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
            if ["no_quota", "force", "replaceable", "rotate", "no_role", "space", "meta"].contains(&name) =>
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
