//! Passes a download's bytes on at its client's pace.
//!
//! While others wait for memory, a slow download is *parked*: it drops the runs that it has read ahead, and moves the rest of
//! the current one to the [spool](crate::spool). Bytes that find no room there are read again later.

use super::{ReadStream, RunMemory, Runs, Source};
use crate::{engine::EngineError, spool::Spooled};
use bytes::Bytes;
use futures::{StreamExt, stream};
use holdfast_boxed::boxed;
use holdfast_gateway_common::SMALL_BODY;
use std::{
    collections::VecDeque,
    ops::Range,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};
use tokio::sync::{Mutex, OwnedSemaphorePermit};

/// A client is slow if it needs longer for a run.
const SLOW_AFTER: Duration = Duration::from_millis(500);

/// A slow client gets small pieces, because its connection queues up to 16 of them.
const SLOW_PIECE_BYTES: usize = 16 << 10;

pub(super) struct Relay {
    source: Source,
    /// The bytes that were not passed on yet. The first of them are in `held` or in `spooled`.
    left: Range<u64>,
    held: Option<Held>,
    spooled: Spooled,
    runs: Option<Runs>,
    reads_ahead: bool,
    /// When the current run was read, and whether the client was slow with the one before.
    read_at: Option<Instant>,
    was_slow: bool,
    is_watched: bool,
}

/// The rest of the current run.
struct Held {
    pieces: VecDeque<Bytes>,
    _memory: RunMemory,
    /// Without a loan, the pieces are copied.
    loan: Option<Arc<OwnedSemaphorePermit>>,
}

/// A piece keeps its whole buffer in memory until it is sent, and parking cannot take it back. The loan bounds such buffers.
struct Lent {
    piece: Bytes,
    _loan: Arc<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Lent {
    fn as_ref(&self) -> &[u8] {
        &self.piece
    }
}

impl Held {
    fn take(&mut self, copy_bytes: usize) -> Option<Bytes> {
        let mut piece = self.pieces.pop_front()?;
        if let Some(loan) = &self.loan {
            return Some(Bytes::from_owner(Lent { piece, _loan: loan.clone() }));
        }
        if piece.len() > copy_bytes {
            self.pieces.push_front(piece.split_off(copy_bytes));
        }
        Some(Bytes::copy_from_slice(&piece))
    }
}

impl Relay {
    /// Reads the first piece, and returns the stream of all.
    #[boxed(Sync)]
    pub async fn start(source: Source, range: Range<u64>) -> Result<ReadStream<Bytes>, EngineError> {
        let relay = Arc::new(Mutex::new(Self {
            reads_ahead: !source.others_wait(),
            source,
            left: range,
            held: None,
            spooled: Spooled::default(),
            runs: None,
            read_at: None,
            was_slow: false,
            is_watched: false,
        }));
        let first = next_watched(&relay).await?;
        let rest = stream::try_unfold(relay, |relay| async {
            Ok(next_watched(&relay).await?.map(|piece| (piece, relay)))
        });
        Ok(Box::pin(stream::iter(first.map(Ok)).chain(rest)) as ReadStream<Bytes>)
    }

    async fn next(&mut self) -> Result<Option<Bytes>, EngineError> {
        while !self.left.is_empty() {
            let piece = match &mut self.held {
                Some(held) => held.take(if self.was_slow { SLOW_PIECE_BYTES } else { SMALL_BODY }),
                None => self.spooled.pop_about(SLOW_PIECE_BYTES).await.unwrap_or_else(|error| {
                    tracing::warn!(%error, "reading a download from the disks again");
                    self.discard();
                    None
                }),
            };
            self.held.take_if(|held| held.pieces.is_empty());
            match piece {
                Some(piece) => {
                    self.left.start += piece.len() as u64;
                    return Ok(Some(piece));
                }
                None => self.read_run().await?,
            }
        }
        Ok(None)
    }

    async fn read_run(&mut self) -> Result<(), EngineError> {
        self.was_slow = self.is_slow();
        if self.read_at.is_some() && !self.was_slow && !self.reads_ahead && !self.source.others_wait() {
            (self.runs, self.reads_ahead) = (None, true);
        }
        let runs = self.runs.get_or_insert_with(|| self.source.open(&self.left, self.reads_ahead));
        let (pieces, memory) = runs.next().await.ok_or(EngineError::Gone)??;
        let lends = !self.was_slow && self.left.end - self.left.start > SMALL_BODY as u64;
        let lender = lends.then(|| self.source.shared.lent_memory.clone());
        let loan =
            lender.and_then(|lender| lender.try_acquire_many_owned(memory.1.num_permits() as u32).ok());
        self.held = Some(Held { pieces: pieces.into(), _memory: memory, loan: loan.map(Arc::new) });
        self.read_at = Some(Instant::now());
        Ok(())
    }

    fn is_slow(&self) -> bool {
        self.read_at.is_some_and(|at| at.elapsed() >= SLOW_AFTER)
    }

    fn holds_memory(&self) -> bool {
        !self.left.is_empty() && (self.held.is_some() || self.reads_ahead)
    }

    async fn park(&mut self) {
        if std::mem::take(&mut self.reads_ahead) {
            self.runs = None;
        }
        let Some(held) = self.held.take() else { return };
        let spool = self.source.shared.spool.for_downloads();
        for piece in &held.pieces {
            if self.spooled.push(&spool, piece).await.is_err() || self.spooled.overflows() {
                return self.discard();
            }
        }
    }

    /// Drops all that was read. The next read starts at the first byte that the client lacks.
    fn discard(&mut self) {
        (self.runs, self.spooled) = (None, Spooled::default());
    }
}

/// The next piece. The client may never ask for another, so a task watches any memory that stays.
async fn next_watched(shared: &Arc<Mutex<Relay>>) -> Result<Option<Bytes>, EngineError> {
    let mut relay = shared.lock().await;
    let piece = relay.next().await?;
    if relay.holds_memory() && !relay.is_watched {
        relay.is_watched = true;
        tokio::spawn(watch(Arc::downgrade(shared)));
    }
    Ok(piece)
}

async fn watch(shared: Weak<Mutex<Relay>>) {
    loop {
        tokio::time::sleep(SLOW_AFTER / 2).await;
        let Some(shared) = shared.upgrade() else { return };
        // A locked download waits for the server, not for its client.
        let Ok(mut relay) = shared.try_lock() else { continue };
        if relay.is_slow() && relay.source.others_wait() {
            relay.park().await;
        }
        if !relay.holds_memory() {
            relay.is_watched = false;
            return;
        }
    }
}
