//! Between S3's types and the metadata's.

use super::http::header;
use holdfast_core::limits::USER_METADATA_BYTES_MAX;
use holdfast_gateway_bucket::xml::unix_ms_of;
use holdfast_meta_raft_machine::records::{Attributes, ChecksumAlgorithm, Etag};
use hyper::HeaderMap;
use s3s::{
    S3Result,
    dto::{self, ETag, Metadata, Timestamp, TimestampFormat},
    s3_error,
};
use std::{
    collections::BTreeMap,
    time::{Duration, UNIX_EPOCH},
};

/// What S3 itself knows of an object's headers may have so many bytes, as there.
const SYSTEM_METADATA_BYTES_MAX: usize = 2048;

/// How the names of headers begin that hold users' metadata.
pub const METADATA: &str = "x-amz-meta-";

/// The last moment that dates of S3 can name: the end of the year 9999.
const LAST_MS: u64 = 253_402_300_799_000;

pub fn timestamp(unix_ms: u64) -> Timestamp {
    Timestamp::from(UNIX_EPOCH + Duration::from_millis(unix_ms.min(LAST_MS)))
}

/// A date as S3 has it: to the second, so that it is the same in listings and in headers.
pub fn second(unix_ms: u64) -> Timestamp {
    timestamp(unix_ms / 1000 * 1000)
}

/// A date as HTTP's headers have it; `None` where it cannot be written.
pub fn http_date(unix_ms: u64) -> Option<String> {
    let mut text = Vec::new();
    timestamp(unix_ms).format(TimestampFormat::HttpDate, &mut text).ok()?;
    String::from_utf8(text).ok()
}

/// A date as S3 writes it in documents, in milliseconds since 1970; `None` where it is none.
pub fn date_ms(text: &str) -> Option<u64> {
    Timestamp::parse(TimestampFormat::DateTime, text).ok().map(|at| unix_ms_of(&at))
}

pub fn etag(etag: &Etag) -> ETag {
    ETag::Strong(etag.to_string())
}

/// Reads an ETag of ours back; `None` for any other.
pub fn parse_etag(text: &str) -> Option<Etag> {
    let text = text.trim().trim_matches('"');
    let (hex_digits, parts) = match text.split_once('-') {
        Some((digits, parts)) => (digits, Some(parts.parse::<u16>().ok()?)),
        None => (text, None),
    };
    let mut md5 = [0; 16];
    hex::decode_to_slice(hex_digits, &mut md5).ok()?;
    Some(match parts {
        Some(parts) => Etag::Multipart { md5, parts },
        None => Etag::Md5(md5),
    })
}

/// What a request says of the object beside its bytes.
pub struct AttributeFields {
    pub cache_control: Option<String>,
    pub content_disposition: Option<String>,
    pub content_encoding: Option<String>,
    pub content_language: Option<String>,
    pub content_type: Option<String>,
    pub metadata: Option<Metadata>,
}

/// Collects the fields that several inputs share.
#[macro_export]
macro_rules! attribute_fields {
    ($input:expr) => {
        $crate::attributes::AttributeFields {
            cache_control: $input.cache_control.take(),
            content_disposition: $input.content_disposition.take(),
            content_encoding: $input.content_encoding.take(),
            content_language: $input.content_language.take(),
            content_type: $input.content_type.take().map(|value| value.trim().to_owned()),
            metadata: $input.metadata.take(),
        }
    };
}
pub use attribute_fields;

/// What is kept of a write's fields and headers: when an object expires is kept in the words in which it came.
///
/// # Errors
/// Where metadata is larger than S3 allows, or a header is no text.
pub fn attributes(fields: AttributeFields, headers: &HeaderMap) -> S3Result<Attributes> {
    let mut user: BTreeMap<String, String> = fields.metadata.unwrap_or_default().into_iter().collect();
    // What no field of the request has is said in a header all the same.
    for (name, value) in headers {
        if let Some(name) = name.as_str().strip_prefix(METADATA).filter(|name| !name.is_empty())
            && !user.contains_key(name)
        {
            user.insert(name.to_owned(), String::from_utf8_lossy(value.as_bytes()).into_owned());
        }
    }
    let bytes: usize = user.iter().map(|(name, value)| name.len() + value.len()).sum();
    let too_large =
        || s3_error!(MetadataTooLarge, "Your metadata headers exceed the maximum allowed metadata size");
    if bytes > USER_METADATA_BYTES_MAX {
        return Err(too_large());
    }
    // Beyond ASCII, a header is no field of the request.
    let said = |field: Option<String>, name: &str| {
        field.or_else(|| Some(String::from_utf8_lossy(headers.get(name)?.as_bytes()).into_owned()))
    };
    // How the body was framed is no property of the object.
    let content_encoding = said(fields.content_encoding, "content-encoding").map(|value| {
        let codings = || value.split(',').map(str::trim).filter(|coding| !coding.is_empty());
        match codings().any(|coding| coding == "aws-chunked") {
            true => codings().filter(|coding| *coding != "aws-chunked").collect::<Vec<_>>().join(", "),
            false => value,
        }
    });
    let attributes = Attributes {
        content_type: fields.content_type,
        cache_control: said(fields.cache_control, "cache-control"),
        content_disposition: said(fields.content_disposition, "content-disposition"),
        content_encoding: content_encoding.filter(|value| !value.is_empty()),
        content_language: said(fields.content_language, "content-language"),
        expires: header(headers, "expires")?.map(str::to_owned),
        user: user.into_iter().collect(),
    };
    let known = [
        &attributes.content_type,
        &attributes.cache_control,
        &attributes.content_disposition,
        &attributes.content_encoding,
        &attributes.content_language,
        &attributes.expires,
    ];
    if known.into_iter().flatten().map(String::len).sum::<usize>() > SYSTEM_METADATA_BYTES_MAX {
        return Err(too_large());
    }
    Ok(attributes)
}

pub fn metadata(attributes: &Attributes) -> Option<Metadata> {
    let shown = attributes.user.iter().map(|(name, value)| (name.clone(), in_header(value)));
    (!attributes.user.is_empty()).then(|| shown.collect())
}

/// Metadata as S3 shows it: what is plain text but for some of its characters, as an encoded word that can be read ("The Q
/// encoding", RFC 2047, 4.2). Where most are others, s3s uses the B encoding, as S3 does.
fn in_header(value: &str) -> String {
    let is_printed = |byte: &u8| (b' '..=b'~').contains(byte);
    let plain = value.chars().filter(|c| (' '..='~').contains(c)).count();
    let others = value.chars().count() - plain;
    if others == 0 || others >= plain {
        return value.to_owned();
    }
    let encode = |byte: &u8| match byte {
        b' ' => "_".to_owned(),
        b'_' | b'?' | b'=' => format!("={byte:02X}"),
        byte if is_printed(byte) => char::from(*byte).to_string(),
        byte => format!("={byte:02X}"),
    };
    format!("=?UTF-8?Q?{}?=", value.as_bytes().iter().map(encode).collect::<String>())
}

pub fn checksum_type(composite: bool) -> dto::ChecksumType {
    dto::ChecksumType::from_static(if composite {
        dto::ChecksumType::COMPOSITE
    } else {
        dto::ChecksumType::FULL_OBJECT
    })
}

pub fn algorithm_name(algorithm: ChecksumAlgorithm) -> dto::ChecksumAlgorithm {
    dto::ChecksumAlgorithm::from_static(algorithm.name())
}

pub fn parse_algorithm(name: &str) -> S3Result<ChecksumAlgorithm> {
    ChecksumAlgorithm::named(name).ok_or_else(|| {
        let known = ChecksumAlgorithm::ALL.map(ChecksumAlgorithm::name).join(", ");
        s3_error!(
            InvalidRequest,
            "Checksum algorithm provided is unsupported. Please try again with any of the valid types: [{known}]"
        )
    })
}

/// Sets the checksum fields that several outputs share.
#[macro_export]
macro_rules! set_checksum {
    ($output:expr, $checksum:expr) => {
        if let Some(checksum) = $checksum {
            use holdfast_meta_raft_machine::records::ChecksumAlgorithm as Algorithm;
            let text = Some(holdfast_gateway_bucket::xml::checksum_text(checksum));
            match checksum.algorithm {
                Algorithm::Crc32 => $output.checksum_crc32 = text,
                Algorithm::Crc32c => $output.checksum_crc32c = text,
                Algorithm::Crc64Nvme => $output.checksum_crc64nvme = text,
                Algorithm::Sha1 => $output.checksum_sha1 = text,
                Algorithm::Sha256 => $output.checksum_sha256 = text,
                newer => {
                    let packed = |text: String| $crate::newer_checksums::packed(newer, &text);
                    $output.checksum_sha256 = text.map(packed);
                }
            }
        }
    };
}
pub use set_checksum;

#[cfg(test)]
mod tests {
    use super::in_header;

    #[test]
    fn metadata_that_is_no_plain_text_is_shown_as_an_encoded_word() {
        assert_eq!(in_header("plain _=? text"), "plain _=? text");
        assert_eq!(in_header("a b_é?%"), "=?UTF-8?Q?a_b=5F=C3=A9=3F%?=");
        assert_eq!(in_header("日本"), "日本");
    }
}
