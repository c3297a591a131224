//! Groups of users. As `group:NAME`, a group can own spaces, have a quota, and receive shares.
//!
//! The record `group/NAME` is the group, and `member/USER/NAME` a membership.

use crate::{
    Identities, IdentityError, Records,
    change::{change, change_indexed, check_name, invalid, require_upgrade},
    guests, teams,
};
use holdfast_meta_raft_server::Meta;

/// No user name has a colon.
const SUBJECT_PREFIX: &str = "group:";

/// Groups of one user. Opening a shared folder reads the shares of each.
pub(crate) const GROUPS_PER_USER: usize = 100;

/// The value of a membership that a sign-in has made, and that the next one may remove.
pub(crate) const MAPPED: &str = "mapped";

/// The record of a group that was created only to own a team space. Other groups have `{}`.
pub(crate) const FOR_TEAM_SPACE: &str = r#"{"for_team_space":true}"#;

/// Members that one commit removes.
const REMOVED_AT_ONCE: usize = 1000;

/// The name of a group as an owner, or in a share.
pub fn subject(group: &str) -> String {
    format!("{SUBJECT_PREFIX}{group}")
}

pub fn name_of(subject: &str) -> Option<&str> {
    subject.strip_prefix(SUBJECT_PREFIX)
}

pub fn exists(records: &Records, group: &str) -> bool {
    records.contains_key(&format!("group/{group}"))
}

pub fn was_deleted(records: &Records, group: &str) -> bool {
    records.was_deleted(&subject(group))
}

/// Whether the membership comes from a provider's group.
pub fn is_mapped(records: &Records, group: &str, user: &str) -> bool {
    records.get(&membership(group, user)).is_some_and(|origin| origin == MAPPED)
}

pub(crate) fn membership(group: &str, user: &str) -> String {
    format!("member/{user}/{group}")
}

/// # Errors
/// If the name is not valid or is taken.
pub async fn create(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    insert(meta, name, "{}").await
}

/// # Errors
/// As [`create`].
pub async fn create_for_team_space(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    insert(meta, name, FOR_TEAM_SPACE).await
}

/// Whether the group only owns a team space. It has the team's name, but a share with it would reach nobody.
pub fn is_placeholder(identities: &Identities, group: &str) -> bool {
    identities.records.get(&format!("group/{group}")).is_some_and(|record| record == FOR_TEAM_SPACE)
        && identities.members_of(group, None).next().is_none()
}

async fn insert(meta: &Meta, name: &str, record: &str) -> Result<(), IdentityError> {
    check_name(name)?;
    require_upgrade(meta).await?;
    change(meta, |records| {
        if exists(records, name) {
            return Err(IdentityError::Exists("group"));
        }
        // Shares still name a deleted group.
        if was_deleted(records, name) {
            return invalid("the name of a deleted group cannot be reused: choose another name");
        }
        records.insert(format!("group/{name}"), record.to_owned());
        Ok(())
    })
    .await
}

/// # Errors
/// If there is no such group, or the sign-on settings map to it.
pub async fn delete(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    loop {
        let step = change_indexed(meta, |records, before| {
            if !exists(records, name) {
                return Err(IdentityError::Unknown("group"));
            }
            if before.sign_on.mappings.iter().any(|mapping| mapping.group.as_deref() == Some(name)) {
                return invalid(
                    "the sign-on settings map a provider's group to this one: remove that mapping first",
                );
            }
            let members: Vec<String> = before.members_of(name, None).take(REMOVED_AT_ONCE).collect();
            members.iter().for_each(|user| drop(records.remove(&membership(name, user))));
            let is_last = members.len() < REMOVED_AT_ONCE;
            if is_last {
                records.remove(&format!("group/{name}"));
                teams::remove_subject(records, &subject(name));
                records.insert(format!("gone/{}", subject(name)), String::new());
            }
            Ok(is_last)
        });
        if step.await? {
            return Ok(());
        }
    }
}

/// # Errors
/// If the group or the user does not exist, or the user is in too many groups.
pub async fn add_member(meta: &Meta, group: &str, user: &str) -> Result<(), IdentityError> {
    change_indexed(meta, |records, before| {
        guests::require_full_user(records, user, "be in a group")?;
        if !exists(records, group) {
            return Err(IdentityError::Unknown("group"));
        }
        if before.groups_of(user).filter(|other| *other != group).count() >= GROUPS_PER_USER {
            return invalid(format!("a user can be in at most {GROUPS_PER_USER} groups"));
        }
        records.insert(membership(group, user), String::new());
        Ok(())
    })
    .await
}

/// # Errors
/// If the user is no member.
pub async fn remove_member(meta: &Meta, group: &str, user: &str) -> Result<(), IdentityError> {
    change(meta, |records| {
        records.remove(&membership(group, user)).map(drop).ok_or(IdentityError::Unknown("member"))
    })
    .await
}
