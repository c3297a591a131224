//! Lists and changes the members of a team space.

use crate::{Role, Space, fail};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{ErrorKind, Result, settings::Ownership};
use holdfast_gateway_identity::teams::{self, MemberChange, TeamRole};

impl From<TeamRole> for Role {
    fn from(role: TeamRole) -> Self {
        match role {
            TeamRole::Viewer => Self::Viewer,
            TeamRole::Editor => Self::Editor,
            TeamRole::Manager => Self::Owner,
        }
    }
}

impl Space {
    /// The users and groups of the team, the owning group first. It is empty unless the caller is a member.
    pub fn members(&self) -> Vec<(String, TeamRole)> {
        if !self.auth.is_team_member() {
            return Vec::new();
        }
        teams::members(
            &self.gateway().identities.directory.now(),
            self.bucket.bucket.id,
            &self.bucket.config.owner,
        )
    }

    /// Gives a user or a group a role, or with `None` removes it. Members can remove themselves.
    ///
    /// # Errors
    /// If the caller is no manager, or see [`teams::set_member`].
    #[boxed]
    pub async fn set_member(&self, subject: &str, role: Option<TeamRole>) -> Result<()> {
        let subject: &str = &self.gateway().identities.directory.now().resolve_subject(subject);
        let details =
            vec![("user", subject.to_owned()), ("role", role.map_or("none", TeamRole::name).to_owned())];
        let work = async {
            if subject != self.caller.user || role.is_some() {
                self.require_owner()?;
            }
            if role.is_some() && self.bucket.ownership != Ownership::BucketOwnerEnforced {
                let text = "files in this space belong to their uploader: ask an administrator to set its object \
                            ownership to BucketOwnerEnforced";
                return fail(ErrorKind::Invalid, text);
            }
            let (bucket, owner) = (self.bucket.bucket.id, self.bucket.config.owner.as_str());
            let is_new = self.members().iter().all(|(member, _)| member != subject);
            let change = MemberChange { bucket, owner, subject, role, by: Some(&self.caller.user) };
            teams::set_member(self.gateway().meta(), &change).await?;
            if role < Some(TeamRole::Editor) {
                self.cancel_lapsed_uploads(subject).await;
            }
            if let Some(role) = role.filter(|_| is_new) {
                self.notify_of_share(self.whole_space_target(), subject, role.into()).await;
            }
            Ok(())
        };
        self.audited("member.set", details, work).await
    }
}
