//! The records of encryption keys: made, given new versions, disabled, and never removed, since what was written with a key can
//! be read with nothing else.

use super::change::{IdentityError, change, check_name, invalid, read, write};
use crate::{
    Records, external_keys,
    keyring::{ACME_KEY, KeyService, KeyringError, LocalKeys, SESSION_KEY},
};
use holdfast_boxed::boxed;
use holdfast_meta_raft_machine::cluster_version::EXTERNAL_KEYS;
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use utoipa::ToSchema;

/// The record that holds the cluster's [`Wrapper`] for new key versions.
pub(crate) const WRAPPER_RECORD: &str = "key-service/wrapper";

/// The key ID under which a key service is tested. No key has it.
pub(crate) const PROBE_KEY: &str = "holdfast/probe";

/// Hexadecimal digits of unwrapped material. Vault's ciphertext is always longer.
const LOCAL_DIGITS: usize = 64;

/// Versions that a key may have.
const VERSIONS_MAX: usize = 1000;

/// A key as the metadata keeps it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KmsKey {
    pub id: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    pub created_ms: u64,
    /// Nothing is encrypted with it, and nothing opened.
    #[serde(default)]
    pub disabled: bool,
    pub versions: Vec<KeyVersion>,
    /// The newest version that a gateway has found in partition 0's archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archived_version: Option<u32>,
}

/// The material of one version, wrapped and in hexadecimal.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredVersion")]
pub struct KeyVersion {
    pub created_ms: u64,
    pub wrapped: String,
    #[serde(skip_serializing_if = "Wrapper::is_local")]
    pub wrapper: Wrapper,
}

/// A [`KeyVersion`] as it is read. An older release drops `wrapper` when it changes a key, so the material decides too.
#[derive(Deserialize)]
struct StoredVersion {
    created_ms: u64,
    wrapped: String,
    #[serde(default)]
    wrapper: Wrapper,
}

impl From<StoredVersion> for KeyVersion {
    fn from(StoredVersion { created_ms, wrapped, wrapper }: StoredVersion) -> Self {
        let wrapper = if wrapped.len() > LOCAL_DIGITS { Wrapper::Vault } else { wrapper };
        Self { created_ms, wrapped, wrapper }
    }
}

/// The service that protects a key version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Wrapper {
    /// No service: the metadata holds the key unwrapped.
    #[default]
    Local,
    /// The transit engine of Vault or OpenBao.
    Vault,
}

impl Wrapper {
    fn is_local(&self) -> bool {
        *self == Self::Local
    }

    fn service(self, meta: &Meta) -> Result<Arc<dyn KeyService>, KeyringError> {
        let service: Arc<dyn KeyService> = match self {
            Self::Local => Arc::new(LocalKeys),
            Self::Vault => external_keys::of(meta)?,
        };
        Ok(service)
    }
}

impl From<IdentityError> for KeyringError {
    fn from(error: IdentityError) -> Self {
        match error {
            IdentityError::Meta(error) => Self::Meta(error),
            IdentityError::Exists(_)
            | IdentityError::Unknown(_)
            | IdentityError::Invalid(_)
            | IdentityError::Busy(_) => Self::Service(error.to_string()),
        }
    }
}

impl KmsKey {
    /// A key with its first version.
    fn new(id: &str, description: &str, first: KeyVersion) -> Self {
        Self {
            id: id.to_owned(),
            description: description.to_owned(),
            created_ms: first.created_ms,
            disabled: false,
            versions: vec![first],
            archived_version: None,
        }
    }
}

fn path(id: &str) -> String {
    format!("kms/{id}")
}

/// The cluster's wrapper for new key versions. Until there is one, the settings of the host that creates a version decide.
pub(crate) fn chosen_wrapper(records: &Records) -> Option<Wrapper> {
    // A damaged record must not lead to unwrapped keys.
    records.get(WRAPPER_RECORD).map(|text| serde_json::from_str(&text).unwrap_or(Wrapper::Vault))
}

/// Whether Vault never wraps the key, because every request would then depend on Vault.
fn stays_local(id: &str) -> bool {
    [SESSION_KEY, ACME_KEY].contains(&id)
}

/// Checks that a new version has the cluster's wrapper. The first version that Vault wraps makes Vault that wrapper.
fn admit(records: &mut Records, id: &str, wrapper: Wrapper) -> Result<(), IdentityError> {
    match chosen_wrapper(records) {
        Some(chosen) if chosen != wrapper && !stays_local(id) => {
            Err(IdentityError::Busy("the keys are being moved to another key service: try again"))
        }
        None if wrapper == Wrapper::Vault => write(records, WRAPPER_RECORD.to_owned(), &wrapper),
        Some(_) | None => Ok(()),
    }
}

/// Wraps key material, and checks that the result opens again. Returns it in hexadecimal.
pub(crate) async fn wrap_verified(
    service: &dyn KeyService,
    id: &str,
    material: &[u8; 32],
) -> Result<String, KeyringError> {
    let wrapped = service.wrap(id, material).await?;
    match service.unwrap(id, &wrapped).await? == *material {
        true => Ok(hex::encode(wrapped)),
        false => {
            Err(KeyringError::Service(format!("key {id} did not open to the material that was wrapped")))
        }
    }
}

async fn unwrap_version(meta: &Meta, id: &str, version: &KeyVersion) -> Result<[u8; 32], KeyringError> {
    let damaged = |_| KeyringError::Service(format!("the record of key {id} is damaged"));
    let bytes = hex::decode(&version.wrapped).map_err(damaged)?;
    let service = version.wrapper.service(meta)?;
    service.unwrap(id, &bytes).await
}

/// Checks that all hosts could read a version which this host wraps with Vault.
async fn check_vault(meta: &Meta) -> Result<(), KeyringError> {
    if !meta.has_version(EXTERNAL_KEYS).await? {
        return Err(KeyringError::Unavailable("it can be used once all hosts are upgraded".to_owned()));
    }
    open_sample(meta).await
}

/// Opens one version that Vault has wrapped. This fails on a host without settings, or with those for another transit key.
async fn open_sample(meta: &Meta) -> Result<(), KeyringError> {
    let known = crate::current(meta).await?;
    let wrapped = known.kms.values().filter(|key| !key.disabled).find_map(|key| {
        let version = key.versions.last().filter(|version| version.wrapper == Wrapper::Vault)?;
        Some((key.id.clone(), version.clone()))
    });
    match wrapped {
        Some((id, version)) => unwrap_version(meta, &id, &version).await.map(drop),
        None => Ok(()),
    }
}

/// Generates and wraps a version for [`create`] or [`rotate`].
///
/// # Errors
/// If the metadata does not answer, or the cluster uses Vault and this host cannot.
#[boxed]
pub async fn new_version(meta: &Meta, id: &str, created_ms: u64) -> Result<KeyVersion, KeyringError> {
    let wrapper = if stays_local(id) {
        Wrapper::Local
    } else {
        let by_settings = if external_keys::of(meta).is_ok() { Wrapper::Vault } else { Wrapper::Local };
        chosen_wrapper(&crate::current(meta).await?.records).unwrap_or(by_settings)
    };
    let service = wrapper.service(meta)?;
    if wrapper == Wrapper::Vault {
        check_vault(meta).await?;
    }
    let material: [u8; 32] = rand::random();
    Ok(KeyVersion { created_ms, wrapped: wrap_verified(&*service, id, &material).await?, wrapper })
}

/// Makes `wrapper` the cluster's wrapper, and wraps all versions of all keys with it again. It can be repeated after a failure.
///
/// # Errors
/// If the wrapper does not work, nothing is changed. Otherwise the error is that of the first key that failed, and the other
/// keys have been moved.
#[boxed]
pub async fn wrap_all(meta: &Meta, wrapper: Wrapper) -> Result<(), KeyringError> {
    if wrapper == Wrapper::Vault {
        check_vault(meta).await?;
    } else if meta.has_version(EXTERNAL_KEYS).await? {
        open_sample(meta).await?;
    } else {
        return Ok(());
    }
    let service = wrapper.service(meta)?;
    wrap_verified(&*service, PROBE_KEY, &[0; 32]).await?;
    change(meta, |records| write(records, WRAPPER_RECORD.to_owned(), &wrapper)).await?;
    let mut result = Ok(());
    for key in keys(meta).await? {
        if !stays_local(&key.id) {
            let moved = rewrap(meta, &key, wrapper).await;
            result = result.and(moved);
        }
    }
    result
}

async fn rewrap(meta: &Meta, key: &KmsKey, wrapper: Wrapper) -> Result<(), KeyringError> {
    let service = wrapper.service(meta)?;
    let mut rewrapped = Vec::new();
    for version in &key.versions {
        let material = unwrap_version(meta, &key.id, version).await?;
        let wrapped = wrap_verified(&*service, &key.id, &material).await?;
        rewrapped.push(KeyVersion { created_ms: version.created_ms, wrapped, wrapper });
    }
    let replace = |records: &mut Records| -> Result<(), IdentityError> {
        admit(records, &key.id, wrapper)?;
        let mut current: KmsKey = read(records, &path(&key.id), "key")?;
        // Versions that were added meanwhile have the new wrapper already.
        let Some(added) = current.versions.strip_prefix(key.versions.as_slice()) else {
            return Err(IdentityError::Busy("another command is moving the keys: try again"));
        };
        current.versions = [rewrapped.as_slice(), added].concat();
        write(records, path(&key.id), &current)
    };
    Ok(change(meta, replace).await?)
}

/// Makes a key.
///
/// # Errors
/// As all here: where it is refused, or the metadata or the key service does not answer.
pub async fn create(
    meta: &Meta,
    id: &str,
    description: &str,
    version: KeyVersion,
) -> Result<KmsKey, IdentityError> {
    check_name(id)?;
    if description.len() > 1024 {
        return invalid("a description must be at most 1024 bytes long");
    }
    change(meta, |records| {
        if records.contains_key(&path(id)) {
            return Err(IdentityError::Exists("key"));
        }
        admit(records, id, version.wrapper)?;
        let key = KmsKey::new(id, description, version.clone());
        write(records, path(id), &key)?;
        Ok(key)
    })
    .await
}

/// Makes a key of the system's own, unless there is one.
///
/// # Errors
/// See [`create`].
pub async fn ensure(meta: &Meta, id: &str, created_ms: u64) -> Result<(), KeyringError> {
    let version = new_version(meta, id, created_ms).await?;
    let made: Result<(), IdentityError> = change(meta, |records| {
        if records.contains_key(&path(id)) {
            return Ok(());
        }
        admit(records, id, version.wrapper)?;
        let key = KmsKey::new(id, "", version.clone());
        write(records, path(id), &key)
    })
    .await;
    Ok(made?)
}

/// Gives a key a new version: what is written from now on takes it.
///
/// # Errors
/// See [`create`].
pub async fn rotate(meta: &Meta, id: &str, version: KeyVersion) -> Result<KmsKey, IdentityError> {
    change(meta, |records| {
        let mut key: KmsKey = read(records, &path(id), "key")?;
        if key.versions.len() >= VERSIONS_MAX {
            return invalid(format!(
                "the key has reached the limit of {VERSIONS_MAX} versions: create a new key"
            ));
        }
        admit(records, id, version.wrapper)?;
        key.versions.push(version.clone());
        write(records, path(id), &key)?;
        Ok(key)
    })
    .await
}

/// Records that partition 0's archive has a version of a key.
#[boxed]
pub(crate) async fn mark_archived(meta: &Meta, id: &str, number: u32) -> Result<(), IdentityError> {
    change(meta, |records| {
        let mut key: KmsKey = read(records, &path(id), "key")?;
        key.archived_version = key.archived_version.max(Some(number));
        write(records, path(id), &key)
    })
    .await
}

/// Replaces all versions of the session key, which ends all that was sealed with them.
pub(crate) fn replace_session_key(records: &mut Records, created_ms: u64) -> Result<(), IdentityError> {
    let version =
        KeyVersion { created_ms, wrapped: hex::encode(rand::random::<[u8; 32]>()), wrapper: Wrapper::Local };
    write(records, path(SESSION_KEY), &KmsKey::new(SESSION_KEY, "", version))
}

/// Disables a key, or enables it again.
///
/// # Errors
/// See [`create`].
pub async fn disable(meta: &Meta, id: &str, disabled: bool) -> Result<KmsKey, IdentityError> {
    change(meta, |records| {
        let mut key: KmsKey = read(records, &path(id), "key")?;
        key.disabled = disabled;
        write(records, path(id), &key)?;
        Ok(key)
    })
    .await
}

/// All keys.
///
/// # Errors
/// See [`create`].
pub async fn keys(meta: &Meta) -> Result<Vec<KmsKey>, IdentityError> {
    Ok(crate::current(meta).await?.kms.values().map(|key| KmsKey::clone(key)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_local_version_is_stored_as_before() {
        let stored = r#"{"created_ms":1,"wrapped":"00"}"#;
        let version: KeyVersion = serde_json::from_str(stored).unwrap();
        assert_eq!(version.wrapper, Wrapper::Local);
        assert_eq!(serde_json::to_string(&version).unwrap(), stored);
    }

    #[test]
    fn a_vault_version_survives_a_rewrite_by_an_older_release() {
        let ciphertext = hex::encode(format!("vault:v1:{}", "A".repeat(80)));
        // Random material can begin like a ciphertext.
        let material = hex::encode(format!("vault:v1:{}", "A".repeat(23)));
        for (wrapped, wrapper) in [(ciphertext, Wrapper::Vault), (material, Wrapper::Local)] {
            let stored = format!(r#"{{"created_ms":1,"wrapped":"{wrapped}"}}"#);
            assert_eq!(serde_json::from_str::<KeyVersion>(&stored).unwrap().wrapper, wrapper);
        }
    }

    #[test]
    fn after_the_first_vault_version_only_the_session_and_acme_keys_get_local_ones() {
        let mut records = Records::default();
        admit(&mut records, "a", Wrapper::Local).unwrap();
        assert_eq!(chosen_wrapper(&records), None);
        admit(&mut records, "a", Wrapper::Vault).unwrap();
        assert!(admit(&mut records, "b", Wrapper::Local).is_err());
        admit(&mut records, SESSION_KEY, Wrapper::Local).unwrap();
        admit(&mut records, ACME_KEY, Wrapper::Local).unwrap();
    }
}
