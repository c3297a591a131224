//! The child process. It writes the result and one byte for `has_scans` to standard output, or exits with the code of a refusal.

use crate::{Format, Job, Priority, Program, Refusal, program::Tools, render, sandbox};
use serde::{Deserialize, Serialize};
use std::io::Write;

/// The first argument of a child. The second is its [`Request`] as JSON.
pub(crate) const ARGUMENT: &str = "--internal-convert";

/// The exit code of the first of [`refusals`].
const FIRST_REFUSAL_CODE: i32 = 64;
const FAILED_CODE: i32 = 1;

#[derive(Serialize, Deserialize)]
pub(crate) struct Request {
    pub format: Format,
    pub job: Job,
    pub priority: Priority,
    /// The process id of the parent.
    pub server: u32,
    pub memory_bytes: u64,
    pub ocr_languages: Option<String>,
    pub tools: Tools,
}

/// The causes of [`Refusal::Failed`] that a child can report. No text of the child reaches the server.
pub(crate) const CANNOT_START: &str = "a conversion program cannot start";
pub(crate) const NO_LANGUAGE: &str = "an OCR language is not installed";
pub(crate) const NO_SPACE: &str = "the scratch directory is full";

fn refusals() -> impl Iterator<Item = (i32, Refusal)> {
    let plain = [
        Refusal::Unsupported,
        Refusal::NoSandbox,
        Refusal::TooLarge,
        Refusal::TooSlow,
        Refusal::Protected,
        Refusal::Damaged,
        Refusal::OutdatedProgram(Program::Libheif),
        Refusal::NoAttachment,
    ];
    let failures = [CANNOT_START, NO_LANGUAGE, NO_SPACE].map(Refusal::failed);
    (FIRST_REFUSAL_CODE..)
        .zip(plain.into_iter().chain(Program::ALL.map(Refusal::MissingProgram)).chain(failures))
}

pub(crate) fn refusal_of_code(code: i32) -> Refusal {
    let known = refusals().find_map(|(known, refusal)| (known == code).then_some(refusal));
    known.unwrap_or_else(|| Refusal::Failed(format!("the converter exited with code {code}")))
}

/// If this process is a converter child, does the job and exits. Call it first in `main`.
pub fn run_child_if_asked() {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next().is_none_or(|argument| argument != ARGUMENT) {
        return;
    }
    let request =
        arguments.next().and_then(|json| serde_json::from_slice::<Request>(json.as_encoded_bytes()).ok());
    let Some(request) = request else { std::process::exit(FAILED_CODE) };
    let code = match std::panic::catch_unwind(|| answer(&request)).unwrap_or(Err(Refusal::Damaged)) {
        Ok(()) => 0,
        Err(refusal) => refusals().find(|(_, known)| *known == refusal).map_or(FAILED_CODE, |(code, _)| code),
    };
    std::process::exit(code)
}

fn answer(request: &Request) -> Result<(), Refusal> {
    sandbox::limit(request).map_err(Refusal::failed)?;
    let (mut bytes, has_scans) = render::run(request)?;
    bytes.push(u8::from(has_scans));
    let mut output = std::io::stdout().lock();
    output.write_all(&bytes).and_then(|()| output.flush()).map_err(Refusal::failed)
}
