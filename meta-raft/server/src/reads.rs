//! Linearizable reads: a member may answer once it has applied what was committed when it was asked.
//!
//! Waiting readers share one `ReadIndex` request. The next request is sent when the previous one is answered or overdue,
//! or when it takes long enough to be on its way to another site.
//! An overdue request may be lost or only slow, so it is kept. An answer serves the readers that arrived before its
//! request was sent, and no others.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};
use tokio::sync::oneshot;

/// Another request is sent when the newest one has had no answer for this long.
const ASK_AGAIN: Duration = Duration::from_millis(200);

/// New readers wait this long for the answer to an earlier request, while fewer than [`OVERLAPPING_MAX`] are unanswered.
const OVERLAP_AFTER: Duration = Duration::from_millis(5);
const OVERLAPPING_MAX: usize = 16;

/// The most unanswered requests that are kept. This allows a round trip of more than 12 s.
const REQUESTS_MAX: usize = OVERLAPPING_MAX + 64;

/// Tells a reader that the state is new enough.
pub type Reader = oneshot::Sender<()>;

/// A `ReadIndex` request that has no answer yet.
struct Request {
    context: Vec<u8>,
    /// These arrived before the request was sent.
    readers: Vec<Reader>,
    sent: Instant,
}

#[derive(Default)]
pub struct Reads {
    /// Not asked for yet.
    waiting: Vec<Reader>,
    /// Oldest first.
    asked: VecDeque<Request>,
    /// Answered: they wait until the entry is applied.
    behind: Vec<(u64, Vec<Reader>)>,
    questions: u64,
}

impl Reads {
    pub fn add(&mut self, reader: Reader) {
        self.waiting.push(reader);
    }

    /// Answers everybody: the state here is the newest there can be.
    pub fn release_all(&mut self) {
        self.waiting.drain(..).for_each(release);
        self.asked.drain(..).flat_map(|request| request.readers).for_each(release);
        self.behind.drain(..).flat_map(|(_, readers)| readers).for_each(release);
    }

    /// The next question for the group, named `boot` and a number that is never used twice.
    pub fn poll_question(&mut self, boot: &[u8], now: Instant) -> Option<Vec<u8>> {
        let overlaps = !self.waiting.is_empty() && self.asked.len() < OVERLAPPING_MAX;
        let pause = if overlaps { OVERLAP_AFTER } else { ASK_AGAIN };
        if self.asked.back().is_some_and(|newest| now.duration_since(newest.sent) < pause) {
            return None;
        }
        for request in &mut self.asked {
            request.readers.retain(|reader| !reader.is_closed());
        }
        self.drop_unneeded_requests();
        if self.waiting.is_empty() && self.asked.is_empty() {
            return None;
        }
        if self.asked.len() >= REQUESTS_MAX
            && let Some(mut oldest) = self.asked.pop_front()
            && let Some(next) = self.asked.front_mut()
        {
            next.readers.append(&mut oldest.readers);
        }
        self.questions += 1;
        let context = [boot, &self.questions.to_be_bytes()].concat();
        let readers = std::mem::take(&mut self.waiting);
        self.asked.push_back(Request { context: context.clone(), readers, sent: now });
        Some(context)
    }

    /// Takes the group's answer. The readers of this request and of all earlier ones may read when `index` is applied.
    pub fn answered(&mut self, context: &[u8], index: u64) {
        if let Some(position) = self.asked.iter().position(|request| request.context == context) {
            let readers = self.asked.drain(..=position).flat_map(|request| request.readers).collect();
            self.behind.push((index, readers));
            self.drop_unneeded_requests();
        }
    }

    /// Drops the requests whose answer would serve no reader.
    fn drop_unneeded_requests(&mut self) {
        while self.asked.front().is_some_and(|oldest| oldest.readers.is_empty()) {
            self.asked.pop_front();
        }
    }

    /// Everything up to `index` is in the state.
    pub fn applied(&mut self, index: u64) {
        for (_, readers) in self.behind.extract_if(.., |(wanted, _)| *wanted <= index) {
            readers.into_iter().for_each(release);
        }
    }
}

fn release(reader: Reader) {
    // Who asked may have gone.
    let _gone = reader.send(());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readers_wait_for_the_answer_and_for_the_state() {
        let (mut reads, now) = (Reads::default(), Instant::now());
        let (reader, mut told) = oneshot::channel();
        reads.add(reader);
        let first = reads.poll_question(b"boot", now).expect("a question");
        let (reader, mut late) = oneshot::channel();
        reads.add(reader);
        assert_eq!(reads.poll_question(b"boot", now), None);
        // The first request is lost. The answer to the second serves both readers.
        let second = reads.poll_question(b"boot", now + ASK_AGAIN).expect("a question");
        assert_ne!(first, second);
        reads.applied(9);
        assert!(told.try_recv().is_err());
        reads.answered(&second, 10);
        assert!(told.try_recv().is_err());
        reads.applied(10);
        assert_eq!((told.try_recv(), late.try_recv()), (Ok(()), Ok(())));
    }

    fn add_reader(reads: &mut Reads) -> oneshot::Receiver<()> {
        let (reader, released) = oneshot::channel();
        reads.add(reader);
        released
    }

    #[test]
    fn a_limited_number_of_requests_overlap() {
        let (mut reads, start, mut readers) = (Reads::default(), Instant::now(), Vec::new());
        let is_sent = |step: &u32| {
            readers.push(add_reader(&mut reads));
            reads.poll_question(b"boot", start + OVERLAP_AFTER * *step).is_some()
        };
        assert_eq!((0..30).filter(is_sent).count(), OVERLAPPING_MAX);
    }

    #[test]
    fn each_read_finishes_after_one_round_trip_of_400_ms() {
        let (mut reads, start) = (Reads::default(), Instant::now());
        let mut in_flight = VecDeque::new();
        for step in 0..20 {
            let reader = add_reader(&mut reads);
            let now = start + Duration::from_millis(200 * step);
            in_flight.push_back((reads.poll_question(b"boot", now).expect("a request"), reader));
            if step >= 2 {
                let (context, mut reader) = in_flight.pop_front().expect("the request of 400 ms ago");
                reads.answered(&context, step);
                reads.applied(step);
                assert_eq!(reader.try_recv(), Ok(()));
                // The answer may be stale for readers that arrived after the request was sent.
                assert!(in_flight.iter_mut().all(|(_, later)| later.try_recv().is_err()));
            }
        }
    }

    #[test]
    fn memory_is_bounded_without_a_quorum() {
        let (mut reads, mut now) = (Reads::default(), Instant::now());
        let mut patient = add_reader(&mut reads);
        let mut newest = Vec::new();
        for _ in 0..1000 {
            drop(add_reader(&mut reads));
            now += ASK_AGAIN;
            newest = reads.poll_question(b"boot", now).expect("a request");
            assert!(reads.asked.len() <= REQUESTS_MAX);
            assert!(reads.asked.iter().map(|request| request.readers.len()).sum::<usize>() <= 2);
        }
        reads.answered(&newest, 1);
        reads.applied(1);
        assert_eq!(patient.try_recv(), Ok(()));
        assert_eq!(reads.poll_question(b"boot", now + ASK_AGAIN), None);
    }
}
