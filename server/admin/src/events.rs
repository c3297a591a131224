//! Webhooks, and the journal of a bucket as a feed of its changes.

use crate::{Admin, AdminError, Code};
use holdfast_gateway_bucket::versions::version_id;
pub use holdfast_gateway_identity::targets::EventFormat;
use holdfast_gateway_identity::{change, history_id, targets::Webhook};
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, JournalLines, UsageOf},
    records::{Change, JournalLine},
};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::Instant;
use utoipa::{IntoParams, ToSchema};

/// Changes on one page, at most.
const PAGE_MAX: u32 = 1000;

/// The longest that a reader may wait for news, in seconds: no request takes half a minute.
const WAIT_MAX_S: u64 = 25;

/// How often the journal is looked at for a reader who waits.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A webhook, to which buckets send their events.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct WebhookShown {
    pub name: String,
    /// As buckets' configurations name it.
    pub arn: String,
    /// A password in it is shown as `***`.
    pub url: String,
    /// Whether it is sent a token.
    pub has_token: bool,
    #[serde(default)]
    pub format: EventFormat,
}

fn without_password(text: String) -> String {
    let url = reqwest::Url::parse(&text).ok().filter(|url| url.password().is_some());
    url.and_then(|mut url| url.set_password(Some("***")).ok().map(|()| url.into())).unwrap_or(text)
}

impl From<Webhook> for WebhookShown {
    fn from(webhook: Webhook) -> Self {
        Self {
            arn: format!("arn:aws:sqs:us-east-1:000000000000:{}", webhook.name),
            has_token: webhook.token.is_some(),
            name: webhook.name,
            url: without_password(webhook.url),
            format: webhook.format,
        }
    }
}

/// A webhook to be made.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct WebhookOrder {
    pub name: String,
    /// An `http`, `https`, `amqp`, `kafka`, `mqtt`, `nats` or `redis` URL. For TLS to a broker, add `+tls` to the scheme.
    pub url: String,
    /// A webhook's bearer token, or a broker's password or token.
    pub token: Option<String>,
    /// The format of its events. By default an existing webhook keeps its format, and a new one gets `s3`.
    pub format: Option<EventFormat>,
}

/// A change of a bucket.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangeShown {
    /// Its place in the journal, which also has lines on directories that are not shown.
    pub number: u64,
    /// `put`, `delete`, or `move`: to the key, from the one that was deleted before; or of a directory, whose key ends in `/`, with all
    /// that is in it.
    pub change: String,
    pub key: String,
    /// The earlier key of a move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    pub version: String,
    /// The raft entry that made it.
    pub index: u64,
}

/// A line of the journal, if it is about an object, or moves some.
fn show((number, JournalLine { record, dated, .. }): &(u64, JournalLine)) -> Option<ChangeShown> {
    let change = match record.change {
        Change::Put => "put",
        Change::Delete | Change::Expire => "delete",
        Change::Move => "move",
        // Directories, and what changes no object's bytes.
        Change::Make
        | Change::Vanish
        | Change::Describe
        | Change::TouchDirectory
        | Change::Leave
        | Change::GiveWay => return None,
        Change::Remove | Change::Prune | Change::Tag | Change::Untag => return None,
        Change::Grant | Change::Transition | Change::Uncopied => return None,
    };
    Some(ChangeShown {
        number: *number,
        change: change.to_owned(),
        key: String::from_utf8_lossy(&record.key).into_owned(),
        from: dated
            .as_ref()
            .and_then(|dated| Some(String::from_utf8_lossy(dated.from.as_ref()?).into_owned())),
        version: version_id(record.version),
        index: record.index,
    })
}

/// A page of a bucket's journal.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Changes {
    pub changes: Vec<ChangeShown>,
    /// From where to ask next.
    pub next: u64,
    /// Records in between are gone: the reader must compare what it has with a listing.
    pub gap: bool,
    /// Changes when the bucket is created again or the metadata is restored. Earlier values of `next` then mean nothing.
    #[serde(default)]
    pub journal: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct JournalQuery {
    /// The number of the first change that is wanted; 0 for the oldest that is kept.
    #[serde(default)]
    pub from: u64,
    /// Changes on the page, at most 1000.
    pub limit: Option<u32>,
    /// How many seconds to wait for news where there are none, at most 25.
    #[serde(default)]
    pub wait: u64,
}

impl Admin {
    /// Webhooks.
    pub async fn webhooks(&self) -> Result<Vec<WebhookShown>, AdminError> {
        let meta = self.metadata();
        let identities = holdfast_gateway_identity::current(&meta).await?;
        let stored = identities.records.values_below::<Webhook>("webhook/");
        Ok(stored.map(WebhookShown::from).collect())
    }

    /// Makes a webhook, or gives one another address.
    pub async fn create_webhook(&self, order: WebhookOrder) -> Result<WebhookShown, AdminError> {
        let meta = self.metadata();
        let WebhookOrder { name, url, token, format } = order;
        let stored = self.webhooks().await?.into_iter().find(|webhook| webhook.name == name);
        let format = format.or(stored.map(|webhook| webhook.format)).unwrap_or_default();
        let webhook = Webhook { name, url, token, format };
        change::put_webhook(&meta, &webhook).await?;
        Ok(webhook.into())
    }

    /// Removes a webhook. Events of buckets that name it wait until there is one again.
    pub async fn delete_webhook(&self, name: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        change::delete_webhook(&meta, &name).await?;
        Ok(())
    }

    /// The changes of a bucket, in the order in which they were committed.
    pub async fn changes(&self, name: String, wanted: JournalQuery) -> Result<Changes, AdminError> {
        let meta = self.metadata();
        let bucket = meta.ask(BucketNamed { name }).await?;
        let missing = || AdminError::new(Code::BucketNotFound, "the bucket does not exist");
        let bucket = bucket.ok_or_else(missing)?.id;
        let limit = wanted.limit.unwrap_or(PAGE_MAX).clamp(1, PAGE_MAX);
        let until = Instant::now() + Duration::from_secs(wanted.wait.min(WAIT_MAX_S));
        let mut ticks = tokio::time::interval(LOOK_EVERY);
        let (lines, end) = loop {
            ticks.tick().await;
            // In this order, no change comes between an empty page and the end.
            let end = meta.ask(UsageOf { bucket }).await?.ok_or_else(missing)?.journal_next;
            let lines = meta.ask(JournalLines { bucket, from: wanted.from, limit }).await?;
            if !lines.is_empty() || Instant::now() >= until {
                break (lines, end);
            }
        };
        Ok(Changes {
            changes: lines.iter().filter_map(show).collect(),
            next: lines.last().map_or(end, |(number, _)| number + 1),
            // Or the bucket is another one of that name.
            gap: lines.first().map_or(end, |(number, _)| *number) != wanted.from,
            journal: format!("{:x}-{:x}", history_id::current(&meta).await?, bucket.0),
        })
    }
}
