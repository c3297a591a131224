//! Runs an external program inside the sandbox.

use super::{INPUT, contains, open, read};
use crate::{
    Refusal,
    child::{CANNOT_START, NO_SPACE},
    program::{Tool, Tools},
    sandbox,
};
use std::{
    fs::File,
    io::Read,
    os::unix::process::ExitStatusExt,
    process::{Command, Stdio},
};

/// The file that receives a program's error messages, and the part of it that is searched for a cause.
const ERRORS: &str = "errors";
const ERRORS_BYTES_MAX: usize = 64 << 10;

/// With less free space than this, a failure says nothing about the file.
const FREE_BYTES_MIN: u64 = 16 << 20;

/// The dynamic loader's exit code and message for a missing library. LibreOffice uses the same code after a crash.
const LOADER_FAILED: (i32, &str) = (127, "error while loading shared libraries");

/// Each thread costs memory for its stack and its heap, and callers expect a job to use about one core.
const ENVIRONMENT: [(&str, &str); 6] = [
    ("LC_ALL", "C.UTF-8"),
    ("MALLOC_ARENA_MAX", "1"),
    ("OMP_THREAD_LIMIT", "1"),
    ("RAYON_NUM_THREADS", "1"),
    ("MAX_CONCURRENCY", "1"),
    ("SAL_DISABLE_OPENCL", "1"),
];

pub(super) struct Finished {
    /// `None` after a crash.
    pub code: Option<i32>,
    pub output: String,
    pub errors: Vec<u8>,
}

impl Finished {
    /// The standard output of a successful run.
    pub fn success(self) -> Result<String, Refusal> {
        let says = |part: &str| contains(&self.errors, part.as_bytes());
        match self.code {
            Some(0) => Ok(self.output),
            Some(code) if code == LOADER_FAILED.0 && says(LOADER_FAILED.1) => {
                Err(Refusal::failed(CANNOT_START))
            }
            // LibreOffice cannot set itself up, whatever the file.
            _ if says("deployment::DeploymentException") => Err(Refusal::failed(CANNOT_START)),
            _ if says("Incorrect password") => Err(Refusal::Protected),
            _ if ["bad_alloc", "Out of memory", "Cannot allocate memory", "memory allocation"]
                .into_iter()
                .any(says) =>
            {
                Err(Refusal::TooLarge)
            }
            _ => Err(Refusal::Damaged),
        }
    }
}

/// Runs a program with the user's file as its standard input. Output beyond `output_bytes_max` ends it, as a success.
pub(super) fn run(
    tools: &Tools,
    tool: Tool,
    arguments: &[&str],
    output_bytes_max: usize,
) -> Result<Finished, Refusal> {
    let scratch = std::env::current_dir().map_err(Refusal::failed)?;
    let mut command = Command::new(tools.path(tool).ok_or(Refusal::MissingProgram(tool.program()))?);
    command.args(arguments).env_clear().envs(ENVIRONMENT).env("HOME", &scratch).env("TMPDIR", &scratch);
    command
        .stdin(open(INPUT)?)
        .stdout(Stdio::piped())
        .stderr(File::create(ERRORS).map_err(|_| Refusal::failed(NO_SPACE))?);
    sandbox::confine_program(&mut command)?;
    let mut child = command.spawn().map_err(|_| Refusal::failed(CANNOT_START))?;
    let mut output = Vec::new();
    if let Some(pipe) = child.stdout.take() {
        pipe.take(output_bytes_max as u64).read_to_end(&mut output).map_err(Refusal::failed)?;
    }
    let status = child.wait().map_err(Refusal::failed)?;
    if rustix::fs::statvfs(".")
        .is_ok_and(|disk| disk.f_blocks > 0 && disk.f_bfree.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN)
    {
        return Err(Refusal::failed(NO_SPACE));
    }
    let code = match (status.code(), status.signal()) {
        _ if output.len() == output_bytes_max => Some(0),
        (_, Some(libc::SIGXCPU)) => return Err(Refusal::TooSlow),
        (_, Some(libc::SIGXFSZ | libc::SIGKILL)) => return Err(Refusal::TooLarge),
        (_, Some(libc::SIGTERM)) => return Err(Refusal::failed("a conversion program was stopped")),
        (code, _) => code,
    };
    Ok(Finished {
        code,
        output: String::from_utf8_lossy(&output).into_owned(),
        errors: read(open(ERRORS)?, ERRORS_BYTES_MAX)?,
    })
}

/// Enough for the progress messages and listings of any program.
pub(super) const MESSAGES_BYTES_MAX: usize = 4 << 20;

/// Runs a program that writes its result to a file.
pub(super) fn convert(tools: &Tools, tool: Tool, arguments: &[&str]) -> Result<(), Refusal> {
    run(tools, tool, arguments, MESSAGES_BYTES_MAX)?.success().map(drop)
}
