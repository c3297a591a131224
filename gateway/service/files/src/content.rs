//! Reads and writes the bytes of files.

pub(crate) mod archive;
pub(crate) mod read;
pub(crate) mod write;

use crate::{Operation, Space, VersionRef, fail, history::Past};
use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result, encryption::Encryption};
use holdfast_gateway_common::seal::Seal;
use holdfast_meta_raft_machine::{
    ask::{InlineBytes, KeyOfNode, LookedUp, VersionsOf},
    cluster_version::{NODE_INDEX, VERSION_MATCHING},
    records::{Extra, Version},
};

pub fn no_such_file() -> GatewayError {
    GatewayError::new(ErrorKind::NotFound, "there is no such file, or no such version of it")
}

impl Space {
    /// The version of a path's file that is named, or the newest.
    ///
    /// # Errors
    /// If it does not exist, or the caller may not read it.
    #[boxed]
    pub async fn version(&self, path: &[u8], of: Option<VersionRef>) -> Result<(Version, Extra)> {
        match (self.version_at(path, of).await, of) {
            (Err(error), Some(of)) if error.kind() == ErrorKind::NotFound => {
                self.version_in_moved_history(path, of).await?.ok_or(error)
            }
            (found, _) => found,
        }
    }

    /// A deleted file's history moves when another file takes its name, or when its folder moves. Clients are not told
    /// the new path. The caller must be allowed to read the version there.
    #[boxed]
    async fn version_in_moved_history(
        &self,
        path: &[u8],
        of: VersionRef,
    ) -> Result<Option<(Version, Extra)>> {
        if self.link.is_some()
            || self.is_file()
            || !self.is_allowed(Operation::ListHistory, None)
            || self.gateway().is_before(VERSION_MATCHING.max(NODE_INDEX)).await?
        {
            return Ok(None);
        }
        let stored = self.meta().ask(VersionsOf { bucket: self.bucket.bucket.id, wanted: vec![of] }).await?;
        if stored.iter().all(Option::is_none) || self.meta().ask(KeyOfNode { node: of.0 }).await?.0.is_some()
        {
            return Ok(None);
        }
        for candidate in self.recent_moves().await?.follow(path) {
            match self.version_at(&candidate.path, Some(of)).await {
                Err(error) if [ErrorKind::NotFound, ErrorKind::Denied].contains(&error.kind()) => {}
                found => return found.map(Some),
            }
        }
        Ok(None)
    }

    async fn version_at(&self, path: &[u8], of: Option<VersionRef>) -> Result<(Version, Extra)> {
        let path = &self.to_key(path);
        self.require(Operation::Read, Some(path))?;
        let LookedUp::Found(newest) = self.look_up(path).await? else { return Err(no_such_file()) };
        let Some((node, id)) = of.filter(|of| *of != (newest.version.node, newest.version.id)) else {
            // It was deleted.
            if newest.extra.marker {
                return Err(no_such_file());
            }
            self.require_on_object(Operation::Read, path, &newest.extra)?;
            return Ok((newest.version, newest.extra));
        };
        // A path is what the caller may read: versions of other files are not found by it.
        if newest.version.node != node {
            return Err(no_such_file());
        }
        let wanted = vec![(node, id)];
        let found = self.meta().ask(VersionsOf { bucket: self.bucket.bucket.id, wanted }).await?;
        let found = found.into_iter().next().flatten();
        let (version, extra) = found.filter(|(_, extra)| !extra.marker).ok_or_else(no_such_file)?;
        if !self.history_reader().await?.may_read(path, Past::Version(id, &extra)) {
            return Err(no_such_file());
        }
        self.require_on_object(Operation::ReadVersion, path, &extra)?;
        Ok((version, extra))
    }

    /// The stored bytes of a version that is small enough to live in the metadata.
    ///
    /// # Errors
    /// If the version is gone.
    pub async fn inline(&self, version: &Version) -> Result<Bytes> {
        let question = InlineBytes { bucket: self.bucket.bucket.id, node: version.node, version: version.id };
        Ok(self.meta().ask(question).await?.ok_or_else(no_such_file)?.into())
    }

    /// The key that decrypts a version, if the version is encrypted.
    ///
    /// # Errors
    /// If the caller may not use the key, or only a client has it.
    pub async fn cipher_of(&self, extra: &Extra) -> Result<Option<Seal>> {
        if Encryption::is_by_client(extra) {
            return fail(
                ErrorKind::Invalid,
                "the file is encrypted with a customer-provided key (SSE-C): read it with an S3 \
                 client and that key",
            );
        }
        let opened = Encryption::opened(self.gateway(), Some(&self.auth), None, extra).await?;
        Ok(opened.map(|opened| opened.seal))
    }

    /// How new files in the space are encrypted.
    ///
    /// # Errors
    /// If the caller may not use the space's key.
    pub async fn encryption(&self) -> Result<Option<Encryption>> {
        Encryption::by_default(self.gateway(), Some(&self.auth), &self.bucket).await
    }
}
