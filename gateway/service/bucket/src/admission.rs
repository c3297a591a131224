//! Admits heavy work by caller and by budget, so that one caller cannot take a gateway's memory or cores.
//!
//! A request that reserves several kinds of [`Work`] must do so in the order of the variants. That rules out deadlocks.

use crate::Gateway;
use holdfast_core::seats::address_of;
use holdfast_gateway_common::{
    Peer, SMALL_BODY,
    budget::{Budget, Reservation},
    facts::set_once,
    meter::Meter,
};
use holdfast_gateway_pipeline::engine::EngineConfig;
use std::{net::IpAddr, time::Duration};
use thiserror::Error;

/// How long a request queues before it is refused. Clients and proxies commonly give up after 60 s.
const WAIT_MAX: Duration = Duration::from_secs(50);

/// Memory is counted in KiB.
const UNIT: u64 = 1 << 10;

/// Upload memory follows the host's memory, so it also sets the number of converter processes: one for so many MiB.
const MIB_PER_THUMBNAIL_PROCESS: u32 = 128;
const MIB_PER_DOCUMENT_PROCESS: u32 = 512;

/// A request must be repeated later. S3 answers `SlowDown`, and other HTTP front ends 429.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct Throttled(String);

impl Throttled {
    /// For `Retry-After`. Every request limit allows at least one request per second.
    pub const RETRY_SECONDS: u64 = 1;
}

/// Whose share a request uses.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Party {
    /// A user, with its IAM users and sessions.
    User(String),
    /// Anonymous requests, and the visitors of links.
    Address(IpAddr),
}

impl Party {
    pub fn anonymous(peer: Peer) -> Self {
        Self::Address(address_of(peer.address))
    }
}

#[derive(Debug, Clone, Copy)]
pub enum Work {
    /// A download of so many bytes. `u64::MAX` if the size is unknown. A party's downloads take
    /// turns at its share of the download memory, piece by piece.
    Download(u64),
    /// An upload of so many bytes. `u64::MAX` if the size is unknown. The pipeline takes the party's slots as needed.
    Upload(u64),
    Listing,
    Search,
    /// A thumbnail that is not cached, also while another request makes it.
    Thumbnail,
    /// The process that makes a thumbnail, from reading its source to its result.
    ThumbnailProcess,
    /// The same two for converting an Office file. That is slow, so it never queues with thumbnails.
    Document,
    DocumentProcess,
    /// So many bytes for a buffered body and what is made of it.
    Memory(u64),
}

/// The budgets of one gateway. They follow from its upload and download memory, and from its cores.
pub(crate) struct Budgets {
    /// In MiB, as the pipeline counts.
    downloads: Budget<Party>,
    paced_downloads: Budget<Party>,
    uploads: Budget<Party>,
    transfers: Budget<Party>,
    listings: Budget<Party>,
    searches: Budget<Party>,
    thumbnails: Budget<Party>,
    thumbnail_processes: Budget<Party>,
    documents: Budget<Party>,
    document_processes: Budget<Party>,
    memory: Budget<Party>,
    /// Responses that were built in memory and are not sent yet.
    responses: Budget<Party>,
}

impl Budgets {
    pub(crate) fn new(config: &EngineConfig) -> Self {
        let count = |number: usize| number.min(1 << 28) as u32;
        let cores = count(std::thread::available_parallelism().map_or(2, usize::from).max(2));
        let memory = count(config.upload_budget_mib.saturating_mul(1024));
        let download = count(config.download_budget_mib);
        let responses = count(config.download_budget_mib.saturating_mul(1024));
        let upload = count(config.upload_budget_mib);
        let thumbnail_processes = (upload / MIB_PER_THUMBNAIL_PROCESS).clamp(1, cores);
        let document_processes = (upload / MIB_PER_DOCUMENT_PROCESS).clamp(1, cores / 2);
        Self {
            // The pipeline limits the transfers of all callers together.
            downloads: Budget::new(download * 3 / 4, None),
            // These free their memory only at the limited rate, so half of it is kept from them.
            paced_downloads: Budget::new(download / 4, Some(download / 2)),
            uploads: Budget::new(count(config.uploads_max) / 4 * 3, None),
            transfers: Budget::new(count(config.transfers_per_caller), None),
            listings: Budget::new(2 * cores, None),
            searches: Budget::new(cores / 2, None),
            // One more request can wait for another party's result.
            thumbnails: Budget::new(thumbnail_processes / 2 + 1, None),
            thumbnail_processes: Budget::new(thumbnail_processes / 2, Some(thumbnail_processes)),
            documents: Budget::new(document_processes / 2 + 1, None),
            document_processes: Budget::new(document_processes / 2, Some(document_processes)),
            memory: Budget::new(memory / 2, Some(memory)),
            responses: Budget::new(responses / 4, Some(responses)),
        }
    }

    /// The budget of some work, its name in metrics, and the units that the work takes.
    fn of(&self, work: Work) -> (&Budget<Party>, &'static str, u64) {
        match work {
            Work::Download(_) => (&self.downloads, "downloads", 0),
            Work::Upload(_) => (&self.uploads, "uploads", 0),
            Work::Listing => (&self.listings, "listings", 1),
            Work::Search => (&self.searches, "searches", 1),
            Work::Thumbnail => (&self.thumbnails, "thumbnails", 1),
            Work::ThumbnailProcess => (&self.thumbnail_processes, "thumbnails", 1),
            Work::Document => (&self.documents, "previews", 1),
            Work::DocumentProcess => (&self.document_processes, "previews", 1),
            // The limit on connections bounds these.
            Work::Memory(bytes) if bytes <= SMALL_BODY as u64 => (&self.memory, "requests", 0),
            Work::Memory(bytes) => (&self.memory, "requests", bytes / UNIT),
        }
    }
}

impl Gateway {
    /// Waits for a part of the party's share.
    ///
    /// # Errors
    /// If the queue is too long.
    pub async fn reserve(&self, party: &Party, work: Work) -> Result<Reservation, Throttled> {
        let (budget, name, units) = self.budgets.of(work);
        if units == 0 {
            return Ok(Reservation::default());
        }
        tokio::time::timeout(WAIT_MAX, budget.reserve(party, units)).await.map_err(|_| {
            self.throttled(name, format!("too many {name} are running at once: try again in a moment"))
        })
    }

    /// [`Self::reserve`] until the running request's response has been sent. A request reserves each kind of work once.
    ///
    /// # Errors
    /// If the queue is too long.
    pub async fn admit(&self, party: &Party, work: Work) -> Result<(), Throttled> {
        if matches!(work, Work::Download(bytes) | Work::Upload(bytes) if bytes > SMALL_BODY as u64) {
            self.count_transfer(party)?;
        }
        if matches!(work, Work::Download(bytes) if bytes > SMALL_BODY as u64) {
            let (plain, paced) = (&self.budgets.downloads, &self.budgets.paced_downloads);
            Meter::current().set_download_shares(plain.share_of(party), paced.share_of(party));
        }
        if matches!(work, Work::Upload(bytes) if bytes > SMALL_BODY as u64) {
            Meter::current().set_upload_share(self.budgets.uploads.share_of(party));
        }
        let (_, name, units) = self.budgets.of(work);
        if units == 0 {
            return Ok(());
        }
        let meter = Meter::current();
        if meter.is_first(name) {
            meter.hold(self.reserve(party, work).await?);
        }
        Ok(())
    }

    /// Room for a response of so many bytes. It is in memory already, so it cannot wait.
    pub fn reserve_response(&self, party: &Party, bytes: u64) -> Option<Reservation> {
        let reservation = self.budgets.responses.try_reserve(party, bytes / UNIT);
        if reservation.is_none() {
            self.engine.metrics().throttled.with_label_values(&["responses"]).inc();
        }
        reservation
    }

    /// A slow transfer keeps its connection for long, so one beyond the party's share is refused instead of queued.
    fn count_transfer(&self, party: &Party) -> Result<(), Throttled> {
        let (meter, name) = (Meter::current(), "transfers");
        if meter.is_first(name) {
            let message = "too many of your transfers are running at once: try again in a moment";
            let place = self.budgets.transfers.try_reserve(party, 1);
            meter.hold(place.ok_or_else(|| self.throttled(name, message.to_owned()))?);
        }
        Ok(())
    }

    pub(crate) fn throttled(&self, limit: &str, message: String) -> Throttled {
        self.engine.metrics().throttled.with_label_values(&[limit]).inc();
        Meter::note(|facts| set_once(&mut facts.throttled_by, &format!("the budget for {limit}")));
        Throttled(message)
    }
}
