//! End-to-end tests of S3, IAM and STS with the AWS SDK for Rust.

mod rust_sdk;
mod sdk;
mod web_identity;

use holdfast_e2e as common;
