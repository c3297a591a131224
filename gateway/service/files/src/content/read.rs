//! Streams the plain bytes of a file.

use crate::{Operation, Properties, Space, activity::file_events::Recorder, no_such_file, tree::paths::Node};
use bytes::Bytes;
use futures::{
    FutureExt, StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, Result,
    recheck::{Authorization, Recheck},
};
use holdfast_gateway_common::seal::Seal;
use holdfast_meta_raft_machine::records::{Extra, FILE, FileAction, Version};
use std::{ops::Range, sync::Arc};

/// Authorizes a running download again.
pub(crate) type Reauthorize = Arc<dyn Fn() -> Authorization<GatewayError> + Send + Sync>;

pub type ByteStream = BoxStream<'static, Result<Bytes>>;

/// A version of a file that the caller may read.
pub struct OpenFile {
    pub version: Version,
    pub properties: Properties,
    recorder: Recorder,
    key: Vec<u8>,
    seal: Option<Seal>,
    recheck: Recheck,
    reauthorize: Reauthorize,
}

impl OpenFile {
    /// An authorized version, with its decryption key.
    pub(crate) fn authorized(
        recorder: Recorder,
        key: Vec<u8>,
        version: Version,
        extra: &Extra,
        seal: Option<Seal>,
        recheck: Recheck,
        reauthorize: Reauthorize,
    ) -> Self {
        let properties = Properties::parse(extra.documents.get(FILE).map(String::as_str));
        Self { version, properties, recorder, key, seal, recheck, reauthorize }
    }

    /// The modification time that the file's writer gave, or else when the server stored it.
    pub fn modified_ms(&self) -> i64 {
        self.properties.mtime_ns.map_or(self.version.modified_ms as i64, |ns| ns.div_euclid(1_000_000))
    }

    pub fn is_encrypted(&self) -> bool {
        self.seal.is_some()
    }

    /// Passes on something made of the file, such as a preview. The read is logged, and the loss of access ends it with an error.
    pub fn read_derived(&self, content: ByteStream) -> ByteStream {
        self.recorder.read(FileAction::Read, &self.key, self.version.id);
        let reauthorize = self.reauthorize.clone();
        self.recheck.guard(content, move || reauthorize()).boxed()
    }

    /// The verified bytes of `range`, as far as it is inside the file. The read is logged.
    ///
    /// # Errors
    /// If the first bytes cannot be read. Later failures, and the loss of access, end the stream with an error.
    pub async fn read(&self, range: Range<u64>) -> Result<ByteStream> {
        self.recorder.read(FileAction::Read, &self.key, self.version.id);
        let end = range.end.min(self.version.bytes);
        if range.start >= end {
            return Ok(stream::empty().boxed());
        }
        let (engine, bucket) = (&self.recorder.files.gateway().engine, self.recorder.bucket.bucket.id);
        let content = engine.content(bucket, &self.version, range.start..end, self.seal.clone());
        let content = content.await?.map_err(GatewayError::from).boxed();
        let reauthorize = self.reauthorize.clone();
        Ok(self.recheck.guard(content, move || reauthorize()).boxed())
    }
}

impl Space {
    /// Opens the current version of a file, or an earlier one, also of a deleted file.
    ///
    /// # Errors
    /// If it does not exist, the caller may not read it, or only an S3 client has its key.
    #[boxed]
    pub async fn open_file(&self, path: &[u8], version: Option<VersionId>) -> Result<OpenFile> {
        let path = &match version {
            Some(_) => self.resolve_in_history(path).await?,
            None => self.resolve(path).await?,
        };
        let key = self.entry_key(path)?;
        let wanted = match version {
            Some(id) => Some((self.newest(&key).await?.version.node, id)),
            None => None,
        };
        match self.version(path, wanted).await {
            Ok((found, extra)) => {
                // A caller who may not read earlier versions has named the current one.
                let is_earlier = version.is_some()
                    && self.is_allowed_on_object(Operation::ReadVersion, Some(&key), Some(&extra));
                let operation = if is_earlier { Operation::ReadVersion } else { Operation::Read };
                self.open_version(operation, path.to_vec(), found, extra).await
            }
            Err(error) if error.kind() == ErrorKind::NotFound => match self.node_at(path).await? {
                Some(Node::Folder(_)) => {
                    Err(GatewayError::new(ErrorKind::Invalid, "this is a folder, not a file"))
                }
                Some(Node::File(_)) | None => Err(no_such_file()),
            },
            Err(error) => Err(error),
        }
    }

    /// Opens a version of the file at `path` on which the caller is authorized to perform `operation`.
    pub(crate) async fn open_version(
        &self,
        operation: Operation,
        path: Vec<u8>,
        version: Version,
        extra: Extra,
    ) -> Result<OpenFile> {
        let seal = self.read_key(&extra).await?;
        let download = Arc::new((self.clone(), path, extra));
        let state = download.clone();
        let reauthorize: Reauthorize = Arc::new(move || {
            let state = state.clone();
            async move { state.0.reauthorize(operation, &state.1, Some(&state.2)).await }.boxed()
        });
        let (key, recheck) = (self.to_key(&download.1), self.recheck.clone());
        Ok(OpenFile::authorized(self.recorder(), key, version, &download.2, seal, recheck, reauthorize))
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
