//! The seccomp filters. A system call that is not listed fails with `ENOSYS`, so that libraries fall back to older ones.

use libc::*;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};
use std::collections::BTreeMap;

type Rules = BTreeMap<c_long, Vec<SeccompRule>>;

/// Memory, time, and descriptors that are already open.
const COMPUTE: &[c_long] = &[
    SYS_read,
    SYS_readv,
    SYS_pread64,
    SYS_write,
    SYS_writev,
    SYS_lseek,
    SYS_close,
    SYS_fstat,
    SYS_newfstatat,
    SYS_statx,
    SYS_brk,
    SYS_mmap,
    SYS_munmap,
    SYS_mremap,
    SYS_mprotect,
    SYS_madvise,
    SYS_futex,
    SYS_getrandom,
    SYS_clock_gettime,
    SYS_clock_getres,
    SYS_clock_nanosleep,
    SYS_nanosleep,
    SYS_gettimeofday,
    SYS_sched_yield,
    SYS_sched_getaffinity,
    SYS_getcpu,
    SYS_getpid,
    SYS_gettid,
    SYS_rt_sigaction,
    SYS_rt_sigprocmask,
    SYS_rt_sigreturn,
    SYS_sigaltstack,
    SYS_restart_syscall,
    SYS_exit,
    SYS_exit_group,
];

/// Calls that Landlock checks, or that affect only the caller and its own children.
const PROGRAMS: &[c_long] = &[
    SYS_execve,
    SYS_wait4,
    SYS_waitid,
    SYS_set_tid_address,
    SYS_set_robust_list,
    SYS_rseq,
    SYS_seccomp,
    SYS_getppid,
    SYS_getuid,
    SYS_geteuid,
    SYS_getgid,
    SYS_getegid,
    SYS_getresuid,
    SYS_getresgid,
    SYS_getgroups,
    SYS_getrusage,
    SYS_times,
    SYS_uname,
    SYS_sysinfo,
    SYS_umask,
    SYS_getcwd,
    SYS_chdir,
    SYS_fchdir,
    SYS_getdents64,
    SYS_faccessat,
    SYS_faccessat2,
    SYS_readlinkat,
    SYS_statfs,
    SYS_fstatfs,
    SYS_mkdirat,
    SYS_unlinkat,
    SYS_renameat2,
    SYS_pwrite64,
    SYS_ftruncate,
    SYS_sendfile,
    SYS_copy_file_range,
    SYS_dup,
    SYS_dup3,
    SYS_pipe2,
    SYS_eventfd2,
    SYS_epoll_create1,
    SYS_epoll_ctl,
    SYS_epoll_pwait,
    SYS_ppoll,
    SYS_pselect6,
    SYS_recvfrom,
    SYS_shutdown,
    SYS_msync,
    SYS_sched_getparam,
    SYS_sched_getscheduler,
    SYS_sched_get_priority_min,
    SYS_sched_get_priority_max,
];

/// Calls that report success and do nothing. Landlock does not check changes of modes and times, and scratch files need no
/// sync. LibreOffice does not start unless it can listen on a socket in /tmp.
const IGNORED: &[c_long] = &[
    SYS_bind,
    SYS_listen,
    SYS_fchmod,
    SYS_fchmodat,
    SYS_fchown,
    SYS_fchownat,
    SYS_utimensat,
    SYS_fsync,
    SYS_fdatasync,
];

/// The older forms of the calls above.
#[cfg(target_arch = "x86_64")]
mod older {
    use libc::*;
    pub const PROGRAMS: &[c_long] = &[
        SYS_arch_prctl,
        SYS_access,
        SYS_stat,
        SYS_lstat,
        SYS_readlink,
        SYS_mkdir,
        SYS_rmdir,
        SYS_unlink,
        SYS_rename,
        SYS_renameat,
        SYS_dup2,
        SYS_pipe,
        SYS_poll,
        SYS_epoll_wait,
        SYS_select,
        SYS_time,
        SYS_getrlimit,
    ];
    pub const IGNORED: &[c_long] = &[SYS_chmod, SYS_chown, SYS_lchown, SYS_utime, SYS_utimes];
    /// Each with the position of its flags.
    pub const OPEN: &[(c_long, u8)] = &[(SYS_open, 1)];
}

#[cfg(not(target_arch = "x86_64"))]
mod older {
    use libc::c_long;
    /// `renameat`, which the libc crate does not name on every architecture.
    pub const PROGRAMS: &[c_long] = &[38];
    pub const IGNORED: &[c_long] = &[];
    pub const OPEN: &[(c_long, u8)] = &[];
}

/// The mask of a comparison of a whole argument.
const ALL: c_int = -1;

/// A rule that holds if each `(argument, mask, value)` matches.
fn rule(conditions: &[(u8, c_int, c_int)]) -> Result<SeccompRule, BackendError> {
    let wide = |value: c_int| u64::from(value.cast_unsigned());
    let conditions = conditions.iter().map(|&(argument, mask, value)| {
        SeccompCondition::new(
            argument,
            SeccompCmpArgLen::Dword,
            SeccompCmpOp::MaskedEq(wide(mask)),
            wide(value),
        )
    });
    SeccompRule::new(conditions.collect::<Result<_, _>>()?)
}

fn one_of(argument: u8, values: &[c_int]) -> Result<Vec<SeccompRule>, BackendError> {
    values.iter().map(|value| rule(&[(argument, ALL, *value)])).collect()
}

fn always(lists: &[&[c_long]]) -> Rules {
    lists.concat().into_iter().map(|call| (call, Vec::new())).collect()
}

fn compile(rules: Rules, listed: SeccompAction, others: SeccompAction) -> Result<BpfProgram, BackendError> {
    SeccompFilter::new(rules, others, listed, std::env::consts::ARCH.try_into()?)?.try_into()
}

fn allow_only(rules: Rules) -> Result<BpfProgram, BackendError> {
    compile(rules, SeccompAction::Allow, SeccompAction::Errno(ENOSYS.cast_unsigned()))
}

/// The commands that cannot signal or block another process.
fn fcntl_rules() -> Result<Vec<SeccompRule>, BackendError> {
    one_of(1, &[F_DUPFD, F_DUPFD_CLOEXEC, F_GETFD, F_SETFD, F_GETFL, F_SETFL, F_GETLK, F_SETLK, F_SETLKW])
}

pub(super) fn for_open_files() -> Result<Vec<BpfProgram>, BackendError> {
    let mut rules = always(&[COMPUTE]);
    rules.insert(SYS_fcntl, fcntl_rules()?);
    Ok(vec![allow_only(rules)?])
}

pub(super) fn for_programs() -> Result<Vec<BpfProgram>, BackendError> {
    let mut rules = always(&[COMPUTE, PROGRAMS, older::PROGRAMS, IGNORED, older::IGNORED]);
    for &(call, flags) in [(SYS_openat, 2)].iter().chain(older::OPEN) {
        // Before Linux 6.2, Landlock lets a file be truncated if it is not opened for writing.
        let modes = [(O_ACCMODE | O_TRUNC, O_RDONLY), (O_ACCMODE, O_WRONLY), (O_ACCMODE, O_RDWR)];
        rules.insert(
            call,
            modes.iter().map(|&(mask, mode)| rule(&[(flags, mask, mode)])).collect::<Result<_, _>>()?,
        );
    }
    // A stream socket reaches nothing without `connect`, whereas a datagram can be sent to any address.
    let unix = |kind| rule(&[(0, ALL, AF_UNIX), (1, !(SOCK_CLOEXEC | SOCK_NONBLOCK), kind)]);
    rules.insert(SYS_socket, vec![unix(SOCK_STREAM)?]);
    // The standard library learns of a failed `exec` through a pair of the second type.
    rules.insert(SYS_socketpair, vec![unix(SOCK_STREAM)?, unix(SOCK_SEQPACKET)?]);
    let namespaces = CLONE_NEWUSER
        | CLONE_NEWNS
        | CLONE_NEWPID
        | CLONE_NEWNET
        | CLONE_NEWIPC
        | CLONE_NEWUTS
        | CLONE_NEWCGROUP;
    rules.insert(SYS_clone, vec![rule(&[(0, namespaces | CLONE_PARENT, 0)])?]);
    rules.insert(SYS_fcntl, fcntl_rules()?);
    rules.insert(SYS_ioctl, one_of(1, &[FIONREAD as c_int, FIONBIO as c_int, FIOCLEX as c_int])?);
    rules.insert(SYS_prctl, one_of(0, &[PR_SET_NAME, PR_GET_NAME, PR_SET_PDEATHSIG, PR_SET_NO_NEW_PRIVS])?);
    rules.insert(SYS_prlimit64, one_of(0, &[0])?);
    // Other modes can reserve space beyond the limit on file size.
    rules.insert(SYS_fallocate, one_of(1, &[0])?);
    let ignored = compile(always(&[IGNORED, older::IGNORED]), SeccompAction::Errno(0), SeccompAction::Allow)?;
    Ok(vec![ignored, allow_only(rules)?])
}

/// An addition to [`for_programs`] that allows threads, but no new process and no change of the parent's death signal.
pub(super) fn for_single_process() -> Result<BpfProgram, BackendError> {
    let rules = Rules::from([
        (SYS_clone, vec![rule(&[(0, CLONE_THREAD, 0)])?]),
        (SYS_prctl, one_of(0, &[PR_SET_PDEATHSIG])?),
    ]);
    compile(rules, SeccompAction::Errno(EPERM.cast_unsigned()), SeccompAction::Allow)
}
