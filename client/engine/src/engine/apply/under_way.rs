//! Changes of the disk that are under way: whoever is stopped before they are written down must not take them for what the user
//! did, and undo on the server what others have done since.

use crate::engine::{
    Engine, Root,
    apply::directory_times::stirred_by,
    apply::left::{note_aside, put_back},
    apply::local::needs_file,
    push::remote::id_of,
};
use crate::{
    disk::{Disk, Temporary},
    error::{Error, Result, at},
    scan::is_same,
    sql::Database,
    state::{Info, Local, shown},
    store::{Agreed, Doing, Store},
    system::{Class, System},
};
use holdfast_client_sync::{Id, Kind, Place, Side, Step, Tree};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

impl Engine {
    /// Writes down what is about to be done.
    pub(in crate::engine) fn begin(&self, window: &[Step], ready: &BTreeMap<Id, Temporary>) -> Result<()> {
        let mut tree = self.state.trees.local.clone();
        let (mut doing, mut stirred) = (Vec::new(), BTreeSet::new());
        // The place that the step before has removed something from; and the files that have come so far.
        let (mut left, mut inodes) = (None, BTreeMap::new());
        for step in window {
            let (id, brought) = (id_of(step), needs_file(step));
            let is_aside = tree.get(id).is_some_and(|node| node.place.is_aside());
            let was_left = std::mem::replace(&mut left, removed_from(step, &tree));
            let directories = stirred_by(step, &tree, Side::Local);
            // What has not come has no place yet.
            if brought && !ready.contains_key(&id) || step.carry_out(&mut tree).is_err() {
                continue;
            }
            stirred.extend(directories);
            let node = tree.get(id).cloned();
            // What goes aside comes from there by itself.
            if node.as_ref().is_some_and(|node| node.place.is_aside()) {
                continue;
            }
            if let Some(file) = ready.get(&id).filter(|_| brought) {
                inodes.insert(id, file.stat.inode);
            }
            let known = || self.state.infos.get(&id).map(|info| info.inode);
            let inode = inodes.get(&id).copied().or_else(known).unwrap_or_default();
            doing.push(Doing { id, node, agreed: Agreed::by(step), inode });
            if !is_aside && matches!(step, Step::Move { to, .. } if was_left.as_ref() == Some(to)) {
                // What is moved over another has neither name for a moment: who finds it so fetches it again.
                doing.push(Doing::removal(id));
            }
        }
        self.store.stir(Side::Local, stirred)?;
        self.store.begin(&doing)
    }
}

/// The place that a step removes something from.
fn removed_from(step: &Step, tree: &Tree) -> Option<Place> {
    let Step::Remove { id } = step else { return None };
    tree.get(*id).map(|node| node.place.clone())
}

/// Writes down what has come of what was under way when somebody was stopped.
pub(in crate::engine) fn take_up(disk: &Disk, store: &Store) -> Result<()> {
    let aside = note_aside(disk, store)?;
    let (sought, goes): (Vec<_>, Vec<_>) = store.begun()?.into_iter().partition(|doing| doing.node.is_some());
    find_all(disk, store, sought)?;
    store.each_detached(|id| store.miss(id))?;
    goes.iter().try_for_each(|doing| bury(disk, store, doing.id))?;
    put_back(disk, store, aside)?;
    store.end()?;
    store.keep()
}

/// Writes down those steps that were carried out.
fn find_all(disk: &Disk, store: &Store, mut sought: Vec<Doing>) -> Result<()> {
    // A file that was moved and then replaced is found as the new one alone.
    let mut so_far = BTreeMap::<Id, Agreed>::new();
    for doing in &mut sought {
        let agreed = so_far.entry(doing.id).or_default();
        *agreed = agreed.union(doing.agreed);
        doing.agreed = *agreed;
    }
    // A later step may have moved the directory that an earlier one was in: that is found first, then.
    loop {
        let (count, mut left) = (sought.len(), Vec::<Doing>::new());
        for doing in sought {
            match find(disk, store, &doing)? {
                true => left.retain(|earlier| earlier.id != doing.id),
                false => left.push(doing),
            }
        }
        if left.len() == count {
            return Ok(());
        }
        sought = left;
    }
}

fn bury(disk: &Disk, store: &Store, id: Id) -> Result<()> {
    if store.local(id)?.is_some() {
        let names = store.disk_names(id)?;
        if disk.stat(&names).map_err(at(shown(&names)))?.is_none() {
            store.miss(id)?;
        }
    }
    Ok(())
}

/// Whether a step was carried out, as far as that can be seen by now.
fn find(disk: &Disk, store: &Store, doing: &Doing) -> Result<bool> {
    let Doing { id, agreed, inode, node: Some(ref node) } = *doing else { return Ok(false) };
    let (parent, names) = (store.local(node.place.parent)?, store.path(&node.place)?);
    if parent.is_none() && node.place.parent != Id::Root {
        return Ok(false);
    }
    let Some(stat) = disk.stat(&names).map_err(|error| Error::File(shown(&names), error))? else {
        return Ok(false);
    };
    let class = match node.kind {
        Kind::Directory => Class::Directory,
        Kind::File { .. } => Class::File,
        Kind::Link { .. } => Class::Link,
    };
    let is_marked = !agreed.executable || disk.executable(&stat, node.executable) == node.executable;
    let is_it = match inode {
        // Nobody knew that of a directory which was to be made: but it is in the right one, and none that was there before.
        0 => {
            let is_above =
                |parent| disk.glance(&names[..names.len() - 1]).is_some_and(|above| is_same(parent, &above));
            let was_there = |(other, was): &(Id, Local)| *other != id && is_same(was, &stat);
            parent.as_ref().is_none_or(is_above)
                && !store.by_inode(stat.inode, stat.device)?.iter().any(was_there)
        }
        _ => inode == stat.inode,
    };
    if stat.class != class || !is_it || !is_marked || store.is_in(node.place.parent, id)? {
        return Ok(false);
    }
    if let Some((other, _)) = store.local_at(&node.place)?.filter(|(other, _)| *other != id) {
        // It was to leave that place before, and may be found at another.
        store.detach(other)?;
    }
    // Somebody may have written to a file since, and set back its time: whatever it looks like, it is read.
    let info = Info::of_placed(&stat, disk.now_ns());
    store.put_local(id, &Local::of(node, info, class != Class::Directory))?;
    if let Id::Known(_) = id {
        store.set_base(id, Some(&agreed.with(store.base(id)?, node)))?;
    }
    store.mark(id).map(|()| true)
}

/// Writes down what an engine has done that was stopped: what happens to its directory from now on is the user's doing.
///
/// # Errors
/// Where the database or the directory cannot be read.
pub fn put_down(root: &Root, system: Arc<dyn System>, database: Box<dyn Database>) -> Result<()> {
    let disk = Disk::new(system);
    match disk.is_marked(&root.mark) {
        true => take_up(&disk, &Store::open(database)?),
        false => Ok(()),
    }
}
