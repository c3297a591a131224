//! Confines the child: resource limits, Landlock for files, and seccomp for everything else.
#![allow(unsafe_code, reason = "some system calls have no safe wrapper")]

mod filter;

use crate::{Priority, Refusal, child::Request, job::CPU_TIME};
use landlock::{
    ABI, Access as _, AccessFs, Ruleset, RulesetAttr, RulesetCreatedAttr, RulesetError, RulesetStatus,
    path_beneath_rules,
};
use rustix::process::{self, DumpableBehavior, Pid, Resource, Rlimit, Signal};
use std::{
    fs, io,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::Command,
};

/// Libraries, fonts and the programs' own configuration. `/etc`, `/usr/local`, `/var` and `/proc` are never readable as a whole.
const SYSTEM_PATHS: &[&str] = &[
    "/lib",
    "/lib64",
    "/usr/lib",
    "/usr/lib64",
    "/usr/share",
    "/usr/local/share/fonts",
    "/etc/ld.so.cache",
    "/etc/fonts",
    "/etc/libreoffice",
    "/etc/localtime",
    // Where memory cannot be both written and executed, LibreOffice looks up its user to find a directory for generated code.
    "/etc/passwd",
    "/var/cache/fontconfig",
    "/var/lib/libreoffice",
    "/var/spool/libreoffice",
    "/dev/urandom",
];

/// The size of each file that a program writes: more than the largest picture that is decoded.
const FILE_BYTES_MAX: u64 = 512 << 20;

/// Address space beyond the memory limit, for mapped libraries and fonts.
const MAPPED_BYTES_MAX: u64 = 2 << 30;
const OPEN_FILES_MAX: u64 = 1024;

/// The files that a confined process can open.
#[derive(Clone, Copy, Debug)]
pub enum Access<'a> {
    /// None. The process keeps its open descriptors, and cannot start threads or programs. This needs no Landlock.
    OpenFiles,
    /// It can read and execute the system's libraries and `installations`, and write only below `scratch`.
    Programs { scratch: &'a Path, installations: &'a [PathBuf] },
}

/// The parts of the sandbox that the system provides.
#[derive(Clone, Copy)]
pub(crate) enum Support {
    Full,
    SeccompOnly,
    None,
}

impl Support {
    pub fn probe() -> Self {
        const LANDLOCK_CREATE_RULESET_VERSION: libc::c_long = 1;
        let action = libc::SECCOMP_RET_ERRNO;
        // SAFETY: both calls are queries. The first only reads `action`, and the second takes no memory.
        let (seccomp, landlock) = unsafe {
            (
                libc::syscall(libc::SYS_seccomp, libc::SECCOMP_GET_ACTION_AVAIL, 0, &raw const action),
                libc::syscall(
                    libc::SYS_landlock_create_ruleset,
                    0_usize,
                    0_usize,
                    LANDLOCK_CREATE_RULESET_VERSION,
                ),
            )
        };
        match (seccomp == 0, landlock > 0) {
            (true, true) => Self::Full,
            (true, false) => Self::SeccompOnly,
            (false, _) => Self::None,
        }
    }

    pub fn problem(self) -> Option<&'static str> {
        match self {
            Self::Full => None,
            Self::SeccompOnly => Some(
                "Landlock is not available, so external programs are not run. Use Linux 5.13 or later with Landlock enabled, and allow the landlock system calls in the service or container.",
            ),
            Self::None => Some(
                "seccomp is not available, so only plain text is read and no thumbnails are made. Allow the seccomp system call in the service or container.",
            ),
        }
    }
}

/// Ties a new child to the server, closes inherited descriptors and sets the resource limits.
pub(crate) fn limit(request: &Request) -> io::Result<()> {
    die_with(request.server)?;
    let names = fs::read_dir("/proc/self/fd")?.flatten().map(|entry| entry.file_name());
    let descriptors: Vec<i32> = names.filter_map(|name| name.to_str()?.parse().ok()).collect();
    for descriptor in descriptors.into_iter().filter(|descriptor| *descriptor > libc::STDERR_FILENO) {
        // SAFETY: `main` has only just started, so no object owns a descriptor.
        unsafe { libc::close(descriptor) };
    }
    // Under memory pressure the kernel should kill the child, and not the server.
    let _optional = fs::write("/proc/self/oom_score_adj", "1000");
    let (seconds, memory) = (CPU_TIME.as_secs(), request.memory_bytes);
    let address_space = memory.saturating_add(MAPPED_BYTES_MAX);
    for (resource, soft, hard) in [
        // The soft limit sends SIGXCPU, which tells a slow file from a large one.
        (Resource::Cpu, seconds, seconds + 2),
        (Resource::Data, memory, memory),
        (Resource::As, address_space, address_space),
        (Resource::Fsize, FILE_BYTES_MAX, FILE_BYTES_MAX),
        (Resource::Nofile, OPEN_FILES_MAX, OPEN_FILES_MAX),
        // Unlike 0, a limit of 1 also stops core dumps that are piped to a collector.
        (Resource::Core, 1, 1),
    ] {
        let ceiling = process::getrlimit(resource).maximum.unwrap_or(u64::MAX);
        process::setrlimit(
            resource,
            Rlimit { current: Some(soft.min(ceiling)), maximum: Some(hard.min(ceiling)) },
        )?;
    }
    if request.priority == Priority::Background {
        const IOPRIO_WHO_PROCESS: libc::c_int = 1;
        const IOPRIO_IDLE: libc::c_int = 3 << 13;
        let _optional = process::setpriority_process(None, 19);
        // SAFETY: the call takes only integers.
        unsafe { libc::syscall(libc::SYS_ioprio_set, IOPRIO_WHO_PROCESS, 0, IOPRIO_IDLE) };
    }
    // The programs must not reach this process's descriptors through /proc.
    Ok(process::set_dumpable_behavior(DumpableBehavior::NotDumpable)?)
}

fn die_with(parent: u32) -> io::Result<()> {
    process::set_parent_process_death_signal(Some(Signal::KILL))?;
    if Pid::as_raw(process::getppid()).unsigned_abs() == parent {
        Ok(())
    } else {
        Err(io::ErrorKind::NotFound.into())
    }
}

/// Confines this process permanently. A later call can only restrict it further.
///
/// The system call filter covers all threads. Landlock covers the calling thread, and the threads and processes that it starts.
///
/// # Errors
/// [`Refusal::NoSandbox`] if the system lacks seccomp, or Landlock for [`Access::Programs`].
pub fn confine(access: Access<'_>) -> Result<(), Refusal> {
    let filters = match access {
        Access::OpenFiles => filter::for_open_files(),
        Access::Programs { scratch, installations } => {
            drop_capabilities().map_err(|_| Refusal::NoSandbox)?;
            if !restrict_files(scratch, installations)
                .is_ok_and(|status| status != RulesetStatus::NotEnforced)
            {
                return Err(Refusal::NoSandbox);
            }
            filter::for_programs()
        }
    };
    let filters = filters.map_err(|_| Refusal::NoSandbox)?;
    filters
        .iter()
        .try_for_each(|filter| seccompiler::apply_filter_all_threads(filter))
        .map_err(|_| Refusal::NoSandbox)
}

/// Makes a program die with this process and keeps it from starting others, so that the limits of one process bound it.
pub(crate) fn confine_program(command: &mut Command) -> Result<(), Refusal> {
    let (filter, parent) =
        (filter::for_single_process().map_err(|_| Refusal::NoSandbox)?, std::process::id());
    let prepare = move || {
        die_with(parent)?;
        seccompiler::apply_filter(&filter).map_err(|_| io::ErrorKind::PermissionDenied.into())
    };
    // SAFETY: `prepare` only makes system calls. It neither allocates nor takes a lock.
    unsafe { command.pre_exec(prepare) };
    Ok(())
}

fn restrict_files(scratch: &Path, installations: &[PathBuf]) -> Result<RulesetStatus, RulesetError> {
    use AccessFs::{MakeDir, MakeReg, ReadFile, Refer, RemoveDir, RemoveFile, Truncate, WriteFile};
    let read = AccessFs::from_read(ABI::V3);
    let write = WriteFile | Truncate | MakeReg | MakeDir | RemoveFile | RemoveDir | Refer;
    let paths = SYSTEM_PATHS.iter().map(Path::new).chain(installations.iter().map(PathBuf::as_path));
    // A directory above the scratch directory holds the server's data.
    let readable =
        paths.filter_map(|path| path.canonicalize().ok()).filter(|path| !scratch.starts_with(path));
    let status = Ruleset::default()
        .handle_access(AccessFs::from_all(ABI::V3))?
        .create()?
        .add_rules(path_beneath_rules(readable, read))?
        .add_rules(path_beneath_rules(["/dev/null"], ReadFile | WriteFile | Truncate))?
        .add_rules(path_beneath_rules([scratch], read | write))?
        .restrict_self()?;
    Ok(status.ruleset)
}

/// Drops root's capabilities except `CAP_DAC_OVERRIDE`, which root needs to reach a data directory of another owner.
/// Landlock applies regardless of it.
fn drop_capabilities() -> io::Result<()> {
    const VERSION_3: u32 = 0x2008_0522;
    const DAC_OVERRIDE: u32 = 1 << 1;
    // The version and a process id, then the effective, permitted and inheritable sets in two halves.
    let (mut header, mut sets) = ([VERSION_3, 0], [0_u32; 6]);
    // SAFETY: both arrays have the layout that version 3 reads and writes.
    if unsafe { libc::syscall(libc::SYS_capget, header.as_mut_ptr(), sets.as_mut_ptr()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    let kept = [sets[0] & DAC_OVERRIDE, sets[1] & DAC_OVERRIDE, 0, 0, 0, 0];
    // SAFETY: as above.
    if kept != sets && unsafe { libc::syscall(libc::SYS_capset, header.as_mut_ptr(), kept.as_ptr()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}
