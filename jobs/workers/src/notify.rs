//! Reads events from a bucket's journal and sends them to webhooks and brokers: at least once, and in order for each key.

mod amqp;
mod delivery;
mod kafka;
mod mqtt;
mod nats;
mod redis;
mod transport;

use crate::journal::{
    Ahead, Entry, Follower, Follows, Page, Part, Progress, Renamed, Taken, Work, identity_record, lanes,
    leads, parts,
};
use delivery::{Failure, Sender, TIMEOUT};
use futures::future::join_all;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{
    events::{Event, Fresh, events, message, minio, sequencer_base},
    notification::{Subscription, cursors, subscriptions},
};
use holdfast_gateway_common::{
    clock::{rfc3339_ms, unix_ms},
    outbound,
};
use holdfast_gateway_identity::targets::{EventFormat, Webhook};
use holdfast_meta_raft_machine::{
    ask::{CursorOf, HeaderNow},
    command::{Command, Request},
    records::{Bucket, BucketConfig},
};
use holdfast_meta_raft_server::{Meta, MetaError, MetaHandle, delivery::DeliveryKind};
use holdfast_net_timers::Backoff;
use hyper::Uri;
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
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
    sequencer_base: u64,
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

/// Sends S3's test event to a webhook or a broker.
///
/// # Errors
/// With the reason why the target did not take it.
pub fn send_test(target: Webhook) -> futures::future::BoxFuture<'static, Result<(), String>> {
    Box::pin(async move {
        let sender = Sender::new(target, outbound::client(TIMEOUT).map_err(outbound::explain)?);
        let event = json!({ "Service": "Amazon S3", "Event": "s3:TestEvent", "Time": rfc3339_ms(unix_ms()) });
        match sender.send("test", &event).await {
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
                sequencer_base: 0,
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
        self.sequencer_base =
            sequencer_base(&self.bucket, &self.meta.ask(HeaderNow {}).await?.unwrap_or_default());
        let webhook = self.webhook(page.identities).await?;
        let mut gone = self.gone.take();
        let (mut refused, mut new) = (None, Fresh::from([(0, fresh_from)]));
        let entries: Vec<Entry<'_>> = page.entries().collect();
        let mut ahead = std::mem::take(&mut self.ahead);
        for part in parts(&entries) {
            refused = match part {
                Part::Renamed(old, line) => {
                    self.tell_renamed((&mut ahead, &new), (old, line), webhook.as_deref()).await?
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
        let (number, mut webhook) = identity_record::<Webhook>(&self.meta, Webhook::path(target)).await?;
        if let (None, Some(former)) = (&webhook, &self.subscription.former_target) {
            webhook = identity_record(&self.meta, Webhook::path(former)).await?.1;
        }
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
        (ahead, fresh): (&mut Ahead, &Fresh),
        (old, line): (Option<Entry<'_>>, Entry<'_>),
        webhook: Option<&Sender>,
    ) -> Result<Option<u64>, MetaError> {
        let first = old.map_or(line.number, |old| old.number);
        let mut inside =
            Renamed::find((Meta::Local(self.meta.clone()), &self.bucket), ahead, old, line).await?;
        while let Some(moved) = inside.next().await? {
            let events = moved.iter().flat_map(|moved| moved.events(line.number, fresh));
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
            let is_minio = webhook.is_none_or(|webhook| webhook.format() == EventFormat::Minio);
            let wants = |name| self.subscription.wants(name, &key);
            if (wants(event.name) || is_minio && minio::selected_as(&event).is_some_and(wants))
                && !self.taken.contains(&event.number)
            {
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
        let object = format!("{bucket}/{}", String::from_utf8_lossy(&event.record.key));
        let body = match sender.format() {
            EventFormat::S3 => message(&self.bucket, &self.config, event, self.sequencer_base, subscription),
            EventFormat::Minio => minio::message(
                &self.bucket,
                &self.config,
                event,
                self.sequencer_base,
                minio::Reader::Target(subscription),
            ),
        };
        let (posted, error) = match sender.send(&object, &body).await {
            Ok(()) => return Posted::Taken,
            Err(Failure::Refused(error)) => (Posted::Refused, error),
            Err(Failure::Unavailable(error)) => (Posted::Later, error),
        };
        tracing::warn!(bucket, subscription, %error, "event delivery failed");
        self.progress.fail(Work::Journal, &error);
        posted
    }
}
