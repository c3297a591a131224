//! Files on a disk as chunks.

use holdfast_client_engine::chunks::{Cut, cut};
use holdfast_client_platform::OpenFile;
use holdfast_client_sync::Content;
use holdfast_core::{chunker::ChunkerProfile, ids::ChunkId, manifest::content_of};

/// Cuts a file of so many bytes that has these at their offsets, and holes between them.
fn cut_with(bytes: usize, written: &[(usize, &[u8])]) -> Cut {
    let file = tempfile::tempfile().expect("a temporary file");
    file.set_len(bytes as u64).expect("it has holes");
    for (offset, data) in written {
        std::os::unix::fs::FileExt::write_all_at(&file, data, *offset as u64).expect("it is written");
    }
    cut(&OpenFile(file), bytes as u64).expect("it is read")
}

proptest::proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig::with_cases(16))]
    #[test]
    fn holes_are_cut_as_zeros_are(
        offsets in proptest::collection::vec(0usize..30 << 20, 0..4),
        bytes in 31usize << 20..40 << 20,
    ) {
        let island: Vec<u8> = (0..20_000u32).flat_map(|at| ChunkId::of(&at.to_le_bytes()).0).collect();
        let written: Vec<(usize, &[u8])> = offsets.iter().map(|at| (*at, &island[..])).collect();
        let mut whole = vec![0; bytes];
        offsets.iter().for_each(|at| whole[*at..][..island.len()].copy_from_slice(&island));
        proptest::prop_assert_eq!(cut_with(bytes, &written), cut_with(bytes, &[(0, &whole)]));
    }
}

#[test]
fn files_are_cut_as_the_server_cuts_them() {
    let text: Vec<u8> = (0..9_000_000u32).map(|at| (at.wrapping_mul(2_654_435_761) >> 13) as u8).collect();
    let whole = cut_with(text.len(), &[(0, &text)]);
    assert_eq!(whole.bytes, text.len() as u64);
    let (mut at, mut again) = (0, Vec::new());
    while at < text.len() {
        let length = ChunkerProfile::V1.cut(&text[at..], true).expect("the end is there");
        again.push((ChunkId::of(&text[at..at + length]), length as u32));
        at += length;
    }
    assert_eq!(whole.chunks, again);
    assert_eq!(whole.content, Content(content_of(again)));
    assert_eq!(cut_with(0, &[]).content, Content([0; 32]));
    assert_eq!(cut_with(5, &[(0, b"small")]).chunks.len(), 1);
}
