//! HTTP requests on their way to s3s, and responses on their way back: bodies, signature formats and early errors.

pub mod asked;
pub mod bodies;
pub mod early;
pub mod hoisted;
pub mod refusals;
pub mod scope;
mod unsigned;
pub mod version_2;

pub use bodies::RawBody;

use hyper::HeaderMap;
use s3s::{S3Result, s3_error};

/// Bytes that a connection reads at once, at most: large bodies come in few pieces.
pub const READ_BUFFER: usize = 512 << 10;

/// A header's text.
///
/// # Errors
/// Where it is none.
pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> S3Result<Option<&'a str>> {
    let value = headers.get(name).map(|value| value.to_str());
    value.transpose().map_err(|_| {
        s3_error!(InvalidArgument, "The {name} header must contain only printable ASCII characters")
    })
}
