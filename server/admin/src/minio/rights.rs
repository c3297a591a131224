//! The admin calls that a user may make: those that its policies allow with `admin:` actions, and those about its own keys.

use super::{
    Call,
    error::Error,
    policies::{built_in, document},
    records::{all, find, is_enabled, own_key, policy_names, service_of},
};
use holdfast_gateway_identity::{
    Records,
    iam::{Entity, Kind},
};
use holdfast_gateway_policy::covers_action;
use hyper::StatusCode;
use serde_json::{Value, json};

/// The access keys that a user can make for itself. All of an account's records share one size limit.
const OWN_KEYS_MAX: usize = 100;

/// The action that MinIO checks for a call.
fn action_of(call: &Call) -> &'static str {
    let enables = call.optional("status").is_some_and(|status| ["enabled", "on"].contains(&status));
    match call.name.as_str() {
        "info" => "admin:ServerInfo",
        "datausageinfo" => "admin:DataUsageInfo",
        "trace" => "admin:ServerTrace",
        "get-bucket-quota" => "admin:GetBucketQuota",
        "set-bucket-quota" => "admin:SetBucketQuota",
        "add-user" => "admin:CreateUser",
        "remove-user" => "admin:DeleteUser",
        "set-user-status" if enables => "admin:EnableUser",
        "set-user-status" => "admin:DisableUser",
        "list-users" => "admin:ListUsers",
        "user-info" => "admin:GetUser",
        "update-group-members" if call.json::<Value>().is_ok_and(|body| body["isRemove"] == true) => {
            "admin:RemoveUserFromGroup"
        }
        "update-group-members" => "admin:AddUserToGroup",
        "set-group-status" if enables => "admin:EnableGroup",
        "set-group-status" => "admin:DisableGroup",
        "groups" => "admin:ListGroups",
        "group" => "admin:GetGroup",
        "add-canned-policy" => "admin:CreatePolicy",
        "remove-canned-policy" => "admin:DeletePolicy",
        "list-canned-policies" | "idp/builtin/policy-entities" => "admin:ListUserPolicies",
        "info-canned-policy" => "admin:GetPolicy",
        "idp/builtin/policy/attach" | "idp/builtin/policy/detach" => "admin:UpdatePolicyAssociation",
        "set-user-or-group-policy" => "admin:AttachUserOrGroupPolicy",
        "add-service-account" => "admin:CreateServiceAccount",
        "update-service-account" => "admin:UpdateServiceAccount",
        "delete-service-account" => "admin:RemoveServiceAccount",
        "list-service-accounts" | "list-access-keys-bulk" | "info-service-account" | "info-access-key" => {
            "admin:ListServiceAccounts"
        }
        _ => "admin:*",
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    None,
    Allow,
    Deny,
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// Only an `admin:` action without a condition allows a call. A `Deny` counts whatever its conditions are.
fn effect(policy: &Value, action: &str) -> Effect {
    let covers = |pattern: &&str| covers_action(pattern, action);
    let of_statement = |statement: &Value| {
        let patterns = |field: &str| {
            items(&statement[field]).iter().filter_map(Value::as_str).filter(covers).collect::<Vec<_>>()
        };
        let is_unconditional = statement["Condition"].as_object().is_none_or(serde_json::Map::is_empty);
        match statement["Effect"].as_str() {
            Some("Allow")
                if is_unconditional && patterns("Action").iter().any(|name| name.starts_with("admin:")) =>
            {
                Effect::Allow
            }
            Some("Deny") if !patterns("Action").is_empty() => Effect::Deny,
            Some("Deny") if !statement["NotAction"].is_null() && patterns("NotAction").is_empty() => {
                Effect::Deny
            }
            _ => Effect::None,
        }
    };
    items(&policy["Statement"]).iter().map(of_statement).max().unwrap_or(Effect::None)
}

/// The records of the built-in policies have only their S3 actions.
fn attached(records: &Records, name: &str) -> Option<Value> {
    let policy = document(records, name)?;
    let actions = match name {
        _ if built_in(name).as_ref() != Some(&policy) => return Some(policy),
        "consoleAdmin" => json!(["admin:*"]),
        "diagnostics" => json!(["admin:ServerInfo", "admin:ServerTrace"]),
        _ => return Some(policy),
    };
    Some(json!({"Statement": {"Effect": "Allow", "Action": actions}}))
}

fn effect_for(records: &Records, user: &Entity, action: &str) -> Effect {
    let groups: Vec<Entity> =
        all::<Entity>(records, "group").filter(|group| group.members.contains(&user.name)).collect();
    let policies = groups.iter().chain([user]).flat_map(|holder| {
        let inline = holder.policies.values().filter_map(|text| serde_json::from_str::<Value>(text).ok());
        inline.chain(policy_names(holder).into_iter().filter_map(|name| attached(records, name)))
    });
    policies.map(|policy| effect(&policy, action)).max().unwrap_or(Effect::None)
}

/// Whether a call is about `user` itself, or about its own service accounts.
fn is_about_itself(call: &Call, records: &Records, user: &Entity) -> bool {
    let is_own = |account: &Entity| {
        service_of(account).is_some_and(|service| service.parent_id.as_ref() == Some(&user.id))
    };
    let only_itself = |name: &str| call.values(name).iter().all(|name| *name == user.name);
    match call.name.as_str() {
        "user-info" => only_itself("accessKey"),
        "add-service-account" => {
            super::service_accounts::target(call).is_ok_and(|target| target == user.name)
                && all::<Entity>(records, "user").filter(is_own).count() < OWN_KEYS_MAX
        }
        "list-service-accounts" => only_itself("user"),
        "list-access-keys-bulk" => only_itself("users") && call.optional("all") != Some("true"),
        "update-service-account" | "delete-service-account" | "info-service-account" | "info-access-key" => {
            call.optional("accessKey")
                .and_then(|name| find(records, Kind::User, name))
                .is_some_and(|account| is_own(&account))
        }
        _ => false,
    }
}

/// Authorizes a call on `records`. The root key may make all.
pub(super) fn check(call: &Call, records: &Records) -> Result<(), Error> {
    let Some(caller) = &call.user else { return Ok(()) };
    let action = action_of(call);
    let is_allowed = || {
        let holder = find(records, Kind::User, &caller.access_key)
            .filter(|user| is_enabled(records, user) && user.boundary.is_none())?;
        own_key(records, &holder).filter(|key| key.secret == caller.secret)?;
        let minio = holder.minio.as_ref()?;
        let Some(service) = &minio.service else {
            let effect = effect_for(records, &holder, action);
            return Some(
                effect == Effect::Allow
                    || (effect == Effect::None && is_about_itself(call, records, &holder)),
            );
        };
        // A service account cannot manage keys without an admin policy: it could make one without its own limits.
        let (name, id) = minio.parent()?;
        let parent = find(records, Kind::User, name)
            .filter(|user| user.id == id && is_enabled(records, user) && user.boundary.is_none())?;
        let limit = service
            .original
            .as_ref()
            .map(|text| effect(&serde_json::from_str(text).unwrap_or_default(), action));
        Some(
            effect_for(records, &parent, action) == Effect::Allow
                && effect_for(records, &holder, action) != Effect::Deny
                && limit.map_or(service.limit.is_none(), |limit| limit == Effect::Allow)
                && service.expires_ms.is_none_or(|expires_ms| call.now_ms < expires_ms),
        )
    };
    if is_allowed() == Some(true) {
        return Ok(());
    }
    if call.name == "list-access-keys-bulk" && call.optional("all") == Some("true") {
        // After exactly this text, mc asks for the user's own keys.
        return Err(Error::new(StatusCode::FORBIDDEN, "AccessDenied", "Access Denied.".to_owned()));
    }
    let text = format!(
        "Access Denied: this call needs the root key or a policy that allows {action}. Without one, a user can manage up to {OWN_KEYS_MAX} keys of its own"
    );
    Err(Error::new(StatusCode::FORBIDDEN, "AccessDenied", text))
}
