//! Deleting: one key or many, what is there or one version for good.

use super::{
    S3Door,
    access::{Named, Scene, scene},
    conditions::{check_demand, write_condition},
    documents::malformed,
    error,
    minio::force_delete,
    objects::{check_key, refuse_unknown, refuse_version},
    versions::{is_foreign, parse_version},
};
use holdfast_core::limits::LIST_KEYS_MAX;
use holdfast_gateway_bucket::{
    BucketView,
    access_log::{Deleted, Note},
    minio_defaults::without_leading_slashes,
    versions::show,
    xml::unix_ms_of,
};
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    cluster_version::{PROTECTION_PERIOD, RESTORABLE_DELETES},
    command::{Command, Demand, Outcome, Precondition, ProtectionChange, Rejection, Removed, Request},
    records::{Period, VersionName, Versioning},
};
use s3s::{
    S3ErrorCode, S3Request, S3Response, S3Result,
    dto::{
        self, DeleteObjectInput, DeleteObjectOutput, DeleteObjectsInput, DeleteObjectsOutput, DeletedObject,
        ETagCondition, Timestamp,
    },
    s3_error,
};

/// Other writes wait while a commit is applied, so a large DeleteObjects request takes several.
const DELETIONS_PER_COMMIT: usize = 250;

/// What a delete demands of what it deletes.
fn precondition(
    etag: Option<&ETagCondition>,
    size: Option<i64>,
    modified: Option<&Timestamp>,
) -> S3Result<Precondition> {
    let size = size.map(u64::try_from).transpose();
    Ok(Precondition {
        condition: write_condition(etag, None)?,
        size: size.map_err(|_| s3_error!(InvalidArgument, "A size must not be negative"))?,
        modified_s: modified.map(|at| unix_ms_of(at) / 1000),
    })
}

/// The author of a deletion, if the bucket records one.
async fn author_of(
    door: &S3Door,
    scene: &Scene,
    bucket: &BucketView,
    version: Option<VersionName>,
) -> S3Result<Option<String>> {
    let is_protected = Period::applies_to(&bucket.config) && !door.is_before(PROTECTION_PERIOD).await?;
    let adds_marker = version.is_none() && bucket.config.versioning == Versioning::Enabled;
    let is_recorded = is_protected || (adds_marker && !door.is_before(RESTORABLE_DELETES).await?);
    Ok(is_recorded.then(|| scene.author().to_document()))
}

pub fn command(
    scene: &Scene,
    bucket: &BucketView,
    key: &str,
    version: Option<VersionName>,
    precondition: Precondition,
    bypass: bool,
    author: Option<String>,
) -> Command {
    let (bucket_id, key) = (bucket.bucket.id, key.as_bytes().to_vec());
    let Precondition { condition, size, modified_s } = precondition;
    let null = version.is_none_or(|name| name == VersionName::Null);
    let plain = bucket.config.versioning == Versioning::Off && null && size.is_none() && modified_s.is_none();
    if plain {
        // What earlier versions know is said as they understand it.
        return Command::DeleteObject { bucket: bucket_id, key, condition };
    }
    let (owner, demand) = (scene.writer(), Demand::None);
    match (author, version) {
        (Some(author), None) => {
            Command::DeleteObjectAs { bucket: bucket_id, key, precondition, owner, author }
        }
        (Some(author), Some(version)) => {
            ProtectionChange::DeleteVersion { key, version, precondition, bypass, author }.of(bucket_id)
        }
        (None, _) => {
            Command::DeleteVersion { bucket: bucket_id, key, version, precondition, bypass, owner, demand }
        }
    }
}

/// What was removed, as answers tell it: the version, and whether it is a delete marker.
fn told(outcome: &Outcome) -> (Option<String>, Option<bool>) {
    let Outcome::Removed(Removed { version, marker, .. }) = outcome else { return (None, None) };
    (version.map(show), marker.then_some(true))
}

pub async fn delete_object(
    door: &S3Door,
    request: S3Request<DeleteObjectInput>,
) -> S3Result<S3Response<DeleteObjectOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    refuse_unknown(&request.uri, &request.headers)?;
    let input = request.input;
    check_key(&input.key)?;
    if force_delete::is_wanted(&scene)? {
        let has_condition = input.if_match.is_some()
            || input.if_match_size.is_some()
            || input.if_match_last_modified_time.is_some();
        if has_condition || input.version_id.is_some() {
            return Err(s3_error!(
                InvalidRequest,
                "Forced deletion removes all versions, so it takes no version id and no condition"
            ));
        }
        Box::pin(force_delete::delete(door, &scene, Some(&input.key))).await?;
        return Ok(S3Response::new(DeleteObjectOutput::default()));
    }
    let version = match input.version_id.as_deref() {
        Some(id) if is_foreign(id) => door.resolve_deleted(&scene, &input.key, id).await?,
        id => id.map(parse_version).transpose()?,
    };
    if version.is_none() && input.version_id.is_some() {
        // Gone already, as far as anybody can tell.
        let version_id = input.version_id;
        return Ok(S3Response::new(DeleteObjectOutput { version_id, ..Default::default() }));
    }
    let modified = input.if_match_last_modified_time.as_ref();
    let precondition = precondition(input.if_match.as_ref(), input.if_match_size, modified)?;
    check_demand(door, &scene, (&input.key, version), &precondition).await?;
    let bypass = scene.bypasses(input.bypass_governance_retention == Some(true), &input.key);
    let (key, import) = (input.key.clone(), crate::import::of_write(&scene)?.filter(|_| version.is_none()));
    if version.is_none() && import.is_none() && door.delete_empty_folder(&scene, &key, precondition).await? {
        return Ok(S3Response::new(DeleteObjectOutput::default()));
    }
    let command = match import {
        Some(import) => Command::ImportMarker {
            bucket: bucket.bucket.id,
            key: input.key.into_bytes(),
            owner: scene.writer(),
            import,
        },
        None => {
            let author = author_of(door, &scene, bucket, version).await?;
            command(&scene, bucket, &input.key, version, precondition, bypass, author)
        }
    };
    let deleted = door.engine.run(command).await;
    if version.is_none() && deleted.is_ok() {
        door.tidy_folder(&scene, &key).await;
    }
    // Of many who say which object they mean, one deletes it. A version is gone for good, whoever did that.
    let must_be_there = input.if_match.is_some() && version.is_none();
    let outcome = match deleted {
        Err(EngineError::Rejected(Rejection::NoSuchKey)) if !must_be_there => Outcome::Done,
        other => other.map_err(error::engine)?,
    };
    let (version_id, delete_marker) = told(&outcome);
    Ok(S3Response::new(DeleteObjectOutput { version_id, delete_marker, ..Default::default() }))
}

/// Why one of many keys was not deleted.
fn failure(object: dto::ObjectIdentifier, failed: &s3s::S3Error) -> dto::Error {
    dto::Error {
        code: Some(failed.code().as_str().to_owned()),
        key: Some(object.key),
        message: failed.message().map(str::to_owned),
        version_id: object.version_id,
    }
}

/// The command that deletes one object of a batch, or `None` if that is done.
async fn one(
    door: &S3Door,
    scene: &Scene,
    bucket: &BucketView,
    object: &dto::ObjectIdentifier,
    bypass: bool,
) -> S3Result<Option<Command>> {
    let version = object.version_id.as_deref().filter(|version| !version.is_empty());
    let etag = object.e_tag.as_ref().map(|etag| match etag.value() {
        "*" => ETagCondition::Any,
        _ => ETagCondition::ETag(etag.clone()),
    });
    let scene = &scene.naming(Named {
        version: version.map(str::to_owned),
        if_match: object.e_tag.as_ref().map(|etag| etag.value().to_owned()),
    });
    if !scene.may_delete(&object.key, version.is_some()) {
        return Err(error::denied());
    }
    let version = match version {
        Some(id) if is_foreign(id) => {
            Some(door.resolve_deleted(scene, &object.key, id).await?.ok_or_else(error::no_such_version)?)
        }
        id => id.map(parse_version).transpose().map_err(|_| error::no_such_version())?,
    };
    let wanted = precondition(etag.as_ref(), object.size, object.last_modified_time.as_ref())?;
    check_demand(door, scene, (&object.key, version), &wanted).await?;
    if version.is_none() && door.delete_empty_folder(scene, &object.key, wanted).await? {
        return Ok(None);
    }
    let author = author_of(door, scene, bucket, version).await?;
    let bypass = scene.bypasses(bypass, &object.key);
    Ok(Some(command(scene, bucket, &object.key, version, wanted, bypass, author)))
}

pub async fn delete_objects(
    door: &S3Door,
    request: S3Request<DeleteObjectsInput>,
) -> S3Result<S3Response<DeleteObjectsOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    refuse_version(&request.uri)?;
    let input = request.input;
    let (objects, quiet) = (input.delete.objects, input.delete.quiet == Some(true));
    // No document can have them (XML 1.0, 2.2): no answer could name such a key.
    let is_barred = |c: char| c < ' ' && !"\t\n\r".contains(c);
    if objects.is_empty()
        || objects.len() > LIST_KEYS_MAX
        || objects.iter().any(|object| object.key.contains(is_barred))
    {
        return Err(malformed());
    }
    let bypass = input.bypass_governance_retention == Some(true);
    let (mut requests, mut asked) = (Vec::with_capacity(objects.len()), Vec::with_capacity(objects.len()));
    let (mut deleted, mut errors) = (Vec::new(), Vec::new());
    let engine = door.engine.of(bucket.bucket.id);
    for mut object in objects {
        if bucket.has_minio_defaults {
            object.key = without_leading_slashes(&object.key).to_owned();
        }
        match one(door, &scene, bucket, &object, bypass).await {
            Ok(None) => deleted.push(DeletedObject { key: Some(object.key), ..Default::default() }),
            Ok(Some(command)) => {
                let id = engine.new_request_id().await.map_err(error::engine)?;
                requests.push(Request { id: Some(id), command });
                asked.push(object);
            }
            // As where it alone is deleted.
            Err(failed)
                if failed.code() == &S3ErrorCode::NoSuchVersion
                    && object.version_id.as_deref().is_some_and(is_foreign) =>
            {
                let (key, version_id) = (Some(object.key), object.version_id);
                deleted.push(DeletedObject { key, version_id, ..Default::default() });
            }
            Err(failed) => errors.push(failure(object, &failed)),
        }
    }
    let mut outcomes = Vec::with_capacity(requests.len());
    while !requests.is_empty() {
        let some = requests.drain(..requests.len().min(DELETIONS_PER_COMMIT)).collect();
        outcomes.extend(engine.meta().submit(some).await.map_err(|e| error::engine(e.into()))?);
    }
    let is_gone = |(object, outcome): &(&dto::ObjectIdentifier, &Outcome)| {
        object.version_id.as_deref().is_none_or(str::is_empty)
            && (!matches!(outcome, Outcome::Rejected(_))
                || **outcome == Outcome::Rejected(Rejection::NoSuchKey) && object.e_tag.is_none())
    };
    let mut gone = Vec::from_iter(asked.iter().zip(&outcomes).filter(is_gone).map(|(object, _)| &object.key));
    // Inner folders come first, so that those around them are empty in turn.
    gone.sort_by_key(|key| std::cmp::Reverse(key.len()));
    for key in gone {
        door.tidy_folder(&scene, key).await;
    }
    for (object, outcome) in asked.into_iter().zip(outcomes) {
        match outcome.accepted() {
            // A key that cannot exist is as absent as any other.
            Err(Rejection::BadKey | Rejection::NoSuchKey)
                if object.e_tag.is_none() || object.version_id.is_some() =>
            {
                deleted.push(DeletedObject { key: Some(object.key), ..Default::default() })
            }
            Err(rejection) => errors.push(failure(object, &error::rejection(&rejection))),
            Ok(outcome) => {
                let (version, marker) = told(&outcome);
                deleted.push(DeletedObject {
                    key: Some(object.key),
                    version_id: object.version_id,
                    delete_marker: marker,
                    delete_marker_version_id: version.filter(|_| marker == Some(true)),
                });
            }
        }
    }
    if let Some(note) = request.extensions.get::<Note>() {
        let done = deleted.iter().map(|done| (&done.key, &done.version_id, None));
        let failed = errors.iter().map(|failed| (&failed.key, &failed.version_id, failed.code.clone()));
        note.take_deleted(done.chain(failed).map(|(key, version_id, error)| Deleted {
            key: key.clone().unwrap_or_default(),
            version_id: version_id.clone(),
            error,
        }));
    }
    let output = DeleteObjectsOutput {
        deleted: (!quiet).then_some(deleted),
        errors: (!errors.is_empty()).then_some(errors),
        ..Default::default()
    };
    Ok(S3Response::new(output))
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_meta_raft_machine::command::Condition;

    #[test]
    fn a_delete_without_conditions_demands_nothing() {
        let wanted = precondition(None, None, None).expect("nothing is wrong with nothing");
        assert_eq!(wanted, Precondition { condition: Condition::Always, size: None, modified_s: None });
        assert!(precondition(None, Some(-1), None).is_err());
    }
}
