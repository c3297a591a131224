//! The look-up tables of the AVX2 and NEON kernels.

use crate::galois::multiply;

/// The products of `coefficient` with the 16 low nibbles, and with the 16 high nibbles.
///
/// The product with a byte is the exclusive or of one entry from each table.
pub fn tables(coefficient: u8) -> [[u8; 16]; 2] {
    [0, 4].map(|shift| std::array::from_fn(|nibble| multiply(coefficient, (nibble as u8) << shift)))
}
