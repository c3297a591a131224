//! `hf search`.

use super::until_found;
use crate::client::Web;
use holdfast_e2e::devices::World;
use serde_json::json;

/// Searches the files that [`super::finding`] has stored.
pub fn run(world: &World, alice: &Web) {
    let mut laptop = world.device("laptop");
    let paths = |arguments: &[&str]| {
        let output = laptop.run(&[&["search"][..], arguments].concat());
        let mut paths: Vec<_> =
            output.lines().map(|line| line.split('\t').next().expect("a path").to_owned()).collect();
        paths.sort();
        paths
    };
    let (pdf, docx, xlsx) =
        ("docs/reports/annual.pdf", "docs/reports/letter.docx", "docs/reports/old/costs.xlsx");
    assert_eq!(paths(&["harbour", "crane"]), [pdf, docx]);
    assert_eq!(paths(&["harbour crane"]), [pdf]);
    assert_eq!(paths(&["harbour type:document"]), [docx]);
    assert_eq!(paths(&["crane", "--in", "docs/reports/old"]), [xlsx]);
    assert_eq!(
        paths(&["crane", "--type", "pdf,spreadsheet", "--by", "me", "--after", "2001-01-01"]),
        [pdf, xlsx]
    );
    assert_eq!(paths(&["--size", ">40kB"]), ["docs/large.bin"]);

    let notes = |arguments: &[&str]| {
        let output = laptop.output(&[&["search"][..], arguments].concat());
        let lines = String::from_utf8_lossy(&output.stdout).lines().count();
        (output.status.code(), lines, String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let cases: [(&[&str], i32, usize, &str); 5] = [
        (&["crane", "--limit", "2"], 0, 2, "--limit"),
        (&["crane", "--before", "2001-01-01"], 0, 0, "No files"),
        (&["crane", "--type", "cake"], 1, 0, "spreadsheet"),
        (&["crane", "--in", "missing"], 1, 0, "missing"),
        (&[], 2, 0, "WORDS"),
    ];
    for (arguments, code, lines, note) in cases {
        let (exit, printed, said) = notes(arguments);
        assert!(
            exit == Some(code) && printed == lines && said.contains(note),
            "{arguments:?}: {exit:?} {said}"
        );
    }

    world.client().put("/docs/a\u{9b}2J.txt", "\u{1b}[2J penguin \u{9b}2J".as_bytes());
    until_found(alice, "penguin", &["a\u{9b}2J.txt"]);
    for arguments in [&["search", "penguin"][..], &["search", "penguin", "--json"]] {
        let output = laptop.run(arguments);
        let is_control = |letter: char| letter.is_control() && !['\n', '\t'].contains(&letter);
        assert!(output.contains("penguin") && !output.contains(is_control), "{output:?}");
    }

    laptop.run(&["sync", "add", "docs/reports", &laptop.root.display().to_string()]);
    assert_eq!(
        laptop.json(&["search", "repaired"])[0]["local_path"],
        json!(null),
        "it is not downloaded yet"
    );
    laptop.start();
    laptop.wait();
    let local = laptop.path("annual.pdf");
    let line = laptop.run(&["search", "repaired", "--in", &laptop.root.display().to_string()]);
    assert!(line.starts_with(&format!("{local}\t")) && line.contains("crane was repaired"), "{line}");
    let found = laptop.json(&["search", "repaired"]);
    let fields = ["space", "path", "local_path", "kind"].map(|field| found[0][field].clone());
    assert_eq!(json!(fields), json!(["docs", "reports/annual.pdf", local, "file"]));
    assert!(super::passage(&found[0]).contains("[repaired]"), "{found}");
}
