//! Splits texts and names into the terms that the index stores and that queries look for.
//!
//! Case, accents and Unicode forms do not matter. Scripts without spaces have one term for each character. A change of
//! these rules needs a new index format.

use holdfast_meta_raft_machine::search::fold;
use icu_normalizer::{ComposingNormalizerBorrowed, properties::CanonicalCombiningClassMapBorrowed};
use std::ops::{ControlFlow, Range};

/// Longer terms are cut. The engines accept 128 bytes, and real words are shorter than this.
const TERM_BYTES_MAX: usize = 96;

/// Characters of one piece of a name.
pub const GRAM_CHARS: usize = 3;

/// Stands for white space and for the end in the pieces of a name. No name contains a slash.
const GRAM_FILLER: char = '/';

/// Bytes of an extension. A longer ending is part of the name.
const EXTENSION_BYTES_MAX: usize = 16;

/// Soft hyphens, zero-width and direction marks, variation selectors, and optional Hebrew and Arabic vowel marks.
fn is_ignored(letter: char) -> bool {
    matches!(
        u32::from(letter),
        0xad | 0x34f
            | 0x5b0..=0x5bd
            | 0x5c1..=0x5c2
            | 0x61c
            | 0x640
            | 0x64b..=0x652
            | 0x200b..=0x200f
            | 0x202a..=0x202e
            | 0x2060..=0x2069
            | 0xfe00..=0xfe0f
            | 0xfeff
            | 0xe0100..=0xe01ef
    )
}

/// The usual Chinese, Japanese and Korean characters, which normalization leaves as they are.
fn is_plain_cjk(letter: char) -> bool {
    matches!(u32::from(letter), 0x3041..=0x3096 | 0x30a1..=0x30fa | 0x4e00..=0x9fff | 0xac00..=0xd7a3)
}

/// Letters of Chinese, Japanese, Korean, Thai, Lao, Burmese and Khmer, where spaces do not separate words.
pub fn is_unspaced(letter: char) -> bool {
    match u32::from(letter) {
        // PDFs often have radicals in place of ideographs. Unicode counts them as symbols.
        0x2e80..=0x2fdf => true,
        0xe00..=0xeff
        | 0x1000..=0x109f
        | 0x1100..=0x11ff
        | 0x1780..=0x17ff
        | 0x3005..=0x9fff
        | 0xac00..=0xd7ff
        | 0xf900..=0xfaff
        | 0xff66..=0xffdc
        | 0x20000..=0x3ffff => letter.is_alphanumeric() || is_mark(letter),
        _ => false,
    }
}

/// Combining marks, half-width voicing marks, and the vowels and final consonants of decomposed Korean.
fn is_mark(letter: char) -> bool {
    matches!(u32::from(letter), 0x1160..=0x11ff | 0xff9e..=0xff9f)
        || CanonicalCombiningClassMapBorrowed::new().get_u8(letter) != 0
}

/// `text` in lower case, without accents, compatibility forms and invisible marks.
pub fn normalize(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let visible: String = text.chars().filter(|letter| !is_ignored(*letter)).collect();
    let mut folded = String::with_capacity(visible.len());
    fold(&ComposingNormalizerBorrowed::new_nfkc().normalize(&visible), &mut folded);
    folded
}

fn cut(term: &str) -> &str {
    let end = (0..=term.len().min(TERM_BYTES_MAX)).rev().find(|end| term.is_char_boundary(*end));
    &term[..end.unwrap_or(0)]
}

/// The next word of `text` from the byte `from`, or the next character of a script without spaces, with its marks.
fn next_word(text: &str, from: usize) -> Option<Range<usize>> {
    let (mut start, mut is_single) = (None, false);
    for (offset, letter) in text[from..].char_indices() {
        let (is_letter, stands_alone) = if letter.is_ascii() {
            (letter.is_ascii_alphanumeric(), false)
        } else if is_plain_cjk(letter) {
            (true, true)
        } else if is_ignored(letter) || start.is_some() && is_mark(letter) {
            continue;
        } else {
            let stands_alone = is_unspaced(letter);
            (stands_alone || letter.is_alphanumeric(), stands_alone)
        };
        match start {
            Some(start) if is_single || stands_alone || !is_letter => return Some(start..from + offset),
            None if is_letter => (start, is_single) = (Some(from + offset), stands_alone),
            Some(_) | None => {}
        }
    }
    start.map(|start| start..text.len())
}

/// Calls `visit` with each term of `text` and the bytes that it came from, until `visit` breaks.
pub fn scan(text: &str, mut visit: impl FnMut(&str, Range<usize>) -> ControlFlow<()>) -> ControlFlow<()> {
    let (mut at, mut lowered) = (0, String::new());
    while let Some(span) = next_word(text, at) {
        at = span.end;
        let word = &text[span.clone()];
        if word.is_ascii() {
            lowered.clear();
            lowered.push_str(cut(word));
            lowered.make_ascii_lowercase();
            visit(&lowered, span)?;
        } else if word.chars().all(is_plain_cjk) {
            visit(word, span)?;
        } else {
            // Normalization can turn one word into several, as with ½.
            let (normal, mut inner) = (normalize(word), 0);
            while let Some(part) = next_word(&normal, inner) {
                inner = part.end;
                visit(cut(&normal[part]), span.clone())?;
            }
        }
    }
    ControlFlow::Continue(())
}

/// The terms of `text`, in order.
pub fn list(text: &str) -> Vec<String> {
    of_text(text).split_terminator(' ').map(str::to_owned).collect()
}

/// The terms of a file's content, with one space between them.
pub fn of_text(text: &str) -> String {
    let mut terms = String::with_capacity(text.len());
    let _finished = scan(text, |term, _| {
        terms.push_str(term);
        terms.push(' ');
        ControlFlow::Continue(())
    });
    terms.pop();
    terms
}

/// The one term that stands for a whole name with these terms. No text has such a term.
pub fn whole_name(terms: &[String]) -> String {
    cut(&format!("={}", terms.join("_"))).to_owned()
}

/// The terms of a name, then the [`whole_name`] with and without its extension.
pub fn of_name(name: &str) -> String {
    let mut terms = list(name);
    terms.push(whole_name(&terms));
    if let Some((stem, _)) = name.rsplit_once('.').filter(|_| extension(name).is_some()) {
        terms.push(whole_name(&list(stem)));
    }
    terms.join(" ")
}

/// The overlapping pieces of a normalized text. A text shorter than [`GRAM_CHARS`] is its own only piece.
pub fn grams(normal: &str) -> Vec<String> {
    let fill =
        |letter: char| if letter.is_whitespace() || letter.is_control() { GRAM_FILLER } else { letter };
    let letters: Vec<char> = normal.chars().map(fill).collect();
    letters.windows(letters.len().clamp(1, GRAM_CHARS)).map(|gram| gram.iter().collect()).collect()
}

/// The pieces of a name, with one space between them. One piece begins at each character.
pub fn grams_of_name(name: &str) -> String {
    grams(&format!("{}{GRAM_FILLER}{GRAM_FILLER}", normalize(name))).join(" ")
}

/// The normalized text after the last dot of a name, if it consists of letters and digits.
pub fn extension(name: &str) -> Option<String> {
    let extension = normalize(name.rsplit_once('.')?.1);
    let is_valid =
        (1..=EXTENSION_BYTES_MAX).contains(&extension.len()) && extension.chars().all(char::is_alphanumeric);
    is_valid.then_some(extension)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_accents_and_unicode_forms_do_not_matter() {
        for (text, expected) in [
            ("", ""),
            (" -- ", ""),
            ("Hello, World_2026!", "hello world 2026"),
            ("R\u{e9}sum\u{e9} Re\u{301}sume\u{301}", "resume resume"),
            ("Straße Łódź ΟΔΟΣ", "strasse lodz οδοσ"),
            ("o\u{fb03}ce ＡＢＣ１２", "office abc12"),
            ("Ver\u{ad}trag zero\u{200b}width", "vertrag zerowidth"),
            ("Holdfast™ ½", "holdfast 1 2"),
            ("東京の報告PDF版。", "東 京 の 報 告 pdf 版"),
            ("ﾃﾞｰﾀ テ\u{3099}ータ", "デ ー タ デ ー タ"),
            ("\u{2f47}本", "日 本"),
            ("\u{1107}\u{1169}\u{1100}\u{1169} 보고", "보 고 보 고"),
            ("ภาษา", "ภ า ษ า"),
            ("हिन्दी भाषा", "हिन्दी भाषा"),
        ] {
            assert_eq!(of_text(text), expected, "{text}");
        }
    }

    #[test]
    fn long_terms_are_cut_between_characters() {
        assert_eq!(of_text(&"x".repeat(500)).len(), TERM_BYTES_MAX);
        assert_eq!(of_text(&format!("x{}", "я".repeat(500))).len(), TERM_BYTES_MAX - 1);
        assert!(of_name(&"ab ".repeat(300)).split(' ').all(|term| term.len() <= TERM_BYTES_MAX));
    }

    #[test]
    fn names_have_terms_pieces_and_an_extension() {
        for (name, terms, pieces, ending) in [
            ("A b.PDF", "a b pdf =a_b_pdf =a_b", "a/b /b. b.p .pd pdf df/ f//", Some("pdf")),
            ("É", "e =e", "e//", None),
            ("a. b", "a b =a_b", "a./ ./b /b/ b//", None),
        ] {
            assert_eq!(of_name(name), terms);
            assert_eq!(grams_of_name(name), pieces);
            assert_eq!(extension(name).as_deref(), ending);
        }
    }
}
