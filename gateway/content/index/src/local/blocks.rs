//! The format of the index's files: blocks that each end with a checksum.
//!
//! tantivy trusts the bytes that it reads. On corrupt data it may return wrong results, copy the damage into a merged
//! segment, or panic on a thread where a panic aborts the process. The checksums turn all of these into I/O errors.

use crate::shared::{FORMAT, checksum};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// A block with its checksum is one page, so that a small read touches one page.
const STORED_BYTES: usize = 4096;
const CHECKSUM_BYTES: usize = 4;
pub const BLOCK_BYTES: usize = STORED_BYTES - CHECKSUM_BYTES;

/// Blocks are written in batches of this size, to save system calls.
const WRITE_BUFFER_BYTES: usize = 64 << 10;

/// Makes the checksums depend on the format and the file's name.
fn seed(name: &Path) -> u32 {
    checksum(name.as_os_str().as_encoded_bytes()) ^ FORMAT.rotate_right(8)
}

fn block_checksum(seed: u32, number: usize, block: &[u8]) -> [u8; CHECKSUM_BYTES] {
    (checksum(block) ^ seed ^ number as u32).to_le_bytes()
}

#[derive(Debug)]
pub struct BlockReader {
    file: File,
    seed: u32,
    stored_bytes: usize,
}

impl BlockReader {
    pub fn new(file: File, name: &Path) -> io::Result<Self> {
        let stored_bytes = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
        Ok(Self { file, seed: seed(name), stored_bytes })
    }

    /// The size without checksums.
    pub fn bytes(&self) -> usize {
        self.stored_bytes.saturating_sub(self.blocks() * CHECKSUM_BYTES)
    }

    pub fn blocks(&self) -> usize {
        self.stored_bytes.div_ceil(STORED_BYTES)
    }

    /// Reads and checks these blocks. Blocks past the end are left out.
    pub fn read(&self, blocks: Range<usize>) -> io::Result<Vec<u8>> {
        let start = blocks.start * STORED_BYTES;
        let end = (blocks.end * STORED_BYTES).min(self.stored_bytes);
        let mut buffer = vec![0; end.saturating_sub(start)];
        self.file.read_exact_at(&mut buffer, start as u64)?;
        let mut length = 0;
        for (number, from) in blocks.zip((0..buffer.len()).step_by(STORED_BYTES)) {
            let stored = &buffer[from..buffer.len().min(from + STORED_BYTES)];
            let bytes = match stored.split_last_chunk() {
                Some((block, sum)) if *sum == block_checksum(self.seed, number, block) => block.len(),
                _ => return Err(io::Error::new(io::ErrorKind::InvalidData, "wrong checksum or format")),
            };
            buffer.copy_within(from..from + bytes, length);
            length += bytes;
        }
        buffer.truncate(length);
        Ok(buffer)
    }
}

pub struct BlockWriter {
    file: BufWriter<File>,
    seed: u32,
    number: usize,
    block: Vec<u8>,
}

impl BlockWriter {
    pub fn new(file: File, name: &Path) -> Self {
        let file = BufWriter::with_capacity(WRITE_BUFFER_BYTES, file);
        Self { file, seed: seed(name), number: 0, block: Vec::with_capacity(BLOCK_BYTES) }
    }

    pub fn append(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let (head, rest) = bytes.split_at(bytes.len().min(BLOCK_BYTES - self.block.len()));
            self.block.extend_from_slice(head);
            bytes = rest;
            if self.block.len() == BLOCK_BYTES {
                self.end_block()?;
            }
        }
        Ok(())
    }

    fn end_block(&mut self) -> io::Result<()> {
        self.file.write_all(&self.block)?;
        self.file.write_all(&block_checksum(self.seed, self.number, &self.block))?;
        self.block.clear();
        self.number += 1;
        Ok(())
    }

    /// Makes the file durable. It takes `self`, so that a failed fsync cannot be retried.
    pub fn finish(mut self) -> io::Result<()> {
        if !self.block.is_empty() {
            self.end_block()?;
        }
        self.file.flush()?;
        self.file.get_ref().sync_data()
    }
}
