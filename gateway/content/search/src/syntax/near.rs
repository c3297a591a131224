//! The near forms of a search's words: other endings, compounds, umlauts, typos and other groupings of numbers.
//!
//! They follow from the typed text alone, so they tell nothing about anybody's files. The rules need no language.

use super::{Form, Word};
use crate::terms;
use std::collections::BTreeSet;

/// Letters by which an ending can be longer than the stem.
pub const ENDING_LETTERS_MAX: usize = 3;

/// Letters before the digits of a number, as in RG7700412.
pub const NUMBER_LETTERS_MAX: usize = 4;

/// A search with more words is a pasted text. Each word adds passes over the engine's dictionary.
const WORDS_MAX: usize = 8;

/// A longer word is too much for the engines' automata.
const WORD_LETTERS_MAX: usize = 30;

/// A shorter word is inside too many others, and one typo away from too many.
const FUZZY_LETTERS_MIN: usize = 5;

/// The longest IBAN.
const NUMBER_CHARS_MAX: usize = 34;

/// A number up to this long is also cut in every two places.
const SHORT_NUMBER_CHARS: usize = 12;

/// Terms in the groupings of one search. OpenSearch takes 1,024 clauses, and a term is in up to four.
const GROUPING_TERMS_MAX: usize = 180;

fn form(form: Form, terms: Vec<String>, of: &Word) -> Word {
    Word { form, text: terms.join(" "), terms, in_content: of.in_content, ..Word::default() }
}

/// The word with `ue` for each `ü`, and with `u` for each `ue`. The same goes for `ä` and `ö`.
fn spellings(typed: &str, term: &str) -> BTreeSet<String> {
    let umlauts = [("ä", "ae"), ("ö", "oe"), ("ü", "ue")];
    let spelled =
        umlauts.iter().fold(typed.to_lowercase(), |text, (umlaut, pair)| text.replace(umlaut, pair));
    let mut all = BTreeSet::from([term.to_owned(), terms::of_text(&spelled)]);
    all.insert(umlauts.iter().fold(term.to_owned(), |text, (_, pair)| text.replace(pair, &pair[..1])));
    // In "Steuererklaerung", only one pair is an umlaut.
    for (_, pair) in umlauts {
        all.extend(term.match_indices(pair).take(2).map(|(at, _)| [&term[..=at], &term[at + 2..]].concat()));
    }
    all
}

fn of_letters(word: &Word, term: &str) -> Vec<Word> {
    let mut forms = Vec::new();
    for spelling in spellings(&word.typed, term) {
        let letters = spelling.chars().count();
        let kept = match letters {
            // Without its pair, "true" would begin "truck".
            ..5 if spelling != term => 0,
            ..3 => 0,
            3 => 3,
            4 if spelling.ends_with(['s', 'y']) => 3,
            4 | 5 => 4,
            6 | 7 => letters - 2,
            _ => letters - 3,
        };
        let start = |letters: usize| spelling.chars().take(letters).collect::<String>();
        let (stem, long_stem) = (start(kept), start(letters.saturating_sub(1)));
        for (kind, text, applies) in [
            (Form::Whole, &spelling, spelling != term),
            (Form::Prefix, &spelling, kept > 0),
            (Form::Stem, &stem, kept > 0),
            (Form::Stem, &long_stem, kept > 0 && kept + 1 < letters),
            (Form::Part, &spelling, letters >= FUZZY_LETTERS_MIN),
            (Form::Typo, &spelling, letters >= FUZZY_LETTERS_MIN && spelling == term),
        ] {
            forms.extend(applies.then(|| form(kind, vec![text.clone()], word)));
        }
    }
    forms
}

/// The ways to write the letters and digits of `number` in groups, the usual ones first.
fn groupings(number: &str) -> Vec<Vec<String>> {
    let (end, bytes) = (number.len(), number.as_bytes());
    let changes: Vec<usize> =
        (1..end).filter(|at| bytes[at - 1].is_ascii_digit() != bytes[*at].is_ascii_digit()).collect();
    let thousands = |end: usize| (1..end).filter(move |at| (end - at).is_multiple_of(3));
    let cents = end.saturating_sub(2).max(1);
    let mut cuts: Vec<Vec<usize>> = vec![
        Vec::new(),
        changes,
        (4..end).step_by(4).collect(),
        thousands(end).collect(),
        thousands(cents).chain([cents]).collect(),
        (2..end).step_by(2).collect(),
    ];
    cuts.extend((1..end).map(|at| vec![at]));
    if end <= SHORT_NUMBER_CHARS {
        // Groups of one character are rare.
        cuts.extend((2..end).flat_map(|first| (first + 2..end - 1).map(move |second| vec![first, second])));
    }
    let mut seen = BTreeSet::new();
    cuts.retain(|cuts| seen.insert(cuts.clone()));
    let groups = |cuts: &Vec<usize>| {
        let (starts, ends) = ([0].into_iter().chain(cuts.iter().copied()), cuts.iter().copied().chain([end]));
        starts.zip(ends).map(|(start, end)| number[start..end].to_owned()).collect()
    };
    cuts.iter().map(groups).collect()
}

fn has_digit(word: &Word) -> bool {
    word.form == Form::Plain && word.text.contains(|letter: char| letter.is_ascii_digit())
}

/// The other ways to write the number that `words` make together.
fn of_number(words: &[Word], budget: &mut usize) -> Vec<Word> {
    let typed: Vec<String> = words.iter().flat_map(|word| word.terms.clone()).collect();
    let (number, first) = (typed.concat(), &words[0]);
    if !number.is_ascii() || !(3..=NUMBER_CHARS_MAX).contains(&number.len()) {
        return Vec::new();
    }
    let is_digits = number.bytes().all(|byte| byte.is_ascii_digit());
    let mut all = Vec::new();
    if let [whole @ .., decimals] = &typed[..]
        && is_digits
        && words.len() == 1
        && !whole.is_empty()
        && decimals.len() <= 2
    {
        // A spreadsheet has 1048.5 where a letter has 1,048.50.
        for decimals in [decimals.trim_end_matches('0').to_owned(), format!("{decimals:0<2}")] {
            let ending = Vec::from_iter((!decimals.is_empty()).then_some(decimals));
            let whole = whole.concat();
            let in_threes =
                whole.as_bytes().rchunks(3).rev().map(|group| String::from_utf8_lossy(group).into_owned());
            all.push(in_threes.chain(ending.clone()).collect());
            all.push([vec![whole], ending].concat());
        }
    }
    // A year or a short code in groups is something else: 20.26, or 1 2 3.
    if number.len() >= FUZZY_LETTERS_MIN {
        all.extend(groupings(&number));
    } else {
        all.extend(
            groupings(&number)
                .into_iter()
                .filter(|groups| !is_digits || groups.last().is_some_and(|last| last.len() >= 3)),
        );
    }
    let mut seen = BTreeSet::from([typed]);
    all.retain(|groups| seen.insert(groups.clone()));
    let fits = |groups: &Vec<String>| budget.checked_sub(groups.len()).map(|left| *budget = left).is_some();
    let mut forms: Vec<Word> =
        all.into_iter().take_while(fits).map(|groups| form(Form::Whole, groups, first)).collect();
    forms.extend((is_digits && number.len() >= 4).then(|| form(Form::Digits, vec![number], first)));
    forms
}

/// The same words, each with its near forms. Quoted words and patterns get none.
pub fn widen(words: &[Word]) -> Vec<Word> {
    let (mut wide, mut budget) = (words.to_vec(), GROUPING_TERMS_MAX);
    // A number that was typed in groups stands in for each of its groups.
    let is_code = |word: &Word| word.form == Form::Plain && word.text.len() <= NUMBER_LETTERS_MAX;
    let (mut start, mut runs) = (0, Vec::new());
    for run in words.chunk_by(|left, right| has_digit(left) && has_digit(right)) {
        let end = start + run.len();
        if has_digit(&run[0]) {
            runs.extend((run.len() > 1).then_some(start..end));
            runs.extend(
                start.checked_sub(1).filter(|before| is_code(&words[*before])).map(|before| before..end),
            );
        }
        start = end;
    }
    runs.retain(|run| words[run.clone()].iter().all(|word| word.others.is_empty() && word.in_content));
    for (turn, run) in runs.iter().enumerate() {
        // The first gets the usual groupings at least, and something is left for single words.
        let mut share = budget / (run.len() * if turn == 0 { 1 } else { 2 });
        let (before, forms) = (share, of_number(&words[run.clone()], &mut share));
        budget -= (before - share) * run.len();
        wide[run.clone()].iter_mut().for_each(|word| word.others.extend(forms.clone()));
    }
    if words.iter().flat_map(Word::forms).count() > WORDS_MAX {
        return wide;
    }
    for (word, wide) in words.iter().zip(&mut wide) {
        for word in word.forms().filter(|word| word.form == Form::Plain) {
            match &word.terms[..] {
                _ if has_digit(word) => {
                    wide.others.extend(of_number(std::slice::from_ref(word), &mut budget))
                }
                [term]
                    if term.chars().all(char::is_alphabetic) && term.chars().count() <= WORD_LETTERS_MAX =>
                {
                    wide.others.extend(of_letters(word, term));
                }
                // "e-mail" for "email".
                [_, _, ..] if !word.text.contains(terms::is_unspaced) => {
                    wide.others.push(form(Form::Whole, terms::list(&word.terms.concat()), word));
                }
                _ => {}
            }
        }
    }
    wide
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::{Clock, Name, parse};
    use rand::{Rng, SeedableRng, rngs::StdRng};

    fn wide(typed: &str) -> Vec<Word> {
        parse(typed, Clock { now_ms: 0, utc_offset_minutes: 0 })
            .map_or_else(|_| Vec::new(), |parsed| widen(&parsed.words))
    }

    #[test]
    fn near_forms_match_and_other_words_do_not() {
        for (typed, text, expected) in [
            ("invoices", "invoice", true),
            ("policy", "policies", true),
            ("cars", "car", true),
            ("Häuser", "Haus", true),
            ("договоры", "договора", true),
            ("Koehler", "Köhler", true),
            ("Köhler", "Koehler", true),
            ("Steuererklaerungen", "Steuererklärung", true),
            ("reciept", "receipt", true),
            ("e-mail", "email", true),
            ("7700412", "RG7700412", true),
            ("PO 913", "PO913", true),
            ("PO913", "PO 913", true),
            ("DE00111122223333444455", "DE00 1111 2222 3333 4444 55", true),
            ("DE00 9999 8888 7777 6666 55", "DE00999988887777666655", true),
            ("202400123", "2024-001-23", true),
            ("30000", "30,000", true),
            ("1048.50", "1048.5", true),
            ("1048.5", "1.048,50", true),
            ("1,234,567.89", "1234567,89", true),
            ("\"invoices\"", "invoice", false),
            ("true", "truck", false),
            ("card", "cart", false),
            ("2026", "20.26", false),
            ("7700412", "7700413", false),
        ] {
            assert_eq!(
                wide(typed).iter().all(|word| word.matches(&Name::new(text))),
                expected,
                "{typed} in {text}"
            );
        }
    }

    #[test]
    fn any_text_has_a_bounded_number_of_near_terms() {
        let pieces = [
            "1", "00", "4711", "DE", "ue", "ä", "rechnung", "東", ".", ",", "-", " ", " ", " OR ", "*", "\"",
        ];
        let mut random = StdRng::seed_from_u64(84_021);
        for _ in 0..3000 {
            let count = random.random_range(1..40);
            let typed: String = (0..count).map(|_| pieces[random.random_range(0..pieces.len())]).collect();
            let words = wide(&typed);
            let forms = || words.iter().flat_map(|word| &word.others);
            assert!(forms().flat_map(|form| &form.terms).all(|term| !term.is_empty()), "{typed}");
            assert!(forms().map(|form| form.terms.len()).sum::<usize>() < 400, "{typed}");
        }
    }
}
