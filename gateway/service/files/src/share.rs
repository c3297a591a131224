//! Directories and files that users share with each other.

pub(crate) mod collaboration;
pub(crate) mod file_share;
pub(crate) mod invitation;
pub(crate) mod issuer;
pub(crate) mod share_listing;
pub(crate) mod share_notice;
pub(crate) mod sharers;
pub(crate) mod sharing_counts;

use crate::{
    Files, Space, fail,
    share::{
        invitation::{GuestMail, Invitation, Recipient},
        issuer::is_active,
    },
    tree::paths::{Node, not_found},
};
use holdfast_boxed::boxed;
use holdfast_core::{
    ids::{BucketId, NodeId},
    limits::KEY_BYTES_MAX,
};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result, settings::Ownership};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{invitations, shown};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    cluster_version::{FILE_SHARES, SHARE_ISSUERS},
    command::{Command, Rejection, ShareChange},
    records::{Share, Shares},
    trash::{is_suspended, labelled_path},
};
use std::collections::BTreeSet;

/// Bytes of a user's name, or of `group:NAME`.
const NAME_MAX: usize = 70;

/// Shares that a user's list of spaces shows. The list must fit in one response.
pub(crate) const SHOWN_MAX: usize = 1000;

/// What a user may do in a space.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Owner,
    Editor,
    Viewer,
}

impl Role {
    pub(crate) fn of_guest(writes: bool) -> Self {
        if writes { Self::Editor } else { Self::Viewer }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Owner => "owner",
            Self::Editor => "editor",
            Self::Viewer => "viewer",
        }
    }
}

/// A directory or a file that is shared with a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareInfo {
    pub path: Vec<u8>,
    pub user: String,
    pub role: Role,
    /// Who gave the share: a user, or `group:NAME` for a team.
    pub issuer: String,
    /// The share gives nothing: it is `in_trash`, or its issuer has left, or is disabled or deleted.
    pub suspended: bool,
    /// Its folder is in the trash. The share returns with the folder, and its path has a label until then.
    pub in_trash: bool,
    /// The recipient is disabled or has left, and cannot use it.
    pub recipient_disabled: bool,
    /// A restricted folder does not list the recipient, who therefore cannot use it.
    pub is_restricted: bool,
}

impl ShareInfo {
    pub fn is_file(&self) -> bool {
        !self.path.is_empty() && !self.path.ends_with(b"/")
    }
}

/// Splits `NAME@NODE`, the name of a shared directory that stays valid when the directory moves.
pub fn parse_pinned(space: &str) -> Option<(&str, NodeId)> {
    let (name, node) = space.rsplit_once('@')?;
    Some((name, NodeId(node.parse().ok()?)))
}

fn audit_details(path: &[u8], user: &str) -> Vec<(&'static str, String)> {
    vec![("path", String::from_utf8_lossy(path).into_owned()), ("user", user.to_owned())]
}

impl Space {
    /// A number for each share that gives the caller this whole space, in ascending order. A share keeps its number until
    /// it is removed or reduced from editor to viewer. Owners and team members need no share, so they get none.
    pub fn grants(&self) -> Vec<u64> {
        if self.auth.is_team_member() {
            return Vec::new();
        }
        let covering = self.shares.iter().filter(|share| self.base.starts_with(&share.path));
        covering.map(|share| share.granted_ms).collect::<BTreeSet<u64>>().into_iter().collect()
    }

    /// Shares a directory with a user, or changes the user's role. An empty path shares the whole space.
    ///
    /// # Errors
    /// If the caller is not the owner, the user or the directory does not exist, or there are too many shares.
    pub async fn share(&self, path: &[u8], user: &str, role: Role) -> Result<()> {
        self.give(path, false, user, role, Invitation::default()).await
    }

    /// [`share`](Self::share) for the directory or the file at `path`, which has no slash at its end.
    ///
    /// # Errors
    /// As [`share`](Self::share).
    pub async fn share_entry(&self, path: &[u8], user: &str, role: Role) -> Result<()> {
        self.invite(path, user, role, Invitation::default()).await
    }

    /// [`share_entry`](Self::share_entry) with a message or an end date for a guest.
    ///
    /// # Errors
    /// As [`share`](Self::share), and if the guest policy forbids the address.
    pub async fn invite(&self, path: &[u8], user: &str, role: Role, invitation: Invitation) -> Result<()> {
        self.give(path, true, user, role, invitation).await
    }

    #[boxed]
    async fn give(
        &self,
        path: &[u8],
        may_be_file: bool,
        user: &str,
        role: Role,
        invitation: Invitation,
    ) -> Result<()> {
        let user: &str = &self.gateway().identities.directory.now().resolve_recipient(user)?;
        let path: &[u8] = &self.resolve(path).await?;
        let mut details = audit_details(path, user);
        details.push(("role", role.name().to_owned()));
        let work = async {
            self.check_grant(user, role)?;
            self.require_grantable(&self.share_key(path, user)?)?;
            let recipient = self.recipient(path, user, invitation).await?;
            let token = recipient.guest.as_ref().and_then(GuestMail::token);
            let given = self.give_to(path, may_be_file, recipient, role).await;
            if let Some(token) = token.filter(|_| given.is_err()) {
                invitations::withdraw(self.gateway().meta(), &token, unix_ms()).await?;
            }
            given
        };
        self.audited("share.set", details, work).await
    }

    async fn give_to(&self, path: &[u8], may_be_file: bool, recipient: Recipient, role: Role) -> Result<()> {
        let (user, writes) = (recipient.subject.as_str(), role == Role::Editor);
        let node = if may_be_file { self.node_at(path).await? } else { None };
        let is_file = matches!(node, Some(Node::File(_)));
        if may_be_file && node.is_none() && !path.is_empty() {
            return Err(not_found(path));
        }
        let key = if is_file { self.checked_key(path)? } else { self.share_key(path, user)? };
        self.require_manageable(&key, user).await?;
        self.require_listed(&key, user)?;
        if !writes {
            self.check_no_editor_above(&key, user).await?;
        }
        let target = self.target_to_announce(path, &key, &recipient).await?;
        if is_file {
            self.files.require_cluster_version(FILE_SHARES).await?;
            self.set_file_share(key, user, Some(writes)).await?;
        } else {
            self.set_share(key, user, Some(writes)).await?;
        }
        match (target, recipient.guest) {
            (Some(target), Some(guest)) => self.mail_guest(user, guest, target).await?,
            (Some(target), None) => self.notify_of_share(target, user, role).await,
            (None, _) => {}
        }
        Ok(())
    }

    fn check_grant(&self, user: &str, role: Role) -> Result<()> {
        self.require_sharer()?;
        if role == Role::Owner {
            return fail(ErrorKind::Invalid, "the role must be viewer or editor");
        }
        if self.auth.is_team_member() && user == self.caller.user {
            return fail(
                ErrorKind::Invalid,
                "you already have access to this space through your group: name another user",
            );
        }
        let subjects = self.gateway().identities.directory.now().subjects_of(&self.caller.user);
        if !self.is_owned_by_caller() && subjects.iter().any(|own| own == user) {
            // The editor would keep that access after leaving the team.
            return fail(
                ErrorKind::Denied,
                "an editor cannot share with a group that the editor is in: ask a manager",
            );
        }
        if user == self.caller.user {
            return fail(ErrorKind::Invalid, "you cannot share with yourself: name another user");
        }
        if self.bucket.ownership != Ownership::BucketOwnerEnforced {
            // Files that guests write would belong to them, and the owner could not read them.
            let text = "this space cannot be shared, because files in it belong to their uploader: set the \
                 bucket's object ownership to BucketOwnerEnforced with an S3 client";
            return fail(ErrorKind::Invalid, text);
        }
        Ok(())
    }

    /// The command that gives a share in the caller's name, or with `writes` of `None` removes it.
    async fn share_command(&self, path: Vec<u8>, user: &str, writes: Option<bool>) -> Result<Command> {
        let (bucket, user) = (self.bucket.bucket.id, user.to_owned());
        let has_issuers = !self.gateway().is_before(SHARE_ISSUERS).await?;
        Ok(match writes {
            Some(writes) if has_issuers => {
                let change = ShareChange::Issue { path, guest: user, writes, issuer: self.issuer() };
                Command::ChangeShares { bucket, change }
            }
            _ if path.is_empty() || path.ends_with(b"/") => Command::Share { bucket, path, user, writes },
            _ => Command::ShareFile { bucket, path, user, writes },
        })
    }

    /// Makes the caller, or the team, the issuer of a share, which ends its suspension.
    ///
    /// # Errors
    /// If the caller is neither the owner nor a manager, or there is no such share.
    pub async fn adopt_share(&self, path: &[u8], user: &str) -> Result<()> {
        let work = async {
            self.require_owner()?;
            self.check_grant(user, Role::Viewer)?;
            self.files.require_cluster_version(SHARE_ISSUERS).await?;
            // A file and a directory can have the same name.
            let mut is_found = false;
            for path in [self.share_key(path, user)?, self.to_key(path)] {
                let change = ShareChange::Adopt { path, guest: user.to_owned(), issuer: self.issuer() };
                match self
                    .gateway()
                    .engine
                    .run(Command::ChangeShares { bucket: self.bucket.bucket.id, change })
                    .await
                {
                    Ok(_) => is_found = true,
                    Err(EngineError::Rejected(Rejection::NoSuchKey)) => {}
                    Err(error) => return Err(GatewayError::from(error)),
                }
            }
            if is_found {
                Ok(())
            } else {
                fail(ErrorKind::NotFound, "this file or folder is not shared with that user")
            }
        };
        self.audited("share.adopt", audit_details(path, user), work).await
    }

    /// Removes the caller's own share of the directory at `path`, or of the file that this space is.
    ///
    /// # Errors
    /// If that is not shared with the caller by name.
    #[boxed]
    pub async fn decline_share(&self, path: &[u8]) -> Result<()> {
        let user = self.caller.user.as_str();
        let work = async {
            let removed = match &self.file {
                Some(share) => self.set_file_share(share.path.clone(), user, None).await,
                None => self.set_share(self.share_key(path, user)?, user, None).await,
            };
            match removed {
                Err(error) if error.kind() == ErrorKind::NotFound => fail(
                    ErrorKind::NotFound,
                    "this is not shared with you by name: only the owner can remove a share with a group",
                ),
                removed => removed,
            }
        };
        self.audited("share.decline", audit_details(path, user), work).await
    }

    async fn set_file_share(&self, path: Vec<u8>, user: &str, writes: Option<bool>) -> Result<()> {
        let command = self.share_command(path, user, writes).await?;
        let result = self.gateway().engine.run(command).await;
        if result.is_ok() && writes != Some(true) {
            self.cancel_lapsed_uploads(user).await;
        }
        match result {
            Err(EngineError::Rejected(Rejection::NoSuchKey)) => {
                fail(ErrorKind::NotFound, "the file was just moved or deleted")
            }
            Err(EngineError::Rejected(Rejection::TooLarge)) => fail(
                ErrorKind::Invalid,
                "this space has too many shared files: remove shares, or share a folder",
            ),
            done => Ok(done.map(drop)?),
        }
    }

    /// Stops sharing a directory or a file with a user. Guests who name themselves decline their share.
    ///
    /// # Errors
    /// If the caller is not the owner, or there is no such share.
    pub async fn unshare(&self, path: &[u8], user: &str) -> Result<()> {
        let identities = self.gateway().identities.directory.now();
        let subject = identities.resolve_subject(user);
        let removed = self.unshare_with(path, &subject).await;
        // The text can be one user's login and another's address. Neither may keep access.
        let Some(successor) = identities.successor(user).filter(|other| *other != subject) else {
            return removed;
        };
        match (removed, self.unshare_with(path, &successor).await) {
            (Err(error), second) if error.kind() == ErrorKind::NotFound => second,
            (first, Err(error)) if error.kind() == ErrorKind::NotFound => first,
            (first, second) => first.and(second),
        }
    }

    #[boxed]
    async fn unshare_with(&self, path: &[u8], user: &str) -> Result<()> {
        let path: &[u8] = &self.resolve_in_history(path).await?;
        if user == self.caller.user && self.require_owner().is_err() {
            return self.decline_share(path).await;
        }
        let work = async {
            self.require_sharer()?;
            let (directory, file) = (self.share_key(path, user)?, self.to_key(path));
            self.require_manageable(&directory, user).await?;
            let files = self.files.file_shares(Some(self.bucket.bucket.id), Some(user)).await?;
            if !files.iter().any(|(_, _, share)| share.path == file) {
                return self.set_share(directory, user, None).await;
            }
            self.set_file_share(file, user, None).await?;
            // A directory can have the same name, and a share of its own.
            match self.set_share(directory, user, None).await {
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
                done => done,
            }
        };
        self.audited("share.remove", audit_details(path, user), work).await
    }

    /// # Errors
    /// If the caller is not the owner.
    pub async fn list_shares(&self) -> Result<Vec<ShareInfo>> {
        self.require_sharer()?;
        let found = self.files.folder_shares(Some(self.bucket.bucket.id), None).await?;
        let all = found
            .into_iter()
            .flat_map(|(_, user, Shares(shares))| shares.into_iter().map(move |share| (user.clone(), share)));
        let files = self.files.file_shares(Some(self.bucket.bucket.id), None).await?.into_iter();
        let files = files.map(|(_, _, file)| {
            (file.user, Share { path: file.path, writes: file.writes, issuer: file.issuer, granted_ms: 0 })
        });
        let inside = all.chain(files).filter(|(_, share)| {
            share.path.starts_with(&self.base) && self.manages_grant(&share.path, share.issuer.as_deref())
        });
        let (identities, owner) =
            (self.gateway().identities.directory.now(), self.bucket.config.owner.as_str());
        let info = |(user, share): (String, Share)| ShareInfo {
            issuer: identities.shown_login(shown(share.issuer.as_deref().unwrap_or(owner))),
            recipient_disabled: !identities.is_enabled(&user),
            is_restricted: self.require_listed(&share.path, &user).is_err(),
            suspended: is_suspended(&share.path)
                || !is_active(&identities, self.bucket.bucket.id, owner, share.issuer.as_deref()),
            in_trash: is_suspended(&share.path),
            path: self.to_path(labelled_path(&share.path)),
            user,
            role: Role::of_guest(share.writes),
        };
        Ok(inside.take(2 * SHOWN_MAX).map(info).collect())
    }

    fn share_key(&self, path: &[u8], user: &str) -> Result<Vec<u8>> {
        if user.len() > NAME_MAX || path.len() > KEY_BYTES_MAX {
            return fail(ErrorKind::Malformed, "the user name or the path is too long");
        }
        let mut key = self.to_key(path);
        if !key.is_empty() && !key.ends_with(b"/") {
            key.push(b'/');
        }
        Ok(key)
    }

    /// A viewer's share would have no effect below a directory that the same user may edit.
    async fn check_no_editor_above(&self, key: &[u8], user: &str) -> Result<()> {
        let given = self.files.folder_shares(Some(self.bucket.bucket.id), Some(user.to_owned())).await?;
        let identities = self.gateway().identities.directory.now();
        let is_above = |share: &Share| {
            share.writes
                && share.path != key
                && key.starts_with(&share.path)
                && is_active(
                    &identities,
                    self.bucket.bucket.id,
                    &self.bucket.config.owner,
                    share.issuer.as_deref(),
                )
        };
        let Some(above) = given.into_iter().flat_map(|(_, _, Shares(shares))| shares).find(is_above) else {
            return Ok(());
        };
        let place = String::from_utf8_lossy(&self.to_path(above.path)).into_owned();
        fail(
            ErrorKind::Invalid,
            format!(
                "the viewer role would have no effect, because {user} is an editor of \"{place}\", \
                 which contains this folder"
            ),
        )
    }

    async fn set_share(&self, key: Vec<u8>, user: &str, writes: Option<bool>) -> Result<()> {
        let command = self.share_command(key, user, writes).await?;
        let result = self.gateway().engine.run(command).await;
        if result.is_ok() && writes != Some(true) {
            self.cancel_lapsed_uploads(user).await;
        }
        match result {
            Err(EngineError::Rejected(Rejection::NoSuchKey)) => {
                let or = if writes.is_some() { "" } else { ", or is not shared with that user" };
                fail(ErrorKind::NotFound, format!("the folder does not exist{or}"))
            }
            Err(EngineError::Rejected(Rejection::TooLarge)) => Err(GatewayError::TooManyShares),
            done => Ok(done.map(drop)?),
        }
    }
}

impl Files {
    /// Groups whose names contain `search`, to share with.
    ///
    /// # Errors
    /// If the caller is no longer valid.
    pub async fn find_groups(&self, caller: &crate::Caller, search: &str) -> Result<Vec<String>> {
        const FOUND_MAX: usize = 50;
        self.identify(caller).await?;
        let (identities, search) = (self.gateway().identities.directory.now(), search.to_lowercase());
        let names = holdfast_gateway_identity::discovery::visible_groups(&identities, &caller.user, &search);
        let found = names.filter(|name| name.to_lowercase().contains(&search));
        Ok(found.take(FOUND_MAX).collect())
    }

    /// Refuses a feature until a rolling upgrade has reached its cluster version.
    ///
    /// # Errors
    /// `Busy` until then.
    pub async fn require_cluster_version(&self, version: u32) -> Result<()> {
        if self.gateway().is_before(version).await? {
            return fail(
                ErrorKind::Busy,
                "the cluster is being upgraded: try again after all hosts are upgraded",
            );
        }
        Ok(())
    }

    /// The current key of the shared directory that `NAME@NODE` names.
    pub(crate) async fn pinned_share(
        &self,
        bucket: BucketId,
        name: &str,
        shares: &[Share],
    ) -> Result<Option<Vec<u8>>> {
        let Some((_, node)) = parse_pinned(name) else { return Ok(None) };
        for share in shares {
            if self.directory_node(bucket, &share.path).await? == Some(node) {
                return Ok(Some(share.path.clone()));
            }
        }
        Ok(None)
    }
}
