//! `mc admin user svcacct` and `mc admin accesskey`. A service account is an IAM user that is named like its access key.

use super::{
    Call, Outcome,
    error::Error,
    policies::{VERSION, document, list_or_null, malformed, normalized},
    records::{
        all, check_access_key, find, is_enabled, is_key_taken, listed, own_key, parse_status, path,
        policy_names, remove_users, save, save_user, service_of, set_secret, user, users,
    },
};
use holdfast_gateway_common::clock::rfc3339_s;
use holdfast_gateway_identity::{
    Records,
    change::Pair,
    iam::{Entity, Kind},
    minio::Service,
};
use holdfast_gateway_migrate::iam::entities::{
    FULL_ACCESS, Parent, make_service_account, new_entity, set_service_policy,
};
use holdfast_meta_raft_server::audit_log::add_detail;
use hyper::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// MinIO's limits.
const NAME_BYTES_MAX: usize = 32;
const DESCRIPTION_BYTES_MAX: usize = 256;

/// The fields of a creation, which an update spells with `new`. Empty fields of an update keep their values.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Fields {
    target_user: String,
    access_key: String,
    #[serde(alias = "newSecretKey")]
    secret_key: String,
    #[serde(alias = "newPolicy")]
    policy: Option<Value>,
    #[serde(alias = "newName")]
    name: String,
    #[serde(alias = "newDescription")]
    description: String,
    #[serde(alias = "newExpiration")]
    expiration: Option<String>,
    new_status: String,
}

impl Fields {
    /// MinIO removes the policy in each update that has none, even when it enables the account. Here the policy stays.
    fn apply(&self, service: &mut Service, now_ms: u64) -> Result<(), Error> {
        if self.name.len() > NAME_BYTES_MAX || self.description.len() > DESCRIPTION_BYTES_MAX {
            let text = format!(
                "a name can have {NAME_BYTES_MAX} bytes at most, and a description {DESCRIPTION_BYTES_MAX}"
            );
            return Err(Error::invalid(text));
        }
        if !self.name.is_empty() {
            service.name.clone_from(&self.name);
        }
        if !self.description.is_empty() {
            service.description.clone_from(&self.description);
        }
        if let Some(policy) = &self.policy {
            set_service_policy(service, &normalized(policy.clone())?).map_err(malformed)?;
            add_detail("own_policy", service.limit.is_some());
        }
        let Some(text) = &self.expiration else { return Ok(()) };
        let time = OffsetDateTime::parse(text, &Rfc3339)
            .map_err(|_| Error::invalid("the expiry must be a time in RFC 3339"))?;
        match u64::try_from(time.unix_timestamp()).map(|seconds| seconds * 1000) {
            // Go's unset time is in the year 1, and MinIO's "never" is the start of 1970.
            Err(_) => return Ok(()),
            Ok(0) => service.expires_ms = None,
            Ok(ms) if ms <= now_ms => return Err(Error::invalid("the expiry must be in the future")),
            Ok(ms) => service.expires_ms = Some(ms),
        }
        add_detail("expiry", text);
        Ok(())
    }
}

fn expiration(service: &Service) -> String {
    rfc3339_s(service.expires_ms.unwrap_or(0))
}

/// The user for whom a call creates a service account.
pub(super) fn target(call: &Call) -> Result<String, Error> {
    Ok(Some(call.json::<Fields>()?.target_user)
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| call.own_name().to_owned()))
}

pub(super) fn add(call: &Call, records: &mut Records) -> Outcome {
    let (given, random) = (call.json::<Fields>()?, Pair::random());
    let access = if given.access_key.is_empty() { &random.access } else { &given.access_key };
    let secret = if given.secret_key.is_empty() { &random.secret } else { &given.secret_key };
    let target = &target(call)?;
    check_access_key(access)?;
    add_detail("user", target);
    add_detail("accessKey", access);
    // A user can have the name of a replaced root key.
    let is_own = call.user.is_some() && target == call.own_name();
    let parent = if call.is_root(target) && !is_own { None } else { Some(user(records, target)?) };
    // A service account has MinIO's implied rights, and must not have more than its parent.
    if parent.as_ref().is_some_and(|parent| parent.minio.is_none()) {
        let text = format!(
            "{target} was not created by mc or migrate, so it cannot have service accounts: create an access key for it with the IAM API"
        );
        return Err(Error::refused("XMinioIAMServiceAccountNotAllowed", text));
    }
    let mut account = new_entity(Kind::User, access, call.now_ms);
    if records.contains_key(&path(Kind::User, access)) || is_key_taken(call, records, &account) {
        let text = format!("the access key {access} is already taken: choose another one");
        return Err(Error::refused("XMinioIAMServiceAccountNotAllowed", text));
    }
    let mut service = Service::default();
    given.apply(&mut service, call.now_ms)?;
    let credentials = json!({"accessKey": access, "secretKey": secret, "expiration": expiration(&service)});
    make_service_account(&mut account, parent.as_ref().map_or(Parent::Root(target), Parent::User), service);
    save(records, Kind::User, &account)?;
    set_secret(call, records, &account, secret)?;
    Ok(json!({ "credentials": credentials }))
}

fn named(call: &Call, records: &Records) -> Result<Entity, Error> {
    let access = call.required("accessKey")?;
    find(records, Kind::User, access).filter(|user| service_of(user).is_some()).ok_or_else(|| {
        let text = format!("The specified service account is not found: {access}");
        Error::new(StatusCode::NOT_FOUND, "XMinioInvalidIAMCredentials", text)
    })
}

pub(super) fn update(call: &Call, records: &mut Records) -> Outcome {
    let (given, mut account) = (call.json::<Fields>()?, named(call, records)?);
    if let Some(service) = account.minio.as_mut().and_then(|minio| minio.service.as_mut()) {
        given.apply(service, call.now_ms)?;
    }
    if !given.secret_key.is_empty() {
        if is_key_taken(call, records, &account) {
            return Err(Error::invalid(
                "this access key now belongs to another user: remove the service account",
            ));
        }
        add_detail("secret_changed", true);
        set_secret(call, records, &account, &given.secret_key)?;
    }
    if given.new_status.is_empty() {
        save(records, Kind::User, &account)?;
    } else {
        let enabled = parse_status(&given.new_status)?;
        add_detail("status", &given.new_status);
        save_user(call, records, account, enabled)?;
    }
    Ok(Value::Null)
}

pub(super) fn remove(call: &Call, records: &mut Records) -> Outcome {
    let account = named(call, records)?;
    remove_users(records, &[account])?;
    Ok(Value::Null)
}

fn is_of_root(account: &Entity) -> bool {
    service_of(account).is_some_and(|service| service.parent_id.is_none())
        && account.attached.contains(FULL_ACCESS)
}

/// `None` for a user. Root's service accounts are shown under the current root key, whichever key made them.
fn parent_name<'a>(call: &'a Call, account: &'a Entity) -> Option<&'a str> {
    let minio = account.minio.as_ref().filter(|minio| minio.service.is_some())?;
    Some(if is_of_root(account) { call.root.as_str() } else { minio.username.as_str() })
}

fn shown(call: &Call, records: &Records, account: &Entity) -> Value {
    let service = service_of(account).cloned().unwrap_or_default();
    // Signing out the parent deletes the key.
    let is_on = is_enabled(records, account) && own_key(records, account).is_some();
    let status = if is_on { "on" } else { "off" };
    json!({
        "accessKey": account.name,
        "parentUser": parent_name(call, account),
        "accountStatus": status,
        "impliedPolicy": service.limit.is_none(),
        "name": service.name,
        "description": service.description,
        "expiration": expiration(&service),
    })
}

/// The statements of the policies that are attached to the parent and its groups.
fn implied_policy(call: &Call, records: &Records, account: &Entity) -> Value {
    let parent = parent_name(call, account).and_then(|name| user(records, name).ok());
    let parent = parent.unwrap_or_else(|| account.clone());
    let groups: Vec<Entity> =
        all::<Entity>(records, "group").filter(|group| group.members.contains(&parent.name)).collect();
    let mut names: BTreeSet<&str> = groups.iter().chain([&parent]).flat_map(policy_names).collect();
    names.extend(is_of_root(account).then_some("readwrite"));
    let documents = names.into_iter().filter_map(|name| document(records, name));
    let statements: Vec<Value> =
        documents.flat_map(|policy| policy["Statement"].as_array().cloned().unwrap_or_default()).collect();
    json!({"Version": VERSION, "Statement": statements})
}

pub(super) fn info(call: &Call, records: &Records) -> Outcome {
    let account = named(call, records)?;
    let service = service_of(&account).cloned().unwrap_or_default();
    let mut info = shown(call, records, &account);
    info["expiration"] = json!(service.expires_ms.map(rfc3339_s));
    info["policy"] =
        service.original.unwrap_or_else(|| implied_policy(call, records, &account).to_string()).into();
    info["userType"] = "Service Account".into();
    info["userProvider"] = "builtin".into();
    Ok(info)
}

pub(super) fn list(call: &Call, records: &Records) -> Outcome {
    let parent = call.optional("user").unwrap_or(call.own_name());
    let accounts =
        all::<Entity>(records, "user").filter(|account| parent_name(call, account) == Some(parent));
    let accounts = listed(accounts.map(|account| shown(call, records, &account)))?;
    Ok(json!({ "accounts": accounts }))
}

/// The service accounts of the given users, of all users, or of the caller. STS sessions are not stored, so none is listed.
pub(super) fn list_by_user(call: &Call, records: &Records) -> Outcome {
    let (wants_all, kind) =
        (call.optional("all") == Some("true"), call.optional("listType").unwrap_or("all"));
    let mut given = call.values("users");
    if given.is_empty() {
        given.push(call.own_name());
    }
    given.retain(|name| call.is_root(name) || user(records, name).is_ok());
    let mut found: BTreeMap<String, Vec<Value>> =
        given.into_iter().map(|name| (name.to_owned(), Vec::new())).collect();
    if wants_all {
        found.extend(listed(users(records).map(|user| (user.name, Vec::new())))?);
    }
    if ["all", "svcacc-only"].contains(&kind) {
        let is_wanted = |account: &Entity| {
            parent_name(call, account).is_some_and(|name| wants_all || found.contains_key(name))
        };
        let accounts = listed(all::<Entity>(records, "user").filter(is_wanted))?;
        for account in accounts {
            let parent = parent_name(call, &account).unwrap_or_default().to_owned();
            found.entry(parent).or_default().push(shown(call, records, &account));
        }
    }
    found.retain(|_, accounts| !accounts.is_empty() || ["all", "users-only"].contains(&kind));
    let entry = |(name, accounts): (String, Vec<Value>)| {
        (name, json!({"serviceAccounts": list_or_null(accounts), "stsKeys": null}))
    };
    Ok(Value::Object(found.into_iter().map(entry).collect()))
}
