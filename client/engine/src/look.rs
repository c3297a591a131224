//! Reading files for what they hold, when that has to be known.

use crate::{
    chunks::{Cut, Cutter, begun, called, cut},
    databases::check_closed,
    disk::{ALONE, Disk},
    engine::{Transfers, progress::FileProgress},
    error::{Error, Result, at},
    state::{Chunks, Info, Local, shown},
    store::Store,
    system::{Class, File, Names, Stat},
};
use futures::FutureExt;
use holdfast_client_sync::{Base, Content, Forest, Id, Node, Place, Side};
use holdfast_core::{chunker::ChunkerProfile, ids::ChunkId, limits::OBJECT_BYTES_MAX, manifest::content_of};
use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
};

/// A file that somebody has open, and wrote to so lately, is waited for, but not for longer than this: it is half of what it
/// is to be, perhaps, and some are never closed.
const QUIET_NS: u64 = 1_000_000_000;
const PATIENCE_NS: u64 = 10_000_000_000;

/// The trees of a directory, whose files are read as soon as somebody asks what they hold.
pub struct Looked<'a> {
    pub store: &'a Store,
    pub disk: &'a Arc<Disk>,
    /// The chunks of what was read.
    pub cut: RefCell<BTreeMap<Id, Chunks>>,
    /// How many files were read.
    read: Cell<usize>,
    /// How many more nodes may be taken into memory.
    pub room: Cell<usize>,
    /// What could not be read, and why.
    pub unread: RefCell<BTreeMap<Id, String>>,
    /// Where files of so many bytes are read beside all others.
    transfers: &'a Transfers,
    slow_bytes: u64,
    /// Those that are being read so.
    pub coming: RefCell<BTreeSet<Id>>,
    /// Files that are being written, and since when they are waited for.
    pub written: RefCell<BTreeMap<Id, i64>>,
    /// Those of them that were not read for that.
    pub waited_for: RefCell<BTreeSet<Id>>,
    /// Where by now is something else than what was seen there: it is looked at again.
    pub outdated: RefCell<Vec<Names>>,
    /// See [`Engine`](crate::engine::Engine).
    others: &'a BTreeSet<([u8; 32], [u8; 32])>,
    /// Local files that may be what the server has and calls otherwise.
    pub doubted: RefCell<Vec<(Id, Id)>>,
}

impl<'a> Looked<'a> {
    /// `written` is as it was after the last look.
    pub fn new(
        store: &'a Store,
        disk: &'a Arc<Disk>,
        written: BTreeMap<Id, i64>,
        others: &'a BTreeSet<([u8; 32], [u8; 32])>,
        (transfers, slow_bytes): (&'a Transfers, u64),
    ) -> Self {
        Self {
            store,
            disk,
            cut: RefCell::default(),
            read: Cell::default(),
            room: Cell::new(usize::MAX),
            unread: RefCell::default(),
            transfers,
            slow_bytes,
            coming: RefCell::default(),
            written: RefCell::new(written),
            waited_for: RefCell::default(),
            outdated: RefCell::default(),
            others,
            doubted: RefCell::default(),
        }
    }

    /// Has all that was read be durable here before anybody is told of it: after a power cut, what is gone would count as
    /// deleted, and what is old as the newest.
    ///
    /// # Errors
    /// Where the file system fails.
    pub fn settle(&self) -> Result<()> {
        match self.is_synced_together() {
            true => self.disk.sync().map_err(at(self.disk.path())),
            false => Ok(()),
        }
    }

    /// Whether so many files were read that one sync of the file system covers the rest.
    fn is_synced_together(&self) -> bool {
        self.read.get() > ALONE && self.disk.can_sync_all()
    }

    /// Whether a file is being written, and is to be waited for.
    fn is_written(&self, id: Id, file: &dyn File, stat: &Stat) -> bool {
        // To read it takes about so long, and is in vain while somebody writes.
        let is_recent = self.disk.now_ns().abs_diff(stat.ctime_ns) < QUIET_NS.max(stat.size);
        is_recent && file.has_writers() && !self.is_overdue(id, stat.size)
    }

    /// Whether a file that keeps changing has been waited for long enough. The first call starts the wait.
    fn is_overdue(&self, id: Id, size: u64) -> bool {
        let now = self.disk.now_ns();
        now.abs_diff(*self.written.borrow_mut().entry(id).or_insert(now))
            >= PATIENCE_NS.max(size.saturating_mul(20))
    }

    /// What the server has at a local place, though it has never heard of the directories above.
    fn there(&self, place: &Place) -> Result<Option<Id>> {
        let mut parent = place.parent;
        if self.store.remote(parent)?.is_none()
            && let Some(above) = self.store.local(parent)?
        {
            let Some(known) = self.there(&above.place)? else { return Ok(None) };
            parent = known;
        }
        self.store.remote_at(&Place { parent, name: place.name.clone() })
    }

    /// Takes note of a file that is as long as the server's, has more than one chunk, and is called otherwise.
    fn doubt(&self, id: Id, local: &Local, content: [u8; 32]) -> Result<()> {
        if local.info.size <= ChunkerProfile::V1.min() as u64 {
            return Ok(());
        }
        let known = if self.store.remote(id)?.is_some() { Some(id) } else { self.there(&local.place)? };
        let Some(other) = known else { return Ok(()) };
        let file = self.store.remote(other)?.and_then(|remote| remote.file);
        let there = file.filter(|file| file.bytes == local.info.size).and_then(|file| file.content);
        if there.is_some_and(|there| there != content && !self.others.contains(&(content, there))) {
            self.doubted.borrow_mut().push((id, other));
        }
        Ok(())
    }

    /// What a file was called that was synced, if it still holds that, and the server cuts it otherwise.
    fn as_synced(&self, id: Id, names: &Names, info: &Info, content: [u8; 32]) -> Result<Option<[u8; 32]>> {
        if info.size <= ChunkerProfile::V1.min() as u64 {
            return Ok(None);
        }
        let base = self.store.base(id)?.and_then(|base| base.kind?.content());
        let Some(Content(known)) = base.filter(|known| known.0 != content) else { return Ok(None) };
        let lengths = self.store.cuts(known)?.unwrap_or_default();
        if lengths.is_empty() || lengths.iter().map(|length| u64::from(*length)).sum::<u64>() != info.size {
            return Ok(None);
        }
        let is_so = self.disk.read(names).and_then(|(file, _)| called(&*file, &lengths));
        // It is the one that was read, if nobody has changed it since.
        let is_same = self
            .disk
            .stat(names)
            .is_ok_and(|now| now.is_some_and(|now| Info::of(&now) == Info { racy: false, ..*info }));
        Ok(is_so.is_ok_and(|so| so == Content(known) && is_same).then_some(known))
    }

    /// What was read of a large file beside all others; `None` as long as that goes on.
    fn read_beside(
        &self,
        id: Id,
        names: &Names,
        local: &Local,
        is_written: impl Fn(&dyn File, &Stat) -> bool,
    ) -> Option<io::Result<Option<Found>>> {
        let mut ways = self.transfers.ways();
        ways.read.keep(id, |info| *info == local.info);
        if let Some(read) = ways.read.take(id) {
            // It may be in another directory by now.
            let found = |Slow { before, cut }| {
                Found::of(self.disk, self.disk.stat(names)?, local.executable, before, cut)
            };
            return Some(read.and_then(found).map(Some));
        }
        if ways.read.get(id).is_none() && !ways.read.is_full() {
            let file = match open(self.disk, names, is_written) {
                Ok(Some(file)) => file,
                other => return Some(other.map(|_| None)),
            };
            ways.read.add(
                id,
                local.info,
                FileProgress::default(),
                read_slowly(self.disk.clone(), file).boxed(),
            );
        }
        None
    }

    /// Finds what a file holds and writes that down; or else takes note of why not, or not yet.
    ///
    /// # Errors
    /// Where the database fails.
    pub fn read(&self, id: Id, local: &mut Local) -> Result<()> {
        let is_later = self.waited_for.borrow().contains(&id) || self.coming.borrow().contains(&id);
        if is_later || self.unread.borrow().contains_key(&id) {
            return Ok(());
        }
        if local.info.size > OBJECT_BYTES_MAX {
            let why = format!("the file is larger than the limit of {} TiB", OBJECT_BYTES_MAX >> 40);
            self.unread.borrow_mut().insert(id, why);
            return Ok(());
        }
        let names = self.store.disk_names(id)?;
        let is_written = |file: &dyn File, stat: &Stat| self.is_written(id, file, stat);
        let found = if local.class == Class::File && local.info.size >= self.slow_bytes {
            match self.read_beside(id, &names, local, is_written) {
                Some(found) => found,
                None => {
                    self.written.borrow_mut().remove(&id);
                    self.coming.borrow_mut().insert(id);
                    return Ok(());
                }
            }
        } else {
            self.read.set(self.read.get() + 1);
            read(self.disk, &names, local, !self.is_synced_together(), is_written, || {
                self.is_overdue(id, local.info.size)
            })
        };
        if !matches!(found, Ok(None)) {
            self.written.borrow_mut().remove(&id);
        }
        match found {
            // That may take long: it is looked at now and then.
            Ok(None) if local.info.size > PATIENCE_NS / 20 => {
                let why = "a program is writing the file: it will be synced when the program finishes";
                self.unread.borrow_mut().insert(id, why.to_owned());
            }
            Ok(None) => drop(self.waited_for.borrow_mut().insert(id)),
            Ok(Some(Found { content, info, executable, chunks })) => {
                let known = self.as_synced(id, &names, &info, content)?;
                (local.content, local.info, local.unread) = (Some(known.unwrap_or(content)), info, false);
                local.executable = executable;
                self.store.put_local(id, local)?;
                if known.is_none() {
                    self.cut.borrow_mut().insert(id, chunks);
                    self.doubt(id, local, content)?;
                }
            }
            Err(error) => {
                let there = self.disk.stat(&names);
                let is_other = error.kind() == io::ErrorKind::NotFound
                    || there.is_ok_and(|there| there.is_none_or(|there| there.class != local.class));
                let why = match is_other {
                    true => "the file changed while it was being read".to_owned(),
                    false => format!("cannot be read: {error}"),
                };
                if is_other {
                    self.outdated.borrow_mut().push(names.clone());
                }
                tracing::debug!(?id, place = ?local.place, path = shown(&names), why, "cannot read a file");
                self.unread.borrow_mut().insert(id, why);
            }
        }
        Ok(())
    }
}

impl Forest for Looked<'_> {
    type Error = Error;

    fn node(&self, side: Side, id: Id) -> Result<Option<Node>> {
        if self.store.is_hidden(id)? {
            return Ok(None);
        }
        match side {
            Side::Remote => Ok(self.store.seen(id)?.unwrap_or_default()),
            Side::Local => {
                let Some(mut local) = self.store.local(id)? else { return Ok(None) };
                if local.unread {
                    self.read(id, &mut local)?;
                }
                Ok(local.node())
            }
        }
    }

    fn base(&self, id: Id) -> Result<Option<Base>> {
        // It is asked once of each node of a part.
        self.room.set(self.room.get().checked_sub(1).ok_or(Error::OutOfMemory)?);
        if self.store.is_hidden(id)? { Ok(None) } else { self.store.base(id) }
    }

    fn at(&self, side: Side, place: &Place) -> Result<Option<Id>> {
        let found = match side {
            Side::Local => self.store.local_at(place)?.map(|(id, _)| id),
            Side::Remote => self.store.remote_at(place)?,
        };
        match found {
            Some(id) if self.store.is_hidden(id)? => Ok(None),
            found => Ok(found),
        }
    }

    fn inside(&self, side: Side, parent: Id, prefix: &[u8]) -> Result<Vec<Id>> {
        let mut seen = Vec::new();
        for id in self.store.inside(side, parent, prefix)? {
            if !self.store.is_hidden(id)? {
                seen.push(id);
            }
        }
        Ok(seen)
    }

    fn is_reserved(&self, place: &Place) -> Result<bool> {
        Ok(self.store.is_left_behind(place)? || self.store.hidden_at(place)?.is_some())
    }

    fn is_brought_along(&self, id: Id) -> Result<bool> {
        self.store.is_brought_along(id)
    }

    fn unread_directories(&self, ids: &BTreeSet<Id>) -> Result<BTreeSet<Id>> {
        let mut found = BTreeSet::new();
        for id in ids {
            found.extend(self.store.local(*id)?.filter(|local| local.unread).map(|local| local.place.parent));
        }
        Ok(found)
    }
}

/// What was read of a file or link.
struct Found {
    content: [u8; 32],
    info: Info,
    executable: bool,
    chunks: Chunks,
}

impl Found {
    /// What a file holds that was `before` when it began to be read: it must be the same by now.
    fn of(
        disk: &Disk,
        after: Option<Stat>,
        executable: bool,
        (began_ns, before): (i64, Stat),
        cut: Cut,
    ) -> io::Result<Self> {
        let after = unchanged(&before, after)?;
        if cut.bytes != after.size {
            return Err(io::Error::other("a program is writing the file"));
        }
        let (Content(content), chunks) = (cut.content, Arc::new(cut.chunks));
        let executable = disk.executable(&after, executable);
        Ok(Self { content, info: Info::of_read(&after, began_ns), executable, chunks })
    }
}

/// What is at a place: it must be the same before and after it was read, and is durable then where it `syncs`. `None` of a file
/// that `is_written`. Of a file that keeps growing, such as a log, the beginning is taken once it `is_overdue`.
fn read(
    disk: &Disk,
    names: &Names,
    local: &Local,
    syncs: bool,
    is_written: impl Fn(&dyn File, &Stat) -> bool,
    is_overdue: impl Fn() -> bool,
) -> io::Result<Option<Found>> {
    if local.class == Class::Link {
        let now = disk.now_ns();
        let before = disk.stat(names)?.ok_or(io::ErrorKind::NotFound)?;
        let target = disk.read_link(names)?;
        if syncs {
            disk.sync_names(names)?;
        }
        unchanged(&before, disk.stat(names)?)?;
        let chunks = Arc::new(vec![(ChunkId::of(&target), target.len() as u32)]);
        let content = content_of(chunks.iter().copied());
        return Ok(Some(Found { content, info: Info::of_read(&before, now), executable: false, chunks }));
    }
    let Some(file) = open(disk, names, is_written)? else { return Ok(None) };
    let before = begin(disk, &*file, syncs)?;
    let cut = cut(&*file, before.1.size)?;
    let has_grown = |after: Stat| after.inode == before.1.inode && after.size > before.1.size;
    let after = disk.stat(names)?;
    if !after.is_some_and(has_grown) {
        return Found::of(disk, after, local.executable, before, cut).map(Some);
    }
    if !is_overdue() {
        return Ok(None);
    }
    // A second reading shows that the bytes were only appended to, and not changed.
    if begun(&*file, &cut.chunks).0 != cut.chunks.len() {
        return Err(io::Error::other("a program is writing the file"));
    }
    let (Content(content), executable) = (cut.content, disk.executable(&before.1, local.executable));
    Ok(Some(Found { content, info: Info::of(&before.1), executable, chunks: Arc::new(cut.chunks) }))
}

/// A file that can be read now; `None` of one that `is_written`.
fn open(
    disk: &Disk,
    names: &Names,
    is_written: impl Fn(&dyn File, &Stat) -> bool,
) -> io::Result<Option<Box<dyn File>>> {
    let (file, seen) = disk.read(names)?;
    check_closed(disk, names, &*file, false)?;
    Ok((!is_written(&*file, &seen)).then_some(file))
}

/// When it begins to be read, and what it is then.
fn begin(disk: &Disk, file: &dyn File, syncs: bool) -> io::Result<(i64, Stat)> {
    // Whoever writes through memory changes a file's times once, until that is durable: only from then on it is seen again.
    if syncs || file.has_writers() {
        file.sync()?;
    }
    Ok((disk.now_ns(), file.stat()?))
}

/// What was read of a large file, and when that began, and what it was then.
pub struct Slow {
    before: (i64, Stat),
    cut: Cut,
}

/// Reads a file a little at a time, and has others go on meanwhile.
async fn read_slowly(disk: Arc<Disk>, file: Box<dyn File>) -> io::Result<Slow> {
    let shared = disk.clone();
    let opened = disk.elsewhere(move || begin(&shared, &*file, true).map(|before| (before, file))).await;
    let (before, file) = opened?;
    let mut cutter = Cutter::new(file, before.1.size);
    loop {
        let (read, rest) = disk.elsewhere(move || (cutter.step(), cutter)).await;
        if let Some(cut) = read? {
            return Ok(Slow { before, cut });
        }
        cutter = rest;
    }
}

fn unchanged(before: &Stat, after: Option<Stat>) -> io::Result<Stat> {
    let after = after.ok_or(io::ErrorKind::NotFound)?;
    let same = before.class == after.class && Info::of(before) == Info::of(&after);
    if same { Ok(after) } else { Err(io::Error::other("a program is writing the file")) }
}
