//! MinIO's reading of identity policies, for the users that came from it or were created with `mc admin`.

use super::{Action, policy_request::PolicyRequest};
use holdfast_gateway_identity::Principal;
use holdfast_gateway_policy::Effect;

/// Each action, and the one that MinIO checks for the same request. Both must be allowed. The translation of a policy
/// adds the first where the second implies it.
const ALSO_NEEDS: [(Action, Action); 10] = [
    (Action::GetObjectVersion, Action::GetObject),
    (Action::DeleteObjectVersion, Action::DeleteObject),
    (Action::GetObjectVersionTagging, Action::GetObjectTagging),
    (Action::PutObjectVersionTagging, Action::PutObjectTagging),
    (Action::DeleteObjectVersionTagging, Action::DeleteObjectTagging),
    (Action::GetObjectAttributes, Action::GetObject),
    (Action::GetObjectVersionAttributes, Action::GetObject),
    // In MinIO, only the bucket policy can make a bucket public.
    (Action::PutBucketAcl, Action::PutBucketPolicy),
    (Action::PutBucketPublicAccessBlock, Action::PutBucketPolicy),
    (Action::PutBucketOwnershipControls, Action::PutBucketPolicy),
];

pub(super) fn effect(principal: &Principal, asked: &PolicyRequest<'_>) -> Option<Effect> {
    let own = principal.effect(asked);
    let of = |action| principal.effect(&asked.with_action(action));
    if own != Some(Effect::Allow) {
        let is_implied =
            asked.action == Action::ListBucketVersions && of(Action::ListBucket) == Some(Effect::Allow);
        return if is_implied { Some(Effect::Allow) } else { own };
    }
    also_needs(asked.action).map_or(own, of)
}

pub(super) fn also_needs(action: Action) -> Option<Action> {
    ALSO_NEEDS.iter().find(|(listed, _)| *listed == action).map(|(_, other)| *other)
}
