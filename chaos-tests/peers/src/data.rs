//! Content that neither compresses nor deduplicates, and costs about as much to make as to copy.
//!
//! Every block is the same random pool, XORed with a key of its own. No run of eight bytes repeats between blocks, so
//! all chunks differ wherever a chunker cuts. Any block can be made again to check it.

use holdfast_e2e::random::Rng;
use std::{
    io,
    sync::{
        LazyLock,
        atomic::{AtomicU64, Ordering},
    },
};

pub const KIB: u64 = 1 << 10;
pub const MIB: u64 = 1 << 20;
pub const GIB: u64 = 1 << 30;

/// Small enough to stay in the processor's cache, large enough to need few system calls.
pub const BLOCK_BYTES: usize = 256 << 10;

/// A key's seed is the content's id followed by this many bits of block number, which is enough for 256 GiB.
const BLOCK_NUMBER_BITS: u32 = 20;

static POOL: LazyLock<Vec<u8>> = LazyLock::new(|| holdfast_e2e::noise(0, BLOCK_BYTES));

/// The bytes of one object or file.
#[derive(Clone, Copy)]
pub struct Content {
    pub id: u64,
    pub size: u64,
}

impl Content {
    /// Content that differs from all other content of this process.
    pub fn unique(size: u64) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(1);
        assert!(size.is_multiple_of(8), "content consists of whole words");
        Self { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), size }
    }

    /// Passes the content to `sink` block by block, using `buffer` of [`BLOCK_BYTES`].
    pub fn stream(self, buffer: &mut [u8], mut sink: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        for (number, offset) in (0..).zip((0..self.size).step_by(BLOCK_BYTES)) {
            let block = &mut buffer[..(self.size - offset).min(BLOCK_BYTES as u64) as usize];
            let key = Rng::new(self.id << BLOCK_NUMBER_BITS | number).bits();
            for (word, random) in block.as_chunks_mut::<8>().0.iter_mut().zip(POOL.as_chunks::<8>().0) {
                *word = (u64::from_ne_bytes(*random) ^ key).to_ne_bytes();
            }
            sink(block)?;
        }
        Ok(())
    }

    pub fn to_vec(self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.size as usize);
        let append = |block: &[u8]| io::Write::write_all(&mut bytes, block);
        self.stream(&mut self.buffer(), append).expect("writing to a vector cannot fail");
        bytes
    }

    /// Fails unless `reader` yields exactly this content.
    pub fn verify(self, mut reader: impl io::Read) -> io::Result<()> {
        let differs = || io::Error::other("the content differs from what was written");
        let mut actual = self.buffer();
        self.stream(&mut self.buffer(), |expected| {
            let actual = &mut actual[..expected.len()];
            reader.read_exact(actual)?;
            if actual == expected { Ok(()) } else { Err(differs()) }
        })?;
        if reader.read(&mut [0])? == 0 { Ok(()) } else { Err(differs()) }
    }

    /// The smallest buffer for [`Content::stream`].
    pub fn buffer(self) -> Vec<u8> {
        vec![0; self.size.min(BLOCK_BYTES as u64) as usize]
    }
}

/// A size such as `16 MiB`, in the largest unit that divides it.
pub fn size_text(bytes: u64) -> String {
    match [(GIB, "GiB"), (MIB, "MiB"), (KIB, "KiB")].into_iter().find(|(unit, _)| bytes.is_multiple_of(*unit))
    {
        Some((unit, name)) => format!("{} {name}", bytes / unit),
        None => format!("{bytes} B"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn no_word_repeats_within_or_between_objects() {
        let bytes = [Content::unique(MIB).to_vec(), Content::unique(MIB).to_vec()].concat();
        let words: BTreeSet<_> = bytes.chunks(8).collect();
        assert_eq!(words.len(), bytes.len() / 8);
    }

    #[test]
    fn verify_accepts_only_the_exact_content() {
        let content = Content::unique(300 * KIB);
        let mut bytes = content.to_vec();
        assert!(content.verify(&bytes[..]).is_ok());
        assert!(content.verify(&bytes[..bytes.len() - 1]).is_err());
        assert!(content.verify(&[&bytes[..], &[0]].concat()[..]).is_err());
        bytes[BLOCK_BYTES + 1] ^= 1;
        assert!(content.verify(&bytes[..]).is_err());
    }
}
