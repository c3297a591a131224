//! Checksums of multipart uploads: of their parts, and of the object that the parts become.
//!
//! An upload that names no algorithm keeps CRC64NVME, of which the object's is made.

use super::{
    attributes::{checksum_type, parse_algorithm},
    digest::{check, given_checksum, malformed_checksum},
    error::{self, Detailed},
    newer_checksums,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_gateway_bucket::xml::checksum_text;
use holdfast_gateway_pipeline::digest::{Joiner, Sum};
use holdfast_meta_raft_machine::{
    command::Rejection,
    records::{Checksum, ChecksumAlgorithm, Part, PartSummary, Upload, Version},
};
use hyper::HeaderMap;
use s3s::{
    S3Error, S3Result,
    dto::{ChecksumType, CompleteMultipartUploadInput, CompletedPart, CreateMultipartUploadInput},
    s3_error,
};
use std::collections::BTreeMap;

/// Whether a type is that of a checksum of checksums.
fn is_composite(kind: &ChecksumType) -> S3Result<bool> {
    match kind.as_str().to_ascii_uppercase().as_str() {
        ChecksumType::COMPOSITE => Ok(true),
        ChecksumType::FULL_OBJECT => Ok(false),
        _ => Err(s3_error!(InvalidRequest, "Value for x-amz-checksum-type header is invalid.")),
    }
}

/// The checksum that an upload is asked for, and whether the object's is one of its parts'.
///
/// # Errors
/// Where S3 has no such checksum.
pub fn asked_for(input: &CreateMultipartUploadInput) -> S3Result<Option<(ChecksumAlgorithm, bool)>> {
    let composite = input.checksum_type.as_ref().map(is_composite).transpose()?;
    let Some(algorithm) = &input.checksum_algorithm else {
        return match composite {
            None => Ok(None),
            Some(_) => Err(s3_error!(
                InvalidRequest,
                "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header."
            )),
        };
    };
    let algorithm = parse_algorithm(algorithm.as_str())?;
    let may_be_full = Joiner::new(algorithm).is_some();
    let may_be_composite = algorithm != ChecksumAlgorithm::Crc64Nvme;
    let composite = composite.unwrap_or(may_be_composite);
    if if composite { may_be_composite } else { may_be_full } {
        return Ok(Some((algorithm, composite)));
    }
    Err(s3_error!(
        InvalidRequest,
        "The {} checksum type cannot be used with the {} checksum algorithm.",
        checksum_type(composite).as_str(),
        algorithm.name().to_ascii_lowercase()
    ))
}

/// The checksum that is kept of an upload's parts, and whether the object's is one of those.
pub fn kept(upload: &Upload) -> (ChecksumAlgorithm, bool) {
    upload.checksum.unwrap_or((ChecksumAlgorithm::Crc64Nvme, false))
}

/// # Errors
/// Where a part comes with another checksum than the upload was begun with.
pub fn check_part(upload: &Upload, given: Option<ChecksumAlgorithm>) -> S3Result<()> {
    let Some((expected, composite)) = upload.checksum else { return Ok(()) };
    if given == Some(expected) || (given.is_none() && !composite) {
        return Ok(());
    }
    Err(s3_error!(
        InvalidRequest,
        "Checksum Type mismatch occurred, expected checksum Type: {}, actual checksum Type: {}",
        expected.name().to_ascii_lowercase(),
        given.map_or("null".to_owned(), |given| given.name().to_ascii_lowercase())
    ))
}

/// The object's checksum from those of its parts; `None` where one of them has none, of an upload of an earlier version.
pub fn of_object(upload: &Upload, parts: &[&Part]) -> Option<Checksum> {
    let (algorithm, composite) = kept(upload);
    let value = |part: &&Part| part.checksum.clone().filter(|sum| sum.algorithm == algorithm);
    let values: Vec<Vec<u8>> =
        parts.iter().map(|part| value(part).map(|sum| sum.value)).collect::<Option<_>>()?;
    if composite {
        let mut sum = Sum::new(algorithm);
        values.iter().for_each(|value| sum.update(value));
        return Some(Checksum { algorithm, value: sum.finish(), composite_parts: Some(parts.len() as u16) });
    }
    joined(algorithm, parts.iter().map(|part| part.bytes).zip(&values))
}

/// The checksum of a copy, which is one piece whatever its source was made of; `None` where the bytes must be read for it.
pub fn of_copy(version: &Version, algorithm: ChecksumAlgorithm) -> Option<Checksum> {
    let known = |checksum: &&Checksum| checksum.algorithm == algorithm;
    if let Some(whole) = version.checksum.as_ref().filter(known)
        && whole.composite_parts.is_none()
    {
        return Some(whole.clone());
    }
    let value = |part: &PartSummary| part.checksum.clone().filter(|sum| known(&sum)).map(|sum| sum.value);
    let values: Vec<Vec<u8>> = version.parts.iter().map(value).collect::<Option<_>>()?;
    joined(algorithm, version.parts.iter().map(|part| part.bytes).zip(&values))
}

/// The checksum of pieces in a row, from their lengths and checksums; `None` of one that is no CRC.
pub fn joined<'a>(
    algorithm: ChecksumAlgorithm,
    pieces: impl Iterator<Item = (u64, &'a Vec<u8>)>,
) -> Option<Checksum> {
    let (joiner, mut width) = (Joiner::new(algorithm)?, 0);
    let numbers = pieces.map(|(bytes, value)| {
        width = value.len();
        (bytes, value.iter().fold(0u64, |sum, &byte| sum << 8 | u64::from(byte)))
    });
    let (_, whole) = numbers.reduce(|(_, whole), (bytes, sum)| (bytes, joiner.join(whole, sum, bytes)))?;
    Some(Checksum { algorithm, value: whole.to_be_bytes()[8 - width..].to_vec(), composite_parts: None })
}

/// Holds what a completion says of checksums against what is known of them.
///
/// # Errors
/// Where they differ.
pub fn check_completion(
    headers: &HeaderMap,
    input: &CompleteMultipartUploadInput,
    upload: &Upload,
    stored: &BTreeMap<u16, Part>,
    whole: Option<&Checksum>,
) -> S3Result<()> {
    let asked = input.checksum_type.as_ref().map(is_composite).transpose()?;
    if asked.is_some_and(|asked| upload.checksum.is_none_or(|(_, composite)| composite != asked)) {
        let begun = upload.checksum.map(|(_, composite)| checksum_type(composite));
        return Err(s3_error!(
            InvalidRequest,
            "The upload was created using the {} checksum mode. The complete request must use the same checksum mode.",
            begun.as_ref().map_or("null", ChecksumType::as_str)
        ));
    }
    let parts =
        input.multipart_upload.as_ref().and_then(|upload| upload.parts.as_deref()).unwrap_or_default();
    let Some((algorithm, composite)) = upload.checksum else {
        // Parts with checksums are others than those that are there, unless it is the one that versions before this one told.
        let is_told = |part: &CompletedPart| {
            let known = part.part_number.and_then(|number| stored.get(&u16::try_from(number).ok()?));
            let known = known.and_then(|part| part.checksum.as_ref()).map(checksum_text);
            given_of(part).all(|(given, text)| given == kept(upload).0 && known.as_deref() == Some(text))
        };
        return parts.iter().find(|part| !is_told(part)).map_or(Ok(()), |part| Err(not_there(part)));
    };
    // Where none was asked for, others than the one that is kept are ignored.
    let counts = |given: ChecksumAlgorithm| upload.checksum.is_some() || given == kept(upload).0;
    if let (Some((given, text)), Some(whole)) =
        (given_checksum(headers)?.filter(|(given, _)| counts(*given)), whole)
    {
        let (value, parts) =
            text.split_once('-').map_or((text.as_str(), None), |(sum, parts)| (sum, Some(parts)));
        if parts.is_some_and(|parts| parts.parse::<u16>().is_err()) {
            return Err(malformed_checksum(given));
        }
        let same = match check(value, whole) {
            // No checksum at all is not a wrong one.
            Err(malformed) if given == whole.algorithm && malformed.code().as_str() != "BadDigest" => {
                return Err(malformed);
            }
            checked => checked.is_ok() && (parts.is_none() || checksum_text(whole) == text),
        };
        if given != whole.algorithm || !same {
            return Err(s3_error!(
                BadDigest,
                "The {} you specified did not match the calculated checksum.",
                given.name()
            ));
        }
    }
    parts.iter().try_for_each(|part| check_named(part, stored, algorithm, composite))
}

/// There is no such part: one of its number has another checksum.
fn not_there(part: &CompletedPart) -> S3Error {
    let number = part.part_number.and_then(|number| u16::try_from(number).ok()).unwrap_or_default();
    let refused = error::rejection(&Rejection::InvalidPart(number));
    match &part.e_tag {
        Some(tag) => refused.detail("ETag", tag.value()),
        None => refused,
    }
}

/// The checksums that a completion gives of a part, as texts.
fn given_of(part: &CompletedPart) -> impl Iterator<Item = (ChecksumAlgorithm, &str)> {
    let sha256 = part.checksum_sha256.as_deref().map(newer_checksums::unpacked);
    let given = [
        (ChecksumAlgorithm::Crc32, &part.checksum_crc32),
        (ChecksumAlgorithm::Crc32c, &part.checksum_crc32c),
        (ChecksumAlgorithm::Crc64Nvme, &part.checksum_crc64nvme),
        (ChecksumAlgorithm::Sha1, &part.checksum_sha1),
    ];
    let given = given.into_iter().filter_map(|(algorithm, text)| Some((algorithm, text.as_deref()?)));
    given.chain(sha256)
}

/// Holds the checksum that a completion gives of a part against the one that came with it.
fn check_named(
    part: &CompletedPart,
    stored: &BTreeMap<u16, Part>,
    algorithm: ChecksumAlgorithm,
    composite: bool,
) -> S3Result<()> {
    let number = part.part_number.unwrap_or(0);
    let of_part = u16::try_from(number).ok().and_then(|number| stored.get(&number));
    let Some(known) = of_part.and_then(|part| part.checksum.as_ref()) else { return Ok(()) };
    let mut given = given_of(part);
    let name = |algorithm: ChecksumAlgorithm| algorithm.name().to_ascii_lowercase();
    match (given.next(), given.next()) {
        (None, _) if composite => Err(s3_error!(
            InvalidRequest,
            "The upload was created using a {} checksum. The complete request must include the checksum for each part. It was missing for part {number} in the request.",
            name(algorithm)
        )),
        // What came was checked when it came.
        (None, _) => Ok(()),
        (Some(_), Some(_)) => {
            Err(s3_error!(InvalidArgument, "Invalid Base64 or multiple checksums present in request"))
        }
        (Some((other, _)), None) if other != algorithm => Err(s3_error!(
            BadDigest,
            "The {} you specified for part {number} did not match what we received.",
            name(other)
        )),
        (Some((_, text)), None) => match BASE64_STANDARD.decode(text) {
            Ok(value) if value == known.value => Ok(()),
            Ok(value) if value.len() == known.value.len() => Err(not_there(part)),
            _ => Err(s3_error!(InvalidArgument, "Invalid Base64 or multiple checksums present in request")),
        },
    }
}
