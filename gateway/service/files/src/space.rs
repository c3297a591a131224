//! A caller's handle on a space, and the permission checks that all operations use.

use crate::{
    Author, Caller, Files, FolderAccess, Operation, fail,
    link::link_visit::LinkAccess,
    share::{
        file_share::{self, NO_DIRECTORY, file_name},
        issuer::Issuers,
        parse_pinned,
    },
};
use holdfast_boxed::boxed;
use holdfast_core::{
    ids::{BucketId, NodeId},
    limits::KEY_BYTES_MAX,
};
use holdfast_gateway_bucket::{
    Action, AuthContext, BucketView, ErrorKind, Gateway, GatewayError, Result, recheck::Recheck,
    restricted::Clearance,
};
use holdfast_gateway_common::{clock::unix_ms, facts::set_once, meter::Meter};
use holdfast_gateway_identity::teams::{self, TeamRole};
use holdfast_gateway_pipeline::Engine;
use holdfast_meta_raft_machine::{
    ask::{KeyOfNode, NamesAfter},
    cluster_version::{NODE_INDEX, RESTORABLE_DELETES},
    records::{Extra, FileShare, Share},
    trash::is_suspended,
};
use holdfast_meta_raft_server::{Meta, audit_log::Action as AuditAction};
use std::sync::Arc;

const NOT_ALLOWED: &str =
    "you do not have permission to do that here: ask the owner of the space for the editor role";
const DENIED_BY_POLICY: &str = "your share covers this, but a policy denies it to you or to the person who shared it: \
     ask the owner of the space or an administrator";
const CLOSED: &str = "this folder is restricted: ask a manager of the space for access";
const VIEWER_HERE: &str = "this folder is restricted, and you may only view it: ask a manager of the space";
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
    /// The directories of the bucket that are shared with the caller, without suspended shares.
    pub(crate) shares: Vec<Share>,
    pub(crate) issuers: Issuers,
    /// Counts what all downloads through this handle have sent since their last authorization.
    pub(crate) recheck: Recheck,
    /// Set if the space is a single shared file.
    pub(crate) file: Option<FileShare>,
    /// Set if the holder of a link acts in the caller's name.
    pub(crate) link: Option<LinkAccess>,
    /// The lock tokens that a WebDAV request presents.
    pub(crate) lock_tokens: Vec<String>,
    /// Ties the changes made through this handle together in the trash and the activity. `None` before cluster version 24.
    pub(crate) action: Option<u64>,
}

/// A request's record names the first file that it needs.
fn note_object(key: &[u8]) {
    Meter::note(|facts| set_once(&mut facts.object, &String::from_utf8_lossy(key)));
}

impl Files {
    /// Opens `BUCKET`, `BUCKET/DIRECTORY`, or `BUCKET/NAME@NODE`, which follows a shared directory wherever it moves.
    /// `BUCKET/@NODE` opens any directory by its id, with the permissions of its present path.
    /// `BUCKET@NUMBER` opens a single shared file.
    ///
    /// # Errors
    /// `NotFound` if the space does not exist or the caller may not list it; the two cases look the same.
    #[boxed]
    pub async fn open(&self, caller: &Caller, name: &str) -> Result<Space> {
        let is_visible = |space: &Space| {
            let root = space.file.as_ref().map_or(&space.base, |share| &share.path);
            space.is_allowed(Operation::List, None) && !space.auth.is_closed(root)
        };
        self.open_if(caller, name, is_visible).await
    }

    pub(crate) async fn open_if(
        &self,
        caller: &Caller,
        name: &str,
        is_visible: fn(&Space) -> bool,
    ) -> Result<Space> {
        let (bucket, directory) =
            name.split_once('/').map_or((name, None), |(bucket, rest)| (bucket, Some(rest)));
        let shared_file = file_share::parse_space_name(name);
        let bucket = shared_file.map_or(bucket, |(bucket, _)| bucket);
        let (bucket, _) = self.gateway().lookup(bucket, None).await?;
        let who = self.accounts().cached_identity(caller)?;
        let missing = || {
            let message = match parse_pinned(name) {
                Some((name, _)) if shared_file.is_some() || name.ends_with('/') => {
                    "the file or folder was deleted, or is no longer shared with you, or its share is suspended".to_owned()
                }
                Some((name, _)) => format!("the folder {name} was deleted, or is no longer shared with you, or its share is suspended"),
                None => format!(
                    "the space {name} does not exist, or you have no access to it: check the name, \
                     and that it is still shared with you or your group"
                ),
            };
            GatewayError::new(ErrorKind::NotFound, message)
        };
        let bucket = bucket.ok_or_else(missing)?;
        let identities = self.gateway().identities.directory.now();
        let device =
            caller.device.as_ref().and_then(|id| identities.device_name(&caller.user, id, unix_ms()));
        Meter::note(|facts| set_once(&mut facts.device, device.as_deref().unwrap_or_default()));
        let auth =
            AuthContext::for_files(who, bucket.clone(), caller.peer).on_device(&device.unwrap_or_default());
        // Shares stop while their owner is disabled, and when the owner is deleted.
        let has_shares = auth.is_cross_account() && identities.is_enabled(&bucket.config.owner);
        let (mut shares, mut file, mut issuers) = (Vec::<Share>::new(), None, Issuers::default());
        if let Some((name, number)) = shared_file {
            let share = self.file_share((bucket.bucket.id, name), number, &caller.user).await?;
            let share = share.filter(|share| {
                has_shares && issuers.admit(&identities, &bucket, caller.peer, &share.issuer)
            });
            file = Some(share.ok_or_else(missing)?);
        } else if has_shares {
            let of = |user| self.shares_for(bucket.bucket.id, user);
            let found =
                futures::future::try_join_all(identities.subjects_of(&caller.user).into_iter().map(of))
                    .await?;
            shares = found
                .into_iter()
                .flat_map(|shares| shares.0)
                .filter(|share| !is_suspended(&share.path))
                .collect();
            shares.retain(|share| issuers.admit(&identities, &bucket, caller.peer, &share.issuer));
        }
        let base = match directory {
            _ if file.is_some() => NO_DIRECTORY.to_vec(),
            None => Vec::new(),
            Some(directory) => match self.pinned_share(bucket.bucket.id, directory, &shares).await? {
                Some(key) => key,
                None => self.directory_key(bucket.bucket.id, directory).await?,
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
            issuers,
            recheck: Recheck::default(),
            file,
            link: None,
            lock_tokens: Vec::new(),
            action: (!self.gateway().is_before(RESTORABLE_DELETES).await?).then(rand::random::<u64>),
        };
        if is_visible(&space) {
            return Ok(space);
        }
        // The caller is told that the space is missing, and the operator why.
        Meter::note(|facts| facts.confirm_denial().is_some());
        Err(missing())
    }

    /// Whether the caller is the owner, a member or a guest of a space that [`open`](Self::open) may refuse for now, for a
    /// policy or a disabled account. Returns the bucket's id if so.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn belongs_to(&self, caller: &Caller, name: &str) -> Result<Option<BucketId>> {
        let (bucket, directory) = name.split_once('/').unwrap_or((name, ""));
        let file = file_share::parse_space_name(name);
        let bucket = file.map_or(bucket, |(bucket, _)| bucket);
        let (Some(view), _) = self.gateway().lookup(bucket, None).await? else { return Ok(None) };
        let (id, subjects) =
            (view.bucket.id, self.gateway().identities.directory.now().subjects_of(&caller.user));
        if let Some((_, number)) = file {
            return Ok(self.file_share((id, bucket), number, &caller.user).await?.map(|_| id));
        }
        let members = teams::members(&self.gateway().identities.directory.now(), id, &view.config.owner);
        let mut belongs = subjects.contains(&view.config.owner)
            || members.iter().any(|(member, _)| subjects.contains(member));
        for subject in subjects {
            let shares = self.shares_for(id, subject).await?.0;
            belongs |= directory.is_empty() && shares.iter().any(|share| share.path.is_empty())
                || self.pinned_share(id, directory, &shares).await?.is_some();
        }
        Ok(belongs.then_some(id))
    }

    /// The key of the directory that a path or `@NODE` names. A directory that is really called `@NODE` comes first.
    async fn directory_key(&self, bucket: BucketId, directory: &str) -> Result<Vec<u8>> {
        let literal = format!("{}/", directory.trim_end_matches('/')).into_bytes();
        let Some(("", node)) = parse_pinned(directory) else { return Ok(literal) };
        if self.gateway().is_before(NODE_INDEX).await?
            || self.directory_node(bucket, &literal).await?.is_some()
        {
            return Ok(literal);
        }
        let (found, _) = self.gateway().meta().ask(KeyOfNode { node }).await?;
        let Some((_, key)) = found.filter(|(of, key)| *of == bucket && key.ends_with(b"/")) else {
            return Ok(literal);
        };
        Ok(if self.directory_node(bucket, &key).await? == Some(node) { key } else { literal })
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
    #[boxed]
    pub async fn reopen(&self) -> Result<Self> {
        let mut space = self.files.open(&self.caller, &self.name).await?;
        space.action = self.action.or(space.action);
        space.lock_tokens.clone_from(&self.lock_tokens);
        match &self.link {
            Some(link) => {
                link.check(&space).await?;
                Ok(space.through_link(link.clone()))
            }
            None => Ok(space),
        }
    }

    /// Authorizes a running transfer of the file at `path` again. A short outage of the metadata service does not end it.
    pub(crate) async fn reauthorize(
        &self,
        operation: Operation,
        path: &[u8],
        object: Option<&Extra>,
    ) -> Result<()> {
        let space = match self.reopen().await {
            Err(error) if error.kind() == ErrorKind::Busy => return Ok(()),
            reopened => reopened?,
        };
        // A shared file may have been renamed.
        let key = space.file.as_ref().map_or_else(|| space.to_key(path), |share| share.path.clone());
        let is_same_bucket = space.bucket.bucket.id == self.bucket.bucket.id;
        if is_same_bucket && space.is_allowed_on_object(operation, Some(&key), object) {
            Ok(())
        } else {
            space.deny_on(operation, Some(&key))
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

    /// An author as people see it.
    pub(crate) fn author(&self, document: &str) -> Option<Author> {
        Author::shown(&self.gateway().identities.directory.now(), document)
    }

    pub(crate) fn gateway(&self) -> &Gateway {
        self.files.gateway()
    }

    /// The metadata, with the space's partition chosen.
    pub(crate) fn meta(&self) -> Meta {
        self.gateway().meta().of(self.bucket.bucket.id)
    }

    /// The pipeline of the space's partition.
    pub fn engine(&self) -> Engine {
        self.gateway().engine.of(self.bucket.bucket.id)
    }

    pub(crate) async fn directory_at(&self, key: &[u8]) -> Result<Option<NodeId>> {
        let query =
            NamesAfter { bucket: self.bucket.bucket.id, base: key.to_vec(), after: Vec::new(), limit: 1 };
        Ok(self.ask(query).await?.base)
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

    /// The path of a key that has no version yet, if it is in the space and the caller could read it as `object`.
    pub fn path_if_readable(&self, key: &[u8], object: &Extra) -> Option<Vec<u8>> {
        let may_read = |object| self.is_allowed_on_object(Operation::Read, Some(key), object);
        Some(self.to_path(key.to_vec()))
            .filter(|path| !path.is_empty() && may_read(None) && may_read(Some(object)))
    }

    /// Tells whether another user, who has opened the space `name`, may still write a key. In doubt, the user may.
    pub(crate) async fn write_access_of(&self, user: &str, name: &str) -> impl Fn(&[u8]) -> bool + use<> {
        let other =
            Caller { user: user.to_owned(), device: None, peer: self.caller.peer, via: crate::Via::WebDav };
        let opened = self.files.open(&other, name).await;
        move |key: &[u8]| match &opened {
            Ok(space) => space.may_write_key(key),
            Err(error) => !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::Unauthenticated),
        }
    }

    /// Whether the caller may write `key`. A refusal is not logged.
    pub fn may_write_key(&self, key: &[u8]) -> bool {
        self.is_allowed(Operation::Write, Some(key))
    }

    pub(crate) fn is_allowed(&self, operation: Operation, key: Option<&[u8]>) -> bool {
        self.is_allowed_on_object(operation, key, None)
    }

    /// Policies can test an existing version's tags, and it can belong to another account.
    pub(crate) fn is_allowed_on_object(
        &self,
        operation: Operation,
        key: Option<&[u8]>,
        object: Option<&Extra>,
    ) -> bool {
        // Whatever policies allow, a shared file's space has no other key.
        if self.file.as_ref().zip(key).is_some_and(|(share, key)| key != share.path) {
            return false;
        }
        operation.is_allowed(&self.auth, key, object, self.is_shared(operation, key, key, object))
    }

    /// Whether a share that covers `place`, or the space's root, lets the caller perform `operation` on `key`. Its issuer
    /// must be allowed to do the same.
    fn is_shared(
        &self,
        operation: Operation,
        place: Option<&[u8]>,
        key: Option<&[u8]>,
        object: Option<&Extra>,
    ) -> bool {
        self.is_covered(operation, place, |issuer| self.issuers.allows(issuer, operation, key, object))
    }

    /// Whether a share whose issuer `counts` covers `place`, or the space's root, with a role that includes `operation`.
    fn is_covered(
        &self,
        operation: Operation,
        place: Option<&[u8]>,
        counts: impl Fn(&Option<String>) -> bool,
    ) -> bool {
        let (action, _) = operation.actions();
        if let Some(share) = &self.file {
            return file_share::covers(share, action, place) && counts(&share.issuer);
        }
        let place = place.unwrap_or(&self.base);
        let is_editor_here = || self.auth.folder_access(place) == Some(FolderAccess::Editor);
        self.shares.iter().any(|share| {
            place.starts_with(&share.path)
                && (action.reads_files() || action.writes_files() && (share.writes || is_editor_here()))
                && counts(&share.issuer)
        })
    }

    /// [`deny`](Self::deny) for one operation. If the caller's role already includes it, another role would not help.
    fn deny_on(&self, operation: Operation, key: Option<&[u8]>) -> Result<()> {
        match key.and_then(|key| self.auth.folder_access(key)) {
            Some(FolderAccess::Closed) => return fail(ErrorKind::Denied, CLOSED),
            Some(FolderAccess::Viewer) if !operation.actions().0.reads_files() => {
                return fail(ErrorKind::Denied, VIEWER_HERE);
            }
            Some(FolderAccess::Viewer | FolderAccess::Editor) | None => {}
        }
        if self.is_covered(operation, key, |_| true) {
            return fail(ErrorKind::Denied, DENIED_BY_POLICY);
        }
        self.deny()
    }

    /// Whether permissions can differ between two keys that begin with `prefix`.
    pub(crate) fn policies_vary_under(&self, prefix: &[u8]) -> bool {
        let operations = [Operation::Read, Operation::ReadVersion, Operation::Write, Operation::Delete];
        let (actions, prefix) =
            (operations.map(|operation| operation.actions().0), String::from_utf8_lossy(prefix));
        self.issuers.contexts().chain([&self.auth]).any(|auth| auth.varies_under(actions, &prefix))
    }

    /// Fails with `Denied`, and says whom to ask.
    fn deny(&self) -> Result<()> {
        let text = match self.auth.team_role() {
            Some(TeamRole::Manager) => NOT_ALLOWED_IN_TEAM,
            Some(TeamRole::Editor | TeamRole::Viewer) => {
                "your role in this team space does not allow that: ask a manager"
            }
            None => NOT_ALLOWED,
        };
        fail(ErrorKind::Denied, text)
    }

    /// # Errors
    /// `Denied` unless the caller may perform `operation` on `key`, or on the bucket.
    pub fn require(&self, operation: Operation, key: Option<&[u8]>) -> Result<()> {
        note_object(key.unwrap_or_default());
        if self.is_allowed(operation, key) { Ok(()) } else { self.deny_on(operation, key) }
    }

    pub(crate) fn require_on_object(&self, operation: Operation, key: &[u8], object: &Extra) -> Result<()> {
        note_object(key);
        if self.is_allowed_on_object(operation, Some(key), Some(object)) {
            Ok(())
        } else {
            fail(ErrorKind::Denied, "you do not have permission to read this file")
        }
    }

    /// Moving or removing a directory changes its parent, so a share of the directory alone is not enough.
    pub(crate) fn require_detach(&self, key: &[u8]) -> Result<()> {
        self.require_restricted_detach(key)?;
        let (operation, name) = (Operation::Delete, key.strip_suffix(b"/").unwrap_or(key));
        let shared = self.is_shared(operation, Some(name), Some(key), None);
        if operation.is_allowed(&self.auth, Some(key), None, shared) {
            Ok(())
        } else if !shared && self.is_shared(operation, Some(key), Some(key), None) {
            fail(ErrorKind::Denied, "only the owner can move, rename or delete the shared folder itself")
        } else {
            self.deny_on(operation, Some(key))
        }
    }

    /// # Errors
    /// `Denied` unless the caller may write somewhere in the space. A directory in it can have a share or a list of its own.
    pub fn require_write_access(&self) -> Result<()> {
        let inside = self.shares.iter().map(|share| &share.path).filter(|key| key.starts_with(&self.base));
        let is_writable = |key: &[u8]| self.is_allowed(Operation::Write, Some(&[key, b"*"].concat()));
        let is_writable_below = |clearance: Clearance<'_>| {
            let mut restricted = clearance.folders.below(&self.base);
            restricted
                .any(|(key, record)| clearance.role_in(record) == FolderAccess::Editor && is_writable(key))
        };
        if inside.chain([&self.base]).any(|key| is_writable(key))
            || self.auth.clearance().is_some_and(is_writable_below)
        {
            Ok(())
        } else {
            self.deny_on(Operation::Write, None)
        }
    }

    /// Whether the caller may write nowhere in the space. False if policies make that depend on the path.
    pub fn is_read_only(&self) -> bool {
        match &self.file {
            Some(share) => !self.is_allowed(Operation::Write, Some(&share.path)),
            None => self.require_write_access().is_err() && !self.policies_vary_under(&self.base),
        }
    }

    /// `BUCKET/DIRECTORY` with the present path, if the space is a directory whose path is UTF-8.
    pub fn folder_name(&self) -> Option<String> {
        let path = self.base.strip_suffix(b"/").filter(|_| self.file.is_none())?;
        Some(format!("{}/{}", self.bucket.bucket.name, str::from_utf8(path).ok()?))
    }

    /// Only the owner's account or a team's managers can share a space, even if a policy allows another account everything.
    pub(crate) fn require_owner(&self) -> Result<()> {
        let is_manager = self.auth.is_team_manager();
        if self.auth.is_team_member() && !is_manager {
            return fail(ErrorKind::Denied, "only a manager of this space can do that: ask a manager");
        }
        if (self.auth.is_cross_account() && !is_manager)
            || !self.auth.is_allowed_on_file(Action::PutBucketPolicy, None, None, is_manager)
        {
            return fail(
                ErrorKind::Denied,
                "only the owner of a space can share it or make links: ask the owner",
            );
        }
        Ok(())
    }
}
