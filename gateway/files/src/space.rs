//! A caller's handle on a space, and the permission checks that all operations use.

use crate::{
    Caller, Files, fail,
    file_share::{self, NO_DIRECTORY, file_name},
    link_visit::LinkAccess,
    share::parse_pinned,
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    limits::KEY_BYTES_MAX,
};
use holdfast_gateway_bucket::{Action, AuthContext, BucketView, ErrorKind, Gateway, GatewayError, Result};
use holdfast_meta_raft_machine::{
    ask::{NamesAfter, SharesFor},
    records::{Extra, FileShare, Share},
};
use holdfast_meta_raft_server::{Meta, audit_log::Action as AuditAction};
use std::sync::Arc;

const NOT_ALLOWED: &str =
    "you do not have permission to do that here: ask the owner of the space for the editor role";
const NOT_ALLOWED_IN_TEAM: &str =
    "you do not have permission to do that in this team space: ask an administrator";

/// A bucket, or a directory in one, as a caller may use it.
///
/// The handle holds the permissions of the moment when it was opened. A long operation must [`reopen`](Self::reopen)
/// it now and then, so that a revocation takes effect.
#[derive(Clone)]
pub struct Space {
    pub(crate) files: Files,
    pub(crate) caller: Caller,
    /// The name by which the caller opened the space.
    pub(crate) name: String,
    pub(crate) bucket: Arc<BucketView>,
    pub(crate) auth: AuthContext,
    /// The key of the space's root directory; empty for a whole bucket.
    pub(crate) base: Vec<u8>,
    /// The directories of the bucket that are shared with the caller.
    pub(crate) shares: Vec<Share>,
    /// Set if the space is a single shared file.
    pub(crate) file: Option<FileShare>,
    /// Set if the holder of a link acts in the caller's name.
    pub(crate) link: Option<LinkAccess>,
}

impl Files {
    /// Opens `BUCKET`, `BUCKET/DIRECTORY`, or `BUCKET/NAME@NODE`, which follows a shared directory wherever it moves.
    /// `BUCKET@NUMBER` opens a single shared file.
    ///
    /// # Errors
    /// `NotFound` if the space does not exist or the caller may not list it; the two cases look the same.
    pub async fn open(&self, caller: &Caller, name: &str) -> Result<Space> {
        let (bucket, directory) =
            name.split_once('/').map_or((name, None), |(bucket, rest)| (bucket, Some(rest)));
        let shared_file = file_share::parse_space_name(name);
        let bucket = shared_file.map_or(bucket, |(bucket, _)| bucket);
        let (bucket, _) = self.gateway().lookup(bucket, None).await?;
        let who = self.cached_identity(caller)?;
        let missing = || {
            let message = match parse_pinned(name) {
                Some((name, _)) if shared_file.is_some() || name.ends_with('/') => {
                    "the file or folder was deleted, or is no longer shared with you".to_owned()
                }
                Some((name, _)) => format!("the folder {name} was deleted, or is no longer shared with you"),
                None => format!(
                    "the space {name} does not exist, or you have no access to it: check the name, \
                     and that it is still shared with you or your group"
                ),
            };
            GatewayError::new(ErrorKind::NotFound, message)
        };
        let bucket = bucket.ok_or_else(missing)?;
        let identities = self.gateway().identities.directory.now();
        let device = caller.device.as_ref().and_then(|id| identities.device_name(&caller.user, id, 0));
        let auth =
            AuthContext::for_files(who, bucket.clone(), caller.peer).on_device(device.unwrap_or_default());
        // Shares stop while their owner is disabled, and when the owner is deleted.
        let has_shares = auth.is_cross_account() && identities.is_enabled(&bucket.config.owner);
        let (mut shares, mut file) = (Vec::new(), None);
        if let Some((name, number)) = shared_file {
            let share = self.file_share((bucket.bucket.id, name), number, &caller.user).await?;
            file = Some(share.filter(|_| has_shares).ok_or_else(missing)?);
        } else if has_shares {
            let of = |user| self.gateway().meta().ask(SharesFor { bucket: bucket.bucket.id, user });
            let found =
                futures::future::try_join_all(identities.subjects_of(&caller.user).into_iter().map(of))
                    .await?;
            shares = found.into_iter().flat_map(|shares| shares.0).collect();
        }
        let base = match directory {
            _ if file.is_some() => NO_DIRECTORY.to_vec(),
            None => Vec::new(),
            Some(directory) => match self.pinned_share(bucket.bucket.id, directory, &shares).await? {
                Some(key) => key,
                None => format!("{}/", directory.trim_end_matches('/')).into_bytes(),
            },
        };
        let space = Space {
            files: self.clone(),
            caller: caller.clone(),
            name: name.to_owned(),
            bucket,
            auth,
            base,
            shares,
            file,
            link: None,
        };
        if space.is_allowed(Action::ListBucket, None) { Ok(space) } else { Err(missing()) }
    }

    /// The node of the directory with this key, if it exists.
    pub(crate) async fn directory_node(&self, bucket: BucketId, key: &[u8]) -> Result<Option<NodeId>> {
        let query = NamesAfter { bucket, base: key.to_vec(), after: Vec::new(), limit: 1 };
        Ok(self.gateway().meta().ask(query).await?.base)
    }
}

impl Space {
    /// Opens the same space again, with the caller's current permissions.
    ///
    /// # Errors
    /// See [`Files::open`].
    pub async fn reopen(&self) -> Result<Self> {
        let space = self.files.open(&self.caller, &self.name).await?;
        match &self.link {
            Some(link) => {
                link.check(&space).await?;
                Ok(space.through_link(link.clone()))
            }
            None => Ok(space),
        }
    }

    pub fn bucket(&self) -> &BucketView {
        &self.bucket
    }

    pub fn auth(&self) -> &AuthContext {
        &self.auth
    }

    /// Runs a sharing action of the caller, and records it in the audit log.
    pub(crate) async fn audited<T>(
        &self,
        name: &str,
        details: Vec<(&str, String)>,
        work: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let Caller { user, device, peer, .. } = &self.caller;
        let action = AuditAction::of_user(user, peer.address, name).with("space", &self.name);
        let details = details.into_iter().chain(device.clone().map(|device| ("device", device)));
        let action = details.fold(action, |action, (name, value)| action.with(name, value));
        self.meta().audited(action, work, ToString::to_string).await?
    }

    pub(crate) fn gateway(&self) -> &Gateway {
        self.files.gateway()
    }

    pub(crate) fn meta(&self) -> &Meta {
        self.gateway().meta()
    }

    pub(crate) async fn directory_at(&self, key: &[u8]) -> Result<Option<NodeId>> {
        self.files.directory_node(self.bucket.bucket.id, key).await
    }

    /// The bucket's key for a path in the space.
    pub fn to_key(&self, path: &[u8]) -> Vec<u8> {
        match &self.file {
            Some(share) if path == file_name(share) => share.path.clone(),
            Some(_) | None => [self.base.as_slice(), path].concat(),
        }
    }

    /// [`to_key`](Self::to_key) for a name that is about to be changed.
    ///
    /// # Errors
    /// If the key would be too long.
    pub fn checked_key(&self, path: &[u8]) -> Result<Vec<u8>> {
        let key = self.to_key(path);
        if key.len() > KEY_BYTES_MAX {
            return fail(ErrorKind::Invalid, format!("a path must be at most {KEY_BYTES_MAX} bytes long"));
        }
        Ok(key)
    }

    /// The path in the space for a key of the bucket; empty if the key is outside the space.
    pub(crate) fn to_path(&self, key: Vec<u8>) -> Vec<u8> {
        match &self.file {
            Some(share) if key == share.path => file_name(share).to_vec(),
            Some(_) | None => key.strip_prefix(self.base.as_slice()).map_or_else(Vec::new, <[u8]>::to_vec),
        }
    }

    pub(crate) fn is_allowed(&self, action: Action, key: Option<&[u8]>) -> bool {
        self.is_allowed_on_object(action, key, None)
    }

    /// Policies can test an existing version's tags, and it can belong to another account.
    pub(crate) fn is_allowed_on_object(
        &self,
        action: Action,
        key: Option<&[u8]>,
        object: Option<&Extra>,
    ) -> bool {
        // Whatever policies allow, a shared file's space has no other key.
        if self.file.as_ref().zip(key).is_some_and(|(share, key)| key != share.path) {
            return false;
        }
        let text = key.map(String::from_utf8_lossy);
        self.auth.is_allowed_on_file(action, text.as_deref(), object, self.is_shared(action, key))
    }

    /// Whether a share lets the caller perform `action` on `key`, or on the space's root.
    fn is_shared(&self, action: Action, key: Option<&[u8]>) -> bool {
        if let Some(share) = &self.file {
            return file_share::covers(share, action, key);
        }
        let key = key.unwrap_or(&self.base);
        let covers = |share: &Share| action.reads_files() || action.writes_files() && share.writes;
        self.shares.iter().any(|share| key.starts_with(&share.path) && covers(share))
    }

    /// Whether permissions can differ between two keys that begin with `prefix`.
    pub(crate) fn policies_vary_under(&self, prefix: &[u8]) -> bool {
        let actions = [Action::GetObject, Action::GetObjectVersion, Action::PutObject, Action::DeleteObject];
        self.auth.varies_under(actions, &String::from_utf8_lossy(prefix))
    }

    /// Fails with `Denied`. Team members have no role to ask for, so they get different advice.
    fn deny(&self) -> Result<()> {
        fail(ErrorKind::Denied, if self.auth.is_team_member() { NOT_ALLOWED_IN_TEAM } else { NOT_ALLOWED })
    }

    /// # Errors
    /// `Denied` unless the caller may perform `action` on `key`, or on the bucket.
    pub fn require(&self, action: Action, key: Option<&[u8]>) -> Result<()> {
        if self.is_allowed(action, key) { Ok(()) } else { self.deny() }
    }

    pub(crate) fn require_on_object(&self, action: Action, key: &[u8], object: &Extra) -> Result<()> {
        if self.is_allowed_on_object(action, Some(key), Some(object)) {
            Ok(())
        } else {
            fail(ErrorKind::Denied, "you do not have permission to read this file")
        }
    }

    /// Moving or removing a directory changes its parent, so a share of the directory alone is not enough.
    pub(crate) fn require_detach(&self, key: &[u8]) -> Result<()> {
        let action = Action::DeleteObject;
        let shared = self.is_shared(action, Some(key.strip_suffix(b"/").unwrap_or(key)));
        if self.auth.is_allowed_on_file(action, Some(&String::from_utf8_lossy(key)), None, shared) {
            Ok(())
        } else if !shared && self.is_shared(action, Some(key)) {
            fail(ErrorKind::Denied, "only the owner can move, rename or delete the shared folder itself")
        } else {
            self.deny()
        }
    }

    /// # Errors
    /// `Denied` unless the caller may write somewhere in the space. A directory in it can have a share of its own.
    pub fn require_write_access(&self) -> Result<()> {
        let inside = self.shares.iter().map(|share| &share.path).filter(|key| key.starts_with(&self.base));
        let is_writable =
            |key: &Vec<u8>| self.is_allowed(Action::PutObject, Some(&[key.as_slice(), b"*"].concat()));
        if inside.chain([&self.base]).any(is_writable) { Ok(()) } else { self.deny() }
    }

    /// Only the owner's account or team can share a space, even if a policy allows another account everything.
    pub(crate) fn require_owner(&self) -> Result<()> {
        let is_team_member = self.auth.is_team_member();
        if (self.auth.is_cross_account() && !is_team_member)
            || !self.auth.is_allowed_on_file(Action::PutBucketPolicy, None, None, is_team_member)
        {
            return fail(
                ErrorKind::Denied,
                "only the owner of a space can share it or make links: ask the owner",
            );
        }
        Ok(())
    }
}
