//! The console's object browser, backlogs and load figures.

use crate::client::{Web, each, ok, url};
use holdfast_e2e::devices::World;
use serde_json::{Value, json};

fn content(query: &[(&str, &str)]) -> String {
    url("/api/admin/v1/buckets/vault/content", query)
}

#[test]
fn only_a_full_administrator_uploads_reads_and_deletes_objects() {
    let world = World::new();
    let (admin, auditor) = (Web::administrator(&world), Web::new_user(&world, "auditor"));
    ok(admin.admin("POST", "/buckets", json!({ "name": "vault", "object_lock": true })));
    let page = content(&[("key", "a b/page.html"), ("content_type", "text/html")]);
    ok(admin.raw("PUT", &page, b"<p>first</p>"));
    assert_eq!(admin.raw("PUT", &page, b"again").status, 409, "nothing is replaced unasked");
    let range = admin.with("range", "bytes=3-7").raw("GET", &page, b"");
    assert_eq!(range.status, 206);
    assert_eq!(range.text(), "first");
    let address = json!({ "key": "a b/page.html" });
    let details = ok(admin.admin("POST", "/buckets/vault/inspect-object", address));
    assert_eq!((&details["size"], &details["content_type"]), (&json!(12), &json!("text/html")));

    for role in [None, Some("read_only")] {
        if let Some(role) = role {
            ok(admin.admin("PATCH", "/users/auditor", json!({ "role": role })));
        }
        for method in ["GET", "PUT", "POST", "DELETE"] {
            assert_eq!(auditor.raw(method, &page, b"").status, 403, "{method} {role:?}");
            assert_eq!(Web::stranger(world.web()).raw(method, &page, b"").status, 401, "{method}");
        }
    }

    let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    ok(admin.admin("PUT", "/buckets/vault/settings/object-lock", json!({ "document": rule })));
    let started = ok(admin.raw("POST", &content(&[("key", "large")]), b""));
    let upload = ("upload_id", started["upload_id"].as_str().expect("an upload ID"));
    let part = ok(admin.raw("PUT", &content(&[("key", "large"), upload, ("part", "1")]), b"one part"));
    let list = json!({ "etags": [part["etag"]] }).to_string();
    ok(admin.raw("POST", &content(&[("key", "large"), upload]), list.as_bytes()));
    assert_eq!(admin.raw("GET", &content(&[("key", "large")]), b"").text(), "one part");
    let locked = ok(admin.admin("POST", "/buckets/vault/inspect-object", json!({ "key": "large" })));
    assert_eq!(locked["retention_mode"], "GOVERNANCE");

    for (address, status) in [
        (json!({ "key": "" }), 400),
        (json!({ "key": "large", "version_id": locked["version_id"] }), 409),
        (json!({ "key": "a b/page.html", "version_id": details["version_id"] }), 200),
    ] {
        let deleted = admin.admin("POST", "/buckets/vault/delete-object", address.clone());
        assert_eq!(deleted.status, status, "{address}");
    }
    assert_eq!(admin.raw("GET", &page, b"").status, 404);
    let actions = each(&ok(admin.admin("GET", "/audit", Value::Null))["entries"], "action");
    for action in ["bucket.upload-object", "bucket.download-object", "bucket.delete-object"] {
        assert!(actions.iter().any(|found| found == action), "{action}: {actions:?}");
    }

    assert_eq!(ok(admin.admin("GET", "/buckets/vault/backlogs", Value::Null)), json!([]));
    assert_eq!(admin.admin("POST", "/webhooks/missing/test", Value::Null).status, 404);
    let host = &ok(admin.admin("GET", "/nodes", Value::Null))[0];
    assert!(host["load"]["memory_total"].as_u64() > Some(0), "{host}");
    let disk = &ok(admin.admin("GET", "/devices", Value::Null))[0];
    assert!(disk["load"].is_object() && disk["fill"].is_number() && disk["path"].is_string(), "{disk}");
}
