//! Compares the manual's keys with those that the readers ask for.

use super::File;
use crate::{Config, host::HostConfig, state::State};
use holdfast_gateway_bucket::kinds;
use std::{cell::RefCell, collections::BTreeSet};

thread_local! {
    static ASKED: RefCell<BTreeSet<String>> = RefCell::default();
}

pub(super) fn note_keys(file: &File<'_>) {
    let tables = file.nested.iter().map(|(_, table)| table).chain([&file.table]);
    ASKED.with_borrow_mut(|asked| asked.extend(tables.flat_map(|table| table.known.clone())));
}

fn assert_lists(listed: impl IntoIterator<Item = String>, left_out: impl Fn(&str) -> bool) {
    let key = |text: String| text.trim_matches(['[', ']']).trim_start_matches("device.").to_owned();
    let (listed, asked) = (BTreeSet::from_iter(listed.into_iter().map(key)), ASKED.take());
    let differing = Vec::from_iter(listed.symmetric_difference(&asked).filter(|key| !left_out(key)));
    assert!(differing.is_empty(), "only the manual or only the code has {differing:?}");
}

#[test]
fn the_reference_lists_the_configuration_keys() {
    drop(Config::check("f", "search_engine = 'opensearch'\nvault_address = 'https://localhost'\n[[device]]"));
    drop(HostConfig::check(
        "f",
        "roles = ['meta', 'storage', 'gateway']\ncluster_secret_file = 'x'\n[[device]]",
    ));
    assert_lists(xtask::column("reference/configuration.md", "Key"), |_| false);
}

#[test]
fn the_reference_lists_the_keys_of_the_state_file() {
    let page = "reference/state-file.md";
    let (dir, tables) = (tempfile::tempdir().unwrap(), xtask::column(page, "Table"));
    std::fs::write(dir.path().join("state"), Vec::from_iter(tables.clone()).join("\n")).unwrap();
    drop(State::from_file(&dir.path().join("state")));
    // The settings have their own page.
    let is_setting = |key: &str| kinds::named(key.trim_end_matches("_file")).is_some();
    assert_lists(xtask::column(page, "Key").into_iter().chain(tables), is_setting);
}
