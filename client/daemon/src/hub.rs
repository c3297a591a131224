//! What a directory's worker is told, by whoever watches and by whoever asks.

use holdfast_client_engine::{
    engine::{Called, Dirty, Engine, Keep},
    error::Result,
    system::Names,
};
use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio::sync::{Notify, mpsc, oneshot, watch};

/// Written files that are remembered between two passes. More are a bulk copy, whose files are new.
const WRITTEN_MAX: usize = 100_000;

/// The same for renames. Beyond them, the contents are the evidence.
const RENAMES_MAX: usize = 10_000;

/// What an engine is asked between two passes, and whom it tells what came of it.
pub struct Task {
    work: Work,
    pub done: oneshot::Sender<std::result::Result<Found, String>>,
}

pub type Tasks = mpsc::UnboundedReceiver<Task>;

impl Task {
    /// Does it; whether there may be something to sync because of that.
    pub fn run(self, engine: &mut Engine) -> bool {
        let changes = !matches!(self.work, Work::Conflicts);
        let _gone = self.done.send(self.work.run(engine).map_err(|error| error.to_string()));
        changes
    }
}

pub enum Work {
    Confirm { undo: bool },
    Conflicts,
    Resolve(Names, Keep),
    Select(Names, bool),
}

/// What an engine finds.
#[derive(Default)]
pub struct Found {
    pub conflicts: Vec<String>,
    pub copies: Vec<String>,
}

impl Work {
    fn run(self, engine: &mut Engine) -> Result<Found> {
        match self {
            Self::Confirm { undo: true } => engine.undo().map(|()| Found::default()),
            Self::Confirm { undo: false } => {
                // What is there by now counts.
                engine.dirty = Dirty::All;
                engine.confirm();
                Ok(Found::default())
            }
            Self::Conflicts => Ok(Found { conflicts: engine.conflicts()?, copies: engine.copies()? }),
            Self::Resolve(names, keep) => engine.resolve(&names, keep).map(|()| Found::default()),
            Self::Select(names, selected) => engine.select(&names, selected).map(|()| Found::default()),
        }
    }
}

/// What a directory's worker is told.
pub struct Hub {
    dirty: Mutex<Dirty>,
    /// See [`Engine::written`].
    written: Mutex<BTreeSet<Names>>,
    /// See [`Engine::renames`].
    renames: Mutex<Vec<(Names, Names)>>,
    pub asked: AtomicU64,
    /// Something happened.
    pub wake: Notify,
    /// The space has changed.
    pub hears: Notify,
    /// A pass that is under way knows nothing of it.
    pub called: watch::Sender<Called>,
    /// To the worker, with which they end.
    tasks: mpsc::UnboundedSender<Task>,
}

impl Hub {
    pub fn new() -> (Arc<Self>, Tasks) {
        let (tasks, waiting) = mpsc::unbounded_channel();
        let (wake, hears, called) = (Notify::new(), Notify::new(), watch::Sender::default());
        let hub = Self {
            dirty: Mutex::default(),
            written: Mutex::default(),
            renames: Mutex::default(),
            asked: AtomicU64::default(),
            wake,
            hears,
            called,
            tasks,
        };
        (Arc::new(hub), waiting)
    }

    /// Tells a pass that is under way that there is something new.
    pub fn call(&self, called: Called) {
        self.called.send_modify(|before| *before = called.max(*before));
    }

    pub fn wake(&self) {
        self.call(Called::ForSome);
        self.wake.notify_one();
    }

    pub fn hear(&self) {
        self.call(Called::ForSome);
        self.hears.notify_one();
    }

    pub fn touch(&self, names: Names) {
        self.soil(|dirty| dirty.add(names));
    }

    pub fn note_written(&self, names: Names) {
        let mut written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
        if written.len() < WRITTEN_MAX {
            written.insert(names);
        }
    }

    pub fn note_renamed(&self, from: Names, to: Names) {
        let mut renames = self.renames.lock().unwrap_or_else(PoisonError::into_inner);
        if renames.len() < RENAMES_MAX {
            renames.push((from, to));
        }
    }

    /// Passes the reported writes and renames to the engine.
    pub fn report_to(&self, engine: &mut Engine) {
        engine.written.append(&mut self.written.lock().unwrap_or_else(PoisonError::into_inner));
        engine.renames.append(&mut self.renames.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Has more be looked at.
    fn soil(&self, more: impl FnOnce(&mut Dirty)) {
        let mut dirty = self.dirty.lock().unwrap_or_else(PoisonError::into_inner);
        more(&mut dirty);
        self.call(Called::from(&*dirty));
        self.wake.notify_one();
    }

    /// Somebody waits until all that is there now is synced.
    pub fn ask(&self) {
        self.soil(|dirty| {
            *dirty = Dirty::All;
            self.asked.fetch_add(1, Ordering::AcqRel);
        });
    }

    /// Has the engine do something between two passes.
    pub async fn have(&self, work: Work) -> std::result::Result<Found, String> {
        let (done, answer) = oneshot::channel();
        // Where nobody takes it, the answer says so.
        let _taken = self.tasks.send(Task { work, done });
        self.wake();
        answer.await.unwrap_or_else(|_| Err("the folder is no longer synced".to_owned()))
    }

    /// Whether something has happened that nobody has looked at yet.
    pub fn is_dirty(&self) -> bool {
        *self.dirty.lock().unwrap_or_else(PoisonError::into_inner) != Dirty::Nothing
    }

    pub fn all(&self) {
        self.soil(|dirty| *dirty = Dirty::All);
    }

    /// What nobody has looked at yet.
    pub fn dirty(&self) -> Dirty {
        self.dirty.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// What is dirty, and the last question that is answered when it has been looked at.
    pub fn take(&self) -> (Dirty, u64) {
        // What happens from now on is another matter.
        self.called.send_replace(Called::No);
        let mut dirty = self.dirty.lock().unwrap_or_else(PoisonError::into_inner);
        (std::mem::take(&mut *dirty), self.asked.load(Ordering::Acquire))
    }
}
