//! Tests of the search syntax.

use super::*;
use rand::{RngExt, SeedableRng, rngs::StdRng};

const DAY: i64 = 86_400_000;

/// Midnight before 14 March 2026, one hour east of UTC.
const MIDNIGHT: i64 = 20_526 * DAY - 3_600_000;

const CLOCK: Clock = Clock { now_ms: MIDNIGHT + 1000, utc_offset_minutes: 60 };

fn parsed(text: &str) -> Parsed {
    parse(text, CLOCK).unwrap()
}

#[test]
fn words_phrases_and_globs_are_told_apart() {
    for (text, expected) in [
        ("Résumé  2026", "Plain resume, Plain 2026"),
        ("„annual report“ \"open end", "Whole annual report, Whole open end"),
        ("a - b -c -\"d e\"", "Plain a, Plain b, Whole c, Whole d e"),
        ("budg* *.PDF 東京*", "Prefix budg, Glob *.pdf, Plain 東京"),
        ("zebra AND alpha and b", "Plain zebra, Plain alpha, Plain and, Plain b"),
        ("AND a \"OR\" b OR", "Plain and, Plain a, Whole or, Plain b, Plain or"),
        ("foo:bar why? \"type:pdf\"", "Plain foo:bar, Plain why?, Whole type:pdf"),
        ("name:\"my *.txt\" \"\"", "Glob my *.txt"),
    ] {
        let Parsed { words, excluded, .. } = parsed(text);
        let shown = Vec::from_iter(
            words.iter().chain(&excluded).map(|word| format!("{:?} {}", word.form, word.text)),
        );
        assert_eq!(shown.join(", "), expected);
    }
}

#[test]
fn words_match_names() {
    for (text, name, expected) in [
        ("sum", "Résumé.pdf", true),
        ("\"sum\"", "Résumé.pdf", false),
        ("\"annual report\"", "Annual_Report.pdf", true),
        ("\"annual report\"", "report annual", false),
        ("報告", "年次報告書.docx", true),
        ("*.pdf", "a.PDF", true),
        ("*.pdf", "a.pdf.txt", false),
        ("IMG_*.jp?g", "img_12.jpeg", true),
        ("IMG_*.jpg", "my img_12.jpg", false),
        ("*a*ab", "aaab", true),
        ("🎉", "party🎉.txt", true),
    ] {
        assert_eq!(parsed(text).words[0].matches(&Name::new(name)), expected, "{text} {name}");
    }
}

#[test]
fn dates_are_in_the_time_zone_of_the_caller() {
    let days = |first: i64, after: i64| MIDNIGHT + first * DAY..=MIDNIGHT + after * DAY - 1;
    for (text, expected) in [
        ("modified:2026-03-14", days(0, 1)),
        ("modified:14.3.2026", days(0, 1)),
        ("Modified:Today", days(0, 1)),
        ("modified:yesterday", days(-1, 0)),
        ("modified:2026-03", days(-13, 18)),
        ("modified:2025-12", days(-103, -72)),
        ("modified:2026", days(-72, 293)),
        ("after:2026-03 before:today", days(-13, 0)),
        ("modified:7d", CLOCK.now_ms - 7 * DAY..=i64::MAX),
    ] {
        assert_eq!(parsed(text), Parsed { modified_ms: Some(expected), ..Parsed::default() }, "{text}");
    }
}

#[test]
fn sizes_have_units_and_ranges() {
    for (text, expected) in [
        ("size:>10MB", 10_000_001..=i64::MAX),
        ("size:<=1,5k", 0..=1500),
        ("size:1-5 MiB", 1 << 20..=5 << 20),
        ("size:500kB..1GB", 500_000..=1_000_000_000),
        ("size:2KiB", 2048..=i64::MAX),
        ("size:0", 0..=0),
    ] {
        assert_eq!(parsed(text), Parsed { bytes: Some(expected), ..Parsed::default() }, "{text}");
    }
}

#[test]
fn filters_take_lists_and_quotes() {
    let expected = Parsed {
        kinds: vec![Kind::Pdf, Kind::Image],
        extensions: vec!["jpg".to_owned()],
        excluded_extensions: vec!["tmp".to_owned()],
        people: vec!["First Last".to_owned()],
        places: vec!["My files/2026".to_owned()],
        ..Parsed::default()
    };
    assert_eq!(parsed("type:pdf,photos ext:.JPG -ext:tmp by:\"First Last\" in:“/My files/2026/”"), expected);
}

#[test]
fn a_space_can_follow_the_colon_of_a_filter() {
    assert_eq!(parsed("type: pdf a by: \"First Last\""), parsed("type:pdf a by:\"First Last\""));
}

#[test]
fn a_bad_value_is_explained() {
    for (text, expected) in [
        ("type:cake", "ext:docx"),
        ("ext:", "ext:pdf"),
        ("after:2026-02-30", "after:2026-03-14"),
        ("before:2026-255", "before:2026-03-14"),
        ("size:big", "the filter \"size\" needs a limit or a range, as in size:>10MB"),
        ("name:", "the filter \"name\" needs a word"),
        ("-by:me", "the filter \"by\" cannot have a minus"),
        ("size:5-1", "size:>10MB"),
        ("zebra OR a*.txt", "OR cannot join"),
        ("zebra OR -alpha", "OR must stand between"),
        ("zebra OR type:pdf", "OR must stand between"),
        ("zebra OR OR alpha", "OR must stand between"),
        ("by:", "by:me"),
        ("in:/", "in:Projects"),
        ("-size:1", "-type:pdf"),
        ("a ".repeat(PARTS_MAX + 1).as_str(), "more than 32"),
        ("a".repeat(TEXT_BYTES_MAX + 1).as_str(), "512 bytes"),
    ] {
        assert!(parse(text, CLOCK).unwrap_err().contains(expected), "{text}");
    }
}

#[test]
fn any_text_gives_usable_words_or_an_error() {
    let pieces = "type:|size:|after:|name:|in:|ext:|-| | |\"|“|*|?|.|..|>|2026|12|99999999999|d|MB|é|東|ﬃ|\u{301}|\u{ad}|a";
    let (pieces, mut random) = (Vec::from_iter(pieces.split('|')), StdRng::seed_from_u64(1));
    let mut words = 0;
    for _ in 0..3000 {
        let length = random.random_range(0..10);
        let text: String = (0..length).map(|_| pieces[random.random_range(0..pieces.len())]).collect();
        let Ok(parsed) = parse(&text, CLOCK) else { continue };
        for word in parsed.words.iter().chain(&parsed.excluded) {
            words += 1;
            assert!(!word.text.is_empty() && (!word.in_content || !word.terms.is_empty()), "{text}");
            assert!(word.terms.iter().all(|term| !term.is_empty() && !term.contains(' ')), "{text}");
            assert!(word.form == Form::Whole || word.matches(&Name::new(&word.text)), "{text}");
        }
    }
    assert!(words > 1000);
}
