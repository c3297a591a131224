//! Starts and stops a metadata host's members of partitions as the root's records say, and reports them in heartbeats.

use super::{Duties, Host};
use crate::system::{SystemError, io_at, panicked, refuse};
use futures::FutureExt;
use holdfast_core::ids::PartitionId;
use holdfast_kv::durable;
use holdfast_meta_raft_machine::{
    ask::{PartitionsNow, TimeNow},
    records::{Partition, PartitionPhase},
};
use holdfast_meta_raft_server::{
    DirectoryKeeper, GroupStatus, MemberId, MetaConfig, MetaHandle, MetaNode, MetaService, NetPeers,
    PartitionSteward, Steward, StewardConfig, found_partition, partition_dir,
};
use holdfast_net_timers::next_tick;
use holdfast_proto::PartitionMember;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};
use tokio::{task::JoinSet, time::timeout};

const PACE: Duration = Duration::from_millis(500);

/// The pause before a member that could not start is tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(15);

/// The period over which a member's load is measured, and after which its size is read again.
const MEASURED: Duration = Duration::from_secs(60);

/// How long the report waits for that size.
const SIZE_WAIT: Duration = Duration::from_secs(2);

/// Table files that each member keeps open. All members of a host share the process's limit.
const OPEN_FILES: i32 = 2048;

/// The partitions of which the host is enrolled as a member, and has no copy.
type Lost = Arc<Mutex<BTreeSet<PartitionId>>>;

struct Members {
    host: Host,
    root: MetaHandle,
    service: MetaService,
    peers: Arc<NetPeers>,
    /// Each with its steward.
    running: BTreeMap<PartitionId, (JoinSet<()>, MetaNode)>,
    failed_at: BTreeMap<PartitionId, Instant>,
    lost: Lost,
}

/// Starts the members that the host has a copy for, and then follows the root. It does nothing on other hosts.
pub(super) async fn start(host: &Host, duties: &mut Duties) {
    let (Some(root), Some(service), Some(peers)) =
        (host.watch.member.clone(), host.meta_service.clone(), host.peers.clone())
    else {
        return;
    };
    duties.spawn(
        DirectoryKeeper { root: root.clone(), beats: service.beats().clone(), remote: host.remote.clone() }
            .run()
            .map(Ok),
    );
    let (running, failed_at, lost) = Default::default();
    let mut members = Members { host: host.clone(), root, service, peers, running, failed_at, lost };
    for id in PartitionId::all().filter(|id| !id.is_root()) {
        if members.dir(id).exists() {
            let opened = members.open(id, false).await;
            members.note(id, opened);
        }
    }
    duties.spawn(report(host.clone(), members.lost.clone()).map(Ok));
    duties.spawn(members.follow());
}

impl Members {
    fn dir(&self, id: PartitionId) -> PathBuf {
        partition_dir(&self.host.config.data.join("meta"), id)
    }

    fn note(&mut self, id: PartitionId, result: Result<(), SystemError>) {
        if let Err(error) = result {
            tracing::error!(partition = %id, dir = %self.dir(id).display(), %error, "cannot run the member of a partition; will retry");
            self.failed_at.insert(id, Instant::now());
        }
    }

    async fn follow(mut self) -> Result<(), SystemError> {
        loop {
            next_tick(PACE).await;
            if self.root.glance(&PartitionsNow {})?.is_empty() {
                continue;
            }
            // Creating or deleting a copy is safe only on the current records.
            let Ok(records) = self.root.ask(PartitionsNow {}).await else { continue };
            for (id, record) in records.into_iter().filter(|(id, _)| !id.is_root()) {
                if self.failed_at.get(&id).is_none_or(|at| at.elapsed() > RETRY_PAUSE)
                    && self.root.glance(&PartitionsNow {})?.get(&id) == Some(&record)
                {
                    let result = self.follow_record(id, &record).await;
                    self.note(id, result);
                }
            }
        }
    }

    async fn follow_record(&mut self, id: PartitionId, record: &Partition) -> Result<(), SystemError> {
        let (dir, is_enrolled) = (self.dir(id), record.enrolled.contains(&self.host.id));
        let has_copy = dir.try_exists().map_err(io_at(&dir))?;
        // An empty member would vote as if it had never acknowledged anything. The leader first removes it.
        if is_enrolled && !has_copy {
            self.stop(id);
            if self.lost.lock().unwrap_or_else(PoisonError::into_inner).insert(id) {
                tracing::error!(partition = %id, dir = %dir.display(), "the copy of a partition is missing: the other members replace it if they have a quorum; otherwise see `holdfast recover --help`");
            }
            return Ok(());
        }
        self.lost.lock().unwrap_or_else(PoisonError::into_inner).remove(&id);
        let is_member = is_enrolled
            || (record.members.contains(&self.host.id) && record.phase != PartitionPhase::Planned);
        if is_member && !self.running.contains_key(&id) {
            self.open(id, !has_copy && record.phase == PartitionPhase::Founding).await?;
        } else if !is_member && has_copy {
            tracing::info!(partition = %id, "this host has left a partition: deleting its copy");
            self.stop(id);
            tokio::task::spawn_blocking(move || delete(&dir).map_err(io_at(&dir)))
                .await
                .map_err(panicked)??;
        }
        Ok(())
    }

    async fn open(&mut self, id: PartitionId, founds: bool) -> Result<(), SystemError> {
        let mut config = MetaConfig::new(self.dir(id), MemberId(self.host.id.0), false, rand::random());
        (config.log_bytes, config.tuning.open_files) = (self.host.budgets.metadata_log, OPEN_FILES);
        // A copy that is made later has no past, and gets the leader's.
        let seen = self.host.first_marks.partitions.get(&id).filter(|_| config.dir.exists());
        config.floor = seen.map(|mark| mark.position).unwrap_or_default();
        let (root, peers) = (self.root.clone(), Arc::new(self.peers.of_partition(id)));
        let start = move || {
            if founds {
                found(&config, id, &root)?;
            } else if config.dir.exists() && !config.dir.join("db").join("CURRENT").exists() {
                return refuse("its directory has no database: restore the mount, or remove the directory");
            }
            Ok::<_, SystemError>(MetaNode::start_partition(&config, peers, id, &root)?)
        };
        let node = tokio::task::spawn_blocking(start).await.map_err(panicked)??;
        let config = StewardConfig { out_after: self.host.config.out_after };
        let steward = Steward::new(node.handle(), self.service.beats().clone(), self.peers.clone(), config);
        let mut tasks = JoinSet::new();
        tasks.spawn(PartitionSteward::new(steward, self.host.remote.clone()).run());
        self.publish(id, Some(node.handle()));
        self.running.insert(id, (tasks, node));
        Ok(())
    }

    fn stop(&mut self, id: PartitionId) {
        self.publish(id, None);
        self.running.remove(&id);
    }

    fn publish(&self, id: PartitionId, member: Option<MetaHandle>) {
        self.service.members().set(id, member.clone());
        self.host.remote.local_members().set(id, member);
    }
}

/// An empty place beside a partition's directory. A rename from or to it makes a creation or a deletion atomic.
fn scratch(dir: &Path) -> io::Result<PathBuf> {
    let scratch = dir.with_extension("partial");
    if scratch.exists() {
        std::fs::remove_dir_all(&scratch)?;
    }
    Ok(scratch)
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::rename(from, to)?;
    durable::sync_dir(to.parent().unwrap_or(to))
}

fn found(config: &MetaConfig, id: PartitionId, root: &MetaHandle) -> Result<(), SystemError> {
    let dir = scratch(&config.dir).map_err(io_at(&config.dir))?;
    // A jump of the clocks that the root has not accepted is then a jump here too.
    let (version, now_ms) = (root.cluster_version(), root.glance(&TimeNow {})?.running_ms());
    found_partition(&MetaConfig { dir: dir.clone(), ..config.clone() }, id, version, now_ms)?;
    rename(&dir, &config.dir).map_err(io_at(&config.dir))
}

fn delete(dir: &Path) -> io::Result<()> {
    let scratch = scratch(dir)?;
    rename(dir, &scratch)?;
    std::fs::remove_dir_all(scratch)
}

/// A member's size and load when they were last measured.
struct Measured {
    at: Instant,
    busy: Duration,
    busy_percent: u32,
    bytes: u64,
}

async fn measure(member: Arc<MetaHandle>, before: Option<&Measured>) -> Measured {
    let busy = member.busy_time();
    let share =
        before.map_or(0.0, |before| busy.saturating_sub(before.busy).div_duration_f64(before.at.elapsed()));
    // A hung disk must not hold up the report that it hangs.
    let bytes = timeout(SIZE_WAIT, tokio::task::spawn_blocking(move || member.stored_bytes())).await;
    let bytes = bytes.ok().and_then(Result::ok).unwrap_or(before.map_or(0, |before| before.bytes));
    Measured { at: Instant::now(), busy, busy_percent: (share * 100.0) as u32, bytes }
}

async fn report(host: Host, lost: Lost) {
    let mut measured: BTreeMap<PartitionId, Measured> = BTreeMap::new();
    loop {
        let mut reports = Vec::new();
        for member in host.remote.local_members().all() {
            let (id, GroupStatus { leads, term, voters, progress, .. }) =
                (member.partition(), member.status());
            if measured.get(&id).is_none_or(|last| last.at.elapsed() >= MEASURED && !progress.is_hung()) {
                measured.insert(id, measure(member.clone(), measured.get(&id)).await);
            }
            let Measured { busy_percent, bytes, .. } = measured[&id];
            let archived_until_ms = if id.is_root() { 0 } else { member.known_archived_until() };
            reports.push(PartitionMember {
                partition: id.number(),
                lost: false,
                leads,
                term,
                voters,
                bytes,
                busy_percent,
                archived_until_ms,
                behind: progress.is_behind(),
                hung: progress.is_hung(),
                slow_disk: progress.has_slow_disk(),
            });
        }
        let missing = |id: &PartitionId| PartitionMember {
            partition: id.number(),
            lost: true,
            ..PartitionMember::default()
        };
        reports.extend(lost.lock().unwrap_or_else(PoisonError::into_inner).iter().map(missing));
        host.watch.monitor.report_partitions(&reports);
        next_tick(PACE).await;
    }
}
