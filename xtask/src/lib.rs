//! Keeps the manual's generated tables equal to the code. Tests call this.

use std::{collections::BTreeSet, path::PathBuf};

fn path(page: &str) -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "../docs", page].iter().collect()
}

fn read(page: &str) -> String {
    std::fs::read_to_string(path(page)).unwrap_or_else(|error| panic!("docs/{page}: {error}"))
}

/// Compares `table` with the table of the page that has the same first line. With `UPDATE_REFERENCE=1`, writes it.
///
/// # Panics
/// If they differ.
pub fn check_table(page: &str, table: &str) {
    let text = read(page);
    let head = table.lines().next().unwrap_or_default();
    let start = text.find(head).unwrap_or_else(|| panic!("docs/{page} has no table {head}"));
    let end = text[start..].find("\n\n").map_or(text.len(), |length| start + length + 1);
    if std::env::var_os("UPDATE_REFERENCE").is_some() {
        std::fs::write(path(page), [&text[..start], table, &text[end..]].concat())
            .expect("the page is written");
    } else {
        assert!(text[start..end] == *table, "docs/{page} differs from the code: run `make reference`");
    }
}

/// The `code spans` in one column of the page's tables that have this title for it.
pub fn column(page: &str, title: &str) -> BTreeSet<String> {
    let text = read(page);
    let mut found = BTreeSet::new();
    for table in text.split("\n\n").filter(|block| block.starts_with('|')) {
        let Some(at) =
            table.lines().next().and_then(|head| head.split('|').position(|cell| cell.trim() == title))
        else {
            continue;
        };
        let cells = table.lines().filter_map(|row| row.split('|').nth(at));
        found.extend(cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).map(str::to_owned));
    }
    found
}
