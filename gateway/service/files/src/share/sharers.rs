//! The rules for who may share in a space, and in whose name.

use crate::{Sharing, Space, fail};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{ErrorKind, Result, grants::SHARING};
use holdfast_gateway_identity::{groups, teams::TeamRole};
use holdfast_meta_raft_machine::{cluster_version::RESTRICTED_FOLDERS, trash::is_suspended};

impl Space {
    /// `None` unless it is a team space.
    pub fn sharing(&self) -> Option<Sharing> {
        let config = &self.bucket.config;
        groups::name_of(&config.owner).map(|_| Sharing::of(config.documents.get(SHARING)))
    }

    /// Applies to new shares and links. The existing ones keep their issuers.
    ///
    /// # Errors
    /// If the caller is no manager of a team space.
    #[boxed]
    pub async fn set_sharing(&self, sharing: Sharing) -> Result<()> {
        self.require_owner()?;
        if self.sharing().is_none() {
            return fail(ErrorKind::Invalid, "only a team space has this setting");
        }
        self.files.require_cluster_version(RESTRICTED_FOLDERS).await?;
        let text = (sharing != Sharing::Personal).then(|| sharing.name().to_owned());
        let details = vec![("sharing", sharing.name().to_owned())];
        self.configure("space.set-sharing", details, self.bucket.set_document(SHARING, text)?).await
    }

    /// No user's policy binds the team, so a user whom a policy limits cannot act for it.
    fn acts_for_team(&self) -> bool {
        let least = match self.sharing() {
            None | Some(Sharing::Personal) => return false,
            Some(Sharing::Team) => TeamRole::Manager,
            Some(Sharing::Editors) => TeamRole::Editor,
        };
        self.auth.team_role() >= Some(least) && !self.is_limited_by_policy()
    }

    /// The issuer of the shares and links that the caller creates.
    pub(crate) fn issuer(&self) -> String {
        if self.acts_for_team() { &self.bucket.config.owner } else { &self.caller.user }.clone()
    }

    /// Whether the caller may create shares and links somewhere in the space.
    pub fn may_share(&self) -> bool {
        self.require_sharer().is_ok()
    }

    pub(crate) fn require_sharer(&self) -> Result<()> {
        if self.auth.team_role() == Some(TeamRole::Editor) && self.acts_for_team() {
            Ok(())
        } else {
            self.require_owner()
        }
    }

    /// Whether a caller who [may share](Self::may_share) may see and change a share or link of `key`. An editor has those of the
    /// team for what the editor may write, but not for the whole space.
    pub(crate) fn manages_grant(&self, key: &[u8], issuer: Option<&str>) -> bool {
        self.auth.team_role() != Some(TeamRole::Editor)
            || issuer.is_none_or(|issuer| issuer == self.bucket.config.owner)
                && !key.is_empty()
                && !is_suspended(key)
                && self.may_write_key(key)
    }

    /// Refuses to create a share or a link of `key` that the caller could not manage.
    pub(crate) fn require_grantable(&self, key: &[u8]) -> Result<()> {
        if self.manages_grant(key, None) {
            return Ok(());
        }
        fail(
            ErrorKind::Denied,
            "an editor can share only files and folders that the editor may change: ask a manager",
        )
    }

    /// Refuses to give, change or remove the share of `user` for a file or the folder of the same name, unless the caller manages it.
    pub(crate) async fn require_manageable(&self, key: &[u8], user: &str) -> Result<()> {
        if self.auth.team_role() != Some(TeamRole::Editor) {
            return Ok(());
        }
        self.require_grantable(key)?;
        let (bucket, name) = (Some(self.bucket.bucket.id), key.strip_suffix(b"/").unwrap_or(key));
        let folders = self.files.folder_shares(bucket, Some(user.to_owned())).await?.into_iter();
        let folders = folders.flat_map(|(_, _, shares)| shares.0).map(|share| (share.path, share.issuer));
        let files = self.files.file_shares(bucket, Some(user)).await?.into_iter();
        let mut all = folders.chain(files.map(|(_, _, share)| (share.path, share.issuer)));
        if all.any(|(path, issuer)| {
            path.strip_suffix(b"/").unwrap_or(&path) == name && !self.manages_grant(&path, issuer.as_deref())
        }) {
            return fail(
                ErrorKind::Denied,
                "a manager has given this share in the manager's own name: ask a manager",
            );
        }
        Ok(())
    }

    /// Whether a link is the caller's own or the team's.
    pub(crate) fn is_own_link(&self, creator: &str) -> bool {
        creator == self.caller.user || (creator == self.bucket.config.owner && !self.is_limited_by_policy())
    }
}
