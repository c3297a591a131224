//! The AVX-512 kernel: 16 streams in a vector. Each mixing function is one instruction, given by its truth table.
//!
//! That instruction overwrites its first operand. `d` goes first, which keeps the copy off the dependency chain.
#![allow(unsafe_code)]

use crate::BLOCK;
use std::{
    arch::{asm, x86_64::*},
    mem::transmute,
};

type Vector = __m512i;

/// Streams in one vector.
pub const WIDTH: usize = 16;

define_advance!(#[target_feature(enable = "avx512f")]);

/// Transposes block `at` of every stream, so that vector `i` holds word `i` of every block.
#[inline]
#[target_feature(enable = "avx512f")]
fn load_words(streams: &[&[[u8; BLOCK]]; WIDTH], at: usize) -> [Vector; 16] {
    let mut rows = [splat(0); 16];
    for (row, stream) in rows.iter_mut().zip(streams) {
        // SAFETY: a block is 64 bytes, and the load needs no alignment.
        *row = unsafe { _mm512_loadu_si512(stream[at].as_ptr().cast()) };
    }
    // Interleave words, then pairs of words, then 128-bit quarters.
    let mut pairs = [_mm512_setzero_si512(); 16];
    for i in 0..8 {
        pairs[2 * i] = _mm512_unpacklo_epi32(rows[2 * i], rows[2 * i + 1]);
        pairs[2 * i + 1] = _mm512_unpackhi_epi32(rows[2 * i], rows[2 * i + 1]);
    }
    let mut quads = [_mm512_setzero_si512(); 16];
    for i in 0..4 {
        quads[4 * i] = _mm512_unpacklo_epi64(pairs[4 * i], pairs[4 * i + 2]);
        quads[4 * i + 1] = _mm512_unpackhi_epi64(pairs[4 * i], pairs[4 * i + 2]);
        quads[4 * i + 2] = _mm512_unpacklo_epi64(pairs[4 * i + 1], pairs[4 * i + 3]);
        quads[4 * i + 3] = _mm512_unpackhi_epi64(pairs[4 * i + 1], pairs[4 * i + 3]);
    }
    for i in 0..4 {
        let low = _mm512_shuffle_i32x4::<0x88>(quads[i], quads[4 + i]);
        let high = _mm512_shuffle_i32x4::<0xdd>(quads[i], quads[4 + i]);
        let low_2 = _mm512_shuffle_i32x4::<0x88>(quads[8 + i], quads[12 + i]);
        let high_2 = _mm512_shuffle_i32x4::<0xdd>(quads[8 + i], quads[12 + i]);
        rows[i] = _mm512_shuffle_i32x4::<0x88>(low, low_2);
        rows[8 + i] = _mm512_shuffle_i32x4::<0xdd>(low, low_2);
        rows[4 + i] = _mm512_shuffle_i32x4::<0x88>(high, high_2);
        rows[12 + i] = _mm512_shuffle_i32x4::<0xdd>(high, high_2);
    }
    rows
}

#[inline]
#[target_feature(enable = "avx512f")]
fn from_array(words: [u32; WIDTH]) -> Vector {
    // SAFETY: both types have the same size, and every bit pattern is valid for both.
    unsafe { transmute::<[u32; WIDTH], Vector>(words) }
}

#[inline]
#[target_feature(enable = "avx512f")]
fn to_array(vector: Vector) -> [u32; WIDTH] {
    // SAFETY: both types have the same size, and every bit pattern is valid for both.
    unsafe { transmute::<Vector, [u32; WIDTH]>(vector) }
}

#[inline]
#[target_feature(enable = "avx512f")]
fn word(words: &[Vector; 16], i: usize) -> Vector {
    words[i]
}

#[inline]
#[target_feature(enable = "avx512f")]
fn barrier(mut x: Vector) -> Vector {
    // SAFETY: the assembly is only a comment.
    unsafe { asm!("/* {0} */", inout(zmm_reg) x, options(pure, nomem, nostack, preserves_flags)) };
    x
}

#[inline]
#[target_feature(enable = "avx512f")]
fn splat(word: u32) -> Vector {
    _mm512_set1_epi32(word.cast_signed())
}

#[inline]
#[target_feature(enable = "avx512f")]
fn add(x: Vector, y: Vector) -> Vector {
    _mm512_add_epi32(x, y)
}

#[inline]
#[target_feature(enable = "avx512f")]
fn xor(x: Vector, y: Vector) -> Vector {
    _mm512_xor_si512(x, y)
}

#[inline]
#[target_feature(enable = "avx512f")]
fn rotate<const LEFT: i32, const RIGHT: i32>(x: Vector) -> Vector {
    _mm512_rol_epi32::<LEFT>(x)
}

#[inline]
#[target_feature(enable = "avx512f")]
fn add_f(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, _mm512_ternarylogic_epi32::<0xd8>(d, c, b))
}

#[inline]
#[target_feature(enable = "avx512f")]
fn add_g(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, _mm512_ternarylogic_epi32::<0xac>(d, c, b))
}

#[inline]
#[target_feature(enable = "avx512f")]
fn add_h(sum: Vector, b: Vector, c: Vector, d: Vector, _c_xor_d: &mut Vector) -> Vector {
    add(sum, _mm512_ternarylogic_epi32::<0x96>(d, c, b))
}

#[inline]
#[target_feature(enable = "avx512f")]
fn add_i(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, _mm512_ternarylogic_epi32::<0x63>(d, c, b))
}
