//! Measures how long a request waits for the metadata and for each disk. [Spans](crate::trace::Span) carry the measurement
//! to the tasks that work for the request.

use std::{
    cell::RefCell,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// What a request waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    Metadata,
    /// The device with this id.
    Disk(u32),
}

struct Timer {
    wait: Wait,
    running: u32,
    since: Instant,
    total: Duration,
}

/// The waits of one request. Calls that overlap count once, so no total exceeds the request's duration.
#[derive(Default)]
pub struct Timings(Mutex<Vec<Timer>>);

impl Timings {
    fn timers(&self) -> MutexGuard<'_, Vec<Timer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn start(&self, wait: Wait, now: Instant) {
        let mut timers = self.timers();
        match timers.iter_mut().find(|timer| timer.wait == wait) {
            Some(timer) if timer.running == 0 => (timer.running, timer.since) = (1, now),
            Some(timer) => timer.running += 1,
            None => timers.push(Timer { wait, running: 1, since: now, total: Duration::ZERO }),
        }
    }

    fn stop(&self, wait: Wait, now: Instant) {
        if let Some(timer) = self.timers().iter_mut().find(|timer| timer.wait == wait) {
            timer.running -= 1;
            if timer.running == 0 {
                timer.total += now.saturating_duration_since(timer.since);
            }
        }
    }

    /// Calls that are still running count until `now`, such as a write that a quorum has made unnecessary.
    pub fn totals(&self, now: Instant) -> Vec<(Wait, Duration)> {
        let total = |timer: &Timer| match timer.running {
            0 => (timer.wait, timer.total),
            _ => (timer.wait, timer.total + now.saturating_duration_since(timer.since)),
        };
        self.timers().iter().map(total).collect()
    }
}

/// The timed requests for which some work is done. A shared pack has several.
type Requests = Arc<[Arc<Timings>]>;

thread_local! {
    static CURRENT: RefCell<Option<Requests>> = const { RefCell::new(None) };
}

/// The part of a span that measures. Its wait ends when it is dropped.
#[derive(Default)]
pub(crate) struct Timed {
    requests: Option<Requests>,
    wait: Option<Wait>,
}

/// Restores the thread's previous requests when it is dropped.
pub(crate) struct Entered(Option<Requests>);

impl Drop for Entered {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

impl Timed {
    pub(crate) fn of(timings: Arc<Timings>) -> Self {
        Self { requests: Some(Arc::new([timings])), wait: None }
    }

    pub(crate) fn current() -> Self {
        Self { requests: CURRENT.with_borrow(Clone::clone), wait: None }
    }

    pub(crate) fn handle(&self) -> Self {
        Self { requests: self.requests.clone(), wait: None }
    }

    pub(crate) fn requests(&self) -> &[Arc<Timings>] {
        self.requests.as_deref().unwrap_or_default()
    }

    pub(crate) fn shared_by(requests: Vec<Arc<Timings>>) -> Self {
        Self { requests: (!requests.is_empty()).then(|| requests.into()), wait: None }
    }

    pub(crate) fn start(&mut self, wait: Wait) {
        if self.requests.is_some() && self.wait.is_none() {
            let now = Instant::now();
            self.requests().iter().for_each(|timings| timings.start(wait, now));
            self.wait = Some(wait);
        }
    }

    pub(crate) fn enter(&self) -> Option<Entered> {
        self.requests.clone().map(|requests| Entered(CURRENT.replace(Some(requests))))
    }
}

impl Drop for Timed {
    fn drop(&mut self) {
        if let Some(wait) = self.wait {
            let now = Instant::now();
            self.requests().iter().for_each(|timings| timings.stop(wait, now));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_calls_count_once_and_running_ones_until_now() {
        let (timings, start) = (Timings::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        timings.start(Wait::Metadata, at(0));
        timings.start(Wait::Metadata, at(1));
        timings.start(Wait::Disk(7), at(1));
        timings.stop(Wait::Metadata, at(2));
        timings.stop(Wait::Metadata, at(3));
        timings.start(Wait::Metadata, at(8));
        timings.stop(Wait::Metadata, at(9));
        let expected = [(Wait::Metadata, 4), (Wait::Disk(7), 9)];
        assert_eq!(
            timings.totals(at(10)),
            expected.map(|(wait, seconds)| (wait, Duration::from_secs(seconds)))
        );
    }
}
