//! The NEON kernel: 4 streams in a vector.
#![allow(unsafe_code)]

use crate::BLOCK;
use std::{
    arch::{aarch64::*, asm},
    mem::transmute,
};

type Vector = uint32x4_t;

/// Streams in one vector.
pub const WIDTH: usize = 4;

define_advance!(#[target_feature(enable = "neon")]);

/// Transposes block `at` of every stream, so that vector `i` holds word `i` of every block.
#[inline]
#[target_feature(enable = "neon")]
fn load_words(streams: &[&[[u8; BLOCK]]; WIDTH], at: usize) -> [Vector; 16] {
    let mut words = [splat(0); 16];
    for (quarter, out) in words.as_chunks_mut::<4>().0.iter_mut().enumerate() {
        let mut rows = [splat(0); 4];
        for (row, stream) in rows.iter_mut().zip(streams) {
            let bytes = &stream[at].as_chunks::<16>().0[quarter];
            // SAFETY: the array is 16 bytes, and the load needs no alignment.
            *row = vreinterpretq_u32_u8(unsafe { vld1q_u8(bytes.as_ptr()) });
        }
        let low = [vzip1q_u32(rows[0], rows[2]), vzip1q_u32(rows[1], rows[3])];
        let high = [vzip2q_u32(rows[0], rows[2]), vzip2q_u32(rows[1], rows[3])];
        *out = [
            vzip1q_u32(low[0], low[1]),
            vzip2q_u32(low[0], low[1]),
            vzip1q_u32(high[0], high[1]),
            vzip2q_u32(high[0], high[1]),
        ];
    }
    words
}

#[inline]
#[target_feature(enable = "neon")]
fn from_array(words: [u32; WIDTH]) -> Vector {
    // SAFETY: both types have the same size, and every bit pattern is valid for both.
    unsafe { transmute::<[u32; WIDTH], Vector>(words) }
}

#[inline]
#[target_feature(enable = "neon")]
fn to_array(vector: Vector) -> [u32; WIDTH] {
    // SAFETY: both types have the same size, and every bit pattern is valid for both.
    unsafe { transmute::<Vector, [u32; WIDTH]>(vector) }
}

#[inline]
#[target_feature(enable = "neon")]
fn word(words: &[Vector; 16], i: usize) -> Vector {
    words[i]
}

#[inline]
#[target_feature(enable = "neon")]
fn barrier(mut x: Vector) -> Vector {
    // SAFETY: the assembly is only a comment.
    unsafe { asm!("/* {0:v} */", inout(vreg) x, options(pure, nomem, nostack, preserves_flags)) };
    x
}

#[inline]
#[target_feature(enable = "neon")]
fn splat(word: u32) -> Vector {
    vdupq_n_u32(word)
}

#[inline]
#[target_feature(enable = "neon")]
fn add(x: Vector, y: Vector) -> Vector {
    vaddq_u32(x, y)
}

#[inline]
#[target_feature(enable = "neon")]
fn xor(x: Vector, y: Vector) -> Vector {
    veorq_u32(x, y)
}

#[inline]
#[target_feature(enable = "neon")]
fn rotate<const LEFT: i32, const RIGHT: i32>(x: Vector) -> Vector {
    vsriq_n_u32::<RIGHT>(vshlq_n_u32::<LEFT>(x), x)
}

#[inline]
#[target_feature(enable = "neon")]
fn add_f(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, vbslq_u32(b, c, d))
}

#[inline]
#[target_feature(enable = "neon")]
fn add_g(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, vbslq_u32(d, b, c))
}

#[inline]
#[target_feature(enable = "neon")]
fn add_h(sum: Vector, b: Vector, _c: Vector, d: Vector, c_xor_d: &mut Vector) -> Vector {
    let parity = xor(b, *c_xor_d);
    *c_xor_d = barrier(xor(parity, d));
    add(sum, parity)
}

#[inline]
#[target_feature(enable = "neon")]
fn add_i(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, xor(c, vornq_u32(b, d)))
}
