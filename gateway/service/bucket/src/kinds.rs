//! The declaration of each kind of bucket setting. [`table`] lists them.
//!
//! The admin API, the state file, `bucket show`, the audit log, restores, the check for damage and the reference all read
//! these declarations, and keep no list of their own.

mod later;
mod table;
#[cfg(test)]
mod tests;
mod values;

pub use later::{Later, carry_over};
pub use values::{
    CONFLICTS, CONTENT_SEARCH, DISPLAY_NAME, PERSONAL, PUBLIC_ACCESS_BLOCK, parse_display_name,
    parse_strategy,
};

use holdfast_meta_raft_machine::{cluster_version::INITIAL, records::BucketConfig};
use std::{collections::BTreeMap, fmt::Write, sync::OnceLock};

pub struct Kind {
    /// The name in [`BucketConfig::documents`], which is a stored format. With a final slash, it is the prefix of several.
    pub key: &'static str,
    /// The name in the admin API, the state file and `bucket show`.
    pub name: &'static str,
    pub about: &'static str,
    /// The cluster version from which all hosts obey it.
    pub since: u32,
    pub input: Input,
    pub is_readable: fn(&str) -> bool,
    /// What the readers do with a text that is not readable. That must not grant access.
    pub if_damaged: &'static str,
    pub restore: Restore,
    /// Whether a bucket that `backup restore` creates takes it over. It must not grant access, send data elsewhere or delete it.
    pub is_copied: bool,
    /// The noun of its S3 operations, if the audit log records them.
    pub audited_as: Option<&'static str>,
    /// Whether it can hold credentials. Lists, the audit log and read-only administrators then do not get it.
    pub is_secret: bool,
    /// Whether S3's request for it turns Object Lock on, which is permanent. A state file must then ask for that too.
    pub needs_object_lock: bool,
    /// Whether storing this text erases data at once. A host's start never does that, because its file may be out of date.
    pub erases: fn(&BucketConfig, Option<&str>) -> bool,
}

/// How an operator sets a kind.
pub enum Input {
    /// As S3's document. It is sent through the S3 front end, which has the rules.
    S3(Document),
    Value(Codec),
    /// Only in the way that the text names.
    Elsewhere(&'static str),
    /// Not at all: it is the server's bookkeeping.
    Internal,
}

pub struct Document {
    pub subresource: &'static str,
    /// The document as it would be stored. `None` if it is malformed.
    pub canonical: fn(&str) -> Option<String>,
    pub removal: Removal,
}

/// The S3 request that removes a document.
pub enum Removal {
    Delete,
    Put(&'static str),
}

pub struct Codec {
    /// The accepted values, for the reference.
    pub form: &'static str,
    /// From an operator's text to the stored one. `None` removes the setting, which an empty text asks for.
    pub parse: fn(&str, &BucketConfig) -> Result<Option<String>, String>,
    /// From a readable stored text to one that `parse` accepts.
    pub show: fn(&str) -> String,
}

/// What a restore to an earlier time does with a later change. The change may be an intruder's, so it never grants access.
pub enum Restore {
    /// Undoes it silently.
    Undo,
    /// Undoes it, and lists it for the operator.
    List,
    /// Stores the text that the function returns, or removes the setting for `Some(None)`. `None` lists the change.
    Tighten(fn(&Later<'_>) -> Option<Option<String>>),
}

static FOR_TEST: OnceLock<Kind> = OnceLock::new();

/// Adds one kind to this process, so that a test can show that a declaration is all that a setting needs.
#[doc(hidden)]
pub fn declare_for_test(kind: Kind) {
    FOR_TEST.get_or_init(|| kind);
}

pub fn all() -> impl Iterator<Item = &'static Kind> {
    table::KINDS.iter().chain(FOR_TEST.get())
}

/// The kind of a stored document.
pub fn of_key(key: &str) -> Option<&'static Kind> {
    all().find(|kind| key == kind.key || (kind.key.ends_with('/') && key.starts_with(kind.key)))
}

/// The kind with this name or S3 subresource.
pub fn named(name: &str) -> Option<&'static Kind> {
    all().find(|kind| match &kind.input {
        Input::S3(document) => name == kind.name || name == document.subresource,
        Input::Value(_) | Input::Elsewhere(_) => name == kind.name,
        Input::Internal => false,
    })
}

/// The kinds that the admin API and the state file can set.
pub fn settable() -> impl Iterator<Item = &'static Kind> {
    all().filter(|kind| matches!(kind.input, Input::S3(_) | Input::Value(_)))
}

/// A bucket's settings by name, as operators write them.
pub fn shown(config: &BucketConfig) -> BTreeMap<String, String> {
    let entry = |(key, text): (&String, &String)| {
        let kind = of_key(key).filter(|kind| !matches!(kind.input, Input::Internal))?;
        Some((kind.name_of(key), if kind.is_secret { "(hidden)".to_owned() } else { kind.show(text) }))
    };
    config.documents.iter().filter_map(entry).collect()
}

/// A sentence for each setting that is damaged or undeclared.
pub fn damaged(config: &BucketConfig) -> impl Iterator<Item = String> {
    config.documents.iter().filter_map(|(key, text)| match of_key(key) {
        Some(kind) if (kind.is_readable)(text) => None,
        Some(kind) => Some(format!("{} is damaged, so {}", kind.name_of(key), kind.if_damaged)),
        None => Some(format!("{key:?} is no setting of this release, so it is ignored")),
    })
}

impl Kind {
    /// The start of a declaration. A restore lists the changes of a kind that says nothing else.
    pub const DEFAULT: Self = Self {
        key: "",
        name: "",
        about: "",
        since: INITIAL,
        input: Input::Internal,
        is_readable: |_| true,
        if_damaged: "",
        restore: Restore::List,
        is_copied: false,
        audited_as: None,
        is_secret: false,
        needs_object_lock: false,
        erases: |_, _| false,
    };

    /// The name of one of this kind's documents.
    fn name_of(&self, key: &str) -> String {
        match key.strip_prefix(self.key).unwrap_or_default() {
            "" => self.name.to_owned(),
            id => format!("{}/{id}", self.name),
        }
    }

    pub fn show(&self, stored: &str) -> String {
        match &self.input {
            Input::Value(codec) if (self.is_readable)(stored) => (codec.show)(stored),
            Input::Value(_) | Input::S3(_) | Input::Elsewhere(_) | Input::Internal => stored.to_owned(),
        }
    }

    /// The text to store for an operator's `text` in a bucket with `config`. `None` removes the setting.
    ///
    /// # Errors
    /// With what is wrong. The S3 front end checks its documents further when they are sent.
    pub fn parse(&self, text: &str, config: &BucketConfig) -> Result<Option<String>, String> {
        let text = text.trim_start_matches('\u{feff}').trim();
        match &self.input {
            Input::S3(_) if text.is_empty() => Ok(None),
            Input::S3(Document { subresource, canonical, removal }) => {
                let malformed = || format!("this is not a valid document for S3's {subresource} request");
                let text = canonical(text).ok_or_else(malformed)?;
                let is_empty =
                    matches!(removal, Removal::Put(empty) if canonical(empty).as_ref() == Some(&text));
                Ok((!is_empty).then_some(text))
            }
            Input::Value(codec) => (codec.parse)(text, config),
            Input::Elsewhere(how) => Err(format!("this setting is changed with {how}")),
            Input::Internal => Err("only the server changes this setting".to_owned()),
        }
    }
}

/// The table of `docs/reference/bucket-settings.md`.
pub fn reference() -> String {
    let mut page = "| Name | Meaning | Value | A later change, after a restore | If it is damaged |\n|---|---|---|---|---|\n"
        .to_owned();
    for kind in all() {
        let value = match &kind.input {
            Input::S3(document) => format!("S3's document for `?{}`", document.subresource),
            Input::Value(codec) => codec.form.to_owned(),
            Input::Elsewhere(how) => format!("Only shown. Set with {how}"),
            Input::Internal => continue,
        };
        let restore = match kind.restore {
            Restore::Undo => "Undone",
            Restore::List => "Listed",
            Restore::Tighten(_) => "Repeated if stricter",
        };
        let Kind { name, about, if_damaged, .. } = kind;
        let _infallible = writeln!(page, "| `{name}` | {about} | {value} | {restore} | {if_damaged} |");
    }
    page
}
