//! The checksum that a store keeps with a version.

use crate::endpoint::{Request, header};
use holdfast_meta_raft_machine::records::ChecksumAlgorithm;
use reqwest::header::HeaderMap;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checksum {
    algorithm: ChecksumAlgorithm,
    /// In Base64. A composite checksum ends with a hyphen and the number of parts.
    value: String,
}

/// Makes a read return the stored checksum.
pub fn with_checksum(request: Request<'_>) -> Request<'_> {
    request.header("x-amz-checksum-mode", "ENABLED")
}

fn header_name(algorithm: ChecksumAlgorithm) -> String {
    format!("x-amz-checksum-{}", algorithm.name().to_ascii_lowercase())
}

impl Checksum {
    /// The checksum in a response's headers.
    pub fn of(headers: &HeaderMap) -> Option<Self> {
        ChecksumAlgorithm::ALL.into_iter().find_map(|algorithm| {
            let value = header(headers, &header_name(algorithm)).filter(|value| !value.is_empty())?;
            Some(Self { algorithm, value: value.to_owned() })
        })
    }

    pub fn name(&self) -> &'static str {
        self.algorithm.name()
    }

    /// Whether it is computed from the checksums of the parts, and not from the content.
    pub fn is_composite(&self) -> bool {
        self.value.contains('-')
    }

    /// Whether S3 defines such a checksum for a multipart upload.
    pub fn fits_parts(&self) -> bool {
        match self.is_composite() {
            true => self.algorithm != ChecksumAlgorithm::Crc64Nvme,
            false => self.name().starts_with("CRC"),
        }
    }

    /// Makes a write fail unless its content has this checksum.
    pub fn require<'a>(&self, request: Request<'a>) -> Request<'a> {
        request.header(&header_name(self.algorithm), &self.value)
    }

    /// Makes Holdfast compute a checksum of this algorithm for an object or a part.
    pub fn compute<'a>(&self, request: Request<'a>) -> Request<'a> {
        request.header("x-amz-sdk-checksum-algorithm", self.name())
    }

    /// Makes a new multipart upload keep a checksum of this algorithm and type.
    pub fn declare<'a>(&self, request: Request<'a>) -> Request<'a> {
        let kind = if self.is_composite() { "COMPOSITE" } else { "FULL_OBJECT" };
        request.header("x-amz-checksum-algorithm", self.name()).header("x-amz-checksum-type", kind)
    }

    /// The element that names a part's checksum in the completion of an upload.
    pub fn element(&self) -> String {
        format!("<Checksum{0}>{1}</Checksum{0}>", self.name(), self.value)
    }
}
