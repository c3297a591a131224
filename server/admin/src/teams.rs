//! The members of team spaces. Managers change them too, in the web app.

use crate::{Admin, AdminError, buckets::find};
use holdfast_gateway_identity::{
    Identities, current, groups,
    teams::{self, Addition, MEMBERS_MAX, MemberChange, TeamRole},
};
use holdfast_meta_raft_machine::ask::BucketById;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TeamMember {
    /// A user, or `group:NAME`.
    pub user: String,
    /// Null removes the member.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required)]
    pub role: Option<TeamRole>,
}

#[derive(Serialize, ToSchema)]
pub struct TeamRoleShown {
    pub bucket: String,
    pub role: TeamRole,
}

#[derive(Serialize, ToSchema)]
pub struct MemberShown {
    /// A user, or `group:NAME`.
    pub name: String,
    pub display_name: String,
    pub role: TeamRole,
}

impl MemberShown {
    pub(crate) fn new(identities: &Identities, name: String, role: TeamRole) -> Self {
        Self { display_name: identities.display_name(&name), name, role }
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMembers {
    /// Up to 1000 user names, addresses, or groups as `group:NAME`.
    pub users: Vec<String>,
    pub role: TeamRole,
}

#[derive(Default, Serialize, ToSchema)]
pub struct MembersAdded {
    pub added: Vec<MemberShown>,
    /// Those who were members already. They keep their roles.
    pub kept: Vec<MemberShown>,
    /// The entries that name nobody.
    pub not_found: Vec<String>,
    pub refused: Vec<RefusedMember>,
}

#[derive(Serialize, ToSchema)]
pub struct RefusedMember {
    pub entry: String,
    pub reason: String,
}

/// The user or group that each entry means. The entries that mean nobody go into `report`.
///
/// Full names do not count: users choose their own, and could so take the place of somebody on a pasted list.
fn resolve_entries<'a>(
    identities: &Identities,
    entries: &'a [String],
    report: &mut MembersAdded,
) -> BTreeMap<String, &'a str> {
    let resolve = |entry: &str| -> Result<_, String> {
        let exact = identities.resolve_recipient(entry).map_err(|error| error.to_string())?;
        Ok([exact, identities.resolve_sign_in(entry)].into_iter().find(|name| identities.is_subject(name)))
    };
    let (mut subjects, mut seen) = (BTreeMap::new(), BTreeSet::new());
    for entry in
        entries.iter().map(|entry| entry.trim()).filter(|entry| !entry.is_empty() && seen.insert(*entry))
    {
        match resolve(entry) {
            Ok(Some(subject)) => drop(subjects.insert(subject, entry)),
            Ok(None) => report.not_found.push(entry.to_owned()),
            Err(reason) => report.refused.push(RefusedMember { entry: entry.to_owned(), reason }),
        }
    }
    subjects
}

impl Admin {
    /// Adds those who can be added, and says what became of the others.
    pub async fn add_team_members(&self, bucket: &str, new: NewMembers) -> Result<MembersAdded, AdminError> {
        if new.users.len() > MEMBERS_MAX {
            return Err(AdminError::invalid(format!(
                "the list has over {MEMBERS_MAX} entries: add a group instead"
            )));
        }
        let meta = self.metadata();
        let view = find(&meta, bucket).await?;
        if groups::name_of(&view.config.owner).is_none() {
            return Err(AdminError::invalid("only a team space has members: share this one instead"));
        }
        let (identities, mut report) = (current(&meta).await?, MembersAdded::default());
        let entries = resolve_entries(&identities, &new.users, &mut report);
        let subjects = entries.keys().map(String::as_str).collect();
        let additions =
            teams::add_members(&meta, view.bucket.id, &view.config.owner, &subjects, new.role).await?;
        for (subject, addition) in additions {
            match addition {
                Addition::Added => report.added.push(MemberShown::new(&identities, subject, new.role)),
                Addition::Kept(role) => report.kept.push(MemberShown::new(&identities, subject, role)),
                Addition::Refused(reason) => {
                    report.refused.push(RefusedMember { entry: entries[&subject].to_owned(), reason });
                }
            }
        }
        Ok(report)
    }

    /// The user's roles in the team spaces that list the user or one of the user's groups.
    pub(crate) async fn team_roles(&self, user: &str) -> Result<Vec<TeamRoleShown>, AdminError> {
        let (meta, mut roles) = (self.metadata(), Vec::new());
        let Some(known) = current(&meta).await?.user(user) else { return Ok(roles) };
        for id in known.principal.listed_in().collect::<Vec<_>>() {
            let Some((bucket, config)) = meta.ask(BucketById { id }).await? else { continue };
            let role = known.principal.team_role(id, &config.owner);
            roles.extend(role.map(|role| TeamRoleShown { bucket: bucket.name, role }));
        }
        Ok(roles)
    }

    /// The owning group comes first.
    pub async fn team_members(&self, bucket: &str) -> Result<Vec<TeamMember>, AdminError> {
        let meta = self.metadata();
        let view = find(&meta, bucket).await?;
        let members = teams::members(&*current(&meta).await?, view.bucket.id, &view.config.owner);
        Ok(members.into_iter().map(|(user, role)| TeamMember { user, role: Some(role) }).collect())
    }

    pub async fn set_team_member(
        &self,
        bucket: &str,
        member: TeamMember,
    ) -> Result<Vec<TeamMember>, AdminError> {
        let meta = self.metadata();
        let view = find(&meta, bucket).await?;
        let subject = teams::resolve_member(&*current(&meta).await?, &member.user, member.role)?;
        let change = MemberChange {
            bucket: view.bucket.id,
            owner: &view.config.owner,
            subject: &subject,
            role: member.role,
            by: None,
        };
        teams::set_member(&meta, &change).await?;
        self.team_members(bucket).await
    }
}
