//! `mc admin group`.

use super::{
    Call, Outcome,
    error::Error,
    records::{all, check_new, find, group, listed, parse_status, path, policy_names, save, status, user},
};
use holdfast_gateway_identity::{
    Records,
    iam::{Entity, Kind},
};
use holdfast_gateway_migrate::iam::entities::{is_group_disabled, new_entity, set_group_disabled};
use holdfast_meta_raft_server::audit_log::add_detail;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Update {
    group: String,
    members: Option<Vec<String>>,
    group_status: String,
    is_remove: bool,
}

/// Adds members, which creates the group, or removes them. Removing no members removes the group.
pub(super) fn update(call: &Call, records: &mut Records) -> Outcome {
    let Update { group: name, members, group_status, is_remove } = call.json()?;
    let members = members.unwrap_or_default();
    add_detail(if is_remove { "remove" } else { "add" }, members.join(","));
    add_detail("group", &name);
    for member in &members {
        user(records, member)?;
    }
    if !is_remove && find(records, Kind::Group, &name).is_none() {
        check_new(records, Kind::Group, &name)?;
        let mut new = new_entity(Kind::Group, &name, call.now_ms);
        set_group_disabled(&mut new, group_status == "disabled");
        save(records, Kind::Group, &new)?;
    }
    let mut group = group(records, &name)?;
    if is_remove && members.is_empty() {
        if !group.members.is_empty() {
            let text = format!("the group {name} is not empty: remove its members first");
            return Err(Error::refused("XMinioAdminGroupNotEmpty", text));
        }
        records.remove(&path(Kind::Group, &name));
        return Ok(Value::Null);
    }
    match is_remove {
        true => group.members.retain(|member| !members.contains(member)),
        false => group.members.extend(members),
    }
    save(records, Kind::Group, &group)?;
    Ok(Value::Null)
}

pub(super) fn set_status(call: &Call, records: &mut Records) -> Outcome {
    let mut group = group(records, call.required("group")?)?;
    set_group_disabled(&mut group, !parse_status(call.required("status")?)?);
    save(records, Kind::Group, &group)?;
    Ok(Value::Null)
}

pub(super) fn info(call: &Call, records: &Records) -> Outcome {
    let group = group(records, call.required("group")?)?;
    let enabled = !is_group_disabled(&group);
    // MinIO shows only the policies that are in effect.
    let policy = if enabled { policy_names(&group).join(",") } else { String::new() };
    Ok(json!({"name": group.name, "status": status(enabled), "members": group.members, "policy": policy}))
}

pub(super) fn list(_: &Call, records: &Records) -> Outcome {
    Ok(listed(all::<Entity>(records, "group").map(|group| group.name))?.into())
}
