//! Mail settings, invitations by mail, addresses, and whom users can find. No sender runs here.

use crate::support::{Caller, Service};
use serde_json::{Value, json};

async fn ok(service: &Service, route: &str, body: Value) -> Value {
    let (status, answer) = service.call(Caller::Socket, route, body).await;
    assert_eq!(status, 200, "{route}: {answer}");
    answer
}

async fn refused(service: &Service, route: &str, body: Value, cause: &str) {
    let (status, problem) = service.call(Caller::Socket, route, body).await;
    assert!(status == 400 && problem["error"].to_string().contains(cause), "{route}: {status} {problem}");
}

fn settings_with(field: &str, value: Value) -> Value {
    let mut settings = json!({ "host": "mail.example.org", "port": 587, "username": "relay-account",
        "from": "files@example.org", "web_url": "https://example.org/app/" });
    settings[field] = value;
    settings
}

#[tokio::test]
async fn the_password_is_never_shown_and_stays_with_its_server() {
    let service = Service::start().await;
    assert_eq!(ok(&service, "GET /v1/mail", Value::Null).await["settings"], Value::Null);
    let first = ok(&service, "PUT /v1/mail", settings_with("password", json!("hunter2"))).await;
    for (field, value) in [
        ("host", json!("other.example.org")),
        ("port", json!(588)),
        ("username", json!("other-account")),
        ("security", json!("none")),
        ("ca_pem", json!("another CA")),
    ] {
        refused(&service, "PUT /v1/mail", settings_with(field, value), "enter the password again").await;
    }
    let kept = ok(&service, "PUT /v1/mail", settings_with("bundle_seconds", json!(5))).await;
    assert_eq!(kept["settings"]["has_password"], true);
    let dropped = ok(&service, "PUT /v1/mail", settings_with("username", Value::Null)).await;
    assert_eq!(dropped["settings"]["has_password"], false);
    ok(&service, "DELETE /v1/mail", Value::Null).await;
    refused(&service, "POST /v1/mail/test", json!({ "to": "ann@example.org" }), "no mail server").await;
    let text = json!([first, kept, service.audit_log().await]).to_string();
    assert!(
        text.contains("mail.update") && text.contains("mail.delete") && !text.contains("hunter2"),
        "{text}"
    );
}

#[tokio::test]
async fn an_invitation_is_queued_for_the_users_own_address() {
    let (service, by_mail) = (Service::start().await, json!({ "send_mail": true }));
    ok(&service, "POST /v1/users", json!({ "name": "ann" })).await;
    ok(&service, "POST /v1/users", json!({ "name": "bob", "email": "bob@example.org" })).await;
    refused(&service, "POST /v1/users/bob/invite", by_mail.clone(), "no mail server").await;
    ok(&service, "PUT /v1/mail", settings_with("username", Value::Null)).await;
    refused(&service, "POST /v1/users/ann/invite", by_mail.clone(), "no email address").await;
    for (change, cause) in [
        (json!({ "email": "Bob@example.org" }), "another user"),
        (json!({ "email": "ann@example.org\r\nBcc: bob@example.org" }), "not valid"),
        (json!({ "display_name": " " }), "display name"),
    ] {
        refused(&service, "PATCH /v1/users/ann", change, cause).await;
    }
    let change = json!({ "email": "ann@example.org", "display_name": "Ann" });
    let ann = ok(&service, "PATCH /v1/users/ann", change).await;
    assert_eq!([&ann["email"], &ann["display_name"]], ["ann@example.org", "Ann"]);

    assert_eq!(ok(&service, "POST /v1/users/ann/invite", Value::Null).await["mail_queued"], false);
    let link = ok(&service, "POST /v1/users/ann/invite", by_mail).await;
    assert_eq!(link["mail_queued"], true);
    assert_eq!(link["url"], format!("https://example.org/app{}", link["path"].as_str().expect("a path")));
    assert_eq!(ok(&service, "GET /v1/mail", Value::Null).await["queue"]["waiting"], 1);

    // The link may have gone to a mistyped address.
    assert_ne!(ok(&service, "GET /v1/users/ann/access", Value::Null).await["pending"], json!([]));
    assert_eq!(ok(&service, "PATCH /v1/users/ann", json!({ "email": "" })).await["email"], Value::Null);
    assert_eq!(ok(&service, "GET /v1/users/ann/access", Value::Null).await["pending"], json!([]));
}

#[tokio::test]
async fn the_discovery_setting_is_stored() {
    let service = Service::start().await;
    assert_eq!(ok(&service, "GET /v1/discovery", Value::Null).await["mode"], "everyone");
    ok(&service, "PUT /v1/discovery", json!({ "mode": "groups" })).await;
    assert_eq!(ok(&service, "GET /v1/discovery", Value::Null).await["mode"], "groups");
}
