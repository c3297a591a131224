//! Reads a body. An upload holds buffers only while its client keeps up. Otherwise its bytes gather in the
//! [spool](super::spool), and it takes buffers again when there are enough for a pack.

use super::{BoxError, spool::Spooled};
use crate::engine::{EngineError, MIB, Shared};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use holdfast_core::limits::PACK_BYTES;
use holdfast_gateway_common::SMALL_BODY;
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::{
    sync::SemaphorePermit,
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

/// The KiB of the spool that are set aside for a body, so that it is not refused halfway.
pub fn spool_kib(length: u64) -> u32 {
    if length <= SMALL_BODY as u64 { 0 } else { (length.min(PACK_BYTES as u64) >> 10) as u32 }
}

pub(super) struct Intake<'a> {
    shared: &'a Arc<Shared>,
    body: &'a mut (dyn Stream<Item = Result<Bytes, BoxError>> + Send + Unpin),
    /// Bytes that may still come.
    allowed: u64,
    credit: Duration,
    /// What was received and not taken yet. The spooled bytes are the older ones.
    spooled: Spooled,
    pieces: VecDeque<Bytes>,
    has_ended: bool,
    /// The client has sent so little that it can be asked to try again.
    is_new: bool,
    /// `None` for a small body, which stays in memory. The limit on connections bounds those.
    room: Option<SemaphorePermit<'a>>,
}

impl<'a> Intake<'a> {
    /// Admits a body of at most `limit` bytes, and reads until it is worth buffers.
    pub async fn start(
        shared: &'a Arc<Shared>,
        body: &'a mut (dyn Stream<Item = Result<Bytes, BoxError>> + Send + Unpin),
        length: Option<u64>,
        limit: u64,
    ) -> Result<Self, EngineError> {
        let room = match spool_kib(length.unwrap_or(limit)) {
            0 => None,
            kib => timeout(ROOM_PATIENCE, shared.spool_room.acquire_many(kib))
                .await
                .map_err(|_| EngineError::Busy)?
                .ok(),
        };
        let mut intake = Self {
            shared,
            body,
            allowed: limit,
            credit: CREDIT,
            spooled: Spooled::default(),
            pieces: VecDeque::new(),
            has_ended: false,
            is_new: true,
            room,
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

    /// Waits for buffers. Only a new upload gives up.
    pub async fn wait_for<T>(
        &mut self,
        room: impl Future<Output = Result<T, EngineError>>,
    ) -> Result<T, EngineError> {
        let patience = if std::mem::take(&mut self.is_new) { ROOM_PATIENCE } else { Duration::MAX };
        timeout(patience, room).await.map_err(|_| EngineError::Busy)?
    }

    /// Reads until so many bytes wait or the body ends. False if the client is too slow for that.
    pub async fn keeps_up(&mut self, bytes: usize) -> Result<bool, EngineError> {
        while !self.has_ended && self.pieces.iter().map(Bytes::len).sum::<usize>() < bytes {
            let (begun, allowed) = (Instant::now(), self.allowed);
            if self.pieces.len() >= PIECES_MAX || self.credit.is_zero() || !self.receive(self.credit).await? {
                return Ok(false);
            }
            let earned = Duration::from_secs_f64((allowed - self.allowed) as f64 / BYTES_PER_SECOND);
            self.credit = (self.credit + earned).saturating_sub(begun.elapsed()).min(CREDIT_MAX);
        }
        Ok(true)
    }

    /// Reads at any pace, until the body ends or there is enough for a pack. The upload has spooled `held` bytes itself.
    #[holdfast_boxed::boxed]
    pub async fn spool(&mut self, held: usize) -> Result<(), EngineError> {
        (self.is_new, self.credit) = (false, CREDIT);
        loop {
            while let Some(piece) = self.pieces.pop_front() {
                match self.room {
                    Some(_) => self.spooled.push(&self.shared.spool, &piece).await?,
                    None => self.spooled.keep(&piece),
                }
            }
            if self.has_ended || held + self.spooled.bytes() >= SPOOLED_BYTES {
                return Ok(());
            }
            self.receive_patiently().await?;
        }
    }

    /// The oldest bytes that were received.
    pub async fn take(&mut self) -> Result<Option<Bytes>, EngineError> {
        Ok(self.spooled.pop().await?.or_else(|| self.pieces.pop_front()))
    }

    /// Whether a piece or the end came in time.
    async fn receive(&mut self, patience: Duration) -> Result<bool, EngineError> {
        let Ok(next) = timeout(patience, self.body.next()).await else { return Ok(false) };
        match next.transpose().map_err(EngineError::Body)? {
            Some(piece) => {
                self.allowed = self.allowed.checked_sub(piece.len() as u64).ok_or(EngineError::TooLarge)?;
                self.pieces.push_back(piece);
            }
            None => self.has_ended = true,
        }
        Ok(true)
    }

    async fn receive_patiently(&mut self) -> Result<(), EngineError> {
        if self.receive(self.shared.config.client_timeout).await? {
            Ok(())
        } else {
            Err(EngineError::Stalled)
        }
    }
}
