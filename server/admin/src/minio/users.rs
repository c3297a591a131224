//! `mc admin user`. A user's name is also its access key.

use super::{
    Call, Outcome,
    error::Error,
    records::{
        all, check_access_key, check_new, end_sessions, find, is_enabled, is_key_taken, listed, parse_status,
        policy_names, remove_users, save_user, service_of, set_secret, status, user, users,
    },
};
use holdfast_gateway_identity::{
    Records,
    iam::{Entity, Kind},
};
use holdfast_gateway_migrate::iam::entities::new_entity;
use hyper::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct NewUser {
    #[serde(default)]
    secret_key: String,
    status: String,
}

/// An existing user gets the new secret and status, and keeps its policies and groups.
pub(super) fn add(call: &Call, records: &mut Records) -> Outcome {
    let (name, given) = (call.required("accessKey")?, call.json::<NewUser>()?);
    check_access_key(name)?;
    let user = match find(records, Kind::User, name) {
        Some(user) => user,
        None => {
            check_new(records, Kind::User, name)?;
            new_entity(Kind::User, name, call.now_ms)
        }
    };
    if service_of(&user).is_some() || is_key_taken(call, records, &user) {
        let text = format!(
            "{name} is already the access key of root, a service account or another user: choose another name"
        );
        return Err(Error::new(StatusCode::FORBIDDEN, "XMinioInvalidIAMCredentials", text));
    }
    set_secret(call, records, &user, &given.secret_key)?;
    apply_status(call, records, user, &given.status)
}

fn service_accounts(records: &Records, parent: &Entity) -> Vec<Entity> {
    let is_child = |other: &Entity| {
        service_of(other).is_some_and(|service| service.parent_id.as_ref() == Some(&parent.id))
    };
    all::<Entity>(records, "user").filter(is_child).collect()
}

fn apply_status(call: &Call, records: &mut Records, user: Entity, status: &str) -> Outcome {
    let enabled = parse_status(status)?;
    if !enabled {
        for service in service_accounts(records, &user) {
            end_sessions(records, &service, call.now_ms);
        }
    }
    save_user(call, records, user, enabled)?;
    Ok(Value::Null)
}

pub(super) fn set_status(call: &Call, records: &mut Records) -> Outcome {
    let user = user(records, call.required("accessKey")?)?;
    apply_status(call, records, user, call.required("status")?)
}

pub(super) fn remove(call: &Call, records: &mut Records) -> Outcome {
    let user = user(records, call.required("accessKey")?)?;
    let mut removed = service_accounts(records, &user);
    removed.push(user);
    remove_users(records, &removed)?;
    Ok(Value::Null)
}

fn shown(records: &Records, user: &Entity, groups: &[Entity]) -> Value {
    let groups = groups.iter().filter(|group| group.members.contains(&user.name));
    let groups: Vec<&str> = groups.map(|group| group.name.as_str()).collect();
    json!({"policyName": policy_names(user).join(","), "status": status(is_enabled(records, user)), "memberOf": groups})
}

pub(super) fn info(call: &Call, records: &Records) -> Outcome {
    let groups: Vec<Entity> = all(records, "group").collect();
    Ok(shown(records, &user(records, call.required("accessKey")?)?, &groups))
}

pub(super) fn list(_: &Call, records: &Records) -> Outcome {
    let (users, groups) = (listed(users(records))?, listed(all::<Entity>(records, "group"))?);
    Ok(Value::Object(users.iter().map(|user| (user.name.clone(), shown(records, user, &groups))).collect()))
}
