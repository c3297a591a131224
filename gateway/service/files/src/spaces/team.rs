//! Lists and changes the members of a team space.

use crate::{Operation, Role, Space, fail};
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

    pub(crate) fn is_limited_by_policy(&self) -> bool {
        let is_allowed = |operation: &Operation| operation.is_allowed(&self.auth, Some(b"*"), None, false);
        self.policies_vary_under(b"")
            || ![Operation::Read, Operation::ReadVersion, Operation::Write, Operation::Delete]
                .iter()
                .all(is_allowed)
    }

    /// Gives a user or a group a role, or with `None` removes it. Members can remove themselves.
    ///
    /// # Errors
    /// If the caller is no manager, or see [`teams::set_member`].
    #[boxed]
    pub async fn set_member(&self, subject: &str, role: Option<TeamRole>) -> Result<()> {
        let subject: &str =
            &teams::resolve_member(&self.gateway().identities.directory.now(), subject, role)?;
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
            let old_role =
                self.members().into_iter().find(|(member, _)| member == subject).map(|(_, role)| role);
            if role > old_role && self.is_limited_by_policy() {
                let text = "a policy limits your access to this space, and would not limit the member's: ask an \
                            administrator, or share a folder instead";
                return fail(ErrorKind::Denied, text);
            }
            let change = MemberChange { bucket, owner, subject, role, by: Some(&self.caller.user) };
            teams::set_member(self.gateway().meta(), &change).await?;
            if role < Some(TeamRole::Editor) {
                self.cancel_lapsed_uploads(subject).await;
            }
            if let Some(role) = role.filter(|_| old_role.is_none()) {
                self.notify_of_share(self.whole_space_target(), subject, role.into()).await;
            }
            Ok(())
        };
        self.audited("member.set", details, work).await
    }
}
