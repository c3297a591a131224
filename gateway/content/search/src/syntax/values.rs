//! The dates and sizes of filters.

use super::Clock;
use std::ops::RangeInclusive;
use time::{Date, Month};

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

/// The Julian day of 1 January 1970.
const EPOCH_DAY: i64 = 2_440_588;

/// The units of a period that ends now, such as `7d`.
const AGES: [(char, i64); 5] =
    [('h', HOUR_MS), ('d', DAY_MS), ('w', 7 * DAY_MS), ('m', 30 * DAY_MS), ('y', 365 * DAY_MS)];

/// Days since 1970.
fn day(year: i32, month: u8, day: u8) -> Option<i64> {
    let date = Date::from_calendar_date(year, Month::try_from(month).ok()?, day).ok()?;
    Some(i64::from(date.to_julian_day()) - EPOCH_DAY)
}

/// The first day of a year, a month or a day, and the first day after it.
fn days(text: &str) -> Option<(i64, i64)> {
    let parts: Vec<&str> =
        if text.contains('.') { text.rsplit('.').collect() } else { text.split(['-', '/']).collect() };
    let (year, rest) = parts.split_first()?;
    let year: i32 = year.parse().ok().filter(|year| (1000..9999).contains(year))?;
    let rest: Vec<u8> = rest.iter().map(|part| part.parse().ok()).collect::<Option<_>>()?;
    match rest[..] {
        [] => Some((day(year, 1, 1)?, day(year + 1, 1, 1)?)),
        [12] => Some((day(year, 12, 1)?, day(year + 1, 1, 1)?)),
        [month] => Some((day(year, month, 1)?, day(year, month + 1, 1)?)),
        [month, date] => day(year, month, date).map(|first| (first, first + 1)),
        _ => None,
    }
}

/// The milliseconds since 1970 that a date names, in the caller's time zone.
pub fn period(text: &str, clock: Clock) -> Option<RangeInclusive<i64>> {
    let text = text.to_ascii_lowercase();
    let age =
        |(unit, ms): (char, i64)| i64::from(text.strip_suffix(unit)?.parse::<u32>().ok()?).checked_mul(ms);
    if let Some(age) = AGES.into_iter().find_map(age) {
        return Some(clock.now_ms.saturating_sub(age)..=i64::MAX);
    }
    let offset = i64::from(clock.utc_offset_minutes) * 60_000;
    let today = (clock.now_ms + offset).div_euclid(DAY_MS);
    let (first, after) = match text.as_str() {
        "today" => (today, today + 1),
        "yesterday" => (today - 1, today),
        date => days(date)?,
    };
    Some(first * DAY_MS - offset..=after * DAY_MS - offset - 1)
}

/// The bytes of a unit such as `MB` or `MiB`.
pub fn unit(text: &str) -> Option<f64> {
    let text = text.to_ascii_lowercase();
    let mut letters = text.chars();
    let power = "bkmgt".find(letters.next()?)? as i32;
    match letters.as_str() {
        "" => Some(1000_f64.powi(power)),
        "b" if power > 0 => Some(1000_f64.powi(power)),
        "ib" if power > 0 => Some(1024_f64.powi(power)),
        _ => None,
    }
}

/// The bytes of a size, and of its unit. `default_unit` applies if it names none.
fn size(text: &str, default_unit: f64) -> Option<(i64, f64)> {
    let (number, name) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let unit = if name.is_empty() { default_unit } else { unit(name.trim())? };
    let number = number.trim().replace(',', ".").parse::<f64>().ok().filter(|number| *number >= 0.0)?;
    Some(((number * unit).round() as i64, unit))
}

/// The sizes that a comparison or a range names. A size alone is a minimum, unless it is in bytes.
pub fn sizes(text: &str) -> Option<RangeInclusive<i64>> {
    let after = |sign: &str| Some(size(text.strip_prefix(sign)?, 1.0)?.0);
    if text.starts_with('>') {
        Some(after(">=").or_else(|| after(">")?.checked_add(1))?..=i64::MAX)
    } else if text.starts_with('<') {
        Some(0..=after("<=").or_else(|| after("<")?.checked_sub(1))?)
    } else if let Some((low, high)) = text.split_once("..").or_else(|| text.split_once(['-', '–'])) {
        let (high, unit) = size(high, 1.0)?;
        let (low, _) = size(low, unit)?;
        (low <= high).then_some(low..=high)
    } else {
        let (bytes, unit) = size(text, 1.0)?;
        Some(bytes..=if unit > 1.0 { i64::MAX } else { bytes })
    }
}
