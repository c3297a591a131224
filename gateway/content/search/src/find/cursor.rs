//! The page token. It says nothing about files that the caller may not read.

use super::RESULTS_MAX;
use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Cursor {
    /// Results of earlier pages.
    pub shown: usize,
    /// Set once all results of the index were shown.
    pub scan: Option<Position>,
    /// Set once all exact results were shown: their number, which is at most `shown`.
    pub exact_results: Option<usize>,
}

/// Where the scan of names continues.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Position {
    /// The bucket and the node of a root that the caller could open.
    pub root: (u64, u64),
    /// Relative to the root. It is empty, or names a file or folder that the caller could read.
    pub after: Vec<u8>,
}

impl Cursor {
    /// The empty token is the first page.
    pub fn parse(token: &str) -> Option<Self> {
        let parts: Vec<&str> = token.splitn(5, '.').collect();
        let (shown, scan, exact_results) = match parts[..] {
            [""] => return Some(Self::default()),
            [shown] => (shown, None, None),
            [shown, exact] => (shown, None, Some(exact.parse().ok()?)),
            [shown, bucket, node, after] => {
                let root = (bucket.parse().ok()?, node.parse().ok()?);
                (shown, Some(Position { root, after: hex::decode(after).ok()? }), None)
            }
            _ => return None,
        };
        let shown =
            shown.parse().ok().filter(|shown| *shown < RESULTS_MAX && exact_results <= Some(*shown))?;
        Some(Self { shown, scan, exact_results })
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.scan, self.exact_results) {
            (Some(Position { root: (bucket, node), after }), _) => {
                write!(out, "{}.{bucket}.{node}.{}", self.shown, hex::encode(after))
            }
            (None, Some(exact)) => write!(out, "{}.{exact}", self.shown),
            (None, None) => write!(out, "{}", self.shown),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_tokens_are_read() {
        for token in ["30", "30.12", "0.1.0.", "999.7.12.612f62"] {
            assert_eq!(Cursor::parse(token).unwrap().to_string(), token);
        }
        for token in ["1000", "-1", "x", "1.2", "1.2.3.z", "1.2.3.61.5"] {
            assert_eq!(Cursor::parse(token), None, "{token}");
        }
    }
}
