//! Temporary credentials. Nothing of them is kept: the access key names the version of the system's session key from which its secret
//! follows, and the token says, sealed with the same key, whose they are and until when.

use crate::{
    Directory, Identities, OWNER_ACCOUNT, Principal, Read, Who,
    change::{ID_LETTERS, random_text},
    keyring::{Keyring, KeyringError, SESSION_KEY},
    read_policy,
    revocation::{cut_off_of, is_cut_off},
};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_gateway_common::{
    clock::{is_from_future, unix_ms},
    seal::Seal,
};
use holdfast_meta_raft_server::audit_log::{add_detail, outside_action};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

/// With which access keys of sessions begin, as in AWS. No other key may.
pub const PREFIX: &str = "ASIA";

/// Whose a session is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Holder {
    /// The system's owner, by the founding root key or a fixed one.
    Owner,
    /// An account's principal or a user's, by the name that keys have of it, and its id: names are used again.
    Principal { name: String, id: String },
    Role {
        account: String,
        role: String,
        id: String,
        session: String,
        #[serde(default)]
        tags: BTreeMap<String, String>,
        /// The account number and the id of whoever assumed the role. Their cut-offs end the session too.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        issuers: Vec<String>,
    },
    /// The system's owner, by the root key with this id, which a rotation made.
    RootKey(String),
}

/// Beyond which a session may do nothing.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Limit {
    /// A policy of its own, if any.
    Own(Option<String>),
    /// What that or managed policies allow, which are named by their ARNs. Versions that know of none refuse the token.
    Managed { own: Option<String>, managed: Vec<String> },
}

impl Limit {
    /// The policies of which one must allow what is done; `None` where there is no limit.
    fn read(&self, identities: &Identities, account: &str) -> Option<Vec<Read>> {
        let read = |text: &str| read_policy(text).named("the session policy");
        match self {
            Self::Own(own) => own.as_deref().map(|text| vec![read(text)]),
            Self::Managed { own, managed } => {
                let managed = managed.iter().map(|arn| {
                    Read::managed(arn, identities.managed(account, arn).as_ref()).of("the session")
                });
                Some(own.as_deref().map(read).into_iter().chain(managed).collect())
            }
        }
    }
}

/// The access key with which a session was obtained, directly or through other sessions. The session ends with it.
#[derive(Debug, Serialize, Deserialize)]
pub struct SourceKey {
    access: String,
    /// Tells the key from a later one with the same ID. `None` for a root key.
    created_ms: Option<u64>,
}

impl SourceKey {
    fn cut_off_id(&self) -> String {
        format!("key:{}", self.access)
    }

    /// Whether a user's key has been neither deleted nor disabled since `began_ms`.
    fn is_intact(&self, identities: &Identities, began_ms: u64) -> bool {
        identities
            .records
            .access_key(&self.access)
            .is_some_and(|key| !key.disabled && Some(key.created_ms) == self.created_ms)
            && !is_cut_off(&identities.records, &self.cut_off_id(), began_ms)
    }

    fn works(&self, directory: &Directory, began_ms: u64) -> bool {
        match self.created_ms {
            Some(_) => self.is_intact(&directory.now(), began_ms),
            None => directory.root_secret(&self.access).is_some(),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Token {
    access: String,
    /// Those of before this was written are as old as can be.
    #[serde(default)]
    began_ms: u64,
    expires_ms: u64,
    holder: Holder,
    limit: Limit,
    /// Sessions from a web identity, and those of older versions, have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    source: Option<SourceKey>,
    /// The cut-offs that applied to the holder when the session began. Older versions do not record them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cut_offs: Option<BTreeMap<String, u64>>,
}

impl Token {
    fn record_cut_offs(&mut self, identities: &Identities) {
        let mut ids = Vec::from_iter(self.source.as_ref().map(SourceKey::cut_off_id));
        match &self.holder {
            Holder::Owner | Holder::RootKey(_) => {}
            Holder::Principal { name, id } => {
                ids.extend(identities.principal(name).map(|principal| principal.account.clone()));
                ids.push(id.clone());
            }
            Holder::Role { account, issuers, .. } => ids.extend(issuers.iter().chain([account]).cloned()),
        }
        let found = ids.into_iter().filter_map(|id| cut_off_of(&identities.records, &id).map(|at| (id, at)));
        self.cut_offs = Some(found.collect());
    }

    /// The start that is compared with the cut-off of `id`. It lies just after the recorded one, so no clock takes part.
    fn began_for(&self, id: &str) -> u64 {
        self.cut_offs.as_ref().map_or(self.began_ms, |seen| seen.get(id).map_or(0, |at| at.saturating_add(1)))
    }
}

/// Credentials for a while.
pub struct Temporary {
    pub access: String,
    pub secret: String,
    pub token: String,
    pub expires_ms: u64,
}

/// Why a token is of no use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BadToken {
    Invalid,
    Expired,
}

/// A secret that only who has the key can know.
fn secret(seal: &Seal, access: &str) -> String {
    let mut secret = BASE64_URL_SAFE_NO_PAD
        .encode(blake3::hash(&seal.seal(format!("secret of {access}").as_bytes())).as_bytes());
    secret.truncate(40);
    secret
}

/// The version of the session key that an access key names.
fn version_of(access: &str) -> Option<u32> {
    let digits = access.strip_prefix(PREFIX)?.get(..4)?;
    u32::from_str_radix(digits, 16).ok()
}

/// Makes credentials for `holder`.
///
/// # Errors
/// Where the session key cannot be had.
pub async fn make(
    keyring: &Keyring,
    identities: &Identities,
    holder: Holder,
    limit: Limit,
    source: Option<SourceKey>,
    expires_ms: u64,
) -> Result<Temporary, KeyringError> {
    let (version, seal) = outside_action(keyring.newest(SESSION_KEY)).await?;
    let access = format!("{PREFIX}{version:04X}{}", random_text(ID_LETTERS, 12));
    add_detail("access_key", &access);
    let mut token = Token {
        access: access.clone(),
        began_ms: unix_ms(),
        expires_ms,
        holder,
        limit,
        source,
        cut_offs: None,
    };
    token.record_cut_offs(identities);
    let text = serde_json::to_vec(&token).map_err(|error| KeyringError::Service(error.to_string()))?;
    let secret = secret(&seal, &access);
    Ok(Temporary { secret, token: BASE64_URL_SAFE_NO_PAD.encode(seal.seal(&text)), access, expires_ms })
}

/// The secret of a session's access key; `None` where it names no version that there is.
pub async fn secret_of(keyring: &Keyring, access: &str) -> Option<String> {
    let seal = keyring.version(SESSION_KEY, version_of(access)?).await.ok()?;
    Some(secret(&seal, access))
}

async fn open(keyring: &Keyring, access: &str, token: &str) -> Result<Token, BadToken> {
    let version = version_of(access).ok_or(BadToken::Invalid)?;
    let seal = keyring.version(SESSION_KEY, version).await.map_err(|_| BadToken::Invalid)?;
    let sealed = BASE64_URL_SAFE_NO_PAD.decode(token).map_err(|_| BadToken::Invalid)?;
    let text = seal.open(Bytes::from(sealed)).map_err(|_| BadToken::Invalid)?;
    let token: Token = serde_json::from_slice(&text).map_err(|_| BadToken::Invalid)?;
    if token.access != access {
        return Err(BadToken::Invalid);
    }
    Ok(token)
}

/// The source key for a session that is requested with these credentials, which the caller has verified.
///
/// # Errors
/// If the token cannot be opened.
pub async fn source_of(
    keyring: &Keyring,
    directory: &Directory,
    access: &str,
    token: Option<&str>,
) -> Result<Option<SourceKey>, BadToken> {
    if let Some(token) = token {
        return Ok(open(keyring, access, token).await?.source);
    }
    let created_ms = directory.now().records.access_key(access).map(|key| key.created_ms);
    Ok(Some(SourceKey { access: access.to_owned(), created_ms }))
}

/// Whose a session is, by its token.
///
/// # Errors
/// Where the token is not the access key's, is over, or its holder is gone.
#[boxed]
pub async fn resolve(
    keyring: &Keyring,
    directory: &Directory,
    access: &str,
    token: &str,
    now_ms: u64,
) -> Result<Who, BadToken> {
    let token = open(keyring, access, token).await?;
    if token.expires_ms <= now_ms || is_from_future(token.began_ms, now_ms) {
        return Err(BadToken::Expired);
    }
    if let Some(source) = &token.source
        && let began_ms = token.began_for(&source.cut_off_id())
        && !source.works(directory, began_ms)
    {
        // The key may be newer than what this gateway knows.
        if directory.look_again().await.is_err() || !source.works(directory, began_ms) {
            return Err(BadToken::Invalid);
        }
    }
    let (session_ms, identities) = (Some(token.began_ms), &*directory.now());
    let limit = |account: &str| token.limit.read(identities, account);
    let has_ended = |id: &str| is_cut_off(&identities.records, id, token.began_for(id));
    // With a session policy, root is an ordinary account, because no policy is evaluated for `Who::Owner`.
    let root = || {
        limit(OWNER_ACCOUNT).map_or(Who::Owner, |limit| {
            let account = Principal::account("", OWNER_ACCOUNT, Vec::new());
            let name = "root".to_owned();
            Who::User(Arc::new(Principal { name, session_ms, limits: vec![limit], ..account }))
        })
    };
    match token.holder.clone() {
        // A root session ends with the key that asked for it.
        Holder::Owner => directory.founding_key_works().then(root).ok_or(BadToken::Invalid),
        Holder::RootKey(key) => directory.root_secret(&key).map(|_| root()).ok_or(BadToken::Invalid),
        Holder::Principal { name, id } => {
            let found = identities.principal(&name).filter(|principal| principal.id == id);
            let principal = found.ok_or(BadToken::Invalid)?;
            if has_ended(&principal.account) || has_ended(&id) {
                return Err(BadToken::Invalid);
            }
            let mut principal = (*principal).clone();
            principal.limits.extend(limit(&principal.account));
            Ok(Who::User(Arc::new(Principal { session_ms, ..principal })))
        }
        Holder::Role { account, role, id, session, tags, issuers } => {
            if has_ended(&account) || issuers.iter().any(|issuer| has_ended(issuer)) {
                return Err(BadToken::Invalid);
            }
            let found = identities.accounts.get(&account).ok_or(BadToken::Invalid)?;
            let role = found.roles.get(&role).filter(|role| role.entity.id == id).ok_or(BadToken::Invalid)?;
            if account != OWNER_ACCOUNT && !identities.is_enabled(&found.canonical) {
                return Err(BadToken::Invalid);
            }
            let principal = role.session((&found.canonical, &account), &session, tags, limit(&account));
            Ok(Who::User(Arc::new(Principal { session_ms, ..principal })))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::revocation::{end_sessions_of_key, replace_secret};
    use serde_json::json;

    #[test]
    fn a_cut_off_ends_exactly_the_earlier_sessions_whatever_the_clocks_say() {
        let mut identities = Identities::default();
        for (began_ms, cut_off_ms) in [(9000, 5), (5, 9000), (10, 20)] {
            let token = json!({"access": "A", "began_ms": began_ms, "expires_ms": 0, "holder": "Owner", "limit": null,
                "source": {"access": "K", "created_ms": 1}});
            let mut token: Token = serde_json::from_value(token).expect("a token");
            token.record_cut_offs(&identities);
            assert!(!is_cut_off(&identities.records, "key:K", token.began_for("key:K")));
            end_sessions_of_key(&mut identities.records, "K", cut_off_ms);
            assert!(is_cut_off(&identities.records, "key:K", token.began_for("key:K")));
        }
    }

    #[test]
    fn a_session_ends_with_its_source_key() {
        let source = SourceKey { access: "K".to_owned(), created_ms: Some(1) };
        let key = |created_ms: u64, disabled: bool| {
            Some(
                json!({"user": "ann", "secret": "s", "created_ms": created_ms, "disabled": disabled})
                    .to_string(),
            )
        };
        let mut identities = Identities::default();
        for (record, expected) in
            [(key(1, true), false), (None, false), (key(2, false), false), (key(1, false), true)]
        {
            identities.apply(vec![("key/K".to_owned(), record)]);
            assert_eq!(source.is_intact(&identities, 10), expected);
        }
        end_sessions_of_key(&mut identities.records, "K", 10);
        assert_eq!([10, 11].map(|began_ms| source.is_intact(&identities, began_ms)), [false, true]);
        replace_secret(&mut identities.records, "K", "another", "operator").expect("the key exists");
        assert!(!source.is_intact(&identities, 11));
    }

    #[test]
    fn a_token_of_an_older_version_has_no_source_key() {
        let old = json!({"access": "A", "began_ms": 1, "expires_ms": 2, "holder": {"Principal": {"name": "ann", "id": "1"}}, "limit": null});
        assert!(serde_json::from_str::<Token>(&old.to_string()).expect("a token").source.is_none());
    }
}
