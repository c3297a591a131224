//! The S3 wire format, as far as s3s does not handle it. Nothing here reads a bucket or authorizes a request.
//!
//! - [`http`], [`addressing`], [`forms`] and [`preconditions`] decode and validate a request.
//! - [`digest`], [`upload_checksums`] and [`newer_checksums`] verify its checksums.
//! - [`attributes`] and [`error`] convert between Holdfast's types and S3's.
//!
//! `holdfast-gateway-s3` implements the operations on top of this crate.

pub mod addressing;
pub mod attributes;
mod aws_chunked;
pub mod digest;
pub mod error;
pub mod forms;
pub mod http;
pub mod newer_checksums;
pub mod preconditions;
mod query;
pub mod upload_checksums;
pub mod xml;

pub use query::Query;
pub use xml::XML_BYTES_MAX;
