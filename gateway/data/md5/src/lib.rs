//! MD5 (RFC 1321) of many streams at once.
//!
//! S3's ETag is an MD5. Each step of MD5 depends on the previous one, so SIMD cannot speed up a single stream.
//! [`advance`] instead hashes up to 16 streams together, one in each 32-bit lane of the vector registers.

#[macro_use]
mod rounds;

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "x86_64")]
mod avx512;
#[cfg(all(target_arch = "aarch64", target_endian = "little"))]
mod neon;
mod scalar;

use holdfast_core::simd::{self, SimdLevel};

/// Bytes of a block.
pub const BLOCK: usize = 64;

/// Streams that one call can advance together.
pub const LANES: usize = 16;

/// The four words of a running MD5.
pub type State = [u32; 4];

/// Additive constants: the integer parts of `2^32 * |sin(i + 1)|`.
const K: [u32; 64] = [
    0xd76a_a478,
    0xe8c7_b756,
    0x2420_70db,
    0xc1bd_ceee,
    0xf57c_0faf,
    0x4787_c62a,
    0xa830_4613,
    0xfd46_9501,
    0x6980_98d8,
    0x8b44_f7af,
    0xffff_5bb1,
    0x895c_d7be,
    0x6b90_1122,
    0xfd98_7193,
    0xa679_438e,
    0x49b4_0821,
    0xf61e_2562,
    0xc040_b340,
    0x265e_5a51,
    0xe9b6_c7aa,
    0xd62f_105d,
    0x0244_1453,
    0xd8a1_e681,
    0xe7d3_fbc8,
    0x21e1_cde6,
    0xc337_07d6,
    0xf4d5_0d87,
    0x455a_14ed,
    0xa9e3_e905,
    0xfcef_a3f8,
    0x676f_02d9,
    0x8d2a_4c8a,
    0xfffa_3942,
    0x8771_f681,
    0x6d9d_6122,
    0xfde5_380c,
    0xa4be_ea44,
    0x4bde_cfa9,
    0xf6bb_4b60,
    0xbebf_bc70,
    0x289b_7ec6,
    0xeaa1_27fa,
    0xd4ef_3085,
    0x0488_1d05,
    0xd9d4_d039,
    0xe6db_99e5,
    0x1fa2_7cf8,
    0xc4ac_5665,
    0xf429_2244,
    0x432a_ff97,
    0xab94_23a7,
    0xfc93_a039,
    0x655b_59c3,
    0x8f0c_cc92,
    0xffef_f47d,
    0x8584_5dd1,
    0x6fa8_7e4f,
    0xfe2c_e6e0,
    0xa301_4314,
    0x4e08_11a1,
    0xf753_7e82,
    0xbd3a_f235,
    0x2ad7_d2bb,
    0xeb86_d391,
];

/// A stream's next blocks.
pub struct Lane<'a> {
    pub state: &'a mut State,
    /// A whole number of blocks.
    pub blocks: &'a [u8],
}

/// How blocks are compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kernel {
    /// Two interleaved streams at a time, on any processor.
    Scalar,
    /// One or two groups of 8 streams, on x86-64.
    Avx2,
    /// 16 streams, on x86-64.
    Avx512,
    /// Up to four groups of 4 streams, on 64-bit Arm.
    Neon,
}

impl Kernel {
    /// All kernels that this processor can run, the slowest first. The SIMD limit does not apply.
    pub fn available() -> Vec<Self> {
        [Self::Scalar, Self::Neon, Self::Avx2, Self::Avx512]
            .into_iter()
            .filter(|kernel| kernel.is_supported())
            .collect()
    }

    /// The fastest kernel that this processor has and [`simd::limit`] allows.
    pub fn detect() -> Self {
        Self::select(&Self::available(), simd::limit())
    }

    /// The last kernel of `available` that `limit` allows.
    pub(crate) fn select(available: &[Self], limit: SimdLevel) -> Self {
        available.iter().copied().rfind(|kernel| limit.allows(kernel.level())).unwrap_or(Self::Scalar)
    }

    /// The lowest limit that allows this kernel.
    fn level(self) -> SimdLevel {
        match self {
            Self::Scalar => SimdLevel::Portable,
            Self::Avx2 | Self::Neon => SimdLevel::Avx2,
            Self::Avx512 => SimdLevel::Auto,
        }
    }

    fn is_supported(self) -> bool {
        #[cfg(target_arch = "x86_64")]
        if self == Self::Avx2 {
            return is_x86_feature_detected!("avx2");
        } else if self == Self::Avx512 {
            return is_x86_feature_detected!("avx512f");
        }
        #[cfg(all(target_arch = "aarch64", target_endian = "little"))]
        if self == Self::Neon {
            return std::arch::is_aarch64_feature_detected!("neon");
        }
        self == Self::Scalar
    }

    /// The stream count from which this kernel is faster than the scalar one.
    ///
    /// The x86-64 counts come from `benches/md5.rs`. The NEON count is an estimate: its instructions have twice
    /// the latency of scalar ones on common cores, so one full vector only ties with two scalar pairs.
    fn streams_min(self) -> usize {
        match self {
            Self::Scalar => 1,
            Self::Avx2 | Self::Avx512 => 3,
            Self::Neon => 5,
        }
    }
}

/// Advances up to [`LANES`] streams by the same number of blocks.
///
/// # Panics
/// If the processor does not support `kernel`, there are too many lanes, or the lanes do not all hold the same whole
/// number of blocks.
#[allow(unsafe_code)]
pub fn advance(kernel: Kernel, lanes: &mut [Lane<'_>]) {
    assert!(kernel.is_supported(), "this processor does not support the {kernel:?} kernel");
    let len = lanes.first().map_or(0, |lane| lane.blocks.len());
    assert!(lanes.len() <= LANES && len.is_multiple_of(BLOCK), "lanes hold whole blocks");
    assert!(lanes.iter().all(|lane| lane.blocks.len() == len), "lanes advance together");
    match if lanes.len() >= kernel.streams_min() { kernel } else { Kernel::Scalar } {
        Kernel::Scalar => scalar::advance_in_pairs(lanes),
        #[cfg(target_arch = "x86_64")]
        // SAFETY: the first assertion checked that the processor has AVX2.
        Kernel::Avx2 => unsafe {
            if lanes.len() <= avx2::WIDTH { avx2::advance::<1>(lanes) } else { avx2::advance::<2>(lanes) }
        },
        #[cfg(target_arch = "x86_64")]
        // SAFETY: the first assertion checked that the processor has AVX-512F.
        Kernel::Avx512 => unsafe { avx512::advance::<1>(lanes) },
        #[cfg(all(target_arch = "aarch64", target_endian = "little"))]
        // SAFETY: the first assertion checked that the processor has NEON.
        Kernel::Neon => unsafe {
            match lanes.len().div_ceil(neon::WIDTH) {
                ..=2 => neon::advance::<2>(lanes),
                3 => neon::advance::<3>(lanes),
                _ => neon::advance::<4>(lanes),
            }
        },
        #[cfg(not(target_arch = "x86_64"))]
        Kernel::Avx2 | Kernel::Avx512 => unreachable!("the kernel is supported"),
        #[cfg(not(all(target_arch = "aarch64", target_endian = "little")))]
        Kernel::Neon => unreachable!("the kernel is supported"),
    }
}

/// One stream's MD5 on its way: a state, and the bytes of a block that has begun.
#[derive(Debug, Clone)]
pub struct Md5 {
    state: State,
    begun: [u8; BLOCK],
    /// Bytes so far.
    len: u64,
}

impl Default for Md5 {
    fn default() -> Self {
        Self { state: [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476], begun: [0; BLOCK], len: 0 }
    }
}

impl Md5 {
    /// Takes what completes the block that has begun; the rest of `bytes`.
    pub fn align<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        let begun = (self.len % BLOCK as u64) as usize;
        if begun == 0 {
            return bytes;
        }
        let (head, rest) = bytes.split_at(bytes.len().min(BLOCK - begun));
        self.begun[begun..begun + head.len()].copy_from_slice(head);
        self.len += head.len() as u64;
        if begun + head.len() == BLOCK {
            scalar::compress(&mut self.state, &self.begun);
        }
        rest
    }

    /// The state, to be advanced by `blocks` whole blocks; the stream is aligned.
    pub fn lend(&mut self, blocks: usize) -> &mut State {
        debug_assert!(self.len.is_multiple_of(BLOCK as u64), "lanes advance aligned streams");
        self.len += (blocks * BLOCK) as u64;
        &mut self.state
    }

    /// Takes bytes by itself.
    pub fn update(&mut self, bytes: &[u8]) {
        let rest = self.align(bytes);
        let (blocks, tail) = rest.as_chunks::<BLOCK>();
        let state = self.lend_if_aligned(blocks.len());
        if let Some(state) = state {
            scalar::compress(state, blocks.as_flattened());
            self.begun[..tail.len()].copy_from_slice(tail);
            self.len += tail.len() as u64;
        }
    }

    fn lend_if_aligned(&mut self, blocks: usize) -> Option<&mut State> {
        // Where the bytes did not complete the block that has begun, nothing is left of them.
        if self.len.is_multiple_of(BLOCK as u64) { Some(self.lend(blocks)) } else { None }
    }

    /// The digest.
    pub fn finish(mut self) -> [u8; 16] {
        let bits = self.len.wrapping_mul(8).to_le_bytes();
        let mut padding = vec![0x80];
        padding.resize(1 + (119 - (self.len % 64) as usize) % 64, 0);
        padding.extend_from_slice(&bits);
        self.update(&padding);
        let mut digest = [0; 16];
        for (bytes, word) in digest.as_chunks_mut::<4>().0.iter_mut().zip(self.state) {
            bytes.copy_from_slice(&word.to_le_bytes());
        }
        digest
    }
}

#[cfg(test)]
mod tests;
