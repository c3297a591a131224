//! `mc admin policy`.

use super::{
    Call, Outcome,
    error::Error,
    records::{all, check_new, group, listed, path, policy_name, policy_names, save, user, users, write},
};
use holdfast_gateway_common::clock::rfc3339_s;
use holdfast_gateway_identity::{
    OWNER_ACCOUNT, Records,
    iam::{Entity, Kind, Managed, arn},
};
use holdfast_gateway_migrate::iam::{
    entities::{managed_policy, original_document},
    translate,
};
use holdfast_meta_raft_server::audit_log::add_detail;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const VERSION: &str = "2012-10-17";

/// The S3 actions of MinIO's built-in policies. Each becomes a record when it is first attached. `rights` knows their
/// `admin:` actions.
const BUILT_IN: [(&str, &[&str]); 5] = [
    ("consoleAdmin", &["s3:*"]),
    ("diagnostics", &[]),
    ("readonly", &["s3:GetBucketLocation", "s3:GetObject"]),
    ("readwrite", &["s3:*"]),
    ("writeonly", &["s3:PutObject"]),
];

/// Beginnings of the actions that MinIO accepts and the S3 API ignores. Any other unknown action is a typing error.
const IGNORED_ACTIONS: [&str; 9] = [
    "admin:",
    "kms:",
    "sts:",
    "s3:DeleteBucketCors",
    "s3:ForceDeleteBucket",
    "s3:HeadBucket",
    "s3:Listen",
    "s3:PutObjectFanOut",
    "s3:ResetBucketReplicationState",
];

pub(super) fn malformed(message: String) -> Error {
    Error::refused("XMinioMalformedIAMPolicy", format!("the policy cannot be used: {message}"))
}

fn no_such_policy(name: &str) -> Error {
    Error::missing("XMinioAdminNoSuchPolicy", "policy", name)
}

fn into_list(value: &mut Value) {
    if !value.is_array() && !value.is_null() {
        *value = Value::Array(vec![value.take()]);
    }
}

fn check_action(action: &Value) -> Result<(), Error> {
    let probe = json!({"Statement": [{"Effect": "Allow", "Action": action, "Resource": "arn:aws:s3:::*"}]});
    let is_ignored =
        action.as_str().is_some_and(|name| IGNORED_ACTIONS.iter().any(|start| name.starts_with(start)));
    match is_ignored || translate(&probe).is_ok_and(|translated| translated.dropped.is_empty()) {
        true => Ok(()),
        false => Err(malformed(format!("it has the unknown action {action}"))),
    }
}

/// Puts single values into lists, as MinIO shows them. Refuses a mistyped action, which would drop a denial unnoticed.
pub(super) fn normalized(mut policy: Value) -> Result<Value, Error> {
    let Some(statements) = policy.get_mut("Statement") else {
        return match policy.as_object().is_some_and(|fields| fields.keys().all(|name| name == "Version")) {
            true => Ok(policy),
            false => Err(malformed("it has no field Statement".to_owned())),
        };
    };
    into_list(statements);
    for statement in statements.as_array_mut().into_iter().flatten() {
        for name in ["Action", "NotAction", "Resource", "NotResource"] {
            let Some(values) = statement.get_mut(name) else { continue };
            into_list(values);
            if name.ends_with("Action") {
                values.as_array().into_iter().flatten().try_for_each(check_action)?;
            }
        }
    }
    Ok(policy)
}

pub(crate) fn built_in(name: &str) -> Option<Value> {
    let (_, actions) = BUILT_IN.into_iter().find(|(other, _)| *other == name)?;
    let statement = json!({"Effect": "Allow", "Action": actions, "Resource": ["arn:aws:s3:::*"]});
    Some(json!({"Version": VERSION, "Statement": Vec::from_iter((!actions.is_empty()).then_some(statement))}))
}

fn stored(records: &Records, name: &str) -> Option<Managed> {
    records.parse::<Managed>(&path("policy", name)).filter(|policy| policy.name == name)
}

fn arn_of(policy: &Managed) -> String {
    arn(OWNER_ACCOUNT, "policy", &policy.path, &policy.name)
}

fn shown(policy: &Managed) -> Value {
    serde_json::from_str(original_document(policy)).unwrap_or_default()
}

/// A policy as it was given.
pub(super) fn document(records: &Records, name: &str) -> Option<Value> {
    stored(records, name).map(|policy| shown(&policy)).or_else(|| built_in(name))
}

fn store(call: &Call, records: &mut Records, name: &str, policy: &Value) -> Result<Managed, Error> {
    let old = stored(records, name);
    if old.is_none() {
        check_new(records, "policy", name)?;
    }
    let (managed, dropped) = managed_policy(name, policy, old, call.now_ms).map_err(malformed)?;
    if !dropped.is_empty() {
        add_detail("ignored_actions", dropped.join(","));
    }
    write(records, path("policy", name), &managed)?;
    Ok(managed)
}

pub(super) fn create(call: &Call, records: &mut Records) -> Outcome {
    let policy = normalized(call.json()?)?;
    if policy["Version"] != VERSION {
        return Err(Error::refused(
            "MalformedPolicy",
            format!("the policy must have \"Version\": \"{VERSION}\""),
        ));
    }
    if policy["Statement"].as_array().is_none_or(Vec::is_empty) {
        return Err(Error::invalid("the policy must have a statement"));
    }
    store(call, records, call.required("name")?, &policy)?;
    Ok(Value::Null)
}

/// Removing a missing policy succeeds, as in MinIO.
pub(super) fn remove(call: &Call, records: &mut Records) -> Outcome {
    let name = call.required("name")?;
    if built_in(name).is_some() {
        // MinIO answers with this code.
        return Err(Error::refused("InternalError", format!("the built-in policy {name} cannot be removed")));
    }
    let Some(arn) = stored(records, name).as_ref().map(arn_of) else { return Ok(Value::Null) };
    for kind in ["user", "group", "role"] {
        let uses_it =
            |entity: &Entity| entity.attached.contains(&arn) || entity.boundary.as_ref() == Some(&arn);
        let found = all::<Entity>(records, kind).find(uses_it);
        if let Some(entity) = found {
            let text =
                format!("the policy {name} is in use: detach it from the {kind} {} first", entity.name);
            return Err(Error::refused("XMinioIAMPolicyInUse", text));
        }
    }
    records.remove(&path("policy", name));
    Ok(Value::Null)
}

pub(super) fn list(_: &Call, records: &Records) -> Outcome {
    let mut policies: Map<String, Value> =
        BUILT_IN.into_iter().filter_map(|(name, _)| Some((name.to_owned(), built_in(name)?))).collect();
    for policy in listed(all::<Managed>(records, "policy"))? {
        policies.insert(policy.name.clone(), shown(&policy));
    }
    Ok(Value::Object(policies))
}

pub(super) fn info(call: &Call, records: &Records) -> Outcome {
    let name = call.required("name")?;
    let policy = document(records, name).ok_or_else(|| no_such_policy(name))?;
    if call.optional("v") != Some("2") {
        return Ok(policy);
    }
    let mut info = json!({"PolicyName": name, "Policy": policy});
    if let Some(stored) = stored(records, name) {
        info["CreateDate"] = rfc3339_s(stored.created_ms).into();
        info["UpdateDate"] = rfc3339_s(stored.updated_ms).into();
    }
    Ok(info)
}

/// The ARN of a policy that is about to be attached.
fn attachable(call: &Call, records: &mut Records, name: &str) -> Result<String, Error> {
    if let Some(policy) = stored(records, name) {
        return Ok(arn_of(&policy));
    }
    let policy = built_in(name).ok_or_else(|| no_such_policy(name))?;
    Ok(arn_of(&store(call, records, name, &policy)?))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Association {
    policies: Vec<String>,
    user: String,
    group: String,
}

/// The policies of a request, and the user or group that it names.
fn association(call: &Call, records: &Records) -> Result<(Vec<String>, Kind, Entity), Error> {
    let given: Association = call.json()?;
    let (kind, entity) = match (given.user.as_str(), given.group.as_str()) {
        (name, "") => (Kind::User, user(records, name)?),
        ("", name) => (Kind::Group, group(records, name)?),
        _ => return Err(Error::invalid("name either a user or a group")),
    };
    add_detail("policies", given.policies.join(","));
    add_detail(&kind.to_string(), &entity.name);
    Ok((given.policies, kind, entity))
}

/// `mc` treats the error for no change as a success.
fn changed(field: &str, names: &[String]) -> Outcome {
    match names.is_empty() {
        true => Err(Error::refused(
            "XMinioAdminPolicyChangeAlreadyApplied",
            "the policy change is already in effect",
        )),
        false => Ok(json!({ field: names })),
    }
}

pub(super) fn attach(call: &Call, records: &mut Records) -> Outcome {
    let (names, kind, mut entity) = association(call, records)?;
    let mut attached = Vec::new();
    for name in names {
        if entity.attached.insert(attachable(call, records, &name)?) {
            attached.push(name);
        }
    }
    save(records, kind, &entity)?;
    changed("policiesAttached", &attached)
}

pub(super) fn detach(call: &Call, records: &mut Records) -> Outcome {
    let (mut names, kind, mut entity) = association(call, records)?;
    names.retain(|name| policy_names(&entity).contains(&name.as_str()));
    entity.attached.retain(|arn| names.iter().all(|name| name != policy_name(arn)));
    save(records, kind, &entity)?;
    changed("policiesDetached", &names)
}

/// `mc admin policy set` of older clients.
pub(super) fn replace(call: &Call, records: &mut Records) -> Outcome {
    let name = call.required("userOrGroup")?;
    let (kind, mut entity) = match call.optional("isGroup") == Some("true") {
        true => (Kind::Group, group(records, name)?),
        false => (Kind::User, user(records, name)?),
    };
    entity.attached.clear();
    let names = call.optional("policyName").unwrap_or_default().split(',');
    for name in names.map(str::trim).filter(|name| !name.is_empty()) {
        entity.attached.insert(attachable(call, records, name)?);
    }
    save(records, kind, &entity)?;
    Ok(Value::Null)
}

/// Go's clients print an empty list differently from a missing one.
pub(super) fn list_or_null<T: Into<Value>>(items: Vec<T>) -> Value {
    if items.is_empty() { Value::Null } else { items.into() }
}

fn group_mappings<'a>(groups: impl Iterator<Item = &'a Entity>) -> Vec<Value> {
    let groups = groups.filter(|group| !group.attached.is_empty());
    groups.map(|group| json!({"group": group.name, "policies": policy_names(group)})).collect()
}

/// The policies of the given users and groups, and the holders of the given policies. Without any, the holders of all.
pub(super) fn entities(call: &Call, records: &Records) -> Outcome {
    let [of_users, of_groups, of_policies] =
        ["user", "group", "policy"].map(|name| BTreeSet::from_iter(call.values(name)));
    let groups = listed(all::<Entity>(records, "group"))?;
    let mut user_mappings = Vec::new();
    for user in of_users.iter().filter_map(|name| user(records, name).ok()) {
        let member_of = group_mappings(groups.iter().filter(|group| group.members.contains(&user.name)));
        if !user.attached.is_empty() || !member_of.is_empty() {
            let policies = list_or_null(policy_names(&user));
            user_mappings
                .push(json!({"user": user.name, "policies": policies, "memberOfMappings": member_of}));
        }
    }
    let wants_all = of_users.is_empty() && of_groups.is_empty() && of_policies.is_empty();
    let is_wanted = |name: &str| wants_all || of_policies.contains(name);
    let holding = listed(users(records).filter(|user| policy_names(user).into_iter().any(is_wanted)))?;
    let mut holders: BTreeMap<&str, [Vec<&str>; 2]> = BTreeMap::new();
    for (place, entities) in [&holding, &groups].into_iter().enumerate() {
        for entity in entities {
            for name in policy_names(entity).into_iter().filter(|name| is_wanted(name)) {
                holders.entry(name).or_default()[place].push(&entity.name);
            }
        }
    }
    let policy_mappings: Vec<Value> = holders
        .into_iter()
        .map(|(name, [users, groups])| json!({"policy": name, "users": list_or_null(users), "groups": list_or_null(groups)}))
        .collect();
    let group_mappings =
        group_mappings(groups.iter().filter(|group| of_groups.contains(group.name.as_str())));
    Ok(json!({
        "timestamp": rfc3339_s(call.now_ms),
        "userMappings": user_mappings,
        "groupMappings": group_mappings,
        "policyMappings": policy_mappings,
    }))
}
