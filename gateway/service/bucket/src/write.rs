//! The only way to write an object version.
//!
//! A new version must record its encryption, its origin for events and its replication status, and the bucket must
//! know about foreign owners and storage classes before the version exists. [`Gateway::prepare_version`] does all of
//! that, and only its result builds the metadata commands. `xtask tidy` refuses those commands elsewhere.

use crate::{
    Action, AuthContext, BucketView, ErrorKind, Gateway, GatewayError, Result,
    auth::Grant,
    classes::{HAS_CLASSES, class_of},
    encryption::Encryption,
    origin::Origin,
    properties, replication,
};
use holdfast_core::ids::{BucketId, NodeId, UploadId, VersionId};
use holdfast_gateway_common::RequestIds;
use holdfast_gateway_pipeline::upload::Ingested;
use holdfast_meta_raft_machine::{
    command::{Command, Condition, NewObject, Rename, TreeChange},
    records::{
        ACL, AUTHOR, Attributes, CONTENT, CUSTOM_PROPERTIES, ChecksumAlgorithm, ENCRYPTION, Extra, FILE,
        LISTENED, MADE, PLAIN_CHUNK, Period, STORAGE_CLASS, Versioning,
    },
};

/// The bucket's marker that some of its objects belong to another account. Listings read owners only if it is set.
pub const HAS_OWNERS: &str = "owners";

/// The attributes that an object keeps when it is appended to or renamed. Locks, labels and the state of replication belong
/// to one version.
pub fn carried_over(original: &Extra) -> Extra {
    const KEPT: [&str; 8] =
        [ACL, CONTENT, CUSTOM_PROPERTIES, ENCRYPTION, FILE, PLAIN_CHUNK, STORAGE_CLASS, "redirect"];
    let mut documents = original.documents.clone();
    documents.retain(|name, _| KEPT.contains(&name.as_str()));
    Extra { owner: original.owner.clone(), tags: original.tags.clone(), documents, ..Extra::default() }
}

/// The writer of a version.
#[derive(Clone, Copy)]
pub enum Writer<'a> {
    /// A client request, which the front end has authorized to write the key.
    Client {
        auth: &'a AuthContext,
        /// The operation that events report: `Put`, `Post` or `Copy`.
        operation: &'a str,
        request_ids: Option<&'a RequestIds>,
    },
    /// The gateway itself, as for access logs.
    System,
}

/// Marks a write as a replica of a version in another cluster. Replicas are not replicated further.
#[derive(Clone, Copy)]
pub struct Replica<'a> {
    /// The id of the original version.
    pub source: Option<&'a str>,
}

/// A version that is about to be written.
pub struct NewVersion<'a> {
    pub bucket: &'a BucketView,
    pub key: &'a [u8],
    pub writer: Writer<'a>,
    /// The owner, tags, locks and documents that the writer chose.
    pub extra: Extra,
    /// The key that the content is encrypted with. `None` keeps what `extra` says.
    pub encryption: Option<&'a Encryption>,
    pub replica: Option<Replica<'a>>,
}

/// A version whose metadata is complete. It becomes a command once the content is stored.
#[derive(Clone)]
pub struct PreparedVersion {
    bucket: BucketId,
    key: Vec<u8>,
    extra: Extra,
}

impl Gateway {
    /// Completes the metadata of a new version and prepares the bucket for it.
    ///
    /// # Errors
    /// If the writer may not write replicas, or the metadata service fails.
    pub async fn prepare_version(&self, new: NewVersion<'_>) -> Result<PreparedVersion> {
        let NewVersion { bucket, key, writer, mut extra, encryption, replica } = new;
        let name = String::from_utf8_lossy(key);
        if let Some(encryption) = encryption {
            encryption.keep(&mut extra)?;
        }
        properties::remove_checksum_if_encrypted(&mut extra);
        match replica {
            None => replication::mark_pending(bucket, &name, &mut extra),
            Some(Replica { source }) => {
                let allows = |auth: &AuthContext| {
                    auth.is_allowed(Action::ReplicateObject, Grant::None, Some(&name), None)
                };
                if !matches!(writer, Writer::Client { auth, .. } if allows(auth)) {
                    return Err(GatewayError::new(
                        ErrorKind::Denied,
                        "you do not have permission to write replicas",
                    ));
                }
                replication::mark_replica(source, &mut extra);
            }
        }
        if class_of(&extra).is_some() {
            self.allow_storage_classes(bucket).await?;
        }
        if extra.owner != bucket.config.owner {
            self.set_marker(bucket, HAS_OWNERS).await?;
        }
        if let Writer::Client { auth, .. } = writer
            && (bucket.config.versioning == Versioning::Enabled || Period::applies_to(&bucket.config))
        {
            extra.documents.insert(AUTHOR.to_owned(), auth.author().to_document());
        }
        if let Writer::Client { auth, operation, request_ids } = writer
            && bucket.has_event_readers()
        {
            let origin = Self::origin_document(auth, operation, request_ids);
            extra.documents.insert(MADE.to_owned(), origin);
        }
        Ok(PreparedVersion { bucket: bucket.bucket.id, key: key.to_vec(), extra })
    }

    /// Marks a bucket as having versions of other storage classes. Listings read classes only in such buckets.
    ///
    /// # Errors
    /// If the metadata service fails.
    pub async fn allow_storage_classes(&self, bucket: &BucketView) -> Result<()> {
        self.set_marker(bucket, HAS_CLASSES).await
    }

    /// Makes the bucket's journal keep the details that listeners need.
    ///
    /// # Errors
    /// If the metadata service fails.
    pub async fn allow_listeners(&self, bucket: &BucketView) -> Result<()> {
        if self.is_before(holdfast_meta_raft_machine::cluster_version::LISTENER_EVENTS).await? {
            return Ok(());
        }
        self.set_marker(bucket, LISTENED).await
    }

    /// The document from which an event learns which request made a version.
    fn origin_document(auth: &AuthContext, operation: &str, ids: Option<&RequestIds>) -> String {
        let requester = crate::auth::requester(&auth.who);
        let origin = Origin {
            operation: operation.to_owned(),
            requester: Some(if requester.is_empty() { "Anonymous".to_owned() } else { requester }),
            address: auth.peer().map(|peer| peer.address.ip().to_canonical()),
            ids: ids.cloned(),
        };
        serde_json::to_string(&origin).unwrap_or(origin.operation)
    }
}

impl BucketView {
    /// Whether the bucket has a notification rule, or has had a listener.
    pub fn has_event_readers(&self) -> bool {
        self.notifies || self.config.documents.contains_key(LISTENED)
    }
}

impl PreparedVersion {
    pub fn extra(&self) -> &Extra {
        &self.extra
    }

    /// Records what sync clients need to know about content that the pipeline has just stored.
    pub fn record_content(&mut self, ingested: &Ingested) {
        ingested.name_plain(&mut self.extra);
    }

    /// The command that writes the version if `condition` holds.
    pub fn put(&self, condition: Condition, object: NewObject) -> Command {
        let Self { bucket, key, extra } = self.clone();
        // A version without extras uses the command that older metadata members understand.
        if extra == Extra::default() {
            Command::PutObject { bucket, key, condition, object }
        } else {
            Command::PutVersion { bucket, key, condition, object, extra }
        }
    }

    /// The rename that writes the version with its source's content.
    pub fn replace_by(self, rename: Rename) -> Rename {
        Rename { new_version: Some(self.extra), ..rename }
    }

    /// The command that starts a multipart upload. Its completion writes the version.
    pub fn start_upload(
        self,
        id: UploadId,
        attributes: Attributes,
        checksum: Option<(ChecksumAlgorithm, bool)>,
    ) -> Command {
        let Self { bucket, key, extra } = self;
        if extra == Extra::default() {
            Command::CreateUpload { bucket, key, id, attributes, checksum }
        } else {
            Command::StartUpload { bucket, key, id, attributes, checksum, extra }
        }
    }

    /// The version as one change of an atomic batch. `replaces` is the current version, or `None` for a new file.
    pub fn tree_change(self, replaces: Option<(NodeId, VersionId)>, object: NewObject) -> TreeChange {
        TreeChange::Put { path: self.key, on: replaces, object: Box::new(object), extra: self.extra }
    }
}
