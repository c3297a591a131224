//! The OCS API: its routes, and the envelope of its answers in JSON and XML.

use crate::{
    Session, capabilities,
    error::{Answer, Failure, fail, unknown_route},
    json, login,
    multistatus::{XML, escape},
    request::Incoming,
    search, shares, with_body,
};
use holdfast_boxed::boxed;
use hyper::{Response, StatusCode};
use serde_json::{Value, json};
use std::fmt::Write as _;

/// `names` follow `/ocs/v1.php/` or `/ocs/v2.php/`.
#[boxed]
pub(crate) async fn answer(session: &Session, names: &[&str]) -> Answer {
    let request = &session.request;
    // A browser may remember an app password, and another site's form cannot set this header.
    if request.method() == "POST" && request.header("ocs-apirequest").is_none() {
        return fail(StatusCode::PRECONDITION_FAILED, "send the header OCS-APIRequest: true");
    }
    let data = match (request.method(), names) {
        ("GET", ["cloud", "capabilities"]) => capabilities::for_user(session).await?,
        ("GET", ["cloud", "user"]) => capabilities::user(session).await?,
        ("GET", ["cloud", "users", user]) if *user == session.caller.user => {
            capabilities::user(session).await?
        }
        (_, ["core", "apppassword" | "getapppassword"]) => login::app_password(session, names).await?,
        (_, ["apps", "files_sharing", "api", "v1", rest @ ..]) => shares::answer(session, rest).await?,
        ("GET", ["search", "providers", rest @ ..]) => search::unified(session, rest).await?,
        _ => return unknown_route(),
    };
    reply(request, &data)
}

pub(crate) fn reply(request: &Incoming, data: &Value) -> Answer {
    let Some(dialect) = Dialect::of(request) else { return unknown_route() };
    Ok(dialect.envelope("ok", if dialect.is_v1 { 100 } else { 200 }, "OK", data))
}

/// The form in which a client wants its answer.
#[derive(Clone, Copy)]
pub(crate) struct Dialect {
    is_v1: bool,
    is_json: bool,
}

impl Dialect {
    /// `None` unless the request is for the OCS API.
    pub fn of(request: &Incoming) -> Option<Self> {
        let path = request.head.uri.path().strip_prefix("/ocs/")?;
        let is_json = match request.query("format") {
            Some(format) => format == "json",
            None => request.header("accept").is_some_and(|types| types.contains("application/json")),
        };
        Some(Self { is_v1: path.starts_with("v1.php"), is_json })
    }

    pub fn failure(self, failure: &Failure) -> Response<s3s::Body> {
        let code = if failure.status == StatusCode::UNAUTHORIZED { 997 } else { failure.status.as_u16() };
        let mut response = self.envelope("failure", code, &failure.message, &json!([]));
        // Version 1 reports a refusal only inside the envelope.
        let is_refusal = matches!(failure.status, StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN);
        if !(self.is_v1 && is_refusal) {
            *response.status_mut() = failure.status;
        }
        failure.add_headers(&mut response);
        response
    }

    fn envelope(self, status: &str, code: u16, message: &str, data: &Value) -> Response<s3s::Body> {
        let meta = json!({ "status": status, "statuscode": code, "message": message });
        if self.is_json {
            return json(&json!({ "ocs": { "meta": meta, "data": data } }));
        }
        let mut xml = "<?xml version=\"1.0\"?>\n<ocs>".to_owned();
        write_element(&mut xml, "meta", &meta);
        write_element(&mut xml, "data", data);
        with_body(StatusCode::OK, XML, xml + "</ocs>\n")
    }
}

/// The keys of objects become names of elements, so they must never be a user's text.
fn write_element(out: &mut String, name: &str, value: &Value) {
    let _ = write!(out, "<{name}>");
    match value {
        Value::Null | Value::Bool(false) => {}
        Value::Bool(true) => out.push('1'),
        Value::Number(number) => out.push_str(&number.to_string()),
        Value::String(text) => out.push_str(&escape(text)),
        Value::Array(items) => items.iter().for_each(|item| write_element(out, "element", item)),
        Value::Object(fields) => fields.iter().for_each(|(name, value)| write_element(out, name, value)),
    }
    let _ = write!(out, "</{name}>");
}
