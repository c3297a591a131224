//! Server-side encryption: chooses the key for a new version, records it, and finds the key of a stored version.

use super::{BucketView, replication::Rule, xml::from_xml};
use crate::{Action, AuthContext, ErrorKind, Gateway, GatewayError, Result};
use holdfast_boxed::boxed;
use holdfast_gateway_common::seal::{Purpose, Seal};
use holdfast_gateway_identity::{
    Who,
    keyring::{DEFAULT_KEY, KeyringError, SYSTEM_KEY},
};
use holdfast_meta_raft_machine::records::{ENCRYPTION, Extra};
use s3s::dto::{ServerSideEncryption, ServerSideEncryptionConfiguration};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

/// Has a bucket encrypt with the system's key.
pub const BY_SYSTEM: &str = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
    <SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";

/// How an object is encrypted, as it is kept with it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
enum Kept {
    /// SSE-S3: with the system's own key.
    System { version: u32 },
    /// SSE-KMS.
    Kms {
        key: String,
        version: u32,
        /// The key as the request named it.
        shown: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        context: Option<String>,
        #[serde(default)]
        bucket_key: bool,
    },
    /// SSE-C. Of the key a salted hash is kept, in hexadecimal both.
    Customer { salt: String, check: String },
}

/// How an object is encrypted, as those are told who write or read it.
#[derive(Clone)]
pub struct Told {
    kept: Kept,
    /// Of a customer's key.
    pub customer_md5: Option<String>,
}

impl AsRef<Self> for Told {
    fn as_ref(&self) -> &Self {
        self
    }
}

impl Told {
    /// What a version says of it; `None` where it is not encrypted.
    pub fn of(extra: &Extra) -> Option<Self> {
        let kept = serde_json::from_str(extra.documents.get(ENCRYPTION)?).ok()?;
        Some(Self { kept, customer_md5: None })
    }

    pub fn method(&self) -> Option<ServerSideEncryption> {
        match &self.kept {
            Kept::System { .. } => Some(ServerSideEncryption::from_static(ServerSideEncryption::AES256)),
            Kept::Kms { .. } => Some(ServerSideEncryption::from_static(ServerSideEncryption::AWS_KMS)),
            Kept::Customer { .. } => None,
        }
    }

    pub fn kms_key(&self) -> Option<String> {
        match &self.kept {
            Kept::Kms { shown, .. } => Some(shown.clone()),
            Kept::System { .. } | Kept::Customer { .. } => None,
        }
    }

    /// Whether both use the same key of the system, in any of its versions.
    pub fn has_same_key(&self, other: &Self) -> bool {
        match (&self.kept, &other.kept) {
            (Kept::System { .. }, Kept::System { .. }) => true,
            (Kept::Kms { key, .. }, Kept::Kms { key: other, .. }) => key == other,
            (Kept::System { .. } | Kept::Kms { .. } | Kept::Customer { .. }, _) => false,
        }
    }

    /// Whether an object may be copied to another cluster: one under a key of the key service only where the rule names
    /// another one there, and from buckets of the system's owner, who may use all keys.
    pub fn may_be_copied(&self, bucket: &BucketView, rule: &Rule) -> bool {
        match self.kept {
            Kept::System { .. } => true,
            Kept::Kms { .. } => {
                let is_kept = || crate::root_access::keeps_destination(&bucket.config, &rule.to);
                rule.kms_key.is_some() && (bucket.config.owner.is_empty() || is_kept())
            }
            Kept::Customer { .. } => false,
        }
    }

    pub fn bucket_key(&self) -> Option<bool> {
        match &self.kept {
            Kept::Kms { bucket_key, .. } => bucket_key.then_some(true),
            Kept::System { .. } | Kept::Customer { .. } => None,
        }
    }
}

/// What buckets encrypt with that nobody gave a key for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Default {
    System,
    Kms { key: Option<String>, bucket_key: bool },
}

impl Default {
    /// Reads a bucket's document. One that cannot be read must not let plain bytes through.
    #[expect(clippy::result_unit_err, reason = "callers only need to know that the document is unusable")]
    pub fn read(text: &str) -> Result<Self, ()> {
        let config = from_xml::<ServerSideEncryptionConfiguration>(text).ok_or(())?;
        let rule = config.rules.first().ok_or(())?;
        let by_default = rule.apply_server_side_encryption_by_default.as_ref().ok_or(())?;
        match by_default.sse_algorithm.as_str() {
            ServerSideEncryption::AES256 => Ok(Self::System),
            ServerSideEncryption::AWS_KMS => Ok(Self::Kms {
                key: by_default.kms_master_key_id.clone(),
                bucket_key: rule.bucket_key_enabled == Some(true),
            }),
            _ => Err(()),
        }
    }
}

impl Default {
    /// The method and the key that a request names which asks for the same.
    pub fn asked(&self) -> [Option<String>; 2] {
        match self {
            Self::System => [Some(ServerSideEncryption::AES256.to_owned()), None],
            Self::Kms { key, .. } => [Some(ServerSideEncryption::AWS_KMS.to_owned()), key.clone()],
        }
    }
}

/// How an object is encrypted, and with what.
#[derive(Clone)]
pub struct Encryption {
    told: Told,
    pub seal: Seal,
}

impl AsRef<Told> for Encryption {
    fn as_ref(&self) -> &Told {
        &self.told
    }
}

/// A key that came with a request.
pub struct Brought {
    pub key: [u8; 32],
    pub md5: String,
}

impl Brought {
    fn check(&self, salt: &[u8]) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new_derive_key("holdfast 2026-11-23 which key a client brought");
        hasher.update(salt).update(&self.key);
        *hasher.finalize().as_bytes()
    }

    fn seal(&self) -> Seal {
        Seal::new(Purpose::Brought, &self.key)
    }
}

/// A key by its id, its alias, or the name of either as a resource.
fn key_id(named: &str) -> &str {
    let named = match named.strip_prefix("arn:aws:kms:") {
        Some(arn) => arn.splitn(3, ':').nth(2).unwrap_or(arn),
        None => named,
    };
    named.strip_prefix("key/").or_else(|| named.strip_prefix("alias/")).unwrap_or(named)
}

/// Whether the caller may do something with a key: its own policies say so, if it has any; and nobody is somebody.
fn check_key(auth: &AuthContext, action: Action, id: &str) -> Result<()> {
    let resource = format!(
        "arn:aws:kms:{}:{}:key/{id}",
        holdfast_gateway_common::REGION,
        holdfast_gateway_identity::OWNER_ACCOUNT
    );
    let known = !matches!(auth.who, Who::Anonymous);
    match known && auth.is_allowed_on(action, &resource) {
        true => Ok(()),
        false => {
            Err(GatewayError::new(ErrorKind::Denied, "you do not have permission to use that encryption key"))
        }
    }
}

impl Encryption {
    /// Encrypts with a key that the client supplies (SSE-C).
    pub fn with_customer_key(brought: Brought) -> Self {
        let salt: [u8; 16] = rand::random();
        let kept = Kept::Customer { salt: hex::encode(salt), check: hex::encode(brought.check(&salt)) };
        Self { seal: brought.seal(), told: Told { kept, customer_md5: Some(brought.md5) } }
    }

    /// How what replaces an object is encrypted that somebody has had encrypted: with the newest of the same key. `None` where only
    /// a client has that key.
    ///
    /// # Errors
    /// Where the caller may not use the key.
    pub async fn as_before(gateway: &Gateway, auth: &AuthContext, before: &Extra) -> Result<Option<Self>> {
        match Told::of(before).map(|told| told.kept) {
            Some(Kept::System { .. }) => Self::system(gateway).await.map(Some),
            Some(Kept::Kms { shown, context, bucket_key, .. }) => {
                Self::kms(gateway, Some(auth), Some(&shown), context.as_deref(), bucket_key).await.map(Some)
            }
            Some(Kept::Customer { .. }) | None => Ok(None),
        }
    }

    /// What a bucket encrypts with; what the system writes itself has no caller to authorize.
    pub async fn by_default(
        gateway: &Gateway,
        auth: Option<&AuthContext>,
        bucket: &BucketView,
    ) -> Result<Option<Self>> {
        match &bucket.encryption {
            None => Ok(None),
            Some(Ok(Default::System)) => Self::system(gateway).await.map(Some),
            Some(Ok(Default::Kms { key, bucket_key })) => {
                Self::kms(gateway, auth, key.as_deref(), None, *bucket_key).await.map(Some)
            }
            Some(Err(())) => Err(GatewayError::new(
                ErrorKind::Internal,
                "The bucket's encryption configuration cannot be read",
            )),
        }
    }

    pub async fn system(gateway: &Gateway) -> Result<Self> {
        let (version, seal) = gateway.identities.keyring.newest(SYSTEM_KEY).await?;
        let told = Told { kept: Kept::System { version }, customer_md5: None };
        Ok(Self { told, seal })
    }

    pub async fn kms(
        gateway: &Gateway,
        auth: Option<&AuthContext>,
        named: Option<&str>,
        context: Option<&str>,
        bucket_key: bool,
    ) -> Result<Self> {
        let shown = named.filter(|named| !named.is_empty()).unwrap_or(DEFAULT_KEY);
        let key = key_id(shown);
        if key.starts_with("holdfast/") {
            return Err(KeyringError::Unknown(key.to_owned()).into());
        }
        if let Some(auth) = auth {
            check_key(auth, Action::GenerateDataKey, key)?;
        }
        let (version, seal) = gateway.identities.keyring.newest(key).await?;
        let (key, shown, context) = (key.to_owned(), shown.to_owned(), context.map(str::to_owned));
        let kept = Kept::Kms { key, version, shown, context, bucket_key };
        Ok(Self { told: Told { kept, customer_md5: None }, seal })
    }

    /// What the other cluster is asked to encrypt a copy with.
    pub fn asked_of<'a>(&self, key: Option<&'a str>) -> Option<(&'static str, Option<&'a str>)> {
        match self.told.kept {
            Kept::System { .. } => Some((ServerSideEncryption::AES256, None)),
            Kept::Kms { .. } => Some((ServerSideEncryption::AWS_KMS, key)),
            Kept::Customer { .. } => None,
        }
    }

    /// Whether chunks of one are chunks of the other.
    pub fn same_domain(one: Option<&Self>, other: Option<&Self>) -> bool {
        one.map(|one| &one.seal) == other.map(|other| &other.seal)
    }

    /// Whether only whoever wrote an object has its key.
    pub fn is_by_client(extra: &Extra) -> bool {
        Told::of(extra).is_some_and(|told| matches!(told.kept, Kept::Customer { .. }))
    }

    /// What the system opens itself has no caller to authorize.
    #[boxed]
    pub async fn opened(
        gateway: &Gateway,
        auth: Option<&AuthContext>,
        brought: Option<Brought>,
        extra: &Extra,
    ) -> Result<Option<Self>> {
        let Some(text) = extra.documents.get(ENCRYPTION) else {
            return match brought {
                None => Ok(None),
                Some(_) => Err(GatewayError::new(
                    ErrorKind::Invalid,
                    "The encryption parameters are not applicable to this object.",
                )),
            };
        };
        let kept: Kept = serde_json::from_str(text).map_err(|_| {
            GatewayError::new(ErrorKind::Internal, "The object's encryption record is damaged")
        })?;
        let seal = match (&kept, &brought) {
            (Kept::Customer { .. }, None) => {
                return Err(GatewayError::new(
                    ErrorKind::Invalid,
                    "The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.",
                ));
            }
            (Kept::Customer { salt, check }, Some(brought)) => {
                let salt = hex::decode(salt).unwrap_or_default();
                let check = hex::decode(check).unwrap_or_default();
                if !bool::from(brought.check(&salt).as_slice().ct_eq(&check)) {
                    return Err(GatewayError::new(
                        ErrorKind::Invalid,
                        "The provided encryption parameters did not match the ones used originally.",
                    ));
                }
                brought.seal()
            }
            (Kept::System { .. } | Kept::Kms { .. }, Some(_)) => {
                return Err(GatewayError::new(
                    ErrorKind::Invalid,
                    "The encryption parameters are not applicable to this object.",
                ));
            }
            (Kept::System { version }, None) => {
                gateway.identities.keyring.version(SYSTEM_KEY, *version).await?
            }
            (Kept::Kms { key, version, .. }, None) => {
                if let Some(auth) = auth {
                    check_key(auth, Action::Decrypt, key)?;
                }
                gateway.identities.keyring.version(key, *version).await?
            }
        };
        Ok(Some(Self { told: Told { kept, customer_md5: brought.map(|brought| brought.md5) }, seal }))
    }

    /// Keeps it with a version that is written.
    ///
    /// # Errors
    /// Where it cannot be written down.
    pub fn keep(&self, extra: &mut Extra) -> Result<()> {
        let text = serde_json::to_string(&self.told.kept)
            .map_err(|error| GatewayError::new(ErrorKind::Internal, error.to_string()))?;
        extra.documents.insert(ENCRYPTION.to_owned(), text);
        Ok(())
    }
}
