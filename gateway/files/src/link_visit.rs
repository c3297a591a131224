//! What the holder of a public link can do. A link has the permissions of the user who created it.

use crate::{ArchiveItem, Caller, Files, LinkKind, Space, fail, link::link_id};
use futures::stream::BoxStream;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{Action, AuthContext, BucketView, ErrorKind, Result, encryption::Encryption};
use holdfast_gateway_common::{Peer, seal::Seal};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    ask::{LinkOf, Listing, LookedUp, Object, UploadLinkOf},
    cluster_version::UPLOAD_LINKS,
    command::Command,
    list::{ListRequest, Page},
    records::Link,
};
use std::sync::Arc;

/// A valid link. The front end must check [`Link::password`] before it reads anything through it.
pub struct LinkVisit {
    pub link: Link,
    pub id: [u8; 32],
    pub kind: LinkKind,
    pub bucket: Arc<BucketView>,
    files: Files,
    auth: AuthContext,
    peer: Peer,
}

/// The link through which a [`Space`] is used.
#[derive(Clone)]
pub(crate) struct LinkAccess {
    id: [u8; 32],
    /// The key of the link's directory.
    directory: Vec<u8>,
}

impl LinkAccess {
    /// Fails if the link was removed or its directory has moved. What began before a link expired may finish.
    pub(crate) async fn check(&self, space: &Space) -> Result<()> {
        match space.files.stored_link(space.bucket.bucket.id, self.id).await? {
            Some((_, link)) if link.path == self.directory => Ok(()),
            Some(_) => fail(ErrorKind::Conflict, "the folder was just moved: try again"),
            None => fail(ErrorKind::NotFound, "the link was removed"),
        }
    }
}

impl Space {
    /// Narrows a whole bucket to a link's directory.
    pub(crate) fn through_link(self, link: LinkAccess) -> Self {
        Self {
            base: link.directory.clone(),
            auth: self.auth.on_device("Upload link"),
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

    /// The link with this secret, unless it had expired at `at_ms` or its creator is disabled.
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
        let gateway = self.gateway();
        let (Some(bucket), _) = gateway.lookup(bucket, None).await? else { return Ok(None) };
        let id = link_id(secret);
        let link = self.stored_link(bucket.bucket.id, id).await?;
        let Some((kind, link)) = link.filter(|(_, link)| link.until_ms.is_none_or(|until| at_ms < until))
        else {
            return Ok(None);
        };
        let Some(creator) = gateway.identities.directory.now().principal(&link.creator) else {
            return Ok(None);
        };
        let auth = AuthContext::for_peer(Who::User(creator), Some(bucket.clone()), peer);
        Ok(Some(LinkVisit { link, id, kind, bucket, files: self.clone(), auth, peer }))
    }
}

impl LinkVisit {
    /// The display name of the user who created the link.
    pub fn owner(&self) -> String {
        let identities = self.files.gateway().identities.directory.now();
        let name = identities.users.get(&self.link.creator).map(|known| &known.user.display_name);
        name.filter(|name| !name.is_empty()).unwrap_or(&self.link.creator).clone()
    }

    /// The link's directory with its creator's permissions, if the link is of this kind.
    pub(crate) async fn space(&self, kind: LinkKind) -> Result<Space> {
        if self.kind != kind || !self.is_directory() {
            return fail(ErrorKind::Denied, "this link does not allow that action");
        }
        let creator = Caller { user: self.link.creator.clone(), device: None, peer: self.peer };
        let space = self.files.open(&creator, &self.bucket.bucket.name).await?;
        Ok(space.through_link(LinkAccess { id: self.id, directory: self.link.path.clone() }))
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
        let text = String::from_utf8_lossy(&key).into_owned();
        let (_, found) = self.files.gateway().lookup(&self.bucket.bucket.name, Some((key, None))).await?;
        let LookedUp::Found(object) = found else { return Ok(None) };
        let is_allowed =
            self.auth.is_allowed_on_file(Action::GetObject, Some(&text), Some(&object.extra), false);
        Ok(Some(object).filter(|object| is_allowed && !object.extra.marker))
    }

    /// The key that decrypts a file, if the file is encrypted.
    ///
    /// # Errors
    /// If the link's creator may not use the key, or only a client has it.
    pub async fn cipher_of(&self, file: &Object) -> Result<Option<Seal>> {
        let opened = Encryption::opened(self.files.gateway(), Some(&self.auth), None, &file.extra).await?;
        Ok(opened.map(|opened| opened.seal))
    }

    /// Up to `max` entries of the directory at `path`, after the name `after`. `None` if the creator may not read it.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn list(&self, path: &[u8], after: &[u8], max: usize) -> Result<Option<Page>> {
        let prefix = self.to_key(path);
        let text = String::from_utf8_lossy(&prefix);
        let is_listable = self.kind == LinkKind::Download && self.is_directory();
        if !is_listable || !self.auth.is_allowed_on_file(Action::GetObject, Some(&text), None, false) {
            return Ok(None);
        }
        let after = if after.is_empty() { Vec::new() } else { [&prefix, after].concat() };
        let wanted = ListRequest { prefix, delimiter: b"/".to_vec(), after, max };
        Ok(Some(self.files.gateway().meta().ask(Listing { bucket: self.bucket.bucket.id, wanted }).await?))
    }

    /// Counts one download, if the link has a limit.
    ///
    /// # Errors
    /// The rejection `PreconditionFailed` if no download is left, and another one if the link is gone.
    pub async fn count_download(&self) -> Result<()> {
        if self.link.downloads.is_some() {
            let command = Command::CountDownload { bucket: self.bucket.bucket.id, id: self.id };
            self.files.gateway().engine.run(command).await?;
        }
        Ok(())
    }
}
