//! The one table from file operations to the S3 actions by which policies allow or deny them.

use holdfast_gateway_bucket::{Action, AuthContext};
use holdfast_meta_raft_machine::records::Extra;

/// What a file operation does to one key, or to the space. A move is a `Read`, a `Delete` and a `Write`, for example.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Open a space, list a folder, search by name, follow changes, or list a link's folder.
    List,
    /// List the trash, versions or activity, or look through them to restore a folder.
    ListHistory,
    /// Download, preview, archive or copy the current version.
    Read,
    /// Download or restore an earlier version.
    ReadVersion,
    /// Take a file's tags into a copy.
    ReadTags,
    /// Create or replace a file, create a folder, or change properties.
    Write,
    /// Give tags to a copy.
    WriteTags,
    /// Move to the trash, or move away.
    Delete,
    /// Empty the trash.
    Purge,
    DeleteSpace,
}

impl Operation {
    /// The action that must be allowed, and a further one that must not be denied. Shares and older policies do not name
    /// the second action, so only an explicit `Deny` counts for it.
    pub const fn actions(self) -> (Action, Option<Action>) {
        match self {
            Self::List => (Action::ListBucket, None),
            Self::ListHistory => (Action::ListBucket, Some(Action::ListBucketVersions)),
            Self::Read => (Action::GetObject, None),
            Self::ReadVersion => (Action::GetObjectVersion, None),
            Self::ReadTags => (Action::GetObject, Some(Action::GetObjectTagging)),
            Self::Write => (Action::PutObject, None),
            Self::WriteTags => (Action::PutObjectTagging, None),
            Self::Delete => (Action::DeleteObject, None),
            Self::Purge => (Action::DeleteObjectVersion, None),
            Self::DeleteSpace => (Action::DeleteBucket, None),
        }
    }

    /// Whether `auth` may perform the operation on `key`, or on the bucket. If `shared`, a share covers it.
    pub(crate) fn is_allowed(
        self,
        auth: &AuthContext,
        key: Option<&[u8]>,
        object: Option<&Extra>,
        shared: bool,
    ) -> bool {
        let ((action, further), key) = (self.actions(), key.map(String::from_utf8_lossy));
        auth.is_allowed_on_file(action, key.as_deref(), object, shared)
            && !further.is_some_and(|further| auth.is_denied_on(further, key.as_deref(), object))
    }
}
