//! Large files on their way, in both directions. They go on beside all that their engine does, and nothing waits for them.

use super::{
    Engine,
    progress::{FileProgress, Progress},
};
use crate::{
    chunks,
    disk::Temporary,
    driver::Driver,
    error::{Error, Result},
    look::Slow,
    state::{Chunks, Info, RemoteFile},
    store::Left,
};
use futures::future::BoxFuture;
use holdfast_client_sync::{Content, Id, Place, Side};
use holdfast_core::file_names::database_of;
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

/// The part of an edited file that is assumed to travel, until that is known.
pub(super) const EDIT_WEIGHT_ONE_IN: u64 = 256;

impl Engine {
    /// Lets go of large files on their way that are other ones by now, or that nobody waits for.
    pub(super) fn let_go_of_transfers(&self) -> Result<()> {
        let mut ways = self.transfers.ways();
        for id in ways.here.ids() {
            let now = self.store.remote(id)?.and_then(|remote| remote.file);
            let is_awaited = self.store.is_marked(id)? && !self.store.is_hidden(id)?;
            let left = ways.here.keep(id, |file| is_awaited && now == Some(*file));
            left.iter().for_each(|left| self.means.disk.leave(left));
        }
        for id in ways.there.ids() {
            let now = self.store.local(id)?.filter(|local| !local.unread).and_then(|local| local.content);
            let is_awaited = self.store.is_marked(id)?;
            ways.there.keep(id, |(content, _)| is_awaited && now == Some(content.0));
        }
        drop(ways);
        self.let_go_of_read()
    }

    /// The same of what is being read, and of what was.
    pub(super) fn let_go_of_read(&self) -> Result<()> {
        let mut ways = self.transfers.ways();
        for id in ways.read.ids() {
            let now = self.store.local(id)?.filter(|local| local.unread).map(|local| local.info);
            let is_awaited = self.store.is_marked(id)?;
            ways.read.keep(id, |info| is_awaited && now == Some(*info));
        }
        let mut kept = BTreeMap::new();
        for (id, (content, chunks)) in std::mem::take(&mut ways.cut) {
            let now = self.store.local(id)?.and_then(|local| local.content);
            if now == Some(content.0) && self.store.is_unsettled(id)? {
                kept.insert(id, (content, chunks));
            }
        }
        ways.cut = kept;
        Ok(())
    }

    /// Whether a file travels to a side beside the passes. One that has started there stays there when the line gets faster.
    pub(super) fn is_large(&self, to: Side, id: Id, bytes: u64) -> bool {
        let has_started = match to {
            Side::Remote => self.transfers.ways().there.get(id).is_some(),
            Side::Local => self.transfers.ways().here.get(id).is_some(),
        };
        has_started || bytes >= self.large_bytes(to)
    }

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
        let to = if side == Side::Local { Side::Remote } else { Side::Local };
        let large = database.filter(|(id, bytes)| self.is_large(to, *id, *bytes));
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

impl<What, T, E> Transfer<What, T, E> {
    /// Whether a transfer of so many bytes need not wait for this one.
    fn is_passed_by(&self, bytes: u64) -> bool {
        let weight = self.progress.weight;
        matches!(self.work, Work::Ended(..)) || bytes < weight / 2
    }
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

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether another one is accepted. A backlog leaves room for one that is much smaller than all others.
    pub fn has_room_for(&self, bytes: u64) -> bool {
        !self.is_full() || self.0.len() < 2 * KNOWN && self.0.values().all(|other| other.is_passed_by(bytes))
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

    /// Starts the smallest that wait, `at_once` at a time. One that is much smaller than all running ones starts in any case.
    fn begin_smallest(&mut self, at_once: usize) {
        let has_begun = |one: &&Transfer<What, T, E>| matches!(one.work, Work::Goes { begun: true, .. });
        let waits =
            |(_, one): &(&Id, &Transfer<What, T, E>)| matches!(one.work, Work::Goes { begun: false, .. });
        while let Some((&id, next)) = self.0.iter().filter(waits).min_by_key(|(_, one)| one.progress.weight) {
            let mut running = self.0.values().filter(has_begun);
            let count = running.clone().count();
            if count >= 2 * at_once
                || count >= at_once && !running.all(|one| one.is_passed_by(next.progress.weight))
            {
                return;
            }
            if let Some(Transfer { work: Work::Goes { begun, .. }, .. }) = self.0.get_mut(&id) {
                *begun = true;
            }
        }
    }

    /// Has all of them go on. Whether one has ended by that: it may be waited for, and another has its turn.
    fn poll(&mut self, context: &mut Context<'_>, at_once: usize) -> bool {
        self.begin_smallest(at_once);
        let mut has_ended = false;
        for transfer in self.0.values_mut() {
            let Work::Goes { begun: true, work } = &mut transfer.work else { continue };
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
