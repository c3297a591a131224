//! Changes of versions: what was judged is what is changed.

use super::{Scene, rule_of};
use crate::{S3Door, error};
use holdfast_gateway_bucket::replication;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    ask::Object,
    command::{Command, Rejection, VersionChange},
};
use s3s::{S3Result, s3_error};

/// Times that a version is looked at again which was replaced meanwhile.
const RETRIES: usize = 8;

impl S3Door {
    /// Changes a version as `change` says of what is found. What was judged is what is changed: where another version took its
    /// place meanwhile, that one is judged too.
    ///
    /// # Errors
    /// Where the caller may not, or there is nothing to change.
    pub async fn change_version(
        &self,
        scene: &Scene,
        operation: &str,
        key: &str,
        version: Option<&str>,
        change: impl Fn(&Scene, &Object) -> S3Result<VersionChange>,
    ) -> S3Result<Object> {
        let rule = rule_of(operation).ok_or_else(error::denied)?;
        let name = scene.version_name(version)?;
        let bucket = scene.bucket()?;
        let mut again: Option<Scene> = None;
        for _ in 0..RETRIES {
            let current = again.as_ref().unwrap_or(scene);
            let object = current.described(name.is_some())?.clone();
            let change = change(current, &object)?;
            let told = replication::announce(bucket, key, &object, &change);
            let command = Command::ChangeVersion {
                bucket: bucket.bucket.id,
                key: key.as_bytes().to_vec(),
                version: name,
                judged: object.version.id,
                change,
            };
            match self.engine.run_with(command, told).await {
                Ok(_) => return Ok(object),
                Err(EngineError::Rejected(Rejection::PreconditionFailed)) => {}
                Err(failed) => return Err(error::engine(failed)),
            }
            let (view, found) = self.look(&bucket.bucket.name, Some((key.as_bytes().to_vec(), name))).await?;
            let next = scene.about(view.unwrap_or_else(|| bucket.clone()), found);
            next.check(rule, Some(key), name.is_some())?;
            again = Some(next);
        }
        Err(s3_error!(
            SlowDown,
            "The object was overwritten repeatedly during the request. Please try again."
        ))
    }
}
