//! Freezes files, cuts them into chunks, and sends the chunks that the server lacks.

use super::{SMALL_BYTES_MAX, commit::list_again, progress::shown_path};
use crate::{
    content::OpenContent,
    draft::{
        Draft, Frozen,
        cut::{Below, Chunk, Cutter},
    },
    errors::refuse,
    follow, pause,
    store::{Entry, Snapshot, change, clock_ms},
    tree::Tree,
    unsent,
};
use bytes::Bytes;
use holdfast_client_api::{ChunkSource, Outgoing};
use holdfast_client_engine::{
    chunks,
    error::{Error, Result, plain},
    server::{Server, reference},
};
use holdfast_core::{ids::ChunkId, manifest::content_of};
use holdfast_proto::{
    LinkError,
    sync::{NamedVersion, Put, VersionOf, failure::Code},
};
use std::{collections::HashMap, io, sync::Arc};

/// How often a file's source must be missing before the file is given up. It may only have been renamed.
const MISSING_SOURCE_ATTEMPTS: u32 = 4;

/// An edited file up to this size is sent whole. A delta would cost three more round trips.
const WHOLE_EDIT_BYTES_MAX: u64 = 128 << 10;

const RETRY_MS: i64 = 500;

/// A file whose chunks are all on the server.
pub struct Prepared {
    pub space: u64,
    pub snapshot: Snapshot,
    /// It has only the chunks or the segments.
    pub put: Put,
    pub chunks: Vec<Chunk>,
    /// Keeps the layer frozen.
    pub draft: Arc<Draft>,
}

/// The chunks of small files, each with the id of its entry.
type Shared = HashMap<ChunkId, (i64, Bytes)>;

/// A frozen file with the means to read it.
struct Reader<'a> {
    tree: &'a Tree,
    space: u64,
    id: i64,
    draft: Arc<Draft>,
    frozen: Frozen,
    source: Option<OpenContent>,
}

/// Prepares files of one space. A pause interrupts it.
pub async fn run(tree: &Tree, entries: Vec<Entry>) -> Vec<(i64, Result<Option<Prepared>>)> {
    tokio::select! {
        results = prepare_all(tree, &entries) => results,
        () = pause::until(|| tree.are_uploads_paused()) => entries.iter().map(|entry| (entry.id, Ok(None))).collect(),
    }
}

async fn prepare_all(tree: &Tree, entries: &[Entry]) -> Vec<(i64, Result<Option<Prepared>>)> {
    // The chunks of small files go in one upload, without asking first whether the server has them.
    let mut shared = Shared::new();
    let mut results = Vec::with_capacity(entries.len());
    for entry in entries {
        results.push((entry.id, tree.while_online(prepare(tree, entry, &mut shared)).await));
    }
    let space = entries.first().and_then(|entry| entry.space).unwrap_or_default();
    if !shared.is_empty()
        && let Err(error) = tree.while_online(send_shared(tree, space, shared)).await
    {
        for (_, result) in results.iter_mut().filter(|(_, result)| matches!(result, Ok(Some(_)))) {
            *result = Err(copy_of(&error));
        }
    }
    results
}

async fn prepare(tree: &Tree, entry: &Entry, shared: &mut Shared) -> Result<Option<Prepared>> {
    let draft = tree.drafts.get(entry)?;
    let Some((frozen, space)) = draft.freeze(&tree.drafts).await?.zip(entry.space) else { return Ok(None) };
    let source = frozen.source.filter(|_| frozen.kept() > 0);
    let source = source.map(|file| tree.contents.open(file, tree.locator(entry.id, file)));
    let reader = Reader { tree, space, id: entry.id, draft, frozen, source };
    let bytes = reader.frozen.size();
    let chunks = reader.cut().await?;
    let whole_bytes_max = if entry.server.is_some() { WHOLE_EDIT_BYTES_MAX } else { SMALL_BYTES_MAX };
    let put = if bytes <= whole_bytes_max {
        let mut offset = 0;
        for chunk in &chunks {
            shared.insert(chunk.0, (entry.id, reader.verified(offset, *chunk).await?));
            offset += u64::from(chunk.1);
        }
        Put { chunks: chunks.iter().map(reference).collect(), ..Put::default() }
    } else {
        reader.send(&chunks).await?
    };
    let layer = reader.frozen.layer.as_ref().map_or(0, |layer| layer.number);
    let snapshot =
        Snapshot { inode: entry.inode(), layer, bytes, content: content_of(chunks.iter().copied()) };
    Ok(Some(Prepared { space, snapshot, put, chunks, draft: reader.draft }))
}

async fn send_shared(tree: &Tree, space: u64, chunks: Shared) -> Result<()> {
    let bytes = chunks.values().map(|(_, data)| data.len() as u64).sum();
    let mut sending = tree.api.upload(&remote_name(tree, space)?, bytes).await?;
    for (id, (entry, data)) in chunks {
        tree.uploads.count_sent(entry, data.len());
        sending.chunk(id, data).await?;
    }
    sending.finish().await
}

fn remote_name(tree: &Tree, space: u64) -> Result<String> {
    tree.store
        .read(|store| store.space(space))?
        .map_or_else(|| refuse(libc::ESTALE), |space| Ok(space.remote))
}

impl Reader<'_> {
    async fn cut(&self) -> Result<Vec<Chunk>> {
        let old = match &self.source {
            Some(source) => source.chunks().await?,
            None => Vec::new(),
        };
        let (mut cutter, mut chunks) = (Cutter::new(&self.frozen, self, old), Vec::new());
        // A file that does not fit would only evict everything else.
        let mut room = self.tree.cache.unpinned_capacity() / 2;
        while let Some((chunk, data)) = cutter.next().await? {
            chunks.push(chunk);
            if let Some((data, left)) = data.zip(room.checked_sub(chunk.1.into())) {
                room = left;
                self.tree.contents.add_chunk(self.space, chunk.0, data).await;
            }
        }
        Ok(chunks)
    }

    async fn send(&self, chunks: &[Chunk]) -> Result<Put> {
        let (entry, _) = self.draft.entry(&self.tree.drafts)?;
        let mut sources =
            Vec::from_iter(entry.server.iter().filter_map(|server| server.source()).chain(entry.source));
        sources.dedup();
        let mut versions = Vec::new();
        for source in sources {
            let path = self.tree.store.read(|store| store.path_of_node(self.space, source.node))?;
            let of = Some(VersionOf { node: source.node, version: source.version });
            versions.extend(path.or_else(|| entry.source_path.clone()).map(|path| NamedVersion {
                path,
                of,
                near: None,
            }));
        }
        let (space, bytes_before) =
            (&remote_name(self.tree, self.space)?, entry.server.map_or(0, |server| server.bytes));
        Outgoing { api: &self.tree.api, space, path: None, source: self, bytes_before }
            .send(chunks, &versions)
            .await
    }
}

impl Below for Reader<'_> {
    async fn read(&self, offset: u64, length: u32) -> Result<Bytes> {
        let Some(source) = &self.source else { return Ok(Bytes::new()) };
        source.read_alone(offset, length).await.map_err(|error| match error.code() {
            Some(Code::NotFound) => Error::Changed("the file".to_owned()),
            Some(_) | None => error,
        })
    }
}

impl ChunkSource for Reader<'_> {
    async fn read_chunk(&self, offset: u64, chunk: Chunk) -> Result<Bytes> {
        self.verified(offset, chunk).await.inspect(|data| self.tree.uploads.count_sent(self.id, data.len()))
    }
}

impl Reader<'_> {
    async fn verified(&self, offset: u64, chunk: Chunk) -> Result<Bytes> {
        // Deleting a file cancels its upload.
        if offset > 0 && !self.draft.entry(&self.tree.drafts)?.1 {
            return refuse(libc::ENOENT);
        }
        let data = self.frozen.read(self, offset, chunk.1).await?;
        if (ChunkId::of(&data), chunks::size(&[chunk])) != (chunk.0, data.len() as u64) {
            return Err(Error::Damaged("the local copy of the file".to_owned()));
        }
        Ok(data.into())
    }
}

/// Schedules the next attempt for a file that could not be prepared, or gives it up.
pub async fn handle_failure(tree: &Tree, id: i64, error: &Error) -> Result<()> {
    let Some(entry) = tree.store.read(|store| store.entry(id))?.filter(|entry| entry.has(change::CONTENT))
    else {
        return Ok(());
    };
    tracing::debug!(id, %error, "cannot upload a file");
    if error.code() == Some(Code::Quota) && tree.store.write(|store| store.rename_instead_of_copy(id))? {
        return Ok(());
    }
    let is_source_missing = matches!(error, Error::Changed(_)) || error.code() == Some(Code::NotFound);
    let due_ms = if error.is_broken_link() || error.code() == Some(Code::Busy) {
        clock_ms() + RETRY_MS
    } else if !is_source_missing && error.code().is_some_and(|code| code != Code::Internal) {
        tree.uploads.fail(id, error)
    } else if tree.uploads.count_attempt(id) < MISSING_SOURCE_ATTEMPTS {
        clock_ms() + RETRY_MS
    } else if is_source_missing && entry.source.is_some() {
        match give_up(tree, &entry).await {
            Ok(true) => return Ok(()),
            Ok(false) => clock_ms() + RETRY_MS,
            Err(error) => tree.uploads.fail(id, &error),
        }
    } else {
        tree.uploads.fail(id, error)
    };
    tree.store.write(|store| store.set_due(id, due_ms))
}

/// Saves what there is of a file whose source is no longer on the server, and shows the server's file again.
/// Returns false if the journal has brought another source, or another path to it.
async fn give_up(tree: &Tree, entry: &Entry) -> Result<bool> {
    let Some(file) = entry.file() else { return Ok(false) };
    // While this lives, a program that opens the file cannot write to it after it was saved.
    let _draft = tree.drafts.get(entry)?;
    let holder = tree.store.read(|store| store.by_node(file.space_id, file.node))?;
    list_again(tree, holder.map_or(entry.id, |holder| holder.id)).await?;
    tree.while_online(follow::catch_up(tree, file.space_id)).await?;
    if let Some((space, path)) = tree.locator(entry.id, file)() {
        let of = VersionOf { node: file.node, version: file.version };
        match tree.while_online(tree.api.manifest(&space, &path, Some(of))).await {
            Err(error) if error.code() == Some(Code::NotFound) => {}
            other => return other.map(|_| false),
        }
    }
    if tree.store.read(|store| store.entry(entry.id))?.and_then(|now| now.file()) != Some(file) {
        return Ok(false);
    }
    let Some(folder) =
        unsent::save(&tree.drafts, std::slice::from_ref(entry), unsent::Which::Edited, &tree.unsent).await?
    else {
        return plain("the version that the file was edited from is no longer on the server");
    };
    let path = tree.store.write(|store| {
        let path = shown_path(store, entry.id)?;
        if let Some(now) = store.by_inode(entry.inode())?.filter(|now| now.has(change::CONTENT)) {
            store.revert(&now, !0)?;
        }
        Ok(path)
    })?;
    tree.uploads.succeed(entry.id);
    tree.uploads.report(format!(
        "the version that {path} was edited from is no longer on the server: the parts on this computer were saved in {}",
        folder.display()
    ));
    tree.uploads.announce_progress();
    Ok(true)
}

fn copy_of(error: &Error) -> Error {
    if let Error::Link(LinkError::Refused(failure)) = error {
        LinkError::Refused(failure.clone()).into()
    } else if error.is_broken_link() {
        LinkError::Io(io::Error::other(error.to_string())).into()
    } else {
        Error::Plain(error.to_string())
    }
}
