//! Completes the OpenAPI document that the handlers' annotations produce.

use super::{auth::COOKIE, error::Problem};
use axum::{Extension, http::header, response::IntoResponse};
use holdfast_gateway_common::BasePath;
use serde_json::{Value, json};
use utoipa::{PartialSchema, openapi::OpenApi};

const DESCRIPTION: &str = "The API of the web app. Authenticate with Basic USER:APP-PASSWORD, or with a session \
    cookie and, on every change, the header `X-Holdfast-CSRF: 1`. Times are milliseconds since 1970. A path is \
    relative to its space, and has no slash at either end. Answers leave optional fields out, and have no null.";

/// Answers with the document. Without a `servers` entry, its paths begin at the host's root.
pub(super) async fn serve(Extension(base): Extension<BasePath>) -> impl IntoResponse {
    let document = match base.as_str() {
        "" => super::DOCUMENT.as_str().to_owned(),
        base => {
            super::DOCUMENT.replacen('{', &format!("{{\n  \"servers\": {},", json!([{ "url": base }])), 1)
        }
    };
    ([(header::CONTENT_TYPE, "application/json")], document)
}

pub(super) fn render(api: OpenApi) -> String {
    let mut document = json!(api);
    document["info"] = json!({ "title": "Holdfast web API", "version": "1", "description": DESCRIPTION });
    document["components"]["schemas"]["Problem"] = json!(Problem::schema());
    document["components"]["securitySchemes"] = json!({
        "app_password": { "type": "http", "scheme": "basic" },
        "session": { "type": "apiKey", "in": "cookie", "name": COOKIE },
    });
    document["security"] = json!([{ "app_password": [] }, { "session": [] }]);
    let paths = document["paths"].as_object_mut().into_iter().flat_map(|paths| paths.values_mut());
    for operation in paths.filter_map(Value::as_object_mut).flat_map(|path| path.values_mut()) {
        // OpenAPI 3.1 demands a description, and utoipa leaves an empty one out.
        let responses = operation["responses"].as_object_mut().into_iter().flat_map(|all| all.values_mut());
        for response in responses.filter_map(Value::as_object_mut) {
            response.entry("description").or_insert(json!("Success"));
        }
        operation["responses"]["default"] = json!({
            "description": "An error",
            "content": { "application/json": { "schema": { "$ref": "#/components/schemas/Problem" } } },
        });
    }
    remove_nulls(&mut document);
    format!("{document:#}\n")
}

/// The request in which null removes a setting.
const TAKES_NULL: &str = "LinkChange";

/// utoipa describes an `Option` as nullable, but this API leaves the field out unless it is `#[schema(required)]`.
fn remove_nulls(value: &mut Value) {
    if let Some([only, null]) = value.get("type").and_then(Value::as_array).map(Vec::as_slice)
        && null == "null"
    {
        value["type"] = only.clone();
    }
    if let Some([first, second]) = value.get("oneOf").and_then(Value::as_array).map(Vec::as_slice)
        && let Some((_, only)) =
            [(first, second), (second, first)].iter().find(|(it, _)| it["type"] == "null")
    {
        *value = (*only).clone();
    }
    let required = Vec::from_iter(value["required"].as_array().into_iter().flatten().filter_map(|name| {
        Some((name.as_str()?.to_owned(), value["properties"].get(name.as_str()?)?.clone()))
    }));
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        Value::Object(fields) => {
            fields
                .iter_mut()
                .filter(|(name, _)| *name != TAKES_NULL)
                .for_each(|(_, field)| remove_nulls(field));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
    for (name, field) in required.into_iter().filter(|(_, field)| field["type"].is_array()) {
        value["properties"][name] = field;
    }
}
