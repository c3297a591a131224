//! The languages of mail and pages. A fuzz target includes this file, so it uses only `serde`.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Language {
    #[default]
    #[serde(rename = "en")]
    English,
    #[serde(rename = "de")]
    German,
}

impl Language {
    pub fn code(self) -> &'static str {
        match self {
            Self::English => "en",
            Self::German => "de",
        }
    }

    pub fn from_code(code: &str) -> Option<Self> {
        [Self::English, Self::German].into_iter().find(|language| language.code().eq_ignore_ascii_case(code))
    }

    /// The supported language that an `Accept-Language` header ranks highest, or else English.
    pub fn from_accept_language(header: &str) -> Self {
        let mut best = (Self::default(), 0.0_f32);
        for range in header.split(',') {
            let (tag, weight) = range.split_once(';').unwrap_or((range, "q=1"));
            let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
            let language = tag.trim().split('-').next().and_then(Self::from_code);
            if let Some(found) = language.zip(weight).filter(|found| found.1 > best.1) {
                best = found;
            }
        }
        best.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    #[test]
    fn the_highest_ranked_supported_language_wins() {
        for (header, code) in [
            ("", "en"),
            ("de-CH,de;q=0.9,en;q=0.8", "de"),
            ("fr, en;q=0.5, DE; q=0.7", "de"),
            ("en,de", "en"),
            ("de;q=0", "en"),
            ("de;q=NaN,den,;;", "en"),
        ] {
            assert_eq!(Language::from_accept_language(header).code(), code, "{header}");
        }
    }

    #[test]
    fn a_header_without_german_never_selects_it() {
        let (mut rng, parts) =
            (StdRng::seed_from_u64(1), ["en", "fr", "-", ",", ";", "q=", "0.5", " ", "ü", "*"]);
        for _ in 0..1000 {
            let header: String = (0..8).map(|_| parts[rng.random_range(0..parts.len())]).collect();
            assert_eq!(Language::from_accept_language(&header), Language::English, "{header}");
            assert_eq!(Language::from_accept_language(&format!("de,{header}")), Language::German, "{header}");
        }
    }
}
