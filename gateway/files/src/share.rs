//! Directories and files that users share with each other.

use crate::{
    Files, Space, SpaceInfo, fail,
    paths::{Node, not_found},
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    limits::KEY_BYTES_MAX,
};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result, settings::Ownership};
use holdfast_gateway_identity::{groups, shown};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    ask::SharesOf,
    cluster_version::FILE_SHARES,
    command::{Command, Rejection},
    records::{Share, Shares},
};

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
    /// Shares a directory with a user, or changes the user's role. An empty path shares the whole space.
    ///
    /// # Errors
    /// If the caller is not the owner, the user or the directory does not exist, or there are too many shares.
    pub async fn share(&self, path: &[u8], user: &str, role: Role) -> Result<()> {
        let mut details = audit_details(path, user);
        details.push(("role", role.name().to_owned()));
        self.audited("share.set", details, self.grant(path, user, role)).await
    }

    /// [`share`](Self::share) for the directory or the file at `path`, which has no slash at its end.
    ///
    /// # Errors
    /// As [`share`](Self::share), and if the user is the caller.
    pub async fn share_entry(&self, path: &[u8], user: &str, role: Role) -> Result<()> {
        let mut details = audit_details(path, user);
        details.push(("role", role.name().to_owned()));
        let work = async {
            self.check_grant(user, role)?;
            if user == self.caller.user {
                return fail(ErrorKind::Invalid, "you cannot share with yourself: name another user");
            }
            match self.node_at(path).await? {
                Some(Node::File(_)) => self.grant_file(path, user, role).await,
                None if !path.is_empty() => Err(not_found(path)),
                Some(Node::Folder(_)) | None => self.grant(path, user, role).await,
            }
        };
        self.audited("share.set", details, work).await
    }

    fn check_grant(&self, user: &str, role: Role) -> Result<()> {
        self.require_owner()?;
        if role == Role::Owner {
            return fail(ErrorKind::Invalid, "the role must be viewer or editor");
        }
        if !self.gateway().identities.directory.now().is_subject(user) {
            let missing = groups::name_of(user)
                .map_or_else(|| format!("user {user}"), |group| format!("group {group}"));
            return fail(ErrorKind::NotFound, format!("there is no {missing}"));
        }
        if self.auth.is_team_member() && user == self.caller.user {
            return fail(
                ErrorKind::Invalid,
                "you already have access to this space through your group: name another user",
            );
        }
        if self.bucket.ownership != Ownership::BucketOwnerEnforced {
            // Files that guests write would belong to them, and the owner could not read them.
            let text = "this space cannot be shared, because files in it belong to their uploader: set the \
                 bucket's object ownership to BucketOwnerEnforced with an S3 client";
            return fail(ErrorKind::Invalid, text);
        }
        Ok(())
    }

    async fn grant_file(&self, path: &[u8], user: &str, role: Role) -> Result<()> {
        self.files.require_cluster_version(FILE_SHARES).await?;
        let key = self.checked_key(path)?;
        if role == Role::Viewer {
            self.check_no_editor_above(&key, user).await?;
        }
        self.set_file_share(key, user, Some(role == Role::Editor)).await
    }

    async fn set_file_share(&self, path: Vec<u8>, user: &str, writes: Option<bool>) -> Result<()> {
        let command =
            Command::ShareFile { bucket: self.bucket.bucket.id, path, user: user.to_owned(), writes };
        match self.gateway().engine.run(command).await {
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

    async fn grant(&self, path: &[u8], user: &str, role: Role) -> Result<()> {
        self.check_grant(user, role)?;
        let key = self.share_key(path, user)?;
        if role == Role::Viewer {
            self.check_no_editor_above(&key, user).await?;
        }
        self.set_share(key, user, Some(role == Role::Editor)).await
    }

    /// Stops sharing a directory or a file with a user.
    ///
    /// # Errors
    /// If the caller is not the owner, or there is no such share.
    pub async fn unshare(&self, path: &[u8], user: &str) -> Result<()> {
        let work = async {
            self.require_owner()?;
            let (directory, file) = (self.share_key(path, user)?, self.to_key(path));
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
        self.require_owner()?;
        let found = self.meta().ask(SharesOf { bucket: Some(self.bucket.bucket.id), user: None }).await?;
        let all = found
            .into_iter()
            .flat_map(|(_, user, Shares(shares))| shares.into_iter().map(move |share| (user.clone(), share)));
        let files = self.files.file_shares(Some(self.bucket.bucket.id), None).await?.into_iter();
        let files = files.map(|(_, _, file)| (file.user, Share { path: file.path, writes: file.writes }));
        let inside = all.chain(files).filter(|(_, share)| share.path.starts_with(&self.base));
        let info = |(user, share): (String, Share)| ShareInfo {
            path: self.to_path(share.path),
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
        let query = SharesOf { bucket: Some(self.bucket.bucket.id), user: Some(user.to_owned()) };
        let given = self.meta().ask(query).await?;
        let is_above = |share: &Share| share.writes && share.path != key && key.starts_with(&share.path);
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
        let command =
            Command::Share { bucket: self.bucket.bucket.id, path: key, user: user.to_owned(), writes };
        match self.gateway().engine.run(command).await {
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
        let names = identities.records.below("group/").map(|(name, _)| name.to_owned());
        Ok(names.filter(|name| name.to_lowercase().contains(&search)).take(FOUND_MAX).collect())
    }

    /// Refuses a feature until a rolling upgrade has reached its cluster version.
    pub(crate) async fn require_cluster_version(&self, version: u32) -> Result<()> {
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

    /// The directories that are shared with a user, as spaces.
    pub(crate) async fn shared_with(&self, user: &str) -> Result<Vec<SpaceInfo>> {
        let (identities, mut found) = (self.gateway().identities.directory.now(), Vec::new());
        let subjects = identities.subjects_of(user);
        for subject in &subjects {
            found.extend(
                self.gateway().meta().ask(SharesOf { bucket: None, user: Some(subject.clone()) }).await?,
            );
        }
        let names = self.bucket_owners(found.iter().map(|(bucket, ..)| *bucket).collect()).await?;
        let mut spaces: Vec<SpaceInfo> = Vec::new();
        for (bucket, subject, Shares(shares)) in found {
            let Some((name, owner)) = names.get(&bucket) else { continue };
            if !identities.is_enabled(owner) || (subject != user && subjects.contains(owner)) {
                continue;
            }
            for share in shares {
                let name = format!("{name}/{}", String::from_utf8_lossy(&share.path));
                let name = name.trim_end_matches('/').to_owned();
                let id = if share.path.is_empty() {
                    Some(bucket.0)
                } else {
                    self.directory_node(bucket, &share.path).await?.map(|node| node.0)
                };
                let Some(id) = id else { continue };
                if spaces.len() == SHOWN_MAX {
                    return Ok(spaces);
                }
                let (owner, role) = (shown(owner).to_owned(), Role::of_guest(share.writes));
                match spaces.iter_mut().find(|space| space.name == name) {
                    Some(space) if share.writes => space.role = role,
                    Some(_) => {}
                    None => spaces.push(SpaceInfo { name, id, owner, role, bytes: 0, files: 0 }),
                }
            }
        }
        Ok(spaces)
    }
}
