//! The events that people are notified of. They are stored as JSON.

use holdfast_core::ids::NodeId;
use holdfast_gateway_identity::{
    IdentityError,
    attached::{Attached, Holder},
};
use holdfast_meta_raft_machine::{
    ask::BucketNamed,
    records::{Bucket, BucketConfig},
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Begins the name of a comment among a file's attached records.
pub const COMMENT_PREFIX: &str = "comment/";

/// Characters of a name or an excerpt that are kept. A user's whole list must fit in one page of attached records.
const TEXT_CHARS_MAX: usize = 255;

/// The stored name of the bucket document in which the `files` crate keeps a display name.
const DISPLAY_NAME: &str = "display-name";

/// The file, folder or space that an event is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// 0 is the whole space.
    pub node: u64,
    pub bucket: String,
    /// The name that people saw at the time of the event.
    pub name: String,
    pub is_folder: bool,
}

impl Target {
    pub(crate) fn of_space(bucket: &Bucket, config: &BucketConfig) -> Self {
        let name = config.documents.get(DISPLAY_NAME).unwrap_or(&bucket.name).clone();
        Self { node: 0, bucket: bucket.name.clone(), name, is_folder: true }
    }

    /// Whether the file still has the comment with this id.
    pub(crate) async fn has_comment(&self, meta: &Meta, id: &str) -> Result<bool, IdentityError> {
        let Some(bucket) = meta.ask(BucketNamed { name: self.bucket.clone() }).await? else {
            return Ok(false);
        };
        let records = Attached::new(meta, Holder::File { bucket: bucket.id, node: NodeId(self.node) });
        let name = format!("{COMMENT_PREFIX}{id}");
        Ok(records.get::<Value>(&name).await?.is_some())
    }
}

/// `by` is a user name, `comment` a comment's id, and `link` a link's short id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    Shared {
        by: String,
        target: Target,
        can_edit: bool,
    },
    Mentioned {
        by: String,
        target: Target,
        comment: String,
        excerpt: String,
    },
    Commented {
        by: String,
        target: Target,
        comment: String,
        excerpt: String,
    },
    Uploaded {
        link: String,
        target: Target,
        sender: Option<String>,
        files: u64,
    },
    /// The quota of the space `target`, or else of `owner`, which is a user or `group:NAME`. The amounts are bytes.
    QuotaNearlyFull {
        owner: String,
        target: Option<Target>,
        used: u64,
        quota: u64,
    },
    /// A device has rewritten, renamed or deleted at least so many files of a space. Its own user is told too.
    UnusualChanges {
        user: String,
        device: String,
        target: Target,
        files: u64,
        since_ms: u64,
    },
    /// Others have added files to a folder that the user follows.
    NewFiles {
        target: Target,
        files: u64,
    },
}

impl Event {
    /// The user who caused the event.
    pub fn actor(&self) -> Option<&str> {
        match self {
            Self::Shared { by, .. } | Self::Mentioned { by, .. } | Self::Commented { by, .. } => Some(by),
            Self::Uploaded { .. }
            | Self::QuotaNearlyFull { .. }
            | Self::UnusualChanges { .. }
            | Self::NewFiles { .. } => None,
        }
    }

    pub fn target(&self) -> Option<&Target> {
        match self {
            Self::Shared { target, .. }
            | Self::Mentioned { target, .. }
            | Self::Commented { target, .. }
            | Self::UnusualChanges { target, .. }
            | Self::NewFiles { target, .. }
            | Self::Uploaded { target, .. } => Some(target),
            Self::QuotaNearlyFull { target, .. } => target.as_ref(),
        }
    }

    /// The user or the link that rate limits apply to.
    pub(crate) fn source(&self) -> (&'static str, &str) {
        match self {
            Self::Shared { by, .. } | Self::Mentioned { by, .. } | Self::Commented { by, .. } => {
                ("user", by.as_str())
            }
            Self::Uploaded { link, .. } => ("link", link.as_str()),
            Self::QuotaNearlyFull { owner, .. } => ("quota", owner.as_str()),
            Self::NewFiles { target, .. } => ("space", target.bucket.as_str()),
            Self::UnusualChanges { user, .. } => ("changes", user.as_str()),
        }
    }

    /// Cuts the texts that users wrote to [`TEXT_CHARS_MAX`].
    pub(crate) fn shorten(&mut self) {
        let (target, text) = match self {
            Self::Shared { target, .. }
            | Self::UnusualChanges { target, .. }
            | Self::NewFiles { target, .. } => (Some(target), None),
            Self::Mentioned { target, excerpt, .. } | Self::Commented { target, excerpt, .. } => {
                (Some(target), Some(excerpt))
            }
            Self::Uploaded { target, sender, .. } => (Some(target), sender.as_mut()),
            Self::QuotaNearlyFull { target, .. } => (target.as_mut(), None),
        };
        for text in target.map(|target| &mut target.name).into_iter().chain(text) {
            if let Some((end, _)) = text.char_indices().nth(TEXT_CHARS_MAX) {
                text.truncate(end);
                text.push('…');
            }
        }
    }
}
