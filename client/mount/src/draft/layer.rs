//! The byte ranges that were written to a file, over the content that it had before.

use crate::store::SavedLayer;
use holdfast_client_platform::fs::sync_directory;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    ops::Range,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::PathBuf,
};

/// A layer that ends below this offset is kept in the database, so that saving it takes one fsync instead of three.
const INLINE_BYTES_MAX: u64 = 64 << 10;

const COPY_BYTES: u64 = 1 << 20;

/// Each byte is at its offset in the file.
enum Data {
    Inline(Vec<u8>),
    File(File),
}

pub struct Layer {
    pub number: u64,
    /// The size of the file.
    pub size: u64,
    /// The earlier content shows up to here. Beyond it, a byte that was not written is zero.
    pub kept: u64,
    /// The start and end of each written range. They neither overlap nor touch.
    extents: BTreeMap<u64, u64>,
    data: Data,
    path: PathBuf,
    /// Whether the file's name is durable. From then on the store may refer to it.
    is_linked: bool,
}

impl Layer {
    /// A layer that changes nothing of the `size` bytes below it.
    pub fn new(number: u64, path: PathBuf, size: u64) -> Self {
        let data = Data::Inline(Vec::new());
        Self { number, size, kept: size, extents: BTreeMap::new(), data, path, is_linked: false }
    }

    pub fn load(saved: SavedLayer, path: PathBuf) -> io::Result<Self> {
        let number = |bytes: &[u8]| bytes.try_into().map_or(0, u64::from_le_bytes);
        let extents: BTreeMap<u64, u64> = saved
            .extents
            .as_chunks::<16>()
            .0
            .iter()
            .map(|pair| (number(&pair[..8]), number(&pair[8..])))
            .collect();
        if !is_consistent(&extents, saved.kept, saved.size) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the record of the written ranges is damaged",
            ));
        }
        let is_linked = saved.data.is_none();
        let data = match saved.data {
            Some(bytes) => Data::Inline(bytes),
            None => Data::File(File::options().read(true).write(true).open(&path)?),
        };
        Ok(Self { number: saved.number, size: saved.size, kept: saved.kept, extents, data, path, is_linked })
    }

    /// Makes the data durable, and returns the record that the store must keep of it.
    pub fn sync(&mut self) -> io::Result<SavedLayer> {
        assert!(is_consistent(&self.extents, self.kept, self.size), "a saved layer can be loaded again");
        let data = match &self.data {
            Data::Inline(bytes) => Some(bytes.clone()),
            Data::File(file) => {
                file.sync_data()?;
                if !self.is_linked {
                    self.path.parent().map_or(Ok(()), sync_directory)?;
                    self.is_linked = true;
                }
                None
            }
        };
        let pairs = self.extents.iter().flat_map(|(start, end)| [start.to_le_bytes(), end.to_le_bytes()]);
        let written = self.extents.iter().map(|(start, end)| end - start).sum();
        let (number, size, kept) = (self.number, self.size, self.kept);
        Ok(SavedLayer { number, size, kept, written, extents: pairs.flatten().collect(), data })
    }

    pub fn is_inline(&self) -> bool {
        matches!(self.data, Data::Inline(_))
    }

    pub fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let (mut start, mut end) = (offset, offset + bytes.len() as u64);
        if bytes.is_empty() {
            return Ok(());
        }
        if let Data::Inline(inline) = &self.data
            && end > INLINE_BYTES_MAX
        {
            let file = File::options()
                .read(true)
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(&self.path)?;
            file.write_all_at(inline, 0)?;
            self.data = Data::File(file);
        }
        match &mut self.data {
            Data::Inline(inline) => {
                inline.resize(inline.len().max(end as usize), 0);
                inline[start as usize..end as usize].copy_from_slice(bytes);
            }
            Data::File(file) => file.write_all_at(bytes, start)?,
        }
        self.size = self.size.max(end);
        while let Some((&first, &last)) =
            self.extents.range(..=end).next_back().filter(|(_, last)| **last >= start)
        {
            self.extents.remove(&first);
            (start, end) = (start.min(first), end.max(last));
        }
        self.extents.insert(start, end);
        Ok(())
    }

    /// The data stays, because the saved record may still refer to it.
    pub fn resize(&mut self, size: u64) {
        (self.size, self.kept) = (size, self.kept.min(size));
        self.extents.split_off(&size);
        if let Some(mut last) = self.extents.last_entry() {
            *last.get_mut() = size.min(*last.get());
        }
    }

    /// The written parts of a range, in order.
    pub fn written(&self, range: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let first = self.extents.range(..=range.start).next_back().map_or(range.start, |(start, _)| *start);
        let extents = self.extents.range(first..range.end.max(first));
        extents
            .map(move |(start, end)| range.start.max(*start)..range.end.min(*end))
            .filter(|part| !part.is_empty())
    }

    /// Copies the written parts of `range` into `buffer`, which starts at the file's offset `origin`.
    /// Appends the parts that must be read from below to `gaps`.
    pub fn read(
        &self,
        range: Range<u64>,
        (origin, buffer): (u64, &mut [u8]),
        gaps: &mut Vec<Range<u64>>,
    ) -> io::Result<()> {
        let mut add_gap = |gap: Range<u64>| {
            gaps.extend(Some(gap.start..gap.end.min(self.kept)).filter(|gap| !gap.is_empty()))
        };
        let mut position = range.start;
        for part in self.written(range.clone()) {
            add_gap(position..part.start);
            self.read_data(
                part.start,
                &mut buffer[(part.start - origin) as usize..(part.end - origin) as usize],
            )?;
            position = part.end;
        }
        add_gap(position..range.end);
        Ok(())
    }

    /// Takes over the changes of the layer above it.
    pub fn absorb(&mut self, upper: &Self) -> io::Result<()> {
        self.resize(upper.kept);
        self.resize(upper.size);
        for (&start, &end) in &upper.extents {
            for offset in (start..end).step_by(COPY_BYTES as usize) {
                let mut bytes = vec![0; COPY_BYTES.min(end - offset) as usize];
                upper.read_data(offset, &mut bytes)?;
                self.write(offset, &bytes)?;
            }
        }
        Ok(())
    }

    fn read_data(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        match &self.data {
            Data::Inline(bytes) => {
                let part = bytes.get(offset as usize..offset as usize + buffer.len());
                part.map(|part| buffer.copy_from_slice(part))
                    .ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
            }
            Data::File(file) => file.read_exact_at(buffer, offset),
        }
    }

    /// Has the file removed with the layer. The store must not refer to it.
    pub fn unlink_on_drop(&mut self) {
        self.is_linked = false;
    }
}

/// Whether the written ranges are in order, and nothing lies beyond the file's size.
fn is_consistent(extents: &BTreeMap<u64, u64>, kept: u64, size: u64) -> bool {
    kept <= size && extents.iter().flat_map(|(start, end)| [*start, *end]).chain([size]).is_sorted()
}

impl Drop for Layer {
    fn drop(&mut self) {
        if !self.is_inline() && !self.is_linked {
            fs::remove_file(&self.path).ok();
        }
    }
}
