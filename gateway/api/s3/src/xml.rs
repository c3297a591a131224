//! XML request bodies.

use holdfast_gateway_bucket::xml_input::normalize;
use s3s::{S3Error, S3Result, s3_error};

/// The largest body that is read as XML: a completion of ten thousand parts has two MiB.
pub const XML_BYTES_MAX: usize = 4 << 20;

pub fn malformed() -> S3Error {
    s3_error!(
        MalformedXML,
        "The XML you provided was not well-formed or did not validate against our published schema"
    )
}

/// A client's XML document in the plain form that s3s reads correctly.
///
/// # Errors
/// If it is malformed or too long.
pub fn plain_xml(document: &[u8]) -> S3Result<String> {
    let too_long = || s3_error!(MaxMessageLengthExceeded, "Your request was too big.");
    if document.len() > XML_BYTES_MAX {
        return Err(too_long());
    }
    let plain = normalize(document).map_err(|error| s3_error!(MalformedXML, "{error}"))?.text;
    if plain.len() > XML_BYTES_MAX { Err(too_long()) } else { Ok(plain) }
}
