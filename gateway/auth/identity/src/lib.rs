//! Users, their keys and their policies: kept in the metadata, remembered here as long as nothing of them changes.
//!
//! A user that an operator makes is an account of its own: it owns what it creates, may do everything with that, and
//! nothing with what is others' unless they allow it. The keys that the system was founded with are the system's owner's.

use cache::Cache;
pub use change::IdentityError;
use holdfast_meta_raft_server::{Meta, MetaError};
use s3s::auth::SecretKey;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};
use subtle::ConstantTimeEq;

pub mod address;
pub mod administrators;
pub mod aliases;
pub mod attached;
mod authenticator;
mod bounded;
mod cache;
pub mod change;
pub mod devices;
pub mod discovery;
pub mod download_keys;
pub mod external_keys;
mod global;
pub mod groups;
pub mod guests;
pub mod history_id;
pub mod iam;
pub mod iam_admin;
mod identities;
pub mod invitations;
pub mod keyring;
pub mod kinds;
pub mod kms;
pub mod last_sign_in;
pub mod link_policy;
pub mod logins;
pub mod mailed_links;
pub mod minio;
mod paged;
pub mod pause;
mod principal;
pub mod rate_limits;
mod record;
mod records;
pub mod revocation;
pub mod root_key;
pub mod search;
pub mod session;
pub mod sign_on;
pub mod targets;
pub mod teams;
pub mod totp;
pub mod vault;

pub use authenticator::{AuthenticationError, Authenticator};
pub use cache::{cache_in, current};
pub use global::Global;
pub use identities::{Affected, Identities};
pub use principal::{OWNER_ACCOUNT, Principal, PrincipalKind, Read, Who, read_policy};
pub use record::Record;
pub use records::Records;

/// What the system's owner is called where S3 shows owners.
pub const OWNER: &str = "holdfast";

/// A canonical id as it is shown.
pub fn shown(canonical: &str) -> &str {
    if canonical.is_empty() { OWNER } else { canonical }
}

/// The identity record that holds the state which all sync listeners of a cluster share.
pub const SYNC_RECORD: &str = "sync/door";

/// A user as the metadata keeps it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// Also the canonical id, under which grants and owners name it.
    pub name: String,
    /// Twelve digits.
    pub account: String,
    pub display_name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    pub created_ms: u64,
    /// None of its keys opens anything.
    #[serde(default)]
    pub disabled: bool,
    /// Its own policies, by name.
    #[serde(default)]
    pub policies: BTreeMap<String, String>,
    /// The names of policies that it shares with others.
    #[serde(default)]
    pub attached: BTreeSet<String>,
    /// The hash of the password with which devices are paired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// Set if the user signs in through a provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external: Option<sign_on::External>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guest: Option<guests::Guest>,
}

/// An access key as the metadata keeps it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    /// An account's name, or `ACCOUNT:NAME` of a user in one.
    pub user: String,
    pub secret: String,
    pub created_ms: u64,
    #[serde(default)]
    pub disabled: bool,
    /// Who created it, named as in the audit log. Older keys have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
}

/// A user that is an account, with its policies read.
#[derive(Debug)]
pub struct Known {
    pub user: User,
    pub principal: Arc<Principal>,
    /// What the provider last said about the user. The default for a local user.
    pub(crate) status: sign_on::status::Status,
}

/// The key pair that the system was founded with.
#[derive(Clone)]
pub struct Credentials {
    access_key: String,
    secret_key: SecretKey,
}

impl Credentials {
    /// The founding key from the metadata. It counts until the root key is rotated.
    pub fn new(access_key: String, secret_key: String) -> Self {
        Self { access_key, secret_key: SecretKey::from(secret_key) }
    }
}

/// Keys that are not known are looked up again, so often at most: strangers must not load the metadata.
const REFRESH_PAUSE: Duration = Duration::from_millis(100);

/// What is known of identities. It is asked again when an answer of the metadata shows that they changed.
pub struct Directory {
    meta: Meta,
    owner: Credentials,
    cache: Arc<Cache>,
    /// When they were last read for a key that was not known.
    read_at: tokio::sync::Mutex<Option<Instant>>,
}

impl Directory {
    pub fn new(meta: Meta, owner: Credentials) -> Self {
        Self { cache: meta.shared(), meta, owner, read_at: tokio::sync::Mutex::default() }
    }

    pub fn now(&self) -> Arc<Identities> {
        self.cache.known.load_full()
    }

    /// Reads them again, unless what is known is of change `number` or later.
    ///
    /// # Errors
    /// Where the metadata does not answer.
    pub async fn refresh(&self, number: u64) -> Result<Arc<Identities>, MetaError> {
        self.cache.at_least(&self.meta, number).await
    }

    /// Reads them again for a key that is not known. Who asks too soon waits, and many who wait share one reading.
    pub async fn look_again(&self) -> Result<(), MetaError> {
        let asked = Instant::now();
        let mut read_at = self.read_at.lock().await;
        if let Some(at) = *read_at {
            if at > asked {
                return Ok(());
            }
            tokio::time::sleep_until((at + REFRESH_PAUSE).into()).await;
        }
        let begun = Instant::now();
        self.refresh(u64::MAX).await?;
        *read_at = Some(begun);
        Ok(())
    }

    /// The secret of a root key, or of a key that signs the console's download links.
    fn owner_secret(&self, access: &str) -> Option<SecretKey> {
        self.root_secret(access).or_else(|| {
            download_keys::secret_of(&self.cache.known.load().records, access).map(SecretKey::from)
        })
    }

    /// The secret of a key that is good.
    ///
    /// # Errors
    /// Where the metadata does not answer.
    pub async fn secret_of(&self, access: &str) -> Result<Option<SecretKey>, MetaError> {
        let cached =
            || self.owner_secret(access).or_else(|| Some(enabled_key(&self.cache.known.load(), access)?.0));
        if let Some(secret) = cached() {
            return Ok(Some(secret));
        }
        self.look_again().await?;
        Ok(cached())
    }

    /// Whose a key is that has just been checked; `None` where it is no longer good, or another now.
    pub fn holder(&self, access: &str, secret: &SecretKey) -> Option<Who> {
        if let Some(root) = self.owner_secret(access) {
            return bool::from(root.ct_eq(secret)).then_some(Who::Owner);
        }
        let (stored, principal) = enabled_key(&self.cache.known.load(), access)?;
        bool::from(stored.ct_eq(secret)).then_some(Who::User(principal))
    }
}

/// The secret and the principal of a key, if the key and its holder are enabled.
fn enabled_key(identities: &Identities, access: &str) -> Option<(SecretKey, Arc<Principal>)> {
    let key = identities.records.access_key(access).filter(|key| !key.disabled)?;
    Some((SecretKey::from(key.secret), identities.principal(&key.user)?))
}
