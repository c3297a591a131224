//! Links SCIM users to the people who sign in.
//!
//! Only a subject identifies a person. A link is *proven* if the `externalId` is the user's subject, if SCIM has created the user,
//! or if the person has signed in with the `userName` since. Until then the link gives nothing, and moves to whoever signs in so.

use super::{ScimUser, UserFields, manager_of, user_by_name, users_by_external_id};
use crate::{
    Identities, IdentityError, Records, User, address,
    change::{NewUser, insert_user},
    sign_on::{
        Barred, External, Profile, access, names,
        provision::binding,
        status::{self, Removal, Status},
    },
};

fn login_key(login: &str) -> String {
    format!("signon/login/{}", blake3::hash(login.to_lowercase().as_bytes()))
}

/// Names the user of a SCIM user that was deleted before any sign-in, by `userName` or `externalId`.
fn deleted_key(name: &str) -> String {
    format!("scim/deleted/{}", blake3::hash(name.to_lowercase().as_bytes()))
}

fn external_of(records: &Records, name: &str) -> Result<Option<External>, IdentityError> {
    Ok(records.load::<User>(name)?.and_then(|user| user.external))
}

pub(in crate::sign_on) fn issuer_of(records: &Records, name: &str) -> Result<Option<String>, IdentityError> {
    Ok(external_of(records, name)?.map(|external| external.issuer))
}

impl ScimUser {
    /// The subject of a user that SCIM has created, until its first sign-in.
    fn placeholder_subject(&self) -> String {
        format!("scim:{}", self.id)
    }

    fn external(&self, records: &Records) -> Option<External> {
        external_of(records, &self.user).ok().flatten()
    }

    /// Whether SCIM has created the user, and nobody has signed in as it.
    fn is_unused(&self, records: &Records) -> bool {
        self.external(records).is_some_and(|external| external.subject == self.placeholder_subject())
    }

    /// The user for a first sign-in. If an administrator has deleted it, the sign-in must not create another.
    pub(in crate::sign_on) fn unused_user(&self, records: &Records) -> Option<String> {
        (self.is_unused(records) || self.external(records).is_none()).then(|| self.user.clone())
    }

    /// Whether the `externalId` is a subject of the user.
    fn has_subject(&self, records: &Records) -> bool {
        let bound = |external: External| user_of_subject(records, &external.issuer, &self.fields);
        self.external(records).and_then(bound).is_some_and(|user| user == self.user)
    }

    pub(in crate::sign_on) fn is_proven(&self, records: &Records) -> bool {
        self.confirmed || self.is_unused(records) || self.has_subject(records)
    }

    /// Copies the name and the address to the user.
    pub(super) fn describe_user(
        &self,
        records: &mut Records,
        before: &Identities,
    ) -> Result<(), IdentityError> {
        let Some(mut user) = records.load::<User>(&self.user)?.filter(|_| self.is_proven(records)) else {
            return Ok(());
        };
        user.display_name =
            names::display_name(self.fields.display_name.as_deref()).unwrap_or(user.display_name);
        records.store(&self.user, &user)?;
        address::take_from_provider(
            records,
            before,
            &self.user,
            self.fields.address().filter(|_| self.fields.active),
        )
    }

    /// Links to the person whom the fields describe, or else to a new user. The SCIM user must not be stored.
    pub(super) fn attach(
        &mut self,
        records: &mut Records,
        before: &Identities,
        issuer: &str,
        now_ms: u64,
    ) -> Result<(), IdentityError> {
        self.confirmed = false;
        if let Some(user) = existing_user(records, issuer, &self.fields)? {
            detach(records, before, (&user, issuer), now_ms)?;
            self.user = user;
            return Ok(());
        }
        self.attach_new_user(records, before, issuer, now_ms)
    }

    fn attach_new_user(
        &mut self,
        records: &mut Records,
        before: &Identities,
        issuer: &str,
        now_ms: u64,
    ) -> Result<(), IdentityError> {
        self.user = names::free_name(records, &self.fields.user_name);
        let new = NewUser { name: self.user.clone(), created_ms: now_ms, ..NewUser::default() };
        let external = Some(External { issuer: issuer.to_owned(), subject: self.placeholder_subject() });
        let user = User { external, ..insert_user(records, before, &new)? };
        records.store(&self.user, &user)?;
        Status { groups: Some(Default::default()), ..Status::default() }.store(records, &self.user)
    }

    /// Checks the link after the fields have changed. Providers find a leaver's record by its name, and reuse it for a newcomer.
    pub(super) fn recheck_link(
        &mut self,
        records: &mut Records,
        before: &Identities,
        old: &Self,
        now_ms: u64,
    ) -> Result<(), IdentityError> {
        let Some(External { issuer, .. }) = self.external(records).filter(|_| !self.has_subject(records))
        else {
            return Ok(());
        };
        let has_new_id =
            self.fields.external_id.is_some() && self.fields.external_id != old.fields.external_id;
        if has_new_id && old.has_subject(records) && old.fields.active {
            status::remove(records, before, &old.user, Removal::Gone, now_ms)?;
        }
        self.confirmed &=
            !(has_new_id && old.has_subject(records)) && (old.fields.active || !self.fields.active);
        let is_of_another = has_new_id && user_of_subject(records, &issuer, &self.fields).is_some();
        if is_of_another || (has_new_id && !old.fields.active && old.is_unused(records)) {
            self.attach(records, before, &issuer, now_ms)?;
            old.remember_deletion(records);
            old.release(records, before, now_ms)?;
        }
        Ok(())
    }

    /// Takes from the user what this link gave, after the link has moved.
    fn release(&self, records: &mut Records, before: &Identities, now_ms: u64) -> Result<(), IdentityError> {
        match self.is_unused(records) {
            true => status::remove(records, before, &self.user, Removal::Deprovisioned, now_ms),
            false => access::follow(records, before, &self.user, &[], now_ms),
        }
    }

    /// Keeps a person out whose SCIM user was deleted or reused before the first sign-in.
    pub(super) fn remember_deletion(&self, records: &mut Records) {
        if self.is_unused(records) {
            for name in std::iter::once(&self.fields.user_name).chain(&self.fields.external_id) {
                records.insert(deleted_key(name), self.user.clone());
            }
        }
    }
}

/// Gives a new user to the SCIM user that is linked to `name`, which has turned out to be another person.
fn detach(
    records: &mut Records,
    before: &Identities,
    (name, issuer): (&str, &str),
    now_ms: u64,
) -> Result<(), IdentityError> {
    let Some(mut other) = manager_of(records, name)? else { return Ok(()) };
    other.erase(records);
    other.attach_new_user(records, before, issuer, now_ms)?;
    other.store(records)?;
    access::follow(records, before, &other.user, &[], now_ms)?;
    other.describe_user(records, before)
}

fn user_of_subject(records: &Records, issuer: &str, fields: &UserFields) -> Option<String> {
    records.get(&binding(issuer, fields.external_id.as_ref()?))
}

/// The provider's user whom a SCIM user describes, if that person has signed in already.
fn existing_user(
    records: &Records,
    issuer: &str,
    fields: &UserFields,
) -> Result<Option<String>, IdentityError> {
    if let Some(user) = user_of_subject(records, issuer, fields) {
        // Entra ID's default `externalId` is a nickname that people share. A subject is one person.
        return match manager_of(records, &user)? {
            Some(other) if other.is_proven(records) => Err(IdentityError::Exists("externalId")),
            Some(_) | None => Ok(issuer_of(records, &user)?.map(|_| user)),
        };
    }
    // Sign-ins of older versions did not record the claim.
    let by_name =
        Some(fields.user_name.to_lowercase()).filter(|name| Status::of(records, name).login.is_none());
    for name in records.get(&login_key(&fields.user_name)).into_iter().chain(by_name) {
        if issuer_of(records, &name)?.as_deref() == Some(issuer)
            && Status::of(records, &name).removed != Some(Removal::Deprovisioned)
            && manager_of(records, &name)?.is_none()
        {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// The SCIM user of a person who signs in, and who is `bound` to a user if this is not the first time.
pub(in crate::sign_on) fn find_for_sign_in(
    records: &Records,
    bound: Option<&str>,
    profile: &Profile,
) -> Result<Result<Option<ScimUser>, Barred>, IdentityError> {
    let own = bound.map(|name| manager_of(records, name)).transpose()?.flatten();
    if own.as_ref().is_some_and(|own| own.is_proven(records)) {
        return Ok(Ok(own));
    }
    let by_name = profile.login.as_deref().map(|login| user_by_name(records, login)).transpose()?.flatten();
    let subjects = || std::iter::once(&profile.external.subject).chain(&profile.former_subject);
    for subject in subjects() {
        let mut found = users_by_external_id(records, subject)?;
        found.sort_by_key(|user| by_name.as_ref().is_some_and(|named| named.id == user.id));
        if let Some(user) = found.pop() {
            return Ok(Ok(Some(user)));
        }
    }
    let is_open = |found: &ScimUser| {
        let is_of_issuer = found.external(records).is_none_or(|own| own.issuer == profile.external.issuer);
        !is_of_issuer || !(found.confirmed || found.has_subject(records))
    };
    let was_deleted = subjects()
        .chain(&profile.login)
        .filter_map(|name| records.get(&deleted_key(name)))
        .any(|user| Status::of(records, &user).removed == Some(Removal::Deprovisioned));
    Ok(match by_name {
        Some(found) if is_open(&found) => Ok(Some(found)),
        _ if bound.is_some() => Ok(None),
        // Without a subject, SCIM could not tell the two people apart, and so could not deactivate this one.
        Some(found) if !found.has_subject(records) && found.fields.active => Err(Barred::NameTaken),
        _ if was_deleted => Err(Barred::Deprovisioned),
        _ => Ok(None),
    })
}

/// Links the user who has signed in to the SCIM user that was `found`, and to no other.
pub(in crate::sign_on) fn confirm(
    records: &mut Records,
    before: &Identities,
    found: Option<ScimUser>,
    (name, issuer): (&str, &str),
    now_ms: u64,
) -> Result<(), IdentityError> {
    found.iter().for_each(|old| old.erase(records));
    detach(records, before, (name, issuer), now_ms)?;
    let Some(old) = found else { return Ok(()) };
    ScimUser { user: name.to_owned(), confirmed: true, ..old.clone() }.store(records)?;
    if old.user == name { Ok(()) } else { old.release(records, before, now_ms) }
}

/// Lets SCIM find a user who has signed in before being provisioned.
pub(in crate::sign_on) fn index_login(
    records: &mut Records,
    name: &str,
    old: Option<&str>,
    new: Option<&str>,
) {
    if let Some(key) = old.map(login_key).filter(|key| records.get(key).is_some_and(|holder| holder == name))
    {
        records.remove(&key);
    }
    if let Some(login) = new {
        records.insert(login_key(login), name.to_owned());
    }
}
