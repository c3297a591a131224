//! The files that steps need, fetched side by side. What there is of one stays on the disk when the connection breaks or the
//! daemon is killed: the next attempt asks for the rest.

use crate::engine::{Engine, Means, push::remote::id_of, transfers::EDIT_WEIGHT_ONE_IN, vain::Goes};
use crate::{
    chunks::{self, ZEROS},
    databases::check_closed,
    delta::Lacking,
    disk::Temporary,
    download::{Download, Found, write},
    error::{Error, Result, at, plain},
    partial,
    state::{RemoteFile, disk_names, key_of, names_in, names_of},
    system::{Names, read_exact_at, yield_now},
};
use futures::{FutureExt, StreamExt, future::BoxFuture, stream};
use holdfast_client_sync::{Content, Id, Kind, Side, Step, Tree};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{ChunkId, NodeId},
    limits::{FETCHED_FILE_BYTES_MAX, FETCHED_FILES_MAX},
    manifest::content_of,
};
use holdfast_proto::sync::{NamedVersion, Range, VersionOf, failure::Code};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

/// Files that are fetched at once.
const FETCHED_AT_ONCE: usize = 16;

/// A file to be fetched.
struct Wanted {
    id: Id,
    key: Vec<u8>,
    of: VersionOf,
    file: RemoteFile,
    content: Content,
    /// The local file that it replaces.
    replaced: Option<Names>,
    /// Another one that holds the same.
    like: Option<Names>,
    /// It takes long, and nothing here waits for it.
    goes_beside: bool,
}

/// What became of files that were to be fetched.
#[derive(Default)]
pub(in crate::engine) struct Fetched {
    pub ready: BTreeMap<Id, Temporary>,
    /// What broke the connection.
    pub broken: Option<Error>,
}

impl Wanted {
    /// Local files of whose chunks it may be made.
    fn local(&self) -> impl Iterator<Item = &Names> {
        self.like.iter().chain(&self.replaced)
    }

    /// Whether `data` is the file's content, as a single chunk.
    fn is(&self, data: &[u8]) -> bool {
        let chunk = (!data.is_empty()).then(|| (ChunkId::of(data), data.len() as u32));
        Content(content_of(chunk)) == self.content
    }
}

impl Engine {
    /// Fetches the files that steps need, as far as the connection goes: what is ready is durable. Large ones go on beside what
    /// comes after them, and are late until they are there.
    pub(in crate::engine) async fn fetch_all(&mut self, steps: &[Step], server: &Tree) -> Fetched {
        let fetched = self.receive_all(steps, server).await;
        match self.means.disk.settle() {
            Ok(()) => fetched,
            Err(error) => {
                fetched.ready.values().for_each(|temporary| self.means.disk.discard(temporary));
                Fetched { ready: BTreeMap::new(), broken: Some(at(self.means.disk.path())(error)) }
            }
        }
    }

    async fn receive_all(&mut self, steps: &[Step], server: &Tree) -> Fetched {
        let means = self.means.clone();
        let fetch = |wanted: Wanted| {
            let means = means.clone();
            async move { (means.fetch(&wanted).await, wanted) }.boxed()
        };
        let steps: Vec<&Step> = steps.iter().filter(|step| !self.is_in_vain(Goes::Here, step)).collect();
        let brings = |step: &&&Step| matches!(step, Step::Create { .. } | Step::Edit { .. });
        let by_id: BTreeMap<Id, &Step> =
            steps.iter().filter(brings).map(|step| (id_of(step), *step)).collect();
        let (large, mut others): (Vec<_>, Vec<_>) =
            self.wanted(&steps, server).into_iter().partition(|wanted| wanted.goes_beside);
        others.retain(|wanted| {
            let node = server.get(wanted.id).or_else(|| self.state.trees.remote.get(wanted.id));
            let place = node.map(|node| node.place.clone());
            !place.is_some_and(|place| {
                self.waits_for_database(Side::Remote, wanted.id, &place).unwrap_or(false)
            })
        });
        for wanted in &others {
            // It went beside until now. Two would write to what has come of it.
            let left = self.transfers.ways().here.keep(wanted.id, |_| false);
            left.iter().for_each(|left| self.means.disk.leave(left));
        }
        let (began_ns, inline) =
            (means.disk.now_ns(), BTreeSet::from_iter(others.iter().map(|wanted| wanted.id)));
        let mut ended: Vec<_> = large.into_iter().filter_map(|wanted| self.fetch_beside(wanted)).collect();
        let others = means.fetch_small(others, &mut ended).await;
        // An error can end the loop below, which must have taken every written file by then.
        ended.sort_by_key(|(result, _)| result.is_err());
        let fetches: Vec<BoxFuture<'_, _>> = others.into_iter().map(fetch).collect();
        let mut results = stream::iter(ended).chain(stream::iter(fetches).buffer_unordered(FETCHED_AT_ONCE));
        let mut fetched = Fetched::default();
        while let Some((result, wanted)) = results.next().await {
            match result {
                Ok(temporary) => drop(fetched.ready.insert(wanted.id, temporary)),
                // One that the server cannot read keeps no other from coming.
                Err(error) if error.is_passing() && error.code() != Some(Code::Internal) => {
                    fetched.broken = Some(error);
                    return fetched;
                }
                // It has another version by now, or is gone: the journal says so.
                Err(error) if error.code() == Some(Code::NotFound) => {}
                Err(error) => {
                    if let Some(step) = by_id.get(&wanted.id) {
                        self.give_up(Goes::Here, step, &error);
                    }
                    self.note(wanted.id, &names_in(&wanted.key), &error);
                }
            }
        }
        let received = inline.iter().filter_map(|id| fetched.ready.get(id)).map(|file| file.received).sum();
        means.down.record(received, began_ns, means.disk.now_ns());
        fetched
    }

    /// What became of a large file. One that has not ended is late.
    fn fetch_beside(&mut self, wanted: Wanted) -> Option<(Result<Temporary>, Wanted)> {
        let transfers = self.transfers.clone();
        let mut ways = transfers.ways();
        let left = ways.here.keep(wanted.id, |file| *file == wanted.file);
        left.iter().for_each(|left| self.means.disk.leave(left));
        if let Some(result) = ways.here.take(wanted.id) {
            return Some((result, wanted));
        }
        self.pass.late.insert(wanted.id);
        // Little of an edited file usually travels.
        let weight = if wanted.replaced.is_some() {
            wanted.file.bytes / EDIT_WEIGHT_ONE_IN
        } else {
            wanted.file.bytes
        };
        if !ways.here.goes(wanted.id) && ways.here.has_room_for(weight) {
            if ways.here.is_empty() {
                self.start_probe(Side::Local, wanted.file.bytes);
            }
            let (id, file, (means, progress)) =
                (wanted.id, wanted.file, self.means.for_file(wanted.file.bytes, weight));
            let work = async move {
                let began_ns = means.disk.now_ns();
                let fetched = means.fetch(&wanted).await?;
                means.down.record(fetched.received, began_ns, means.disk.now_ns());
                Ok(fetched)
            };
            ways.here.add(id, file, progress, work.boxed());
        }
        None
    }

    /// Whether there is no such directory here, as it could not be made when that was tried last.
    fn is_unmade(&self, directory: Id) -> bool {
        self.retries.unmade.contains(&directory) && !self.state.trees.local.contains(directory)
    }

    fn wanted(&self, steps: &[&Step], server: &Tree) -> Vec<Wanted> {
        let mut wanted = Vec::new();
        for step in steps {
            let (id, kind) = match step {
                // It comes once there is a place for it.
                Step::Create { node, .. }
                    if self.is_unmade(node.place.parent) || self.is_taken(&node.place) =>
                {
                    continue;
                }
                Step::Create { id, node } => (*id, &node.kind),
                Step::Edit { id, kind } => (*id, kind),
                Step::Move { .. } | Step::Mark { .. } | Step::Remove { .. } => continue,
            };
            let (Kind::File { content } | Kind::Link { content }) = kind else { continue };
            let (Id::Known(NodeId(node)), Some(file)) = (id, self.state.file(id)) else { continue };
            // As long as nobody knows whether the old one is what it was, nothing is put in its place.
            if self.state.infos.get(&id).is_some_and(|info| info.racy) {
                continue;
            }
            // It may be called otherwise by now than when the pass began.
            let tree = if self.state.trees.remote.contains(id) { &self.state.trees.remote } else { server };
            let key = key_of(&names_of(tree, id), false);
            let local = &self.state.trees.local;
            let replaced = local.contains(id).then(|| disk_names(local, id));
            let holder = self.store.holder(Side::Local, content.0).ok().flatten();
            let like = holder.and_then(|holder| self.store.disk_names(holder).ok());
            let of = VersionOf { node, version: file.version };
            // A file that has its place waits for it there; a directory does not.
            let is_taken = matches!(step, Step::Create { node, .. }
                if local.at(&node.place).is_some_and(|holder| local.is_directory(holder)));
            let goes_beside = self.is_large(Side::Local, id, file.bytes) && like.is_none() && !is_taken;
            wanted.push(Wanted { id, key, of, file, content: *content, replaced, like, goes_beside });
        }
        wanted
    }
}

impl Means {
    fn download<'a>(&'a self, wanted: &'a Wanted) -> Download<'a> {
        Download { api: &*self.api, space: &self.space, key: &wanted.key, of: wanted.of }
    }

    /// Fetches the small ones of `files` in one call, and adds them to `ended`. Returns the files that are left. They include
    /// those that the batch did not deliver, because only a file's own call tells what is wrong with it.
    async fn fetch_small(
        &self,
        files: Vec<Wanted>,
        ended: &mut Vec<(Result<Temporary>, Wanted)>,
    ) -> Vec<Wanted> {
        let (mut batch, mut left) = (Vec::new(), Vec::new());
        for wanted in files {
            let fits =
                batch.len() < FETCHED_FILES_MAX && (1..=FETCHED_FILE_BYTES_MAX).contains(&wanted.file.bytes);
            match fits && wanted.like.is_none() && self.check_replaceable(&wanted).is_ok() {
                true => batch.push(wanted),
                false => left.push(wanted),
            }
        }
        let mut written = Vec::new();
        let received = if batch.len() > 1 { self.receive_batch(&batch, &mut written).await } else { Ok(()) };
        let mut batch = batch.into_iter();
        ended.extend(written.into_iter().map(Ok).zip(&mut batch));
        match received {
            Err(error) if error.is_broken_link() => {
                ended.extend(batch.next().map(|wanted| (Err(error), wanted)));
                Vec::new()
            }
            Ok(()) | Err(_) => batch.chain(left).collect(),
        }
    }

    /// Writes the files of a batch aside as they arrive, up to the first that fails.
    async fn receive_batch(&self, batch: &[Wanted], written: &mut Vec<Temporary>) -> Result<()> {
        let files: Vec<NamedVersion> = batch
            .iter()
            .map(|wanted| NamedVersion { path: wanted.key.clone(), of: Some(wanted.of), near: None })
            .collect();
        let bytes = batch.iter().map(|wanted| wanted.file.bytes).sum();
        let mut room = self.prefetch.make_room(bytes).map_err(at(self.disk.path()))?;
        let Some(mut receiving) = self.api.fetch_files(&self.space, files).await? else { return Ok(()) };
        for wanted in batch {
            let next = receiving.next().await?;
            let Some(data) = next.filter(|data| wanted.is(data)) else { break };
            written.push(self.write_single(wanted.file, &data).map_err(at(self.disk.path()))?);
            room.fill(wanted.file.bytes);
            yield_now().await;
        }
        Ok(())
    }

    /// Fails if the local file is a database in use. It is not replaced as long as that is so.
    fn check_replaceable(&self, wanted: &Wanted) -> io::Result<()> {
        if let Some(names) = &wanted.replaced
            && let Ok((file, _)) = self.disk.read(names)
        {
            check_closed(&self.disk, names, &*file, true)?;
        }
        Ok(())
    }

    /// Writes a version of a file aside.
    async fn fetch(&self, wanted: &Wanted) -> Result<Temporary> {
        let path = String::from_utf8_lossy(&wanted.key).into_owned();
        self.check_replaceable(wanted).map_err(at(&path))?;
        if let Some(data) = self.fetch_single(wanted, &path).await? {
            return self.write_single(wanted.file, &data).map_err(at(path));
        }
        let fetched = self.fetch_chunks(wanted, &path).await;
        // What broke off goes on from there. Anything else would break at the same place again.
        let goes_on = |error: &Error| {
            // What is not found may only be called otherwise by now.
            error.is_passing() || matches!(error, Error::Changed(_)) || error.code() == Some(Code::NotFound)
        };
        match &fetched {
            Ok(_) => partial::remove(&self.disk, wanted.of.node, Some(wanted.of)),
            Err(error) if goes_on(error) => {}
            Err(_) => partial::remove(&self.disk, wanted.of.node, None),
        }
        fetched
    }

    /// A file that has no second chunk: what its first is, the name of its content tells, and nobody need be asked. `None` where
    /// it is larger, or was cut otherwise.
    async fn fetch_single(&self, wanted: &Wanted, path: &str) -> Result<Option<Vec<u8>>> {
        let bytes = wanted.file.bytes;
        if bytes > ChunkerProfile::V1.min() as u64 {
            return Ok(None);
        }
        let copy = |names: &Names| {
            let (file, stat) = self.disk.read(names).ok().filter(|(_, stat)| stat.size == bytes)?;
            let mut data = vec![0; stat.size as usize];
            read_exact_at(&*file, &mut data, 0).ok().map(|()| data)
        };
        if let Some(copy) = wanted.local().filter_map(copy).find(|data| wanted.is(data)) {
            return Ok(Some(copy));
        }
        let _room = self.prefetch.make_room(bytes).map_err(at(path))?;
        let mut data = Vec::with_capacity(bytes as usize);
        if bytes > 0 {
            let take = |piece: &[u8]| {
                data.extend_from_slice(piece);
                Ok(())
            };
            // Its id is needed only for a chunk that is patched.
            let whole = Lacking { id: ZEROS.0, range: Range { start: 0, end: bytes }, like: None };
            self.download(wanted).receive(&Found::default(), vec![whole], take).await?;
        }
        match wanted.is(&data) {
            // Nobody cuts a link otherwise.
            false if wanted.file.link => Err(Error::Damaged(format!("the downloaded data of {path}"))),
            is_it => Ok(is_it.then_some(data)),
        }
    }

    fn write_single(&self, file: RemoteFile, data: &[u8]) -> io::Result<Temporary> {
        let mut temporary = match file.link {
            true => self.disk.link_aside(data, file.mtime_ns),
            false => self.disk.write_aside(|out| write(out, data), file.mtime_ns, file.executable, false),
        }?;
        temporary.received = file.bytes;
        Ok(temporary)
    }

    /// A file of which some chunks may be here.
    async fn fetch_chunks(&self, wanted: &Wanted, path: &str) -> Result<Temporary> {
        let listed = self.api.manifest(&self.space, &wanted.key, Some(wanted.of)).await?;
        if Content(content_of(listed.chunks.iter().copied())) != wanted.content {
            return Err(Error::Damaged(format!("the server's chunk list for {path}")));
        }
        if wanted.file.link {
            return plain(format!("{path}: the target of this symbolic link is too long"));
        }
        let name = partial::name(wanted.of);
        let (out, there, start) = match self.prefetch.take(wanted.content, &listed.chunks, &name) {
            Some(prefetched) => prefetched,
            None => partial::open(&self.disk, wanted.of, &listed.chunks).map_err(at(path))?,
        };
        let chunks = &listed.chunks[there..];
        let here = if chunks.is_empty() { Found::default() } else { self.found_here(wanted) };
        // What is here already is written once more; a hole is not.
        let full = chunks.iter().filter(|chunk| **chunk != *ZEROS);
        let needed = full.map(|(_, bytes)| u64::from(*bytes)).sum();
        let mut room = self.prefetch.make_room(needed).map_err(at(path))?;
        self.progress.set_remaining(needed);
        let mut wrote = |bytes| {
            room.fill(bytes);
            self.progress.advance(bytes);
        };
        let received = self.download(wanted).append(&*out, (start, chunks), &here, &mut wrote).await?;
        let (file, alone) = (wanted.file, wanted.goes_beside);
        let mut temporary =
            self.disk.finish(&name, &*out, file.mtime_ns, file.executable, alone).map_err(at(path))?;
        (temporary.cuts, temporary.received) = (chunks::odd_lengths(&listed.chunks), received);
        Ok(temporary)
    }

    /// What is on the disk already: in files that are like it, and of what came of other versions before the connection broke.
    fn found_here(&self, wanted: &Wanted) -> Found {
        let mut found = Found::default();
        let like = wanted.local().filter_map(|names| self.disk.read(names).ok().map(|(file, _)| file));
        for file in like.chain(partial::others(&self.disk, wanted.of)) {
            let size = file.stat().map_or(0, |stat| stat.size);
            let Ok(cut) = chunks::cut(&*file, size) else { continue };
            found.add(file, &cut.chunks);
            if cut.content == wanted.content {
                break;
            }
        }
        found
    }
}
