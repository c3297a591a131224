//! Sizes, rates, durations and times in the tables that commands print for people.

use bytesize::ByteSize;
use serde_json::Value;
use std::time::{Duration, UNIX_EPOCH};

pub use holdfast_server_config::values::time_ms;

const DAY_SECONDS: u64 = 24 * 60 * 60;

/// The end of the year 9999. RFC 3339 has no later time.
const TIME_MAX_SECONDS: u64 = 253_402_300_799;

#[derive(Clone, Copy)]
enum Unit {
    Bytes,
    BytesPerSecond,
    Seconds,
    UnixMs,
    Percent,
}

impl Unit {
    /// `None` if the value is not a number.
    fn format(self, value: &Value) -> Option<String> {
        match self {
            Self::Bytes => value.as_u64().map(size),
            Self::BytesPerSecond => value.as_u64().map(rate),
            Self::Seconds => value.as_u64().map(duration),
            Self::UnixMs => value.as_u64().map(time),
            Self::Percent => value.as_f64().map(|percent| format!("{percent} %")),
        }
    }
}

/// Fields of the admin API, each with its heading and its unit in a table.
const FIELDS: [(&str, &str, Unit); 30] = [
    ("held_bytes", "held", Unit::Bytes),
    ("limit_bytes", "limit", Unit::Bytes),
    ("bytes", "size", Unit::Bytes),
    ("max_bytes", "max_size", Unit::Bytes),
    ("live", "live", Unit::Bytes),
    ("free", "free", Unit::Bytes),
    ("left_bytes", "left_bytes", Unit::Bytes),
    ("data", "data", Unit::Bytes),
    ("size", "size", Unit::Bytes),
    ("unreadable_bytes", "unreadable_bytes", Unit::Bytes),
    ("bytes_per_second", "bandwidth", Unit::BytesPerSecond),
    ("bytes_per_s", "bytes_per_s", Unit::BytesPerSecond),
    ("max_age_seconds", "max_age", Unit::Seconds),
    ("max_lifetime_seconds", "max_lifetime", Unit::Seconds),
    ("estimate_s", "estimate_s", Unit::Seconds),
    ("created_ms", "created", Unit::UnixMs),
    ("expires_ms", "expires", Unit::UnixMs),
    ("until_ms", "until", Unit::UnixMs),
    ("oldest_ms", "oldest", Unit::UnixMs),
    ("last_sent_ms", "last_sent", Unit::UnixMs),
    ("last_sign_in_ms", "last_sign_in", Unit::UnixMs),
    ("last_used_ms", "last_used", Unit::UnixMs),
    ("bytes_in", "in", Unit::Bytes),
    ("bytes_out", "out", Unit::Bytes),
    ("current", "current", Unit::Bytes),
    ("old_versions", "old_versions", Unit::Bytes),
    ("trash", "trash", Unit::Bytes),
    ("unfinished", "unfinished", Unit::Bytes),
    ("total", "total", Unit::Bytes),
    ("scrubbed", "scrubbed", Unit::Percent),
];

pub fn size(bytes: u64) -> String {
    ByteSize(bytes).to_string()
}

pub(crate) fn rate(bytes: u64) -> String {
    format!("{}/s", size(bytes))
}

/// Whole days are shown as days, because months and years have no exact length.
pub(crate) fn duration(seconds: u64) -> String {
    match seconds % DAY_SECONDS {
        0 if seconds > 0 => format!("{}d", seconds / DAY_SECONDS),
        _ => humantime::format_duration(Duration::from_secs(seconds)).to_string(),
    }
}

pub(crate) fn time(unix_ms: u64) -> String {
    let since_epoch = Duration::from_secs((unix_ms / 1000).min(TIME_MAX_SECONDS));
    humantime::format_rfc3339_seconds(UNIX_EPOCH + since_epoch).to_string()
}

/// Adds a formatted field to the rows for each column that has a unit. Returns the columns to print.
pub fn format_columns<'a>(columns: &[&'a str], rows: &mut [Value]) -> Vec<&'a str> {
    let mut headings = columns.to_vec();
    for column in &mut headings {
        let Some((field, heading, unit)) = FIELDS.into_iter().find(|known| known.0 == *column) else {
            continue;
        };
        for row in rows.iter_mut().filter_map(Value::as_object_mut) {
            let value = row.get(field).cloned().unwrap_or_default();
            row.insert(heading.to_owned(), unit.format(&value).map_or(value, Value::String));
        }
        *column = heading;
    }
    headings
}
