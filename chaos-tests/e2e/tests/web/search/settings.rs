//! Contents of plain and of encrypted buckets are searched only while that is turned on.

use super::{Engine, names, results, until_complete, until_found};
use crate::client::{Web, ok};
use holdfast_e2e::Client;
use serde_json::{Value, json};

const ENCRYPT: &[u8] = b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
    <SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";

pub fn run(engine: &Engine) {
    let world = engine.world("settings");
    let alice = Web::alice(&world);
    let key = ok(alice.send("POST", "/account/keys", b""));
    let address = &world.server.as_ref().expect("a running server").s3;
    let s3 = Client::with_keys(
        address,
        key["access_key"].as_str().expect("a text"),
        key["secret_key"].as_str().expect("a text"),
    );
    s3.create_bucket("plain");
    ok(alice.json("POST", "/spaces", json!({ "name": "vault" })));
    assert!(s3.request("PUT", "/vault", &[("encryption", "")], ENCRYPT).status < 300);
    for bucket in ["plain", "vault", "docs"] {
        s3.put(&format!("/{bucket}/{bucket}-note.txt"), format!("tangerine in {bucket}").as_bytes());
    }
    let all = ["docs-note.txt", "plain-note.txt", "vault-note.txt"];
    until_found(&alice, "note", &all);
    until_found(&alice, "tangerine", &["docs-note.txt"]);
    until_complete(&alice);

    let flags = |setting: Value| {
        ["enabled", "is_default", "is_encrypted", "may_change"].map(|it| setting[it] == true)
    };
    let get = |space: &str| flags(ok(alice.get("/content-search", &[("space", space)])));
    let set = |change: Value| flags(ok(alice.json("PUT", "/content-search", change)));
    let found = |query: &str| {
        let mut found = names(&results(&alice, &[("q", query)]));
        found.sort();
        found
    };
    assert_eq!(get("docs"), [true, true, false, true]);
    assert_eq!(get("plain"), [false, true, false, true]);
    assert_eq!(get("vault"), [false, true, true, true]);
    assert_eq!(found("tangerine"), ["docs-note.txt"]);

    assert_eq!(set(json!({ "space": "plain", "enabled": true })), [true, false, false, true]);
    assert_eq!(set(json!({ "space": "vault", "enabled": true })), [true, false, true, true]);
    until_found(&alice, "tangerine", &all);

    // Turning it off needs no waiting.
    assert_eq!(set(json!({ "space": "plain" })), [false, true, false, true]);
    assert_eq!(set(json!({ "space": "vault" })), [false, true, true, true]);
    assert_eq!(set(json!({ "space": "docs", "enabled": false })), [false, false, false, true]);
    assert_eq!(found("tangerine"), [""; 0]);
    assert_eq!(found("note"), all);
    super::until_metric(&world, "holdfast_search_files_with_text", 0.0);
}
