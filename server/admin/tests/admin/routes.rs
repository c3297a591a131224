//! Statuses, error codes, authorization and the OpenAPI document.

use crate::support::{Caller, Service};
use holdfast_server_admin::http;
use serde_json::{Value, json};

const ADMINISTRATOR: Caller<'_> = Caller::Console { user: "ada", read_only: false };

async fn failure(service: &Service, caller: Caller<'_>, route: &str, body: Value) -> String {
    let (status, problem) = service.call(caller, route, body).await;
    assert!(problem["error"].as_str().is_some_and(|text| !text.is_empty()), "{route}: {problem}");
    format!("{status} {}", problem["code"].as_str().expect("a code"))
}

async fn create_token(service: &Service, read_only: bool) -> String {
    let request = json!({ "name": "robot", "read_only": read_only, "ttl_ms": 3_600_000 });
    let (_, created) = service.call(Caller::Socket, "POST /v1/admin-tokens", request).await;
    created["token"].as_str().expect("a token").to_owned()
}

#[tokio::test]
async fn errors_have_a_status_and_a_code() {
    let service = Service::start().await;
    assert_eq!(service.call(ADMINISTRATOR, "POST /v1/users", json!({ "name": "ada" })).await.0, 200);
    for (route, body, expected) in [
        ("PATCH /v1/devices/7", json!({ "duty": "draining" }), "404 device_not_found"),
        ("POST /v1/devices", json!({ "node": "nowhere", "dir": "/disk" }), "404 host_not_found"),
        ("POST /v1/nodes/nowhere/drain", Value::Null, "404 host_not_found"),
        ("POST /v1/nodes/nowhere/rejoin", json!({}), "404 host_not_found"),
        ("GET /v1/users/nobody", Value::Null, "404 user_not_found"),
        ("GET /v1/buckets/nothing", Value::Null, "404 bucket_not_found"),
        ("GET /v1/nothing", Value::Null, "404 unknown_route"),
        ("POST /v1/users", json!({ "name": "ada" }), "409 already_exists"),
        ("DELETE /v1/users/ada", Value::Null, "409 own_account"),
        ("GET /v1/plan", Value::Null, "409 no_pool"),
        ("POST /v1/pools", json!({ "profile": "4+2" }), "409 layout_impossible"),
        ("POST /v1/pools", json!({ "profile": "many" }), "400 invalid_request"),
        (
            "POST /v1/imports",
            json!({ "export": "AAAA", "source_access_key": "a", "target_access_key": "b", "mode": "copy" }),
            "400 invalid_request",
        ),
        ("PATCH /v1/devices/7", json!({ "colour": "red" }), "422 invalid_request"),
    ] {
        for caller in [ADMINISTRATOR, Caller::Socket] {
            if matches!(caller, Caller::Socket) && expected == "409 own_account" {
                continue;
            }
            assert_eq!(failure(&service, caller, route, body.clone()).await, expected, "{route}");
        }
    }
}

#[tokio::test]
async fn a_malformed_path_is_explained_without_type_names() {
    let (status, problem) =
        Service::start().await.call(Caller::Socket, "GET /v1/groups/ten", Value::Null).await;
    assert_eq!((status, problem["error"].as_str()), (400, Some("invalid path: `ten` is not a valid number")));
}

#[tokio::test]
async fn every_change_needs_a_token_that_is_not_read_only() {
    let service = Service::start().await;
    let (token, document) = (create_token(&service, true).await, json!(http::description()));
    let mut changes = 0;
    for (path, methods) in document["paths"].as_object().expect("paths") {
        for method in methods.as_object().expect("methods").keys() {
            let route = format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""));
            assert_eq!(
                failure(&service, Caller::Token("hfa1.00"), &route, json!({})).await,
                "401 unauthenticated"
            );
            if method != "get" && path != "/v1/policy-check" {
                assert_eq!(
                    failure(&service, Caller::Token(&token), &route, json!({})).await,
                    "403 read_only"
                );
                changes += 1;
            }
        }
    }
    assert!(changes > 50, "{changes}");
}

#[tokio::test]
async fn tokens_and_the_console_cannot_obtain_lasting_access() {
    let service = Service::start().await;
    let token = create_token(&service, false).await;
    for caller in [Caller::Token(&token), ADMINISTRATOR] {
        for (route, body, expected) in [
            (
                "POST /v1/admin-tokens",
                json!({ "name": "more", "read_only": false, "ttl_ms": 1 }),
                "404 unknown_route",
            ),
            ("GET /v1/admin-tokens", Value::Null, "404 unknown_route"),
            ("PUT /v1/keyring", json!({ "archive": "00".repeat(32), "wrapped": "00" }), "404 unknown_route"),
            ("POST /v1/join-tokens", json!({ "roles": ["operator"] }), "400 invalid_request"),
            ("POST /v1/join-tokens", json!({ "roles": ["meta"], "ttl_ms": 3_600_001 }), "403 local_only"),
        ] {
            assert_eq!(failure(&service, caller, route, body).await, expected, "{route}");
        }
    }
}

#[tokio::test]
async fn the_local_routes_are_audited_without_their_secrets() {
    let service = Service::start().await;
    let (token, key) = (create_token(&service, false).await, "5a".repeat(32));
    let keyring = json!({ "archive": key, "wrapped": key });
    assert_eq!(service.call(Caller::Socket, "PUT /v1/keyring", keyring).await.0, 200);
    let log = service.audit_log().await;
    assert_eq!(
        Vec::from_iter(log.iter().map(|entry| &entry["action"])),
        ["admin-token.create", "keyring.update"]
    );
    let text = json!(log).to_string();
    assert!(!text.contains(&token) && !text.contains(&key), "{text}");
}

/// With `UPDATE_REFERENCE=1`, it writes the document first.
#[test]
fn the_reference_is_the_openapi_document() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/admin-api.json");
    let document = http::description().to_pretty_json().expect("JSON") + "\n";
    if std::env::var_os("UPDATE_REFERENCE").is_some() {
        std::fs::write(path, &document).expect("the reference is written");
    }
    let reference: Value =
        serde_json::from_slice(&std::fs::read(path).expect("the reference")).expect("JSON");
    assert!(reference == json!(http::description()), "the API changed: run `make reference`");
}

#[test]
fn the_reference_lists_the_routes() {
    let mut table = "| Route | Purpose | Query parameters | Audit action |\n|---|---|---|---|\n".to_owned();
    for (path, methods) in json!(http::description())["paths"].as_object().expect("paths") {
        for method in
            ["get", "post", "put", "patch", "delete"].into_iter().filter(|method| methods[method].is_object())
        {
            let route = &methods[method];
            let purpose = route["summary"].as_str().expect("each route has a doc comment").replace('\n', " ");
            let query =
                route["parameters"].as_array().into_iter().flatten().filter(|one| one["in"] == "query");
            let names =
                Vec::from_iter(query.map(|one| format!("`{}`", one["name"].as_str().expect("a name"))));
            let (method, names) = (method.to_uppercase(), names.join(", "));
            let request = hyper::Request::builder().method(&*method).uri(path.replace(['{', '}'], ""));
            let request = request.body(Default::default()).expect("a request");
            let action = match http::recording::is_recorded(&request) {
                true => format!("`{}`", http::recording::action_name(request.method(), path).0),
                false => String::new(),
            };
            table += &format!("| `{method} {path}` | {purpose} | {names} | {action} |\n");
        }
    }
    xtask::check_table("reference/admin-api-routes.md", &table);
}
