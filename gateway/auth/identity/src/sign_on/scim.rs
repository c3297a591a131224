//! The users and groups that a provider has provisioned through SCIM.
//!
//! A SCIM user is a record of its own that points to a user of the OpenID Connect provider, never to a local user. A SCIM
//! group is a provider's group: it gives something only through a mapping.
//!
//! | Record | Value |
//! |---|---|
//! | `scim/user/ID`, `scim/group/ID` | The resource |
//! | `scim/name/HASH`, `scim/external/HASH`, `scim/of/USER` | The ID of a SCIM user, by `userName`, `externalId` and user |
//! | `scim/member/GROUP_ID/USER_ID`, `scim/in/USER_ID/GROUP_ID` | Empty |
//! | `signon/login/HASH` | The user who last signed in with this user name claim |

use super::{
    External, Profile, names,
    provision::binding,
    status::{self, Removal, Status},
};
use crate::{
    Identities, IdentityError, Records,
    change::{NewUser, change_indexed, insert_user, invalid, read, write},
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

fn name_key(user_name: &str) -> String {
    format!("scim/name/{}", blake3::hash(user_name.to_lowercase().as_bytes()))
}

fn external_key(external_id: &str) -> String {
    format!("scim/external/{}", blake3::hash(external_id.as_bytes()))
}

fn login_key(login: &str) -> String {
    format!("signon/login/{}", blake3::hash(login.to_lowercase().as_bytes()))
}

pub fn new_id() -> String {
    hex::encode(rand::random::<[u8; 16]>())
}

pub fn user(records: &Records, id: &str) -> Option<ScimUser> {
    records.parse(&format!("scim/user/{id}"))
}

pub fn user_by_name(records: &Records, user_name: &str) -> Option<ScimUser> {
    user(records, &records.get(&name_key(user_name))?)
}

pub fn user_by_external_id(records: &Records, external_id: &str) -> Option<ScimUser> {
    user(records, &records.get(&external_key(external_id))?)
}

/// The SCIM user that manages a user of this name.
pub fn manager_of(records: &Records, name: &str) -> Option<ScimUser> {
    user(records, &records.get(&format!("scim/of/{name}"))?)
}

pub fn user_ids(records: &Records) -> Vec<String> {
    records.below("scim/user/").map(|(id, _)| id).collect()
}

pub fn group(records: &Records, id: &str) -> Option<ScimGroup> {
    records.parse(&format!("scim/group/{id}"))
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

/// The names by which mappings can match a SCIM user's groups.
pub(super) fn group_names(records: &Records, user_id: &str) -> Vec<String> {
    group_ids(records, user_id)
        .iter()
        .filter_map(|id| group(records, id))
        .flat_map(ScimGroup::names)
        .collect()
}

impl ScimGroup {
    fn names(self) -> Vec<String> {
        std::iter::once(self.display_name).chain(self.external_id).collect()
    }
}

impl ScimUser {
    /// The subject of a user that SCIM has created, until its first sign-in.
    fn placeholder_subject(&self) -> String {
        format!("scim:{}", self.id)
    }

    /// The user, if SCIM has created it and nobody has signed in as it.
    pub(super) fn unused_user(&self, identities: &Identities) -> Option<String> {
        let is_unused = match identities.user(&self.user) {
            Some(known) => known
                .user
                .external
                .as_ref()
                .is_some_and(|external| external.subject == self.placeholder_subject()),
            // An administrator has deleted it, and the sign-in must not create another.
            None => true,
        };
        is_unused.then(|| self.user.clone())
    }

    fn index_keys(&self) -> Vec<String> {
        let keys = [name_key(&self.fields.user_name), format!("scim/of/{}", self.user)];
        keys.into_iter().chain(self.fields.external_id.as_deref().map(external_key)).collect()
    }

    fn erase(&self, records: &mut Records) {
        for key in self.index_keys() {
            records.remove(&key);
        }
        records.remove(&format!("scim/user/{}", self.id));
    }

    fn erase_with_memberships(&self, records: &mut Records) {
        self.erase(records);
        for group_id in group_ids(records, &self.id) {
            records.remove(&format!("scim/member/{group_id}/{}", self.id));
            records.remove(&format!("scim/in/{}/{group_id}", self.id));
        }
    }

    fn store(&self, records: &mut Records) -> Result<(), IdentityError> {
        for key in self.index_keys() {
            if records.get(&key).is_some_and(|id| id != self.id) {
                return Err(IdentityError::Exists("userName or externalId"));
            }
            records.insert(key, self.id.clone());
        }
        write(records, format!("scim/user/{}", self.id), self)
    }
}

fn issuer_of(identities: &Identities, name: &str) -> Option<String> {
    Some(identities.user(name)?.user.external.as_ref()?.issuer.clone())
}

/// The SCIM user of a person who signs in, and who is `bound` to a user if this is not the first time.
pub(super) fn find_for_sign_in(
    identities: &Identities,
    bound: Option<&str>,
    profile: &Profile,
) -> Option<ScimUser> {
    let records = &identities.records;
    let is_open = |found: &ScimUser| {
        !found.confirmed
            || issuer_of(identities, &found.user)
                .as_deref()
                .is_some_and(|issuer| issuer != profile.external.issuer)
    };
    let subjects = std::iter::once(&profile.external.subject).chain(&profile.former_subject);
    let by_subject = subjects.filter_map(|subject| user_by_external_id(records, subject));
    let by_name = profile.login.as_deref().and_then(|login| user_by_name(records, login));
    bound.and_then(|name| manager_of(records, name)).or_else(|| by_subject.chain(by_name).find(is_open))
}

/// Links a SCIM user for good to the user who has signed in.
pub(super) fn confirm(
    records: &mut Records,
    before: &Identities,
    mut found: ScimUser,
    name: &str,
    now_ms: u64,
) -> Result<(), IdentityError> {
    if found.user != name && found.unused_user(before).is_some() && before.has_user(&found.user) {
        status::remove(records, before, &found.user, Removal::Deprovisioned, now_ms)?;
    }
    found.erase(records);
    (found.user, found.confirmed) = (name.to_owned(), true);
    found.store(records)
}

/// Lets SCIM find a user who has signed in before being provisioned.
pub(super) fn index_login(records: &mut Records, name: &str, old: Option<&str>, new: Option<&str>) {
    if let Some(key) = old.map(login_key).filter(|key| records.get(key).is_some_and(|holder| holder == name))
    {
        records.remove(&key);
    }
    if let Some(login) = new {
        records.insert(login_key(login), name.to_owned());
    }
}

/// The provider's user whom a new SCIM user describes, if that person has signed in already.
fn existing_user(before: &Identities, issuer: &str, fields: &UserFields) -> Option<String> {
    let records = &before.records;
    let by_subject = fields.external_id.as_ref().and_then(|id| records.get(&binding(issuer, id)));
    let by_login = records.get(&login_key(&fields.user_name));
    // Sign-ins of older versions did not record the claim.
    let by_name =
        Some(fields.user_name.to_lowercase()).filter(|name| Status::of(records, name).login.is_none());
    // The name of a deleted person may have been given to another.
    let named = by_login
        .into_iter()
        .chain(by_name)
        .filter(|name| status::removal(before, name) != Some(Removal::Deprovisioned));
    by_subject.into_iter().chain(named).find(|name| {
        issuer_of(before, name).as_deref() == Some(issuer) && manager_of(records, name).is_none()
    })
}

/// Gives the user what the SCIM user's state and groups say. `left` is a group that it has just left.
pub(super) fn follow(
    records: &mut Records,
    before: &Identities,
    scim: &ScimUser,
    left: Option<&ScimGroup>,
    now_ms: u64,
) -> Result<(), IdentityError> {
    let name = scim.user.as_str();
    let Some(issuer) = issuer_of(before, name) else { return Ok(()) };
    if !scim.fields.active {
        return status::remove(records, before, name, Removal::Deprovisioned, now_ms);
    }
    let mut status = Status::of(records, name);
    let claimed =
        status.groups_without(before, name, &left.cloned().map(ScimGroup::names).unwrap_or_default());
    let groups = claimed.iter().cloned().chain(group_names(records, &scim.id));
    let matched = status::matching(&before.sign_on, &issuer, groups);
    let is_barred = matches!(status.removed, Some(Removal::Deprovisioned | Removal::Unmapped));
    if before.sign_on.require_mapping && matched.is_empty() && (left.is_some() || is_barred) {
        return status::remove(records, before, name, Removal::Unmapped, now_ms);
    }
    status::assign(records, before, name, &matched);
    if is_barred {
        status.lift(records, name, now_ms)?;
    }
    // A guess is not stored.
    status.groups = status.groups.is_some().then_some(claimed);
    status.store(records, name)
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
    if status::removal(before, name) != Some(Removal::Deprovisioned) {
        return invalid("only a user whom SCIM has deactivated or deleted can be readmitted");
    }
    if let Some(scim) = manager_of(records, name) {
        scim.erase_with_memberships(records);
    }
    add_detail("readmitted", name);
    let mut status = Status::of(records, name);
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
    let existing = existing_user(before, &oidc.issuer, fields);
    let scim = ScimUser {
        id: new_id(),
        fields: fields.clone(),
        created_ms: now_ms,
        modified_ms: now_ms,
        user: existing.clone().unwrap_or_else(|| names::free_name(records, &fields.user_name)),
        confirmed: false,
    };
    scim.store(records)?;
    add_detail("user", &scim.user);
    if existing.is_some() {
        follow(records, before, &scim, None, now_ms)?;
        return Ok(scim);
    }
    let display_name = names::display_name(fields.display_name.as_deref());
    let new = NewUser { name: scim.user.clone(), display_name, created_ms: now_ms, ..NewUser::default() };
    let mut user = insert_user(records, before, &new)?;
    user.external = Some(External { issuer: oidc.issuer.clone(), subject: scim.placeholder_subject() });
    write(records, format!("user/{}", user.name), &user)?;
    let removed = (!fields.active).then_some(Removal::Deprovisioned);
    Status { groups: Some(Default::default()), removed, ..Status::default() }.store(records, &user.name)?;
    Ok(scim)
}

/// Replaces a SCIM user's fields with what `edit` makes of them. Deactivating it ends the user's credentials.
///
/// # Errors
/// If there is no such user, the new `userName` or `externalId` is taken, or `edit` fails.
pub async fn update_user<E: From<IdentityError>>(
    meta: &Meta,
    id: &str,
    now_ms: u64,
    edit: impl Fn(&UserFields) -> Result<UserFields, E>,
) -> Result<ScimUser, E> {
    change_indexed(meta, |records, before| -> Result<ScimUser, E> {
        let old: ScimUser = read(records, &format!("scim/user/{id}"), "user")?;
        let new = ScimUser { fields: edit(&old.fields)?, modified_ms: now_ms, ..old.clone() };
        add_detail("user", &new.user);
        add_detail("active", new.fields.active);
        old.erase(records);
        new.store(records)?;
        if let Some(known) = before.user(&new.user)
            && let Some(display_name) = names::display_name(new.fields.display_name.as_deref())
        {
            write(
                records,
                format!("user/{}", new.user),
                &crate::User { display_name, ..known.user.clone() },
            )?;
        }
        if !new.fields.active || !old.fields.active {
            follow(records, before, &new, None, now_ms)?;
        }
        Ok(new)
    })
    .await
}

/// Deletes a SCIM user, and ends the credentials of its user. The user and its files stay.
///
/// # Errors
/// If there is no such user.
pub async fn delete_user(meta: &Meta, id: &str, now_ms: u64) -> Result<(), IdentityError> {
    change_indexed(meta, |records, before| {
        let mut scim: ScimUser = read(records, &format!("scim/user/{id}"), "user")?;
        add_detail("user", &scim.user);
        scim.erase_with_memberships(records);
        scim.fields.active = false;
        follow(records, before, &scim, None, now_ms)
    })
    .await
}

/// Creates a group if it `is_new`, and otherwise replaces its names.
///
/// # Errors
/// If another group has its `displayName`, or it was deleted meanwhile.
pub async fn put_group(meta: &Meta, group: &ScimGroup, is_new: bool) -> Result<(), IdentityError> {
    change_indexed(meta, |records, _| {
        let key = format!("scim/group/{}", group.id);
        if !is_new && !records.contains_key(&key) {
            return Err(IdentityError::Unknown("group"));
        }
        let name = group.display_name.to_lowercase();
        if groups(records)
            .iter()
            .any(|other| other.id != group.id && other.display_name.to_lowercase() == name)
        {
            return Err(IdentityError::Exists("displayName"));
        }
        write(records, key, group)
    })
    .await
}

/// Deletes a group after its members were removed.
///
/// # Errors
/// If there is no such group, or it has gained a member meanwhile.
pub async fn delete_group(meta: &Meta, id: &str) -> Result<(), IdentityError> {
    change_indexed(meta, |records, _| {
        if !members(records, id).is_empty() {
            return Err(IdentityError::Busy("the group has gained a member: try again"));
        }
        records.remove(&format!("scim/group/{id}")).map(drop).ok_or(IdentityError::Unknown("group"))
    })
    .await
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
        let group: ScimGroup = read(records, &format!("scim/group/{group_id}"), "group")?;
        let users: Vec<ScimUser> = user_ids.iter().filter_map(|id| user(records, id)).collect();
        add_detail("users", users.iter().map(|scim| scim.user.as_str()).collect::<Vec<_>>().join(","));
        for scim in &users {
            for key in
                [format!("scim/member/{group_id}/{}", scim.id), format!("scim/in/{}/{group_id}", scim.id)]
            {
                match are_members {
                    true => records.insert(key, String::new()),
                    false => drop(records.remove(&key)),
                }
            }
            follow(records, before, scim, (!are_members).then_some(&group), now_ms)?;
        }
        Ok(())
    })
    .await
}
