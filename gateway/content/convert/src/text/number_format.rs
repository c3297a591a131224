//! Shows a number as Excel does, for both the preview and the search.

use ssf_rs::Value;

/// Excel takes no longer format code.
const CODE_CHARS_MAX: usize = 255;

const GENERAL: &str = "General";

/// Stands in for Excel's short date, which follows the region of the reader's computer.
const ISO_DATE: &str = "yyyy-mm-dd";

/// The serial numbers of the days from 1900 to 9999.
const DATES: std::ops::Range<f64> = 1.0..2_957_000.0;

pub(crate) struct NumberFormat {
    code: String,
    is_date: bool,
    counts_from_1904: bool,
}

impl NumberFormat {
    /// The format with this id. `code` is the workbook's definition, which built-in formats do not need.
    pub fn new(id: u32, code: Option<&str>, counts_from_1904: bool) -> Self {
        let is_usable =
            |code: &&str| *code != GENERAL && (1..=CODE_CHARS_MAX).contains(&code.chars().count());
        let code = match (id, code.filter(is_usable)) {
            (14, _) | (27..=31 | 34..=36 | 50..=58, None) => ISO_DATE.to_owned(),
            (22, _) => format!("{ISO_DATE} hh:mm"),
            (32 | 33, None) => "h:mm:ss".to_owned(),
            // The standard misprints this code.
            (47, _) => "mm:ss.0".to_owned(),
            (_, Some(code)) => with_escaped_literals(code),
            (_, None) => ssf_rs::tables::resolve_id(id.try_into().unwrap_or_default()),
        };
        Self { is_date: ssf_rs::is_date(&code), code, counts_from_1904 }
    }

    /// The text of a cell, which the format can leave empty. A number that does not suit the format is shown as General.
    pub fn shown(&self, number: f64) -> String {
        // Excel rounds a half away from zero, also if the binary fraction is just below it, as that of 28.5% is.
        let has_decimals = number.fract() != 0.0 && number.abs() < 1e11;
        let nudged = if has_decimals { number * (1.0 + 2.0 * f64::EPSILON) } else { number };
        let nudged = if self.is_date { self.rounded_time(number) } else { nudged };
        let text = self
            .apply(&self.code, nudged)
            .filter(|text| number.abs() < 1e21 && !(self.is_date && text.is_empty()));
        let text = text.map(|text| if self.lacks_sign(&text, nudged) { format!("-{text}") } else { text });
        text.or_else(|| self.apply(GENERAL, number)).unwrap_or_else(|| number.to_string())
    }

    /// Rounds to the second, or to the decimals that the format shows. The library would not carry into minutes, hours and days.
    fn rounded_time(&self, days: f64) -> f64 {
        let decimals = (1..=3).rev().find(|count| self.code.contains(&format!(".{}", "0".repeat(*count))));
        let steps = 86_400.0 * 10f64.powi(decimals.unwrap_or(0) as i32);
        // Stays above the step, which a binary fraction may not hit.
        (days * steps).round() / steps + 1e-10
    }

    /// Whether a negative number would be read as a positive one. The library drops the sign in a format with conditions,
    /// and other formats show it only by a colour, which is lost here.
    fn lacks_sign(&self, text: &str, number: f64) -> bool {
        let has_conditions = || ["[<", "[>", "[="].iter().any(|start| self.code.contains(start));
        number < 0.0
            && text.contains(|digit| ('1'..='9').contains(&digit))
            && !text.contains(['-', '−', '('])
            && (has_conditions() || self.apply(&self.code, -number).as_deref() == Some(text))
    }

    /// The value without its format: a date as `2024-03-15`, and another number with the 15 digits that Excel keeps.
    pub fn plain(&self, number: f64) -> String {
        let date = (self.is_date && DATES.contains(&number))
            .then(|| self.apply(ISO_DATE, self.rounded_time(number)))
            .flatten();
        date.unwrap_or_else(|| plain_number(number))
    }

    fn apply(&self, code: &str, number: f64) -> Option<String> {
        let format = || ssf_rs::format(code, &Value::Num(number), self.counts_from_1904).ok();
        // A code on which the library panics must not cost the rest of the workbook.
        let text = number.is_finite().then(|| std::panic::catch_unwind(format).ok())???;
        // Spaces at the ends only align a column.
        Some(text.trim().to_owned())
    }
}

/// Spreadsheets keep 15 digits, which hides the errors of binary fractions.
pub(crate) fn plain_number(number: f64) -> String {
    if number != 0.0 && !(1e-9..1e21).contains(&number.abs()) {
        return format!("{number:e}");
    }
    format!("{number:.14e}").parse().unwrap_or(number).to_string()
}

/// Excel takes the `£` of `£0.00` and the dots of `dd.mm.yyyy` as text. The library needs a backslash before them.
fn with_escaped_literals(code: &str) -> String {
    let (mut escaped, mut closing, is_date) = (String::new(), None, ssf_rs::is_date(code));
    let mut rest = code.chars().peekable();
    while let Some(character) = rest.next() {
        let is_separator = character == '.' && is_date && rest.peek() != Some(&'0');
        if closing.is_none() && (is_separator || !character.is_ascii()) {
            escaped.push('\\');
        }
        escaped.push(character);
        match (closing, character) {
            (None, '"') => closing = Some('"'),
            (None, '[') => closing = Some(']'),
            (None, '\\' | '_' | '*') => escaped.extend(rest.next()),
            _ => closing = closing.filter(|end| *end != character),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_shown_as_in_excel() {
        let accounting = r#"_("$"* #,##0.00_);_("$"* \(#,##0.00\);_("$"* "-"??_);_(@_)"#;
        for (code, number, expected) in [
            ("00000", 1067.0, "01067"),
            ("0.0%", 0.075, "7.5%"),
            ("0%", 0.285, "29%"),
            ("0", -2.5, "-3"),
            ("#,##0.00", 3701.5 / 3.0, "1,233.83"),
            ("£#,##0.00", 1.005, "£1.01"),
            (r"#,##0.00\ [$€-407];[Red]\-#,##0.00\ [$€-407]", -1234.5, "-1,234.50 €"),
            (accounting, -1234.5, "$(1,234.50)"),
            (accounting, 0.0, "$-"),
            (r#"[>=1000000]0.0,,"M";[>=1000]0.0,"K";0"#, -2_500_000.0, "-2500000"),
            ("[Red][<=100]0;[Blue][>100]0", -5.0, "-5"),
            ("0.00;[Red]0.00", -5.0, "-5.00"),
            (r#"0" Dr";0" Cr""#, -5.0, "5 Cr"),
            ("0;-0;;@", 0.0, ""),
            ("General", 3701.5 / 3.0, "1233.833333"),
            ("General", 0.1 + 0.2, "0.3"),
            ("dd.mm.yyyy", 45_366.0, "15.03.2024"),
            ("h:mm AM/PM", 0.75, "6:00 PM"),
            ("h:mm:ss", 45_366.416_666_66, "10:00:00"),
            ("h:mm", 0.999_999_99, "0:00"),
            ("dd.mm.yyyy h:mm", 45_366.999_999_9, "16.03.2024 0:00"),
            ("mm:ss.0", 59.97 / 86_400.0, "01:00.0"),
            ("[h]:mm:ss.0", 1.5, "36:00:00.0"),
            ("dd.mm.yyyy", -5.0, "-5"),
            ("0.00", 1e300, "1E+300"),
            ("[", 2.5, "2.5"),
        ] {
            assert_eq!(NumberFormat::new(164, Some(code), false).shown(number), expected, "{code}");
        }
        assert_eq!(NumberFormat::new(10, None, false).shown(0.075), "7.50%");
        assert_eq!(NumberFormat::new(14, None, true).shown(43_904.0), "2024-03-15");
    }
}
