//! Replaces a multipart upload with a file in one step.

use super::{Command, Rejection};
use holdfast_core::{
    codec,
    ids::{BucketId, UploadId},
};
use serde::{Deserialize, Serialize};

/// Aborts an upload, and applies the command that stores its content. Both take effect, or neither does. The parts and
/// the file therefore never count towards a quota together, and a refused file leaves the upload open.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadCommit {
    pub bucket: BucketId,
    pub key: Vec<u8>,
    pub id: UploadId,
    /// Encoded, so that decoding a request never recurses.
    command: Vec<u8>,
}

impl UploadCommit {
    /// # Errors
    /// If the command cannot be decoded, stores no data, or contains another command.
    pub fn command(&self) -> Result<Command, Rejection> {
        match codec::decode::<Command>("the metadata change that completes an upload", &self.command) {
            Ok(command) if command.adds_data() && !matches!(command, Command::CommitUpload(_)) => Ok(command),
            Ok(_) | Err(_) => Err(Rejection::Malformed),
        }
    }
}

impl Command {
    /// See [`UploadCommit`].
    pub fn commit_upload(bucket: BucketId, key: Vec<u8>, id: UploadId, command: &Self) -> Self {
        Self::CommitUpload(Box::new(UploadCommit { bucket, key, id, command: codec::encode(command) }))
    }
}
