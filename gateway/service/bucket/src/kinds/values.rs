//! The codecs of the settings that operators give as short values.

use super::Codec;
use crate::{
    ErrorKind, GatewayError,
    grants::Sharing,
    minio_defaults::{MINIO_DEFAULTS, MinioDefaults},
};
use holdfast_meta_raft_machine::records::{BucketConfig, Period, Versioning};
use icu_normalizer::ComposingNormalizerBorrowed;

/// The bucket document with the default conflict strategy of devices.
pub const CONFLICTS: &str = "sync-conflicts";

/// The bucket document that overrides the default of content search, with `on` or `off`.
pub const CONTENT_SEARCH: &str = "content-search";

/// The bucket document that holds a space's display name.
pub const DISPLAY_NAME: &str = "display-name";

/// The bucket document that names the user whose personal space this is.
pub const PERSONAL: &str = "personal";

pub const PUBLIC_ACCESS_BLOCK: &str = "public-access-block";

/// Characters of a display name, so that it fits a sidebar and a folder name.
const DISPLAY_NAME_MAX: usize = 60;

/// `None` for an empty text.
fn switch(text: &str) -> Result<Option<bool>, String> {
    (!text.is_empty()).then(|| holdfast_core::text::boolean(text)).transpose()
}

/// The document is empty, and counts by being there.
pub(super) const FLAG: Codec = Codec {
    form: "`true` or `false`",
    parse: |text, _| Ok((switch(text)? == Some(true)).then(String::new)),
    show: |_| "true".to_owned(),
};

const NO_VERSIONS: &str = "the bucket keeps no versions: turn versioning on first";

pub(super) const HOLD: Codec = Codec {
    parse: |text, config| match (FLAG.parse)(text, config)? {
        Some(_) if config.versioning == Versioning::Off => Err(NO_VERSIONS.to_owned()),
        stored => Ok(stored),
    },
    ..FLAG
};

pub(super) const SEARCH: Codec = Codec {
    form: "`true`, `false` or `\"default\"`",
    parse: |text, _| match text {
        "default" => Ok(None),
        _ => Ok(switch(text)?.map(|is_on| if is_on { "on" } else { "off" }.to_owned())),
    },
    show: |stored| (stored == "on").to_string(),
};

/// A migrated bucket keeps the defaults of its source.
pub(super) const MINIO: Codec = Codec {
    parse: |text, config| {
        let stored = config.documents.get(MINIO_DEFAULTS).filter(|text| MinioDefaults::parse(text).is_some());
        let document = || stored.cloned().unwrap_or_else(|| MinioDefaults::default().document());
        Ok((switch(text)? == Some(true)).then(document))
    },
    ..FLAG
};

pub(super) const SHARERS: Codec = Codec {
    form: "`\"personal\"`, `\"team\"` or `\"editors\"`",
    parse: |text, _| match Sharing::parse(text) {
        None if !text.is_empty() => Err("the sharing rule must be personal, team or editors".to_owned()),
        None | Some(Sharing::Personal) => Ok(None),
        Some(sharing) => Ok(Some(sharing.name().to_owned())),
    },
    show: str::to_owned,
};

pub(super) const STRATEGY: Codec = Codec {
    form: "`\"copy\"`, `\"last-writer\"` or `\"manual\"`",
    parse: |text, _| parse_strategy(text),
    show: str::to_owned,
};

/// A conflict strategy as it is stored. `None` for an empty text.
///
/// # Errors
/// If it is unknown.
pub fn parse_strategy(text: &str) -> Result<Option<String>, String> {
    match text {
        "" => Ok(None),
        "copy" | "last-writer" | "manual" => Ok(Some(text.to_owned())),
        _ => Err("the conflict strategy must be copy, last-writer or manual".to_owned()),
    }
}

pub(super) const NAME: Codec = Codec {
    form: "One line of at most 60 characters",
    parse: |text, _| parse_display_name(text).map_err(|error| error.to_string()),
    show: str::to_owned,
};

/// A display name as it is stored: composed, and without spaces at its ends. `None` if it is blank.
///
/// # Errors
/// `Invalid` if it is too long, or has control characters or characters that change the direction of text.
pub fn parse_display_name(text: &str) -> crate::Result<Option<String>> {
    let name = ComposingNormalizerBorrowed::new_nfc().normalize(text.trim()).into_owned();
    let is_forbidden = |letter: char| {
        letter.is_control()
            || matches!(u32::from(letter), 0x61c | 0x200e | 0x200f | 0x2028..=0x202e | 0x2066..=0x2069)
    };
    if name.chars().count() > DISPLAY_NAME_MAX || name.chars().any(is_forbidden) {
        let message = format!(
            "a space's display name must be one line of at most {DISPLAY_NAME_MAX} characters, without control \
             characters or marks that change the direction of text"
        );
        return Err(GatewayError::new(ErrorKind::Invalid, message));
    }
    Ok(Some(name).filter(|name| !name.is_empty()))
}

pub(super) const PERIOD: Codec = Codec {
    form: "`\"30d\"`, `\"off\"`, or with a limit `\"30d, 2TB\"`. A limit stays until `\"30d, auto\"`. Fewer days erase what is older",
    parse: parse_period,
    show: |stored| match Period::parse(stored).unwrap_or_default() {
        Period { days: 0, max_bytes: None } => "off".to_owned(),
        Period { days, max_bytes: None } => format!("{days}d"),
        Period { days, max_bytes: Some(bytes) } => format!("{days}d, {bytes}B"),
    },
};

/// Whether a new period has fewer days. A damaged one counts as the longest.
pub(super) fn shortens_period(config: &BucketConfig, new: Option<&str>) -> bool {
    let days = |period: Option<Period>| period.map_or(0, |period| period.days);
    days(new.and_then(Period::parse)) < days(Period::of(config))
}

/// An empty text is refused, because turning the protection off erases what it has kept.
fn parse_period(text: &str, config: &BucketConfig) -> Result<Option<String>, String> {
    let (time, limit) =
        text.split_once(',').map_or((text, None), |(time, limit)| (time.trim(), Some(limit.trim())));
    let whole_days = || {
        let seconds = humantime::parse_duration(time).ok()?.as_secs();
        u32::try_from(seconds / 86_400).ok().filter(|_| seconds % 86_400 == 0)
    };
    let days = match time {
        "off" | "false" => Some(0),
        _ => time.parse().ok().or_else(whole_days),
    };
    let days =
        days.ok_or_else(|| format!("{time:?} is not a period: write whole days, such as 30d, or off"))?;
    if days > Period::DAYS_MAX {
        return Err(format!("the period must be 0 to {} days", Period::DAYS_MAX));
    }
    if days > 0 && config.versioning == Versioning::Off {
        return Err(NO_VERSIONS.to_owned());
    }
    let max_bytes = match limit {
        None => Period::of(config).and_then(|period| period.max_bytes),
        Some("auto") => None,
        Some(size) => Some(holdfast_core::size::parse(size, 1)?).filter(|bytes| *bytes > 0),
    };
    Ok(Some(Period { days, max_bytes }.to_document()))
}
