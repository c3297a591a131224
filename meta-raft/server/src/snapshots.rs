//! Snapshots of the metadata for members that are too far behind the log.
//!
//! Raft carries only where a snapshot is held; its records are fetched in pages, while the member goes on. A transfer
//! that breaks resumes where it was, also after a restart of the receiver.

use crate::{
    MetaError, Peers,
    store::{Gathering, State},
};
use holdfast_core::{
    codec,
    kv::{KvError, View},
};
use holdfast_kv::{Family, Snapshot};
use holdfast_meta_raft_machine::query;
use holdfast_meta_raft_pump::{MemberId, SnapshotSource, TakenSnapshot};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    ops::ControlFlow,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// Bytes of records in a page, roughly.
const PAGE: usize = 1 << 20;

/// A held snapshot that nobody asks for is let go.
const IDLE: Duration = Duration::from_secs(120);

/// The same for one that is partly fetched: its receiver may be rebooting.
const IDLE_UNFINISHED: Duration = Duration::from_secs(15 * 60);

/// A snapshot is given to others too while it is younger.
const FRESH: Duration = Duration::from_secs(30);

/// Above every key of the state.
pub const END: [u8; 64] = [0xff; 64];

self_cell::self_cell!(
    struct Held {
        owner: Family,
        #[covariant]
        dependent: Snapshot,
    }
);

struct Entry {
    held: Arc<Held>,
    index: u64,
    taken: Instant,
    used: Instant,
    /// The last page that was fetched of it was not its last.
    is_unfinished: bool,
    /// The key after which the last page began.
    last_asked: Option<Vec<u8>>,
}

impl Entry {
    fn is_needed(&self) -> bool {
        self.used.elapsed() < if self.is_unfinished { IDLE_UNFINISHED } else { IDLE }
    }
}

/// What raft carries instead of the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    pub member: u64,
    pub snapshot: u64,
}

impl Ticket {
    /// # Errors
    /// Where the bytes are no ticket.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, MetaError> {
        Ok(codec::decode("the description of a metadata snapshot sent by the leader", bytes)
            .map_err(KvError::from)?)
    }
}

/// Records behind one another, and whether there are more.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Page {
    pub records: Vec<(Vec<u8>, Vec<u8>)>,
    pub last: bool,
}

impl Page {
    /// # Errors
    /// Where the bytes are no page.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, MetaError> {
        Ok(codec::decode("a page of a snapshot", bytes).map_err(KvError::from)?)
    }
}

/// Fetches the rest of a snapshot, which must be of entry `index`.
///
/// # Errors
/// If a page cannot be fetched or stored. Another call with the same ticket resumes there.
pub async fn fetch(peers: &dyn Peers, mut gathering: Gathering, index: u64) -> Result<(), MetaError> {
    let Ticket { member, snapshot } = gathering.ticket;
    loop {
        let bytes = peers.page(MemberId(member), snapshot, gathering.after.clone()).await;
        let page = Page::from_bytes(&bytes.map_err(MetaError::Snapshot)?)?;
        let is_last = page.last || page.records.is_empty();
        gathering.add(page.records)?;
        if is_last {
            break;
        }
    }
    gathering.end()?;
    let found = query::header(&gathering.family)?.map(|header| header.applied_index);
    if found == Some(index) {
        return Ok(());
    }
    Err(MetaError::Snapshot(match found {
        Some(found) => format!("it ends at entry {found}, but entry {index} was expected"),
        None => "it has no header".to_owned(),
    }))
}

/// The snapshots that this member holds for others.
#[derive(Clone)]
pub struct Snapshots {
    member: MemberId,
    /// Where the numbers of this life's snapshots begin: none is ever used for another.
    first: u64,
    state: State,
    held: Arc<Mutex<BTreeMap<u64, Entry>>>,
    made: Arc<AtomicU64>,
}

impl Snapshots {
    pub fn new(member: MemberId, boot: [u8; 16], state: State) -> Self {
        let [a, b, c, d, ..] = boot;
        let first = u64::from(u32::from_be_bytes([a, b, c, d])) << 32;
        Self { member, first, state, held: Arc::default(), made: Arc::default() }
    }

    /// The oldest entry that somebody who fetches a snapshot will need from the log.
    pub fn needed(&self) -> Option<u64> {
        let mut all = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, entry| entry.is_needed());
        all.values().map(|entry| entry.index).min()
    }

    /// Lets go of all snapshots, and so of the log behind them.
    pub fn release_all(&self) {
        self.held.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    /// Records of a held snapshot behind `after`; `None` where it is not held any more.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub fn page(&self, snapshot: u64, after: &[u8]) -> Result<Option<Vec<u8>>, MetaError> {
        let held = {
            let mut all = self.held.lock().unwrap_or_else(PoisonError::into_inner);
            let Some(entry) = all.get_mut(&snapshot) else { return Ok(None) };
            // A receiver that gets nowhere does not keep it.
            if entry.last_asked.replace(after.to_vec()).as_deref() != Some(after) {
                entry.used = Instant::now();
            }
            entry.held.clone()
        };
        let start = if after.is_empty() { Vec::new() } else { [after, &[0]].concat() };
        let (mut page, mut bytes) = (Page { records: Vec::new(), last: true }, 0);
        held.borrow_dependent().scan(&start, &END, &mut |key, value| {
            if bytes > PAGE {
                page.last = false;
                return ControlFlow::Break(());
            }
            bytes += key.len() + value.len();
            page.records.push((key.to_vec(), value.to_vec()));
            ControlFlow::Continue(())
        })?;
        if let Some(entry) = self.held.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&snapshot) {
            entry.is_unfinished = !page.last;
        }
        Ok(Some(codec::encode(&page)))
    }
}

impl SnapshotSource for Snapshots {
    fn take(&self, from: u64) -> Option<TakenSnapshot> {
        let mut all = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, entry| entry.is_needed());
        let ticket = |snapshot| codec::encode(&Ticket { member: self.member.0, snapshot });
        let usable = || all.iter().rev().filter(|(_, entry)| entry.index >= from);
        let unfinished = usable().find(|(_, entry)| entry.is_unfinished);
        if let Some((id, entry)) =
            unfinished.or_else(|| usable().find(|(_, entry)| entry.taken.elapsed() < FRESH))
        {
            return Some(TakenSnapshot { index: entry.index, data: ticket(*id) });
        }
        let family = self.state.read().unwrap_or_else(PoisonError::into_inner).clone();
        let held = Held::new(family, Family::uncached_snapshot);
        let index = query::header(held.borrow_dependent()).ok()??.applied_index;
        let id = self.first + self.made.fetch_add(1, Ordering::Relaxed);
        let now = Instant::now();
        all.insert(
            id,
            Entry {
                held: Arc::new(held),
                index,
                taken: now,
                used: now,
                is_unfinished: false,
                last_asked: None,
            },
        );
        tracing::info!(index, "created a metadata snapshot for a member that is behind");
        Some(TakenSnapshot { index, data: ticket(id) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MetaConfig, store::MetaStore};
    use futures::future::BoxFuture;
    use holdfast_core::kv::{Batch, Durability, Store, scan_prefix};
    use holdfast_meta_raft_machine::apply;

    /// Serves pages, and fails the third.
    struct Flaky {
        source: Snapshots,
        calls: AtomicU64,
    }

    impl Peers for Flaky {
        fn tell(&self, _: MemberId, _: Vec<u8>) {}

        fn page(
            &self,
            _: MemberId,
            snapshot: u64,
            after: Vec<u8>,
        ) -> BoxFuture<'static, Result<Vec<u8>, String>> {
            let page = (self.calls.fetch_add(1, Ordering::Relaxed) != 2)
                .then(|| self.source.page(snapshot, &after).expect("a read").expect("it is held"));
            Box::pin(std::future::ready(page.ok_or_else(|| "the connection broke".to_owned())))
        }
    }

    #[tokio::test]
    async fn a_broken_transfer_resumes_after_a_restart() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let tuning = MetaConfig::new(dir.path().to_owned(), MemberId(1), true, [1; 16]).tuning;
        let open = |name| MetaStore::open(&dir.path().join(name), &tuning).expect("a store");
        let leader = open("leader");
        let state = leader.state.read().expect("nobody panicked").clone();
        let mut records = Batch::default();
        (0..4).for_each(|number| records.put(vec![b'k', number], vec![number; PAGE + 1]));
        for batch in [apply(&state, 7, None).expect("an entry").batch, records] {
            state.write(&batch, Durability::Buffered).expect("a write");
        }
        let peers =
            Flaky { source: Snapshots::new(MemberId(1), [1; 16], leader.state.clone()), calls: 0.into() };
        let offer = || Ticket::from_bytes(&peers.source.take(1).expect("a snapshot").data).expect("a ticket");
        let begin = |ticket| open("follower").begin_gathering(ticket).expect("a family");

        let ticket = offer();
        assert!(fetch(&peers, begin(ticket), 7).await.is_err());
        peers
            .source
            .held
            .lock()
            .expect("nobody panicked")
            .values_mut()
            .for_each(|entry| entry.taken -= FRESH);
        assert_eq!(offer(), ticket, "an unfinished snapshot is offered again, however old it is");
        let gathering = begin(ticket);
        let family = gathering.family.clone();
        fetch(&peers, gathering, 7).await.expect("the rest arrives");
        assert_eq!(peers.calls.load(Ordering::Relaxed), 5, "no page is fetched twice");
        assert!(scan_prefix(&family, b"k", 9) == scan_prefix(&state, b"k", 9));
        drop(family);
        assert!(!begin(offer()).is_resumed());
    }
}
