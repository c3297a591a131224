//! Directories that users share with each other.

use crate::{Files, Space, SpaceInfo, fail};
use holdfast_core::{
    ids::{BucketId, NodeId},
    limits::KEY_BYTES_MAX,
};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result, settings::Ownership};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    ask::SharesOf,
    command::{Command, Rejection},
    records::{Share, Shares},
};
use std::collections::BTreeMap;

/// Bytes of a user's name.
const NAME_MAX: usize = 64;

/// Shares that a user's list of spaces shows. The list must fit in one response.
const SHOWN_MAX: usize = 1000;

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

/// A directory that is shared with a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareInfo {
    pub path: Vec<u8>,
    pub user: String,
    pub role: Role,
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

    async fn grant(&self, path: &[u8], user: &str, role: Role) -> Result<()> {
        self.require_owner()?;
        if role == Role::Owner {
            return fail(ErrorKind::Invalid, "a role is viewer or editor");
        }
        if !self.gateway().identities.directory.now().users.contains_key(user) {
            return fail(ErrorKind::NotFound, format!("there is no user {user}"));
        }
        if self.bucket.ownership != Ownership::BucketOwnerEnforced {
            // Files that guests write would belong to them, and the owner could not read them.
            let text = "what is written to this bucket belongs to whoever writes it: set its object ownership to \
                BucketOwnerEnforced, by S3, to share it";
            return fail(ErrorKind::Invalid, text);
        }
        let key = self.share_key(path, user)?;
        if role == Role::Viewer {
            self.check_no_editor_above(&key, user).await?;
        }
        self.set_share(key, user, Some(role == Role::Editor)).await
    }

    /// Stops sharing a directory with a user.
    ///
    /// # Errors
    /// If the caller is not the owner, or there is no such share.
    pub async fn unshare(&self, path: &[u8], user: &str) -> Result<()> {
        let work = async {
            self.require_owner()?;
            self.set_share(self.share_key(path, user)?, user, None).await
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
        let inside = all.filter(|(_, share)| share.path.starts_with(&self.base));
        let info = |(user, share): (String, Share)| ShareInfo {
            path: self.to_path(share.path),
            user,
            role: Role::of_guest(share.writes),
        };
        Ok(inside.take(2 * SHOWN_MAX).map(info).collect())
    }

    fn share_key(&self, path: &[u8], user: &str) -> Result<Vec<u8>> {
        if user.len() > NAME_MAX || path.len() > KEY_BYTES_MAX {
            return fail(ErrorKind::Malformed, "a name that is too long");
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
        fail(ErrorKind::Invalid, format!("{user} may write to all of \"{place}\", and with that to this"))
    }

    async fn set_share(&self, key: Vec<u8>, user: &str, writes: Option<bool>) -> Result<()> {
        let command =
            Command::Share { bucket: self.bucket.bucket.id, path: key, user: user.to_owned(), writes };
        match self.gateway().engine.run(command).await {
            Err(EngineError::Rejected(Rejection::NoSuchKey)) => {
                let or = if writes.is_some() { "" } else { ", or it is not shared with that user" };
                fail(ErrorKind::NotFound, format!("there is no such directory{or}"))
            }
            Err(EngineError::Rejected(Rejection::TooLarge)) => Err(GatewayError::TooManyShares),
            done => Ok(done.map(drop)?),
        }
    }
}

impl Files {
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

    /// The directories that are shared with a user, as spaces. `names` has the names of all buckets.
    pub(crate) async fn shared_with(
        &self,
        user: &str,
        names: &BTreeMap<BucketId, String>,
    ) -> Result<Vec<SpaceInfo>> {
        let query = SharesOf { bucket: None, user: Some(user.to_owned()) };
        let mut spaces = Vec::new();
        for (bucket, _, Shares(shares)) in self.gateway().meta().ask(query).await? {
            let Some(name) = names.get(&bucket) else { continue };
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
                spaces.push(SpaceInfo { name, id, role: Role::of_guest(share.writes), bytes: 0, files: 0 });
            }
        }
        Ok(spaces)
    }
}
