//! Search in names and contents. Each scenario runs here with tantivy, and in [`long`] with OpenSearch.

mod command;
mod documents;
mod finding;
mod following;
mod long;
mod permissions;
mod photos;
mod rebuilding;
mod settings;

use crate::client::{Web, ok};
use holdfast_e2e::devices::World;
use serde_json::Value;
use std::{
    fmt::Debug,
    time::{Duration, Instant},
};

/// Enough for a busy machine. It is below the runner's limit, so that a failure shows the last answer.
const DEADLINE: Duration = Duration::from_secs(90);

/// No search of these tests has this many pages.
const PAGES_MAX: usize = 50;

enum Engine {
    Tantivy,
    /// With the node's HOST:PORT.
    OpenSearch(String),
}

impl Engine {
    /// A new server. In OpenSearch, its index has this name.
    fn world(&self, index: &'static str) -> World {
        match self {
            Self::Tantivy => World::new(),
            Self::OpenSearch(address) => {
                let url: &'static str = format!("http://{address}").leak();
                World::with(
                    vec!["--search-engine", "opensearch", "--search-url", url, "--search-index", index]
                        .leak(),
                )
            }
        }
    }
}

#[track_caller]
fn page(web: &Web, parameters: &[(&str, &str)]) -> Value {
    ok(web.get("/search/files", parameters))
}

/// The results of all pages.
#[track_caller]
fn results(web: &Web, parameters: &[(&str, &str)]) -> Vec<Value> {
    let mut answer = page(web, parameters);
    let mut all = Vec::new();
    for _ in 0..PAGES_MAX {
        all.extend(answer["results"].as_array().expect("results").iter().cloned());
        let Some(next) = answer["next"].as_str() else { return all };
        let others = parameters.iter().copied().filter(|(name, _)| *name != "after");
        answer = page(web, &Vec::from_iter(others.chain([("after", next)])));
    }
    panic!("the pages of {parameters:?} do not end");
}

fn names(results: &[Value]) -> Vec<String> {
    results.iter().map(|result| result["entry"]["name"].as_str().expect("a name").to_owned()).collect()
}

/// A result's passage, with its matches in brackets.
fn passage(result: &Value) -> String {
    let show = |part: &Value| {
        let text = part["text"].as_str().expect("a text");
        if part["is_match"] == true { format!("[{text}]") } else { text.to_owned() }
    };
    result["passage"].as_array().expect("a passage").iter().map(show).collect::<String>().replace("][", "")
}

/// Polls until an answer is as wanted, and returns it.
#[track_caller]
fn until<T: Debug>(what: &str, ask: impl Fn() -> T, is_wanted: impl Fn(&T) -> bool) -> T {
    let start = Instant::now();
    loop {
        let answer = ask();
        if is_wanted(&answer) {
            return answer;
        }
        assert!(start.elapsed() < DEADLINE, "expected: {what}; the last answer: {answer:?}");
        std::thread::park_timeout(Duration::from_millis(50));
    }
}

/// Waits until a query finds exactly these names, in any order.
#[track_caller]
fn until_found(web: &Web, query: &str, expected: &[&str]) {
    let mut expected = expected.to_vec();
    expected.sort_unstable();
    let found = || {
        let mut found = names(&results(web, &[("q", query)]));
        found.sort();
        found
    };
    until(&format!("{query} finds {expected:?}"), found, |found| *found == expected);
}

/// Waits until all of the user's spaces are in the index.
#[track_caller]
fn until_complete(web: &Web) {
    // This creates the personal space.
    ok(web.get("/spaces", &[]));
    until("complete results", || page(web, &[("q", "anything")]), |answer| answer["incomplete"] == false);
}

fn metric(world: &World, name: &str) -> f64 {
    world.server.as_ref().expect("a running server").metric(name)
}

#[track_caller]
fn until_metric(world: &World, name: &str, expected: f64) {
    until(&format!("{name} is {expected}"), || metric(world, name), |value| *value == expected);
}

#[test]
fn words_phrases_and_filters_find_documents_in_the_api_and_in_hf() {
    finding::run(&Engine::Tantivy);
}

#[test]
fn a_guest_finds_what_is_shared_and_nothing_once_access_ends() {
    permissions::run(&Engine::Tantivy);
}

#[test]
fn photos_are_listed_by_date_for_those_who_may_read_them() {
    photos::run(&Engine::Tantivy);
}

#[test]
fn plain_and_encrypted_buckets_need_content_search_turned_on() {
    settings::run(&Engine::Tantivy);
}

#[test]
fn the_index_follows_changes_without_extracting_again() {
    following::run(&Engine::Tantivy);
}

#[test]
fn a_lost_or_damaged_index_is_rebuilt() {
    rebuilding::run(&Engine::Tantivy);
}
