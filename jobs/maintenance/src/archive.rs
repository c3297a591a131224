//! Archiving the metadata into the pool, as it is committed.
//!
//! Runs on every member and works on the leader. A leader's run has a stream of its own, so that two that believe they lead
//! never write under one name. The order is what makes it recoverable: a root that names the stream is on most devices before
//! anything is in the stream, and a whole state is in the archive before a root names it.

mod writer;

use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_core::ids::{DeviceId, Incarnation};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_pipeline::engine::{Engine, EngineError};
use holdfast_meta_raft_archive::{
    ArchiveKey, Contents, LoggedEntry, Origin, Piece, Root, RootVersion, StreamId,
};
use holdfast_meta_raft_machine::{
    ask::{ArchiveNow, AuthorityNow, KeyringNow, Topology, UsageOf},
    command::{Command, LogEntry, PoolChange},
    health::DamageCursor,
    history::is_change,
    records::{Archive, ArchivedState, Duty, Keyring, LogStream},
};
use holdfast_meta_raft_server::MetaHandle;
use holdfast_net_timers::Ticker;
use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};
use tokio::task::JoinHandle;
use writer::Writer;

/// How often the log is looked at: what was committed is in the archive so much later, and a pack's writing.
const PACE: Duration = Duration::from_millis(500);

/// The longest pause after failures.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Plain bytes of the log in one piece, roughly.
const PIECE_BYTES: usize = 1 << 20;

/// The log is archived though nothing in it is new but the archive's own, once there are so many entries of it.
const IDLE_ENTRIES: usize = 2000;

/// A whole state is archived again once so much of the log is behind it, at least, and as much as the state itself.
const STATE_AFTER_BYTES: u64 = 4 << 20;

/// Streams behind one state, of which each leader begins one. A larger state is written again less readily, up to the maximum.
const STREAMS_MIN: u64 = 16;
const STREAMS_MAX: u64 = 128;

/// Pieces of the log after which a whole state is archived again, unless it has half as many itself. A trickle of changes
/// makes so many in a day, and a recovery reads them all.
const LOG_PIECES_MAX: u64 = 200_000;

/// How often devices without the newest root are looked for, and changes of hosts.
const ROOT_PACE: Duration = Duration::from_secs(10);

/// How often the archive is checked for lost pieces.
const LOSS_PACE: Duration = Duration::from_secs(2);

/// Archives the metadata of the member in this process while it leads.
pub struct Archivist {
    meta: MetaHandle,
    engine: Engine,
    cluster: String,
    /// Of roots: a later run of the same term must not be taken for an earlier one.
    counter: AtomicU64,
}

/// A whole state that is being written.
struct StateOnItsWay {
    task: JoinHandle<Result<(ArchivedState, u64), EngineError>>,
    stream: StreamId,
    /// What is behind it in the log.
    behind: LogStream,
}

impl Drop for StateOnItsWay {
    /// What nobody will note need not be written.
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// One leader's archiving.
struct Run {
    term: u64,
    keyring: Keyring,
    key: ArchiveKey,
    stream: StreamId,
    /// The number of the next piece of the stream.
    piece: u64,
    archive: Archive,
    /// The archive has no gap. As long as it has one, nobody is told of it.
    whole: bool,
    state: Option<StateOnItsWay>,
    /// Bytes of the log since the last whole state, and bytes of that.
    logged: u64,
    state_bytes: u64,
    /// Pieces of the log since the last whole state.
    log_pieces: u64,
    root: Option<CurrentRoot>,
    /// When the archive was last checked for lost pieces, and where that search continues.
    checked: Option<Instant>,
    search: Option<DamageCursor>,
    writer: Writer,
}

/// The root that devices should have.
struct CurrentRoot {
    version: RootVersion,
    contents: Contents,
    bytes: Bytes,
    /// A disk that was replaced has none.
    on: BTreeSet<(DeviceId, Incarnation)>,
    /// Most devices have it.
    settled: bool,
    looked: Instant,
}

impl Archivist {
    /// An archivist of the cluster that calls itself `cluster`.
    pub fn new(meta: MetaHandle, engine: Engine, cluster: String) -> Self {
        let meta = meta.with_reserve();
        Self { meta, engine, cluster, counter: AtomicU64::new(0) }
    }

    /// Archives until the future is dropped.
    ///
    /// # Errors
    /// Where the metadata store is damaged or the member stops.
    #[boxed]
    pub async fn run(self) -> Result<(), EngineError> {
        let mut ticks = Ticker::new(PACE);
        let mut run: Option<Run> = None;
        let mut complained: Option<Instant> = None;
        let mut pause = Duration::ZERO;
        loop {
            ticks.tick().await;
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            let status = self.meta.status();
            let Some(keyring) = self.meta.glance(&KeyringNow {})? else { continue };
            if !status.leads {
                run = None;
                self.meta.archived_until(0);
                self.meta.archived(self.meta.glance(&ArchiveNow {})?.upto);
                continue;
            }
            // After a change of the first pool, a new archive begins in the new groups.
            let topology = self.meta.local_topology()?;
            if topology.pool.is_none() {
                continue;
            }
            self.engine.take_topology(&topology);
            let origin = Origin::of(&topology);
            let current = run.take().filter(|run| {
                run.term == status.term && run.keyring == keyring && run.writer.origin == origin
            });
            let result = match current {
                Some(mut current) => self.step(&mut current, &topology).await.map(|()| current),
                None => self.begin(status.term, keyring).await,
            };
            match result {
                Ok(current) => {
                    self.meta.archived(current.archive.upto);
                    run = Some(current);
                    (complained, pause) = (None, Duration::ZERO);
                }
                Err(EngineError::Kv(error)) => return Err(error.into()),
                Err(EngineError::Meta(error)) if !error.is_passing() => return Err(error.into()),
                // Another run begins where the archive ends, the later the longer this goes on.
                Err(error) => {
                    pause = (pause + PACE).min(PAUSE_MAX);
                    if complained.is_none_or(|at| at.elapsed() > Duration::from_secs(60)) {
                        tracing::warn!(%error, "cannot archive the metadata; will retry");
                        complained = Some(Instant::now());
                    }
                }
            }
        }
    }

    async fn begin(&self, term: u64, keyring: Keyring) -> Result<Run, EngineError> {
        let key = ArchiveKey::new(keyring.archive);
        let writer = Writer::new(self.meta.clone(), self.engine.clone(), key.clone()).await?;
        let mut archive = self.meta.ask(ArchiveNow {}).await?;
        let stream: StreamId = rand::random();
        // Another key's archive is of no use, and neither is one behind which the log is gone.
        let same_key = archive.state.is_some() && writer.has(&archive).await?;
        let whole = same_key && self.meta.entries(archive.upto, 0)?.is_some();
        if !whole {
            let upto = self.meta.status().applied;
            archive = Archive { state: None, logs: Vec::new(), upto };
        }
        // A stream that has nothing is not needed.
        archive.logs.retain(|log| log.index <= archive.upto);
        archive.logs.push(LogStream { stream, piece: 0, index: archive.upto + 1 });
        // The state that an earlier leader wrote stays until the log has outgrown it.
        let state_pieces = archive.state.map_or(0, |state| state.pieces);
        let pieces = self.meta.ask(UsageOf { bucket: writer.bucket }).await?.map_or(0, |usage| usage.objects);
        let run = Run {
            term,
            keyring,
            key,
            stream,
            piece: 0,
            archive,
            whole,
            state: None,
            logged: 0,
            state_bytes: state_pieces * writer::PAGE_BYTES as u64,
            log_pieces: pieces.saturating_sub(state_pieces),
            root: None,
            checked: None,
            search: None,
            writer,
        };
        if run.whole {
            run.writer.commit(vec![Command::NoteArchive { archive: run.archive.clone() }]).await?;
        }
        tracing::debug!(from = run.archive.upto + 1, whole, "archiving the metadata");
        Ok(run)
    }

    async fn step(&self, run: &mut Run, topology: &Topology) -> Result<(), EngineError> {
        self.finish_state(run).await?;
        self.check_for_loss(run).await?;
        if run.whole && !self.keep_root(run).await? {
            // What no root leads to is not archived.
            return Ok(());
        }
        let began = unix_ms();
        while self.archive_log(run).await? {}
        if self.is_key_replaced(run)? {
            return Ok(());
        }
        self.meta.archived_until(if run.whole { began } else { 0 });
        for (id, layout) in &topology.layouts {
            // A root leads to this archive, so recovery would find the pool's new groups.
            if run.whole && layout.awaits_archive && layout.changed_at <= run.archive.upto {
                let change = PoolChange::Archived { changed_at: layout.changed_at };
                run.writer.commit(vec![Command::ChangePool { id: *id, change }]).await?;
            }
        }
        let state_pieces = run.archive.state.map_or(0, |state| state.pieces);
        let due = run.logged > STATE_AFTER_BYTES.max(run.state_bytes)
            || run.log_pieces > LOG_PIECES_MAX.max(2 * state_pieces)
            || run.archive.logs.len() as u64 > state_pieces.clamp(STREAMS_MIN, STREAMS_MAX);
        if run.state.is_none() && (!run.whole || due) {
            let behind = LogStream { stream: run.stream, piece: run.piece, index: run.archive.upto + 1 };
            let (writer, stream) = (run.writer.clone(), rand::random());
            run.state =
                Some(StateOnItsWay { task: tokio::spawn(writer.write_state(stream)), stream, behind });
        }
        Ok(())
    }

    /// Gives up an archive that has lost a piece, so that a new one is written.
    async fn check_for_loss(&self, run: &mut Run) -> Result<(), EngineError> {
        if !run.whole || run.checked.is_some_and(|at| at.elapsed() < LOSS_PACE) {
            return Ok(());
        }
        if run.writer.has_lost_piece(&run.archive, &mut run.search).await? {
            tracing::warn!("part of the metadata archive is lost; writing a new archive");
            run.whole = false;
            self.meta.archived_until(0);
        }
        run.checked = Some(Instant::now());
        Ok(())
    }

    /// Call it between reading metadata and writing it: a replaced key must not reveal its successor.
    fn is_key_replaced(&self, run: &Run) -> Result<bool, EngineError> {
        Ok(self.meta.glance(&KeyringNow {})?.as_ref() != Some(&run.keyring))
    }

    /// Archives some of the log; whether there may be more.
    async fn archive_log(&self, run: &mut Run) -> Result<bool, EngineError> {
        let entries = self.meta.entries(run.archive.upto, PIECE_BYTES)?;
        let Some(entries) = entries else {
            return Err(EngineError::Archive(
                "metadata log entries were deleted before they were copied to the metadata archive",
            ));
        };
        let Some(last) = entries.last().map(|entry| entry.index) else { return Ok(false) };
        let bytes: usize = entries.iter().map(|entry| entry.data.len()).sum();
        let worth =
            |data: &[u8]| LogEntry::from_bytes(data).is_ok_and(|entry| is_change(&entry, run.writer.bucket));
        let full = bytes >= PIECE_BYTES || entries.len() >= IDLE_ENTRIES;
        if self.is_key_replaced(run)? || !full && !entries.iter().any(|entry| worth(&entry.data)) {
            return Ok(false);
        }
        let logged = |entry: holdfast_meta_raft_server::LoggedEntry| LoggedEntry {
            index: entry.index,
            term: entry.term,
            data: entry.data,
        };
        let piece = Piece::Log(entries.into_iter().map(logged).collect());
        let archive = Archive { upto: last, ..run.archive.clone() };
        let note = run.whole.then(|| Command::NoteArchive { archive: archive.clone() });
        run.writer.write(&run.stream, run.piece, piece, note).await?;
        run.piece += 1;
        run.log_pieces += 1;
        run.archive = archive;
        run.logged += bytes as u64;
        Ok(full)
    }

    /// Takes note of a whole state that has arrived.
    async fn finish_state(&self, run: &mut Run) -> Result<(), EngineError> {
        let Some(mut finished) = run.state.take_if(|state| state.task.is_finished()) else { return Ok(()) };
        let behind = finished.behind;
        let (state, bytes) = (&mut finished.task).await.map_err(|_| EngineError::ShuttingDown)??;
        // It was taken in this run: of the log, what is behind it is in this run's stream.
        run.archive = Archive { state: Some(state), logs: vec![behind], upto: run.archive.upto };
        (run.whole, run.logged, run.state_bytes, run.log_pieces) = (true, 0, bytes, run.piece - behind.piece);
        (run.checked, run.search) = (None, None);
        run.writer.commit(vec![Command::NoteArchive { archive: run.archive.clone() }]).await?;
        tracing::debug!(index = state.index, pieces = state.pieces, bytes, "metadata snapshot archived");
        Ok(())
    }

    /// Brings the newest root to the devices; whether most have it.
    async fn keep_root(&self, run: &mut Run) -> Result<bool, EngineError> {
        let authority = self.meta.glance(&AuthorityNow {})?;
        if self.is_key_replaced(run)? {
            return Ok(false);
        }
        if let Some(root) = &run.root
            && root.settled
            && root.contents.authority == authority
            && root.contents.archive.state == run.archive.state
            && root.contents.archive.logs == run.archive.logs
            && root.looked.elapsed() < ROOT_PACE
        {
            return Ok(true);
        }
        let topology = self.meta.local_topology()?;
        let (pool, origin) = (run.writer.pool.clone(), run.writer.origin);
        // Nobody waits for devices that are gone for good.
        let there = topology.devices.iter().filter(|(_, device)| device.duty != Duty::Removed);
        let devices = there.map(|(id, device)| (*id, device.host)).collect();
        let archive = Archive { upto: 0, ..run.archive.clone() };
        let hosts = topology.hosts.clone();
        let contents = Contents { authority, pool, hosts, devices, archive, origin };
        let changed = run.root.as_ref().is_none_or(|root| root.contents != contents);
        if changed {
            let counter = self.counter.fetch_add(1, Ordering::Relaxed) + 1;
            let wrapped = run.keyring.wrapped.clone();
            let version = (run.term, counter);
            let root = Root::seal(
                self.cluster.clone(),
                version,
                wrapped,
                &run.key,
                rand::random(),
                contents.clone(),
            );
            let (bytes, on) = (root.to_bytes().into(), BTreeSet::new());
            run.root =
                Some(CurrentRoot { version, contents, bytes, on, settled: false, looked: Instant::now() });
        }
        let Some(root) = run.root.as_mut() else { return Ok(false) };
        let wanted: BTreeSet<(DeviceId, Incarnation)> = topology
            .devices
            .iter()
            .filter(|(_, device)| !device.duty.is_gone())
            .map(|(id, device)| (*id, device.incarnation))
            .collect();
        root.on.retain(|known| wanted.contains(known));
        let lacking = wanted.iter().filter(|known| !root.on.contains(known)).filter_map(|known| {
            let device = self.engine.devices().get(known.0)?;
            let (bytes, version) = (root.bytes.clone(), root.version);
            Some(async move { (*known, device.write_root(self.meta.partition(), version, bytes).await) })
        });
        for (known, written) in futures::future::join_all(lacking).await {
            match written {
                Ok(()) => drop(root.on.insert(known)),
                Err(error) => {
                    tracing::debug!(device = %known.0, %error, "cannot write the metadata archive's root record to a device; will retry")
                }
            }
        }
        root.looked = Instant::now();
        let all = wanted.len();
        let settled = 2 * root.on.len() > all;
        tracing::debug!(on = root.on.len(), all, settled, "wrote the metadata archive's root record");
        if settled && !std::mem::replace(&mut root.settled, settled) {
            // Nothing leads to what was archived before.
            let writing = run.state.as_ref().map(|state| state.stream);
            run.writer.clean(&run.archive, writing).await?;
        }
        Ok(settled)
    }
}
