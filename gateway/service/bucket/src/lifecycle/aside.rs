//! Names that something else has got since. What was deleted under them stays beside it, as `NAME (deleted NUMBER)`: of a
//! directory that is deleted and made again, there is one of these for each time.

/// What follows the name that something had, before the number.
pub const MARK: &[u8] = b" (deleted ";

/// The number behind a [`MARK`], and what follows it.
pub fn numbered(text: &[u8]) -> Option<(u64, &[u8])> {
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let number = std::str::from_utf8(&text[..digits]).ok()?.parse().ok()?;
    Some((number, text[digits..].strip_prefix(b")")?))
}

/// Where a key leads aside: the name up to its number, that number, and whether it is a directory's.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Aside {
    pub start: Vec<u8>,
    pub number: u64,
    pub is_directory: bool,
}

impl Aside {
    /// The first such name in a key.
    pub fn of(key: &[u8]) -> Option<Self> {
        let starts = (0..key.len()).filter(|at| key[*at..].starts_with(MARK)).map(|at| at + MARK.len());
        starts.into_iter().find_map(|start| {
            let (number, rest) = numbered(&key[start..])?;
            let is_directory = rest.first() == Some(&b'/');
            (is_directory || rest.is_empty()).then(|| Self {
                start: key[..start].to_vec(),
                number,
                is_directory,
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_were_given_away_are_known_by_their_numbers() {
        let of = |key: &str| {
            Aside::of(key.as_bytes()).map(|aside| {
                (String::from_utf8_lossy(&aside.start).into_owned(), aside.number, aside.is_directory)
            })
        };
        assert_eq!(of("web/dist (deleted 42)/js/a"), Some(("web/dist (deleted ".into(), 42, true)));
        assert_eq!(of("a (deleted 7)"), Some(("a (deleted ".into(), 7, false)));
        assert_eq!(of("a (deleted x)/b (deleted 8)/c"), Some(("a (deleted x)/b (deleted ".into(), 8, true)));
        for plain in
            ["a", "a (deleted )", "a (deleted 7", "a (deleted 7).txt", "a (deleted 99999999999999999999)"]
        {
            assert_eq!(of(plain), None, "{plain}");
        }
    }
}
