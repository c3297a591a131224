//! What the holder of a public link can do. A link has the permissions of the user who created it.

use crate::UPLOAD_LINK_DEVICE;
use crate::{
    ArchiveItem, Caller, Files, LinkKind, LinkUse, OpenFile, Operation, Space,
    activity::file_events::Recorder, content::read::Reauthorize, fail, link::link_id,
};
use futures::{FutureExt, stream::BoxStream};
use holdfast_boxed::boxed;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{
    AuthContext, BucketView, ErrorKind, Result,
    encryption::Encryption,
    grants::{link_is_active, link_policy},
    recheck::Recheck,
    restricted::ask_as,
};
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    ask::{LinkOf, Listing, LookedUp, Object, UploadLinkOf},
    cluster_version::UPLOAD_LINKS,
    command::Command,
    list::{ListRequest, Page},
    records::{Extra, Link},
};
use std::sync::Arc;

const ENDED: &str = "the link was removed or has ended";

/// A valid link. The front end must check [`Link::password`] before it reads anything through it.
#[derive(Clone)]
pub struct LinkVisit {
    /// Its expiry time obeys the link policy.
    pub link: Link,
    pub id: [u8; 32],
    pub kind: LinkKind,
    pub bucket: Arc<BucketView>,
    pub(crate) files: Files,
    /// The name that the visitor of an upload link gave. It is not verified.
    pub(crate) sender: Option<String>,
    auth: AuthContext,
    peer: Peer,
    /// When the request began. What began before a link expired may finish.
    at_ms: u64,
}

/// The link through which a [`Space`] is used.
#[derive(Clone)]
pub(crate) struct LinkAccess {
    pub(crate) id: [u8; 32],
    kind: LinkKind,
    /// The key of the link's directory.
    directory: Vec<u8>,
    /// The device that the version history names.
    device: String,
    /// The link's password hash when the request began.
    password: Option<String>,
    at_ms: u64,
}

/// Fails if the link has a password other than the one that let the request in.
fn require_password(link: &Link, checked: Option<&str>) -> Result<()> {
    let is_same = link.password.as_deref().is_none_or(|hash| Some(hash) == checked);
    if is_same { Ok(()) } else { fail(ErrorKind::Unauthenticated, "the link has a new password") }
}

impl LinkAccess {
    /// Fails if the link is no longer in force, has a new password, or its directory has moved. What began before a link
    /// expired may finish.
    pub(crate) async fn check(&self, space: &Space) -> Result<()> {
        match space.files.active_link(&space.bucket, self.id, self.at_ms).await? {
            Some((_, link)) if link.path == self.directory => {
                require_password(&link, self.password.as_deref())
            }
            Some(_) => fail(ErrorKind::Conflict, "the folder was just moved: try again"),
            None => fail(ErrorKind::NotFound, ENDED),
        }
    }
}

impl Space {
    /// Narrows a whole bucket to a link's directory.
    pub(crate) fn through_link(self, link: LinkAccess) -> Self {
        // An upload link shows nothing, so it can lead into a restricted folder.
        let auth = if link.kind == LinkKind::Download { self.auth.for_public() } else { self.auth };
        Self {
            base: link.directory.clone(),
            auth: auth.on_device(&link.device),
            // What others have shared with the creator is not the creator's to publish.
            shares: Vec::new(),
            link: Some(link),
            ..self
        }
    }
}

impl Files {
    async fn stored_link(&self, bucket: BucketId, id: [u8; 32]) -> Result<Option<(LinkKind, Link)>> {
        let gateway = self.gateway();
        if let Some(link) = gateway.meta().ask(LinkOf { bucket, id }).await? {
            return Ok(Some((LinkKind::Download, link)));
        }
        if gateway.is_before(UPLOAD_LINKS).await? {
            return Ok(None);
        }
        Ok(gateway.meta().ask(UploadLinkOf { bucket, id }).await?.map(|link| (LinkKind::Upload, link)))
    }

    /// A link that is in force at `at_ms`. Every link route and every recheck goes through this.
    async fn active_link(
        &self,
        bucket: &BucketView,
        id: [u8; 32],
        at_ms: u64,
    ) -> Result<Option<(LinkKind, Link)>> {
        let Some((kind, link)) = self.stored_link(bucket.bucket.id, id).await? else { return Ok(None) };
        let identities = self.gateway().identities.directory.now();
        if !link_is_active(&identities, bucket, &link, at_ms)
            || (kind == LinkKind::Download && bucket.is_restricted(&link.path))
        {
            return Ok(None);
        }
        let until_ms = link_policy(&identities, bucket).expiry_ms(&link);
        Ok(Some((kind, Link { until_ms, ..link })))
    }

    /// The link with this secret, unless it had expired at `at_ms`, the link policy forbids it, or its creator can no longer
    /// share the space.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn visit_link(
        &self,
        bucket: &str,
        secret: &[u8; 16],
        peer: Peer,
        at_ms: u64,
    ) -> Result<Option<LinkVisit>> {
        self.visit(bucket, link_id(secret), peer, at_ms).await
    }

    async fn visit(&self, bucket: &str, id: [u8; 32], peer: Peer, at_ms: u64) -> Result<Option<LinkVisit>> {
        let gateway = self.gateway();
        let (Some(bucket), _) = gateway.lookup(bucket, None).await? else { return Ok(None) };
        let Some((kind, link)) = self.active_link(&bucket, id, at_ms).await? else { return Ok(None) };
        let Some(creator) = gateway.identities.directory.now().link_principal(&link.creator) else {
            return Ok(None);
        };
        let auth = AuthContext::for_peer(Who::User(creator), Some(bucket.clone()), peer);
        let auth = if kind == LinkKind::Download { auth.for_public() } else { auth };
        Ok(Some(LinkVisit { link, id, kind, bucket, files: self.clone(), sender: None, auth, peer, at_ms }))
    }
}

impl LinkVisit {
    /// The display name of the user who created the link.
    pub fn owner(&self) -> String {
        let identities = self.files.gateway().identities.directory.now();
        identities.display_name(&self.link.creator)
    }

    /// The link's directory with its creator's permissions, if the link is of this kind.
    pub(crate) async fn space(&self, kind: LinkKind) -> Result<Space> {
        if self.kind != kind || !self.is_directory() {
            return fail(ErrorKind::Denied, "this link does not allow that action");
        }
        let creator =
            Caller { user: self.link.creator.clone(), device: None, peer: self.peer, via: crate::Via::Link };
        let space = self.files.open(&creator, &self.bucket.bucket.name).await?;
        let device = self
            .sender
            .as_ref()
            .map_or(UPLOAD_LINK_DEVICE.to_owned(), |name| format!("{UPLOAD_LINK_DEVICE} ({name})"));
        let (directory, password) = (self.link.path.clone(), self.link.password.clone());
        let link = LinkAccess { id: self.id, kind, directory, device, password, at_ms: self.at_ms };
        link.check(&space).await?;
        Ok(space.through_link(link))
    }

    /// Everything in the directory at `path`, which has no slash at its end. Count it as a download before sending it.
    ///
    /// # Errors
    /// If this is no download link of a directory, or see [`Space::archive`].
    pub async fn archive(&self, path: &[u8]) -> Result<BoxStream<'static, Result<ArchiveItem>>> {
        self.space(LinkKind::Download).await?.archive(path, Vec::new()).await
    }

    /// Whether the link leads to a directory or a whole space.
    pub fn is_directory(&self) -> bool {
        self.link.path.is_empty() || self.link.path.ends_with(b"/")
    }

    /// The bucket's key for `path` below the link. The link of a file leads to that file whatever the path.
    pub fn to_key(&self, path: &[u8]) -> Vec<u8> {
        [self.link.path.as_slice(), if self.is_directory() { path } else { b"" }].concat()
    }

    /// The file at `path`, if it exists and the link's creator may read it.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn file(&self, path: &[u8]) -> Result<Option<Box<Object>>> {
        if self.kind != LinkKind::Download {
            return Ok(None);
        }
        let key = self.to_key(path);
        let (Some(view), LookedUp::Found(object)) =
            self.files.gateway().lookup(&self.bucket.bucket.name, Some((key.clone(), None))).await?
        else {
            return Ok(None);
        };
        // A restricted folder can have been renamed since the link was checked.
        let is_allowed = !view.is_restricted(&key)
            && Operation::Read.is_allowed(&self.auth, Some(&key), Some(&object.extra), false);
        Ok(Some(object).filter(|object| is_allowed && !object.extra.marker))
    }

    /// Opens what [`file`](Self::file) found at `path`. Its download ends with the link, or with its creator's access.
    ///
    /// # Errors
    /// If the link's creator may not use the file's encryption key, or only a client has it.
    #[boxed]
    pub async fn open_file(&self, path: &[u8], file: Object) -> Result<OpenFile> {
        let gateway = self.files.gateway();
        let opened = Encryption::opened(gateway, Some(&self.auth), None, &file.extra).await?;
        let state = Arc::new((self.clone(), path.to_vec(), file.extra.clone()));
        let reauthorize: Reauthorize = Arc::new(move || {
            let state = state.clone();
            async move { state.0.reauthorize(&state.1, &state.2).await }.boxed()
        });
        let seal = opened.map(|opened| opened.seal);
        let recorder = Recorder::of_link(&self.files, &self.bucket, &self.link.creator, &self.id, self.peer);
        Ok(OpenFile::authorized(
            recorder,
            self.to_key(path),
            file.version,
            &file.extra,
            seal,
            Recheck::default(),
            reauthorize,
        ))
    }

    /// Authorizes a running download again. A short outage of the metadata service does not end it.
    async fn reauthorize(&self, path: &[u8], object: &Extra) -> Result<()> {
        let may_read = |visit: &Self| {
            Operation::Read.is_allowed(&visit.auth, Some(&visit.to_key(path)), Some(object), false)
        };
        match self.files.visit(&self.bucket.bucket.name, self.id, self.peer, self.at_ms).await {
            Ok(Some(visit)) if may_read(&visit) => {
                require_password(&visit.link, self.link.password.as_deref())
            }
            Ok(_) => fail(ErrorKind::NotFound, ENDED),
            Err(error) if error.kind() == ErrorKind::Busy => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Up to `max` entries of the directory at `path`, after the name `after`. `None` if the creator may not list or read it.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn list(&self, path: &[u8], after: &[u8], max: usize) -> Result<Option<Page>> {
        let prefix = self.to_key(path);
        let is_listable = self.kind == LinkKind::Download && self.is_directory();
        if !is_listable
            || !Operation::List.is_allowed(&self.auth, None, None, false)
            || !Operation::Read.is_allowed(&self.auth, Some(&prefix), None, false)
        {
            return Ok(None);
        }
        let after = if after.is_empty() { Vec::new() } else { [&prefix, after].concat() };
        let wanted = ListRequest { prefix, delimiter: b"/".to_vec(), after, max };
        let query = Listing { bucket: self.bucket.bucket.id, wanted };
        Ok(Some(ask_as(self.files.gateway().meta(), self.auth.clearance(), query).await?))
    }

    /// Counts one download. It writes metadata only if the link has a limit.
    ///
    /// # Errors
    /// The rejection `PreconditionFailed` if no download is left, and another one if the link is gone.
    pub async fn count_download(&self) -> Result<()> {
        if self.link.downloads.is_some() {
            let command = Command::CountDownload { bucket: self.bucket.bucket.id, id: self.id };
            self.files.gateway().engine.run(command).await?;
        }
        self.count(LinkUse { downloads: 1, ..LinkUse::default() });
        Ok(())
    }
}
