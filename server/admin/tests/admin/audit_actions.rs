//! The manual lists the audit actions that the sources name. Those of routes are generated, and those of commands are their words.

use std::{collections::BTreeSet, fs, path::Path};

/// The folders whose crates write entries.
const WRITERS: [&str; 4] = ["gateway", "jobs", "meta-raft", "server"];

/// Strings that begin like an action, and are none.
const OTHERS: [&str; 8] = [
    "admin.sock",
    "cluster.toml",
    "device.",
    "mail.example.org",
    "meta.recovering",
    "remote.php",
    "s3.amazonaws.com",
    "s3.events",
];

fn collect_strings(dir: &Path, found: &mut BTreeSet<String>) {
    for path in fs::read_dir(dir).expect("a folder").map(|entry| entry.expect("an entry").path()) {
        if path.file_stem().is_some_and(|name| name == "tests") {
            continue;
        } else if path.is_dir() {
            collect_strings(&path, found);
        } else if path.extension().is_some_and(|ending| ending == "rs") {
            let text = fs::read_to_string(&path).expect("a source");
            let is_name =
                |part: &&str| part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            found.extend(
                product.split('"').filter(|part| part.contains('.')).filter(is_name).map(str::to_owned),
            );
        }
    }
}

#[test]
fn the_reference_lists_the_audit_actions() {
    let mut listed = xtask::column("reference/audit-actions.md", "Actions");
    listed.extend(xtask::column("reference/admin-api-routes.md", "Audit action"));
    let noun = |name: &str| name.split('.').next().unwrap().to_owned();
    let nouns = BTreeSet::from_iter(listed.iter().filter(|name| name.contains('.')).map(|name| noun(name)));
    let mut named = BTreeSet::new();
    for folder in WRITERS {
        collect_strings(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(folder), &mut named);
    }
    named.retain(|name| nouns.contains(&noun(name)) && !OTHERS.contains(&name.as_str()));
    assert!(named.len() > 50, "{named:?}");
    assert_eq!(
        Vec::from_iter(named.difference(&listed)),
        [""; 0],
        "add these to docs/reference/audit-actions.md"
    );
}
