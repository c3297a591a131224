//! Checksums that S3 has learnt of later than s3s: SHA-512, MD5 and the XXHashes.
//!
//! s3s has neither fields nor elements for them. Inside they travel in those of SHA-256, behind their names and a colon, which
//! no base64 has; on the way in and out they change places.

use super::digest::checksum_header;
use holdfast_meta_raft_machine::records::ChecksumAlgorithm;
use hyper::{HeaderMap, header::HeaderValue};

/// The header and the element in which they travel.
const HEADER: &str = "x-amz-checksum-sha256";
const ELEMENT: &str = "ChecksumSHA256";

const NEWER: [ChecksumAlgorithm; 5] = [
    ChecksumAlgorithm::Sha512,
    ChecksumAlgorithm::Md5,
    ChecksumAlgorithm::XxHash64,
    ChecksumAlgorithm::XxHash3,
    ChecksumAlgorithm::XxHash128,
];

/// A checksum as it travels.
pub fn packed(algorithm: ChecksumAlgorithm, text: &str) -> String {
    format!("{}:{text}", algorithm.name())
}

/// What is in a field of SHA-256.
pub fn unpacked(text: &str) -> (ChecksumAlgorithm, &str) {
    let packed = text.split_once(':').and_then(|(name, text)| Some((ChecksumAlgorithm::named(name)?, text)));
    packed.unwrap_or((ChecksumAlgorithm::Sha256, text))
}

/// Gives the checksum in an answer's headers its own name.
pub fn unpack_header(headers: &mut HeaderMap) {
    let Some(text) = headers.get(HEADER).and_then(|text| text.to_str().ok()) else { return };
    let (algorithm, text) = unpacked(text);
    if algorithm == ChecksumAlgorithm::Sha256 {
        return;
    }
    if let Ok(text) = HeaderValue::from_str(text) {
        headers.remove(HEADER);
        headers.insert(checksum_header(algorithm), text);
    }
}

/// Gives the checksums in a document of ours their own elements.
pub fn unpack_document(document: &str) -> String {
    let edit = |document: String, algorithm: &ChecksumAlgorithm| {
        let (begin, name) = (format!("<{ELEMENT}>{}:", algorithm.name()), algorithm.name());
        if !document.contains(&begin) {
            return document;
        }
        let mut pieces = document.split(&begin);
        let mut edited = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let end = format!("</{ELEMENT}>");
            edited += &format!("<Checksum{name}>{}", piece.replacen(&end, &format!("</Checksum{name}>"), 1));
        }
        edited
    };
    NEWER.iter().fold(document.to_owned(), edit)
}

/// Puts the checksums in a client's document where s3s reads them.
pub fn pack_document(document: &str) -> String {
    let edit = |document: String, algorithm: &ChecksumAlgorithm| {
        let name = algorithm.name();
        let start = format!("<Checksum{name}>");
        if !document.contains(&start) {
            return document;
        }
        document
            .replace(&start, &format!("<{ELEMENT}>{name}:"))
            .replace(&format!("</Checksum{name}>"), &format!("</{ELEMENT}>"))
    };
    NEWER.iter().fold(document.to_owned(), edit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_come_out_as_they_went_in() {
        let document = "<Part><ChecksumSHA512>a+/=</ChecksumSHA512></Part><Part><ChecksumSHA256>b</ChecksumSHA256></Part>\
                        <Part><ChecksumXXHASH3>c</ChecksumXXHASH3></Part><Part><ChecksumXXHASH3>d</ChecksumXXHASH3></Part>";
        let packed = pack_document(document);
        assert!(packed.starts_with("<Part><ChecksumSHA256>SHA512:a+/=</ChecksumSHA256></Part>"), "{packed}");
        assert_eq!(unpack_document(&packed), document);
        assert_eq!(unpacked("XXHASH3:c"), (ChecksumAlgorithm::XxHash3, "c"));
        assert_eq!(unpacked("b="), (ChecksumAlgorithm::Sha256, "b="));
    }

    #[test]
    fn headers_get_their_names() {
        let mut headers = HeaderMap::new();
        headers.insert(HEADER, HeaderValue::from_static("b="));
        unpack_header(&mut headers);
        assert_eq!(headers[HEADER], "b=");
        headers.insert(HEADER, HeaderValue::from_static("MD5:c="));
        unpack_header(&mut headers);
        assert!(headers.len() == 1 && headers["x-amz-checksum-md5"] == "c=");
    }
}
