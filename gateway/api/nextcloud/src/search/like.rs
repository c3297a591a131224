//! The patterns of `d:like`: `%` is any text, `_` is one character, and a backslash escapes either, or itself.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Any,
    One,
    Letter(char),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pattern(Vec<Part>);

impl Pattern {
    /// The apps do not escape what a person types, so any other backslash stands for itself.
    pub fn new(text: &str) -> Self {
        let (mut letters, mut parts) = (text.chars().peekable(), Vec::new());
        while let Some(letter) = letters.next() {
            parts.push(match letter {
                '%' => Part::Any,
                '_' => Part::One,
                '\\' => {
                    Part::Letter(letters.next_if(|next| matches!(next, '%' | '_' | '\\')).unwrap_or('\\'))
                }
                _ => Part::Letter(letter),
            });
        }
        Self(parts)
    }

    /// Only the last `%` is ever retried, so the time is at most the product of the two lengths.
    pub fn matches(&self, mut text: &str) -> bool {
        let mut parts = self.0.as_slice();
        let mut retry: Option<(&[Part], &str)> = None;
        loop {
            (parts, text) = match (parts.split_first(), split_first(text)) {
                (None, None) | (Some((Part::Any, [])), _) => return true,
                (Some((Part::Any, after)), _) => *retry.insert((after, text)),
                (Some((Part::One, after)), Some((_, rest))) => (after, rest),
                (Some((Part::Letter(wanted), after)), Some((letter, rest))) if *wanted == letter => {
                    (after, rest)
                }
                _ => match retry.and_then(|(after, start)| Some((after, split_first(start)?.1))) {
                    Some(later) => *retry.insert(later),
                    None => return false,
                },
            };
        }
    }
}

fn split_first(text: &str) -> Option<(char, &str)> {
    let mut letters = text.chars();
    Some((letters.next()?, letters.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    fn matches_by_definition(parts: &[Part], text: &[char]) -> bool {
        match parts.split_first() {
            None => text.is_empty(),
            Some((Part::Any, after)) => (0..=text.len()).any(|at| matches_by_definition(after, &text[at..])),
            Some((part, after)) => text.split_first().is_some_and(|(letter, rest)| {
                [Part::One, Part::Letter(*letter)].contains(part) && matches_by_definition(after, rest)
            }),
        }
    }

    #[test]
    fn random_patterns_match_as_defined() {
        const LETTERS: [char; 7] = ['a', 'a', 'é', '%', '%', '_', '\\'];
        let mut random = StdRng::seed_from_u64(1);
        let mut word = || -> Vec<char> {
            (0..random.random_range(0..8)).map(|_| LETTERS[random.random_range(0..LETTERS.len())]).collect()
        };
        for _ in 0..20_000 {
            let (pattern, text) = (Pattern::new(&String::from_iter(word())), word());
            let expected = matches_by_definition(&pattern.0, &text);
            assert_eq!(pattern.matches(&String::from_iter(&text)), expected, "{pattern:?} {text:?}");
        }
    }

    #[test]
    fn a_backslash_escapes_only_wildcards_and_itself() {
        let pattern = Pattern::new(r"\%\_\\\a\");
        assert!(pattern.matches(r"%_\\a\") && !pattern.matches(r"xy\\a\"));
    }

    #[test]
    fn many_wildcards_take_no_exponential_time() {
        assert!(!Pattern::new(&format!("{}b", "%a".repeat(100))).matches(&"a".repeat(1000)));
    }
}
