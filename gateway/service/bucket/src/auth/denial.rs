//! Finds the rule that decided a refusal, for the request's record and for the caller's error message.

use super::{decision::says, minio, policy_request::PolicyRequest};
use crate::BucketView;
use holdfast_gateway_common::facts::Denial;
use holdfast_gateway_identity::{Principal, PrincipalKind, Read, Who};
use holdfast_gateway_policy::{Effect, Request};
use std::borrow::Cow;

/// The causes that AWS tells a caller in the resource's own account.
#[derive(Clone, Copy)]
pub(super) enum Cause {
    IdentityDeny,
    ResourceDeny,
    NoIdentityAllow,
    NoResourceAllow,
    /// A permissions boundary, a session policy or a service account's own policy.
    Limit,
}

type Reason = (Cause, Cow<'static, str>);

fn explicit_deny(read: &Read, asked: &PolicyRequest<'_>) -> Option<String> {
    match &read.policy {
        Some(policy) => {
            policy.denying_statement(asked).map(|statement| format!("Deny in {}: {statement}", read.name))
        }
        None => Some(format!("{} is missing or damaged, so it denies everything", read.name)),
    }
}

/// `None` if one of the policies allows the request.
fn missing_allow(policies: &[Read], asked: &PolicyRequest<'_>) -> Option<String> {
    if policies.iter().any(|read| read.effect(asked) == Some(Effect::Allow)) {
        return None;
    }
    let condition = policies.iter().find_map(|read| {
        let (statement, key) = read.policy.as_ref()?.failed_condition(asked)?;
        Some(format!("the condition on {key} does not hold in {}: {statement}", read.name))
    });
    let names = || policies.iter().map(|read| &*read.name).collect::<Vec<_>>().join(", ");
    Some(condition.unwrap_or_else(|| match policies {
        [] => "the caller has no policy".to_owned(),
        _ => format!("no Allow in {}", names()),
    }))
}

fn by_identity(
    principal: &Principal,
    asked: &PolicyRequest<'_>,
    by_bucket: Option<Effect>,
) -> Option<Reason> {
    let mut all = principal.policies.iter().chain(principal.limits.iter().flatten());
    if let Some(rule) = all.find_map(|read| explicit_deny(read, asked)) {
        return Some((Cause::IdentityDeny, rule.into()));
    }
    if by_bucket == Some(Effect::Deny) {
        return None;
    }
    let needs_allow = principal.kind != PrincipalKind::Account || !principal.policies.is_empty();
    let own = needs_allow.then(|| missing_allow(&principal.policies, asked)).flatten();
    let own = own.map(|rule| (Cause::NoIdentityAllow, rule.into()));
    let limit = principal.limits.iter().find_map(|limit| missing_allow(limit, asked));
    let limit = limit.map(|rule| (Cause::Limit, rule.into()));
    // An Allow in the bucket's policy can replace the caller's own, but it does not lift a limit.
    if by_bucket.is_some() { limit.or(own) } else { own.or(limit) }
}

fn by_resource(asked: &PolicyRequest<'_>, bucket: &BucketView, effect: Option<Effect>) -> Reason {
    let policy = bucket.policy.as_ref().and_then(|policy| policy.as_ref().ok());
    let rule = match effect {
        Some(Effect::Deny) => {
            let statement = policy.and_then(|policy| policy.denying_statement(asked));
            let damaged = || "the bucket policy is damaged, so it denies everything".to_owned();
            let rule =
                statement.map_or_else(damaged, |statement| format!("Deny in the bucket policy: {statement}"));
            return (Cause::ResourceDeny, rule.into());
        }
        _ if asked.auth.is_guest() => "the caller is a guest, and no share allows it".into(),
        Some(Effect::Allow) if bucket.block.restrict_public_buckets && bucket.policy_is_public() => {
            "the bucket's public access block restricts its public policy".into()
        }
        Some(Effect::Allow) => {
            "the object belongs to another account than the bucket, and its ACL does not allow it".into()
        }
        None => match policy.and_then(|policy| policy.failed_condition(asked)) {
            Some((statement, key)) => {
                format!("the condition on {key} does not hold in the bucket policy: {statement}").into()
            }
            None => "no bucket policy, ACL, share or team role allows it".into(),
        },
    };
    (Cause::NoResourceAllow, rule)
}

/// Explains a request that was refused. `bucket` is `None` for a resource that is no existing bucket.
pub(super) fn explain(asked: &PolicyRequest<'_>, bucket: Option<&BucketView>) -> Denial {
    let by_bucket = bucket.and_then(|bucket| says(asked, bucket));
    if let Who::User(principal) = &asked.auth.who {
        let also = principal.minio_name.as_ref().and_then(|_| minio::also_needs(asked.action));
        for action in [asked.action].into_iter().chain(also) {
            let asked = asked.with_action(action);
            if let Some(reason) = by_identity(principal, &asked, by_bucket) {
                return denial(&asked, bucket, reason);
            }
        }
    }
    let of_guest = || (Cause::NoIdentityAllow, "a guest cannot create buckets".into());
    denial(asked, bucket, bucket.map_or_else(of_guest, |bucket| by_resource(asked, bucket, by_bucket)))
}

pub(super) fn denial(
    asked: &PolicyRequest<'_>,
    bucket: Option<&BucketView>,
    (cause, rule): Reason,
) -> Denial {
    let (who, action, resource) = (&asked.auth.who, asked.action.name(), asked.resource());
    let arn = who.arn().filter(|_| bucket.is_none_or(|bucket| bucket.is_own_account(who)));
    let message = arn.map(|arn| {
        let lacking = |kind: &str| format!("because no {kind} allows the {action} action");
        let because = match cause {
            Cause::IdentityDeny => "with an explicit deny in an identity-based policy".to_owned(),
            Cause::ResourceDeny => "with an explicit deny in a resource-based policy".to_owned(),
            Cause::NoIdentityAllow => lacking("identity-based policy"),
            Cause::NoResourceAllow => lacking("resource-based policy"),
            Cause::Limit => lacking("permissions boundary or session policy"),
        };
        format!("User: {arn} is not authorized to perform: {action} on resource: \"{resource}\" {because}")
    });
    Denial { action, resource: resource.to_owned(), rule, message }
}
