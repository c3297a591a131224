//! The members of team spaces, and their roles.
//!
//! A team space is a bucket that a group owns. That group's members are its managers, unless the group has a record of its own.
//! The record `team/SUBJECT/OWNER/BUCKET_ID` gives a user or a group a role, for as long as `OWNER` owns the bucket.

use crate::{
    Identities, IdentityError, Principal, Records,
    change::{change_indexed, invalid},
    groups,
    record::Record,
    revocation::require_version,
};
use holdfast_core::ids::BucketId;
use holdfast_meta_raft_machine::cluster_version::TEAMS;
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

/// Users and groups that one space lists.
pub const MEMBERS_MAX: usize = 1000;

/// Each role includes the ones before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum TeamRole {
    /// Reads and comments.
    Viewer,
    /// Also writes, and moves to the trash.
    Editor,
    /// Also shares, creates links, deletes permanently and changes the members.
    Manager,
}

impl TeamRole {
    pub fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Editor => "editor",
            Self::Manager => "manager",
        }
    }
}

impl Record for TeamRole {
    const PREFIX: &'static str = "team/";
    const WHAT: &'static str = "team member";
}

#[derive(Debug, Clone)]
pub struct Membership {
    owner: String,
    is_of_owner: bool,
    /// `None` if the record is damaged.
    role: Option<TeamRole>,
}

/// The records of one user and of the user's groups.
pub type Memberships = BTreeMap<BucketId, Vec<Membership>>;

pub(crate) fn memberships<'a>(records: &Records, subjects: impl Iterator<Item = &'a String>) -> Memberships {
    let mut all = Memberships::new();
    for subject in subjects {
        for (rest, text) in records.below(&TeamRole::key(&format!("{subject}/"))) {
            let Some((owner, Ok(bucket))) = rest.split_once('/').map(|(owner, id)| (owner, id.parse()))
            else {
                continue;
            };
            let role = serde_json::from_str(&text).ok();
            let membership = Membership { owner: owner.to_owned(), is_of_owner: owner == subject, role };
            all.entry(BucketId(bucket)).or_default().push(membership);
        }
    }
    all
}

impl Principal {
    /// The highest role in a bucket of `owner`.
    pub fn team_role(&self, bucket: BucketId, owner: &str) -> Option<TeamRole> {
        let listed = self.teams.get(&bucket).into_iter().flatten().filter(|entry| entry.owner == owner);
        let is_implied = self.groups.contains(owner) && !listed.clone().any(|entry| entry.is_of_owner);
        listed.filter_map(|entry| entry.role).chain(is_implied.then_some(TeamRole::Manager)).max()
    }

    /// The buckets that list this user, or one of the user's groups, as a member.
    pub fn listed_in(&self) -> impl Iterator<Item = BucketId> {
        self.teams.keys().copied()
    }
}

/// The users and groups of a team space, the owning group first. Any other bucket has none.
pub fn members(identities: &Identities, bucket: BucketId, owner: &str) -> Vec<(String, TeamRole)> {
    let place = format!("{owner}/{}", bucket.0);
    let listed = identities.team_members.names(&format!("{place}/"), None).filter(|subject| subject != owner);
    let with_role = |subject: String| {
        let role = identities.records.load(&format!("{subject}/{place}")).ok()?;
        Some((subject, role.unwrap_or(TeamRole::Manager)))
    };
    groups::name_of(owner).map(|_| owner.to_owned()).into_iter().chain(listed).filter_map(with_role).collect()
}

/// The users and groups who manage a space: its owner, or in a team space the managers.
pub fn managers(identities: &Identities, bucket: BucketId, owner: &str) -> Vec<String> {
    if groups::name_of(owner).is_none() {
        return vec![owner.to_owned()];
    }
    let all = members(identities, bucket, owner).into_iter();
    all.filter(|(_, role)| *role == TeamRole::Manager).map(|(subject, _)| subject).collect()
}

/// Sets the members that a bucket will have under `owner`. A hand-over must not revive those from that owner's last time.
///
/// # Errors
/// If the metadata service fails.
pub async fn prepare_members(
    meta: &Meta,
    bucket: BucketId,
    owner: &str,
    members: &BTreeMap<String, TeamRole>,
) -> Result<(), IdentityError> {
    let place = format!("{owner}/{}", bucket.0);
    change_indexed(meta, |records, before| {
        for subject in before.team_members.names(&format!("{place}/"), None) {
            records.delete::<TeamRole>(&format!("{subject}/{place}"));
        }
        members.iter().try_for_each(|(subject, role)| records.store(&format!("{subject}/{place}"), role))
    })
    .await
}

/// The user or group that a person means when giving `role`, or with `None` when removing a member.
///
/// # Errors
/// As [`Identities::resolve_recipient`].
pub fn resolve_member(
    identities: &Identities,
    text: &str,
    role: Option<TeamRole>,
) -> Result<String, IdentityError> {
    match role {
        Some(_) => identities.resolve_recipient(text),
        None => Ok(identities.resolve_login(text)),
    }
}

/// A change of one member. Without a role, the member is removed.
pub struct MemberChange<'a> {
    pub bucket: BucketId,
    pub owner: &'a str,
    pub subject: &'a str,
    pub role: Option<TeamRole>,
    /// The user who makes the change: a manager, or a member who leaves. `None` for an administrator.
    pub by: Option<&'a str>,
}

/// # Errors
/// If the member does not exist or is a guest, or no manager would remain.
pub async fn set_member(meta: &Meta, change: &MemberChange<'_>) -> Result<(), IdentityError> {
    require_version(meta, TEAMS).await?;
    change_indexed(meta, |records, before| apply(records, before, change)).await
}

/// What [`add_members`] did with one user or group.
pub enum Addition {
    Added,
    /// It was a member already, and keeps this role.
    Kept(TeamRole),
    Refused(String),
}

/// Adds members for an administrator, in one commit.
///
/// # Errors
/// If the space would list too many members. Then nobody is added.
pub async fn add_members(
    meta: &Meta,
    bucket: BucketId,
    owner: &str,
    subjects: &BTreeSet<&str>,
    role: TeamRole,
) -> Result<BTreeMap<String, Addition>, IdentityError> {
    require_version(meta, TEAMS).await?;
    change_indexed(meta, |records, before| {
        let listed = BTreeMap::from_iter(members(before, bucket, owner));
        let (mut additions, mut added) = (BTreeMap::new(), Vec::new());
        for &subject in subjects {
            let change = MemberChange { bucket, owner, subject, role: Some(role), by: None };
            let addition = match listed.get(subject) {
                Some(role) => Addition::Kept(*role),
                None => match apply(records, before, &change) {
                    Ok(()) => {
                        added.push(subject);
                        Addition::Added
                    }
                    Err(error) => Addition::Refused(error.to_string()),
                },
            };
            additions.insert(subject.to_owned(), addition);
        }
        if listed.len() + added.len() > MEMBERS_MAX {
            return too_many_members();
        }
        add_detail("added", added.join(","));
        Ok(additions)
    })
    .await
}

fn too_many_members<T>() -> Result<T, IdentityError> {
    invalid(format!("a space can list at most {MEMBERS_MAX} members: add a group instead"))
}

fn apply(records: &mut Records, before: &Identities, change: &MemberChange<'_>) -> Result<(), IdentityError> {
    let &MemberChange { bucket, owner, subject, role, by } = change;
    let mut others = members(before, bucket, owner);
    let id = format!("{subject}/{owner}/{}", bucket.0);
    let old_role = others.iter().find(|(other, _)| other == subject).map(|(_, role)| *role);
    others.retain(|(other, _)| other != subject);
    let is_manager = |user: &str| {
        before.principal(user).is_some_and(|user| user.team_role(bucket, owner) == Some(TeamRole::Manager))
    };
    let has_user = |subject: &str| match groups::name_of(subject) {
        Some(group) => before.members_of(group, None).any(|user| before.is_enabled(&user)),
        None => before.is_enabled(subject),
    };
    let keeps_manager = others
        .iter()
        .map(|(other, role)| (other.as_str(), *role))
        .chain(role.map(|role| (subject, role)))
        .any(|(subject, role)| role == TeamRole::Manager && has_user(subject));
    match role {
        _ if groups::name_of(owner).is_none() => {
            invalid("only a team space has members: share this one instead")
        }
        // The role may have been lost since the request was authorized.
        _ if by.is_some_and(|by| !is_manager(by) && (by != subject || role.is_some())) => {
            invalid("only a manager of this space can change its members")
        }
        // Such a role would outlast the user's time in the group.
        Some(_) if by == Some(subject) && role > old_role => {
            invalid("you cannot give yourself a role: ask another manager or an administrator")
        }
        None if subject == owner => {
            invalid("the group that owns the space stays a member: give it a lower role")
        }
        None if !records.contains_key(&TeamRole::key(&id)) => Err(IdentityError::Unknown("member")),
        Some(_) if !before.is_subject(subject) => Err(IdentityError::Unknown("user or group")),
        Some(_) if before.is_guest(subject) => invalid("a guest cannot be a member: share a folder instead"),
        Some(_) if others.len() >= MEMBERS_MAX => too_many_members(),
        _ if by.is_some() && !keeps_manager => invalid("the space needs a manager: name another one first"),
        Some(role) => records.store(&id, &role),
        None => {
            records.delete::<TeamRole>(&id);
            Ok(())
        }
    }
}

/// Removes the roles of a deleted user or group.
pub(crate) fn remove_subject(records: &mut Records, subject: &str) {
    records.remove_below(&TeamRole::key(&format!("{subject}/")));
}
