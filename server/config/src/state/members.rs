//! The groups of a state file, and the IAM users, groups and policies of the root account.

use super::{File, State, from_str, identity_name};
use crate::flags::{Quota, quota};
use holdfast_gateway_identity::change::check_policy;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

pub struct Group {
    /// All members, except those that a sign-on provider adds.
    pub members: Option<BTreeSet<String>>,
    pub quota: Option<Quota>,
}

/// Records of the root account, by name.
#[derive(Default)]
pub struct Iam {
    pub policies: BTreeMap<String, String>,
    pub users: BTreeMap<String, IamUser>,
    pub groups: BTreeMap<String, IamGroup>,
}

pub struct IamUser {
    pub policies: Option<BTreeSet<String>>,
    pub disabled: Option<bool>,
}

pub struct IamGroup {
    pub policies: Option<BTreeSet<String>>,
    pub members: Option<BTreeSet<String>>,
}

fn names(table: &mut File<'_>, key: &'static str) -> Option<BTreeSet<String>> {
    table.list(key, from_str).map(BTreeSet::from_iter)
}

pub(super) fn read(file: &mut File<'_>, dir: &Path, state: &mut State) {
    file.tables("group", |table| {
        let name = table.name_in("name", identity_name, &state.groups);
        let group = Group { members: names(table, "members"), quota: table.size("quota", quota) };
        state.groups.extend(name.zip(Some(group)));
    });
    file.tables("iam_policy", |table| {
        let name = table.name_in("name", iam_name, &state.iam.policies);
        let document = table.document(["document", "document_file"], dir, |text| {
            check_policy(text).map_err(|error| error.to_string())
        });
        if !table.has("document_file") {
            table.require(&["document"]);
        }
        state.iam.policies.extend(name.zip(document));
    });
    file.tables("iam_user", |table| {
        let name = table.name_in("name", iam_name, &state.iam.users);
        let user = IamUser { policies: names(table, "policies"), disabled: table.boolean("disabled") };
        state.iam.users.extend(name.zip(Some(user)));
    });
    file.tables("iam_group", |table| {
        let name = table.name_in("name", iam_name, &state.iam.groups);
        let group = IamGroup { policies: names(table, "policies"), members: names(table, "members") };
        state.iam.groups.extend(name.zip(Some(group)));
    });
}

/// As in AWS, where the names of groups and policies have up to 128 characters.
fn iam_name(name: &str) -> Result<(), String> {
    let known = |byte: u8| byte.is_ascii_alphanumeric() || b"+=,.@_-".contains(&byte);
    match (1..=128).contains(&name.len()) && name.bytes().all(known) {
        true => Ok(()),
        false => Err("an IAM name must have 1 to 128 letters, digits or characters from +=,.@_-".to_owned()),
    }
}

pub(super) fn validate(state: &State) -> Result<(), String> {
    for name in state.groups.keys() {
        identity_name(name).map_err(|error| format!("group {name}: {error}"))?;
    }
    let Iam { policies, users, groups } = &state.iam;
    for name in policies.keys().chain(users.keys()).chain(groups.keys()) {
        iam_name(name).map_err(|error| format!("{name}: {error}"))?;
    }
    for (name, document) in policies {
        check_policy(document).map_err(|error| format!("IAM policy {name}: {error}"))?;
    }
    Ok(())
}
