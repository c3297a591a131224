//! Whoever sends requests: accounts, users and roles in them, and who has assumed a role.

use holdfast_gateway_policy::{Caller, Carried, Effect, Policy, Request};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    sync::Arc,
};

/// The account of the system's owner.
pub const OWNER_ACCOUNT: &str = "000000000000";

/// A policy as it was read.
#[derive(Debug, Clone, Default)]
pub struct Read {
    /// `None` if it is missing or cannot be parsed. It then denies everything.
    pub policy: Option<Arc<Policy>>,
    /// How a denial names it, such as `policy readonly of group staff`.
    pub name: Arc<str>,
}

impl Read {
    #[must_use]
    pub fn named(self, name: impl Display) -> Self {
        Self { name: name.to_string().into(), ..self }
    }

    /// The managed policy with this name or ARN, if it was `found`.
    pub(crate) fn managed(name: &str, found: Option<&Self>) -> Self {
        let name = name.rsplit('/').next().unwrap_or(name);
        found.cloned().unwrap_or_default().named(format_args!("policy {name}"))
    }

    pub(crate) fn inline((name, text): (&String, &String)) -> Self {
        read_policy(text).named(format_args!("inline policy {name}"))
    }

    /// The same policy, named with its holder, such as `group staff`.
    #[must_use]
    pub(crate) fn of(&self, holder: impl Display) -> Self {
        self.clone().named(format_args!("{} of {holder}", self.name))
    }

    pub fn effect(&self, request: &impl Request) -> Option<Effect> {
        self.policy.as_ref().map_or(Some(Effect::Deny), |policy| policy.effect(request))
    }
}

/// Reads a policy of an identity.
pub fn read_policy(text: &str) -> Read {
    Read { policy: Policy::of_identity(text).ok().map(Arc::new), name: Arc::default() }
}

/// What policies say of a request together: a denial is final.
fn together(policies: &[Read], request: &impl Request) -> Option<Effect> {
    let mut allowed = None;
    for policy in policies {
        match policy.effect(request) {
            Some(Effect::Deny) => return Some(Effect::Deny),
            Some(Effect::Allow) => allowed = Some(Effect::Allow),
            None => {}
        }
    }
    allowed
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PrincipalKind {
    /// It may do everything with what is its own, unless it has policies.
    Account,
    /// A user in an account: it may do what its policies allow.
    User,
    /// Somebody who has assumed a role.
    AssumedRole,
}

/// A principal with its policies read.
#[derive(Debug, Clone)]
pub struct Principal {
    pub kind: PrincipalKind,
    /// A user's name; a session's, of whoever has assumed a role.
    pub name: String,
    /// The account's canonical id, which owns what the principal writes; empty for the system's owner.
    pub canonical: String,
    /// Twelve digits.
    pub account: String,
    pub arn: String,
    /// The ARN of the role that was assumed.
    pub role: Option<String>,
    /// What policies call `aws:userid`.
    pub id: String,
    /// A user's; a role's, of whoever has assumed it.
    pub tags: BTreeMap<String, String>,
    /// When its session began; `None` of whoever comes with a key that lasts.
    pub session_ms: Option<u64>,
    pub policies: Vec<Read>,
    /// Policies that must allow what is done, too: one at least of each of these.
    pub limits: Vec<Vec<Read>>,
    /// The groups of an account, each as `group:NAME`.
    pub groups: BTreeSet<String>,
    /// The roles in team spaces that the account and its groups were given.
    pub teams: crate::teams::Memberships,
    pub is_guest: bool,
    /// The value of `aws:username`, if its policies have MinIO's meaning.
    pub minio_name: Option<String>,
}

impl Principal {
    /// Whether a statement denies the request, as opposed to a limit that only does not allow it.
    pub fn has_denial(&self, request: &impl Request) -> bool {
        self.limits
            .iter()
            .chain([&self.policies])
            .any(|policies| together(policies, request) == Some(Effect::Deny))
    }

    /// The principal of a whole account.
    pub fn account(canonical: &str, account: &str, policies: Vec<Read>) -> Self {
        Self {
            kind: PrincipalKind::Account,
            name: canonical.to_owned(),
            canonical: canonical.to_owned(),
            account: account.to_owned(),
            arn: format!("arn:aws:iam::{account}:root"),
            role: None,
            id: account.to_owned(),
            tags: BTreeMap::new(),
            session_ms: None,
            policies,
            limits: Vec::new(),
            groups: BTreeSet::new(),
            teams: BTreeMap::new(),
            is_guest: false,
            minio_name: None,
        }
    }

    /// Whether it may do only what its policies allow.
    pub fn is_restricted(&self) -> bool {
        self.kind != PrincipalKind::Account || !self.policies.is_empty() || !self.limits.is_empty()
    }

    /// Whether it is the account itself, and no session with limits.
    pub fn is_whole_account(&self) -> bool {
        self.kind == PrincipalKind::Account && self.limits.is_empty()
    }

    /// What its own policies say of a request.
    pub fn effect(&self, request: &impl Request) -> Option<Effect> {
        let allowed = together(&self.policies, request);
        // What is beyond a limit is as denied, whoever else allows it.
        if !self.limits.iter().all(|limit| together(limit, request) == Some(Effect::Allow)) {
            return Some(Effect::Deny);
        }
        // An account without policies of its own needs nobody's leave, and its sessions have no more than their limits.
        if allowed.is_none()
            && self.kind == PrincipalKind::Account
            && self.policies.is_empty()
            && !self.limits.is_empty()
        {
            return Some(Effect::Allow);
        }
        allowed
    }

    /// As [`Policy::tells_apart`], of its own policies and limits. Of one that cannot be read nobody knows.
    pub fn tells_apart(&self, request: &impl Request, actions: &[&str], prefix: &str) -> bool {
        self.any_policy(|policy| policy.tells_apart(request, actions, prefix))
    }

    /// As [`Policy::separates`], for its own policies and limits.
    pub fn separates(&self, request: &impl Request, other: &str, carried: Carried) -> bool {
        self.any_policy(|policy| policy.separates(request, other, carried))
    }

    fn any_policy(&self, holds: impl Fn(&Policy) -> bool) -> bool {
        let mut all = self.policies.iter().chain(self.limits.iter().flatten());
        all.any(|read| read.policy.as_deref().is_none_or(&holds))
    }

    pub fn caller(&self) -> Caller<'_> {
        Caller::User {
            account: &self.account,
            arn: &self.arn,
            canonical: super::shown(&self.canonical),
            role: self.role.as_deref(),
        }
    }
}

/// Whoever sends a request.
#[derive(Debug, Clone)]
pub enum Who {
    Anonymous,
    /// The system's owner.
    Owner,
    User(Arc<Principal>),
}

impl Who {
    /// The account's canonical id; empty for the system's owner, and `None` for nobody.
    pub fn canonical(&self) -> Option<&str> {
        match self {
            Self::Anonymous => None,
            Self::Owner => Some(""),
            Self::User(principal) => Some(&principal.canonical),
        }
    }

    /// Who it is among those of its account.
    pub fn arn(&self) -> Option<&str> {
        match self.caller() {
            Caller::User { arn, .. } => Some(arn),
            Caller::Anonymous | Caller::Federated(_) => None,
        }
    }

    /// The name in request records: a user, `OWNER:NAME` for an IAM user or a role's session, or only `NAME` in the root account.
    /// A service account has its parent's name.
    pub fn label(&self) -> String {
        let principal = match self {
            Self::Anonymous => return String::new(),
            Self::Owner => return super::OWNER.to_owned(),
            Self::User(principal) => principal,
        };
        let name = match principal.kind {
            PrincipalKind::Account => return super::shown(&principal.canonical).to_owned(),
            PrincipalKind::User => principal.minio_name.as_deref().unwrap_or(&principal.name),
            PrincipalKind::AssumedRole => principal.arn.rsplit(':').next().unwrap_or_default(),
        };
        if principal.canonical.is_empty() {
            name.to_owned()
        } else {
            format!("{}:{name}", principal.canonical)
        }
    }

    pub fn caller(&self) -> Caller<'_> {
        match self {
            Self::Anonymous => Caller::Anonymous,
            Self::Owner => Caller::User {
                account: OWNER_ACCOUNT,
                arn: "arn:aws:iam::000000000000:root",
                canonical: super::OWNER,
                role: None,
            },
            Self::User(principal) => principal.caller(),
        }
    }
}
