//! The CRC of bytes that follow each other, from the CRCs of the pieces.
//!
//! The first piece's CRC is multiplied by x^(8 · length of the second), modulo the polynomial: the method of zlib's
//! `crc32_combine_gen`. A library that makes a matrix for each pair takes seconds over the parts of a large upload.

use holdfast_meta_raft_machine::records::ChecksumAlgorithm;

/// A reflected CRC, whose start and end are inverted: all of S3's are.
#[derive(Clone, Copy)]
pub struct Joiner {
    /// The polynomial without its highest term, reflected: the lowest bit is the highest power.
    polynomial: u64,
    /// The polynomial 1.
    one: u64,
}

impl Joiner {
    /// `None` where the checksum is no CRC.
    pub fn new(algorithm: ChecksumAlgorithm) -> Option<Self> {
        let (polynomial, width) = match algorithm {
            ChecksumAlgorithm::Crc32 => (0xedb8_8320, 32),
            ChecksumAlgorithm::Crc32c => (0x82f6_3b78, 32),
            ChecksumAlgorithm::Crc64Nvme => (0x9a6c_9329_ac4b_c9b5, 64),
            ChecksumAlgorithm::Sha1
            | ChecksumAlgorithm::Sha256
            | ChecksumAlgorithm::Sha512
            | ChecksumAlgorithm::Md5
            | ChecksumAlgorithm::XxHash64
            | ChecksumAlgorithm::XxHash3
            | ChecksumAlgorithm::XxHash128 => return None,
        };
        Some(Self { polynomial, one: 1 << (width - 1) })
    }

    /// The CRC of what `first` is of and then the `bytes` bytes that `second` is of.
    pub fn join(self, first: u64, second: u64, bytes: u64) -> u64 {
        self.multiply(first, self.shift(bytes)) ^ second
    }

    /// x^(8 · `bytes`), by squaring.
    fn shift(self, mut bytes: u64) -> u64 {
        let (mut power, mut shift) = (self.one >> 8, self.one);
        while bytes > 0 {
            if bytes & 1 == 1 {
                shift = self.multiply(shift, power);
            }
            power = self.multiply(power, power);
            bytes >>= 1;
        }
        shift
    }

    fn multiply(self, mut a: u64, mut b: u64) -> u64 {
        let mut product = 0;
        while a != 0 {
            // Without branches: the bits are random. All ones where the bit is set.
            product ^= b & 0u64.wrapping_sub(u64::from(a & self.one != 0));
            a = (a & !self.one) << 1;
            b = (b >> 1) ^ (self.polynomial & 0u64.wrapping_sub(b & 1));
        }
        product
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::digest::Sum;
    use proptest::prelude::*;

    const CRCS: [ChecksumAlgorithm; 3] =
        [ChecksumAlgorithm::Crc32, ChecksumAlgorithm::Crc32c, ChecksumAlgorithm::Crc64Nvme];

    fn crc(algorithm: ChecksumAlgorithm, bytes: &[u8]) -> u64 {
        let mut sum = Sum::new(algorithm);
        sum.update(bytes);
        sum.finish().iter().fold(0, |sum, &byte| sum << 8 | u64::from(byte))
    }

    proptest! {
        #[test]
        fn joined_is_the_crc_of_both(first: Vec<u8>, second: Vec<u8>) {
            let both = [first.as_slice(), &second].concat();
            for algorithm in CRCS {
                let joiner = Joiner::new(algorithm).expect("a CRC");
                let joined = joiner.join(crc(algorithm, &first), crc(algorithm, &second), second.len() as u64);
                prop_assert_eq!(joined, crc(algorithm, &both));
            }
        }

        #[test]
        fn long_pieces_join_as_the_library_joins_them(first: u32, second: u32, bytes in 0u64..5 << 40) {
            let kinds = [crc_fast::CrcAlgorithm::Crc32IsoHdlc, crc_fast::CrcAlgorithm::Crc32Iscsi];
            for (algorithm, kind) in CRCS.into_iter().zip(kinds) {
                let joined = Joiner::new(algorithm).expect("a CRC").join(first.into(), second.into(), bytes);
                prop_assert_eq!(joined, crc_fast::checksum_combine(kind, first.into(), second.into(), bytes));
            }
        }
    }
}
