//! What a client says the digests of a body must be.

use super::{
    attributes::parse_algorithm,
    error::{self, Detailed},
    xml::malformed,
};
use crate::http::RawBody;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_gateway_md5::Md5;
use holdfast_gateway_pipeline::{
    digest::{BodyDigest, BodyMd5, Sum},
    engine::Engine,
};
use holdfast_meta_raft_machine::records::{Checksum, ChecksumAlgorithm};
use hyper::{HeaderMap, header::HeaderName};
use s3s::{S3Error, S3Request, S3Result, TrailingHeaders, s3_error};

/// What a client says a body's digests are, and what is kept of them.
pub struct Expected {
    md5: Option<BodyMd5>,
    /// The checksum that the client gives: its value, where a header has it.
    given: Option<(ChecksumAlgorithm, Option<String>)>,
    kept: ChecksumAlgorithm,
    trailers: Option<TrailingHeaders>,
    /// The request says that the checksum follows the body.
    awaits_trailer: bool,
}

/// What a body's digests were.
pub struct Verified {
    pub md5: BodyMd5,
    /// The checksum that the client gave, or else the one that is kept.
    pub shown: Checksum,
    pub kept: Checksum,
}

/// How the names of headers and trailers begin that hold checksums.
pub const CHECKSUM: &str = "x-amz-checksum-";

/// The header that holds checksums of an algorithm.
pub fn checksum_header(algorithm: ChecksumAlgorithm) -> HeaderName {
    let name = format!("{CHECKSUM}{}", algorithm.name().to_ascii_lowercase());
    HeaderName::try_from(name).expect("all of their names are names of headers")
}

/// The algorithm whose checksum a header of that name holds.
fn algorithm_of(header: &str) -> Option<ChecksumAlgorithm> {
    ChecksumAlgorithm::named(header.strip_prefix(CHECKSUM)?)
}

/// Headers whose names begin as those of checksums.
const ABOUT_CHECKSUMS: [&str; 3] = ["x-amz-checksum-algorithm", "x-amz-checksum-mode", "x-amz-checksum-type"];

fn several() -> S3Error {
    s3_error!(
        InvalidRequest,
        "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed."
    )
}

/// The checksum that a request's headers give, if one.
///
/// # Errors
/// Where there are several, or one of an algorithm that is not known: what was asked to be checked must be.
pub fn given_checksum(headers: &HeaderMap) -> S3Result<Option<(ChecksumAlgorithm, String)>> {
    let is_checksum = |name: &str| name.starts_with(CHECKSUM) && !ABOUT_CHECKSUMS.contains(&name);
    let mut given = headers.iter().filter(|(name, _)| is_checksum(name.as_str()));
    let Some((name, value)) = given.next() else { return Ok(None) };
    if given.next().is_some() {
        return Err(several());
    }
    let algorithm = algorithm_of(name.as_str()).ok_or_else(|| {
        s3_error!(InvalidRequest, "The algorithm type you specified in x-amz-checksum- header is invalid.")
    })?;
    Ok(Some((algorithm, String::from_utf8_lossy(value.as_bytes()).into_owned())))
}

/// Whether it is the checksum of an empty body. SDKs write that into presigned URLs, where they do not know what will be sent.
pub fn is_of_nothing(name: &str, value: &str) -> bool {
    let nothing = |algorithm| BASE64_STANDARD.encode(Sum::new(algorithm).finish());
    algorithm_of(name).is_some_and(|algorithm| nothing(algorithm) == value)
}

/// The algorithm of the checksum that a request says to follow its body.
fn in_trailer(headers: &HeaderMap) -> S3Result<Option<ChecksumAlgorithm>> {
    let Some(names) = headers.get("x-amz-trailer") else { return Ok(None) };
    let names = String::from_utf8_lossy(names.as_bytes()).to_ascii_lowercase();
    let mut sums = names.split(',').map(str::trim).filter(|name| name.starts_with(CHECKSUM));
    let Some(name) = sums.next() else { return Ok(None) };
    match algorithm_of(name) {
        Some(algorithm) if sums.next().is_none() => Ok(Some(algorithm)),
        _ => {
            Err(s3_error!(InvalidRequest, "The value specified in the x-amz-trailer header is not supported"))
        }
    }
}

/// What `Content-MD5` says.
fn md5_of(text: &str) -> S3Result<BodyMd5> {
    let bytes = BASE64_STANDARD.decode(text).ok().and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or_else(|| {
        s3_error!(InvalidDigest, "The Content-MD5 you specified was invalid.").detail("Content-MD5", text)
    })
}

fn wrong_md5(expected: BodyMd5, found: BodyMd5) -> S3Error {
    s3_error!(BadDigest, "The Content-MD5 you specified did not match what we received.")
        .detail("ExpectedDigest", hex::encode(expected))
        .detail("CalculatedDigest", BASE64_STANDARD.encode(found))
}

impl Expected {
    /// Reads what a request declares. `wanted` is the algorithm whose checksum is kept; where there is none, it is the one
    /// that the client gives, or CRC64NVME.
    ///
    /// # Errors
    /// Where a header cannot be what it says.
    pub fn new(
        headers: &HeaderMap,
        content_md5: Option<&str>,
        wanted: Option<ChecksumAlgorithm>,
        trailers: Option<TrailingHeaders>,
    ) -> S3Result<Self> {
        let md5 = content_md5.map(md5_of).transpose()?;
        let in_trailer = in_trailer(headers)?;
        let announced = headers.get("x-amz-sdk-checksum-algorithm").and_then(|value| value.to_str().ok());
        let announced = announced.map(parse_algorithm).transpose()?;
        let in_header = given_checksum(headers)?.map(|(algorithm, value)| (algorithm, Some(value)));
        if in_header.is_some() && in_trailer.is_some() {
            return Err(several());
        }
        let given = in_header.or(in_trailer.map(|algorithm| (algorithm, None)));
        match (&given, announced) {
            (Some((given, _)), Some(announced)) if *given != announced => {
                Err(s3_error!(InvalidRequest, "Value for x-amz-sdk-checksum-algorithm header is invalid."))
            }
            _ => Ok(()),
        }?;
        // Some clients name an algorithm and leave the sum to the server.
        let given = given.or(announced.map(|algorithm| (algorithm, None)));
        let first = given.as_ref().map_or(ChecksumAlgorithm::Crc64Nvme, |(algorithm, _)| *algorithm);
        let kept = wanted.unwrap_or(first);
        Ok(Self { md5, given, kept, trailers, awaits_trailer: in_trailer.is_some() })
    }

    /// The algorithm of the checksum that the client gives.
    pub fn given(&self) -> Option<ChecksumAlgorithm> {
        self.given.as_ref().map(|(algorithm, _)| *algorithm)
    }

    /// A digest of everything that is asked for, of a body of `length` bytes, if that is known.
    pub fn digest(&self, engine: &Engine, length: Option<u64>) -> BodyDigest {
        let given = self.given().filter(|given| *given != self.kept);
        BodyDigest::new(&engine.shared.md5, length, [Some(self.kept), given])
    }

    /// Holds what was computed against what was declared.
    ///
    /// # Errors
    /// Where they differ: the body was damaged on its way.
    pub async fn verify(self, digest: BodyDigest) -> S3Result<Verified> {
        let stopping = || s3_error!(ServiceUnavailable, "The server is shutting down. Please try again.");
        let (md5, [kept, given]) = digest.finish().await.ok_or_else(stopping)?;
        if let Some(expected) = self.md5.filter(|expected| *expected != md5) {
            return Err(wrong_md5(expected, md5));
        }
        let checksum = |algorithm, value| Checksum { algorithm, value, composite_parts: None };
        let kept = checksum(self.kept, kept.unwrap_or_default());
        let Some((algorithm, header)) = self.given else {
            return Ok(Verified { md5, shown: kept.clone(), kept });
        };
        let shown = given.map_or_else(|| kept.clone(), |value| checksum(algorithm, value));
        let trailer = self.trailers.and_then(|trailers| {
            let name = checksum_header(algorithm);
            trailers.read(|headers| headers.get(&name)?.to_str().ok().map(str::to_owned)).flatten()
        });
        if self.awaits_trailer && trailer.is_none() {
            return Err(error::malformed_trailer());
        }
        for text in [header, trailer].into_iter().flatten() {
            check(&text, &shown)?;
        }
        Ok(Verified { md5, shown, kept })
    }
}

/// What is given as a checksum is none.
pub fn malformed_checksum(algorithm: ChecksumAlgorithm) -> S3Error {
    s3_error!(InvalidRequest, "Value for {} header is invalid.", checksum_header(algorithm).as_str())
}

/// # Errors
/// Where a text is not the checksum that was computed.
pub fn check(text: &str, sum: &Checksum) -> S3Result<()> {
    let name = sum.algorithm.name();
    let expected = BASE64_STANDARD.decode(text.trim());
    match expected.ok().filter(|expected| expected.len() == sum.value.len()) {
        None => Err(malformed_checksum(sum.algorithm)),
        Some(expected) if expected != sum.value => {
            Err(s3_error!(BadDigest, "The {name} you specified did not match the calculated checksum."))
        }
        Some(_) => Ok(()),
    }
}

/// # Errors
/// Where a document has texts that are not read but left out: a rule for one prefix would be one for all, and a hold none.
pub fn refuse_sections(document: &[u8]) -> S3Result<()> {
    let has = |part: &str| std::str::from_utf8(document).is_ok_and(|text| text.contains(part));
    if has("<EventHold") {
        return Err(s3_error!(NotImplemented, "Event holds are not implemented"));
    }
    if has("<![CDATA[") { Err(malformed()) } else { Ok(()) }
}

/// Holds the body of a request, which was read whole, against the digests in its head.
///
/// # Errors
/// Where they differ.
pub fn verify_body<T>(request: &S3Request<T>) -> S3Result<()> {
    let Some(raw) = request.extensions.get::<RawBody>() else { return Ok(()) };
    let value = |name: &str| request.headers.get(name).and_then(|value| value.to_str().ok());
    let Some(bytes) = raw.bytes() else { return Ok(()) };
    if !raw.needs_normalizing() {
        refuse_sections(bytes)?;
    }
    if let Some(text) = value("content-md5") {
        let mut md5 = Md5::default();
        md5.update(bytes);
        let (expected, found) = (md5_of(text)?, md5.finish());
        if expected != found {
            return Err(wrong_md5(expected, found));
        }
    }
    // Of what is signed by version 4, s3s has checked this one.
    if value("x-amz-content-sha256").is_some_and(|sha256| raw.is_other_than(sha256.as_bytes())) {
        return Err(error::wrong_sha256());
    }
    let Some((algorithm, text)) = given_checksum(&request.headers)? else { return Ok(()) };
    let mut sum = Sum::new(algorithm);
    sum.update(bytes);
    check(&text, &Checksum { algorithm, value: sum.finish(), composite_parts: None })
}
