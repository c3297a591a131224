//! `GET /BUCKET?events=…` sends a bucket's events as they happen, one JSON document in each line.
//!
//! It needs the right to list the prefix. It follows the journal from its end and stores no cursor, so a client misses what
//! happens while it is not connected.

use crate::{
    Query, S3Door,
    access::Scene,
    error::{self, argument},
    http::Streamed,
};
use bytes::Bytes;
use futures::stream;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{
    Action,
    auth::Grant,
    events::{Entry, Fresh, events, message, minio},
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
    /// The number of the next journal line.
    from: u64,
    fresh: Fresh,
    gone: Option<(NodeId, u64)>,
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
    /// The next events, or a sign of life. `None` ends the response, and clients then connect again.
    async fn next(&mut self) -> Option<Bytes> {
        let (bucket, mut lines) = (self.scene.bucket().ok()?.bucket.id, Vec::new());
        for _ in 0..IDLE_POLLS {
            lines = self.door.ask(JournalLines { bucket, from: self.from, limit: BATCH }).await.ok()?;
            if !lines.is_empty() {
                break;
            }
            tokio::time::sleep(POLL_PERIOD).await;
        }
        let scene = self.door.refreshed(&self.scene).await.ok()?;
        let view =
            scene.bucket().ok().filter(|_| scene.is_allowed(Action::ListBucket, Grant::Read, None, None))?;
        let mut text = String::new();
        if let Some((last, _)) = lines.last() {
            let first = std::mem::replace(&mut self.from, last + 1);
            let wanted = lines.iter().map(|(_, line)| (line.record.node, line.record.version)).collect();
            let versions = self.door.ask(VersionsOf { bucket, wanted }).await.ok()?;
            let entries = lines.iter().zip(&versions).map(|((number, line), version)| Entry {
                number: *number,
                record: &line.record,
                version: version.as_ref(),
                made: line.made.as_ref(),
            });
            for event in events(&entries.collect::<Vec<_>>(), &mut self.fresh, &mut self.gone) {
                if scene.clearance().is_some_and(|clearance| clearance.hides_record(&event.record.key, first))
                {
                    continue;
                }
                let key = String::from_utf8_lossy(&event.record.key);
                let readable = event.version.filter(|(_, extra)| {
                    scene.is_allowed(Action::GetObject, Grant::Read, Some(&key), Some(extra))
                });
                let (s3, object) = (
                    message(&view.bucket, &view.config, &event, "Config"),
                    format!("{}/{key}", view.bucket.name),
                );
                let converted = minio::convert(s3, &object, readable.map(|(version, _)| &version.attributes));
                if wants(scene.query(), converted["EventName"].as_str().unwrap_or_default(), &key) {
                    text.push_str(&format!("{converted}\n"));
                }
            }
            self.fresh = self.fresh.pop_last().into_iter().collect();
        }
        if text.is_empty() {
            text.push_str(if scene.query().get("ping").is_some() { "{\"Records\":null}\n" } else { " " });
        }
        Some(text.into())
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
    let bucket = scene.bucket()?.bucket.id;
    // In this order, a version that is written in between is still new.
    let next_version = door.ask_in(bucket, HeaderNow {}).await?.unwrap_or_default().next_version;
    let from = door.ask(UsageOf { bucket }).await?.ok_or_else(error::no_such_bucket)?.journal_next;
    Meter::current().set_waiting();
    let listener =
        Listener { door: door.clone(), scene, from, fresh: Fresh::from([(0, next_version)]), gone: None };
    let frames = stream::unfold(listener, |mut listener| async move {
        let text = listener.next().await?;
        Some((Ok::<_, StdError>(Frame::data(text)), listener))
    });
    let mut response = S3Response::new(T::default());
    response.extensions.insert(Streamed::new(s3s::Body::http_body_unsync(StreamBody::new(frames))));
    Ok(response)
}
