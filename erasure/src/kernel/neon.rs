//! The NEON kernel. `vqtbl1q_u8` looks up 16 nibbles at once in a table of products.
#![allow(unsafe_code)]

use super::{OUTPUTS, nibbles};
use std::arch::aarch64::*;

const VECTOR: usize = 16;

/// The products of a coefficient with all low nibbles, and with all high ones.
#[derive(Clone, Copy)]
struct Nibbles {
    low: uint8x16_t,
    high: uint8x16_t,
}

#[target_feature(enable = "neon")]
fn load_tables(coefficient: u8) -> Nibbles {
    let [low, high] = nibbles::tables(coefficient);
    // SAFETY: both arrays are 16 bytes, and unaligned loads are allowed anywhere.
    unsafe { Nibbles { low: vld1q_u8(low.as_ptr()), high: vld1q_u8(high.as_ptr()) } }
}

/// Computes the whole vectors of the outputs and returns their length in bytes.
#[target_feature(enable = "neon")]
pub fn multiply(rows: &[&[u8]], inputs: &[&[u8]], out: &mut [&mut [u8]]) -> usize {
    let len = out.first().map_or(0, |shard| shard.len()) / VECTOR * VECTOR;
    assert!(rows.len() == out.len() && out.len() <= OUTPUTS, "the caller groups outputs");
    assert!(inputs.iter().all(|i| i.len() >= len) && out.iter().all(|o| o.len() >= len), "one length");
    let tables: Vec<[Nibbles; OUTPUTS]> = (0..inputs.len())
        .map(|c| std::array::from_fn(|r| load_tables(rows.get(r).map_or(0, |row| row[c]))))
        .collect();
    let mask = vdupq_n_u8(0x0f);
    for at in (0..len).step_by(VECTOR) {
        let mut sums = [vdupq_n_u8(0); OUTPUTS];
        for (input, tables) in inputs.iter().zip(&tables) {
            // SAFETY: `at + VECTOR <= len`, and every input has at least `len` bytes.
            let bytes = unsafe { vld1q_u8(input.as_ptr().add(at)) };
            let low = vandq_u8(bytes, mask);
            let high = vshrq_n_u8::<4>(bytes);
            for (sum, table) in sums.iter_mut().zip(tables).take(out.len()) {
                let part = veorq_u8(vqtbl1q_u8(table.low, low), vqtbl1q_u8(table.high, high));
                *sum = veorq_u8(*sum, part);
            }
        }
        for (output, sum) in out.iter_mut().zip(sums) {
            // SAFETY: `at + VECTOR <= len`, and every output has at least `len` bytes.
            unsafe { vst1q_u8(output.as_mut_ptr().add(at), sum) };
        }
    }
    len
}
