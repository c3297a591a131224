use super::*;
use md5::Digest as _;
use proptest::prelude::*;

fn reference(bytes: &[u8]) -> [u8; 16] {
    md5::Md5::digest(bytes).into()
}

proptest! {
    #[test]
    fn pieces_give_the_reference_crates_digest(pieces in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..300), 0..8)) {
        let mut md5 = Md5::default();
        pieces.iter().for_each(|piece| md5.update(piece));
        prop_assert_eq!(md5.finish(), reference(&pieces.concat()));
    }
}

#[test]
fn every_kernel_matches_the_reference_for_every_lane_count() {
    let mut seed = 1u64;
    let mut random_byte = || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 56) as u8
    };
    for kernel in Kernel::available() {
        for count in 0..=LANES {
            for blocks in [0, 1, 2, 19] {
                // A prefix gives each lane its own start state. The skipped byte misaligns the data.
                let streams: Vec<Vec<u8>> =
                    (0..count).map(|_| (0..=(1 + blocks) * BLOCK).map(|_| random_byte()).collect()).collect();
                let mut md5s = vec![Md5::default(); count];
                let mut lanes = Vec::new();
                for (md5, bytes) in md5s.iter_mut().zip(&streams) {
                    let (prefix, rest) = bytes[1..].split_at(BLOCK);
                    md5.update(prefix);
                    lanes.push(Lane { state: md5.lend(blocks), blocks: rest });
                }
                advance(kernel, &mut lanes);
                for (md5, bytes) in md5s.into_iter().zip(&streams) {
                    assert_eq!(
                        md5.finish(),
                        reference(&bytes[1..]),
                        "{kernel:?}, {count} lanes, {blocks} blocks"
                    );
                }
            }
        }
    }
}

#[test]
#[cfg(all(target_arch = "aarch64", target_endian = "little"))]
fn neon_is_available_on_arm() {
    assert_eq!(Kernel::available(), [Kernel::Scalar, Kernel::Neon]);
}

#[test]
fn selection_picks_the_fastest_kernel_within_the_limit() {
    use Kernel::{Avx2, Avx512, Neon, Scalar};
    use holdfast_core::simd::SimdLevel;
    let select = |available: &[Kernel]| {
        [SimdLevel::Auto, SimdLevel::Avx2, SimdLevel::Portable].map(|limit| Kernel::select(available, limit))
    };
    assert_eq!(select(&[Scalar, Avx2, Avx512]), [Avx512, Avx2, Scalar]);
    assert_eq!(select(&[Scalar, Avx2]), [Avx2, Avx2, Scalar]);
    assert_eq!(select(&[Scalar, Neon]), [Neon, Neon, Scalar]);
    assert_eq!(select(&[Scalar]), [Scalar; 3]);
}

#[test]
#[should_panic(expected = "does not support")]
fn a_kernel_that_the_processor_lacks_is_rejected() {
    let kernel = if cfg!(target_arch = "x86_64") { Kernel::Neon } else { Kernel::Avx2 };
    advance(kernel, &mut []);
}

#[test]
fn the_rfcs_own_vectors_hold() {
    let hex = |text: &[u8]| {
        let mut md5 = Md5::default();
        md5.update(text);
        md5.finish().iter().map(|byte| format!("{byte:02x}")).collect::<String>()
    };
    assert_eq!(hex(b""), "d41d8cd98f00b204e9800998ecf8427e");
    assert_eq!(hex(b"message digest"), "f96b697d7cb7938d525a2f31aaf161d0");
}
