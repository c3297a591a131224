//! The S3 operations on a bucket's replication rules, and the headers of writes that are replicas.

use crate::{
    S3Door,
    access::scene,
    documents::{malformed, set, to_xml},
    error,
    extras::header,
};
use holdfast_gateway_bucket::{
    BucketView,
    classes::STORAGE_CLASSES,
    remote::{Fault, RemoteBucket},
    replication::{
        DOCUMENT, Destination, IN_ORDER_HEADER, OUTDATED, REPLICA, Rule, SOURCE_HEADER, STATUS_HEADER,
        existing, hidden_source, may_save, read, rules, source_of, target,
    },
    versions::name_of,
    write::Replica,
    xml::from_xml,
};
use holdfast_gateway_common::s3_client::Refusal;
use holdfast_gateway_identity::targets::{BACKUP_BUCKET_REFUSAL, Remote, holds_backup};
use holdfast_meta_raft_machine::{
    ask::{CursorOf, LookedUp, UsageOf},
    cluster_version::EXISTING_OBJECT_REPLICATION,
    command::{Command, Condition},
    records::{Extra, Versioning},
};
use hyper::{HeaderMap, StatusCode};
use s3s::{
    S3Error, S3Request, S3Response, S3Result,
    dto::{
        self, DeleteBucketReplicationInput, DeleteBucketReplicationOutput, GetBucketReplicationInput,
        GetBucketReplicationOutput, PutBucketReplicationInput, PutBucketReplicationOutput,
        ReplicaModificationsStatus, ReplicationConfiguration, ReplicationRule,
    },
    s3_error,
};
use std::collections::BTreeSet;

/// Rules that a bucket may have, as in S3.
const RULES_MAX: usize = 1000;
const ID_MAX: usize = 255;

/// Destinations that a bucket may have: each version says of each what became of it there.
const DESTINATIONS_MAX: usize = 28;

/// Whether the headers of a write declare it a replica.
///
/// # Errors
/// If a header is malformed.
pub fn replica_of(headers: &HeaderMap) -> S3Result<Option<Replica<'_>>> {
    if header(headers, STATUS_HEADER)? != Some(REPLICA) {
        return Ok(None);
    }
    Ok(Some(Replica { source: header(headers, SOURCE_HEADER)? }))
}

/// What a key must still name when a copy is committed to it that comes in order, so that no copy ever hides a later one of the
/// same bucket: whoever sends them may have slept, and another may have sent on meanwhile.
///
/// # Errors
/// Where a later one is there already, or the copy itself.
pub async fn turn(
    door: &S3Door,
    bucket: &BucketView,
    key: &str,
    headers: &HeaderMap,
    extra: &Extra,
) -> S3Result<Option<Condition>> {
    let Some(source) = source_of(extra).filter(|_| headers.contains_key(IN_ORDER_HEADER)) else {
        return Ok(None);
    };
    let (_, found) = door.look(&bucket.bucket.name, Some((key.as_bytes().to_vec(), None))).await?;
    let LookedUp::Found(now) = found else { return Ok(Some(Condition::Absent)) };
    let there = match now.extra.marker {
        // What was deleted there must not come back by a copy that was long on its way.
        true => {
            let marker = name_of(now.version.id, &now.extra);
            hidden_source(door, bucket.bucket.id, key.as_bytes(), (now.version.node, marker)).await
        }
        false => Ok(source_of(&now.extra).map(str::to_owned)),
    };
    let there = there.map_err(|error| error::engine(error.into()))?;
    let is_late = there
        .as_deref()
        .and_then(|there| there.rsplit_once('/'))
        .zip(source.rsplit_once('/'))
        .is_some_and(|((origin, there), (mine, version))| origin == mine && there >= version);
    match is_late {
        true => Err(error::custom(
            OUTDATED,
            StatusCode::PRECONDITION_FAILED,
            "The destination already has a newer replica of this object",
        )),
        false if now.extra.marker => Ok(Some(Condition::Absent)),
        false => Ok(Some(Condition::Matches(now.version.etag))),
    }
}

fn invalid(message: &str) -> S3Error {
    s3_error!(InvalidRequest, "{message}")
}

fn check_destination(wanted: &dto::Destination) -> S3Result<()> {
    if target(&wanted.bucket).is_none() {
        return Err(s3_error!(
            InvalidArgument,
            "Destination bucket must have the form arn:aws:s3:REMOTE::BUCKET, where REMOTE is a remote that an administrator has created"
        ));
    }
    let timed = wanted.replication_time.as_ref().is_some_and(|time| time.status.as_str() == "Enabled");
    let class = wanted.storage_class.as_ref().map(|class| class.as_str());
    if class.is_some_and(|class| !STORAGE_CLASSES.contains(&class)) {
        return Err(s3_error!(InvalidStorageClass, "The storage class you specified is not valid"));
    }
    if timed || wanted.access_control_translation.is_some() {
        return Err(s3_error!(
            NotImplemented,
            "Replication time control and owner override are not implemented"
        ));
    }
    Ok(())
}

/// # Errors
/// Where S3 would refuse the rules, or they ask for what is not implemented.
fn check_rules(wanted: &[ReplicationRule]) -> S3Result<()> {
    if wanted.is_empty() || wanted.len() > RULES_MAX {
        return Err(malformed());
    }
    let (mut ids, mut priorities) = (BTreeSet::new(), BTreeSet::new());
    for rule in wanted {
        let id = rule.id.as_deref().unwrap_or_default();
        if id.len() > ID_MAX || !ids.insert(id) {
            return Err(s3_error!(
                InvalidArgument,
                "Rule Id must be unique. Found same Id for more than one rule"
            ));
        }
        check_destination(&rule.destination)?;
        let Some(read) = read(rule) else { return Err(malformed()) };
        if rule.filter.is_some() {
            if rule.priority.is_none() || rule.delete_marker_replication.is_none() {
                return Err(invalid("A rule with Filter needs Priority and DeleteMarkerReplication"));
            }
            if read.priority < 0 || !priorities.insert(read.priority) {
                return Err(invalid(
                    "Found duplicate priorities. Priorities must be unique and not negative",
                ));
            }
        }
        if read.markers && !read.tags.is_empty() {
            return Err(invalid("Delete marker replication is not supported if any Tag filter is specified"));
        }
        let criteria = rule.source_selection_criteria.as_ref();
        let replicas = criteria.and_then(|wanted| wanted.replica_modifications.as_ref());
        if replicas.is_some_and(|wanted| wanted.status.as_str() == ReplicaModificationsStatus::ENABLED) {
            return Err(s3_error!(NotImplemented, "Replication of changes to replicas is not implemented"));
        }
        let keys = criteria.and_then(|wanted| wanted.sse_kms_encrypted_objects.as_ref());
        if keys.is_some_and(|keys| keys.status.as_str() == "Enabled") && read.kms_key.is_none() {
            return Err(invalid("SseKmsEncryptedObjects needs a ReplicaKmsKeyID"));
        }
    }
    Ok(())
}

/// # Errors
/// Where a destination is none of the bucket's owner, cannot be reached, holds the backup, or is Holdfast without versioning.
async fn check_targets(door: &S3Door, owner: &str, rules: &[Rule]) -> S3Result<()> {
    let identities = door.gateway.identities.directory.now();
    let targets: BTreeSet<&Destination> = rules.iter().map(|rule| &rule.to).collect();
    if targets.len() > DESTINATIONS_MAX {
        return Err(invalid(&format!(
            "A replication configuration must have at most {DESTINATIONS_MAX} destinations"
        )));
    }
    for Destination { remote, bucket } in targets {
        let found =
            identities.records.parse::<Remote>(&Remote::path(remote)).filter(|remote| remote.serves(owner));
        let Some(remote) = found else {
            return Err(s3_error!(
                InvalidArgument,
                "The remote {remote} does not exist, or the bucket's owner is not allowed to use it"
            ));
        };
        let is_backup = holds_backup(door.gateway.meta(), &remote.url, bucket).await;
        if is_backup.map_err(|error| error::engine(error.into()))? {
            return Err(invalid(&format!("The destination cannot be used: {BACKUP_BUCKET_REFUSAL}")));
        }
        let target = RemoteBucket::new(&remote, bucket).map_err(|fault| invalid(&fault.to_string()))?;
        match target.probe().await {
            Ok(found) if found.takes_replicas() => {}
            Ok(_) => return Err(invalid("Destination bucket must have versioning enabled.")),
            Err(Fault::Refused(Refusal { status: 404, .. })) => {
                return Err(invalid("Destination bucket must exist."));
            }
            Err(fault) => return Err(invalid(&format!("The destination bucket cannot be used: {fault}"))),
        }
    }
    Ok(())
}

pub fn get_bucket_replication(
    _door: &S3Door,
    request: S3Request<GetBucketReplicationInput>,
) -> S3Result<S3Response<GetBucketReplicationOutput>> {
    let scene = scene(&request)?;
    let kept = scene.bucket()?.config.documents.get(DOCUMENT);
    let Some(config) = kept.and_then(|text| from_xml::<ReplicationConfiguration>(text)) else {
        return Err(error::custom(
            "ReplicationConfigurationNotFoundError",
            StatusCode::NOT_FOUND,
            "The replication configuration was not found",
        ));
    };
    Ok(S3Response::new(GetBucketReplicationOutput { replication_configuration: Some(config) }))
}

/// Notes for destinations that are new, or come back, that what was deleted before is not deleted there.
async fn begin(door: &S3Door, bucket: &BucketView, rules: &[Rule]) -> S3Result<()> {
    let id = bucket.bucket.id;
    let position = door.ask(UsageOf { bucket: id }).await?.unwrap_or_default().journal_next;
    let known: BTreeSet<&Destination> = bucket.replication.iter().map(|rule| &rule.to).collect();
    let wanted: BTreeSet<&Destination> = rules.iter().map(|rule| &rule.to).collect();
    for to in wanted.difference(&known) {
        // What it was still to get when it went, it gets now.
        let is_first = door.ask(CursorOf { bucket: id, name: to.cursor() }).await?.is_none();
        for name in [to.since(), to.cursor()].into_iter().take(if is_first { 2 } else { 1 }) {
            door.run(Command::NoteCursor { bucket: id, name, position }).await?;
        }
    }
    Ok(())
}

/// Stores the rules, and starts or cancels the copies of existing objects that they ask for.
async fn store(door: &S3Door, bucket: &BucketView, text: Option<String>, rules: &[Rule]) -> S3Result<()> {
    set(door, bucket, DOCUMENT, text).await?;
    for (name, text) in existing::follow_rules(&bucket.config, rules) {
        set(door, bucket, &name, text).await?;
    }
    Ok(())
}

pub async fn put_bucket_replication(
    door: &S3Door,
    request: S3Request<PutBucketReplicationInput>,
) -> S3Result<S3Response<PutBucketReplicationOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let mut config = request.input.replication_configuration;
    for rule in config.rules.iter_mut().filter(|rule| rule.id.is_none()) {
        rule.id = Some(format!("{:032x}", rand::random::<u128>()));
    }
    check_rules(&config.rules)?;
    if bucket.config.versioning != Versioning::Enabled {
        return Err(invalid(
            "Versioning must be 'Enabled' on the bucket to apply a replication configuration",
        ));
    }
    let text = to_xml(&config)?;
    let rules = rules(&text);
    if rules.iter().any(|rule| rule.existing) && door.is_before(EXISTING_OBJECT_REPLICATION).await? {
        return Err(invalid(existing::NEEDS_UPGRADE));
    }
    if !rules.iter().all(|rule| may_save(&scene, bucket, rule)) {
        return Err(s3_error!(
            AccessDenied,
            "A rule that copies existing objects needs s3:GetObject on every key under its prefix, and no KMS key. Ask the bucket's owner to save it"
        ));
    }
    check_targets(door, &bucket.config.owner, &rules).await?;
    begin(door, bucket, &rules).await?;
    store(door, bucket, Some(text), &rules).await?;
    Ok(S3Response::new(PutBucketReplicationOutput::default()))
}

pub async fn delete_bucket_replication(
    door: &S3Door,
    request: S3Request<DeleteBucketReplicationInput>,
) -> S3Result<S3Response<DeleteBucketReplicationOutput>> {
    store(door, scene(&request)?.bucket()?, None, &[]).await?;
    Ok(S3Response::new(DeleteBucketReplicationOutput::default()))
}
