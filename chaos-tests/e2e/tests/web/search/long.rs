//! The tests of the long tier: OpenSearch, a cluster, and text recognition.

#[path = "../../../../../gateway/content/index/tests/engines/opensearch_node.rs"]
mod opensearch_node;

use super::{
    Engine, documents, finding, following, passage, permissions, photos, rebuilding, results, settings,
    until_found,
};
use crate::client::{Web, ok};
use holdfast_e2e::{
    can,
    cluster::Cluster,
    devices::{PASSWORD, feed},
    holdfast, succeeds,
};
use opensearch_node::OpenSearchNode;
use serde_json::json;
use std::{fs, process::Command};

/// One test runs them all, because OpenSearch is slow to start.
#[test]
fn opensearch_passes_the_same_tests() {
    let node = OpenSearchNode::start();
    let engine = Engine::OpenSearch(node.url.trim_start_matches("http://").to_owned());
    for run in [finding::run, permissions::run, photos::run, settings::run, following::run, rebuilding::run] {
        run(&engine);
    }
}

#[test]
fn each_gateway_of_a_cluster_answers() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::up(&dir.path().join("cluster"), &["--storage", "4", "--profile", "2+2"]);
    let mut create = Command::new(holdfast());
    create.args(["user", "create", "alice", "--password-stdin", "--operator"]).arg(cluster.operator());
    assert!(feed(create, PASSWORD).status.success());
    let [first, second] =
        ["gateway-1", "gateway-2"].map(|gateway| Web::sign_in(&cluster.web(gateway), "alice"));
    ok(first.json("POST", "/spaces", json!({ "name": "docs" })));
    first.put("docs", "one.docx", &documents::docx("A glacier melts"));
    second.put("docs", "two.txt", b"A glacier grows");
    for gateway in [&first, &second] {
        until_found(gateway, "glacier", &["one.docx", "two.txt"]);
    }
    ok(first.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["one.docx"] })));
    assert!(results(&second, &[("q", "melts")]).is_empty());

    cluster.script("kill", &["gateway-1"]);
    second.put("docs", "three.txt", b"A glacier calves");
    until_found(&second, "glacier", &["three.txt", "two.txt"]);
}

#[test]
fn an_older_document_with_a_current_extension_is_read() {
    if !can("LibreOffice", || succeeds("soffice", &["--version"])) {
        return;
    }
    let world = Engine::Tantivy.world("misnamed");
    let alice = Web::alice(&world);
    alice.put("docs", "letter.docx", br"{\rtf1\ansi A wooden wheelbarrow\par}");
    until_found(&alice, "wheelbarrow", &["letter.docx"]);
}

#[test]
fn text_in_a_picture_is_recognized() {
    if !can("text recognition", || succeeds("tesseract", &["--version"]) && succeeds("pdftoppm", &["-v"])) {
        return;
    }
    let world = Engine::Tantivy.world("scans");
    let alice = Web::alice(&world);
    let [source, picture] =
        ["source.pdf", "scan"].map(|name| world.dir.path().join(name).display().to_string());
    fs::write(&source, documents::pdf("Receipt for one wooden wheelbarrow")).unwrap();
    assert!(succeeds("pdftoppm", &["-png", "-r", "150", "-singlefile", &source, &picture]));
    alice.put("docs", "scan.png", &fs::read(format!("{picture}.png")).unwrap());
    until_found(&alice, "\"wooden wheelbarrow\"", &["scan.png"]);
    assert!(passage(&results(&alice, &[("q", "wheelbarrow")])[0]).contains("wooden [wheelbarrow]"));
}
