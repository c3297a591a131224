//! A host's part in keeping [one history](holdfast_core::history).
//!
//! Every host reports what its members and disks have seen, and checks that the serving metadata includes it (`check`). A
//! metadata member also asks the other hosts before it takes part in elections (`survey`).

mod advice;
mod check;
mod survey;

pub use survey::Survey;

use super::disk_map::dirs_of;
use crate::{monitor::Monitor, system::SystemError};
use bytes::Bytes;
use futures::future::join_all;
use holdfast_core::{
    buffer::BufferPool,
    codec,
    history::{Marks, MemberReport, Report},
    ids::HostId,
    roles::Role,
};
use holdfast_meta_raft_machine::ask::CompareMarks;
use holdfast_meta_raft_server::{MetaError, MetaService, START};
use holdfast_net::{Answer, NetError, Remote, Target, Tls};
use holdfast_proto::{CompareHistory, Done, Failure, HistoryConflict, call::Method, failure::Code, reply};
use holdfast_server_config::host::HostConfig;
use holdfast_storage_node_server::{Device, Superblock};
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::{task::spawn_blocking, time::timeout};

/// How long another host may take to report. A start waits for this long if a host drops all packets.
const REPORT_WAIT: Duration = Duration::from_secs(3);

/// How long the start waits for a disk's marks. A slower disk is compared when it is open.
const DISK_WAIT: Duration = Duration::from_secs(5);

/// How long after a comparison the host reports that it follows that metadata.
const FOLLOWS_FOR: Duration = Duration::from_secs(2);

pub struct History {
    host: HostId,
    cluster: String,
    config: Arc<HostConfig>,
    service: Option<MetaService>,
    monitor: Arc<Monitor>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    disks: BTreeMap<PathBuf, Marks>,
    /// The serving metadata lacks what this host has seen.
    halt: Option<HistoryConflict>,
    /// One of this host's members finds no leader that has all changes.
    lost: Option<HistoryConflict>,
    /// The epoch of the serving metadata at the last comparison that found no difference, and its time.
    agreed: Option<(u64, Instant)>,
}

/// Sends the marks of the caller's members to a host, and returns its report.
///
/// # Errors
/// If it does not answer, or runs an older release.
async fn ask(remote: &Remote, marks: &Marks) -> Result<Report, NetError> {
    let call =
        remote.call(Method::CompareHistory(CompareHistory {}), codec::encode(marks).into(), REPORT_WAIT);
    codec::decode("a host's history", &call.await?.1)
        .map_err(|_| NetError::Protocol(remote.address().to_owned()))
}

/// Asks whichever host with `role` is at `address`, and returns a connection to that host.
///
/// # Errors
/// As [`ask`], and if the host reports another ID than its certificate has.
pub async fn ask_at(
    tls: &Tls,
    role: Role,
    address: &str,
    marks: &Marks,
) -> Result<(Remote, Report), NetError> {
    let connect = |target| Remote::new(tls.clone(), target, address.to_owned(), BufferPool::new(0));
    let host = ask(&connect(Target::Any(role)), marks).await?.host;
    // Or a revoked host could speak for one that is not.
    let remote = connect(Target::Host(host));
    let report = ask(&remote, marks).await?;
    if report.host == host { Ok((remote, report)) } else { Err(NetError::Protocol(address.to_owned())) }
}

impl History {
    pub fn new(
        host: HostId,
        cluster: String,
        config: Arc<HostConfig>,
        service: Option<MetaService>,
        monitor: Arc<Monitor>,
    ) -> Self {
        Self { host, cluster, config, service, monitor, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the marks of the host's disks, which need not be open.
    ///
    /// # Errors
    /// If the host's list of directories cannot be read.
    pub async fn read_disks(&self) -> Result<(), SystemError> {
        let reads = dirs_of(&self.config)?.into_iter().map(|dir| {
            let cluster = self.cluster.clone();
            let read = move || {
                Superblock::read(&dir).ok()?.filter(|found| found.cluster == cluster)?;
                Some((Device::marks_in(&dir), dir))
            };
            timeout(DISK_WAIT, spawn_blocking(read))
        });
        let found = join_all(reads).await.into_iter().filter_map(|read| read.ok()?.ok()?);
        self.state().disks = found.map(|(marks, dir)| (dir, marks)).collect();
        Ok(())
    }

    /// Includes a disk that has appeared since the start in the next comparison.
    pub fn note_disk(&self, dir: PathBuf, marks: Marks) {
        self.state().disks.insert(dir, marks);
    }

    /// What this host has seen, and whether its members contain the marks of `caller`.
    fn report(&self, caller: &Marks) -> Result<Report, MetaError> {
        // The disks come first, so that they cannot seem to be ahead of a member that has just moved on.
        let (disks, is_halted, follows) = {
            let state = self.state();
            let follows = state.agreed.filter(|(_, at)| at.elapsed() < FOLLOWS_FOR).map(|(epoch, _)| epoch);
            (Marks::newest(state.disks.values()), state.halt.is_some(), follows)
        };
        let question = CompareMarks { marks: caller.partitions.clone().into_iter().collect() };
        let (mut epoch, mut members) = (0, BTreeMap::new());
        for member in self.service.iter().flat_map(|service| service.members().all()) {
            let (compared, status) = (member.glance(&question)?, member.status());
            let mark = compared.head.map(|head| head.mark);
            epoch = epoch.max(compared.head.map_or(0, |head| head.epoch));
            let report = MemberReport {
                mark,
                log_end: status.log_end.max(mark.unwrap_or_default().position),
                has_leader: status.leader.is_some(),
                contains_caller: compared.missing.is_empty(),
            };
            members.insert(member.partition(), report);
        }
        Ok(Report {
            host: self.host,
            name: self.config.name.clone(),
            start: *START,
            epoch,
            members,
            disks,
            is_halted,
            follows,
        })
    }

    /// The marks of this host's members.
    fn member_marks(&self) -> Result<Marks, MetaError> {
        let Report { epoch, members, .. } = self.report(&Marks::default())?;
        Ok(Marks {
            epoch,
            partitions: members.into_iter().filter_map(|(id, of)| Some((id, of.mark?))).collect(),
        })
    }

    /// Answers another host. Even a revoked one is told, so that an old member learns of a recovery.
    pub fn answer(&self, payload: &[u8]) -> Answer {
        let marks = codec::decode("a host's marks", payload);
        let marks = marks.map_err(|error| Failure::new(Code::BadRequest, error.to_string()))?;
        let report = self.report(&marks).map_err(|error| Failure::new(Code::Internal, error.to_string()))?;
        Ok((reply::Result::Done(Done {}), Bytes::from(codec::encode(&report))))
    }

    /// Changes the conflicts, and shows the result in the log, in heartbeats and in health calls.
    fn publish(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state();
        let shown = |state: &State| state.halt.clone().or_else(|| state.lost.clone());
        let before = shown(&state);
        change(&mut state);
        let now = shown(&state);
        if now == before {
            return;
        }
        if let Some(conflict) = &now {
            tracing::error!("{}", advice::in_full(conflict));
        }
        self.service.iter().for_each(|service| service.set_conflict(now.clone()));
        self.monitor.report_conflict(now);
    }

    /// Refuses to take the place of this host while it still runs at `remote`.
    ///
    /// # Errors
    /// If it does.
    pub async fn check_not_running_at(&self, remote: &Remote) -> Result<(), SystemError> {
        match ask(remote, &Marks::default()).await {
            Ok(report) => self.check_not_duplicate(&report, remote.address()),
            Err(_) => Ok(()),
        }
    }

    fn check_not_duplicate(&self, report: &Report, address: &str) -> Result<(), SystemError> {
        if report.host == self.host && report.start != *START {
            return Err(advice::refusal(&holdfast_server_health::history::duplicate(&report.name, address)));
        }
        Ok(())
    }
}
