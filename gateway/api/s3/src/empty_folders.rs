//! Shows a person's empty folder as the marker `folder/`, which S3 clients would have written for it.
//!
//! The marker is listed under the folder's own prefix, and can be read, copied and deleted. Programs that go through a whole
//! bucket never meet it.

use crate::{S3Door, access::Scene, error};
use holdfast_core::ids::VersionId;
use holdfast_gateway_bucket::BucketView;
use holdfast_gateway_md5::Md5;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    ask::{EmptyFolder, LookedUp, Object},
    cluster_version::APPEND_AND_RENAME,
    command::{Actor, Command, Condition, Precondition, Rejection, TreeChange},
    records::{Attributes, Content, Etag, Extra, Version},
};
use s3s::S3Result;

/// The content type by which Hadoop and s3fs know a marker.
const CONTENT_TYPE: &str = "application/x-directory";

impl S3Door {
    /// The marker of the folder at `key`, if that is empty.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn empty_folder(&self, bucket: &BucketView, key: &[u8]) -> S3Result<Option<Object>> {
        if !key.ends_with(b"/") || self.is_before(APPEND_AND_RENAME).await? {
            return Ok(None);
        }
        let found = self.ask(EmptyFolder { bucket: bucket.bucket.id, path: key.to_vec() }).await?;
        Ok(found.map(|(node, changed_ms)| Object {
            version: Version {
                id: VersionId(0),
                node,
                modified_ms: changed_ms.max(bucket.bucket.created_ms),
                bytes: 0,
                etag: Etag::Md5(Md5::default().finish()),
                content: Content::Segments(Vec::new()),
                attributes: Attributes {
                    content_type: Some(CONTENT_TYPE.to_owned()),
                    ..Attributes::default()
                },
                checksum: None,
                parts: Vec::new(),
                upload: None,
            },
            extra: Extra { owner: bucket.config.owner.clone(), ..Extra::default() },
            latest: true,
        }))
    }

    /// Replaces a lookup that found no current object with the marker of an empty folder.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn find_empty_folder(
        &self,
        bucket: &BucketView,
        key: &str,
        found: &mut LookedUp,
    ) -> S3Result<()> {
        if key.ends_with('/')
            && found.current().is_none()
            && let Some(marker) = Box::pin(self.empty_folder(bucket, key.as_bytes())).await?
        {
            *found = LookedUp::Found(Box::new(marker));
        }
        Ok(())
    }

    /// Deletes `key` if it is only the marker of an empty folder, and returns whether it did. That leaves no delete marker,
    /// whose removal could not bring the folder back. The caller may delete `key`.
    ///
    /// # Errors
    /// If the precondition fails, or the folder is restricted and the caller may not change the folder around it.
    pub async fn delete_empty_folder(
        &self,
        scene: &Scene,
        key: &str,
        wanted: Precondition,
    ) -> S3Result<bool> {
        if !key.ends_with('/') {
            return Ok(false);
        }
        let found = crate::rename::look_up(self, scene, key).await?;
        Ok(found.current().is_none() && Box::pin(self.remove_empty_folder(scene, key, wanted)).await?)
    }

    /// Removes the folder that the deletion of the object `key` has left empty, which would otherwise show a marker again.
    /// The deletion has succeeded, so a folder that cannot be removed stays.
    pub async fn tidy_folder(&self, scene: &Scene, key: &str) {
        if key.ends_with('/')
            && let Err(error) = Box::pin(self.remove_empty_folder(scene, key, Precondition::default())).await
            && *error.code() != s3s::S3ErrorCode::AccessDenied
        {
            tracing::warn!(%error, "cannot remove the empty folder of a deleted marker");
        }
    }

    async fn remove_empty_folder(&self, scene: &Scene, key: &str, wanted: Precondition) -> S3Result<bool> {
        let bucket = scene.bucket()?;
        let Some(Object { version, .. }) = self.empty_folder(bucket, key.as_bytes()).await? else {
            return Ok(false);
        };
        let holds = [Condition::Always, Condition::Present, Condition::Matches(version.etag)]
            .contains(&wanted.condition)
            && wanted.size.is_none_or(|size| size == 0)
            && wanted.modified_s.is_none_or(|seconds| seconds == version.modified_ms / 1000);
        if !holds {
            return Err(crate::conditions::failed());
        }
        if bucket.is_restricted(key.as_bytes()) && !scene.may_delete(&key[..key.len() - 1], false) {
            return Err(error::denied());
        }
        let change = TreeChange::RemoveDirectory { node: version.node, path: key.as_bytes().to_vec() };
        let command = Command::ChangeTreeAs {
            bucket: bucket.bucket.id,
            owner: scene.writer(),
            changes: vec![change.into()],
            actor: Actor { author: scene.author().to_document(), action: None },
        };
        match self.engine.run(command).await {
            // The folder has got a file, or is gone. Either way it has no marker any more.
            Err(EngineError::Rejected(Rejection::Overtaken { .. })) => Ok(false),
            done => done.map(|_| true).map_err(error::engine),
        }
    }
}
