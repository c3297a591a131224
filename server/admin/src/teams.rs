//! The members of team spaces. Managers change them too, in the web app.

use crate::{Admin, AdminError, buckets::find};
use holdfast_gateway_identity::{
    current,
    teams::{self, MemberChange, TeamRole},
};
use holdfast_meta_raft_machine::ask::BucketById;
use serde::{Deserialize, Serialize};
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

impl Admin {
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
