//! Thumbnails and other previews of stored files, with a cache by content.
//!
//! A preview is made of an [`OpenFile`], so the caller is authorized before the cache is asked.

mod disk;
mod formats;
mod key;
mod memory;
mod rendition;
mod single_flight;

pub use self::formats::{Extensions, is_photo_or_video};
pub use holdfast_gateway_convert::{PreviewData, Refusal};

use self::{
    disk::DiskCache,
    key::Key,
    memory::MemoryCache,
    rendition::{Body, Outcome, Rendition},
    single_flight::SingleFlight,
};
use futures::{StreamExt, TryStreamExt};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::{
    Gateway,
    admission::{Party, Throttled, Work},
};
use holdfast_gateway_convert::{Converter, Format, Input, Job, Priority};
use holdfast_gateway_files::{ByteStream, GatewayError, OpenFile};
use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};
use tokio::task::spawn_blocking;

/// Pixels of the longer side of a small and of a large thumbnail.
pub const SIDES: [u32; 2] = [256, 1600];

/// Part of cache keys and ETags. Raise it when previews should be made again.
pub const REVISION: u32 = 3;

/// How often the cache's directory is scanned for expired entries.
const SWEEP_EVERY: Duration = Duration::from_secs(3600);

#[derive(Clone, Debug)]
pub struct Settings {
    /// The cache's own directory. It is created when it is needed.
    pub directory: PathBuf,
    /// Zero turns the disk cache off.
    pub cache_bytes: u64,
}

/// A preview that is ready to be sent.
pub struct Preview {
    pub media_type: &'static str,
    pub bytes: u64,
    /// Ends with an error when the caller loses access.
    pub content: ByteStream,
}

/// The reason why a request got no preview.
#[derive(Debug)]
pub enum Failure {
    Refused(Refusal),
    Throttled(Throttled),
    Read(GatewayError),
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Throttled> for Failure {
    fn from(throttled: Throttled) -> Self {
        Self::Throttled(throttled)
    }
}

impl From<GatewayError> for Failure {
    fn from(error: GatewayError) -> Self {
        Self::Read(error)
    }
}

/// The previews of one gateway. Cheap to clone.
#[derive(Clone)]
pub struct Previews(Arc<Shared>);

struct Shared {
    gateway: Gateway,
    converter: Converter,
    disk: Arc<DiskCache>,
    memory: MemoryCache,
    flights: SingleFlight<Outcome>,
}

/// One caller's request for the previews of one file.
struct Request<'a> {
    shared: &'a Shared,
    party: &'a Party,
    file: &'a OpenFile,
    format: Format,
    content: Key,
}

impl Previews {
    /// Does no I/O.
    pub fn new(gateway: Gateway, converter: Converter, settings: Settings) -> Self {
        let disk = Arc::new(DiskCache::new(settings.directory, settings.cache_bytes));
        let (memory, flights) = (MemoryCache::new(), SingleFlight::new());
        Self(Arc::new(Shared { gateway, converter, disk, memory, flights }))
    }

    /// Counts the entries of an earlier run, and then removes expired entries regularly. Never ends.
    #[boxed]
    pub async fn maintain(self) {
        loop {
            let disk = self.0.disk.clone();
            if let Err(error) = spawn_blocking(move || disk.sweep(SystemTime::now())).await {
                tracing::debug!(%error, "preview cache sweep did not finish");
            }
            tokio::time::sleep(SWEEP_EVERY).await;
        }
    }

    /// A picture of the file `name` that fits into a square of `side` pixels, which is one of [`SIDES`]. It is logged as a read.
    ///
    /// # Errors
    /// If the file has no thumbnail or cannot be read, or the queue is too long.
    #[boxed]
    pub async fn thumbnail(
        &self,
        party: &Party,
        file: &OpenFile,
        name: &str,
        side: u32,
    ) -> Result<Preview, Failure> {
        // The built-in decoders recognize a picture under any name.
        let format = formats::of(name).unwrap_or(Format::Image);
        self.check_thumbnail(format, file.version.bytes)?;
        let request = self.request(party, file, format).await?;
        let job = Job::Thumbnail { side };
        let mut result = request.obtain(job, formats::is_office(format)).await;
        // The built-in decoder lacks some kinds of TIFF, such as faxes, which a PDF can hold.
        if formats::is_tiff(name)
            && matches!(result, Err(Failure::Refused(Refusal::Unsupported | Refusal::Damaged)))
        {
            result = match request.obtain(job, true).await {
                Err(Failure::Refused(_)) => result,
                of_pdf => of_pdf,
            };
        }
        request.deliver(result?).await
    }

    /// The Office or TIFF file `name` as a PDF. It is logged as a read.
    ///
    /// # Errors
    /// If the file cannot be converted or read, or the queue is too long.
    #[boxed]
    pub async fn pdf(&self, party: &Party, file: &OpenFile, name: &str) -> Result<Preview, Failure> {
        let format = formats::of_pdf(name).ok_or(Refusal::Unsupported)?;
        self.check(format, Job::Pdf, file.version.bytes)?;
        let request = self.request(party, file, format).await?;
        request.deliver(request.obtain(Job::Pdf, false).await?).await
    }

    /// The [`PreviewData`] of the file `name` as JSON. It is logged as a read.
    ///
    /// # Errors
    /// If the file cannot be parsed or read, or the queue is too long.
    #[boxed]
    pub async fn data(&self, party: &Party, file: &OpenFile, name: &str) -> Result<Preview, Failure> {
        self.parsed(party, file, name, Job::Data).await
    }

    /// An attachment of the mail file `name`, by the positions in its [`PreviewData`]. It is logged as a read of the mail.
    ///
    /// # Errors
    /// If the file has no such attachment or cannot be read, or the queue is too long.
    #[boxed]
    pub async fn attachment(
        &self,
        party: &Party,
        file: &OpenFile,
        name: &str,
        message: u16,
        attachment: u16,
    ) -> Result<Preview, Failure> {
        self.parsed(party, file, name, Job::Attachment { message, attachment }).await
    }

    async fn parsed(&self, party: &Party, file: &OpenFile, name: &str, job: Job) -> Result<Preview, Failure> {
        let format = formats::of_data(name);
        self.check(format, job, file.version.bytes)?;
        let request = self.request(party, file, format).await?;
        request.deliver(request.obtain(job, false).await?).await
    }

    async fn request<'a>(
        &'a self,
        party: &'a Party,
        file: &'a OpenFile,
        format: Format,
    ) -> Result<Request<'a>, GatewayError> {
        Ok(Request { shared: &self.0, party, file, format, content: Key::of_content(file).await? })
    }
}

impl Request<'_> {
    /// The result of `job` from the cache, from another request's conversion, or from a new one. With `of_pdf`, the job
    /// runs on the file's PDF.
    #[boxed]
    async fn obtain(&self, job: Job, of_pdf: bool) -> Result<Rendition, Failure> {
        let gateway = &self.shared.gateway;
        // A picture has a thumbnail of each kind.
        let key = match of_pdf && self.format == Format::Image {
            true => self.content.of_result(self.format, Job::Pdf).of_result(Format::Pdf, job),
            false => self.content.of_result(self.format, job),
        };
        // Joining before the lookup ensures that a conversion that ends in between is not repeated.
        let flight = self.shared.flights.join(key);
        if let Some(outcome) = self.cached(key).await {
            return Ok(outcome?);
        }
        let is_slow = matches!(job, Job::Pdf);
        let pdf = if of_pdf { Some(self.obtain(Job::Pdf, false).await?) } else { None };
        let (queue, process) = if is_slow {
            (Work::Document, Work::DocumentProcess)
        } else {
            (Work::Thumbnail, Work::ThumbnailProcess)
        };
        // A request leads a conversion only from the head of its party's queue, so that queue delays no other party.
        let _turn = gateway.reserve(self.party, queue).await?;
        let lead = || async move {
            let _process = gateway.reserve(self.party, process).await?;
            match self.convert(job, pdf).await {
                Ok(rendition) => Ok(Ok(self.store(key, rendition).await)),
                Err(Failure::Refused(refusal)) => {
                    if let Refusal::Failed(cause) = &refusal {
                        tracing::warn!(%cause, format = self.format.name(), "preview failed");
                    }
                    self.shared.memory.put(key, Err(refusal.clone()), Instant::now());
                    Ok(Err(refusal))
                }
                // These concern only this request. The next one in the flight takes over.
                Err(own @ (Failure::Throttled(_) | Failure::Read(_))) => Err::<Outcome, Failure>(own),
            }
        };
        let outcome = flight.get_or_try_init(lead).await?.clone();
        Ok(outcome?)
    }

    async fn cached(&self, key: Key) -> Option<Outcome> {
        let remembered = self.shared.memory.get(key, Instant::now());
        if remembered.is_some() || self.file.is_encrypted() {
            return remembered;
        }
        let disk = self.shared.disk.clone();
        spawn_blocking(move || disk.get(key, SystemTime::now())).await.ok().flatten().map(Ok)
    }

    /// Caches a new result. If it reached the disk, it is sent from there, so slow clients hold no memory.
    async fn store(&self, key: Key, rendition: Rendition) -> Rendition {
        if let Body::Memory(content) = &rendition.body
            && !self.file.is_encrypted()
        {
            let (disk, content, media_type) =
                (self.shared.disk.clone(), content.clone(), rendition.media_type);
            let stored = spawn_blocking(move || disk.put(key, media_type, &content, SystemTime::now()));
            if let Ok(Some(stored)) = stored.await {
                return stored;
            }
        }
        self.shared.memory.put(key, Ok(rendition.clone()), Instant::now());
        rendition
    }

    /// Runs `job` on the file, or on its `pdf`.
    async fn convert(&self, job: Job, pdf: Option<Rendition>) -> Result<Rendition, Failure> {
        let converter = &self.shared.converter;
        let (format, bytes) = match &pdf {
            Some(pdf) => (Format::Pdf, pdf.bytes()),
            None => (self.format, self.file.version.bytes),
        };
        converter.supports(format, job, bytes)?;
        let mut input = converter.input(format, bytes).await?;
        if let Some(pdf) = pdf {
            copy(pdf.into_stream(), &mut input, 0).await?;
        } else {
            for range in Converter::ranges(format, bytes) {
                let start = range.start;
                copy(self.file.read(range).await?, &mut input, start).await?;
            }
        }
        let output = converter.run(input, job, Priority::Interactive).await?;
        Ok(Rendition { media_type: output.media_type, body: Body::Memory(output.bytes.into()) })
    }

    async fn deliver(&self, rendition: Rendition) -> Result<Preview, Failure> {
        let (media_type, bytes) = (rendition.media_type, rendition.bytes());
        let in_memory = if matches!(rendition.body, Body::Memory(_)) { bytes } else { 0 };
        let memory = self.shared.gateway.reserve(self.party, Work::Memory(in_memory)).await?;
        let content = rendition.into_stream().inspect(move |_| {
            let _held_until_the_end = &memory;
        });
        Ok(Preview { media_type, bytes, content: self.file.read_derived(content.boxed()) })
    }
}

async fn copy(mut content: ByteStream, input: &mut Input, mut offset: u64) -> Result<(), Failure> {
    while let Some(piece) = content.try_next().await? {
        let bytes = piece.len() as u64;
        input.write_at(offset, piece).await?;
        offset += bytes;
    }
    Ok(())
}
