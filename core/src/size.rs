//! Sizes and rates as people write them: `10GB`, `10 GiB`, `1.5T`, `50MB/s`.
//!
//! `K`, `M`, `G`, `T`, `P` and `E` are powers of 1000, and `Ki` to `Ei` are powers of 1024. A final `B` is optional, and
//! case does not matter.

pub const MB: u64 = 1_000_000;
pub const TB: u64 = MB * MB;
pub const MIB: u64 = 1 << 20;
pub const GIB: u64 = 1 << 30;

/// Decimal places beyond these are worth less than a byte.
const PLACES: usize = 19;

/// Parses a size into bytes. A number without a unit counts `default_unit` bytes each.
///
/// # Errors
/// If the text is not a size, or the size does not fit in 64 bits.
pub fn parse(text: &str, default_unit: u64) -> Result<u64, String> {
    let invalid =
        || format!("{text:?} is not a size: write a number and a unit, such as 500MB, 10GiB or 1.5T");
    let trimmed = text.trim();
    let trimmed = trimmed.strip_prefix('+').unwrap_or(trimmed);
    let end = trimmed.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(trimmed.len());
    let (number, unit) = trimmed.split_at(end);
    let unit = if unit.is_empty() { Some(default_unit) } else { unit_bytes(unit.trim_start()) };
    let unit = u128::from(unit.ok_or_else(invalid)?);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.contains('.') || (whole.is_empty() && fraction.is_empty()) {
        return Err(invalid());
    }
    let fraction = &fraction[..fraction.len().min(PLACES)];
    let value = |digits: &str| {
        digits
            .bytes()
            .fold(0u128, |sum, digit| sum.saturating_mul(10).saturating_add(u128::from(digit - b'0')))
    };
    let part = value(fraction) * unit;
    let scale = 10u128.pow(fraction.len() as u32);
    if unit == 1 && !part.is_multiple_of(scale) {
        return Err(invalid());
    }
    let bytes = value(whole).saturating_mul(unit).saturating_add(part.div_ceil(scale));
    u64::try_from(bytes).map_err(|_| format!("{text:?} is too large"))
}

/// Parses a rate into bytes per second: a size, with an optional `/s`.
///
/// # Errors
/// As [`parse`].
pub fn parse_rate(text: &str, default_unit: u64) -> Result<u64, String> {
    parse(text.trim_end().strip_suffix("/s").unwrap_or(text), default_unit)
}

/// Parses a setting that is counted in whole `unit`s, rounding up.
///
/// # Errors
/// As [`parse`].
pub fn parse_in(text: &str, unit: u64) -> Result<u64, String> {
    text.parse().or_else(|_| Ok(parse(text, unit)?.div_ceil(unit)))
}

fn unit_bytes(unit: &str) -> Option<u64> {
    let unit = unit.to_ascii_lowercase();
    let (letter, base) = match unit.strip_suffix('b').unwrap_or(&unit).as_bytes() {
        [] => return Some(1),
        [letter] => (*letter, 1000u64),
        [letter, b'i'] => (*letter, 1024),
        _ => return None,
    };
    let power = b"kmgtpe".iter().position(|known| *known == letter)?;
    Some(base.pow(power as u32 + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_parsed_exactly() {
        for (text, bytes) in [
            ("0", 0),
            ("18446744073709551615", u64::MAX),
            ("7 B", 7),
            ("500K", 500_000),
            ("10GB", 10_000 * MB),
            (" 10 GiB ", 10 * GIB),
            ("2mi", 2 * MIB),
            ("1.5T", 1_500_000 * MB),
            ("4.35M", 4_350_000),
            (".5kb", 500),
        ] {
            assert_eq!(parse(text, 1), Ok(bytes), "{text}");
        }
    }

    #[test]
    fn a_bare_number_has_the_default_unit() {
        assert_eq!(parse_rate("50", MB), Ok(50 * MB));
        assert_eq!(parse_rate("50 MiB/s", MB), Ok(50 * MIB));
        assert_eq!(parse_in("4000", GIB), Ok(4000));
        assert_eq!(parse_in("4TiB", GIB), Ok(4096));
        assert_eq!(parse_in("1MB", GIB), Ok(1));
    }

    #[test]
    fn other_text_is_refused() {
        let huge = "9".repeat(60);
        for text in ["", "GB", ".", "-1", "1.5", "1,5G", "1.2.3G", "10 Gbit", "1e3", "20EB", "5ü", &huge] {
            assert!(parse(text, 1).is_err(), "{text}");
        }
    }
}
