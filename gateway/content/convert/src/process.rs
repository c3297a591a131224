//! Starts a child, limits its time and checks its answer.
//!
//! The server reads only the child's exit status and standard output, and never a file that the child could write.

use crate::{
    Job, Output, Refusal,
    budget::{Budget, CHECK_EVERY},
    child::{ARGUMENT, Request, refusal_of_code},
    scratch::JobDirectory,
};
use rustix::process::{Pid, Signal, WaitOptions, kill_process_group, waitpgid};
use std::{
    io::{self, Read},
    net::Shutdown,
    os::{
        fd::OwnedFd,
        unix::{
            net::UnixStream,
            process::{CommandExt, ExitStatusExt},
        },
    },
    path::Path,
    process::{Command, ExitStatus, Stdio},
    sync::Arc,
};

/// Landlock confines only threads that start later, so the allocator must start none. Retained mappings would count
/// against the memory limit.
const JEMALLOC_OPTIONS: &str = "background_thread:false,narenas:1,retain:false";

/// Ends the supervising thread's read on drop. That thread then kills the child.
struct Cancel(UnixStream);

impl Drop for Cancel {
    fn drop(&mut self) {
        let _already_closed = self.0.shutdown(Shutdown::Both);
    }
}

pub(crate) async fn run(
    request: Request,
    directory: JobDirectory,
    budget: Arc<Budget>,
) -> Result<Output, Refusal> {
    let (job, priority) = (request.job, request.priority);
    let (ours, theirs) = UnixStream::pair().map_err(Refusal::failed)?;
    let _cancel = Cancel(ours.try_clone().map_err(Refusal::failed)?);
    // The kernel kills the child when the thread that started it ends, so one thread starts it and waits for it.
    let supervisor =
        tokio::task::spawn_blocking(move || supervise(&request, directory.path(), &ours, theirs, &budget));
    let ended =
        tokio::time::timeout(job.wall_time(priority), supervisor).await.map_err(|_| Refusal::TooSlow)?;
    let (status, mut bytes) = ended.map_err(Refusal::failed)??;
    if bytes.len() > job.output_bytes_max() + 1 {
        return Err(Refusal::TooLarge);
    }
    match (status.code(), status.signal()) {
        (Some(0), _) => {
            let has_scans = bytes.pop().ok_or(Refusal::Damaged)? == 1;
            output(job, bytes, has_scans)
        }
        (Some(code), _) => Err(refusal_of_code(code)),
        (None, Some(libc::SIGXCPU)) => Err(Refusal::TooSlow),
        (None, Some(libc::SIGTERM | libc::SIGINT | libc::SIGHUP)) => {
            Err(Refusal::failed("the converter was stopped"))
        }
        // The child is safe Rust, so it crashes only when it runs out of memory or stack.
        (None, _) => Err(Refusal::TooLarge),
    }
}

fn supervise(
    request: &Request,
    directory: &Path,
    ours: &UnixStream,
    theirs: UnixStream,
    budget: &Budget,
) -> Result<(ExitStatus, Vec<u8>), Refusal> {
    ours.set_read_timeout(Some(CHECK_EVERY)).map_err(Refusal::failed)?;
    // This path names the running binary even after an upgrade has replaced its file.
    let mut child = Command::new("/proc/self/exe")
        .arg0("holdfast")
        .args([ARGUMENT, &serde_json::to_string(request).map_err(Refusal::failed)?])
        .env_clear()
        .envs([("MALLOC_CONF", JEMALLOC_OPTIONS), ("_RJEM_MALLOC_CONF", JEMALLOC_OPTIONS)])
        .current_dir(directory)
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(OwnedFd::from(theirs))
        .stderr(Stdio::null())
        .spawn()
        .map_err(Refusal::failed)?;
    let (group, mut bytes) = (Pid::from_child(&child), Vec::new());
    let mut answer = ours.take(request.job.output_bytes_max() as u64 + 2);
    let read = loop {
        match answer.read_to_end(&mut bytes) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            read => break read.map_err(Refusal::failed),
        }
        if let Err(refusal) = budget.check(group) {
            break Err(refusal);
        }
    };
    // The child is not reaped yet, so its id cannot name another group. A child that is exiting keeps its status.
    let _already_ended = kill_process_group(group, Signal::KILL);
    budget.release(group);
    let status = child.wait().map_err(Refusal::failed)?;
    // As the first process of a container, the server inherits the child's children.
    while waitpgid(group, WaitOptions::empty()).is_ok() {}
    read.map(|_| (status, bytes))
}

/// Checks that the bytes have the type that the job asked for.
pub(crate) fn output(job: Job, bytes: Vec<u8>, has_scans: bool) -> Result<Output, Refusal> {
    let media_type = match job {
        Job::Text | Job::Ocr if str::from_utf8(&bytes).is_ok() => "text/plain; charset=utf-8",
        Job::Thumbnail { .. } if bytes.starts_with(b"\x89PNG\r\n\x1a\n") => "image/png",
        Job::Thumbnail { .. } if bytes.starts_with(b"\xff\xd8\xff") => "image/jpeg",
        Job::Pdf if bytes.starts_with(b"%PDF-") => "application/pdf",
        Job::Data if bytes.starts_with(b"{") => "application/json",
        Job::Attachment { .. } => "application/octet-stream",
        Job::Text | Job::Ocr | Job::Thumbnail { .. } | Job::Pdf | Job::Data => return Err(Refusal::Damaged),
    };
    Ok(Output { bytes, media_type, has_scans: has_scans && job == Job::Text })
}
