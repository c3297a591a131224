//! Object Lock: retention, legal holds, and a bucket's defaults. What is locked, the metadata itself does not remove.

use super::{
    S3Door,
    access::{Scene, scene},
    attributes::timestamp,
    documents::{malformed, setting, to_xml},
    error,
    extras::{default_retention, lock_mode},
};
use holdfast_gateway_bucket::{
    Action, BucketView,
    xml::{from_xml, show_mode, unix_ms_of},
};
use holdfast_gateway_common::clock::{rfc3339, unix_ms};
use holdfast_meta_raft_machine::{
    command::{Command, ConfigChange, Rejection, Request, VersionChange},
    records::{Extra, Retention},
};
use hyper::StatusCode;
use s3s::{
    S3Error, S3Request, S3Response, S3Result,
    dto::{
        GetObjectLegalHoldInput, GetObjectLegalHoldOutput, GetObjectLockConfigurationInput,
        GetObjectLockConfigurationOutput, GetObjectRetentionInput, GetObjectRetentionOutput,
        ObjectLockConfiguration, ObjectLockEnabled, ObjectLockLegalHold, ObjectLockLegalHoldStatus,
        ObjectLockRetention, ObjectLockRetentionMode, PutObjectLegalHoldInput, PutObjectLegalHoldOutput,
        PutObjectLockConfigurationInput, PutObjectLockConfigurationOutput, PutObjectRetentionInput,
        PutObjectRetentionOutput,
    },
    s3_error,
};

fn no_lock() -> S3Error {
    error::custom(
        "ObjectLockConfigurationNotFoundError",
        StatusCode::NOT_FOUND,
        "Object Lock configuration does not exist for this bucket",
    )
}

/// A version keeps this that is not held on purpose: S3 tells it from one of which nothing was said.
pub const NOT_HELD: &str = "legal-hold";

fn no_lock_of_object() -> S3Error {
    error::custom(
        "NoSuchObjectLockConfiguration",
        StatusCode::NOT_FOUND,
        "The specified object does not have a ObjectLock configuration",
    )
}

fn check_lock(bucket: &BucketView) -> S3Result<()> {
    match bucket.config.object_lock {
        true => Ok(()),
        false => Err(s3_error!(InvalidRequest, "Bucket is missing Object Lock Configuration")),
    }
}

pub fn get_object_lock_configuration(
    _door: &S3Door,
    request: S3Request<GetObjectLockConfigurationInput>,
) -> S3Result<S3Response<GetObjectLockConfigurationOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    if !bucket.config.object_lock {
        return Err(no_lock());
    }
    let kept = bucket.config.documents.get("object-lock").and_then(|text| from_xml(text));
    let enabled = || ObjectLockConfiguration {
        object_lock_enabled: Some(ObjectLockEnabled::from_static(ObjectLockEnabled::ENABLED)),
        rule: None,
    };
    let object_lock_configuration = Some(kept.unwrap_or_else(enabled));
    Ok(S3Response::new(GetObjectLockConfigurationOutput { object_lock_configuration }))
}

pub async fn put_object_lock_configuration(
    door: &S3Door,
    request: S3Request<PutObjectLockConfigurationInput>,
) -> S3Result<S3Response<PutObjectLockConfigurationOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let empty = || error::custom("MissingRequestBodyError", StatusCode::BAD_REQUEST, "Request Body is empty");
    let config = request.input.object_lock_configuration.ok_or_else(empty)?;
    let enabled = config.object_lock_enabled.as_ref().map(ObjectLockEnabled::as_str);
    if enabled != Some(ObjectLockEnabled::ENABLED) {
        return Err(malformed());
    }
    if let Some(rule) = &config.rule {
        let wanted = rule.default_retention.as_ref().ok_or_else(malformed)?;
        let mode = wanted.mode.as_ref().ok_or_else(malformed)?;
        lock_mode(mode.as_str()).map_err(|_| malformed())?;
        if wanted.days.is_some() == wanted.years.is_some() {
            return Err(malformed());
        }
        if default_retention(wanted).is_none() {
            return Err(error::custom(
                "InvalidRetentionPeriod",
                StatusCode::BAD_REQUEST,
                "The retention period must be a positive integer value",
            ));
        }
    }
    if !bucket.config.object_lock {
        let lock = Command::ConfigureBucket { bucket: bucket.bucket.id, change: ConfigChange::ObjectLock };
        let refused = s3_error!(
            InvalidBucketState,
            "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration"
        );
        door.engine.run(lock).await.map_err(error::expecting(&Rejection::BucketState, refused))?;
    }
    let wanted = config.rule.as_ref().and_then(|rule| rule.default_retention.as_ref());
    let change = ConfigChange::DefaultRetention(wanted.and_then(default_retention));
    let default = Command::ConfigureBucket { bucket: bucket.bucket.id, change };
    // Together, so that what is shown is what holds.
    let shown = Request::idempotent(setting(bucket, "object-lock", Some(to_xml(&config)?))?);
    door.engine.run_with(default, vec![shown]).await.map_err(error::engine)?;
    Ok(S3Response::new(PutObjectLockConfigurationOutput::default()))
}

pub fn get_object_retention(
    _door: &S3Door,
    request: S3Request<GetObjectRetentionInput>,
) -> S3Result<S3Response<GetObjectRetentionOutput>> {
    let scene = scene(&request)?;
    let object = scene.described(request.input.version_id.is_some())?;
    check_lock(scene.bucket()?)?;
    let retention = object.extra.retention.ok_or_else(no_lock_of_object)?;
    Ok(S3Response::new(GetObjectRetentionOutput {
        retention: Some(ObjectLockRetention {
            mode: Some(ObjectLockRetentionMode::from_static(show_mode(retention.mode))),
            retain_until_date: Some(timestamp(retention.until_ms)),
        }),
    }))
}

pub async fn put_object_retention(
    door: &S3Door,
    request: S3Request<PutObjectRetentionInput>,
) -> S3Result<S3Response<PutObjectRetentionOutput>> {
    let scene = scene(&request)?;
    let input = request.input;
    let wanted = input.retention.ok_or_else(malformed)?;
    let retention = match (wanted.mode, wanted.retain_until_date) {
        (Some(mode), Some(until)) => {
            let mode = lock_mode(mode.as_str()).map_err(|_| malformed())?;
            let until_ms = unix_ms_of(&until);
            if until_ms <= unix_ms() {
                return Err(s3_error!(InvalidArgument, "The retain until date must be in the future!"));
            }
            Some(Retention { mode, until_ms })
        }
        (None, None) => None,
        _ => return Err(malformed()),
    };
    let said = [
        ("x-amz-object-lock-mode", retention.map(|kept| show_mode(kept.mode).to_owned())),
        ("x-amz-object-lock-retain-until-date", retention.map(|kept| rfc3339(kept.until_ms))),
    ];
    let bypass = scene.with_body(&said).bypasses(input.bypass_governance_retention == Some(true), &input.key);
    let wanted = VersionChange::Retention { retention, bypass };
    lock(
        door,
        &scene,
        ("PutObjectRetention", Action::PutObjectRetention),
        (&input.key, input.version_id.as_deref()),
        &said,
        wanted,
    )
    .await?;
    Ok(S3Response::new(PutObjectRetentionOutput::default()))
}

/// Changes how a version is locked, where whoever is `said` to may do so.
async fn lock(
    door: &S3Door,
    scene: &Scene,
    (operation, action): (&str, Action),
    (key, version): (&str, Option<&str>),
    said: &[(&'static str, Option<String>)],
    change: VersionChange,
) -> S3Result<()> {
    let changed = door.change_version(scene, operation, key, version, |current, object| {
        if !current.with_body(said).may_change(action, key, &object.extra) {
            return Err(error::denied());
        }
        check_lock(current.bucket()?)?;
        Ok(change.clone())
    });
    changed.await.map(drop)
}

/// Whether a version is held, where somebody has said so or not.
pub fn hold_of(extra: &Extra) -> Option<ObjectLockLegalHoldStatus> {
    let status = match extra.legal_hold {
        true => ObjectLockLegalHoldStatus::ON,
        false if extra.documents.contains_key(NOT_HELD) => ObjectLockLegalHoldStatus::OFF,
        false => return None,
    };
    Some(ObjectLockLegalHoldStatus::from_static(status))
}

pub fn get_object_legal_hold(
    _door: &S3Door,
    request: S3Request<GetObjectLegalHoldInput>,
) -> S3Result<S3Response<GetObjectLegalHoldOutput>> {
    let scene = scene(&request)?;
    let object = scene.described(request.input.version_id.is_some())?;
    check_lock(scene.bucket()?)?;
    let status = Some(hold_of(&object.extra).ok_or_else(no_lock_of_object)?);
    Ok(S3Response::new(GetObjectLegalHoldOutput { legal_hold: Some(ObjectLockLegalHold { status }) }))
}

pub async fn put_object_legal_hold(
    door: &S3Door,
    request: S3Request<PutObjectLegalHoldInput>,
) -> S3Result<S3Response<PutObjectLegalHoldOutput>> {
    let scene = scene(&request)?;
    let input = request.input;
    let status = input.legal_hold.and_then(|hold| hold.status).ok_or_else(malformed)?;
    let held = match status.as_str() {
        ObjectLockLegalHoldStatus::ON => true,
        ObjectLockLegalHoldStatus::OFF => false,
        _ => return Err(malformed()),
    };
    let said = [("x-amz-object-lock-legal-hold", Some(status.as_str().to_owned()))];
    let on_purpose = (!held).then(|| VersionChange::Document(NOT_HELD.to_owned(), Some(String::new())));
    for change in on_purpose.into_iter().chain([VersionChange::LegalHold(held)]) {
        let about = (input.key.as_str(), input.version_id.as_deref());
        lock(door, &scene, ("PutObjectLegalHold", Action::PutObjectLegalHold), about, &said, change).await?;
    }
    Ok(S3Response::new(PutObjectLegalHoldOutput::default()))
}
