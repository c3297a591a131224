//! Returns a backup in a versioned bucket to an earlier time, by adding versions and delete markers.

use super::{
    MARKER, RolledBack, Store, StoreError,
    client::text_of,
    partition::{PARTITIONS, inner_name},
    s3::{Listing, Markers, Page, S3, size_of_entry},
};
use futures::{StreamExt, stream::FuturesUnordered};
use holdfast_gateway_common::{s3_client::QUERY, text::PATH};
use holdfast_meta_raft_archive::backup::{
    CHECKPOINTS, COPIES, FLOORS, GENERATIONS, HISTORY, KEYS, METADATA, Name, PACKS,
};
use percent_encoding::utf8_percent_encode;
use reqwest::Method;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};
use xmltree::Element;

/// Keys that are changed at once. The store does the copying, so this mostly hides latency.
const CONCURRENCY: usize = 16;

/// Checkpoints come last, so that an interrupted run restores none whose objects are still missing.
const PREFIXES: [&str; 10] =
    [MARKER, PARTITIONS, KEYS, GENERATIONS, PACKS, METADATA, FLOORS, HISTORY, COPIES, CHECKPOINTS];

#[derive(Clone)]
struct Version {
    id: String,
    modified_ms: u64,
    is_latest: bool,
    /// The ETag and the size. `None` for a delete marker.
    contents: Option<(String, u64)>,
}

impl Version {
    fn of(element: &Element) -> Option<Self> {
        let modified = OffsetDateTime::parse(&text_of(element, "LastModified")?, &Rfc3339).ok()?;
        let contents = match element.name.as_str() {
            "DeleteMarker" => None,
            _ => Some((text_of(element, "ETag")?, size_of_entry(element)?)),
        };
        Some(Self {
            id: text_of(element, "VersionId")?,
            modified_ms: u64::try_from(modified.unix_timestamp_nanos() / 1_000_000).ok()?,
            is_latest: text_of(element, "IsLatest").as_deref() == Some("true"),
            contents,
        })
    }

    /// Times alone do not tell, because many stores list whole seconds. Among equals the first listed is the newest.
    fn is_newer_than(&self, other: Option<&Self>) -> bool {
        other.is_none_or(|other| (self.is_latest, self.modified_ms) > (other.is_latest, other.modified_ms))
    }
}

/// The two versions of a key that matter, however many it has.
struct History {
    name: String,
    current: Option<Version>,
    wanted: Option<Version>,
}

enum Change {
    Restore { version: String },
    Hide,
}

impl History {
    fn add(&mut self, version: Version, to_ms: u64) {
        if version.modified_ms <= to_ms && version.is_newer_than(self.wanted.as_ref()) {
            self.wanted = Some(version.clone());
        }
        if version.is_newer_than(self.current.as_ref()) {
            self.current = Some(version);
        }
    }

    fn change(&self) -> Option<Change> {
        let current = self.current.as_ref().and_then(|version| version.contents.as_ref());
        match &self.wanted {
            Some(Version { id, contents: Some(wanted), .. }) => {
                (current != Some(wanted)).then(|| Change::Restore { version: id.clone() })
            }
            // Packs are immutable, so a newer one does no harm.
            Some(_) | None if inner_name(&self.name).starts_with(PACKS) || self.name == MARKER => None,
            Some(_) | None => current.map(|_| Change::Hide),
        }
    }
}

pub(super) async fn run(store: &S3, to_ms: u64, dry_run: bool) -> Result<RolledBack, StoreError> {
    if !store.is_versioned().await? {
        return Err(store.client.error(
            "does not have versioning enabled, so it cannot be rolled back. If versioning was suspended, enable it again",
        ));
    }
    let mut counts = RolledBack::default();
    for prefix in PREFIXES {
        // The last key of a page may have more versions on the next one, so it waits.
        let mut open: Option<History> = None;
        let mut markers = Some(Markers::new());
        while let Some(current) = markers {
            let Page { mut entries, next } = store.page(Listing::Versions, prefix, current).await?;
            // The bucket may hold other data.
            entries.retain(|(name, _)| name == MARKER || Name::parse(inner_name(name)).is_some());
            // Some stores list a page's delete markers after all its versions. The sort is stable.
            entries.sort_by(|(name, _), (other, _)| name.cmp(other));
            let mut complete = Vec::new();
            for (name, element) in entries {
                let version =
                    Version::of(&element).ok_or_else(|| store.bad_listing("has an incomplete version"))?;
                if open.as_ref().is_some_and(|history| history.name > name) {
                    return Err(store.bad_listing("is not in ascending order"));
                }
                complete.extend(open.take_if(|history| history.name != name));
                open.get_or_insert(History { name, current: None, wanted: None }).add(version, to_ms);
            }
            if next.is_none() {
                complete.extend(open.take());
            }
            settle(store, complete, dry_run, &mut counts).await?;
            markers = next;
        }
    }
    Ok(counts)
}

async fn settle(
    store: &S3,
    histories: Vec<History>,
    dry_run: bool,
    counts: &mut RolledBack,
) -> Result<(), StoreError> {
    let mut running = FuturesUnordered::new();
    for history in histories {
        let change = history.change();
        match change {
            Some(Change::Restore { .. }) => counts.restored += 1,
            Some(Change::Hide) => counts.hidden += 1,
            None => counts.unchanged += 1,
        }
        if !dry_run && let Some(change) = change {
            running.push(apply(store, history.name, change));
        }
        if running.len() == CONCURRENCY {
            running.next().await.transpose()?;
        }
    }
    while let Some(result) = running.next().await {
        result?;
    }
    Ok(())
}

async fn apply(store: &S3, name: String, change: Change) -> Result<(), StoreError> {
    let Change::Restore { version } = change else { return store.delete(&name).await };
    let source = format!(
        "/{}/{}?versionId={}",
        store.client.bucket,
        utf8_percent_encode(&store.key(&name), PATH),
        utf8_percent_encode(&version, QUERY)
    );
    let copy = store.request(Method::PUT, &name).header("x-amz-copy-source", &source);
    store.client.send(copy.expecting("CopyObjectResult")).await?;
    Ok(())
}
