//! Sending what the server does not have of files: chunks, as deltas where that is less, and lists of chunks as runs of those
//! that it has.

use crate::engine::{Engine, Means, key, push::remote::id_of, turns::TURN_NS, vain::Goes};
use crate::{
    chunks,
    delta::{Base, Encoder, bases, may_be_of_delta, same_offsets},
    error::{Error, Result},
    runs::runs,
    staging::{Lacking, Staging},
    state::{Chunks, Info, disk_names, key_of, shown},
    system::{Names, read_exact_at, yield_now},
};
use bytes::Bytes;
use futures::{
    FutureExt, StreamExt, TryStreamExt,
    future::{join, ready},
    stream,
};
use holdfast_client_sync::{Content, Id, Kind, Node, Side, Step};
use holdfast_core::ids::{ChunkId, NodeId};
use holdfast_proto::sync::{
    NameChange, NamedVersion, Put, Run, VersionOf, failure::Code, name_change::Change,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Smaller files are sent in whole: to ask what they differ in would take longer.
const DELTA_FROM: u64 = 32 << 10;

/// Of files of fewer chunks all are named: that is less work for the server than runs are.
const LONG: usize = 32;

/// Files of which the server is asked something at once.
const ASKED_AT_ONCE: usize = 16;

/// Versions that are named at once.
const VERSIONS_MAX: usize = 64;

/// Bytes that are uploaded ahead of their commits. The first commit waits for them.
const AHEAD_BYTES_MAX: u64 = 16 << 20;

/// A change as the server is told of it.
pub(in crate::engine) struct Told {
    pub change: NameChange,
    /// The version that its runs and deltas build on.
    base: Option<Base>,
}

/// A file or link that chunks are read from.
struct Source {
    names: Names,
    is_link: bool,
    /// What it was when its chunks were hashed.
    info: Option<Info>,
}

/// Where a chunk is on the disk.
#[derive(Clone)]
struct Place {
    file: Arc<Source>,
    offset: u64,
    bytes: u32,
}

/// Whether an upload hashes chunks again as it reads them. The server verifies each chunk in any case.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rehash {
    /// Only those of files whose size or times have changed.
    IfChanged,
    Always,
}

impl Engine {
    /// Tells of files that were edited what the server does not know of them.
    pub(in crate::engine) async fn shorten(
        &mut self,
        steps: &[Step],
        changes: &[NameChange],
    ) -> Result<Vec<Told>> {
        let (means, mut asked) = (&self.means, Vec::with_capacity(changes.len()));
        for (step, change) in steps.iter().zip(changes) {
            let is_worth_it =
                |put: &Put| put.chunks.len() >= LONG || !put.chunks.is_empty() && put.bytes() >= DELTA_FROM;
            // Where it is moved as well, the server knows it by its old path until then.
            let stays = |put: &Put| put.path == key(&self.state.trees.remote, id_of(step));
            asked.push(match &change.change {
                Some(Change::Put(put)) if is_worth_it(put) && stays(put) && !self.retries.whole => {
                    means.shortened(put).boxed()
                }
                _ => ready(Ok(None)).boxed(),
            });
        }
        let told: Vec<Option<Told>> = stream::iter(asked).buffered(ASKED_AT_ONCE).try_collect().await?;
        let whole = |(told, change): (Option<Told>, &NameChange)| {
            told.unwrap_or_else(|| Told { change: change.clone(), base: None })
        };
        Ok(told.into_iter().zip(changes).map(whole).collect())
    }

    /// Uploads the new small files of several commits together. Each of those commits then takes one round trip instead of three.
    pub(in crate::engine) async fn send_ahead(&mut self, steps: &[Step]) -> Result<()> {
        if steps.len() <= self.pace.commit || self.is_read_only {
            return Ok(());
        }
        let (mut wanted, mut places, mut total) = (Vec::new(), BTreeMap::<ChunkId, Place>::new(), 0);
        for step in steps {
            let Step::Create { id, .. } = step else { continue };
            let Some(&[(chunk, bytes)]) = self.state.cut.get(id).map(|cut| cut.as_slice()) else { continue };
            if u64::from(bytes) >= self.large_bytes(Side::Remote)
                || places.contains_key(&chunk)
                || self.is_held_by_ignore_file(step)
                || self.is_in_vain(Goes::There, step)
                || self.holder(*id)?.is_some()
            {
                continue;
            }
            total += u64::from(bytes);
            if total > AHEAD_BYTES_MAX {
                break;
            }
            places.insert(chunk, Place { file: self.source(*id), offset: 0, bytes });
            wanted.push(chunk);
        }
        if wanted.is_empty() || !self.patterns_hold() {
            return Ok(());
        }
        let (began_ns, mut wanted) = (self.means.disk.now_ns(), wanted.as_slice());
        // What is not sent ahead goes with its commit.
        while !wanted.is_empty() {
            let mut room = self.turn_bytes(Side::Remote);
            // The first short uploads on a long path are slow only because of its round trips, so a last turn is always allowed.
            if self.means.disk.now_ns().abs_diff(began_ns) > TURN_NS / 2
                && bytes_of(wanted, &places) > 2 * room
            {
                break;
            }
            let fits = |id: &&ChunkId| {
                let before = room;
                room = room.saturating_sub(bytes_of(&[**id], &places));
                before > 0
            };
            let (turn, later) = wanted.split_at(wanted.iter().take_while(fits).count().max(1));
            match self.means.send_missing(turn.to_vec(), &places).await {
                Ok(()) => self.state.sent_ahead.extend(turn),
                Err(error) if error.is_broken_link() => return Err(error),
                // The commits find out which files are the cause.
                Err(error) => {
                    tracing::debug!(%error, "cannot upload files ahead of their commits");
                    break;
                }
            }
            wanted = later;
        }
        Ok(())
    }

    /// Whether the server is known to have the content that a step brings, so that it takes no part of a turn.
    pub(in crate::engine) fn is_there_already(&self, id: Id) -> Result<bool> {
        Ok(match self.state.cut.get(&id).map(|cut| cut.as_slice()) {
            Some([(chunk, _)]) => self.state.sent_ahead.contains(chunk),
            Some(_) | None => self.holder(id)?.is_some(),
        })
    }

    fn source(&self, id: Id) -> Arc<Source> {
        let local = &self.state.trees.local;
        let is_link = local.get(id).is_some_and(|node| matches!(node.kind, Kind::Link { .. }));
        Arc::new(Source { names: disk_names(local, id), is_link, info: self.state.infos.get(&id).copied() })
    }

    /// Where the chunks are that are told of a file; its `whole` list says where they begin.
    fn places(&self, step: &Step, told: &Put, whole: &Put) -> Vec<(ChunkId, Place)> {
        let source = self.source(id_of(step));
        let fresh: BTreeSet<&[u8]> = told.chunks.iter().map(|chunk| chunk.id.as_slice()).collect();
        let (mut found, mut offset) = (Vec::new(), 0);
        for chunk in &whole.chunks {
            if let Some(id) = ChunkId::from_slice(&chunk.id).filter(|_| fresh.contains(chunk.id.as_slice())) {
                found.push((id, Place { file: source.clone(), offset, bytes: chunk.bytes }));
            }
            offset += u64::from(chunk.bytes);
        }
        found
    }

    /// Sends the chunks of files that the server does not have. Whether it has all of them then: much of a single file goes on
    /// beside what comes after it.
    pub(in crate::engine) async fn send(
        &mut self,
        steps: &[Step],
        changes: &[NameChange],
        told: &[Told],
    ) -> Result<bool> {
        let alone = if let [alone] = steps { Some(alone) } else { None };
        let ended = alone.and_then(|step| self.transfers.ways().there.take(id_of(step)));
        let has_ended = ended.transpose()?.is_some();
        let (mut wanted, mut places, mut versions) = (Vec::new(), BTreeMap::new(), Vec::new());
        for ((step, change), Told { change: told, .. }) in steps.iter().zip(changes).zip(told) {
            let (Some(Change::Put(put)), Some(Change::Put(whole))) = (&told.change, &change.change) else {
                continue;
            };
            if !put.segments.is_empty() && !has_ended && !self.stage(step, put, alone.is_some()).await? {
                return Ok(false);
            }
            versions.extend(self.alike(id_of(step), put)?);
            for (id, place) in self.places(step, put, whole) {
                if places.insert(id, place).is_none() && !self.state.sent_ahead.remove(&id) {
                    wanted.push(id);
                }
            }
        }
        if wanted.is_empty() {
            return Ok(true);
        }
        let missing = self.means.missing(wanted, &versions).await?;
        if missing.is_empty() {
            return Ok(true);
        }
        let bases: Vec<Base> = told.iter().filter_map(|told| told.base.clone()).collect();
        if let Some(brought) = alone.and_then(Step::brings)
            && bytes_of(&missing, &places) >= self.large_bytes(Side::Remote)
        {
            self.send_beside(brought, &changes[0], (missing, places, bases));
            return Ok(false);
        }
        self.means.send(&missing, &places, &bases, 0).await.map(|()| true)
    }

    /// Stages a file's segments, `beside` what comes after it or now. Whether the server has them by then.
    async fn stage(&mut self, step: &Step, put: &Put, beside: bool) -> Result<bool> {
        let (Step::Create { node: Node { kind, .. }, .. } | Step::Edit { kind, .. }) = step else {
            return Ok(true);
        };
        let id = id_of(step);
        let (source, alike) = (self.source(id), self.alike(id, put)?);
        // It could be read when the commit was planned.
        let chunks = self.cut(id, kind).map_err(|_| Error::Changed(shown(&source.names)))?;
        let before = put.on.and(self.state.file(id)).map_or(0, |file| file.bytes);
        let what = kind.content().filter(|_| beside).map(|content| (content, chunks.clone()));
        let path = put.path.clone();
        let (means, progress) = self.means.for_file(chunks::size(&chunks), chunks::size(&chunks));
        let work = async move { means.stage(source, &path, &chunks, &alike, before).await }.boxed();
        let Some(what) = what else { return work.await.map(|()| true) };
        self.transfers.ways().there.add(id, what, progress, work);
        self.pass.late.insert(id);
        Ok(false)
    }

    /// Versions on the server that may hold a file's chunks: first the one that it builds on.
    fn alike(&self, id: Id, put: &Put) -> Result<Vec<NamedVersion>> {
        let path = key(&self.state.trees.remote, id);
        let before = put.on.map(|of| NamedVersion { path, of: Some(of), near: None });
        Ok(before.into_iter().chain(self.holder(id)?).collect())
    }

    fn send_beside(
        &mut self,
        (id, content): (Id, Content),
        change: &NameChange,
        (missing, places, bases): (Vec<ChunkId>, BTreeMap<ChunkId, Place>, Vec<Base>),
    ) {
        let Some(Change::Put(put)) = &change.change else { return };
        let chunks: Vec<_> = put
            .chunks
            .iter()
            .filter_map(|chunk| Some((ChunkId::from_slice(&chunk.id)?, chunk.bytes)))
            .collect();
        let weight = bytes_of(&missing, &places);
        let is_first = self.transfers.ways().there.is_empty();
        if is_first {
            self.start_probe(Side::Remote, weight);
        }
        let (means, progress) = self.means.for_file(chunks::size(&chunks), weight);
        let work = async move { means.send(&missing, &places, &bases, 0).await }.boxed();
        self.transfers.ways().there.add(id, (content, Chunks::new(chunks)), progress, work);
        self.pass.late.insert(id);
    }

    /// A version on the server that holds what a file does by now.
    fn holder(&self, id: Id) -> Result<Option<NamedVersion>> {
        let kind = self.state.trees.local.get(id).map(|node| &node.kind);
        let Some(Kind::File { content }) = kind else { return Ok(None) };
        let found = self.store.holder(Side::Remote, content.0)?;
        let Some(holder @ Id::Known(NodeId(node))) = found else {
            return Ok(None);
        };
        let file = self.store.remote(holder)?.and_then(|remote| remote.file);
        let of = file.map(|file| VersionOf { node, version: file.version });
        let names = self.store.remote_names(holder)?;
        Ok(names.map(|names| NamedVersion { path: key_of(&names, false), of, near: None }))
    }
}

fn bytes_of(chunks: &[ChunkId], places: &BTreeMap<ChunkId, Place>) -> u64 {
    chunks.iter().filter_map(|id| places.get(id)).map(|place| u64::from(place.bytes)).sum()
}

impl Means {
    /// What is to be told of a file, given the version that it builds on.
    async fn shortened(&self, put: &Put) -> Result<Option<Told>> {
        let Some(of) = put.on else { return Ok(None) };
        let listed = match self.api.manifest(&self.space, &put.path, Some(of)).await {
            Ok(listed) => listed,
            // It is another by now: the commit will say so.
            Err(error) if error.code().is_some() => return Ok(None),
            Err(error) => return Err(error),
        };
        let old = listed.chunks;
        let new: Vec<(ChunkId, u32)> = put
            .chunks
            .iter()
            .filter_map(|chunk| Some((ChunkId::from_slice(&chunk.id)?, chunk.bytes)))
            .collect();
        let (found, like) = (runs(&old, &new), bases((0, &old), (0, &new)));
        let base = Some(Base { path: put.path.clone(), of, bytes: chunks::size(&old), like });
        let told = |put| Told { change: NameChange { change: Some(Change::Put(put)), within: None }, base };
        if new.len() < LONG || found.iter().all(|run| run.first.is_none()) {
            return Ok(Some(told(put.clone())));
        }
        let (mut fresh, mut at) = (Vec::new(), 0);
        for run in &found {
            if run.first.is_none() {
                fresh.extend_from_slice(&put.chunks[at..at + run.count]);
            }
            at += run.count;
        }
        let runs = found
            .iter()
            .map(|run| Run { first: run.first.map(|first| first as u32), count: run.count as u32 });
        Ok(Some(told(Put { chunks: fresh, runs: runs.collect(), ..put.clone() })))
    }

    /// Sends and stages the segments of a file that the server lacks. The version that it builds on has `before` bytes.
    async fn stage(
        &self,
        file: Arc<Source>,
        path: &[u8],
        chunks: &[(ChunkId, u32)],
        alike: &[NamedVersion],
        before: u64,
    ) -> Result<()> {
        let mut staging = Staging::new(chunks, before).offered_at(path, alike);
        // A segment is staged while the next one is sent.
        let mut unstaged = None;
        while let Some(segment) = staging.next(&*self.api, &self.space, self.disk.now_ns()).await? {
            // The daily renewal lists the segment that is sent but not yet staged as missing.
            if unstaged.as_ref().is_some_and(|(chunks, _)| *chunks == segment.chunks) {
                continue;
            }
            let previous = match unstaged.replace((segment.chunks, segment.part.clone())) {
                Some((chunks, part)) => self.api.stage(&self.space, chunks, part),
                None => ready(Ok(())).boxed(),
            };
            let (staged, sent) =
                join(previous, self.send_segment(&file, &segment, alike, before).boxed()).await;
            staged.and(sent)?;
        }
        match unstaged {
            Some((chunks, part)) => self.api.stage(&self.space, chunks, part).await,
            None => Ok(()),
        }
    }

    async fn send_segment(
        &self,
        file: &Arc<Source>,
        segment: &Lacking<'_>,
        alike: &[NamedVersion],
        before: u64,
    ) -> Result<()> {
        let (mut wanted, mut places, mut offset) = (Vec::new(), BTreeMap::new(), segment.range.start);
        for &(id, bytes) in segment.chunks {
            if places.insert(id, Place { file: file.clone(), offset, bytes }).is_none() {
                wanted.push(id);
            }
            offset += u64::from(bytes);
        }
        let missing = self.missing(wanted, &segment.near(alike)).await?;
        let base = Base::of(alike, before, same_offsets(before, (segment.range.start, segment.chunks)));
        self.send(&missing, &places, base.as_slice(), segment.behind).await
    }

    /// Sends those of the `wanted` chunks that the server does not have.
    async fn send_missing(&self, wanted: Vec<ChunkId>, places: &BTreeMap<ChunkId, Place>) -> Result<()> {
        let missing = self.missing(wanted, &[]).await?;
        if missing.is_empty() { Ok(()) } else { self.send(&missing, places, &[], 0).await }
    }

    /// Sends chunks; when this returns, the server has them. It refuses at once where it has no room for them and `coming` further bytes.
    async fn send(
        &self,
        missing: &[ChunkId],
        places: &BTreeMap<ChunkId, Place>,
        bases: &[Base],
        coming: u64,
    ) -> Result<()> {
        let mut sent = self.upload(missing, places, bases, coming, Rehash::IfChanged).await;
        // What broke over TCP goes on over QUIC: a pass that fails gives up all other transfers, too.
        if sent.as_ref().is_err_and(Error::is_broken_link) {
            let left = self.missing(missing.to_vec(), &[]).await?;
            sent = self.upload(&left, places, bases, coming, Rehash::Always).await;
        }
        match sent {
            // A file may also have been changed through a memory mapping, and look as before: hashing it finds out which.
            Err(error)
                if error.code() == Some(Code::Malformed) || !bases.is_empty() && may_be_of_delta(&error) =>
            {
                let left = self.missing(missing.to_vec(), &[]).await?;
                self.upload(&left, places, &[], coming, Rehash::Always).await
            }
            other => other,
        }
    }

    async fn upload(
        &self,
        missing: &[ChunkId],
        places: &BTreeMap<ChunkId, Place>,
        bases: &[Base],
        coming: u64,
        rehash: Rehash,
    ) -> Result<()> {
        let (remaining, began_ns) = (bytes_of(missing, places) + coming, self.disk.now_ns());
        self.progress.set_remaining(remaining);
        let mut sending = self.api.upload(&self.space, remaining).await?;
        let (mut encoder, mut sent) = (Encoder::new(&*self.api, &self.space, bases), 0);
        for (at, id) in missing.iter().enumerate() {
            let Some(place) = places.get(id) else { continue };
            let unchanged = if rehash == Rehash::IfChanged { self.read_unchanged(place) } else { None };
            let data = unchanged.map_or_else(|| self.read_chunk(*id, place), Ok)?;
            sent += encoder.send(&mut *sending, &missing[at..], data).await?;
            self.progress.advance(place.bytes.into());
            yield_now().await;
        }
        sending.finish().await?;
        self.up.record(sent, began_ns, self.disk.now_ns());
        Ok(())
    }

    /// A chunk that is not hashed again, if its file still has the size and times that it had then.
    fn read_unchanged(&self, place: &Place) -> Option<Bytes> {
        let info = place.file.info.filter(|_| !place.file.is_link)?;
        let (file, _) = self.disk.read(&place.file.names).ok()?;
        let mut data = vec![0u8; place.bytes as usize];
        read_exact_at(&*file, &mut data, place.offset).ok()?;
        info.is(&file.stat().ok()?).then(|| Bytes::from(data))
    }

    /// A chunk, as it was when its file was looked at.
    fn read_chunk(&self, id: ChunkId, place: &Place) -> Result<Bytes> {
        let Source { names, is_link, .. } = &*place.file;
        let changed = |_: std::io::Error| Error::Changed(shown(names));
        if *is_link {
            let target = self.disk.read_link(names).map_err(changed)?;
            let same = ChunkId::of(&target) == id;
            return if same { Ok(target.into()) } else { Err(Error::Changed(shown(names))) };
        }
        let (file, _) = self.disk.read(names).map_err(changed)?;
        chunks::read(&*file, place.offset, (id, place.bytes)).map_err(changed)
    }

    /// Those chunks that the server does not have, as far as these versions tell.
    async fn missing(&self, mut wanted: Vec<ChunkId>, versions: &[NamedVersion]) -> Result<Vec<ChunkId>> {
        let mut versions = versions.chunks(VERSIONS_MAX);
        let mut named = versions.next().unwrap_or_default();
        loop {
            let mut known = self.api.have(&self.space, &wanted, named).await?.into_iter();
            wanted.retain(|_| !known.next().unwrap_or_default());
            match versions.next() {
                Some(more) if !wanted.is_empty() => named = more,
                Some(_) | None => return Ok(wanted),
            }
        }
    }
}
