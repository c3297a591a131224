//! Turns the lines of a bucket's journal into S3's events, for notifications and for clients that listen.

pub mod minio;
pub mod renamed;

use crate::{origin::Origin, versions::version_id};
use holdfast_core::ids::NodeId;
use holdfast_gateway_common::clock::{rfc3339_ms, unix_ms};
use holdfast_meta_raft_machine::{
    cluster_version::RESTORE_EVENTS,
    records::{
        Acted, Bucket, BucketConfig, Change, Extra, Header, JournalLine, JournalRecord, Made, Version,
    },
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::{collections::BTreeMap, net::Ipv4Addr};

const COPIED: &str = "ObjectCreated:Copy";

/// Who does what lifecycle rules say, and from where, in S3's events.
const SERVICE: &str = "s3.amazonaws.com";

/// What an event's key keeps as it is.
const KEY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'*');

/// A record of a journal.
#[derive(Clone, Copy)]
pub struct Entry<'a> {
    pub number: u64,
    pub record: &'a JournalRecord,
    pub version: Option<&'a (Version, Extra)>,
    /// The details of the new version, if the journal has them.
    pub made: Option<&'a Made>,
    /// Absent for S3 requests and lifecycle rules.
    pub acted: Option<&'a Acted>,
}

impl<'a> Entry<'a> {
    pub fn new(((number, line), version): (&'a (u64, JournalLine), &'a Option<(Version, Extra)>)) -> Self {
        let (made, acted) = (line.made.as_ref(), line.acted.as_ref());
        Self { number: *number, record: &line.record, version: version.as_ref(), made, acted }
    }

    /// Whether a person has taken the version out of the trash.
    pub fn restores(&self) -> bool {
        self.record.change == Change::Put && self.acted.is_some_and(|acted| acted.restores)
    }
}

/// An event's sequencer is this base plus its journal number. Journal numbers repeat in a new bucket of the same name and after
/// a recovery, and receivers drop an event whose sequencer is not above the last one of its key.
pub fn sequencer_base(bucket: &Bucket, header: &Header) -> u64 {
    /// No journal grows faster.
    const RECORDS_PER_MS: u64 = 1024;
    /// A recovery skips more bucket ids than this, while new buckets seldom cross a multiple of it.
    const SKIPPED_IDS_MIN: u64 = 1 << 20;
    if header.cluster_version < RESTORE_EVENTS {
        return 0;
    }
    bucket.created_ms * RECORDS_PER_MS + header.next_bucket / SKIPPED_IDS_MIN * SKIPPED_IDS_MIN
}

/// What happened to a key, as S3 calls it.
#[derive(Clone)]
pub struct Event<'a> {
    pub number: u64,
    pub record: &'a JournalRecord,
    pub name: &'static str,
    pub version: Option<(&'a Version, &'a Extra)>,
    /// The details of the new version, which may have been deleted since.
    pub made: Option<Made>,
    /// The record is about its version, and not about one above it that went.
    pub is_own: bool,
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
pub fn message(
    bucket: &Bucket,
    config: &BucketConfig,
    event: &Event<'_>,
    sequencer_base: u64,
    subscription: &str,
) -> Value {
    let key = String::from_utf8_lossy(&event.record.key).into_owned();
    let owner = |canonical: &str| holdfast_gateway_identity::shown(canonical).to_owned();
    let mut object = json!({
        "key": utf8_percent_encode(&key, KEY).to_string().replace("%20", "+").replace("%2F", "/"),
        "sequencer": format!("{:016X}", sequencer_base + event.number),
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

/// Versions are new from this one on, after each record that tells of a new one.
pub type Fresh = BTreeMap<u64, u64>;

/// Whether a record brings a file back from the trash as it was. A save or a rename in the same command has its own event.
fn is_restored(entry: &Entry<'_>, later: &[Entry<'_>]) -> bool {
    let mut same_command = later.iter().take_while(|next| next.record.index == entry.record.index);
    entry.restores() && same_command.all(|next| next.record.node != entry.record.node)
}

/// What records tell of, and which of it is new.
pub fn events<'a>(
    entries: &[Entry<'a>],
    fresh: &mut Fresh,
    gone: &mut Option<(NodeId, u64)>,
) -> Vec<Event<'a>> {
    let mut fresh_from = fresh.values().next_back().copied().unwrap_or_default();
    let events = entries.iter().enumerate().filter_map(|(at, entry)| {
        let Entry { number, record, version, made: told, .. } = *entry;
        let of = (record.node, record.index);
        let is_restored = is_restored(entry, &entries[at + 1..]);
        let follows = *gone == Some(of);
        // Directories that go, come or lose their time with a name are told of in between.
        if ![Change::Make, Change::Vanish, Change::TouchDirectory].contains(&record.change) {
            *gone = [Change::Remove, Change::Prune].contains(&record.change).then_some(of);
        }
        let is_apart = record.change == Change::Move || record.change.is_aside();
        let is_new = !is_apart && record.version.0 >= fresh_from;
        if is_new {
            fresh_from = record.version.0 + 1;
            fresh.insert(number, fresh_from);
        } else if !is_apart && follows && !is_restored {
            // What its key names since then is no news.
            return None;
        }
        // An older journal record lacks the details, so they come from the version while it exists.
        let told = told.cloned().or_else(|| version.map(|(version, extra)| Made::of(version, extra)));
        let is_own = is_apart || is_new || is_restored;
        let name =
            if is_restored { "ObjectCreated:Put" } else { name_of(record, version, told.as_ref(), is_own)? };
        let version = version.map(|(version, extra)| (version, extra));
        Some(Event { number, record, name, version, made: told, is_own })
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
            let entry = |(number, record)| Entry { number, record, version: None, made: None, acted: None };
            let entries: Vec<Entry<'_>> = (1..).zip(&lines).map(entry).collect();
            let told = events(&entries, &mut Fresh::from([(0, 7)]), &mut None);
            assert_eq!(told.iter().map(|event| event.number).collect::<Vec<_>>(), [1], "{between:?}");
        }
    }
}
