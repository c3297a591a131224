//! The users and groups that a provider has provisioned through SCIM.
//!
//! A SCIM user is a record of its own that points to a user of the OpenID Connect provider, never to a local user. A SCIM
//! group is a provider's group: it gives something only through a mapping.
//!
//! | Record | Value |
//! |---|---|
//! | `scim/user/ID`, `scim/group/ID` | The resource |
//! | `scim/name/HASH`, `scim/external/HASH`, `scim/of/USER` | The ID of a SCIM user, by `userName`, `externalId` and user |
//! | `scim/external/HASH/ID` | The ID of a further SCIM user with the same `externalId` |
//! | `scim/deleted/HASH` | The user of a SCIM user that was deleted before its first sign-in |
//! | `scim/member/GROUP_ID/USER_ID`, `scim/in/USER_ID/GROUP_ID` | Empty |
//! | `signon/login/HASH` | The user who last signed in with this user name claim |

mod link;

pub(super) use link::{confirm, find_for_sign_in, index_login, issuer_of};

use super::{
    access::{self, Pending},
    status::{self, Removal, Status},
};
use crate::{
    Identities, IdentityError, Records,
    change::{change, change_indexed, invalid},
    record::Record,
};
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Members that one commit adds, which keeps it well below the size limit of a change.
pub const MEMBERS_AT_ONCE: usize = 100;

/// What the provider says about a user.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct UserFields {
    pub user_name: String,
    pub external_id: Option<String>,
    pub display_name: Option<String>,
    pub active: bool,
    /// All attributes as they were sent, which the provider expects to read back.
    pub attributes: Map<String, Value>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ScimUser {
    pub id: String,
    pub fields: UserFields,
    pub created_ms: u64,
    pub modified_ms: u64,
    /// The name of the user in Holdfast.
    user: String,
    /// A sign-in has shown that `user` is this person.
    confirmed: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct ScimGroup {
    pub id: String,
    pub display_name: String,
    pub external_id: Option<String>,
    pub created_ms: u64,
    pub modified_ms: u64,
}

impl Record for ScimUser {
    const PREFIX: &'static str = "scim/user/";
    const WHAT: &'static str = "SCIM user";
}

impl Record for ScimGroup {
    const PREFIX: &'static str = "scim/group/";
    const WHAT: &'static str = "SCIM group";
}

impl UserFields {
    /// The primary address, or else the one for work, or else the first.
    pub(super) fn address(&self) -> Option<&str> {
        fn field<'a>(object: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
            object.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
        }
        let is = |email: &Map<String, Value>, name: &str, text: &str| {
            field(email, name)
                .is_some_and(|value| value.to_string().trim_matches('"').eq_ignore_ascii_case(text))
        };
        let emails = field(&self.attributes, "emails")?.as_array()?.iter().filter_map(Value::as_object);
        field(
            emails.min_by_key(|email| (!is(email, "primary", "true"), !is(email, "type", "work")))?,
            "value",
        )?
        .as_str()
    }
}

fn name_key(user_name: &str) -> String {
    format!("scim/name/{}", blake3::hash(user_name.to_lowercase().as_bytes()))
}

fn external_key(external_id: &str) -> String {
    format!("scim/external/{}", blake3::hash(external_id.as_bytes()))
}

pub fn new_id() -> String {
    hex::encode(rand::random::<[u8; 16]>())
}

fn indexed_user(records: &Records, key: &str) -> Result<Option<ScimUser>, IdentityError> {
    records.get(key).map_or(Ok(None), |id| records.load(&id))
}

/// # Errors
/// If the record is damaged.
pub fn user_by_name(records: &Records, user_name: &str) -> Result<Option<ScimUser>, IdentityError> {
    indexed_user(records, &name_key(user_name))
}

/// # Errors
/// If a record is damaged.
pub fn users_by_external_id(records: &Records, external_id: &str) -> Result<Vec<ScimUser>, IdentityError> {
    records.below(&external_key(external_id)).filter_map(|(_, id)| records.load(&id).transpose()).collect()
}

/// The SCIM user that manages a user of this name.
pub(super) fn manager_of(records: &Records, name: &str) -> Result<Option<ScimUser>, IdentityError> {
    indexed_user(records, &format!("scim/of/{name}"))
}

pub fn user_ids(records: &Records) -> Vec<String> {
    records.below("scim/user/").map(|(id, _)| id).collect()
}

pub fn groups(records: &Records) -> Vec<ScimGroup> {
    records.values_below("scim/group/").collect()
}

/// The IDs of a group's members.
pub fn members(records: &Records, group_id: &str) -> Vec<String> {
    records.below(&format!("scim/member/{group_id}/")).map(|(id, _)| id).collect()
}

fn group_ids(records: &Records, user_id: &str) -> Vec<String> {
    records.below(&format!("scim/in/{user_id}/")).map(|(id, _)| id).collect()
}

pub(super) fn is_member(records: &Records, group_id: &str, user_id: &str) -> bool {
    records.contains_key(&format!("scim/in/{user_id}/{group_id}"))
}

/// The names by which mappings can match a SCIM user's groups.
pub(super) fn group_names(records: &Records, user_id: &str) -> Result<Vec<String>, IdentityError> {
    let mut names = Vec::new();
    for id in group_ids(records, user_id) {
        names.extend(records.load::<ScimGroup>(&id)?.iter().flat_map(ScimGroup::names));
    }
    Ok(names)
}

impl ScimGroup {
    fn names(&self) -> Vec<String> {
        std::iter::once(&self.display_name).chain(&self.external_id).cloned().collect()
    }
}

impl ScimUser {
    fn unique_keys(&self) -> [String; 2] {
        [name_key(&self.fields.user_name), format!("scim/of/{}", self.user)]
    }

    /// The keys for the first user with an `externalId`, and for any other.
    fn external_keys(&self) -> Vec<String> {
        let first = self.fields.external_id.as_deref().map(external_key);
        first.into_iter().flat_map(|first| [first.clone(), format!("{first}/{}", self.id)]).collect()
    }

    fn erase(&self, records: &mut Records) {
        for key in self.unique_keys().into_iter().chain(self.external_keys()) {
            if records.get(&key).is_some_and(|id| id == self.id) {
                records.remove(&key);
            }
        }
        records.delete::<Self>(&self.id);
    }

    fn erase_with_memberships(&self, records: &mut Records) {
        self.erase(records);
        for group_id in group_ids(records, &self.id) {
            records.remove(&format!("scim/member/{group_id}/{}", self.id));
            records.remove(&format!("scim/in/{}/{group_id}", self.id));
        }
    }

    fn store(&self, records: &mut Records) -> Result<(), IdentityError> {
        let external = self.external_keys().into_iter().find(|key| !records.contains_key(key));
        for key in self.unique_keys().into_iter().chain(external) {
            if records.get(&key).is_some_and(|id| id != self.id) {
                return Err(IdentityError::Exists("userName"));
            }
            records.insert(key, self.id.clone());
        }
        records.store(&self.id, self)
    }
}

/// Lets a user whom SCIM has deactivated or deleted sign in again. The SCIM user and its memberships are forgotten.
///
/// # Errors
/// If SCIM has not deactivated or deleted such a user.
pub async fn readmit(meta: &Meta, name: &str, now_ms: u64) -> Result<(), IdentityError> {
    change_indexed(meta, |records, before| forget_deactivation(records, before, name, now_ms)).await
}

pub(super) fn forget_deactivation(
    records: &mut Records,
    before: &Identities,
    name: &str,
    now_ms: u64,
) -> Result<(), IdentityError> {
    let mut status = Status::of(records, name);
    if !status.is_damaged && status::removal(before, name) != Some(Removal::Deprovisioned) {
        return invalid("only a user whom SCIM has deactivated or deleted can be readmitted");
    }
    if let Some(scim) = manager_of(records, name)?.filter(|scim| !scim.fields.active) {
        scim.erase_with_memberships(records);
    }
    add_detail("readmitted", name);
    status.is_damaged = false;
    status.lift(records, name, now_ms)?;
    status.store(records, name)
}

/// # Errors
/// If the `userName` or the `externalId` is taken, or OpenID Connect is not set up.
pub async fn create_user(meta: &Meta, fields: &UserFields, now_ms: u64) -> Result<ScimUser, IdentityError> {
    change_indexed(meta, |records, before| insert(records, before, fields, now_ms)).await
}

pub(super) fn insert(
    records: &mut Records,
    before: &Identities,
    fields: &UserFields,
    now_ms: u64,
) -> Result<ScimUser, IdentityError> {
    let Some(oidc) = &before.sign_on.oidc else {
        return invalid("SCIM provisions the users of the OpenID Connect provider: set that up first");
    };
    let mut scim = ScimUser {
        id: new_id(),
        fields: fields.clone(),
        created_ms: now_ms,
        modified_ms: now_ms,
        user: String::new(),
        confirmed: false,
    };
    scim.attach(records, before, &oidc.issuer, now_ms)?;
    add_detail("user", &scim.user);
    scim.store(records)?;
    access::follow(records, before, &scim.user, &[], now_ms)?;
    scim.describe_user(records, before).map(|()| scim)
}

/// Replaces a SCIM user's fields with what `edit` makes of them. Deactivating it ends the user's credentials.
///
/// # Errors
/// If there is no such user, the new `userName` is taken, or `edit` fails.
pub async fn update_user<E: From<IdentityError>>(
    meta: &Meta,
    id: &str,
    now_ms: u64,
    edit: impl Fn(&UserFields) -> Result<UserFields, E>,
) -> Result<ScimUser, E> {
    change_indexed(meta, |records, before| -> Result<ScimUser, E> {
        let fields = edit(&records.require::<ScimUser>(id)?.fields)?;
        Ok(replace(records, before, id, fields, now_ms)?)
    })
    .await
}

pub(super) fn replace(
    records: &mut Records,
    before: &Identities,
    id: &str,
    fields: UserFields,
    now_ms: u64,
) -> Result<ScimUser, IdentityError> {
    let old: ScimUser = records.require(id)?;
    let mut new = ScimUser { fields, modified_ms: now_ms, ..old.clone() };
    old.erase(records);
    new.recheck_link(records, before, &old, now_ms)?;
    add_detail("user", &new.user);
    add_detail("active", new.fields.active);
    new.store(records)?;
    access::follow(records, before, &new.user, &[], now_ms)?;
    new.describe_user(records, before).map(|()| new)
}

/// Deletes a SCIM user, and ends the credentials of its user. The user and its files stay.
///
/// # Errors
/// If there is no such user.
pub async fn delete_user(meta: &Meta, id: &str, now_ms: u64) -> Result<(), IdentityError> {
    change_indexed(meta, |records, before| delete(records, before, id, now_ms)).await
}

pub(super) fn delete(
    records: &mut Records,
    before: &Identities,
    id: &str,
    now_ms: u64,
) -> Result<(), IdentityError> {
    let scim: ScimUser = records.require(id)?;
    add_detail("user", &scim.user);
    scim.erase_with_memberships(records);
    scim.remember_deletion(records);
    match before.has_user(&scim.user) {
        true => status::remove(records, before, &scim.user, Removal::Deprovisioned, now_ms),
        false => Ok(()),
    }
}

/// Creates a group if it `is_new`, and otherwise replaces its names. Call [`access::settle`] afterwards.
///
/// # Errors
/// If another group has its `displayName`, or it was deleted meanwhile.
pub async fn put_group(meta: &Meta, group: &ScimGroup, is_new: bool) -> Result<(), IdentityError> {
    change(meta, |records| store_group(records, group, is_new)).await
}

pub(super) fn store_group(
    records: &mut Records,
    group: &ScimGroup,
    is_new: bool,
) -> Result<(), IdentityError> {
    let name = group.display_name.to_lowercase();
    if groups(records).iter().any(|other| other.id != group.id && other.display_name.to_lowercase() == name) {
        return Err(IdentityError::Exists("displayName"));
    }
    if !is_new {
        note_renaming(records, &group.id, &group.names())?;
    }
    records.store(&group.id, group)
}

/// Has users recomputed if the group's names change.
fn note_renaming(records: &mut Records, id: &str, new: &[String]) -> Result<(), IdentityError> {
    let mut old = records.require::<ScimGroup>(id)?.names();
    if old == new {
        return Ok(());
    }
    old.retain(|name| !new.contains(name));
    Pending::add(records, |pending| pending.groups.push((id.to_owned(), old)))
}

/// Deletes a group after its members were removed. Call [`access::settle`] afterwards.
///
/// # Errors
/// If there is no such group, or it has gained a member meanwhile.
pub async fn delete_group(meta: &Meta, id: &str) -> Result<(), IdentityError> {
    change(meta, |records| erase_group(records, id)).await
}

pub(super) fn erase_group(records: &mut Records, id: &str) -> Result<(), IdentityError> {
    if !members(records, id).is_empty() {
        return Err(IdentityError::Busy("the group has gained a member: try again"));
    }
    note_renaming(records, id, &[])?;
    records.delete::<ScimGroup>(id);
    Ok(())
}

/// Adds up to [`MEMBERS_AT_ONCE`] SCIM users to a group, or removes them. Unknown IDs are skipped.
///
/// # Errors
/// If there is no such group.
pub async fn set_members(
    meta: &Meta,
    group_id: &str,
    user_ids: &[String],
    are_members: bool,
    now_ms: u64,
) -> Result<(), IdentityError> {
    change_indexed(meta, |records, before| {
        store_members(records, before, group_id, user_ids, are_members, now_ms)
    })
    .await
}

pub(super) fn store_members(
    records: &mut Records,
    before: &Identities,
    group_id: &str,
    user_ids: &[String],
    are_members: bool,
    now_ms: u64,
) -> Result<(), IdentityError> {
    let mut left = records.require::<ScimGroup>(group_id)?.names();
    left.retain(|_| !are_members);
    let users: Vec<ScimUser> =
        user_ids.iter().filter_map(|id| records.load(id).transpose()).collect::<Result<_, _>>()?;
    add_detail("users", users.iter().map(|scim| scim.user.as_str()).collect::<Vec<_>>().join(","));
    for scim in &users {
        for key in [format!("scim/member/{group_id}/{}", scim.id), format!("scim/in/{}/{group_id}", scim.id)]
        {
            match are_members {
                true => records.insert(key, String::new()),
                false => drop(records.remove(&key)),
            }
        }
        access::follow(records, before, &scim.user, &left, now_ms)?;
    }
    Ok(())
}
