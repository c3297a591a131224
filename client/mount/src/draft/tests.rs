//! Layers and their cutting, against a file in memory.

use super::{
    Frozen, Layer, Part,
    cut::{Below, Chunk, Cutter},
};
use crate::content::FileVersion;
use bytes::Bytes;
use holdfast_client_engine::error::Result;
use holdfast_core::{chunker::ChunkerProfile, ids::ChunkId};
use rand::{Rng, RngExt, SeedableRng, rngs::StdRng};
use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

const MIB: usize = 1 << 20;

struct Source {
    bytes: Vec<u8>,
    read: AtomicUsize,
}

impl Source {
    fn new(bytes: Vec<u8>) -> Self {
        Self { bytes, read: AtomicUsize::new(0) }
    }

    fn file(&self) -> Option<FileVersion> {
        Some(FileVersion { space_id: 1, node: 1, version: 1, bytes: self.bytes.len() as u64 })
    }

    async fn cut(&self, layer: Layer, profile: ChunkerProfile) -> Vec<Chunk> {
        let frozen = Frozen { layer: Some(Arc::new(layer)), source: self.file() };
        let (mut cutter, mut chunks) = (Cutter::new(&frozen, self, cut(&self.bytes, profile)), Vec::new());
        while let Some((chunk, _)) = cutter.next().await.unwrap() {
            chunks.push(chunk);
        }
        chunks
    }
}

impl Below for Source {
    async fn read(&self, offset: u64, length: u32) -> Result<Bytes> {
        self.read.fetch_add(length as usize, Relaxed);
        Ok(Bytes::copy_from_slice(&self.bytes[offset as usize..][..length as usize]))
    }
}

fn noise(random: &mut StdRng, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    random.fill_bytes(&mut bytes);
    bytes
}

fn cut(mut bytes: &[u8], profile: ChunkerProfile) -> Vec<Chunk> {
    let next = || bytes.split_off(..profile.cut(bytes, true)?).filter(|chunk| !chunk.is_empty());
    std::iter::from_fn(next).map(|chunk| (ChunkId::of(chunk), chunk.len() as u32)).collect()
}

fn layer(directory: &Path, number: u64, size: usize) -> Layer {
    Layer::new(number, directory.join(number.to_string()), size as u64)
}

/// Writes or resizes at `offset`, in the layer and in the model.
fn change(random: &mut StdRng, layer: &mut Layer, model: &mut Vec<u8>, offset: usize, length_max: usize) {
    if random.random_ratio(1, 5) {
        layer.resize(offset as u64);
        model.resize(offset, 0);
    } else {
        let length = random.random_range(1..length_max);
        let bytes = noise(random, length);
        layer.write(offset as u64, &bytes).unwrap();
        model.resize(model.len().max(offset + length), 0);
        model[offset..][..length].copy_from_slice(&bytes);
    }
}

fn read(layers: &[&Layer], source: &Source) -> Vec<u8> {
    let mut part = Part::read(layers.iter().copied(), source.file(), 0, u32::MAX).unwrap();
    for gap in std::mem::take(&mut part.gaps) {
        part.fill(gap.start, &source.bytes[gap.start as usize..gap.end as usize]);
    }
    part.data
}

#[test]
fn layers_read_like_a_file_after_saving_merging_and_uploading() {
    let directory = tempfile::tempdir().unwrap();
    for seed in 0..60 {
        let mut random = StdRng::seed_from_u64(seed);
        let span = [100, 60_000, 200_000][seed as usize % 3];
        let source = Source::new(noise(&mut random, span / 2));
        let (mut model, mut states) = (source.bytes.clone(), Vec::new());
        let [mut lower, upper] = [0, 1].map(|level| {
            let mut layer = layer(directory.path(), 2 * seed + level, model.len());
            for _ in 0..random.random_range(0..12) {
                let offset = random.random_range(0..span);
                change(&mut random, &mut layer, &mut model, offset, span / 8);
            }
            states.push(Source::new(model.clone()));
            Layer::load(layer.sync().unwrap(), directory.path().join(layer.number.to_string())).unwrap()
        });
        assert!(read(&[&upper, &lower], &source) == model, "seed {seed}");
        assert!(read(&[&upper, &lower], &states[0]) == model, "seed {seed}: over the lower layer's result");
        lower.absorb(&upper).unwrap();
        assert!(read(&[&lower], &source) == model, "seed {seed}: merged");
        assert!(read(&[&lower], &states[0]) == model, "seed {seed}: merged, over the lower layer's result");
    }
}

#[tokio::test]
async fn an_edited_file_has_the_chunks_that_a_sync_client_would_cut() {
    let directory = tempfile::tempdir().unwrap();
    let bytes = noise(&mut StdRng::seed_from_u64(0), 3 * MIB);
    let source = Source::new([&bytes[..MIB], &vec![0; 3 * MIB], &bytes[MIB..]].concat());
    let mut boundaries = vec![0];
    for (_, length) in cut(&source.bytes, ChunkerProfile::V1) {
        boundaries.push(boundaries[boundaries.len() - 1] + length as usize);
    }
    boundaries.push(9 * MIB);
    for seed in 0..24 {
        let mut random = StdRng::seed_from_u64(seed);
        let (mut model, mut layer) =
            (source.bytes.clone(), layer(directory.path(), seed, source.bytes.len()));
        for _ in 0..random.random_range(1..4) {
            let boundary = boundaries[random.random_range(0..boundaries.len())];
            let distance = [3, 300_000][random.random_range(0..2)];
            let offset = (boundary + random.random_range(0..2 * distance)).saturating_sub(distance);
            change(&mut random, &mut layer, &mut model, offset, distance);
        }
        assert_eq!(
            source.cut(layer, ChunkerProfile::V1).await,
            cut(&model, ChunkerProfile::V1),
            "seed {seed}"
        );
    }
}

#[tokio::test]
async fn a_small_edit_reads_little_of_the_source_whatever_its_chunk_size() {
    let directory = tempfile::tempdir().unwrap();
    for profile in [ChunkerProfile::V1, ChunkerProfile::LARGE] {
        let source = Source::new(noise(&mut StdRng::seed_from_u64(1), 12 * MIB));
        let (mut model, mut layer) = (source.bytes.clone(), layer(directory.path(), 1, source.bytes.len()));
        layer.write(2 * MIB as u64, b"edit").unwrap();
        model[2 * MIB..][..4].copy_from_slice(b"edit");
        let mut rest = model.as_slice();
        for (id, length) in source.cut(layer, profile).await {
            assert_eq!(ChunkId::of(rest.split_off(..length as usize).unwrap()), id);
        }
        assert!(rest.is_empty());
        assert!(source.read.load(Relaxed) < 2 * profile.max(), "{profile:?}");
    }
}
