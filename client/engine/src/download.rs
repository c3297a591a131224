//! A version of a file, put together of chunks that are on the disk already and of others that come from the server. Every chunk
//! is held against its name. It is written in order, as it comes, so that whoever is stopped can go on behind what is there.

use crate::{
    chunks::{self, ZEROS},
    delta::{Earlier, Lacking, Patching, bases},
    error::{Error, Result, at},
    server::Server,
    system::{File, read_exact_at, yield_now},
};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_core::ids::ChunkId;
use holdfast_proto::sync::{Range, VersionOf};
use std::{collections::BTreeMap, io};

/// Zeros that are left out of a file, at least.
const HOLE: usize = 64 << 10;

/// A version on a server.
#[derive(Clone, Copy)]
pub struct Download<'a> {
    pub api: &'a dyn Server,
    pub space: &'a str,
    pub key: &'a [u8],
    pub of: VersionOf,
}

impl Download<'_> {
    /// Appends its `chunks` to `out`, which begin at the offset `start`; `wrote` is told the bytes of each that is no hole.
    /// Returns the bytes that came over the network.
    ///
    /// # Errors
    /// The network's, the server's and the disk's; [`Error::Changed`] where a file that was found is written to.
    pub async fn append(
        self,
        out: &dyn File,
        (start, chunks): (u64, &[(ChunkId, u32)]),
        here: &Found,
        wrote: &mut (dyn FnMut(u64) + Send),
    ) -> Result<u64> {
        let path = &String::from_utf8_lossy(self.key);
        let mut making = Making { path, out, chunks, here, coming: Vec::new(), wrote };
        making.take_what_is_here()?;
        self.receive(here, here.lacks(start, chunks), |piece| making.take(piece)).await
    }

    /// Has chunks of a version come: all of them, or an error. Returns the bytes that came over the network.
    pub(crate) async fn receive(
        self,
        here: &Found,
        chunks: Vec<Lacking>,
        mut take: impl FnMut(&[u8]) -> Result<()> + Send,
    ) -> Result<u64> {
        let mut receiving = Patching::new(self, here, chunks);
        while let Some(data) = receiving.next().await? {
            take(&data)?;
            // What comes faster than it is written would keep all else from its turn.
            yield_now().await;
        }
        Ok(receiving.requested)
    }
}

/// Files that others can be put together of, and where in them each chunk is.
#[derive(Default)]
pub struct Found {
    files: Vec<Box<dyn File>>,
    at: BTreeMap<ChunkId, (usize, u64)>,
    /// The chunks of the first file, which counts as the earlier version.
    earlier: Vec<(ChunkId, u32)>,
}

#[async_trait]
impl Earlier for Found {
    async fn read(&self, range: Range) -> Option<Bytes> {
        let mut data = vec![0; (range.end - range.start) as usize];
        read_exact_at(&**self.files.first()?, &mut data, range.start).ok().map(|()| data.into())
    }
}

impl Found {
    /// Takes a file that has these chunks.
    pub fn add(&mut self, file: Box<dyn File>, chunks: &[(ChunkId, u32)]) {
        let mut offset = 0;
        for (id, bytes) in chunks {
            self.at.entry(*id).or_insert((self.files.len(), offset));
            offset += u64::from(*bytes);
        }
        if self.files.is_empty() {
            self.earlier = chunks.to_vec();
        }
        self.files.push(file);
    }

    /// Those of the chunks that are nowhere here. They begin at `start`.
    fn lacks(&self, mut start: u64, chunks: &[(ChunkId, u32)]) -> Vec<Lacking> {
        let (like, mut lacking) = (bases((0, &self.earlier), (start, chunks)), Vec::new());
        for &(id, bytes) in chunks {
            let end = start + u64::from(bytes);
            if (id, bytes) != *ZEROS && !self.at.contains_key(&id) {
                lacking.push(Lacking { id, range: Range { start, end }, like: like.get(&id).copied() });
            }
            start = end;
        }
        lacking
    }

    /// A chunk, which is what its name says; `None` where it is nowhere.
    fn read_chunk(&self, chunk: (ChunkId, u32)) -> Option<io::Result<Bytes>> {
        let (file, offset) = self.at.get(&chunk.0)?;
        Some(chunks::read(&*self.files[*file], *offset, chunk))
    }
}

/// A file that is being put together, chunk by chunk.
struct Making<'a> {
    path: &'a str,
    out: &'a dyn File,
    /// What is still to be written.
    chunks: &'a [(ChunkId, u32)],
    here: &'a Found,
    /// What has come of the first of them.
    coming: Vec<u8>,
    wrote: &'a mut (dyn FnMut(u64) + Send),
}

impl Making<'_> {
    /// Writes the chunks that are here, up to the first that is not.
    fn take_what_is_here(&mut self) -> Result<()> {
        while let Some((chunk, rest)) = self.chunks.split_first() {
            let zeros = self.chunks.iter().take_while(|chunk| **chunk == *ZEROS).count();
            if zeros > 0 {
                self.out.skip(zeros as u64 * u64::from(ZEROS.1)).map_err(at(self.path))?;
                self.chunks = &self.chunks[zeros..];
                continue;
            }
            let Some(data) = self.here.read_chunk(*chunk) else { break };
            // Somebody writes to the file that it is taken from.
            let data = data.map_err(|_| Error::Changed(self.path.to_owned()))?;
            write(self.out, &data).map_err(at(self.path))?;
            (self.wrote)(data.len() as u64);
            self.chunks = rest;
        }
        Ok(())
    }

    /// Takes the next bytes of the chunks that are not here.
    fn take(&mut self, mut data: &[u8]) -> Result<()> {
        while !data.is_empty() {
            let (_, bytes) = self.chunks.first().ok_or_else(|| self.damaged())?;
            let left = *bytes as usize - self.coming.len();
            let (now, later) = data.split_at(left.min(data.len()));
            data = later;
            // A chunk that arrives in one piece is not copied.
            if now.len() == *bytes as usize {
                self.write_next(now)?;
                continue;
            }
            self.coming.extend_from_slice(now);
            if now.len() == left {
                let chunk = std::mem::take(&mut self.coming);
                self.write_next(&chunk)?;
            }
        }
        Ok(())
    }

    /// Verifies and writes the next chunk.
    fn write_next(&mut self, chunk: &[u8]) -> Result<()> {
        let Some(((id, _), rest)) = self.chunks.split_first() else { return Ok(()) };
        if ChunkId::of(chunk) != *id {
            return Err(self.damaged());
        }
        write(self.out, chunk).map_err(at(self.path))?;
        (self.wrote)(chunk.len() as u64);
        self.chunks = rest;
        self.take_what_is_here()
    }

    fn damaged(&self) -> Error {
        Error::Damaged(format!("the downloaded data of {}", self.path))
    }
}

/// Writes a chunk. What is all zeros is a hole: so files with holes take no more room here than where they come from.
pub(crate) fn write(out: &dyn File, data: &[u8]) -> io::Result<()> {
    match data.len() >= HOLE && data.iter().all(|byte| *byte == 0) {
        true => out.skip(data.len() as u64),
        false => out.append(data),
    }
}
