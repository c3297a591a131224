//! Lists pictures and videos by the date taken. As in a search, the index proposes and the current state decides.
//!
//! Nothing is counted, because a count would include files that the caller may not see.

use super::{engine_query, invalid};
use crate::{
    EngineSettings, Search,
    mode::{self, Mode},
    node_states,
    record::{Record, Stage, content_key, keyword},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_convert::Format;
use holdfast_gateway_files::{Caller, Candidate, Entry, Space};
use holdfast_gateway_index::{NumberField, Order, Query};

/// Photos of one page, unless the request says otherwise, and at most.
const LIMIT_DEFAULT: u32 = 200;
const LIMIT_MAX: u32 = 500;

/// Records that one call to the engine returns.
const RECORDS_AT_ONCE: usize = 1000;

/// The bits of a position that order the photos of one second. The other bits hold a thousand years before and after 1970.
const NODE_BITS: u32 = 28;

pub struct PhotoRequest {
    pub space: String,
    /// Empty for the whole space.
    pub folder: Vec<u8>,
    pub is_oldest_first: bool,
    /// The photos taken before this time, or with `is_oldest_first` the others.
    pub from_ms: Option<i64>,
    /// The `next` of the page before.
    pub after: Option<String>,
    pub limit: Option<u32>,
}

pub struct Photo {
    pub path: Vec<u8>,
    pub entry: Entry,
    pub taken_ms: i64,
    pub can_edit: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PhotoIndex {
    Complete,
    /// Photos can be missing, or lack their date.
    Behind,
    /// The bucket or the gateway has no index.
    Off,
}

pub struct PhotoPage {
    pub photos: Vec<Photo>,
    pub next: Option<String>,
    pub index: PhotoIndex,
}

/// Whether a file of this name is a picture or a video that Photos shows.
pub fn is_photo(name: &str) -> bool {
    // macOS writes such a companion for each file on a camera's card.
    !name.starts_with("._") && matches!(Format::of(name), Some(Format::Image | Format::Heif | Format::Video))
}

/// A photo's place in the order by date. It includes the node, so that a page can end among the photos of one second.
pub(crate) fn position(seconds: i64, node: NodeId) -> i64 {
    let seconds = seconds.clamp(i64::MIN >> NODE_BITS, i64::MAX >> NODE_BITS);
    seconds << NODE_BITS | (node.0 % (1 << NODE_BITS)).cast_signed()
}

impl PhotoRequest {
    /// The position that splits the list: it is the first one of an ascending list, and follows those of a descending one.
    fn boundary(&self) -> Result<i64> {
        Ok(match (&self.after, self.from_ms) {
            (Some(token), _) => {
                token.parse().map_err(|_| invalid("the page token is not valid: start again"))?
            }
            (None, Some(ms)) => position(ms.saturating_add(999).div_euclid(1000), NodeId(0)),
            (None, None) if self.is_oldest_first => i64::MIN,
            (None, None) => i64::MAX,
        })
    }

    /// The boundary of what follows the photo at `position`.
    fn boundary_after(&self, position: i64) -> i64 {
        position.saturating_add(self.is_oldest_first.into())
    }
}

fn has(keyword: impl Into<String>) -> Query {
    Query::Keywords(vec![keyword.into()])
}

fn unavailable() -> GatewayError {
    GatewayError::new(ErrorKind::Busy, "the search index does not answer: try again in a moment")
}

impl Search {
    /// One page of the photos that the caller may read now.
    ///
    /// # Errors
    /// `NotFound` for a space or folder that the caller cannot open, `Invalid` for a bad page token, and `Busy` if the
    /// caller runs too many searches or the index fails.
    #[boxed]
    pub async fn photos(&self, caller: &Caller, request: PhotoRequest) -> Result<PhotoPage> {
        let _turn = self.reserve_turn(caller).await?;
        let mut boundary = request.boundary()?;
        let space = self.files().open(caller, &request.space).await?;
        let root = space.search_root(&request.folder).await?;
        let mut page = PhotoPage { photos: Vec::new(), next: None, index: PhotoIndex::Off };
        if mode::of(&root.bucket) == Mode::Unindexed || matches!(self.0.settings, EngineSettings::Off) {
            return Ok(page);
        }
        // Any lag counts, so that the page asks again for a photo that has just been uploaded.
        let (indexed, is_behind) = self.indexed_buckets(std::slice::from_ref(&root), 0).await?;
        page.index = if is_behind { PhotoIndex::Behind } else { PhotoIndex::Complete };
        let Some(engine) = self.engine().filter(|_| !indexed.is_empty()) else { return Ok(page) };

        // Leaving out closed folders only saves time: each photo is authorized below.
        let closed: Vec<String> = space.closed_folders().into_iter().map(keyword::folder).collect();
        let photos_with = |condition| Query::All {
            must: Vec::new(),
            should: Vec::new(),
            filter: vec![engine_query::within([&root].into_iter()), has(keyword::PHOTO), condition],
            not: vec![Query::Keywords(closed.clone())],
        };
        // Counted first, so that a date that is read between the two queries makes the caller ask again.
        if self.answer(engine.count(&photos_with(has(keyword::waiting(Stage::Date))))).await != Some(0) {
            page.index = PhotoIndex::Behind;
        }
        let limit = request.limit.unwrap_or(LIMIT_DEFAULT).clamp(1, LIMIT_MAX) as usize;
        let mut batch = limit + 1;
        loop {
            let (positions, order) = match request.is_oldest_first {
                true => (boundary..=i64::MAX, Order::Ascending(NumberField::Taken)),
                false => (i64::MIN..=boundary.saturating_sub(1), Order::Descending(NumberField::Taken)),
            };
            let query = photos_with(Query::Range(NumberField::Taken, positions));
            let hits = self.answer(engine.search(&query, order, 0, batch)).await.ok_or_else(unavailable)?;
            let records: Vec<Record> = hits.iter().filter_map(|hit| Record::parse(&hit.record)).collect();
            let readable = self.readable(&space, &records).await?;
            page.photos.extend(
                readable.into_iter().filter(|photo| space.to_key(&photo.path).starts_with(&root.key)),
            );
            if page.photos.len() > limit {
                page.photos.truncate(limit);
                // The token is made from a photo that the caller sees, and so tells nothing about others.
                let last = page.photos.last().map(|last| position(last.taken_ms / 1000, last.entry.node));
                page.next = last.map(|last| request.boundary_after(last).to_string());
                return Ok(page);
            }
            let Some(last) = records.last().filter(|_| hits.len() == batch) else { return Ok(page) };
            boundary = request.boundary_after(position(last.taken(), last.node));
            batch = RECORDS_AT_ONCE.min(batch * 4);
        }
    }

    /// The dates in the contents of these entries, in seconds since 1970. Entries whose date the index lacks, or cannot tell
    /// now, are left out.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn dates_taken(&self, space: &Space, mut entries: Vec<&Entry>) -> Result<Vec<(NodeId, i64)>> {
        let mut dates = Vec::new();
        let Some(engine) = self.engine() else { return Ok(dates) };
        entries.retain(|entry| entry.file.is_some() && is_photo(&String::from_utf8_lossy(&entry.name)));
        for some in entries.chunks(RECORDS_AT_ONCE) {
            let ids: Vec<String> = some.iter().map(|entry| Record::id(entry.node)).collect();
            let Some(stored) = self.answer(engine.records(&ids)).await else { break };
            let records: Vec<Record> =
                stored.iter().flatten().filter_map(|record| Record::parse(record)).filter(has_date).collect();
            let photos = self.readable(space, &records).await?;
            dates.extend(photos.into_iter().map(|photo| (photo.entry.node, photo.taken_ms / 1000)));
        }
        Ok(dates)
    }

    /// The photos among `records` that are in the space now, and that the caller may read. A date comes from the content,
    /// so it also needs the right to decrypt, and must not be that of an earlier version.
    async fn readable(&self, space: &Space, records: &[Record]) -> Result<Vec<Photo>> {
        let nodes: Vec<NodeId> = records.iter().map(|record| record.node).collect();
        let states = node_states(self.files().gateway().meta(), &nodes).await?;
        let mut photos = Vec::new();
        for (record, state) in records.iter().zip(states) {
            let Some(state) = state else { continue };
            let is_current = content_key(&state).as_deref() == record.content_key();
            let candidate = Candidate::from(state);
            let Some((path, can_edit)) = space.authorize_candidate(&candidate) else { continue };
            if has_date(record) {
                match space.cipher_of(&candidate.extra).await {
                    Ok(_) if is_current => {}
                    Err(error) if is_current && error.kind() != ErrorKind::Denied => return Err(error),
                    Ok(_) | Err(_) => continue,
                }
            }
            photos.push(Photo { path, entry: candidate.entry, taken_ms: record.taken() * 1000, can_edit });
        }
        Ok(photos)
    }
}

fn has_date(record: &Record) -> bool {
    record.text.as_ref().is_some_and(|text| text.taken.is_some())
}
