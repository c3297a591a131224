//! The checksum of a whole file, in the text form that sync apps use: `SHA1:` and hexadecimal digits.

use holdfast_meta_raft_machine::records::ChecksumAlgorithm;
use serde::{Serialize, Serializer};
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checksum {
    Md5([u8; 16]),
    Sha1([u8; 20]),
    Sha256([u8; 32]),
}

impl Checksum {
    /// Parses `ALGORITHM:HEX` in any case. `None` for another algorithm or a malformed digest.
    pub fn parse(text: &str) -> Option<Self> {
        let (name, digits) = text.split_once(':')?;
        match name.to_ascii_uppercase().as_str() {
            "MD5" => decode(digits).map(Self::Md5),
            "SHA1" => decode(digits).map(Self::Sha1),
            "SHA256" => decode(digits).map(Self::Sha256),
            _ => None,
        }
    }

    pub fn algorithm(&self) -> ChecksumAlgorithm {
        match self {
            Self::Md5(_) => ChecksumAlgorithm::Md5,
            Self::Sha1(_) => ChecksumAlgorithm::Sha1,
            Self::Sha256(_) => ChecksumAlgorithm::Sha256,
        }
    }

    pub fn digest(&self) -> &[u8] {
        match self {
            Self::Md5(digest) => digest,
            Self::Sha1(digest) => digest,
            Self::Sha256(digest) => digest,
        }
    }
}

fn decode<const N: usize>(digits: &str) -> Option<[u8; N]> {
    let mut digest = [0; N];
    hex::decode_to_slice(digits, &mut digest).ok()?;
    Some(digest)
}

impl fmt::Display for Checksum {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self {
            Self::Md5(_) => "MD5",
            Self::Sha1(_) => "SHA1",
            Self::Sha256(_) => "SHA256",
        };
        write!(formatter, "{name}:{}", hex::encode(self.digest()))
    }
}

impl Serialize for Checksum {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn text_is_refused_or_displayed_again_in_canonical_case(
            text in "(md5|MD5|sha1|SHA1|Sha256|ADLER32):([0-9a-fA-F]{32}|[0-9a-fA-F]{40}|[0-9a-fA-F]{64}|\\PC{0,40})"
        ) {
            let (name, digits) = text.split_once(':').expect("a colon");
            let (name, digits) = (name.to_ascii_uppercase(), digits.to_ascii_lowercase());
            let is_valid = [("MD5", 32), ("SHA1", 40), ("SHA256", 64)].contains(&(name.as_str(), digits.len()))
                && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
            let displayed = Checksum::parse(&text).map(|checksum| checksum.to_string());
            prop_assert_eq!(displayed, is_valid.then(|| format!("{name}:{digits}")));
        }
    }
}
