//! The server's side: checks what can be converted, stores the input and runs the child.

use crate::{
    Format, Job, Output, PreviewData, Priority, Program, Refusal,
    budget::Budget,
    child::Request,
    job::{TEXT_HEAD_BYTES, VIDEO_HEAD_BYTES, VIDEO_TAIL_BYTES, check_size},
    process,
    program::Tools,
    render::{INPUT, text_bytes},
    sandbox::Support,
    scratch::JobDirectory,
    text::encoding::{decode_text, encoding_of},
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::{
    fs::{DirBuilder, File},
    io,
    ops::Range,
    os::unix::fs::{DirBuilderExt, FileExt},
    path::PathBuf,
    sync::{Arc, Mutex, Once, PoisonError},
    time::{Duration, Instant},
};

/// The time after which the programs are looked for again.
const TOOLS_LIFETIME: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub struct Settings {
    /// Holds a directory for each running job. Those of an earlier process are removed before the first job.
    pub scratch: PathBuf,
    pub ocr: bool,
    /// Tesseract's languages, such as `eng+deu`. The default is the installed ones.
    pub ocr_languages: Option<String>,
    /// The memory limit of one child.
    pub memory_bytes: u64,
    /// The memory limit of all children together.
    pub shared_memory_bytes: u64,
}

/// The things that this host lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capabilities {
    pub missing: Vec<Program>,
    pub sandbox_problem: Option<String>,
}

/// Runs jobs in sandboxed child processes.
#[derive(Clone)]
pub struct Converter(Arc<Shared>);

struct Shared {
    settings: Settings,
    support: Support,
    budget: Arc<Budget>,
    tools: Mutex<Option<(Instant, Arc<Tools>)>>,
    cleanup: Once,
}

/// A private sparse copy of a file. It is removed on drop.
pub struct Input {
    format: Format,
    bytes: u64,
    file: Arc<File>,
    directory: JobDirectory,
}

impl Input {
    /// Stores a part of the file.
    ///
    /// # Errors
    /// [`Refusal::Failed`] if the scratch directory cannot be written.
    pub async fn write_at(&mut self, offset: u64, piece: Bytes) -> Result<(), Refusal> {
        let file = Arc::clone(&self.file);
        blocking(move || file.write_all_at(&piece, offset)).await
    }
}

impl Converter {
    pub fn new(settings: Settings) -> Self {
        Self(Arc::new(Shared {
            budget: Arc::new(Budget::new(settings.shared_memory_bytes)),
            settings,
            support: Support::probe(),
            tools: Mutex::new(None),
            cleanup: Once::new(),
        }))
    }

    fn tools(&self) -> Arc<Tools> {
        let mut cached = self.0.tools.lock().unwrap_or_else(PoisonError::into_inner);
        cached.take_if(|(found, _)| found.elapsed() > TOOLS_LIFETIME);
        Arc::clone(&cached.get_or_insert_with(|| (Instant::now(), Arc::new(Tools::find()))).1)
    }

    /// Tesseract does not count as missing while OCR is off.
    pub fn capabilities(&self) -> Capabilities {
        let tools = self.tools();
        let is_wanted = |program| program != Program::Tesseract || self.0.settings.ocr;
        Capabilities {
            missing: Program::ALL
                .into_iter()
                .filter(|program| is_wanted(*program) && !tools.has(*program))
                .collect(),
            sandbox_problem: self.0.support.problem().map(str::to_owned),
        }
    }

    /// Checks whether a job can be tried, without reading the file.
    ///
    /// # Errors
    /// The refusal that [`Self::run`] would give.
    pub fn supports(&self, format: Format, job: Job, bytes: u64) -> Result<(), Refusal> {
        let programs = job.programs(format)?;
        if job == Job::Ocr && !self.0.settings.ocr {
            return Err(Refusal::Unsupported);
        }
        check_size(format, bytes)?;
        let is_confined = match self.0.support {
            Support::Full => true,
            Support::SeccompOnly => programs.is_empty(),
            Support::None => format == Format::Text,
        };
        if !is_confined {
            return Err(Refusal::NoSandbox);
        }
        let missing = programs.iter().find(|program| !self.tools().has(**program));
        missing.map_or(Ok(()), |program| Err(Refusal::MissingProgram(*program)))
    }

    /// The parts of a file of that size that a job needs: all, or the start of a text, or both ends of a long video.
    pub fn ranges(format: Format, bytes: u64) -> Vec<Range<u64>> {
        if format == Format::Video && bytes > VIDEO_HEAD_BYTES + VIDEO_TAIL_BYTES {
            return vec![0..VIDEO_HEAD_BYTES, bytes - VIDEO_TAIL_BYTES..bytes];
        }
        let end = if format == Format::Text { bytes.min(TEXT_HEAD_BYTES) } else { bytes };
        (end > 0).then_some(0..end).into_iter().collect()
    }

    /// Creates the input for a file of that size. The caller writes its [`Self::ranges`].
    ///
    /// # Errors
    /// [`Refusal::TooLarge`], or [`Refusal::Failed`] if the scratch directory cannot be written.
    pub async fn input(&self, format: Format, bytes: u64) -> Result<Input, Refusal> {
        check_size(format, bytes)?;
        let shared = Arc::clone(&self.0);
        blocking(move || {
            let scratch = &shared.settings.scratch;
            shared.cleanup.call_once(|| JobDirectory::remove_all_in(scratch));
            DirBuilder::new().recursive(true).mode(0o700).create(scratch)?;
            let stored = Self::ranges(format, bytes).iter().map(|range| range.end - range.start).sum();
            crate::check_free_space(scratch, stored)?;
            let directory = JobDirectory::create_in(scratch)?;
            let file =
                File::options().read(true).write(true).create_new(true).open(directory.path().join(INPUT))?;
            let bytes = Self::ranges(format, bytes).last().map_or(0, |range| range.end);
            file.set_len(bytes)?;
            Ok(Input { format, bytes, file: Arc::new(file), directory })
        })
        .await
    }

    /// Runs a job. Dropping the future kills the child and its children. Callers limit concurrency.
    ///
    /// # Errors
    /// Any [`Refusal`]. Only [`Refusal::Failed`] is worth a retry on an unchanged host.
    pub async fn run(&self, input: Input, job: Job, priority: Priority) -> Result<Output, Refusal> {
        let Input { format, bytes, file, directory } = input;
        self.supports(format, job, bytes)?;
        if format == Format::Text {
            let result = blocking(move || {
                let mut head = vec![0; bytes as usize];
                file.read_exact_at(&mut head, 0)?;
                Ok(match job {
                    Job::Data => encoding_of(&head, None)
                        .map(|encoding| PreviewData::Text { encoding: encoding.name() }.into_json()),
                    Job::Text | Job::Ocr | Job::Thumbnail { .. } | Job::Pdf | Job::Attachment { .. } => {
                        decode_text(&head).map(text_bytes).map(Ok)
                    }
                })
            });
            return process::output(job, result.await?.ok_or(Refusal::Damaged)??, false);
        }
        let request = Request {
            format,
            job,
            priority,
            server: std::process::id(),
            memory_bytes: self.0.settings.memory_bytes,
            ocr_languages: self.0.settings.ocr_languages.clone(),
            tools: Tools::clone(&self.tools()),
        };
        process::run(request, directory, self.0.budget.clone()).await
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Refusal> {
    tokio::task::spawn_blocking(work).await.map_err(Refusal::failed)?.map_err(Refusal::failed)
}
