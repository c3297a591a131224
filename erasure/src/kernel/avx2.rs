//! A product by a constant is the exclusive or of two 16-entry look-ups, one for each nibble: `vpshufb` does 32 at once.
#![allow(unsafe_code)]

use super::{OUTPUTS, nibbles};
use std::arch::x86_64::*;

const VECTOR: usize = 32;

/// The products of a coefficient with all low nibbles, and with all high ones.
#[derive(Clone, Copy)]
struct Nibbles {
    low: __m256i,
    high: __m256i,
}

#[target_feature(enable = "avx2")]
fn load_tables(coefficient: u8) -> Nibbles {
    let [low, high] = nibbles::tables(coefficient);
    // SAFETY: both arrays are 16 bytes, and unaligned loads are allowed anywhere.
    unsafe {
        Nibbles {
            low: _mm256_broadcastsi128_si256(_mm_loadu_si128(low.as_ptr().cast())),
            high: _mm256_broadcastsi128_si256(_mm_loadu_si128(high.as_ptr().cast())),
        }
    }
}

/// Computes whole vectors of the outputs; how many bytes that is.
#[target_feature(enable = "avx2")]
pub fn multiply(rows: &[&[u8]], inputs: &[&[u8]], out: &mut [&mut [u8]]) -> usize {
    match out.len() {
        0 => 0,
        1 => multiply_rows::<1>(rows, inputs, out),
        2 => multiply_rows::<2>(rows, inputs, out),
        3 => multiply_rows::<3>(rows, inputs, out),
        _ => multiply_rows::<OUTPUTS>(rows, inputs, out),
    }
}

/// With a constant number of outputs, the inner loops are unrolled and the sums stay in registers.
#[target_feature(enable = "avx2")]
fn multiply_rows<const ROWS: usize>(rows: &[&[u8]], inputs: &[&[u8]], out: &mut [&mut [u8]]) -> usize {
    let len = out.first().map_or(0, |shard| shard.len()) / VECTOR * VECTOR;
    assert!(rows.len() == ROWS && out.len() == ROWS, "the caller groups outputs");
    assert!(inputs.iter().all(|i| i.len() >= len) && out.iter().all(|o| o.len() >= len), "one length");
    let tables: Vec<[Nibbles; ROWS]> =
        (0..inputs.len()).map(|c| std::array::from_fn(|r| load_tables(rows[r][c]))).collect();
    let mask = _mm256_set1_epi8(0x0f);
    for at in (0..len).step_by(VECTOR) {
        let mut sums = [_mm256_setzero_si256(); ROWS];
        for (input, tables) in inputs.iter().zip(&tables) {
            // SAFETY: `at + VECTOR <= len`, and every input has at least `len` bytes.
            let bytes = unsafe { _mm256_loadu_si256(input.as_ptr().add(at).cast()) };
            let low = _mm256_and_si256(bytes, mask);
            let high = _mm256_and_si256(_mm256_srli_epi64::<4>(bytes), mask);
            for (sum, table) in sums.iter_mut().zip(tables) {
                let part = _mm256_xor_si256(
                    _mm256_shuffle_epi8(table.low, low),
                    _mm256_shuffle_epi8(table.high, high),
                );
                *sum = _mm256_xor_si256(*sum, part);
            }
        }
        for (output, sum) in out.iter_mut().zip(sums) {
            // SAFETY: `at + VECTOR <= len`, and every output has at least `len` bytes.
            unsafe { _mm256_storeu_si256(output.as_mut_ptr().add(at).cast(), sum) };
        }
    }
    len
}
