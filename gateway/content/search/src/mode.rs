//! Decides which buckets and versions are indexed, and changes that setting.

use holdfast_gateway_bucket::{BucketView, Result, encryption::Encryption, kinds::CONTENT_SEARCH};
use holdfast_gateway_files::{Space, is_space};
use holdfast_meta_raft_machine::{
    command::Command,
    records::{ENCRYPTION, Extra},
};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// Names are scanned at each search.
    Unindexed,
    Names,
    /// Names, and the contents of versions that are not encrypted.
    Contents,
    /// Turned on explicitly: also encrypted versions, except those with a customer's key (SSE-C).
    AllContents,
}

impl Mode {
    /// Whether the contents of a version are indexed.
    pub fn covers(self, extra: &Extra) -> bool {
        self.covers_encryption(extra.documents.contains_key(ENCRYPTION)) && !Encryption::is_by_client(extra)
    }

    pub(crate) fn covers_encryption(self, is_encrypted: bool) -> bool {
        match self {
            Self::Unindexed | Self::Names => false,
            Self::Contents => !is_encrypted,
            Self::AllContents => true,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Setting {
    /// Whether contents are indexed.
    pub enabled: bool,
    pub is_default: bool,
    /// The bucket encrypts new files. The index would hold their text unencrypted.
    pub is_encrypted: bool,
}

fn choice(bucket: &BucketView) -> Option<bool> {
    bucket.config.documents.get(CONTENT_SEARCH).map(|text| text == "on")
}

fn text_of(enabled: Option<bool>) -> Option<String> {
    enabled.map(|enabled| if enabled { "on" } else { "off" }.to_owned())
}

fn decide(is_space: bool, is_encrypted: bool, choice: Option<bool>) -> Mode {
    match choice {
        Some(true) => Mode::AllContents,
        _ if !is_space => Mode::Unindexed,
        None if !is_encrypted => Mode::Contents,
        _ => Mode::Names,
    }
}

fn mode_with(bucket: &BucketView, choice: Option<bool>) -> Mode {
    decide(is_space(&bucket.config), bucket.encryption.is_some(), choice)
}

fn setting_with(bucket: &BucketView, choice: Option<bool>) -> Setting {
    Setting {
        enabled: mode_with(bucket, choice).covers_encryption(false),
        is_default: choice.is_none(),
        is_encrypted: bucket.encryption.is_some(),
    }
}

pub fn of(bucket: &BucketView) -> Mode {
    mode_with(bucket, choice(bucket))
}

pub fn setting(bucket: &BucketView) -> Setting {
    setting_with(bucket, choice(bucket))
}

/// The command that turns content search on or off. `None` restores the default.
///
/// # Errors
/// If the bucket's configuration would be too large.
fn command(bucket: &BucketView, enabled: Option<bool>) -> Result<Command> {
    bucket.set_document(CONTENT_SEARCH, text_of(enabled))
}

/// Turns content search on or off for a space, with an audit entry. `None` restores the default.
///
/// # Errors
/// If the caller is neither the owner nor a member of the team.
pub async fn set_for_space(space: &Space, enabled: Option<bool>) -> Result<Setting> {
    let details = vec![("content_search", text_of(enabled).unwrap_or_else(|| "default".to_owned()))];
    space.configure("space.content-search", details, command(space.bucket(), enabled)?).await?;
    Ok(setting_with(space.bucket(), enabled))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contents_are_indexed_by_default_only_in_spaces_without_encryption() {
        for (is_space, is_encrypted, choice, mode) in [
            (true, false, None, Mode::Contents),
            (true, true, None, Mode::Names),
            (true, false, Some(false), Mode::Names),
            (true, true, Some(true), Mode::AllContents),
            (false, false, None, Mode::Unindexed),
            (false, false, Some(false), Mode::Unindexed),
            (false, true, Some(true), Mode::AllContents),
        ] {
            assert_eq!(decide(is_space, is_encrypted, choice), mode, "{is_space} {is_encrypted} {choice:?}");
        }
    }
}
