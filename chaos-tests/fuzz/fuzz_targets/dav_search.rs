//! The `d:basicsearch` of a WebDAV SEARCH, and its patterns.
#![no_main]

// What the included files import from their crates.
extern crate self as holdfast_gateway_files;

#[path = "../../../gateway/api/nextcloud/src/search/like.rs"]
mod like;
#[path = "../../../gateway/api/nextcloud/src/search/query.rs"]
mod query;

use like::Pattern;
use query::{Query, Value};

fn composed(text: &str) -> String {
    icu_normalizer::ComposingNormalizerBorrowed::new_nfc().normalize(text).into_owned()
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    let escaped = text.replace('\\', "\\\\").replace('%', "\\%").replace('_', "\\_");
    assert!(Pattern::new(&format!("%{escaped}_")).matches(&format!("ab{text}c")));
    // The gateway refuses these before it parses them.
    if text.matches('<').count() > 256 || text.contains("<!DOCTYPE") {
        return;
    }
    let Ok(search) = xmltree::Element::parse(text.as_bytes()) else { return };
    let Ok(query) = Query::parse(&search) else { return };
    assert!(query.limit > 0);
    std::hint::black_box(query.condition.holds(&|_| Value::text("Résumé 100%.jpg")));
    if query.condition.holds(&|_| Value::Number(1))
        && let Some(lookup) = query.condition.lookup()
    {
        assert!(lookup.has_favourites || lookup.ids.contains(&1));
    }
});
