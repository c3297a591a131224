//! What a query finds: formats, languages, filters, ranking, passages and pages.

use super::{Engine, documents, names, page, passage, results, until_found};
use crate::client::{Web, ok, refused};
use holdfast_e2e::{Client, devices::World};
use serde_json::json;

pub fn run(engine: &Engine) {
    let world = engine.world("finding");
    let alice = Web::alice(&world);
    let files = [
        ("reports/annual.pdf", documents::pdf("The harbour crane was repaired in spring")),
        ("reports/letter.docx", documents::docx("Dear tenant, the crane near the harbour is loud")),
        ("reports/old/costs.xlsx", documents::xlsx("Crane maintenance")),
        ("reply.eml", documents::eml("Invoice overdue", "Please pay for the scaffolding")),
        ("wide.txt", documents::utf16("Grüße aus Köln")),
        ("narrow.txt", documents::latin1("Un café très agréable à côté de la fenêtre")),
        ("Résumé.md", b"# Experience\n\nTen years as a lighthouse keeper".to_vec()),
        ("page.html", b"<html><body><p class=\"markup\">Visible <b>paragraph</b></p></body></html>".to_vec()),
        ("chinese.txt", "我们明天在北京讨论预算。".into()),
        ("japanese.txt", "東京で新しいプロジェクトの会議があります。".into()),
        ("Bu\u{308}ro/README", b"Feed the zebra".to_vec()),
        ("plot.ipynb", br#"{"cells": [{"source": ["Count each zebra"]}]}"#.to_vec()),
        ("large.bin", vec![0; 50_000]),
    ];
    for (path, bytes) in &files {
        alice.put("docs", path, bytes);
    }
    world.client().put("/docs/from-s3.txt", b"Written by a nightly script");
    for (query, expected) in QUERIES {
        until_found(&alice, query, expected);
    }
    near_matches_follow_exact_ones(&world, &alice);
    parameters_filter(&alice);
    results_describe_their_files(&alice);
    ranking_and_paging(&alice);
    bad_requests_are_explained(&alice);
    super::command::run(&world, &alice);
}

const CRANES: &[&str] = &["annual.pdf", "costs.xlsx", "letter.docx"];

/// The first queries wait until each file has been read. Those that must find nothing follow them.
const QUERIES: &[(&str, &[&str])] = &[
    ("crane", CRANES),
    ("scaffolding overdue", &["reply.eml"]),
    ("KOLN grüße", &["wide.txt"]),
    ("cafe fenetre", &["narrow.txt"]),
    ("lighthouse", &["Résumé.md"]),
    ("paragraph", &["page.html"]),
    ("北京", &["chinese.txt"]),
    ("プロジェクト 会議", &["japanese.txt"]),
    ("nightly", &["from-s3.txt"]),
    ("zebra", &["README", "plot.ipynb"]),
    ("zebra in:docs/B\u{fc}ro", &["README"]),
    ("resume", &["Résumé.md"]),
    ("Re\u{301}sume\u{301} keeper", &["Résumé.md"]),
    ("agre\u{301}able", &["narrow.txt"]),
    ("markup", &[]),
    ("京北", &[]),
    ("harbour crane", &["annual.pdf", "letter.docx"]),
    ("\"harbour crane\"", &["annual.pdf"]),
    ("\"crane harbour\"", &[]),
    ("crane -harbour", &["costs.xlsx"]),
    ("crane lighthouse", &[]),
    ("lighthouse OR scaffolding OR \"harbour crane\"", &["Résumé.md", "annual.pdf", "reply.eml"]),
    ("crane tenant OR maintenance", &["costs.xlsx", "letter.docx"]),
    ("crane ext:pdf OR ext:xlsx", &["annual.pdf", "costs.xlsx"]),
    ("*.pdf", &["annual.pdf"]),
    ("crane *.docx", &["letter.docx"]),
    ("crane type:spreadsheet", &["costs.xlsx"]),
    ("crane ext:pdf", &["annual.pdf"]),
    ("type:folder", &["Bu\u{308}ro", "old", "reports"]),
    ("size:>40kB", &["large.bin"]),
    ("crane after:2001-01-01", CRANES),
    ("crane before:2001-01-01", &[]),
    ("crane by:me", CRANES),
    ("nightly by:alice", &[]),
];

fn near_matches_follow_exact_ones(world: &World, alice: &Web) {
    alice.put(
        "docs",
        "near/Harbour/offer.txt",
        "Handelsrechnung RG7700412 für Köhler, 1.048,50 an DE00 1111 2222 33".as_bytes(),
    );
    alice.put("docs", "near/receipt.txt", b"Eine Rechnung for twelve laptops");
    until_found(alice, "laptops OR RG7700412", &["offer.txt", "receipt.txt"]);
    for (query, expected) in [
        ("rechnung", &["exact: Eine [Rechnung] for", "near: [Handelsrechnung] RG"][..]),
        ("laptop", &["near: Eine Rechnung for twelve [laptops]"]),
        ("twel lpatops", &["near: Eine Rechnung for [twelve] [laptops]"]),
        ("reciept", &["near: "]),
        ("koehler", &["near: Handelsrechnung RG7700412 für [Köhler]"]),
        ("7700412", &["near: Handelsrechnung [RG7700412]"]),
        ("RG 7700412", &["near: Handelsrechnung [RG7700412]"]),
        ("1048.5", &["near: Handelsrechnung RG7700412 für Köhler, [1.048,50]"]),
        ("DE001111222233", &["near: Handelsrechnung"]),
        ("harbour offer", &["near: "]),
        ("\"laptop\"", &[]),
        ("laptop -twelve", &[]),
        ("rechnung for eleven laptops", &["near: Eine [Rechnung] [for] twelve [laptops]"]),
        ("eine rechnung twelve koehler", &["near: [Eine] [Rechnung] for [twelve]"]),
        ("receipt rechnung eleven", &["near: Eine [Rechnung]"]),
        ("offer rechnung koehler laptops", &["near: [Handelsrechnung]"]),
        ("rechnung for eleven tablets", &[]),
        ("rechnung eleven", &[]),
        ("rechnung for \"eleven\" laptops", &[]),
        ("rechnung for eleven laptops -twelve", &[]),
        ("rechnung for eleven laptops ext:pdf", &[]),
    ] {
        let show = |result: &serde_json::Value| {
            format!("{}: {}", if result["is_near"] == true { "near" } else { "exact" }, passage(result))
        };
        let found = Vec::from_iter(results(alice, &[("q", query), ("limit", "1")]).iter().map(show));
        let is_expected = found.len() == expected.len()
            && found.iter().zip(expected).all(|(found, start)| found.starts_with(start));
        assert!(is_expected, "{query}: {found:?}");
    }
    // Also those of a bucket that is only scanned.
    let key = ok(alice.send("POST", "/account/keys", b""));
    let [access, secret] = ["access_key", "secret_key"].map(|field| key[field].as_str().expect("a text"));
    let plain = Client::with_keys(&world.server.as_ref().expect("a running server").s3, access, secret);
    plain.create_bucket("scanned");
    plain.put("/scanned/laptop.bin", b"");
    for limit in ["1", "30"] {
        assert_eq!(
            names(&results(alice, &[("q", "laptop"), ("limit", limit)])),
            ["laptop.bin", "receipt.txt"]
        );
    }
    ["/scanned/laptop.bin", "/scanned"].iter().for_each(|path| plain.delete(path));
    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["near"] })));
}

fn parameters_filter(alice: &Web) {
    let letter = ok(alice.get("/files/entry", &[("space", "docs"), ("path", "reports/letter.docx")]));
    let [time, bytes] = ["modified_ms", "bytes"].map(|field| letter[field].to_string());
    let check = |filters: &[(&str, &str)], expected: &[&str]| {
        let mut found = names(&results(alice, &[&[("q", "crane")][..], filters].concat()));
        found.sort();
        assert_eq!(found, expected, "{filters:?}");
    };
    check(&[("space", ""), ("folder", ""), ("kinds", ""), ("person", ""), ("after", "")], CRANES);
    check(&[("space", "docs")], CRANES);
    check(&[("space", "docs"), ("folder", "reports")], CRANES);
    check(&[("space", "docs"), ("folder", "reports/old")], &["costs.xlsx"]);
    check(&[("kinds", "pdf,document")], &["annual.pdf", "letter.docx"]);
    check(&[("modified_from_ms", time.as_str())], &["costs.xlsx", "letter.docx"]);
    check(&[("modified_to_ms", time.as_str())], &["annual.pdf", "letter.docx"]);
    check(&[("bytes_min", bytes.as_str())], &["costs.xlsx", "letter.docx"]);
    check(&[("bytes_max", bytes.as_str())], &["annual.pdf", "letter.docx"]);
    check(&[("person", "alice")], CRANES);
    let newest = results(alice, &[("q", "crane"), ("order", "newest")]);
    assert_eq!(names(&newest), ["costs.xlsx", "letter.docx", "annual.pdf"]);
}

fn results_describe_their_files(alice: &Web) {
    let only = |query: &str| results(alice, &[("q", query)]).remove(0);
    let found = only("repaired");
    let fields = ["space", "space_name", "path", "can_edit"].map(|field| found[field].clone());
    assert_eq!(json!(fields), json!(["docs", "docs", "reports/annual.pdf", true]));
    let listed = ok(alice.get("/files", &[("space", "docs"), ("path", "reports")]));
    assert_eq!(found["entry"], listed["entries"][0]);
    assert!(passage(&found).contains("crane was [repaired] in spring"), "{found}");
    for (query, shown) in [("cafe", "Un [café] très"), ("北京", "在[北京]讨"), ("resume", "")] {
        let text = passage(&only(query));
        assert!(text.contains(shown) && text.is_empty() == shown.is_empty(), "{query}: {text}");
    }
    let filler = "Nothing of interest happens here. ".repeat(500);
    alice.put("docs", "long.txt", format!("{filler}A walrus appears. {filler}").as_bytes());
    until_found(alice, "walrus", &["long.txt"]);
    let text = passage(&only("walrus"));
    assert!(text.contains("A [walrus] appears") && text.len() < 1000, "{text}");
}

fn ranking_and_paging(alice: &Web) {
    let filler = "and many other words follow ".repeat(50);
    alice.put("docs", "rank/often.txt", b"budget budget budget for the budget");
    alice.put("docs", "rank/budget.txt", b"figures");
    let rare = ["rare-1.txt", "rare-2.txt", "rare-3.txt"];
    for name in rare {
        alice.put("docs", &format!("rank/{name}"), format!("one budget {filler}").as_bytes());
    }
    until_found(alice, "budget", &[&["budget.txt", "often.txt"][..], &rare[..]].concat());
    until_found(alice, "figures", &["budget.txt"]);
    assert_eq!(names(&results(alice, &[("q", "budget")]))[..2], ["budget.txt", "often.txt"]);

    for order in ["relevance", "newest"] {
        let whole = names(&results(alice, &[("q", "budget"), ("order", order)]));
        let paged = [("q", "budget"), ("order", order), ("limit", "2")];
        let first = page(alice, &paged);
        assert!(
            first["results"].as_array().expect("an array").len() == 2 && first["next"].is_string(),
            "{first}"
        );
        assert_eq!(names(&results(alice, &paged)), whole);
    }
}

fn bad_requests_are_explained(alice: &Web) {
    for (name, value, status, hint) in [
        ("q", "type:cake", 400, "spreadsheet"),
        ("kinds", "cake", 400, "spreadsheet"),
        ("order", "random", 400, "newest"),
        ("bytes_min", "-1", 400, "bytes_min"),
        ("after", "not a token", 400, ""),
        ("space", "missing", 404, "missing"),
    ] {
        let mut parameters = vec![(name, value)];
        parameters.extend((name != "q").then_some(("q", "crane")));
        let message = refused(alice.get("/search/files", &parameters), status);
        assert!(message.contains(hint), "{name}: {message}");
    }
}
