//! How a space is presented: its display name, its kind, and whether other people can see it.

use crate::{Files, Space, fail, link::stored_links};
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{
    ErrorKind, Result,
    acl::{ACL, Acl, To},
    buckets,
    kinds::{DISPLAY_NAME, parse_display_name},
    policy,
};
use holdfast_meta_raft_machine::{cluster_version::PERSONAL_SPACES, command::Command, records::BucketConfig};
use icu_normalizer::DecomposingNormalizerBorrowed;
use serde_json::Value;

/// Bytes of a derived bucket name, which leaves room for a suffix.
const STEM_BYTES_MAX: usize = 50;

/// Numbered bucket names that are tried for a display name, before one with a random suffix.
const NUMBERED_NAMES_MAX: u32 = 5;

/// What a space is to the user who lists it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpaceKind {
    Personal,
    /// Any other space that the user owns.
    Private,
    /// One of the user's groups owns it.
    Team,
    /// Somebody else's space, folder or file.
    Shared,
}

impl SpaceKind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Personal => "personal",
            Self::Private => "private",
            Self::Team => "team",
            Self::Shared => "shared",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceLabel {
    /// The name of the bucket, or of the shared folder or file, unless the space has a display name.
    pub display_name: String,
    pub kind: SpaceKind,
    /// The bucket, if only a share or a link could let somebody else in.
    closed: Option<BucketId>,
}

impl SpaceLabel {
    pub(crate) fn new(bucket: BucketId, name: &str, config: &BucketConfig, kind: SpaceKind) -> Self {
        let is_closed = matches!(kind, SpaceKind::Personal | SpaceKind::Private) && !grants_access(config);
        Self { display_name: display_name_of(name, config), kind, closed: is_closed.then_some(bucket) }
    }

    /// The label of the shared folder or file at `path`.
    pub fn shared(path: &str) -> Self {
        let display_name = path.rsplit('/').next().unwrap_or_default().to_owned();
        Self { display_name, kind: SpaceKind::Shared, closed: None }
    }
}

/// The display name of the bucket `name`, or else that name.
pub fn display_name_of(name: &str, config: &BucketConfig) -> String {
    config.documents.get(DISPLAY_NAME).map_or(name, String::as_str).to_owned()
}

/// `Café Team` becomes `cafe-team`. The result is never empty, but can be too short for a bucket's name.
pub(crate) fn bucket_stem(text: &str) -> String {
    let mut plain = DecomposingNormalizerBorrowed::new_nfd().normalize(text).to_ascii_lowercase();
    plain.retain(|letter| !('\u{300}'..='\u{36f}').contains(&letter));
    let words: Vec<&str> =
        plain.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let mut stem = if words.is_empty() { "space".to_owned() } else { words.join("-") };
    stem.truncate(STEM_BYTES_MAX);
    stem.trim_end_matches('-').to_owned()
}

/// The valid bucket names to try for a new space: `cafe-team`, `cafe-team-2` and so on, and at last a random one.
pub fn bucket_names_for(display_name: &str) -> Vec<String> {
    let stem = bucket_stem(display_name);
    let mut names = vec![stem.clone()];
    names.extend((2..=NUMBERED_NAMES_MAX).map(|number| format!("{stem}-{number}")));
    names.push(format!("{stem}-{:08x}", rand::random::<u32>()));
    names.retain(|name| buckets::is_valid_name(name) && !buckets::is_reserved(name));
    names
}

/// Whether a bucket's policy allows anything, or its access control list names somebody besides the owner.
pub(crate) fn grants_access(config: &BucketConfig) -> bool {
    let only_denies = |text: &String| {
        let policy: Value = serde_json::from_str(text).unwrap_or_default();
        let statements = &policy["Statement"];
        let is_deny = |statement: &Value| statement["Effect"] == "Deny";
        statements.as_array().map_or_else(|| is_deny(statements), |all| all.iter().all(is_deny))
    };
    let owner = To::User(config.owner.clone());
    !config.documents.get(policy::DOCUMENT).is_none_or(only_denies)
        || Acl::kept(config.documents.get(ACL), &config.owner).grants.iter().any(|grant| grant.to != owner)
}

impl Files {
    /// Whether somebody besides the user may reach a listed space or a part of it: through a team, a share, a link, a
    /// policy or an access control list. Suspended shares and expired links count too.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn is_visible_to_others(&self, label: &SpaceLabel) -> Result<bool> {
        match label.closed {
            Some(bucket) => self.has_shares_or_links(bucket).await,
            None => Ok(true),
        }
    }

    pub(crate) async fn has_shares_or_links(&self, bucket: BucketId) -> Result<bool> {
        Ok(self.folder_shares(Some(bucket), None).await?.iter().any(|(_, _, shares)| !shares.0.is_empty())
            || !self.file_shares(Some(bucket), None).await?.is_empty()
            || !stored_links(self.gateway().meta(), bucket).await?.is_empty())
    }
}

impl Space {
    /// Sets the space's display name, or removes it with a blank one. Its bucket name and its URLs stay.
    ///
    /// # Errors
    /// If the caller is neither the owner nor a member of the team, or see [`parse_display_name`].
    pub async fn set_display_name(&self, text: &str) -> Result<()> {
        if !self.base.is_empty() || self.require_owner().is_err() {
            return fail(
                ErrorKind::Denied,
                "only the owner of a space, or a manager of its team, can rename it",
            );
        }
        let name = parse_display_name(text)?;
        self.files.require_cluster_version(PERSONAL_SPACES).await?;
        let details = vec![("display_name", name.clone().unwrap_or_default())];
        let command = self.bucket.set_document(DISPLAY_NAME, name)?;
        self.audited("space.rename", details, self.configure_label(command)).await
    }

    async fn configure_label(&self, command: Command) -> Result<()> {
        self.gateway().engine.run(command).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn display_names_are_one_short_line() {
        for (text, stored) in
            [(" Marketing Team ", Some("Marketing Team")), ("e\u{301} 🎨", Some("\u{e9} 🎨")), (" ", None)]
        {
            assert_eq!(parse_display_name(text).expect(text).as_deref(), stored);
        }
        assert!(parse_display_name(&"語".repeat(60)).is_ok());
        for bad in ["a\nb", "a\u{202e}b", "a\u{2066}b", "a\u{2028}b", &"x".repeat(61)] {
            assert!(parse_display_name(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn a_bucket_name_is_derived_from_any_text() {
        for (text, stem) in
            [("Marketing Team", "marketing-team"), ("Café & Co.", "cafe-co"), ("営業", "space")]
        {
            assert_eq!(bucket_stem(text), stem);
        }
    }

    #[test]
    fn only_a_policy_that_allows_something_grants_access() {
        for (text, grants) in [
            (r#"{"Statement": {"Effect": "Deny"}}"#, false),
            (r#"{"Statement": [{"Effect": "Deny"}]}"#, false),
            (r#"{"Statement": [{"Effect": "Deny"}, {"Effect": "Allow"}]}"#, true),
            ("unreadable", true),
        ] {
            let documents = [(policy::DOCUMENT.to_owned(), text.to_owned())].into();
            assert_eq!(
                grants_access(&BucketConfig { documents, ..BucketConfig::default() }),
                grants,
                "{text}"
            );
        }
    }
}
