//! The thread that computes the MD5 of all large bodies that are arriving, in the lanes of wide registers.
//!
//! A single body is digested as it arrives. With several bodies, the thread waits until all lanes have data or a
//! backlog is nearly full, because a round costs the same for one lane as for all. A body whose backlog is full waits.

use bytes::{Buf, Bytes};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, unbounded};
use holdfast_gateway_md5::{BLOCK, Kernel, LANES, Lane, Md5, advance};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// What one permit of a body's room stands for.
const ROOM_UNIT: usize = 64 << 10;

/// MiB of one body that may wait. Uploads produce data in bursts, which only overlap if several fit.
pub const BACKLOG_MIB: u32 = 4;
const ROOM: usize = ((BACKLOG_MIB as usize) << 20) / ROOM_UNIT;

/// With less room, a body is digested at once. No piece needs more, so an upload never blocks while the thread sleeps.
const URGENT_BELOW: usize = ROOM / 4;

/// How long bytes wait for other lanes to fill. Busy uploads take turns, so this must be longer than a turn of them all.
const FILL_TIMEOUT: Duration = Duration::from_millis(250);

/// The same once their body has ended. They are then digested while the body's last pack is written.
const ENDED_FILL_TIMEOUT: Duration = Duration::from_millis(20);

/// Blocks that lanes advance before new bodies are looked at.
const ROUND_BLOCKS: usize = 512;

enum Message {
    Bytes { stream: u64, bytes: Bytes, room: OwnedSemaphorePermit },
    Ended { stream: u64 },
    Pause { stream: u64 },
    Finish { stream: u64, answer: oneshot::Sender<[u8; 16]> },
    Forget { stream: u64 },
}

/// The way to the thread. Cheap to clone; the thread ends with the last clone. What is queued is bounded by each body's room.
#[derive(Clone)]
pub struct Md5Lanes {
    queue: Sender<Message>,
    next: Arc<AtomicU64>,
}

/// One body's digest.
pub struct Md5Stream {
    id: u64,
    queue: Sender<Message>,
    room: Arc<Semaphore>,
    finished: bool,
}

impl Md5Lanes {
    /// # Errors
    /// Where no thread can be had.
    pub fn start() -> std::io::Result<Self> {
        let (queue, messages) = unbounded();
        thread::Builder::new().name("md5".to_owned()).spawn(move || run(&messages))?;
        Ok(Self { queue, next: Arc::new(AtomicU64::new(0)) })
    }

    pub fn stream(&self) -> Md5Stream {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        Md5Stream { id, queue: self.queue.clone(), room: Arc::new(Semaphore::new(ROOM)), finished: false }
    }
}

impl Md5Stream {
    /// Hands bytes over; waits while too many wait already.
    pub async fn update(&mut self, mut rest: Bytes) {
        while !rest.is_empty() {
            let bytes = rest.split_to(rest.len().min(URGENT_BELOW * ROOM_UNIT));
            let units = bytes.len().div_ceil(ROOM_UNIT) as u32;
            // Neither the semaphore nor the thread ends before the stream.
            let Ok(room) = self.room.clone().acquire_many_owned(units).await else { return };
            let _thread_is_there = self.queue.send(Message::Bytes { stream: self.id, bytes, room });
        }
    }

    /// Says that the digest will soon be needed.
    pub fn body_ended(&self) {
        let _thread_is_there = self.queue.send(Message::Ended { stream: self.id });
    }

    /// Frees the backlog, and takes the body out of the rounds until its next bytes.
    pub fn pause(&self) {
        let _thread_is_there = self.queue.send(Message::Pause { stream: self.id });
    }

    /// The digest of all bytes; `None` where the process is ending.
    pub async fn finish(mut self) -> Option<[u8; 16]> {
        self.finished = true;
        let (answer, digest) = oneshot::channel();
        self.queue.send(Message::Finish { stream: self.id, answer }).ok()?;
        digest.await.ok()
    }
}

impl Drop for Md5Stream {
    fn drop(&mut self) {
        if !self.finished {
            let _thread_is_there = self.queue.send(Message::Forget { stream: self.id });
        }
    }
}

#[derive(Default)]
struct Stream {
    md5: Md5,
    /// Pieces with their share of the backlog, and the time at which they arrived.
    pending: VecDeque<(Bytes, (OwnedSemaphorePermit, Instant))>,
    has_ended: bool,
    answer: Option<oneshot::Sender<[u8; 16]>>,
}

impl Stream {
    /// When the oldest pending bytes are digested even alone.
    fn due(&self) -> Option<Instant> {
        let timeout = if self.has_ended { ENDED_FILL_TIMEOUT } else { FILL_TIMEOUT };
        self.pending.front().map(|(_, (_, arrived))| *arrived + timeout)
    }

    /// Whether the upload waits for the thread, or is about to.
    fn is_urgent(&self) -> bool {
        let nearly_full = |(_, (room, _)): &(_, (OwnedSemaphorePermit, _))| {
            room.semaphore().available_permits() < URGENT_BELOW
        };
        self.answer.is_some() || self.pending.front().is_some_and(nearly_full)
    }

    /// Brings whole blocks to the front of what is pending; how many there are.
    fn ready_blocks(&mut self) -> usize {
        while let Some((front, _)) = self.pending.front_mut() {
            let aligned = front.len() - self.md5.align(front).len();
            front.advance(aligned);
            if front.len() >= BLOCK {
                return front.len() / BLOCK;
            }
            self.md5.update(front);
            self.pending.pop_front();
        }
        0
    }
}

fn run(messages: &Receiver<Message>) {
    let kernel = Kernel::detect();
    let (mut streams, mut paused) = (BTreeMap::new(), BTreeMap::new());
    loop {
        messages.try_iter().for_each(|message| take(&mut streams, &mut paused, message));
        let due = streams.values().filter_map(Stream::due);
        let (ready, due) = (due.clone().count(), due.min());
        let starts = (ready > 0 && ready >= streams.len().min(LANES))
            || due.is_some_and(|due| due <= Instant::now())
            || streams.values().any(Stream::is_urgent);
        if !starts {
            let message = match due {
                Some(due) => messages.recv_deadline(due),
                None => messages.recv().map_err(RecvTimeoutError::from),
            };
            match message {
                Ok(message) => take(&mut streams, &mut paused, message),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            continue;
        }
        round(kernel, &mut streams);
        let done = |stream: &Stream| stream.pending.is_empty() && stream.answer.is_some();
        let finished: Vec<u64> =
            streams.iter().filter(|(_, stream)| done(stream)).map(|(id, _)| *id).collect();
        for id in finished {
            if let Some(Stream { md5, answer: Some(answer), .. }) = streams.remove(&id) {
                // Nobody may be waiting any more: the client went away.
                let _unheard = answer.send(md5.finish());
            }
        }
    }
}

fn take(streams: &mut BTreeMap<u64, Stream>, paused: &mut BTreeMap<u64, Md5>, message: Message) {
    let (Message::Bytes { stream: id, .. }
    | Message::Ended { stream: id }
    | Message::Pause { stream: id }
    | Message::Finish { stream: id, .. }
    | Message::Forget { stream: id }) = message;
    let resume = || Stream { md5: paused.remove(&id).unwrap_or_default(), ..Stream::default() };
    let stream = streams.entry(id).or_insert_with(resume);
    match message {
        Message::Bytes { bytes, room, .. } => stream.pending.push_back((bytes, (room, Instant::now()))),
        Message::Ended { .. } => stream.has_ended = true,
        Message::Finish { answer, .. } => stream.answer = Some(answer),
        Message::Pause { .. } => {
            stream.pending.iter().for_each(|(bytes, _)| stream.md5.update(bytes));
            paused.extend(streams.remove(&id).map(|stream| (id, stream.md5)));
        }
        Message::Forget { .. } => drop(streams.remove(&id)),
    }
}

/// Advances the streams that have whole blocks, as many together as there are lanes.
fn round(kernel: Kernel, streams: &mut BTreeMap<u64, Stream>) {
    let mut ready: Vec<(usize, &mut Stream)> = streams
        .values_mut()
        .filter_map(|stream| Some((stream.ready_blocks(), stream)).filter(|(blocks, _)| *blocks > 0))
        .collect();
    // With more bodies than lanes, those that are waited for go first.
    ready.sort_by_key(|(_, stream)| !stream.is_urgent());
    ready.truncate(LANES);
    let blocks = ready.iter().map(|(blocks, _)| *blocks).min().unwrap_or(0).min(ROUND_BLOCKS);
    let mut lanes: Vec<Lane<'_>> = ready
        .iter_mut()
        .filter_map(|(_, stream)| {
            let Stream { md5, pending, .. } = &mut **stream;
            let (front, _) = pending.front()?;
            Some(Lane { state: md5.lend(blocks), blocks: &front[..blocks * BLOCK] })
        })
        .collect();
    advance(kernel, &mut lanes);
    for (_, stream) in ready {
        if let Some((front, _)) = stream.pending.front_mut() {
            front.advance(blocks * BLOCK);
            if front.is_empty() {
                stream.pending.pop_front();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_wait_less_for_other_lanes_once_their_body_has_ended() {
        let mut streams = BTreeMap::new();
        let room = Arc::new(Semaphore::new(ROOM)).try_acquire_owned().expect("a permit");
        take(
            &mut streams,
            &mut BTreeMap::new(),
            Message::Bytes { stream: 1, bytes: Bytes::from_static(b"piece"), room },
        );
        let before = streams[&1].due().expect("pending bytes");
        take(&mut streams, &mut BTreeMap::new(), Message::Ended { stream: 1 });
        assert_eq!(streams[&1].due(), Some(before - (FILL_TIMEOUT - ENDED_FILL_TIMEOUT)));
    }

    #[tokio::test]
    async fn many_bodies_at_once_have_their_own_digests() {
        let lanes = Md5Lanes::start().expect("a thread");
        let body = |n: usize| -> Vec<u8> { (0..n * 70_001).map(|i| (i * 31 + n) as u8).collect() };
        let digests = futures::future::join_all((0..20).map(|n| {
            let mut stream = lanes.stream();
            async move {
                for piece in body(n).chunks(1 + n * 777) {
                    stream.update(Bytes::copy_from_slice(piece)).await;
                    if piece[0] % 5 == 0 {
                        stream.pause();
                    }
                }
                stream.finish().await
            }
        }))
        .await;
        // One that is given up takes nobody with it.
        lanes.stream().update(Bytes::from_static(b"abandoned")).await;
        for (n, digest) in digests.into_iter().enumerate() {
            let mut md5 = Md5::default();
            md5.update(&body(n));
            assert_eq!(digest, Some(md5.finish()), "body {n}");
        }
    }
}
