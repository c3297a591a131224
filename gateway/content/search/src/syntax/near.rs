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

/// Words without digits that make a search a sentence. With fewer, too many files lack only one.
const SENTENCE_WORDS_MIN: usize = 3;

/// A longer word is too much for the engines' automata.
const WORD_LETTERS_MAX: usize = 30;

/// A shorter word is inside too many others, and one typo away from too many.
const FUZZY_LETTERS_MIN: usize = 5;

/// The longest IBAN.
const NUMBER_CHARS_MAX: usize = 34;

/// The lengths of French, Italian, Spanish and German IBANs, and where the parts of their national account numbers begin.
const NATIONAL_CUTS: [(usize, &[usize]); 4] =
    [(27, &[4, 9, 14, 25]), (27, &[4, 5, 10, 15]), (24, &[4, 8, 12, 14]), (22, &[4, 12])];

/// The shorter half of a word that is written as two.
const HALF_LETTERS_MIN: usize = 3;

/// A number up to this long is also cut in every two places.
const SHORT_NUMBER_CHARS: usize = 12;

/// An amount up to this long gets no grouping that looks like decimals: 30000 is not 300.00.
const AMOUNT_DIGITS_MAX: usize = 7;

/// Groupings in one search, and other spellings of one word. OpenSearch takes 1,024 clauses, and a form makes about four.
const GROUPINGS_MAX: usize = 130;
const SPELLINGS_MAX: usize = 2;

fn form(form: Form, terms: Vec<String>, of: &Word) -> Word {
    Word { form, text: terms.join(" "), terms, in_content: of.in_content, ..Word::default() }
}

/// The word with `ue` for each `ü`, or with `u` for `ue`. The same goes for `ä` and `ö`.
fn other_spellings(typed: &str, term: &str) -> Vec<String> {
    let umlauts = [("ä", "ae"), ("ö", "oe"), ("ü", "ue")];
    let spelled =
        umlauts.iter().fold(typed.to_lowercase(), |text, (umlaut, pair)| text.replace(umlaut, pair));
    let joined = umlauts.iter().fold(term.to_owned(), |text, (_, pair)| text.replace(pair, &pair[..1]));
    // In "Steuererklaerung", the first pair is no umlaut, and in "geoeffnet" it is one. So both readings are tried.
    let after_vowel = |at: usize| term[..at].ends_with(['a', 'e', 'q']);
    let is_silent = |at: usize| at > 0 && term[..at].ends_with(['a', 'o', 'u']) && !after_vowel(at - 1);
    let likely = term
        .char_indices()
        .filter(|(at, letter)| *letter != 'e' || !is_silent(*at))
        .map(|(_, letter)| letter);
    let mut all = Vec::from_iter(terms::list(&spelled).pop().into_iter().chain([likely.collect(), joined]));
    all.retain(|spelling| spelling != term);
    all.dedup();
    all.truncate(SPELLINGS_MAX);
    all
}

/// The beginning that a word likely shares with its other forms. `None` for a word of two letters.
fn stem(word: &str) -> Option<String> {
    let letters = word.chars().count();
    let kept = match letters {
        ..3 => return None,
        3 => 3,
        4 if word.ends_with(|last: char| ['s', 'y'].contains(&last) || !last.is_ascii()) => 3,
        5 if word.ends_with("xes") || word.ends_with("ses") => 3,
        4 | 5 => 4,
        6 | 7 => letters - 2,
        _ => letters - 3,
    };
    Some(word.chars().take(kept).collect())
}

fn of_letters(word: &Word, term: &str) -> Vec<Word> {
    let is_long = |text: &&str| text.chars().count() >= FUZZY_LETTERS_MIN;
    let Some(short) = stem(term) else { return Vec::new() };
    let long =
        term.char_indices().last().map(|(last, _)| &term[..last]).filter(|long| long.len() > short.len());
    let own = [
        (Form::Prefix, Some(term)),
        (Form::Stem, Some(short.as_str())),
        (Form::Stem, long),
        (Form::Part, [short.as_str(), term].into_iter().find(is_long)),
        (Form::Typo, Some(term).filter(is_long)),
    ];
    let mut forms = Vec::from_iter(
        own.into_iter().filter_map(|(kind, text)| Some(form(kind, vec![text?.to_owned()], word))),
    );
    for spelling in other_spellings(&word.typed, term) {
        // Without its pair, "true" would begin "truck".
        let stem = stem(&spelling).filter(|_| is_long(&spelling.as_str()));
        forms.extend(stem.map(|stem| form(Form::Stem, vec![stem], word)));
        forms.push(form(Form::Whole, vec![spelling], word));
    }
    forms
}

/// The word as two: a compound with a hyphen or a space, or a word that a PDF has split.
fn halves(word: &Word, term: &str, budget: &mut usize) -> Vec<Word> {
    let starts = Vec::from_iter(term.char_indices().map(|(at, _)| at));
    let cuts =
        starts.get(HALF_LETTERS_MIN..=starts.len().saturating_sub(HALF_LETTERS_MIN)).unwrap_or_default();
    let pair = |at: &usize| form(Form::Whole, vec![term[..*at].to_owned(), term[*at..].to_owned()], word);
    let forms = Vec::from_iter(cuts.iter().take(*budget).map(pair));
    *budget -= forms.len();
    forms
}

/// The ways to write the letters and digits of `number` in groups, the usual ones first.
fn groupings(number: &str) -> Vec<Vec<String>> {
    let (end, bytes) = (number.len(), number.as_bytes());
    let changes: Vec<usize> =
        (1..end).filter(|at| bytes[at - 1].is_ascii_digit() != bytes[*at].is_ascii_digit()).collect();
    let mut cuts: Vec<Vec<usize>> = vec![
        Vec::new(),
        changes,
        (4..end).step_by(4).collect(),
        (1..end).filter(|at| (end - at).is_multiple_of(3)).collect(),
        (2..end).step_by(2).collect(),
    ];
    cuts.extend(NATIONAL_CUTS.iter().filter(|(length, _)| *length == end).map(|(_, cuts)| cuts.to_vec()));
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
        && first.text.strip_suffix(decimals.as_str()).is_some_and(|start| start.ends_with(['.', ',']))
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
    } else {
        let is_amount = is_digits && number.len() <= AMOUNT_DIGITS_MAX;
        all = groupings(&number);
        all.retain(|groups| !is_amount || groups.last().is_some_and(|last| last.len() >= 3));
    }
    let mut seen = BTreeSet::from([typed]);
    all.retain(|groups| seen.insert(groups.clone()));
    all.truncate(*budget);
    *budget -= all.len();
    let mut forms: Vec<Word> = all.into_iter().map(|groups| form(Form::Whole, groups, first)).collect();
    forms.extend(
        (is_digits && words.len() == 1 && first.terms.len() == 1)
            .then(|| form(Form::Digits, vec![number], first)),
    );
    forms
}

/// The same words, each with its near forms. Quoted words and patterns get none.
pub fn widen(words: &[Word]) -> Vec<Word> {
    let (mut wide, mut budget) = (words.to_vec(), GROUPINGS_MAX);
    // A number that was typed in groups stands in for each of its groups.
    let is_code = |word: &Word| word.form == Form::Plain && word.text.len() <= NUMBER_LETTERS_MAX;
    let is_group = |at: usize| words.get(at).is_some_and(has_digit);
    // A British IBAN has a group of letters.
    let in_number =
        |at: usize| is_group(at) || (at > 0 && is_code(&words[at]) && is_group(at - 1) && is_group(at + 1));
    let (mut start, mut runs) = (0, Vec::new());
    for run in Vec::from_iter((0..words.len()).map(in_number)).chunk_by(bool::eq) {
        let end = start + run.len();
        if run[0] {
            runs.extend((run.len() > 1).then_some(start..end));
            runs.extend(
                start.checked_sub(1).filter(|before| is_code(&words[*before])).map(|before| before..end),
            );
        }
        start = end;
    }
    runs.retain(|run| words[run.clone()].iter().all(|word| word.others.is_empty() && word.in_content));
    for run in &runs {
        let mut share = budget / (2 * run.len());
        let (before, forms) = (share, of_number(&words[run.clone()], &mut share));
        budget -= (before - share) * run.len();
        wide[run.clone()].iter_mut().for_each(|word| word.others.extend(forms.clone()));
    }
    if words.iter().flat_map(Word::forms).count() > WORDS_MAX {
        return wide;
    }
    let is_word =
        |term: &str| term.chars().all(char::is_alphabetic) && term.chars().count() <= WORD_LETTERS_MAX;
    for (word, wide) in words.iter().zip(&mut wide) {
        for word in word.forms().filter(|word| word.form == Form::Plain) {
            match &word.terms[..] {
                _ if has_digit(word) => {
                    wide.others.extend(of_number(std::slice::from_ref(word), &mut budget))
                }
                [term] if is_word(term) => wide.others.extend(of_letters(word, term)),
                // An elided article, as in "l'électricité".
                [article, term]
                    if article.len() <= 2 && word.typed.contains(['\'', '’']) && is_word(term) =>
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
    // Numbers come first in the budget.
    for (word, wide) in words.iter().zip(&mut wide).filter(|(word, _)| word.form == Form::Plain) {
        if let [term] = &word.terms[..]
            && is_word(term)
        {
            wide.others.extend(halves(word, term, &mut budget));
        }
    }
    wide
}

/// The `wide` words, of which a result may lack one, or `None` if the `typed` ones are no sentence. Quoted words, patterns,
/// words after `name:` and those joined by `OR` stay required.
pub fn relax(typed: &[Word], wide: &[Word]) -> Option<Vec<Word>> {
    let is_bare = |word: &Word| word.form == Form::Plain && word.in_content && word.others.is_empty();
    let is_sentence =
        typed.iter().filter(|word| is_bare(word) && !has_digit(word)).count() >= SENTENCE_WORDS_MIN;
    let relaxed =
        typed.iter().zip(wide).map(|(typed, wide)| Word { is_optional: is_bare(typed), ..wide.clone() });
    is_sentence.then(|| relaxed.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::{Clock, Name, parse};
    use rand::{RngExt, SeedableRng, rngs::StdRng};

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
            ("GB29 NWBK 6016 1331 9268 19", "GB29NWBK60161331926819", true),
            ("FR76 1111 1222 2233 3333 3333 344", "FR76 11111 22222 33333333333 44", true),
            ("Stromrechnung", "Strom-Rechnung", true),
            ("RE 2024 0815", "RE2024-0815", true),
            ("Rechnungen", "Reisekostenabrechnung", true),
            ("taxes", "tax", true),
            ("цены", "цена", true),
            ("l'électricité", "d'électricité", true),
            ("100.00", "10,000", false),
            ("30000", "300.00", false),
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
    fn any_text_has_a_bounded_number_of_near_forms() {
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
            assert!(forms().count() <= 220, "{typed}");
        }
    }
}
