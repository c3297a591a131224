//! Users, groups and roles in accounts, as the metadata keeps them and as requests are judged by them.

use super::{
    change::{ID_LETTERS, random_text},
    minio::MinioUser,
    principal::{Principal, PrincipalKind, Read, read_policy},
    records::{Map, Records, entries},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, LazyLock},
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
    /// A user whose keys and sessions do not work. The IAM API cannot change this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub minio: Option<MinioUser>,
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
    /// The MinIO policy that it was translated from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original: Option<String>,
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
            minio_name: None,
            groups: BTreeSet::new(),
            teams: BTreeMap::new(),
            is_guest: false,
        }
    }
}

/// A group with its parsed policies.
pub(crate) struct Group {
    pub entity: Entity,
    policies: Vec<Read>,
}

/// The index of one account's IAM records. A copy shares its memory, and a change updates only what it affects.
#[derive(Clone, Default)]
pub struct Account {
    pub canonical: String,
    pub number: String,
    /// The policies of the account's owner. Nobody in the account may do more.
    owner_policies: Vec<Read>,
    /// Managed policies by ARN, with the built-in ones.
    pub(crate) managed: Map<Read>,
    /// Enabled users, by name in lower case.
    users: Map<Arc<Principal>>,
    /// By name in lower case.
    groups: Map<Group>,
    /// The groups that cannot be read. Any user may be a member, and be denied something there, so all are denied everything.
    damaged_groups: Map<()>,
    /// `USER/GROUP`, with the group's name in lower case.
    memberships: Map<()>,
    /// `PARENT/SERVICE_ACCOUNT`, in lower case.
    services: Map<()>,
    /// The parent of each service account, both in lower case.
    parents: Map<String>,
    pub roles: Map<Role>,
}

/// The identity providers of an account. A damaged record is left out.
pub(crate) fn providers(records: &Records, account: &str) -> Vec<(String, Provider)> {
    let found = records.values_below(&format!("iam/{account}/oidc-provider/"));
    found.map(|provider| (account.to_owned(), provider)).collect()
}

/// A record of an account: `iam/ACCOUNT/KIND/NAME`.
pub(crate) fn parts(key: &str) -> Option<(&str, &str, &str)> {
    let mut parts = key.strip_prefix("iam/")?.splitn(3, '/');
    Some((parts.next()?, parts.next()?, parts.next()?))
}

/// The built-in policies by ARN. They are parsed once.
pub(crate) static BUILT_IN_POLICIES: LazyLock<Map<Read>> =
    LazyLock::new(|| built_in().map(|(arn, document)| (arn, read_policy(document))).collect());

impl Account {
    /// Reads all records of an account. `owner` is `None` for the root account.
    pub(crate) fn read(records: &Records, number: &str, owner: Option<&Principal>) -> Self {
        let mut account = Self {
            canonical: owner.map(|owner| owner.canonical.clone()).unwrap_or_default(),
            number: number.to_owned(),
            owner_policies: owner
                .iter()
                .flat_map(|owner| &owner.policies)
                .map(|read| read.of("the account"))
                .collect(),
            managed: BUILT_IN_POLICIES.clone(),
            ..Self::default()
        };
        for policy in records.values_below::<Managed>(&record_key(number, "policy", "")) {
            let own_arn = arn(number, "policy", &policy.path, &policy.name);
            account.managed.insert_mut(own_arn, read_policy(policy.document()));
        }
        for (name, _) in records.below(&record_key(number, Kind::Group, "")) {
            account.index_group(records, &name);
        }
        for (name, _) in records.below(&record_key(number, Kind::User, "")) {
            account.index_user(records, &name);
        }
        account.index_roles(records);
        account
    }

    /// Follows the change of a user, a group or a role. A changed managed policy needs [`Self::read`].
    pub(crate) fn update(&mut self, records: &Records, kind: &str, name: &str) {
        match kind {
            "user" => self.index_user(records, name),
            "group" => {
                let was_intact = self.damaged_groups.is_empty();
                let mut users = self.index_group(records, name);
                if was_intact != self.damaged_groups.is_empty() {
                    users = self.users.keys().cloned().collect();
                }
                for user in users {
                    self.index_user(records, &user.to_ascii_lowercase());
                }
            }
            "role" => self.index_roles(records),
            _ => {}
        }
    }

    /// An enabled user.
    pub(crate) fn user(&self, name: &str) -> Option<&Arc<Principal>> {
        self.users.get(&name.to_ascii_lowercase()).filter(|user| user.name == name)
    }

    pub(crate) fn groups_of<'a>(&'a self, user: &str) -> impl Iterator<Item = &'a Group> + use<'a> {
        entries(&self.memberships, &format!("{user}/"), None).filter_map(|(group, ())| self.groups.get(group))
    }

    fn entity(&self, records: &Records, kind: Kind, name: &str) -> Option<Entity> {
        let text = records.get(&record_key(&self.number, kind, name))?;
        serde_json::from_str::<Entity>(&text)
            .inspect_err(
                |error| tracing::error!(account = %self.number, name, %error, "cannot parse IAM record"),
            )
            .ok()
    }

    fn policies_of(&self, entity: &Entity) -> Vec<Read> {
        let attached = entity.attached.iter().map(|arn| Read::managed(arn, self.managed.get(arn)));
        entity.policies.iter().map(Read::inline).chain(attached).collect()
    }

    fn limits_of(&self, entity: &Entity) -> Vec<Vec<Read>> {
        let boundary = entity
            .boundary
            .iter()
            .map(|arn| vec![Read::managed(arn, self.managed.get(arn)).of("the permissions boundary")]);
        boundary.chain((!self.owner_policies.is_empty()).then(|| self.owner_policies.clone())).collect()
    }

    /// The service accounts of a user, by name in lower case.
    pub fn service_accounts_of(&self, user: &str) -> Vec<String> {
        let prefix = format!("{}/", user.to_ascii_lowercase());
        entries(&self.services, &prefix, None).map(|(name, ())| name.to_owned()).collect()
    }

    /// Indexes a user, and then its service accounts, which have its rights.
    fn index_user(&mut self, records: &Records, name: &str) {
        self.index_one_user(records, name);
        for service in self.service_accounts_of(name) {
            self.index_one_user(records, &service);
        }
    }

    fn index_one_user(&mut self, records: &Records, name: &str) {
        let entity = self.entity(records, Kind::User, name);
        if let Some(parent) = self.parents.get(name).cloned() {
            self.services.remove_mut(&format!("{parent}/{name}"));
            self.parents.remove_mut(name);
        }
        if let Some((parent, _)) = entity.as_ref().and_then(|user| user.minio.as_ref()?.parent()) {
            let parent = parent.to_ascii_lowercase();
            self.services.insert_mut(format!("{parent}/{name}"), ());
            self.parents.insert_mut(name.to_owned(), parent);
        }
        match entity.filter(|user| !user.disabled).and_then(|user| self.principal_of(user)) {
            Some(principal) => self.users.insert_mut(name.to_owned(), Arc::new(principal)),
            None => {
                self.users.remove_mut(name);
            }
        }
    }

    /// `None` for a service account whose parent is disabled or deleted.
    fn principal_of(&self, entity: Entity) -> Option<Principal> {
        let mut policies = self.policies_of(&entity);
        policies.extend(self.groups_of(&entity.name).flat_map(|group| group.policies.iter().cloned()));
        policies.extend(
            self.damaged_groups
                .keys()
                .map(|name| Read::default().named(format_args!("damaged group {name}"))),
        );
        let mut limits = self.limits_of(&entity);
        limits.extend(entity.minio.iter().flat_map(MinioUser::limits));
        let mut own_arn = arn(&self.number, Kind::User, &entity.path, &entity.name);
        let mut tags = entity.tags;
        if let Some((name, id)) = entity.minio.as_ref().and_then(MinioUser::parent) {
            let is_service = self.parents.contains_key(&name.to_ascii_lowercase());
            let parent = self.user(name).filter(|parent| parent.id == id && !is_service)?;
            // Policies that are attached to the service account itself can only deny.
            policies.extend(parent.policies.iter().cloned());
            limits.push(parent.policies.clone());
            limits.extend(parent.limits.iter().cloned());
            // A bucket policy that names the parent binds its service accounts too.
            own_arn.clone_from(&parent.arn);
            tags.clone_from(&parent.tags);
        }
        Some(Principal {
            kind: PrincipalKind::User,
            canonical: self.canonical.clone(),
            account: self.number.clone(),
            arn: own_arn,
            role: None,
            session_ms: None,
            policies,
            limits,
            groups: BTreeSet::new(),
            teams: BTreeMap::new(),
            is_guest: false,
            name: entity.name,
            id: entity.id,
            tags,
            minio_name: entity.minio.map(|minio| minio.username),
        })
    }

    /// Returns the users whose permissions have changed.
    fn index_group(&mut self, records: &Records, name: &str) -> Vec<String> {
        let old = self.groups.get(name).map(|group| group.entity.clone());
        let new = self.entity(records, Kind::Group, name);
        if new.is_none() && records.contains_key(&record_key(&self.number, Kind::Group, name)) {
            self.damaged_groups.insert_mut(name.to_owned(), ());
        } else {
            self.damaged_groups.remove_mut(name);
        }
        let [before, after] =
            [&old, &new].map(|group| group.as_ref().map(|group| group.members.clone()).unwrap_or_default());
        for user in before.difference(&after) {
            self.memberships.remove_mut(&format!("{user}/{name}"));
        }
        for user in after.difference(&before) {
            self.memberships.insert_mut(format!("{user}/{name}"), ());
        }
        let has_same_policies = old
            .as_ref()
            .zip(new.as_ref())
            .is_some_and(|(old, new)| old.policies == new.policies && old.attached == new.attached);
        self.groups.remove_mut(name);
        if let Some(entity) = new {
            let of_group = |read: &Read| read.of(format_args!("group {}", entity.name));
            let policies = self.policies_of(&entity).iter().map(of_group).collect();
            self.groups.insert_mut(name.to_owned(), Group { entity, policies });
        }
        match has_same_policies {
            true => before.symmetric_difference(&after).cloned().collect(),
            false => before.union(&after).cloned().collect(),
        }
    }

    fn index_roles(&mut self, records: &Records) {
        let mut roles = Map::default();
        for (name, _) in records.below(&record_key(&self.number, Kind::Role, "")) {
            let Some(entity) = self.entity(records, Kind::Role, &name) else { continue };
            let role = Role {
                arn: arn(&self.number, Kind::Role, &entity.path, &entity.name),
                policies: self.policies_of(&entity),
                limits: self.limits_of(&entity),
                entity,
            };
            roles.insert_mut(role.entity.name.clone(), role);
        }
        self.roles = roles;
    }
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

    /// The records have the form that every release wrote.
    #[test]
    fn a_change_updates_only_the_users_that_it_affects() {
        use serde_json::json;
        let record = |kind: &str, name: &str, mut fields: serde_json::Value| {
            for (field, value) in
                [("name", json!(name)), ("path", json!("/")), ("id", json!(name)), ("created_ms", json!(0))]
            {
                fields[field] = value;
            }
            (record_key(crate::OWNER_ACCOUNT, kind, name), Some(fields.to_string()))
        };
        let group = |policy: &str, members: &[&str]| {
            record(
                "group",
                "Staff",
                json!({ "attached": [format!("arn:aws:iam::aws:policy/{policy}")], "members": members }),
            )
        };
        let user = |identities: &crate::Identities, name: &str| {
            identities.principal(&format!("{}:{name}", crate::OWNER_ACCOUNT))
        };
        let mut identities = crate::Identities::default();
        identities.apply(vec![record("user", "Bob", json!({})), record("user", "other", json!({}))]);
        let other = user(&identities, "other").expect("it exists");
        for (change, expected) in [
            (record("user", "new", json!({})), Some(None)),
            (group("AmazonS3FullAccess", &["Bob"]), Some(Some(Effect::Allow))),
            (group("AmazonS3FullAccess", &["new"]), Some(None)),
            (group("AmazonS3FullAccess", &["Bob", "new"]), Some(Some(Effect::Allow))),
            (record("user", "Bob", json!({ "disabled": true })), None),
            (record("user", "Bob", json!({})), Some(Some(Effect::Allow))),
            (group("AmazonS3ReadOnlyAccess", &["Bob", "new"]), Some(None)),
        ] {
            identities.apply(vec![change.clone()]);
            assert_eq!(
                user(&identities, "Bob").map(|bob| bob.effect(&Asked("s3:PutObject"))),
                expected,
                "{change:?}"
            );
            assert!(Arc::ptr_eq(&other, &user(&identities, "other").expect("it exists")), "{change:?}");
        }
    }

    #[test]
    fn a_service_account_follows_its_parent() {
        use serde_json::json;
        let user = |name: &str, id: &str, policy: &str, disabled: bool, minio: serde_json::Value| {
            let attached = [format!("arn:aws:iam::aws:policy/AmazonS3{policy}Access")];
            let record = json!({
                "name": name, "path": "/", "id": id, "created_ms": 0, "attached": attached, "disabled": disabled,
                "minio": minio
            });
            (record_key(crate::OWNER_ACCOUNT, "user", name), Some(record.to_string()))
        };
        let service = json!({"username": "Bob", "service": {"parent_id": "1"}});
        let mut identities = crate::Identities::default();
        identities.apply(vec![user("app", "0", "Full", false, service)]);
        for (id, policy, disabled, expected) in [
            ("1", "Full", false, Some(Some(Effect::Allow))),
            ("1", "ReadOnly", false, Some(Some(Effect::Deny))),
            ("1", "Full", true, None),
            ("2", "Full", false, None),
        ] {
            identities.apply(vec![user("Bob", id, policy, disabled, json!(null))]);
            let app = identities.principal(&format!("{}:app", crate::OWNER_ACCOUNT));
            assert_eq!(
                app.map(|app| app.effect(&Asked("s3:PutObject"))),
                expected,
                "{id} {policy} {disabled}"
            );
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
        let mut records = Records::default();
        records.insert(format!("iam/{account}/user/eve"), eve.to_string());
        let effects = |policies: Vec<Read>| {
            let index =
                Account::read(&records, account, Some(&Principal::account("alice", account, policies)));
            let eve = index.user("eve").expect("she exists");
            ["s3:GetObject", "s3:DeleteObject"].map(|action| eve.effect(&Asked(action)))
        };
        assert_eq!(effects(Vec::new()), [Some(Effect::Allow); 2]);
        let policies = vec![read_policy(&allow("s3:Get*")), read_policy(&allow("s3:List*"))];
        assert_eq!(effects(policies), [Some(Effect::Allow), Some(Effect::Deny)]);
    }
}
