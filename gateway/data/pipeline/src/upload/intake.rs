//! Reads a body. An upload holds buffers only while its client keeps up. Otherwise its bytes gather in the
//! [spool](crate::spool), and it takes buffers again when there are enough for a pack.
//!
//! An upload that has memory outside both the budget and the spool is *pinned*: it keeps a slot to its end, which bounds that
//! memory. Waits are in the order of the caller's slot, the gateway's slot, and memory.

use super::{BoxError, stream::WINDOW};
use crate::{
    engine::{EngineError, MIB, Shared},
    spool::Spooled,
};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use holdfast_core::limits::PACK_BYTES;
use holdfast_gateway_common::{budget::Reservation, meter::Meter};
use std::{collections::VecDeque, future::poll_fn, sync::Arc, task::Poll, time::Duration};
use tokio::{
    sync::{OwnedSemaphorePermit, SemaphorePermit},
    time::{Instant, timeout},
};

/// Bytes that a client must send promptly before its upload takes buffers.
const PROBE_BYTES: usize = 128 << 10;

/// A client keeps up at this rate. It begins with some credit of waiting time, and can save up a little more.
const BYTES_PER_SECOND: f64 = MIB as f64;
const CREDIT: Duration = Duration::from_millis(250);
const CREDIT_MAX: Duration = Duration::from_secs(1);

/// Pieces that are kept as they came. Each can pin a network buffer, however small it is.
const PIECES_MAX: usize = 256;

/// Spooled bytes at which an upload goes on. With one more piece, they still fit into a pack.
const SPOOLED_BYTES: usize = PACK_BYTES - MIB / 2;

/// How long a new upload waits for room before its client is asked to try again.
const ROOM_PATIENCE: Duration = Duration::from_secs(30);

/// Bytes that a decoder may hold back without a slot. A signed chunk is passed on only when it is whole.
const UNDECODED_MAX: u64 = 512 << 10;

/// While the gateway has no free slot, a pinned upload must send at this rate, after some grace.
const PINNED_BYTES_PER_SECOND: u64 = 64 << 10;
const PINNED_GRACE: Duration = Duration::from_secs(10);

/// How often a silent client is checked before it times out.
const SILENCE_CHECKS: u32 = 12;

pub(super) struct Intake<'a> {
    shared: &'a Arc<Shared>,
    body: &'a mut (dyn Stream<Item = Result<Bytes, BoxError>> + Send + Unpin),
    meter: Meter,
    limit: u64,
    received: u64,
    /// The meter's count when the last piece came.
    decoded_to: Option<u64>,
    /// The time spent waiting for the client.
    waited: Duration,
    credit: Duration,
    /// Bytes that were received and not taken yet. The spooled ones are older.
    spooled: Spooled,
    pieces: VecDeque<Bytes>,
    has_ended: bool,
    /// The client has sent so little that it can be asked to try again.
    is_new: bool,
    is_pinned: bool,
    slot: Option<(Reservation, SemaphorePermit<'a>)>,
}

impl<'a> Intake<'a> {
    /// Admits a body of at most `limit` bytes, and reads until it is worth buffers.
    pub async fn start(
        shared: &'a Arc<Shared>,
        body: &'a mut (dyn Stream<Item = Result<Bytes, BoxError>> + Send + Unpin),
        limit: u64,
    ) -> Result<Self, EngineError> {
        let meter = Meter::current();
        let mut intake = Self {
            shared,
            body,
            limit,
            received: 0,
            decoded_to: meter.body_bytes(),
            waited: Duration::ZERO,
            credit: CREDIT,
            spooled: Spooled::default(),
            pieces: VecDeque::new(),
            has_ended: false,
            is_new: true,
            is_pinned: false,
            slot: None,
            meter,
        };
        intake.receive_patiently().await?;
        if !intake.keeps_up(PROBE_BYTES).await? {
            intake.spool(0).await?;
        }
        Ok(intake)
    }

    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Only a new upload gives up waiting for buffers.
    fn patience(&self) -> Duration {
        if self.is_new { ROOM_PATIENCE } else { Duration::MAX }
    }

    pub async fn wait_for_memory(&mut self, mib: u32) -> Result<OwnedSemaphorePermit, EngineError> {
        let memory = timeout(self.patience(), self.shared.room(mib)).await;
        self.is_new = false;
        memory.map_err(|_| EngineError::Busy)?
    }

    /// Waits for a slot and for memory.
    pub async fn wait_for_turn(&mut self, mib: u32) -> Result<OwnedSemaphorePermit, EngineError> {
        self.take_slot(self.patience()).await?;
        self.wait_for_memory(mib).await
    }

    pub fn others_wait(&self) -> bool {
        self.shared.is_short_of_room() || self.meter.upload_share().is_some_and(|share| share.is_used_up())
    }

    pub fn end_turn(&mut self, parked: &Spooled) {
        self.is_pinned |= parked.overflows();
        if !self.is_pinned {
            self.slot = None;
        }
    }

    #[holdfast_boxed::boxed]
    async fn take_slot(&mut self, patience: Duration) -> Result<(), EngineError> {
        if self.slot.is_some() {
            return Ok(());
        }
        let (shared, share) = (self.shared, self.meter.upload_share());
        let slot = async {
            let own = match share {
                Some(share) => share.reserve(1).await,
                None => Reservation::default(),
            };
            Some((own, shared.upload_slots.acquire().await.ok()?))
        };
        let Ok(slot) = timeout(patience, slot).await else {
            shared.metrics.throttled.with_label_values(&["uploads"]).inc();
            return Err(EngineError::Busy);
        };
        self.slot = Some(slot.ok_or(EngineError::ShuttingDown)?);
        Ok(())
    }

    /// Reads until so many bytes wait or the body ends. False if the client is too slow for that.
    pub async fn keeps_up(&mut self, bytes: usize) -> Result<bool, EngineError> {
        while !self.has_ended && self.pieces.iter().map(Bytes::len).sum::<usize>() < bytes {
            let (waited, received) = (self.waited, self.received);
            if self.pieces.len() >= PIECES_MAX || self.credit.is_zero() || !self.receive(self.credit).await? {
                return Ok(false);
            }
            let earned = Duration::from_secs_f64((self.received - received) as f64 / BYTES_PER_SECOND);
            self.credit = (self.credit + earned).saturating_sub(self.waited - waited).min(CREDIT_MAX);
        }
        Ok(true)
    }

    /// Reads at any pace, until the body ends or there is enough for a pack. The upload has spooled `held` bytes itself.
    #[holdfast_boxed::boxed]
    pub async fn spool(&mut self, held: usize) -> Result<(), EngineError> {
        (self.is_new, self.credit) = (false, CREDIT);
        loop {
            while let Some(piece) = self.pieces.pop_front() {
                self.spooled.push(&self.shared.spool, &piece).await?;
            }
            self.is_pinned |= self.spooled.overflows();
            let enough = if self.is_pinned { WINDOW } else { SPOOLED_BYTES };
            if self.has_ended || held + self.spooled.bytes() >= enough {
                return Ok(());
            }
            self.receive_patiently().await?;
        }
    }

    /// The oldest bytes that were received.
    pub async fn take(&mut self) -> Result<Option<Bytes>, EngineError> {
        Ok(self.spooled.pop().await?.or_else(|| self.pieces.pop_front()))
    }

    /// Whether a piece or the end came in time. It stops early if the upload becomes pinned.
    async fn receive(&mut self, patience: Duration) -> Result<bool, EngineError> {
        let next = poll_fn(|context| match self.body.poll_next_unpin(context) {
            Poll::Pending if !self.is_pinned && self.undecoded_bytes() > UNDECODED_MAX => {
                self.is_pinned = true;
                Poll::Ready(None)
            }
            Poll::Pending => Poll::Pending,
            Poll::Ready(next) => Poll::Ready(Some(next)),
        });
        let (begun, next) = (Instant::now(), timeout(patience, next).await);
        self.waited += begun.elapsed();
        let Ok(Some(next)) = next else { return Ok(false) };
        match next.transpose().map_err(EngineError::Body)? {
            Some(piece) => {
                (self.received, self.decoded_to) =
                    (self.received + piece.len() as u64, self.meter.body_bytes());
                self.pieces.push_back(piece);
            }
            None => self.has_ended = true,
        }
        if self.received > self.limit { Err(EngineError::TooLarge) } else { Ok(true) }
    }

    fn undecoded_bytes(&self) -> u64 {
        self.meter.body_bytes().zip(self.decoded_to).map_or(0, |(now, then)| now.saturating_sub(then))
    }

    async fn receive_patiently(&mut self) -> Result<(), EngineError> {
        let mut silent_checks = 0;
        while silent_checks < SILENCE_CHECKS && !self.blocks_others() {
            if self.is_pinned {
                self.take_slot(ROOM_PATIENCE).await?;
            }
            let before = self.meter.body_bytes();
            if self.receive(self.shared.config.client_timeout / SILENCE_CHECKS).await? {
                return Ok(());
            }
            silent_checks = if self.meter.body_bytes() == before { silent_checks + 1 } else { 0 };
        }
        Err(if silent_checks < SILENCE_CHECKS { EngineError::Busy } else { EngineError::Stalled })
    }

    fn blocks_others(&self) -> bool {
        self.slot.is_some()
            && self.shared.upload_slots.available_permits() == 0
            && self.waited >= PINNED_GRACE
            && self.received + self.undecoded_bytes() < self.waited.as_secs() * PINNED_BYTES_PER_SECOND
    }
}
