//! Digests of a body while it passes.

use crate::md5_lanes::{Md5Lanes, Md5Stream};
use bytes::Bytes;
use holdfast_gateway_md5::Md5;
use holdfast_meta_raft_machine::records::ChecksumAlgorithm;
use sha1::Digest as _;
use xxhash_rust::{xxh3::Xxh3, xxh64::Xxh64};

mod joined;

pub use joined::Joiner;

pub type BodyMd5 = [u8; 16];

/// One running checksum.
pub enum Sum {
    Crc(ChecksumAlgorithm, crc_fast::Digest),
    Sha1(sha1::Sha1),
    Sha256(sha2::Sha256),
    Sha512(sha2::Sha512),
    Md5(Md5),
    XxHash64(Xxh64),
    XxHash3(Box<Xxh3>),
    XxHash128(Box<Xxh3>),
}

impl Sum {
    pub fn new(algorithm: ChecksumAlgorithm) -> Self {
        let crc = |kind| Self::Crc(algorithm, crc_fast::Digest::new(kind));
        match algorithm {
            ChecksumAlgorithm::Crc32 => crc(crc_fast::CrcAlgorithm::Crc32IsoHdlc),
            ChecksumAlgorithm::Crc32c => crc(crc_fast::CrcAlgorithm::Crc32Iscsi),
            ChecksumAlgorithm::Crc64Nvme => crc(crc_fast::CrcAlgorithm::Crc64Nvme),
            ChecksumAlgorithm::Sha1 => Self::Sha1(sha1::Sha1::new()),
            ChecksumAlgorithm::Sha256 => Self::Sha256(sha2::Sha256::new()),
            ChecksumAlgorithm::Sha512 => Self::Sha512(sha2::Sha512::new()),
            ChecksumAlgorithm::Md5 => Self::Md5(Md5::default()),
            ChecksumAlgorithm::XxHash64 => Self::XxHash64(Xxh64::new(0)),
            ChecksumAlgorithm::XxHash3 => Self::XxHash3(Box::default()),
            ChecksumAlgorithm::XxHash128 => Self::XxHash128(Box::default()),
        }
    }

    pub fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Crc(_, digest) => digest.update(bytes),
            Self::Sha1(digest) => digest.update(bytes),
            Self::Sha256(digest) => digest.update(bytes),
            Self::Sha512(digest) => digest.update(bytes),
            Self::Md5(digest) => digest.update(bytes),
            Self::XxHash64(digest) => digest.update(bytes),
            Self::XxHash3(digest) | Self::XxHash128(digest) => digest.update(bytes),
        }
    }

    pub fn finish(self) -> Vec<u8> {
        match self {
            Self::Crc(ChecksumAlgorithm::Crc64Nvme, digest) => digest.finalize().to_be_bytes().to_vec(),
            Self::Crc(_, digest) => (digest.finalize() as u32).to_be_bytes().to_vec(),
            Self::Sha1(digest) => digest.finalize().to_vec(),
            Self::Sha256(digest) => digest.finalize().to_vec(),
            Self::Sha512(digest) => digest.finalize().to_vec(),
            Self::Md5(digest) => digest.finish().to_vec(),
            Self::XxHash64(digest) => digest.digest().to_be_bytes().to_vec(),
            Self::XxHash3(digest) => digest.digest().to_be_bytes().to_vec(),
            Self::XxHash128(digest) => digest.digest128().to_be_bytes().to_vec(),
        }
    }
}

/// Bodies up to this are digested where they are: the way to another thread costs more.
const INLINE_MD5_MAX: u64 = 128 << 10;

enum Md5Of {
    Inline(Md5),
    Lanes(Md5Stream),
    Skipped,
}

impl Md5Of {
    async fn finish(self) -> Option<BodyMd5> {
        match self {
            Self::Inline(md5) => Some(md5.finish()),
            Self::Lanes(stream) => stream.finish().await,
            Self::Skipped => None,
        }
    }
}

/// Digests that see each piece of a body once.
pub struct BodyDigest {
    md5: Md5Of,
    sums: [Option<Wanted>; 2],
}

/// A checksum beside the MD5; `None` where it is that.
struct Wanted(Option<Sum>);

impl Wanted {
    fn new(algorithm: ChecksumAlgorithm) -> Self {
        Self((algorithm != ChecksumAlgorithm::Md5).then(|| Sum::new(algorithm)))
    }
}

impl BodyDigest {
    /// The MD5, and the checksums that are asked for, of a body of `length` bytes, if that is known.
    pub fn new(lanes: &Md5Lanes, length: Option<u64>, wanted: [Option<ChecksumAlgorithm>; 2]) -> Self {
        let small = length.is_some_and(|length| length <= INLINE_MD5_MAX);
        let md5 = if small { Md5Of::Inline(Md5::default()) } else { Md5Of::Lanes(lanes.stream()) };
        Self { md5, sums: wanted.map(|algorithm| algorithm.map(Wanted::new)) }
    }

    /// Computes nothing, for a body whose ETag need not be its MD5.
    pub fn none() -> Self {
        Self { md5: Md5Of::Skipped, sums: [None, None] }
    }

    /// The MD5 and the checksums; `None` where the process is ending, or no MD5 was computed.
    pub async fn finish(self) -> Option<(BodyMd5, [Option<Vec<u8>>; 2])> {
        let md5 = self.md5.finish().await?;
        let finish = |Wanted(sum): Wanted| sum.map_or_else(|| md5.to_vec(), Sum::finish);
        Some((md5, self.sums.map(|sum| sum.map(finish))))
    }

    /// A hint that the last piece has passed, so that the MD5 is ready when the body is durable.
    pub(crate) fn body_ended(&self) {
        if let Md5Of::Lanes(stream) = &self.md5 {
            stream.body_ended();
        }
    }

    /// A hint that no piece will come for a while, so that other bodies do not wait for this one.
    pub(crate) fn pause(&self) {
        if let Md5Of::Lanes(stream) = &self.md5 {
            stream.pause();
        }
    }

    pub async fn update(&mut self, piece: &Bytes) {
        match &mut self.md5 {
            Md5Of::Inline(md5) => md5.update(piece),
            Md5Of::Lanes(stream) => stream.update(piece.clone()).await,
            Md5Of::Skipped => {}
        }
        for sum in self.sums.iter_mut().flatten().filter_map(|Wanted(sum)| sum.as_mut()) {
            sum.update(piece);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of nothing, as other programs compute them.
    #[test]
    fn checksums_are_those_of_their_names() {
        for (algorithm, expected) in [
            (ChecksumAlgorithm::Crc32, "00000000"),
            (ChecksumAlgorithm::Crc32c, "00000000"),
            (ChecksumAlgorithm::Crc64Nvme, "0000000000000000"),
            (ChecksumAlgorithm::Sha1, "da39a3ee5e6b4b0d3255bfef95601890afd80709"),
            (ChecksumAlgorithm::Sha256, "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
            (
                ChecksumAlgorithm::Sha512,
                "cf83e1357eefb8bdf1542850d66d8007d620e4050b5715dc83f4a921d36ce9ce\
                 47d0d13c5d85f2b0ff8318d2877eec2f63b931bd47417a81a538327af927da3e",
            ),
            (ChecksumAlgorithm::Md5, "d41d8cd98f00b204e9800998ecf8427e"),
            (ChecksumAlgorithm::XxHash64, "ef46db3751d8e999"),
            (ChecksumAlgorithm::XxHash3, "2d06800538d394c2"),
            (ChecksumAlgorithm::XxHash128, "99aa06d3014798d86001c324468d497f"),
        ] {
            assert_eq!(hex::encode(Sum::new(algorithm).finish()), expected, "{algorithm:?}");
        }
    }
}
