//! The root access key and its rotation.
//!
//! A cluster is founded with one key, which is stored outside the identities. The first rotation creates an
//! identity record that lists the valid root keys, and from then on only that list counts. Gateways follow it as
//! they follow users' keys. No encryption key is derived from a root key, so a rotation changes no stored data.

use crate::{
    Directory, Identities,
    change::{IdentityError, Pair, Records, change, invalid, read, write},
    session::Holder,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{ask::AccessKeys, cluster_version::ROOT_KEY_ROTATION};
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use s3s::auth::SecretKey;
use serde::{Deserialize, Serialize};

pub(crate) const RECORD: &str = "root/keys";

/// The longest time in which a replaced key still works.
const OVERLAP_MAX_MS: u64 = 90 * 24 * 60 * 60 * 1000;

#[derive(Clone, Serialize, Deserialize)]
pub struct RootKey {
    pub access: String,
    pub secret: String,
    /// Milliseconds since 1970; 0 for the key that the cluster was founded with.
    pub created_ms: u64,
    /// When a replaced key stops working; `None` for the current key.
    pub expires_ms: Option<u64>,
}

impl RootKey {
    fn is_valid(&self, now_ms: u64) -> bool {
        self.expires_ms.is_none_or(|expires| now_ms < expires)
    }

    fn is_founding(&self) -> bool {
        self.created_ms == 0
    }
}

/// The keys in the record; `None` before the first rotation. A damaged record allows no key.
pub(crate) fn parse(records: &Records) -> Option<Vec<RootKey>> {
    let text = records.get(RECORD)?;
    Some(serde_json::from_str(&text).unwrap_or_else(|_| {
        tracing::error!("the record of the root keys is damaged: run \"holdfast key rotate-root\"");
        Vec::new()
    }))
}

/// Whether a rotation has ended a key that was a root key.
pub fn is_revoked(records: &Records, access: &str) -> bool {
    parse(records).is_some_and(|keys| !keys.iter().any(|key| key.access == access && key.is_valid(unix_ms())))
}

async fn founding_keys(meta: &Meta) -> Result<Vec<RootKey>, IdentityError> {
    let keys = meta.ask(AccessKeys {}).await?.into_iter();
    Ok(keys
        .map(|key| RootKey { access: key.access, secret: key.secret, created_ms: 0, expires_ms: None })
        .collect())
}

/// The root keys in the metadata that work now, the current one last.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn list(meta: &Meta) -> Result<Vec<RootKey>, IdentityError> {
    let Some(mut keys) = crate::current(meta).await?.root_keys.clone() else {
        return founding_keys(meta).await;
    };
    keys.retain(|key| key.is_valid(unix_ms()));
    Ok(keys)
}

/// Makes a new root key. All earlier ones stop working after `overlap_ms` at the latest.
///
/// # Errors
/// If the overlap is too long, or a host is not upgraded yet.
pub async fn rotate(meta: &Meta, overlap_ms: u64) -> Result<RootKey, IdentityError> {
    if overlap_ms > OVERLAP_MAX_MS {
        return invalid("the overlap must be at most 90 days");
    }
    if !meta.has_version(ROOT_KEY_ROTATION).await? {
        return invalid("upgrade all hosts first: older gateways would keep accepting the old root key");
    }
    let founding = founding_keys(meta).await?;
    let (Pair { access, secret }, now_ms) = (Pair::random(), unix_ms());
    add_detail("access_key", &access);
    let new = RootKey { access, secret, created_ms: now_ms, expires_ms: None };
    change(meta, |records| {
        let stored = records.get(RECORD).map(|text| serde_json::from_str(&text).unwrap_or_default());
        let mut keys: Vec<RootKey> = stored.unwrap_or_else(|| founding.clone());
        // A retry after a lost answer finds its own key.
        if keys.iter().any(|key| key.access == new.access) {
            return Ok(());
        }
        let end_ms = now_ms + overlap_ms;
        for key in &mut keys {
            key.expires_ms = Some(key.expires_ms.map_or(end_ms, |earlier| earlier.min(end_ms)));
        }
        // Without an overlap the old keys are removed, so that no gateway's clock matters.
        keys.retain(|key| key.is_valid(now_ms));
        keys.push(new.clone());
        // Download links have the root key's permissions, so a rotation after a leak ends them too.
        if overlap_ms == 0 {
            records.remove_below(crate::download_keys::PREFIX);
        }
        write(records, RECORD.to_owned(), &keys)
    })
    .await?;
    Ok(new)
}

/// Ends the overlap of a replaced root key.
///
/// # Errors
/// If `access` is the current root key, or no root key.
pub(crate) async fn delete(meta: &Meta, access: &str) -> Result<(), IdentityError> {
    match list(meta).await?.into_iter().find(|key| key.access == access) {
        None => return Err(IdentityError::Unknown("access key")),
        Some(RootKey { expires_ms: None, .. }) => {
            return invalid("this is the current root key: replace it with \"holdfast key rotate-root\"");
        }
        Some(_) => {}
    }
    change(meta, |records: &mut Records| {
        let mut keys: Vec<RootKey> = read(records, RECORD, "access key")?;
        keys.retain(|key| key.access != access);
        write(records, RECORD.to_owned(), &keys)
    })
    .await
}

impl Directory {
    /// The rotated keys that work now; `None` if the key that this gateway was started with counts instead.
    fn rotated_keys<'a>(&self, known: &'a Identities) -> Option<impl Iterator<Item = &'a RootKey> + use<'a>> {
        let keys = known.root_keys.as_ref()?;
        Some(keys.iter().filter(|key| key.is_valid(unix_ms())))
    }

    /// The secret of `access`, if that is a root key that works now.
    pub(crate) fn root_secret(&self, access: &str) -> Option<SecretKey> {
        let known = self.cache.known.load();
        match self.rotated_keys(&known) {
            Some(mut keys) => keys.find(|key| key.access == access).map(|key| key.secret.clone().into()),
            None => (access == self.owner.access_key).then(|| self.owner.secret_key.clone()),
        }
    }

    /// The holder of a session that the root key `access` asks for.
    pub fn root_session_holder(&self, access: &str) -> Holder {
        let known = self.cache.known.load();
        let is_founding = |key: &RootKey| key.access == access && key.is_founding();
        match self.rotated_keys(&known).is_none_or(|mut keys| keys.any(is_founding)) {
            true => Holder::Owner,
            false => Holder::RootKey(access.to_owned()),
        }
    }

    /// Whether the key that the cluster was founded with still works.
    pub(crate) fn founding_key_works(&self) -> bool {
        let known = self.cache.known.load();
        self.rotated_keys(&known).is_none_or(|mut keys| keys.any(RootKey::is_founding))
    }
}
