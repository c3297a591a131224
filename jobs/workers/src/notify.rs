//! Reads events from a bucket's journal and sends them to webhooks and brokers: at least once, and in order for each key.

mod delivery;
mod kafka;
mod minio;
mod nats;

use crate::journal::{
    Ahead, Entry, Follower, Follows, Moved, Page, Part, Progress, Renamed, Taken, Work, identity_record,
    lanes, leads, parts,
};
use delivery::{Failure, Sender, TIMEOUT};
use futures::future::join_all;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{
    notification::{Subscription, cursors, subscriptions},
    origin::Origin,
    versions::version_id,
};
use holdfast_gateway_common::{
    clock::{rfc3339_ms, unix_ms},
    outbound,
};
use holdfast_gateway_identity::targets::{EventFormat, Webhook};
use holdfast_meta_raft_machine::{
    ask::CursorOf,
    command::{Command, Request},
    records::{Bucket, BucketConfig, Change, Extra, JournalRecord, Made, Version},
};
use holdfast_meta_raft_server::{MetaError, MetaHandle, delivery::DeliveryKind};
use holdfast_net_timers::Backoff;
use hyper::Uri;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::Arc,
    time::Duration,
};

/// Why no requests can be sent.
pub type ClientError = reqwest::Error;

/// Records that are read at once.
const BATCH: u32 = 256;

/// So often an event is told that a webhook refuses for what it is: others wait for it.
const REFUSALS: u32 = 7;

/// How often events of a renamed directory are told before it is begun with again, and the pause in between.
const TRIES: u32 = 10;
const RETRY: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(8));

const COPIED: &str = "ObjectCreated:Copy";

/// Who does what lifecycle rules say, and from where, in S3's events.
const SERVICE: &str = "s3.amazonaws.com";

/// What an event's key keeps as it is.
const KEY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'*');

/// Tells webhooks what happens in buckets.
pub struct Notifier {
    meta: MetaHandle,
    client: reqwest::Client,
}

/// Tells of one bucket's changes for one subscription: nobody waits for a webhook of somebody else.
struct Teller {
    meta: MetaHandle,
    client: reqwest::Client,
    bucket: Bucket,
    config: BucketConfig,
    subscription: Subscription,
    cursor: String,
    /// The cursor that says which versions are new.
    fresh: String,
    /// Which node's version was removed last, and with which entry, if nothing else was said of it since.
    gone: Option<(NodeId, u64)>,
    /// Records behind the cursor that were taken, while one before them was not.
    taken: BTreeSet<u64>,
    /// Names that were changed since then.
    ahead: Ahead,
    /// The target as it was at this change of identities. A broker is dropped after a failure, and so connected anew.
    webhook: Option<(u64, Option<Arc<Sender>>)>,
    /// How often records were refused for what they are.
    refusals: BTreeMap<u64, u32>,
    progress: Progress,
}

/// What a webhook did with an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Posted {
    Taken,
    /// It does not want this one.
    Refused,
    /// It may take it another time.
    Later,
}

/// What became of events, by the numbers of their records.
#[derive(Default)]
struct Told {
    taken: Vec<u64>,
    /// The first that was not taken, and those that were refused for what they are.
    refused: Option<u64>,
    refusals: Vec<u64>,
}

/// What happened to a key, as S3 calls it.
#[derive(Clone)]
struct Event<'a> {
    number: u64,
    record: &'a JournalRecord,
    name: &'static str,
    version: Option<(&'a Version, &'a Extra)>,
    /// What was made: the version may be gone.
    made: Option<Made>,
    /// The record is about its version, and not about one above it that went.
    is_own: bool,
}

fn origin_of(made: Option<&Made>) -> Origin {
    made.and_then(|made| made.by.as_deref()).map(Origin::read).unwrap_or_default()
}

/// What S3 calls it that a version was made.
fn made_by(made: Option<&Made>) -> &'static str {
    match origin_of(made).operation.as_str() {
        _ if made.is_some_and(|made| made.by_upload) => "ObjectCreated:CompleteMultipartUpload",
        "Copy" => COPIED,
        "Post" => "ObjectCreated:Post",
        _ => "ObjectCreated:Put",
    }
}

/// What S3 calls a line of the journal, where it is about an object.
fn name_of(
    record: &JournalRecord,
    version: Option<&(Version, Extra)>,
    made: Option<&Made>,
    is_new: bool,
) -> Option<&'static str> {
    Some(match (record.change, version) {
        (
            Change::Make
            | Change::Vanish
            | Change::Describe
            | Change::TouchDirectory
            | Change::Leave
            | Change::GiveWay,
            _,
        ) => {
            return None;
        }
        (Change::Remove, _) => "ObjectRemoved:Delete",
        (Change::Prune, _) => "LifecycleExpiration:Delete",
        (Change::Tag, _) => "ObjectTagging:Put",
        (Change::Untag, _) => "ObjectTagging:Delete",
        (Change::Grant, _) => "ObjectAcl:Put",
        (Change::Transition, _) => "LifecycleTransition",
        (Change::Uncopied, _) => "Replication:OperationFailedReplication",
        (Change::Move, _) if record.key.ends_with(b"/") => return None,
        // S3 has no name for it: what it comes to is a copy, and a deletion, which is told of before.
        (Change::Move, _) => COPIED,
        (Change::Put, _) if !is_new => "ObjectRemoved:Delete",
        (Change::Put, _) => made_by(made),
        (Change::Delete, Some((_, extra))) if extra.marker && is_new => "ObjectRemoved:DeleteMarkerCreated",
        (Change::Delete, _) => "ObjectRemoved:Delete",
        (Change::Expire, Some((_, extra))) if extra.marker && is_new => {
            "LifecycleExpiration:DeleteMarkerCreated"
        }
        (Change::Expire, _) => "LifecycleExpiration:Delete",
    })
}

/// An event as S3 writes it ("Event message structure", Amazon S3 user guide).
fn message(bucket: &Bucket, config: &BucketConfig, event: &Event<'_>, subscription: &str) -> Value {
    let key = String::from_utf8_lossy(&event.record.key).into_owned();
    let owner = |canonical: &str| holdfast_gateway_identity::shown(canonical).to_owned();
    let mut object = json!({
        "key": utf8_percent_encode(&key, KEY).to_string().replace("%20", "+").replace("%2F", "/"),
        "sequencer": format!("{:016X}", event.number),
    });
    if let (Some(made), true) = (&event.made, event.name.starts_with("ObjectCreated")) {
        object["size"] = made.bytes.into();
        object["eTag"] = made.etag.to_string().into();
    }
    // The journal has no times: what makes no version is told soon.
    let makes = event.is_own && !event.record.change.is_aside();
    let gone = [Change::Remove, Change::Prune].contains(&event.record.change);
    // Of what a delete uncovers, the version is not the one that went.
    if event.is_own && (gone || event.version.is_some_and(|(_, extra)| extra.named)) {
        // The null version has no number.
        let id = Some(event.record.version).filter(|id| id.0 > 0);
        object["versionId"] = id.map_or_else(|| "null".to_owned(), version_id).into();
    }
    // Of other requests than those that make versions the journal keeps nothing. Parsers demand these fields all the same.
    let origin = origin_of(event.made.as_ref().filter(|_| makes && event.record.change == Change::Put));
    let (request, gateway) = origin.ids.map(|ids| (ids.request, ids.gateway)).unwrap_or_default();
    let writer = || owner(event.version.map_or("", |(_, extra)| &extra.owner));
    let (principal, address) = match event.name.starts_with("Lifecycle") {
        true => (SERVICE.to_owned(), SERVICE.to_owned()),
        false => {
            let address = origin.address.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
            (origin.requester.unwrap_or_else(writer), address.to_string())
        }
    };
    json!({"Records": [{
        "eventVersion": match event.name.split(':').next() {
            Some("ObjectCreated" | "ObjectRemoved") => "2.1",
            Some("Replication") => "2.2",
            _ => "2.3",
        },
        "eventSource": "aws:s3",
        "awsRegion": holdfast_gateway_common::REGION,
        "eventTime": rfc3339_ms(event.made.as_ref().filter(|_| makes).map_or_else(unix_ms, |made| made.modified_ms)),
        "eventName": event.name,
        "userIdentity": {"principalId": principal},
        "requestParameters": {"sourceIPAddress": address},
        "responseElements": {"x-amz-request-id": request, "x-amz-id-2": gateway},
        "s3": {
            "s3SchemaVersion": "1.0",
            "configurationId": subscription,
            "bucket": {
                "name": bucket.name,
                "ownerIdentity": {"principalId": owner(&config.owner)},
                "arn": format!("arn:aws:s3:::{}", bucket.name),
            },
            "object": object,
        },
    }]})
}

/// Sends S3's test event to a webhook or a broker.
///
/// # Errors
/// With the reason why the target did not take it.
pub fn send_test(target: Webhook) -> futures::future::BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let sender = Sender::new(target, outbound::client(TIMEOUT).map_err(outbound::explain)?);
        let event = json!({ "Service": "Amazon S3", "Event": "s3:TestEvent", "Time": rfc3339_ms(unix_ms()) });
        match sender.send("test", event.to_string()).await {
            Ok(()) => Ok(()),
            Err(Failure::Refused(reason) | Failure::Unavailable(reason)) => Err(reason),
        }
    })
}

impl Notifier {
    /// # Errors
    /// If TLS cannot be set up.
    pub fn new(meta: MetaHandle) -> Result<Self, reqwest::Error> {
        Ok(Self { meta, client: outbound::client(TIMEOUT)? })
    }
}

impl Follows for Notifier {
    fn followers(&self, bucket: &Bucket, config: &BucketConfig) -> Vec<Box<dyn Follower>> {
        let follower = |subscription: Subscription| {
            let (cursor, fresh) = cursors(&subscription.id);
            let (bucket, config) = (bucket.clone(), config.clone());
            let (meta, client) = (self.meta.clone(), self.client.clone());
            Teller {
                meta,
                client,
                bucket,
                config,
                subscription,
                cursor,
                fresh,
                gone: None,
                taken: BTreeSet::new(),
                ahead: Ahead::default(),
                webhook: None,
                refusals: BTreeMap::new(),
                progress: Progress::default(),
            }
        };
        let boxed = |subscription| Box::new(follower(subscription)) as Box<dyn Follower>;
        subscriptions(config).into_iter().map(boxed).collect()
    }
}

#[async_trait::async_trait]
impl Follower for Teller {
    fn cursor(&self) -> &str {
        &self.cursor
    }

    fn title(&self) -> String {
        // Of an address the host: what follows may be a secret, and this is on the page of metrics.
        let target = &self.subscription.target;
        let address = target.parse::<Uri>().unwrap_or_default();
        let shown = if target.contains("://") { address.host().unwrap_or("by address") } else { target };
        format!("webhook {shown} ({})", self.subscription.id)
    }

    fn kind(&self) -> DeliveryKind {
        DeliveryKind::Events
    }

    fn progress(&self) -> &Progress {
        &self.progress
    }

    fn batch(&self) -> u32 {
        BATCH
    }

    /// Tells a few events.
    async fn take(&mut self, page: &Page) -> Result<Taken, MetaError> {
        let (bucket, name) = (self.bucket.id, self.fresh.clone());
        let fresh_from = self.meta.ask(CursorOf { bucket, name: name.clone() }).await?.unwrap_or(0);
        let webhook = self.webhook(page.identities).await?;
        let mut gone = self.gone.take();
        let (mut refused, mut new) = (None, Fresh::from([(0, fresh_from)]));
        let entries: Vec<Entry<'_>> = page.entries().collect();
        let mut ahead = std::mem::take(&mut self.ahead);
        for part in parts(&entries) {
            refused = match part {
                Part::Renamed(old, line) => {
                    self.tell_renamed(&mut ahead, (old, line), webhook.as_deref()).await?
                }
                Part::Left(old) => Some(old.number),
                Part::Others(part) => {
                    let events = events(part, &mut new, &mut gone);
                    let told = self.tell_all(events, webhook.as_deref()).await;
                    self.taken.extend(told.taken);
                    told.refusals.iter().for_each(|number| *self.refusals.entry(*number).or_default() += 1);
                    told.refused
                }
            };
            if refused.is_some() {
                self.webhook.take_if(|(_, sender)| sender.as_ref().is_some_and(|sender| sender.is_broker()));
                break;
            }
        }
        self.ahead = ahead;
        let position = page.position(refused);
        self.gone = gone.filter(|_| refused.is_none());
        self.taken = self.taken.split_off(&position);
        self.refusals = self.refusals.split_off(&position);
        // Versions are new from here on that are made later than all that was read.
        let newest = new.range(..position).next_back().map_or(0, |(_, newest)| *newest);
        let note = Command::NoteCursor { bucket, name, position: newest };
        let after = (newest > fresh_from).then(|| Request::idempotent(note)).into_iter().collect();
        Ok(Taken { refused, after, ..Taken::default() })
    }
}

impl Teller {
    /// Where events go, as operators say it now.
    async fn webhook(&mut self, identities: u64) -> Result<Option<Arc<Sender>>, MetaError> {
        if let Some((number, known)) = &self.webhook
            && *number == identities
        {
            return Ok(known.clone());
        }
        let target = &self.subscription.target;
        let (number, webhook) = identity_record::<Webhook>(&self.meta, Webhook::path(target)).await?;
        // Addresses of their own choice are for those whose host this is.
        let is_kept = holdfast_gateway_bucket::root_access::keeps_target(&self.config, target);
        let by_address = target.contains("://") && (self.config.owner.is_empty() || is_kept);
        let address =
            || Webhook { name: String::new(), url: target.clone(), token: None, format: EventFormat::S3 };
        let webhook = webhook.or_else(|| by_address.then(address));
        if webhook.is_none() {
            tracing::warn!(
                bucket = self.bucket.name,
                target,
                "webhook not found: its events are queued until it is created"
            );
        }
        let sender = webhook.map(|webhook| Arc::new(Sender::new(webhook, self.client.clone())));
        self.webhook = Some((number, sender.clone()));
        Ok(sender)
    }

    /// Tells events, in order for each key.
    async fn tell_all(&self, events: Vec<Event<'_>>, webhook: Option<&Sender>) -> Told {
        let lanes = lanes(events.into_iter().map(|event| (event.record.key.as_slice(), event)));
        let mut all = Told::default();
        for told in join_all(lanes.into_iter().map(|lane| self.tell(lane, webhook))).await {
            all.taken.extend(told.taken);
            all.refusals.extend(told.refusals);
            all.refused = all.refused.into_iter().chain(told.refused).min();
        }
        all
    }

    /// Tells of all that is in a directory which has another name, as if each had been renamed alone. What was deleted since
    /// then has lines of its own, under the new name. The first of its lines, if something was not taken.
    async fn tell_renamed(
        &mut self,
        ahead: &mut Ahead,
        (old, line): (Option<Entry<'_>>, Entry<'_>),
        webhook: Option<&Sender>,
    ) -> Result<Option<u64>, MetaError> {
        let first = old.map_or(line.number, |old| old.number);
        let mut inside = Renamed::find((&self.meta, &self.bucket), ahead, old, line).await?;
        while let Some(moved) = inside.next().await? {
            let moved = moved.iter().filter(|moved| !moved.object.extra.marker);
            let events = moved.flat_map(|Moved { records, object }| {
                records.iter().map(|record| Event {
                    number: line.number,
                    record,
                    name: if record.change == Change::Move { COPIED } else { "ObjectRemoved:Delete" },
                    version: Some((&object.version, &object.extra)),
                    made: Some(Made::of(&object.version, &object.extra)),
                    is_own: record.change == Change::Move,
                })
            });
            let (events, mut tries): (Vec<Event<'_>>, _) = (events.collect(), 0);
            // To begin with the directory again would tell of all that is in it once more.
            loop {
                let told = self.tell_all(events.clone(), webhook).await;
                if told.refused.is_none() {
                    break;
                }
                tries += 1;
                if tries == TRIES {
                    return Ok(Some(first));
                }
                // What is refused for what it is holds up the others for so long as any event does.
                if !told.refusals.is_empty() {
                    *self.refusals.entry(line.number).or_default() += 1;
                }
                tokio::time::sleep(RETRY.pause(tries)).await;
            }
        }
        Ok(inside.is_overtaken(ahead).await?.then_some(first))
    }

    /// Tells events in order, up to the first that is not taken.
    async fn tell(&self, lane: Vec<Event<'_>>, webhook: Option<&Sender>) -> Told {
        let mut told = Told::default();
        for event in lane {
            let key = String::from_utf8_lossy(&event.record.key);
            if self.subscription.wants(event.name, &key) && !self.taken.contains(&event.number) {
                let posted = match webhook {
                    Some(webhook) if leads(&self.meta).await => self.post(webhook, &event).await,
                    Some(_) => Posted::Later,
                    None => {
                        let cause = "the webhook does not exist. Create it with `holdfast webhook create`";
                        self.progress.fail(Work::Journal, cause);
                        Posted::Later
                    }
                };
                let refusals = self.refusals.get(&event.number).copied().unwrap_or_default();
                match posted {
                    Posted::Taken => {}
                    Posted::Refused if refusals + 1 >= REFUSALS => {
                        let (bucket, number) = (&self.bucket.name, event.number);
                        tracing::error!(bucket, %key, number, "event dropped: the webhook rejected it repeatedly");
                    }
                    Posted::Refused | Posted::Later => {
                        told.refusals.extend((posted == Posted::Refused).then_some(event.number));
                        told.refused = Some(event.number);
                        return told;
                    }
                }
            }
            told.taken.push(event.number);
        }
        told
    }

    async fn post(&self, sender: &Sender, event: &Event<'_>) -> Posted {
        let (bucket, subscription) = (&self.bucket.name, &self.subscription.id);
        let body = message(&self.bucket, &self.config, event, subscription);
        let object = format!("{bucket}/{}", String::from_utf8_lossy(&event.record.key));
        let body = match sender.format() {
            EventFormat::S3 => body,
            EventFormat::Minio => {
                minio::convert(body, &object, event.version.map(|(version, _)| &version.attributes))
            }
        };
        let (posted, error) = match sender.send(&object, body.to_string()).await {
            Ok(()) => return Posted::Taken,
            Err(Failure::Refused(error)) => (Posted::Refused, error),
            Err(Failure::Unavailable(error)) => (Posted::Later, error),
        };
        tracing::warn!(bucket, subscription, %error, "event delivery failed");
        self.progress.fail(Work::Journal, &error);
        posted
    }
}

/// Versions are new from this one on, after each record that tells of a new one.
type Fresh = BTreeMap<u64, u64>;

/// What records tell of, and which of it is new.
fn events<'a>(entries: &[Entry<'a>], fresh: &mut Fresh, gone: &mut Option<(NodeId, u64)>) -> Vec<Event<'a>> {
    let mut fresh_from = fresh.values().next_back().copied().unwrap_or_default();
    let events = entries.iter().filter_map(|entry| {
        let Entry { number, record, version, made: told } = *entry;
        let of = (record.node, record.index);
        let follows = *gone == Some(of);
        // Directories that go, come or lose their time with a name are told of in between.
        if ![Change::Make, Change::Vanish, Change::TouchDirectory].contains(&record.change) {
            *gone = Some(of).filter(|_| [Change::Remove, Change::Prune].contains(&record.change));
        }
        let is_apart = record.change == Change::Move || record.change.is_aside();
        let is_new = !is_apart && record.version.0 >= fresh_from;
        if is_new {
            fresh_from = record.version.0 + 1;
            fresh.insert(number, fresh_from);
        } else if !is_apart && follows {
            // What its key names since then is no news.
            return None;
        }
        // What was written down before this was told in lines is known as long as it is there.
        let told = told.cloned().or_else(|| version.map(|(version, extra)| Made::of(version, extra)));
        let name = name_of(record, version, told.as_ref(), is_apart || is_new)?;
        let version = version.map(|(version, extra)| (version, extra));
        Some(Event { number, record, name, version, made: told, is_own: is_apart || is_new })
    });
    events.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::VersionId;

    #[test]
    fn a_version_that_is_uncovered_is_no_news_whatever_befalls_its_directory() {
        let line = |change, node, version| JournalRecord {
            change,
            node: NodeId(node),
            version: VersionId(version),
            key: b"d/f".to_vec(),
            index: 9,
        };
        for between in [Change::Make, Change::TouchDirectory] {
            let lines = [line(Change::Remove, 2, 6), line(between, 1, 0), line(Change::Put, 2, 5)];
            let entry = |(number, record)| Entry { number, record, version: None, made: None };
            let entries: Vec<Entry<'_>> = (1..).zip(&lines).map(entry).collect();
            let told = events(&entries, &mut Fresh::from([(0, 7)]), &mut None);
            assert_eq!(told.iter().map(|event| event.number).collect::<Vec<_>>(), [1], "{between:?}");
        }
    }
}
