//! Runs a busy caller's requests on threads of lower priority, so that other callers do not queue behind them.
//!
//! An async runtime polls ready tasks in order, so each step of a short request would wait for a step of every running
//! transfer. A task that is wrapped in [`prioritized`] moves to a second runtime while its caller is busy. What it spawns
//! meanwhile runs there too.

use crate::{
    budget::{Budget, Reservation, Share},
    meter::Meter,
};
use std::{
    future::poll_fn,
    hash::{BuildHasher, RandomState},
    pin::Pin,
    sync::{
        Arc, LazyLock, Mutex, PoisonError, Weak,
        atomic::{AtomicU64, Ordering},
    },
    task::Poll,
    time::Instant,
};
use tokio::{
    runtime::{Builder, Handle, Runtime},
    task::JoinSet,
};

/// A caller with more running requests than this is busy.
const REQUESTS_AT_FULL_PRIORITY: u32 = 4;

/// A gateway with a single caller lowers no priority. It counts as shared for this long after the caller changed.
const SHARED_SECONDS: u64 = 300;

/// At this nice level a thread gets a tenth of a contended core, so it is slowed but never starved.
#[cfg(target_os = "linux")]
const NICE_INCREMENT: i32 = 10;

const BLOCKING_THREADS: usize = 128;

static LOW_PRIORITY: LazyLock<Option<Runtime>> = LazyLock::new(|| {
    let mut builder = Builder::new_multi_thread();
    builder.thread_name("busy-callers").max_blocking_threads(BLOCKING_THREADS).enable_all();
    // Only Linux has a nice level for each thread. Elsewhere the separate queues still help.
    #[cfg(target_os = "linux")]
    if let Ok(normal) = rustix::process::getpriority_process(None) {
        builder.on_thread_start(move || {
            let _keeps_its_priority = rustix::process::setpriority_process(None, normal + NICE_INCREMENT);
        });
    }
    builder.build().inspect_err(|error| tracing::warn!(%error, "cannot start threads for busy callers")).ok()
});

tokio::task_local! {
    static TASK: Arc<Task>;
}

/// A task that [`prioritized`] runs.
struct Task {
    home: Handle,
    request: Mutex<Weak<Running>>,
}

impl Task {
    fn is_busy(&self) -> bool {
        let request = self.request.lock().unwrap_or_else(PoisonError::into_inner).upgrade();
        request.is_some_and(|request| request.is_busy())
    }
}

/// A request, which counts for its caller until this is dropped.
pub(crate) struct Running {
    callers: Arc<Callers>,
    share: Share,
    _counted: Reservation,
}

impl Running {
    fn is_busy(&self) -> bool {
        self.share.used() > REQUESTS_AT_FULL_PRIORITY && self.callers.is_shared()
    }
}

/// Counts the running requests of one gateway's callers.
pub struct Callers {
    running: Budget<u64>,
    hasher: RandomState,
    /// The hash of the latest caller, or 0.
    latest: AtomicU64,
    /// In seconds since `started`.
    shared_until: AtomicU64,
    started: Instant,
}

impl Default for Callers {
    fn default() -> Self {
        Self {
            // This budget only counts: the limits on connections and requests are far lower.
            running: Budget::new(1 << 24, None),
            hasher: RandomState::new(),
            latest: AtomicU64::new(0),
            shared_until: AtomicU64::new(0),
            started: Instant::now(),
        }
    }
}

impl Callers {
    /// Records a caller whose own requests always keep their priority.
    pub fn notice(&self, caller: impl std::hash::Hash) {
        self.record(self.hasher.hash_one(caller));
    }

    fn record(&self, caller: u64) {
        if self.latest.load(Ordering::Relaxed) != caller && self.latest.swap(caller, Ordering::Relaxed) != 0 {
            self.shared_until.store(self.started.elapsed().as_secs() + SHARED_SECONDS, Ordering::Relaxed);
        }
    }

    fn is_shared(&self) -> bool {
        self.started.elapsed().as_secs() < self.shared_until.load(Ordering::Relaxed)
    }

    /// Counts the running request for `caller`, unless it counts for one already.
    pub async fn enter(self: &Arc<Self>, caller: impl std::hash::Hash) {
        let (Ok(task), meter) = (TASK.try_with(Arc::clone), Meter::current()) else { return };
        if meter.is_counted() {
            return;
        }
        let caller = self.hasher.hash_one(caller);
        self.record(caller);
        let share = self.running.share_of(&caller);
        let request = Arc::new(Running { callers: self.clone(), _counted: share.reserve(1).await, share });
        *task.request.lock().unwrap_or_else(PoisonError::into_inner) = Arc::downgrade(&request);
        meter.set_counted(Some(request));
        if task.is_busy() {
            tokio::task::yield_now().await;
        }
    }
}

/// Spawns a task that serves all callers, at full priority whichever request starts it.
pub fn spawn_shared(task: impl Future<Output = ()> + Send + 'static) {
    TASK.try_with(|current| current.home.clone()).unwrap_or_else(|_| Handle::current()).spawn(task);
}

/// Runs CPU work that no request waits for on a thread of lower priority.
pub fn spawn_background<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> tokio::task::JoinHandle<T> {
    match LOW_PRIORITY.as_ref() {
        Some(runtime) => runtime.spawn_blocking(work),
        None => tokio::task::spawn_blocking(work),
    }
}

/// Polls `work` until it ends, or until `must_move`. Returns whether it ended.
async fn run_until(mut work: Pin<&mut impl Future<Output = ()>>, must_move: impl Fn() -> bool) -> bool {
    poll_fn(|context| {
        // The answer can change between two calls. `Pending` without a poll of `work` would never be woken.
        if must_move() {
            return Poll::Ready(false);
        }
        if work.as_mut().poll(context).is_ready() {
            return Poll::Ready(true);
        }
        if must_move() { Poll::Ready(false) } else { Poll::Pending }
    })
    .await
}

/// Runs `work`, which serves one request at a time, at the priority of each request's caller.
pub async fn prioritized(work: Pin<Box<dyn Future<Output = ()> + Send>>) {
    let task = Arc::new(Task { home: Handle::current(), request: Mutex::default() });
    let mut work = Box::pin(TASK.scope(task.clone(), work));
    while !run_until(work.as_mut(), || task.is_busy()).await {
        let Some(runtime) = LOW_PRIORITY.as_ref() else { return work.await };
        // Dropping the set cancels the work, as dropping this future must.
        let (mut moved, task) = (JoinSet::new(), task.clone());
        let demoted = async move {
            let has_ended = run_until(work.as_mut(), || !task.is_busy()).await;
            (!has_ended).then_some(work)
        };
        moved.spawn_on(demoted, runtime.handle());
        let Some(Ok(Some(unfinished))) = moved.join_next().await else { return };
        work = unfinished;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::{mpsc, oneshot};

    #[test]
    fn a_task_never_sleeps_without_having_polled_its_work() {
        for answers in [[true, false], [false, false], [false, true], [true, true]] {
            let (asked, polled) = (std::cell::Cell::new(0), std::cell::Cell::new(false));
            let work = std::pin::pin!(poll_fn(|_| {
                polled.set(true);
                Poll::Pending
            }));
            let running = std::pin::pin!(run_until(work, || answers[asked.replace(1)]));
            let outcome = running.poll(&mut std::task::Context::from_waker(std::task::Waker::noop()));
            assert!(outcome.is_ready() || polled.get(), "{answers:?}");
        }
    }

    fn is_demoted() -> bool {
        std::thread::current().name() == Some("busy-callers")
    }

    #[tokio::test]
    async fn background_work_is_demoted() {
        assert!(spawn_background(is_demoted).await.expect("it ends"));
    }

    /// A running request that says, when asked, whether it and a shared task that it starts are demoted.
    struct Request(mpsc::Sender<oneshot::Sender<(bool, bool)>>, tokio::task::JoinHandle<()>);

    impl Request {
        async fn start(callers: &Arc<Callers>, caller: &'static str) -> Self {
            let (callers, (ask, mut questions)) = (callers.clone(), mpsc::channel::<oneshot::Sender<_>>(1));
            let work = Meter::default().scope(async move {
                callers.enter(caller).await;
                while let Some(answer) = questions.recv().await {
                    let own = is_demoted();
                    spawn_shared(async move { answer.send((own, is_demoted())).expect("the test waits") });
                }
            });
            let request = Self(ask, tokio::spawn(prioritized(Box::pin(work))));
            request.is_demoted().await;
            request
        }

        async fn is_demoted(&self) -> bool {
            let (answer, answered) = oneshot::channel();
            self.0.send(answer).await.expect("the request runs");
            let (own, shared) = answered.await.expect("an answer");
            assert!(!shared, "a shared task keeps its priority");
            own
        }
    }

    #[tokio::test]
    async fn a_request_ends_with_its_response_although_its_meter_is_kept() {
        let (callers, meter) = (Arc::<Callers>::default(), Meter::default());
        prioritized(Box::pin(meter.scope(async move { callers.enter("ann").await }))).await;
        let response = crate::meter::Paced::response((), meter.clone());
        assert!(meter.is_counted());
        drop(response);
        assert!(!meter.is_counted());
    }

    #[tokio::test]
    async fn a_busy_caller_is_demoted_only_while_it_shares_the_gateway() {
        let (callers, mut busy) = (Arc::default(), Vec::new());
        for _ in 0..REQUESTS_AT_FULL_PRIORITY + 2 {
            busy.push(Request::start(&callers, "ann").await);
        }
        assert!(!busy[0].is_demoted().await, "nobody else calls");
        let other = Request::start(&callers, "bob").await;
        assert!(!other.is_demoted().await);
        for request in &busy {
            assert!(request.is_demoted().await);
        }

        let cancelled = busy.pop().expect("a request");
        cancelled.1.abort();
        cancelled.0.closed().await;
        let Request(ask, finished) = busy.pop().expect("a request");
        drop(ask);
        finished.await.expect("it ends on the other runtime");
        while busy[0].is_demoted().await {
            tokio::task::yield_now().await;
        }
    }
}
