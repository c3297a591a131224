//! IAM users, groups, roles and policies as administrators and account owners see them, and disabling an IAM user.

use crate::{
    Identities, IdentityError, OWNER, OWNER_ACCOUNT, Records,
    change::{change, invalid, read, write},
    iam::{Account, Entity, Kind, Managed, arn, record_key},
    revocation::{REMOVED_AT_ONCE, cut_off, require_version, revoke_key},
    shown,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::cluster_version::CREDENTIAL_REVOCATION;
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// Names that a message about an ambiguous name lists.
const NAMES_SHOWN: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IamKind {
    Users,
    Groups,
    Roles,
    Policies,
}

impl IamKind {
    fn record_kind(self) -> &'static str {
        match self {
            Self::Users => "user",
            Self::Groups => "group",
            Self::Roles => "role",
            Self::Policies => "policy",
        }
    }
}

/// An IAM user, group, role or managed policy.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct IamEntry {
    /// `OWNER:NAME`. It names an IAM user in commands, and is the `after` of the next page.
    pub id: String,
    /// The user whose account holds it; `holdfast` for the root account.
    pub owner: String,
    pub name: String,
    pub arn: String,
    pub created_ms: u64,
    pub disabled: bool,
    /// Documents by name: the inline policies, or the current version of a managed policy.
    pub policies: BTreeMap<String, String>,
    /// The ARNs of the attached policies.
    pub attached: Vec<String>,
    /// A user's groups.
    pub groups: Vec<String>,
    /// A group's users.
    pub members: Vec<String>,
    /// A user's access keys.
    pub access_keys: Vec<String>,
}

fn entry(records: &Records, account: &Account, kind: IamKind, text: &str) -> Option<IamEntry> {
    let owner = shown(&account.canonical);
    let named = |name: &str, path: &str, created_ms: u64| IamEntry {
        id: format!("{owner}:{name}"),
        owner: owner.to_owned(),
        name: name.to_owned(),
        arn: arn(&account.number, kind.record_kind(), path, name),
        created_ms,
        ..IamEntry::default()
    };
    if kind == IamKind::Policies {
        let policy: Managed = serde_json::from_str(text).ok()?;
        let policies = BTreeMap::from([(policy.name.clone(), policy.document().to_owned())]);
        return Some(IamEntry { policies, ..named(&policy.name, &policy.path, policy.created_ms) });
    }
    let entity: Entity = serde_json::from_str(text).ok()?;
    let mut entry = named(&entity.name, &entity.path, entity.created_ms);
    if kind == IamKind::Users {
        let holder = format!("{}:{}", account.number, entity.name);
        entry.groups = account.groups_of(&entity.name).map(|group| group.entity.name.clone()).collect();
        entry.access_keys = records.access_keys_of(&holder).collect();
    }
    Some(IamEntry {
        disabled: entity.disabled,
        policies: entity.policies,
        attached: entity.attached.into_iter().collect(),
        members: entity.members.into_iter().collect(),
        ..entry
    })
}

impl Identities {
    /// The account number of a user, or of the root account for `holdfast`.
    pub fn account_number(&self, owner: &str) -> Option<String> {
        match owner == OWNER {
            true => Some(OWNER_ACCOUNT.to_owned()),
            false => self.user(owner).map(|known| known.user.account.clone()),
        }
    }

    /// Up to `limit` entries that `matches` accepts, of one owner or of all, by owner and name. `after` is an entry's id.
    pub fn iam_entries(
        &self,
        kind: IamKind,
        owner: Option<&str>,
        after: Option<&str>,
        limit: usize,
        matches: impl Fn(&str) -> bool,
    ) -> Vec<IamEntry> {
        let (after_owner, after_name) = after.and_then(|id| id.split_once(':')).unwrap_or_default();
        let after_name = after_name.to_ascii_lowercase();
        let mut accounts: Vec<&Account> = match owner {
            Some(owner) => {
                self.account_number(owner).and_then(|number| self.accounts.get(&number)).into_iter().collect()
            }
            None => self.accounts.values().collect(),
        };
        accounts.retain(|account| shown(&account.canonical) >= after_owner);
        accounts.sort_by(|a, b| shown(&a.canonical).cmp(shown(&b.canonical)));
        let mut found = Vec::new();
        for account in accounts {
            let after = (shown(&account.canonical) == after_owner).then_some(after_name.as_str());
            let page = self.records.page(&record_key(&account.number, kind.record_kind(), ""), after);
            let wanted = page.filter(|(name, _)| matches(name));
            let entries = wanted.filter_map(|(_, text)| entry(&self.records, account, kind, &text));
            let room = limit - found.len();
            found.extend(entries.take(room));
        }
        found
    }

    /// The IAM users that `NAME` or `OWNER:NAME` can mean.
    pub fn iam_users_named(&self, name: &str) -> Vec<IamEntry> {
        let (owner, name) = name.split_once(':').map_or((None, name), |(owner, name)| (Some(owner), name));
        let accounts = self
            .accounts
            .values()
            .filter(|account| owner.is_none_or(|owner| owner == shown(&account.canonical)));
        accounts
            .filter_map(|account| {
                let text = self.records.get(&record_key(&account.number, Kind::User, name))?;
                entry(&self.records, account, IamKind::Users, &text)
            })
            .collect()
    }

    /// The one IAM user that `NAME` or `OWNER:NAME` means.
    ///
    /// # Errors
    /// If there is none, or several accounts have one of this name.
    pub fn iam_user(&self, name: &str) -> Result<IamEntry, IdentityError> {
        let mut found = self.iam_users_named(name);
        if found.len() > 1 {
            return invalid(format!("the name {name} is ambiguous: use one of {}", ids_of(&found)));
        }
        found.pop().ok_or(IdentityError::Unknown("user"))
    }
}

/// The first ids of `entries`, for a message.
pub fn ids_of(entries: &[IamEntry]) -> String {
    entries.iter().take(NAMES_SHOWN).map(|entry| entry.id.as_str()).collect::<Vec<_>>().join(", ")
}

/// Disables or enables an IAM user. Its keys work again after it is enabled, and the STS sessions of it and of
/// its service accounts do not.
///
/// # Errors
/// If there is no such IAM user, or a host is not upgraded yet.
pub async fn set_disabled(
    meta: &Meta,
    account: &str,
    name: &str,
    disabled: bool,
) -> Result<(), IdentityError> {
    require_version(meta, CREDENTIAL_REVOCATION).await?;
    let identities = crate::current(meta).await?;
    let services =
        identities.accounts.get(account).map(|found| found.service_accounts_of(name)).unwrap_or_default();
    change(meta, |records| {
        let key = record_key(account, Kind::User, name);
        let user: Entity = read(records, &key, "user")?;
        if disabled {
            cut_off(records, &user.id, unix_ms());
            for service in &services {
                if let Some(service) = records.parse::<Entity>(&record_key(account, Kind::User, service)) {
                    cut_off(records, &service.id, unix_ms());
                }
            }
        }
        write(records, key, &Entity { disabled, ..user })
    })
    .await
}

/// Deletes the keys of an IAM user and of its service accounts, and ends their STS sessions.
///
/// # Errors
/// As [`set_disabled`].
pub async fn sign_out(meta: &Meta, account: &str, name: &str) -> Result<(), IdentityError> {
    require_version(meta, CREDENTIAL_REVOCATION).await?;
    let identities = crate::current(meta).await?;
    let services = identities.accounts.get(account).map(|found| found.service_accounts_of(name));
    for service in services.unwrap_or_default() {
        sign_out_one(meta, account, &service).await?;
    }
    sign_out_one(meta, account, name).await
}

async fn sign_out_one(meta: &Meta, account: &str, name: &str) -> Result<(), IdentityError> {
    let step = |records: &mut Records| {
        let user: Entity = read(records, &record_key(account, Kind::User, name), "user")?;
        cut_off(records, &user.id, unix_ms());
        let keys = records.access_keys_of(&format!("{account}:{}", user.name));
        let keys: Vec<String> = keys.take(REMOVED_AT_ONCE).collect();
        keys.iter().for_each(|access| revoke_key(records, access));
        Ok::<_, IdentityError>(keys.len() < REMOVED_AT_ONCE)
    };
    while !change(meta, step).await? {}
    Ok(())
}
