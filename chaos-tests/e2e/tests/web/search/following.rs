//! The index follows renames, copies and deletions, and reports the files that it cannot read.

use super::{Engine, documents, metric, results, until, until_found, until_metric};
use crate::client::{Web, each, ok};
use serde_json::{Value, json};

const EXTRACTIONS: &str = "holdfast_search_extractions_total";

pub fn run(engine: &Engine) {
    let world = engine.world("following");
    let alice = Web::alice(&world);
    alice.put("docs", "inbox/draft.docx", &documents::docx("The quince harvest"));
    until_found(&alice, "quince", &["draft.docx"]);
    assert_eq!(metric(&world, EXTRACTIONS), 1.0);

    let transfer = |route: &str, from: &str, to: &str| {
        ok(alice.json("POST", route, json!({ "space": "docs", "from": from, "to": to })));
    };
    transfer("/files/move", "inbox/draft.docx", "inbox/final.docx");
    until_found(&alice, "final quince", &["final.docx"]);
    until_found(&alice, "draft", &[]);
    transfer("/files/move", "inbox", "archive");
    let in_archive = [("q", "quince"), ("space", "docs"), ("folder", "archive")];
    until(
        "the file is found in its moved folder",
        || each(&json!(results(&alice, &in_archive)), "path"),
        |paths| *paths == ["archive/final.docx"],
    );
    transfer("/files/copy", "archive/final.docx", "copy.docx");
    until_found(&alice, "quince", &["copy.docx", "final.docx"]);
    assert_eq!(metric(&world, EXTRACTIONS), 1.0);

    let on_copy =
        |route: &str| ok(alice.json("POST", route, json!({ "space": "docs", "paths": ["copy.docx"] })));
    let paths = || each(&json!(results(&alice, &[("q", "quince")])), "path");
    on_copy("/files/delete");
    assert_eq!(paths(), ["archive/final.docx"]);
    on_copy("/files/undelete");
    until_found(&alice, "quince", &["copy.docx", "final.docx"]);
    until_metric(&world, "holdfast_search_files_with_text", 2.0);
    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["archive", "copy.docx"] })));
    ok(alice.json("POST", "/trash/empty", json!({ "space": "docs" })));
    assert_eq!(paths(), [""; 0]);
    until_metric(&world, "holdfast_search_files", 0.0);

    let whole = documents::docx("The medlar harvest");
    alice.put("docs", "broken.docx", &whole[..whole.len() / 2]);
    let status = || -> Value {
        serde_json::from_str(
            &world.server.as_ref().expect("a running server").order(&["search", "status", "--json"]),
        )
        .expect("JSON")
    };
    let shown = until("the status lists a file", status, |status| status["unreadable"][0].is_object());
    let fields = ["bucket", "key", "code"].map(|field| shown["unreadable"][0][field].clone());
    assert_eq!(json!(fields), json!(["docs", "broken.docx", "damaged"]));
    until_found(&alice, "broken", &["broken.docx"]);
}
