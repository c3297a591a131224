//! `GET /BUCKET?events=…` sends a bucket's events as they happen, one JSON document in each line.
//!
//! It needs the right to listen, or to list the prefix. It follows the journal from its end and stores no cursor, so a client misses what
//! happens while it is not connected.

use crate::{
    Query, S3Door,
    access::Scene,
    error::{self, argument},
    http::Streamed,
};
use bytes::Bytes;
use futures::{FutureExt, SinkExt, StreamExt, channel::mpsc, stream};
use holdfast_gateway_bucket::{
    Action,
    auth::Grant,
    events::{
        Entry, Event, Fresh, events,
        minio::{self, Reader},
        renamed::{Ahead, Moved, Part, Renamed, parts},
    },
};
use holdfast_gateway_common::meter::Meter;
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::ask::{HeaderNow, JournalLines, UsageOf, VersionsOf};
use http_body_util::StreamBody;
use hyper::body::Frame;
use s3s::{S3Response, S3Result, StdError};
use std::{sync::Arc, time::Duration};

const POLL_PERIOD: Duration = Duration::from_millis(500);

/// Journal lines that are read at once. Their events wait in memory until the client has taken them.
const BATCH: u32 = 64;

/// An idle listener is authorized again, and hears that the server is alive, after so many polls.
const IDLE_POLLS: u32 = 4;

/// The kinds of events that the journal has. Reads are not among them.
const KINDS: [&str; 2] = ["s3:ObjectCreated:", "s3:ObjectRemoved:"];

pub fn is_wanted(query: &Query) -> bool {
    query.get("events").is_some()
}

struct Listener {
    door: S3Door,
    scene: Arc<Scene>,
    client: mpsc::Sender<Bytes>,
    sequencer_base: u64,
}

fn wants(query: &Query, event: &str, key: &str) -> bool {
    let mut wanted = query.pairs().filter(|(name, _)| *name == "events").map(|(_, pattern)| pattern);
    key.starts_with(query.get("prefix").unwrap_or_default())
        && key.ends_with(query.get("suffix").unwrap_or_default())
        && wanted.any(|pattern| {
            pattern.strip_suffix('*').map_or(pattern == event, |start| event.starts_with(start))
        })
}

impl Listener {
    /// Sends the events from the journal record `from` on. After a failure the response ends, and clients connect again.
    async fn follow(mut self, mut from: u64, mut fresh: Fresh) -> Option<()> {
        let (bucket, meta) = (self.scene.bucket().ok()?.bucket.clone(), self.door.engine.meta().clone());
        let (mut gone, mut ahead) = (None, Ahead::default());
        loop {
            let mut lines = Vec::new();
            for _ in 0..IDLE_POLLS {
                lines = meta.ask(JournalLines { bucket: bucket.id, from, limit: BATCH }).await.ok()?;
                if !lines.is_empty() {
                    break;
                }
                tokio::time::sleep(POLL_PERIOD).await;
            }
            let Some((last, _)) = lines.last() else {
                self.send(Vec::new(), from).await?;
                continue;
            };
            let first = std::mem::replace(&mut from, last + 1);
            let wanted = lines.iter().map(|(_, line)| (line.record.node, line.record.version)).collect();
            let versions = meta.ask(VersionsOf { bucket: bucket.id, wanted }).await.ok()?;
            let entries = Vec::from_iter(lines.iter().zip(&versions).map(Entry::new));
            for part in Vec::from_iter(parts(&entries)) {
                match part {
                    Part::Others(entries) => {
                        self.send(
                            events(entries, &mut fresh, &mut gone)
                                .into_iter()
                                .map(|event| (event, None))
                                .collect(),
                            first,
                        )
                        .await?
                    }
                    // The batch ends between a folder's old and new name, so the next one begins with both.
                    Part::Left(old) => from = old.number,
                    Part::Renamed(old, line) => loop {
                        let mut inside =
                            Renamed::find((meta.clone(), &bucket), &mut ahead, old, line).await.ok()?;
                        while let Some(moved) = inside.next().await.ok()? {
                            // What has entered the folder outside the listener's prefix is not the listener's to know.
                            let prefix = self.scene.query().get("prefix").unwrap_or_default().as_bytes();
                            let is_foreign = |moved: &Moved| {
                                !moved.key.starts_with(prefix)
                                    && !self.scene.may_listen_at(&String::from_utf8_lossy(&moved.key))
                            };
                            ahead.read(&meta, bucket.id, line.number).await.ok()?;
                            let known = moved
                                .iter()
                                .filter(|moved| !is_foreign(moved) || !ahead.may_have_entered(moved, &fresh));
                            let events = known.flat_map(|moved| {
                                moved.events(line.number, &fresh).map(|event| (event, Some(&moved.key[..])))
                            });
                            let events = events.collect();
                            self.send(events, first).await?;
                        }
                        if !inside.is_overtaken(&mut ahead).await.ok()? {
                            break;
                        }
                    },
                }
            }
            fresh = fresh.pop_last().into_iter().collect();
        }
    }

    /// Sends those `events` that the caller wants and may still see, or a sign of life. None is older than the record `first`.
    ///
    /// A renamed folder is listed as it is now, so its events come with the present key, which may be in a restricted folder.
    async fn send(&mut self, events: Vec<(Event<'_>, Option<&[u8]>)>, first: u64) -> Option<()> {
        let scene = self.door.refreshed(&self.scene).await.ok().filter(|scene| scene.may_listen())?;
        let (view, mut text) = (scene.bucket().ok()?, String::new());
        self.door.gateway.allow_listeners(view).await.ok();
        for (event, present_key) in events {
            let key = String::from_utf8_lossy(&event.record.key);
            let hides = |key| scene.clearance().is_some_and(|clearance| clearance.hides_record(key, first));
            let is_hidden = hides(&event.record.key) || present_key.is_some_and(hides);
            if is_hidden
                || !minio::selected_as(&event)
                    .is_some_and(|name| wants(scene.query(), &format!("s3:{name}"), &key))
            {
                continue;
            }
            let may_read_object = event.version.is_some_and(|(_, extra)| {
                scene.is_allowed(Action::GetObject, Grant::Read, Some(&key), Some(extra))
            });
            let message = minio::message(
                &view.bucket,
                &view.config,
                &event,
                self.sequencer_base,
                Reader::Listener { may_read_object },
            );
            text.push_str(&format!("{message}\n"));
        }
        if text.is_empty() {
            text.push_str(if scene.query().get("ping").is_some() { "{\"Records\":null}\n" } else { " " });
        }
        self.client.send(text.into()).await.ok()
    }
}

/// # Errors
/// If the caller is anonymous, or wants only events that do not exist here.
pub async fn listen<T: Default>(door: &S3Door, scene: Arc<Scene>) -> S3Result<S3Response<T>> {
    if matches!(scene.who, Who::Anonymous) {
        return Err(error::denied_by("anonymous callers cannot listen for events"));
    }
    let is_known = |pattern: &str| pattern == "s3:*" || KINDS.iter().any(|kind| pattern.starts_with(kind));
    if !scene.query().pairs().any(|(name, pattern)| name == "events" && is_known(pattern)) {
        return Err(argument(
            "events",
            "Holdfast reports only the events s3:ObjectCreated:* and s3:ObjectRemoved:*",
        ));
    }
    // A read-only site refuses this, and has no events meanwhile. The listener tries again with each message.
    door.gateway.allow_listeners(scene.bucket()?).await.ok();
    let bucket = scene.bucket()?.bucket.id;
    // In this order, a version that is written in between is still new.
    let header = door.ask_in(bucket, HeaderNow {}).await?.unwrap_or_default();
    let sequencer_base = holdfast_gateway_bucket::events::sequencer_base(&scene.bucket()?.bucket, &header);
    let from = door.ask(UsageOf { bucket }).await?.ok_or_else(error::no_such_bucket)?.journal_next;
    Meter::current().set_waiting();
    let (client, texts) = mpsc::channel(0);
    let follow = Listener { door: door.clone(), scene, client, sequencer_base }
        .follow(from, Fresh::from([(0, header.next_version)]));
    // The response drives the listener, so both end together.
    let texts = stream::select(texts, follow.map(|_| stream::empty()).flatten_stream().boxed());
    let frames = texts.map(|text| Ok::<_, StdError>(Frame::data(text)));
    let mut response = S3Response::new(T::default());
    response.extensions.insert(Streamed::new(s3s::Body::http_body_unsync(StreamBody::new(frames))));
    Ok(response)
}
