//! The text of a search, then a line break, then a file's name or content.
#![no_main]

#[path = "../../../gateway/content/search/src"]
mod search {
    pub mod kind;
    pub mod passage;
    pub mod syntax;
    pub mod terms;
}

// What the included files import from their crate.
use search::{kind, passage, syntax, terms};
mod request {
    pub struct PassagePart {
        pub text: String,
        pub is_match: bool,
    }
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    let (typed, content) = text.split_once('\n').unwrap_or((&*text, &*text));
    for list in [terms::of_name(content), terms::grams_of_name(content)] {
        assert!(list.split(' ').all(|term| (1..=128).contains(&term.len())));
    }
    let clock = syntax::Clock { now_ms: 1 << 40, utc_offset_minutes: 60 };
    let Ok(mut parsed) = syntax::parse(typed, clock) else { return };
    assert!(parsed.words.len() + parsed.excluded.len() <= syntax::PARTS_MAX);
    let name = syntax::Name::new(content);
    parsed.words = syntax::near::widen(&parsed.words).iter().flat_map(syntax::Word::forms).cloned().collect();
    for word in &parsed.words {
        assert!(!word.text.is_empty() && (!word.in_content || !word.terms.is_empty()));
        std::hint::black_box(word.matches_path(&[], &name) && word.reaches_content());
    }
    parsed.words.retain(|word| word.in_content);
    for part in passage::of(content, &parsed.words, std::time::Instant::now()) {
        assert!(!part.text.is_empty() && !part.text.contains(char::is_control));
    }
});
