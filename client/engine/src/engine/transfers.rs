//! Large files on their way, in both directions. They go on beside all that their engine does, and nothing waits for them.

use super::{
    Engine,
    progress::{FileProgress, Progress},
};
use crate::{
    chunks,
    databases::database_of,
    disk::Temporary,
    driver::Driver,
    error::{Error, Result},
    look::Slow,
    state::{Chunks, Info, RemoteFile},
    store::Left,
};
use futures::future::BoxFuture;
use holdfast_client_sync::{Content, Id, Place, Side};
use std::{
    collections::BTreeMap,
    future::poll_fn,
    io,
    pin::pin,
    sync::{Mutex, MutexGuard, PoisonError},
    task::{Context, Poll},
};

/// Files that go one way at the same time, and those of which it is known what is to be done.
const AT_ONCE: usize = 4;
const KNOWN: usize = 64;

impl Engine {
    /// Whether a file has, or had, changes of a large database beside it that has still to come from `side`: it is late, then.
    /// Whoever opened the one without the other would have neither what it was nor what it is.
    pub(super) fn waits_for_database(&mut self, side: Side, id: Id, place: &Place) -> Result<bool> {
        let Some(name) = database_of(&place.name) else { return Ok(false) };
        let place = Place { parent: place.parent, name: name.to_vec() };
        let database = match side {
            Side::Local => self.store.local_at(&place)?.map(|(id, local)| (id, local.info.size)),
            Side::Remote => match self.store.remote_at(&place)? {
                Some(id) => {
                    let file = self.store.remote(id)?.and_then(|remote| remote.file);
                    file.map(|file| (id, file.bytes))
                }
                None => None,
            },
        };
        let large = database.filter(|(_, bytes)| *bytes >= self.pace.large_bytes);
        let waits = large.map_or(Ok(false), |(database, _)| self.store.is_marked(database))?;
        self.pass.late.extend(waits.then_some(id));
        Ok(waits)
    }
}

impl OneWay<Sent, ()> {
    /// Bytes of each file that is being sent.
    pub fn sizes(&self) -> impl Iterator<Item = u64> {
        self.0.values().map(|transfer| chunks::size(&transfer.what.1))
    }
}

/// A file that is sent, and its chunks.
pub(crate) type Sent = (Content, Chunks);

/// A file on its way: what it is, and what became of it.
struct Transfer<What, T, E> {
    what: What,
    work: Work<T, E>,
    progress: FileProgress,
}

enum Work<T, E> {
    /// Who has `begun` is asked again and again until that ends: it may hold what others wait for.
    Goes { begun: bool, work: BoxFuture<'static, Result<T, E>> },
    /// And whether that was before this pass.
    Ended(Result<T, E>, bool),
}

impl<T, E> Work<T, E> {
    fn ended(self) -> Option<Result<T, E>> {
        match self {
            Self::Ended(result, _) => Some(result),
            Self::Goes { .. } => None,
        }
    }
}

/// Files that go one way.
pub(crate) struct OneWay<What, T, E = Error>(BTreeMap<Id, Transfer<What, T, E>>);

impl<What, T, E> Default for OneWay<What, T, E> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<What, T, E> OneWay<What, T, E> {
    /// Lets go of what a node has under way that is something else by now; what is left of it.
    pub fn keep(&mut self, id: Id, is_it: impl Fn(&What) -> bool) -> Option<T> {
        let other = self.0.get(&id).is_some_and(|transfer| !is_it(&transfer.what));
        other.then(|| self.0.remove(&id)).flatten()?.work.ended()?.ok()
    }

    /// What is left of all.
    pub fn left(self) -> impl Iterator<Item = T> {
        self.0.into_values().filter_map(|transfer| transfer.work.ended()?.ok())
    }

    pub fn get(&self, id: Id) -> Option<&What> {
        self.0.get(&id).map(|transfer| &transfer.what)
    }

    pub fn goes(&self, id: Id) -> bool {
        self.0.get(&id).is_some_and(|transfer| !matches!(transfer.work, Work::Ended(..)))
    }

    /// There is no room for another one.
    pub fn is_full(&self) -> bool {
        self.0.len() >= KNOWN
    }

    /// What became of one that has ended.
    pub fn take(&mut self, id: Id) -> Option<Result<T, E>> {
        if self.goes(id) {
            return None;
        }
        self.0.remove(&id)?.work.ended()
    }

    pub fn add(
        &mut self,
        id: Id,
        what: What,
        progress: FileProgress,
        work: BoxFuture<'static, Result<T, E>>,
    ) {
        self.0.insert(id, Transfer { what, progress, work: Work::Goes { begun: false, work } });
    }

    /// Says that a pass is over: nobody waits any more for what had ended in it.
    pub fn grow_old(&mut self) {
        for transfer in self.0.values_mut() {
            if let Work::Ended(_, is_old) = &mut transfer.work {
                *is_old = true;
            }
        }
    }

    fn transferred(&self) -> u64 {
        self.0.values().map(|transfer| transfer.progress.done()).sum()
    }

    pub fn ids(&self) -> Vec<Id> {
        self.0.keys().copied().collect()
    }

    /// Has all of them go on. Whether one has ended by that: it may be waited for, and another has its turn.
    fn poll(&mut self, context: &mut Context<'_>, at_once: usize) -> bool {
        let mut has_ended = false;
        let has_begun = |one: &&Transfer<What, T, E>| matches!(one.work, Work::Goes { begun: true, .. });
        let mut free = at_once.saturating_sub(self.0.values().filter(has_begun).count());
        for transfer in self.0.values_mut() {
            let Work::Goes { begun, work } = &mut transfer.work else { continue };
            if !*begun && free == 0 {
                continue;
            }
            free -= usize::from(!*begun);
            *begun = true;
            if let Poll::Ready(result) = work.as_mut().poll(context) {
                transfer.work = Work::Ended(result, false);
                has_ended = true;
            }
        }
        has_ended
    }

    /// Whether some go on, and whether some have ended that may be of use now.
    fn state(&self) -> (bool, bool) {
        let is = |wanted: fn(&Work<T, E>) -> bool| self.0.values().any(|transfer| wanted(&transfer.work));
        (is(|work| matches!(work, Work::Goes { .. })), is(|work| matches!(work, Work::Ended(_, false))))
    }
}

#[derive(Default)]
pub(crate) struct Ways {
    /// With another mode or time it is another file.
    pub here: OneWay<RemoteFile, Temporary>,
    pub there: OneWay<Sent, ()>,
    /// What is read here, as it was found.
    pub read: OneWay<Info, Slow, io::Error>,
    /// The chunks of files that took long to read and that the server does not have yet.
    pub cut: BTreeMap<Id, Sent>,
    pub progress: Progress,
}

impl Ways {
    fn transferred(&self) -> u64 {
        self.here.transferred() + self.there.transferred()
    }

    /// Returns `whole_files` minus the bytes transferred so far.
    pub fn recount(&mut self, whole_files: Left) -> Left {
        self.progress.recount(whole_files, self.transferred())
    }

    /// Another pass begins.
    pub fn grow_old(&mut self) {
        self.here.grow_old();
        self.there.grow_old();
        self.read.grow_old();
    }

    /// Has what is being read be known by another name.
    pub fn call(&mut self, old: Id, new: Id) {
        let read = self.read.0.remove(&old).map(|transfer| (new, transfer));
        self.read.0.extend(read);
        let cut = self.cut.remove(&old).map(|cut| (new, cut));
        self.cut.extend(cut);
    }

    /// Whether files are being read, or were, and nobody has looked at what they hold.
    pub fn reads(&self) -> bool {
        !self.read.0.is_empty()
    }

    /// Takes what has to do with the server.
    pub fn give_up(&mut self) -> (OneWay<RemoteFile, Temporary>, OneWay<Sent, ()>) {
        (std::mem::take(&mut self.here), std::mem::take(&mut self.there))
    }
}

/// All large files on their way.
#[derive(Default)]
pub(crate) struct Transfers(Mutex<Ways>);

impl Transfers {
    pub fn ways(&self) -> MutexGuard<'_, Ways> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Works, and has them go on meanwhile.
    pub async fn beside<T>(&self, driver: &dyn Driver, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|context| {
            loop {
                if let done @ Poll::Ready(_) = work.as_mut().poll(context) {
                    return done;
                }
                // What has just been added begins now: nobody would wake it.
                let mut ways = self.ways();
                let has_ended = ways.here.poll(context, AT_ONCE) | ways.there.poll(context, AT_ONCE);
                let transferred = ways.transferred();
                if let Some(left) = ways.progress.advance(transferred) {
                    driver.left(left);
                }
                // A disk reads one file faster than several.
                if !(has_ended | ways.read.poll(context, 1)) {
                    return Poll::Pending;
                }
            }
        })
        .await
    }

    /// Waits until one of them has ended. Whoever has them go on asks again.
    pub async fn wait(&self) {
        poll_fn(|_| {
            let ways = self.ways();
            let all = [ways.here.state(), ways.there.state(), ways.read.state()];
            match all.iter().any(|(goes, _)| *goes) && !all.iter().any(|(_, has_ended)| *has_ended) {
                true => Poll::Pending,
                false => Poll::Ready(()),
            }
        })
        .await;
    }
}
