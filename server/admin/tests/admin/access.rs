//! Credentials end with their issuer.

use crate::support::{Caller, Service};
use serde_json::{Value, json};

const EVE: Caller<'_> = Caller::Console { user: "eve", read_only: false };

async fn ok(service: &Service, caller: Caller<'_>, route: &str, body: Value) -> Value {
    let (status, answer) = service.call(caller, route, body).await;
    assert_eq!(status, 200, "{route}: {answer}");
    answer
}

async fn with_administrator() -> Service {
    let service = Service::start().await;
    for name in ["eve", "ann"] {
        ok(&service, Caller::Socket, "POST /v1/users", json!({ "name": name })).await;
    }
    ok(&service, Caller::Socket, "PATCH /v1/users/eve", json!({ "role": "administrator" })).await;
    service
}

#[tokio::test]
async fn password_links_end_with_their_issuer_and_keys_stay_with_their_user() {
    let service = with_administrator().await;
    let key = ok(&service, EVE, "POST /v1/keys", json!({ "user": "ann" })).await;
    for (route, body) in [
        ("PATCH /v1/users/eve", json!({ "disabled": true })),
        ("PATCH /v1/users/eve", json!({ "no_role": true })),
        ("PATCH /v1/users/eve", json!({ "role": "read_only" })),
        ("POST /v1/users/eve/sign-out", Value::Null),
    ] {
        ok(&service, EVE, "POST /v1/users/ann/invite", Value::Null).await;
        let eve = ok(&service, Caller::Socket, "GET /v1/users/eve/access", Value::Null).await;
        assert_eq!(eve["issued"][0]["user"], "ann");
        assert_eq!(eve["issued_keys"][0]["access_key"], key["access_key"]);
        ok(&service, Caller::Socket, route, body.clone()).await;
        let restore = json!({ "disabled": false, "role": "administrator" });
        ok(&service, Caller::Socket, "PATCH /v1/users/eve", restore).await;
        let ann = ok(&service, Caller::Socket, "GET /v1/users/ann/access", Value::Null).await;
        assert_eq!(ann["pending"], json!([]), "{route} {body}");
        assert_eq!(ann["keys"][0]["issuer"], "user:eve");
    }
}

#[tokio::test]
async fn apply_makes_no_change_for_a_revoked_administrator() {
    let service = with_administrator().await;
    let state = |name: &str| json!({ "state": { "users": { name: {} } } });
    ok(&service, EVE, "POST /v1/apply", state("before")).await;
    ok(&service, Caller::Socket, "PATCH /v1/users/eve", json!({ "no_role": true })).await;
    assert_eq!(service.call(EVE, "POST /v1/apply", state("after")).await.0, 403);
    assert_eq!(service.call(Caller::Socket, "GET /v1/users/after", Value::Null).await.0, 404);
}
