//! Submissions on their way through the log: many share an entry, and each gets its own outcomes.

use crate::MetaError;
use holdfast_core::{codec, limits::RAFT_ENTRY_BYTES_MAX};
use holdfast_meta_raft_machine::command::{Outcome, Request};
use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Instant,
};
use tokio::sync::oneshot;

/// Bounds the work of applying one entry of small requests, such as deletions.
const ENTRY_REQUESTS_MAX: usize = 1024;

/// What a submission comes to.
pub type Submitted = Result<Vec<Outcome>, MetaError>;

/// Requests that are answered together, in order.
pub struct Submission {
    pub requests: Vec<Request>,
    pub answer: oneshot::Sender<Submitted>,
}

/// One entry's requests belong to these submissions.
pub struct Proposed {
    /// What the entry was marked with.
    pub mark: u64,
    pub at: Instant,
    answers: Vec<Answer>,
}

/// A submission's outcomes so far; `sender` is there in its last entry.
struct Answer {
    outcomes: usize,
    done: Arc<Mutex<Vec<Outcome>>>,
    sender: Option<oneshot::Sender<Submitted>>,
}

/// Requests that will share an entry.
#[derive(Default)]
pub struct EntryBuilder {
    pub requests: Vec<Request>,
    answers: Vec<Answer>,
    bytes: usize,
}

/// Packs submissions into entries of bounded size, in order.
pub fn pack(submissions: impl IntoIterator<Item = Submission>) -> Vec<EntryBuilder> {
    let mut entries = Vec::new();
    let mut entry = EntryBuilder::default();
    for submission in submissions {
        let done = Arc::new(Mutex::new(Vec::with_capacity(submission.requests.len())));
        let mut outcomes = 0;
        for request in submission.requests {
            let bytes = codec::encoded_len(&request);
            let is_full =
                entry.bytes + bytes > RAFT_ENTRY_BYTES_MAX || entry.requests.len() == ENTRY_REQUESTS_MAX;
            if is_full && !entry.requests.is_empty() {
                entry.answers.push(Answer { outcomes, done: done.clone(), sender: None });
                outcomes = 0;
                entries.push(std::mem::take(&mut entry));
            }
            entry.bytes += bytes;
            entry.requests.push(request);
            outcomes += 1;
        }
        entry.answers.push(Answer { outcomes, done, sender: Some(submission.answer) });
    }
    entries.push(entry);
    entries
}

impl EntryBuilder {
    /// The entry as it waits for agreement.
    pub fn proposed(self, mark: u64) -> Proposed {
        Proposed { mark, at: Instant::now(), answers: self.answers }
    }
}

impl Proposed {
    /// Gives each submission its share of the entry's outcomes.
    pub fn answer(self, outcomes: Vec<Outcome>) {
        let mut outcomes = outcomes.into_iter();
        for Answer { outcomes: count, done, sender } in self.answers {
            let mut so_far = done.lock().unwrap_or_else(PoisonError::into_inner);
            so_far.extend(outcomes.by_ref().take(count));
            if let Some(sender) = sender {
                // Nobody may be waiting any more: the request was cancelled, and is applied all the same.
                let _unheard = sender.send(Ok(std::mem::take(&mut so_far)));
            }
        }
    }

    /// Tells those who wait why there will be no answer.
    pub fn fail(self, error: impl Fn() -> MetaError) {
        for sender in self.answers.into_iter().filter_map(|answer| answer.sender) {
            let _unheard = sender.send(Err(error()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_meta_raft_machine::command::Command;

    #[test]
    fn many_small_requests_take_several_entries() {
        let request = |_| Request::idempotent(Command::DeletePacks { packs: Vec::new() });
        let requests = (0..=ENTRY_REQUESTS_MAX).map(request).collect();
        let entries = pack([Submission { requests, answer: oneshot::channel().0 }]);
        assert_eq!(
            entries.iter().map(|entry| entry.requests.len()).collect::<Vec<_>>(),
            [ENTRY_REQUESTS_MAX, 1]
        );
    }
}
