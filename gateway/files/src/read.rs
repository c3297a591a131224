//! Streams the plain bytes of a file.

use crate::{Properties, Space, no_such_file, paths::Node};
use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use holdfast_core::ids::{BucketId, VersionId};
use holdfast_gateway_bucket::{ErrorKind, Gateway, GatewayError, Result};
use holdfast_gateway_common::seal::Seal;
use holdfast_gateway_pipeline::Engine;
use holdfast_meta_raft_machine::records::{Extra, FILE, Version};
use std::ops::Range;

/// A download checks again after this many bytes that the caller still has access.
const RECHECK_BYTES: usize = 16 << 20;

pub type ByteStream = BoxStream<'static, Result<Bytes>>;

/// A version of a file that the caller may read.
pub struct OpenFile {
    pub version: Version,
    pub properties: Properties,
    engine: Engine,
    bucket: BucketId,
    seal: Option<Seal>,
    /// The space whose loss ends a download.
    space: Option<Space>,
}

impl OpenFile {
    /// A version that was authorized without a [`Space`], with its decryption key.
    pub fn authorized(
        gateway: &Gateway,
        bucket: BucketId,
        version: Version,
        extra: &Extra,
        seal: Option<Seal>,
    ) -> Self {
        let properties = Properties::parse(extra.documents.get(FILE).map(String::as_str));
        Self { version, properties, engine: gateway.engine.clone(), bucket, seal, space: None }
    }

    /// The modification time that the file's writer gave, or else when the server stored it.
    pub fn modified_ms(&self) -> i64 {
        self.properties.mtime_ns.map_or(self.version.modified_ms as i64, |ns| ns.div_euclid(1_000_000))
    }

    /// The verified bytes of `range`, as far as it is inside the file.
    ///
    /// # Errors
    /// If the first bytes cannot be read. Later failures, and the loss of access, end the stream with an error.
    pub async fn read(&self, range: Range<u64>) -> Result<ByteStream> {
        let end = range.end.min(self.version.bytes);
        if range.start >= end {
            return Ok(stream::empty().boxed());
        }
        let content = self.engine.content(self.bucket, &self.version, range.start..end, self.seal.clone());
        let content = content.await?.map_err(GatewayError::from).boxed();
        let Some(space) = self.space.clone() else { return Ok(content) };
        let checked = stream::try_unfold((content, space, 0), |(mut content, space, mut sent)| async move {
            if sent >= RECHECK_BYTES {
                sent = 0;
                match space.reopen().await {
                    // A short outage of the metadata service need not break the download.
                    Err(error) if error.kind() != ErrorKind::Busy => return Err(error),
                    Ok(_) | Err(_) => {}
                }
            }
            let piece = content.try_next().await?;
            Ok(piece.map(|piece| {
                let sent = sent + piece.len();
                (piece, (content, space, sent))
            }))
        });
        Ok(checked.boxed())
    }
}

impl Space {
    /// Opens the current version of a file, or an earlier one, also of a deleted file.
    ///
    /// # Errors
    /// If it does not exist, the caller may not read it, or only an S3 client has its key.
    pub async fn open_file(&self, path: &[u8], version: Option<VersionId>) -> Result<OpenFile> {
        let key = self.entry_key(path)?;
        let wanted = match version {
            Some(id) => Some((self.newest(&key).await?.version.node, id)),
            None => None,
        };
        match self.version(path, wanted).await {
            Ok((version, extra)) => self.open_version(version, &extra).await,
            Err(error) if error.kind() == ErrorKind::NotFound => match self.node_at(path).await? {
                Some(Node::Folder(_)) => {
                    Err(GatewayError::new(ErrorKind::Invalid, "this is a folder, not a file"))
                }
                Some(Node::File(_)) | None => Err(no_such_file()),
            },
            Err(error) => Err(error),
        }
    }

    /// Opens a version that the caller is authorized to read.
    pub(crate) async fn open_version(&self, version: Version, extra: &Extra) -> Result<OpenFile> {
        let seal = self.read_key(extra).await?;
        let file = OpenFile::authorized(self.gateway(), self.bucket.bucket.id, version, extra, seal);
        Ok(OpenFile { space: Some(self.clone()), ..file })
    }

    /// The key that decrypts a version, if it is encrypted.
    pub(crate) async fn read_key(&self, extra: &Extra) -> Result<Option<Seal>> {
        if holdfast_gateway_bucket::encryption::Encryption::is_by_client(extra) {
            return Err(customer_key());
        }
        self.cipher_of(extra).await
    }
}

pub(crate) fn customer_key() -> GatewayError {
    let message = "the file is encrypted with its uploader's own key (SSE-C): use an S3 client with that key";
    GatewayError::new(ErrorKind::Invalid, message)
}
