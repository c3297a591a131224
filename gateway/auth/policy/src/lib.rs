//! Access policies in AWS's language: parsed once, evaluated for every request.
//!
//! One engine for all doors. It answers what one policy says of a request, [`Effect`] or nothing; whoever asks combines the
//! answers: an explicit denial anywhere is final, and what nobody allows is denied.
//!
//! The language is that of "IAM JSON policy elements reference" (AWS Identity and Access Management user guide).

mod actions;
mod condition;
mod locate;
mod moves;
mod once;
mod parse;
mod pattern;
mod resources;
mod wildcards;

pub use locate::check_identity_document;
pub use moves::Carried;
pub use parse::PolicyError;
pub use wildcards::covers_action;

use condition::Test;
use pattern::Pattern;
use std::{collections::BTreeSet, net::IpAddr};

/// What a statement does where it applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Allow,
    Deny,
}

/// Who asks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caller<'a> {
    Anonymous,
    User {
        /// The account's twelve digits.
        account: &'a str,
        /// `arn:aws:iam::ACCOUNT:user/NAME`, or `:root` of an account itself.
        arn: &'a str,
        /// The account's canonical id.
        canonical: &'a str,
        /// The role's ARN, of whoever has assumed one.
        role: Option<&'a str>,
    },
    /// Whoever an identity provider vouches for: the provider's ARN.
    Federated(&'a str),
}

/// A request, as policies see it.
pub trait Request {
    fn caller(&self) -> Caller<'_>;
    /// `s3:GetObject`.
    fn action(&self) -> &str;
    /// `arn:aws:s3:::bucket/key`.
    fn resource(&self) -> &str;
    /// The values of a condition key, its name in lower case; none where the request does not have it.
    fn values(&self, key: &str, visit: &mut dyn FnMut(&str));
    fn source_ip(&self) -> Option<IpAddr>;
}

/// A parsed policy.
#[derive(Debug, Clone, PartialEq)]
pub struct Policy {
    statements: Vec<Statement>,
}

#[derive(Debug, Clone, PartialEq)]
struct Statement {
    /// Empty where it has none.
    id: String,
    effect: Effect,
    /// `None` in policies of identities, which are about whoever has them.
    principals: Option<Listed<Principal>>,
    actions: Listed<Pattern>,
    resources: Listed<Pattern>,
    conditions: Vec<Test>,
}

/// A list, or all but what is in it (`NotAction` and the like).
#[derive(Debug, Clone, PartialEq)]
struct Listed<T> {
    negated: bool,
    items: Vec<T>,
}

impl<T> Listed<T> {
    fn has(&self, mut is: impl FnMut(&T) -> bool) -> bool {
        self.items.iter().any(&mut is) != self.negated
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Principal {
    Anyone,
    /// An account by its twelve digits: all of its users.
    Account(String),
    /// A user by its ARN, with an account or without.
    Arn(String),
    Canonical(String),
    /// Whoever an identity provider vouches for.
    Federated(String),
    /// Of a kind that nobody here is.
    Nobody,
}

impl Principal {
    fn is(&self, caller: Caller<'_>) -> bool {
        match (self, caller) {
            (Self::Anyone, _) => true,
            (Self::Federated(wanted), Caller::Federated(provider)) => wanted == provider,
            (_, Caller::Anonymous | Caller::Federated(_)) | (Self::Nobody | Self::Federated(_), _) => false,
            (Self::Account(wanted), Caller::User { account, .. }) => wanted == account,
            (Self::Canonical(wanted), Caller::User { canonical, .. }) => wanted == canonical,
            (Self::Arn(wanted), Caller::User { account, arn, canonical, role }) => {
                // An account that is called as a user, and without its number, as other stores do.
                let as_user = || {
                    let rest = wanted.strip_prefix("arn:aws:iam::")?;
                    rest.strip_prefix(account).unwrap_or(rest).strip_prefix(":user/")
                };
                let is_account = arn.ends_with(":root");
                wanted == arn
                    || role.is_some_and(|role| wanted == role)
                    || (is_account && as_user().is_some_and(|name| name == canonical))
            }
        }
    }
}

impl Listed<Principal> {
    /// Whether it is about a caller. An account among exceptions is the account itself, and nobody who is in it ("NotPrincipal"
    /// in the reference).
    fn is_about(&self, caller: Caller<'_>) -> bool {
        let is_in_account = matches!(caller, Caller::User { arn, .. } if !arn.ends_with(":root"));
        self.has(|principal| {
            let is_account = matches!(principal, Principal::Account(_) | Principal::Canonical(_));
            let is_too_wide = self.negated && is_in_account && is_account;
            !is_too_wide && principal.is(caller)
        })
    }
}

impl Policy {
    /// Reads a policy of a resource, which says who may do something with it. `resource` is the ARN that every statement must
    /// lie in, such as `arn:aws:s3:::bucket`.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn of_resource(text: &str, resource: &str) -> Result<Self, PolicyError> {
        parse::policy(text, parse::Of::Resource(resource))
    }

    /// Reads a policy of a user, a group or a role.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn of_identity(text: &str) -> Result<Self, PolicyError> {
        parse::policy(text, parse::Of::Identity)
    }

    /// Reads a policy that says who may assume a role.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn of_trust(text: &str) -> Result<Self, PolicyError> {
        parse::policy(text, parse::Of::Trust)
    }

    /// The actions that statements name, as they are written.
    pub fn actions(&self) -> impl Iterator<Item = &str> {
        self.statements.iter().flat_map(|one| &one.actions.items).map(Pattern::text)
    }

    /// # Errors
    /// Where a principal has wildcards: it would be nobody, and a denial void.
    pub fn check_principals(&self) -> Result<(), PolicyError> {
        let mut all = self.statements.iter().flat_map(|one| &one.principals).flat_map(|listed| &listed.items);
        match all.any(|one| matches!(one, Principal::Arn(arn) if arn.contains(['*', '?']))) {
            true => Err(PolicyError::Invalid("Invalid principal in policy".to_owned())),
            false => Ok(()),
        }
    }

    /// Holds the names of statements to what IAM allows; S3 does not care.
    ///
    /// # Errors
    /// Where one has other characters than letters and digits, or two have the same.
    pub fn check_ids(&self) -> Result<(), PolicyError> {
        let ids = || self.statements.iter().map(|one| &one.id).filter(|id| !id.is_empty());
        let invalid = |text: &str| Err(PolicyError::Invalid(text.to_owned()));
        if ids().any(|id| !id.bytes().all(|byte| byte.is_ascii_alphanumeric())) {
            return invalid("Statement IDs (SID) must be alpha-numeric.");
        }
        match ids().collect::<BTreeSet<_>>().len() == ids().count() {
            true => Ok(()),
            false => invalid("Statement IDs (SID) in a single policy must be unique."),
        }
    }

    /// # Errors
    /// Where a condition is about something that is not `known`: it would be void.
    pub fn check_keys(&self, known: impl Fn(&str) -> bool) -> Result<(), PolicyError> {
        let mut keys = self.statements.iter().flat_map(|one| &one.conditions).map(|test| &test.key);
        match keys.find(|key| !known(key)) {
            Some(_) => Err(PolicyError::Invalid("Policy has an invalid condition key".to_owned())),
            None => Ok(()),
        }
    }

    /// What the policy says of a request; `None` where no statement applies. Denial is final, whatever comes after it.
    pub fn effect(&self, request: &impl Request) -> Option<Effect> {
        let mut allowed = None;
        for statement in &self.statements {
            match statement.effect {
                Effect::Allow if allowed.is_some() => {}
                Effect::Allow if statement.applies(request) => allowed = Some(Effect::Allow),
                Effect::Deny if statement.applies(request) => return Some(Effect::Deny),
                Effect::Allow | Effect::Deny => {}
            }
        }
        allowed
    }

    /// Describes the statement that denies a request.
    pub fn denying_statement(&self, request: &impl Request) -> Option<String> {
        let denies = |statement: &&Statement| statement.effect == Effect::Deny && statement.applies(request);
        self.statements.iter().find(denies).map(|statement| statement.describe(request))
    }

    /// Describes a statement that would allow a request but for a condition, and returns that condition's key.
    pub fn failed_condition(&self, request: &impl Request) -> Option<(String, &str)> {
        let allowing = self.statements.iter().filter(|statement| statement.effect == Effect::Allow);
        allowing.filter(|statement| statement.covers(request)).find_map(|statement| {
            let failed = statement.conditions.iter().find(|test| !test.holds(request))?;
            Some((statement.describe(request), failed.key.as_str()))
        })
    }

    /// Whether any statement about the caller and one of some actions is about a part of the resources whose names begin
    /// with `prefix`, or might be: then what is true of one of them is not known to be true of the others.
    pub fn tells_apart(&self, request: &impl Request, actions: &[&str], prefix: &str) -> bool {
        self.statements.iter().any(|statement| {
            let about =
                |pattern: &Pattern| actions.iter().any(|action| pattern.matches_ignoring_case(action));
            let of_caller = statement.is_about(request.caller());
            // All actions but some are most of them.
            let about = statement.actions.negated || statement.actions.items.iter().any(about);
            let of_objects = |test: &Test| test.key.starts_with("s3:existingobjecttag");
            let apart = statement.resources.items.iter().any(|pattern| pattern.tells_apart(prefix))
                || statement.conditions.iter().any(of_objects);
            of_caller && about && apart
        })
    }

    /// Whether any statement has a condition.
    pub fn has_conditions(&self) -> bool {
        self.statements.iter().any(|statement| !statement.conditions.is_empty())
    }

    /// Whether it allows something to everybody without a condition that pins down who that is ("The meaning of public",
    /// Amazon S3 user guide).
    pub fn is_public(&self) -> bool {
        self.statements.iter().any(|statement| {
            let anyone = statement
                .principals
                .as_ref()
                .is_some_and(|listed| listed.negated || listed.items.contains(&Principal::Anyone));
            statement.effect == Effect::Allow && anyone && !statement.conditions.iter().any(Test::pins_caller)
        })
    }
}

impl Statement {
    fn is_about(&self, caller: Caller<'_>) -> bool {
        self.principals.as_ref().is_none_or(|listed| listed.is_about(caller))
    }

    /// By its `Sid`, or else by a resource. Its position would mislead in a policy that was translated.
    fn describe(&self, request: &impl Request) -> String {
        let matching =
            self.resources.items.iter().find(|pattern| pattern.matches(request.resource(), request));
        match matching {
            _ if !self.id.is_empty() => format!("statement {}", self.id),
            Some(pattern) => format!("the statement on {}", pattern.text()),
            None => "a statement with NotResource".to_owned(),
        }
    }

    fn applies(&self, request: &impl Request) -> bool {
        self.covers(request) && self.conditions.iter().all(|test| test.holds(request))
    }

    /// Whether it applies, apart from its conditions.
    fn covers(&self, request: &impl Request) -> bool {
        let action = |pattern: &Pattern| pattern.matches_ignoring_case(request.action());
        let resource = |pattern: &Pattern| pattern.matches(request.resource(), request);
        self.actions.has(action) && self.resources.has(resource) && self.is_about(request.caller())
    }
}

#[cfg(test)]
mod tests;
