//! Copies the current versions of objects that are older than their rule.
//!
//! The scan takes turns with the journal in one task, so a later change of a key always follows the copy of that key.

use super::{Copier, Fault, Task, source_name};
use crate::journal::{RETRY, Work, lanes};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{
    remote::{Pairs, is_from_holdfast, text_of},
    replication::{
        SOURCE_HEADER, SOURCE_METADATA,
        existing::{self, CopyProgress},
    },
};
use holdfast_gateway_common::s3_client::Refusal;
use holdfast_meta_raft_machine::{
    ask::{Listing, LookAt, LookedUp, Object},
    command::{Command, ConfigChange, Request},
    list::ListRequest,
    records::{BucketConfig, Change, Etag, JournalRecord},
};
use holdfast_meta_raft_server::MetaError;
use holdfast_net_timers::Backoff;
use reqwest::{Body, Method, header::HeaderMap};
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::Instant;

/// Keys and bytes of one step. New changes wait for at most one step.
const STEP_KEYS: usize = 64;
const STEP_BYTES: u64 = 256 << 20;

/// The pause between steps, which leaves the leader time for clients.
const STEP_PAUSE: Duration = Duration::from_millis(100);

/// How often the position is stored. That changes the bucket's configuration, which every gateway then reads again.
const CHECKPOINT_PACE: Duration = Duration::from_secs(60);

/// Stands for the journal number of the scan's tasks.
pub(super) const NUMBER: u64 = u64::MAX;

/// A copy of existing objects that is under way.
pub(super) struct Scan {
    pub all_rules: bool,
    progress: CopyProgress,
    stored: Instant,
    due: Instant,
    backoff: Backoff,
}

impl Scan {
    pub fn resume(config: &BucketConfig, to: &super::Destination) -> Option<Self> {
        let (request, progress) = existing::state(config, to).filter(|(_, progress)| !progress.done)?;
        let now = Instant::now();
        Some(Self { all_rules: request.all_rules, progress, stored: now, due: now, backoff: RETRY })
    }
}

/// What the destination has under a key, compared with an existing version.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Present {
    Same,
    Newer,
    Older,
    /// The copy of a later version that this site no longer has, as after a restore.
    Abandoned,
}

/// The version that the destination's object is a copy of.
pub(super) fn source_of(there: &HeaderMap) -> Option<&str> {
    let text = |name: &str| there.get(name)?.to_str().ok();
    if is_from_holdfast(there) {
        return text(SOURCE_HEADER);
    }
    let mut words = text(SOURCE_METADATA)?.split(' ');
    let (source, bytes, md5) = (words.next(), words.next(), words.next());
    // SSE-KMS changes the ETag.
    let etag =
        text("etag").filter(|_| text("x-amz-server-side-encryption").is_none_or(|method| method == "AES256"));
    let is_edited = text("content-length").is_some_and(|length| Some(length) != bytes)
        || md5.zip(etag).is_some_and(|(md5, etag)| !md5.eq_ignore_ascii_case(etag.trim_matches('"')));
    source.filter(|_| !is_edited)
}

/// Whether a key that has no object at the destination has a delete marker there.
pub(super) async fn is_deleted(target: &super::RemoteBucket, key: &str) -> Result<bool, Fault> {
    let query = [("versions", ""), ("prefix", key), ("max-keys", "1")];
    let text = match target.send(Method::GET, "", &query, Pairs::new(), (Body::default(), 0)).await {
        Err(Fault::Refused(Refusal { status: 403 | 405 | 501, .. })) => return Ok(false),
        answer => text_of(answer?).await?,
    };
    let listing =
        xmltree::Element::parse(text.as_bytes()).map_err(|error| Fault::Response(error.to_string()))?;
    Ok(listing.get_child("DeleteMarker").and_then(|marker| marker.get_child("Key")?.get_text()).as_deref()
        == Some(key))
}

/// Whether the destination's object has this entity tag.
pub(super) fn has_etag(there: &HeaderMap, etag: &Etag) -> bool {
    let found = there.get("etag").and_then(|value| value.to_str().ok());
    found.is_some_and(|found| found.trim_matches('"') == etag.to_string().trim_matches('"'))
}

/// Orders the destination's object by the version that it is a copy of, or else by time. One of unknown age is newer.
fn compare(there: &HeaderMap, origin: &str, name: &str, etag: &Etag, modified_ms: u64) -> Present {
    let text = |name: &str| there.get(name).and_then(|value| value.to_str().ok());
    if let Some(source) = source_of(there).and_then(|source| source.strip_prefix(origin)) {
        return match source.cmp(name) {
            std::cmp::Ordering::Less => Present::Older,
            std::cmp::Ordering::Equal => Present::Same,
            std::cmp::Ordering::Greater => Present::Abandoned,
        };
    }
    let written = text("last-modified").and_then(|date| httpdate::parse_http_date(date).ok());
    let written_s =
        written.and_then(|time| time.duration_since(UNIX_EPOCH).ok()).map(|since| since.as_secs());
    match written_s {
        _ if has_etag(there, etag) => Present::Same,
        Some(written_s) if written_s < modified_ms / 1000 => Present::Older,
        Some(_) | None => Present::Newer,
    }
}

impl Copier {
    /// Compares an existing version with the destination; `None` if that has nothing under the key.
    pub(super) async fn present(
        &self,
        task: &Task<'_>,
        key: &str,
        target: &super::RemoteBucket,
    ) -> Result<Option<Present>, Fault> {
        let Task { version, .. } = *task;
        let (origin, name) = (self.origin(), source_name(version));
        let there = target.head(key).await?;
        Ok(there.map(|there| compare(&there, &origin, &name, &version.etag, version.modified_ms)))
    }

    /// Takes the next step of the scan if it is due, and returns the time of the step after it.
    #[boxed]
    pub(super) async fn scan_step(&mut self) -> Result<Option<Instant>, MetaError> {
        let Some(scan) = &self.scan else { return Ok(None) };
        if Instant::now() < scan.due {
            return Ok(Some(scan.due));
        }
        let (after, bucket) = (scan.progress.after.clone(), self.bucket.bucket.id);
        let wanted = ListRequest { after, max: STEP_KEYS, ..ListRequest::default() };
        let page = self.meta.ask(Listing { bucket, wanted }).await?;
        let mut objects: Vec<(JournalRecord, Box<Object>)> = Vec::new();
        let (mut bytes, mut keys) = (0_u64, 0_usize);
        for item in &page.items {
            if bytes >= STEP_BYTES {
                break;
            }
            keys += 1;
            let (key, seen) = (item.name().to_vec(), Some((bucket, self.bucket.config.number)));
            let name = self.bucket.bucket.name.clone();
            let look = self.meta.ask(LookAt { bucket: name, seen, key: Some((key.clone(), None)) }).await?;
            // The follower ends at its next look, and its successor has the new rules.
            if look.config.is_some() || look.bucket.is_none_or(|found| found.id != bucket) {
                return Ok(Some(Instant::now() + STEP_PAUSE));
            }
            self.refresh_target(crate::journal::identity_number(&self.meta).await?).await?;
            if let LookedUp::Found(object) = look.object {
                bytes += object.version.bytes;
                let (node, version) = (object.version.node, object.version.id);
                objects.push((JournalRecord { change: Change::Put, node, version, key, index: 0 }, object));
            }
        }
        self.check_backup().await?;
        let tasks = objects.iter().map(|(record, object)| {
            let task = Task {
                number: NUMBER,
                record,
                version: &object.version,
                extra: &object.extra,
                is_restored: false,
            };
            (record.key.as_slice(), task)
        });
        let lanes = lanes(tasks);
        let done = self.work_all(&lanes).await?;
        if !done.told.is_empty() {
            let _outcomes = self.meta.submit(done.told).await?;
        }
        let Some(scan) = &mut self.scan else { return Ok(None) };
        if !done.refused.is_empty() {
            *self.tries.entry(NUMBER).or_default() += u32::from(!done.tried.is_empty());
            scan.due = Instant::now() + scan.backoff.next_pause();
            return Ok(Some(scan.due));
        }
        self.tries.remove(&NUMBER);
        self.progress.succeed(Work::Background);
        (scan.due, scan.backoff) = (Instant::now() + STEP_PAUSE, RETRY);
        if let Some(last) = page.items[..keys].last() {
            scan.progress.after = last.name().to_vec();
        }
        scan.progress.scanned += objects.len() as u64;
        scan.progress.failed += done.gaps.iter().filter(|gap| !gap.skipped).count() as u64;
        scan.progress.done = !page.truncated && keys == page.items.len();
        if scan.progress.done || scan.stored.elapsed() >= CHECKPOINT_PACE {
            let (name, text) = scan.progress.document(&self.to);
            let command = Command::ConfigureBucket { bucket, change: ConfigChange::Document(name, text) };
            let _outcome = self.meta.request(Request::idempotent(command)).await?;
            scan.stored = Instant::now();
        }
        Ok(Some(scan.due))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_older_object_is_replaced() {
        let etag = Etag::Md5([0; 16]);
        let (before, after) = ("Thu, 01 Jan 1970 00:00:09 GMT", "Thu, 01 Jan 1970 00:00:10 GMT");
        let zeros = "\"00000000000000000000000000000000\"";
        for (headers, expected) in [
            (vec![(SOURCE_HEADER, "here/box/4"), ("last-modified", after)], Present::Older),
            (vec![(SOURCE_HEADER, "here/box/5")], Present::Same),
            (vec![(SOURCE_HEADER, "here/box/6"), ("last-modified", before)], Present::Abandoned),
            (
                vec![(SOURCE_METADATA, "here/box/5 9 1"), ("etag", "\"1\""), ("content-length", "9")],
                Present::Same,
            ),
            (
                vec![(SOURCE_METADATA, "here/box/5 9 1"), ("etag", "\"2\""), ("content-length", "9")],
                Present::Newer,
            ),
            (vec![(SOURCE_METADATA, "here/box/5 9"), ("content-length", "8")], Present::Newer),
            (vec![(SOURCE_HEADER, "other/box/4"), ("last-modified", after)], Present::Newer),
            (vec![("etag", zeros), ("last-modified", before)], Present::Same),
            (vec![("etag", "\"1\""), ("last-modified", before)], Present::Older),
            (vec![("etag", "\"1\""), ("last-modified", "soon")], Present::Newer),
        ] {
            let mut there = HeaderMap::new();
            for (name, value) in &headers {
                there.insert(*name, value.parse().expect("a header value"));
            }
            assert_eq!(compare(&there, "here/box/", "5", &etag, 10_500), expected, "{headers:?}");
        }
    }
}
