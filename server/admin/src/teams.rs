//! The members of team spaces. Managers change them too, in the web app.

use crate::{Admin, AdminError, buckets::find};
use holdfast_gateway_identity::{
    current,
    teams::{self, MemberChange, TeamRole},
};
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

impl Admin {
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
        let (view, subject) =
            (find(&meta, bucket).await?, current(&meta).await?.resolve_subject(&member.user));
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
