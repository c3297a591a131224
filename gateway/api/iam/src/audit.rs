//! How IAM and STS requests appear in the audit log.

use crate::actions::Params;
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::{PrincipalKind, Who};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::audit_log::Action;

/// The parameters that are recorded. Others can be secrets, such as tokens, or large documents.
const RECORDED: [&str; 16] = [
    "UserName",
    "NewUserName",
    "GroupName",
    "NewGroupName",
    "RoleName",
    "RoleArn",
    "RoleSessionName",
    "PolicyName",
    "PolicyArn",
    "VersionId",
    "PermissionsBoundary",
    "AccessKeyId",
    "Status",
    "OpenIDConnectProviderArn",
    "Url",
    "DurationSeconds",
];

/// Whether an action neither changes anything nor issues credentials.
pub fn is_read_only(action: &str) -> bool {
    action != "GetSessionToken" && ["Get", "List"].iter().any(|verb| action.starts_with(verb))
}

/// The description of a request to `service`, which is `iam` or `sts`.
pub fn describe(who: &Who, peer: Peer, service: &str, params: &Params) -> Action {
    let (class, actor) = match who {
        Who::Owner => (AuditClass::Admin, "root".to_owned()),
        Who::Anonymous => (AuditClass::Anonymous, "anonymous".to_owned()),
        Who::User(user) if user.kind == PrincipalKind::Account => {
            (AuditClass::User, format!("user:{}", user.name))
        }
        Who::User(user) => (AuditClass::User, user.arn.clone()),
    };
    describe_as(class, &actor, peer, service, params)
}

pub fn describe_as(class: AuditClass, actor: &str, peer: Peer, service: &str, params: &Params) -> Action {
    let name = format!("{service}.{}", params.get("Action").map_or("", String::as_str));
    let action = Action::new(class, actor, peer.address.ip().to_canonical(), name);
    let given = RECORDED.into_iter().filter_map(|name| Some((name, params.get(name)?)));
    given.fold(action, |action, (name, value)| action.with(name, value))
}
