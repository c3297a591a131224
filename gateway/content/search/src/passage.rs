//! Cuts the passage around the best match out of a file's text.
//!
//! A byte search finds the places where a word is spelled as it is normalized. Only if that finds no match is the
//! whole text split into terms, which is much slower.

use crate::{
    request::PassagePart,
    syntax::{Form, Word},
    terms,
};
use memchr::memmem;
use std::{
    collections::BTreeSet,
    ops::{ControlFlow, Range},
    time::Instant,
};

/// Characters of a passage, and how many of them come before the first match.
const PASSAGE_CHARS: usize = 200;
const LEAD_CHARS: usize = 50;

/// A passage is shortened by up to this many bytes, so that it begins and ends between words.
const TRIM_BYTES_MAX: usize = 30;

/// Bytes on each side of a place that are searched for matches. The longest phrase fits.
const REACH: usize = 600;

/// Places that are compared for one text.
const PLACES_MAX: usize = 32;

/// This many bytes of a text are split into terms even after the deadline. It is checked once for each such stretch.
const STRETCH: usize = 32 << 10;

/// The position of a word in the search, and the bytes of its match.
type Match = (usize, Range<usize>);

/// Matches that are close to each other, in order.
#[derive(Default)]
struct Cluster {
    different_words: usize,
    matches: Vec<Match>,
}

fn boundary(text: &str, at: usize) -> usize {
    (0..=at.min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0)
}

/// The byte that is `count` characters after `from`, or the end.
fn advance(text: &str, from: usize, count: usize) -> usize {
    text[from..].char_indices().nth(count).map_or(text.len(), |(offset, _)| from + offset)
}

fn matches_around(text: &str, place: usize, words: &[Word]) -> Vec<Match> {
    let (start, end) = (boundary(text, place.saturating_sub(REACH)), boundary(text, place + REACH));
    let mut found: Vec<(String, Range<usize>)> = Vec::new();
    let _finished = terms::scan(&text[start..end], |term, span| {
        let span = start + span.start..start + span.end;
        // A term at the edge may be a piece of a longer one.
        if (span.start > start || start == 0) && (span.end < end || end == text.len()) {
            found.push((term.to_owned(), span));
        }
        ControlFlow::Continue(())
    });
    let mut matches = Vec::new();
    for (number, word) in words.iter().enumerate() {
        for run in found.windows(word.terms.len().max(1)) {
            if run.iter().enumerate().all(|(position, (term, _))| word.accepts(position, term)) {
                matches.push((number, run[0].1.start..run[run.len() - 1].1.end));
            }
        }
    }
    matches.sort_by_key(|(_, span)| span.start);
    matches
}

impl Cluster {
    /// Takes the matches around `place` if more different words fit into one passage there.
    fn improve(&mut self, text: &str, place: usize, words: &[Word]) {
        let matches = matches_around(text, place, words);
        for (first, (_, span)) in matches.iter().enumerate() {
            let end = advance(text, span.start, PASSAGE_CHARS - LEAD_CHARS);
            let near = || matches[first..].iter().take_while(|(_, span)| span.start < end);
            let different_words = near().map(|(word, _)| *word).collect::<BTreeSet<_>>().len();
            if different_words > self.different_words {
                *self = Self { different_words, matches: near().cloned().collect() };
            }
        }
    }
}

fn best_cluster(text: &str, words: &[Word], deadline: Instant) -> Cluster {
    let (mut best, lowered) = (Cluster::default(), text.as_bytes().to_ascii_lowercase());
    let is_letter =
        |at: Option<usize>| at.and_then(|at| lowered.get(at)).is_some_and(u8::is_ascii_alphanumeric);
    for (number, word) in words.iter().enumerate() {
        // A number has many near forms, and each is a pass over the text.
        if number >= PLACES_MAX && Instant::now() >= deadline {
            break;
        }
        let is_unspaced = word.text.contains(terms::is_unspaced);
        let needle = word.terms.join(if is_unspaced { "" } else { " " });
        let may_be_inside = matches!(word.form, Form::Part | Form::Digits);
        let places = memmem::find_iter(&lowered, needle.as_bytes());
        let places = places.filter(|at| is_unspaced || may_be_inside || !is_letter(at.checked_sub(1)));
        for place in places.take(PLACES_MAX.div_ceil(words.len())) {
            best.improve(text, place, words);
            if best.different_words == words.len() {
                return best;
            }
        }
    }
    if best.matches.is_empty() {
        // The longest term of a phrase is likely its rarest.
        let longest = |word: &Word| (0..word.terms.len()).max_by_key(|at| word.terms[*at].len()).unwrap_or(0);
        let anchors: Vec<usize> = words.iter().map(longest).collect();
        let (mut next_place, mut next_check) = (0, STRETCH);
        let _stopped = terms::scan(text, |term, span| {
            if span.start >= next_place
                && words.iter().zip(&anchors).any(|(word, at)| word.accepts(*at, term))
            {
                best.improve(text, span.start, words);
                next_place = span.start + REACH / 4;
            }
            let mut is_late = false;
            if span.start >= next_check {
                next_check = span.start + STRETCH;
                is_late = Instant::now() >= deadline;
            }
            if is_late || !best.matches.is_empty() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
    }
    best
}

/// Appends `text` as one line, without control characters and without marks that change the direction of text.
fn push(parts: &mut Vec<PassagePart>, text: &str, is_match: bool) {
    for letter in text.chars() {
        let letter = if letter.is_whitespace() || letter.is_control() { ' ' } else { letter };
        let is_spare = letter == ' ' && parts.last().is_none_or(|part| part.text.ends_with(' '));
        if is_spare || matches!(u32::from(letter), 0xad | 0x202a..=0x202e | 0x2066..=0x2069 | 0xfeff) {
            continue;
        }
        match parts.last_mut().filter(|part| part.is_match == is_match) {
            Some(part) => part.text.push(letter),
            None => parts.push(PassagePart { text: letter.to_string(), is_match }),
        }
    }
}

/// The passage of `text` with the most of `words`, which all have terms. It is empty if no match is found by the
/// deadline.
pub fn of(text: &str, words: &[Word], deadline: Instant) -> Vec<PassagePart> {
    let text = text.trim();
    let Cluster { matches, .. } = best_cluster(text, words, deadline);
    let (Some((_, first)), Some((_, last))) = (matches.first(), matches.last()) else { return Vec::new() };
    let mut start = text[..first.start].char_indices().nth_back(LEAD_CHARS).map_or(0, |(at, _)| at);
    let mut end =
        advance(text, start, PASSAGE_CHARS + 1).max(last.end.min(advance(text, last.start, LEAD_CHARS)));
    if start > 0 {
        start +=
            text[start..first.start].find(char::is_whitespace).filter(|at| *at < TRIM_BYTES_MAX).unwrap_or(0);
    }
    if end < text.len() {
        let space = text[start..end].rfind(char::is_whitespace).map(|at| start + at);
        end = space.filter(|at| *at >= last.end && end - at < TRIM_BYTES_MAX).unwrap_or(end);
    }
    let (mut parts, mut at) = (Vec::new(), start);
    push(&mut parts, if start > 0 { "…" } else { "" }, false);
    for (_, span) in &matches {
        let (from, to) = (span.start.clamp(at, end), span.end.clamp(at, end));
        push(&mut parts, &text[at..from], false);
        push(&mut parts, &text[from..to], true);
        at = to;
    }
    push(&mut parts, &text[at..end], false);
    push(&mut parts, if end < text.len() { " …" } else { "" }, false);
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::{Clock, parse};

    /// The passage with its matches in brackets. The deadline has passed.
    fn shown(text: &str, search: &str) -> String {
        let words = parse(search, Clock { now_ms: 0, utc_offset_minutes: 0 }).unwrap().words;
        let show = |part: PassagePart| if part.is_match { format!("[{}]", part.text) } else { part.text };
        of(text, &words, Instant::now()).into_iter().map(show).collect()
    }

    #[test]
    fn matches_are_marked_in_the_original_text() {
        for (text, search, expected) in [
            ("The Budget for 2026.", "budget 2026", "The [Budget] for [2026]."),
            ("Her Résumé\r\n\0 is\u{202e} here", "resume", "Her [Résumé] is here"),
            ("an annual\nreport, annual fee", "\"annual report\"", "an [annual report], annual fee"),
            ("budgets and budgeting", "budg*", "[budgets] and [budgeting]"),
            ("これは東京の報告です", "東京", "これは[東京]の報告です"),
            ("the o\u{fb03}ce", "office", "the [o\u{fb03}ce]"),
            ("a b c", "\"a b\" \"b c\"", "[a b c]"),
            ("start charts", "art", ""),
            ("", "art", ""),
        ] {
            assert_eq!(shown(text, search), expected);
        }
    }

    #[test]
    fn the_place_with_the_most_words_wins_also_far_into_a_text() {
        let filler = "müde words ".repeat(10_000);
        let passage = shown(&format!("alpha {filler}Alpha and beta {filler}"), "alpha beta");
        assert!(passage.contains(" [Alpha] and [beta] "), "{passage}");
        assert!(passage.starts_with("… ") && passage.ends_with(" …"), "{passage}");
        assert!((150..=220).contains(&passage.chars().count()), "{passage}");
    }
}
