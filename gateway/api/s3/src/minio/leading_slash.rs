//! A bucket with MinIO's defaults ignores slashes at the start of a key.
//!
//! The path is replaced after the signature has been verified, so policies and operations both see the shorter key.

use crate::S3Door;
use holdfast_gateway_bucket::minio_defaults::without_leading_slashes;
use hyper::Uri;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::S3Result;

const PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/');

/// A request extension with the encoded path that replaces the request's own.
#[derive(Clone)]
pub struct TrimmedPath(String);

impl TrimmedPath {
    pub fn apply(&self, uri: &Uri) -> Option<Uri> {
        let mut parts = uri.clone().into_parts();
        let target = uri.query().map_or_else(|| self.0.clone(), |query| format!("{}?{query}", self.0));
        parts.path_and_query = Some(target.parse().ok()?);
        Uri::from_parts(parts).ok()
    }
}

impl S3Door {
    /// The key that `key` means in a bucket.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn meant_key<'a>(&self, bucket: &str, key: &'a str) -> S3Result<&'a str> {
        let trimmed = without_leading_slashes(key);
        let trims =
            trimmed != key && self.look(bucket, None).await?.0.is_some_and(|view| view.has_minio_defaults);
        Ok(if trims { trimmed } else { key })
    }

    /// `key` is the end of the decoded `path`. `None` if the path stays.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn trimmed_path(&self, bucket: &str, path: &str, key: &str) -> S3Result<Option<TrimmedPath>> {
        let (meant, start) = (self.meant_key(bucket, key).await?, path.strip_suffix(key).unwrap_or_default());
        Ok((meant != key)
            .then(|| TrimmedPath(utf8_percent_encode(&format!("{start}{meant}"), PATH).to_string())))
    }
}
