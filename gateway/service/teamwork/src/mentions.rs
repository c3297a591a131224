//! Finds `@login` in the text of a comment.

/// The characters of a login beside ASCII letters and digits.
const PUNCTUATION: [char; 7] = ['+', '=', ',', '.', '@', '_', '-'];

/// Bytes of a word that is looked up: a login, and the punctuation after it.
const WORD_BYTES_MAX: usize = 80;

/// The distinct words that follow an `@`, with any punctuation at their end. An e-mail address is not a mention.
pub(crate) fn mentioned_words(text: &str) -> Vec<String> {
    let (text, mut words) = (text.replace(",@", " @"), Vec::<String>::new());
    for run in text.split(|letter: char| !letter.is_ascii_alphanumeric() && !PUNCTUATION.contains(&letter)) {
        let run = run.trim_start_matches(|letter: char| letter != '@' && PUNCTUATION.contains(&letter));
        if let Some(word) = run.strip_prefix('@')
            && (1..=WORD_BYTES_MAX).contains(&word.len())
            && !words.iter().any(|known| known == word)
        {
            words.push(word.to_owned());
        }
    }
    words
}

/// The longest login that `word` is, apart from punctuation at its end.
fn login_in(mut word: &str, is_user: impl Fn(&str) -> bool) -> Option<&str> {
    while !is_user(word) {
        word = word.strip_suffix(PUNCTUATION)?;
    }
    Some(word)
}

/// The login that `word` is as it was typed, or else in lower case.
pub(crate) fn mentioned_login(word: &str, is_user: impl Fn(&str) -> bool) -> Option<String> {
    let lower = word.to_ascii_lowercase();
    login_in(word, &is_user).or_else(|| login_in(&lower, &is_user)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    fn logins(text: &str) -> Vec<String> {
        let is_user = |name: &str| ["bob", "bob.", "eve", "a+b@example.com"].contains(&name);
        mentioned_words(text).iter().filter_map(|word| mentioned_login(word, is_user)).collect()
    }

    #[test]
    fn mentions_end_before_punctuation() {
        for (text, expected) in [
            ("@bob, ask @eve...", "bob eve"),
            ("(@bob,@eve) @bob", "bob eve"),
            ("@bob.", "bob."),
            ("@Bob, @EVE", "bob eve"),
            ("_@eve_", "eve"),
            ("Grüße @a+b@example.com.", "a+b@example.com"),
            ("mail@bob @bob.smith @bobby @ @@", ""),
        ] {
            assert_eq!(logins(text).join(" "), expected, "{text}");
        }
    }

    #[test]
    fn random_texts_mention_only_their_own_words() {
        let (mut rng, pieces) = (StdRng::seed_from_u64(1), ["@", "bob", ",", ".", " ", "é", "\n", "-", "x"]);
        for _ in 0..2000 {
            let text: String = (0..12).map(|_| pieces[rng.random_range(0..pieces.len())]).collect();
            assert!(mentioned_words(&text).iter().all(|word| text.contains(&format!("@{word}"))), "{text}");
            assert!(logins(&format!("{text} @eve, hello")).contains(&"eve".to_owned()), "{text}");
        }
    }
}
