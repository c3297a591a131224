//! Users, groups and roles in accounts, as the metadata keeps them and as requests are judged by them.

use super::{
    change::{ID_LETTERS, random_text},
    principal::{OWNER_ACCOUNT, Principal, PrincipalKind, Read, read_policy},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

/// What has policies in an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    User,
    Group,
    Role,
}

impl Kind {
    pub const ALL: [Self; 3] = [Self::User, Self::Group, Self::Role];

    /// As names of actions have it.
    pub fn title(self) -> &'static str {
        match self {
            Self::User => "User",
            Self::Group => "Group",
            Self::Role => "Role",
        }
    }

    /// With which ids of the kind begin, as in AWS.
    pub fn id_prefix(self) -> &'static str {
        match self {
            Self::User => "AIDA",
            Self::Group => "AGPA",
            Self::Role => "AROA",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::User => "user",
            Self::Group => "group",
            Self::Role => "role",
        })
    }
}

/// A user, a group or a role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entity {
    pub name: String,
    pub path: String,
    pub id: String,
    pub created_ms: u64,
    /// Its own policies, by name.
    #[serde(default)]
    pub policies: BTreeMap<String, String>,
    /// The ARNs of managed policies.
    #[serde(default)]
    pub attached: BTreeSet<String>,
    #[serde(default)]
    pub tags: BTreeMap<String, String>,
    /// A group's users.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub members: BTreeSet<String>,
    /// Who may assume a role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trust: Option<String>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// How long a role's sessions may last, in seconds.
    #[serde(default)]
    pub session_max_s: u64,
    /// The ARN of a managed policy beyond which nothing is allowed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boundary: Option<String>,
}

/// A policy that several entities share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Managed {
    pub name: String,
    pub path: String,
    pub id: String,
    pub description: String,
    pub created_ms: u64,
    pub updated_ms: u64,
    /// By number: document, and when it was made.
    pub versions: BTreeMap<u32, (String, u64)>,
    pub default: u32,
    #[serde(default)]
    pub tags: BTreeMap<String, String>,
}

impl Managed {
    pub fn document(&self) -> &str {
        self.versions.get(&self.default).map_or("", |(document, _)| document)
    }
}

/// An OpenID Connect provider, whose tokens roles may trust.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provider {
    /// With its scheme.
    pub url: String,
    pub client_ids: BTreeSet<String>,
    pub thumbprints: Vec<String>,
    pub created_ms: u64,
    #[serde(default)]
    pub tags: BTreeMap<String, String>,
}

/// Policies that every account has, as in AWS.
const BUILT_IN: [(&str, &str); 8] = [
    (
        "AdministratorAccess",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}"#,
    ),
    (
        "AmazonS3FullAccess",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*","s3-object-lambda:*"],"Resource":"*"}]}"#,
    ),
    (
        "AmazonS3ReadOnlyAccess",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:Get*","s3:List*","s3:Describe*"],"Resource":"*"}]}"#,
    ),
    (
        "IAMFullAccess",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"iam:*","Resource":"*"}]}"#,
    ),
    (
        "IAMReadOnlyAccess",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["iam:Get*","iam:List*"],"Resource":"*"}]}"#,
    ),
    // Of these, what there is to allow here.
    (
        "PowerUserAccess",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","NotAction":["iam:*","organizations:*","account:*"],"Resource":"*"},{"Effect":"Allow","Action":"iam:ListRoles","Resource":"*"}]}"#,
    ),
    (
        "ReadOnlyAccess",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["iam:Get*","iam:List*","kms:Describe*","kms:Get*","kms:List*","s3:Get*","s3:List*","sts:GetCallerIdentity"],"Resource":"*"}]}"#,
    ),
    (
        "SecurityAudit",
        r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["iam:Get*","iam:List*","kms:Describe*","kms:GetKey*","kms:List*","s3:GetAccelerateConfiguration","s3:GetAnalyticsConfiguration","s3:GetBucket*","s3:GetEncryptionConfiguration","s3:GetInventoryConfiguration","s3:GetLifecycleConfiguration","s3:GetMetricsConfiguration","s3:GetReplicationConfiguration","s3:ListAllMyBuckets"],"Resource":"*"}]}"#,
    ),
];

/// Policies that every account has: ARN and document.
pub fn built_in() -> impl Iterator<Item = (String, &'static str)> {
    BUILT_IN.iter().map(|(name, document)| (format!("arn:aws:iam::aws:policy/{name}"), *document))
}

/// The key of an entity's record. Names that differ only in case are the same name.
pub fn record_key(account: &str, kind: impl fmt::Display, name: &str) -> String {
    format!("iam/{account}/{kind}/{}", name.to_ascii_lowercase())
}

/// A random id in AWS's form.
pub fn new_id(prefix: &str) -> String {
    format!("{prefix}{}", random_text(ID_LETTERS, 17))
}

pub fn arn(account: &str, kind: impl fmt::Display, path: &str, name: &str) -> String {
    format!("arn:aws:iam::{account}:{kind}{path}{name}")
}

/// A role and what it may do.
pub struct Role {
    pub entity: Entity,
    pub arn: String,
    policies: Vec<Read>,
    limits: Vec<Vec<Read>>,
}

impl Role {
    /// The principal of a session of the role. Its own tags count before the role's.
    pub fn session(
        &self,
        (canonical, account): (&str, &str),
        name: &str,
        own: BTreeMap<String, String>,
        limit: Option<Vec<Read>>,
    ) -> Principal {
        let is_own = |name: &String| own.keys().any(|other| name.eq_ignore_ascii_case(other));
        let mut tags = self.entity.tags.clone();
        tags.retain(|name, _| !is_own(name));
        tags.extend(own);
        Principal {
            kind: PrincipalKind::AssumedRole,
            name: name.to_owned(),
            canonical: canonical.to_owned(),
            account: account.to_owned(),
            arn: format!("arn:aws:sts::{account}:assumed-role/{}/{name}", self.entity.name),
            role: Some(self.arn.clone()),
            id: format!("{}:{name}", self.entity.id),
            tags,
            session_ms: None,
            policies: self.policies.clone(),
            limits: self.limits.iter().cloned().chain(limit).collect(),
            groups: BTreeSet::new(),
        }
    }
}

/// What is in one account.
#[derive(Default)]
pub struct Account {
    pub canonical: String,
    pub users: BTreeMap<String, Arc<Principal>>,
    pub roles: BTreeMap<String, Role>,
}

/// The identity providers of all accounts. What cannot be read is nobody's.
pub fn providers(records: &[(String, String)]) -> Vec<(String, Provider)> {
    let of = |(key, text): &(String, String)| {
        let (account, _, _) = parts(key).filter(|(_, kind, _)| *kind == "oidc-provider")?;
        Some((account.to_owned(), serde_json::from_str(text).ok()?))
    };
    records.iter().filter_map(of).collect()
}

/// A record of an account: `iam/ACCOUNT/KIND/NAME`.
fn parts(key: &str) -> Option<(&str, &str, &str)> {
    let mut parts = key.strip_prefix("iam/")?.splitn(3, '/');
    Some((parts.next()?, parts.next()?, parts.next()?))
}

/// The managed policies of all accounts, by their ARNs.
pub fn managed(records: &[(String, String)]) -> BTreeMap<String, Read> {
    let own = records.iter().filter_map(|(key, text)| {
        let (account, _, _) = parts(key).filter(|(_, kind, _)| *kind == "policy")?;
        let policy: Managed = serde_json::from_str(text).ok()?;
        Some((arn(account, "policy", &policy.path, &policy.name), read_policy(policy.document())))
    });
    built_in().map(|(arn, document)| (arn, read_policy(document))).chain(own).collect()
}

/// Reads what is in accounts; `owners` are the accounts themselves, by their digits: what their policies do not allow, nobody in
/// them may do. What cannot be read is left out, and said.
pub fn read(
    records: &[(String, String)],
    owners: &BTreeMap<String, Arc<Principal>>,
    managed: &BTreeMap<String, Read>,
) -> BTreeMap<String, Account> {
    let mut entities: BTreeMap<(&str, String), Vec<Entity>> = BTreeMap::new();
    for (key, text) in records {
        let Some((account, kind, name)) = parts(key) else { continue };
        if Kind::ALL.iter().any(|known| known.to_string() == kind) {
            match serde_json::from_str(text) {
                Ok(entity) => entities.entry((account, kind.to_owned())).or_default().push(entity),
                Err(error) => tracing::error!(account, name, %error, "cannot parse IAM record"),
            }
        }
    }
    let policies_of = |entity: &Entity| -> Vec<Read> {
        let own = entity.policies.values().map(|text| read_policy(text));
        let attached = entity.attached.iter().map(|arn| managed.get(arn).cloned().flatten());
        own.chain(attached).collect()
    };
    let limits_of = |entity: &Entity, owner: Option<&Arc<Principal>>| -> Vec<Vec<Read>> {
        let boundary = entity.boundary.iter().map(|arn| vec![managed.get(arn).cloned().flatten()]);
        let of_account = owner.map(|owner| owner.policies.clone()).filter(|policies| !policies.is_empty());
        boundary.chain(of_account).collect()
    };
    let mut accounts: BTreeMap<String, Account> = BTreeMap::new();
    for ((account, kind), found) in &entities {
        let owner = owners.get(*account);
        let canonical = match owner {
            Some(owner) => owner.canonical.as_str(),
            None if *account == OWNER_ACCOUNT => "",
            None => continue,
        };
        let groups =
            entities.get(&(*account, Kind::Group.to_string())).map(Vec::as_slice).unwrap_or_default();
        let into = accounts.entry((*account).to_owned()).or_default();
        canonical.clone_into(&mut into.canonical);
        for entity in found {
            let own_arn = arn(account, kind, &entity.path, &entity.name);
            if *kind == Kind::User.to_string() {
                let shared = groups.iter().filter(|group| group.members.contains(&entity.name));
                let principal = Principal {
                    kind: PrincipalKind::User,
                    name: entity.name.clone(),
                    canonical: canonical.to_owned(),
                    account: (*account).to_owned(),
                    arn: own_arn,
                    role: None,
                    id: entity.id.clone(),
                    tags: entity.tags.clone(),
                    session_ms: None,
                    policies: policies_of(entity).into_iter().chain(shared.flat_map(policies_of)).collect(),
                    limits: limits_of(entity, owner),
                    groups: BTreeSet::new(),
                };
                into.users.insert(entity.name.clone(), Arc::new(principal));
            } else if *kind == Kind::Role.to_string() {
                let role = Role {
                    arn: own_arn,
                    policies: policies_of(entity),
                    limits: limits_of(entity, owner),
                    entity: entity.clone(),
                };
                into.roles.insert(entity.name.clone(), role);
            }
        }
    }
    accounts
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_gateway_policy::{Caller, Effect, Request};
    use std::net::IpAddr;

    struct Asked(&'static str);

    impl Request for Asked {
        fn caller(&self) -> Caller<'_> {
            Caller::Anonymous
        }

        fn action(&self) -> &str {
            self.0
        }

        fn resource(&self) -> &str {
            "arn:aws:s3:::b/k"
        }

        fn values(&self, _key: &str, _visit: &mut dyn FnMut(&str)) {}

        fn source_ip(&self) -> Option<IpAddr> {
            None
        }
    }

    #[test]
    fn nobody_in_an_account_may_do_what_the_account_may_not() {
        let allow = |action: &str| {
            format!(r#"{{"Statement":{{"Effect":"Allow","Action":"{action}","Resource":"*"}}}}"#)
        };
        let account = "123456789012";
        let eve = serde_json::json!({
            "name": "eve", "path": "/", "id": "AIDAEVE", "created_ms": 0, "policies": { "all": allow("*") }
        });
        let records = [(format!("iam/{account}/user/eve"), eve.to_string())];
        let effects = |policies: Vec<Read>| {
            let owner = Arc::new(Principal::account("alice", account, policies));
            let accounts = read(&records, &BTreeMap::from([(account.to_owned(), owner)]), &BTreeMap::new());
            let eve = &accounts[account].users["eve"];
            ["s3:GetObject", "s3:DeleteObject"].map(|action| eve.effect(&Asked(action)))
        };
        assert_eq!(effects(Vec::new()), [Some(Effect::Allow); 2]);
        let policies = vec![read_policy(&allow("s3:Get*")), read_policy(&allow("s3:List*"))];
        assert_eq!(effects(policies), [Some(Effect::Allow), Some(Effect::Deny)]);
    }
}
