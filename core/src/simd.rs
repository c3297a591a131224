//! A process-wide upper limit on the SIMD instructions that the erasure coding and MD5 kernels use.
//!
//! The limit affects only speed: all kernels produce the same bytes.

use std::{
    fmt,
    str::FromStr,
    sync::atomic::{AtomicU8, Ordering},
};

static LIMIT: AtomicU8 = AtomicU8::new(SimdLevel::Auto as u8);

/// The widest instructions that a kernel may use, if the processor has them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SimdLevel {
    /// No limit.
    #[default]
    Auto,
    /// AVX2 on x86-64 and NEON on Arm, but not AVX-512.
    Avx2,
    /// No SIMD kernels.
    Portable,
}

impl SimdLevel {
    const ALL: [Self; 3] = [Self::Auto, Self::Avx2, Self::Portable];

    /// Whether this limit allows a kernel that needs the level `required`.
    pub fn allows(self, required: Self) -> bool {
        match self {
            Self::Auto => true,
            Self::Avx2 => required != Self::Auto,
            Self::Portable => required == Self::Portable,
        }
    }
}

impl fmt::Display for SimdLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Auto => "auto",
            Self::Avx2 => "avx2",
            Self::Portable => "portable",
        })
    }
}

impl FromStr for SimdLevel {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_ascii_lowercase().as_str() {
            "auto" | "avx512" | "neon" => Ok(Self::Auto),
            "avx2" => Ok(Self::Avx2),
            "portable" => Ok(Self::Portable),
            _ => Err(format!(
                "unknown SIMD level {text:?}: use auto, avx2 or portable (avx512 and neon mean auto)"
            )),
        }
    }
}

/// Sets the limit. Call it once at start: kernels that were already selected do not change.
pub fn set_limit(level: SimdLevel) {
    LIMIT.store(level as u8, Ordering::Relaxed);
}

/// The current limit, which is [`SimdLevel::Auto`] until [`set_limit`] is called.
pub fn limit() -> SimdLevel {
    let stored = LIMIT.load(Ordering::Relaxed);
    SimdLevel::ALL.into_iter().find(|&level| level as u8 == stored).expect("only levels are stored")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_aliases_parse_in_any_case() {
        for level in SimdLevel::ALL {
            assert_eq!(level.to_string().parse(), Ok(level));
            assert_eq!(level.to_string().to_uppercase().parse(), Ok(level));
        }
        assert_eq!("AVX512".parse(), Ok(SimdLevel::Auto));
        assert_eq!("neon".parse(), Ok(SimdLevel::Auto));
    }

    #[test]
    fn the_parse_error_lists_the_valid_values() {
        let error = "sse2".parse::<SimdLevel>().expect_err("an unknown level");
        assert!(error.contains("auto, avx2 or portable"), "{error}");
    }

    #[test]
    fn a_limit_allows_its_own_level_and_lower_ones() {
        let allowed = SimdLevel::ALL.map(|limit| SimdLevel::ALL.map(|required| limit.allows(required)));
        assert_eq!(allowed, [[true, true, true], [false, true, true], [false, false, true]]);
    }
}
