//! The decision whether somebody may do something, of all that is known.

#[cfg(test)]
mod tests;

use super::{Grant, policy_request::PolicyRequest};
use crate::{
    Action, BucketView,
    acl::{ACL, Acl, Permission},
    settings::Ownership,
};
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::Who;
use holdfast_gateway_policy::Effect;
use holdfast_meta_raft_machine::records::Extra;

/// What a bucket's policy says of a request.
pub fn says(asked: &PolicyRequest<'_>, bucket: &BucketView) -> Option<Effect> {
    match &bucket.policy {
        Some(Ok(policy)) => policy.effect(asked),
        // What cannot be read may have meant to deny.
        Some(Err(())) => Some(Effect::Deny),
        None => None,
    }
}

/// The whole decision: a denial anywhere is final; within an account its owner may do everything; across accounts the
/// resource's side must allow it, and the caller's own policies too where there are any.
pub fn allowed(
    asked: &PolicyRequest<'_>,
    bucket: &BucketView,
    grant: Grant,
    object: Option<&Extra>,
    shared: bool,
) -> bool {
    let own = own_policies(asked);
    let restricted = asked.auth.is_restricted();
    let public = bucket.block.restrict_public_buckets && bucket.policy_is_public();
    let stranger = !bucket.is_own_account(&asked.auth.who);
    let policy = says(asked, bucket).filter(|effect| *effect == Effect::Deny || !(public && stranger));
    if own == Some(Effect::Deny) || policy == Some(Effect::Deny) {
        // The owner of a bucket can always mend its policy.
        let mends = [Action::GetBucketPolicy, Action::PutBucketPolicy, Action::DeleteBucketPolicy];
        let mender = match &asked.auth.who {
            // Root can delete the policy anyway, so it does not bind the operator's changes of settings.
            Who::Owner if asked.auth.peer() == Some(Peer::ADMIN_API) => return true,
            Who::Owner => true,
            Who::User(principal) => !stranger && principal.is_whole_account(),
            Who::Anonymous => false,
        };
        let free = !restricted || own == Some(Effect::Allow);
        return own != Some(Effect::Deny) && mender && free && mends.contains(&asked.action);
    }
    if matches!(asked.auth.who, Who::Owner) {
        return true;
    }
    // Objects belong to whoever wrote them, where the bucket does not say otherwise: reading and granting is theirs. Tags and
    // locks are the bucket's.
    let owners = [
        Action::GetObject,
        Action::GetObjectVersion,
        Action::GetObjectAttributes,
        Action::GetObjectVersionAttributes,
    ];
    let theirs = owners.contains(&asked.action) || asked.action.name().ends_with("Acl");
    let owner = match object {
        Some(extra) if theirs && bucket.ownership != Ownership::BucketOwnerEnforced => &extra.owner,
        _ => &bucket.config.owner,
    };
    if asked.auth.who.canonical() == Some(owner) || (!stranger && *owner == bucket.config.owner) {
        // What the policy allows the account, the account passes on by policies of its users and roles.
        let by_name = || !stranger && says(&asked.by_name(), bucket) == Some(Effect::Allow);
        // What everybody may, those in the account may too.
        let as_anybody = || granted(&Who::Anonymous, bucket, grant, object);
        return !restricted || own == Some(Effect::Allow) || by_name() || as_anybody();
    }
    // A bucket's policy allows nothing with what is not its owner's.
    let by_policy = policy == Some(Effect::Allow) && *owner == bucket.config.owner;
    let by_resource = shared || by_policy || granted(&asked.auth.who, bucket, grant, object);
    by_resource && (!restricted || own == Some(Effect::Allow))
}

pub fn own_policies(asked: &PolicyRequest<'_>) -> Option<Effect> {
    let Who::User(principal) = &asked.auth.who else { return None };
    if principal.minio_name.is_some() {
        super::minio::effect(principal, asked)
    } else {
        principal.effect(asked)
    }
}

fn granted(who: &Who, bucket: &BucketView, grant: Grant, object: Option<&Extra>) -> bool {
    if bucket.ownership == Ownership::BucketOwnerEnforced {
        return false;
    }
    let permission = match grant {
        Grant::None => return false,
        Grant::Read => Permission::Read,
        Grant::Write => Permission::Write,
        Grant::ReadAcp => Permission::ReadAcp,
        Grant::WriteAcp => Permission::WriteAcp,
    };
    let ignore = bucket.block.ignore_public_acls;
    match object {
        Some(extra) => Acl::kept(extra.documents.get(ACL), &extra.owner).allows(who, permission, ignore),
        None => bucket.acl.allows(who, permission, ignore),
    }
}
