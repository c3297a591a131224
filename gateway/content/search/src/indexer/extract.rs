//! Extracts the texts and the dates taken of a group of files.

use super::{Result, batch, meta};
use crate::{
    Search,
    date_taken::{self, Blocks},
    record::{Record, Stage, TextState},
};
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::encryption::Encryption;
use holdfast_gateway_common::{clock::unix_ms, priority::spawn_background, seal::Seal};
use holdfast_gateway_convert::{Converter, Format, Input, Job, Priority, Refusal, decode_text};
use holdfast_gateway_index::Engine;
use holdfast_meta_raft_machine::{ask::VersionsOf, records::Version};
use std::{collections::BTreeSet, fmt::Display, sync::Arc, time::Duration};
use tokio::time::{Instant, error::Elapsed, timeout};

/// Files of one group that need no child process and are read at once.
const PLAIN_AT_ONCE: usize = 8;

/// A read that takes longer is retried later, so that it does not hold up other files.
const READ_TIMEOUT: Duration = Duration::from_secs(300);

/// A file is refused after this many attempts ran out of wall time. A busy host can be the cause, but so can the file.
const TIMEOUTS_MAX: u8 = 3;

/// One content to extract.
pub(super) struct Work {
    pub key: String,
    pub stage: Stage,
    /// The file that is read.
    pub record: Record,
    /// All files of the group that have this content.
    pub nodes: Vec<NodeId>,
    /// The mode of the file's bucket allows it to be read.
    pub is_covered: bool,
}

pub(super) struct Outcome {
    pub key: String,
    pub nodes: Vec<NodeId>,
    pub stage: Stage,
    pub state: TextState,
    /// `None` keeps the stored text.
    pub text: Option<Arc<str>>,
    /// Why the extraction is postponed, if an operator should know.
    pub error: Option<String>,
    /// Attempts that ran out of wall time, including earlier ones.
    pub timeouts: u8,
    /// `None` keeps the stored date.
    pub taken: Option<i64>,
}

impl Outcome {
    /// Postpones the file to the next round, or refuses it after [`TIMEOUTS_MAX`] attempts.
    pub fn count_timeout(&mut self, round: u64) {
        self.timeouts = self.timeouts.saturating_add(1);
        (self.state, self.error) = if self.timeouts < TIMEOUTS_MAX {
            (TextState::Postponed(round), Some("extracting a file's text took too long".to_owned()))
        } else {
            (TextState::Refused(Refusal::TooSlow), None)
        };
    }
}

enum Problem {
    Refused(Refusal),
    Passing(String),
    /// The child ran out of wall time, and not of CPU time.
    TimedOut,
    /// The file or its bucket has changed, which the journal will tell.
    Outdated,
}

impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

fn passing(error: impl Display) -> Problem {
    Problem::Passing(error.to_string())
}

fn too_slow(_: Elapsed) -> Problem {
    passing("reading a file took too long")
}

pub(super) fn is_plain(record: &Record) -> bool {
    Format::of(&record.name) == Some(Format::Text)
}

/// The indexed version of a file, with its decryption key.
async fn open(search: &Search, record: &Record) -> std::result::Result<(Version, Option<Seal>), Problem> {
    let file = record.file.as_ref().ok_or(Problem::Outdated)?;
    let question = VersionsOf { bucket: record.bucket, wanted: vec![(record.node, file.version)] };
    let found = meta(search).ask(question).await.map_err(passing)?.pop().flatten();
    let (version, extra) =
        found.filter(|(version, _)| version.bytes == file.bytes).ok_or(Problem::Outdated)?;
    let opened = Encryption::opened(search.files().gateway(), None, None, &extra).await.map_err(passing)?;
    Ok((version, opened.map(|opened| opened.seal)))
}

/// Reads only the blocks of a picture or a video that lead to its date.
async fn read_date(search: &Search, work: &Work) -> std::result::Result<Option<i64>, Problem> {
    if !work.is_covered {
        return Err(Problem::Outdated);
    }
    let (version, seal) = open(search, &work.record).await?;
    let (engine, mut blocks) = (&search.files().gateway().engine, Blocks::new(version.bytes));
    loop {
        let taken = date_taken::read(&mut blocks, (unix_ms() / 1000).cast_signed());
        let Some(range) = blocks.missing() else { return Ok(taken) };
        let content = engine.content(work.record.bucket, &version, range, seal.clone()).await;
        let pieces: Vec<_> = content.map_err(passing)?.boxed().try_collect().await.map_err(passing)?;
        blocks.add_missing(pieces.concat());
    }
}

/// Reads the parts of a file that its format needs into `input`. Without one, they are returned.
async fn read(
    search: &Search,
    record: &Record,
    format: Format,
    mut input: Option<&mut Input>,
) -> std::result::Result<Vec<u8>, Problem> {
    let (gateway, bucket) = (search.files().gateway(), record.bucket);
    let (version, seal) = open(search, record).await?;
    let mut bytes = Vec::new();
    for range in Converter::ranges(format, version.bytes) {
        let mut offset = range.start;
        let content = gateway.engine.content(bucket, &version, range, seal.clone()).await;
        let mut pieces = content.map_err(passing)?.boxed();
        while let Some(piece) = pieces.try_next().await.map_err(passing)? {
            let length = piece.len() as u64;
            match &mut input {
                Some(input) => input.write_at(offset, piece).await?,
                None => bytes.extend_from_slice(&piece),
            }
            offset += length;
        }
    }
    search.0.metrics.extractions.inc();
    Ok(bytes)
}

/// The text, and whether OCR would find more.
async fn extract(search: &Search, work: &Work) -> std::result::Result<(String, bool), Problem> {
    let record = &work.record;
    let format = Format::of(&record.name).ok_or(Refusal::Unsupported)?;
    if !work.is_covered {
        return Err(Problem::Outdated);
    }
    if format == Format::Text {
        let bytes = timeout(READ_TIMEOUT, read(search, record, format, None)).await.map_err(too_slow)??;
        let text = spawn_background(move || decode_text(&bytes)).await.map_err(passing)?;
        return Ok((text.ok_or(Refusal::Damaged)?, false));
    }
    match convert(search, work, format).await {
        // Documents often have the extension of another Office format.
        Err(Problem::Refused(Refusal::Unsupported)) if matches!(format, Format::Office | Format::Slides) => {}
        result => return result,
    }
    convert(search, work, Format::LegacyOffice).await
}

/// Reads the file as `format` in a child process.
async fn convert(
    search: &Search,
    work: &Work,
    format: Format,
) -> std::result::Result<(String, bool), Problem> {
    let (record, converter) = (&work.record, &search.0.converter);
    let job = if work.stage == Stage::Scan { Job::Ocr } else { Job::Text };
    let bytes = record.file.as_ref().map_or(0, |file| file.bytes);
    converter.supports(format, job, bytes)?;
    let mut input = converter.input(format, bytes).await?;
    timeout(READ_TIMEOUT, read(search, record, format, Some(&mut input))).await.map_err(too_slow)??;
    let deadline = Instant::now() + job.wall_time(Priority::Background);
    let output = match converter.run(input, job, Priority::Background).await {
        Err(Refusal::TooSlow) if Instant::now() >= deadline => return Err(Problem::TimedOut),
        result => result?,
    };
    let has_scans = output.has_scans && format == Format::Pdf && work.stage != Stage::Scan;
    Ok((String::from_utf8_lossy(&output.bytes).into_owned(), has_scans))
}

/// Whether the same attempt can succeed later, although the converter's capabilities stay as they are.
fn is_passing(refusal: &Refusal, converter: &Converter) -> bool {
    match refusal {
        Refusal::Failed(_) => true,
        Refusal::MissingProgram(program) => !converter.capabilities().missing.contains(program),
        Refusal::NoSandbox => converter.capabilities().sandbox_problem.is_none(),
        Refusal::Unsupported
        | Refusal::TooLarge
        | Refusal::TooSlow
        | Refusal::OutdatedProgram(_)
        | Refusal::NoAttachment
        | Refusal::Protected
        | Refusal::Damaged => false,
    }
}

async fn outcome_of(search: &Search, work: Work, round: u64) -> Outcome {
    let mut taken = None;
    let result = if work.stage == Stage::Date {
        let date = timeout(READ_TIMEOUT, read_date(search, &work)).await.map_err(too_slow).flatten();
        date.map(|date| {
            taken = date;
            (String::new(), Format::of(&work.record.name) != Some(Format::Video))
        })
    } else {
        extract(search, &work).await
    };
    let Work { key, nodes, stage, record, .. } = work;
    let timeouts = record.text.map_or(0, |text| text.timeouts);
    let state = TextState::Postponed(round);
    let mut outcome = Outcome { key, nodes, stage, state, text: None, error: None, timeouts, taken };
    match result {
        Ok((text, has_scans)) => {
            outcome.text = (!text.trim().is_empty()).then(|| text.into());
            (outcome.stage, outcome.state) =
                if has_scans { (Stage::Scan, TextState::Waiting) } else { (stage, TextState::Done) };
        }
        Err(Problem::Refused(refusal)) if is_passing(&refusal, &search.0.converter) => {
            outcome.error = Some(refusal.to_string());
        }
        // OCR is turned off.
        Err(Problem::Refused(Refusal::Unsupported)) if stage == Stage::Scan => {
            outcome.state = TextState::Done;
        }
        // The extension is supported, so the content does not match it.
        Err(Problem::Refused(Refusal::Unsupported)) => outcome.state = TextState::Refused(Refusal::Damaged),
        Err(Problem::Refused(Refusal::OutdatedProgram(_))) => {
            outcome.state = TextState::Refused(Refusal::Unsupported);
        }
        Err(Problem::Refused(refusal)) => outcome.state = TextState::Refused(refusal),
        Err(Problem::Passing(error)) => outcome.error = Some(error),
        Err(Problem::TimedOut) => outcome.count_timeout(round),
        Err(Problem::Outdated) => {}
    }
    outcome
}

/// The result that another file with the same content has. `None` if that file has changed meanwhile.
async fn reuse(engine: &dyn Engine, work: &Work, other: NodeId) -> Result<Option<Outcome>> {
    let Some((record, stored)) = engine.texts(&[Record::id(other)]).await?.pop().flatten() else {
        return Ok(None);
    };
    let text = Record::parse(&record).and_then(|record| record.text);
    Ok(text.filter(|text| text.key == work.key && text.is_settled()).map(|text| Outcome {
        key: text.key,
        nodes: work.nodes.clone(),
        stage: text.stage,
        state: text.state,
        text: (!stored.is_empty()).then(|| stored.into()),
        error: None,
        timeouts: text.timeouts,
        taken: text.taken,
    }))
}

/// One outcome for each work. Runs one child process at a time.
pub(super) async fn group(
    search: &Search,
    engine: &dyn Engine,
    works: Vec<Work>,
    round: u64,
) -> Result<Vec<Outcome>> {
    let keys: BTreeSet<String> = works.iter().map(|work| work.key.clone()).collect();
    let settled = batch::settled(engine, keys).await?;
    let (mut outcomes, mut plain) = (Vec::new(), Vec::new());
    for work in works {
        let reused = match settled.get(&work.key) {
            Some(other) => reuse(engine, &work, other.node).await?,
            None => None,
        };
        match reused {
            Some(outcome) => outcomes.push(outcome),
            None if work.stage == Stage::Date || is_plain(&work.record) => {
                plain.push(outcome_of(search, work, round))
            }
            None => outcomes.push(outcome_of(search, work, round).await),
        }
    }
    let mut running = stream::FuturesUnordered::new();
    for future in plain {
        if running.len() >= PLAIN_AT_ONCE {
            outcomes.extend(running.next().await);
        }
        running.push(future);
    }
    while let Some(outcome) = running.next().await {
        outcomes.push(outcome);
    }
    Ok(outcomes)
}
