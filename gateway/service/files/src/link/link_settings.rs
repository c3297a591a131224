//! A link's label, size limits and encrypted secret: storing, showing and editing them.

use crate::{
    LinkInfo, LinkKind, LinkUse, Space, fail,
    link::{
        NAME_DIGITS, check_link_limits, link_id,
        link_use::{LEDGER, Ledger, records_of},
        name_of,
    },
};
use holdfast_boxed::boxed;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::{LINK_PREFIX, clock::unix_ms, seal::Seal};
use holdfast_gateway_identity::{
    IdentityError,
    attached::{self, Holder},
    keyring::LINK_KEY,
};
use holdfast_meta_raft_machine::{
    cluster_version::LINK_SETTINGS,
    command::{Command, LinkEdit},
    records::Link,
};
use holdfast_meta_raft_server::{Meta, audit_log::outside_action};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;

/// The link's attached records that hold its [`LinkSettings`] and its [`SealedSecret`].
pub(crate) const SETTINGS: &str = "settings";
const SECRET: &str = "secret";

/// A label fits into one row of a list.
const LABEL_CHARS_MAX: usize = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkSettings {
    /// Visitors do not see it.
    pub label: Option<String>,
    pub max_file_bytes: Option<u64>,
    pub max_total_bytes: Option<u64>,
}

impl LinkSettings {
    /// Validates the settings, and trims the label.
    pub(crate) fn checked(self, kind: LinkKind) -> Result<Self> {
        let label = self.label.as_deref().map(str::trim).filter(|label| !label.is_empty());
        let limits = [self.max_file_bytes, self.max_total_bytes];
        let problem = if label.is_some_and(|label| label.chars().count() > LABEL_CHARS_MAX) {
            format!("a link's label must be at most {LABEL_CHARS_MAX} characters long")
        } else if label.is_some_and(|label| label.contains(char::is_control)) {
            "a link's label cannot contain line breaks or control characters".to_owned()
        } else if kind == LinkKind::Download && limits != [None, None] {
            "only an upload link can have a size limit".to_owned()
        } else if limits.contains(&Some(0)) {
            "a size limit must be at least 1 byte".to_owned()
        } else {
            let label = label.map(str::to_owned);
            return Ok(Self { label, ..self });
        };
        fail(ErrorKind::Invalid, problem)
    }
}

#[derive(Serialize, Deserialize)]
struct SealedSecret {
    /// The version of [`LINK_KEY`].
    version: u32,
    /// In hexadecimal.
    sealed: String,
}

impl SealedSecret {
    /// The secret, if it is that of the link `id`.
    fn open(&self, seal: &Seal, id: &[u8; 32]) -> Option<[u8; 16]> {
        let plain = seal.open(hex::decode(&self.sealed).ok()?.into()).ok()?;
        <[u8; 16]>::try_from(&plain[..]).ok().filter(|secret| link_id(secret) == *id)
    }
}

/// A link's URL, or why it cannot be shown.
#[derive(Clone, PartialEq, Eq)]
pub enum LinkAddress {
    Url(String),
    /// The link was created before secrets were stored, or while the key was unavailable.
    NotStored,
    KeyUnavailable,
    /// A link has its creator's permissions, and would outlast those of another user who knew it.
    NotCreator,
}

impl LinkAddress {
    pub fn url(&self) -> Option<&str> {
        match self {
            Self::Url(url) => Some(url),
            Self::NotStored | Self::KeyUnavailable | Self::NotCreator => None,
        }
    }

    /// The URL without its origin.
    pub fn url_path(&self) -> Option<&str> {
        self.url().and_then(|url| url.get(url.rfind(LINK_PREFIX)?..))
    }
}

pub struct LinkDetails {
    pub info: LinkInfo,
    pub created_ms: u64,
    pub settings: LinkSettings,
    pub usage: LinkUse,
    pub address: LinkAddress,
}

/// A field of `None` keeps its value, and `Some(None)` removes it.
#[derive(Clone, Default)]
pub struct LinkChange {
    pub label: Option<Option<String>>,
    pub password: Option<Option<String>>,
    pub until_ms: Option<Option<u64>>,
    /// The downloads that are left from now on.
    pub downloads: Option<Option<u64>>,
    pub max_file_bytes: Option<Option<u64>>,
    pub max_total_bytes: Option<Option<u64>>,
}

fn wanted(links: &[(BucketId, [u8; 32])], name: &str) -> Vec<(Holder, String)> {
    links.iter().map(|&(bucket, id)| (Holder::Link { bucket, id }, name.to_owned())).collect()
}

/// The settings and the stored use of links, in the order asked. It checks no permission, and reads no secret.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn link_settings_and_use(
    meta: &Meta,
    links: &[(BucketId, [u8; 32])],
) -> Result<Vec<(LinkSettings, LinkUse)>, IdentityError> {
    let settings = attached::get_many::<LinkSettings>(meta, &wanted(links, SETTINGS)).await?;
    let ledgers = attached::get_many::<Ledger>(meta, &wanted(links, LEDGER)).await?;
    let both = settings.into_iter().zip(ledgers);
    Ok(both
        .map(|(settings, ledger)| (settings.unwrap_or_default(), ledger.unwrap_or_default().usage))
        .collect())
}

impl Space {
    /// Stores the records of a new link. A link works without its stored secret, but not without its settings.
    pub(crate) async fn attach_to_link(&self, secret: &[u8; 16], settings: &LinkSettings) -> Result<()> {
        let records = records_of(self.gateway().meta(), self.bucket.bucket.id, link_id(secret));
        if *settings != LinkSettings::default() {
            records.put(SETTINGS, settings).await?;
        }
        let store_secret = async {
            if !self.gateway().is_before(LINK_SETTINGS).await? {
                let (version, seal) =
                    outside_action(self.gateway().identities.keyring.newest(LINK_KEY)).await?;
                records
                    .put(SECRET, &SealedSecret { version, sealed: hex::encode(seal.seal(secret)) })
                    .await?;
            }
            Result::<()>::Ok(())
        };
        if let Err(error) = store_secret.await {
            tracing::warn!(%error, "cannot store a link's secret: its address cannot be shown again");
        }
        Ok(())
    }

    /// [`list_links`](Self::list_links) with each link's settings, use and address, oldest first.
    ///
    /// # Errors
    /// If the caller is not the owner.
    #[boxed]
    pub async fn describe_links(&self) -> Result<Vec<LinkDetails>> {
        let (links, bucket) = (self.listed_links().await?, self.bucket.bucket.id);
        self.files.flush_link_use(Some(bucket)).await;
        let ids: Vec<_> = links.iter().map(|(id, _, _)| (bucket, *id)).collect();
        let stored = link_settings_and_use(self.gateway().meta(), &ids).await?;
        let secrets =
            attached::get_many::<SealedSecret>(self.gateway().meta(), &wanted(&ids, SECRET)).await?;
        // A key service that is down is asked once for each version, and not for each link.
        let mut seals = HashMap::<u32, Option<Seal>>::new();
        let mut described = Vec::new();
        for (((id, link, info), (settings, usage)), secret) in links.into_iter().zip(stored).zip(secrets) {
            let address = match secret {
                _ if !self.is_own_link(&link.creator) => LinkAddress::NotCreator,
                None => LinkAddress::NotStored,
                Some(secret) => {
                    let seal = match seals.get(&secret.version).cloned() {
                        Some(seal) => seal,
                        None => {
                            self.gateway().identities.keyring.version(LINK_KEY, secret.version).await.ok()
                        }
                    };
                    let opened = seal.as_ref().and_then(|seal| secret.open(seal, &id));
                    seals.insert(secret.version, seal);
                    opened.map_or(LinkAddress::KeyUnavailable, |secret| {
                        LinkAddress::Url(self.link_url(&secret))
                    })
                }
            };
            described.push(LinkDetails { info, created_ms: link.created_ms, settings, usage, address });
        }
        described.sort_by_key(|link| link.created_ms);
        Ok(described)
    }

    /// Changes a link, which keeps its address.
    ///
    /// # Errors
    /// If the caller is not its creator, the link has ended, or the link policy forbids the result.
    #[boxed]
    pub async fn edit_link(&self, name: &str, change: LinkChange) -> Result<()> {
        // Anything else may be a URL, which is a secret.
        let mut details = Vec::from_iter((name.len() == NAME_DIGITS).then(|| ("link", name.to_owned())));
        details.extend(change.password.as_ref().map(|new| ("has_password", new.is_some().to_string())));
        details.extend(change.label.as_ref().map(|new| ("has_label", new.is_some().to_string())));
        for (field, new) in [
            ("until_ms", change.until_ms),
            ("downloads", change.downloads),
            ("max_file_bytes", change.max_file_bytes),
            ("max_total_bytes", change.max_total_bytes),
        ] {
            details.extend(new.map(|new| (field, new.map_or("none".to_owned(), |new| new.to_string()))));
        }
        self.audited("link.edit", details, self.apply_link_change(name, change)).await
    }

    async fn apply_link_change(&self, name: &str, change: LinkChange) -> Result<()> {
        let LinkChange { label, password, until_ms, downloads, max_file_bytes, max_total_bytes } = change;
        let found = self.listed_links().await?.into_iter().find(|(id, _, _)| name_of(id) == name);
        let Some((id, link, LinkInfo { kind, .. })) = found else {
            return fail(ErrorKind::NotFound, "this space has no link with that ID");
        };
        self.files.require_cluster_version(LINK_SETTINGS).await?;
        if !self.is_own_link(&link.creator) {
            return fail(ErrorKind::Denied, "only a link's creator can edit it: create a link of your own");
        }
        let policy = self.link_policies()?.effective;
        if !policy.allows(&link) {
            return fail(ErrorKind::Denied, "the link policy has ended this link: create a new one");
        }
        let text = password.as_ref().map_or(link.password.as_deref(), Option::as_deref);
        let (_, latest) = self.apply_link_policy(text, until_ms.flatten(), Some(link.created_ms))?;
        if text == Some("") {
            return fail(ErrorKind::Invalid, "the password is empty: enter one, or remove the password");
        }
        if text.is_none() && !policy.allows(&Link { password: None, ..link.clone() }) {
            return fail(
                ErrorKind::Invalid,
                "an earlier link policy requires this link's password: create a new link",
            );
        }
        check_link_limits(kind, until_ms.flatten(), downloads.flatten())?;
        let merged = |old: LinkSettings| {
            LinkSettings {
                label: label.clone().unwrap_or(old.label),
                max_file_bytes: max_file_bytes.unwrap_or(old.max_file_bytes),
                max_total_bytes: max_total_bytes.unwrap_or(old.max_total_bytes),
            }
            .checked(kind)
        };
        merged(LinkSettings::default())?;
        let password = match password {
            Some(Some(new)) => Some(Some(self.files.0.link_hashes.hash(&self.caller.user, new).await?)),
            unhashed => unhashed,
        };
        let (bucket, until_ms) = (self.bucket.bucket.id, until_ms.map(|_| latest));
        if until_ms.flatten().is_some_and(|until| until <= unix_ms()) {
            return fail(ErrorKind::NotFound, "the link has expired: create a new one");
        }
        if password.is_some() || until_ms.is_some() || downloads.is_some() {
            let edit = LinkEdit { bucket, id, password, until_ms, downloads };
            self.change_link(Command::EditLink(Box::new(edit))).await?;
        }
        let update = |stored: &mut Option<LinkSettings>| -> Result<()> {
            *stored = Some(merged(stored.take().unwrap_or_default())?)
                .filter(|new| *new != LinkSettings::default());
            Ok(())
        };
        records_of(self.gateway().meta(), bucket, id).update(SETTINGS, update).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_gateway_common::seal::Purpose;

    #[test]
    fn a_stored_secret_opens_only_for_its_link_and_key() {
        let (seal, other) = (Seal::new(Purpose::Kept, &[1; 32]), Seal::new(Purpose::Kept, &[2; 32]));
        let stored = SealedSecret { version: 0, sealed: hex::encode(seal.seal(&[7; 16])) };
        assert_eq!(stored.open(&seal, &link_id(&[7; 16])), Some([7; 16]));
        assert_eq!(stored.open(&seal, &link_id(&[8; 16])), None);
        assert_eq!(stored.open(&other, &link_id(&[7; 16])), None);
    }
}
