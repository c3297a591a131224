//! Whom a bucket tells of what happens in it.

use super::{
    S3Door,
    access::{Scene, scene},
    documents::{malformed, set, to_xml},
};
use holdfast_gateway_bucket::{
    notification::{Subscription, cursors, read, subscriptions},
    xml::from_xml,
};
use holdfast_gateway_identity::{Who, targets::Webhook};
use holdfast_meta_raft_machine::{
    ask::{CursorOf, HeaderNow, UsageOf},
    command::{Command, FORGOTTEN},
    records::NOTIFICATION,
};
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        GetBucketNotificationConfigurationInput, GetBucketNotificationConfigurationOutput,
        NotificationConfiguration, PutBucketNotificationConfigurationInput,
        PutBucketNotificationConfigurationOutput,
    },
    s3_error,
};
use std::collections::BTreeSet;

/// Configurations that a bucket may have, as in S3.
const CONFIGURATIONS_MAX: usize = 100;

/// What somebody may want to be told of, as S3 has it. Of what comes after the first seven nobody is told: restores are done at
/// once, and there is no class that an object changes by itself or is lost in.
const EVENTS: [(&str, &[&str]); 10] = [
    ("ObjectCreated", &["Put", "Post", "Copy", "CompleteMultipartUpload"]),
    ("ObjectRemoved", &["Delete", "DeleteMarkerCreated"]),
    ("ObjectTagging", &["Put", "Delete"]),
    ("ObjectAcl", &["Put"]),
    ("LifecycleExpiration", &["Delete", "DeleteMarkerCreated"]),
    ("LifecycleTransition", &[""]),
    (
        "Replication",
        &[
            "OperationFailedReplication",
            "OperationMissedThreshold",
            "OperationReplicatedAfterThreshold",
            "OperationNotTracked",
        ],
    ),
    ("ObjectRestore", &["Post", "Completed", "Delete"]),
    ("IntelligentTiering", &[""]),
    ("ReducedRedundancyLostObject", &[""]),
];

/// The events that targets in MinIO's format get under other names.
const MINIO_EVENTS: [&str; 4] = [
    "ObjectCreated:PutTagging",
    "ObjectCreated:DeleteTagging",
    "ObjectTransition:*",
    "ObjectTransition:Complete",
];

/// Reads send no events. `mc event add` names them by default, so a rule may have them beside others.
const READS: &str = "ObjectAccessed:";

/// Whether some event would be told twice.
fn overlap(wanted: &[Subscription]) -> bool {
    wanted.iter().enumerate().any(|(at, one)| wanted[at + 1..].iter().any(|other| one.overlaps(other)))
}

/// # Errors
/// Where somebody is to be told of what there is not, or cannot be told.
fn check(door: &S3Door, scene: &Scene, wanted: &[Subscription], targets: bool) -> S3Result<()> {
    let known = |event: &String| {
        let (kind, name) = event.split_once(':').unwrap_or((event, ""));
        MINIO_EVENTS.contains(&event.as_str())
            || EVENTS.iter().any(|(known, names)| {
                *known == kind && (names.contains(&name) || name == "*" && !names[0].is_empty())
            })
    };
    if wanted.len() > CONFIGURATIONS_MAX {
        return Err(malformed());
    }
    for Subscription { events, .. } in wanted {
        let is_tolerated = |event: &String| event.starts_with(READS) && events.iter().any(known);
        if let Some(event) = events.iter().find(|event| !known(event) && !is_tolerated(event)) {
            return Err(s3_error!(
                InvalidArgument,
                "The event 's3:{event}' is not supported for notifications"
            ));
        }
    }
    if wanted.iter().any(|wanted| wanted.events.is_empty()) {
        return Err(malformed());
    }
    let ids: BTreeSet<&String> = wanted.iter().map(|wanted| &wanted.id).collect();
    if ids.len() != wanted.len() || ids.iter().any(|id| id.len() > 255) {
        return Err(s3_error!(
            InvalidArgument,
            "Same ID used for multiple configurations. IDs must be unique"
        ));
    }
    if overlap(wanted) {
        return Err(s3_error!(
            InvalidArgument,
            "Configurations overlap. Configurations on the same bucket cannot share a common event type."
        ));
    }
    // Addresses of their own choice are for whoever's host this is.
    let is_owner = matches!(scene.who, Who::Owner);
    let is_address = |wanted: &Subscription| wanted.target.contains("://");
    let identities = door.gateway.identities.directory.now();
    let by_name = |name: &str| identities.records.contains_key(&Webhook::path(name));
    let known = |wanted: &Subscription| match is_address(wanted) {
        true => is_owner,
        false => !targets || wanted.target_names().any(by_name),
    };
    match wanted.iter().all(known) {
        true => Ok(()),
        false => {
            Err(s3_error!(InvalidArgument, "Unable to validate the following destination configurations"))
        }
    }
}

pub fn get_bucket_notification_configuration(
    _door: &S3Door,
    request: S3Request<GetBucketNotificationConfigurationInput>,
) -> S3Result<S3Response<GetBucketNotificationConfigurationOutput>> {
    let scene = scene(&request)?;
    let kept = scene.bucket()?.config.documents.get(NOTIFICATION);
    let config = kept.and_then(|text| from_xml::<NotificationConfiguration>(text)).unwrap_or_default();
    Ok(S3Response::new(GetBucketNotificationConfigurationOutput {
        event_bridge_configuration: config.event_bridge_configuration,
        lambda_function_configurations: config.lambda_function_configurations,
        queue_configurations: config.queue_configurations,
        topic_configurations: config.topic_configurations,
    }))
}

pub async fn put_bucket_notification_configuration(
    door: &S3Door,
    request: S3Request<PutBucketNotificationConfigurationInput>,
) -> S3Result<S3Response<PutBucketNotificationConfigurationOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let mut config = request.input.notification_configuration;
    if config.event_bridge_configuration.is_some() {
        return Err(s3_error!(
            NotImplemented,
            "EventBridge is not supported. Use a webhook as the destination"
        ));
    }
    let mut wanted = read(&config).ok_or_else(malformed)?;
    let ids = config.queue_configurations.iter_mut().flatten().map(|wanted| &mut wanted.id);
    let ids = ids.chain(config.topic_configurations.iter_mut().flatten().map(|wanted| &mut wanted.id));
    let ids =
        ids.chain(config.lambda_function_configurations.iter_mut().flatten().map(|wanted| &mut wanted.id));
    for (id, wanted) in ids.zip(&mut wanted).filter(|(_, wanted)| wanted.id.is_empty()) {
        wanted.id = wanted.own_id();
        *id = Some(wanted.id.clone());
    }
    check(door, &scene, &wanted, request.input.skip_destination_validation != Some(true))?;
    let id = bucket.bucket.id;
    // What happened before is nobody's news.
    let known = subscriptions(&bucket.config);
    let has = |all: &[Subscription], one: &Subscription| all.iter().any(|other| other.id == one.id);
    // In this order: what is written in between is no news, and not wrong news.
    let next_version = door.ask_in(id, HeaderNow {}).await?.map_or(0, |header| header.next_version);
    let usage = door.ask(UsageOf { bucket: id }).await?.unwrap_or_default();
    for new in wanted.iter().filter(|wanted| !has(&known, wanted)) {
        let mut start = [usage.journal_next, next_version];
        // A rule that is renamed, narrowed or split keeps its waiting events.
        for old in known.iter().filter(|old| old.covers(new) && !has(&wanted, old)) {
            for (name, start) in <[String; 2]>::from(cursors(&old.id)).into_iter().zip(&mut start) {
                *start = door.ask(CursorOf { bucket: id, name }).await?.map_or(*start, |at| at.min(*start));
            }
        }
        for (name, position) in <[String; 2]>::from(cursors(&new.id)).into_iter().zip(start) {
            door.run(Command::NoteCursor { bucket: id, name, position }).await?;
        }
    }
    let text = if wanted.is_empty() { None } else { Some(to_xml(&config)?) };
    set(door, bucket, NOTIFICATION, text).await?;
    let mut gone: Vec<&Subscription> = known.iter().filter(|known| !has(&wanted, known)).collect();
    if !gone.is_empty() {
        // Somebody else may have written it again meanwhile.
        let (now, _) = door.look(&bucket.bucket.name, None).await?;
        let now = now.map(|bucket| subscriptions(&bucket.config)).unwrap_or_default();
        gone.retain(|gone| !has(&now, gone));
        for name in gone.into_iter().flat_map(|gone| <[String; 2]>::from(cursors(&gone.id))) {
            door.run(Command::NoteCursor { bucket: id, name, position: FORGOTTEN }).await?;
        }
    }
    Ok(S3Response::new(PutBucketNotificationConfigurationOutput::default()))
}
