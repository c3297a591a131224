//! Parses the text of a search into words and filters.

pub mod near;
#[cfg(test)]
mod tests;
mod values;
mod word;

pub use word::{Form, Name, Word};

use crate::kind::Kind;
use std::ops::RangeInclusive;

/// Bytes of a search text. A pasted sentence fits.
pub const TEXT_BYTES_MAX: usize = 512;

/// Words, phrases and filters of one search. Each adds several clauses to the engine's query.
pub const PARTS_MAX: usize = 32;

const QUOTES: [char; 9] = ['"', '“', '”', '„', '‟', '«', '»', '＂', '″'];

const FILTERS: [&str; 9] = ["type", "ext", "after", "before", "modified", "size", "by", "in", "name"];

const MISPLACED_OR: &str = "OR must stand between two words, or between two of the same filter, as in type:pdf OR type:image. \
                            Put it in quotes to find that word";

/// The caller's time, for dates.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    pub now_ms: i64,
    pub utc_offset_minutes: i32,
}

/// An empty list is no condition. Of the other filter lists, one item must match.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Parsed {
    pub words: Vec<Word>,
    pub excluded: Vec<Word>,
    pub kinds: Vec<Kind>,
    pub excluded_kinds: Vec<Kind>,
    pub extensions: Vec<String>,
    pub excluded_extensions: Vec<String>,
    pub modified_ms: Option<RangeInclusive<i64>>,
    pub bytes: Option<RangeInclusive<i64>>,
    pub people: Vec<String>,
    pub places: Vec<String>,
}

/// Narrows a filter to the values that are also in `range`.
pub fn intersect(filter: &mut Option<RangeInclusive<i64>>, range: RangeInclusive<i64>) {
    let (start, end) = filter.take().map_or((i64::MIN, i64::MAX), RangeInclusive::into_inner);
    *filter = Some(start.max(*range.start())..=end.min(*range.end()));
}

/// One word, phrase or filter, as it was typed.
struct Part<'a> {
    is_negated: bool,
    filter: Option<&'static str>,
    value: &'a str,
    is_quoted: bool,
}

/// The first part of `text`, which does not begin with white space, and the text after it.
fn first_part(text: &str) -> (Part<'_>, &str) {
    let negated = text.strip_prefix('-').filter(|rest| rest.starts_with(|next: char| !next.is_whitespace()));
    let text = negated.unwrap_or(text);
    let filtered = text.split_once(':').and_then(|(name, rest)| {
        Some((FILTERS.into_iter().find(|filter| filter.eq_ignore_ascii_case(name))?, rest))
    });
    let text = filtered.map_or(text, |(_, rest)| rest.trim_start());
    let quoted = text.strip_prefix(QUOTES);
    let (value, rest) = match quoted {
        Some(inner) => inner.split_once(QUOTES).unwrap_or((inner, "")),
        None => text.split_once(char::is_whitespace).unwrap_or((text, "")),
    };
    let filter = filtered.map(|(filter, _)| filter);
    (Part { is_negated: negated.is_some(), filter, value: value.trim(), is_quoted: quoted.is_some() }, rest)
}

/// # Errors
/// A sentence for the user, if the text is too long or a filter has a bad value.
pub fn parse(text: &str, clock: Clock) -> Result<Parsed, String> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(format!("the search text is too long: use at most {TEXT_BYTES_MAX} bytes"));
    }
    let (mut parsed, mut rest, mut parts) = (Parsed::default(), text.trim_start(), 0);
    // The filter of the previous part and whether it added a word, unless it was negated.
    let (mut previous, mut before_or) = (None, None);
    while !rest.is_empty() {
        parts += 1;
        if parts > PARTS_MAX {
            return Err(format!(
                "the search has more than {PARTS_MAX} words and filters: remove some, or put a sentence in quotes"
            ));
        }
        let (part, after) = first_part(rest);
        rest = after.trim_start();
        let is_bare = !part.is_negated && !part.is_quoted && part.filter.is_none();
        if is_bare && parts > 1 && !rest.is_empty() {
            if part.value == "AND" {
                continue;
            }
            if part.value == "OR" {
                before_or = Some(previous.take().ok_or(MISPLACED_OR)?);
                continue;
            }
        }
        let mut value = part.value.to_owned();
        // The unit of a size can follow after a space.
        let next = rest.split(char::is_whitespace).next().unwrap_or_default();
        let lacks_unit = part.filter == Some("size") && value.ends_with(|last: char| last.is_ascii_digit());
        if lacks_unit && values::unit(next).is_some() {
            value.push_str(next);
            rest = rest[next.len()..].trim_start();
        }
        let words = parsed.words.len();
        parsed.add(&Part { value: &value, ..part }, clock)?;
        previous = (!part.is_negated).then_some((part.filter, parsed.words.len() > words));
        match (before_or.take(), previous) {
            (None, _) => {}
            (Some((left, true)), Some((right, true))) if left == right => parsed.join_last_words()?,
            // Their lists mean "any of these" already.
            (Some((left @ Some("type" | "ext" | "by" | "in"), _)), Some((right, _))) if left == right => {}
            _ => return Err(MISPLACED_OR.to_owned()),
        }
    }
    Ok(parsed)
}

/// The error for a filter with a missing or bad value. Front ends capitalize it, so it does not begin with the filter.
fn needs(filter: &str, value: &str) -> String {
    format!("the filter \"{filter}\" needs {value}")
}

impl Parsed {
    /// Makes the last word an alternative of the one before it.
    fn join_last_words(&mut self) -> Result<(), &'static str> {
        let (last, before) =
            (self.words.pop().ok_or(MISPLACED_OR)?, self.words.last_mut().ok_or(MISPLACED_OR)?);
        // The engine's answer to a pattern is too wide, and would pass for a match in the content.
        let forms = || before.forms().chain([&last]);
        if forms().any(|word| word.form == Form::Glob) && forms().any(|word| word.in_content) {
            return Err("OR cannot join a pattern and a word: use two patterns, as in *.pdf OR *.docx");
        }
        before.others.push(last);
        Ok(())
    }

    fn add(&mut self, part: &Part<'_>, clock: Clock) -> Result<(), String> {
        let Part { is_negated, value, .. } = *part;
        match part.filter {
            Some("name") if value.is_empty() => {
                return Err(needs("name", "a word, as in name:budget"));
            }
            None | Some("name") => {
                let words = if is_negated { &mut self.excluded } else { &mut self.words };
                // An excluded word is a whole word, so that -art does not remove every chart.
                let word = Word::new(value, part.is_quoted, part.filter.is_some());
                words.extend(word.map(|word| if is_negated { word.whole() } else { word }));
            }
            Some("type") => {
                let kinds = if is_negated { &mut self.excluded_kinds } else { &mut self.kinds };
                for name in value.split(',') {
                    kinds.push(name.parse()?);
                }
            }
            Some("ext") => {
                let extensions =
                    if is_negated { &mut self.excluded_extensions } else { &mut self.extensions };
                for name in value.split(',') {
                    let extension = crate::terms::extension(&format!(".{name}"));
                    let problem = || needs("ext", "an extension, as in ext:pdf or ext:jpg,png");
                    extensions.push(extension.ok_or_else(problem)?);
                }
            }
            Some(filter) if is_negated => {
                return Err(format!(
                    "the filter \"{filter}\" cannot have a minus before it. Only words and the filters \"name\", \
                     \"type\" and \"ext\" can, as in -type:pdf"
                ));
            }
            Some("size") => {
                let problem =
                    || needs("size", "a limit or a range, as in size:>10MB, size:<500kB or size:1-5MiB");
                intersect(&mut self.bytes, values::sizes(value).ok_or_else(problem)?);
            }
            Some("by") if value.is_empty() => {
                return Err(needs("by", "a user name, a full name in quotes or an address, as in by:me"));
            }
            Some("by") => self.people.push(value.to_owned()),
            Some("in") if value.trim_matches('/').is_empty() => {
                return Err(needs("in", "a space or a folder, for example in:Projects/2026"));
            }
            Some("in") => self.places.push(value.trim_matches('/').to_owned()),
            Some(filter) => {
                let period = values::period(value, clock).ok_or_else(|| {
                    let others = "2026, 2026-03, 14.3.2026, today, yesterday and 7d";
                    needs(filter, &format!("a date, as in {filter}:2026-03-14. You can also write {others}"))
                })?;
                let range = match filter {
                    "after" => *period.start()..=i64::MAX,
                    "before" => i64::MIN..=period.start().saturating_sub(1),
                    _ => period,
                };
                intersect(&mut self.modified_ms, range);
            }
        }
        Ok(())
    }
}
