//! The scalar kernel, for every processor. A vector is a single word.

use crate::{BLOCK, Lane, State};

type Vector = u32;

const WIDTH: usize = 1;

define_advance!(#[allow(clippy::modulo_one)]);

/// Advances one stream by whole blocks.
pub fn compress(state: &mut State, blocks: &[u8]) {
    advance::<1>(&mut [Lane { state, blocks }]);
}

/// Advances any number of streams, two at a time. The second stream uses execution units that one leaves idle.
pub fn advance_in_pairs(lanes: &mut [Lane<'_>]) {
    let (pairs, rest) = lanes.as_chunks_mut::<2>();
    for pair in pairs {
        advance::<2>(pair);
    }
    if !rest.is_empty() {
        advance::<1>(rest);
    }
}

#[inline(always)]
fn load_words<'a>(streams: &[&'a [[u8; BLOCK]]; WIDTH], at: usize) -> &'a [u8; BLOCK] {
    &streams[0][at]
}

#[inline(always)]
fn from_array([word]: [u32; WIDTH]) -> Vector {
    word
}

#[inline(always)]
fn to_array(vector: Vector) -> [u32; WIDTH] {
    [vector]
}

#[inline(always)]
fn word(block: &[u8; BLOCK], i: usize) -> Vector {
    u32::from_le_bytes(block.as_chunks().0[i])
}

#[inline(always)]
#[allow(unsafe_code, asm_sub_register)]
fn barrier(x: Vector) -> Vector {
    #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
    let mut x = x;
    #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
    // SAFETY: the assembly is only a comment.
    unsafe {
        std::arch::asm!("/* {0} */", inout(reg) x, options(pure, nomem, nostack, preserves_flags))
    };
    x
}

#[inline(always)]
fn splat(word: u32) -> Vector {
    word
}

#[inline(always)]
fn add(x: Vector, y: Vector) -> Vector {
    x.wrapping_add(y)
}

#[inline(always)]
fn xor(x: Vector, y: Vector) -> Vector {
    x ^ y
}

#[inline(always)]
fn rotate<const LEFT: i32, const RIGHT: i32>(x: Vector) -> Vector {
    x.rotate_left(LEFT.cast_unsigned())
}

#[inline(always)]
fn add_f(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, d ^ (b & barrier(c ^ d)))
}

#[inline(always)]
fn add_g(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    // The two terms have no bits in common, so the one without `b` can be added first.
    add(barrier(add(sum, !d & c)), d & b)
}

#[inline(always)]
fn add_h(sum: Vector, b: Vector, _c: Vector, d: Vector, c_xor_d: &mut Vector) -> Vector {
    let parity = xor(b, *c_xor_d);
    *c_xor_d = barrier(xor(parity, d));
    add(sum, parity)
}

#[inline(always)]
fn add_i(sum: Vector, b: Vector, c: Vector, d: Vector) -> Vector {
    add(sum, c ^ (b | !d))
}
