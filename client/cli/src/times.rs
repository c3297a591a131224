//! Reads times as people write them, and shows them in the local time zone.

use chrono::{DateTime, Days, Local, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta, TimeZone, Utc};
use holdfast_client_engine::error::{Result, plain};

/// `03/04/2026` is left out, because countries disagree about its meaning.
const DATES: [&str; 7] =
    ["%Y-%m-%d", "%Y/%m/%d", "%d.%m.%Y", "%d %B %Y", "%B %d %Y", "%B %d, %Y", "%d-%B-%Y"];
const CLOCKS: [&str; 4] = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p"];

fn format(unix_ms: u64, pattern: &str) -> String {
    let time = i64::try_from(unix_ms).ok().and_then(DateTime::from_timestamp_millis);
    time.map_or_else(|| unix_ms.to_string(), |time| time.with_timezone(&Local).format(pattern).to_string())
}

/// A time in the local zone, in a form that `--at` accepts.
pub fn show(unix_ms: u64) -> String {
    format(unix_ms, "%Y-%m-%d %H:%M:%S")
}

pub fn show_with_zone(unix_ms: u64) -> String {
    format(unix_ms, "%Y-%m-%d %H:%M:%S %:z")
}

/// Reads a time in the past, in milliseconds since 1970.
///
/// # Errors
/// If the text is no time, or is in the future.
pub fn parse_past(text: &str, now_ms: u64) -> Result<u64> {
    let now = DateTime::from_timestamp_millis(now_ms.cast_signed()).unwrap_or_default().with_timezone(&Local);
    match parse(text, &now).and_then(|time| u64::try_from(time.timestamp_millis()).ok()) {
        Some(ms) if ms > now_ms => {
            plain(format!("{text} is in the future: the server's time is {}", show_with_zone(now_ms)))
        }
        Some(ms) => Ok(ms),
        None => plain(format!(
            "{text} is not a time that hf understands. Write 2026-11-23, \"2026-11-23 10:00\", \"yesterday 18:00\", or an age such as 90m"
        )),
    }
}

/// A time without a zone is in that of `now`, and a date alone means its beginning.
fn parse<Zone: TimeZone>(text: &str, now: &DateTime<Zone>) -> Option<DateTime<Utc>> {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if let Ok(age) = humantime::parse_duration(text.trim_end_matches(" ago")) {
        return now.to_utc().checked_sub_signed(TimeDelta::from_std(age).ok()?);
    }
    // Scripts rely on a full timestamp with a T and no zone being UTC.
    if let Some(time) = humantime::parse_rfc3339_weak(&text).ok().filter(|_| text.contains('T')) {
        return Some(time.into());
    }
    let zoned =
        ["%Y-%m-%dT%H:%M:%S%.f%#z", "%Y-%m-%dT%H:%M%#z", "%Y-%m-%d %H:%M:%S%.f %#z", "%Y-%m-%d %H:%M %#z"];
    let with_offset = text.replace(" UTC", "Z").replace(" GMT", "Z");
    let zoned = zoned.iter().find_map(|pattern| DateTime::parse_from_str(&with_offset, pattern).ok());
    if let Some(time) = zoned.or_else(|| DateTime::parse_from_rfc2822(&text).ok()) {
        return Some(time.to_utc());
    }
    let local = parse_local(&text, now.date_naive())?;
    now.timezone().from_local_datetime(&local).earliest().map(|time| time.to_utc())
}

fn parse_local(text: &str, today: NaiveDate) -> Option<NaiveDateTime> {
    let lowercase = text.to_lowercase();
    let named = [("today", today), ("yesterday", today.checked_sub_days(Days::new(1))?), ("", today)];
    let named = named.into_iter().filter_map(|(name, day)| Some((day, lowercase.strip_prefix(name)?)));
    // A year has four digits.
    let is_plausible = |(day, _): &(NaiveDate, &str)| *day >= NaiveDate::default();
    let written = DATES
        .iter()
        .filter_map(|pattern| NaiveDate::parse_and_remainder(text, pattern).ok())
        .filter(is_plausible);
    written.chain(named).filter(|_| !text.is_empty()).find_map(|(day, rest)| {
        let rest = rest.trim_start_matches([' ', ',', 'T']).trim_start_matches("at ");
        let clock = CLOCKS.iter().find_map(|pattern| NaiveTime::parse_from_str(rest, pattern).ok());
        clock.or(rest.is_empty().then_some(NaiveTime::MIN)).map(|clock| day.and_time(clock))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_spellings_are_read_in_the_local_zone() {
        let now = DateTime::parse_from_rfc3339("2026-12-28T12:00:00+01:00").expect("a time");
        let read = |text: &str| parse(text, &now).map(|time| time.format("%d %H:%M").to_string());
        let spellings = [
            "2026-12-27 09:43",
            "2026-12-27 09:43:00",
            "2026-12-27T09:43",
            "2026/12/27  9:43 AM",
            "27.12.2026 09:43",
            "27 Dec 2026, 09:43",
            "December 27, 2026 at 9:43am",
            "Yesterday 09:43",
            "2026-12-27T08:43:00Z",
            "2026-12-27T08:43:00",
            "2026-12-27 08:43:00Z",
            "2026-12-27 08:43 UTC",
            "2026-12-27T10:43:00+02:00",
            "2026-12-27 10:43:00 +02:00",
            "Sun, 27 Dec 2026 08:43:00 GMT",
            "26h 17m",
            "1 day 137 minutes ago",
        ];
        for text in spellings {
            assert_eq!(read(text).as_deref(), Some("27 08:43"), "{text}");
        }
        assert_eq!(read("2026-12-27").as_deref(), Some("26 23:00"));
        assert_eq!(read("09:43").as_deref(), Some("28 08:43"));
        for text in ["", "soon", "03/04/2026", "27.12.26", "2026-13-01", "2026-12-27 25:00"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
