//! Sizes, rates, durations and times in the tables that commands print for people.

use bytesize::ByteSize;
use serde_json::Value;
use std::time::{Duration, UNIX_EPOCH};

const DAY_SECONDS: u64 = 24 * 60 * 60;

/// The end of the year 9999. RFC 3339 has no later time.
const TIME_MAX_SECONDS: u64 = 253_402_300_799;

type Format = fn(u64) -> String;

/// Fields of the admin API, each with its heading and its format in a table.
const FIELDS: [(&str, &str, Format); 7] = [
    ("bytes", "size", size),
    ("max_bytes", "max_size", size),
    ("bytes_per_second", "bandwidth", rate),
    ("max_age_seconds", "max_age", duration),
    ("max_lifetime_seconds", "max_lifetime", duration),
    ("created_ms", "created", time),
    ("expires_ms", "expires", time),
];

pub fn size(bytes: u64) -> String {
    ByteSize(bytes).to_string()
}

fn rate(bytes: u64) -> String {
    format!("{}/s", size(bytes))
}

/// Whole days are shown as days, because months and years have no exact length.
fn duration(seconds: u64) -> String {
    match seconds % DAY_SECONDS {
        0 => format!("{}d", seconds / DAY_SECONDS),
        _ => humantime::format_duration(Duration::from_secs(seconds)).to_string(),
    }
}

fn time(unix_ms: u64) -> String {
    let since_epoch = Duration::from_secs((unix_ms / 1000).min(TIME_MAX_SECONDS));
    humantime::format_rfc3339_seconds(UNIX_EPOCH + since_epoch).to_string()
}

/// Adds a formatted field to the rows for each column that has a unit. Returns the columns to print.
pub fn format_columns<'a>(columns: &[&'a str], rows: &mut [Value]) -> Vec<&'a str> {
    let mut headings = columns.to_vec();
    for column in &mut headings {
        let Some((field, heading, format)) = FIELDS.into_iter().find(|known| known.0 == *column) else {
            continue;
        };
        for row in rows.iter_mut().filter_map(Value::as_object_mut) {
            let text = row.get(field).and_then(Value::as_u64).map(format);
            row.insert(heading.to_owned(), text.map_or(Value::Null, Value::String));
        }
        *column = heading;
    }
    headings
}
