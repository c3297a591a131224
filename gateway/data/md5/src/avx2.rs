//! The AVX2 kernel: 8 streams in a vector.
#![allow(unsafe_code)]

use crate::BLOCK;
use std::{
    arch::{asm, x86_64::*},
    mem::transmute,
};

type Vector = __m256i;

/// Streams in one vector.
pub const WIDTH: usize = 8;

define_advance!(#[target_feature(enable = "avx2")]);

/// Transposes block `at` of every stream, so that vector `i` holds word `i` of every block.
#[inline]
#[target_feature(enable = "avx2")]
fn load_words(streams: &[&[[u8; BLOCK]]; WIDTH], at: usize) -> [Vector; 16] {
    let mut words = [splat(0); 16];
    for (quarter, out) in words.as_chunks_mut::<4>().0.iter_mut().enumerate() {
        // Row `i` holds four words of stream `i` and the same four words of stream `i + 4`.
        let mut rows = [splat(0); 4];
        for (i, row) in rows.iter_mut().enumerate() {
            let low = &streams[i][at].as_chunks::<16>().0[quarter];
            let high = &streams[i + 4][at].as_chunks::<16>().0[quarter];
            // SAFETY: both arrays are 16 bytes, and the loads need no alignment.
            *row = unsafe { _mm256_loadu2_m128i(high.as_ptr().cast(), low.as_ptr().cast()) };
        }
        let low = [_mm256_unpacklo_epi32(rows[0], rows[1]), _mm256_unpacklo_epi32(rows[2], rows[3])];
        let high = [_mm256_unpackhi_epi32(rows[0], rows[1]), _mm256_unpackhi_epi32(rows[2], rows[3])];
        *out = [
            _mm256_unpacklo_epi64(low[0], low[1]),
            _mm256_unpackhi_epi64(low[0], low[1]),
            _mm256_unpacklo_epi64(high[0], high[1]),
            _mm256_unpackhi_epi64(high[0], high[1]),
        ];
    }
    words
}

#[inline]
#[target_feature(enable = "avx2")]
fn from_array(words: [u32; WIDTH]) -> Vector {
    // SAFETY: both types have the same size, and every bit pattern is valid for both.
    unsafe { transmute::<[u32; WIDTH], Vector>(words) }
}

#[inline]
#[target_feature(enable = "avx2")]
fn to_array(vector: Vector) -> [u32; WIDTH] {
    // SAFETY: both types have the same size, and every bit pattern is valid for both.
    unsafe { transmute::<Vector, [u32; WIDTH]>(vector) }
}

#[inline]
#[target_feature(enable = "avx2")]
fn word(words: &[Vector; 16], i: usize) -> Vector {
    words[i]
}

#[inline]
#[target_feature(enable = "avx2")]
fn barrier(mut x: Vector) -> Vector {
    // SAFETY: the assembly is only a comment.
    unsafe { asm!("/* {0} */", inout(ymm_reg) x, options(pure, nomem, nostack, preserves_flags)) };
    x
}

#[inline]
#[target_feature(enable = "avx2")]
fn splat(word: u32) -> Vector {
    _mm256_set1_epi32(word.cast_signed())
}

#[inline]
#[target_feature(enable = "avx2")]
fn add(x: Vector, y: Vector) -> Vector {
    _mm256_add_epi32(x, y)
}

#[inline]
#[target_feature(enable = "avx2")]
fn xor(x: Vector, y: Vector) -> Vector {
    _mm256_xor_si256(x, y)
}

#[inline]
#[target_feature(enable = "avx2")]
fn rotate<const LEFT: i32, const RIGHT: i32>(x: Vector) -> Vector {
    _mm256_or_si256(_mm256_slli_epi32::<LEFT>(x), _mm256_srli_epi32::<RIGHT>(x))
}

#[inline]
#[target_feature(enable = "avx2")]
fn add_f(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, xor(d, _mm256_and_si256(b, barrier(xor(c, d)))))
}

#[inline]
#[target_feature(enable = "avx2")]
fn add_g(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    // The two terms have no bits in common, so the one without `b` can be added first.
    add(barrier(add(sum, _mm256_andnot_si256(d, c))), _mm256_and_si256(d, b))
}

#[inline]
#[target_feature(enable = "avx2")]
fn add_h(sum: Vector, b: Vector, _c: Vector, d: Vector, c_xor_d: &mut Vector) -> Vector {
    let parity = xor(b, *c_xor_d);
    *c_xor_d = barrier(xor(parity, d));
    add(sum, parity)
}

#[inline]
#[target_feature(enable = "avx2")]
fn add_i(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    // `c ^ (b | !d)` is `!(c ^ (!b & d))`, and `sum + !x` is `sum - 1 - x`.
    _mm256_sub_epi32(barrier(add(sum, splat(u32::MAX))), xor(c, _mm256_andnot_si256(b, d)))
}
