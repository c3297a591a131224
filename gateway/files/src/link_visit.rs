//! What the holder of a public link can read. A link has the permissions of the user who created it.

use crate::{Files, link::link_id};
use holdfast_gateway_bucket::{Action, AuthContext, BucketView, Result, encryption::Encryption};
use holdfast_gateway_common::{Peer, seal::Seal};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    ask::{LinkOf, Listing, LookedUp, Object},
    command::Command,
    list::{ListRequest, Page},
    records::Link,
};
use std::sync::Arc;

/// A valid link. The front end must check [`Link::password`] before it reads anything through it.
pub struct LinkVisit {
    pub link: Link,
    pub id: [u8; 32],
    pub bucket: Arc<BucketView>,
    files: Files,
    auth: AuthContext,
}

impl Files {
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
        let link = gateway.meta().ask(LinkOf { bucket: bucket.bucket.id, id }).await?;
        let Some(link) = link.filter(|link| link.until_ms.is_none_or(|until| at_ms < until)) else {
            return Ok(None);
        };
        let Some(creator) = gateway.identities.directory.now().principal(&link.creator) else {
            return Ok(None);
        };
        let auth = AuthContext::for_peer(Who::User(creator), Some(bucket.clone()), peer);
        Ok(Some(LinkVisit { link, id, bucket, files: self.clone(), auth }))
    }
}

impl LinkVisit {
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
        if !self.is_directory() || !self.auth.is_allowed_on_file(Action::GetObject, Some(&text), None, false)
        {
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
